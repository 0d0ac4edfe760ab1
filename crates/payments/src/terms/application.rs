//! What `[finish]` says about the team's own way to finish or retry a payment.

use serde::{Deserialize, Serialize};

use super::{Placeholder, Template, TemplatePart};
use crate::fingerprint::join_length_prefixed;
use crate::time::Seconds;

/// The settings of the `[finish]` section that say how the team's own application finishes a payment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishViaApplicationConfig {
    /// The type of the provider's event that makes the application record a payment.
    pub event: Option<String>,
    pub step: Option<Template>,
    /// The instruction that is used instead of `event` and `step` when the payment has no stored provider id.
    pub step_without_ref: Option<Template>,
    /// Where recordings up to 0.8.0 keep `command`. Reading one moves it to [`super::MappingTerms::adopt`].
    #[serde(default, rename = "command", skip_serializing)]
    pub stored_command: Option<FinishCommandTemplate>,
    /// The id of the webhook endpoint to which Stripe's CLI sends a payment's events again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resend: Option<String>,
    /// The largest number of payments whose events are on their way together, if the team has set it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resend_at_once: Option<usize>,
    #[serde(default)]
    pub second_delivery: SecondDelivery,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishCommandTemplate {
    /// The program to run. It may not contain a placeholder, so that the data in a row can never choose the program.
    pub program: String,
    pub arguments: Vec<Template>,
    pub timeout: Seconds,
}

/// What a person has declared about an event that arrives after its payment was finished.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SecondDelivery {
    #[default]
    MayRepeatWork,
    ChangesNothing,
}

impl FinishCommandTemplate {
    pub fn placeholders(&self) -> impl Iterator<Item = &Placeholder> {
        self.arguments.iter().flat_map(Template::placeholders)
    }

    pub fn uses(&self, placeholder: &Placeholder) -> bool {
        self.placeholders().any(|used| used == placeholder)
    }
}

impl FinishViaApplicationConfig {
    /// Returns the placeholders of the instructions.
    pub fn placeholders(&self) -> impl Iterator<Item = &Placeholder> {
        let texts = self.step.iter().chain(&self.step_without_ref);
        texts.flat_map(Template::placeholders)
    }

    /// Returns a text that changes whenever this `[finish]` configuration or its `command` does. It goes into a plan's hash.
    pub fn fingerprint_text(&self, command: Option<&FinishCommandTemplate>) -> String {
        let text = |template: &Template| {
            let parts = template.0.iter().map(|part| match part {
                TemplatePart::Text(text) => join_length_prefixed(["text", text]),
                TemplatePart::Value(name) => join_length_prefixed(["value", &name.to_string()]),
            });
            join_length_prefixed(parts)
        };
        let command = command.iter().flat_map(|command| {
            let head = [command.program.clone(), command.timeout.0.to_string()];
            head.into_iter().chain(command.arguments.iter().map(text))
        });
        let mut parts = vec![
            join_length_prefixed(&self.event),
            join_length_prefixed(self.step.iter().map(text)),
            join_length_prefixed(self.step_without_ref.iter().map(text)),
            join_length_prefixed(command),
        ];
        if let Some(endpoint) = &self.resend {
            let is_idempotent = self.second_delivery == SecondDelivery::ChangesNothing;
            parts.push(format!("resend {endpoint} {is_idempotent}"));
        }
        join_length_prefixed(parts)
    }
}
