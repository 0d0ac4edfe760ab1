//! The application's own step: how a payment is finished where writing its rows would damage the application.
//!
//! A framework such as pretix does more than set a status when an order is paid. The step is therefore named with its ids
//! filled in, or run as the team's command or as a resent webhook, and the rows are only watched.

mod command;
mod quoting;
mod resend;
mod values;

use crate::evidence::{ChargeEvents, ObservedCharge};
use crate::payment::PaymentStatus;
use crate::record::{OrderStatusCategory, RecordDetail, RecordStatus};
use crate::resume::{NamedStep, ResumeKind};
use crate::terms::{
    FinishCommandTemplate, FinishViaApplicationConfig, ResumeExecutor, SecondDelivery,
};

pub use command::{CommandNotRunnable, ExternalResumeCommand, FinishCommandOutcome, ResumeCommand};
pub use resend::{
    CONCURRENT_RESENDS, LEFT_AFTER_RESEND, RESEND_COMPARES_BACK, RESEND_TIMEOUT, Redelivery,
    ResendCommand, STRIPE_CLI, STRIPE_CLI_MISSING, is_stripe_id,
};
use values::PlaceholderValues;

/// The instructions for finishing one payment through the team's application, with its ids filled in.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FinishViaAppInstruction {
    /// The instructions for the operator, in complete sentences. Empty if only a command is
    /// declared.
    pub sentences: Vec<String>,
    /// The provider's webhook event that has to be sent to the application again.
    pub event: Option<ChargeEvents>,
    /// The command that is run when the payment is resumed.
    pub command: Option<ResumeCommand>,
    /// The reason why the command configured in `[finish]` cannot be run for this payment.
    pub not_runnable: Option<CommandNotRunnable>,
}

/// Whether the rows in our database show a payment as paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordedPaidState {
    PaymentAndOrder,
    /// The payment row shows success. The order is not considered, because the table mapping does not say when an order
    /// counts as paid.
    PaymentAlone,
    OrderNotPaid,
    PaymentNotPaid,
}

impl RecordDetail {
    /// Returns `[finish] retry_command` with this record's values, if it is set.
    pub fn retry_command(&self) -> Option<Result<ExternalResumeCommand, CommandNotRunnable>> {
        let template = self.mapping.uncharged.retry_command.as_ref()?;
        Some(template.fill_placeholders(PlaceholderValues {
            detail: self,
            charge: None,
            outcome: &PaymentStatus::Pending,
        }))
    }

    /// Returns the values in this step's command that have a character with a meaning in a shell.
    pub fn unusual_command_values(
        &self,
        step: ResumeKind,
        charge: Option<&ObservedCharge>,
    ) -> Vec<String> {
        let (template, outcome) = match step {
            ResumeKind::LetRetry => (
                self.mapping.uncharged.retry_command.as_ref(),
                PaymentStatus::Pending,
            ),
            ResumeKind::Adopt => (self.mapping.adopt.command(), PaymentStatus::Succeeded),
            ResumeKind::Fail | ResumeKind::Reverse | ResumeKind::NotCharged => {
                (self.mapping.fail.command(), PaymentStatus::Failed)
            }
        };
        let values = PlaceholderValues {
            detail: self,
            charge,
            outcome: &outcome,
        };
        template.map_or_else(Vec::new, |template| template.unusual_values(values))
    }

    /// Whether the order waits for this payment alone, so that giving the payment this status may end the order too.
    pub fn ends_order(&self, outcome: &PaymentStatus) -> bool {
        self.rows.order.as_ref().is_some_and(|order| {
            order.standing == OrderStatusCategory::Unpaid
                && (*outcome == PaymentStatus::Succeeded || !order.has_other_payment)
        })
    }

    /// Returns the endpoint to which a resume sends this payment's events. An application with `step_without_ref`
    /// ignores the events of a payment that stores no provider id.
    pub fn resends_to(&self) -> Option<&str> {
        let application = self.mapping.application.as_ref()?;
        let stores_no_ref = self.record.provider_ref.is_none() || self.rows.is_rowless_charge;
        if stores_no_ref && application.step_without_ref.is_some() {
            return None;
        }
        application.resend.as_deref()
    }
}

impl FinishViaAppInstruction {
    /// Returns the instructions that make the team's application record `charge` as paid. There are none if `[finish]`
    /// writes the rows itself, or if they would need an event that the lookup has not found.
    pub fn for_recording_charge(
        detail: &RecordDetail,
        charge: &ObservedCharge,
        requested: Option<NamedStep>,
    ) -> Option<Self> {
        if detail.mapping.adopt.row_writes().is_some() {
            return None;
        }
        let Some(application) = &detail.mapping.application else {
            return Self::suggest_resending_webhook(charge);
        };
        let values = PlaceholderValues {
            detail,
            charge: Some(charge),
            outcome: &PaymentStatus::Succeeded,
        };
        if let Some(endpoint) = detail.resends_to() {
            let mut resend = ResendCommand::for_charge(endpoint, charge)?;
            let is_delivered = !charge.details.event.as_ref()?.is_missed_by_application();
            if is_delivered
                && application.second_delivery == SecondDelivery::MayRepeatWork
                && requested == Some(NamedStep::Resend)
            {
                resend.redelivery = Redelivery::Requested;
            }
            return Some(Self {
                sentences: application
                    .step
                    .iter()
                    .map(|text| text.fill_for_display(values))
                    .collect(),
                event: charge.details.event.clone(),
                command: Some(ResumeCommand::Resend(resend)),
                not_runnable: None,
            });
        }
        let instruction = Self::from_configured_templates(application, detail, charge);
        Some(instruction.with_command(detail.mapping.adopt.command(), values))
    }

    fn with_command(
        mut self,
        command: Option<&FinishCommandTemplate>,
        values: PlaceholderValues<'_>,
    ) -> Self {
        match command.map(|command| command.fill_placeholders(values)) {
            Some(Ok(command)) => self.command = Some(ResumeCommand::Team(command)),
            Some(Err(why)) => {
                let sentence = format!("The command in [finish] cannot be run: {why}.");
                self.sentences.push(sentence);
                self.not_runnable = Some(why);
            }
            None => {}
        }
        self
    }

    /// Returns the instructions for cancelling a payment that took no money in the team's application, if the table
    /// mapping declares such an application.
    pub fn for_failing_payment(detail: &RecordDetail) -> Option<Self> {
        let terms = &detail.mapping;
        if let Some(command) = terms.fail.command() {
            let values = PlaceholderValues {
                detail,
                charge: None,
                outcome: &PaymentStatus::Failed,
            };
            return Some(Self::default().with_command(Some(command), values));
        }
        let sentence = "Cancel the payment in your application, not in its database.";
        let is_left_to_application = terms.application.is_some()
            && terms.fail == ResumeExecutor::Service
            && !terms.unattended.0.contains(&ResumeKind::Fail);
        is_left_to_application.then(|| Self {
            sentences: vec![sentence.to_owned()],
            ..Self::default()
        })
    }

    /// Returns the heading for the manual instructions. If a command is configured, the heading presents the
    /// instructions as an alternative to it, so that nobody completes the payment twice.
    pub fn heading(&self) -> &'static str {
        match self.command {
            Some(ResumeCommand::Team(_)) => "OR MANUALLY",
            Some(ResumeCommand::Resend(_)) => "AFTERWARDS",
            None => "YOUR STEP",
        }
    }

    /// Returns the whole instruction as one text, including the command, for places where no plan shows that command.
    pub fn text_including_command(&self) -> String {
        let command = self.command.iter();
        let command = command
            .map(|command| format!("Resuming the payment does this for you by running: {command}"));
        let all: Vec<String> = self.sentences.iter().cloned().chain(command).collect();
        all.join(" ")
    }

    /// Builds an instruction that only suggests resending the charge's webhook event. It is used when the table mapping
    /// does not say how the service learns of a payment.
    fn suggest_resending_webhook(charge: &ObservedCharge) -> Option<Self> {
        let event = charge.details.event.clone()?;
        let sentence = format!(
            "If your service records payments from webhooks, send {}",
            event.resend_instructions(&charge.provider_ref)
        );
        Some(Self {
            sentences: vec![sentence],
            event: Some(event),
            command: None,
            not_runnable: None,
        })
    }

    fn from_configured_templates(
        application: &FinishViaApplicationConfig,
        detail: &RecordDetail,
        charge: &ObservedCharge,
    ) -> Self {
        let values = PlaceholderValues {
            detail,
            charge: Some(charge),
            outcome: &PaymentStatus::Succeeded,
        };
        let (mut kind, mut text) = (application.event.as_ref(), application.step.as_ref());
        // The application would ignore the event of a payment that stores no provider id, so none is named.
        if detail.record.provider_ref.is_none() && application.step_without_ref.is_some() {
            (kind, text) = (None, application.step_without_ref.as_ref());
        }
        let event = kind.map(|kind| {
            let found = charge.details.event.clone();
            let found = found.filter(|event| event.kind == *kind);
            found.unwrap_or_else(|| ChargeEvents::not_searched(kind))
        });
        let resend = event
            .iter()
            .map(|event| format!("Send {}", event.resend_instructions(&charge.provider_ref)));
        Self {
            sentences: resend
                .chain(text.map(|text| text.fill_for_display(values)))
                .collect(),
            event,
            command: None,
            not_runnable: None,
        }
    }
}

impl RecordedPaidState {
    pub fn from_record_detail(detail: &RecordDetail) -> Self {
        // Without a payment row, the record's stored response decides.
        let is_record_paid = detail.record.status == RecordStatus::Done
            && detail
                .response_code
                .is_none_or(|code| (200..300).contains(&code));
        let status = detail.record.payment_status.as_ref();
        let is_paid = status.map_or(is_record_paid, |status| *status == PaymentStatus::Succeeded);
        if !is_paid {
            return Self::PaymentNotPaid;
        }
        match detail.rows.step_facts.is_order_paid {
            Some(true) => Self::PaymentAndOrder,
            Some(false) => Self::OrderNotPaid,
            None => Self::PaymentAlone,
        }
    }

    pub fn is_recorded_as_paid(self) -> bool {
        matches!(self, Self::PaymentAndOrder | Self::PaymentAlone)
    }

    pub fn describe(self) -> &'static str {
        match self {
            Self::PaymentAndOrder => "The payment has succeeded and its order is paid.",
            Self::PaymentAlone => "The payment has succeeded.",
            Self::OrderNotPaid => "The payment has succeeded, but its order is not paid.",
            Self::PaymentNotPaid => "The payment is not recorded as paid.",
        }
    }
}
