//! Searches for one term of a customer's message in our database, and for an e-mail address at the providers too.
//!
//! Many shops keep the address only at the provider, or in a table that is not mapped. Nothing about a customer is saved.
//!
//! At Stripe, the customers and the newest ten Checkout Sessions with the address are read first. The sessions find
//! guests. Then the charges of the compared period are listed and matched in memory, because a guest's newest purchase
//! may have the address nowhere else. The customers and sessions of connected accounts are not searched.

use std::sync::Arc;
use std::time::Duration;

use crate::account::ProviderAccountContext;
use crate::account::calibration::calibrate_provider;
use crate::account::request_keys;
use crate::charges::{Slice, read_charges};
use crate::clock;
use crate::service_store::ServiceStore;
use crate::support::find_charge::{has_finding, match_of_charge};
use monitor::store_error::StoreError;
use payments::balance::PAYER_HISTORY;
use payments::evidence::ObservedCharge;
use payments::names::PaymentDisplayInfo;
use payments::policy::ChargeFilter;
use payments::query::TimeWindow;
use payments::time::format_duration_for_prose;
use provider::{HttpProvider, ListNotRead};
use reconcile::{DatabaseRowMatches, ListedCharge, PaymentRow};
use triage::candidates::{MatchedField, PaymentSearchMatch};
use triage::search_result::{SearchRemark, SearchResult};
use triage::search_term::SearchTerm;

/// The most customers of one address whose charges are listed. A checkout may create one for each purchase.
pub const MAX_CUSTOMERS_PER_ADDRESS: usize = 10;

/// The time for which charges are listed to find an address.
const LISTING_TIME: Duration = Duration::from_secs(5);

pub async fn search_term(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    term: &SearchTerm,
) -> Result<SearchResult, StoreError> {
    let mut result = Box::pin(store.search_payments_and_orders(term)).await?;
    let Some(address) = term.address() else {
        return Ok(result);
    };
    for account in providers {
        let mut listed = Box::pin(list_charges(store, account.provider(), address)).await;
        Box::pin(listed.add_checkouts(store, account.provider(), address)).await;
        Box::pin(listed.add_from_compared_period(store, account, address)).await;
        if let Some(why) = listed.gap {
            let provider = account.name().clone();
            result.add_remark(SearchRemark::CustomersNotRead { provider, why });
        }
        if !listed.charges.is_empty() {
            result.add(Box::pin(match_charges(store, account, listed.charges)).await?);
        }
    }
    let mut providers = providers.iter().map(|account| account.provider());
    if !store.knows_addresses() && !providers.any(HttpProvider::lists_addresses) {
        result.add_remark(SearchRemark::NoAddresses);
    }
    Ok(result)
}

#[derive(Default)]
struct ChargesOfAddress {
    charges: Vec<ObservedCharge>,
    /// Why there may be more.
    gap: Option<String>,
}

impl ChargesOfAddress {
    async fn add_checkouts(
        &mut self,
        store: &ServiceStore,
        provider: &HttpProvider,
        address: &str,
    ) {
        let checkouts = match provider.find_checkouts(address).await {
            Ok(checkouts) => checkouts,
            // Many keys may not read sessions, since their shops have none.
            Err(ListNotRead::Forbidden) => return,
            Err(ListNotRead::Failed) => {
                self.gap = Some("its Checkout Sessions could not be read".to_owned());
                return;
            }
        };
        if checkouts.len() > MAX_CUSTOMERS_PER_ADDRESS {
            self.gap = Some(format!(
                "only the newest {MAX_CUSTOMERS_PER_ADDRESS} of its {} Checkout Sessions were read",
                checkouts.len()
            ));
        }
        for id in checkouts.iter().take(MAX_CUSTOMERS_PER_ADDRESS) {
            calibrate_provider(store, provider).await;
            match provider.inspect_charge(id, None).await {
                Ok(Some(found)) => self.add(found.charge),
                Ok(None) => {}
                Err(why) => self.gap = Some(why),
            }
        }
    }

    fn add(&mut self, charge: ObservedCharge) {
        self.charges
            .retain(|known| !known.is_same_charge_as(&charge));
        self.charges.push(charge);
    }

    /// Lists the period that live reconciliation compares, newest first, and keeps the charges with this address.
    async fn add_from_compared_period(
        &mut self,
        store: &ServiceStore,
        account: &ProviderAccountContext,
        address: &str,
    ) {
        let provider = account.provider();
        if !provider.lists_addresses() {
            return;
        }
        calibrate_provider(store, provider).await;
        let known = Box::pin(account.connected_accounts()).await;
        let (to, back) = (clock::now().0, account.scope.back);
        let window = TimeWindow {
            from: back.before(to),
            to,
        };
        let connected = known.accounts.iter().cloned().map(Some);
        let accounts: Vec<_> = [None].into_iter().chain(connected).collect();
        let slices = accounts
            .iter()
            .map(|of| Slice::new(of.clone(), window).page_by_page());
        let mut reading = read_charges(&account.provider, slices.collect());
        let listing = async {
            while let Some(charges) = reading.next_charges(0).await {
                self.add_with_address(account, charges, address);
            }
        };
        let ended = clock::with_timeout(LISTING_TIME, listing).await;
        let coverage = reading.into_coverage();
        let results = accounts.iter().map(|of| coverage.of(of.as_ref()));
        let mut failures: Vec<_> = results.filter_map(Result::err).collect();
        if ended.is_none() {
            let all = known.accounts.len();
            self.gap = Some(match coverage.of(None) {
                Err(_) => "there was only time for its newest charges".to_owned(),
                Ok(()) => format!(
                    "there was only time for {} of its {all} connected accounts",
                    all - failures.len()
                ),
            });
            return;
        }
        if let Some(failure) = failures.pop() {
            self.gap = Some(failure.why);
        }
        self.gap = self.gap.take().or(known.gap);
        if self.charges.is_empty() && !store.knows_addresses() {
            self.gap.get_or_insert(format!(
                "the mapping has no `email`, and only the charges of the last {} were listed",
                format_duration_for_prose(back)
            ));
        }
    }

    fn add_with_address(
        &mut self,
        account: &ProviderAccountContext,
        charges: Vec<ListedCharge>,
        address: &str,
    ) {
        for listed in charges {
            let own = listed.charge.details.email.as_deref();
            if own.is_none_or(|own| own.to_lowercase() != address.to_lowercase()) {
                continue;
            }
            if let Some(connected) = &listed.account {
                account.remember_account_of(&listed.charge, connected);
            }
            self.add(listed.charge);
        }
    }
}

async fn list_charges(
    store: &ServiceStore,
    provider: &HttpProvider,
    address: &str,
) -> ChargesOfAddress {
    let mut listed = ChargesOfAddress::default();
    let customers = provider
        .find_customers(address)
        .await
        .unwrap_or_else(|error| {
            let why = match error {
                ListNotRead::Forbidden => "the key may not read customers",
                ListNotRead::Failed => "its customers could not be read",
            };
            listed.gap = Some(why.to_owned());
            Vec::new()
        });
    if customers.is_empty() {
        return listed;
    }
    if customers.len() > MAX_CUSTOMERS_PER_ADDRESS {
        listed.gap = Some(format!(
            "more than {MAX_CUSTOMERS_PER_ADDRESS} customers have it"
        ));
    }
    // The calibration learns which fields of a charge name our orders.
    calibrate_provider(store, provider).await;
    let to = clock::now().0;
    let history = [TimeWindow {
        from: PAYER_HISTORY.before(to),
        to,
    }];
    for customer in customers.iter().take(MAX_CUSTOMERS_PER_ADDRESS) {
        match provider
            .list_charges_of_customer(customer, &history, None)
            .await
        {
            Some(Ok(charges)) => listed.charges.extend(charges),
            Some(Err(why)) => listed.gap = Some(why),
            None => listed.gap = Some("its adapter cannot list a customer's charges".to_owned()),
        }
    }
    listed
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
