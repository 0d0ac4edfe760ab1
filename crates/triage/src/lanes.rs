//! The timeline of a case in lanes: client, API, record, provider, webhook, settlement.

use std::collections::{BTreeMap, BTreeSet};

use super::case::{
    Charge, IdempotencyKeyRecord, LoggedApiRequest, Payment, SupportCase, money_if_known,
};
use payments::ids::{ProviderKey, RecordId};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::time::{Instant, age, format_duration};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimelineLane {
    Client,
    /// The timeline lane for the responses of the API.
    Api,
    /// The timeline lane for changes to the idempotency record or the payment.
    Record,
    /// The timeline lane for charges, which are timed by the provider's clock.
    Provider,
    /// The lane that shows when a provider's webhook event arrived or was applied.
    Webhook,
    Settlement,
}

impl TimelineLane {
    pub const ALL: [Self; 6] = [
        Self::Client,
        Self::Api,
        Self::Record,
        Self::Provider,
        Self::Webhook,
        Self::Settlement,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Api => "API",
            Self::Record => "record",
            Self::Provider => "provider",
            Self::Webhook => "webhook",
            Self::Settlement => "settlement",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CaseTimelineEntry {
    /// The time of the timeline entry, if it is known. Entries without a time are listed last.
    pub at: Option<Instant>,
    pub lane: TimelineLane,
    pub what: String,
    pub reference: Option<String>,
}

/// The reason why a lane of the timeline has no entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EmptyLaneReason {
    /// The data source of this timeline lane is available, but has no entries for the support case.
    NotReached,
    NoSource,
}

impl EmptyLaneReason {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotReached => "no entries",
            Self::NoSource => "this source is not available",
        }
    }
}

/// The order of entries that share a lane and a time. For example, an event is received before it
/// is applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TimelineEntrySortRank {
    Asked,
    Answered,
    Stored,
    Made,
    Changed,
    StandsNow,
    LeaseEnds,
    Charged,
    Received,
    Applied,
    Settled,
}

/// The timeline entries collected so far, each with its rank among entries of the same lane and time.
type UnsortedTimelineEntries = Vec<(TimelineEntrySortRank, CaseTimelineEntry)>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaseTimeline {
    /// The timeline entries, sorted by time, then by lane, then by their order in a payment's life cycle.
    pub entries: Vec<CaseTimelineEntry>,
    /// The timeline lanes that have no entry, each with the reason.
    pub gaps: Vec<(TimelineLane, EmptyLaneReason)>,
}

impl CaseTimeline {
    pub fn from_case(case: &SupportCase) -> Self {
        let mut found = UnsortedTimelineEntries::new();
        case.requests
            .iter()
            .flatten()
            .for_each(|row| add_requests_to_timeline(case, row, &mut found));
        add_records_to_timeline(case, &mut found);
        add_payments_to_timeline(case, &mut found);
        found.extend(case.charges.iter().flatten().map(|row| {
            (
                TimelineEntrySortRank::Charged,
                charge_timeline_entry(case, row),
            )
        }));
        add_webhooks_to_timeline(case, &mut found);
        found.extend(case.settlements.iter().flatten().map(|line| {
            let what = format!("{} settled", line.kind.as_deref().unwrap_or("line"));
            let what =
                label_with_amount(&what, money_if_known(line.amount, line.currency.as_ref()));
            let reference = line.provider_ref.as_ref().map(ToString::to_string);
            (
                TimelineEntrySortRank::Settled,
                CaseTimelineEntry {
                    at: line.at,
                    lane: TimelineLane::Settlement,
                    what,
                    reference,
                },
            )
        }));
        let place = |(step, entry): &(TimelineEntrySortRank, CaseTimelineEntry)| {
            (entry.at.is_none(), entry.at, entry.lane, *step)
        };
        found.sort_by(|a, b| place(a).cmp(&place(b)).then_with(|| a.1.cmp(&b.1)));
        let entries: Vec<CaseTimelineEntry> = found.into_iter().map(|(_, entry)| entry).collect();
        let gaps = TimelineLane::ALL
            .into_iter()
            .filter(|lane| !entries.iter().any(|entry| entry.lane == *lane));
        let gaps = gaps
            .map(|lane| {
                (
                    lane,
                    if has_evidence_for_timeline_lane(case, lane) {
                        EmptyLaneReason::NotReached
                    } else {
                        EmptyLaneReason::NoSource
                    },
                )
            })
            .collect();
        Self { entries, gaps }
    }

    /// Returns the time since the first entry, such as `+11.2s` or `+1m05s`. `None` for an entry
    /// without a time.
    pub fn format_time_since_start(&self, entry: &CaseTimelineEntry) -> Option<String> {
        let first = self.entries.first()?.at?;
        let passed = entry.at?.signed_duration_since(first);
        let millis = passed.num_milliseconds();
        Some(match millis {
            0..60_000 => format!("+{}.{}s", millis / 1_000, millis % 1_000 / 100),
            _ => format!("+{}", format_duration(age(first, entry.at?))),
        })
    }
}

fn has_evidence_for_timeline_lane(case: &SupportCase, lane: TimelineLane) -> bool {
    match lane {
        TimelineLane::Client | TimelineLane::Api => case.requests.is_some(),
        TimelineLane::Record => case.records.is_some() || case.payments.is_some(),
        TimelineLane::Provider => case.charges.is_some(),
        TimelineLane::Webhook => case.webhooks.is_some(),
        TimelineLane::Settlement => case.settlements.is_some(),
    }
}

fn label_with_amount(what: &str, money: Option<Money>) -> String {
    money.map_or_else(|| what.to_owned(), |money| format!("{what} {money}"))
}

/// Returns the time of a request. A service may log a request only when it responds, so the first
/// request of a key is dated no later than its record.
fn request_time(case: &SupportCase, row: &LoggedApiRequest) -> Option<Instant> {
    let mut of_key = case
        .requests
        .iter()
        .flatten()
        .filter(|other| (&other.scope, &other.key) == (&row.scope, &row.key));
    let is_first = of_key.all(|other| other.at >= row.at)
        && row.replayed != Some(true)
        && !matches!(row.status, Some(409 | 422));
    let mut records = case.records.iter().flatten().filter(|_| is_first);
    let stored = records.find(|record| (&record.scope, &record.key) == (&row.scope, &row.key));
    row.at.map(|at| {
        stored
            .and_then(|record| record.created_at)
            .map_or(at, |stored| stored.min(at))
    })
}

fn add_requests_to_timeline(
    case: &SupportCase,
    row: &LoggedApiRequest,
    found: &mut UnsortedTimelineEntries,
) {
    let reference = row.key.as_ref().map(|key| match &row.scope {
        Some(scope) => format!("{scope}/{key}"),
        None => key.to_string(),
    });
    let asked = [row.method.as_deref(), row.path.as_deref()]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(" ");
    let asked = if asked.is_empty() {
        "request".to_owned()
    } else {
        asked
    };
    let what = label_with_amount(&asked, money_if_known(row.amount, row.currency.as_ref()));
    found.push((
        TimelineEntrySortRank::Asked,
        CaseTimelineEntry {
            at: request_time(case, row),
            lane: TimelineLane::Client,
            what,
            reference: reference.clone(),
        },
    ));
    // A response that was not logged may still have been sent.
    let what = match (row.status, row.replayed) {
        (Some(status), Some(true)) => format!("responded {status} (stored response)"),
        (Some(status), Some(false) | None) => format!("responded {status}"),
        (None, Some(_) | None) => "response not known".to_owned(),
    };
    found.push((
        TimelineEntrySortRank::Answered,
        CaseTimelineEntry {
            at: row.at,
            lane: TimelineLane::Api,
            what,
            reference,
        },
    ));
}

fn add_records_to_timeline(case: &SupportCase, found: &mut UnsortedTimelineEntries) {
    let mut first: BTreeMap<RecordId, Instant> = BTreeMap::new();
    let mut used: BTreeSet<RecordId> = BTreeSet::new();
    for row in case.requests.iter().flatten() {
        if let Some(id) = row.record_id() {
            if let Some(at) = row.at {
                first
                    .entry(id.clone())
                    .and_modify(|known| *known = at.min(*known))
                    .or_insert(at);
            }
            used.insert(id);
        }
    }
    for row in case
        .records
        .iter()
        .flatten()
        .filter(|row| !row.is_only_a_charge())
    {
        let (scope, key) = (row.scope.as_ref(), row.key.as_ref());
        let id = RecordId::new(
            scope.map_or("", |scope| scope.as_str()),
            key.map_or("", |key| key.as_str()),
        );
        // A request that is older than its record suggests that an earlier record was deleted.
        let younger = row
            .created_at
            .zip(first.get(&id).copied())
            .filter(|(stored, used)| age(*used, *stored).0 > 5);
        let younger = younger.map_or_default(|(stored, used)| {
            format!(
                ", {} after its first request",
                format_duration(age(used, stored))
            )
        });
        let reference = Some(id.to_string());
        let what = format!("record stored{younger}");
        found.push((
            TimelineEntrySortRank::Stored,
            CaseTimelineEntry {
                at: row.created_at,
                lane: TimelineLane::Record,
                what,
                reference: reference.clone(),
            },
        ));
        if let Some(what) = unfinished_record_label(row) {
            let what = what.to_owned();
            found.push((
                TimelineEntrySortRank::LeaseEnds,
                CaseTimelineEntry {
                    at: row.locked_until,
                    lane: TimelineLane::Record,
                    what,
                    reference,
                },
            ));
        }
        used.remove(&id);
    }
    // A key that was used but has no record may be the cause. This is known only if the records are
    // available.
    for id in used.into_iter().filter(|_| case.records.is_some()) {
        let what = "no record of this key".to_owned();
        found.push((
            TimelineEntrySortRank::StandsNow,
            CaseTimelineEntry {
                at: None,
                lane: TimelineLane::Record,
                what,
                reference: Some(id.to_string()),
            },
        ));
    }
}

/// Returns the timeline label for the lease of an idempotency record that may still be in progress.
fn unfinished_record_label(row: &IdempotencyKeyRecord) -> Option<&'static str> {
    match (row.status.as_deref(), row.locked_until) {
        (Some("done"), Some(_) | None) => None,
        (Some(_), Some(_)) => Some("lease expires, record not done"),
        (Some(_), None) => Some("record not done, lease not known"),
        (None, Some(_)) => Some("lease expires, record status not known"),
        (None, None) => Some("record status not known"),
    }
}

fn add_payments_to_timeline(case: &SupportCase, found: &mut UnsortedTimelineEntries) {
    let name = |row: &Payment| row.id().map(ToString::to_string);
    for row in case.payments.iter().flatten() {
        let what = label_with_amount("payment created", row.money().cloned());
        found.push((
            TimelineEntrySortRank::Made,
            CaseTimelineEntry {
                at: row.created_at(),
                lane: TimelineLane::Record,
                what,
                reference: name(row),
            },
        ));
        // Without logged changes, only the current status can be shown.
        if case.transitions.is_none() {
            let status = row
                .status
                .as_ref()
                .map_or_else(|| "not known".to_owned(), ToString::to_string);
            let (at, what) = (
                row.changed_at().or(row.created_at()),
                format!("payment is {status}"),
            );
            found.push((
                TimelineEntrySortRank::StandsNow,
                CaseTimelineEntry {
                    at,
                    lane: TimelineLane::Record,
                    what,
                    reference: name(row),
                },
            ));
        }
    }
    for change in case
        .transitions
        .iter()
        .flatten()
        .filter(|change| change.from.is_some() || change.to != Some(PaymentStatus::Created))
    {
        let word = |status: &Option<PaymentStatus>| {
            status
                .as_ref()
                .map_or_else(|| "?".to_owned(), ToString::to_string)
        };
        let by = change.by.as_deref().map_or_default(|by| format!(" ({by})"));
        let what = format!("payment {} to {}{by}", word(&change.from), word(&change.to));
        let reference = change.payment.as_ref().map(ToString::to_string);
        found.push((
            TimelineEntrySortRank::Changed,
            CaseTimelineEntry {
                at: change.at,
                lane: TimelineLane::Record,
                what,
                reference,
            },
        ));
    }
}

/// Returns the time of a charge on the timeline. Providers report whole seconds, so within one
/// second the charge is placed after its payment was created and sent.
fn charge_time_on_timeline(case: &SupportCase, row: &Charge) -> Option<Instant> {
    let at = row.observed.created_at?;
    let reference = row.observed.reference.as_ref();
    let mut payments = case.payments.iter().flatten();
    let Some(payment) = payments.find(|payment| reference.is_some() && payment.id() == reference)
    else {
        return Some(at);
    };
    let sent = case.transitions.iter().flatten().filter(|change| {
        change.payment.as_ref() == payment.id() && change.to == Some(PaymentStatus::Pending)
    });
    let before = sent
        .filter_map(|change| change.at)
        .chain(payment.created_at());
    before
        .filter(|other| other.timestamp() == at.timestamp())
        .chain([at])
        .max()
}

fn charge_timeline_entry(case: &SupportCase, row: &Charge) -> CaseTimelineEntry {
    let observed = &row.observed;
    let class = observed.status().display_label();
    let key = match observed.provider_key.as_ref().map(ProviderKey::as_str) {
        Some("") => ", sent without a key".to_owned(),
        Some(key) => format!(", key {key}"),
        None => String::new(),
    };
    let back = observed.money.refunded.filter(|back| *back > 0);
    let back =
        back.map_or_default(|back| label_with_amount(", refunded", row.money_of(Some(back))));
    // Show the captured amount, which may be less than the requested one.
    let moved = observed.status().has_ever_moved_money();
    let requested = row.money_of(row.amount());
    let what = match (observed.money.captured).filter(|taken| moved && Some(*taken) != row.amount())
    {
        Some(taken) => {
            let of = label_with_amount("", requested);
            let of = if of.is_empty() {
                of
            } else {
                format!(" of{of}")
            };
            format!(
                "{}{of}",
                label_with_amount(class, row.money_of(Some(taken)))
            )
        }
        None => label_with_amount(class, requested),
    };
    CaseTimelineEntry {
        at: charge_time_on_timeline(case, row),
        lane: TimelineLane::Provider,
        what: format!("charge {what}{back}{key}"),
        reference: row.id().map(ToString::to_string),
    }
}

fn add_webhooks_to_timeline(case: &SupportCase, found: &mut UnsortedTimelineEntries) {
    for row in case.webhooks.iter().flatten() {
        let reference = row
            .provider_ref
            .as_ref()
            .map(ToString::to_string)
            .or_else(|| row.event.clone());
        let kind = row.kind.as_deref().unwrap_or("event");
        let what = format!("{kind} received");
        found.push((
            TimelineEntrySortRank::Received,
            CaseTimelineEntry {
                at: row.at,
                lane: TimelineLane::Webhook,
                what,
                reference: reference.clone(),
            },
        ));
        if row.applied_at.is_some() || row.times_applied.is_some_and(|times| times > 0) {
            let times = row.times_applied.filter(|times| *times > 1);
            let times = times.map_or_default(|times| format!(" {times} times"));
            let (at, what) = (row.applied_at.or(row.at), format!("{kind} applied{times}"));
            found.push((
                TimelineEntrySortRank::Applied,
                CaseTimelineEntry {
                    at,
                    lane: TimelineLane::Webhook,
                    what,
                    reference,
                },
            ));
        }
    }
}
