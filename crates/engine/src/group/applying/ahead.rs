//! Reads the rows and charges of the next batches while one is written, so that the provider and the database do not wait for
//! each other. The rows only decide which payments are looked up. Each is read again after its lookup, and that reading
//! decides the change.

use std::collections::VecDeque;

use futures_util::future::{BoxFuture, FutureExt as _, OptionFuture, Shared, join_all};
use guard::record_history::RecordWithHistory;
use guard::saved_plan::SavedPlanStep;
use payments::ids::ProviderRef;

use crate::act::session::{OperatorSession, RecordProcessingError};
use crate::lookup::ask_provider::{PlannedCharge, ReadAhead, ReadAheadRequest};
use crate::lookup::provider_query_for_record;

/// With two batches, the provider has further work as soon as it has answered about one.
pub(super) const BATCHES_AHEAD: usize = 2;

pub(super) type Rows = Vec<Result<RecordWithHistory, RecordProcessingError>>;

/// The result has one entry for each provider account.
type Reading<'a> = Shared<BoxFuture<'a, Vec<ReadAhead>>>;

/// A batch that is to be read ahead.
pub(super) struct LaterBatch<'a> {
    pub steps: &'a [SavedPlanStep],
    /// For each step, the charge that may be read ahead.
    pub charges: Vec<Option<&'a ProviderRef>>,
}

struct BatchAhead<'a> {
    steps: &'a [SavedPlanStep],
    rows: Rows,
    reading: Reading<'a>,
}

#[derive(Default)]
pub(super) struct BatchesAhead<'a>(VecDeque<BatchAhead<'a>>);

impl<'a> BatchesAhead<'a> {
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Waits for the rows and charges of these steps. If other steps were expected next, everything is dropped.
    pub async fn take(&mut self, steps: &[&SavedPlanStep]) -> Option<(Rows, Vec<ReadAhead>)> {
        let next = self.0.pop_front()?;
        let expected = next.steps.iter().map(|step| &step.id);
        if !expected.eq(steps.iter().map(|step| &step.id)) {
            self.0.clear();
            return None;
        }
        Some((next.rows, self.during(next.reading).await))
    }

    /// Reads the rows of these batches, and queues the reading of their charges.
    pub async fn extend(&mut self, session: &'a OperatorSession, batches: Vec<LaterBatch<'a>>) {
        for batch in batches {
            let steps: Vec<&SavedPlanStep> = batch.steps.iter().collect();
            let rows = self.during(Box::pin(read_rows(session, &steps))).await;
            let choosing = Box::pin(choose_readings(session, &batch, &rows));
            let wanted = self.during(choosing).await;
            let earlier = self.last_reading();
            let reading = async move {
                let accounts = session.providers.iter().zip(wanted);
                join_all(accounts.map(|(account, wanted)| wanted.read(account, earlier.clone())))
                    .await
            };
            self.0.push_back(BatchAhead {
                steps: batch.steps,
                rows,
                reading: reading.boxed().shared(),
            });
        }
    }

    /// Runs `work`, and lets the readings go on meanwhile.
    pub async fn during<T>(&self, work: impl Future<Output = T> + Unpin) -> T {
        alongside(work, self.last_reading()).await
    }

    fn last_reading(&self) -> OptionFuture<Reading<'a>> {
        self.0.back().map(|batch| batch.reading.clone()).into()
    }
}

pub(super) async fn read_rows(session: &OperatorSession, steps: &[&SavedPlanStep]) -> Rows {
    let mut ids = Vec::new();
    for step in steps {
        if let Some(order) = &step.named_order {
            session.store.remember_order_id(&step.id, order.clone());
        }
        if let Some(payment) = &step.tied_payment {
            session.store.remember_payment_id(&step.id, payment.clone());
        }
        ids.push(step.id.clone());
    }
    session.read_records(&ids).await
}

async fn choose_readings(
    session: &OperatorSession,
    batch: &LaterBatch<'_>,
    rows: &Rows,
) -> Vec<ReadAheadRequest> {
    let (store, operator) = (&session.store, &session.context.operator);
    let mut wanted = Vec::new();
    for account in &session.providers {
        let mut planned = Vec::new();
        for (charge, row) in batch.charges.iter().zip(rows) {
            if let (Some(charge), Ok(record)) = (*charge, row)
                && record.detail.record.provider.as_ref() == Some(account.name())
            {
                let query = provider_query_for_record(store, record, operator);
                planned.push(PlannedCharge { query, charge });
            }
        }
        wanted.push(ReadAheadRequest::choose(store, account, planned).await);
    }
    wanted
}

/// Runs `work`, and lets `other` make progress meanwhile without waiting for its end.
pub(super) async fn alongside<T>(
    mut work: impl Future<Output = T> + Unpin,
    other: impl Future,
) -> T {
    tokio::select! {
        biased;
        result = &mut work => result,
        _ = other => work.await,
    }
}
