//! Has Stripe's CLI send a payment's events again, and reads Stripe's response from its output.
//!
//! The CLI exits with 0 after most errors, so only the printed event shows that Stripe has accepted a resend.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use payments::application::{FinishCommandOutcome, ResendCommand, STRIPE_CLI};
use serde_json::Value;

use crate::finish_command::{CommandEnvironment, last_line_for_log, run_command_with_timeout};
use crate::session::OperatorSession;

/// The CLI prefers this variable to its own login, and it may hold our read-only key.
const CLI_KEY_VARIABLE: &str = "STRIPE_API_KEY";

/// The CLI prints one of these if it has no usable login. It has then sent nothing.
const LOGIN_HINTS: [&str; 2] = ["stripe login", "not configured API keys"];

const LOG_IN: &str = "Run stripe login for this account, as a user who may resend events";

/// Returns the place of Stripe's CLI on PATH.
pub fn find_cli() -> Option<PathBuf> {
    let (_, path) = std::env::vars_os().find(|(name, _)| name == "PATH")?;
    let mut candidates = std::env::split_paths(&path).map(|directory| directory.join(STRIPE_CLI));
    candidates.find(|file| {
        file.metadata()
            .is_ok_and(|about| about.is_file() && about.permissions().mode() & 0o111 != 0)
    })
}

impl OperatorSession {
    /// Sends the events in their order, and stops at the first that Stripe does not accept.
    pub(crate) async fn resend_events(&self, resend: &ResendCommand) -> FinishCommandOutcome {
        let mut hidden = vec![CLI_KEY_VARIABLE];
        hidden.extend(
            self.providers
                .iter()
                .filter_map(|account| account.provider().key_variable()),
        );
        let environment = CommandEnvironment {
            name: &self.context.environment.name,
            hidden,
        };
        for (sent, event) in resend.events.iter().enumerate() {
            let outcome = match run_command_with_timeout(
                &resend.line_for(event),
                &environment,
                self.wait_for_interrupt(),
            )
            .await
            {
                Ok(exit) => read_response(&exit.output, event),
                Err(outcome) => outcome,
            };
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
        ] {
            assert_eq!(read_response(output, "evt_1").as_str(), logged, "{output}");
        }
    }
}
