//! The statements of one step: what a team wrote in `[finish]`, and the columns that follow from the mapping.

use strum::VariantArray as _;

use super::{Placeholder, Row, Step, Value, Writes};
use crate::catalog::CatalogTable;
use crate::link::Link;
use crate::{Relation, Schema, Source};
use payments::terms::PaymentRow;

/// One UPDATE or INSERT. [`Statement::values`] returns the SQL of its values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    pub target: Target,
    /// The table as the mapping names it.
    pub table: String,
    pub row: Row,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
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

    /// The values that it gives the columns which a role reads.
    pub(super) fn values_for<'v>(
        &'v self,
        role: Option<&'v Source>,
    ) -> impl Iterator<Item = &'v Value> {
        let values = self.row.values.iter();
        values
            .filter(move |(column, _)| role.is_some_and(|source| source.reads(column)))
            .map(|(_, value)| value)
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

/// The relation whose attempt the plan shows and `{attempt}` continues.
pub(super) fn counting_relation(schema: &Schema) -> Option<Relation> {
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
pub fn statements(schema: &Schema, step: Step) -> Vec<Statement> {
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
    add_versions(schema, step, &mut writes);
    add_lease(schema, step, &mut writes);
    let payments = schema.table(Relation::Payments);
    let is_payments = |table: &str| payments.is_some_and(|payments| payments.from == table);
    let (named_payment, inserts): (Vec<_>, Vec<_>) = writes
        .inserts
        .into_iter()
        .partition(|insert| is_payments(&insert.table));
    let mut new_payment = named_payment.into_iter().next().map(|insert| insert.row);
    if step.ends_operation() && !payments.is_some_and(crate::Table::has_unfinished_state) {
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

/// Raises the version column of every row that a step updates, so that a late worker's optimistic lock fails.
fn add_versions(schema: &Schema, step: Step, writes: &mut Writes) {
    if step == Step::Release {
        return;
    }
    for relation in [
        Relation::IdempotencyKeys,
        Relation::Payments,
        Relation::Orders,
    ] {
        let Some(table) = schema.table(relation) else {
            continue;
        };
        let Some(column) = table.column("attempt") else {
            continue;
        };
        let is_inserted = relation == Relation::Payments && !table.has_unfinished_state();
        let is_held = step == Step::Hold && relation != Relation::Orders;
        if (is_held && !is_inserted) || counting_relation(schema) == Some(relation) {
            let line = writes.line;
            writes.updates.entry(relation).or_insert_with(|| Row {
                line,
                ..Row::default()
            });
        }
        let value = match (is_inserted, counting_relation(schema) == Some(relation)) {
            (false, _) => Value::Increment,
            (true, true) => Value::named("attempt"),
            (true, false) => continue,
        };
        if let Some(row) = writes.updates.get_mut(&relation) {
            row.values.entry(column.to_owned()).or_insert(value);
        }
    }
}

/// Adds the lease to a hold and to its release.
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
            if let Source::One(key) = key {
                known.push((key, Value::named("key")));
            }
            if let Some(Source::One(scope)) = scope {
                known.push((scope, Value::named("scope")));
            }
        }
        Link::Shared {
            role: "id",
            value: Source::One(column),
        } => {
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

impl Schema {
    /// Whether any step updates this relation.
    pub(crate) fn updates(&self, relation: Relation) -> bool {
        Step::VARIANTS
            .iter()
            .any(|step| self.update_of(*step, relation).is_some())
    }

    pub(crate) fn update_of(&self, step: Step, relation: Relation) -> Option<Statement> {
        let mut all = statements(self, step).into_iter();
        all.find(|statement| statement.target == Target::Update(relation))
    }

    /// The orders' status: the mapped one, or else the column of that name which `[finish]` sets to a constant.
    pub(crate) fn order_status(&self) -> Option<Source> {
        let mapped = self.table(Relation::Orders)?.source("status").cloned();
        mapped.or_else(|| {
            let steps = self.finish()?.steps.values();
            let rows = steps.filter_map(|writes| writes.updates.get(&Relation::Orders));
            let (column, _) = rows.flat_map(|row| &row.values).find(|(column, value)| {
                let name = column.to_lowercase();
                (name.ends_with("status") || name.ends_with("state"))
                    && value.constant().is_some()
                    && !self.column_type(Relation::Orders, column).is_empty()
            })?;
            Some(Source::One(column.clone()))
        })
    }

    /// The status that a step gives the order, if it is a constant.
    pub(crate) fn order_status_after(&self, step: Step) -> Option<String> {
        let Source::One(column) = self.order_status()? else {
            return None;
        };
        let row = self
            .finish()?
            .steps
            .get(&step)?
            .updates
            .get(&Relation::Orders)?;
        row.values.get(&column)?.constant().map(str::to_owned)
    }
}
