//! The orchestrator of checkouts: one saga at a time, from the step it is known to have reached.

use std::time::Duration;

use futures_util::FutureExt;

use super::{JobReport, Routine};
use crate::LabError;
use crate::service::checkout::{Checkout, Ended, Saga, Step, backoff};
use crate::service::flow::Flow;
use crate::service::stall::StallPoint;

pub(super) const JOB: Routine = Routine {
    name: "checkout",
    every: Duration::from_millis(250),
    pass: |flow| pass(flow).boxed(),
};

async fn pass(flow: &Flow) -> Result<JobReport, LabError> {
    let mut report = JobReport::default();
    // Sagas are leased for as long as payments, so a dead worker's saga becomes available again.
    while let Some(checkout) = Checkout::next(&flow.records.pool, flow.options.lease).await? {
        report.seen += 1;
        let moved = match checkout.state {
            Saga::Running => forward(flow, &checkout).await?,
            Saga::Undoing => back(flow, &checkout).await?,
            Saga::Shipped | Saga::Cancelled => false,
        };
        report.changed += usize::from(moved);
    }
    Ok(report)
}

/// Runs the remaining steps. Returns whether the saga finished or began to roll back.
async fn forward(flow: &Flow, checkout: &Checkout) -> Result<bool, LabError> {
    let pool = &flow.records.pool;
    for (step, _) in checkout
        .steps(pool)
        .await?
        .into_iter()
        .filter(|(_, status)| status != "done")
    {
        checkout.step(pool, step, "running").await?;
        let (ended, reached) = match step {
            Step::Reserve => (checkout.reserve(pool).await?, StallPoint::AfterReserve),
            Step::Capture => (checkout.capture(flow).await?, StallPoint::AfterCapture),
            Step::Ship => (checkout.ship(flow).await?, StallPoint::AfterShip),
        };
        flow.options
            .stalls
            .pass(&checkout.basket.order_id, reached)
            .await;
        match ended {
            Ended::Done => checkout.step(pool, step, "done").await?,
            Ended::Again => {
                checkout.wait(pool, backoff(checkout.tries)).await?;
                return Ok(false);
            }
            Ended::Refused(why) => {
                let mut tx = pool.begin().await?;
                checkout.step(&mut *tx, step, "failed").await?;
                checkout.turn(&mut *tx, Saga::Undoing, Some(&why)).await?;
                tx.commit().await?;
                return back(flow, checkout).await;
            }
        }
    }
    checkout.turn(pool, Saga::Shipped, None).await?;
    Ok(true)
}

/// Rolls a saga back. Only the reservation needs undoing, because nothing was charged or shipped.
async fn back(flow: &Flow, checkout: &Checkout) -> Result<bool, LabError> {
    let pool = &flow.records.pool;
    let reserved = |(step, status): &(Step, String)| {
        *step == Step::Reserve && ["done", "compensating"].contains(&status.as_str())
    };
    if checkout.steps(pool).await?.iter().any(reserved) {
        checkout.step(pool, Step::Reserve, "compensating").await?;
        flow.options
            .stalls
            .pass(&checkout.basket.order_id, StallPoint::BeforeUndone)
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
