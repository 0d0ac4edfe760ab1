//! Finds the payment behind a charge id that the database does not store, by asking the provider
//! about it.

use std::sync::Arc;

use crate::account::ProviderAccountContext;
use crate::account::calibration::calibrate_provider;
use crate::account::request_keys;
use crate::clock;
use crate::lookup::rowless;
use crate::service_store::ServiceStore;
use crate::support::{customer_search, payer};
use monitor::store_error::StoreError;
use payments::evidence::{LookUpCalibrationResult, ObservedCharge};
use payments::ids::{ProviderName, ProviderRef, RecordId};
use payments::names::PaymentDisplayInfo;
use payments::time::Instant;
use triage::candidates::{MatchedField, PaymentSearchMatch, SearchMatchKind};
use triage::search_result::SearchResult;
use triage::search_term::SearchTerm;

/// A charge that was found at a provider, and the database rows that match its other ids or its
/// metadata.
pub struct FoundCharge {
    pub provider: ProviderName,
    pub charge: ObservedCharge,
    pub asked_at: Instant,
    pub calibration: LookUpCalibrationResult,
    pub candidates: Vec<PaymentSearchMatch>,
}

/// The reason why the search for a charge id at the providers could not be completed.
#[derive(Debug, thiserror::Error)]
pub enum FindChargeError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("no row stores {id}, and {provider} did not answer about it: {why}")]
    Unanswered {
        id: ProviderRef,
        provider: ProviderName,
        why: String,
    },
}

/// Asks each provider for the charge with this id. Returns `None` if no provider knows the id.
pub async fn find_charge(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    id: &ProviderRef,
) -> Result<Option<FoundCharge>, FindChargeError> {
    let mut failure = None;
    for account in providers {
        let provider = account.provider();
        // The calibration learns which fields of a charge name our orders.
        let calibration = calibrate_provider(store, provider).await.calibration;
        let asked_at = clock::now().0;
        match Box::pin(account.read_charge_on_any_account(id)).await {
            Ok(Some(inspected)) => {
                let mut charge = inspected.charge;
                let charges = std::slice::from_mut(&mut charge);
                store
                    .attribute_charges_to_rows(charges, &provider.charge_fields_holding_our_ids())
                    .await?;
                Box::pin(request_keys::name_payments(store, account, charges)).await;
                let mut candidates = find_rows_for_charge(store, &charge).await?;
                let mut payment_of_customer = None;
                if candidates.is_empty() {
                    payment_of_customer =
                        Box::pin(payer::find_payment_of_customer(store, provider, &charge)).await?;
                }
                let is_ours = charge.order.is_some()
                    || payment_of_customer.is_some()
                    || has_finding(store, account, &charge).await;
                if candidates.is_empty() && is_ours && charge.class.has_ever_moved_money() {
                    store.remember_rowless_charge(provider.name(), &charge);
                    candidates.push(match_of_charge(&charge));
                }
                return Ok(Some(FoundCharge {
                    provider: provider.name().clone(),
                    candidates,
                    charge,
                    asked_at,
                    calibration,
                }));
            }
            Ok(None) => {}
            Err(why) => {
                failure = Some(FindChargeError::Unanswered {
                    id: id.clone(),
                    provider: provider.name().clone(),
                    why,
                });
            }
        }
    }
    failure.map_or(Ok(None), Err)
}

pub(crate) async fn has_finding(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    charge: &ObservedCharge,
) -> bool {
    account.ensure_state_loaded().await;
    account
        .findings_in(store)
        .iter()
        .any(|finding| charge.is_known_by_id(&finding.charge))
}

pub(crate) fn match_of_charge(charge: &ObservedCharge) -> PaymentSearchMatch {
    PaymentSearchMatch {
        id: RecordId::of_charge(&charge.provider_ref),
        order: charge.order.clone(),
        payment: None,
        field: MatchedField::Other(rowless::MATCHED_AS.to_owned()),
        money: charge.captured(),
        at: charge.made_at(),
        matched: SearchMatchKind::Id,
        names: PaymentDisplayInfo {
            email: charge.details.email.clone(),
            ..PaymentDisplayInfo::default()
        },
    }
}

/// Finds the database rows for a charge. It tries the charge's ids, then its payment id, order id
/// and idempotency key, and stops at the first search that matches.
async fn find_rows_for_charge(
    store: &ServiceStore,
    charge: &ObservedCharge,
) -> Result<Vec<PaymentSearchMatch>, StoreError> {
    let ids = std::iter::once(&charge.provider_ref).chain(&charge.aliases);
    let searches = ids
        .map(|id| (id.as_str(), MatchedField::ProviderRef))
        .chain(
            charge
                .reference
                .iter()
                .map(|id| (id.as_str(), MatchedField::Payment)),
        )
        .chain(
            charge
                .order
                .iter()
                .map(|id| (id.as_str(), MatchedField::Order)),
        )
        .chain(
            charge
                .provider_key
                .iter()
                .map(|key| (key.as_str(), MatchedField::Key)),
        );
    for (id, field) in searches.filter(|(id, _)| !id.trim().is_empty()) {
        let mut found = store
            .search_payments(&SearchTerm::Id(id.to_owned()))
            .await?;
        // A row number can match in several fields, and an order's id can equal another order's code.
        found.retain(|row| {
            row.field == field && (field != MatchedField::Order || row.order == charge.order)
        });
        if !found.is_empty() {
            return Ok(found);
        }
    }
    Ok(Vec::new())
}

/// Searches the database and the charges without a row, and asks the providers about an e-mail address or about a
/// charge id that no row stores.
///
/// The Ticket screen can only open our purchases, so any other charge is described in the error.
pub async fn search_database_then_providers(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    term: &SearchTerm,
) -> Result<SearchResult, StoreError> {
    let mut result = Box::pin(customer_search::search_term(store, providers, term)).await?;
    // An address may find a returning customer's earlier payments, while the ticket is about a charge without a row.
    if (result.matches.iter()).all(|found| found.matched != SearchMatchKind::Id) {
        let terms = std::slice::from_ref(term);
        result.add(Box::pin(rowless::search(store, providers, terms)).await?);
    }
    let (true, Some(id)) = (result.matches.is_empty(), term.provider_id()) else {
        return Ok(result);
    };
    match Box::pin(find_charge(store, providers, &id)).await {
        Ok(Some(found)) if found.candidates.is_empty() => {
            let charge = &found.charge;
            let order = charge
                .order
                .as_ref()
                .map(|order| format!(" for order {order}"));
            let why = format!(
                "{} has the charge {} ({}, {}){}, but no payment row belongs to it",
                found.provider,
                charge.provider_ref,
                charge.class,
                charge.money(),
                order.unwrap_or_default(),
            );
            Err(StoreError::CannotAnswer { why })
        }
        Ok(Some(found)) => Ok(found.candidates.into()),
        // Another word of the message may still name the order, and the screen says that finding nothing proves nothing.
        Ok(None) | Err(FindChargeError::Unanswered { .. }) => Ok(result),
        Err(FindChargeError::Store(error)) => Err(error),
    }
}
