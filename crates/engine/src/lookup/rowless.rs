//! Charges that have no payment row, because the webhook handler inserts it or a transaction was rolled back.
//!
//! Live reconciliation finds them. This module makes them readable as operations, names their payers, and finds them
//! for a ticket.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::account::CONCURRENT_READS;
use crate::service_store::ServiceStore;
use futures_util::future::join_all;
use monitor::store_error::StoreError;
use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, ProviderRef, RecordId};
use reconcile::ReconciliationFinding;
use triage::search_result::{SearchRemark, SearchResult};
use triage::search_term::{AmountAndDateTerm, SearchTerm};

use crate::account::ProviderAccountContext;
use crate::account::calibration::calibrate_provider;
use payments::names::PaymentDisplayInfo;
use triage::candidates::{
    MAX_SEARCH_CANDIDATES, MatchedField, PaymentSearchMatch, SearchMatchKind,
};

/// The number of charges without a row, the newest first, whose payer is read from the provider. No payer is saved.
pub const MAX_PAYERS_READ: usize = 200;

pub(crate) const MATCHED_AS: &str = "a charge without a row";

pub struct RowlessCharge {
    pub finding: ReconciliationFinding,
    pub order_code: Option<OrderId>,
    /// The order's e-mail address, or else the charge's.
    pub email: Option<String>,
    /// The provider's id of the customer.
    pub customer: Option<String>,
}

impl RowlessCharge {
    pub fn payer(&self) -> Option<&str> {
        self.email.as_deref().or(self.customer.as_deref())
    }

    pub fn order_number(&self) -> Option<&OrderId> {
        self.order_code.as_ref().or(self.finding.order.as_ref())
    }

    fn into_match(self) -> PaymentSearchMatch {
        PaymentSearchMatch {
            id: RecordId::of_charge(&self.finding.charge),
            order: self.finding.order,
            payment: None,
            field: MatchedField::Other(MATCHED_AS.to_owned()),
            money: self.finding.money,
            at: Some(self.finding.at),
            matched: SearchMatchKind::Id,
            names: PaymentDisplayInfo {
                order_code: self.order_code,
                email: self.email,
                ..PaymentDisplayInfo::default()
            },
        }
    }

    fn is_named_by(&self, text: &str) -> bool {
        let names = [
            self.order_code.as_ref().map(OrderId::as_str),
            self.finding.order.as_ref().map(OrderId::as_str),
            self.email.as_deref(),
        ];
        names
            .into_iter()
            .flatten()
            .any(|name| name.eq_ignore_ascii_case(text))
    }
}

/// Tells the store about the charges behind these operations, so that it can read them. They come from the saved state
/// of live reconciliation, which a later lookup corrects, or else from the provider. A charge that cannot be read or
/// matched to our rows stays unknown to the store, and no error is reported.
pub async fn load_operations(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    ids: &[RecordId],
) {
    let mut unread: Vec<ProviderRef> = ids.iter().filter_map(RecordId::as_charge).collect();
    unread.retain(|id| is_unread(store, id));
    if unread.is_empty() {
        return;
    }
    for account in providers {
        account.ensure_state_loaded().await;
        for saved in unread.iter().filter_map(|id| account.tracked_charge(id)) {
            store.remember_rowless_charge(account.name(), &saved.charge);
        }
    }
    for account in providers {
        unread.retain(|id| is_unread(store, id));
        if unread.is_empty() {
            return;
        }
        // The calibration learns which fields of a charge name our orders.
        account.reuse_saved_calibration();
        calibrate_provider(store, account.provider()).await;
        let mut charges = read_charges_by_id(account, &unread).await.charges;
        let links = account.provider().charge_fields_holding_our_ids();
        if store
            .attribute_charges_to_rows(&mut charges, &links)
            .await
            .is_ok()
        {
            for charge in &charges {
                store.remember_rowless_charge(account.name(), charge);
            }
        }
    }
}

fn is_unread(store: &ServiceStore, charge: &ProviderRef) -> bool {
    store.rowless_charge(&RecordId::of_charge(charge)).is_none()
}

#[derive(Default)]
pub(crate) struct ReadCharges {
    pub charges: Vec<ObservedCharge>,
    /// Why a request failed. A charge that the provider does not know is no failure.
    pub failure: Option<String>,
}

pub(crate) async fn read_charges_by_id(
    account: &ProviderAccountContext,
    ids: &[ProviderRef],
) -> ReadCharges {
    let mut read = ReadCharges::default();
    for some in ids.chunks(CONCURRENT_READS) {
        let mut reads = Vec::new();
        for id in some {
            reads.push(Box::pin(account.read_charge_on_any_account(id)));
        }
        for reading in join_all(reads).await {
            match reading {
                Ok(found) => read.charges.extend(found.map(|found| found.charge)),
                Err(why) => read.failure = Some(why),
            }
        }
    }
    read
}

/// Adds to each finding what our database knows about its order.
pub async fn with_orders(
    store: &ServiceStore,
    findings: Vec<ReconciliationFinding>,
) -> Result<Vec<RowlessCharge>, StoreError> {
    if findings.is_empty() {
        return Ok(Vec::new());
    }
    let orders: Vec<_> = findings
        .iter()
        .map(|finding| (None, finding.order.as_ref()))
        .collect();
    let names = store.customer_details_by_ids(&orders).await?;
    let mut charges = Vec::new();
    for (finding, names) in findings.into_iter().zip(names) {
        charges.push(RowlessCharge {
            finding,
            order_code: names.order_code,
            email: names.email,
            customer: None,
        });
    }
    Ok(charges)
}

/// Asks the providers for the payers that the orders do not name. Returns a remark for each provider at which some
/// stay unread.
pub async fn add_payers(
    providers: &[Arc<ProviderAccountContext>],
    charges: &mut [RowlessCharge],
) -> Vec<SearchRemark> {
    let mut remarks = Vec::new();
    for account in providers {
        let unnamed = charges
            .iter()
            .filter(|charge| charge.email.is_none() && charge.finding.provider == *account.name());
        let mut ids: Vec<ProviderRef> = unnamed
            .map(|charge| charge.finding.charge.clone())
            .collect();
        let beyond_limit = ids.len().saturating_sub(MAX_PAYERS_READ);
        ids.truncate(MAX_PAYERS_READ);
        let ReadCharges {
            charges: read,
            failure,
        } = read_charges_by_id(account, &ids).await;
        let gap = match failure {
            Some(why) => Some(format!("a charge without a row could not be read ({why})")),
            None if beyond_limit > 0 => Some(format!(
                "only the newest {MAX_PAYERS_READ} charges without a row were read"
            )),
            None => None,
        };
        remarks.extend(gap.map(|why| SearchRemark::CustomersNotRead {
            provider: account.name().clone(),
            why,
        }));
        for read in read {
            if let Some(charge) = charges
                .iter_mut()
                .find(|charge| read.is_known_by_id(&charge.finding.charge))
            {
                charge.email = read.details.email;
                charge.customer = read.details.customer;
            }
        }
    }
    remarks
}

/// Finds the charges without a row that one of these terms names, by their order or their payer's e-mail address.
pub async fn search(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    terms: &[SearchTerm],
) -> Result<SearchResult, StoreError> {
    let mut result = SearchResult::default();
    let mut texts = Vec::new();
    for term in terms {
        match term {
            // An address is searched for as a hint, together with the rows that have it.
            SearchTerm::Id(text) | SearchTerm::Respelled(text) if !text.contains('@') => {
                texts.push(text);
            }
            SearchTerm::Hint(text) if text.contains('@') => texts.push(text),
            SearchTerm::Id(_)
            | SearchTerm::Respelled(_)
            | SearchTerm::Hint(_)
            | SearchTerm::Card(..)
            | SearchTerm::OrderNumber(_)
            | SearchTerm::Paid(_) => {}
        }
    }
    if texts.is_empty() {
        return Ok(result);
    }
    let mut charges = with_orders(store, newest_findings(store, providers).await).await?;
    if texts.iter().any(|text| text.contains('@')) {
        for remark in add_payers(providers, &mut charges).await {
            result.add_remark(remark);
        }
    }
    let mut purchases = BTreeSet::new();
    charges.retain(|charge| {
        texts.iter().any(|text| charge.is_named_by(text))
            && purchases.insert(charge.finding.purchase())
    });
    result.matches = charges.into_iter().map(RowlessCharge::into_match).collect();
    Ok(result)
}

/// Finds the charges without a row of an amount and a day. They identify nobody, so support has to confirm the customer.
pub(crate) async fn search_by_amount(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    paid: &AmountAndDateTerm,
) -> Result<SearchResult, StoreError> {
    let mut findings = newest_findings(store, providers).await;
    findings.retain(|finding| paid.fits(finding.money.as_ref(), finding.at));
    findings.truncate(MAX_SEARCH_CANDIDATES);
    let weak = |charge: RowlessCharge| PaymentSearchMatch {
        field: MatchedField::AmountAndDay,
        matched: MatchedField::AmountAndDay.kind(),
        ..charge.into_match()
    };
    let charges = with_orders(store, findings).await?;
    Ok(charges.into_iter().map(weak).collect::<Vec<_>>().into())
}

async fn newest_findings(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
) -> Vec<ReconciliationFinding> {
    let mut findings = Vec::new();
    for account in providers {
        account.ensure_state_loaded().await;
        findings.extend(account.findings_in(store));
    }
    findings.retain(|finding| finding.record.is_none());
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.at));
    findings
}
