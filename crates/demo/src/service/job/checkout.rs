//! The orchestrator of checkouts: one saga at a time, from the step it is known to have reached.

use std::time::Duration;

use futures_util::FutureExt;

use super::{JobDefinition, JobRunSummary};
use crate::LabError;
use crate::service::checkout::{Checkout, Ended, Saga, Step, checkout_retry_backoff};
use crate::service::flow::PaymentFlow;
use crate::service::stall::InjectedHangPoint;

pub(super) const JOB: JobDefinition = JobDefinition {
    name: "checkout",
    every: Duration::from_millis(250),
    pass: |flow| advance_due_checkouts(flow).boxed(),
};

async fn advance_due_checkouts(flow: &PaymentFlow) -> Result<JobRunSummary, LabError> {
    let mut report = JobRunSummary::default();
    // Sagas are leased for as long as payments, so a dead worker's saga becomes available again.
    while let Some(checkout) = Checkout::next(&flow.records.pool, flow.options.lease).await? {
        report.seen += 1;
        let moved = match checkout.state {
            Saga::Running => run_remaining_saga_steps(flow, &checkout).await?,
            Saga::Undoing => roll_back_saga(flow, &checkout).await?,
            Saga::Shipped | Saga::Cancelled => false,
        };
        report.changed += usize::from(moved);
    }
    Ok(report)
}

/// Runs the remaining steps of a checkout saga. Returns whether the saga finished or began to roll back.
async fn run_remaining_saga_steps(
    flow: &PaymentFlow,
    checkout: &Checkout,
) -> Result<bool, LabError> {
    let pool = &flow.records.pool;
    for (step, _) in checkout
        .steps(pool)
        .await?
        .into_iter()
        .filter(|(_, status)| status != "done")
    {
        checkout.step(pool, step, "running").await?;
        let (ended, reached) = match step {
            Step::Reserve => (
                checkout.reserve(pool).await?,
                InjectedHangPoint::AfterReserve,
            ),
            Step::Capture => (
                checkout.capture(flow).await?,
                InjectedHangPoint::AfterCapture,
            ),
            Step::Ship => (checkout.ship(flow).await?, InjectedHangPoint::AfterShip),
        };
        flow.options
            .stalls
            .hang_if_requested(&checkout.basket.order_id, reached)
            .await;
        match ended {
            Ended::Done => checkout.step(pool, step, "done").await?,
            Ended::Again => {
                checkout
                    .wait(pool, checkout_retry_backoff(checkout.tries))
                    .await?;
                return Ok(false);
            }
            Ended::Refused(why) => {
                let mut tx = pool.begin().await?;
                checkout.step(&mut *tx, step, "failed").await?;
                checkout.turn(&mut *tx, Saga::Undoing, Some(&why)).await?;
                tx.commit().await?;
                return roll_back_saga(flow, checkout).await;
            }
        }
    }
    checkout.turn(pool, Saga::Shipped, None).await?;
    Ok(true)
}

/// Rolls a saga back. Only the reservation needs undoing, because nothing was charged or shipped.
async fn roll_back_saga(flow: &PaymentFlow, checkout: &Checkout) -> Result<bool, LabError> {
    let pool = &flow.records.pool;
    let reserved = |(step, status): &(Step, String)| {
        *step == Step::Reserve && ["done", "compensating"].contains(&status.as_str())
    };
    if checkout.steps(pool).await?.iter().any(reserved) {
        checkout.step(pool, Step::Reserve, "compensating").await?;
        flow.options
            .stalls
            .hang_if_requested(&checkout.basket.order_id, InjectedHangPoint::BeforeUndone)
            .await;
        if let Ended::Refused(_) = checkout.release(pool).await? {
            // Another worker has captured the payment in the meantime, so the saga must go forward
            // again.
            let mut tx = pool.begin().await?;
            checkout.step(&mut *tx, Step::Reserve, "done").await?;
            checkout.turn(&mut *tx, Saga::Running, None).await?;
            tx.commit().await?;
            return Ok(false);
        }
    }
    checkout.turn(pool, Saga::Cancelled, None).await?;
    Ok(true)
}
