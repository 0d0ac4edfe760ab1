//! Searches for one term of a customer's message in our database, and for a payer at the providers too.
//!
//! Many shops keep the address only at the provider, or in a table that is not mapped. Few keep a card's digits.

use std::sync::Arc;

use super::payers_charges::PayersCharges;
use crate::account::ProviderAccountContext;
use crate::account::request_keys;
use crate::lookup::rowless;
use crate::service_store::ServiceStore;
use crate::support::find_charge::{has_finding, match_of_charge};
use monitor::store_error::StoreError;
use payments::evidence::ObservedCharge;
use payments::names::PaymentDisplayInfo;
use payments::policy::ChargeFilter;
use provider::HttpProvider;
use reconcile::{DatabaseRowMatches, PaymentRow};
use triage::candidates::{MatchedField, PaymentSearchMatch};
use triage::search_result::{SearchRemark, SearchResult};
use triage::search_term::SearchTerm;

pub use super::payers_charges::MAX_CUSTOMERS_PER_ADDRESS;

pub async fn search_term(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    term: &SearchTerm,
) -> Result<SearchResult, StoreError> {
    let mut result = Box::pin(store.search_payments_and_orders(term)).await?;
    if let SearchTerm::Paid(paid) = term {
        result.add(Box::pin(rowless::search_by_amount(store, providers, paid)).await?);
    }
    for account in providers {
        let mut found = PayersCharges::new(store, account);
        match (term, term.address()) {
            (_, Some(address)) => Box::pin(found.find_by_address(address)).await,
            (SearchTerm::Card(digits, paid), None) => {
                Box::pin(found.find_by_card(digits, paid)).await?;
            }
            (_, None) => return Ok(result),
        }
        if let Some(why) = found.gap {
            let provider = account.name().clone();
            result.add_remark(SearchRemark::CustomersNotRead { provider, why });
        }
        if found.charges.is_empty() {
            continue;
        }
        let mut more = Box::pin(match_charges(store, account, found.charges)).await?;
        if term.address().is_none() {
            // Many cards share their digits, so support has to confirm the customer.
            for candidate in &mut more.matches {
                (candidate.field, candidate.matched) =
                    (MatchedField::CardDigits, MatchedField::CardDigits.kind());
            }
        }
        result.add(more);
    }
    let mut providers = providers.iter().map(|account| account.provider());
    if term.address().is_some()
        && !store.knows_addresses()
        && !providers.any(HttpProvider::lists_addresses)
    {
        result.add_remark(SearchRemark::NoAddresses);
    }
    Ok(result)
}

/// Returns the purchases that the ids of these charges lead to, and a remark for each charge that may not be ours.
async fn match_charges(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    mut charges: Vec<ObservedCharge>,
) -> Result<SearchResult, StoreError> {
    let links = account.provider().charge_fields_holding_our_ids();
    store
        .attribute_charges_to_rows(&mut charges, &links)
        .await?;
    Box::pin(request_keys::name_payments(store, account, &mut charges)).await;
    let (ties, _) = store.match_charges_to_rows(&charges).await?;
    // Where other applications share the account, a customer of ours may be theirs too.
    let is_own_customer = !ties.rows.is_empty() && account.scope.filter == ChargeFilter::default();
    let mut result = SearchResult::default();
    for (nth, charge) in charges.iter().enumerate() {
        let rows = rows_of_purchase(&ties, nth);
        if !rows.is_empty() || !charge.class.has_ever_moved_money() {
            result.matches.extend(rows.into_iter().map(match_of_row));
            continue;
        }
        let has_no_row = account.has_one_database()
            && !ties.unreadable.contains_key(&nth)
            && !ties.with_reused_id.contains(&nth);
        let is_ours = is_own_customer
            || ties.orders.contains_key(&nth)
            || has_finding(store, account, charge).await;
        if has_no_row && is_ours {
            store.remember_rowless_charge(account.name(), charge);
            result.matches.push(match_of_charge(charge));
        } else {
            result.add_remark(SearchRemark::UntiedCharge {
                provider: account.name().clone(),
                charge: charge.provider_ref.clone(),
                money: charge.captured(),
            });
        }
    }
    store.add_names(&mut result.matches).await?;
    Ok(result)
}

/// Returns the rows of the purchases to which a charge has its strongest tie.
fn rows_of_purchase(ties: &DatabaseRowMatches, charge: usize) -> Vec<&PaymentRow> {
    let mut own: Vec<_> = ties
        .rows
        .iter()
        .filter(|hit| hit.charge == charge)
        .collect();
    own.sort_by_key(|hit| std::cmp::Reverse(hit.tie));
    let Some(best) = own.first().copied() else {
        return Vec::new();
    };
    own.retain(|hit| {
        hit.tie == best.tie
            || (hit.row.purchase_id() == best.row.purchase_id()
                && hit.stored.tenant == best.stored.tenant)
    });
    own.into_iter().map(|hit| &*hit.row).collect()
}

fn match_of_row(row: &PaymentRow) -> PaymentSearchMatch {
    PaymentSearchMatch {
        id: row.id.clone(),
        order: row.order.clone(),
        payment: Some(row.payment.clone()),
        field: MatchedField::Email,
        money: row.money.clone(),
        at: Some(row.created_at),
        matched: MatchedField::Email.kind(),
        names: PaymentDisplayInfo::default(),
    }
}
