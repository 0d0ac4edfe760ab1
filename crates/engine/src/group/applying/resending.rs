//! Resends the webhooks of a batch: one payment alone, and then several at a time.
//!
//! The handler's response is never seen, so only the rows show that a delivery has worked.

use std::time::Duration;

use guard::plan::Armed;
use guard::saved_plan::PlanStepStatus;

use payments::application::CONCURRENT_RESENDS;

use super::trial::{MAX_WITHOUT_EFFECT, Trial};
use super::{
    ApplyPlanJob, INTERRUPTED_MESSAGE, PlanStepWithResult, UNEXPECTED_RESULT_STOP_MESSAGE,
};
use crate::act::executor::FinalProviderCheck;
use crate::clock;

/// The time that Stripe and the handler get to record a payment.
pub const WAIT_FOR_HANDLER: Duration = Duration::from_secs(20);

pub(super) const RESEND_BATCH_SIZE: usize = 5 * CONCURRENT_RESENDS;

/// Once a slow handler has let a batch's lookups grow this old, each payment is checked with the provider again.
const MAX_LOOKUP_AGE: Duration = Duration::from_secs(10);

/// After this time the rest of a batch is planned again, because the guard would soon refuse its changes as stale.
const MAX_PLAN_AGE: Duration = Duration::from_secs(25);

const FIRST_WITHOUT_EFFECT: &str = "The first webhook was resent and its payment is still not recorded, so the run stopped. \
    Stripe's Dashboard shows the endpoint's response. If your handler queues its work, wait for it with resume --watch.";
const SEVERAL_WITHOUT_EFFECT: &str = "Several webhooks in a row were resent without effect, so the run stopped. \
    Stripe's Dashboard shows the endpoint's responses.";

impl<'a> ApplyPlanJob<'a> {
    pub(super) async fn resend_webhooks(
        &mut self,
        changes: Vec<(&mut PlanStepWithResult<'a>, Armed)>,
    ) {
        let lookup_age = clock::stopwatch();
        let at_once = self.session.store.resend_at_once();
        let mut rest = changes.into_iter();
        let mut sent = Vec::new();
        let has_canary = self.trial == Trial::Untried;
        while self.halted.is_none() && !self.is_postponed && rest.len() > 0 {
            let (size, tolerated) = match self.trial {
                Trial::Untried => (1, 0),
                // A straggler does not hold up the next payments.
                Trial::Working { without_effect: 0 } => {
                    (at_once, at_once.min(MAX_WITHOUT_EFFECT) - 1)
                }
                Trial::Working { .. } => (at_once, 0),
            };
            let check = if has_canary || lookup_age() > MAX_LOOKUP_AGE {
                FinalProviderCheck::Separate(self.lookup_purpose())
            } else {
                FinalProviderCheck::StoredLookup
            };
            let (mut slots, armed): (Vec<_>, Vec<_>) = rest.by_ref().take(size).unzip();
            let borrowed = slots.iter_mut().map(|slot| &mut **slot).collect();
            self.execute_and_verify(borrowed, armed, check).await;
            self.wait_for_service(&mut slots, self.wait_for_handler, tolerated)
                .await;
            if self.session.is_interrupted() {
                self.halt(INTERRUPTED_MESSAGE);
            }
            for status in slots.iter().filter_map(|slot| slot.status()) {
                self.count_resend(status);
            }
            sent.append(&mut slots);
            (self.on_sent)(sent.len());
            self.is_postponed = lookup_age() > MAX_PLAN_AGE;
        }
        if self.halted.is_none() {
            self.wait_for_service(&mut sent, self.wait_for_handler, 0)
                .await;
            self.is_postponed = lookup_age() > MAX_PLAN_AGE;
        }
    }

    pub(super) async fn run_postponed(&mut self, slots: &mut [PlanStepWithResult<'a>]) {
        while std::mem::take(&mut self.is_postponed) && self.halted.is_none() {
            let open: Vec<_> = slots
                .iter_mut()
                .filter(|slot| slot.result.is_none())
                .collect();
            let mut again: Vec<_> = open
                .iter()
                .map(|slot| PlanStepWithResult::new(slot.step))
                .collect();
            if !again.is_empty() {
                Box::pin(self.run_batch(&mut again)).await;
            }
            for (slot, repeated) in open.into_iter().zip(again) {
                slot.result = repeated.result;
            }
        }
    }

    fn count_resend(&mut self, status: PlanStepStatus) {
        if status.stops_plan_execution() {
            return self.halt(UNEXPECTED_RESULT_STOP_MESSAGE);
        }
        if status == PlanStepStatus::Done {
            self.trial.note_effect();
        }
        if status != PlanStepStatus::WaitingForService {
            return;
        }
        if self.trial == Trial::Untried {
            self.halt(FIRST_WITHOUT_EFFECT);
        } else if self.trial.count_miss() >= MAX_WITHOUT_EFFECT {
            self.halt(SEVERAL_WITHOUT_EFFECT);
        }
    }
}
