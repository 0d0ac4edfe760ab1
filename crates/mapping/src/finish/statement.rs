//! The statements of one step: what a team wrote in `[finish]`, and the columns that follow from the mapping.

use strum::VariantArray as _;

use super::{
    ConfiguredRowValues, ConfiguredValue, DirectWriteAction, FinishStepWrites, Placeholder, Writer,
};
use crate::catalog::CatalogTable;
use crate::link::PaymentToRecordLink;
use crate::{ColumnRoleSource, Relation, Schema};
use payments::terms::PaymentRowInsertTiming;

/// One UPDATE or INSERT that a `[finish]` step runs on the team's tables. `WriteStatement::column_values` returns the
/// SQL of the values that it writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WriteStatement {
    pub target: WriteTarget,
    /// The table's name as the table mapping writes it.
    pub table: String,
    pub row: ConfiguredRowValues,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteTarget {
    /// Updates the row of a mapped table that belongs to the payment operation.
    Update(Relation),
    /// Inserts the payment row of an operation that has none.
    InsertPayment,
    /// Inserts a new row if the payment is in one of these states. An empty list means any state.
    Insert(Vec<String>),
}

impl WriteStatement {
    pub(crate) fn catalog_table<'s>(&self, schema: &'s Schema) -> Option<&'s CatalogTable> {
        schema.catalog.get(&self.table)
    }

    pub(super) fn uses_placeholder(&self, wanted: impl Fn(&Placeholder) -> bool) -> bool {
        self.row
            .values
            .values()
            .flat_map(ConfiguredValue::placeholders)
            .any(wanted)
    }

    /// Returns the values that this statement writes to the columns from which the mapped field `role` is read.
    pub(super) fn values_for_mapped_column<'v>(
        &'v self,
        role: Option<&'v ColumnRoleSource>,
    ) -> impl Iterator<Item = &'v ConfiguredValue> {
        let values = self.row.values.iter();
        values
            .filter(move |(column, _)| role.is_some_and(|source| source.reads_column(column)))
            .map(|(_, value)| value)
    }

    /// Returns the SQL privilege that the statement needs on its columns.
    pub(crate) fn required_privilege(&self) -> &'static str {
        match self.target {
            WriteTarget::Update(_) => "UPDATE",
            WriteTarget::InsertPayment | WriteTarget::Insert(_) => "INSERT",
        }
    }
}

/// Returns the mapped table whose rows hold the lease: the idempotency records or the payments.
pub(crate) fn find_table_with_lease_columns(schema: &Schema) -> Option<Relation> {
    [Relation::IdempotencyKeys, Relation::Payments]
        .into_iter()
        .find(|relation| {
            schema
                .table(*relation)
                .is_some_and(crate::RelationMapping::has_lease)
        })
}

/// Returns the mapped table that holds the attempt counter. Plans show that counter, and the value of the placeholder
/// `{attempt}` continues from it.
pub(super) fn find_table_with_attempt_counter(schema: &Schema) -> Option<Relation> {
    let counts = |relation: &Relation| {
        schema
            .table(*relation)
            .is_some_and(|table| table.column_name_for_role("attempt").is_some())
    };
    [Relation::IdempotencyKeys, Relation::Payments]
        .into_iter()
        .find(counts)
}

pub(crate) fn payment_row_insert_timing(schema: &Schema) -> PaymentRowInsertTiming {
    if schema.writes_payment_row_last() {
        PaymentRowInsertTiming::LastOrNever
    } else {
        PaymentRowInsertTiming::First
    }
}

/// Returns the UPDATE and INSERT statements of a `[finish]` step in the order in which they run. The list is empty if
/// that step writes nothing on this database.
pub fn direct_write_statements(schema: &Schema, step: DirectWriteAction) -> Vec<WriteStatement> {
    if schema.write_obstacle().is_some() {
        return Vec::new();
    }
    configured_statements(schema, step)
}

/// Returns the statements of every step whose rows this role writes.
pub(crate) fn statements_of_writer(
    schema: &Schema,
    writer: Writer,
) -> impl Iterator<Item = (DirectWriteAction, WriteStatement)> {
    let steps = DirectWriteAction::VARIANTS.iter().copied();
    let own = steps.filter(move |step| Writer::of(schema, *step) == writer);
    own.flat_map(|step| std::iter::repeat(step).zip(direct_write_statements(schema, step)))
}

/// Returns the statements of a step, whether or not this server can run them.
pub(crate) fn configured_statements(
    schema: &Schema,
    step: DirectWriteAction,
) -> Vec<WriteStatement> {
    let Some(finish) = &schema.mapping.finish else {
        return Vec::new();
    };
    let mut writes = match (
        step,
        finish.steps.get(&step),
        finish.steps.get(&DirectWriteAction::Hold),
    ) {
        (DirectWriteAction::Release, None, Some(hold)) => FinishStepWrites {
            line: hold.line,
            ..FinishStepWrites::default()
        },
        (DirectWriteAction::Release, _, None) | (_, None, _) => return Vec::new(),
        (_, Some(writes), _) => writes.clone(),
    };
    add_version_increments(schema, step, &mut writes);
    add_lease_columns(schema, step, &mut writes);
    let payments = schema.table(Relation::Payments);
    let is_payments = |table: &str| payments.is_some_and(|payments| payments.from == table);
    let (named_payment, inserts): (Vec<_>, Vec<_>) = writes
        .inserts
        .into_iter()
        .partition(|insert| is_payments(&insert.table));
    let mut new_payment = named_payment.into_iter().next().map(|insert| insert.row);
    if step.marks_paid_or_failed()
        && !payments.is_some_and(crate::RelationMapping::has_unfinished_state_mapping)
    {
        new_payment = new_payment.or(writes.updates.remove(&Relation::Payments));
    }
    let mut all = Vec::new();
    if let (Some(row), Some(payments)) = (new_payment, payments) {
        all.push(WriteStatement {
            target: WriteTarget::InsertPayment,
            table: payments.from.clone(),
            row: add_default_payment_columns(schema, row),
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
            all.push(WriteStatement {
                target: WriteTarget::Update(relation),
                table: table.from.clone(),
                row,
            });
        }
    }
    all.extend(inserts.into_iter().map(|insert| WriteStatement {
        target: WriteTarget::Insert(insert.only_from),
        table: insert.table,
        row: insert.row,
    }));
    all
}

/// Increments the version column of every row that a `[finish]` step updates, so that a late worker's optimistic lock
/// fails.
fn add_version_increments(schema: &Schema, step: DirectWriteAction, writes: &mut FinishStepWrites) {
    if step == DirectWriteAction::Release {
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
        let Some(column) = table.column_name_for_role("attempt") else {
            continue;
        };
        let is_inserted = relation == Relation::Payments && !table.has_unfinished_state_mapping();
        let is_held = step == DirectWriteAction::Hold && relation != Relation::Orders;
        let counts = find_table_with_attempt_counter(schema) == Some(relation);
        if (is_held && !is_inserted) || (counts && !writes.has_own_code()) {
            let line = writes.line;
            writes
                .updates
                .entry(relation)
                .or_insert_with(|| ConfiguredRowValues {
                    line,
                    ..ConfiguredRowValues::default()
                });
        }
        let value = match (is_inserted, counts) {
            (false, _) => ConfiguredValue::Increment,
            (true, true) => ConfiguredValue::from_placeholder("attempt"),
            (true, false) => continue,
        };
        if let Some(row) = writes.updates.get_mut(&relation) {
            row.values.entry(column.to_owned()).or_insert(value);
        }
    }
}

/// Adds the lease columns to the writes that place or release an operator's hold.
fn add_lease_columns(schema: &Schema, step: DirectWriteAction, writes: &mut FinishStepWrites) {
    let line = writes.line;
    let mut set = |relation: Relation, role: &str, name: &'static str| {
        if let Some(column) = schema
            .table(relation)
            .and_then(|table| table.column_name_for_role(role))
        {
            let row = writes
                .updates
                .entry(relation)
                .or_insert_with(|| ConfiguredRowValues {
                    line,
                    ..ConfiguredRowValues::default()
                });
            row.values
                .entry(column.to_owned())
                .or_insert_with(|| ConfiguredValue::from_placeholder(name));
        }
    };
    let Some(relation) = find_table_with_lease_columns(schema)
        .filter(|_| matches!(step, DirectWriteAction::Hold | DirectWriteAction::Release))
    else {
        return;
    };
    let bound = schema.mapped_relation(relation);
    if bound.table.has_column_role("lease_until") {
        set(relation, "lease_until", "until");
    } else {
        set(relation, "locked_at", "locked_at");
    }
    let holder = bound
        .table
        .column_name_for_role("lease_holder")
        .and_then(|column| schema.catalog_entry_for_relation(relation)?.column(column));
    match (step, holder) {
        (DirectWriteAction::Hold, Some(column)) if crate::sql::is_text(&column.type_name) => {
            set(relation, "lease_holder", "actor");
        }
        (DirectWriteAction::Release, Some(column)) if column.is_nullable => {
            set(relation, "lease_holder", "null");
        }
        _ => {}
    }
}

/// Adds the mapped columns, such as amount and currency, to a new payment row, unless the team has configured values
/// for them.
fn add_default_payment_columns(
    schema: &Schema,
    mut row: ConfiguredRowValues,
) -> ConfiguredRowValues {
    let payments = schema.mapped_relation(Relation::Payments).table;
    let by_role = [
        ("order_id", "order"),
        ("amount", "amount"),
        ("currency", "currency"),
        ("provider_ref", "ref"),
        ("provider", "provider"),
        ("created_at", "now"),
        ("updated_at", "now"),
    ];
    let mut known: Vec<(String, ConfiguredValue)> = by_role
        .iter()
        .filter_map(|(role, name)| {
            Some((
                payments.column_name_for_role(role)?.to_owned(),
                ConfiguredValue::from_placeholder(name),
            ))
        })
        .collect();
    match schema.payment_to_record_link() {
        PaymentToRecordLink::Key { scope, key } => {
            if let ColumnRoleSource::One(key) = key {
                known.push((key, ConfiguredValue::from_placeholder("key")));
            }
            if let Some(ColumnRoleSource::One(scope)) = scope {
                known.push((scope, ConfiguredValue::from_placeholder("scope")));
            }
        }
        PaymentToRecordLink::Shared {
            role: "id",
            value: ColumnRoleSource::One(column),
        } => {
            let id = schema
                .table(Relation::IdempotencyKeys)
                .and_then(|keys| keys.column_name_for_role("id"));
            known.extend(id.map(|id| {
                (
                    column,
                    ConfiguredValue::Text(vec![super::TemplatePiece::Placeholder(
                        Placeholder::Record(id.to_owned()),
                    )]),
                )
            }));
        }
        PaymentToRecordLink::Shared { .. } | PaymentToRecordLink::None => {}
    }
    for (column, value) in known {
        row.values.entry(column).or_insert(value);
    }
    row
}

impl Schema {
    /// Whether `[finish.adopt]` uses a value that saved lists of charges do not keep, such as the card's brand.
    pub fn finish_needs_whole_charge(&self) -> bool {
        let is_of_charge = |used: &Placeholder| matches!(used, Placeholder::Named(name) if super::render::CHARGE_PLACEHOLDERS.contains(name));
        let all = direct_write_statements(self, DirectWriteAction::Adopt);
        let sql = self.own_sql(DirectWriteAction::Adopt);
        all.iter()
            .any(|statement| statement.uses_placeholder(is_of_charge))
            || sql.is_some_and(|sql| sql.placeholders().any(is_of_charge))
    }

    /// Whether the installed function writes this step, by rows or by SQL.
    pub fn writes_step(&self, step: DirectWriteAction) -> bool {
        self.own_sql(step).is_some() || !direct_write_statements(self, step).is_empty()
    }

    /// Returns true if any step of `[finish]` may update this mapped table.
    pub(crate) fn updates_relation(&self, relation: Relation) -> bool {
        if self.has_own_sql() && super::GUARDED_RELATIONS.contains(&relation) {
            return (self.catalog_entry_for_relation(relation)).is_some_and(|table| table.is_table);
        }
        DirectWriteAction::VARIANTS
            .iter()
            .any(|step| self.update_statement(*step, relation).is_some())
    }

    pub(crate) fn update_statement(
        &self,
        step: DirectWriteAction,
        relation: Relation,
    ) -> Option<WriteStatement> {
        let mut all = direct_write_statements(self, step).into_iter();
        all.find(|statement| statement.target == WriteTarget::Update(relation))
    }

    /// Returns the column or expression that holds an order's status. If none is mapped, it uses a column with a
    /// status-like name that the `[finish]` section sets to a constant.
    pub(crate) fn order_status_column_source(&self) -> Option<ColumnRoleSource> {
        let mapped = self
            .table(Relation::Orders)?
            .column_role_source("status")
            .cloned();
        mapped.or_else(|| {
            let steps = self.finish_config_if_supported()?.steps.values();
            let rows = steps.filter_map(|writes| writes.updates.get(&Relation::Orders));
            let (column, _) = rows.flat_map(|row| &row.values).find(|(column, value)| {
                let name = column.to_lowercase();
                (name.ends_with("status") || name.ends_with("state"))
                    && value.as_constant().is_some()
                    && !self.column_type_name(Relation::Orders, column).is_empty()
            })?;
            Some(ColumnRoleSource::One(column.clone()))
        })
    }

    /// Returns the status that a step of `[finish]` gives the order, if that status is a constant.
    pub(crate) fn order_status_set_by_action(&self, step: DirectWriteAction) -> Option<String> {
        let ColumnRoleSource::One(column) = self.order_status_column_source()? else {
            return None;
        };
        let row = self
            .finish_config_if_supported()?
            .steps
            .get(&step)?
            .updates
            .get(&Relation::Orders)?;
        row.values.get(&column)?.as_constant().map(str::to_owned)
    }
}
