//! What a plan tells its operator about the provider's events. These lists grow with the plan, so they are not part of
//! the summary that is stored with every request for approval.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::ProposedRecoveryStep;
use crate::plan::planned_resend;
use crate::plan_line::PlanLine;
use crate::record_history::RecordWithHistory;
use payments::balance::Role;
use payments::record::OrderStatusCategory;

/// The undelivered events of a purchase that must not be served. Stripe's own retries do not know that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnwantedRetry {
    pub reason: &'static str,
    pub events: Vec<String>,
}

impl UnwantedRetry {
    pub(super) fn find(record: &RecordWithHistory) -> Option<Self> {
        let mut charges = record.newest_provider_look_up()?.charges().iter();
        if charges.all(|charge| charge.details.event.is_none()) {
            return None;
        }
        let balance = record.balance()?;
        let order = record.detail.rows.order.as_ref();
        let mut unwanted = None;
        for entry in balance.counted() {
            let charge = &entry.charge;
            let reason = if charge.is_fully_refunded() || charge.is_being_refunded_in_full() {
                "refunded"
            } else if entry.role == Role::Extra {
                "charged twice"
            } else if order.is_some_and(|order| order.standing == OrderStatusCategory::Cancelled) {
                "cancelled"
            } else if balance.is_acknowledged {
                "acknowledged"
            } else {
                continue;
            };
            if let Some(found) = &charge.details.event
                && found.may_arrive_until(record.at).is_some()
            {
                let retry = unwanted.get_or_insert(Self {
                    reason,
                    events: Vec::new(),
                });
                retry
                    .events
                    .extend(found.undelivered_ids().into_iter().map(str::to_owned));
            }
        }
        unwanted
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookNotes {
    /// One line for each payment whose events a person has to send.
    pub by_hand: Vec<String>,
    /// One line for each purchase that Stripe's own retry would wrongly serve.
    pub unwanted: Vec<String>,
}

impl WebhookNotes {
    pub const UNWANTED_HEADING: &str =
        "Stripe's own retries may also deliver these events. Your handler must skip them:";

    pub fn of(proposals: &[ProposedRecoveryStep]) -> Self {
        let mut notes = Self::default();
        let mut listed = BTreeSet::new();
        for proposal in proposals {
            if let Some(step) = &proposal.instruction
                && step.command.is_none()
                && let Some(found) = &step.event
                && found.likeliest_id().is_some()
            {
                notes.by_hand.push(format!(
                    "{}  {}",
                    found.ids_to_send().join(" "),
                    proposal.payment_label()
                ));
            }
        }
        // The payments of a purchase share these events, and the one that is kept must not give them its name.
        let mut sorted = Vec::from_iter(proposals);
        sorted.sort_by_key(|proposal| proposal.step.marks_paid());
        for proposal in sorted {
            if let Some(retry) = &proposal.unwanted_retry
                && listed.insert(retry.events.iter().min())
            {
                notes.unwanted.push(format!(
                    "{} ({}): {}",
                    proposal.payment_label(),
                    retry.reason,
                    retry.events.join(" ")
                ));
            }
        }
        notes
    }
}

/// Describes what these steps resend, if any of them does.
pub(super) fn describe_resends<'p>(steps: impl Iterator<Item = &'p [PlanLine]>) -> Option<String> {
    let resends: Vec<_> = steps.filter_map(planned_resend).collect();
    let endpoint = &resends.first()?.endpoint;
    let count: usize = resends.iter().map(|resend| resend.events.len()).sum();
    let events = if count == 1 { "event" } else { "events" };
    let sentence = format!(
        "Stripe's CLI resends {count} {events} to {endpoint}, and your handler writes the rows."
    );
    let delivered = resends
        .iter()
        .filter(|resend| !resend.redelivery.is_refused());
    Some(match delivered.count() {
        0 => sentence,
        count => {
            format!("{sentence} For {count} of the payments, the handler has had the event before.")
        }
    })
}
