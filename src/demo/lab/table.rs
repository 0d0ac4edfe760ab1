//! Formats the results as a text table with two columns, 80 characters wide.

use demo::verify::{Ended, Row, Which};

/// The widths of the label and of each column.
const LABEL: usize = 10;
const CELL: usize = 34;
/// The placeholder for a scenario that does not apply.
const NONE: &str = "-";

/// The introduction that is printed before the scenarios run.
pub(super) const ABOUT: &str = "\
This experiment sends the same requests to two payment services. The naive one
is what most teams write first: check, insert, charge, store. The correct one
handles idempotency keys properly. Each runs as two pods with warm connections,
with PostgreSQL and an HTTP payment provider that counts its charges. Timing is
controlled: the provider delays a charge until the other requests have their
responses, and an hour is simulated by changing the record's timestamps.";

/// Returns the column headings and the line below them.
pub(super) fn head() -> Vec<String> {
    vec![
        line("", "naive", "correct"),
        "-".repeat(LABEL + 2 * CELL + 2),
    ]
}

/// Returns the lines of one scenario.
pub(super) fn row(row: &Row, naive: &Ended, correct: &Ended) -> Vec<String> {
    let mut lines = vec![row.name.to_owned()];
    lines.extend(
        wrap(row.what, LABEL + 2 * CELL)
            .into_iter()
            .map(|text| format!("  {text}")),
    );
    let expected = |which| {
        row.side(which)
            .map_or_else(|| wrap(NONE, CELL), |side| facts(side.expected))
    };
    lines.extend(pair(
        "  expected",
        &expected(Which::Naive),
        &expected(Which::Correct),
    ));
    lines.extend(pair("  seen", &seen(naive), &seen(correct)));
    lines.push(String::new());
    lines
}

fn seen(ended: &Ended) -> Vec<String> {
    match ended {
        Ended::NotInTable => wrap(NONE, CELL),
        Ended::AsExpected(seen) => facts(&seen.0),
        Ended::Differs(seen) => [wrap("DIFFERS:", CELL), facts(&seen.0)].concat(),
        Ended::NotRun(why) => wrap(&format!("NOT RUN: {why}"), CELL),
    }
}

/// Starts each fact on a new line.
fn facts<Text: AsRef<str>>(facts: &[Text]) -> Vec<String> {
    facts
        .iter()
        .flat_map(|fact| wrap(fact.as_ref(), CELL))
        .collect()
}

fn pair(label: &str, left: &[String], right: &[String]) -> Vec<String> {
    let text = |lines: &[String], nth: usize| lines.get(nth).cloned().unwrap_or_default();
    (0..left.len().max(right.len()))
        .map(|nth| {
            line(
                if nth == 0 { label } else { "" },
                &text(left, nth),
                &text(right, nth),
            )
        })
        .collect()
}

fn line(label: &str, left: &str, right: &str) -> String {
    format!("{label:LABEL$}  {left:CELL$}{right}")
        .trim_end()
        .to_owned()
}

/// Wraps text to `width` characters minus a gap. A longer word is split across lines.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let width = width.saturating_sub(2);
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let mut letters: Vec<char> = word.chars().collect();
        while !letters.is_empty() {
            let part: String = letters.drain(..letters.len().min(width)).collect();
            match lines.last_mut() {
                Some(line) if line.is_empty() => line.push_str(&part),
                Some(line) if line.chars().count() + 1 + part.chars().count() <= width => {
                    line.push(' ');
                    line.push_str(&part);
                }
                Some(_) | None => lines.push(part),
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use demo::verify::{ALL, Observations};

    #[test]
    fn everything_fits_eighty_columns_whatever_was_seen() {
        let long = Ended::Differs(Observations(vec![
            "x".repeat(300),
            "500, then 200 with an empty body".to_owned(),
        ]));
        let failed = Ended::NotRun("the lab's database: no such thing, and ".repeat(9));
        let mut lines: Vec<String> = ABOUT.lines().map(str::to_owned).collect();
        lines.extend(head());
        for one in ALL {
            lines.extend(row(one, &long, &failed));
            lines.extend(row(
                one,
                &Ended::NotInTable,
                &Ended::AsExpected(Observations(vec!["1 charge".to_owned()])),
            ));
        }
        for line in &lines {
            assert!(line.chars().count() <= 80 && line.is_ascii(), "{line:?}");
        }
    }

    #[test]
    fn a_difference_stands_out() {
        let row = row(
            ALL[2],
            &Ended::Differs(Observations(vec!["2 charges".to_owned()])),
            &Ended::NotInTable,
        )
        .join("\n");
        assert!(
            row.contains(
                "\n  seen      DIFFERS:                          -\n            2 charges\n"
            ),
            "{row}"
        );
        assert!(
            row.contains("\n  expected  200, then 200 with amount 100     201, then 422\n"),
            "{row}"
        );
    }

    #[test]
    fn words_are_kept_whole_where_they_can_be() {
        assert_eq!(wrap("one two three", 10), ["one two", "three"]);
        assert_eq!(wrap("abcdefghijkl m", 7), ["abcde", "fghij", "kl m"]);
        assert_eq!(wrap("", 7), [""]);
    }
}
