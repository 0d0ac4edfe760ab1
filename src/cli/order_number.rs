//! Finds the payment that an order number stands for, in `show` and `resume`.

use super::out::Failure;
use engine::service_store::ServiceStore;
use payments::command_line::CommandLine;
use payments::ids::RecordId;
use payments::record::RecordStatus;
use triage::search_term::SearchTerm;

/// What to do if an order has several payments, and not exactly one of them is open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfSeveral {
    /// Any of them leads to the page of the same purchase.
    ShowNewest,
    Refuse,
}

/// Returns the order's only payment or its only open one. The number must be the order's own, and a row id never counts.
pub async fn find_payment(
    store: &ServiceStore,
    number: &str,
    several: IfSeveral,
) -> Result<Option<RecordId>, Failure> {
    let mut found = store
        .search_payments(&SearchTerm::Id(number.to_owned()))
        .await?;
    found.retain(|row| row.is_found_by_order_number(number));
    found.sort_by_key(|row| std::cmp::Reverse(row.at));
    let Some(newest) = found.first() else {
        store
            .ensure_all_rows_visible()
            .await
            .map_err(Failure::for_undetermined_result)?;
        return Ok(None);
    };
    let mut ids: Vec<RecordId> = found.iter().map(|row| row.id.clone()).collect();
    ids.sort();
    ids.dedup();
    // Two tenants may use the same number.
    if found
        .iter()
        .all(|row| row.order == newest.order && row.id.scope == newest.id.scope)
    {
        let records = store
            .load_records_with_history(&ids)
            .await?
            .into_iter()
            .flatten();
        let open: Vec<_> = records
            .filter(|read| read.detail.record.status != RecordStatus::Done)
            .collect();
        if let [only] = open.as_slice() {
            return Ok(Some(only.detail.record.id.clone()));
        }
        if ids.len() == 1 || several == IfSeveral::ShowNewest {
            return Ok(Some(newest.id.clone()));
        }
    }
    let names: Vec<String> = ids
        .iter()
        .map(|id| format!("{} {}", id.scope, id.key))
        .collect();
    Err(Failure::problem_or_refusal(format!(
        "Order {number} has several payments. Name one of them in its place: {}",
        names.join(", ")
    )))
}

pub fn not_found(number: &str) -> Failure {
    Failure::problem_or_refusal(format!(
        "No payment has the order number {number}. To search for other ids and spellings, run {}",
        CommandLine::triage(number)
    ))
}
