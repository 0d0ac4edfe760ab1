//! Reads a service's history for a rehearsal.

mod crash;
mod earlier_ref;
mod footprint;
mod planned;

use std::collections::BTreeMap;

use chrono::Datelike as _;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::connect::version::SchemaVersion;
use crate::postgres::PgStore;
use crate::sql::reading::{SqlParameter, StatementRequest, expect_single_row};
use guard::record_history::RecordWithHistory;
use mapping::statement::Checked;
use mapping::{ColumnRoleSource, Relation, Schema};
use monitor::store_error::StoreError;
use payments::ids::{OrderId, PaymentId, ProviderRef, RecordId};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::time::Instant;
use rehearsal::history::{
    MappedTable, PaymentHistorySample, PaymentOperationRowKind, SampledOperationOutcome,
    SampledPaymentOperation, SampledRow, TableColumn, UnfinishedOperation, UnfinishedRow,
};
use rehearsal::paid_orders::OrderSincePayment;

/// The number of finished payment operations that a rehearsal samples.
const FINISHED_OPERATION_SAMPLE_SIZE: usize = 48;

/// The number of unfinished rows that are sampled from each table, to show which columns change when a payment
/// finishes.
const UNFINISHED_ROW_SAMPLE_SIZE: usize = 40;

/// The keys and payments of the newest decisions. A login that may not read them gets an error.
const DECIDED_SQL: &str = "SELECT x.id FROM (SELECT d.key, d.payment_id FROM unstuck.decision d WHERE d.action <> 'hand_back' \
    ORDER BY d.id DESC LIMIT 10000) d, LATERAL (VALUES ('key ' || d.key), ('payment ' || d.payment_id)) AS x (id) WHERE x.id IS NOT NULL";

const IS_INSTALLED_SQL: &str = "SELECT c.relname::text FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
    WHERE n.nspname = 'unstuck' AND c.relname = 'decision'";

#[derive(Deserialize)]
struct FinishedOperationSample {
    #[serde(flatten)]
    id: RecordId,
    payment: Option<PaymentId>,
    outcome: SampledOperationOutcome,
}

#[derive(Deserialize)]
struct UnfinishedRowSample {
    part: PaymentOperationRowKind,
    created_at: Instant,
    has_charge: bool,
    #[serde(default)]
    has_record: bool,
    #[serde(flatten)]
    ids: SampledRow,
}

impl UnfinishedRowSample {
    fn operation(&self) -> UnfinishedOperation {
        let id = |name: &str| Some(self.ids.get(name)?.as_str()?.to_owned());
        UnfinishedOperation {
            payment_id: id("payment_id"),
            order_id: id("order_id"),
            key: id("key"),
            created_at: self.created_at,
        }
    }
}

#[derive(Deserialize)]
struct SampledTableRow {
    row: Option<SampledRow>,
    xmin: Option<String>,
    utc_offset: Option<i64>,
}

fn table_for_row_kind(part: PaymentOperationRowKind) -> Relation {
    match part {
        PaymentOperationRowKind::Record => Relation::IdempotencyKeys,
        PaymentOperationRowKind::Payment => Relation::Payments,
        PaymentOperationRowKind::Order => Relation::Orders,
    }
}

impl PgStore {
    /// Samples the service's finished and unfinished rows for a rehearsal, which is a dry run of resuming. Payments
    /// that `unstuck` finished are left out, because they do not show what the service writes.
    pub async fn sample_service_history<F>(
        &self,
        read_records: impl FnOnce(Vec<RecordId>) -> F,
    ) -> Result<PaymentHistorySample, StoreError>
    where
        F: Future<Output = Result<Vec<Option<RecordWithHistory>>, StoreError>>,
    {
        let bound = self.complete_inspection().await?;
        let schema = &bound.schema;
        let decided = self.decided_operations().await;
        let given = [
            SqlParameter::int(FINISHED_OPERATION_SAMPLE_SIZE),
            SqlParameter::Texts(decided.clone().unwrap_or_default()),
        ];
        let sampled: Vec<FinishedOperationSample> = self
            .run_history_sample_query(schema, "finished", &given)
            .await?;
        let ids: Vec<RecordId> = sampled.iter().map(|one| one.id.clone()).collect();
        let record = read_records(ids).await?;
        let operations = sampled.into_iter().zip(record);
        let mut history = PaymentHistorySample {
            file: schema.mapping().file.clone(),
            operations: operations
                .filter_map(|(sampled, record)| operation_from_sample(&sampled, record?))
                .collect(),
            unmapped_key_stores: bound.info.unmapped_key_stores.clone(),
            ..PaymentHistorySample::default()
        };
        if let Err(why) = decided {
            note_gap(
                &mut history,
                "whether unstuck finished some of these payments itself, because its decisions could not be read",
                &why,
            );
        }
        let given = [SqlParameter::int(UNFINISHED_ROW_SAMPLE_SIZE)];
        let unfinished: Vec<UnfinishedRowSample> = match self
            .run_history_sample_query(schema, "unfinished", &given)
            .await
        {
            Ok(unfinished) => unfinished,
            Err(why) => {
                note_gap(
                    &mut history,
                    "the unfinished rows, which could not be read",
                    &why,
                );
                Vec::new()
            }
        };
        for part in PaymentOperationRowKind::ALL {
            let Some(mut table) = describe_mapped_table(schema, table_for_row_kind(part)) else {
                continue;
            };
            if let Err(why) = self
                .load_table_columns_and_sampled_rows(
                    schema,
                    part,
                    &mut table,
                    &unfinished,
                    &mut history.operations,
                )
                .await
            {
                let what = format!("the rows of {}, which could not be read", table.name);
                note_gap(&mut history, &what, &why);
                history.unread.push(table.name.clone());
            }
            history.tables.insert(part, table);
        }
        match self.check_idempotency_mapping().await {
            Ok(problems) => {
                history.broken_link = problems.broken_link.map(|link| (link.what, link.fix));
                history.expired_records = problems.expired.map(|found| found.message_with_fix());
            }
            Err(why) => note_gap(
                &mut history,
                "the link between payments and records, which could not be checked",
                &why,
            ),
        }
        history.crash = crash::infer_data_lost_in_crash(schema, &history, &unfinished);
        let first = if history.inserts_payment_row_on_completion() {
            PaymentOperationRowKind::Record
        } else {
            PaymentOperationRowKind::Payment
        };
        let own = unfinished.iter().filter(|one| one.part == first);
        history.unfinished = own.map(UnfinishedRowSample::operation).collect();
        history.set_aside_orders_that_moved_on();
        if let Err(why) = self
            .find_links_lost_in_crash(schema, &mut history, &unfinished)
            .await
        {
            note_gap(
                &mut history,
                "whether a crash loses a payment's order or record, which could not be checked",
                &why,
            );
        }
        if let Err(why) = self.find_refs_before_finish(schema, &mut history).await {
            note_gap(
                &mut history,
                "the provider's id that an open payment has, which could not be computed",
                &why,
            );
            let payments = history.tables.get(&PaymentOperationRowKind::Payment);
            history
                .unread
                .extend(payments.map(|table| table.name.clone()));
        }
        Ok(history)
    }

    async fn decided_operations(&self) -> Result<Vec<String>, StoreError> {
        let (time, what) = (self.options.read_within, "reading the decisions");
        if self.get_or_inspect_database().await?.version != SchemaVersion::Current {
            let request = StatementRequest::catalogue_query(IS_INSTALLED_SQL, &[]);
            let (installed, _) = self.fetch_alone::<String>(time, what, request).await?;
            if installed.is_empty() {
                return Ok(Vec::new());
            }
        }
        let request = StatementRequest::catalogue_query(DECIDED_SQL, &[]);
        let (decided, _) = self.fetch_alone(time, what, request).await?;
        Ok(decided)
    }

    /// Adds the payment to each operation whose idempotency record is not linked to one, by matching the stored charge
    /// id.
    pub async fn link_payments_by_charge_id(
        &self,
        history: &mut PaymentHistorySample,
        charges: &[Option<ProviderRef>],
    ) -> Result<(), StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let Ok(query) = bound.schema.render_dry_run_query("payments_of_charges") else {
            return Ok(());
        };
        let mut unpaired: Vec<(&mut SampledPaymentOperation, &ProviderRef)> = history
            .operations
            .iter_mut()
            .zip(charges)
            .filter(|(operation, _)| operation.detail.record.payment.is_none())
            .filter_map(|(operation, charge)| Some((operation, charge.as_ref()?)))
            .collect();
        if unpaired.is_empty() {
            return Ok(());
        }
        let given = SqlParameter::Texts(
            unpaired
                .iter()
                .map(|(_, charge)| charge.to_string())
                .collect(),
        );
        let found: BTreeMap<ProviderRef, SampledRow> =
            self.fetch_json_document(&query, &[given]).await?;
        for (operation, charge) in &mut unpaired {
            let text = |name: &str| found.get(*charge)?.get(name)?.as_str();
            let record = &mut operation.detail.record;
            record.payment = text("payment").map(PaymentId::new);
            record.order = text("order").map(OrderId::new).or(record.order.take());
        }
        let parts = [
            PaymentOperationRowKind::Payment,
            PaymentOperationRowKind::Order,
        ]
        .into_iter();
        for part in parts.filter(|part| history.tables.contains_key(part)) {
            let paired = unpaired.iter_mut().map(|(operation, _)| &mut **operation);
            self.load_table_rows_into_operations(&bound.schema, part, paired.collect())
                .await?;
        }
        Ok(())
    }

    async fn run_history_sample_query<T: DeserializeOwned>(
        &self,
        schema: &Schema,
        name: &str,
        given: &[SqlParameter],
    ) -> Result<Vec<T>, StoreError> {
        let query = schema.render_dry_run_query(name);
        let query = query.map_err(|why| StoreError::CannotAnswer { why })?;
        let rows: Vec<Value> = self.fetch_rehearsal_rows(&query, given).await?;
        let (parsed, failed): (Vec<_>, Vec<_>) = rows
            .into_iter()
            .map(parse_sampled_json)
            .partition(Result::is_ok);
        // A sample can do without a few bad rows. If all are bad, the mapping is wrong.
        let kept = if parsed.is_empty() { failed } else { parsed };
        kept.into_iter().collect()
    }

    async fn fetch_rehearsal_rows<T: crate::rows::Field>(
        &self,
        query: &Checked,
        given: &[SqlParameter],
    ) -> Result<Vec<T>, StoreError> {
        let request = StatementRequest::fetch_rows(query, given);
        let time = self.options.audit_within;
        let (rows, _) = self
            .fetch_alone(time, "reading finished payments", request)
            .await?;
        Ok(rows)
    }

    pub(crate) async fn fetch_json_document<T: DeserializeOwned>(
        &self,
        query: &Checked,
        given: &[SqlParameter],
    ) -> Result<T, StoreError> {
        parse_sampled_json(expect_single_row(
            self.fetch_rehearsal_rows(query, given).await?,
        )?)
    }

    async fn load_table_columns_and_sampled_rows(
        &self,
        schema: &Schema,
        part: PaymentOperationRowKind,
        table: &mut MappedTable,
        unfinished: &[UnfinishedRowSample],
        operations: &mut [SampledPaymentOperation],
    ) -> Result<(), StoreError> {
        let relation = table_for_row_kind(part);
        let Some(query) = schema.columns_query(relation) else {
            return Ok(());
        };
        table.columns = self.fetch_json_document(&query, &[]).await?;
        let flags = schema.state_flags(relation);
        for column in &mut table.columns {
            column.is_state_flag = flags.contains(&column.name.as_str());
            column.role = mapped_role_of_column(schema, relation, column);
        }
        let own: Vec<&UnfinishedRowSample> =
            unfinished.iter().filter(|one| one.part == part).collect();
        let targets = own.iter().map(|one| one.ids.clone());
        let rows = self.fetch_sampled_table_rows(schema, part, targets).await?;
        let with_time = |(one, stored): (&UnfinishedRowSample, SampledTableRow)| {
            Some(UnfinishedRow {
                values: stored.row?,
                xmin: stored.xmin,
                created_at: one.created_at,
            })
        };
        table.unfinished = own.into_iter().zip(rows).filter_map(with_time).collect();
        self.load_table_rows_into_operations(schema, part, operations.iter_mut().collect())
            .await
    }

    async fn load_table_rows_into_operations(
        &self,
        schema: &Schema,
        part: PaymentOperationRowKind,
        operations: Vec<&mut SampledPaymentOperation>,
    ) -> Result<(), StoreError> {
        let targets: Vec<SampledRow> = operations
            .iter()
            .map(|operation| {
                let record = &operation.detail.record;
                SampledRow::from_iter([
                    ("scope".to_owned(), json!(record.id.scope)),
                    ("key".to_owned(), json!(record.id.key)),
                    ("payment_id".to_owned(), json!(record.payment)),
                    ("order_id".to_owned(), json!(record.order)),
                    ("tenant".to_owned(), json!(operation.detail.rows.tenant)),
                    ("created_at".to_owned(), json!(record.created_at)),
                ])
            })
            .collect();
        let rows = self
            .fetch_sampled_table_rows(schema, part, targets.into_iter())
            .await?;
        for (operation, stored) in operations.into_iter().zip(rows) {
            operation.rows.extend(stored.row.map(|row| (part, row)));
            operation.xmins.extend(stored.xmin.map(|xmin| (part, xmin)));
            if part != PaymentOperationRowKind::Order && operation.utc_offset == 0 {
                operation.utc_offset = stored.utc_offset.unwrap_or_default();
            }
        }
        Ok(())
    }

    async fn fetch_sampled_table_rows(
        &self,
        schema: &Schema,
        part: PaymentOperationRowKind,
        targets: impl Iterator<Item = SampledRow>,
    ) -> Result<Vec<SampledTableRow>, StoreError> {
        let numbered = targets.enumerate().map(|(n, mut target)| {
            target.insert("n".to_owned(), n.into());
            target
        });
        let targets: Vec<SampledRow> = numbered.collect();
        match schema.operation_rows_query(table_for_row_kind(part)) {
            Some(query) if !targets.is_empty() => {
                self.fetch_json_document(&query, &[SqlParameter::json(&targets)])
                    .await
            }
            Some(_) | None => Ok(Vec::new()),
        }
    }
}

/// Records a part of the history that is missing.
pub fn note_gap(history: &mut PaymentHistorySample, what: &str, why: &StoreError) {
    let gap = format!("{what}: {why}");
    if matches!(why, StoreError::TimedOut { .. }) {
        history.timeout.get_or_insert_with(|| gap.clone());
    }
    history.gaps.push(gap);
}

fn parse_sampled_json<T: DeserializeOwned>(document: Value) -> Result<T, StoreError> {
    // The parser's own message would quote the row.
    serde_json::from_value(document).map_err(|_| StoreError::CannotAnswer {
        why: "a sampled row has no id or no valid time. Check `id`, `key` and `created_at` in the mapping".to_owned(),
    })
}

fn operation_from_sample(
    sampled: &FinishedOperationSample,
    history: RecordWithHistory,
) -> Option<SampledPaymentOperation> {
    let record = &history.detail.record;
    let is_sampled_payment = sampled.payment.is_none() || sampled.payment == record.payment;
    let outcome = match (&record.payment_status, sampled.outcome) {
        (Some(PaymentStatus::Failed), _) => SampledOperationOutcome::Declined,
        (Some(PaymentStatus::Succeeded), _) => SampledOperationOutcome::Paid,
        (Some(_), _) => SampledOperationOutcome::Refunded,
        (None, outcome) => outcome,
    };
    let is_services = history.resumes.is_empty() && record.status == RecordStatus::Done;
    // PostgreSQL also has infinite times, from which no duration can be measured.
    let has_real_time = (1..=9999).contains(&record.created_at.year());
    (is_sampled_payment && is_services && has_real_time).then(|| SampledPaymentOperation {
        outcome,
        detail: history.detail,
        rows: BTreeMap::new(),
        utc_offset: 0,
        xmins: BTreeMap::new(),
        order_since: OrderSincePayment::NotKnown,
        ref_before_finish: None,
    })
}

fn describe_mapped_table(schema: &Schema, relation: Relation) -> Option<MappedTable> {
    let table = schema.mapping().tables.get(&relation)?;
    let roles = table
        .roles
        .iter()
        .map(|(role, placed)| (role.clone(), placed.line));
    let is_select = schema.qualified_table_name(relation).is_empty();
    // An order that is its own payment has no second row.
    if relation == Relation::Orders
        && schema.qualified_table_name(relation) == schema.qualified_table_name(Relation::Payments)
    {
        return None;
    }
    let statuses = ["paid", "succeeded"]
        .into_iter()
        .filter_map(|state| table.column_role_source(state));
    Some(MappedTable {
        name: if is_select {
            relation.as_str()
        } else {
            &table.from
        }
        .to_owned(),
        lines: roles.chain([("from".to_owned(), table.line)]).collect(),
        has_triggers: schema.has_triggers(relation),
        own_key: table
            .column_role_source("idempotency_key")
            .and_then(|key| key.column_names_or_status_values().first())
            .cloned(),
        paid_statuses: statuses
            .flat_map(ColumnRoleSource::column_names_or_status_values)
            .cloned()
            .collect(),
        ..MappedTable::default()
    })
}

/// Returns the column role, such as `provider_ref`, that the table mapping assigns directly to this column. If the
/// column has two roles, such as a lease that later serves as an expiry, the later role is returned.
fn mapped_role_of_column(
    schema: &Schema,
    relation: Relation,
    column: &TableColumn,
) -> Option<String> {
    let table = schema.mapping().tables.get(&relation)?;
    let mut roles = relation
        .column_roles()
        .iter()
        .rev()
        .filter(|(_, kind, ..)| kind.refers_to_column());
    let (role, ..) = roles.find(|(role, ..)| match table.column_role_source(role) {
        Some(ColumnRoleSource::Parts(parts)) => {
            parts.values().flatten().any(|name| *name == column.name)
        }
        Some(source) => source
            .column_names_or_status_values()
            .contains(&column.name),
        None => false,
    })?;
    // A link by the charge's id is written as late as that id.
    let is_charge = table
        .column_role_source("provider_ref")
        .is_some_and(|source| {
            source
                .column_names_or_status_values()
                .contains(&column.name)
        });
    Some(if is_charge { "provider_ref" } else { role }.to_owned())
}
