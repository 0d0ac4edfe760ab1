//! Finds the connected accounts of a platform for a lookup or a ticket, and the one that holds a charge.

use std::time::Duration;

use futures_util::future::join_all;

use crate::account::{CONCURRENT_READS, ProviderAccountContext};
use crate::clock;
use payments::ids::{ProviderAccount, ProviderRef};
use payments::time::Instant;
use provider::InspectedCharge;
use reconcile::AccountSource;

/// The longest time that is spent on the list of accounts. The next run goes on with it.
const LIST_TIME_LIMIT: Duration = Duration::from_secs(10);

/// The longest time that a ticket spends asking one account after the other for an id.
pub const ID_SEARCH_TIME_LIMIT: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub struct KnownAccounts {
    /// The accounts with the newest sales come first.
    pub accounts: Vec<ProviderAccount>,
    /// The reason why there may be more.
    pub gap: Option<String>,
}

impl ProviderAccountContext {
    /// Returns the connected accounts. Their list is read first, because a saved one lacks the newest.
    pub(crate) async fn connected_accounts(&self) -> KnownAccounts {
        if self.scope.accounts == AccountSource::Rows {
            return KnownAccounts::default();
        }
        self.ensure_state_loaded().await;
        Box::pin(self.read_account_list(clock::now().0)).await;
        self.read_state(|state| KnownAccounts {
            accounts: state.connected_accounts(),
            gap: state.account_list_gap(&self.scope),
        })
    }

    async fn read_account_list(&self, now: Instant) {
        let elapsed = clock::stopwatch();
        // A round that ends meanwhile would replace the shared state, and with it the pages that were read.
        let mut state = self.read_state(Clone::clone);
        let first = self.provider().list_accounts(None).await;
        state.add_account_page(None, first, &self.scope, now);
        let is_long = state.next_account_cursor().is_some();
        while let Some(cursor) = state.next_account_cursor()
            && elapsed() < LIST_TIME_LIMIT
        {
            let page = self.provider().list_accounts(Some(&cursor)).await;
            state.add_account_page(Some(&cursor), page, &self.scope, now);
        }
        self.adopt_account_list(&state, now);
        if is_long {
            self.save_state(&self.databases()).await;
        }
    }

    /// Reads a charge on the account that is known to hold it, or else on the key's own and then on each connected one.
    pub(crate) async fn read_charge_on_any_account(
        &self,
        id: &ProviderRef,
    ) -> Result<Option<InspectedCharge>, String> {
        self.ensure_state_loaded().await;
        let known = self.account_of_charge(id);
        let found = self.provider().inspect_charge(id, known.as_ref()).await?;
        if found.is_some() {
            return Ok(found);
        }
        let accounts = self.connected_accounts().await;
        Box::pin(self.search_accounts(id, &accounts, ID_SEARCH_TIME_LIMIT)).await
    }

    /// Asks the connected accounts for an id, and remembers the one that has it. Fails if one that may have it is left out.
    pub(crate) async fn search_accounts(
        &self,
        id: &ProviderRef,
        known: &KnownAccounts,
        budget: Duration,
    ) -> Result<Option<InspectedCharge>, String> {
        let elapsed = clock::stopwatch();
        let mut gap = known.gap.clone();
        for (step, accounts) in known.accounts.chunks(CONCURRENT_READS).enumerate() {
            if elapsed() >= budget {
                if step > 0 {
                    self.note_search_in_vain(id);
                }
                return Err(format!(
                    "there was time to ask only {} of its {} connected accounts. Run unstuck \
                     check, which finds a charge without a row on any of them",
                    step * CONCURRENT_READS,
                    known.accounts.len()
                ));
            }
            let mut readings = Vec::new();
            for account in accounts {
                readings.push(self.provider().inspect_charge(id, Some(account)));
            }
            for (account, reading) in accounts.iter().zip(join_all(readings).await) {
                match reading {
                    Ok(Some(found)) => {
                        self.remember_account_of(&found.charge, account);
                        return Ok(Some(found));
                    }
                    Ok(None) => {}
                    Err(why) => gap = Some(format!("account {account}: {why}")),
                }
            }
        }
        if let Some(why) = gap {
            return Err(why);
        }
        self.note_search_in_vain(id);
        Ok(None)
    }
}
