//! Finds the table of events that are waiting to be sent.

use super::catalogue::{Column, Kind, Table};
use super::evidence::Certainty::{Sure, Unsure};
use super::lexicon::Sense as S;
use super::names::senses;
use super::proposal::Relation;
use super::roles;
use mapping::Source;

/// A table called outbox, or events with a time that is set once they are sent.
pub fn find(tables: &[Table]) -> Option<Relation> {
    let called = |table: &&Table| senses(&table.name).contains(&Some(S::Outbox));
    let mut found: Vec<Relation> = tables.iter().filter(called).filter_map(relation).collect();
    let several = found.len() > 1;
    let mut first = found.drain(..).next()?;
    first.certainty = if several { Unsure } else { Sure };
    Some(first)
}

fn relation(table: &Table) -> Option<Relation> {
    let mut relation = Relation::new(table, Sure);
    let unsent = table.columns.iter().find_map(unsent)?;
    relation.fill(table, &[&roles::ID, &roles::CREATED, &roles::PAYMENT]);
    // Without a time nobody can say how long an event has waited.
    relation.get("created_at")?;
    relation.set("unsent", Source::Where(unsent), Sure);
    Some(relation)
}

/// The condition under which a row still waits, when this column tells.
fn unsent(column: &Column) -> Option<String> {
    let means = senses(&column.name);
    let over = means.contains(&Some(S::Sent)) || means.contains(&Some(S::Processed));
    let kind = column.kind();
    if over && matches!(kind, Kind::Instant | Kind::LocalTime) && !column.required {
        return Some([&column.written, " IS NULL"].concat());
    }
    (over && kind == Kind::Bool).then(|| ["NOT ", &column.written].concat())
}
