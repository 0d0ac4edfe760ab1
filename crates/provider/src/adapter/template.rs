//! Path templates. An id is encoded when it is filled in, so that it cannot change the request.

use std::fmt;

use chrono::SecondsFormat;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};

use payments::links::LinkedIdKind;
use payments::query::{ProviderLookUpQuery, TimeWindow};

use super::KeyEncoding;
use crate::adapter::safe_id::InjectionSafeId;

/// The kind of id by which a payment can be looked up at the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum LookupIdKind {
    /// The provider's own id for the charge.
    ProviderRef,
    ProviderKey,
    Payment,
    Order,
}

impl LookupIdKind {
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

    pub(crate) fn merchant_id_kind(self) -> Option<LinkedIdKind> {
        match self {
            Self::ProviderRef => None,
            Self::ProviderKey => Some(LinkedIdKind::Key),
            Self::Payment => Some(LinkedIdKind::Payment),
            Self::Order => Some(LinkedIdKind::Order),
        }
    }

    /// Returns the payment's value for this kind of id, as it was sent to the provider.
    pub(crate) fn id_value_of_payment(
        self,
        query: &ProviderLookUpQuery,
        encoding: KeyEncoding,
    ) -> Option<String> {
        match self {
            Self::ProviderRef => query.provider_ref.as_ref().map(|id| id.as_str().to_owned()),
            Self::ProviderKey => query
                .provider_key
                .as_ref()
                .map(|id| encoding.encode_key(id)),
            Self::Payment => query.payment.as_ref().map(|id| id.as_str().to_owned()),
            Self::Order => query.order.as_ref().map(|id| id.as_str().to_owned()),
        }
    }
}

/// The characters that an id may contain to be sent in a provider lookup.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    serde::Serialize,
    serde::Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum AllowedIdCharacters {
    /// An id may contain any character, because percent-encoding is enough to make it safe.
    #[default]
    Any,
    /// The id may contain only letters, digits and a few punctuation marks. It is inserted into the provider's query
    /// language, where a quotation mark would change the query.
    Plain,
    /// Only digits. The provider's ids of this kind are numbers.
    Digits,
    /// Only hexadecimal digits and hyphens, as in a UUID.
    Hex,
    /// The id may contain only the characters that are safe in a signed status query.
    #[serde(skip)]
    Signed,
}

impl AllowedIdCharacters {
    pub(crate) fn accepts_value(self, value: &str) -> bool {
        match self {
            Self::Any => true,
            Self::Plain => value
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_.:/@+=~".contains(c)),
            Self::Digits => value.bytes().all(|byte| byte.is_ascii_digit()),
            Self::Hex => value.bytes().all(|b| b.is_ascii_hexdigit() || b == b'-'),
            Self::Signed => InjectionSafeId::new(value).is_some(),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum TemplatePiece {
    Literal(String),
    Id(LookupIdKind),
    Time(PeriodBoundary, ProviderTimeFormat),
    /// The placeholder for the name of the provider's metadata entry that holds the id being searched for.
    MetadataName,
}

/// The start or the end of the period for which a provider's charges are requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PeriodBoundary {
    From,
    To,
}

/// A provider's time format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProviderTimeFormat {
    UnixSeconds,
    Rfc3339,
    Rfc3339Millis,
}

const TIME_PLACEHOLDERS: [(&str, PeriodBoundary, ProviderTimeFormat); 6] = [
    (
        "from",
        PeriodBoundary::From,
        ProviderTimeFormat::UnixSeconds,
    ),
    ("to", PeriodBoundary::To, ProviderTimeFormat::UnixSeconds),
    (
        "from_rfc3339",
        PeriodBoundary::From,
        ProviderTimeFormat::Rfc3339,
    ),
    (
        "to_rfc3339",
        PeriodBoundary::To,
        ProviderTimeFormat::Rfc3339,
    ),
    (
        "from_rfc3339_ms",
        PeriodBoundary::From,
        ProviderTimeFormat::Rfc3339Millis,
    ),
    (
        "to_rfc3339_ms",
        PeriodBoundary::To,
        ProviderTimeFormat::Rfc3339Millis,
    ),
];

/// A parsed template, such as `/v1/charges/{provider_ref}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "String")]
#[schemars(with = "String")]
pub struct RequestPathTemplate(Vec<TemplatePiece>);

/// The reason why a lookup is not sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LookupSkipReason {
    /// The payment has no id of the kind that the lookup needs.
    Absent(LookupIdKind),
    /// The payment's id of this kind cannot be inserted into the provider request without changing what the request
    /// means.
    Unfit(LookupIdKind),
    /// The lookup needs the time at which the charge was requested, and that time is not known.
    NoTime,
    /// The id that the lookup would search by is not stored in any searchable field at the provider.
    NoLink,
}

impl TryFrom<String> for RequestPathTemplate {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl RequestPathTemplate {
    /// Parses a request path template. Its placeholders can be the four ids (provider charge id, provider idempotency
    /// key, payment id and order id), the start and end of a period, and `{metadata}`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let template = Self::parse_with_optional_placeholders(text)?;
        if template
            .0
            .iter()
            .any(|piece| matches!(piece, TemplatePiece::Id(_) | TemplatePiece::Time(..)))
        {
            Ok(template)
        } else {
            Err(
                "the path needs an id, such as {provider_ref}, or a period: {from} and {to}"
                    .to_owned(),
            )
        }
    }

    /// Parses a request path template that does not have to contain a placeholder for an id or a period.
    pub(crate) fn parse_with_optional_placeholders(text: &str) -> Result<Self, String> {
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
            let id = LookupIdKind::ALL
                .into_iter()
                .find(|id| id.as_str() == word)
                .map(TemplatePiece::Id)
                .or((word == "metadata").then_some(TemplatePiece::MetadataName));
            let time = TIME_PLACEHOLDERS
                .into_iter()
                .find(|(known, ..)| *known == word);
            let Some(piece) = id.or(time.map(|(_, edge, form)| TemplatePiece::Time(edge, form)))
            else {
                let ids = LookupIdKind::ALL.into_iter().map(LookupIdKind::as_str);
                let known: Vec<&str> = ids
                    .chain(TIME_PLACEHOLDERS.into_iter().map(|(known, ..)| known))
                    .collect();
                return Err(format!(
                    "{{{word}}} is not a known placeholder; use one of: {}",
                    known.join(", ")
                ));
            };
            pieces.push(TemplatePiece::Literal(literal.to_owned()));
            pieces.push(piece);
            rest = tail;
        }
        pieces.push(TemplatePiece::Literal(rest.to_owned()));
        let ends = |wanted| {
            pieces
                .iter()
                .any(|piece| matches!(piece, TemplatePiece::Time(edge, _) if *edge == wanted))
        };
        if ends(PeriodBoundary::From) == ends(PeriodBoundary::To) {
            Ok(Self(pieces))
        } else {
            Err("a period needs both {from} and {to}".to_owned())
        }
    }

    /// Creates a path template that consists of nothing but one id, as a signed status query needs.
    pub(crate) fn from_single_id(id: LookupIdKind) -> Self {
        Self(vec![TemplatePiece::Id(id)])
    }

    /// Returns the path template with the placeholder for our payment id replaced by the one for `other`. Returns
    /// `None` for a search of metadata, because such a search already names the metadata field for each kind of id.
    pub(crate) fn replace_payment_placeholder(&self, other: LookupIdKind) -> Option<Self> {
        let replace = |piece: &TemplatePiece| match piece {
            TemplatePiece::MetadataName => None,
            TemplatePiece::Id(LookupIdKind::Payment) => Some(TemplatePiece::Id(other)),
            TemplatePiece::Id(_) | TemplatePiece::Literal(_) | TemplatePiece::Time(..) => {
                Some(piece.clone())
            }
        };
        self.0.iter().map(replace).collect::<Option<_>>().map(Self)
    }

    /// Appends a query parameter with a constant value.
    pub(crate) fn add_parameter(&mut self, name: &str, value: &str) {
        let separator = if self.to_string().contains('?') {
            '&'
        } else {
            '?'
        };
        let parameter = format!(
            "{separator}{}={}",
            percent_encoded(name),
            percent_encoded(value)
        );
        self.0.push(TemplatePiece::Literal(parameter));
    }

    pub(crate) fn id_placeholders(&self) -> impl Iterator<Item = LookupIdKind> + '_ {
        self.0.iter().filter_map(|piece| match piece {
            TemplatePiece::Id(id) => Some(*id),
            TemplatePiece::Literal(_) | TemplatePiece::Time(..) | TemplatePiece::MetadataName => {
                None
            }
        })
    }

    /// Replaces the placeholder `{metadata}` with the name of a metadata key. If `name` is missing or is not safe in a
    /// search query, the placeholder stays and the request is not sent.
    pub(crate) fn fill_metadata_key(&self, name: Option<&str>) -> Self {
        let is_plain = |c: char| c.is_alphanumeric() || "-_.: ".contains(c);
        let name = name.filter(|name| name.chars().all(is_plain));
        let fill = |piece: &TemplatePiece| match (piece, name) {
            (TemplatePiece::MetadataName, Some(name)) => {
                TemplatePiece::Literal(percent_encoded(name).collect())
            }
            (piece, _) => piece.clone(),
        };
        Self(self.0.iter().map(fill).collect())
    }

    /// Returns the path and query string of the request that lists the charges of a time period.
    pub(crate) fn fill_for_period(&self, window: TimeWindow) -> Result<String, LookupSkipReason> {
        self.fill_placeholders(|_| None, Some(window), AllowedIdCharacters::Any)
    }

    /// Returns the path and query string, with every id percent-encoded. `ids` gives the payment's ids, and `window` is
    /// in the provider's time.
    pub fn fill_placeholders(
        &self,
        ids: impl Fn(LookupIdKind) -> Option<String>,
        window: Option<TimeWindow>,
        values: AllowedIdCharacters,
    ) -> Result<String, LookupSkipReason> {
        let mut target = String::new();
        for piece in &self.0 {
            match piece {
                TemplatePiece::Literal(text) => target.push_str(text),
                TemplatePiece::MetadataName => return Err(LookupSkipReason::NoLink),
                TemplatePiece::Time(edge, form) => {
                    let window = window.ok_or(LookupSkipReason::NoTime)?;
                    let at = match edge {
                        PeriodBoundary::From => window.from,
                        PeriodBoundary::To => window.to,
                    };
                    match form {
                        ProviderTimeFormat::UnixSeconds => {
                            target.push_str(&at.timestamp().to_string());
                        }
                        ProviderTimeFormat::Rfc3339Millis => {
                            target.extend(percent_encoded(
                                &at.to_rfc3339_opts(SecondsFormat::Millis, true),
                            ));
                        }
                        ProviderTimeFormat::Rfc3339 => {
                            target.extend(percent_encoded(
                                &at.to_rfc3339_opts(SecondsFormat::Secs, true),
                            ));
                        }
                    }
                }
                TemplatePiece::Id(id) => {
                    let value = ids(*id)
                        .filter(|value| !value.is_empty())
                        .ok_or(LookupSkipReason::Absent(*id))?;
                    // URL parsers treat these as relative path segments, even when they are
                    // encoded.
                    let walks = value == "." || value == "..";
                    if walks || !values.accepts_value(&value) || value.chars().count() > 512 {
                        return Err(LookupSkipReason::Unfit(*id));
                    }
                    target.extend(percent_encoded(&value));
                }
            }
        }
        Ok(target)
    }
}

/// Formats the template as it is written in an adapter.
impl fmt::Display for RequestPathTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|piece| match piece {
            TemplatePiece::Literal(text) => f.write_str(text),
            TemplatePiece::Id(id) => write!(f, "{{{}}}", id.as_str()),
            TemplatePiece::MetadataName => f.write_str("{metadata}"),
            TemplatePiece::Time(edge, form) => {
                let time = TIME_PLACEHOLDERS
                    .iter()
                    .find(|(_, e, g)| e == edge && g == form);
                write!(f, "{{{}}}", time.map_or("", |(word, ..)| word))
            }
        })
    }
}

/// Percent-encodes everything but the unreserved characters of RFC 3986.
pub fn percent_encoded(value: &str) -> PercentEncode<'_> {
    const ESCAPED_CHARACTERS: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'_')
        .remove(b'.')
        .remove(b'~');
    utf8_percent_encode(value, ESCAPED_CHARACTERS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use payments::ids::{Operator, OrderId, PaymentId, ProviderKey, ProviderRef, RecordId};

    fn query_with_all_ids_set_to(text: &str) -> ProviderLookUpQuery {
        ProviderLookUpQuery {
            id: RecordId::new("s", "k"),
            provider_ref: Some(ProviderRef::new(text)),
            provider_key: Some(ProviderKey::new(text)),
            payment: Some(PaymentId::new(text)),
            order: Some(OrderId::new(text)),
            money: None,
            window: None,
            operator: Operator::new("ada"),
            account: None,
            tenant: None,
            has_paid_sibling: false,
            siblings: 0,
            needs_request_key: false,
        }
    }

    fn fill_path_template(
        path: &str,
        text: &str,
        encoding: KeyEncoding,
        values: AllowedIdCharacters,
    ) -> Result<String, LookupSkipReason> {
        RequestPathTemplate::parse(path).unwrap().fill_placeholders(
            |id| id.id_value_of_payment(&query_with_all_ids_set_to(text), encoding),
            None,
            values,
        )
    }

    #[test]
    fn id_cannot_change_request_path_or_query() {
        let at = |text| {
            fill_path_template(
                "/v1/charges/{provider_ref}?x=1",
                text,
                KeyEncoding::Raw,
                AllowedIdCharacters::Any,
            )
        };
        assert_eq!(at("ch_1").unwrap(), "/v1/charges/ch_1?x=1");
        assert_eq!(
            at("../refunds?a=b#c&d e%2f\u{202e}").unwrap(),
            "/v1/charges/..%2Frefunds%3Fa%3Db%23c%26d%20e%252f%E2%80%AE?x=1"
        );
        for walks in [".", ".."] {
            assert_eq!(
                at(walks),
                Err(LookupSkipReason::Unfit(LookupIdKind::ProviderRef))
            );
        }
        assert_eq!(
            at(""),
            Err(LookupSkipReason::Absent(LookupIdKind::ProviderRef))
        );
    }

    #[test]
    fn quoted_key_encoding_adds_quotes_to_request() {
        let at = |encoding| {
            fill_path_template(
                "/c?k={provider_key}",
                "k 1",
                encoding,
                AllowedIdCharacters::Any,
            )
            .unwrap()
        };
        assert_eq!(at(KeyEncoding::Raw), "/c?k=k%201");
        assert_eq!(at(KeyEncoding::Quoted), "/c?k=%22k%201%22");
    }

    #[test]
    fn search_query_rejects_ids_with_special_characters() {
        let at = |text| {
            fill_path_template(
                "/s?q='{payment}'",
                text,
                KeyEncoding::Raw,
                AllowedIdCharacters::Plain,
            )
        };
        assert_eq!(at("pay_1").unwrap(), "/s?q='pay_1'");
        assert_eq!(
            at("x' OR status:'succeeded"),
            Err(LookupSkipReason::Unfit(LookupIdKind::Payment))
        );
    }

    #[test]
    fn invalid_path_templates_are_rejected() {
        for bad in [
            "v1",
            "/v1/{customer}",
            "/v1/{order",
            "/v1/charges",
            "/v1/ {order}",
            "/{order}#x",
            "/v1?a={from}",
        ] {
            assert!(RequestPathTemplate::parse(bad).is_err(), "{bad}");
        }
        let ids: Vec<LookupIdKind> = RequestPathTemplate::parse("/{order}/{payment}")
            .unwrap()
            .id_placeholders()
            .collect();
        assert_eq!(ids, [LookupIdKind::Order, LookupIdKind::Payment]);
    }

    #[test]
    fn time_placeholders_become_epoch_seconds_or_rfc_3339() {
        let at = |seconds| chrono::DateTime::from_timestamp(seconds, 0).unwrap();
        let window = Some(TimeWindow {
            from: at(1_764_511_200),
            to: at(1_764_511_260),
        });
        let fill = |path: &str, window| {
            RequestPathTemplate::parse(path).unwrap().fill_placeholders(
                |_| None,
                window,
                AllowedIdCharacters::Any,
            )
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
        assert_eq!(
            fill("/c?a={from}&b={to}", None),
            Err(LookupSkipReason::NoTime)
        );
    }
}
