//! Asks whether a shop has connected accounts, if its key may not list them.

use discover::write;
use provider::Adapter;
use reconcile::{AccountListFailure, AccountSource};

use super::ask::PromptInputReader;
use super::setup::InitCommandContext;
use crate::cli::connect;
use crate::cli::out::{Failure, Out};

const KEY: &str = "connected_accounts";

const HAS_ACCOUNTS: &str = "The key may not list connected accounts. Do you have any, as a platform with Stripe Connect \
    does? Without a no, check is NOT KNOWN until the key may read accounts.";

impl InitCommandContext<'_> {
    /// Writes the answer into `config`, so that the question is asked only once.
    pub(super) async fn ask_about_connected_accounts(
        &self,
        adapters: &[Adapter],
        config: &mut String,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        for adapter in adapters {
            let name = adapter.name.as_str();
            if write::has_provider_key(config, name, KEY) || !self.is_list_refused(adapter).await {
                continue;
            }
            let word = match answers.confirm(HAS_ACCOUNTS, "yes", out) {
                Some(true) => "listed",
                Some(false) => "none",
                None => break,
            };
            *config = write::set_provider_key(config, name, KEY, word)
                .map_err(|why| self.config_left_unchanged_failure(&why))?;
        }
        Ok(())
    }

    async fn is_list_refused(&self, adapter: &Adapter) -> bool {
        let Ok(provider) = connect::open_provider(adapter, self.variable) else {
            return false;
        };
        provider.account_source() == AccountSource::Provider
            && matches!(
                provider.list_accounts(None).await,
                Err(AccountListFailure::Refused(_))
            )
    }
}
