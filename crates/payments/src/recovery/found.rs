//! The charges of the latest lookup as one operation sees them: whose each is, and which of them count.

use super::facts::{Facts, PROVIDER_RETRY_DELAY};
use super::other_attempts::is_dead_beside_paid_order;
use super::own_purchase::OwnPurchase;
use super::{Wait, compare_by_hand, escalate};
use crate::balance::{ChargeOwner, Entry, OpenEnd, Owner, Role};
use crate::evidence::{ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge, RefundState};
use crate::finding::FindingKind;
use crate::payment::PaymentStatus;
use crate::record::MAX_SIBLING_PAYMENTS;
use crate::refusal::StepRefusal;
use crate::terms::OrderPaymentModel;
use crate::time::{Instant, Seconds};

/// No condition of this type holds for a lookup that found nothing.
pub(super) struct Found<'a> {
    pub facts: &'a Facts<'a>,
    pub lookup: &'a Evidence,
    pub purchase: &'a OwnPurchase<'a>,
    pub charges: Vec<FoundCharge<'a>>,
}

pub(super) struct FoundCharge<'a> {
    pub charge: &'a ObservedCharge,
    pub owner: ChargeOwner,
    /// The charge's place in the balance.
    pub entry: &'a Entry,
}

/// The charges that bear on the step.
pub(super) struct Counted<'f> {
    own: Vec<&'f FoundCharge<'f>>,
    /// Those of the order's other payments, and those that name only the order. None of them has failed.
    of_order: Vec<&'f FoundCharge<'f>>,
}

impl<'a> Found<'a> {
    pub fn new(facts: &'a Facts<'a>, lookup: &'a Evidence, purchase: &'a OwnPurchase<'a>) -> Self {
        let relevant = lookup.charges_for_recovery_decision();
        let charges = purchase
            .balance
            .entries
            .iter()
            .filter(|entry| relevant.contains(&&entry.charge))
            .map(|entry| FoundCharge {
                charge: &entry.charge,
                owner: entry.charge.determine_charge_owner(facts.detail),
                entry,
            })
            .collect();
        Self {
            facts,
            lookup,
            purchase,
            charges,
        }
    }

    pub fn own(&self) -> impl Iterator<Item = &FoundCharge<'a>> {
        self.charges.iter().filter(|found| found.is_own())
    }

    pub fn has_most_urgent(&self, kind: FindingKind) -> bool {
        self.purchase
            .discrepancies()
            .next()
            .is_some_and(|first| first.kind == kind)
    }

    pub fn foreign_charge(&self) -> Option<StepRefusal> {
        self.charges
            .iter()
            .find_map(|found| self.facts.foreign(found))
    }

    pub fn double_charge(&self) -> Option<StepRefusal> {
        self.has_most_urgent(FindingKind::ChargedTwice)
            .then(|| self.purchase.refuse_double_charge())
    }

    pub fn lapsed_hold(&self) -> Option<StepRefusal> {
        self.has_most_urgent(FindingKind::HoldLapsed).then(|| {
            StepRefusal::new(
                "The order was placed on a hold that has ended without a capture.",
                "Escalate the record: someone has to collect the money or cancel the order.",
            )
        })
    }

    pub fn counted(&self) -> Counted<'_> {
        let has_money = self.charges.iter().any(|found| {
            found.entry.role == Role::Pays && (found.is_own() || self.names_only_order(found))
        });
        let mut counted = Counted {
            own: Vec::new(),
            of_order: Vec::new(),
        };
        for found in &self.charges {
            // Beside a charge that could pay this payment, one that is over is no second charge.
            if has_money && found.is_over() {
                continue;
            }
            if found.is_own() {
                counted.own.push(found);
            } else if found.is_of_order() && !found.is(ChargeStatusClass::Failed) {
                counted.of_order.push(found);
            }
        }
        counted
    }

    pub fn refund_in_progress(&self, charges: &Counted<'_>) -> Option<Wait> {
        let extra = charges
            .of_order
            .iter()
            .filter(|found| found.entry.role == Role::Extra);
        let mut concerned = charges.own.iter().chain(extra);
        let charge = concerned
            .find(|found| found.is(ChargeStatusClass::Refunding))?
            .charge;
        Some(self.wait_for_refund(format!(
            "A refund of {} ({}) is in progress. Do not refund it again.",
            charge.provider_ref,
            charge.money()
        )))
    }

    /// Whether the order's charges may be treated as this payment's own.
    pub fn may_stand_in(&self, charges: &Counted<'_>) -> bool {
        if !charges
            .of_order
            .iter()
            .all(|found| self.names_only_order(found))
        {
            return false;
        }
        // It does not matter whose an attempt is if the customer never finished any.
        if charges
            .own()
            .chain(charges.of_order())
            .all(ObservedCharge::is_unpaid)
        {
            return true;
        }
        let is_only_charge = matches!(charges.of_order[..], [only] if !only.is(ChargeStatusClass::Refunding))
            && charges
                .own
                .iter()
                .all(|own| own.is(ChargeStatusClass::Failed));
        is_only_charge && self.is_only_claimant()
    }

    /// Whether no other payment, in this database or another, can have made a charge that names the order.
    fn is_only_claimant(&self) -> bool {
        let detail = self.facts.detail;
        detail.mapping.orders == OrderPaymentModel::PaidOnce
            && self.facts.policy.unique_orders != Some(false)
            && detail.record.provider_ref.is_none()
            && detail.siblings.len() < MAX_SIBLING_PAYMENTS
            && detail
                .siblings
                .iter()
                .all(|sibling| sibling.status == PaymentStatus::Failed)
    }

    fn names_only_order(&self, found: &FoundCharge<'_>) -> bool {
        found.entry.owner == Owner::Order
            && found.charge.is_linked_only_by_order_id(self.facts.detail)
    }

    /// Refuses beside a charge that is not known to be over, although the balance does not call it a double charge.
    pub fn rival_charge(&self, charges: &Counted<'_>) -> Option<StepRefusal> {
        let of_order = charges
            .of_order
            .iter()
            .find(|found| !self.pays_another_purchase(found) && !self.pays_another_part(found));
        let second_paid = charges
            .own
            .iter()
            .filter(|own| own.is(ChargeStatusClass::Succeeded))
            .nth(1);
        let rival = of_order.or(second_paid)?;
        let (facts, name) = (self.facts, &rival.charge.provider_ref);
        if is_dead_beside_paid_order(facts.detail, self.lookup, facts.policy, &facts.guarantees) {
            return Some(StepRefusal::new(
                format!(
                    "Another payment has paid the order with {name}, and this record shows no charge."
                ),
                "End it with unstuck resume --all --step not_charged --act.",
            ));
        }
        let relation = if rival.is_own() {
            "is another charge of this payment"
        } else {
            "is for the same order, but was not made with this record's key"
        };
        let (class, money) = (rival.charge.class, rival.charge.money());
        Some(compare_by_hand(format!(
            "{name} ({class}, {money}) {relation}."
        )))
    }

    /// Whether a paid row stores the charge as its part of the total, which this payment completes.
    fn pays_another_part(&self, found: &FoundCharge<'_>) -> bool {
        found.entry.is_stored()
            && found.entry.booked_by.is_some()
            && found.is(ChargeStatusClass::Succeeded)
            && self.completes_total()
    }

    /// Whether another payment stores the charge, of an order whose payments are purchases of their own.
    pub fn pays_another_purchase(&self, found: &FoundCharge<'_>) -> bool {
        self.facts.detail.mapping.pays_order_several_times()
            && found.is_of_order()
            && found.entry.is_stored()
    }

    pub fn only_charges_of_others(&self) -> Option<StepRefusal> {
        if !matches!(self.lookup.outcome, LookupOutcome::Found { .. }) {
            return None;
        }
        let names: Vec<&str> = self
            .charges
            .iter()
            .map(|found| found.charge.provider_ref.as_str())
            .collect();
        Some(escalate(format!(
            "The provider shows only charges of other payments ({}), and none for this one.",
            names.join(", ")
        )))
    }

    pub fn unanswered_request(&self, charge: &ObservedCharge) -> Option<Wait> {
        let LookupOutcome::Found {
            unanswered: Some(why),
            ..
        } = &self.lookup.outcome
        else {
            return None;
        };
        let (name, class) = (&charge.provider_ref, charge.class);
        Some(Wait {
            why: format!(
                "{name} is {class}, but there may be other charges, because part of the lookup failed ({why})."
            ),
            look_again: PROVIDER_RETRY_DELAY.after(self.lookup.started_at),
        })
    }

    pub fn vanished_charge(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let shown: Vec<&ObservedCharge> = self.charges.iter().map(|found| found.charge).collect();
        // A lookup that was disputed as wrong does not keep a charged payment from being marked as paid.
        let ignores_disputed = charge.class == ChargeStatusClass::Succeeded;
        self.facts
            .sightings()
            .filter(|sighting| !ignores_disputed || sighting.lookup.disputed.is_none())
            .find_map(|sighting| self.facts.describe_vanished(&sighting, &shown))
            .map(compare_by_hand)
    }

    pub fn stored_charge_not_shown(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let stored = self.facts.detail.record.provider_ref.as_ref()?;
        if self
            .charges
            .iter()
            .any(|found| found.charge.is_known_by_id(stored))
        {
            return None;
        }
        let name = &charge.provider_ref;
        Some(escalate(format!(
            "Our database stores charge {stored}, but the provider shows only {name}."
        )))
    }

    pub fn is_abandoned(&self, found: &FoundCharge<'_>) -> bool {
        let abandoned = OpenEnd::AbandonedCheckout(found.entry.index);
        self.purchase.balance.open_ends.contains(&abandoned)
    }

    /// A refund takes days, so it gets the longest pause between two lookups.
    pub fn wait_for_refund(&self, why: String) -> Wait {
        let look_again = self
            .facts
            .policy
            .not_found_gap_max
            .after(self.lookup.started_at);
        Wait { why, look_again }
    }

    pub fn next_lookup_time(&self) -> Instant {
        let pause = self.facts.policy.not_found_gap.min(Seconds(60));
        pause.after(self.lookup.started_at)
    }
}

impl<'f> Counted<'f> {
    pub fn own(&self) -> impl Iterator<Item = &'f ObservedCharge> {
        self.own.iter().map(|found| found.charge)
    }

    pub fn of_order(&self) -> impl Iterator<Item = &'f ObservedCharge> {
        self.of_order.iter().map(|found| found.charge)
    }

    pub fn take_those_of_order(&mut self) {
        self.own.append(&mut self.of_order);
    }

    pub fn paid(&self) -> Option<&'f ObservedCharge> {
        self.own()
            .find(|charge| charge.class == ChargeStatusClass::Succeeded)
    }

    pub fn hold(&self) -> Option<&'f ObservedCharge> {
        self.own()
            .find(|charge| charge.class == ChargeStatusClass::Authorised)
    }

    /// Returns a charge that the provider is still processing, or else one that waits for the customer.
    pub fn unfinished(&self) -> Option<&'f FoundCharge<'f>> {
        let processing = self.own.iter().find(|own| {
            own.is(ChargeStatusClass::Pending) || own.is(ChargeStatusClass::Unrecognised)
        });
        let open = self.own.iter().find(|own| own.is(ChargeStatusClass::Open));
        processing.or(open).copied()
    }
}

impl FoundCharge<'_> {
    pub fn is_own(&self) -> bool {
        self.owner == ChargeOwner::ThisPayment
    }

    /// Whether the charge is tied to the order, or to another of its payments.
    pub fn is_of_order(&self) -> bool {
        self.owner == ChargeOwner::ThisOrder
    }

    pub fn is(&self, class: ChargeStatusClass) -> bool {
        self.charge.class == class
    }

    /// Whether the provider calls the charge reversed, and all of its money is back with the customer.
    pub fn is_refunded(&self) -> bool {
        self.is(ChargeStatusClass::Reversed) && self.charge.is_fully_refunded()
    }

    pub fn has_pending_refund(&self) -> bool {
        let mut refunds = self.charge.details.refunds.iter();
        self.is(ChargeStatusClass::Refunding)
            || refunds.any(|refund| refund.state == RefundState::Pending)
    }

    /// Whether the charge was refunded for good, or is the declined attempt of another payment.
    fn is_over(&self) -> bool {
        (self.is_refunded() && !self.has_pending_refund())
            || (self.is_of_order() && self.charge.is_declined())
    }
}
