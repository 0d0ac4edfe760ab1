//! Lists the connected accounts of a Stripe platform, and those of them that have just sold.

use payments::ids::ProviderAccount;
use payments::time::Instant;
use reconcile::{AccountListFailure, AccountPage, AccountSource};

use crate::adapter::template::percent_encoded;
use crate::http::HttpProvider;
use crate::json::{Json, JsonPointer};
use crate::response::answer::classify_response;
use crate::response::page::json_list_at;
use crate::transport::reply::outage_meaning;

/// The list is empty for a shop that is no platform.
pub(crate) const STRIPE_ACCOUNTS_PATH: &str = "/v1/accounts?limit=100";
pub(crate) const STRIPE_FEES_PATH: &str = "/v1/application_fees?limit=100";

impl HttpProvider {
    /// Says whether connected accounts have to be listed. An account that `headers` chooses has none of its own.
    pub fn account_source(&self) -> AccountSource {
        let header = self.declared.account_header.as_ref();
        let can_list = self.is_stripe()
            && self.can_list_charges_by_time()
            && header.is_some_and(|header| !self.declared.headers.contains_key(header));
        if !can_list {
            return AccountSource::Rows;
        }
        self.declared.account_source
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
                return AccountListFailure::Refused(unanswered.why);
            }
            AccountListFailure::Unavailable(unanswered.why)
        })?;
        // A key that is not accepted at all says nothing about this permission.
        let failure = if reply.status == 401 || outage_meaning(reply.status).is_some() {
            AccountListFailure::Unavailable
        } else {
            AccountListFailure::Refused
        };
        let body = classify_response(&reply, &[], &self.declared, &self.client);
        body.and_then(|body| parse_page(&body.unwrap_or(Json::Null), cursor))
            .map_err(failure)
    }

    /// Returns the account and the time of each of the newest sales for which the platform has taken a fee.
    pub async fn list_newest_sellers(&self) -> Result<Vec<(ProviderAccount, Instant)>, String> {
        let reply = self.request_list_page(STRIPE_FEES_PATH, None).await;
        let reply = reply.map_err(|unanswered| unanswered.why)?;
        let page = classify_response(&reply, &[], &self.declared, &self.client)?;
        let page = page.unwrap_or(Json::Null);
        let fees = json_list_at(&page, &JsonPointer::from_dotted("data"))?;
        Ok(fees.iter().filter_map(parse_seller).collect())
    }
}

fn parse_seller(fee: &Json) -> Option<(ProviderAccount, Instant)> {
    // The fee of a destination charge names that charge, which is on the platform's own account.
    if fee.member_text("originating_transaction").is_some() {
        return None;
    }
    let at = Instant::from_timestamp(fee.member_text("created")?.parse().ok()?, 0)?;
    Some((ProviderAccount::new(fee.member_text("account")?), at))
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
