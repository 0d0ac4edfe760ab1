//! Warnings that a resume would be refused, or would leave something out.

use super::{Alarm, Consequence, Level};
use crate::readiness::{INCOMPLETE_HEADLINE, REFUSED_HEADLINE, Readiness, ReadinessProblem};

pub(super) fn readiness_alarms(readiness: &Readiness) -> impl Iterator<Item = Alarm> {
    let refusals = [readiness.mismatches.as_slice(), &readiness.obstacles].concat();
    let refused = alarm("resume_refused", REFUSED_HEADLINE, &refusals);
    refused.into_iter().chain(alarm(
        "resume_incomplete",
        INCOMPLETE_HEADLINE,
        &readiness.omissions,
    ))
}

fn alarm(key: &str, headline: &str, problems: &[ReadinessProblem]) -> Option<Alarm> {
    let (first, others) = problems.split_first()?;
    let next = match others.len() {
        0 => format!("To fix it, {}.", first.fix),
        more => format!(
            "To fix it, {}. Run unstuck doctor to see {more} more.",
            first.fix
        ),
    };
    Some(Alarm {
        // The status line of `check` has no other place for the next step.
        consequence: Some(Consequence::Other(next.clone())),
        count: u64::try_from(problems.len()).unwrap_or(u64::MAX),
        ..Alarm::new(
            key,
            Level::Caution,
            format!("{headline}: {}", first.what),
            next,
        )
    })
}
