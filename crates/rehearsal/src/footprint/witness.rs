//! A sampled payment as other tables may know it: by its ids, its times and its transaction.

use chrono::TimeDelta;
use payments::time::Instant;

use super::names::{Name, names_of_finished, names_of_unfinished};
use super::table::Table;
use crate::changes::InferredColumnChanges;
use crate::crash::KeptOrLostInCrash;
use crate::history::{PaymentHistorySample, PaymentOperationRowKind, RehearsedRecoveryStep};
use crate::value::scalar_text;

/// How far apart the transactions of one finish may be.
pub(super) const FINISH_SPREAD: TimeDelta = TimeDelta::seconds(10);

/// How long a payment is assumed to take if its rows do not say when it was finished.
const LONGEST_PAYMENT: TimeDelta = TimeDelta::minutes(15);

pub(super) struct Witness {
    pub role: Role,
    pub names: Vec<Name>,
    pub started: Instant,
    /// The times that the service wrote into the payment's own rows when it finished.
    pub moments: Vec<Instant>,
    /// The period in which the service finished the payment, or would have.
    pub window: (Instant, Instant),
    /// The transaction that finished the payment, if its row still shows that.
    pub xmin: Option<String>,
    /// The provider's id that the payment had while it was open, or may have had.
    pub early_ref: Option<String>,
    /// The provider's id that the payment got only with its finish, as unfinished payments show.
    pub late_ref: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Finished {
        step: RehearsedRecoveryStep,
        /// The position of the operation in the sample.
        nth: usize,
    },
    Unfinished,
}

impl Witness {
    pub fn covers(&self, time: Instant) -> bool {
        (self.window.0..=self.window.1).contains(&time)
    }

    pub fn is_finished_by(&self, wanted: RehearsedRecoveryStep) -> bool {
        matches!(self.role, Role::Finished { step, .. } if step == wanted)
    }
}

/// Returns the paid and declined payments of the sample, and then the unfinished ones. A refund has overwritten the
/// traces of its payment's finish, so refunded payments are left out.
pub(super) fn witnesses(history: &PaymentHistorySample, tables: &[Table]) -> Vec<Witness> {
    let mut all = Vec::new();
    for step in RehearsedRecoveryStep::ALL {
        let outcome = step.resulting_payment_outcome();
        let changes = InferredColumnChanges::infer_from_past_payments(history, outcome);
        let operations = history.operations.iter().enumerate();
        for (nth, operation) in operations.filter(|(_, one)| one.outcome == outcome) {
            let started = operation.detail.record.created_at;
            let moments = changes.finish_moments(&PaymentOperationRowKind::ALL, history, operation);
            let main = [
                PaymentOperationRowKind::Payment,
                PaymentOperationRowKind::Record,
            ];
            let stored = operation.detail.record.provider_ref.as_ref();
            let stored = stored.map(ToString::to_string);
            let before = changes.id_stored_before_completion(history, operation);
            let mut early_ref = before.as_ref().and_then(scalar_text);
            if early_ref.is_none()
                && (history.unfinished.is_empty()
                    || history.crash.provider_id == KeptOrLostInCrash::Kept)
            {
                early_ref.clone_from(&stored);
            }
            all.push(Witness {
                late_ref: stored.filter(|id| early_ref.as_ref() != Some(id)),
                early_ref,
                role: Role::Finished { step, nth },
                names: names_of_finished(history, operation, tables),
                started,
                window: window(started, &moments),
                moments,
                xmin: main
                    .iter()
                    .find_map(|part| history.own_xmin(operation, *part))
                    .map(str::to_owned),
            });
        }
    }
    let paid = || {
        all.iter()
            .filter(|witness| witness.is_finished_by(RehearsedRecoveryStep::Adopt))
    };
    let opens = median(paid().map(|one| one.window.0 - one.started));
    let closes = median(paid().map(|one| one.window.1 - one.started));
    let unfinished = history.unfinished.iter().map(|one| Witness {
        role: Role::Unfinished,
        names: names_of_unfinished(history, one, tables),
        started: one.created_at,
        moments: Vec::new(),
        window: (one.created_at + opens, one.created_at + closes),
        xmin: None,
        early_ref: None,
        late_ref: None,
    });
    all.extend(unfinished);
    all
}

/// A time that is nearer to the payment's start than to its finish belongs to the checkout.
fn window(started: Instant, moments: &[Instant]) -> (Instant, Instant) {
    match moments.iter().min().zip(moments.iter().max()) {
        Some((first, last)) => (
            *first - ((*first - started) / 2).min(FINISH_SPREAD),
            *last + FINISH_SPREAD,
        ),
        None => (started - TimeDelta::seconds(1), started + LONGEST_PAYMENT),
    }
}

fn median(durations: impl Iterator<Item = TimeDelta>) -> TimeDelta {
    let mut all: Vec<TimeDelta> = durations.collect();
    all.sort_unstable();
    all.get(all.len() / 2).copied().unwrap_or_default()
}
