//! Imports the provider's settlement reports and records how they compare with the payments. It
//! corrects nothing.

use std::time::Duration;

use futures_util::FutureExt;
use serde::Deserialize;
use serde_json::Value;

use super::{JobDefinition, JobRunSummary};
use crate::LabError;
use crate::service::flow::PaymentFlow;
use crate::service::options::DEMO_PROVIDER_NAME;

pub(super) const JOB: JobDefinition = JobDefinition {
    name: "reconcile",
    every: Duration::from_secs(5),
    pass: |flow| import_settlement_reports(flow).boxed(),
};

/// The timeout for fetching the provider's settlement reports.
const SETTLEMENT_FETCH_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Deserialize)]
struct SettlementReportList {
    data: Vec<FetchedSettlementReport>,
}

#[derive(Debug, Deserialize)]
struct FetchedSettlementReport {
    id: String,
    lines: Vec<Value>,
}

/// The query for the name of the settlement report that was imported last.
const LAST_IMPORTED_REPORT_SQL: &str =
    "SELECT report FROM settlement_lines WHERE provider = $1 ORDER BY id DESC LIMIT 1";

/// The SQL that stores a settlement report and compares it with the payments, atomically. A charge whose payment is not
/// final yet does not count as a discrepancy.
const IMPORT_REPORT_SQL: &str = "
    WITH line AS (
      SELECT * FROM jsonb_to_recordset($3) AS l(type text, charge text, reference text, amount bigint, currency text, at bigint)
    ), kept AS (
      INSERT INTO settlement_lines (provider, report, provider_ref, type, amount, currency, at, imported_at)
      SELECT $1, $2, charge, type, amount, currency, to_timestamp(at), clock_timestamp() FROM line
    ), judged AS (
      SELECT CASE
          WHEN p.id IS NULL THEN 'orphan'
          WHEN p.provider_ref <> l.charge THEN 'duplicate'
          WHEN p.status = 'failed' OR (p.status = 'succeeded' AND (p.amount, p.currency) <> (l.amount, l.currency)) THEN 'amount'
        END AS class
      FROM line l LEFT JOIN payments p ON p.id = l.reference WHERE l.type = 'charge'
    ), counted AS (
      SELECT count(*) || ' ' || class AS said FROM judged WHERE class IS NOT NULL GROUP BY class
    )
    INSERT INTO service_events (at, kind, what, who)
    SELECT clock_timestamp(), 'sweeper', 'settlement: ' || coalesce(string_agg(said, ', ' ORDER BY said), 'all accounted for'), $4 FROM counted";

async fn import_settlement_reports(flow: &PaymentFlow) -> Result<JobRunSummary, LabError> {
    let (records, gateway) = (&flow.records, &flow.gateway);
    let last: Option<String> = sqlx::query_scalar(LAST_IMPORTED_REPORT_SQL)
        .bind(DEMO_PROVIDER_NAME)
        .fetch_optional(&records.pool)
        .await?;
    let after = last.map(|report| ("after", report));
    let asked = gateway
        .client
        .get(format!("{}/v1/settlements", gateway.base))
        .query(after.as_slice());
    let SettlementReportList { data } = asked
        .timeout(SETTLEMENT_FETCH_TIMEOUT)
        .send()
        .await?
        .error_for_status()?
        .json()
        .await?;
    let mut report = JobRunSummary::default();
    for FetchedSettlementReport { id, lines } in data {
        report.seen += lines.len();
        let import = sqlx::query(IMPORT_REPORT_SQL)
            .bind(DEMO_PROVIDER_NAME)
            .bind(id)
            .bind(Value::from(lines))
            .bind(&records.who);
        import.execute(&records.pool).await?;
    }
    Ok(report)
}
