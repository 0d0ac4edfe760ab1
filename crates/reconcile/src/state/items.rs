//! Keeps the tracked charges and the open items in step.
//!
//! The charges of a purchase become items with its first finding. They stay items until the purchase agrees with our
//! rows, or a person has acknowledged a finding that can no longer change unnoticed.

use std::collections::BTreeSet;

use super::{LiveReconciliationPhase, LiveReconciliationSettings, ReconciliationState};
use crate::open_items::OpenItems;
use crate::shared::Shared;
use crate::tracked::{Custody, TrackedCharge};
use payments::evidence::ChargeStatusClass;
use payments::finding::FindingAcknowledgementKey;
use payments::ids::{ProviderName, ProviderRef};
use payments::time::Instant;

/// The open items of one provider, by the id of the charge.
pub type ChargeItems = OpenItems<Shared<TrackedCharge>>;

/// Records the end of a charge's item, if it is one.
pub(crate) fn close(items: &mut ChargeItems, charge: &TrackedCharge, now: Instant) {
    if charge.custody != Custody::Progress {
        items.record(charge.id().as_str(), charge.read_at, None, now);
    }
}

impl TrackedCharge {
    pub(super) fn is_acknowledged(&self, keys: &BTreeSet<FindingAcknowledgementKey>) -> bool {
        let finding = self.finding.as_ref();
        finding.is_some_and(|finding| keys.contains(&finding.acknowledgement_key()))
    }

    /// Returns the charge as an item holds it, which is the same in every process.
    pub(crate) fn as_item(&self) -> Shared<Self> {
        Shared::from(Self {
            custody: Custody::default(),
            ..self.clone()
        })
    }

    fn has_mode_of(&self, scope: &LiveReconciliationSettings) -> bool {
        let modes = self.charge.mode.zip(scope.mode);
        modes.is_none_or(|(own, wanted)| own == wanted)
    }
}

impl ReconciliationState {
    pub fn items(&self) -> &ChargeItems {
        &self.items
    }

    /// Takes over the entries that are newer than ours. The items of the other mode, live or test, are left alone.
    pub(super) fn adopt_items(&mut self, stored: &ChargeItems, scope: &LiveReconciliationSettings) {
        let mut newer = stored.newer_than(&self.items);
        (newer.entries).retain(|_, one| {
            one.content
                .as_ref()
                .is_none_or(|one| one.has_mode_of(scope))
        });
        for (id, item) in &newer.entries {
            let id = ProviderRef::new(id.as_str());
            let own = self.tracked.remove(&id);
            let own = own.filter(|own| own.read_at > item.read_at);
            let kept = match (own, &item.content) {
                (Some(own), None) => own,
                (None, None) => continue,
                (own, Some(stored)) => {
                    let mut charge = own.unwrap_or_else(|| stored.clone());
                    charge.finding = charge.finding.take().or_else(|| stored.finding.clone());
                    charge.custody = Custody::Item;
                    charge
                }
            };
            self.tracked.insert(id, kept);
        }
        self.items.merge(&newer);
    }

    /// Has the next round read the items of an earlier release or of another configuration, unless ours know better.
    /// They may be another shop's, so they count only once our key has found their charges.
    pub fn inherit_items(&mut self, others: &ChargeItems, scope: &LiveReconciliationSettings) {
        for (id, charge) in others.open().filter(|(_, one)| one.has_mode_of(scope)) {
            let is_known = (self.items.entries.get(id))
                .is_some_and(|own| own.content.is_some() || own.read_at >= charge.read_at);
            if is_known
                || self
                    .tracked
                    .get(charge.id())
                    .is_some_and(|own| own.finding.is_some())
            {
                continue;
            }
            self.unread.insert(charge.id_with_account());
            let inherited = TrackedCharge {
                custody: Custody::Inherited,
                ..charge.to_inner()
            };
            self.tracked.insert(charge.id().clone(), inherited.into());
            if self.phase == LiveReconciliationPhase::Current {
                self.phase = LiveReconciliationPhase::CatchingUp;
            }
        }
        if self.compared_to.is_none() && self.items.compared_to.is_none() {
            self.compared_to = others.compared_to;
        }
    }

    /// Returns the findings about a provider that an earlier release has kept in this state, including those that it
    /// had set aside after an acknowledgement.
    pub fn findings_as_items(&self, provider: &ProviderName) -> ChargeItems {
        let is_found = |one: &&TrackedCharge| {
            let finding = one.finding.as_ref();
            finding.is_some_and(|finding| finding.provider == *provider)
        };
        let all = || {
            self.all_tracked()
                .chain(self.evidence.charges_without_paid_row())
        };
        let purchases: BTreeSet<_> = all()
            .filter(is_found)
            .filter_map(|one| one.purchase.as_ref())
            .collect();
        let is_sibling = |one: &TrackedCharge| {
            one.purchase
                .as_ref()
                .is_some_and(|own| purchases.contains(own))
        };
        let mut items = ChargeItems::default();
        for one in all().filter(|one| is_found(one) || (is_sibling(one) && !one.is_unpaid())) {
            if !items.entries.contains_key(one.id().as_str()) {
                items.record(
                    one.id().as_str(),
                    one.read_at,
                    Some(one.as_item()),
                    one.read_at,
                );
            }
        }
        items
    }

    /// Makes items of the charges whose purchase has a finding, and closes the items that are no longer tracked.
    pub(crate) fn record_items(&mut self, now: Instant) {
        let found = self.tracked.values().filter(|one| one.finding.is_some());
        let purchases: BTreeSet<_> = found.filter_map(|one| one.purchase.clone()).collect();
        for one in self.tracked.values_mut() {
            let has_finding = one.finding.is_some()
                || one
                    .purchase
                    .as_ref()
                    .is_some_and(|own| purchases.contains(own));
            if one.custody == Custody::Progress && has_finding {
                one.custody = Custody::Item;
            }
            if one.custody == Custody::Item {
                self.items
                    .record(one.id().as_str(), one.read_at, Some(one.as_item()), now);
            }
        }
        // A charge may be tracked under another of its ids by now.
        let gone = (self.items.open()).filter(|(_, one)| !self.tracked.contains_key(one.id()));
        for id in gone.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.items.record(&id, now, None, now);
        }
    }

    /// Stops tracking a charge that is not ours to judge.
    pub(crate) fn untrack(&mut self, id: &ProviderRef, now: Instant) {
        if let Some(mut charge) = self.tracked.remove(id) {
            charge.read_at = now;
            close(&mut self.items, &charge, now);
        }
    }

    /// Closes the acknowledged items from before the window. One that is not final stays, so that it returns if it gets
    /// worse, and so does one that an open payment depends on.
    pub fn close_acknowledged_items(
        &mut self,
        scope: &LiveReconciliationSettings,
        acknowledged: &BTreeSet<FindingAcknowledgementKey>,
        now: Instant,
    ) {
        let from = scope.comparison_window(now).from;
        let closed = self.tracked.extract_if(.., |_, one| {
            let may_change = one.may_still_take_money()
                || matches!(
                    one.charge.class,
                    ChargeStatusClass::Disputed | ChargeStatusClass::Refunding
                );
            one.custody == Custody::Item
                && one.made_at() < from
                && one.may_pay.is_empty()
                && !may_change
                && one.is_acknowledged(acknowledged)
        });
        for (_, charge) in closed {
            close(&mut self.items, &charge, now);
        }
    }
}
