//! The statements of one step: what a team wrote in `[finish]`, and the columns that follow from the mapping.

use super::{Placeholder, Row, Step, Value, Writes};
use crate::catalog::CatalogTable;
use crate::link::Link;
use crate::profile::Effects;
use crate::{Relation, Schema, Source};
use payments::terms::{PaymentRow, RecordWrite};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Statement {
    pub target: Target,
    /// The table as the mapping names it.
    pub table: String,
    pub row: Row,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    /// The operation's own row of a relation.
    Update(Relation),
    /// The payment row of an operation that has none.
    InsertPayment,
    /// A new row, from these states of the payment or from all.
    Insert(Vec<String>),
}

impl Statement {
    pub(crate) fn found<'s>(&self, schema: &'s Schema) -> Option<&'s CatalogTable> {
        schema.catalog.get(&self.table)
    }

    pub(super) fn uses(&self, wanted: impl Fn(&Placeholder) -> bool) -> bool {
        self.row
            .values
            .values()
            .flat_map(Value::placeholders)
            .any(wanted)
    }

    /// The right that the statement needs on its columns.
    pub(crate) fn privilege(&self) -> &'static str {
        match self.target {
            Target::Update(_) => "UPDATE",
            Target::InsertPayment | Target::Insert(_) => "INSERT",
        }
    }
}

/// The relation whose rows carry the lease.
pub(crate) fn leased_relation(schema: &Schema) -> Option<Relation> {
    [Relation::IdempotencyKeys, Relation::Payments]
        .into_iter()
        .find(|relation| schema.table(*relation).is_some_and(crate::Table::has_lease))
}

fn counting_relation(schema: &Schema) -> Option<Relation> {
    let counts = |relation: &Relation| {
        schema
            .table(*relation)
            .is_some_and(|table| table.column("attempt").is_some())
    };
    [Relation::IdempotencyKeys, Relation::Payments]
        .into_iter()
        .find(counts)
}

pub(crate) fn payment_row(schema: &Schema) -> PaymentRow {
    if schema.writes_payment_last() {
        PaymentRow::LastOrNever
    } else {
        PaymentRow::First
    }
}

/// The statements of a step in the order in which they run; none when the step writes nothing here.
pub(crate) fn statements(schema: &Schema, step: Step) -> Vec<Statement> {
    let Some(finish) = schema.finish() else {
        return Vec::new();
    };
    let mut writes = match (step, finish.steps.get(&step), finish.steps.get(&Step::Hold)) {
        (Step::Release, None, Some(hold)) => Writes {
            line: hold.line,
            ..Writes::default()
        },
        (Step::Release, _, None) | (_, None, _) => return Vec::new(),
        (_, Some(writes), _) => writes.clone(),
    };
    add_lease(schema, step, &mut writes);
    let payments = schema.table(Relation::Payments);
    let is_payments = |table: &str| payments.is_some_and(|payments| payments.from == table);
    let (named_payment, inserts): (Vec<_>, Vec<_>) = writes
        .inserts
        .into_iter()
        .partition(|insert| is_payments(&insert.table));
    let mut new_payment = named_payment.into_iter().next().map(|insert| insert.row);
    if matches!(step, Step::Adopt | Step::Fail)
        && !payments.is_some_and(crate::Table::has_unfinished_state)
    {
        new_payment = new_payment.or(writes.updates.remove(&Relation::Payments));
    }
    let mut all = Vec::new();
    if let (Some(row), Some(payments)) = (new_payment, payments) {
        all.push(Statement {
            target: Target::InsertPayment,
            table: payments.from.clone(),
            row: with_mapped_columns(schema, row),
        });
    }
    for relation in [
        Relation::Payments,
        Relation::IdempotencyKeys,
        Relation::Attempts,
        Relation::Orders,
    ] {
        if let (Some(row), Some(table)) = (writes.updates.remove(&relation), schema.table(relation))
        {
            all.push(Statement {
                target: Target::Update(relation),
                table: table.from.clone(),
                row,
            });
        }
    }
    all.extend(inserts.into_iter().map(|insert| Statement {
        target: Target::Insert(insert.only_from),
        table: insert.table,
        row: insert.row,
    }));
    all
}

/// Adds what the fencing needs: the attempt is raised, and a hold or its release writes the lease.
fn add_lease(schema: &Schema, step: Step, writes: &mut Writes) {
    let line = writes.line;
    let mut set = |relation: Relation, role: &str, name: &'static str| {
        if let Some(column) = schema.table(relation).and_then(|table| table.column(role)) {
            let row = writes.updates.entry(relation).or_insert_with(|| Row {
                line,
                ..Row::default()
            });
            row.values
                .entry(column.to_owned())
                .or_insert_with(|| Value::named(name));
        }
    };
    if let Some(relation) = counting_relation(schema).filter(|_| step != Step::Release) {
        set(relation, "attempt", "attempt");
    }
    let Some(relation) =
        leased_relation(schema).filter(|_| matches!(step, Step::Hold | Step::Release))
    else {
        return;
    };
    let bound = schema.bound(relation);
    if bound.table.has("lease_until") {
        set(relation, "lease_until", "until");
    } else {
        set(relation, "locked_at", "locked_at");
    }
    let holder = bound
        .table
        .column("lease_holder")
        .and_then(|column| schema.found(relation)?.column(column));
    match (step, holder) {
        (Step::Hold, Some(column)) if crate::sql::is_text(&column.type_name) => {
            set(relation, "lease_holder", "actor");
        }
        (Step::Release, Some(column)) if column.is_nullable => {
            set(relation, "lease_holder", "null");
        }
        _ => {}
    }
}

/// A new payment row with the columns whose meaning the mapping knows, unless the team names a value for them.
fn with_mapped_columns(schema: &Schema, mut row: Row) -> Row {
    let payments = schema.bound(Relation::Payments).table;
    let by_role = [
        ("order_id", "order"),
        ("amount", "amount"),
        ("currency", "currency"),
        ("provider_ref", "ref"),
        ("provider", "provider"),
        ("created_at", "now"),
        ("updated_at", "now"),
    ];
    let mut known: Vec<(String, Value)> = by_role
        .iter()
        .filter_map(|(role, name)| Some((payments.column(role)?.to_owned(), Value::named(name))))
        .collect();
    match schema.link() {
        Link::Key { scope, key } => {
            known.push((key, Value::named("key")));
            if let Some(Source::One(scope)) = scope {
                known.push((scope, Value::named("scope")));
            }
        }
        Link::Shared { role: "id", column } => {
            let id = schema
                .table(Relation::IdempotencyKeys)
                .and_then(|keys| keys.column("id"));
            known.extend(id.map(|id| {
                (
                    column,
                    Value::Text(vec![super::Piece::Placeholder(Placeholder::Record(
                        id.to_owned(),
                    ))]),
                )
            }));
        }
        Link::Shared { .. } | Link::None => {}
    }
    for (column, value) in known {
        row.values.entry(column).or_insert(value);
    }
    row
}

/// What a step does to an operation, as far as a plan shows it; `None` when the step is left to the service.
pub(crate) fn effects(schema: &Schema, step: Step) -> Option<Effects> {
    let all = statements(schema, step);
    let with = |target: Target| all.iter().find(|statement| statement.target == target);
    let record = with(Target::Update(Relation::IdempotencyKeys)).map(|statement| {
        let column = schema
            .table(Relation::IdempotencyKeys)
            .and_then(|keys| keys.column("response_code"));
        let code =
            column.and_then(|column| statement.row.values.get(column)?.constant()?.parse().ok());
        RecordWrite::Done { code }
    });
    (!all.is_empty()).then(|| Effects {
        record: record.unwrap_or(RecordWrite::None),
        inserts_payment: with(Target::InsertPayment).is_some(),
        attempt_on: counting_relation(schema),
        needs_order: with(Target::InsertPayment)
            .is_some_and(|payment| payment.uses(|used| *used == Placeholder::Named("order"))),
    })
}
