//! Evaluates the provider's responses to lookups of a few payments that are known to be paid.

use std::collections::{BTreeMap, BTreeSet};

use strum::VariantArray as _;

use super::ProviderCalibrationReport;
use crate::environment::LiveOrTestMode;
use crate::evidence::{LookUpCalibrationResult, ObservedCharge, SAME_MOMENT};
use crate::ids::{
    Operator, OrderId, PaymentId, ProviderAccount, ProviderKey, ProviderName, ProviderRef, RecordId,
};
use crate::links::{
    ChargeFieldLinks, ChargeLinkColumn, ChargeMetadataFields, find_charge_field_matching_column,
    is_plausible_id_field,
};
use crate::money::Money;
use crate::query::{DEFAULT_CHARGE_REQUEST_WINDOW, ProviderLookUpQuery, TimeWindow};
use crate::spelling::{OrderIdSimilarity, compare_order_ids};
use crate::time::{Instant, Seconds};

/// The number of paid payment rows that are looked up at the provider to test that its lookups work.
pub const CALIBRATION_SAMPLE_SIZE: usize = 5;

/// The margin by which a charge may fall outside its row's time range and still be listed by time.
const CHARGE_TIME_TOLERANCE: Seconds = Seconds(300);

/// A payment that our database shows as paid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaidPaymentSample {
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

/// A charge that was read from the provider by its id, with the fields that may hold our ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InspectedCharge {
    pub charge: ObservedCharge,
    pub fields: ChargeMetadataFields,
    /// The fields for our ids that exist only on an object that wraps the charge, each with that object's kind, such as
    /// `checkout session`.
    pub wrapper_fields: BTreeMap<String, String>,
    /// The kind of provider object that the id refers to, or `None` if it is the adapter's main kind of object.
    pub object: Option<String>,
    /// The location at which the charge was taken, for a provider that lists each location separately.
    pub location: Option<String>,
    /// The kind of object that states the charge's subtotal, such as a Checkout Session.
    pub priced_by: Option<String>,
}

/// The result of looking up one payment at the provider that our database shows as paid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PaidRowLookupOutcome {
    Found(Box<InspectedCharge>),
    /// The provider knows the stored id, but the lookups that are used to prove that there is no charge do not return
    /// this charge.
    FoundOnlyByStoredId(Box<InspectedCharge>),
    /// The payment row stores no provider id, and an ordinary provider lookup found a charge.
    FoundWithoutId,
    /// The payment row stores no provider id, and only the amount and the time of a charge fit it.
    FoundOnlyByAmount,
    /// A lookup by our merchant reference finds a charge, but its id and amount differ from those in the payment row.
    AnotherCharge,
    /// The stored provider id is of a kind that the adapter cannot look up. The string explains why.
    OtherKindOfId(String),
    Missing,
    Unanswered(String),
}

#[derive(Debug, Clone)]
pub struct KnownPaidPaymentLookup<'r> {
    pub row: &'r PaidPaymentSample,
    pub answer: PaidRowLookupOutcome,
}

/// The provider, database and settings that a calibration tests. Calibration checks that provider lookups find
/// payments that are known to be paid.
#[derive(Debug, Clone)]
pub struct CalibrationTarget {
    pub provider: ProviderName,
    pub database: String,
    /// The environment variable that holds the provider's API key.
    pub secret_variable: Option<String>,
    pub key_mode: Option<LiveOrTestMode>,
    pub declared_mode: Option<LiveOrTestMode>,
    /// The provider mode (live or test) that the kind of the environment suggests.
    pub assumed_mode: Option<LiveOrTestMode>,
    pub declared_links: ChargeFieldLinks,
    /// The fields of the provider's charges in which the adapter expects our ids by default.
    pub default_links: ChargeFieldLinks,
    /// Whether the provider's adapter says in which fields of a charge a merchant may put ids.
    pub learns_links: bool,
    /// Whether provider lookups rely on listing charges by time.
    pub proves_by_time: bool,
}

/// Chooses which of the newest paid payment rows to look up at the provider, preferring rows with a stored provider id
/// and taking one row per order. Only the first [`CALIBRATION_SAMPLE_SIZE`] are looked up; the others may reveal
/// further merchant locations.
pub fn choose_paid_rows_to_look_up(mut rows: Vec<PaidPaymentSample>) -> Vec<PaidPaymentSample> {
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

impl PaidPaymentSample {
    pub fn link_column_value(&self, column: ChargeLinkColumn) -> Option<&str> {
        match column {
            ChargeLinkColumn::OrderCode => self.order_code.as_deref(),
            ChargeLinkColumn::Order => self.order.as_ref().map(OrderId::as_str),
            ChargeLinkColumn::Reference => self.reference.as_deref(),
            ChargeLinkColumn::Payment => self.payment.as_ref().map(PaymentId::as_str),
            ChargeLinkColumn::Key => self.provider_key.as_ref().map(ProviderKey::as_str),
        }
    }

    /// Returns the lookup that would be made if this payment were stuck and had no provider id.
    pub fn provider_query_without_charge_id(
        &self,
        links: &ChargeFieldLinks,
    ) -> ProviderLookUpQuery {
        let sent = |linked, usual| {
            self.link_column_value(if links.has_link_for_column(linked) {
                linked
            } else {
                usual
            })
        };
        ProviderLookUpQuery {
            id: self.id.clone(),
            provider_ref: None,
            provider_key: self.provider_key.clone(),
            payment: sent(ChargeLinkColumn::Reference, ChargeLinkColumn::Payment)
                .map(PaymentId::new),
            order: sent(ChargeLinkColumn::OrderCode, ChargeLinkColumn::Order).map(OrderId::new),
            money: self.money.clone(),
            window: Some(self.charge_search_window()),
            account: self.account.clone(),
            tenant: None,
            has_paid_sibling: false,
            siblings: 0,
            needs_request_key: false,
            operator: Operator::new("calibration"),
        }
    }

    fn charge_search_window(&self) -> TimeWindow {
        TimeWindow {
            from: self.created_at,
            to: DEFAULT_CHARGE_REQUEST_WINDOW.after(self.changed_at),
        }
    }

    fn label_for_messages(&self) -> String {
        match (&self.provider_ref, &self.payment) {
            (Some(id), _) => id.to_string(),
            (None, Some(payment)) => format!("payment {payment}"),
            (None, None) => format!("record {}", self.id),
        }
    }
}

impl<'r> KnownPaidPaymentLookup<'r> {
    fn row_with_found_charge(&self) -> Option<(&'r PaidPaymentSample, &InspectedCharge)> {
        match &self.answer {
            PaidRowLookupOutcome::Found(found)
            | PaidRowLookupOutcome::FoundOnlyByStoredId(found) => Some((self.row, found)),
            PaidRowLookupOutcome::FoundWithoutId
            | PaidRowLookupOutcome::FoundOnlyByAmount
            | PaidRowLookupOutcome::AnotherCharge
            | PaidRowLookupOutcome::OtherKindOfId(_)
            | PaidRowLookupOutcome::Missing
            | PaidRowLookupOutcome::Unanswered(_) => None,
        }
    }

    pub fn is_found(&self) -> bool {
        self.row_with_found_charge().is_some()
            || self.answer == PaidRowLookupOutcome::FoundWithoutId
            || self.answer == PaidRowLookupOutcome::FoundOnlyByAmount
    }
}

type SampledRowAndCharge<'p> = (&'p PaidPaymentSample, &'p InspectedCharge);

/// Builds a report from test lookups of payments that are known to be paid. The report says which charge fields hold
/// our ids, and whether a response without charges can be trusted.
pub fn build_calibration_report(
    subject: &CalibrationTarget,
    probes: &[KnownPaidPaymentLookup<'_>],
    now: Instant,
) -> ProviderCalibrationReport {
    let pairs: Vec<SampledRowAndCharge<'_>> = probes
        .iter()
        .filter_map(KnownPaidPaymentLookup::row_with_found_charge)
        .collect();
    let links = detect_id_fields_from_samples(subject, &pairs);
    let seen_mode = pairs.iter().find_map(|(_, found)| found.charge.mode);
    let mode = seen_mode.or(subject.key_mode);
    let found = probes.iter().filter(|probe| probe.is_found()).count();
    let assumed_mode = subject.assumed_mode.filter(|_| found == 0);
    let wrong_mode =
        describe_live_or_test_key_mismatch(subject, mode, subject.declared_mode.or(assumed_mode));
    let names_rows = links.iter().any(|(column, field)| {
        pairs
            .iter()
            .all(|pair| field_matches_column(*pair, column, field) == Some(true))
    });
    let is_missed_by_search = |probe: &KnownPaidPaymentLookup<'_>| {
        matches!(probe.answer, PaidRowLookupOutcome::FoundOnlyByStoredId(_))
    };
    let only_search_fails = wrong_mode.is_none()
        && names_rows
        && pairs.len() == probes.len()
        && probes.iter().any(is_missed_by_search);
    let failure = wrong_mode
        .or_else(|| diagnose_missing_charges(subject, probes))
        .or_else(|| diagnose_missing_link(subject, probes))
        .or_else(|| diagnose_wrong_id_field(subject, &pairs));
    let wrong_filter = diagnose_wrong_list_filter(subject, &links, &pairs);
    let late_since = match (&failure, &wrong_filter) {
        (None, Some(_)) => first_charge_of_late_rows(&pairs),
        _ => None,
    };
    let late_rows = pairs.iter().filter(|(row, found)| {
        found
            .charge
            .made_at()
            .is_some_and(|at| SAME_MOMENT.after(at) < row.created_at)
    });
    ProviderCalibrationReport {
        rows_follow_charges: late_rows.count() * 2 > pairs.len(),
        database: subject.database.clone(),
        at: now,
        late_since,
        only_search_fails: only_search_fails && wrong_filter.is_none(),
        calibration: match failure.or(wrong_filter) {
            Some(why) => LookUpCalibrationResult::Failed { why },
            None if probes.is_empty() => LookUpCalibrationResult::NoPaidRows,
            None => LookUpCalibrationResult::Confirmed,
        },
        mode,
        sampled: probes.len(),
        found,
        misleading_fields: default_id_fields_with_other_values(subject, &pairs),
        objects: used_provider_object_kinds(&links, &pairs),
        locations: pairs
            .iter()
            .filter_map(|(_, found)| found.location.clone())
            .collect(),
        links,
    }
}

/// Returns the time of the earliest charge, if every row was created well after its charge.
fn first_charge_of_late_rows(pairs: &[SampledRowAndCharge<'_>]) -> Option<Instant> {
    let mut times = Vec::new();
    for (row, found) in pairs {
        let charged_at = found.charge.made_at()?;
        if row.created_at <= CHARGE_TIME_TOLERANCE.after(charged_at) {
            return None;
        }
        times.push(charged_at);
    }
    times.into_iter().min()
}

/// Returns whether a field of the charge holds the value of the row's column, or `None` if the field or the value is
/// missing.
fn field_matches_column(
    (row, found): SampledRowAndCharge<'_>,
    column: ChargeLinkColumn,
    field: &str,
) -> Option<bool> {
    let sent = found.fields.get(field)?;
    Some(compare_order_ids(sent, row.link_column_value(column)?) != OrderIdSimilarity::Other)
}

/// Returns true if at least one sampled charge holds the value of our `column` in its `field`, and no sampled charge
/// holds a different value in that field.
fn is_id_field_confirmed(
    pairs: &[SampledRowAndCharge<'_>],
    column: ChargeLinkColumn,
    field: &str,
) -> bool {
    let answers = pairs
        .iter()
        .filter_map(|pair| field_matches_column(*pair, column, field));
    answers.min().unwrap_or(false)
}

fn detect_id_fields_from_samples(
    subject: &CalibrationTarget,
    pairs: &[SampledRowAndCharge<'_>],
) -> ChargeFieldLinks {
    let mut links = subject.declared_links.clone();
    if !subject.learns_links {
        return links;
    }
    for (column, field) in subject.default_links.iter() {
        if links.link_for_id_kind(column.linked_id_kind()).is_none()
            && is_id_field_confirmed(pairs, column, field)
        {
            links.set(column, field);
        }
    }
    for column in ChargeLinkColumn::VARIANTS {
        let samples: Option<Vec<(&ChargeMetadataFields, &str)>> = pairs
            .iter()
            .map(|(row, found)| Some((&found.fields, row.link_column_value(*column)?)))
            .collect();
        let Some(samples) =
            samples.filter(|_| links.link_for_id_kind(column.linked_id_kind()).is_none())
        else {
            continue;
        };
        let values: Vec<&str> = samples.iter().map(|(_, value)| *value).collect();
        let field = find_charge_field_matching_column(&samples)
            .filter(|field| is_plausible_id_field(*column, field, &values));
        if let Some(field) = field {
            links.set(*column, field);
        }
    }
    links
}

/// Returns the charge fields in which the adapter expects our ids by default, but in which this shop sends other
/// values.
fn default_id_fields_with_other_values(
    subject: &CalibrationTarget,
    pairs: &[SampledRowAndCharge<'_>],
) -> BTreeSet<String> {
    let is_contradicted = |(column, field): &(ChargeLinkColumn, &str)| {
        let mut answers = pairs
            .iter()
            .map(|pair| field_matches_column(*pair, *column, field));
        subject
            .declared_links
            .link_for_id_kind(column.linked_id_kind())
            .is_none()
            && answers.any(|answer| answer == Some(false))
    };
    let fields = subject.default_links.iter().filter(is_contradicted);
    fields.map(|(_, field)| field.to_owned()).collect()
}

fn used_provider_object_kinds(
    links: &ChargeFieldLinks,
    pairs: &[SampledRowAndCharge<'_>],
) -> BTreeSet<String> {
    let mut objects = BTreeSet::new();
    for (row, found) in pairs {
        let linking = links
            .iter()
            .filter_map(|(_, field)| found.wrapper_fields.get(field));
        objects.extend(linking.chain(&found.object).cloned());
        objects.extend(found.priced_by.clone().filter(|_| {
            row.money
                .as_ref()
                .is_some_and(|ours| *ours != found.charge.money())
        }));
    }
    objects
}

fn describe_api_key_setting(subject: &CalibrationTarget) -> String {
    let variable = subject.secret_variable.as_ref();
    variable.map_or_else(
        || "the API key".to_owned(),
        |name| format!("the API key in {name}"),
    )
}

fn describe_live_or_test_key_mismatch(
    subject: &CalibrationTarget,
    seen: Option<LiveOrTestMode>,
    wanted: Option<LiveOrTestMode>,
) -> Option<String> {
    let (seen, wanted) = seen.zip(wanted).filter(|(seen, wanted)| seen != wanted)?;
    Some(format!(
        "Provider {} is being queried in {seen} mode, but this environment takes {wanted} \
         payments. Replace {} with a {wanted} key, or set mode = \"{seen}\" in the \
         environment's section.",
        subject.provider,
        describe_api_key_setting(subject)
    ))
}

fn diagnose_missing_charges(
    subject: &CalibrationTarget,
    probes: &[KnownPaidPaymentLookup<'_>],
) -> Option<String> {
    let provider = &subject.provider;
    let mut missing = Vec::new();
    for probe in probes {
        match &probe.answer {
            PaidRowLookupOutcome::Unanswered(why) => {
                return Some(format!(
                    "Provider {provider} did not answer about a known paid payment ({why}). \
                     Check the address, the key and the adapter in [providers.{provider}]."
                ));
            }
            PaidRowLookupOutcome::FoundOnlyByStoredId(_) => {
                return Some(format!(
                    "Provider {provider} knows {}, but does not find it by its provider key or payment id. \
                     Check `provider_key` in the mapping and `lookup_by_key` in [providers.{provider}].",
                    probe.row.label_for_messages()
                ));
            }
            PaidRowLookupOutcome::AnotherCharge => {
                return Some(format!(
                    "Provider {provider} shows a charge of another amount for {}. Check `reference` in \
                     [providers.{provider}], and `amount_unit` and `currency` in the mapping.",
                    probe.row.label_for_messages()
                ));
            }
            // A table may hold a few such ids, and the other rows then test the key.
            PaidRowLookupOutcome::OtherKindOfId(why)
                if !probes.iter().any(KnownPaidPaymentLookup::is_found) =>
            {
                return Some(why.clone());
            }
            PaidRowLookupOutcome::Missing => missing.push(probe.row.label_for_messages()),
            PaidRowLookupOutcome::Found(_)
            | PaidRowLookupOutcome::FoundWithoutId
            | PaidRowLookupOutcome::FoundOnlyByAmount
            | PaidRowLookupOutcome::OtherKindOfId(_) => {}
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
        describe_api_key_setting(subject)
    ))
}

/// Without any id that ties a paid row to its charge, every charge would look unrecorded.
fn diagnose_missing_link(
    subject: &CalibrationTarget,
    probes: &[KnownPaidPaymentLookup<'_>],
) -> Option<String> {
    let is_unlinked = |probe: &KnownPaidPaymentLookup<'_>| {
        probe.answer == PaidRowLookupOutcome::FoundOnlyByAmount
    };
    if probes.is_empty() || !probes.iter().all(is_unlinked) {
        return None;
    }
    let provider = &subject.provider;
    Some(format!(
        "No id ties the recent paid payments to their charges at {provider}. Map `provider_ref` to the \
         column that stores the provider's id, or set `links` in [providers.{provider}]."
    ))
}

fn diagnose_wrong_id_field(
    subject: &CalibrationTarget,
    pairs: &[SampledRowAndCharge<'_>],
) -> Option<String> {
    let (_, example) = pairs.first().filter(|_| subject.learns_links)?;
    let mut links = subject.declared_links.iter();
    let (column, field) =
        links.find(|(column, field)| !is_id_field_confirmed(pairs, *column, field))?;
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

/// Returns an explanation if listing the provider's charges by time would miss the sampled charges. Such a list is
/// filtered by the time of our payment row and, if no charge field holds one of our ids, by its amount.
fn diagnose_wrong_list_filter(
    subject: &CalibrationTarget,
    links: &ChargeFieldLinks,
    pairs: &[SampledRowAndCharge<'_>],
) -> Option<String> {
    if !subject.proves_by_time || pairs.len() < 2 {
        return None;
    }
    let is_in_time = |(row, found): &SampledRowAndCharge<'_>| {
        let TimeWindow { from, to } = row.charge_search_window();
        let listed = CHARGE_TIME_TOLERANCE.before(from)..=CHARGE_TIME_TOLERANCE.after(to);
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
    let differs = |(row, found): &SampledRowAndCharge<'_>| {
        let ours = row.money.as_ref();
        ours.is_some_and(|ours| !found.charge.is_for_price(ours))
    };
    (links.is_empty() && pairs.iter().all(differs)).then(|| {
        "The amounts of recent paid charges do not match their payment rows, and the charges \
         carry none of our ids. Check `amount`, `amount_unit` and `currency` in the mapping."
            .to_owned()
    })
}
