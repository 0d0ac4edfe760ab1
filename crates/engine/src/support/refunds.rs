//! Finds the duplicate charges that should be refunded. Every purchase is looked up at the provider
//! again, and uncertain cases are left out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::account::ProviderAccountContext;
use crate::clock;
use crate::service_store::ServiceStore;
use crate::support::inquiry::{
    SupportCaseData, look_up_support_case_payments, provider_query_for_payment,
};
use monitor::store_error::StoreError;
use payments::cause::DoubleChargeCause;
use payments::evidence::Evidence;
use payments::finding::FindingKind;
use payments::ids::RecordId;
use payments::policy::OperatorContext;
use payments::query::ProviderLookUpQuery;
use payments::time::Instant;
use reconcile::ReconciliationFinding;
use triage::case::SupportCase;
use triage::others::AffectedPurchase;
use triage::refunds::{RefundExclusionReason, RefundSheet};
use triage::verdict::SupportCaseVerdict;

/// The number of purchases that are looked up together, so that they can share one list of charges.
const LOOK_UP_BATCH_SIZE: usize = 50;

/// The result of searching for other customers who were affected by the same cause and may also
/// need a refund.
pub enum AffectedCustomerSearchResult {
    Searched(Vec<AffectedPurchase>),
    /// The search for other affected customers was not possible, for the given reason. Only the requested order is then
    /// checked for refunds.
    NotSearched(String),
}

impl AffectedCustomerSearchResult {
    /// Searches for other customers who were affected by the same cause, if the cause is known and
    /// the necessary tables are mapped.
    pub async fn search(
        store: &ServiceStore,
        cause: Option<DoubleChargeCause>,
        since: Instant,
    ) -> Result<Self, StoreError> {
        let Some(cause) = cause.filter(|cause| *cause != DoubleChargeCause::Unknown) else {
            return Ok(Self::NotSearched("the cause is not known".to_owned()));
        };
        match store.find_orders_with_same_cause(cause, since).await {
            Ok(others) => Ok(Self::Searched(others)),
            Err(StoreError::CannotAnswer { why }) => Ok(Self::NotSearched(why)),
            Err(error) => Err(error),
        }
    }

    pub fn affected_customers(&self) -> &[AffectedPurchase] {
        match self {
            Self::Searched(others) => others,
            Self::NotSearched(_) => &[],
        }
    }
}

/// Returns the records of the double charges that live reconciliation has found in a database, unless a person has
/// acknowledged them.
pub async fn double_charges_in_findings(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
) -> Vec<RecordId> {
    let mut found: Vec<ReconciliationFinding> = providers
        .iter()
        .flat_map(|account| account.findings_in(store))
        .collect();
    found.retain(|finding| finding.database.is_some());
    // Unless a row stores one of their ids, neither comparison sees both charges of an order at two providers.
    let mut providers_of_order: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for finding in found.iter().filter(|finding| finding.order.is_some()) {
        providers_of_order
            .entry(finding.order.clone())
            .or_default()
            .insert(finding.provider.clone());
    }
    found.retain(|finding| {
        finding.kind == FindingKind::ChargedTwice
            || providers_of_order
                .get(&finding.order)
                .is_some_and(|names| names.len() > 1)
    });
    let keys: Vec<_> = found
        .iter()
        .map(ReconciliationFinding::acknowledgement_key)
        .collect();
    // Without the audit log, nothing can have been acknowledged.
    let acknowledged = store.acknowledged_findings(&keys).await.unwrap_or_default();
    let open = (found.into_iter()).filter(|one| !acknowledged.contains(&one.acknowledgement_key()));
    // An export's comparison does not read the charges that rows store, so the ticket decides which orders have two.
    let exported = store.exported_findings().into_iter();
    let exported = exported.filter(|finding| finding.database.is_some());
    (open.map(|finding| finding.operation()))
        .chain(exported.map(|finding| finding.operation()))
        .collect()
}

/// Checks the purchases of the records `asked`, and each purchase in `others`, for double charges, and collects the
/// refunds that are due.
pub async fn find_due_refunds(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    context: &OperatorContext,
    others: &[AffectedPurchase],
    asked: &[RecordId],
) -> Result<RefundSheet, StoreError> {
    let mut found = RefundSheet::default();
    let mut choices = Vec::new();
    for other in others.iter().filter(|other| other.id.is_none()) {
        found.exclude_order(
            RefundExclusionReason::InDoubt,
            other
                .provider_ref
                .as_ref()
                .map_or("-", |charge| charge.as_str()),
        );
    }
    let ids: BTreeSet<RecordId> = others
        .iter()
        .filter_map(|other| other.id.clone())
        .chain(asked.iter().cloned())
        .collect();
    for some in Vec::from_iter(ids).chunks(LOOK_UP_BATCH_SIZE) {
        Box::pin(crate::lookup::rowless::load_operations(
            store, providers, some,
        ))
        .await;
        let mut inquiries = Vec::new();
        for id in some {
            match SupportCaseData::read_for_idempotency_records(store, std::slice::from_ref(id))
                .await?
            {
                Some(inquiry) => inquiries.push(inquiry),
                None => found.exclude_order(RefundExclusionReason::InDoubt, id.key.as_str()),
            }
        }
        look_up_support_case_payments(
            store,
            providers,
            &context.operator,
            &mut inquiries,
            &mut Vec::new(),
        )
        .await;
        for inquiry in &inquiries {
            let (case, mut triage) = inquiry.triage_verdict(context);
            // An older, stored lookup would miss a refund that was made since.
            for order in triage
                .orders
                .extract_if(.., |_| !inquiry.has_current_answers(&case))
            {
                let name = order.order.as_ref().map_or("", |order| order.as_str());
                found.exclude_order(RefundExclusionReason::InDoubt, name);
                found.leave_to_a_person(&case);
            }
            found.add_verdicts(&case, &triage);
            choices.extend(triage.choices().cloned());
        }
        for account in providers {
            add_refund_parameters(&mut found, &inquiries, store, account, context).await?;
        }
    }
    // Known choices are stored again, because they may so far be only this user's.
    found.reach = store.save_choices(&choices, clock::now().0).await;
    Ok(found)
}

/// Adds what one provider's refund call takes beside the charge: the amount in its units, and the account in which a
/// lookup has found the charge.
async fn add_refund_parameters(
    sheet: &mut RefundSheet,
    inquiries: &[SupportCaseData],
    store: &ServiceStore,
    account: &ProviderAccountContext,
    context: &OperatorContext,
) -> Result<(), StoreError> {
    let provider = account.provider();
    let (mut charges, mut queries) = (Vec::new(), Vec::new());
    for inquiry in inquiries {
        for key in &inquiry.keys {
            let query = match &key.record {
                Some(record) => Some(ProviderLookUpQuery::for_idempotency_record(
                    &record.detail,
                    context.operator.clone(),
                )),
                None => provider_query_for_payment(&inquiry.case, &key.id, &context.operator)
                    .map(|(_, query)| query),
            };
            let asked = key
                .asked
                .iter()
                .filter(|evidence| evidence.provider == *provider.name());
            for charge in asked.flat_map(Evidence::charges) {
                let Some(row) = sheet.row_of_charge(charge.id_for_refund()) else {
                    continue;
                };
                row.minor_units = provider.minor_units(&row.back.money);
                if let Some(query) = &query {
                    charges.push(charge);
                    queries.push(query.clone());
                }
            }
        }
    }
    if queries.is_empty() {
        return Ok(());
    }
    let links = provider.charge_fields_holding_our_ids();
    let sent = store.translate_to_provider_ids(&queries, &links).await?;
    for (charge, query) in charges.into_iter().zip(sent) {
        // The payment that stores the charge knows its account best.
        let is_stored = query
            .provider_ref
            .is_some_and(|id| charge.is_known_by_id(&id));
        if let Some(row) = sheet.row_of_charge(charge.id_for_refund())
            && (is_stored || row.account.is_none())
        {
            row.account = query.account;
        }
    }
    Ok(())
}

/// Stores the charges to keep that a ticket is the first to name.
pub async fn save_new_choices(
    store: &ServiceStore,
    case: &SupportCase,
    verdict: &SupportCaseVerdict,
) {
    let new: Vec<_> = verdict
        .choices()
        .filter(|choice| !case.decisions.keep.contains(&choice.keep))
        .cloned()
        .collect();
    store.save_choices(&new, clock::now().0).await;
}
