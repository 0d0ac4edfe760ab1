//! Lists the connected accounts of a Stripe platform.

use payments::ids::ProviderAccount;
use reconcile::{AccountListFailure, AccountPage};

use crate::adapter::template::percent_encoded;
use crate::http::HttpProvider;
use crate::response::answer::{classify_response, outage_meaning};
use crate::response::json::{Json, JsonPointer};
use crate::response::page::json_list_at;

/// The list is empty for a shop that is no platform.
pub(crate) const STRIPE_ACCOUNTS_PATH: &str = "/v1/accounts?limit=100";

impl HttpProvider {
    /// Whether the key may have connected accounts. One that `headers` chooses has none of its own.
    pub fn can_list_accounts(&self) -> bool {
        let header = self.declared.account_header.as_ref();
        self.is_stripe()
            && self.can_list_charges_by_time()
            && header.is_some_and(|header| !self.declared.headers.contains_key(header))
    }

    /// Reads the page of connected accounts that follows `cursor`. Only their ids are kept.
    pub async fn list_accounts(
        &self,
        cursor: Option<&str>,
    ) -> Result<AccountPage, AccountListFailure> {
        let target = match cursor {
            Some(last) => format!(
                "{STRIPE_ACCOUNTS_PATH}&starting_after={}",
                percent_encoded(last)
            ),
            None => STRIPE_ACCOUNTS_PATH.to_owned(),
        };
        let reply = self.request_list_page(&target, None).await;
        let reply = reply.map_err(|unanswered| {
            if unanswered.is_cut_off {
                return AccountListFailure::Blocked(unanswered.why);
            }
            AccountListFailure::Unavailable(unanswered.why)
        })?;
        let failure = match reply.status {
            status if outage_meaning(status).is_some() => AccountListFailure::Unavailable,
            400.. => AccountListFailure::Refused,
            _ => AccountListFailure::Blocked,
        };
        let body = classify_response(&reply, &[], &self.declared, &self.client);
        body.and_then(|body| parse_page(&body.unwrap_or(Json::Null), cursor))
            .map_err(failure)
    }
}

fn parse_page(page: &Json, cursor: Option<&str>) -> Result<AccountPage, String> {
    let mut accounts = Vec::new();
    for item in json_list_at(page, &JsonPointer::from_dotted("data"))? {
        let id = item.member_text("id").filter(|id| id.starts_with("acct_"));
        accounts.push(ProviderAccount::new(
            id.ok_or("the list has something that is no account")?,
        ));
    }
    let last = accounts.last().map(ProviderAccount::as_str);
    let rest = match page.value_at(&JsonPointer::from_dotted("has_more")) {
        Some(Json::Truth(false)) => None,
        Some(Json::Truth(true)) if last.is_some() && last != cursor => last.map(str::to_owned),
        Some(_) | None => return Err("the response does not say where the list goes on".to_owned()),
    };
    Ok(AccountPage { accounts, rest })
}
