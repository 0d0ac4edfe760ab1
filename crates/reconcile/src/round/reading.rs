//! Reads single charges by their ids, and keeps those that are not final current.

use std::collections::BTreeMap;

use super::ReconciliationRound;
use crate::list_check::charge_id_and_aliases;
use crate::periods::CHARGES_PER_PAGE;
use crate::rows::PaymentRow;
use crate::state::{CachedChargeIdLookup, ReconciliationFailure};
use crate::tracked::{
    ChargeFetchMethod, ChargeId, ChargePresenceAtProvider, Custody, MAX_CHARGE_REFETCH_INTERVAL,
    TrackedCharge,
};
use crate::{ListFailure, ListedCharge};
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::ProviderRef;
use payments::time::{Instant, Seconds, age};

/// The number of charges that are read at the same time.
const READS_PER_STEP: usize = 8;

/// After this many failed reads, the provider counts as down and the round ends.
const MAX_FAILED_READS: usize = READS_PER_STEP;

/// More changed charges than this are read only after the lists, which may show most of them.
const MAX_CHANGES_BEFORE_LISTS: usize = CHARGES_PER_PAGE;

/// The maximum number of known charges that one round reads again.
const MAX_REFETCHES_PER_ROUND: usize = 50;

/// The maximum number of ids of open payments that one round reads.
const MAX_OPEN_PAYMENT_FETCHES_PER_ROUND: usize = 8;

/// How often a payment attempt from before the reconciliation window is fetched again while the customer can still pay
/// it.
const PAYABLE_ATTEMPT_REFETCH_INTERVAL: Seconds = Seconds(86_400);

impl ReconciliationRound<'_> {
    /// Returns a few charges to read, the most urgent first.
    pub fn next_charges_to_read(&self) -> Vec<ChargeId> {
        let unread = self.first_readable(&self.state.unread);
        if !unread.is_empty() {
            return unread;
        }
        let changed = self.first_readable(&self.state.changed);
        let awaits_lists =
            self.state.changed.len() > MAX_CHANGES_BEFORE_LISTS && self.required_period().is_some();
        if !changed.is_empty() && !awaits_lists {
            return changed;
        }
        self.first_readable(self.queues.optional.iter().rev())
    }

    /// Returns all charges that have to be read before the judgement is complete.
    pub fn ids_to_read(&self) -> Vec<ChargeId> {
        let ids = self.state.unread.difference(&self.queues.unreadable);
        ids.cloned().collect()
    }

    /// Returns the first charges of a queue that have not failed in this round.
    fn first_readable<'q>(&self, queue: impl IntoIterator<Item = &'q ChargeId>) -> Vec<ChargeId> {
        // At such a provider, one reading may answer for several of the queued ids.
        let is_one_by_one = self.scope.capabilities.list.is_none()
            || self.scope.capabilities.lists_partial_charge_data();
        let readable = (queue.into_iter()).filter(|one| {
            !self.queues.unreadable.contains(one) && !self.accounts.failed.contains(&one.account)
        });
        let most = if is_one_by_one { 1 } else { READS_PER_STEP };
        readable.take(most).cloned().collect()
    }

    /// Leaves a charge that could not be read to the next round. Fails once the provider seems to be down.
    pub fn note_failed_read(
        &mut self,
        asked: ChargeId,
        why: &str,
    ) -> Result<(), ReconciliationFailure> {
        if let Some(kept) = self.state.tracked.get_mut(&asked.id)
            && kept.charge.why_unreadable().is_some()
        {
            // The summary names it already.
            kept.read_at = self.now;
            self.dequeue(&asked);
            return Ok(());
        }
        let why = format!("{} cannot be read: {why}", asked.id);
        self.note_failure(asked.account.as_ref(), ListFailure::unavailable(why));
        self.queues.unreadable.insert(asked);
        let is_outage = self.queues.unreadable.len() >= MAX_FAILED_READS;
        self.failure
            .clone()
            .filter(|_| is_outage)
            .map_or(Ok(()), Err)
    }

    pub(super) fn dequeue(&mut self, asked: &ChargeId) {
        self.state.unread.remove(asked);
        self.state.changed.remove(asked);
        self.queues.optional.retain(|one| one != asked);
        self.needs_judging = true;
    }

    pub(super) fn has_only_partial_charge_data(&self, charge: &TrackedCharge) -> bool {
        self.scope.capabilities.lists_partial_charge_data()
            && charge.source == ChargeFetchMethod::List
            && charge.presence == ChargePresenceAtProvider::Found
    }

    pub(super) fn track_charge(&mut self, mut charge: TrackedCharge) {
        if self.has_only_partial_charge_data(&charge) {
            // An abridged item never replaces the whole charge, which shows refunds and disputes.
            let mut kept =
                charge_id_and_aliases(&charge.charge).filter_map(|id| self.state.tracked.get(id));
            if let Some(kept) = kept.find(|kept| {
                kept.presence == ChargePresenceAtProvider::Found
                    && kept.custody != Custody::Inherited
                    && kept.source == ChargeFetchMethod::Id
            }) {
                if kept.charge.class.has_ever_moved_money()
                    != charge.charge.class.has_ever_moved_money()
                {
                    self.state.unread.insert(charge.id_with_account());
                }
                return;
            }
            let is_final = charge.charge.class == ChargeStatusClass::Reversed
                && self.cached_charge_state(charge.id()) == Some(ChargeStatusClass::Reversed);
            if !is_final {
                self.state.unread.insert(charge.id_with_account());
            }
        }
        let ids: Vec<ProviderRef> = charge.charge.aliases.clone();
        for id in ids.iter().chain([&charge.id().clone()]) {
            if let Some(earlier) = self.state.tracked.remove(id) {
                charge.merge_earlier_fetch(earlier.into_inner());
            }
        }
        self.state
            .tracked
            .insert(charge.id().clone(), charge.into());
        self.needs_judging = true;
    }

    pub(super) fn cached_charge_state(&self, id: &ProviderRef) -> Option<ChargeStatusClass> {
        self.state.cached_charge_state(id, self.now)
    }

    /// Returns the time since which the unfinished rows are wanted. An abridged list does not show the ids that they store.
    pub fn start_of_open_rows(&self) -> Instant {
        if self.scope.capabilities.lists_partial_charge_data() {
            return Instant::UNIX_EPOCH;
        }
        self.comparison_window().from
    }

    /// Queues the charge ids of a few of the newest unfinished payment rows to be fetched, because a charge list cannot
    /// show that the provider does not know an id. It also queues the tracked charges that were fetched longest ago.
    pub fn queue_open_payment_fetches(&mut self, rows: Vec<PaymentRow>) {
        self.queues.has_open_rows = true;
        // Only its id can tell about a row that is newer than the end of a list that lags.
        let end = self.comparison_window().to;
        let unlisted = rows
            .iter()
            .filter(|row| end < row.created_at && row.created_at < self.now)
            .count();
        let open = rows
            .into_iter()
            .filter(|row| {
                self.state
                    .is_payment_method_of_provider(self.scope, &row.method)
            })
            .filter_map(|row| {
                let id = row.provider_ref?;
                let account = row.account;
                Some(ChargeId { id, account })
            })
            .filter(|one| {
                self.cached_charge_state(&one.id).is_none() && !self.state.is_tracked(&one.id)
            });
        self.queues.optional = open.collect();
        // An abridged list does not show the ids that rows store, so each row has to be read.
        if !self.scope.capabilities.lists_partial_charge_data() {
            self.queues
                .optional
                .truncate(MAX_OPEN_PAYMENT_FETCHES_PER_ROUND.max(unlisted));
        }
        self.queue_refetches();
    }

    /// Whether an attempt that the customer can still pay is due to be read again. If the provider lists it under the
    /// time of its creation, no new period will show that it was paid.
    fn is_attempt_due(&self, attempt: &TrackedCharge) -> bool {
        let pause = if attempt.made_at() < self.comparison_window().from {
            PAYABLE_ATTEMPT_REFETCH_INTERVAL
        } else if attempt.source == ChargeFetchMethod::List
            && !self.scope.capabilities.lists_by_update_time()
        {
            Seconds(age(attempt.made_at(), self.now).0 / 4).min(MAX_CHARGE_REFETCH_INTERVAL)
        } else {
            return false;
        };
        attempt.charge.class == ChargeStatusClass::Open
            && attempt.read_at < self.now
            && pause.after(attempt.read_at) <= self.now
    }

    /// Has the charges that are not final, or have a finding, read again. Where a period has more of them than pages,
    /// as with direct debits, it is listed instead.
    fn queue_refetches(&mut self) {
        let tracked = self
            .state
            .all_tracked()
            .filter(|one| one.is_due_for_refetch(self.now));
        let attempts = (self.state.evidence.charges_without_paid_row())
            .filter(|one| self.is_attempt_due(one) && !self.state.tracked.contains_key(one.id()));
        let mut by_period: BTreeMap<Option<(Instant, usize)>, Vec<&TrackedCharge>> =
            BTreeMap::new();
        for charge in tracked.chain(attempts) {
            // If its period was listed since the charge was read, the list does not show it there.
            let period = self
                .state
                .periods
                .containing(charge.made_at())
                .filter(|period| {
                    charge.presence == ChargePresenceAtProvider::Found
                        && !self.scope.capabilities.lists_by_update_time()
                        && period.listed_at <= charge.read_at
                        && (charge.source == ChargeFetchMethod::List
                            || charge.charge.class == ChargeStatusClass::Pending)
                        && !(charge.source == ChargeFetchMethod::Id
                            && self.scope.capabilities.lists_partial_charge_data())
                });
            let period = period.map(|one| (one.window.from, one.charges / CHARGES_PER_PAGE + 1));
            by_period.entry(period).or_default().push(charge);
        }
        let (mut listed, mut single) = (Vec::new(), Vec::new());
        for (period, charges) in by_period {
            match period {
                Some((from, pages)) if charges.len() > pages => listed.push(from),
                Some(_) | None => single.extend(charges),
            }
        }
        single.sort_by_key(|one| one.read_at);
        let single = single.iter().take(MAX_REFETCHES_PER_ROUND);
        self.queues
            .optional
            .extend(single.map(|one| one.id_with_account()));
        self.state
            .periods
            .mark_due(|one| listed.binary_search(&one.window.from).is_ok());
    }

    /// Notes that a charge that was fetched by `id` must also appear in the provider's charge list, if a paid row
    /// stores that id.
    pub fn expect_paid_rows_charge_in_list(&mut self, id: &ProviderRef, charge: &ObservedCharge) {
        if self.shown.unmatched.remove(id) {
            self.shown.has_our_charge |= self.shown.ids.contains_charge(charge);
            (self.state.list_check).add_expected_charge(charge, &self.shown.ids);
        }
    }

    /// Handles a "not found" response from a provider that hides unpaid checkouts. For an open payment row, that
    /// response does not suggest a wrong provider account, so the provider's list of charges decides whether the
    /// payment was abandoned.
    pub fn note_empty_checkout(&mut self, asked: ChargeId) {
        let kept = self.state.tracked.get(&asked.id);
        let is_expected = kept.is_some_and(|one| {
            one.presence == ChargePresenceAtProvider::Found || one.finding.is_some()
        });
        if is_expected || self.state.unread.contains(&asked) || self.state.changed.contains(&asked)
        {
            return self.process_fetched_charge(asked, None);
        }
        self.queues.optional.retain(|one| *one != asked);
        self.state.evidence.postpone_refetch(&asked.id, self.now);
        self.state.untrack(&asked.id, self.now);
        let resolved = CachedChargeIdLookup {
            charge: asked.id.clone(),
            class: ChargeStatusClass::Unrecognised,
            at: self.now,
        };
        self.state.resolved.insert(asked.id, resolved);
    }

    /// Processes the provider's response to fetching one charge by its id. `found` is `None` if the provider does not
    /// know the id.
    pub fn process_fetched_charge(&mut self, asked: ChargeId, found: Option<ListedCharge>) {
        self.dequeue(&asked);
        let Some(mut listed) = found else {
            self.state.evidence.postpone_refetch(&asked.id, self.now);
            if let Some(kept) = self.state.tracked.get_mut(&asked.id) {
                let was_found = kept.presence == ChargePresenceAtProvider::Found;
                if was_found && kept.custody == Custody::Inherited {
                    return self.state.untrack(&asked.id, self.now);
                }
                // A charge that the provider has shown does not end because its id cannot be read.
                let is_item = was_found && kept.custody == Custody::Item;
                if is_item
                    || (self.scope.capabilities.lists_partial_charge_data()
                        && kept.custody != Custody::Inherited)
                {
                    kept.read_at = self.now;
                    return;
                }
            }
            return self.track_charge(TrackedCharge::for_unknown_id(asked, self.now));
        };
        if !listed.charge.is_known_by_id(&asked.id) {
            listed.charge.aliases.push(asked.id.clone());
        }
        let resolved = CachedChargeIdLookup {
            charge: listed.charge.provider_ref.clone(),
            class: listed.charge.class,
            at: self.now,
        };
        if self.scope.capabilities.lists_partial_charge_data() {
            // The list and the row may each use another of the charge's ids.
            for id in charge_id_and_aliases(&listed.charge) {
                self.state.resolved.insert(id.clone(), resolved.clone());
            }
            for queue in [&mut self.state.unread, &mut self.state.changed] {
                queue.retain(|one| !listed.charge.is_known_by_id(&one.id));
            }
        }
        self.state.resolved.insert(asked.id, resolved);
        (self.state).add_known_aliases(std::slice::from_mut(&mut listed), self.scope.capabilities);
        let is_wanted = self.is_wanted(&listed);
        let mut charge = TrackedCharge::new(listed.charge, asked.account, self.now);
        charge.source = ChargeFetchMethod::Id;
        charge.is_filtered = !is_wanted;
        self.track_charge(charge);
    }
}
