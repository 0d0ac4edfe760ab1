//! What is said about one payment's record: its state, what is under way, its stored values and its history.

mod facts;
mod lookups;
mod timeline;

use crate::{Document, INDENT, Text, Tone};
use guard::approval::ResumeRequest;
use guard::record_history::RecordWithHistory;
use payments::balance::PaymentState;
use payments::payment::PaymentStatus;
use payments::policy::OperatorContext;
use payments::record::{Record, RecordStatus, RecoveryPoint};
use payments::terms::OperatorHoldKind;
use payments::time::{Instant, format_time_of_day};
use safetext::glyphs::Charset;
use safetext::wide::{EndKeptOnTruncation, truncate_to_width};

pub use facts::key_time_left;

const DO_NOT_CHARGE: &str = "Do not charge again by hand.";

/// A record with all that is known about it. A list knows a record before it has been read in full.
#[derive(Debug, Clone)]
pub struct RecordPage<'a> {
    pub record: &'a Record,
    pub history: Option<&'a RecordWithHistory>,
    /// The newest decision or retry request.
    pub request: Option<&'a ResumeRequest>,
    pub state_at_provider: Option<PaymentState>,
    pub order_number: Option<String>,
    pub customer: Option<&'a str>,
    /// Names a rule that the record violates, and says what to do about it.
    pub violation: Option<String>,
    pub is_escalated: bool,
    /// Whether the service has idempotency records, and so leases and keys.
    pub has_key: bool,
    pub context: &'a OperatorContext,
    /// The time by the database's clock.
    pub at: Instant,
}

impl<'a> RecordPage<'a> {
    /// Returns the page of a record that has just been read.
    pub fn new(history: &'a RecordWithHistory, context: &'a OperatorContext) -> Self {
        let record = &history.detail.record;
        Self {
            record,
            history: Some(history),
            request: history.resumes.first(),
            state_at_provider: None,
            order_number: record.order.as_ref().map(ToString::to_string),
            customer: None,
            violation: None,
            is_escalated: record.owner.is_some(),
            has_key: !record.id.is_keyless_payment() || record.lease.until.is_some(),
            context,
            at: history.at,
        }
    }

    /// Adds the record's own state, where there is no verdict on its purchase.
    pub fn add_state(&self, page: &mut Document) {
        let label = match self.state_at_provider {
            _ if self.is_done() => "DONE".to_owned(),
            Some(state) => state.label().to_uppercase(),
            None => self.payment_status(),
        };
        page.add_headline(self.tone(), &label, &self.sentence());
        if !self.is_done() {
            page.add_item(INDENT, DO_NOT_CHARGE);
        }
    }

    /// Returns how much attention the record needs. It is critical if money may have moved.
    pub fn tone(&self) -> Tone {
        let record = self.record;
        if self.is_done() {
            let is_sound = !self.has_open_payment() && self.violation.is_none();
            return if is_sound { Tone::Good } else { Tone::Caution };
        }
        if self.request.is_some_and(ResumeRequest::waits_for_service) {
            return Tone::Info;
        }
        if record.recovery_point == Some(RecoveryPoint::ProviderCalled)
            || record.payment_status == Some(PaymentStatus::Unknown)
            || self.state_at_provider.is_some_and(PaymentState::is_charged)
        {
            return Tone::Critical;
        }
        Tone::Caution
    }

    /// Says what the record's state means.
    pub fn sentence(&self) -> String {
        let record = self.record;
        let provider = (record.provider.as_ref()).map_or("the provider", |name| name.as_str());
        // A long name would push the next step off the page.
        let provider =
            truncate_to_width(provider, 40, EndKeptOnTruncation::Start, Charset::Unicode);
        let money = (record.money.as_ref())
            .map_or_else(|| "an unknown amount".to_owned(), ToString::to_string);
        let status = self.payment_status();
        if self.is_done() {
            return self.sentence_when_done(&money);
        }
        if let Some(state) = self.state_at_provider {
            let meaning = meaning_of(state, &provider, &money);
            return format!("{status} in our database. {meaning}");
        }
        let is_unknown = record.payment_status == Some(PaymentStatus::Unknown);
        match &record.recovery_point {
            Some(RecoveryPoint::Charged) => format!(
                "We stored the id of a charge of {money} at {provider}, but have not finished the payment."
            ),
            // A worker can call the provider and crash before it stores that step.
            Some(RecoveryPoint::Created) | None if !is_unknown => format!(
                "The service may have asked {provider} to charge {money}. No outcome is stored."
            ),
            Some(_) | None => {
                format!("We asked {provider} to charge {money}. The outcome is unknown.")
            }
        }
    }

    fn sentence_when_done(&self, money: &str) -> String {
        let payment = if self.record.payment.is_none() && self.record.payment_status.is_none() {
            "No payment row is linked to it".to_owned()
        } else {
            format!("Payment {}, {money}", self.payment_status())
        };
        let rest = match &self.violation {
            _ if self.has_open_payment() => {
                "That payment has no final status in our database. The customer may have been charged."
            }
            Some(violation) => violation,
            None => "Retries receive the stored response.",
        };
        format!("{payment}. {rest}")
    }

    /// Adds the service's error, who holds the record or has it escalated, and a charge that another payment shares.
    pub fn add_notes(&self, page: &mut Document) {
        let detail = self.history.map(|history| &history.detail);
        let stored = detail.and_then(|detail| detail.stored_error());
        if let Some(error) = self.record.service_error.as_ref().or(stored) {
            page.add_beside("Error", error.text_for_operator());
        }
        if let Some(other) = detail.and_then(|detail| detail.ref_owner.as_ref()) {
            let warning = format!("Payment {other} has the same provider id.");
            page.add_signed(Tone::Critical, Text::toned(Tone::Critical, warning));
        }
        if let Some(holder) = self.describe_holder() {
            page.add_signed(Tone::Info, holder);
        }
        if let Some(owner) = &self.record.owner {
            page.add_signed(Tone::Info, format!("Escalated to {owner}."));
        }
    }

    /// Says who holds the record, while its lease is live.
    pub fn describe_holder(&self) -> Option<String> {
        let lease = &self.record.lease;
        if self.is_done() || !lease.is_live(self.at) {
            return None;
        }
        let until = format_time_of_day(lease.until?);
        let held = match &lease.holder {
            Some(holder) if *holder == self.context.operator_as_lease_holder() => {
                format!("You hold this record until {until}, unless you release it sooner.")
            }
            Some(holder) if holder.is_operator() => {
                format!("{holder} holds this record until {until}.")
            }
            worker => {
                let worker = worker.as_ref().map_or("A worker", |name| name.as_str());
                return Some(format!(
                    "{worker} holds the lease until {until} and may be working on it."
                ));
            }
        };
        let effect = match self.history.map(|history| history.detail.mapping.hold) {
            Some(OperatorHoldKind::Lease) => " That blocks sweepers and retries.",
            Some(OperatorHoldKind::Advisory { .. }) => {
                " The hold is advisory: your service's workers can still claim the record. \
                 Only a mapping with [finish.hold] blocks them too."
            }
            None => "",
        };
        Some(held + effect)
    }

    /// Adds the record's progress, its timeline, its lookups and its stored values. `more` are further named values.
    pub fn add_details(&self, page: &mut Document, more: &[(String, String)]) {
        self.add_progress(page, more);
        if let Some(history) = self.history {
            timeline::add(page, history, self.at);
            lookups::add(page, history, self.at);
        }
        page.add_section("Facts");
        self.add_main_facts(page, INDENT);
        self.add_further_facts(page);
    }

    fn is_done(&self) -> bool {
        self.record.status == RecordStatus::Done
    }

    fn has_open_payment(&self) -> bool {
        matches!(
            self.record.payment_status,
            Some(PaymentStatus::Created | PaymentStatus::Pending | PaymentStatus::Unknown)
        )
    }

    fn payment_status(&self) -> String {
        let status = self.record.payment_status.as_ref();
        status.map_or_else(|| "NOT KNOWN".to_owned(), ToString::to_string)
    }
}

fn meaning_of(state: PaymentState, provider: &str, money: &str) -> String {
    match state {
        PaymentState::Charged => format!("{provider} has charged the customer."),
        PaymentState::ChargedTwice => {
            format!("{provider} has more than one charge for this order.")
        }
        PaymentState::NotKnown => format!("{provider} has no final answer about {money}."),
        PaymentState::Held => {
            format!("{provider} has reserved the money, but has not captured it.")
        }
        PaymentState::Declined => format!("{provider} has declined {money}."),
        PaymentState::InCheckout | PaymentState::Abandoned => {
            format!("The customer began to pay {money} at {provider}, and has not finished.")
        }
        PaymentState::NoCharge => format!("{provider} shows no charge for {money}."),
        PaymentState::Refunded => {
            format!("{provider} has charged the customer and refunded all of it.")
        }
    }
}
