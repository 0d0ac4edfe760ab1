//! Loads a support case: everything that the database and the stored evidence hold about one order.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::known_ids::KnownIds;
use crate::connect::QueryTransaction;
use crate::poll::data_warning;
use crate::postgres::PgStore;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, TransactionAfterPrefetch,
};
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::RecordId;
use payments::record::ServiceError;
use payments::time::Instant;
use reconcile::RowMatchStrength;
use triage::case::{NearbyCustomerOrder, Payment, SupportCase};

/// The maximum number of rows that a support case reads from one evidence source. A source with more rows is reported
/// as truncated.
pub const MAX_CASE_ROWS_PER_SOURCE: i64 = 500;

/// The maximum number of idempotency keys whose provider lookups are read. An order with more keys has other problems,
/// and its support case is reported as truncated.
const MAX_KEYS_PER_SUPPORT_CASE: usize = 25;

/// The maximum number of stored provider lookups that are read for one idempotency key.
const MAX_LOOKUPS_PER_KEY: i64 = 20;

impl PgStore {
    /// Returns the support case of a record: what the database and the stored evidence hold about
    /// its order. Returns `None` if there is nothing.
    pub async fn read_support_case(
        &self,
        id: &RecordId,
        known_ids: impl Fn(&RecordId) -> KnownIds,
    ) -> Result<Option<Box<SupportCase>>, StoreError> {
        let mut known = known_ids(id);
        let mut id = id.clone();
        if let Some(rowless) = &known.rowless_charge {
            known.order.clone_from(&rowless.charge.order);
            // The row may have arrived since.
            let (matches, _) =
                Box::pin(self.match_charges_to_rows(std::slice::from_ref(&rowless.charge))).await?;
            if let Some(hit) = matches
                .rows
                .iter()
                .find(|hit| hit.tie == RowMatchStrength::Stored)
            {
                id = hit.row.id.clone();
                known = known_ids(&id);
            }
        }
        let bound = self.get_or_inspect_database().await?;
        let work = async |reading: &mut ReadOnlyConnection| {
            let asking = &mut QueryTransaction {
                bound: &bound,
                reading,
            };
            let mut case = read_support_case_with_lookups(asking, &id, &known).await?;
            let warnings =
                data_warning::data_warnings_between_polls(&self.shared_state, asking).await;
            case.cut.extend(
                warnings
                    .iter()
                    .map(|what| what.trim_end_matches('.').to_owned()),
            );
            Ok(case)
        };
        let rows = bound.named_query_request(
            NamedQuery::Case,
            &known.payment_query_parameters(&id, MAX_CASE_ROWS_PER_SOURCE),
        );
        let ahead = PrefetchRequests::new(
            rows.into_iter()
                .chain([data_warning::server_status_statement(&bound)]),
            TransactionAfterPrefetch::Continue,
        );
        let mut case = self
            .read_interactive_with_prefetch(
                self.options.read_within,
                "reading the case",
                ahead,
                work,
            )
            .await?;
        let purchases = case
            .payments
            .iter()
            .flatten()
            .filter_map(Payment::purchase_id);
        case.decisions.merge(self.own_decisions(purchases));
        case.statements = self.statements_about(case.idempotency_keys()).await?;
        // What the service really does goes before what it promises.
        case.retention_s = case.retention_s.or(self.options.policy.rules.retention_s);
        let known = case.payments.as_ref().is_some_and(|rows| !rows.is_empty())
            || case.records.as_ref().is_some_and(|rows| !rows.is_empty())
            || case.requests.as_ref().is_some_and(|rows| !rows.is_empty())
            // A charge that only a report shows.
            || case.settlements.as_ref().is_some_and(|rows| !rows.is_empty());
        Ok(known.then(|| Box::new(case)))
    }

    /// Returns the statuses of recent orders that come after payment, such as `shipped`, and that the table mapping
    /// does not list as paid.
    pub async fn unmapped_paid_order_statuses(&self) -> Result<Vec<String>, StoreError> {
        Ok(self
            .run_interactive_query(NamedQuery::LaterStatuses, &[])
            .await?
            .0)
    }

    /// Returns an error if a read might miss rows now, as on a lagging standby or under row security.
    pub async fn ensure_all_rows_visible(&self) -> Result<(), StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let work = async |reading: &mut ReadOnlyConnection| {
            Ok(data_warning::data_warnings_between_polls(
                &self.shared_state,
                &mut QueryTransaction {
                    bound: &bound,
                    reading,
                },
            )
            .await)
        };
        let ahead = PrefetchRequests::new(
            [data_warning::server_status_statement(&bound)],
            TransactionAfterPrefetch::Commit,
        );
        let warnings = self
            .read_interactive_with_prefetch(
                self.options.read_within,
                "checking the server",
                ahead,
                work,
            )
            .await?;
        if warnings.is_empty() {
            Ok(())
        } else {
            Err(StoreError::CannotAnswer {
                why: warnings.join(" "),
            })
        }
    }
}

async fn read_support_case_with_lookups(
    asking: &mut QueryTransaction<'_>,
    id: &RecordId,
    known: &KnownIds,
) -> Result<SupportCase, StoreError> {
    let mut case = support_case_from_rows(
        asking
            .run_query(
                NamedQuery::Case,
                &known.payment_query_parameters(id, MAX_CASE_ROWS_PER_SOURCE),
            )
            .await?,
    );
    (case.now, case.order_paid) = (
        Some(asking.reading.now),
        Some(asking.bound.profile.order_paid),
    );
    if let Some(rowless) = &known.rowless_charge {
        case.add_charge_without_row(&rowless.charge);
    }
    let keys: Vec<RecordId> = case
        .idempotency_keys()
        .into_iter()
        .filter(|key| key.scope == id.scope || key.is_keyless_payment())
        .collect();
    case.not_asked.clone_from(&keys);
    if keys.len() > MAX_KEYS_PER_SUPPORT_CASE {
        case.cut.push(format!(
            "evidence was read for only {} of {} idempotency keys",
            MAX_KEYS_PER_SUPPORT_CASE,
            keys.len()
        ));
    }
    let bound = asking.bound;
    let stored = |key| {
        bound.named_query_request(
            NamedQuery::Evidence,
            &SqlParameter::for_record_id_and_row_limit(key, MAX_LOOKUPS_PER_KEY),
        )
    };
    let requests: Vec<_> = keys
        .iter()
        .take(MAX_KEYS_PER_SUPPORT_CASE)
        .filter_map(stored)
        .collect();
    asking
        .prefetch(requests, TransactionAfterPrefetch::Commit)
        .await;
    for key in keys.iter().take(MAX_KEYS_PER_SUPPORT_CASE) {
        // Without schema `unstuck` nobody stored any: the provider was not asked.
        let evidence: Vec<Evidence> = asking
            .run_optional_query(
                NamedQuery::Evidence,
                &SqlParameter::for_record_id_and_row_limit(key, MAX_LOOKUPS_PER_KEY),
            )
            .await?;
        for one in evidence.iter().rev() {
            case.add_provider_lookup_for_key(key, one);
        }
    }
    Ok(case)
}

/// The name of a support case's evidence source, and one of its rows. An entry without a row only says that the source
/// is available.
type EvidenceSourceRow = (String, Option<Value>);

fn support_case_from_rows(rows: Vec<EvidenceSourceRow>) -> SupportCase {
    let mut sources: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for (source, data) in rows {
        let all = sources.entry(source).or_default();
        all.extend(data);
    }
    for transition in sources.get_mut("transition").into_iter().flatten() {
        add_codes_of_reason_to_actor(transition);
    }
    let mut case = SupportCase::default();
    let mut cut = Vec::new();
    let mut take = |source: &str| sources.remove(source).map(|rows| (source.to_owned(), rows));
    case.requests = parse_evidence_source_rows(take("request"), &mut cut);
    case.records = parse_evidence_source_rows(take("record"), &mut cut);
    case.payments = parse_evidence_source_rows(take("payment"), &mut cut);
    case.transitions = parse_evidence_source_rows(take("transition"), &mut cut);
    case.webhooks = parse_evidence_source_rows(take("webhook"), &mut cut);
    case.settlements = parse_evidence_source_rows(take("settlement"), &mut cut);
    let nearby = parse_evidence_source_rows(take("nearby"), &mut cut).unwrap_or_default();
    let not_judged = |payment| NearbyCustomerOrder {
        payment,
        ..NearbyCustomerOrder::default()
    };
    case.nearby = nearby.into_iter().map(not_judged).collect();
    for purchases in parse_evidence_source_rows(take("purchases"), &mut cut).unwrap_or_default() {
        case.add_stored_purchases(purchases);
    }
    case.cut = cut;
    let kept = sources.remove("retention").unwrap_or_default();
    case.retention_s = kept
        .first()
        .and_then(|row| row.get("s"))
        .and_then(Value::as_u64);
    case
}

/// Parses the rows that one source, such as the idempotency records, contributes to a support case. A warning is added
/// to `cut` for each row that cannot be parsed, so that no row is dropped silently.
fn parse_evidence_source_rows<T: DeserializeOwned>(
    source: Option<(String, Vec<Value>)>,
    cut: &mut Vec<String>,
) -> Option<Vec<T>> {
    let (source, rows) = source?;
    if rows.len() >= usize::try_from(MAX_CASE_ROWS_PER_SOURCE).unwrap_or(usize::MAX) {
        cut.push(format!(
            "only the latest {MAX_CASE_ROWS_PER_SOURCE} rows of {source} were read"
        ));
    }
    let mut read = Vec::with_capacity(rows.len());
    for mut row in rows {
        clear_invalid_timestamps(&mut row);
        match serde_json::from_value(row) {
            Ok(row) => read.push(row),
            Err(why) => cut.push(format!("a row of {source} cannot be read: {why}")),
        }
    }
    Some(read)
}

/// A case is exported and passed on, so it keeps only the codes of a transition's reason.
fn add_codes_of_reason_to_actor(transition: &mut Value) {
    let reason = transition.get("reason").and_then(Value::as_str);
    let codes = reason.and_then(|reason| ServiceError::parse(reason)?.codes());
    if let (Some(codes), Some(Value::String(actor))) = (codes, transition.get_mut("by")) {
        *actor = format!("{actor}: {codes}");
    }
}

/// Replaces timestamps that the database allows but no calendar has, such as infinity, with null, so that they count as
/// not known.
fn clear_invalid_timestamps(row: &mut Value) {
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
    fn empty_evidence_source_differs_from_missing_one() {
        let case = support_case_from_rows(vec![
            ("payment".to_owned(), None),
            ("record".to_owned(), Some(json!({"key": "k"}))),
        ]);
        assert_eq!(case.payments, Some(Vec::new()));
        assert_eq!(case.records.as_ref().map(Vec::len), Some(1));
        assert_eq!(case.requests, None);
    }

    #[test]
    fn unparsable_row_is_reported_and_infinite_timestamp_becomes_none() {
        let case = support_case_from_rows(vec![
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
