//! Has Stripe's CLI send a payment's events again, and reads Stripe's response from its output.
//!
//! The CLI exits with 0 after most errors, so only the printed event shows that Stripe has accepted a resend.

use std::path::PathBuf;

use payments::application::{
    ExternalResumeCommand, FinishCommandOutcome, ResendCommand, STRIPE_CLI, STRIPE_CLI_MISSING,
};
use provider::HttpProvider;
use serde_json::Value;

use crate::act::finish_command::{CommandEnvironment, last_line_for_log, run_command_with_timeout};
use crate::act::session::OperatorSession;

/// The CLI prefers this variable to its own login, and it may hold our read-only key.
const CLI_KEY_VARIABLE: &str = "STRIPE_API_KEY";

/// The CLI prints one of these if it has no usable login. It has then sent nothing.
const LOGIN_HINTS: [&str; 2] = ["stripe login", "not configured API keys"];

/// The CLI prints one of these, before any request, if its login has selected a sandbox.
const SANDBOX_HINTS: [&str; 2] = ["in a sandbox", "stripe switch"];

const LOG_IN: &str = "Run stripe login for this account, as a user who may resend events";

/// Returns the place of Stripe's CLI on PATH.
pub fn find_cli() -> Option<PathBuf> {
    subprocess::find_program(STRIPE_CLI)
}

/// Stripe's CLI, which is run without our API keys.
pub struct StripeCli<'a>(CommandEnvironment<'a>);

impl<'a> StripeCli<'a> {
    pub fn new(
        environment: &'a str,
        providers: impl IntoIterator<Item = &'a HttpProvider>,
    ) -> Self {
        let mut hidden = vec![CLI_KEY_VARIABLE];
        hidden.extend(providers.into_iter().filter_map(HttpProvider::key_variable));
        Self(CommandEnvironment {
            name: environment,
            hidden,
        })
    }

    async fn run(
        &self,
        mut line: ExternalResumeCommand,
        event: &str,
        interrupted: impl Future<Output = ()>,
    ) -> FinishCommandOutcome {
        // A user's own setting can colour the response even in a pipe.
        line.arguments.push("--color=off".to_owned());
        match run_command_with_timeout(&line, &self.0, interrupted).await {
            Ok(exit) => read_response(&exit.output, event),
            Err(outcome) => outcome,
        }
    }

    /// Reads the command's first event, and returns why the login cannot, without a full stop. Nothing is sent.
    pub async fn login_fault(
        &self,
        resend: &ResendCommand,
        interrupted: impl Future<Output = ()>,
    ) -> Option<String> {
        let event = resend.events.first()?;
        match self
            .run(resend.line_to_read(event), event, interrupted)
            .await
        {
            FinishCommandOutcome::Resent
            | FinishCommandOutcome::Succeeded
            | FinishCommandOutcome::Interrupted => None,
            FinishCommandOutcome::NotResent(why) | FinishCommandOutcome::NotStarted(why) => {
                Some(why)
            }
            FinishCommandOutcome::Unconfirmed(why) => Some(format!("{why}. {LOG_IN}")),
            FinishCommandOutcome::TimedOut(_) | FinishCommandOutcome::Failed { .. } => {
                Some(format!("Stripe's CLI did not respond. {LOG_IN}"))
            }
        }
    }
}

impl OperatorSession {
    fn stripe_cli(&self) -> StripeCli<'_> {
        StripeCli::new(
            &self.context.environment.name,
            self.providers.iter().map(|account| account.provider()),
        )
    }

    /// Returns why this machine cannot resend, before a payment's one resend is spent on finding that out.
    pub(crate) async fn objection_to_resend(&self, resend: &ResendCommand) -> Option<String> {
        if find_cli().is_none() {
            return Some(format!("{STRIPE_CLI_MISSING} Then run this plan again."));
        }
        let why = self
            .stripe_cli()
            .login_fault(resend, self.wait_for_interrupt())
            .await?;
        Some(format!(
            "Nothing was sent. {why}. Then run this plan again."
        ))
    }

    /// Sends the events in their order, and stops at the first that Stripe does not accept.
    pub(crate) async fn resend_events(&self, resend: &ResendCommand) -> FinishCommandOutcome {
        let cli = self.stripe_cli();
        for (sent, event) in resend.events.iter().enumerate() {
            let outcome = cli
                .run(resend.line_for(event), event, self.wait_for_interrupt())
                .await;
            if outcome == FinishCommandOutcome::Resent {
                continue;
            }
            if let FinishCommandOutcome::NotResent(why) | FinishCommandOutcome::NotStarted(why) =
                &outcome
                && sent > 0
            {
                return FinishCommandOutcome::Unconfirmed(why.clone());
            }
            return outcome;
        }
        FinishCommandOutcome::Resent
    }
}

fn read_response(output: &str, event: &str) -> FinishCommandOutcome {
    let response = first_json_object(output).unwrap_or_default();
    let text = |pointer| response.pointer(pointer).and_then(Value::as_str);
    if text("/id") == Some(event) {
        return FinishCommandOutcome::Resent;
    }
    let message = last_line_for_log(text("/error/message").unwrap_or(output));
    let message = message
        .as_deref()
        .unwrap_or("it printed nothing")
        .trim_end_matches('.');
    if response.get("error").is_none() {
        if SANDBOX_HINTS.iter().any(|hint| output.contains(hint)) {
            return FinishCommandOutcome::NotResent(format!(
                "Stripe's CLI has another account or mode selected ({message}). Choose this one with stripe switch"
            ));
        }
        if LOGIN_HINTS.iter().any(|hint| output.contains(hint)) {
            return FinishCommandOutcome::NotResent(format!(
                "Stripe's CLI is not logged in. {LOG_IN}"
            ));
        }
        return FinishCommandOutcome::Unconfirmed(format!(
            "Stripe's CLI did not confirm {event} ({message})"
        ));
    }
    if text("/error/type") == Some("api_error") {
        return FinishCommandOutcome::Unconfirmed(format!(
            "Stripe had an internal error about {event} ({message})"
        ));
    }
    let way_on = if text("/error/code") == Some("rate_limit") {
        "Wait a moment"
    } else {
        LOG_IN
    };
    FinishCommandOutcome::NotResent(format!("Stripe refused {event} ({message}). {way_on}"))
}

/// The CLI may print remarks before and after the response.
fn first_json_object(output: &str) -> Option<Value> {
    let from_brace = output.get(output.find('{')?..)?;
    serde_json::Deserializer::from_str(from_brace)
        .into_iter()
        .next()?
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_printed_event_is_a_success_and_only_a_refusal_proves_that_nothing_was_sent() {
        for (output, logged) in [
            (
                "A newer version exists.\n{\n \"id\": \"evt_1\"\n}\nBye",
                "done",
            ),
            (
                r#"{"error": {"type": "invalid_request_error", "message": "No."}}"#,
                "failed",
            ),
            (
                r#"Request failed, status=401, body={"error": {"message": "Expired."}}"#,
                "failed",
            ),
            ("you have not configured API keys yet", "failed"),
            (
                r#"{"error": {"type": "api_error", "message": "Oops."}}"#,
                "unconfirmed",
            ),
            (r#"{"id": "evt_2"}"#, "unconfirmed"),
            ("read: connection reset by peer", "unconfirmed"),
            ("", "unconfirmed"),
            ("You're in a sandbox.", "failed"),
        ] {
            assert_eq!(read_response(output, "evt_1").as_str(), logged, "{output}");
        }
    }
}
