//! Path templates. An id is encoded when it is filled in, so that it cannot change the request.

use std::fmt;

use chrono::SecondsFormat;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};

use payments::links::LinkTarget;
use payments::query::{Query, Window};

use super::adapter::KeyEncoding;
use super::fixed::PlainId;

/// An id of the record that a look-up can ask by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Id {
    /// The provider's own id for the charge.
    ProviderRef,
    ProviderKey,
    Payment,
    Order,
}

impl Id {
    pub const ALL: [Self; 4] = [
        Self::ProviderRef,
        Self::ProviderKey,
        Self::Payment,
        Self::Order,
    ];

    /// Returns the placeholder's name.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub fn link_target(self) -> Option<LinkTarget> {
        match self {
            Self::ProviderRef => None,
            Self::ProviderKey => Some(LinkTarget::Key),
            Self::Payment => Some(LinkTarget::Payment),
            Self::Order => Some(LinkTarget::Order),
        }
    }

    /// Returns the record's value for this id, as it was sent to the provider.
    pub fn value(self, query: &Query, encoding: KeyEncoding) -> Option<String> {
        match self {
            Self::ProviderRef => query.provider_ref.as_ref().map(|id| id.as_str().to_owned()),
            Self::ProviderKey => query.provider_key.as_ref().map(|id| encoding.sent(id)),
            Self::Payment => query.payment.as_ref().map(|id| id.as_str().to_owned()),
            Self::Order => query.order.as_ref().map(|id| id.as_str().to_owned()),
        }
    }
}

/// The values that a look-up accepts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Values {
    /// Any value. Percent-encoding is enough.
    #[default]
    Any,
    /// Only letters, digits and a few punctuation marks. The value goes into the provider's query
    /// language, where a quotation mark would change the query.
    Plain,
    /// Only digits. The provider's ids of this kind are numbers.
    Digits,
    /// Only hexadecimal digits and hyphens, as in a UUID.
    Hex,
    /// Only what a signed status query accepts.
    Signed,
}

impl Values {
    pub fn accept(self, value: &str) -> bool {
        match self {
            Self::Any => true,
            Self::Plain => value
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_.:/@+=~".contains(c)),
            Self::Digits => value.bytes().all(|byte| byte.is_ascii_digit()),
            Self::Hex => value.bytes().all(|b| b.is_ascii_hexdigit() || b == b'-'),
            Self::Signed => PlainId::new(value).is_some(),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Piece {
    Literal(String),
    Id(Id),
    Time(Edge, Form),
    /// The name of the metadata entry that holds the id.
    MetadataName,
}

/// One end of the requested period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Edge {
    From,
    To,
}

/// A provider's time format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    UnixSeconds,
    Rfc3339,
    Rfc3339Millis,
}

const TIMES: [(&str, Edge, Form); 6] = [
    ("from", Edge::From, Form::UnixSeconds),
    ("to", Edge::To, Form::UnixSeconds),
    ("from_rfc3339", Edge::From, Form::Rfc3339),
    ("to_rfc3339", Edge::To, Form::Rfc3339),
    ("from_rfc3339_ms", Edge::From, Form::Rfc3339Millis),
    ("to_rfc3339_ms", Edge::To, Form::Rfc3339Millis),
];

/// A parsed template, such as `/v1/charges/{provider_ref}`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Template(Vec<Piece>);

/// The reason why a look-up is not sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NotAsked {
    /// The record has no such id.
    Absent(Id),
    /// The id cannot be put into this request without changing its meaning.
    Unfit(Id),
    /// The time of the charge request is not known.
    NoTime,
    /// The id is in no field that can be searched.
    NoLink,
}

impl Template {
    /// Parses a template. The placeholders are the four ids, the two ends of a period and
    /// `{metadata}`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let template = Self::parse_unfiltered(text)?;
        if template
            .0
            .iter()
            .any(|piece| matches!(piece, Piece::Id(_) | Piece::Time(..)))
        {
            Ok(template)
        } else {
            Err(
                "the path needs an id, such as {provider_ref}, or a period: {from} and {to}"
                    .to_owned(),
            )
        }
    }

    /// Parses a template that need not contain an id or a period.
    pub fn parse_unfiltered(text: &str) -> Result<Self, String> {
        if !text.starts_with('/') {
            return Err(
                "a path must start with /, such as \"/v1/charges/{provider_ref}\"".to_owned(),
            );
        }
        if text.contains('#') || text.chars().any(|c| c.is_whitespace() || c.is_control()) {
            return Err("a path must not contain spaces or #".to_owned());
        }
        let mut pieces = Vec::new();
        let mut rest = text;
        while let Some((literal, after)) = rest.split_once('{') {
            let Some((word, tail)) = after.split_once('}') else {
                return Err("the path has a { without a closing }".to_owned());
            };
            let id = Id::ALL
                .into_iter()
                .find(|id| id.as_str() == word)
                .map(Piece::Id)
                .or((word == "metadata").then_some(Piece::MetadataName));
            let time = TIMES.into_iter().find(|(known, ..)| *known == word);
            let Some(piece) = id.or(time.map(|(_, edge, form)| Piece::Time(edge, form))) else {
                let ids = Id::ALL.into_iter().map(Id::as_str);
                let known: Vec<&str> = ids
                    .chain(TIMES.into_iter().map(|(known, ..)| known))
                    .collect();
                return Err(format!(
                    "{{{word}}} is not a known placeholder; use one of: {}",
                    known.join(", ")
                ));
            };
            pieces.push(Piece::Literal(literal.to_owned()));
            pieces.push(piece);
            rest = tail;
        }
        pieces.push(Piece::Literal(rest.to_owned()));
        let ends = |wanted| {
            pieces
                .iter()
                .any(|piece| matches!(piece, Piece::Time(edge, _) if *edge == wanted))
        };
        if ends(Edge::From) == ends(Edge::To) {
            Ok(Self(pieces))
        } else {
            Err("a period needs both {from} and {to}".to_owned())
        }
    }

    /// Creates a template that consists of a single id, for a status query.
    pub fn of(id: Id) -> Self {
        Self(vec![Piece::Id(id)])
    }

    /// Asks by `other` in place of our payment's id. Returns `None` for a search of metadata, which
    /// names the field for each id itself.
    pub fn with_payment_as(&self, other: Id) -> Option<Self> {
        let replace = |piece: &Piece| match piece {
            Piece::MetadataName => None,
            Piece::Id(Id::Payment) => Some(Piece::Id(other)),
            Piece::Id(_) | Piece::Literal(_) | Piece::Time(..) => Some(piece.clone()),
        };
        self.0.iter().map(replace).collect::<Option<_>>().map(Self)
    }

    /// Appends a query parameter with a constant value.
    pub fn add_parameter(&mut self, name: &str, value: &str) {
        let separator = if self.to_string().contains('?') {
            '&'
        } else {
            '?'
        };
        let parameter = format!("{separator}{}={}", encoded(name), encoded(value));
        self.0.push(Piece::Literal(parameter));
    }

    pub fn ids(&self) -> impl Iterator<Item = Id> + '_ {
        self.0.iter().filter_map(|piece| match piece {
            Piece::Id(id) => Some(*id),
            Piece::Literal(_) | Piece::Time(..) | Piece::MetadataName => None,
        })
    }

    /// Fills in `{metadata}`. Without a name that is safe in a search query, the placeholder stays and nothing is sent.
    pub fn with_metadata_name(&self, name: Option<&str>) -> Self {
        let is_plain = |c: char| c.is_alphanumeric() || "-_.: ".contains(c);
        let name = name.filter(|name| name.chars().all(is_plain));
        let fill = |piece: &Piece| match (piece, name) {
            (Piece::MetadataName, Some(name)) => Piece::Literal(encoded(name).collect()),
            (piece, _) => piece.clone(),
        };
        Self(self.0.iter().map(fill).collect())
    }

    /// The path and query of a list by time.
    pub fn at(&self, window: Window) -> Result<String, NotAsked> {
        self.fill(|_| None, Some(window), Values::Any)
    }

    /// Returns the path and query, with every id percent-encoded. `ids` gives the record's ids, and
    /// `window` is in the provider's time.
    pub fn fill(
        &self,
        ids: impl Fn(Id) -> Option<String>,
        window: Option<Window>,
        values: Values,
    ) -> Result<String, NotAsked> {
        let mut target = String::new();
        for piece in &self.0 {
            match piece {
                Piece::Literal(text) => target.push_str(text),
                Piece::MetadataName => return Err(NotAsked::NoLink),
                Piece::Time(edge, form) => {
                    let window = window.ok_or(NotAsked::NoTime)?;
                    let at = match edge {
                        Edge::From => window.from,
                        Edge::To => window.to,
                    };
                    match form {
                        Form::UnixSeconds => target.push_str(&at.timestamp().to_string()),
                        Form::Rfc3339Millis => {
                            target
                                .extend(encoded(&at.to_rfc3339_opts(SecondsFormat::Millis, true)));
                        }
                        Form::Rfc3339 => {
                            target.extend(encoded(&at.to_rfc3339_opts(SecondsFormat::Secs, true)));
                        }
                    }
                }
                Piece::Id(id) => {
                    let value = ids(*id)
                        .filter(|value| !value.is_empty())
                        .ok_or(NotAsked::Absent(*id))?;
                    // URL parsers treat these as relative path segments, even when they are
                    // encoded.
                    let walks = value == "." || value == "..";
                    if walks || !values.accept(&value) || value.chars().count() > 512 {
                        return Err(NotAsked::Unfit(*id));
                    }
                    target.extend(encoded(&value));
                }
            }
        }
        Ok(target)
    }
}

/// Formats the template as it is written in an adapter.
impl fmt::Display for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|piece| match piece {
            Piece::Literal(text) => f.write_str(text),
            Piece::Id(id) => write!(f, "{{{}}}", id.as_str()),
            Piece::MetadataName => f.write_str("{metadata}"),
            Piece::Time(edge, form) => {
                let time = TIMES.iter().find(|(_, e, g)| e == edge && g == form);
                write!(f, "{{{}}}", time.map_or("", |(word, ..)| word))
            }
        })
    }
}

/// Percent-encodes everything but the unreserved characters of RFC 3986.
pub fn encoded(value: &str) -> PercentEncode<'_> {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'_')
        .remove(b'.')
        .remove(b'~');
    utf8_percent_encode(value, RESERVED)
}

#[cfg(test)]
mod tests {
    use super::*;
    use payments::ids::{Operator, OrderId, PaymentId, ProviderKey, ProviderRef, RecordId};

    fn query(text: &str) -> Query {
        Query {
            id: RecordId::new("s", "k"),
            provider_ref: Some(ProviderRef::new(text)),
            provider_key: Some(ProviderKey::new(text)),
            payment: Some(PaymentId::new(text)),
            order: Some(OrderId::new(text)),
            money: None,
            window: None,
            operator: Operator::new("ada"),
            account: None,
            has_paid_sibling: false,
        }
    }

    fn fill(
        path: &str,
        text: &str,
        encoding: KeyEncoding,
        values: Values,
    ) -> Result<String, NotAsked> {
        Template::parse(path)
            .unwrap()
            .fill(|id| id.value(&query(text), encoding), None, values)
    }

    #[test]
    fn an_id_can_only_be_an_id() {
        let at = |text| {
            fill(
                "/v1/charges/{provider_ref}?x=1",
                text,
                KeyEncoding::Raw,
                Values::Any,
            )
        };
        assert_eq!(at("ch_1").unwrap(), "/v1/charges/ch_1?x=1");
        assert_eq!(
            at("../refunds?a=b#c&d e%2f\u{202e}").unwrap(),
            "/v1/charges/..%2Frefunds%3Fa%3Db%23c%26d%20e%252f%E2%80%AE?x=1"
        );
        for walks in [".", ".."] {
            assert_eq!(at(walks), Err(NotAsked::Unfit(Id::ProviderRef)));
        }
        assert_eq!(at(""), Err(NotAsked::Absent(Id::ProviderRef)));
    }

    #[test]
    fn a_quoted_key_is_another_key() {
        let at = |encoding| fill("/c?k={provider_key}", "k 1", encoding, Values::Any).unwrap();
        assert_eq!(at(KeyEncoding::Raw), "/c?k=k%201");
        assert_eq!(at(KeyEncoding::Quoted), "/c?k=%22k%201%22");
    }

    #[test]
    fn a_query_language_gets_plain_values_only() {
        let at = |text| fill("/s?q='{payment}'", text, KeyEncoding::Raw, Values::Plain);
        assert_eq!(at("pay_1").unwrap(), "/s?q='pay_1'");
        assert_eq!(
            at("x' OR status:'succeeded"),
            Err(NotAsked::Unfit(Id::Payment))
        );
    }

    #[test]
    fn templates_are_checked() {
        for bad in [
            "v1",
            "/v1/{customer}",
            "/v1/{order",
            "/v1/charges",
            "/v1/ {order}",
            "/{order}#x",
            "/v1?a={from}",
        ] {
            assert!(Template::parse(bad).is_err(), "{bad}");
        }
        let ids: Vec<Id> = Template::parse("/{order}/{payment}")
            .unwrap()
            .ids()
            .collect();
        assert_eq!(ids, [Id::Order, Id::Payment]);
    }

    #[test]
    fn a_time_is_written_as_the_provider_reads_it() {
        let at = |seconds| chrono::DateTime::from_timestamp(seconds, 0).unwrap();
        let window = Some(Window {
            from: at(1_764_511_200),
            to: at(1_764_511_260),
        });
        let fill = |path: &str, window| {
            Template::parse(path)
                .unwrap()
                .fill(|_| None, window, Values::Any)
        };
        assert_eq!(
            fill("/c?a={from}&b={to}", window).unwrap(),
            "/c?a=1764511200&b=1764511260"
        );
        let written = fill("/c?a={from_rfc3339}&b={to_rfc3339}", window).unwrap();
        assert_eq!(
            written,
            "/c?a=2025-11-30T14%3A00%3A00Z&b=2025-11-30T14%3A01%3A00Z"
        );
        assert_eq!(fill("/c?a={from}&b={to}", None), Err(NotAsked::NoTime));
    }
}
