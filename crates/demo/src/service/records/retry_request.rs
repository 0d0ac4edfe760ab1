//! The recoverer's calls to the functions of schema `unstuck`.
//!
//! `docs/guides/recoverer.md` describes them for a team that writes its own recoverer.

use serde_json::Value;
use sqlx::Row;

use super::facts::read_record_detail;
use super::{LeasedIdempotencyRecord, RecordRepository, SqlResult};
use crate::service::columns::from_row;
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome};
use payments::ids::{EvidenceId, Operator, ProviderName, RecordId};
use payments::record::RecordDetail;
use payments::time::Instant;

/// An operator's request that the service retry a payment.
#[derive(Debug, Clone)]
pub(in crate::service) struct RetryRequest {
    /// The id of the request's row in `unstuck.decision`.
    pub(in crate::service) id: i64,
    scope: String,
    key: String,
    /// The attempt counter of the idempotency record when the retry was requested. Claiming the retry request
    /// increments it.
    pub(in crate::service) attempt: i64,
    pub(in crate::service) not_after: Instant,
    /// The worker that claimed the retry request, or `None` while it is unclaimed.
    pub(in crate::service) worker: Option<String>,
}

from_row!(RetryRequest {
    id,
    scope,
    key,
    attempt,
    not_after,
    worker
});

impl RetryRequest {
    pub(in crate::service) fn record(&self) -> RecordId {
        RecordId::new(&self.scope, &self.key)
    }
}

/// The result of claiming a retry request.
#[derive(Debug)]
pub(in crate::service) enum Take {
    /// The retry request was claimed. The value holds the idempotency record as it was before the claim, and the new
    /// lease.
    Taken(Box<(RecordDetail, LeasedIdempotencyRecord)>),
    /// Another worker has locked the idempotency record or the audit log, so the retry request keeps waiting.
    Later,
    /// The retry request can never be claimed. The value is the reason.
    Refused(String),
}

/// The outcome of a retry request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(in crate::service) enum Ending {
    /// The retry request ended with the idempotency record in the status `done`.
    Finished,
    /// The idempotency record is not completed, and this recovery worker takes no further action on it.
    Refused,
}

impl Ending {
    pub(in crate::service) fn as_str(self) -> &'static str {
        self.into()
    }
}

impl RecordRepository {
    /// Whether schema `unstuck` is installed and this database user may serve retry requests.
    pub(in crate::service) async fn may_serve(&self) -> SqlResult<bool> {
        sqlx::query_scalar(
            "SELECT coalesce((SELECT has_schema_privilege(n.oid, 'USAGE') AND has_function_privilege(p.oid, 'EXECUTE')
               FROM pg_namespace n JOIN pg_proc p ON p.pronamespace = n.oid
               WHERE n.nspname = 'unstuck' AND p.proname = 'recoverer_take'), false)",
        )
        .fetch_one(&self.pool)
        .await
    }

    /// Lists the unclaimed retry requests, oldest first.
    pub(in crate::service) async fn waiting(&self) -> SqlResult<Vec<RetryRequest>> {
        let waiting = "SELECT id, scope, key, attempt, NULL::text AS worker, not_after FROM unstuck.recoverer_waiting()";
        sqlx::query_as(waiting).fetch_all(&self.pool).await
    }

    /// Lists the retry requests that this login claimed but did not close, because the worker was
    /// killed or a response was lost.
    pub(in crate::service) async fn unfinished(&self) -> SqlResult<Vec<RetryRequest>> {
        let unfinished =
            "SELECT id, scope, key, attempt, worker, not_after FROM unstuck.recoverer_unfinished()";
        sqlx::query_as(unfinished).fetch_all(&self.pool).await
    }

    /// Returns the results of the provider lookups that a retry request is based on.
    pub(in crate::service) async fn looked_up(&self, id: i64) -> SqlResult<Vec<Evidence>> {
        let rows = sqlx::query(
            "SELECT id, operator, provider, started_at, outcome, definitive, observed FROM unstuck.recoverer_evidence($1)",
        );
        rows.bind(id)
            .fetch_all(&self.pool)
            .await?
            .iter()
            .map(look_up_result_from_row)
            .collect()
    }

    /// Claims a retry request and takes the lease of its attempt, in one transaction.
    pub(in crate::service) async fn claim_retry_request(
        &self,
        wanted: &RetryRequest,
    ) -> SqlResult<Take> {
        let mut tx = self.pool.begin().await?;
        let (outcome, why): (String, Option<String>) =
            sqlx::query_as("SELECT outcome, why FROM unstuck.recoverer_take($1, $2)")
                .bind(wanted.id)
                .bind(&self.who)
                .fetch_one(&mut *tx)
                .await?;
        if outcome != "taken" {
            tx.commit().await?;
            return Ok(if outcome == "conflict" {
                Take::Later
            } else {
                Take::Refused(why.unwrap_or_default())
            });
        }
        // The function has locked the record and its payments. Read them before taking the lease.
        let before = read_record_detail(&mut tx, &wanted.record()).await?;
        let held = match i32::try_from(wanted.attempt) {
            Ok(attempt) => {
                self.take_over_lease_in_tx(&mut tx, &wanted.scope, &wanted.key, attempt)
                    .await?
            }
            Err(_) => None,
        };
        let Some((before, mut held)) = before.zip(held) else {
            tx.rollback().await?;
            return Ok(Take::Later);
        };
        tx.commit().await?;
        held.not_after = Some(wanted.not_after);
        Ok(Take::Taken(Box::new((before, held))))
    }

    /// Closes a retry request. Returns `done`, `refused`, or `conflict` if the audit log is busy.
    pub(in crate::service) async fn close_retry_request(
        &self,
        ended: &RetryRequest,
        how: Ending,
        detail: &str,
    ) -> SqlResult<String> {
        sqlx::query_scalar("SELECT outcome FROM unstuck.recoverer_close($1, $2, $3, $4)")
            .bind(ended.id)
            .bind(ended.worker.as_ref().unwrap_or(&self.who))
            .bind(how.as_str())
            .bind(detail)
            .fetch_one(&self.pool)
            .await
    }
}

fn look_up_result_from_row(row: &sqlx::postgres::PgRow) -> SqlResult<Evidence> {
    let outcome: String = row.try_get("outcome")?;
    let definitive: bool = row.try_get("definitive")?;
    let observed: Value = row.try_get("observed")?;
    let why = String::new();
    let outcome = match outcome.as_str() {
        // Evidence that cannot be parsed proves neither a charge nor its absence.
        "found" => serde_json::from_value(observed).map_or_else(
            |error| LookupOutcome::Unreachable {
                why: error.to_string(),
                retry_after_s: None,
            },
            |observed| LookupOutcome::Found {
                observed,
                unanswered: None,
                others: AbsenceCertainty::Consistent,
            },
        ),
        "not_found" if definitive => LookupOutcome::NotFound {
            absence: AbsenceCertainty::Consistent,
            why,
        },
        "not_found" => LookupOutcome::NotFound {
            absence: AbsenceCertainty::MayHaveMissed,
            why,
        },
        _ => LookupOutcome::Unreachable {
            why,
            retry_after_s: None,
        },
    };
    Ok(Evidence {
        id: Some(EvidenceId(row.try_get("id")?)),
        operator: Operator::new(row.try_get::<String, _>("operator")?),
        provider: ProviderName::new(row.try_get::<String, _>("provider")?),
        started_at: row.try_get("started_at")?,
        outcome,
        steps: Vec::new(),
        disputed: None,
    })
}
