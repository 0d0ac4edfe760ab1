//! Reads the refunds, disputes or parent objects of a whole account, where they are not fetched by charge.
//!
//! The lookups of one batch share the list, so it is read once however many charges they find.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::Mutex;

use payments::evidence::LookupTraceEntry;
use payments::ids::ProviderRef;

use super::LookupRunner;
use super::request::{RequestOptions, add_steps_once};
use super::together::ListCacheKey;
use crate::adapter::object::{RefundOrDisputeLookup, RefundsOrDisputes};
use crate::adapter::{NotFoundPattern, Paging};
use crate::json::{Json, JsonPointer};
use crate::response::page::{self, ParsedChargePage, request_path_with_cursor};

/// The maximum number of pages that are read from an account's list of refunds or disputes. There is a limit because an
/// operator is waiting for the result.
pub const MAX_REFUND_OR_DISPUTE_LIST_PAGES: usize = 10;

pub(super) type AccountListCache = Mutex<BTreeMap<ListCacheKey, Arc<AccountList>>>;

pub(super) struct AccountListRequest<'r> {
    pub target: &'r str,
    pub items: &'r JsonPointer,
    pub paging: &'r Paging,
    pub empty: &'r [NotFoundPattern],
}

#[derive(Debug, Default)]
pub(super) struct AccountList {
    pub items: Vec<Json>,
    /// The reason why the list may lack some items.
    gap: Option<String>,
    steps: Vec<LookupTraceEntry>,
}

impl AccountList {
    /// Returns the refunds or disputes of one charge, or the reason why they are not known.
    pub fn entries_of(
        &self,
        id: &ProviderRef,
        follow_up: &RefundOrDisputeLookup,
    ) -> Result<Vec<Json>, String> {
        let mut gap = self.gap.clone();
        let mut own = Vec::new();
        for item in &self.items {
            match follow_up.charge_id_of_refund_or_dispute(item) {
                Some(charge) if charge == id.as_str() => own.push(item.clone()),
                Some(_) => {}
                None => gap = Some("an entry of the list names no charge".to_owned()),
            }
        }
        // One dispute that was not won shows that a charge is disputed, but a sum of refunds needs
        // all of them.
        if follow_up.topic == RefundsOrDisputes::Disputes
            && !own.iter().all(|dispute| follow_up.is_won(dispute))
        {
            return Ok(own);
        }
        gap.map_or(Ok(own), Err)
    }
}

impl LookupRunner<'_> {
    pub(super) async fn account_list(
        &self,
        request: &AccountListRequest<'_>,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Arc<AccountList> {
        let key = (self.account.clone(), request.target.to_owned());
        // The lock is held during the requests, so that parallel lookups wait for them.
        let mut lists = self.account_lists.lock().await;
        let list = if let Some(known) = lists.get(&key) {
            Arc::clone(known)
        } else {
            let mut list = AccountList::default();
            list.gap = self.fetch_account_list(request, &mut list).await.err();
            Arc::clone(lists.entry(key).or_insert(Arc::new(list)))
        };
        add_steps_once(steps, &list.steps);
        list
    }

    async fn fetch_account_list(
        &self,
        request: &AccountListRequest<'_>,
        list: &mut AccountList,
    ) -> Result<(), String> {
        let options = RequestOptions {
            absent: request.empty,
            ..RequestOptions::default()
        };
        let mut cursor: Option<String> = None;
        for _ in 0..MAX_REFUND_OR_DISPUTE_LIST_PAGES {
            let target = match &cursor {
                Some(cursor) => request_path_with_cursor(request.target, request.paging, cursor),
                None => request.target.to_owned(),
            };
            let response = self.send_follow_up_request(options, &target, &mut list.steps);
            let Some(json) = response.await? else {
                return Ok(());
            };
            let items = page::json_list_at(&json, request.items)?;
            list.items.extend_from_slice(items);
            let page = ParsedChargePage::from_item_count(items.len());
            cursor = page.next(&json, request.paging, cursor.as_ref())?;
            if cursor.is_none() {
                return Ok(());
            }
        }
        Err(format!(
            "the list has more than {MAX_REFUND_OR_DISPUTE_LIST_PAGES} pages"
        ))
    }
}
