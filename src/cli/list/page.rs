//! The table of `unstuck list`.

use super::{BacklogListKind, ListedRecord, error_text};
use document::Document;
use monitor::incident::Entry;
use payments::next_step::NextStep;
use payments::resume::ResumeKind;
use payments::time::{self, Instant};

/// A head and its cells.
type Column = (&'static str, Vec<String>);

/// Returns the list that asks no provider.
pub(super) fn unasked(which: BacklogListKind, rows: &[ListedRecord<'_>], at: Instant) -> Document {
    let is_keyless = rows.iter().all(|row| row.record.id.is_keyless_payment());
    let name = match which {
        // Unlike `check`, this list also has the unpaid checkouts.
        _ if is_keyless && !rows.is_empty() => "Late open payments, charged or not,",
        BacklogListKind::Stuck => "Stuck records",
        BacklogListKind::Unknown => "Payments with unknown outcome",
    };
    let mut page = Document::new(format!(
        "{name} at {}: {}",
        time::format_time_of_day(at),
        rows.len()
    ));
    // Without idempotency records, scope and key only repeat the payment's id.
    let mut columns = if is_keyless {
        Vec::new()
    } else {
        key_columns(rows)
    };
    columns.extend(age_and_amount(rows, at));
    columns.push(column("PAYMENT", rows, |row| row.record.payment.clone()));
    columns.push(column("ORDER", rows, |row| {
        row.order_code.clone().or_else(|| row.record.order.clone())
    }));
    columns.push(column("NEXT", rows, |row| Some(row.next_name())));
    add_table(&mut page, columns, rows);
    if rows
        .iter()
        .any(|row| row.next == NextStep::Resume(ResumeKind::Adopt))
    {
        page.add_paragraph(
            "adopt: mark the payment as paid, using the charge that the provider already has.",
        );
    }
    page
}

/// Returns the rows of the console's Stuck tab. `entries` begins with one for each row.
pub(super) fn stuck_tab(
    rows: &[ListedRecord<'_>],
    entries: &[Entry],
    has_records: bool,
    at: Instant,
) -> Document {
    let mut columns = if has_records {
        key_columns(rows)
    } else {
        vec![column("ORDER", rows, |row| Some(name_of(row)))]
    };
    columns.extend(age_and_amount(rows, at));
    let (mut states, mut steps) = (Vec::new(), Vec::new());
    for (row, entry) in rows.iter().zip(entries) {
        states.push(
            if entry.has_finding {
                entry.subject.label()
            } else {
                "no finding"
            }
            .to_owned(),
        );
        // A stored lookup or decision knows more than a finding does.
        let next = if row.next == NextStep::LookUp {
            entry.step
        } else {
            row.next
        };
        steps.push(row.open_decision.unwrap_or(next.label()).to_owned());
    }
    columns.extend([("STATE", states), ("NEXT", steps)]);
    let mut page = Document::default();
    add_table(&mut page, columns, rows);
    // The count comes last, so that it stays on the screen below a long list.
    let noun = if has_records { "record" } else { "payment" };
    let plural = if rows.len() == 1 { "" } else { "s" };
    page.add_paragraph(format!(
        "{} {noun}{plural} stuck at {}.",
        rows.len(),
        time::format_time_of_day(at)
    ));
    page
}

fn column<'r, T: ToString>(
    head: &'static str,
    rows: &[ListedRecord<'r>],
    cell: impl Fn(&ListedRecord<'r>) -> Option<T>,
) -> Column {
    let text = |row| cell(row).map_or_else(|| "-".to_owned(), |value| value.to_string());
    (head, rows.iter().map(text).collect())
}

fn key_columns(rows: &[ListedRecord<'_>]) -> Vec<Column> {
    vec![
        column("SCOPE", rows, |row| Some(row.record.id.abridged().scope)),
        column("KEY", rows, |row| Some(row.record.id.abridged().key)),
    ]
}

fn age_and_amount(rows: &[ListedRecord<'_>], at: Instant) -> [Column; 2] {
    [
        column("AGE", rows, |row| {
            Some(time::format_duration(time::age(row.record.created_at, at)))
        }),
        column("AMOUNT", rows, |row| row.record.money.as_ref()),
    ]
}

fn name_of(row: &ListedRecord<'_>) -> String {
    let order = row.order_code.as_ref().or(row.record.order.as_ref());
    order.map_or_else(|| row.record.id.to_string(), ToString::to_string)
}

/// The service's errors come last, if it has stored any.
fn add_table(page: &mut Document, mut columns: Vec<Column>, rows: &[ListedRecord<'_>]) {
    if rows.is_empty() {
        return;
    }
    if rows.iter().any(|row| row.record.service_error.is_some()) {
        columns.push(column("ERROR", rows, |row| error_text(row.record)));
    }
    let heads: Vec<&str> = columns.iter().map(|(head, _)| *head).collect();
    // Only Markdown shows the heads of a table, so they are its first row too.
    let mut table: Vec<Vec<String>> = vec![Vec::new(); rows.len() + 1];
    for (head, cells) in columns {
        for (line, cell) in table
            .iter_mut()
            .zip([head.to_owned()].into_iter().chain(cells))
        {
            line.push(cell);
        }
    }
    page.add_table(&heads, table);
}
