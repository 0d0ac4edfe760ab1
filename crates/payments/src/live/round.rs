//! One round of live reconciliation. It chooses each step and applies the step's results to the
//! state.

mod by_row;
mod for_look_up;

use std::collections::{BTreeMap, BTreeSet};

use super::asked_rows::{RowSelection, RowToAsk};
use super::charge_evidence::{Question, settled_end};
use super::coverage::{self, Coverage};
use super::judge::{Owned, Owner, owners};
use super::list_check::{ListCheck, ListedIds, ids_of};
use super::rows::{Matches, PaymentRow, Placement, RowGroup, RowState, Tie};
use super::state::{
    BUSY_PASS, Backlog, FilterCheck, MOST_TRACKED, Pass, Phase, Problem, ReconciliationState,
    Resolved, Scope,
};
use super::tracked::{ChargeId, Presence, Purchase, Source, Tracked};
use crate::calibration::{Calibration, CalibrationReport};
use crate::evidence::{Class, Observed};
use crate::ids::{PaymentId, ProviderAccount, ProviderRef};
use crate::links::LinkFields;
use crate::query::Window;
use crate::time::{Instant, Seconds};

/// A charge can appear in a list late, and clocks differ, so the newest minutes are listed again.
pub(super) const OVERLAP: Seconds = Seconds(600);

/// The shorter overlap of a busy shop. Ten minutes of its charges would be hundreds of pages in every
/// round.
const BUSY_OVERLAP: Seconds = Seconds(120);

/// How often the whole window is listed again. A window that needs no more requests per account
/// than its newest minutes would is listed in full in every round.
const PASS_EVERY: Seconds = Seconds(3_600);
const CHEAP_PASS: usize = 2;

/// The minimum average number of seconds per request. It limits how often a long pass is repeated.
const SECONDS_PER_REQUEST: u64 = 2;

/// How often refunds and disputes are listed where every round sees those of the window anyway.
const OLD_CHANGES_EVERY: Seconds = Seconds(3_600);

/// How long the response for a stored id is cached, and the maximum size of that cache.
const RESOLVED_FOR: Seconds = Seconds(86_400);
const MOST_RESOLVED: usize = 10_000;

/// The most tracked charges, and the most ids of open payments, that are fetched in one round.
const READ_AGAIN: usize = 10;
const OPEN_IDS: usize = 8;

/// How often an attempt from before the window is read again while the customer can still pay it.
const PAYABLE_EVERY: Seconds = Seconds(86_400);

/// A charge as the provider returned it.
#[derive(Debug, Clone)]
pub struct ListedCharge {
    pub charge: Observed,
    pub fields: LinkFields,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Compares charges and paid rows in both directions.
    Compare,
    /// Searches for the charges of open payments that are older than the window.
    History,
}

/// A time range whose charges are to be listed. The caller may list only its newest part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stretch {
    pub window: Window,
    pub purpose: Purpose,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Pass the result to [`Round::calibrated`].
    Calibrate,
    /// Pass the result to [`Round::take_groups`].
    ReadGroups,
    /// Pass each page to [`Round::take_page`], and then call [`Round::listed`].
    List(Stretch),
    /// Pass the result to [`Round::take_changes`].
    ListChanges(Window),
    /// Pass the result to [`Round::take_open_rows`].
    ReadOpenRows(Window),
    /// Pass the result to [`Round::take_charge`].
    Read(ChargeId),
    /// Pass the rows of both selections to [`Round::take_unpaid_rows`].
    ReadUnpaidRows([RowSelection; 2]),
    /// Pass the result to [`Round::take_responses`].
    AskRows(Vec<RowToAsk>),
    /// Ask about the selected rows of this age band, and then call [`Round::advance_paid_rows`].
    AskPaidRows(usize, RowSelection),
    /// Pass the rows of the tracked charges to [`Round::judge`].
    Judge,
}

/// The next stage of a round. `Read` and `Judge` steps run between stages whenever they are needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Calibration,
    Groups,
    Newest,
    Changes,
    OpenRows,
    /// The index of the next age band of paid rows, where there is no list.
    Paid(usize),
    Older,
}

#[derive(Debug)]
pub struct Round<'r> {
    state: &'r mut ReconciliationState,
    scope: &'r Scope,
    now: Instant,
    stage: Stage,
    needs_judging: bool,
    /// Set when a database did not answer. Listing more would not advance the position.
    is_stalled: bool,
    /// Whether the whole window had been listed before this round, and is not listed again in it.
    is_pass_over: bool,
    listed: Coverage,
    /// The listed periods that are not part of the evidence yet.
    periods: Vec<Window>,
    listed_ids: ListedIds,
    /// The number of listed charges that belong to our rows. One calibrates the list.
    listed_ours: usize,
    /// The ids on paid rows that matched no listed charge.
    unmatched: BTreeSet<ProviderRef>,
    /// The paid rows that a charge of this round has matched, with their times. A row is forgotten
    /// once its time has been compared.
    matched: BTreeMap<(usize, PaymentId), Instant>,
    /// Paid or authorised rows that store the id of a declined attempt. A later attempt with the same id may have succeeded.
    paid_with_declined_id: Vec<(usize, PaymentRow)>,
    /// Charges that seem to pay a row that stores no id. A second one for the same purchase makes both a finding.
    assumed: BTreeMap<Purchase, Tracked>,
    /// The purchases of the tracked charges.
    watched: BTreeSet<Purchase>,
    /// Ids that are read if time allows. The comparison is complete without them.
    optional: Vec<ChargeId>,
    /// The rows that are still to be asked about, where there is no list.
    due_rows: Vec<RowToAsk>,
    row_failure: Option<Problem>,
}

impl<'r> Round<'r> {
    pub fn begin(state: &'r mut ReconciliationState, scope: &'r Scope, now: Instant) -> Self {
        // If the clock was set back, coverage can extend into the future. Discard that part.
        let end = scope.window(now).to;
        state.covered.clip(coverage::until(end));
        let last = state.covered.newest().map_or(end, |newest| newest.to);
        let cheap = CHEAP_PASS.saturating_mul(state.accounts(scope).len());
        let pass = &mut state.pass;
        let window = Window {
            from: scope.back.before(last),
            to: last,
        };
        let is_over = pass.covered.newest_gap(window).is_none();
        let requests = u64::try_from(pass.requests).unwrap_or(u64::MAX);
        let every = PASS_EVERY.max(Seconds(requests.saturating_mul(SECONDS_PER_REQUEST)));
        let is_due = pass.requests <= cheap || every.after(pass.started_at) <= now;
        let overlap = if pass.requests > BUSY_PASS {
            BUSY_OVERLAP
        } else {
            OVERLAP
        };
        let is_pass_over = is_over && !is_due;
        if (is_over && is_due) || state.covered.newest().is_none() {
            *pass = Pass {
                started_at: now,
                ..Pass::default()
            };
        }
        pass.covered.clip(coverage::until(overlap.before(last)));
        state.round_at = Some(now);
        state.requests = 0;
        if state.phase == Phase::NotStarted {
            state.phase = Phase::CatchingUp;
        }
        let purchases = state.tracked.values();
        let watched = purchases.filter_map(|one| one.purchase.clone()).collect();
        Self {
            state,
            scope,
            now,
            stage: Stage::Calibration,
            needs_judging: false,
            is_stalled: false,
            is_pass_over,
            listed: Coverage::default(),
            periods: Vec::new(),
            listed_ids: ListedIds::default(),
            listed_ours: 0,
            unmatched: BTreeSet::new(),
            matched: BTreeMap::new(),
            paid_with_declined_id: Vec::new(),
            assumed: BTreeMap::new(),
            watched,
            optional: Vec::new(),
            due_rows: Vec::new(),
            row_failure: None,
        }
    }

    pub fn state(&self) -> &ReconciliationState {
        self.state
    }

    pub fn backlog(&self) -> Backlog {
        self.state
            .backlog(self.scope, self.now, self.due_rows.len())
    }

    pub fn count_requests(&mut self, requests: usize) {
        self.state.requests = self.state.requests.saturating_add(requests);
    }

    /// Counts the requests of a list of charges.
    pub fn count_list_requests(&mut self, requests: usize, purpose: Purpose) {
        self.count_requests(requests);
        // The requests for new charges would make the pass seem longer with every round.
        if purpose == Purpose::Compare && !self.is_pass_over {
            self.state.pass.requests = self.state.pass.requests.saturating_add(requests);
        }
    }

    fn window(&self) -> Window {
        self.scope.window(self.now)
    }

    /// Returns what to do next, or `None` when the round is complete. The newest charges come first.
    pub fn next_step(&mut self) -> Option<Step> {
        if self.stage == Stage::Calibration {
            return Some(Step::Calibrate);
        }
        if self.stage == Stage::Groups {
            return Some(Step::ReadGroups);
        }
        if self.scope.capabilities.list.is_none() {
            return self.next_row_step();
        }
        let gap = self.state.pass.covered.newest_gap(self.window());
        let compare = gap.map(|window| Stretch {
            window,
            purpose: Purpose::Compare,
        });
        if self.stage == Stage::Newest {
            self.stage = Stage::Changes;
            return compare.map(Step::List).or(Some(Step::Judge));
        }
        if let Some(id) = self.state.unread.first() {
            return Some(Step::Read(id.clone()));
        }
        if self.needs_judging && self.optional.is_empty() {
            return Some(Step::Judge);
        }
        if self.stage == Stage::Changes {
            self.stage = Stage::OpenRows;
            if let Some(window) = self.changes_due() {
                return Some(Step::ListChanges(window));
            }
        }
        if self.stage == Stage::OpenRows {
            self.stage = Stage::Older;
            return Some(Step::ReadOpenRows(self.window()));
        }
        if let Some(id) = self.optional.last() {
            return Some(Step::Read(id.clone()));
        }
        let history = || {
            let window = self.state.history_gap(self.scope, self.now)?;
            let purpose = Purpose::History;
            Some(Stretch { window, purpose })
        };
        let stretch = compare.or_else(history);
        stretch.filter(|_| !self.is_stalled).map(Step::List)
    }

    fn has_listed_window(&self) -> bool {
        self.listed.newest_gap(self.window()).is_none()
    }

    fn changes_due(&self) -> Option<Window> {
        let window = self.window();
        let Some(last) = self.state.changes_listed_to else {
            return Some(window);
        };
        let has_seen_changes = self.has_listed_window() && !self.scope.capabilities.is_abridged();
        let is_due = !has_seen_changes || OLD_CHANGES_EVERY.after(last) <= window.to;
        is_due.then(|| Window {
            from: OVERLAP.before(last.min(window.to)).max(window.from),
            to: window.to,
        })
    }

    /// Nothing is listed after a failed calibration, because an empty list would look like agreement.
    pub fn calibrated(&mut self, report: CalibrationReport) -> Result<(), Problem> {
        if let Calibration::Failed { why } = report.calibration {
            return Err(Problem::Calibration { why });
        }
        self.state.take_calibration(report);
        self.stage = Stage::Groups;
        Ok(())
    }

    pub fn take_groups(&mut self, groups: Vec<RowGroup>) {
        let before = self.state.accounts(self.scope);
        self.state.groups = groups;
        if !self.state.accounts(self.scope).is_subset(&before) {
            // The new account has not been listed at all.
            let window = self.window();
            self.state.covered.clip(window);
            self.state.pass.covered = Coverage::default();
        }
        self.stage = Stage::Newest;
    }

    /// Adds the stored ids that are known to name these charges, so that their rows are found.
    pub fn add_aliases(&self, page: &mut [ListedCharge]) {
        if self.scope.capabilities.is_abridged() {
            for ListedCharge { charge, .. } in page.iter_mut() {
                let resolved = self.state.resolved.get(&charge.provider_ref);
                let main = resolved.map(|one| &one.charge).filter(|id| !charge.is(id));
                charge.aliases.extend(main.cloned());
            }
        }
        for (stored, resolved) in &self.state.resolved {
            for ListedCharge { charge, .. } in page.iter_mut() {
                if charge.is(&resolved.charge) && !charge.is(stored) {
                    charge.aliases.push(stored.clone());
                }
            }
        }
    }

    /// Processes a page of charges and their rows. A charge that agrees with the row that stores it
    /// is not tracked.
    pub fn take_page(
        &mut self,
        page: Vec<ListedCharge>,
        account: Option<&ProviderAccount>,
        purpose: Purpose,
        databases: &[Option<Matches>],
    ) -> Result<(), Problem> {
        self.needs_judging = true;
        let owners = owners(page.len(), databases);
        for (listed, owner) in page.into_iter().zip(owners) {
            self.listed_ids.add(&listed.charge);
            let mut charge = Tracked::new(listed.charge, account.cloned(), self.now);
            let is_stored =
                matches!(&owner, Owner::Purchase(owned) if owned.best.tie == Tie::Stored);
            let is_accepted = self.scope.filter.accepts(&listed.fields);
            charge.is_filtered = !is_accepted;
            self.state.evidence.note(&charge, &owner);
            self.listed_ours +=
                usize::from(matches!(owner, Owner::Purchase(_) | Owner::SomePaidRow));
            if is_stored && is_accepted {
                self.state.filter_check = FilterCheck::AcceptsSome;
            } else if is_stored && self.state.filter_check == FilterCheck::NoneSeen {
                self.state.filter_check = FilterCheck::RejectsAll(charge.id().clone());
            }
            if !is_stored && !is_accepted {
                self.state.tracked.remove(charge.id());
                continue;
            }
            self.state.newest_charge = self.state.newest_charge.max(charge.charge.created_at);
            if let Owner::Purchase(owned) = &owner
                && owned.best.tie >= Tie::Payment
                && (is_stored || owned.best.row.provider_ref.is_none())
                && !super::rows::is_offline(&owned.best.row.method)
            {
                let method = owned.best.row.method.clone();
                self.state.learned_methods.insert(method);
            }
            match (purpose, owner) {
                (Purpose::History, owner) => self.take_old(charge, &owner),
                (Purpose::Compare, owner) if charge.is_unpaid() => {
                    self.take_unpaid(&charge, &owner);
                }
                (Purpose::Compare, Owner::Purchase(owned)) => self.take_owned(charge, &owned),
                (Purpose::Compare, Owner::Nobody) => self.track(charge),
                (Purpose::Compare, Owner::NotKnown | Owner::SomePaidRow) => {
                    if self.state.tracked.contains_key(charge.id()) {
                        self.track(charge);
                    }
                }
            }
        }
        if self.state.tracked.len() > MOST_TRACKED {
            return Err(Problem::TooManyCharges);
        }
        Ok(())
    }

    fn take_owned(&mut self, charge: Tracked, owned: &Owned<'_>) {
        let best = owned.best;
        if best.tie == Tie::Stored && best.row.was_paid() {
            let row = (owned.purchase.database(), best.row.payment.clone());
            self.matched.insert(row, best.row.created_at);
        }
        let is_settled = owned.agrees_with(&charge)
            && !self.watched.contains(&owned.purchase)
            && !self.state.tracked.contains_key(charge.id());
        if is_settled && best.tie == Tie::Stored {
            return;
        }
        let earlier = self.assumed.remove(&owned.purchase);
        let earlier = earlier.filter(|earlier| earlier.id() != charge.id());
        let is_assumable = best.row.provider_ref.is_none()
            && (best.row.method.is_empty() || self.state.is_ours(self.scope, &best.row.method));
        if is_settled && is_assumable && earlier.is_none() {
            self.assumed.insert(owned.purchase.clone(), charge);
            return;
        }
        self.watched.insert(owned.purchase.clone());
        for one in earlier.into_iter().chain([charge]) {
            self.track(one);
        }
    }

    /// Processes a listed charge that is unpaid. A list can show a declined attempt under the same
    /// id as a later successful one, so the state is confirmed with a request by id.
    fn take_unpaid(&mut self, charge: &Tracked, owner: &Owner<'_>) {
        if let Some(kept) = self.state.tracked.get(charge.id()) {
            if kept.read_at < self.now && !kept.is_unpaid() {
                self.state.unread.insert(kept.charge_id());
            }
        } else if let Owner::Purchase(owned) = owner
            && owned.best.tie == Tie::Stored
            && (owned.best.row.state == RowState::Paid
                || owned.best.placement == Placement::HoldRecorded)
        {
            let row = (owned.purchase.database(), owned.best.row.clone());
            self.paid_with_declined_id.push(row);
        }
    }

    /// Tracks a charge from before the window if it may have paid an unfinished payment.
    fn take_old(&mut self, charge: Tracked, owner: &Owner<'_>) {
        let Owner::Purchase(owned) = owner else {
            return;
        };
        let is_recorded = owned.best.tie == Tie::Stored && owned.best.row.was_paid();
        let mut states = owned.rows.iter().map(|hit| hit.row.state);
        if (charge.holds_money() || charge.is_under_way())
            && !is_recorded
            && states.any(|state| state == RowState::Unfinished)
        {
            self.track(charge);
        }
    }

    fn is_abridged(&self, charge: &Tracked) -> bool {
        self.scope.capabilities.is_abridged()
            && charge.source == Source::List
            && charge.presence == Presence::Found
    }

    fn track(&mut self, mut charge: Tracked) {
        if self.is_abridged(&charge) {
            // An abridged item never replaces the whole charge, which shows refunds and disputes.
            let mut kept = ids_of(&charge.charge).filter_map(|id| self.state.tracked.get(id));
            if let Some(kept) =
                kept.find(|kept| kept.presence == Presence::Found && kept.source == Source::Id)
            {
                if kept.charge.class.moved_money() != charge.charge.class.moved_money() {
                    self.state.unread.insert(charge.charge_id());
                }
                return;
            }
            let is_final = charge.charge.class == Class::Reversed
                && self.recent_class(charge.id()) == Some(Class::Reversed);
            if !is_final {
                self.state.unread.insert(charge.charge_id());
            }
        }
        let ids: Vec<ProviderRef> = charge.charge.aliases.clone();
        for id in ids.iter().chain([&charge.id().clone()]) {
            if let Some(earlier) = self.state.tracked.remove(id) {
                charge.inherit(earlier);
            }
        }
        self.state.tracked.insert(charge.id().clone(), charge);
        self.needs_judging = true;
    }

    /// Finishes a time range that was listed completely. `paid` has each database's paid rows of
    /// that range, and those that matched no charge are queued to be fetched by id. The position
    /// advances only if every database responded.
    pub fn listed(&mut self, stretch: Stretch, paid: Vec<Option<Vec<PaymentRow>>>) {
        self.needs_judging = true;
        let is_complete = paid.iter().all(Option::is_some);
        let mut rows = std::mem::take(&mut self.paid_with_declined_id);
        if stretch.purpose == Purpose::Compare {
            for (database, of_database) in paid.into_iter().enumerate() {
                let ours = of_database.into_iter().flatten();
                let ours = ours.filter(|row| self.state.is_ours(self.scope, &row.method));
                rows.extend(ours.map(|row| (database, row)));
            }
        }
        for (database, row) in rows {
            let is_free = row.money.as_ref().is_some_and(|money| money.minor == 0);
            let Some(id) = row.provider_ref.filter(|_| !is_free) else {
                continue;
            };
            let is_settled = |class: Class| {
                class.moved_money() || (row.state == RowState::Refunded && class == Class::Failed)
            };
            if !self.matched.contains_key(&(database, row.payment))
                && !self.recent_class(&id).is_some_and(is_settled)
                && !self.is_tracked(&id)
            {
                let account = row.account;
                self.unmatched.insert(id.clone());
                self.state.unread.insert(ChargeId { id, account });
            }
        }
        if !is_complete {
            self.is_stalled = true;
            return;
        }
        // The remaining ranges are older, and a row is created shortly before its charge.
        let compared = OVERLAP.after(stretch.window.from);
        self.matched.retain(|_, created_at| *created_at < compared);
        self.listed.add(stretch.window);
        self.state.covered.add(stretch.window);
        self.state.pass.covered.add(stretch.window);
        self.periods.push(stretch.window);
    }

    /// Adds the listed periods to the evidence, without the ends in which charges may still appear.
    /// Nothing is added while a charge that was read by its id is missing from the list.
    pub fn settle_periods(&mut self) {
        self.check_list(self.window());
        let periods = std::mem::take(&mut self.periods);
        if self.state.list_check.missing().is_some() {
            return self.state.evidence.distrust_list();
        }
        if self.listed_ours > 0 {
            self.state
                .evidence
                .note_calibrated(Question::List, self.now);
        }
        let list = self.scope.capabilities.list;
        for account in self.state.accounts(self.scope) {
            for window in &periods {
                let to = settled_end(*window, self.now, list);
                let settled = Window { to, ..*window };
                let evidence = &mut self.state.evidence;
                evidence.note_listed(account.as_ref(), settled, self.now);
            }
        }
        self.state.evidence.trim(self.now);
    }

    /// Compares the charges that were read by id with those that this round has listed.
    fn check_list(&mut self, window: Window) {
        if self.scope.capabilities.selects_by_update() && !self.listed_ids.is_empty() {
            // An update moves a charge out of its period, so only an empty list is suspect.
            self.state.list_check = ListCheck::default();
        }
        let check = &mut self.state.list_check;
        check.update(window, &self.listed, &self.listed_ids);
    }

    fn list_problem(&self) -> Option<Problem> {
        self.state.list_check.missing().map(|id| Problem::Calibration {
            why: format!(
                "the provider knows the charge {id} but does not list it, so the list may cover \
                 another location or account. Check `list_parameters` in [providers.{}]",
                self.scope.provider
            ),
        })
    }

    fn recent_class(&self, id: &ProviderRef) -> Option<Class> {
        let resolved = self.state.resolved.get(id)?;
        (RESOLVED_FOR.after(resolved.at) > self.now).then_some(resolved.class)
    }

    fn is_tracked(&self, id: &ProviderRef) -> bool {
        let tracked = &self.state.tracked;
        tracked.contains_key(id) || tracked.values().any(|one| one.charge.aliases.contains(id))
    }

    /// Queues the charges that were refunded or disputed in `window` to be fetched.
    pub fn take_changes(
        &mut self,
        window: Window,
        changed: Vec<ChargeId>,
        refused: BTreeSet<String>,
    ) {
        for one in changed {
            let kept = self.state.tracked.get(&one.id);
            if kept.is_none_or(|kept| kept.read_at < self.now || self.is_abridged(kept)) {
                self.state.unread.insert(one);
            }
        }
        // A list that has become readable is read for the whole window in the next round.
        let is_continuous = self.state.refused_lists.is_subset(&refused);
        self.state.changes_listed_to = is_continuous.then_some(window.to);
        self.state.refused_lists = refused;
    }

    /// Queues a few ids of the newest unfinished rows to be fetched, because a list cannot show
    /// that the provider does not know an id. Also queues the tracked charges that were fetched
    /// longest ago.
    pub fn take_open_rows(&mut self, rows: Vec<PaymentRow>) {
        // Only its id can tell about a row that is newer than the end of a list that lags.
        let end = self.window().to;
        let unlisted = rows
            .iter()
            .filter(|row| end < row.created_at && row.created_at < self.now)
            .count();
        let open = rows
            .into_iter()
            .filter(|row| self.state.is_ours(self.scope, &row.method))
            .filter_map(|row| {
                let id = row.provider_ref?;
                let account = row.account;
                Some(ChargeId { id, account })
            })
            .filter(|one| self.recent_class(&one.id).is_none() && !self.is_tracked(&one.id));
        let mut optional: Vec<ChargeId> = open.take(OPEN_IDS.max(unlisted)).collect();
        let kept = self.state.tracked.values();
        let mut stale: Vec<&Tracked> = kept.filter(|one| one.is_stale(self.now)).collect();
        stale.sort_by_key(|one| one.read_at);
        optional.extend(stale.iter().take(READ_AGAIN).map(|one| one.charge_id()));
        // No pass lists an attempt from before the window again, and a bank transfer may still pay it.
        let is_due = |one: &&Tracked| {
            one.charge.class == Class::Open
                && one.made_at() < self.window().from
                && PAYABLE_EVERY.after(one.read_at) <= self.now
        };
        let payable = self.state.evidence.open_charges().filter(is_due);
        optional.extend(payable.take(READ_AGAIN).map(Tracked::charge_id));
        self.optional = optional;
    }

    /// Notes that the list has to show a charge that was read by `id`, if a paid row stores that id.
    pub fn expect_in_list(&mut self, id: &ProviderRef, charge: &Observed) {
        if self.unmatched.remove(id) {
            self.expect_found(charge);
        }
    }

    /// Takes an empty response from a provider that shows nothing for an unpaid checkout. On an open
    /// row that is no sign of another account, so the list decides whether the row is abandoned.
    pub fn take_hidden(&mut self, asked: ChargeId) {
        let kept = self.state.tracked.get(&asked.id);
        let is_expected =
            kept.is_some_and(|one| one.presence == Presence::Found || one.finding.is_some());
        if is_expected || self.state.unread.contains(&asked) {
            return self.take_charge(asked, None);
        }
        self.optional.retain(|one| *one != asked);
        self.state.evidence.postpone(&asked.id, self.now);
        self.state.tracked.remove(&asked.id);
        let resolved = Resolved {
            charge: asked.id.clone(),
            class: Class::Unrecognised,
            at: self.now,
        };
        self.state.resolved.insert(asked.id, resolved);
    }

    /// Takes the provider's response for one id. `None` means that it does not know the id.
    pub fn take_charge(&mut self, asked: ChargeId, found: Option<ListedCharge>) {
        self.state.unread.remove(&asked);
        self.optional.retain(|one| *one != asked);
        let Some(mut listed) = found else {
            self.state.evidence.postpone(&asked.id, self.now);
            // A charge that the provider has shown does not end because its id cannot be read.
            if self.scope.capabilities.is_abridged()
                && let Some(kept) = self.state.tracked.get_mut(&asked.id)
            {
                kept.read_at = self.now;
                return;
            }
            return self.track(Tracked::unknown(asked, self.now));
        };
        if !listed.charge.is(&asked.id) {
            listed.charge.aliases.push(asked.id.clone());
        }
        let resolved = Resolved {
            charge: listed.charge.provider_ref.clone(),
            class: listed.charge.class,
            at: self.now,
        };
        if self.scope.capabilities.is_abridged() {
            // The list and the row may each use another of the charge's ids.
            for id in ids_of(&listed.charge) {
                self.state.resolved.insert(id.clone(), resolved.clone());
            }
            self.state.unread.retain(|one| !listed.charge.is(&one.id));
        }
        self.state.resolved.insert(asked.id, resolved);
        self.add_aliases(std::slice::from_mut(&mut listed));
        let mut charge = Tracked::new(listed.charge, asked.account, self.now);
        charge.source = Source::Id;
        charge.is_filtered = !self.scope.filter.accepts(&listed.fields);
        self.track(charge);
    }

    /// Compares the tracked charges with their rows, which are passed as for [`ReconciliationState::judge`].
    pub fn judge(&mut self, databases: &[Option<Matches>], now: Instant) {
        let listed = self
            .listed
            .newest()
            .filter(|listed| listed.to == self.window().to);
        let since = match self.scope.capabilities.list {
            Some(_) => listed.map(|listed| listed.from),
            // The look-up of a row returns its charges of any time.
            None => Some(Instant::MIN_UTC),
        };
        self.state.judge_listed(self.scope, databases, now, since);
        self.needs_judging = false;
    }

    /// Ends the round, whether all steps were done, the time ran out, or a step failed.
    pub fn finish(mut self, problem: Option<Problem>) {
        let window = self.window();
        self.settle_periods();
        let wrong_list = self.list_problem();
        let state = self.state;
        let is_complete = state.covered.newest_gap(window).is_none()
            && state.unread.is_empty()
            && !matches!(self.stage, Stage::Calibration | Stage::Changes);
        let wrong_filter = match &state.filter_check {
            FilterCheck::RejectsAll(id) => Some(Problem::FilterHidesOurs {
                example: id.clone(),
            }),
            FilterCheck::NoneSeen | FilterCheck::AcceptsSome => None,
        };
        state.phase = match problem.or(self.row_failure).or(wrong_filter).or(wrong_list) {
            Some(problem) => Phase::Blocked(problem),
            None if is_complete => Phase::Current,
            None => Phase::CatchingUp,
        };
        let mut times: Vec<Instant> = state.resolved.values().map(|one| one.at).collect();
        times.sort_unstable();
        let too_many = times.iter().rev().nth(MOST_RESOLVED).copied();
        let oldest = too_many.map_or(window.from, |at| at.max(window.from));
        state.resolved.retain(|_, one| one.at >= oldest);
    }
}
