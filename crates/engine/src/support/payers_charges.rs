//! Finds the charges of a payer at one provider. Nothing about the payer is saved.
//!
//! The charges that can be named are read first. For an address at Stripe, those are the charges of its customers and of
//! its newest Checkout Sessions. For a card, they are the charges of its amount that the findings and the rows name.
//! Then the period is listed and matched in memory, newest first, for as long as a person would wait.

use std::time::Duration;

use crate::account::ProviderAccountContext;
use crate::account::calibration::calibrate_provider;
use crate::charges::{Slice, read_charges};
use crate::clock;
use crate::lookup::rowless::{MAX_PAYERS_READ, read_charges_by_id};
use crate::service_store::ServiceStore;
use monitor::store_error::StoreError;
use payments::balance::PAYER_HISTORY;
use payments::evidence::ObservedCharge;
use payments::ids::{ProviderRef, RecordId};
use payments::query::TimeWindow;
use payments::time::format_duration_for_prose;
use provider::ListNotRead;
use store::RecordUse;
use triage::candidates::MAX_SEARCH_CANDIDATES;
use triage::search_term::{AmountAndDateTerm, SearchTerm};

/// The most customers of one address whose charges are listed. A checkout may create one for each purchase.
pub const MAX_CUSTOMERS_PER_ADDRESS: usize = 10;

/// The time for which charges are listed to find a payer.
const LISTING_TIME: Duration = Duration::from_secs(5);

pub(super) struct PayersCharges<'a> {
    store: &'a ServiceStore,
    account: &'a ProviderAccountContext,
    pub charges: Vec<ObservedCharge>,
    /// Why there may be more.
    pub gap: Option<String>,
}

impl<'a> PayersCharges<'a> {
    pub fn new(store: &'a ServiceStore, account: &'a ProviderAccountContext) -> Self {
        Self {
            store,
            account,
            charges: Vec::new(),
            gap: None,
        }
    }

    pub async fn find_by_address(&mut self, address: &str) {
        Box::pin(self.add_of_customers(address)).await;
        Box::pin(self.add_checkouts(address)).await;
        if !self.account.provider().lists_addresses() {
            return;
        }
        // A guest's newest purchase may have the address nowhere but on its charge.
        let (to, back) = (clock::now().0, self.account.scope.back);
        let has_address = |charge: &ObservedCharge| {
            let own = charge.details.email.as_deref();
            own.is_some_and(|own| own.to_lowercase() == address.to_lowercase())
        };
        Box::pin(self.add_listed(
            &[TimeWindow {
                from: back.before(to),
                to,
            }],
            has_address,
        ))
        .await;
        if self.charges.is_empty() && !self.store.knows_addresses() {
            let back = format_duration_for_prose(back);
            self.gap.get_or_insert(format!(
                "the mapping has no `email`, and only the charges of the last {back} were listed"
            ));
        }
    }

    pub async fn find_by_card(
        &mut self,
        digits: &str,
        paid: &AmountAndDateTerm,
    ) -> Result<(), StoreError> {
        let provider = self.account.provider();
        if !provider.shows_card_digits() {
            return Ok(());
        }
        let fits = |charge: &ObservedCharge| {
            charge.details.extras.card_last4.as_deref() == Some(digits)
                && paid.matches_amount(&charge.money())
                && charge.made_at().is_none_or(|at| paid.includes(at))
        };
        self.account.ensure_state_loaded().await;
        let named = self.named_charges_of(paid).await?;
        self.account.reuse_saved_calibration();
        calibrate_provider(self.store, provider).await;
        let read = read_charges_by_id(self.account, &named).await;
        self.charges.extend(read.charges.into_iter().filter(fits));
        self.gap = read.failure;
        if self.charges.is_empty() && provider.can_list_charges_by_time() {
            let now = clock::now().0;
            let windows = paid.spans.iter().map(|span| TimeWindow {
                from: span.from,
                to: span.to.min(now),
            });
            let windows: Vec<TimeWindow> =
                windows.filter(|window| window.from < window.to).collect();
            Box::pin(self.add_listed(&windows, fits)).await;
        }
        Ok(())
    }

    /// Returns the charges of this amount and time that have a finding, and those that a row stores if they are few.
    async fn named_charges_of(
        &self,
        paid: &AmountAndDateTerm,
    ) -> Result<Vec<ProviderRef>, StoreError> {
        let mut findings = self.account.findings_in(self.store);
        findings.retain(|finding| paid.fits(finding.money.as_ref(), finding.at));
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.at));
        let mut ids: Vec<ProviderRef> = findings
            .into_iter()
            .take(MAX_PAYERS_READ)
            .map(|finding| finding.charge)
            .collect();

        let rows = self
            .store
            .search_payments(&SearchTerm::Paid(paid.clone()))
            .await?;
        if rows.len() <= MAX_SEARCH_CANDIDATES {
            let rows: Vec<RecordId> = rows.into_iter().map(|row| row.id).collect();
            let rows = self.store.load_records(&rows, RecordUse::OwnRows).await?;
            ids.extend(
                rows.into_iter()
                    .flatten()
                    .filter_map(|row| row.detail.record.provider_ref),
            );
        }
        ids.sort();
        ids.dedup();
        Ok(ids)
    }

    async fn add_of_customers(&mut self, address: &str) {
        let provider = self.account.provider();
        let customers = provider
            .find_customers(address)
            .await
            .unwrap_or_else(|error| {
                let why = match error {
                    ListNotRead::Forbidden => "the key may not read customers",
                    ListNotRead::Failed => "its customers could not be read",
                };
                self.gap = Some(why.to_owned());
                Vec::new()
            });
        if customers.is_empty() {
            return;
        }
        if customers.len() > MAX_CUSTOMERS_PER_ADDRESS {
            self.gap = Some(format!(
                "more than {MAX_CUSTOMERS_PER_ADDRESS} customers have it"
            ));
        }
        // The calibration learns which fields of a charge name our orders.
        calibrate_provider(self.store, provider).await;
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
                Some(Ok(charges)) => self.charges.extend(charges),
                Some(Err(why)) => self.gap = Some(why),
                None => self.gap = Some("its adapter cannot list a customer's charges".to_owned()),
            }
        }
    }

    async fn add_checkouts(&mut self, address: &str) {
        let provider = self.account.provider();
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
            calibrate_provider(self.store, provider).await;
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

    async fn add_listed(
        &mut self,
        windows: &[TimeWindow],
        is_payers: impl Fn(&ObservedCharge) -> bool,
    ) {
        let account = self.account;
        calibrate_provider(self.store, account.provider()).await;
        let known = Box::pin(account.connected_accounts()).await;
        let connected = known.accounts.iter().cloned().map(Some);
        let accounts: Vec<_> = [None].into_iter().chain(connected).collect();
        let mut slices = Vec::new();
        for of in &accounts {
            slices.extend(
                windows
                    .iter()
                    .map(|window| Slice::new(of.clone(), *window).page_by_page()),
            );
        }
        let mut reading = read_charges(&account.provider, slices);
        let listing = async {
            while let Some(page) = reading.next_charges(0).await {
                for listed in page.into_iter().filter(|listed| is_payers(&listed.charge)) {
                    if let Some(connected) = &listed.account {
                        account.remember_account_of(&listed.charge, connected);
                    }
                    self.add(listed.charge);
                }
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
    }
}
