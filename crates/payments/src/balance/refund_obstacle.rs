//! Decides whether the extra charges of a purchase can simply be refunded.

use std::collections::BTreeSet;

use super::count::Count;
use super::keep::is_choice_shared;
use super::repeat::missing_fact;
use super::{Doubt, DoubtKind, Entry, Ledger, Owner, Role, Row};
use crate::evidence::ChargeStatusClass;
use crate::finding::FindingKind;

/// The reason why no charge of a double charge is named for a refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefundObstacle {
    Payout,
    Invoices,
    DaysApart,
    Guessed,
    MayBePaidAgain,
    Stated,
    Dispute,
    RefundPending,
    RefundBooked,
    Acknowledged,
    /// An earlier answer said to keep a charge that would now be refunded.
    ChoicesDiffer,
    /// No choice is stored yet, and a reader with other idempotency records could make another.
    ChoiceNotShared,
    Currencies,
    /// The charge to keep does not hold what is due, so refunding the other would leave another amount.
    OtherAmount,
    /// An amount, or our payment rows, could not be read.
    NotRead,
    Doubt,
}

impl RefundObstacle {
    pub fn description(self) -> &'static str {
        match self {
            Self::Payout => "these are payouts, and a payout cannot be refunded",
            Self::Invoices => "the charges are for different invoices",
            Self::DaysApart => "the charges are more than a day apart, as renewals would be",
            Self::Guessed => {
                "only a line of the mapping that is listed under not_confirmed ties the charges together"
            }
            Self::MayBePaidAgain => {
                "one charge may be for an extra, or for a share of the bill. If no order of yours is paid like that, \
                 write order_paid = \"once\" in the mapping of the payments, and keep it off not_confirmed"
            }
            Self::Stated => "only a person's statement ties one of the charges to the purchase",
            Self::Dispute => "a charge is disputed, and a refund on top would pay twice",
            Self::RefundPending => "a refund is already on its way",
            Self::RefundBooked => {
                "our database already shows a refund, which may have been paid in another way"
            }
            Self::Acknowledged => {
                "the purchase was acknowledged, so it may have been settled in another way"
            }
            Self::ChoicesDiffer => "earlier answers have named different charges to keep",
            Self::ChoiceNotShared => {
                "an answer about another of its payments could name the other charge"
            }
            Self::Currencies => "the charges are in different currencies",
            Self::OtherAmount => "no charge holds exactly the amount that is due",
            Self::NotRead => "an amount or the payment that records a charge is not known",
            Self::Doubt => "the evidence is not certain",
        }
    }
}

/// The findings that say that the shop has money which it should not have. Whoever acknowledges one has dealt with it.
const ABOUT_KEPT_MONEY: [FindingKind; 7] = [
    FindingKind::NotRecorded,
    FindingKind::ChargedTwice,
    FindingKind::NoOrder,
    FindingKind::SeveralCharges,
    FindingKind::OtherAmount,
    FindingKind::OtherCharge,
    FindingKind::NotRefunded,
];

impl Ledger<'_> {
    /// Whether a person has acknowledged money that the purchase still holds. The alarm returns when the state or the
    /// amount changes, but the money may have been paid back by hand all the same.
    pub(super) fn is_acknowledged(&self) -> bool {
        let decisions = &self.purchase.decisions;
        let holding = self.counted().filter(|entry| entry.charge.holds_money());
        let mut kinds = holding.flat_map(|entry| decisions.acknowledged_kinds(&entry.charge));
        decisions.has_acknowledged_violation() || kinds.any(|kind| ABOUT_KEPT_MONEY.contains(&kind))
    }

    pub(super) fn refund_obstacle(
        &self,
        count: &Count,
        doubts: &[Doubt],
    ) -> Option<RefundObstacle> {
        if !count.charged.is_twice() {
            return None;
        }
        let holding: Vec<&Entry> = self
            .entries
            .iter()
            .filter(|entry| matches!(entry.role, Role::Pays | Role::Extra))
            .collect();
        if holding.iter().any(|entry| entry.charge.details.is_payout) {
            return Some(RefundObstacle::Payout);
        }
        // A pending refund can still fail, and may be of the charge that would be kept.
        if self.has_status(ChargeStatusClass::Refunding) {
            return Some(RefundObstacle::RefundPending);
        }
        // A refund on top of a dispute would pay the customer twice.
        if self.has_status(ChargeStatusClass::Disputed)
            || self.has_status(ChargeStatusClass::ChargedBack)
        {
            return Some(RefundObstacle::Dispute);
        }
        if self.may_refund_wrong_charge(&holding, doubts) {
            return Some(RefundObstacle::Doubt);
        }
        // In both cases the customer may already have the money back in another way.
        if self.has_unsent_refund() {
            return Some(RefundObstacle::RefundBooked);
        }
        if self.is_acknowledged() {
            return Some(RefundObstacle::Acknowledged);
        }
        let decisions = &self.purchase.decisions;
        // An earlier answer may have named the other charge. Following both would refund both.
        if decisions.are_incomplete {
            return Some(RefundObstacle::Doubt);
        }
        if holding
            .iter()
            .any(|entry| entry.role == Role::Extra && decisions.keeps(&entry.charge))
        {
            return Some(RefundObstacle::ChoicesDiffer);
        }
        if let Some(obstacle) = self.missing_fact_about_extra_charge() {
            return Some(obstacle);
        }
        if !self.purchase.terms.has_payment_rows
            || holding.iter().any(|entry| entry.charge.kept().is_none())
        {
            return Some(RefundObstacle::NotRead);
        }
        let currencies: BTreeSet<_> = holding
            .iter()
            .filter_map(|entry| Some(entry.charge.kept()?.currency))
            .collect();
        if currencies.len() > 1 {
            return Some(RefundObstacle::Currencies);
        }
        // The refund has to leave the order with exactly what is due.
        if count.misses_total || self.paying().any(|entry| self.lacks_due_amount(entry)) {
            return Some(RefundObstacle::OtherAmount);
        }
        if !is_choice_shared(self.purchase, &holding) {
            return Some(RefundObstacle::ChoiceNotShared);
        }
        None
    }

    /// Each extra charge has to repeat one of the charges that are kept.
    fn missing_fact_about_extra_charge(&self) -> Option<RefundObstacle> {
        let mut extras = self.counted().filter(|entry| entry.role == Role::Extra);
        extras.find_map(|extra| {
            let missing = |kept| missing_fact(self.purchase, [kept, extra]);
            let of_each: Option<Vec<_>> = self.paying().map(missing).collect();
            of_each?.first().copied()
        })
    }

    /// Whether a charge may be somebody else's, or be refunded already, without the evidence showing it.
    fn may_refund_wrong_charge(&self, holding: &[&Entry], doubts: &[Doubt]) -> bool {
        let unsafe_kinds = [
            DoubtKind::WrongRows,
            DoubtKind::Contradiction,
            DoubtKind::UnsafeToRefund,
        ];
        doubts
            .iter()
            .any(|doubt| unsafe_kinds.contains(&doubt.kind))
            || self.purchase.rows.iter().any(|row| row.books.is_id_shared)
            || holding
                .iter()
                .any(|entry| matches!(entry.owner, Owner::Contested { .. }))
    }

    fn has_status(&self, class: ChargeStatusClass) -> bool {
        self.counted().any(|entry| entry.charge.status() == class)
    }

    fn lacks_due_amount(&self, keep: &Entry) -> bool {
        let kept = keep.charge.kept();
        match self.row(keep.row).and_then(Row::amount_after_refunds) {
            Some(due) => kept != Some(keep.charge.due_for_price(&due)),
            None => kept != keep.charge.captured(),
        }
    }
}
