//! Reads the pool of charges that no row records, and the statements on which payments were finished.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use guard::saved_plan::PlanId;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::calibration::probe::PaidPaymentSample;
use payments::evidence::{AppliedStatement, ObservedCharge, Statement};
use payments::ids::{Operator, PaymentId, ProviderName, ProviderRef, RecordId};
use payments::money::Money;
use payments::query::TimeWindow;
use payments::time::{self, Instant, Seconds};

/// With more charges than this in the pool, no statement is judged.
const MAX_POOL_CHARGES: usize = 20_000;

/// The number of paid rows that show the shop's usual delay.
const DELAY_SAMPLE: usize = 50;

/// A paid row that changed later than this was changed for another reason, such as its delivery.
const MAX_USUAL_DELAY: Seconds = Seconds(900);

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
    payment: Option<PaymentId>,
    money: Option<Money>,
    late_until: Option<Instant>,
    has_checkout: bool,
    denied_charge: Option<ProviderRef>,
}

rows! {
    StatementRow {
        id: "key", provider, at, operator, reason, charge, period, reports, payment: "payment_id", money: "amount",
        late_until, has_checkout, denied_charge
    }
}

fn read_period(value: &Value) -> Option<TimeWindow> {
    TimeWindow::deserialize(value).ok()
}

impl StatementRow {
    /// A period that cannot be read counts as not covered.
    fn is_covered_by_report(&self) -> bool {
        let Some(period) = self.period.as_ref().and_then(read_period) else {
            return false;
        };
        let reports = self.reports.iter().filter_map(Value::as_array).flatten();
        reports
            .filter_map(read_period)
            .any(|report| report.includes(period.from) && report.includes(period.to))
    }
}

impl From<StatementRow> for AppliedStatement {
    fn from(row: StatementRow) -> Self {
        let plan = PlanId::parse_from_reason(&row.reason);
        let reason = plan.map_or(&*row.reason, |plan| plan.strip_from_reason(&row.reason));
        let reason = reason.to_owned();
        let period = row.period.as_ref().and_then(read_period);
        Self {
            is_covered_by_report: row.is_covered_by_report(),
            watched: period.map(|period| TimeWindow {
                from: period.from,
                to: row.late_until.unwrap_or(period.to),
            }),
            has_checkout: row.has_checkout,
            denied_charge: row.denied_charge,
            payment: row.payment,
            money: row.money,
            id: row.id,
            provider: row.provider,
            statement: row.charge.map_or(Statement::NoCharge, Statement::Charge),
            at: row.at,
            by: row.operator,
            reason,
        }
    }
}

/// The result of `get_pool`.
#[derive(Debug, Default, Deserialize)]
pub struct StoredPool {
    /// The charges that were read for statements come before those of reports.
    pub charges: Vec<StoredPoolCharge>,
    pub recorded: BTreeMap<ProviderRef, RecordId>,
}

#[derive(Debug, Deserialize)]
pub struct StoredPoolCharge {
    pub provider: ProviderName,
    pub charge: ObservedCharge,
    pub is_reported: bool,
    pub requested_for: Vec<RecordId>,
}

struct PoolRow {
    pool: Value,
}

rows! { PoolRow { pool } }

impl PgStore {
    /// Reads the charges that may belong to payments which began at this time or later.
    pub async fn read_pool(&self, since: Instant) -> Result<StoredPool, StoreError> {
        let given = [SqlParameter::At(since), SqlParameter::int(MAX_POOL_CHARGES)];
        let query = self.run_interactive_query::<PoolRow>(NamedQuery::Pool, &given);
        let row = match query.await {
            // Without the schema nothing is stored, and no statement can be written.
            Err(StoreError::CannotAnswer { .. }) => return Ok(StoredPool::default()),
            read => read?.0.pop(),
        };
        let pool = StoredPool::deserialize(row.map_or_default(|row| row.pool));
        let why = match pool {
            Ok(pool) if pool.charges.len() < MAX_POOL_CHARGES => return Ok(pool),
            Ok(_) => format!("more than {MAX_POOL_CHARGES} charges are recorded by no row"),
            Err(error) => format!("a charge that no row records cannot be read: {error}"),
        };
        Err(StoreError::CannotAnswer { why })
    }

    /// Returns the time within which nine of ten paid rows of at least this age were finished.
    pub async fn usual_delay(
        &self,
        provider: Option<&ProviderName>,
        least_age: Seconds,
    ) -> Result<Seconds, StoreError> {
        let given = [
            SqlParameter::Text(provider.map_or_default(ToString::to_string)),
            SqlParameter::int(DELAY_SAMPLE),
            SqlParameter::int(least_age.0),
        ];
        let query = self.run_interactive_query::<PaidPaymentSample>(NamedQuery::Paid, &given);
        let rows = match query.await {
            Err(StoreError::CannotAnswer { .. }) => Vec::new(),
            read => read?.0,
        };
        let delays = rows
            .iter()
            .map(|row| time::age(row.created_at, row.changed_at));
        let mut delays: Vec<Seconds> = delays.filter(|delay| *delay <= MAX_USUAL_DELAY).collect();
        delays.sort();
        let usual = delays.get(delays.len() * 9 / 10);
        Ok(usual.copied().unwrap_or_default())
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
}
