//! Reads what bears on a person's statement about a payment.

use serde_json::{Value, json};

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use guard::saved_plan::PlanId;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::evidence::{AppliedStatement, ObservedCharge, Statement};
use payments::ids::{Operator, ProviderName, ProviderRef, RecordId};
use payments::query::TimeWindow;
use payments::time::Instant;
use reconcile::settlement::{BreakKind, SettlementBreak};

/// The most open breaks that are searched for a charge without a row.
const MAX_BREAKS: usize = 20_000;

/// The most statements that are read at once. The oldest are left out.
const MAX_STATEMENTS: usize = 20_000;

struct StatementRow {
    id: RecordId,
    provider: Option<ProviderName>,
    at: Instant,
    operator: Operator,
    reason: String,
    charge: Option<ProviderRef>,
    period: Option<Value>,
    reports: Option<Value>,
}

rows! { StatementRow { id: "key", provider, at, operator, reason, charge, period, reports } }

impl StatementRow {
    /// A period that cannot be read counts as not covered.
    fn is_covered_by_report(&self) -> bool {
        let read = |value: &Value| serde_json::from_value::<TimeWindow>(value.clone()).ok();
        let Some(period) = self.period.as_ref().and_then(read) else {
            return false;
        };
        let reports = self.reports.iter().filter_map(Value::as_array).flatten();
        reports
            .filter_map(read)
            .any(|report| report.includes(period.from) && report.includes(period.to))
    }
}

impl From<StatementRow> for AppliedStatement {
    fn from(row: StatementRow) -> Self {
        let plan = PlanId::parse_from_reason(&row.reason);
        let reason = plan.map_or(&*row.reason, |plan| plan.strip_from_reason(&row.reason));
        let reason = reason.to_owned();
        Self {
            is_covered_by_report: row.is_covered_by_report(),
            id: row.id,
            provider: row.provider,
            statement: row.charge.map_or(Statement::NoCharge, Statement::Charge),
            at: row.at,
            by: row.operator,
            reason,
        }
    }
}

struct StatedChargeRow {
    provider: ProviderName,
    charge: Value,
}

rows! { StatedChargeRow { provider, charge } }

impl PgStore {
    /// Returns the charges that were read for statements since this time, and with which no payment was finished.
    pub async fn stated_charges(
        &self,
        since: Instant,
    ) -> Result<Vec<(ProviderName, ObservedCharge)>, StoreError> {
        let given = [SqlParameter::At(since), SqlParameter::int(MAX_STATEMENTS)];
        let query = self.run_interactive_query(NamedQuery::StatedCharges, &given);
        let rows: Vec<StatedChargeRow> = match query.await {
            // Without the schema, no lookup can have been stored.
            Err(StoreError::CannotAnswer { .. }) => return Ok(Vec::new()),
            read => read?.0,
        };
        if rows.len() >= MAX_STATEMENTS {
            let why = format!("more than {MAX_STATEMENTS} stated charges are not recorded");
            return Err(StoreError::CannotAnswer { why });
        }
        let parse = |row: StatedChargeRow| match serde_json::from_value(row.charge) {
            Ok(charge) => Ok((row.provider, charge)),
            Err(error) => Err(StoreError::CannotAnswer {
                why: format!("a stated charge cannot be read: {error}"),
            }),
        };
        rows.into_iter().map(parse).collect()
    }

    /// Returns the statements on which payments were finished, newest first.
    pub async fn applied_statements(&self) -> Result<Vec<AppliedStatement>, StoreError> {
        self.read_statements(&Value::Null).await
    }

    pub(crate) async fn statements_about(
        &self,
        operations: impl IntoIterator<Item = RecordId>,
    ) -> Result<Vec<AppliedStatement>, StoreError> {
        let named = |id: RecordId| json!({ "scope": id.scope, "key": id.key });
        let wanted: Value = operations.into_iter().map(named).collect();
        self.read_statements(&wanted).await
    }

    async fn read_statements(&self, wanted: &Value) -> Result<Vec<AppliedStatement>, StoreError> {
        let given = [
            SqlParameter::json(wanted),
            SqlParameter::int(MAX_STATEMENTS),
        ];
        match self
            .run_interactive_query::<StatementRow>(NamedQuery::Statements, &given)
            .await
        {
            // Without the schema, nothing can have been stated.
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            read => Ok(read?.0.into_iter().map(AppliedStatement::from).collect()),
        }
    }

    /// Returns the charges in the loaded settlement reports that no row records.
    pub async fn reported_charges_without_row(&self) -> Result<Vec<SettlementBreak>, StoreError> {
        let given = [SqlParameter::int(MAX_BREAKS)];
        let mut breaks: Vec<SettlementBreak> =
            match self.run_interactive_query(NamedQuery::Breaks, &given).await {
                // No report can have been loaded then.
                Err(StoreError::CannotAnswer { .. }) => return Ok(Vec::new()),
                read => read?.0,
            };
        if breaks.len() >= MAX_BREAKS {
            let why = format!("the loaded reports have more than {MAX_BREAKS} open breaks");
            return Err(StoreError::CannotAnswer { why });
        }
        breaks.retain(|found| found.kind == BreakKind::Orphan);
        Ok(breaks)
    }
}
