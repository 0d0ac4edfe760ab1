//! What is different on Citus: queries that it refuses to plan are turned off.

use super::profile::{Installed, Profile};
use super::question::Question;
use guard::store_error::StoreError;
use payments::rule::Severity;

/// Turns off what Citus refuses to plan.
/// Signals, critical rules and what people wrote stay NOT KNOWN: without them nothing is OK.
pub(super) fn turn_off_refused(profile: &mut Profile) {
    let may_be_off =
        |question: Question| question != Question::Pulse && question.needs() == Installed::No;
    for (_, statement) in profile
        .questions
        .iter_mut()
        .filter(|(question, _)| may_be_off(**question))
    {
        if let Some(why) = statement.as_ref().err().and_then(refusal) {
            *statement = Err(StoreError::CannotAnswer { why });
        }
    }
    profile.rules.retain(|file| {
        let why = file
            .unfit
            .as_ref()
            .filter(|_| file.rule.severity != Severity::Critical)
            .and_then(refusal);
        why.map(|why| profile.rules_off.push((file.rule.clone(), why)))
            .is_none()
    });
}

fn refusal(error: &StoreError) -> Option<String> {
    let StoreError::Database { sqlstate, meaning } = error else {
        return None;
    };
    (sqlstate == "0A000").then(|| meaning.clone())
}
