//! What a provider without a list by time has answered about our rows, and when to ask again.
//!
//! | rows | are asked about |
//! |---|---|
//! | not paid, in the window, including failed and cancelled ones | at once, then after a quarter of their age and at least every six hours |
//! | ended on a stated `none` that is not confirmed | in every round |
//! | open and older than the window, the newest 5,000 | at once, then after a quarter of their age |
//! | paid, up to 3, 30 and 120 days old | every 6 hours, 3 days and 14 days, but at most 15 of each age in one round |
//!
//! A row is asked for by its stored id and by our reference, and never by the provider key. Rows that are marked as
//! refunded are not read again.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::rows::PaymentRow;
use crate::state::LiveReconciliationSettings;
use crate::tracked::MAX_CHARGE_REFETCH_INTERVAL;
use UnpaidRowLookupStatus::{
    Absent, Ended, NotKnown, Nothing, Payable, TooEarly, Tracked, Unattributed,
};
use payments::evidence::{AbsenceCertainty, ChargeStatusClass, ObservedCharge};
use payments::ids::{PaymentId, ProviderRef};
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age};

const SECONDS_PER_DAY: u64 = 86_400;

/// A decline counts as final after this time, because a hosted payment page lets the customer try again under the same
/// reference for about this long.
const DECLINE_FINAL_AFTER: Seconds = Seconds(SECONDS_PER_DAY);

/// A range of ages of paid payment rows, and how often those rows are looked up at the provider again.
pub(super) struct PaidRowRecheckSchedule {
    youngest: Seconds,
    oldest: Seconds,
    every: Seconds,
}

pub const PAID_ROW_AGE_BANDS: usize = 3;

const RECHECK_INTERVALS_BY_PAID_ROW_AGE: [PaidRowRecheckSchedule; PAID_ROW_AGE_BANDS] = [
    PaidRowRecheckSchedule {
        youngest: Seconds(0),
        oldest: Seconds(3 * SECONDS_PER_DAY),
        every: MAX_CHARGE_REFETCH_INTERVAL,
    },
    PaidRowRecheckSchedule {
        youngest: Seconds(3 * SECONDS_PER_DAY),
        oldest: Seconds(30 * SECONDS_PER_DAY),
        every: Seconds(3 * SECONDS_PER_DAY),
    },
    PaidRowRecheckSchedule {
        youngest: Seconds(30 * SECONDS_PER_DAY),
        oldest: Seconds(120 * SECONDS_PER_DAY),
        every: Seconds(14 * SECONDS_PER_DAY),
    },
];

/// The maximum number of paid payment rows of one age range that are looked up again at the provider in one
/// reconciliation round.
const MAX_PAID_ROW_LOOKUPS_PER_ROUND: usize = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum PaymentRowStateFilter {
    Paid,
    Unfinished,
    /// Selects the payment rows that are unfinished, failed or cancelled.
    NotPaid,
}

/// Selects payment rows, newest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentRowSelection {
    pub state: PaymentRowStateFilter,
    pub window: TimeWindow,
    /// The id of the last payment row that was read, after which the selection continues. That row's creation time is
    /// the end of `window`.
    pub after: Option<PaymentId>,
    pub most: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentRowToLookUp {
    pub database: usize,
    pub row: PaymentRow,
}

/// The provider's response to the lookup of one payment row.
#[derive(Debug, Clone)]
pub enum RowLookupResponse {
    Charges(Vec<ObservedCharge>),
    /// The provider has no charge for the payment row, as is usual for a checkout that nobody has tried to pay.
    Nothing(AbsenceCertainty),
    /// The provider does not know the id that the row stores.
    UnknownId,
    /// The provider was not asked, because the payment row has no id that it can look up.
    NotAsked,
    Failed(String),
}

impl RowLookupResponse {
    pub fn charges(&self) -> &[ObservedCharge] {
        if let Self::Charges(charges) = self {
            charges
        } else {
            &[]
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum UnpaidRowLookupStatus {
    /// The lookup found a charge that holds money or is in progress, but nothing ties that charge to this payment row
    /// or its order.
    Unattributed,
    /// A charge has taken money or is in progress. Live reconciliation tracks that charge for as long as it may pay
    /// this payment row.
    Tracked,
    /// Every charge of the payment row was declined, has expired, or had its money returned.
    Ended,
    Payable,
    /// The lookup could not have missed a charge, and found none.
    Absent,
    /// The lookup found no charge, and that proves nothing.
    Nothing,
    /// The lookup found no charge, but it was made so early that a charge may not be visible at the provider yet.
    TooEarly,
    NotKnown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct CachedRowLookup {
    at: Instant,
    stored_id: Option<ProviderRef>,
    outcome: UnpaidRowLookupStatus,
}

/// The progress of looking up all paid payment rows of one age range again at the provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PaidRowRecheckProgress {
    started_at: Instant,
    /// The creation time and id of the last paid row that this scan has read, or `None` once the scan has ended.
    position: Option<(Instant, PaymentId)>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RowLookupHistory {
    /// The cached results of provider lookups for unpaid payment rows, grouped by database.
    answers: BTreeMap<usize, BTreeMap<PaymentId, CachedRowLookup>>,
    /// The progress of rechecking paid rows at the provider, for each range of row ages. The key is the range's index
    /// in `RECHECK_INTERVALS_BY_PAID_ROW_AGE`.
    passes: BTreeMap<usize, PaidRowRecheckProgress>,
    /// Whether the provider has found a paid row's charge by our reference, without the stored provider id. Only then
    /// does an empty response show that a payment took no money.
    pub finds_by_reference: bool,
}

impl RowLookupHistory {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Keeps only the cached lookups of the given rows of a database. A lookup is also dropped if its row now stores
    /// another provider id.
    pub fn retain_lookups_of_rows(&mut self, database: usize, rows: &[PaymentRow]) {
        let ids: BTreeMap<_, _> = rows
            .iter()
            .map(|row| (&row.payment, &row.provider_ref))
            .collect();
        let answers = self.answers.entry(database).or_default();
        answers.retain(|payment, answer| ids.get(payment) == Some(&&answer.stored_id));
    }

    fn cached_lookup(&self, asked: &PaymentRowToLookUp) -> Option<&CachedRowLookup> {
        self.answers.get(&asked.database)?.get(&asked.row.payment)
    }

    pub fn last_lookup_time(&self, asked: &PaymentRowToLookUp) -> Option<Instant> {
        Some(self.cached_lookup(asked)?.at)
    }

    /// Returns true if an unpaid payment row is due to be looked up at the provider again. The interval between
    /// lookups grows with the row's age.
    pub fn is_lookup_due(
        &self,
        asked: &PaymentRowToLookUp,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> bool {
        let Some(answer) = self.cached_lookup(asked) else {
            return true;
        };
        let age = age(asked.row.created_at, answer.at);
        let mut pause = Seconds(age.0 / 4);
        if age <= scope.back {
            pause = pause.min(MAX_CHARGE_REFETCH_INTERVAL);
        }
        let is_final = answer.outcome == Ended && age >= DECLINE_FINAL_AFTER;
        !is_final && pause.after(answer.at) < now
    }

    pub fn record_response(
        &mut self,
        asked: &PaymentRowToLookUp,
        response: &RowLookupResponse,
        is_attributed: impl Fn(&ObservedCharge) -> bool,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) {
        let has_ended = |one: &ObservedCharge| {
            matches!(
                one.class,
                ChargeStatusClass::Failed | ChargeStatusClass::Reversed
            )
        };
        let is_unpaid =
            |one: &ObservedCharge| has_ended(one) || one.class == ChargeStatusClass::Open;
        let is_tied = |one: &ObservedCharge| is_unpaid(one) || is_attributed(one);
        let is_early = now < scope.capabilities.settle.after(asked.row.created_at);
        let outcome = match response {
            RowLookupResponse::Charges(all) if all.iter().all(has_ended) => Ended,
            RowLookupResponse::Charges(all) if all.iter().all(is_unpaid) => Payable,
            RowLookupResponse::Charges(all) if all.iter().all(is_tied) => Tracked,
            RowLookupResponse::Charges(_) => Unattributed,
            RowLookupResponse::Nothing(_) if is_early => TooEarly,
            RowLookupResponse::Nothing(AbsenceCertainty::Consistent) => Absent,
            RowLookupResponse::Nothing(AbsenceCertainty::MayHaveMissed) => Nothing,
            RowLookupResponse::UnknownId | RowLookupResponse::NotAsked => NotKnown,
            RowLookupResponse::Failed(_) => return,
        };
        let answer = CachedRowLookup {
            at: now,
            stored_id: asked.row.provider_ref.clone(),
            outcome,
        };
        let answers = self.answers.entry(asked.database).or_default();
        answers.insert(asked.row.payment.clone(), answer);
    }

    fn payments_with(
        &self,
        database: usize,
        outcomes: &[UnpaidRowLookupStatus],
    ) -> BTreeSet<PaymentId> {
        let answers = self.answers.get(&database).into_iter().flatten();
        let matching = answers.filter(|(_, answer)| outcomes.contains(&answer.outcome));
        matching.map(|(payment, _)| payment.clone()).collect()
    }

    /// Returns the payments for which the provider has shown a checkout or a charge.
    pub fn payments_with_charge(&self, database: usize) -> BTreeSet<PaymentId> {
        self.payments_with(database, &[Ended, Payable, Tracked])
    }

    /// Returns the payments that took no money, apart from the charges that reconciliation already tracks.
    pub fn unpaid_payments(&self, database: usize) -> BTreeSet<PaymentId> {
        if !self.finds_by_reference {
            return self.payments_with_charge(database);
        }
        self.payments_with(database, &[Ended, Payable, Tracked, Absent])
    }

    pub fn unproven_payments(&self, database: usize) -> BTreeSet<PaymentId> {
        if !self.finds_by_reference {
            return BTreeSet::new();
        }
        self.payments_with(database, &[Nothing])
    }

    pub fn count_rows_with_inconclusive_lookup(&self, database: usize) -> usize {
        if self.finds_by_reference {
            return self.payments_with(database, &[TooEarly, NotKnown]).len();
        }
        self.payments_with(database, &[TooEarly, NotKnown, Absent, Nothing])
            .len()
    }

    /// Selects the next paid rows to look up again at the provider, within the range of row ages that has the index
    /// `band`. Returns `None` if that range was scanned recently enough.
    pub fn next_paid_rows_to_recheck(
        &self,
        band: usize,
        now: Instant,
    ) -> Option<PaymentRowSelection> {
        let ages = RECHECK_INTERVALS_BY_PAID_ROW_AGE.get(band)?;
        let (to, after) = match self.passes.get(&band) {
            Some(PaidRowRecheckProgress {
                position: Some((at, payment)),
                ..
            }) => (*at, Some(payment.clone())),
            Some(pass) if ages.every.after(pass.started_at) > now => return None,
            Some(_) | None => (ages.youngest.before(now), None),
        };
        Some(PaymentRowSelection {
            state: PaymentRowStateFilter::Paid,
            window: TimeWindow {
                from: ages.oldest.before(now),
                to,
            },
            after,
            most: Some(MAX_PAID_ROW_LOOKUPS_PER_ROUND),
        })
    }

    /// Advances the scan of the paid payment rows in the age range `band` past the rows that each database has just
    /// returned.
    pub fn advance_paid_row_cursor(
        &mut self,
        band: usize,
        databases: &[Vec<PaymentRow>],
        now: Instant,
    ) {
        let last_rows = databases
            .iter()
            .filter_map(|rows| rows.get(MAX_PAID_ROW_LOOKUPS_PER_ROUND - 1));
        let position = last_rows
            .map(|row| (row.created_at, row.payment.clone()))
            .max();
        let running = self
            .passes
            .get(&band)
            .filter(|pass| pass.position.is_some());
        if running.is_some() || databases.iter().any(|rows| !rows.is_empty()) {
            let started_at = running.map_or(now, |pass| pass.started_at);
            self.passes.insert(
                band,
                PaidRowRecheckProgress {
                    started_at,
                    position,
                },
            );
        }
    }
}
