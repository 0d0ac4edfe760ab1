//! Sends resumes in shared transactions, where each search for a charge reads a whole table.
//! `queries/install/together.sql` has the order of the locks.

use std::collections::BTreeMap;

use mapping::readiness::writes::table_uses;
use monitor::store_error::StoreError;
use serde_json::{Value, json};

use super::call::{
    BATCH_TIMEOUT_FACTOR, GuardedCallError, GuardedCallOutcome, GuardedCallResponse, send_one_call,
};
use crate::postgres::PgStore;
use crate::sql::reading::{ReadOnlyConnection, SqlParameter, StatementRequest, expect_single_row};

/// The most resumes of one transaction. Each takes four subtransactions, and PostgreSQL caches 64 for a session. Beyond
/// that, every other session has to look them up in `pg_subtrans`, which slows the live service down.
pub const MAX_SHARED_RESUMES: usize = 15;

const FURTHER_LOCKS_SQL: &str = include_str!("further_locks.sql");

const RESUME_FUNCTIONS: [&str; 4] = ["do_adopt", "do_fail", "do_reverse", "do_not_charged"];

/// A guarded function and its argument.
type Call = (String, Value);
type Answer = Result<GuardedCallResponse, GuardedCallError>;

pub(super) fn are_resumes(calls: &[Call]) -> bool {
    calls
        .iter()
        .all(|(function, _)| RESUME_FUNCTIONS.contains(&function.as_str()))
}

/// Returns one answer for each call. A call that its shared transaction has certainly not made is then sent alone.
pub(super) async fn resume_together(
    store: &PgStore,
    line: &mut ReadOnlyConnection,
    calls: Vec<Call>,
) -> Vec<Answer> {
    let mut answers = Vec::with_capacity(calls.len());
    let mut is_lost = false;
    for shared in calls.chunks(MAX_SHARED_RESUMES) {
        let mut made = BTreeMap::new();
        // A resume alone is always right, so that is also the way if the catalogue cannot be read.
        if !is_lost && matches!(may_take_further_locks(store).await, Ok(false)) {
            made = send_shared(store, line, shared).await;
        }
        for (position, call) in shared.iter().enumerate() {
            let answer = match made.remove(&position) {
                Some(answer) => answer,
                None if is_lost => Err(GuardedCallError::Nothing(
                    "The connection was lost before the change was sent.".to_owned(),
                )),
                None => send(store, line, call).await,
            };
            is_lost |= matches!(answer, Err(GuardedCallError::Lost(_)));
            answers.push(answer);
        }
    }
    answers
}

/// Whether a write may lock further rows, as a team's SQL or a trigger that lowers a stock does. A shared transaction would collect
/// those of many payments in an order that the service never uses, and so deadlock with its live payments.
///
/// The answer is not kept, because a migration can add a trigger at any time.
async fn may_take_further_locks(store: &PgStore) -> Result<bool, StoreError> {
    let bound = store.get_or_inspect_database().await?;
    if bound.schema.has_own_sql() {
        return Ok(true);
    }
    let statements = SqlParameter::json(&table_uses(&bound.schema));
    let request = StatementRequest::catalogue_query(FURTHER_LOCKS_SQL, &[statements]);
    let reading = store.fetch_alone(store.options.read_within, "looking for triggers", request);
    let (rows, _) = Box::pin(reading).await?;
    expect_single_row(rows)
}

/// Returns the answers of the calls that were made or may have been, by their position.
async fn send_shared(
    store: &PgStore,
    line: &mut ReadOnlyConnection,
    calls: &[Call],
) -> BTreeMap<usize, Answer> {
    let arguments: Vec<&Value> = calls.iter().map(|(_, arguments)| arguments).collect();
    let call = (
        "do_resume_together".to_owned(),
        json!({ "calls": arguments }),
    );
    let why = match send(store, line, &call).await {
        Ok(GuardedCallResponse {
            word: GuardedCallOutcome::Done,
            read_back,
            ..
        }) => match serde_json::from_value::<BTreeMap<usize, _>>(read_back.unwrap_or_default()) {
            Ok(made) => {
                return made
                    .into_iter()
                    .map(|(position, response)| (position, Ok(response)))
                    .collect();
            }
            Err(error) => format!("The database's response could not be read: {error}."),
        },
        Err(GuardedCallError::Lost(why)) => why,
        // All was undone. The cause may be a single payment, as with a constraint that is checked at the commit.
        Ok(_) | Err(GuardedCallError::Nothing(_) | GuardedCallError::Conflict(_)) => {
            return BTreeMap::new();
        }
    };
    (0..calls.len())
        .map(|position| (position, Err(GuardedCallError::Lost(why.clone()))))
        .collect()
}

/// Sends one call with time for a scan.
async fn send(
    store: &PgStore,
    line: &mut ReadOnlyConnection,
    (function, arguments): &Call,
) -> Answer {
    let time = store.options.act_within * BATCH_TIMEOUT_FACTOR;
    send_one_call(store, line, (function, arguments), time).await
}
