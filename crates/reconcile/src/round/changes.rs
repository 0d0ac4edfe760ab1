//! Finds the charges that have changed since they were compared: through the provider's lists of refunds and disputes,
//! and through the refunds that the shop has booked. Each source continues from its own position.

use super::ReconciliationRound;
use crate::accounts::ChangeListProgress;
use crate::periods::Standing;
use crate::rows::{BookedRefund, BookedRefundSelection};
use crate::state::BookedRefundPosition;
use crate::tracked::ChargeId;
use crate::{ListFailure, ListRefusal};
use payments::balance::REFUND_SENDING_GRACE;
use payments::evidence::ChargeStatusClass;
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use payments::time::Seconds;

/// The interval between two listings of refunds and disputes where every round lists the whole window, which shows
/// those of its own charges.
const CHANGE_LIST_INTERVAL: Seconds = Seconds(3_600);

/// The number of booked refunds that one query reads, and the longest period that it searches in a high-volume shop.
const BOOKED_REFUNDS_PER_QUERY: usize = 500;
const HIGH_VOLUME_REFUND_PERIOD: Seconds = Seconds(3_600);

/// The next pages of one list of refunds or disputes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangeListRequest {
    pub account: Option<ProviderAccount>,
    pub list: String,
    pub window: TimeWindow,
    pub cursor: Option<String>,
}

#[derive(Debug, Clone, Default)]
pub struct ChangeListPage {
    /// The ids of the charges that were refunded or disputed.
    pub charges: Vec<ProviderRef>,
    /// The cursor of the next page, if the list goes on.
    pub rest: Option<String>,
    pub refusal: Option<ListRefusal>,
    pub requests: usize,
}

impl ChangeListPage {
    /// A list that the provider has returned before is no limit of that provider, so its rejection is a failure.
    fn unless_withdrawn(self, progress: &ChangeListProgress) -> Result<Self, String> {
        if progress.was_read && self.refusal == Some(ListRefusal::NotOffered) {
            let why = "this list was read before, and is now rejected. Check what lies between unstuck and the \
                       provider, such as a proxy. If the provider has withdrawn the list, remove it from the adapter";
            return Err(why.to_owned());
        }
        Ok(self)
    }
}

impl ReconciliationRound<'_> {
    pub(super) fn plan_change_lists(&mut self) {
        let window = self.comparison_window();
        let shows_changes =
            self.lists_whole_window && !self.scope.capabilities.lists_partial_charge_data();
        for account in self.accounts.listed.iter().rev() {
            let lists = &mut self.state.progress_mut(account.as_ref()).changes;
            let names = || {
                self.scope
                    .change_lists
                    .iter()
                    .chain(&self.scope.failure_list)
            };
            lists.retain(|name, _| names().any(|known| known == name));
            for name in names().rev() {
                let list = lists.entry(name.clone()).or_default();
                let is_recent =
                    (list.listed_to).is_some_and(|at| CHANGE_LIST_INTERVAL.after(at) > window.to);
                if !(shows_changes && is_recent)
                    || list.refusal.is_some()
                    || list.unfinished.is_some()
                {
                    self.queues
                        .change_lists
                        .push((account.clone(), name.clone()));
                }
            }
        }
    }

    pub fn next_change_list(&mut self) -> Option<ChangeListRequest> {
        (self.queues.change_lists).retain(|(account, _)| self.accounts.listed.contains(account));
        let (account, list) = self.queues.change_lists.last()?.clone();
        let progress = self
            .state
            .progress_of(account.as_ref())?
            .changes
            .get(&list)?;
        let to = self.comparison_window().to;
        let from = match progress.listed_to {
            Some(last) => self.overlap.before(last.min(to)),
            // Whoever compared up to the pause may have read this list an interval before that.
            None if self.since < self.comparison_window().from => {
                CHANGE_LIST_INTERVAL.before(self.since)
            }
            None => self.since,
        };
        let (window, cursor) = match progress.unfinished.clone() {
            Some((window, cursor)) => (window, Some(cursor)),
            None => (TimeWindow { from, to }, None),
        };
        Some(ChangeListRequest {
            account,
            list,
            window,
            cursor,
        })
    }

    /// Queues the charges of some pages of refunds or disputes. A list that fails is tried again in the next round.
    pub fn queue_changed_charges(
        &mut self,
        request: ChangeListRequest,
        page: Result<ChangeListPage, String>,
    ) {
        let ChangeListRequest {
            account,
            list,
            window,
            ..
        } = request;
        let end = self.comparison_window().to;
        let progress = self
            .state
            .progress_mut(account.as_ref())
            .changes
            .entry(list.clone())
            .or_default();
        // A cursor may have expired, so a list that has failed starts its period again.
        progress.unfinished = None;
        progress.listed_to.get_or_insert(window.from);
        let page = match page.and_then(|page| page.unless_withdrawn(progress)) {
            Ok(page) => page,
            Err(why) => {
                self.queues.change_lists.pop();
                let failure = ListFailure::unavailable(format!("{list}: {why}"));
                return self.note_failure(account.as_ref(), failure);
            }
        };
        progress.refusal = page.refusal;
        let is_refused = page.refusal.is_some();
        progress.was_read |= !is_refused;
        match page.rest {
            // A list that becomes readable is read for the whole window.
            _ if is_refused => progress.listed_to = None,
            Some(cursor) => progress.unfinished = Some((window, cursor)),
            None => progress.listed_to = Some(window.to),
        }
        if is_refused || progress.listed_to >= Some(end) && progress.unfinished.is_none() {
            self.queues.change_lists.pop();
        }
        self.add_to_request_count(page.requests);
        for id in page.charges {
            let kept = self.state.tracked.get(&id);
            let was_read = kept.is_some_and(|kept| {
                kept.read_at >= self.now && !self.has_only_partial_charge_data(kept)
            });
            if !was_read && !self.shown.whole_ids.contains(&id) {
                let account = account.clone();
                self.state.changed.insert(ChargeId { id, account });
            }
        }
    }

    /// Returns the next refunds that have had their time to reach the provider.
    pub fn next_booked_refunds(&self) -> Option<BookedRefundSelection> {
        let database = *self.queues.refund_databases.first()?;
        let position = self.state.booked_refunds.get(&database);
        let mut to = REFUND_SENDING_GRACE.before(self.now);
        let from = position.map_or(self.since, |position| position.at).min(to);
        if self.state.is_high_volume_shop() {
            to = to.min(HIGH_VOLUME_REFUND_PERIOD.after(from));
        }
        Some(BookedRefundSelection {
            database,
            window: TimeWindow { from, to },
            after: position.and_then(|position| position.payment.clone()),
            most: BOOKED_REFUNDS_PER_QUERY,
        })
    }

    /// Queues the charges whose refund the shop has booked since they were listed. If such a refund was never sent, no
    /// list of the provider's leads to its charge. `refunds` is `None` if the database has not responded.
    pub fn queue_booked_refunds(
        &mut self,
        selection: &BookedRefundSelection,
        refunds: Option<Vec<BookedRefund>>,
    ) {
        let Some(refunds) = refunds else {
            self.queues.refund_databases.remove(&selection.database);
            return;
        };
        let last = refunds.get(selection.most - 1);
        let position = BookedRefundPosition {
            at: last.map_or(selection.window.to, |last| last.at),
            payment: last.map(|last| last.row.payment.clone()),
        };
        if last.is_none() && position.at >= REFUND_SENDING_GRACE.before(self.now) {
            self.queues.refund_databases.remove(&selection.database);
        }
        self.state
            .booked_refunds
            .insert(selection.database, position);
        for BookedRefund { row, at } in refunds {
            let period = self.state.periods.containing(row.created_at);
            let was_listed =
                period.is_some_and(|one| one.listed_at >= at && one.standing != Standing::Stale);
            let is_ours = self
                .state
                .is_payment_method_of_provider(self.scope, &row.method);
            let Some(id) = row.provider_ref.filter(|_| is_ours && !was_listed) else {
                continue;
            };
            let is_refunded = self.cached_charge_state(&id) == Some(ChargeStatusClass::Reversed);
            if !is_refunded && !self.state.is_tracked(&id) && !self.shown.whole_ids.contains(&id) {
                let account = row.account;
                self.state.changed.insert(ChargeId { id, account });
            }
        }
    }
}
