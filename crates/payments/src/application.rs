//! The application's own step: how a payment is finished where writing its rows would damage the application.
//!
//! A framework such as pretix does more than set a status when an order is paid. The step is therefore named with its ids
//! filled in, or run as the team's command, and the rows are only watched.

mod command;
mod event;
mod template;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::evidence::Observed;
use crate::live::key_text;
use crate::payment::PaymentStatus;
use crate::record::{RecordDetail, RecordStatus};
use crate::recovery::Step;
use crate::terms::Finisher;

pub use command::{CommandEnd, CommandLine, CommandTemplate, NotRunnable};
pub use event::{ChargeEvent, EventId};
use template::Values;
pub use template::{Part, Placeholder, Template, UnknownPlaceholder};

/// The keys of `[finish]` that describe the application's step.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    /// The type of the provider's event that makes the application record a payment.
    pub event: Option<String>,
    pub step: Option<Template>,
    /// Replaces `event` and `step` for a payment that stores no provider id.
    pub step_without_ref: Option<Template>,
    pub command: Option<CommandTemplate>,
}

/// The values of an operation's rows that only the application's step needs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StepFacts {
    pub order_code: Option<String>,
    /// `None` where `orders.paid` is not mapped or the order has no row.
    pub is_order_paid: Option<bool>,
    /// The columns that `{payment.COLUMN}` names.
    pub columns: BTreeMap<String, Option<String>>,
}

/// The application's step for one operation, with its ids filled in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instruction {
    /// The instructions for the operator, in complete sentences. Empty if only a command is
    /// declared.
    pub sentences: Vec<String>,
    /// The event to send again.
    pub event: Option<ChargeEvent>,
    /// The command that a resume runs.
    pub command: Option<CommandLine>,
    /// The reason why the declared command cannot be run for this operation.
    pub not_runnable: Option<NotRunnable>,
}

/// Whether the rows show a payment as paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Agreement {
    PaymentAndOrder,
    /// The payment has succeeded, and the mapping does not say when an order is paid.
    PaymentAlone,
    OrderNotPaid,
    PaymentNotPaid,
}

impl Application {
    /// The columns that its texts name with `{payment.COLUMN}`.
    pub fn columns(&self) -> impl Iterator<Item = &str> {
        self.templates().flat_map(Template::columns)
    }

    /// Whether the step names an event, which the provider then has to be asked for.
    pub fn needs_event(&self) -> bool {
        let event = Part::Value(Placeholder::Event);
        self.event.is_some() || self.templates().any(|text| text.0.contains(&event))
    }

    /// A text that changes whenever the step does. It goes into a plan's hash.
    pub fn identity(&self) -> String {
        let text = |template: &Template| {
            let parts = template.0.iter().map(|part| match part {
                Part::Text(text) => key_text(["text", text]),
                Part::Value(name) => key_text(["value", &name.to_string()]),
            });
            key_text(parts)
        };
        let command = self.command.iter().flat_map(|command| {
            let head = [command.program.clone(), command.timeout.0.to_string()];
            head.into_iter().chain(command.arguments.iter().map(text))
        });
        key_text([
            key_text(&self.event),
            key_text(self.step.iter().map(text)),
            key_text(self.step_without_ref.iter().map(text)),
            key_text(command),
        ])
    }

    fn templates(&self) -> impl Iterator<Item = &Template> {
        let arguments = self.command.iter().flat_map(|command| &command.arguments);
        let texts = self.step.iter().chain(&self.step_without_ref);
        texts.chain(arguments)
    }
}

impl StepFacts {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Instruction {
    /// Returns the application's step for a step of the recovery table, if the application has one to take.
    pub fn for_step(detail: &RecordDetail, step: &Step) -> Option<Self> {
        match step {
            Step::Adopt { charge } => Self::to_record(detail, charge),
            Step::FinishAsFailed { .. }
            | Step::FinishAsReversed { .. }
            | Step::FinishAsNotCharged => Self::to_fail(detail),
            Step::LetRetry
            | Step::LookUpFirst { .. }
            | Step::Wait { .. }
            | Step::NothingToDo
            | Step::Refuse(_) => None,
        }
    }

    /// Returns the step that makes the application record `charge` as paid.
    pub fn to_record(detail: &RecordDetail, charge: &Observed) -> Option<Self> {
        if detail.terms.adopt != Finisher::Service {
            return None;
        }
        let Some(application) = &detail.terms.application else {
            return Self::by_default(charge);
        };
        let values = Values { detail, charge };
        let mut instruction = Self::of_texts(application, values);
        let command = application.command.as_ref();
        match command.map(|command| command.fill(values)).transpose() {
            Ok(command) => instruction.command = command,
            Err(why) => {
                let sentence = format!("The command in [finish] cannot be run: {why}.");
                instruction.sentences.push(sentence);
                instruction.not_runnable = Some(why);
            }
        }
        Some(instruction)
    }

    /// Returns the step that ends a payment without money, where the mapping declares an application.
    pub fn to_fail(detail: &RecordDetail) -> Option<Self> {
        let terms = &detail.terms;
        let sentence = "Cancel the payment in your application, not in its database.";
        (terms.application.is_some() && terms.fail == Finisher::Service).then(|| Self {
            sentences: vec![sentence.to_owned()],
            event: None,
            command: None,
            not_runnable: None,
        })
    }

    /// Returns the heading for the instructions. If there is a command, it presents them as an
    /// alternative, so that nobody takes the step twice.
    pub fn heading(&self) -> &'static str {
        if self.command.is_some() {
            "OR MANUALLY"
        } else {
            "YOUR STEP"
        }
    }

    /// The whole step as one text, for a reader who has no plan that shows the command.
    pub fn text(&self) -> String {
        let command = self.command.iter();
        let command = command
            .map(|command| format!("Resuming the payment does this for you by running: {command}"));
        let all: Vec<String> = self.sentences.iter().cloned().chain(command).collect();
        all.join(" ")
    }

    /// The mapping does not say how the service learns of a payment, so the event is only suggested.
    fn by_default(charge: &Observed) -> Option<Self> {
        let event = charge.details.event.clone()?;
        let sentence = format!(
            "If your service records payments from webhooks, send {}",
            event.resend_text(&charge.provider_ref)
        );
        Some(Self {
            sentences: vec![sentence],
            event: Some(event),
            command: None,
            not_runnable: None,
        })
    }

    fn of_texts(application: &Application, values: Values<'_>) -> Self {
        let Values { detail, charge } = values;
        let stores_no_ref = detail.record.provider_ref.is_none();
        let (kind, text) = match &application.step_without_ref {
            Some(text) if stores_no_ref => (None, Some(text)),
            Some(_) | None => (application.event.as_ref(), application.step.as_ref()),
        };
        let event = kind.map(|kind| {
            let found = charge.details.event.clone();
            let found = found.filter(|event| event.kind == *kind);
            found.unwrap_or_else(|| ChargeEvent::not_searched(kind))
        });
        let resend = event
            .iter()
            .map(|event| format!("Send {}", event.resend_text(&charge.provider_ref)));
        Self {
            sentences: resend.chain(text.map(|text| text.show(values))).collect(),
            event,
            command: None,
            not_runnable: None,
        }
    }
}

impl Agreement {
    pub fn of(detail: &RecordDetail) -> Self {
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
        match detail.terms.step_facts.is_order_paid {
            Some(true) => Self::PaymentAndOrder,
            Some(false) => Self::OrderNotPaid,
            None => Self::PaymentAlone,
        }
    }

    pub fn holds(self) -> bool {
        matches!(self, Self::PaymentAndOrder | Self::PaymentAlone)
    }

    pub fn sentence(self) -> &'static str {
        match self {
            Self::PaymentAndOrder => "The payment has succeeded and its order is paid.",
            Self::PaymentAlone => "The payment has succeeded.",
            Self::OrderNotPaid => "The payment has succeeded, but its order is not paid.",
            Self::PaymentNotPaid => "The payment is not recorded as paid.",
        }
    }
}
