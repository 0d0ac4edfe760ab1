//! Decides whether a success event that Stripe has not delivered keeps an incident open.

use crate::{ChargeRowMatch, OrderWithoutPayment, RowMatchStrength};
use payments::command_line::CommandLine;
use payments::evidence::{ChargeStatusClass, ObservedCharge, STRIPE_RETRIES_FOR, format_retry_end};
use payments::ids::{ProviderRef, RecordId};
use payments::record::{OrderState, PaymentRowState};
use payments::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndeliveredEvent {
    pub id: String,
    pub created_at: Instant,
    /// The id of the event's object, such as a Checkout Session.
    pub object: ProviderRef,
    /// The other ids of its charge that the event shows.
    pub aliases: Vec<ProviderRef>,
}

/// What has become of the purchase that an event announces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PurchaseOfEvent {
    /// It is recorded, has an open finding, or is not this shop's.
    Accounted,
    Unserved(RecordId),
    /// A checkout was completed without a charge, as with a whole discount, and its order still waits.
    UnservedAndFree,
    Refunded(RecordId),
    Acknowledged,
}

impl PurchaseOfEvent {
    /// Judges a charge of this shop by the rows that its ids lead to, or else by the order that it names.
    pub fn judge(
        charge: &ObservedCharge,
        rows: &[&ChargeRowMatch],
        order: Option<&OrderWithoutPayment>,
    ) -> Self {
        let mut own = rows.to_vec();
        own.retain(|hit| hit.tie == RowMatchStrength::Stored || hit.row.provider_ref.is_none());
        if own.iter().any(|hit| hit.row.state == PaymentRowState::Paid) {
            return Self::Accounted;
        }
        let best = own.iter().max_by_key(|hit| hit.tie);
        let operation = best.map_or_else(
            || RecordId::of_charge(&charge.provider_ref),
            |hit| hit.row.id.clone(),
        );
        if charge.is_fully_refunded() || charge.is_being_refunded_in_full() {
            return Self::Refunded(operation);
        }
        if charge.holds_money() && !own.iter().any(|hit| hit.row.was_paid()) {
            return Self::Unserved(operation);
        }
        let waits = own
            .iter()
            .any(|hit| hit.row.state == PaymentRowState::Unfinished)
            || order.is_some_and(|order| order.state == OrderState::Waiting);
        if charge.class == ChargeStatusClass::Settled && waits {
            return Self::UnservedAndFree;
        }
        Self::Accounted
    }
}

impl UndeliveredEvent {
    pub fn charge_ids(&self) -> impl Iterator<Item = &ProviderRef> {
        self.aliases.iter().chain([&self.object])
    }

    /// Says why the event keeps an incident open, and what ends that.
    pub fn problem(&self, purchase: &PurchaseOfEvent, now: Instant) -> Option<String> {
        let fact = format!("Stripe has not delivered {} of {}", self.id, self.object);
        let settled = match purchase {
            PurchaseOfEvent::Accounted => return None,
            PurchaseOfEvent::Unserved(id) => {
                let resume = CommandLine::resume(id);
                return Some(format!(
                    "{fact}, and no paid row records that charge. Run {resume}. To plan or acknowledge all such \
                     charges, set compare_back = \"30d\" in [policy]."
                ));
            }
            PurchaseOfEvent::UnservedAndFree => {
                return Some(format!(
                    "{fact}, which was completed without a charge, and its customer still waits. Resend the event at Stripe, or \
                     finish the order in your application."
                ));
            }
            PurchaseOfEvent::Refunded(_) => "refunded",
            PurchaseOfEvent::Acknowledged => "acknowledged",
        };
        let until = STRIPE_RETRIES_FOR.after(self.created_at);
        (until > now).then(|| format!("{fact}, which is {settled}, and may retry until {}. Your handler must skip that event.", format_retry_end(until)))
    }
}
