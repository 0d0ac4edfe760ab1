//! What a provider without a list by time has answered about our rows, and when to ask again.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::rows::PaymentRow;
use super::state::LiveReconciliationSettings;
use super::tracked::MAX_CHARGE_REFETCH_INTERVAL;
use crate::evidence::{Class, Observed};
use crate::ids::{PaymentId, ProviderRef};
use crate::query::Window;
use crate::time::{Instant, Seconds, age};

const SECONDS_PER_DAY: u64 = 86_400;

/// A decline counts as final after this time, because a hosted payment page lets the customer try again under the same
/// reference for about this long.
const DECLINE_FINAL_AFTER: Seconds = Seconds(SECONDS_PER_DAY);

/// A range of ages of paid payment rows, and how often those rows are looked up at the provider again.
pub(super) struct PaidRowAgeBand {
    youngest: Seconds,
    oldest: Seconds,
    every: Seconds,
}

pub(super) const PAID_ROW_AGE_BANDS: [PaidRowAgeBand; 3] = [
    PaidRowAgeBand {
        youngest: Seconds(0),
        oldest: Seconds(3 * SECONDS_PER_DAY),
        every: MAX_CHARGE_REFETCH_INTERVAL,
    },
    PaidRowAgeBand {
        youngest: Seconds(3 * SECONDS_PER_DAY),
        oldest: Seconds(30 * SECONDS_PER_DAY),
        every: Seconds(3 * SECONDS_PER_DAY),
    },
    PaidRowAgeBand {
        youngest: Seconds(30 * SECONDS_PER_DAY),
        oldest: Seconds(120 * SECONDS_PER_DAY),
        every: Seconds(14 * SECONDS_PER_DAY),
    },
];

/// The maximum number of paid rows in one range of ages that a reconciliation round looks up again.
const MAX_PAID_ROW_LOOKUPS_PER_ROUND: usize = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum PaymentRowStateFilter {
    Paid,
    Unfinished,
    /// Unfinished, failed or cancelled.
    NotPaid,
}

/// Selects payment rows, newest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentRowSelection {
    pub state: PaymentRowStateFilter,
    pub window: Window,
    /// The last row that was read, after which the selection continues. That row was created at the end of `window`.
    pub after: Option<PaymentId>,
    pub most: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentRowToLookUp {
    pub database: usize,
    pub row: PaymentRow,
}

/// The provider's response to the look-up of one payment row.
#[derive(Debug, Clone)]
pub enum RowLookupResponse {
    Charges(Vec<Observed>),
    /// Nothing was found, as is usual for a checkout that nobody has tried to pay.
    Nothing,
    /// The provider does not know the id that the row stores.
    UnknownId,
    /// The row has no id that the provider can look up.
    NotAsked,
    Failed(String),
}

impl RowLookupResponse {
    pub fn charges(&self) -> &[Observed] {
        if let Self::Charges(charges) = self {
            charges
        } else {
            &[]
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum RowLookupOutcome {
    /// A charge holds money or is under way, and nothing ties it to this row or its order.
    Unattributed,
    /// A charge holds money or is under way. It is tracked for as long as it may pay this row.
    Tracked,
    /// Every charge was declined, has expired or was returned.
    Ended,
    Payable,
    Nothing,
    /// Nothing was found, but a charge may not have appeared yet.
    TooEarly,
    NotKnown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct CachedRowLookup {
    at: Instant,
    stored_id: Option<ProviderRef>,
    outcome: RowLookupOutcome,
}

/// One pass over the paid rows of an age band.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PaidRowRecheckProgress {
    started_at: Instant,
    /// The last row that was read; `None` once the pass has ended.
    position: Option<(Instant, PaymentId)>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RowLookupHistory {
    /// The answers about rows that are not paid, by database.
    answers: BTreeMap<usize, BTreeMap<PaymentId, CachedRowLookup>>,
    /// The passes, by the index of their age band.
    passes: BTreeMap<usize, PaidRowRecheckProgress>,
    /// Whether a paid row was found without its stored id. Only then does an empty response count.
    pub finds_by_reference: bool,
}

impl RowLookupHistory {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Keeps only the cached look-ups of the given rows of a database. A look-up is also dropped if its row now stores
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

    /// Returns true if it is time to look up an unpaid row again. The interval between look-ups grows with the row's
    /// age.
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
        let is_final = answer.outcome == RowLookupOutcome::Ended && age >= DECLINE_FINAL_AFTER;
        !is_final && pause.after(answer.at) < now
    }

    pub fn record_response(
        &mut self,
        asked: &PaymentRowToLookUp,
        response: &RowLookupResponse,
        is_attributed: impl Fn(&Observed) -> bool,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) {
        let has_ended = |one: &Observed| matches!(one.class, Class::Failed | Class::Reversed);
        let is_unpaid = |one: &Observed| has_ended(one) || one.class == Class::Open;
        let is_tied = |one: &Observed| is_unpaid(one) || is_attributed(one);
        let is_early = now < scope.capabilities.settle.after(asked.row.created_at);
        let outcome = match response {
            RowLookupResponse::Charges(all) if all.iter().all(has_ended) => RowLookupOutcome::Ended,
            RowLookupResponse::Charges(all) if all.iter().all(is_unpaid) => {
                RowLookupOutcome::Payable
            }
            RowLookupResponse::Charges(all) if all.iter().all(is_tied) => RowLookupOutcome::Tracked,
            RowLookupResponse::Charges(_) => RowLookupOutcome::Unattributed,
            RowLookupResponse::Nothing if is_early => RowLookupOutcome::TooEarly,
            RowLookupResponse::Nothing => RowLookupOutcome::Nothing,
            RowLookupResponse::UnknownId | RowLookupResponse::NotAsked => {
                RowLookupOutcome::NotKnown
            }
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

    /// Returns each payment that was looked up at the provider, with a flag that is true if it took no money apart from
    /// the charges that reconciliation tracks. The flag is `None` if that is not known.
    fn unpaid_status_by_payment(
        &self,
        database: usize,
    ) -> impl Iterator<Item = (&PaymentId, Option<bool>)> {
        let answers = self.answers.get(&database).into_iter().flatten();
        answers.map(|(payment, answer)| {
            let is_unpaid = match answer.outcome {
                RowLookupOutcome::Unattributed => Some(false),
                RowLookupOutcome::Ended | RowLookupOutcome::Payable | RowLookupOutcome::Tracked => {
                    Some(true)
                }
                RowLookupOutcome::Nothing => self.finds_by_reference.then_some(true),
                RowLookupOutcome::TooEarly | RowLookupOutcome::NotKnown => None,
            };
            (payment, is_unpaid)
        })
    }

    pub fn unpaid_payments(&self, database: usize) -> BTreeSet<PaymentId> {
        let unpaid = self
            .unpaid_status_by_payment(database)
            .filter(|(_, is_unpaid)| *is_unpaid == Some(true));
        unpaid.map(|(payment, _)| payment.clone()).collect()
    }

    pub fn count_inconclusive_lookups(&self, database: usize) -> usize {
        self.unpaid_status_by_payment(database)
            .filter(|(_, is_unpaid)| is_unpaid.is_none())
            .count()
    }

    /// Selects the next paid rows to look up again in one range of ages, unless the last scan of that range is recent
    /// enough.
    pub fn next_paid_row_selection(
        &self,
        band: usize,
        now: Instant,
    ) -> Option<PaymentRowSelection> {
        let ages = PAID_ROW_AGE_BANDS.get(band)?;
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
            window: Window {
                from: ages.oldest.before(now),
                to,
            },
            after,
            most: Some(MAX_PAID_ROW_LOOKUPS_PER_ROUND),
        })
    }

    /// Moves the scan position of one range of ages past the paid rows that each database returned.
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
