//! What a provider without a list by time has answered about our rows, and when to ask again.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::rows::PaymentRow;
use super::state::Scope;
use super::tracked::LONGEST_PAUSE;
use crate::evidence::{Class, Observed};
use crate::ids::{PaymentId, ProviderRef};
use crate::query::Window;
use crate::time::{Instant, Seconds, age};

const DAY: u64 = 86_400;

/// A hosted page lets the customer try again under the same reference for about this long.
const DECLINE_FINAL_AFTER: Seconds = Seconds(DAY);

/// The paid rows of a range of ages, and how often they are read again.
pub(super) struct AgeBand {
    youngest: Seconds,
    oldest: Seconds,
    every: Seconds,
}

pub(super) const AGE_BANDS: [AgeBand; 3] = [
    AgeBand {
        youngest: Seconds(0),
        oldest: Seconds(3 * DAY),
        every: LONGEST_PAUSE,
    },
    AgeBand {
        youngest: Seconds(3 * DAY),
        oldest: Seconds(30 * DAY),
        every: Seconds(3 * DAY),
    },
    AgeBand {
        youngest: Seconds(30 * DAY),
        oldest: Seconds(120 * DAY),
        every: Seconds(14 * DAY),
    },
];

/// The most paid rows of one band that a round reads again.
const PAID_PER_ROUND: usize = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum SelectedState {
    Paid,
    Unfinished,
    /// Unfinished, failed or cancelled.
    NotPaid,
}

/// Selects payment rows, newest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowSelection {
    pub state: SelectedState,
    pub window: Window,
    /// The last row that was read. It was made at the end of `window`.
    pub after: Option<PaymentId>,
    pub most: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowToAsk {
    pub database: usize,
    pub row: PaymentRow,
}

/// The provider's response about one row.
#[derive(Debug, Clone)]
pub enum RowResponse {
    Charges(Vec<Observed>),
    /// Nothing was found, as is usual for a checkout that nobody has tried to pay.
    Nothing,
    /// The provider does not know the id that the row stores.
    UnknownId,
    /// The row has no id that the provider can look up.
    NotAsked,
    Failed(String),
}

impl RowResponse {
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
enum RowOutcome {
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
struct RowAnswer {
    at: Instant,
    stored_id: Option<ProviderRef>,
    outcome: RowOutcome,
}

/// One pass over the paid rows of an age band.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PaidPass {
    started_at: Instant,
    /// The last row that was read; `None` once the pass has ended.
    position: Option<(Instant, PaymentId)>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AskedRows {
    /// The answers about rows that are not paid, by database.
    answers: BTreeMap<usize, BTreeMap<PaymentId, RowAnswer>>,
    /// The passes, by the index of their age band.
    passes: BTreeMap<usize, PaidPass>,
    /// Whether a paid row was found without its stored id. Only then does an empty response count.
    pub finds_by_reference: bool,
}

impl AskedRows {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Forgets the answers about all rows but these, and about those that now store another id.
    pub fn keep_only(&mut self, database: usize, rows: &[PaymentRow]) {
        let ids: BTreeMap<_, _> = rows
            .iter()
            .map(|row| (&row.payment, &row.provider_ref))
            .collect();
        let answers = self.answers.entry(database).or_default();
        answers.retain(|payment, answer| ids.get(payment) == Some(&&answer.stored_id));
    }

    fn answer(&self, asked: &RowToAsk) -> Option<&RowAnswer> {
        self.answers.get(&asked.database)?.get(&asked.row.payment)
    }

    pub fn asked_at(&self, asked: &RowToAsk) -> Option<Instant> {
        Some(self.answer(asked)?.at)
    }

    /// Whether to ask about a row that is not paid. The pause grows with the row's age.
    pub fn is_due(&self, asked: &RowToAsk, scope: &Scope, now: Instant) -> bool {
        let Some(answer) = self.answer(asked) else {
            return true;
        };
        let age = age(asked.row.created_at, answer.at);
        let mut pause = Seconds(age.0 / 4);
        if age <= scope.back {
            pause = pause.min(LONGEST_PAUSE);
        }
        let is_final = answer.outcome == RowOutcome::Ended && age >= DECLINE_FINAL_AFTER;
        !is_final && pause.after(answer.at) < now
    }

    pub fn record(
        &mut self,
        asked: &RowToAsk,
        response: &RowResponse,
        is_attributed: impl Fn(&Observed) -> bool,
        scope: &Scope,
        now: Instant,
    ) {
        let has_ended = |one: &Observed| matches!(one.class, Class::Failed | Class::Reversed);
        let is_unpaid = |one: &Observed| has_ended(one) || one.class == Class::Open;
        let is_tied = |one: &Observed| is_unpaid(one) || is_attributed(one);
        let is_early = now < scope.capabilities.settle.after(asked.row.created_at);
        let outcome = match response {
            RowResponse::Charges(all) if all.iter().all(has_ended) => RowOutcome::Ended,
            RowResponse::Charges(all) if all.iter().all(is_unpaid) => RowOutcome::Payable,
            RowResponse::Charges(all) if all.iter().all(is_tied) => RowOutcome::Tracked,
            RowResponse::Charges(_) => RowOutcome::Unattributed,
            RowResponse::Nothing if is_early => RowOutcome::TooEarly,
            RowResponse::Nothing => RowOutcome::Nothing,
            RowResponse::UnknownId | RowResponse::NotAsked => RowOutcome::NotKnown,
            RowResponse::Failed(_) => return,
        };
        let answer = RowAnswer {
            at: now,
            stored_id: asked.row.provider_ref.clone(),
            outcome,
        };
        let answers = self.answers.entry(asked.database).or_default();
        answers.insert(asked.row.payment.clone(), answer);
    }

    /// Returns each answered payment with whether it has no money apart from the tracked charges, if that is known.
    fn verdicts(&self, database: usize) -> impl Iterator<Item = (&PaymentId, Option<bool>)> {
        let answers = self.answers.get(&database).into_iter().flatten();
        answers.map(|(payment, answer)| {
            let is_unpaid = match answer.outcome {
                RowOutcome::Unattributed => Some(false),
                RowOutcome::Ended | RowOutcome::Payable | RowOutcome::Tracked => Some(true),
                RowOutcome::Nothing => self.finds_by_reference.then_some(true),
                RowOutcome::TooEarly | RowOutcome::NotKnown => None,
            };
            (payment, is_unpaid)
        })
    }

    pub fn unpaid_payments(&self, database: usize) -> BTreeSet<PaymentId> {
        let unpaid = self
            .verdicts(database)
            .filter(|(_, is_unpaid)| *is_unpaid == Some(true));
        unpaid.map(|(payment, _)| payment.clone()).collect()
    }

    pub fn count_unknown(&self, database: usize) -> usize {
        self.verdicts(database)
            .filter(|(_, is_unpaid)| is_unpaid.is_none())
            .count()
    }

    /// Returns the next paid rows of an age band, unless its last pass is recent enough.
    pub fn paid_selection(&self, band: usize, now: Instant) -> Option<RowSelection> {
        let ages = AGE_BANDS.get(band)?;
        let (to, after) = match self.passes.get(&band) {
            Some(PaidPass {
                position: Some((at, payment)),
                ..
            }) => (*at, Some(payment.clone())),
            Some(pass) if ages.every.after(pass.started_at) > now => return None,
            Some(_) | None => (ages.youngest.before(now), None),
        };
        Some(RowSelection {
            state: SelectedState::Paid,
            window: Window {
                from: ages.oldest.before(now),
                to,
            },
            after,
            most: Some(PAID_PER_ROUND),
        })
    }

    /// Moves a band's position past the rows that each database returned.
    pub fn advance(&mut self, band: usize, databases: &[Vec<PaymentRow>], now: Instant) {
        let last_rows = databases
            .iter()
            .filter_map(|rows| rows.get(PAID_PER_ROUND - 1));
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
                PaidPass {
                    started_at,
                    position,
                },
            );
        }
    }
}
