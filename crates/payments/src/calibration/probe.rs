//! Evaluates the provider's responses to look-ups of a few payments that are known to be paid.

use std::collections::{BTreeMap, BTreeSet};

use strum::VariantArray as _;

use super::{Calibration, CalibrationReport};
use crate::evidence::{Mode, Observed};
use crate::ids::{
    Operator, OrderId, PaymentId, ProviderAccount, ProviderKey, ProviderName, ProviderRef, RecordId,
};
use crate::links::{LinkColumn, LinkFields, Links, learn_link, name_fits};
use crate::money::Money;
use crate::query::{DEFAULT_SEND_WINDOW, Query, Window};
use crate::spelling::{Spelling, same_order};
use crate::time::{Instant, Seconds};

/// The number of paid rows to look up.
pub const SAMPLES: usize = 5;

/// The margin by which a charge may fall outside its row's time range and still be listed by time.
const CLOCK_MARGIN: Seconds = Seconds(300);

/// A payment that our database shows as paid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaidRow {
    pub id: RecordId,
    pub payment: Option<PaymentId>,
    pub reference: Option<String>,
    pub order: Option<OrderId>,
    pub order_code: Option<String>,
    pub provider_key: Option<ProviderKey>,
    pub provider_ref: Option<ProviderRef>,
    pub account: Option<ProviderAccount>,
    pub money: Option<Money>,
    pub created_at: Instant,
    pub changed_at: Instant,
}

/// One charge that was read by its id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspected {
    pub charge: Observed,
    pub fields: LinkFields,
    /// Those of the fields that are only on a wrapper, each with that wrapper's kind, such as `checkout session`.
    pub wrapper_fields: BTreeMap<String, String>,
    /// The kind of object that the id named, unless it is the adapter's main one.
    pub object: Option<String>,
    /// The location at which it was taken, for a provider that lists each location apart.
    pub location: Option<String>,
}

/// The result of looking up one paid row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Found(Box<Inspected>),
    /// The stored id is known, but the look-ups that would prove an absence do not return its charge.
    FoundOnlyByStoredId(Box<Inspected>),
    /// The row stores no id, and an ordinary look-up found a charge.
    FoundWithoutId,
    /// Our reference finds a charge, but one with another id and amount than the row's.
    AnotherCharge,
    /// The stored id is of a kind that cannot be asked about, as the text explains.
    OtherKindOfId(String),
    Missing,
    Unanswered(String),
}

#[derive(Debug, Clone)]
pub struct Probe<'r> {
    pub row: &'r PaidRow,
    pub answer: Answer,
}

/// The provider and database that are being calibrated.
#[derive(Debug, Clone)]
pub struct Subject {
    pub provider: ProviderName,
    pub database: String,
    /// The environment variable that holds the key.
    pub secret_variable: Option<String>,
    pub key_mode: Option<Mode>,
    pub declared_mode: Option<Mode>,
    /// The mode that the kind of the environment suggests.
    pub assumed_mode: Option<Mode>,
    pub declared_links: Links,
    /// The fields in which the adapter expects our ids by default.
    pub default_links: Links,
    /// Whether the adapter says where a merchant may put ids.
    pub learns_links: bool,
    /// Whether look-ups rely on a list by time.
    pub proves_by_time: bool,
}

/// Chooses the rows to ask about from the newest paid ones. Rows with a stored id are preferred, and each order counts once.
/// The first [`SAMPLES`] are looked up, and the others may show further locations.
pub fn choose(mut rows: Vec<PaidRow>) -> Vec<PaidRow> {
    // Nobody is charged for a free order.
    rows.retain(|row| row.money.as_ref().is_none_or(|money| money.minor > 0));
    if rows.iter().any(|row| row.provider_ref.is_some()) {
        rows.retain(|row| row.provider_ref.is_some());
    }
    let mut orders = BTreeSet::new();
    let mut refs = BTreeSet::new();
    rows.retain(|row| {
        row.order.clone().is_none_or(|order| orders.insert(order))
            && row.provider_ref.clone().is_none_or(|id| refs.insert(id))
    });
    rows
}

impl PaidRow {
    pub fn value(&self, column: LinkColumn) -> Option<&str> {
        match column {
            LinkColumn::OrderCode => self.order_code.as_deref(),
            LinkColumn::Order => self.order.as_ref().map(OrderId::as_str),
            LinkColumn::Reference => self.reference.as_deref(),
            LinkColumn::Payment => self.payment.as_ref().map(PaymentId::as_str),
            LinkColumn::Key => self.provider_key.as_ref().map(ProviderKey::as_str),
        }
    }

    /// Returns the look-up that would be made if this payment were stuck and had no provider id.
    pub fn query_without_id(&self, links: &Links) -> Query {
        let sent = |linked, usual| self.value(if links.has(linked) { linked } else { usual });
        Query {
            id: self.id.clone(),
            provider_ref: None,
            provider_key: self.provider_key.clone(),
            payment: sent(LinkColumn::Reference, LinkColumn::Payment).map(PaymentId::new),
            order: sent(LinkColumn::OrderCode, LinkColumn::Order).map(OrderId::new),
            money: self.money.clone(),
            window: Some(self.window()),
            account: self.account.clone(),
            has_paid_sibling: false,
            operator: Operator::new("calibration"),
        }
    }

    fn window(&self) -> Window {
        Window {
            from: self.created_at,
            to: DEFAULT_SEND_WINDOW.after(self.changed_at),
        }
    }

    fn label(&self) -> String {
        match (&self.provider_ref, &self.payment) {
            (Some(id), _) => id.to_string(),
            (None, Some(payment)) => format!("payment {payment}"),
            (None, None) => format!("record {}", self.id),
        }
    }
}

impl<'r> Probe<'r> {
    pub fn unanswered(row: &'r PaidRow, why: String) -> Self {
        Self {
            row,
            answer: Answer::Unanswered(why),
        }
    }

    fn inspected(&self) -> Option<(&'r PaidRow, &Inspected)> {
        match &self.answer {
            Answer::Found(found) | Answer::FoundOnlyByStoredId(found) => Some((self.row, found)),
            Answer::FoundWithoutId
            | Answer::AnotherCharge
            | Answer::OtherKindOfId(_)
            | Answer::Missing
            | Answer::Unanswered(_) => None,
        }
    }

    pub fn is_found(&self) -> bool {
        self.inspected().is_some() || self.answer == Answer::FoundWithoutId
    }
}

type Pair<'p> = (&'p PaidRow, &'p Inspected);

/// Learns the links from the responses, and decides whether an empty response can be trusted.
pub fn judge(subject: &Subject, probes: &[Probe<'_>], now: Instant) -> CalibrationReport {
    let pairs: Vec<Pair<'_>> = probes.iter().filter_map(Probe::inspected).collect();
    let links = links(subject, &pairs);
    let seen_mode = pairs.iter().find_map(|(_, found)| found.charge.mode);
    let mode = seen_mode.or(subject.key_mode);
    let found = probes.iter().filter(|probe| probe.is_found()).count();
    let assumed_mode = subject.assumed_mode.filter(|_| found == 0);
    let failure = wrong_mode(subject, mode, subject.declared_mode.or(assumed_mode))
        .or_else(|| not_found(subject, probes))
        .or_else(|| wrong_link(subject, &pairs))
        .or_else(|| wrong_list_filter(subject, &links, &pairs));
    CalibrationReport {
        database: subject.database.clone(),
        at: now,
        calibration: match failure {
            Some(why) => Calibration::Failed { why },
            None if probes.is_empty() => Calibration::NoPaidRows,
            None => Calibration::Confirmed,
        },
        mode,
        sampled: probes.len(),
        found,
        misleading_fields: misleading_fields(subject, &pairs),
        objects: used_objects(&links, &pairs),
        locations: pairs
            .iter()
            .filter_map(|(_, found)| found.location.clone())
            .collect(),
        links,
    }
}

/// Whether a field holds a column's value; `None` where either is missing.
fn agrees((row, found): Pair<'_>, column: LinkColumn, field: &str) -> Option<bool> {
    let sent = found.fields.get(field)?;
    Some(same_order(sent, row.value(column)?) != Spelling::Other)
}

/// Whether some charge carries the link and none contradicts it.
fn is_carried(pairs: &[Pair<'_>], column: LinkColumn, field: &str) -> bool {
    let answers = pairs.iter().filter_map(|pair| agrees(*pair, column, field));
    answers.min().unwrap_or(false)
}

fn links(subject: &Subject, pairs: &[Pair<'_>]) -> Links {
    let mut links = subject.declared_links.clone();
    if !subject.learns_links {
        return links;
    }
    for (column, field) in subject.default_links.iter() {
        if links.to(column.target()).is_none() && is_carried(pairs, column, field) {
            links.set(column, field);
        }
    }
    for column in LinkColumn::VARIANTS {
        let samples: Option<Vec<(&LinkFields, &str)>> = pairs
            .iter()
            .map(|(row, found)| Some((&found.fields, row.value(*column)?)))
            .collect();
        let Some(samples) = samples.filter(|_| links.to(column.target()).is_none()) else {
            continue;
        };
        let values: Vec<&str> = samples.iter().map(|(_, value)| *value).collect();
        let field = learn_link(&samples).filter(|field| name_fits(*column, field, &values));
        if let Some(field) = field {
            links.set(*column, field);
        }
    }
    links
}

/// The adapter's default fields in which this shop sends other values than ours.
fn misleading_fields(subject: &Subject, pairs: &[Pair<'_>]) -> BTreeSet<String> {
    let is_contradicted = |(column, field): &(LinkColumn, &str)| {
        let mut answers = pairs.iter().map(|pair| agrees(*pair, *column, field));
        subject.declared_links.to(column.target()).is_none()
            && answers.any(|answer| answer == Some(false))
    };
    let fields = subject.default_links.iter().filter(is_contradicted);
    fields.map(|(_, field)| field.to_owned()).collect()
}

fn used_objects(links: &Links, pairs: &[Pair<'_>]) -> BTreeSet<String> {
    let mut objects = BTreeSet::new();
    for (_, found) in pairs {
        let linking = links
            .iter()
            .filter_map(|(_, field)| found.wrapper_fields.get(field));
        objects.extend(linking.chain(&found.object).cloned());
    }
    objects
}

fn key_setting(subject: &Subject) -> String {
    let variable = subject.secret_variable.as_ref();
    variable.map_or_else(
        || "the API key".to_owned(),
        |name| format!("the API key in {name}"),
    )
}

fn wrong_mode(subject: &Subject, seen: Option<Mode>, wanted: Option<Mode>) -> Option<String> {
    let (seen, wanted) = seen.zip(wanted).filter(|(seen, wanted)| seen != wanted)?;
    Some(format!(
        "Provider {} is being queried in {seen} mode, but this environment takes {wanted} \
         payments. Replace {} with a {wanted} key, or set mode = \"{seen}\" in the \
         environment's section.",
        subject.provider,
        key_setting(subject)
    ))
}

fn not_found(subject: &Subject, probes: &[Probe<'_>]) -> Option<String> {
    let provider = &subject.provider;
    let mut missing = Vec::new();
    for probe in probes {
        match &probe.answer {
            Answer::Unanswered(why) => {
                return Some(format!(
                    "Provider {provider} did not answer about a known paid payment ({why}). \
                     Run unstuck doctor to check the connection."
                ));
            }
            Answer::FoundOnlyByStoredId(_) => {
                return Some(format!(
                    "Provider {provider} knows {}, but does not find it by its provider key or payment id. \
                     Check `provider_key` in the mapping and `lookup_by_key` in [providers.{provider}].",
                    probe.row.label()
                ));
            }
            Answer::AnotherCharge => {
                return Some(format!(
                    "Provider {provider} shows a charge of another amount for {}. Check `reference` in \
                     [providers.{provider}], and `amount_unit` and `currency` in the mapping.",
                    probe.row.label()
                ));
            }
            // A table may hold a few such ids, and the other rows then test the key.
            Answer::OtherKindOfId(why) if !probes.iter().any(Probe::is_found) => {
                return Some(why.clone());
            }
            Answer::Missing => missing.push(probe.row.label()),
            Answer::Found(_) | Answer::FoundWithoutId | Answer::OtherKindOfId(_) => {}
        }
    }
    let first = missing.first()?;
    Some(format!(
        "Provider {provider} cannot find {} of {} recent paid payments, such as {first}. \
         Check that {} is for the right account and mode. Map `provider_account` if charges \
         are made on connected accounts, and `provider` if the table also holds other \
         payment methods.",
        missing.len(),
        probes.len(),
        key_setting(subject)
    ))
}

fn wrong_link(subject: &Subject, pairs: &[Pair<'_>]) -> Option<String> {
    let (_, example) = pairs.first().filter(|_| subject.learns_links)?;
    let mut links = subject.declared_links.iter();
    let (column, field) = links.find(|(column, field)| !is_carried(pairs, *column, field))?;
    let fields: Vec<&str> = example.fields.keys().map(String::as_str).collect();
    let present = match fields.as_slice() {
        [] => "no metadata".to_owned(),
        fields => fields.join(", "),
    };
    Some(format!(
        "Recent paid charges do not have our {column} in the field {field}; {} has \
         {present}. Correct `links` in [providers.{}], or remove `links` so that unstuck \
         detects the fields itself.",
        example.charge.provider_ref, subject.provider
    ))
}

/// Describes why a list by time would miss the sampled charges, if it would. Such a list is
/// filtered by our time and, without a link, by our amount.
fn wrong_list_filter(subject: &Subject, links: &Links, pairs: &[Pair<'_>]) -> Option<String> {
    if !subject.proves_by_time || pairs.len() < 2 {
        return None;
    }
    let is_in_time = |(row, found): &Pair<'_>| {
        let Window { from, to } = row.window();
        let listed = CLOCK_MARGIN.before(from)..=CLOCK_MARGIN.after(to);
        let times = [found.charge.created_at, found.charge.details.paid_at];
        times.iter().flatten().any(|at| listed.contains(at))
    };
    if !pairs.iter().any(is_in_time) {
        return Some(
            "The times of recent paid charges do not match their payment rows, so a search \
             by time would miss them. Check `created_at`, `updated_at` and `time_zone` in \
             the mapping."
                .to_owned(),
        );
    }
    let differs = |(row, found): &Pair<'_>| {
        let ours = row.money.as_ref();
        ours.is_some_and(|ours| *ours != found.charge.money())
    };
    (links.is_empty() && pairs.iter().all(differs)).then(|| {
        "The amounts of recent paid charges do not match their payment rows, and the charges \
         carry none of our ids. Check `amount`, `amount_unit` and `currency` in the mapping."
            .to_owned()
    })
}
