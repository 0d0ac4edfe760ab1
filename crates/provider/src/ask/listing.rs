//! Lists everything that happened in a period, for live reconciliation.

use std::collections::BTreeSet;

use payments::evidence::{Class, LookupStep, Observed};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::links::LinkFields;
use payments::query::Window;
use payments::time::{Instant, Seconds};

use super::super::adapter::{Detail, LookUp, Support};
use super::super::checkout;
use super::super::object::ObjectKind;
use super::super::read::Charge;
use super::parts::split_period;
use super::{Asking, Completeness};

/// The number of pages of a [`ChargeList`] that are in memory at once.
const PAGES_AT_ONCE: usize = 6;

/// The most charges whose wrappers are fetched one by one. For more, listing the wrappers is
/// cheaper.
pub(super) const FEW_CHARGES: usize = 2;

/// Most customers pay within this time of opening a checkout. Older wrappers are asked for one by one.
pub(super) const USUAL_CHECKOUT: Seconds = Seconds(3_600);

/// The unread part of the charges made in a period.
#[derive(Debug)]
pub struct ChargeList {
    window: Window,
    account: Option<ProviderAccount>,
    cursor: Option<String>,
    /// Wrappers that were listed and may belong to charges of later pages.
    wrappers: Vec<Charge>,
    wrappers_listed_from: Option<Instant>,
}

impl From<Window> for ChargeList {
    fn from(window: Window) -> Self {
        Self {
            window,
            account: None,
            cursor: None,
            wrappers: Vec::new(),
            wrappers_listed_from: None,
        }
    }
}

impl ChargeList {
    /// The same list in another account of the provider, such as a connected account.
    #[must_use]
    pub fn in_account(self, account: Option<ProviderAccount>) -> Self {
        Self { account, ..self }
    }
}

/// A few pages of a [`ChargeList`].
#[derive(Debug)]
pub struct Pages {
    pub charges: Vec<Observed>,
    /// The link fields of each charge, in the same order.
    pub fields: Vec<LinkFields>,
    pub requests: usize,
    /// The remaining pages; `None` at the end of the list.
    pub rest: Option<ChargeList>,
}

/// The charges that got a refund or a dispute in a period.
#[derive(Debug, Default)]
pub struct Changes {
    /// Their main ids.
    pub charges: BTreeSet<ProviderRef>,
    /// The names of the optional lists that the provider refused or did not filter.
    pub refused: BTreeSet<String>,
    pub requests: usize,
}

impl Asking<'_> {
    /// Reads the next pages of a list. Fails if the list cannot be read completely.
    pub async fn pages(
        &mut self,
        look_up: &LookUp,
        mut list: ChargeList,
    ) -> Result<Pages, Completeness> {
        self.account.clone_from(&list.account);
        let cursor = list.cursor.take();
        let (period, older) = split_period(look_up, list.window);
        let mut listed = self
            .list_of_time(look_up, period, cursor, PAGES_AT_ONCE)
            .await;
        let has_more = match listed.rest {
            Completeness::Complete => {
                list.window = older.unwrap_or(period);
                older.is_some()
            }
            Completeness::TooLong(_) => true,
            rest @ (Completeness::Unpaged
            | Completeness::FilterIgnored
            | Completeness::NoResponse { .. }
            | Completeness::NotAsked(_)
            | Completeness::Unsupported(_)) => return Err(rest),
        };
        list.cursor = listed.cursor;
        let steps = &mut listed.steps;
        // A declined attempt says nothing about its payment intent, which a later attempt may have paid.
        let charges = listed.charges.into_iter().map(Charge::alone_if_declined);
        let mut charges = self.with_parents(charges.collect(), steps).await;
        checkout::assign_to_paying(&mut charges);
        for object in self.adapter.used_wrappers() {
            self.add_wrappers(object, &mut charges, &mut list, steps)
                .await?;
        }
        let mut observed = Vec::with_capacity(charges.len());
        let mut fields = Vec::with_capacity(charges.len());
        for charge in charges {
            let charge = match look_up.detail {
                Detail::Whole => self.with_disputes(charge, steps).await,
                Detail::Abridged => charge,
            };
            observed.push(charge.whole.map_err(super::no_response)?);
            fields.push(charge.link_fields);
        }
        Ok(Pages {
            charges: observed,
            fields,
            requests: steps.len(),
            rest: has_more.then_some(list),
        })
    }

    /// Gives each charge the id and the links of its wrapper of one kind.
    async fn add_wrappers(
        &mut self,
        object: &ObjectKind,
        charges: &mut [Charge],
        list: &mut ChargeList,
        steps: &mut Vec<LookupStep>,
    ) -> Result<(), Completeness> {
        let oldest = charges.iter().filter_map(|one| one.created_at).min();
        let newest = charges.iter().filter_map(|one| one.created_at).max();
        if let (Some(oldest), Some(newest), Some(look_up)) =
            (oldest, newest, self.adapter.list_of(object))
            && charges.len() > FEW_CHARGES
        {
            let window = Window {
                from: USUAL_CHECKOUT.before(oldest),
                to: list.wrappers_listed_from.unwrap_or(newest).min(newest),
            };
            let listed = self
                .list_of_time(look_up, window, None, self.limits.pages)
                .await;
            steps.extend(listed.steps);
            if matches!(listed.rest, Completeness::NoResponse { .. }) {
                return Err(listed.rest);
            }
            list.wrappers.extend(listed.charges);
            list.wrappers_listed_from = Some(window.from);
        }
        for charge in charges.iter_mut().filter(|one| one.class != Class::Failed) {
            let wrapper = match list.wrappers.iter().find(|one| one.is_same_as(charge)) {
                Some(listed) => Some(listed.clone()),
                None => self.wrapper_of(charge, object, steps).await?,
            };
            if let Some(wrapper) = wrapper {
                *charge = charge.clone().joined_with(&wrapper);
            }
        }
        // Later pages hold older charges, and a wrapper is older than its charge.
        list.wrappers
            .retain(|one| oldest.is_none() || one.created_at <= oldest);
        Ok(())
    }

    /// Lists the refunds and disputes of a period.
    pub async fn changes(&self, window: Window) -> Result<Changes, Completeness> {
        let mut changes = Changes::default();
        for look_up in &self.adapter.changes {
            let listed = self
                .list_of_time(look_up, window, None, self.limits.pages)
                .await;
            let is_refused = matches!(
                listed.rest,
                Completeness::Unsupported(_)
                    | Completeness::FilterIgnored
                    | Completeness::TooLong(_)
            );
            if is_refused && look_up.support == Support::Optional {
                changes.refused.insert(look_up.name.clone());
            } else if listed.rest != Completeness::Complete {
                return Err(listed.rest);
            }
            changes.requests = changes.requests.saturating_add(listed.steps.len());
            let charges = listed.charges.iter().filter_map(Charge::refers_to);
            changes.charges.extend(charges.cloned());
        }
        Ok(changes)
    }
}
