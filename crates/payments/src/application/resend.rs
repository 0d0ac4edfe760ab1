//! `[finish] resend`: the command with which Stripe's CLI sends events to an endpoint again.

use serde::{Deserialize, Serialize};

use super::ExternalResumeCommand;
use crate::environment::LiveOrTestMode;
use crate::evidence::ObservedCharge;
use crate::ids::ProviderAccount;
use crate::time::Seconds;

/// The name of Stripe's CLI on PATH.
pub const STRIPE_CLI: &str = "stripe";

pub const STRIPE_CLI_MISSING: &str = "Stripe's CLI was not found as `stripe` on PATH. Install it (npm install -g @stripe/cli), \
    and run stripe login.";

/// What can still finish a payment after its resend has changed nothing.
pub const LEFT_AFTER_RESEND: &str = "A handler may skip an event that it has stored and never processed. Queue the stored event \
    again, or write the rows with [finish.adopt] in place of resend.";

/// Replaces the default of `compare_back`. That ends with Stripe's retries, which is when a resend is needed most.
pub const RESEND_COMPARES_BACK: Seconds = Seconds(7 * 86_400);

/// The maximum of `resend_at_once`.
pub const CONCURRENT_RESENDS: usize = 8;

/// The time limit for sending one event.
pub const RESEND_TIMEOUT: Seconds = Seconds(30);

/// The runs of Stripe's CLI for one payment. Events are sent one after another, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResendCommand {
    pub events: Vec<String>,
    pub endpoint: String,
    pub mode: Option<LiveOrTestMode>,
    pub account: Option<ProviderAccount>,
    pub api_base: Option<String>,
    #[serde(default, skip_serializing_if = "Redelivery::is_refused")]
    pub redelivery: Redelivery,
}

/// Whether an event that Stripe has delivered may go once more to a handler that is not declared idempotent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Redelivery {
    #[default]
    Refused,
    /// The operator has asked for it with `--step resend`.
    Requested,
}

impl Redelivery {
    pub const WARNING: &str = "Stripe shows no failed delivery, so the handler may have done part of its work and may \
        now do it twice. Check the application's log first.";

    pub fn is_refused(&self) -> bool {
        *self == Self::Refused
    }
}

/// Whether a text is an id of Stripe's with this prefix, so that no program can mistake it for an option or a path.
pub fn is_stripe_id(text: &str, prefix: &str) -> bool {
    let Some(rest) = text.strip_prefix(prefix) else {
        return false;
    };
    !rest.is_empty()
        && rest
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

impl ResendCommand {
    pub(crate) fn for_charge(endpoint: &str, charge: &ObservedCharge) -> Option<Self> {
        let found = charge.details.event.as_ref()?;
        let route = found.route.as_ref()?;
        let events = found.ids_to_send();
        if events.is_empty() || !events.iter().all(|id| is_stripe_id(id, "evt_")) {
            return None;
        }
        Some(Self {
            events: events.into_iter().map(str::to_owned).collect(),
            endpoint: endpoint.to_owned(),
            mode: charge.mode,
            account: route.account.clone(),
            api_base: route.api_base.clone(),
            redelivery: Redelivery::Refused,
        })
    }

    /// Returns a command that only reads an event, in the mode and account in which it would be resent.
    pub fn line_to_read(&self, event: &str) -> ExternalResumeCommand {
        self.line(
            vec!["events".to_owned(), "retrieve".to_owned(), event.to_owned()],
            "--stripe-account",
        )
    }

    pub fn line_for(&self, event: &str) -> ExternalResumeCommand {
        let arguments = vec![
            "events".to_owned(),
            "resend".to_owned(),
            event.to_owned(),
            format!("--webhook-endpoint={}", self.endpoint),
            "--confirm".to_owned(),
        ];
        self.line(arguments, "--account")
    }

    fn line(&self, mut arguments: Vec<String>, account_option: &str) -> ExternalResumeCommand {
        if self.mode == Some(LiveOrTestMode::Live) {
            arguments.push("--live".to_owned());
        }
        if let Some(account) = &self.account {
            arguments.push(format!("{account_option}={account}"));
        }
        if let Some(address) = &self.api_base {
            arguments.push(format!("--api-base={address}"));
        }
        ExternalResumeCommand {
            program: STRIPE_CLI.to_owned(),
            arguments,
            timeout: RESEND_TIMEOUT,
        }
    }
}
