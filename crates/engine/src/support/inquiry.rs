//! Collects the data about one customer's purchase, and decides whether it was charged twice. The
//! `triage` and `show` commands and the search for refunds use it.

use crate::account::ProviderAccountContext;
use crate::lookup;
use crate::lookup::LookupPurpose;
use crate::lookup::{LookupRequest, has_adapter};
use crate::service_store::ServiceStore;
use guard::record_history::RecordWithHistory;
use monitor::store_error::StoreError;
use payments::evidence::{Evidence, LookupOutcome, ObservedCharge};
use payments::ids::{Operator, OrderId, ProviderName, ProviderRef, RecordId};
use payments::next_step::Underway;
use payments::policy::OperatorContext;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::record::RecordStatus;
use payments::time::Instant;
use std::sync::Arc;
use store::RecordUse;
use triage::case::{SupportCase, money_if_known};
use triage::inquiry::{self, IdempotencyKeyEvidence};
use triage::verdict::SupportCaseVerdict;

/// The maximum number of idempotency keys that are read and looked up for one support case.
pub const MAX_KEYS_PER_SUPPORT_CASE: usize = 25;

/// One idempotency key of a support case, with its idempotency record and the provider lookups just made for it.
pub struct SupportCaseIdempotencyKey {
    pub id: RecordId,
    /// The idempotency record with this key, together with its history, or `None` if the record no longer exists.
    pub record: Option<RecordWithHistory>,
    /// The provider lookups that were made for this key during the current run.
    pub asked: Vec<Evidence>,
}

/// The database rows and provider lookups that were collected for one support case.
pub struct SupportCaseData {
    pub case: SupportCase,
    pub keys: Vec<SupportCaseIdempotencyKey>,
}

impl SupportCaseData {
    /// Reads the orders that these idempotency records belong to. Returns `None` if the database
    /// has no data about them.
    pub async fn read_for_idempotency_records(
        store: &ServiceStore,
        ids: &[RecordId],
    ) -> Result<Option<Self>, StoreError> {
        let mut read = Box::pin(Self::read_without_failed_calls(store, ids)).await?;
        if let Some(inquiry) = &mut read {
            inquiry.add_failed_calls(store).await;
        }
        Ok(read)
    }

    /// Finds out which open payments are failed calls. That is costly, and matters only where no lookup has found money.
    pub async fn add_failed_calls(&mut self, store: &ServiceStore) {
        let has_money = |key: &SupportCaseIdempotencyKey| {
            let mut charges = key.asked.iter().flat_map(Evidence::charges);
            charges.any(ObservedCharge::holds_money)
        };
        if self.keys.iter().all(has_money) {
            let open = self.case.open_payments_without_id();
            return self.case.failed_calls.extend(open);
        }
        Box::pin(store.add_failed_calls(&mut self.case)).await;
    }

    /// The caller has to call [`Self::add_failed_calls`] before it asks for the verdict, best after its lookups.
    pub async fn read_without_failed_calls(
        store: &ServiceStore,
        ids: &[RecordId],
    ) -> Result<Option<Self>, StoreError> {
        let mut case: Option<SupportCase> = None;
        for id in ids {
            match (store.read_case_rows(id).await?, &mut case) {
                (Some(more), Some(case)) => case.merge_other_orders_case(*more),
                (Some(first), none) => *none = Some(*first),
                (None, _) => {}
            }
        }
        let Some(mut case) = case else {
            return Ok(None);
        };
        // The verdict covers the purchase of these records, and not other orders that share a
        // charge with them.
        case.found = ids.to_vec();
        let mut known = case.keys_to_look_up();
        if known.is_empty() {
            // A charge that appears only in a settlement report has no key, so it is looked up by
            // its own id.
            known.extend(ids.iter().cloned());
        }
        known.truncate(MAX_KEYS_PER_SUPPORT_CASE);
        let records = store.load_records(&known, RecordUse::Balance).await?;
        let key = |(id, record)| SupportCaseIdempotencyKey {
            id,
            record,
            asked: Vec::new(),
        };
        let keys = known.into_iter().zip(records).map(key).collect();
        Ok(Some(Self { case, keys }))
    }

    /// Whether every key has an answer from this run, or an export in its place. `judged` is the case of the verdict.
    pub(crate) fn has_current_answers(&self, judged: &SupportCase) -> bool {
        self.keys.iter().all(|key| {
            let record = key.record.as_ref().map(|history| &history.detail.record);
            let provider = record.and_then(|record| record.provider.as_ref());
            judged.has_only_export_of(provider)
                || (key.asked.iter())
                    .any(|lookup| !matches!(lookup.outcome, LookupOutcome::Unreachable { .. }))
        })
    }

    pub fn triage_verdict(&self, context: &OperatorContext) -> (SupportCase, SupportCaseVerdict) {
        let evidence: Vec<Vec<Evidence>> = self
            .keys
            .iter()
            .map(SupportCaseIdempotencyKey::all_provider_look_up_results)
            .collect();
        let keys: Vec<IdempotencyKeyEvidence<'_>> = self
            .keys
            .iter()
            .zip(&evidence)
            .map(|(key, evidence)| key.with_evidence(evidence))
            .collect();
        inquiry::answer_support_question(&self.case, &keys, context, self.latest_observation_time())
    }

    /// Returns the time of the most recent database read or provider lookup.
    fn latest_observation_time(&self) -> Instant {
        let read = self
            .keys
            .iter()
            .filter_map(|key| key.record.as_ref())
            .map(|record| record.at)
            .chain(self.case.now);
        let asked = self
            .keys
            .iter()
            .flat_map(|key| &key.asked)
            .map(|evidence| evidence.started_at);
        read.chain(asked).max().unwrap_or(Instant::MIN_UTC)
    }
}

impl SupportCaseIdempotencyKey {
    /// Returns what a ticket needs to know about this key, given these lookups.
    pub fn with_evidence<'a>(&'a self, evidence: &'a [Evidence]) -> IdempotencyKeyEvidence<'a> {
        let record = self.record.as_ref();
        IdempotencyKeyEvidence {
            id: &self.id,
            detail: record.map(|record| &record.detail),
            evidence,
            underway: record.map_or(Underway::Nothing, RecordWithHistory::underway),
        }
    }

    fn all_provider_look_up_results(&self) -> Vec<Evidence> {
        let stored = self.record.iter().flat_map(|record| &record.evidence);
        self.asked.iter().chain(stored).cloned().collect()
    }
}

/// Looks up the idempotency keys of several support cases at their providers, without storing the
/// results. A list of charges that covers several keys is fetched only once.
pub async fn look_up_support_case_payments(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    operator: &Operator,
    inquiries: &mut [SupportCaseData],
    unanswered: &mut Vec<String>,
) {
    let mut requests = Vec::new();
    let mut waiting = Vec::new();
    for SupportCaseData { case, keys } in inquiries {
        Box::pin(add_saved_failed_calls(store, providers, case)).await;
        // This counts only the case's own keys. Those of the customer's other purchases come last and are cut first.
        let more = case
            .idempotency_keys()
            .len()
            .saturating_sub(MAX_KEYS_PER_SUPPORT_CASE);
        if more > 0 {
            unanswered.push(format!(
                "The provider was not asked about {more} more keys, because at most \
                 {MAX_KEYS_PER_SUPPORT_CASE} idempotency keys are looked up for one case."
            ));
        }
        for SupportCaseIdempotencyKey { id, record, asked } in keys {
            match build_provider_look_up_request(store, case, id, record.as_mut(), operator) {
                None => unanswered.push(provider_not_asked_warning(
                    id,
                    "it has neither a record nor a payment",
                )),
                Some(request) if is_look_up_worthwhile(providers, &request) => {
                    waiting.push((&*id, request.provider.clone(), asked));
                    requests.push(request);
                }
                Some(request) => unanswered.push(no_adapter_warning(id, request.provider.as_ref())),
            }
        }
    }
    let results = lookup::look_up_payments(store, providers, requests, LookupPurpose::Ticket).await;
    for ((id, provider, asked), result) in waiting.into_iter().zip(results) {
        match result {
            Ok(evidence) => {
                unanswered.extend(look_up_warning(id, &evidence));
                asked.push(evidence);
            }
            Err(_) => unanswered.push(no_adapter_warning(id, provider.as_ref())),
        }
    }
}

/// A command makes no comparison for a ticket, so it takes the failed calls that the last one has found.
async fn add_saved_failed_calls(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    case: &mut SupportCase,
) {
    for payment in case.open_payments_without_id() {
        for account in providers {
            account.ensure_state_loaded().await;
            if account.is_failed_call(store, &payment) {
                case.failed_calls.push(payment.clone());
            }
        }
    }
}

/// Returns whether a provider lookup is worth making. Without a provider adapter only an unfinished payment is looked
/// up, because settlement reports and webhook events can show a charge but cannot rule out a second one, which is what
/// matters for a finished payment.
fn is_look_up_worthwhile(
    providers: &[Arc<ProviderAccountContext>],
    request: &LookupRequest<'_>,
) -> bool {
    let record = request.record.as_deref();
    has_adapter(providers, request.provider.as_ref())
        || record.is_some_and(|record| record.detail.record.status == RecordStatus::Processing)
}

fn provider_not_asked_warning(id: &RecordId, why: &str) -> String {
    format!("The provider was not asked about {id}: {why}.")
}

fn no_adapter_warning(id: &RecordId, provider: Option<&ProviderName>) -> String {
    let which = provider.map(|name| format!(" for provider {name}"));
    let why = format!("no adapter is configured{}", which.unwrap_or_default());
    provider_not_asked_warning(id, &why)
}

/// Returns a warning if a provider lookup failed, found nothing or may be incomplete.
fn look_up_warning(id: &RecordId, evidence: &Evidence) -> Option<String> {
    match &evidence.outcome {
        LookupOutcome::Found {
            unanswered: None, ..
        } => None,
        LookupOutcome::Found {
            unanswered: Some(why),
            ..
        } => Some(format!("There may be other charges for {id}: {why}.")),
        LookupOutcome::Unreachable { why, .. } if evidence.had_nothing_to_ask() => {
            Some(format!("The provider cannot be asked about {id}: {why}."))
        }
        LookupOutcome::Unreachable { why, .. } => {
            Some(format!("The provider did not answer about {id}: {why}."))
        }
        LookupOutcome::NotFound { why, .. } => {
            Some(format!("The provider found nothing for {id}: {why}."))
        }
    }
}

/// Returns the provider lookup request for an idempotency key, or `None` if there is no id to search by.
///
/// Without a record, `id` is tried as the key of a payment row, as a charge without a row ([`RecordId::as_charge`]),
/// and as a provider's name with a charge id. These queries leave `has_paid_sibling` false, because it is derived from
/// a record's details. As in a record's query, `account` is filled in later, when the ids as sent are read.
fn build_provider_look_up_request<'a>(
    store: &ServiceStore,
    case: &SupportCase,
    id: &RecordId,
    record: Option<&'a mut RecordWithHistory>,
    operator: &Operator,
) -> Option<LookupRequest<'a>> {
    if let Some(record) = record {
        return Some(LookupRequest::for_idempotency_record(
            store, record, operator,
        ));
    }
    // The record may have been removed while its payment still exists.
    let (provider, query) = provider_query_for_payment(case, id, operator)
        .or_else(|| provider_query_for_charge(store, id, operator))
        .or_else(|| provider_query_for_settlement_line(case, id, operator))?;
    Some(LookupRequest {
        provider,
        query,
        record: None,
    })
}

/// A shop whose rows store no ids of charges has no record for a charge without a row.
fn provider_query_for_charge(
    store: &ServiceStore,
    id: &RecordId,
    operator: &Operator,
) -> Option<(Option<ProviderName>, ProviderLookUpQuery)> {
    let known = store.rowless_charge(id)?;
    let query = ProviderLookUpQuery {
        id: id.clone(),
        provider_ref: id.as_charge(),
        provider_key: None,
        payment: None,
        order: known.charge.order.clone(),
        money: known.charge.captured(),
        window: known
            .charge
            .made_at()
            .map(|at| TimeWindow { from: at, to: at }),
        operator: operator.clone(),
        account: None,
        tenant: None,
        has_paid_sibling: false,
        siblings: 0,
        needs_request_key: false,
    };
    Some((Some(known.provider.clone()), query))
}

pub(crate) fn provider_query_for_payment(
    case: &SupportCase,
    id: &RecordId,
    operator: &Operator,
) -> Option<(Option<ProviderName>, ProviderLookUpQuery)> {
    let mut rows = case.payments.iter().flatten();
    let row = rows
        .find(|row| row.scope.as_ref() == Some(&id.scope) && row.key.as_ref() == Some(&id.key))?;
    let query = ProviderLookUpQuery {
        id: id.clone(),
        provider_ref: row.provider_ref().cloned(),
        provider_key: None,
        payment: row.id().cloned(),
        order: row.order_name().map(OrderId::new),
        money: row.money().cloned(),
        window: row.created_at().map(|from| TimeWindow {
            from,
            to: row.changed_at().unwrap_or(from).max(from),
        }),
        operator: operator.clone(),
        account: None,
        tenant: None,
        has_paid_sibling: false,
        siblings: 0,
        needs_request_key: false,
    };
    Some((row.provider.clone(), query))
}

/// Builds the lookup query for a charge that appears only in a settlement report. In `id`, the
/// scope is the provider's name and the key is the charge id.
fn provider_query_for_settlement_line(
    case: &SupportCase,
    id: &RecordId,
    operator: &Operator,
) -> Option<(Option<ProviderName>, ProviderLookUpQuery)> {
    // A `txn_` id names a Stripe balance transaction, and not a charge.
    let same =
        |of: &ProviderRef| of.as_str() == id.key.as_str() && !of.as_str().starts_with("txn_");
    let line = case
        .settlements
        .iter()
        .flatten()
        .find(|line| line.provider_ref.as_ref().is_some_and(same))?;
    let query = ProviderLookUpQuery {
        id: id.clone(),
        provider_ref: line.provider_ref.clone(),
        provider_key: None,
        payment: None,
        order: None,
        money: money_if_known(line.amount, line.currency.as_ref()),
        window: line.at.map(|at| TimeWindow { from: at, to: at }),
        operator: operator.clone(),
        account: None,
        tenant: None,
        has_paid_sibling: false,
        siblings: 0,
        needs_request_key: false,
    };
    Some((Some(ProviderName::new(id.scope.as_str())), query))
}
