//! The table of statements. The operator's form, her plan and the approver's page have the same columns.

use crate::{Document, Text, Tone};
use payments::evidence::StatementDoubt;
use payments::pool::StatementRow;
use payments::time::{Seconds, format_duration, format_time_of_day, format_timestamp};

/// The last column holds the doubts, so none can be left out.
const HEADS: [&str; 6] = ["began", "order", "amount", "charge", "after", ""];

/// Words the time from a payment's beginning to its charge.
pub fn delay_text(seconds: i64) -> String {
    let sign = if seconds < 0 { "-" } else { "" };
    format!("{sign}{}", format_duration(Seconds(seconds.unsigned_abs())))
}

/// Adds what can still happen, and the table with its doubtful lines first.
pub(super) fn add_table(page: &mut Document, rows: &[StatementRow]) {
    if rows.is_empty() {
        return;
    }
    let mut rows: Vec<&StatementRow> = rows.iter().collect();
    rows.sort_by_key(|row| (rank(row), row.began));
    let doubtful = rows.iter().filter(|row| row.doubt.is_some()).count();
    let verdict = match doubtful {
        0 => "No line stands out.".to_owned(),
        count => format!("{count} of {} in doubt, listed first.", rows.len()),
    };
    let late = rows.iter().filter_map(|row| row.late_until).max();
    let late = late.map(|until| {
        let until = format_timestamp(until);
        format!("A late charge is possible until {until}, and check watches for one.")
    });
    let stated = format!("A person has stated what follows. {verdict}");
    page.add_note("Not proven", [Some(stated), late].into_iter().flatten());
    page.add_columns(&HEADS, HEADS.len(), rows.into_iter().map(cells).collect());
}

fn rank(row: &StatementRow) -> u8 {
    match row.doubt {
        Some(StatementDoubt::Unusual(_)) => 0,
        Some(StatementDoubt::Remark(_)) => 1,
        None => 2,
    }
}

fn cells(row: &StatementRow) -> Vec<Text> {
    let money = row.money.as_ref().map(ToString::to_string);
    let doubt = row.doubt.as_ref().map(ToString::to_string);
    vec![
        format_time_of_day(row.began).into(),
        row.label.as_str().into(),
        money.unwrap_or_else(|| "NOT KNOWN".to_owned()).into(),
        row.statement.as_typed().into(),
        row.delay.map_or_default(delay_text).into(),
        Text::toned(Tone::Caution, doubt.unwrap_or_default()),
    ]
}
