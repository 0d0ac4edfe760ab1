//! Proposes the event rows that a step inserts. An outbox is recognised by its rows, whatever the table is called.

use std::collections::{BTreeMap, BTreeSet};
use vocabulary::{
    MappedPaymentState, Topic, mentions, split_name_into_words, state_implied_by_name,
};

use rehearsal::changes::is_expiry_or_deadline_column_name;
use rehearsal::footprint::table::{Column, Kind};
use rehearsal::footprint::{Change, Part};
use serde_json::Value;

use super::template::{ColumnValueTemplateBuilder, ExampleValue, is_word_from_code};
use super::{ColumnAssignments, Example, ExampleRow, UNLEARNED};
use crate::sample::catalogue::CatalogueColumn;

/// The maximum number of events that one finish is taken to write to one table.
const MAX_EVENTS: usize = 4;

/// Returns the values of each event that the service writes to this table. The list is empty if the table is no outbox:
/// a ledger, a ticket or an entitlement is never inserted on a guess.
pub(super) fn propose_events<'a>(
    templater: &ColumnValueTemplateBuilder<'_>,
    part: &'a Part,
    finished: &'a [Example<'a>],
) -> Vec<ColumnAssignments> {
    let examples: Vec<ExampleRow<'a>> = finished
        .iter()
        .filter_map(|example| Some((example, part.rows.get(&example.nth)?)))
        .filter(|(_, rows)| rows.len() == part.usual_row_count())
        .flat_map(|(example, rows)| rows.iter().map(move |row| (example, row)))
        .collect();
    let columns = || part.table.columns.iter();
    let is_plain = part.change == Change::Inserted
        && part.usual_row_count() <= MAX_EVENTS
        && !columns().any(|column| grants_or_books(column, &examples));
    let topics = columns().filter_map(|column| {
        let events = group_by_topic(column, &examples, part.usual_row_count())?;
        let strength = events.keys().map(|topic| announces(topic, part)).max()??;
        Some((strength, column, events))
    });
    let Some((_, topic, events)) = topics
        .max_by_key(|(strength, ..)| *strength)
        .filter(|_| is_plain)
    else {
        return Vec::new();
    };
    let values = |(name, examples): (&str, Vec<ExampleRow<'a>>)| {
        let value = |column: &Column| {
            let value = if column.name() == topic.name() {
                Some(name.into())
            } else {
                event_value(templater, column, &examples)
            };
            Some((column.name().to_owned(), value?))
        };
        columns().filter_map(value).collect()
    };
    events.into_iter().map(values).collect()
}

/// Whether a column holds the payment's amount, or the end of something that was bought.
fn grants_or_books(column: &Column, examples: &[ExampleRow<'_>]) -> bool {
    let cells = || {
        examples
            .iter()
            .map(|(example, row)| (example, row.get(column.name())))
    };
    if column.is_time() {
        return is_expiry_or_deadline_column_name(column.name())
            && cells().all(|(_, cell)| cell.is_some_and(|cell| !cell.is_null()));
    }
    matches!(column.kind, Kind::Integer | Kind::Decimal)
        && cells().all(|(example, cell)| {
            cell.and_then(Value::as_f64)
                .is_some_and(|number| example.has_amount(number.abs()))
        })
}

/// Groups the rows by a column, if every finish wrote the same `count` words to it.
fn group_by_topic<'a>(
    column: &Column,
    examples: &[ExampleRow<'a>],
    count: usize,
) -> Option<BTreeMap<&'a str, Vec<ExampleRow<'a>>>> {
    let mut events: BTreeMap<&str, Vec<ExampleRow<'a>>> = BTreeMap::new();
    for (example, row) in examples {
        let topic = row.get(column.name())?.as_str()?;
        events.entry(topic).or_default().push((example, row));
    }
    let is_fixed = events.len() == count && events.keys().all(|topic| is_word_from_code(topic));
    is_fixed.then_some(events)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Announcement {
    /// Several words beside a document, such as the name of a job.
    Message,
    Subject,
    Outcome,
}

fn announces(topic: &str, part: &Part) -> Option<Announcement> {
    let has_several_words = split_name_into_words(topic).len() > 1;

    let mut columns = part.table.columns.iter();
    match state_implied_by_name(topic) {
        Some(MappedPaymentState::Succeeded | MappedPaymentState::Failed) => {
            Some(Announcement::Outcome)
        }
        _ if !has_several_words => None,
        _ if mentions(topic, &[Topic::Payment, Topic::Order, Topic::Event]) => {
            Some(Announcement::Subject)
        }
        _ => columns
            .any(|column| column.kind == Kind::Json)
            .then_some(Announcement::Message),
    }
}

/// Returns what a resume writes to one column of an event, or `None` if the column's default does.
fn event_value<'a>(
    templater: &ColumnValueTemplateBuilder<'_>,
    column: &Column,
    examples: &[ExampleRow<'a>],
) -> Option<Value> {
    let definition = &column.definition;
    let sample = |(example, row): &ExampleRow<'a>| {
        let value = row.get(column.name())?.clone();
        Some(ExampleValue { example, value })
    };
    let Some(samples) = examples.iter().map(sample).collect::<Option<Vec<_>>>() else {
        let is_required = !definition.is_nullable && definition.default.is_none();
        return is_required.then(|| UNLEARNED.into());
    };
    let all_are = |wanted: &Value| samples.iter().all(|sample| sample.value == *wanted);
    let is_default = match &definition.default {
        Some(_) => definition
            .constant_default()
            .is_none_or(|default| all_are(&default)),
        None => all_are(&Value::Null),
    };
    if is_default {
        return None;
    }
    let template = templater.template_for_column(&described(column), &samples);
    let distinct: BTreeSet<String> = samples
        .iter()
        .map(|sample| sample.value.to_string())
        .collect();
    let first = &samples.first()?.value;
    Some(match (column.kind, first) {
        _ if template != UNLEARNED => template,
        (Kind::Uuid | Kind::Text, _) if column.is_key && distinct.len() == samples.len() => {
            "{uuid}".into()
        }
        _ if distinct.len() > 1
            || (samples.len() < 2 && !mentions(column.name(), &[Topic::Type])) =>
        {
            template
        }
        (_, Value::String(text)) if is_word_from_code(text) => first.clone(),
        (Kind::Integer, _) if !column.may_hold_ids() => first.clone(),
        _ => template,
    })
}

fn described(column: &Column) -> CatalogueColumn {
    let type_name = match column.kind {
        Kind::Instant => "timestamp with time zone",
        Kind::LocalTime => "timestamp",
        Kind::Json => "jsonb",
        Kind::Integer | Kind::Decimal | Kind::Uuid | Kind::Text | Kind::Bool | Kind::Other => {
            "text"
        }
    };
    CatalogueColumn {
        name: column.name().to_owned(),
        written: column.written.clone(),
        type_name: type_name.to_owned(),
        ..CatalogueColumn::default()
    }
}
