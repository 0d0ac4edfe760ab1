//! Formats the results as a text table with two columns, 80 characters wide.

use demo::verify::{ComparisonScenario, NaiveOrCorrectService, ScenarioResult};

/// The width of the label column, in characters. `RESULT_COLUMN_WIDTH` is the width of each result column.
const LABEL_COLUMN_WIDTH: usize = 10;
const RESULT_COLUMN_WIDTH: usize = 34;
/// The placeholder for a scenario that does not apply.
const NOT_APPLICABLE_PLACEHOLDER: &str = "-";

/// The introduction that is printed before the scenarios run.
pub(super) const INTRODUCTION_TEXT: &str = "\
This experiment sends the same requests to two payment services. The naive one
is what most teams write first: check, insert, charge, store. The correct one
handles idempotency keys properly. Each runs as two pods with warm connections,
with PostgreSQL and an HTTP payment provider that counts its charges. Timing is
controlled: the provider delays a charge until the other requests have their
responses, and an hour is simulated by changing the record's timestamps.";

/// Returns the column headings and the line below them.
pub(super) fn header_lines() -> Vec<String> {
    vec![
        format_table_line("", "naive", "correct"),
        "-".repeat(LABEL_COLUMN_WIDTH + 2 * RESULT_COLUMN_WIDTH + 2),
    ]
}

/// Returns the table lines that show one scenario's expected and observed results for both services.
pub(super) fn scenario_result_table_lines(
    row: &ComparisonScenario,
    naive: &ScenarioResult,
    correct: &ScenarioResult,
) -> Vec<String> {
    let mut lines = vec![row.name.to_owned()];
    lines.extend(
        wrap_text(row.what, LABEL_COLUMN_WIDTH + 2 * RESULT_COLUMN_WIDTH)
            .into_iter()
            .map(|text| format!("  {text}")),
    );
    let expected = |which| {
        row.expected_results_for_service(which).map_or_else(
            || wrap_text(NOT_APPLICABLE_PLACEHOLDER, RESULT_COLUMN_WIDTH),
            |side| wrap_result_statements(side.expected),
        )
    };
    lines.extend(format_side_by_side(
        "  expected",
        &expected(NaiveOrCorrectService::Naive),
        &expected(NaiveOrCorrectService::Correct),
    ));
    lines.extend(format_side_by_side(
        "  seen",
        &observed_result_lines(naive),
        &observed_result_lines(correct),
    ));
    lines.push(String::new());
    lines
}

fn observed_result_lines(ended: &ScenarioResult) -> Vec<String> {
    match ended {
        ScenarioResult::NotInTable => wrap_text(NOT_APPLICABLE_PLACEHOLDER, RESULT_COLUMN_WIDTH),
        ScenarioResult::AsExpected(seen) => wrap_result_statements(&seen.0),
        ScenarioResult::Differs(seen) => [
            wrap_text("DIFFERS:", RESULT_COLUMN_WIDTH),
            wrap_result_statements(&seen.0),
        ]
        .concat(),
        ScenarioResult::NotRun(why) => wrap_text(&format!("NOT RUN: {why}"), RESULT_COLUMN_WIDTH),
    }
}

/// Wraps the statements of a scenario's result to the width of a column, and starts each on a new line.
fn wrap_result_statements<Text: AsRef<str>>(facts: &[Text]) -> Vec<String> {
    facts
        .iter()
        .flat_map(|fact| wrap_text(fact.as_ref(), RESULT_COLUMN_WIDTH))
        .collect()
}

fn format_side_by_side(label: &str, left: &[String], right: &[String]) -> Vec<String> {
    let text = |lines: &[String], nth: usize| lines.get(nth).cloned().unwrap_or_default();
    (0..left.len().max(right.len()))
        .map(|nth| {
            format_table_line(
                if nth == 0 { label } else { "" },
                &text(left, nth),
                &text(right, nth),
            )
        })
        .collect()
}

fn format_table_line(label: &str, left: &str, right: &str) -> String {
    format!("{label:LABEL_COLUMN_WIDTH$}  {left:RESULT_COLUMN_WIDTH$}{right}")
        .trim_end()
        .to_owned()
}

/// Wraps text to `width` characters minus a gap. A longer word is split across lines.
fn wrap_text(text: &str, width: usize) -> Vec<String> {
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
    use demo::verify::{ALL_SCENARIOS, ScenarioObservations};

    #[test]
    fn result_table_fits_eighty_columns_with_long_results() {
        let long = ScenarioResult::Differs(ScenarioObservations(vec![
            "x".repeat(300),
            "500, then 200 with an empty body".to_owned(),
        ]));
        let failed = ScenarioResult::NotRun("the lab's database: no such thing, and ".repeat(9));
        let mut lines: Vec<String> = INTRODUCTION_TEXT.lines().map(str::to_owned).collect();
        lines.extend(header_lines());
        for one in ALL_SCENARIOS {
            lines.extend(scenario_result_table_lines(one, &long, &failed));
            lines.extend(scenario_result_table_lines(
                one,
                &ScenarioResult::NotInTable,
                &ScenarioResult::AsExpected(ScenarioObservations(vec!["1 charge".to_owned()])),
            ));
        }
        for line in &lines {
            assert!(line.chars().count() <= 80 && line.is_ascii(), "{line:?}");
        }
    }

    #[test]
    fn unexpected_scenario_result_is_marked_as_differs() {
        let row = scenario_result_table_lines(
            ALL_SCENARIOS[2],
            &ScenarioResult::Differs(ScenarioObservations(vec!["2 charges".to_owned()])),
            &ScenarioResult::NotInTable,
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
    fn wrapping_splits_only_words_longer_than_the_line() {
        assert_eq!(wrap_text("one two three", 10), ["one two", "three"]);
        assert_eq!(wrap_text("abcdefghijkl m", 7), ["abcde", "fghij", "kl m"]);
        assert_eq!(wrap_text("", 7), [""]);
    }
}
