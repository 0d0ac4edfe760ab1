//! Decides whether a payment that may be marked as paid may also have its webhook sent again.
//!
//! A handler trusts its event, so nothing is sent that it could apply twice, unless a person has declared it idempotent
//! or has asked for that by name.

use super::{Decision, PROVIDER_RETRY_DELAY_SECONDS, RecoveryInputs, RecoveryStep};
use crate::application::ResendCommand;
use crate::command_line::CommandLine;
use crate::evidence::{
    ChargeEvents, EndpointState, EventSearch, ObservedCharge, STRIPE_KEEPS_EVENTS_FOR,
};
use crate::refusal::StepRefusal;
use crate::resume::Correction;
use crate::terms::{OrderPaymentModel, SecondDelivery};
use crate::time::Seconds;

const BY_HAND: &str = "Record the payment in your application by hand, or refund the charge.";

const CHECK_THE_HANDLER: &str = "Find out from the application's log what the handler did, and finish the rest by hand. If a second \
    delivery changes nothing, set idempotent_handler = true in [finish].";

fn refuse(why: impl Into<String>, way_out: impl Into<String>) -> RecoveryStep {
    RecoveryStep::Refuse(StepRefusal::new(why, way_out))
}

impl RecoveryInputs<'_> {
    pub(super) fn check_resend(&self, decision: Decision) -> Decision {
        let Some(endpoint) = self.detail.resends_to() else {
            return decision;
        };
        let (RecoveryStep::Adopt { charge } | RecoveryStep::Correct { charge, .. }) =
            &decision.step
        else {
            return decision;
        };
        let instead = if decision.step.marks_paid() {
            self.step_instead_of_resend(endpoint, charge)
        } else {
            None
        };
        match instead {
            Some(step) => Decision::new(decision.row, step),
            None => decision,
        }
    }

    /// Refuses every change for a charge without a row but that of recording it, because there is no row to change.
    pub(super) fn refuse_change_without_row(&self, decision: Decision) -> Decision {
        if !self.detail.terms.rows.is_rowless_charge {
            return decision;
        }
        let records_it = decision.step.marks_paid();
        match decision.step {
            _ if records_it && self.detail.terms.resend_endpoint().is_none() => Decision::refuse(
                decision.row,
                "No row stores this charge, and [finish] has no `resend` with which your handler could insert one.",
                BY_HAND,
            ),
            _ if records_it && self.detail.resends_to().is_none() => Decision::refuse(
                decision.row,
                "No row stores this charge, and your application ignores the events of such a charge.",
                BY_HAND,
            ),
            RecoveryStep::Adopt { .. }
            | RecoveryStep::Correct {
                correction: Correction::RefundedDouble,
                ..
            }
            | RecoveryStep::Refuse(_)
            | RecoveryStep::NothingToDo
            | RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::Wait { .. } => decision,
            RecoveryStep::FinishAsFailed { .. }
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::FinishAsNotCharged
            | RecoveryStep::LetRetry
            | RecoveryStep::Correct { .. } => Decision::refuse(
                decision.row,
                "This charge holds no money that is still to be recorded.",
                format!(
                    "See {}.",
                    CommandLine::triage(self.detail.record.id.key.as_str()).with_lookup()
                ),
            ),
        }
    }

    fn step_instead_of_resend(
        &self,
        endpoint: &str,
        charge: &ObservedCharge,
    ) -> Option<RecoveryStep> {
        let name = &charge.provider_ref;
        let Some(
            found @ ChargeEvents {
                route: Some(route), ..
            },
        ) = &charge.details.event
        else {
            return Some(refuse(
                format!(
                    "The events of {name} were not read from Stripe, and only Stripe's can be resent."
                ),
                BY_HAND,
            ));
        };
        if let Some(obstacle) = route.endpoint.obstacle(endpoint) {
            if route.endpoint == EndpointState::NotKnown {
                return Some(self.wait_for_stripe(obstacle.why));
            }
            return Some(RecoveryStep::Refuse(obstacle));
        }
        match found.id {
            EventSearch::Forbidden => {
                return Some(refuse(
                    "The API key may not read events.",
                    "Give it that permission in Stripe's Dashboard.",
                ));
            }
            EventSearch::NotKnown => {
                return Some(self.wait_for_stripe(format!(
                    "Stripe's list of events could not be read as far as {name}."
                )));
            }
            EventSearch::Found(_) | EventSearch::NotListed => {}
        }
        let first_event = found.events.first().and_then(|event| event.created_at);
        let announced_at = first_event.or(charge.details.paid_at).or(charge.created_at);
        if announced_at.is_some_and(|at| STRIPE_KEEPS_EVENTS_FOR.after(at) < self.now) {
            return Some(refuse(
                format!("The event of {name} is older than 30 days, so Stripe cannot resend it."),
                BY_HAND,
            ));
        }
        if ResendCommand::for_charge(endpoint, charge).is_none() {
            return Some(refuse(
                format!("Stripe lists no success event of {name} that {endpoint} takes."),
                BY_HAND,
            ));
        }
        self.refuse_rowless_charge(charge, found)
            .or_else(|| self.prevent_second_delivery(found))
    }

    fn wait_for_stripe(&self, why: String) -> RecoveryStep {
        let look_again = Seconds(PROVIDER_RETRY_DELAY_SECONDS).after(self.now);
        RecoveryStep::Wait { why, look_again }
    }

    fn refuse_rowless_charge(
        &self,
        charge: &ObservedCharge,
        found: &ChargeEvents,
    ) -> Option<RecoveryStep> {
        let terms = &self.detail.terms;
        if !terms.rows.is_rowless_charge {
            return None;
        }
        let name = &charge.provider_ref;
        let is_paid_once = terms.orders == OrderPaymentModel::PaidOnce;
        let has_open_row = self
            .detail
            .siblings
            .iter()
            .any(|row| !row.status.is_final() && row.provider_ref.is_none());
        if !charge.details.stored_by.is_empty() || (is_paid_once && has_open_row) {
            return Some(refuse(
                format!("{name} has or may have a payment row."),
                format!(
                    "Resume that payment instead. {} shows it.",
                    CommandLine::triage(name.as_str()).with_lookup()
                ),
            ));
        }
        if is_paid_once && terms.step_facts.is_order_paid == Some(true) {
            return Some(refuse(
                format!("The order of {name} is paid already."),
                "Find out what paid it, and refund the charge if it is a second one.",
            ));
        }
        if !found.is_undelivered() {
            return Some(refuse(
                format!(
                    "Stripe shows no failed delivery for {name}, and no row stores it. It may be another application's charge."
                ),
                BY_HAND,
            ));
        }
        None
    }

    fn prevent_second_delivery(&self, found: &ChargeEvents) -> Option<RecoveryStep> {
        let terms = &self.detail.terms;
        if terms.second_delivery() == SecondDelivery::ChangesNothing {
            return None;
        }
        let events = found.ids_to_send().join(" and ");
        if let Some(decision) = terms
            .rows
            .sent_by_decision
            .or(terms.rows.fruitless_decision)
        {
            return Some(refuse(
                format!(
                    "Decision {decision} may have sent {events} already, and the handler may have done part of its work."
                ),
                CHECK_THE_HANDLER,
            ));
        }
        if !found.is_undelivered() && terms.redelivery.is_refused() {
            return Some(refuse(
                format!(
                    "Stripe shows no failed delivery of {events}, so the handler may have done part of its work."
                ),
                format!("{CHECK_THE_HANDLER} If the handler did nothing, plan with --step resend."),
            ));
        }
        Some(RecoveryStep::Wait {
            why: format!(
                "{} Repair the endpoint, and that retry finishes the payment. A resend would not stop it, so your handler \
                 could serve the customer twice. Set idempotent_handler in [finish] only if it cannot.",
                found.describe_late_retry(self.now)?
            ),
            look_again: found.may_arrive_until(self.now)?,
        })
    }
}
