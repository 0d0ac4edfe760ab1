//! The service's recoverer. It follows `next_step`, the product's recovery table.
//!
//! It decides on the record as it was before it took the lease. Its own lease would otherwise count
//! as a call in progress, and "not found" would never become proof. It makes a periodic pass over
//! expired leases ([`recovery_pass`]). It also serves operators' retry requests ([`retry_requests`]), even
//! while that pass is turned off.

mod recovery_pass;
mod retry_requests;

use sqlx::postgres::PgPoolOptions;

use super::answer::Answer;
use super::flow::Flow;
use super::gateway::{Called, Charge};
use super::options::{PROVIDER, Recoverer, Setup};
use super::records::{Held, NotSent};
use crate::LabError;
use crate::task::Task;
use payments::evidence::{Evidence, LookupOutcome, Observed};
use payments::ids::{Holder, Operator, ProviderName, RecordId};
use payments::record::{RecordDetail, RecordStatus};
use payments::recovery::{Decision, Step, next_step};
use payments::time::{Instant, Seconds};

pub use recovery_pass::Recovered;

/// The recoverer's worker name in every table.
const NAME: &str = "recoverer";

/// One recoverer. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Worker {
    flow: Flow,
}

/// What the recovery table lets this recoverer do with a record.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Deed {
    /// Mark the payment as paid with this successful charge.
    Adopt(Observed),
    /// Mark the payment as failed with this final decline and its reason.
    Fail(Observed, String),
    /// Charge, with the same provider key.
    Charge,
}

impl Deed {
    /// Returns the action for a step, or `None` if the recoverer has nothing that it may do.
    fn from_step(step: &Step) -> Option<Self> {
        match step {
            Step::Adopt { charge } => Some(Self::Adopt(charge.clone())),
            Step::FinishAsFailed { charge, reason } => {
                Some(Self::Fail(charge.clone(), reason.clone()))
            }
            Step::LetRetry => Some(Self::Charge),
            // The last two steps finish a payment without a charge, and need an operator and an
            // approver.
            Step::Refuse(_)
            | Step::NothingToDo
            | Step::LookUpFirst { .. }
            | Step::Wait { .. }
            | Step::FinishAsReversed { .. }
            | Step::FinishAsNotCharged => None,
        }
    }
}

/// What the recoverer remembers about a record that it could not finish yet.
#[derive(Debug, Default)]
struct Memory {
    looked_up: Vec<Evidence>,
    why: String,
    again: Option<Instant>,
}

/// The delay before a refused record is looked up again.
const REFUSED: Seconds = Seconds(60);
/// The most look-ups that are kept for a record. It is well above the two that must agree.
const REMEMBERED: usize = 50;

impl Worker {
    /// Connects to the database, and logs a service event if the recoverer is off or down.
    pub(super) async fn start(setup: &Setup) -> Result<Self, LabError> {
        let database = setup
            .options
            .recoverer_as
            .as_ref()
            .unwrap_or(&setup.database)
            .clone();
        let flow = Setup {
            database,
            ..setup.clone()
        }
        .worker(NAME, PgPoolOptions::new().max_connections(4))
        .await?;
        let off = match setup.options.recoverer {
            Recoverer::On => None,
            Recoverer::Off { why } => Some(format!("switched off: {why}")),
            Recoverer::Down { why } => Some(format!("not running: {why}")),
        };
        if let Some(off) = off {
            flow.records
                .event(NAME, &off, "platform-team", None)
                .await?;
        }
        Ok(Self { flow })
    }

    /// Spawns the recoverer's background tasks, which run until they are dropped.
    pub(super) fn tasks(&self) -> Vec<Task> {
        let options = &self.flow.options;
        let serving = || Task::spawn(self.clone().serve_retry_requests());
        // The names are stable, so that a restarted task keeps its assigned records.
        let sweeping =
            |nth: usize| Task::spawn(self.clone().recovery_pass(format!("{NAME}-{nth}")));
        match options.recoverer {
            Recoverer::On => std::iter::once(serving())
                .chain((1..=options.recovery_workers).map(sweeping))
                .collect(),
            Recoverer::Off { .. } => vec![serving()],
            Recoverer::Down { .. } => Vec::new(),
        }
    }

    /// Looks a record up at the provider, and logs the call in `provider_calls`.
    async fn look_up(&self, seen: &Held) -> Result<Evidence, sqlx::Error> {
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
            operator: Operator::new(NAME),
            provider: ProviderName::new(PROVIDER),
            started_at,
            outcome,
            steps: Vec::new(),
            disputed: None,
        })
    }

    /// Looks up a record that is not leased, and gets its next step from the recovery table.
    async fn judge(
        &self,
        before: &RecordDetail,
        seen: &Held,
        memory: &mut Memory,
    ) -> Result<Decision, sqlx::Error> {
        if memory.looked_up.len() >= REMEMBERED {
            memory.looked_up.remove(0);
        }
        memory.looked_up.push(self.look_up(seen).await?);
        let decision = self.decide(before, &memory.looked_up).await?;
        memory.again = match &decision.step {
            Step::Wait { look_again, .. } => Some(*look_again),
            Step::Refuse(_) | Step::FinishAsReversed { .. } | Step::FinishAsNotCharged => {
                Some(REFUSED.after(self.flow.records.now().await?))
            }
            Step::NothingToDo
            | Step::LookUpFirst { .. }
            | Step::Adopt { .. }
            | Step::FinishAsFailed { .. }
            | Step::LetRetry => None,
        };
        Ok(decision)
    }

    /// Applies the recovery table, using the database's clock.
    async fn decide(
        &self,
        before: &RecordDetail,
        evidence: &[Evidence],
    ) -> Result<Decision, sqlx::Error> {
        let (options, now) = (&self.flow.options, self.flow.records.now().await?);
        Ok(next_step(
            before,
            evidence,
            &[],
            &Holder::new(NAME),
            &options.policy,
            &options.terms,
            now,
        ))
    }

    /// Performs the action while holding the lease. Every write is fenced, and a charge is sent
    /// only before its deadline.
    async fn carry_out(
        &self,
        held: &Held,
        deed: &Deed,
    ) -> Result<Result<Answer, NotSent>, sqlx::Error> {
        let called = match deed {
            Deed::Charge => return self.flow.charge_in_time(held).await,
            Deed::Fail(charge, reason) => Called::Declined {
                code: reason.clone(),
                charge: Some(charge.provider_ref.as_str().to_owned()),
            },
            Deed::Adopt(charge) => {
                let provider_ref = charge.provider_ref.as_str();
                if let Some(other) = self.flow.records.owner_of(held, provider_ref).await? {
                    let why = format!("charge {provider_ref} belongs to payment {other}");
                    return self.flow.unknown(held, &why).await.map(Ok);
                }
                Called::Succeeded(Charge {
                    id: provider_ref.to_owned(),
                    amount: charge.money.amount,
                    currency: charge.money.currency.clone(),
                    ..Charge::default()
                })
            }
        };
        self.flow.conclude(held, called).await.map(Ok)
    }

    /// Describes the outcome of a record, whoever finished it. Returns `None` if it is not
    /// finished.
    async fn ending(&self, id: &RecordId) -> Result<Option<String>, sqlx::Error> {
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
    async fn note(&self, what: &str) -> Result<(), sqlx::Error> {
        self.flow.records.event(NAME, what, NAME, None).await
    }
}

/// Explains why the recoverer does not carry out the decision.
fn left(decision: &Decision) -> String {
    let why = match &decision.step {
        Step::Refuse(refusal) => &refusal.why,
        Step::LookUpFirst { why } | Step::Wait { why, .. } => why,
        Step::NothingToDo => "The record is already finished.",
        Step::FinishAsReversed { .. } => {
            "The charge was refunded and another payment paid the order. Marking this \
             payment as reversed needs an operator and an approver."
        }
        Step::FinishAsNotCharged => {
            "Nothing was charged, and the idempotency key has expired at the provider. \
             Marking this payment as not charged needs an operator and an approver."
        }
        Step::Adopt { .. } | Step::FinishAsFailed { .. } | Step::LetRetry => {
            "The record changed while the recoverer was checking it."
        }
    };
    format!("row {}: {why}", decision.row)
}
