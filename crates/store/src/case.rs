//! Loads a support case: everything that the database and the stored evidence hold about one order.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::connect::Asking;
use super::known::Known;
use super::poll::data_warning;
use super::postgres::PgStore;
use super::reading::{Ahead, Given, Reading, Then};
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::{ProviderName, RecordId};
use payments::query::Query;
use payments::time::Instant;
use triage::case::{Case, NearbyOrder};
use triage::verdict::report_evidence;

/// How many rows of one source are read. What has more is said to be cut.
pub const MOST_CASE_ROWS: i64 = 500;

/// How many keys' evidence is read: an order with more has other troubles, and is said to be cut.
const KEYS: usize = 25;

/// How many look-ups of one key are read.
const EVIDENCE: i64 = 20;

impl PgStore {
    /// Returns the support case of a record: what the database and the stored evidence hold about
    /// its order. Returns `None` if there is nothing.
    pub async fn case(&self, id: &RecordId) -> Result<Option<Box<Case>>, StoreError> {
        let bound = self.bound().await?;
        let work = async |reading: &mut Reading| {
            let asking = &mut Asking {
                bound: &bound,
                reading,
            };
            let mut case = read(asking, id, &self.known_of(id)).await?;
            let warnings = data_warning::about_rows(&self.shared_state, asking).await;
            case.cut.extend(
                warnings
                    .iter()
                    .map(|what| what.trim_end_matches('.').to_owned()),
            );
            Ok(case)
        };
        let rows = bound.request(
            NamedQuery::Case,
            &self.known_of(id).operation(id, MOST_CASE_ROWS),
        );
        let ahead = Ahead::new(
            rows.into_iter().chain([data_warning::request(&bound)]),
            Then::Continue,
        );
        let mut case = self
            .read_interactive_with(self.options.read_within, "reading the case", ahead, work)
            .await?;
        // What the service really does goes before what it promises.
        case.retention_s = case.retention_s.or(self.options.policy.rules.retention_s);
        let known = case.payments.as_ref().is_some_and(|rows| !rows.is_empty())
            || case.records.as_ref().is_some_and(|rows| !rows.is_empty())
            || case.requests.as_ref().is_some_and(|rows| !rows.is_empty())
            // A charge that only a report shows.
            || case.settlements.as_ref().is_some_and(|rows| !rows.is_empty());
        Ok(known.then(|| Box::new(case)))
    }

    /// Returns the statuses of recent orders that follow payment and that the mapping does not list as paid.
    pub async fn later_order_statuses(&self) -> Result<Vec<String>, StoreError> {
        Ok(self.ask(NamedQuery::LaterStatuses, &[]).await?.0)
    }

    /// Fails when the rows that are read now may not be all: on a standby that is behind, under row security.
    pub async fn sees_all_rows(&self) -> Result<(), StoreError> {
        let bound = self.bound().await?;
        let work = async |reading: &mut Reading| {
            Ok(data_warning::about_rows(
                &self.shared_state,
                &mut Asking {
                    bound: &bound,
                    reading,
                },
            )
            .await)
        };
        let ahead = Ahead::new([data_warning::request(&bound)], Then::Commit);
        let warnings = self
            .read_interactive_with(self.options.read_within, "checking the server", ahead, work)
            .await?;
        if warnings.is_empty() {
            Ok(())
        } else {
            Err(StoreError::CannotAnswer {
                why: warnings.join(" "),
            })
        }
    }

    /// Returns what loaded settlement reports say about a payment whose provider cannot be asked. `None`: nothing that
    /// may be concluded from.
    pub async fn look_up_in_reports(
        &self,
        query: &Query,
        provider: &ProviderName,
    ) -> Result<Option<Evidence>, StoreError> {
        let Some(case) = self.case(&query.id).await? else {
            return Ok(None);
        };
        let evidence = |now| report_evidence(&case, query, provider, self.options.policy.mode, now);
        Ok(case.now.and_then(evidence))
    }
}

async fn read(asking: &mut Asking<'_>, id: &RecordId, known: &Known) -> Result<Case, StoreError> {
    let mut case = sorted(
        asking
            .ask(NamedQuery::Case, &known.operation(id, MOST_CASE_ROWS))
            .await?,
    );
    (case.now, case.order_paid) = (
        Some(asking.reading.now),
        Some(asking.bound.profile.order_paid),
    );
    let keys: Vec<RecordId> = case
        .keys()
        .into_iter()
        .filter(|key| key.scope == id.scope)
        .collect();
    case.not_asked.clone_from(&keys);
    if keys.len() > KEYS {
        case.cut.push(format!(
            "evidence was read for only {} of {} idempotency keys",
            KEYS,
            keys.len()
        ));
    }
    let bound = asking.bound;
    let stored = |key| bound.request(NamedQuery::Evidence, &Given::record(key, EVIDENCE));
    let requests: Vec<_> = keys.iter().take(KEYS).filter_map(stored).collect();
    asking.prefetch(requests, Then::Commit).await;
    for key in keys.iter().take(KEYS) {
        // Without schema `unstuck` nobody stored any: the provider was not asked.
        let evidence: Vec<Evidence> = asking
            .any(NamedQuery::Evidence, &Given::record(key, EVIDENCE))
            .await?;
        for one in evidence.iter().rev() {
            case.add_look_up(key, one);
        }
    }
    Ok(case)
}

/// A row of a source; without one, that the source is there.
type SourceRow = (String, Option<Value>);

fn sorted(rows: Vec<SourceRow>) -> Case {
    let mut sources: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for (source, data) in rows {
        let all = sources.entry(source).or_default();
        all.extend(data);
    }
    let mut case = Case::default();
    let mut cut = Vec::new();
    let mut take = |source: &str| sources.remove(source).map(|rows| (source.to_owned(), rows));
    case.requests = whole(take("request"), &mut cut);
    case.records = whole(take("record"), &mut cut);
    case.payments = whole(take("payment"), &mut cut);
    case.transitions = whole(take("transition"), &mut cut);
    case.webhooks = whole(take("webhook"), &mut cut);
    case.settlements = whole(take("settlement"), &mut cut);
    let nearby = whole(take("nearby"), &mut cut).unwrap_or_default();
    let not_judged = |payment| NearbyOrder {
        payment,
        ..NearbyOrder::default()
    };
    case.nearby = nearby.into_iter().map(not_judged).collect();
    case.cut = cut;
    let kept = sources.remove("retention").unwrap_or_default();
    case.retention_s = kept
        .first()
        .and_then(|row| row.get("s"))
        .and_then(Value::as_u64);
    case
}

/// The rows of one source. One that cannot be read is not left out in silence.
fn whole<T: DeserializeOwned>(
    source: Option<(String, Vec<Value>)>,
    cut: &mut Vec<String>,
) -> Option<Vec<T>> {
    let (source, rows) = source?;
    if rows.len() >= usize::try_from(MOST_CASE_ROWS).unwrap_or(usize::MAX) {
        cut.push(format!(
            "only the latest {MOST_CASE_ROWS} rows of {source} were read"
        ));
    }
    let mut read = Vec::with_capacity(rows.len());
    for mut row in rows {
        forget_impossible_times(&mut row);
        match serde_json::from_value(row) {
            Ok(row) => read.push(row),
            Err(why) => cut.push(format!("a row of {source} cannot be read: {why}")),
        }
    }
    Some(read)
}

/// A database knows times that no calendar does, such as infinity: then the time is not known.
fn forget_impossible_times(row: &mut Value) {
    let Some(fields) = row.as_object_mut() else {
        return;
    };
    for name in [
        "at",
        "created_at",
        "updated_at",
        "locked_until",
        "applied_at",
    ] {
        let Some(value) = fields.get_mut(name) else {
            continue;
        };
        if !value.is_null() && serde_json::from_value::<Instant>(value.clone()).is_err() {
            *value = Value::Null;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_source_without_rows_is_there_and_one_that_is_not_reported_is_not() {
        let case = sorted(vec![
            ("payment".to_owned(), None),
            ("record".to_owned(), Some(json!({"key": "k"}))),
        ]);
        assert_eq!(case.payments, Some(Vec::new()));
        assert_eq!(case.records.as_ref().map(Vec::len), Some(1));
        assert_eq!(case.requests, None);
    }

    #[test]
    fn what_cannot_be_read_is_reported_and_an_impossible_time_is_not_known() {
        let case = sorted(vec![
            (
                "record".to_owned(),
                Some(json!({"key": "k", "created_at": "infinity", "attempt": 2})),
            ),
            (
                "record".to_owned(),
                Some(json!({"key": "k", "attempt": -1})),
            ),
        ]);
        let records = case.records.expect("the source");
        assert_eq!(
            (records.len(), records[0].created_at, records[0].attempt),
            (1, None, Some(2))
        );
        assert!(
            case.cut[0].contains("a row of record cannot be read"),
            "{:?}",
            case.cut
        );
    }
}
