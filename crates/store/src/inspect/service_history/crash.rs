//! Finds out what a crash after the provider's call loses of a payment's rows.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{UnfinishedRowSample, table_for_row_kind};
use crate::postgres::PgStore;
use crate::sql::reading::SqlParameter;
use mapping::Schema;
use monitor::store_error::StoreError;
use rehearsal::changes::InferredColumnChanges;
use rehearsal::crash::{CrashModel, KeptOrLostInCrash};
use rehearsal::history::{
    PaymentHistorySample, PaymentOperationRowKind, SampledOperationOutcome,
    SampledPaymentOperation, SampledRow, TableColumn,
};

/// One row of the query `crashed`.
#[derive(Deserialize)]
struct CrashedPayment {
    has_order: bool,
    has_record: bool,
}

impl PgStore {
    /// Sets the paid payments' rows back to what unfinished rows look like, and runs the mapping over them. A link or an
    /// order that the mapping then no longer finds is lost in a real crash too.
    pub(super) async fn find_links_lost_in_crash(
        &self,
        schema: &Schema,
        history: &mut PaymentHistorySample,
        unfinished: &[UnfinishedRowSample],
    ) -> Result<(), StoreError> {
        let outcome = SampledOperationOutcome::Paid;
        let paid: Vec<&SampledPaymentOperation> = history
            .operations_with_outcome(outcome)
            .filter(|one| one.rows.contains_key(&PaymentOperationRowKind::Payment))
            .collect();
        let Ok(query) = schema.render_query_over_stand_ins("crashed") else {
            return Ok(());
        };
        if paid.is_empty() || history.inserts_payment_row_on_completion() {
            return Ok(());
        }
        let changes = InferredColumnChanges::infer_from_past_payments(history, outcome);
        let mut stand_ins: BTreeMap<&str, Vec<SampledRow>> = BTreeMap::new();
        for part in PaymentOperationRowKind::ALL {
            if let Some(table) = schema.mapping().tables.get(&table_for_row_kind(part)) {
                let rows = paid
                    .iter()
                    .filter_map(|one| changes.row_before_payment_completed(part, one));
                stand_ins.entry(&table.from).or_default().extend(rows);
            }
        }
        let id =
            |one: &SampledPaymentOperation| Some(one.detail.record.payment.as_ref()?.to_string());
        let ids = paid.iter().filter_map(|one| id(one)).collect();
        let given = [SqlParameter::json(&stand_ins), SqlParameter::Texts(ids)];
        let crashed: BTreeMap<String, CrashedPayment> =
            self.fetch_json_document(&query, &given).await?;
        let is_lost = |had: &dyn Fn(&SampledPaymentOperation) -> bool,
                       has: fn(&CrashedPayment) -> bool| {
            let before = paid.iter().filter(|one| had(one));
            let after: Vec<bool> = before
                .filter_map(|one| crashed.get(&id(one)?))
                .map(has)
                .collect();
            after.iter().filter(|has| !**has).count() * 2 > after.len()
        };
        // Without an unfinished row, only the times show that the order comes last.
        let is_order_lost = (is_lost(&|one| one.detail.record.order.is_some(), |one| {
            one.has_order
        }) || (history.unfinished.is_empty()
            && history.are_orders_created_at_finish()))
            && !schema.meets_mapping_condition("idempotency_keys.order_id");
        let is_linked_early = are_open_payments_linked(&paid, unfinished);
        let is_record_lost = !is_linked_early
            && is_lost(
                &|one| one.rows.contains_key(&PaymentOperationRowKind::Record),
                |one| one.has_record,
            );
        let problem = if is_record_lost {
            Some(
                "A payment is linked to its row of TABLE by a value that the service writes only when it finishes",
            )
        } else if !schema.meets_mapping_condition("payments.record") {
            Some("Nothing links a payment to its row of TABLE")
        } else {
            None
        };
        if let Some((problem, records)) =
            problem.zip(history.tables.get(&PaymentOperationRowKind::Record))
        {
            let what = format!(
                "{}. A resume would finish the payment and leave that record open, so the client's retry could charge again",
                problem.replace("TABLE", &records.name)
            );
            let fix = format!(
                "{}: link them with `record` by a value that exists before the charge, such as the idempotency key; or let \
                 your application finish payments, with `step` or `command`",
                history.config_location_of_column_role("record")
            );
            history.broken_link.get_or_insert((what, fix));
        }
        if is_order_lost {
            history.makes_order_last = true;
            history.crash.order = KeptOrLostInCrash::Lost;
        }
        Ok(())
    }
}

/// Infers which data the payment service would lose in a crash. The charge's id is lost unless the service stores it
/// beforehand, as it does with a checkout session.
pub(super) fn infer_data_lost_in_crash(
    schema: &Schema,
    history: &PaymentHistorySample,
    unfinished: &[UnfinishedRowSample],
) -> CrashModel {
    let has_open_payments = unfinished
        .iter()
        .any(|one| one.part == PaymentOperationRowKind::Payment);
    let is_payment_first = (schema.meets_mapping_condition("payments.unfinished")
        && (has_open_payments || !history.are_payments_created_at_finish()))
        || !schema.meets_mapping_condition("idempotency_keys");
    let stores_id_first = |part: PaymentOperationRowKind| {
        let own = unfinished.iter().filter(|one| one.part == part);
        let columns = history
            .tables
            .get(&part)
            .into_iter()
            .flat_map(|table| &table.columns);
        let is_required = |column: &TableColumn| {
            column.role.as_deref() == Some("provider_ref") && !column.is_nullable
        };
        match own.clone().count() {
            0 => { columns }.any(is_required),
            all => own.filter(|one| one.has_charge).count() * 2 > all,
        }
    };
    let is_kept = |role: &str| {
        KeptOrLostInCrash::kept_if(
            is_payment_first || schema.meets_mapping_condition(&format!("idempotency_keys.{role}")),
        )
    };
    CrashModel {
        provider_id: KeptOrLostInCrash::kept_if(
            stores_id_first(PaymentOperationRowKind::Record)
                || (is_payment_first && stores_id_first(PaymentOperationRowKind::Payment)),
        ),
        payment_row: KeptOrLostInCrash::kept_if(is_payment_first),
        order: is_kept("order_id"),
        amount: is_kept("amount"),
        has_lease: schema.has_lease(),
    }
}

/// Whether there are open payments, and each has its record. They show what a crash leaves, which outweighs the finished
/// rows that were set back.
fn are_open_payments_linked(
    paid: &[&SampledPaymentOperation],
    unfinished: &[UnfinishedRowSample],
) -> bool {
    let oldest_record = paid
        .iter()
        .filter(|paid| paid.rows.contains_key(&PaymentOperationRowKind::Record))
        .map(|paid| paid.detail.record.created_at)
        .min();
    let mut has_linked_payment = false;
    for open in unfinished {
        if open.part != PaymentOperationRowKind::Payment {
            continue;
        }
        // Old records are usually purged, so an older payment without one shows nothing.
        let may_be_purged = oldest_record.is_some_and(|oldest| open.created_at < oldest);
        if !open.has_record && !may_be_purged {
            return false;
        }
        has_linked_payment |= open.has_record;
    }
    has_linked_payment
}
