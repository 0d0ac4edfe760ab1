//! Turns the unrecorded charges of loaded reports into findings, for the providers that have no adapter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::evidence::FirstRow;
use payments::ids::ProviderName;
use payments::links::{ChargeFieldLinks, ChargeLinkColumn};
use payments::time::{Instant, Seconds};
use reconcile::settlement::SettlementBreak;
use reconcile::{DatabaseRowMatches, ExportedCharge, ReconciliationFinding};
use tokio::sync::Mutex;

use crate::account::databases::match_in_batches;
use crate::service_store::ServiceStore;

/// The same breaks are judged again after this time, because the rows of their orders may have changed.
const JUDGEMENT_LIFE: Seconds = Seconds(60);

/// The numbers of the breaks that were last judged, and when that was.
#[derive(Debug, Default)]
pub(super) struct ExportedFindings(Mutex<Option<(Vec<i64>, Instant)>>);

impl ExportedFindings {
    /// If the rows cannot be read, the breaks stay plain breaks, which raise the alarm anyway.
    pub async fn add_to(
        &self,
        snapshot: &mut Snapshot,
        store: &Arc<ServiceStore>,
        adapters: &[ProviderName],
    ) {
        let reports = snapshot.reconciliation.value().into_iter();
        let breaks: Vec<&SettlementBreak> = (reports.flat_map(|reports| &reports.breaks))
            .filter(|open| !adapters.contains(&open.provider))
            .collect();
        let numbers: Vec<i64> = breaks.iter().map(|open| open.number).collect();
        let now = snapshot.db_now;
        let mut last = self.0.lock().await;
        let is_current = (last.as_ref())
            .is_some_and(|(judged, at)| *judged == numbers && now < JUDGEMENT_LIFE.after(*at));
        if !is_current {
            let findings = Box::pin(judge(store, &breaks, now)).await;
            store.keep_exported_findings(findings.into_iter().flatten().map(Into::into).collect());
            *last = Some((numbers, now));
        }
        snapshot.exported = store.exported_findings();
    }
}

async fn judge(
    store: &Arc<ServiceStore>,
    breaks: &[&SettlementBreak],
    now: Instant,
) -> Result<Vec<ReconciliationFinding>, StoreError> {
    let mut by_provider: BTreeMap<&ProviderName, Vec<ExportedCharge>> = BTreeMap::new();
    for open in breaks {
        if let Some(charge) = ExportedCharge::of_break(open) {
            by_provider.entry(&open.provider).or_default().push(charge);
        }
    }
    let mut findings = Vec::new();
    for (provider, mut charges) in by_provider {
        // A report's order column may hold the order's id or its number.
        let mut column = ChargeLinkColumn::Order;
        let mut rows = match_by(store, &charges, column).await?;
        if let Ok(by_number) = match_by(store, &charges, ChargeLinkColumn::OrderCode).await
            && count_matched(&by_number) > count_matched(&rows)
        {
            (column, rows) = (ChargeLinkColumn::OrderCode, by_number);
        }
        let recorded = store
            .exported_charges(ids_of_other_charges(&rows, &charges), provider)
            .await?;
        if !recorded.is_empty() {
            charges.extend(recorded.into_iter().map(ExportedCharge::from));
            rows = match_by(store, &charges, column).await?;
        }
        findings.extend(ExportedCharge::judge(&charges, provider, rows, now));
    }
    Ok(findings)
}

async fn match_by(
    store: &Arc<ServiceStore>,
    charges: &[ExportedCharge],
    column: ChargeLinkColumn,
) -> Result<DatabaseRowMatches, StoreError> {
    let mut links = ChargeFieldLinks::default();
    links.set(column, "order");
    let charges = charges
        .iter()
        .map(|exported| exported.charge.clone().into());
    let first_row = FirstRow::BeforeCharge;
    match_in_batches(Arc::clone(store), charges.collect(), links, first_row).await
}

fn count_matched(matches: &DatabaseRowMatches) -> usize {
    let charges: BTreeSet<usize> = matches.rows.iter().map(|row| row.charge).collect();
    charges.len()
}

/// Returns the ids that the rows of these charges' orders store, apart from those of the charges themselves.
fn ids_of_other_charges(matches: &DatabaseRowMatches, charges: &[ExportedCharge]) -> Vec<String> {
    let stored = (matches.rows.iter()).filter_map(|found| found.row.provider_ref.as_ref());
    let mut ids: BTreeSet<_> = stored.collect();
    for exported in charges {
        ids.remove(&exported.charge.provider_ref);
    }
    ids.into_iter().map(ToString::to_string).collect()
}
