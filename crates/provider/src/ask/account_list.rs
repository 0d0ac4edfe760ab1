//! Reads the refunds or disputes of a whole account, for a provider that cannot list them by charge.
//!
//! The look-ups of one batch share the list, so it is read once however many charges they find.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::Mutex;

use payments::evidence::LookupStep;
use payments::ids::ProviderRef;

use super::super::adapter::{NoSuchObject, Paging};
use super::super::json::{Json, Pointer};
use super::super::object::{FollowUp, Topic};
use super::super::page::{self, Page, target_with_cursor};
use super::together::Key;
use super::{Asking, Expectation};

/// The most pages that are read, because an operator is waiting for the result.
pub const MOST_PAGES: usize = 10;

pub(super) type AccountLists = Mutex<BTreeMap<Key, Arc<AccountList>>>;

/// The request for a list, and how to read its responses.
pub(super) struct AccountRequest<'r> {
    pub target: &'r str,
    pub items: &'r Pointer,
    pub paging: &'r Paging,
    pub empty: &'r [NoSuchObject],
}

#[derive(Debug, Default)]
pub(super) struct AccountList {
    pub items: Vec<Json>,
    /// Why entries may be missing.
    gap: Option<String>,
    steps: Vec<LookupStep>,
}

impl AccountList {
    /// Returns the entries of one charge, or the reason why they are not known.
    pub fn entries_of(&self, id: &ProviderRef, follow_up: &FollowUp) -> Result<Vec<Json>, String> {
        let mut gap = self.gap.clone();
        let mut own = Vec::new();
        for item in &self.items {
            match follow_up.charge_of(item) {
                Some(charge) if charge == id.as_str() => own.push(item.clone()),
                Some(_) => {}
                None => gap = Some("an entry of the list names no charge".to_owned()),
            }
        }
        // One dispute that was not won shows that a charge is disputed, but a sum of refunds needs
        // all of them.
        let is_won = |entry: &Json| follow_up.won.as_ref().is_some_and(|won| won.holds(entry));
        let is_enough = follow_up.topic == Topic::Disputes && !own.iter().all(is_won);
        gap.filter(|_| !is_enough).map_or(Ok(own), Err)
    }
}

impl Asking<'_> {
    /// Returns the list, and adds its requests to `steps` unless they are there already.
    pub(super) async fn account_list(
        &self,
        request: &AccountRequest<'_>,
        steps: &mut Vec<LookupStep>,
    ) -> Arc<AccountList> {
        let key = (self.account.clone(), request.target.to_owned());
        // The lock is held during the requests, so that parallel look-ups wait for them.
        let mut lists = self.account_lists.lock().await;
        let list = if let Some(known) = lists.get(&key) {
            Arc::clone(known)
        } else {
            let mut list = AccountList::default();
            list.gap = self.read_account_list(request, &mut list).await.err();
            Arc::clone(lists.entry(key).or_insert(Arc::new(list)))
        };
        if !list.steps.first().is_some_and(|one| steps.contains(one)) {
            steps.extend(list.steps.iter().cloned());
        }
        list
    }

    async fn read_account_list(
        &self,
        request: &AccountRequest<'_>,
        list: &mut AccountList,
    ) -> Result<(), String> {
        let expected = Expectation {
            absent: request.empty,
            ..Expectation::default()
        };
        let mut cursor: Option<String> = None;
        for _ in 0..MOST_PAGES {
            let target = match &cursor {
                Some(cursor) => target_with_cursor(request.target, request.paging, cursor),
                None => request.target.to_owned(),
            };
            let response = self.follow_up_request(expected, &target, &mut list.steps);
            let Some(json) = response.await? else {
                return Ok(());
            };
            let items = page::list(&json, request.items)?;
            list.items.extend_from_slice(items);
            cursor = Page::of_length(items.len()).next(&json, request.paging, cursor.as_ref())?;
            if cursor.is_none() {
                return Ok(());
            }
        }
        Err(format!("the list has more than {MOST_PAGES} pages"))
    }
}
