//! Reads the loaded settlement reports and their open breaks.

use std::time::Duration;

use monitor::store_error::StoreError;
use reconcile::settlement::{Reconciliation, SettlementBreak};
use tokio::time::Instant;

use super::lists::{POLL_TO_LIST_TIMEOUT_RATIO, scaled_page_size};
use crate::connect::QueryTransaction;
use crate::monotonic_now;
use crate::options::StoreOptions;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;

/// A list of settlement discrepancies that is longer than one page is reused for this long, unless its first page or a
/// report changes.
const SETTLEMENT_BREAK_CACHE_TTL: Duration = Duration::from_mins(1);

/// A cached reconciliation result with more than one page of settlement discrepancies (breaks).
pub(super) struct CachedSettlementBreaks {
    value: Reconciliation,
    read_at: Instant,
}

/// Reads the settlement reports and the first page of their discrepancies (breaks). If that page is full, it then reads
/// as many breaks as the database can deliver within a part of the poll's time.
pub(super) async fn read_settlement_reconciliation(
    asking: &mut QueryTransaction<'_>,
    options: &StoreOptions,
    last: &mut Option<CachedSettlementBreaks>,
) -> Result<Reconciliation, StoreError> {
    let recent = last
        .take()
        .filter(|last| monotonic_now() < last.read_at + SETTLEMENT_BREAK_CACHE_TTL);
    let page = [SqlParameter::Int(options.page)];
    let reports = asking.run_query(NamedQuery::Reports, &page).await?;
    if reports.is_empty() {
        return Ok(Reconciliation::default());
    }
    let before = asking.reading.spent;
    let breaks = asking.run_query(NamedQuery::Breaks, &page).await?;
    let took = asking.reading.spent.saturating_sub(before);
    let mut value = Reconciliation {
        is_truncated: reaches_row_limit(&breaks, options.page),
        reports,
        breaks,
    };
    if !value.is_truncated {
        return Ok(value);
    }
    if let Some(recent) = recent
        && recent.value.reports == value.reports
        && recent.value.breaks.starts_with(&value.breaks)
    {
        return Ok(last.insert(recent).value.clone());
    }
    let allowed = options.poll_within / POLL_TO_LIST_TIMEOUT_RATIO;
    let limit = scaled_page_size(options.page, took, allowed).min(options.longest_page);
    // If the longer read fails, the first page is still a true lower bound.
    if limit > options.page
        && let Ok(breaks) = asking
            .run_query(NamedQuery::Breaks, &[SqlParameter::Int(limit)])
            .await
    {
        value.is_truncated = reaches_row_limit(&breaks, limit);
        value.breaks = breaks;
    }
    let read_at = monotonic_now();
    Ok(last
        .insert(CachedSettlementBreaks { value, read_at })
        .value
        .clone())
}

fn reaches_row_limit(breaks: &[SettlementBreak], limit: i64) -> bool {
    usize::try_from(limit).is_ok_and(|limit| breaks.len() >= limit)
}
