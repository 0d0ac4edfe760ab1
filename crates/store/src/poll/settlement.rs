//! Reads the loaded settlement reports and their open breaks.

use std::time::Duration;

use monitor::store_error::StoreError;
use payments::settlement::{Break, Reconciliation};
use tokio::time::Instant;

use super::lists::{SHARE_OF_POLL, grown};
use crate::clock;
use crate::connect::Asking;
use crate::options::StoreOptions;
use crate::reading::Given;
use mapping::named_query::NamedQuery;

/// A list of more than one page is reused for this long, unless its first page or a report changes.
const CACHE_LIFETIME: Duration = Duration::from_mins(1);

/// A result with more than one page of breaks.
pub(super) struct CachedBreaks {
    value: Reconciliation,
    read_at: Instant,
}

/// Reads the reports and the first page of breaks. If that page is full, it then reads as many
/// breaks as the database can deliver within a part of the poll's time.
pub(super) async fn read(
    asking: &mut Asking<'_>,
    options: &StoreOptions,
    last: &mut Option<CachedBreaks>,
) -> Result<Reconciliation, StoreError> {
    let recent = last
        .take()
        .filter(|last| clock() < last.read_at + CACHE_LIFETIME);
    let page = [Given::Int(options.page)];
    let reports = asking.ask(NamedQuery::Reports, &page).await?;
    if reports.is_empty() {
        return Ok(Reconciliation::default());
    }
    let before = asking.reading.spent;
    let breaks = asking.ask(NamedQuery::Breaks, &page).await?;
    let took = asking.reading.spent.saturating_sub(before);
    let mut value = Reconciliation {
        is_truncated: reaches(&breaks, options.page),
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
    let allowed = options.poll_within / SHARE_OF_POLL;
    let limit = grown(options.page, took, allowed).min(options.longest_page);
    // If the longer read fails, the first page is still a true lower bound.
    if limit > options.page
        && let Ok(breaks) = asking.ask(NamedQuery::Breaks, &[Given::Int(limit)]).await
    {
        value.is_truncated = reaches(&breaks, limit);
        value.breaks = breaks;
    }
    let read_at = clock();
    Ok(last.insert(CachedBreaks { value, read_at }).value.clone())
}

fn reaches(breaks: &[Break], limit: i64) -> bool {
    usize::try_from(limit).is_ok_and(|limit| breaks.len() >= limit)
}
