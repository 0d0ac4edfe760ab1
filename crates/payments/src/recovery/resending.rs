//! Decides whether a payment that may be marked as paid may also have its webhook sent again.
//!
//! A handler trusts its event, so nothing is sent that it could apply twice, unless a person has declared it idempotent
//! or has asked for that by name.

use super::RecoveryStep;
use super::facts::{Facts, PROVIDER_RETRY_DELAY};
use crate::application::{LEFT_AFTER_RESEND, ResendCommand};
use crate::command_line::CommandLine;
use crate::evidence::{
    ChargeEvents, EndpointState, EventSearch, ObservedCharge, STRIPE_KEEPS_EVENTS_FOR,
};
use crate::refusal::StepRefusal;
use crate::resume::{Correction, NamedStep};
use crate::terms::{OrderPaymentModel, SecondDelivery};

const BY_HAND: &str = "Record the payment in your application by hand, or refund the charge.";

const CHECK_THE_HANDLER: &str = "Find out from the application's log what the handler did, and finish the rest by hand. If a second \
    delivery changes nothing, set idempotent_handler = true in [finish].";

fn refuse(why: impl Into<String>, way_out: impl Into<String>) -> RecoveryStep {
    RecoveryStep::Refuse(StepRefusal::new(why, way_out))
}

impl Facts<'_> {
    /// Refuses every change for a charge without a row, except having the team's own code record it. There is no row to change.
    pub(super) fn change_without_row(&self, step: &RecoveryStep) -> Option<StepRefusal> {
        let detail = self.detail;
        if !detail.rows.is_rowless_charge
            || !(step.ends_payment() || *step == RecoveryStep::LetRetry)
        {
            return None;
        }
        let resends = detail.mapping.resend_endpoint().is_some();
        if step.marks_paid() && !resends && !detail.mapping.records_rowless_charges {
            return Some(StepRefusal::new(
                "No row stores this charge, and [finish] has no `resend`, `sql` or `command` that could insert one.",
                BY_HAND,
            ));
        }
        if step.marks_paid() && resends && detail.resends_to().is_none() {
            return Some(StepRefusal::new(
                "No row stores this charge, and your application ignores the events of such a charge.",
                BY_HAND,
            ));
        }
        if matches!(
            step,
            RecoveryStep::Adopt { .. }
                | RecoveryStep::Correct {
                    correction: Correction::RefundedDouble,
                    ..
                }
        ) {
            return self.rowless_charge_of_other_row(step.charge()?);
        }
        let ticket = CommandLine::triage(detail.record.id.key.as_str()).with_lookup();
        Some(StepRefusal::new(
            "This charge holds no money that is still to be recorded.",
            format!("See {ticket}."),
        ))
    }

    /// Returns the refusal or the wait that replaces marking a payment as paid by a resend.
    pub(super) fn obstacle_to_resend(&self, step: &RecoveryStep) -> Option<RecoveryStep> {
        if !step.marks_paid() {
            return None;
        }
        let (endpoint, charge) = (self.detail.resends_to()?, step.charge()?);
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
        if self.detail.rows.is_rowless_charge && !found.is_undelivered() {
            return Some(refuse(
                format!(
                    "Stripe shows no failed delivery for {name}, and no row stores it. It may be another application's charge."
                ),
                BY_HAND,
            ));
        }
        self.prevent_second_delivery(found)
    }

    fn wait_for_stripe(&self, why: String) -> RecoveryStep {
        let look_again = PROVIDER_RETRY_DELAY.after(self.now);
        RecoveryStep::Wait { why, look_again }
    }

    fn rowless_charge_of_other_row(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let name = &charge.provider_ref;
        let is_paid_once = self.detail.mapping.orders == OrderPaymentModel::PaidOnce;
        let has_open_row = self
            .detail
            .siblings
            .iter()
            .any(|row| !row.status.is_final() && row.provider_ref.is_none());
        if !charge.details.stored_by.is_empty() || (is_paid_once && has_open_row) {
            return Some(StepRefusal::new(
                format!("{name} has or may have a payment row."),
                format!(
                    "Resume that payment instead. {} shows it.",
                    CommandLine::triage(name.as_str()).with_lookup()
                ),
            ));
        }
        if is_paid_once && self.detail.rows.step_facts.is_order_paid == Some(true) {
            return Some(StepRefusal::new(
                format!("The order of {name} is paid already."),
                "Find out what paid it, and refund the charge if it is a second one.",
            ));
        }
        None
    }

    fn prevent_second_delivery(&self, found: &ChargeEvents) -> Option<RecoveryStep> {
        let rows = &self.detail.rows;
        if self.detail.mapping.second_delivery() == SecondDelivery::ChangesNothing {
            return None;
        }
        let events = found.ids_to_send().join(" and ");
        if let Some(decision) = rows.sent_by_decision.or(rows.fruitless_decision) {
            let number = decision.0;
            return Some(refuse(
                format!(
                    "Decision {number} may have sent {events} already, and the handler may have done part of its work."
                ),
                format!("{LEFT_AFTER_RESEND} {CHECK_THE_HANDLER}"),
            ));
        }
        if !found.is_missed_by_application() && self.requested != Some(NamedStep::Resend) {
            return Some(refuse(
                format!(
                    "Stripe shows no failed delivery of {events} to your endpoint, so the handler may have done part of its work."
                ),
                format!("{CHECK_THE_HANDLER} If the handler did nothing, plan with --step resend."),
            ));
        }
        // Stripe's own retry would arrive after the resend, as a second delivery.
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
