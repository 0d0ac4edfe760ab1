//! Sends resumes in shared transactions, where each search for a charge reads a whole table.
//! `queries/install/together.sql` has the order of the locks.

use std::collections::BTreeMap;

use pgconnect::DatabaseSession;
use serde_json::{Value, json};

use super::call::{GuardedCallError, GuardedCallOutcome, GuardedCallResponse, send_call_batch};
use crate::postgres::PgStore;

/// The most resumes of one transaction, which holds the rows of all until it ends.
pub const MAX_SHARED_RESUMES: usize = 25;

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
    line: &mut DatabaseSession,
    calls: Vec<Call>,
) -> Vec<Answer> {
    let mut answers = Vec::with_capacity(calls.len());
    let mut is_lost = false;
    for shared in calls.chunks(MAX_SHARED_RESUMES) {
        let mut made = BTreeMap::new();
        if !is_lost {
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

/// Returns the answers of the calls that were made or may have been, by their position.
async fn send_shared(
    store: &PgStore,
    line: &mut DatabaseSession,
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

/// Sends one call as a batch, which has time for a scan and ends when the client is gone.
async fn send(store: &PgStore, line: &mut DatabaseSession, call: &Call) -> Answer {
    let mut answers = send_call_batch(store, line, std::slice::from_ref(call)).await;
    answers.pop().unwrap_or_else(|| {
        Err(GuardedCallError::Lost(
            "The database sent no response.".to_owned(),
        ))
    })
}
