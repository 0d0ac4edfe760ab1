//! Finds the sessions that block the mapped tables, or hold the rows of unresolved payments.

use serde_json::{Value, json};

use crate::connect::QueryTransaction;
use crate::sql::reading::{
    BLOCKING_SESSIONS_SQL, SqlParameter, StatementRequest, TransactionAfterPrefetch,
};
use mapping::named_query::NamedQuery;
use monitor::locks::Locks;
use payments::record::Record;

/// The most records of each list whose rows are looked at.
pub(super) const MAX_RECORDS: usize = 200;

/// A lock only explains an alarm, so a query that fails finds none.
pub(super) async fn read_locks(asking: &mut QueryTransaction<'_>, records: &[&Record]) -> Locks {
    let tables = [
        SqlParameter::Text(String::new()),
        SqlParameter::Texts(asking.bound.profile.tables.clone()),
    ];
    let of_tables = StatementRequest::catalogue_query(BLOCKING_SESSIONS_SQL, &tables);
    let operations: Value = records.iter().copied().map(operation_json).collect();
    let given = [SqlParameter::json(&operations)];
    let mut requests = vec![of_tables.clone()];
    requests.extend(
        asking
            .bound
            .named_query_request(NamedQuery::RowLocks, &given),
    );
    asking
        .prefetch(requests, TransactionAfterPrefetch::Continue)
        .await;
    Locks {
        table: asking
            .reading
            .fetch(&of_tables)
            .await
            .unwrap_or_default()
            .pop(),
        rows: asking
            .run_query(NamedQuery::RowLocks, &given)
            .await
            .unwrap_or_default(),
    }
}

fn operation_json(record: &Record) -> Value {
    json!({
        "scope": record.id.scope,
        "key": record.id.key,
        "payment_id": record.payment,
        "order_id": record.order,
    })
}
