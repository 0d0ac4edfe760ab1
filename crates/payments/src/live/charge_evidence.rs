//! What is known about the charges at one provider: the open charges, and the periods that were
//! listed completely.
//!
//! Within those periods, a charge that can matter is either recorded by a paid row or among the open
//! charges. Whatever forgets an open charge therefore forgets its period too.

mod candidates;
mod proving;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::capabilities::ListTerms;
use super::judge::{Owned, Owner};
use super::list_check::ids_of;
use super::listed_periods::{ListedPeriod, ListedPeriods, Origin};
use super::rows::{RowState, Tie};
use super::tracked::{Source, Tracked};
use crate::evidence::{Class, Observed};
use crate::ids::{ProviderAccount, ProviderRef};
use crate::query::{DEFAULT_SEND_WINDOW, Window};
use crate::time::{Instant, Seconds};

pub use candidates::{Candidate, Claim, Inquiry};
pub use proving::{MissingProof, ProofRequest, Question, SearchResult};

/// With more open charges than this, the oldest are forgotten.
const MOST_OPEN: usize = 10_000;

/// An attempt that has taken no money is forgotten after this time. The slowest methods, such as
/// bank transfers, expire after about two weeks.
const UNPAID_KEPT_FOR: Seconds = Seconds(30 * 86_400);

/// The assumed difference between the provider's clock and ours. The end of a list is read again.
const SKEW: Seconds = Seconds(60);

/// The time at which a question found a payment that is known to be paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Calibrated {
    at: Instant,
    #[serde(skip)]
    origin: Origin,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ChargeEvidence {
    /// The charges that no paid row records, by their main ids.
    open: BTreeMap<ProviderRef, Tracked>,
    /// The periods of each account. The key's own account has the empty name.
    listed: BTreeMap<String, ListedPeriods>,
    calibrated: BTreeMap<Question, Calibrated>,
    /// Open charges up to this time were forgotten, because there were too many.
    forgotten_until: Option<Instant>,
}

fn account_name(account: Option<&ProviderAccount>) -> &str {
    account.map_or("", ProviderAccount::as_str)
}

impl ChargeEvidence {
    /// Takes a charge that was just read, and keeps it unless a look-up finds it through its row.
    pub(super) fn note(&mut self, charge: &Tracked, owner: &Owner<'_>) {
        let (is_open, purchase) = match owner {
            Owner::NotKnown => return,
            Owner::SomePaidRow => (false, None),
            Owner::Nobody => (
                !charge.is_filtered && charge.charge.class != Class::Failed,
                None,
            ),
            Owner::Purchase(owned) => (is_open(charge, owned), Some(owned.purchase.clone())),
        };
        if is_open {
            self.keep(Tracked {
                purchase,
                finding: None,
                may_pay: Vec::new(),
                ..charge.clone()
            });
        } else {
            for id in ids_of(&charge.charge) {
                self.open.remove(id);
            }
        }
    }

    /// Keeps the newer reading of a charge, with the ids of both.
    pub(super) fn keep(&mut self, mut charge: Tracked) {
        let ids: Vec<ProviderRef> = ids_of(&charge.charge).cloned().collect();
        for id in &ids {
            let Some(mut earlier) = self.open.remove(id) else {
                continue;
            };
            if earlier.read_at > charge.read_at {
                std::mem::swap(&mut earlier, &mut charge);
            }
            let purchase = charge.purchase.take().or(earlier.purchase.take());
            let finding = charge.finding.take().or(earlier.finding.take());
            charge.inherit(earlier);
            (charge.purchase, charge.finding) = (purchase, finding);
        }
        self.open.insert(charge.id().clone(), charge);
    }

    /// Takes a newer reading of an open charge.
    pub fn note_read(&mut self, charge: &Observed, account: Option<ProviderAccount>, now: Instant) {
        let mut read = Tracked::new(charge.clone(), account, now);
        read.source = Source::Id;
        self.keep(read);
    }

    /// Notes that all charges of a period were passed to [`Self::note`].
    pub(super) fn note_listed(
        &mut self,
        account: Option<&ProviderAccount>,
        window: Window,
        listed_at: Instant,
    ) {
        let periods = self.listed.entry(account_name(account).to_owned());
        periods.or_default().add(ListedPeriod {
            window,
            listed_at,
            origin: Origin::ThisProcess,
        });
    }

    /// Adds what a look-up has learned, for the use of that look-up.
    pub fn add(&mut self, more: &Self) {
        self.add_up_to(more, |period| period.window.to);
    }

    /// Adds what a look-up has learned, for later ones. The end of each list is left out, because
    /// charges may still appear in it.
    pub fn add_settled(&mut self, more: &Self, list: Option<ListTerms>, now: Instant) {
        self.add_up_to(more, |period| {
            settled_end(period.window, period.listed_at, list)
        });
        self.trim(now);
    }

    fn add_up_to(&mut self, more: &Self, end: impl Fn(&ListedPeriod) -> Instant) {
        for charge in more.open.values() {
            self.keep(charge.clone());
        }
        for (account, periods) in &more.listed {
            let known = self.listed.entry(account.clone()).or_default();
            for period in periods.iter() {
                let mut period = *period;
                period.window.to = end(&period);
                known.add(period);
            }
        }
        self.calibrated.extend(&more.calibrated);
    }

    /// Whether `more` has something that is worth a write of the saved state.
    pub fn would_learn_from(&self, more: &Self) -> bool {
        const WORTH_SAVING: Seconds = Seconds(900);
        let is_new = |(id, charge): (&ProviderRef, &Tracked)| {
            let known = self.open.get(id);
            known.is_none_or(|known| known.charge.class != charge.charge.class)
        };
        let is_long = |one: &ListedPeriod| WORTH_SAVING.after(one.window.from) < one.window.to;
        let is_due = |(question, new): (&Question, &Calibrated)| {
            let known = self.calibrated.get(question);
            known.is_none_or(|known| WORTH_SAVING.after(known.at) < new.at)
        };
        more.open.iter().any(is_new)
            || more
                .listed
                .values()
                .flat_map(ListedPeriods::iter)
                .any(is_long)
            || more.calibrated.iter().any(is_due)
    }

    /// Forgets all periods, because the list turned out to leave out charges.
    pub(super) fn distrust_list(&mut self) {
        self.listed.clear();
        self.calibrated.remove(&Question::List);
    }

    /// Limits the number of open charges.
    pub(super) fn trim(&mut self, now: Instant) {
        let expired = UNPAID_KEPT_FOR.before(now);
        self.open
            .retain(|_, one| !one.is_unpaid() || one.made_at() > expired);
        let mut times: Vec<Instant> = self.open.values().map(Tracked::made_at).collect();
        times.sort_unstable();
        let Some(newest_forgotten) = times.iter().rev().nth(MOST_OPEN).copied() else {
            return;
        };
        self.open.retain(|_, one| one.made_at() > newest_forgotten);
        let until = SKEW.after(newest_forgotten);
        for periods in self.listed.values_mut() {
            periods.forget_until(until);
        }
        self.forgotten_until = self.forgotten_until.max(Some(until));
    }

    pub(super) fn forgotten_until(&self) -> Option<Instant> {
        self.forgotten_until
    }

    pub(super) fn open_charges(&self) -> impl Iterator<Item = &Tracked> {
        self.open.values()
    }

    /// Notes that a charge could not be read again, so that others get their turn.
    pub(super) fn postpone(&mut self, id: &ProviderRef, now: Instant) {
        if let Some(kept) = self.open.get_mut(id).filter(|kept| kept.is_unpaid()) {
            kept.read_at = now;
        }
    }
}

/// Returns the time up to which no more charges can appear in a period that was listed at `listed_at`.
pub(super) fn settled_end(window: Window, listed_at: Instant, list: Option<ListTerms>) -> Instant {
    let delay = list.map_or(Seconds(0), ListTerms::longest_delay);
    window.to.min(SKEW.before(delay.before(listed_at)))
}

/// Whether a charge of a purchase has to be kept.
fn is_open(charge: &Tracked, owned: &Owned<'_>) -> bool {
    let row = &owned.best.row;
    if charge.charge.class == Class::Failed {
        // A decline matters only until its payment is finished.
        return row.state == RowState::Unfinished;
    }
    // A look-up lists the time around a row, and so finds the charge of one that stores no id.
    let is_around_row = SKEW.before(row.created_at) <= charge.made_at()
        && charge.made_at() <= DEFAULT_SEND_WINDOW.after(row.created_at);
    let is_found_through_row =
        owned.best.tie == Tie::Stored || (row.provider_ref.is_none() && is_around_row);
    !(row.was_paid() && is_found_through_row)
}
