//! `unstuck list stuck` in a terminal, which has the rows of the console's Stuck tab.

use super::{fail_if_truncated, read_rows, text_or_dash};
use crate::cli::findings;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use config::settings::Settings;
use document::Document;
use monitor::incident::{FindingsByPurchase, NextSteps as _};
use payments::answer::DatabaseQueryOutcome;
use payments::next_step::NextStep;
use payments::time;
use pgconnect::EnvVarReader;

const HEADS: [&str; 6] = ["SCOPE", "KEY", "AGE", "AMOUNT", "STATE", "NEXT"];

pub(super) async fn print(
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    out.show_activity("Comparing the provider's charges with your payments");
    let (store, snapshot) = Box::pin(findings::compare(settings, variable)).await?;
    let backlog = store.read_backlog().await;
    let backlog = backlog.map_err(Failure::for_undetermined_result)?;
    // Without idempotency records, the tab has the open payments that are late and may have taken money.
    let has_records = !matches!(backlog.stuck, DatabaseQueryOutcome::Off { .. });
    let list = match if has_records {
        &backlog.stuck
    } else {
        &backlog.unknown
    } {
        DatabaseQueryOutcome::Known { value, .. } => value,
        DatabaseQueryOutcome::NotKnown { why } | DatabaseQueryOutcome::Off { why } => {
            return Err(Failure::for_undetermined_result(why));
        }
    };
    let rows = read_rows(&store, settings, &backlog, list).await?;
    let findings = FindingsByPurchase::open_in(&snapshot);
    let mut heads = HEADS.to_vec();
    if !has_records {
        heads.splice(..2, ["ORDER"]);
    }
    let mut table = vec![heads.iter().map(|head| (*head).to_owned()).collect()];
    for row in &rows {
        let record = row.record;
        let found = findings.newest_lookup(record);
        // A stored lookup or decision knows more than a finding does.
        let next = match &found {
            Some(found) if row.next == NextStep::LookUp => found.next,
            Some(_) | None => row.next,
        };
        let id = record.id.abridged();
        let mut cells = vec![id.scope.to_string(), id.key.to_string()];
        if !has_records {
            let order = row.order_code.as_ref().or(record.order.as_ref());
            cells = vec![order.map_or_else(|| record.id.to_string(), ToString::to_string)];
        }
        cells.extend([
            time::format_duration(time::age(record.created_at, backlog.at)),
            text_or_dash(record.money.as_ref()),
            (found.map_or("no finding", |found| found.state.label())).to_owned(),
            row.open_decision.unwrap_or(next.label()).to_owned(),
        ]);
        table.push(cells);
    }
    super::add_error_column(&mut heads, &mut table, &rows);
    let mut page = Document::default();
    if !rows.is_empty() {
        page.add_table(&heads, table);
    }
    // The count comes last, so that it stays on the screen below a long list.
    let noun = if has_records { "record" } else { "payment" };
    let plural = if rows.len() == 1 { "" } else { "s" };
    let at = time::format_time_of_day(backlog.at);
    page.add_paragraph(format!("{} {noun}{plural} stuck at {at}.", rows.len()));
    out.print(&page);
    fail_if_truncated(list)?;
    let visible = store.ensure_all_rows_visible().await;
    visible.map_err(Failure::for_undetermined_result)?;
    Ok(ExitCode::Ok)
}
