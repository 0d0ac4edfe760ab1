//! Plays a person who answers some questions of `init`, and presses Enter at all others.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

use regex::Regex;

use crate::support::command::{Place, Ran};

pub(crate) const REVIEW: &str = "Enter accepts it";
pub(crate) const TURN_ON: (&str, &str) = ("Turn this on", "yes");

/// Each answer has a part of its question, and is given once, in its turn. A question that never comes fails the test.
#[track_caller]
pub(crate) fn converse(place: &Place, answers: &[(&str, &str)]) -> Ran {
    let default = Regex::new(r"(^| )\[[^\]]+\]$").unwrap();
    let section = Regex::new(r"\[(finish|schemas|policy|providers)[^\]]*\]$| = ").unwrap();
    let mut command = place.command(&["init"]);
    let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = piped.stderr(Stdio::piped()).spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    let mut answers = answers.iter().peekable();
    let (mut output, mut question, mut asked) = (String::new(), String::new(), 0);
    for line in BufReader::new(child.stdout.take().unwrap()).lines() {
        let line = line.unwrap();
        output.extend([&line, "\n"]);
        question.extend([line.trim(), " "]);
        if default.is_match(&line) && !section.is_match(&line) {
            let answer = answers.next_if(|(words, _)| question.contains(words));
            writeln!(input, "{}", answer.map_or("", |(_, answer)| answer)).unwrap();
            question.clear();
            asked += 1;
            assert!(asked < 60, "the questions do not end:\n{output}");
        }
    }
    let ran = Ran {
        output,
        ..child.wait_with_output().unwrap().into()
    };
    assert_eq!(answers.next(), None, "{}{}", ran.output, ran.complained);
    ran
}

/// Agrees to set up resuming, and then gives these answers.
#[track_caller]
pub(crate) fn set_up_resuming(place: &Place, answers: &[(&str, &str)]) -> Ran {
    converse(
        place,
        &[&[("Set up resuming now?", "yes")], answers].concat(),
    )
}
