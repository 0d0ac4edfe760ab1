//! Maps the payment lock of an order as its idempotency record, in a service that keeps no other records.
//!
//! A lock that is never released blocks the order's payment, and no payment row shows it.

use mapping::ColumnRoleSource;

use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::names::lexicon::WordMeaning;
use crate::infer::names::means_any;
use crate::infer::orders::DiscoveredOrderTable;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::CatalogueColumn;

/// `orders` is the mapping of the order's table, which says when an order is paid.
pub(super) fn map_as_records(
    order: &DiscoveredOrderTable,
    orders: &ProposedTableMapping,
) -> Option<ProposedTableMapping> {
    order.hop.as_ref()?;
    let mut columns = order.table.columns.iter();
    let lock = columns.find(|column| is_payment_lock(column))?;
    let paid = orders.sql_condition_for_states(&order.table, &["paid"])?;
    let id = &orders.field_mapping_for_role("id")?.source;
    let column = |column: &CatalogueColumn| ColumnRoleSource::One(column.name.clone());
    let is_held = format!("{} IS NOT NULL", lock.written);
    let is_unpaid = format!("({paid}) IS NOT TRUE");

    let mut records = ProposedTableMapping::new(&order.table, Guess);
    records.set_field_mapping("only", ColumnRoleSource::Where(is_held), Proven);
    records.set_field_mapping("key", id.clone(), Proven);
    records.set_field_mapping("order_id", id.clone(), Proven);
    records.set_field_mapping("in_progress", ColumnRoleSource::Where(is_unpaid), Proven);
    records.set_field_mapping("done", ColumnRoleSource::Where(paid), Proven);
    records.set_field_mapping("locked_at", column(lock), Proven);
    records.set_field_mapping("created_at", column(lock), Proven);
    Some(records)
}

/// Other locks, such as that of an invoice against changes, are held for good.
fn is_payment_lock(column: &CatalogueColumn) -> bool {
    let means = |meaning| means_any(&column.name, &[meaning]);
    column.is_time()
        && means(WordMeaning::Payment)
        && means(WordMeaning::Lock)
        && !means(WordMeaning::Until)
}
