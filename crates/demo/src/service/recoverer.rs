//! The service's recoverer. It follows `next_step`, the product's recovery table.
//!
//! It decides on the record as it was before it took the lease. Its own lease would otherwise count
//! as a call in progress, and "not found" would never become proof. It makes a periodic pass over
//! expired leases ([`recovery_pass`]). It also serves operators' retry requests ([`retry_requests`]), even
//! while that pass is turned off.

mod recovery_pass;
mod retry_requests;

use sqlx::postgres::PgPoolOptions;

use super::answer::ServiceResponse;
use super::flow::PaymentFlow;
use super::gateway::{Charge, ProviderCallResult};
use super::options::{DEMO_PROVIDER_NAME, RecoveryWorkerMode, ServiceWorkerConfig};
use super::records::{LeasedIdempotencyRecord, NotSent};
use crate::LabError;
use crate::task::AbortOnDropTask;
use payments::evidence::{Evidence, LookupOutcome, ObservedCharge};
use payments::ids::{Holder, Operator, ProviderName, RecordId};
use payments::record::{RecordDetail, RecordStatus};
use payments::recovery::{Case, Decision, RecoveryStep};
use payments::time::{Instant, Seconds};

pub use recovery_pass::RecoveryAttemptResult;

/// The name under which the recovery worker appears in every database table.
const RECOVERY_WORKER_NAME: &str = "recoverer";

/// The service's background worker that recovers stuck payments. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct RecoveryWorker {
    flow: PaymentFlow,
}

/// An action that the recovery decision table allows the recovery worker to take on a stuck payment.
#[derive(Debug, Clone, PartialEq, Eq)]
enum RecoveryWorkerAction {
    /// Mark the payment as paid with this successful charge.
    Adopt(ObservedCharge),
    /// Mark the payment as failed with this final decline and its reason.
    Fail(ObservedCharge, String),
    /// Send the charge to the provider, with the same idempotency key as before.
    Charge,
}

impl RecoveryWorkerAction {
    /// Returns the action with which the recovery worker carries out a recovery step, or `None` if that step allows the
    /// worker no action.
    fn from_recovery_step(step: &RecoveryStep) -> Option<Self> {
        match step {
            RecoveryStep::Adopt { charge } => Some(Self::Adopt(charge.clone())),
            RecoveryStep::FinishAsFailed { charge, reason } => {
                Some(Self::Fail(charge.clone(), reason.clone()))
            }
            RecoveryStep::LetRetry => Some(Self::Charge),
            // The last three steps need an operator and an approver.
            RecoveryStep::Refuse(_)
            | RecoveryStep::NothingToDo
            | RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::Wait { .. }
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::Correct { .. }
            | RecoveryStep::FinishAsNotCharged => None,
        }
    }
}

/// What the recovery worker remembers about a stuck payment that it could not resolve yet.
#[derive(Debug, Default)]
struct PaymentRecoveryProgress {
    looked_up: Vec<Evidence>,
    why: String,
    again: Option<Instant>,
}

/// The delay before a payment whose recovery was refused is looked up at the provider again.
const REFUSED_RECOVERY_RECHECK_DELAY: Seconds = Seconds(60);
/// The maximum number of provider lookups that the recovery worker keeps for one payment. It is well above the two
/// empty lookups that are needed to prove that nothing was charged.
const MAX_LOOK_UPS_PER_RECORD: usize = 50;

impl RecoveryWorker {
    /// Connects to the database, and logs a service event if the recovery worker is switched off or down.
    pub(super) async fn start(setup: &ServiceWorkerConfig) -> Result<Self, LabError> {
        let database = setup
            .options
            .recoverer_as
            .as_ref()
            .unwrap_or(&setup.database)
            .clone();
        let flow = ServiceWorkerConfig {
            database,
            ..setup.clone()
        }
        .connect_worker(
            RECOVERY_WORKER_NAME,
            PgPoolOptions::new().max_connections(4),
        )
        .await?;
        let off = match setup.options.recoverer {
            RecoveryWorkerMode::On => None,
            RecoveryWorkerMode::Off { why } => {
                Some(format!("switched off, except for retry requests: {why}"))
            }
            RecoveryWorkerMode::Down { why } => Some(format!("not running: {why}")),
        };
        if let Some(off) = off {
            flow.records
                .event(RECOVERY_WORKER_NAME, &off, "platform-team", None)
                .await?;
        }
        Ok(Self { flow })
    }

    /// Spawns the recoverer's background tasks, which run until they are dropped.
    pub(super) fn spawn_tasks(&self) -> Vec<AbortOnDropTask> {
        let options = &self.flow.options;
        let serving = || AbortOnDropTask::spawn(self.clone().serve_retry_requests());
        // The names are stable, so that a restarted task keeps its assigned records.
        let sweeping = |nth: usize| {
            AbortOnDropTask::spawn(
                self.clone()
                    .recovery_pass(format!("{RECOVERY_WORKER_NAME}-{nth}")),
            )
        };
        match options.recoverer {
            RecoveryWorkerMode::On => std::iter::once(serving())
                .chain((1..=options.recovery_workers).map(sweeping))
                .collect(),
            RecoveryWorkerMode::Off { .. } => vec![serving()],
            RecoveryWorkerMode::Down { .. } => Vec::new(),
        }
    }

    /// Looks a payment up at the provider, and logs the call in `provider_calls`.
    async fn look_up_at_provider(
        &self,
        seen: &LeasedIdempotencyRecord,
    ) -> Result<Evidence, sqlx::Error> {
        let records = &self.flow.records;
        let started_at = records.now().await?;
        let call = records.begin_call(&records.pool, seen, "lookup").await?;
        let outcome = self.flow.gateway.sight(seen).await;
        let (word, provider_ref) = match &outcome {
            LookupOutcome::Found { observed, .. } => {
                ("ok", observed.first().map(|hit| hit.provider_ref.as_str()))
            }
            LookupOutcome::NotFound { .. } => ("ok", None),
            LookupOutcome::Unreachable { .. } => ("error", None),
        };
        records
            .close_call(call, word, (word == "ok").then_some(200), provider_ref)
            .await?;
        Ok(Evidence {
            id: None,
            operator: Operator::new(RECOVERY_WORKER_NAME),
            provider: ProviderName::new(DEMO_PROVIDER_NAME),
            started_at,
            outcome,
            steps: Vec::new(),
            disputed: None,
        })
    }

    /// Looks a payment up at the provider without holding its lease, and gets its next recovery step from the recovery
    /// decision table.
    async fn look_up_and_choose_recovery_step(
        &self,
        before: &RecordDetail,
        seen: &LeasedIdempotencyRecord,
        memory: &mut PaymentRecoveryProgress,
    ) -> Result<Decision, sqlx::Error> {
        if memory.looked_up.len() >= MAX_LOOK_UPS_PER_RECORD {
            memory.looked_up.remove(0);
        }
        memory.looked_up.push(self.look_up_at_provider(seen).await?);
        let decision = self.decide_recovery_step(before, &memory.looked_up).await?;
        memory.again = match &decision.step {
            RecoveryStep::Wait { look_again, .. } => Some(*look_again),
            RecoveryStep::Refuse(_)
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::Correct { .. }
            | RecoveryStep::FinishAsNotCharged => {
                Some(REFUSED_RECOVERY_RECHECK_DELAY.after(self.flow.records.now().await?))
            }
            RecoveryStep::NothingToDo
            | RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::Adopt { .. }
            | RecoveryStep::FinishAsFailed { .. }
            | RecoveryStep::LetRetry => None,
        };
        Ok(decision)
    }

    /// Chooses the next recovery step from the recovery decision table, using the database's clock.
    async fn decide_recovery_step(
        &self,
        before: &RecordDetail,
        evidence: &[Evidence],
    ) -> Result<Decision, sqlx::Error> {
        let (options, now) = (&self.flow.options, self.flow.records.now().await?);
        Ok(Case {
            detail: before,
            lookups: evidence,
            reported: &[],
            requested: None,
            caller: &Holder::new(RECOVERY_WORKER_NAME),
            policy: &options.policy,
            guarantees: options.terms,
            now,
        }
        .decide())
    }

    /// Performs the recovery action while holding the lease. Every write is fenced, and a charge is sent only before
    /// its deadline.
    async fn perform_recovery_action(
        &self,
        held: &LeasedIdempotencyRecord,
        deed: &RecoveryWorkerAction,
    ) -> Result<Result<ServiceResponse, NotSent>, sqlx::Error> {
        let called = match deed {
            RecoveryWorkerAction::Charge => {
                return self.flow.charge_before_lease_expires(held).await;
            }
            RecoveryWorkerAction::Fail(charge, reason) => ProviderCallResult::Declined {
                code: reason.clone(),
                charge: Some(charge.provider_ref.as_str().to_owned()),
            },
            RecoveryWorkerAction::Adopt(charge) => {
                let provider_ref = charge.provider_ref.as_str();
                if let Some(other) = self.flow.records.owner_of(held, provider_ref).await? {
                    let why = format!("charge {provider_ref} belongs to payment {other}");
                    return self.flow.mark_outcome_unknown(held, &why).await.map(Ok);
                }
                ProviderCallResult::Succeeded(Box::new(Charge {
                    id: provider_ref.to_owned(),
                    amount: charge.money.amount,
                    currency: charge.money.currency.clone(),
                    ..Charge::default()
                }))
            }
        };
        self.flow.apply_provider_result(held, called).await.map(Ok)
    }

    /// Describes the outcome of a payment, whichever worker or operator completed its idempotency record. Returns
    /// `None` if the record is not complete.
    async fn describe_final_outcome(&self, id: &RecordId) -> Result<Option<String>, sqlx::Error> {
        let detail = self.flow.records.facts(id).await?;
        let Some(detail) = detail.filter(|detail| detail.record.status == RecordStatus::Done)
        else {
            return Ok(None);
        };
        let status = detail
            .record
            .payment_status
            .map_or_else(|| "NOT KNOWN".to_owned(), |status| status.to_string());
        let charge = detail
            .record
            .provider_ref
            .map_or_else(String::new, |found| format!(", charge {found}"));
        Ok(Some(format!("payment {status}{charge}")))
    }

    /// Logs an action of the recoverer in `service_events`.
    async fn log_service_event(&self, what: &str) -> Result<(), sqlx::Error> {
        self.flow
            .records
            .event(RECOVERY_WORKER_NAME, what, RECOVERY_WORKER_NAME, None)
            .await
    }
}

/// Explains why the recovery worker does not carry out the recovery decision.
fn explain_skipped_recovery(decision: &Decision) -> String {
    let why = match &decision.step {
        RecoveryStep::Refuse(refusal) => &refusal.why,
        RecoveryStep::LookUpFirst { why } | RecoveryStep::Wait { why, .. } => why,
        RecoveryStep::NothingToDo => "The record is already finished.",
        RecoveryStep::FinishAsReversed { .. } => {
            "The charge was refunded and another payment paid the order. Marking this \
             payment as reversed needs an operator and an approver."
        }
        RecoveryStep::Correct { .. } => "A correction needs an operator and an approver.",
        RecoveryStep::FinishAsNotCharged => {
            "Nothing was charged, and the idempotency key has expired at the provider. \
             Marking this payment as not charged needs an operator and an approver."
        }
        RecoveryStep::Adopt { .. }
        | RecoveryStep::FinishAsFailed { .. }
        | RecoveryStep::LetRetry => "The record changed while the recoverer was checking it.",
    };
    format!("row {}: {why}", decision.row.number())
}
