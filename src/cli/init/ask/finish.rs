//! The questions about `[finish]`.

use discover::commented::LateWorker;

use super::Answers;
use crate::cli::out::Out;

/// Shows what a resume would write, and asks whether to allow that. Only a typed yes does.
pub fn turn_on_finish(sections: &str, answers: &mut Answers<'_>, out: &mut Out<'_>) -> bool {
    let steps = sections
        .split_once("\n\n")
        .map_or(sections, |(_, steps)| steps);
    out.block(steps);
    out.line("");
    let question = "Turn [finish] on, so that unstuck resume can write these values?";
    let answer = answers.choose(question, "no", &["yes", "y", "no", "n"], out);
    answer.is_some_and(|answer| answer.starts_with('y'))
}

pub fn late_worker(
    proposed: &str,
    answers: &mut Answers<'_>,
    out: &mut Out<'_>,
) -> Option<LateWorker> {
    let question = "How long can a worker go on with a payment after its lease or its last write? A resume waits that \
         long. Answer \"guarded\" if a worker's last write checks the status and rolls back.";
    loop {
        let answer = answers.ask(question, proposed, out)?;
        if answer == "guarded" {
            return Some(LateWorker::Guarded);
        }
        if declared::parse_duration(&answer).is_ok_and(|duration| duration.0 > 0) {
            return Some(LateWorker::LivesFor(answer));
        }
        out.line("  Write a duration with its unit, such as 90s or 5m, or guarded.");
    }
}
