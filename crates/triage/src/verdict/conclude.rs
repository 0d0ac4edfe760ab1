//! Words the balance of a purchase as the verdict of a ticket.

use std::collections::BTreeSet;

use super::by_rows_alone;
use super::cause::{self, DoubleChargedPurchase};
use super::forming::{CasePurchases, Purchase, doubts};
use super::remarks::remark::{Place, Remark, sentence};
use super::remarks::{
    caveats, differences, labels, note, other_method, proof, stated, step, unattributed,
};
use super::{ChargedOnceNote, Confidence, DoubleChargeCause, DoubleChargeVerdict, LooseEnd};
use crate::case::SupportCase;
use payments::balance::{Balance, Charged, DoubtKind, OpenEnd, Role};
use payments::evidence::ChargeStatusClass;
use payments::finding::FindingKind;
use payments::ids::ProviderRef;
use payments::next_step::NextStep;
use payments::record::{OrderStatusCategory, PaymentRowState};

#[derive(Debug, Clone)]
pub(super) struct PurchaseVerdict {
    pub verdict: DoubleChargeVerdict,
    pub cause: Option<DoubleChargeCause>,
    pub note: Option<ChargedOnceNote>,
    pub story: Option<String>,
    /// The charges that were captured and are not refunded.
    pub charges: Vec<ProviderRef>,
    pub remarks: Vec<Remark>,
    /// The steps that the balances call for, which no remark overrides.
    pub set_by_money: Vec<NextStep>,
}

impl PurchaseVerdict {
    pub(super) fn new(verdict: DoubleChargeVerdict, remarks: Vec<Remark>) -> Self {
        Self {
            verdict,
            cause: None,
            note: None,
            story: None,
            charges: Vec::new(),
            remarks,
            set_by_money: Vec::new(),
        }
    }

    pub(super) fn not_known(why: String) -> Self {
        let remark = Remark::lead(why).needs(NextStep::Escalate);
        Self::new(
            DoubleChargeVerdict::NotKnown,
            vec![remark.at_most(Confidence::Low)],
        )
    }

    pub(super) fn confidence(&self) -> Confidence {
        let limits = self.remarks.iter().map(|remark| remark.confidence);
        limits.max().unwrap_or(Confidence::High)
    }

    pub(super) fn next(&self) -> NextStep {
        let needs = self.remarks.iter().filter_map(|remark| remark.need);
        NextStep::of_purchases(&self.set_by_money, &needs.collect::<Vec<_>>())
    }

    /// Returns the loose end that every need and every limit on the confidence is about, if there is one.
    pub(super) fn loose_end(&self) -> Option<LooseEnd> {
        if !self.set_by_money.is_empty() {
            return None;
        }
        let mut open = self.remarks.iter().filter(|remark| remark.is_open());
        let first = open.next()?.loose_end?;
        open.all(|remark| remark.loose_end == Some(first))
            .then_some(first)
    }

    /// Returns each sentence once, the decisive ones first.
    pub(super) fn because(&self) -> Vec<String> {
        let mut remarks: Vec<&Remark> = self.remarks.iter().collect();
        remarks.sort_by_key(|remark| remark.place);
        let mut said = BTreeSet::new();
        remarks.retain(|remark| !remark.text.is_empty() && said.insert(&remark.text));
        remarks.iter().map(|remark| remark.text.clone()).collect()
    }
}

/// A purchase whose verdict is being worded.
#[derive(Clone, Copy)]
pub(super) struct Ticket<'t, 'a> {
    pub evidence: &'t CasePurchases<'a>,
    pub purchase: &'t Purchase<'a>,
    pub balance: &'t Balance,
    /// The verdict that the charges at hand support, if there are no others.
    pub found: DoubleChargeVerdict,
    pub verdict: DoubleChargeVerdict,
}

pub(super) fn judge_purchase(
    evidence: &CasePurchases<'_>,
    purchase: &Purchase<'_>,
) -> PurchaseVerdict {
    let balance = &purchase.balance;
    // If the charges may be another database's, or the mapping may be wrong, not even those that were found count.
    let mut doubts = balance.doubts.iter();
    if let Some(doubt) = doubts.find(|doubt| doubt.kind == DoubtKind::WrongRows) {
        return PurchaseVerdict::not_known(doubt.why.clone());
    }
    if let Some(verdict) = by_rows_alone::paid_twice(evidence.case, purchase) {
        return verdict;
    }
    let found = verdict_on_what_was_found(evidence.case, balance);
    let mut ticket = Ticket {
        evidence,
        purchase,
        balance,
        found,
        verdict: verdict_within_coverage(found, balance),
    };
    let mut objections = Vec::new();
    if ticket.verdict == DoubleChargeVerdict::NotCharged && may_be_paid_in_another_way(ticket) {
        ticket.verdict = DoubleChargeVerdict::NotKnown;
        let text = "The provider has no charge, but our database shows the purchase as paid or on its way. Check \
                    whether it was paid in another way, such as in cash or by a transfer.";
        objections.push(Remark::lead(text).needs(NextStep::Escalate).unsure());
    }
    let (cause, story) = cause_and_story(ticket);
    // Charges that a calibrated lookup tied to the order by id are a double charge, whatever caused it.
    if cause == Some(DoubleChargeCause::Unknown) && evidence.case.calibration.is_none() {
        objections.push(Remark::silent().unsure());
    }
    let rows = labels::describe_purchase_rows(purchase).into_iter();
    let remarks = [
        objections,
        stated::remarks(ticket),
        proof::remarks(ticket),
        differences::remarks(ticket),
        step::remarks(ticket),
        rows.map(|text| Remark::at(Place::Rows, text)).collect(),
        other_method::remarks(ticket),
        unattributed::remarks(ticket),
        caveats::remarks(ticket),
    ];
    let note = if ticket.verdict == DoubleChargeVerdict::ChargedOnce {
        note::find_bank_statement_note(evidence, purchase)
    } else {
        None
    };
    let charges = purchase.unrefunded_charges().map(|linked| &linked.observed);
    PurchaseVerdict {
        verdict: ticket.verdict,
        cause,
        note,
        story,
        charges: charges.map(|charge| charge.provider_ref.clone()).collect(),
        remarks: remarks.concat(),
        set_by_money: Vec::from_iter(NextStep::set_by_money(balance)),
    }
}

fn verdict_on_what_was_found(case: &SupportCase, balance: &Balance) -> DoubleChargeVerdict {
    // No further charge and no missing source could undo a double charge.
    if balance.charged.is_twice() {
        return DoubleChargeVerdict::ChargedTwice;
    }
    // Only a person can tell whether the charges are for one purchase or for several.
    if matches!(balance.charged, Charged::Unclear(_)) {
        return DoubleChargeVerdict::NotKnown;
    }
    // A charge can be missing from our payments only if they were read.
    let is_unrecorded = case.payments.is_some() && has_unrecorded_charge(balance);
    if balance.charged == Charged::Once && balance.open_ends.iter().any(may_become_charge) {
        // Nobody has tried to pay in an open checkout, so a charge that is not recorded matters more.
        if !(is_unrecorded && only_checkouts_are_open(balance)) {
            return DoubleChargeVerdict::LatentDouble;
        }
    }
    // "Not charged" could be wrong a moment later.
    if balance.charged == Charged::Never && is_outcome_open(case, balance) {
        return DoubleChargeVerdict::InDoubt;
    }
    // Our database alone cannot rule out a further charge.
    if balance.basis.is_none() {
        return DoubleChargeVerdict::NotKnown;
    }
    if balance.charged == Charged::Never {
        return DoubleChargeVerdict::NotCharged;
    }
    // "Charged once" would hide that the customer has paid and may have got nothing.
    if is_unrecorded || balance.has(FindingKind::NoOrder) {
        return DoubleChargeVerdict::PaidNotRecorded;
    }
    if matches!(balance.charged, Charged::Separately(_)) {
        return DoubleChargeVerdict::TwoOrders;
    }
    // Parts that together do not exceed the price count as one payment.
    DoubleChargeVerdict::ChargedOnce
}

/// Whether our database counts the purchase as paid or shipped, and no refund, settlement or failed charge explains that.
fn may_be_paid_in_another_way(ticket: Ticket<'_, '_>) -> bool {
    use OrderStatusCategory::{Advanced, Later, Paid, Unclear};
    let mut rows = ticket.balance.rows.iter();
    let is_free = rows
        .clone()
        .all(|row| row.money.as_ref().is_some_and(|money| money.minor == 0));
    let is_explained = (ticket.purchase.entries())
        .any(|(charge, entry)| entry.booked_by.is_some() || !doubts::took_no_money(charge));
    let standing = ticket.purchase.order_standing(ticket.evidence.case);
    let is_served = matches!(standing, Some(Paid | Later | Advanced | Unclear));
    !is_free && !is_explained && (is_served || rows.any(|row| row.state == PaymentRowState::Paid))
}

fn may_become_charge(end: &OpenEnd) -> bool {
    matches!(
        end,
        OpenEnd::Processing(_) | OpenEnd::Checkout(_) | OpenEnd::Attempt(_)
    )
}

/// Whether a purchase that holds no money may still turn out to be paid.
fn is_outcome_open(case: &SupportCase, balance: &Balance) -> bool {
    let mut ends = balance.open_ends.iter();
    // The application may still capture a hold that was left behind.
    let ends_with_time =
        |end: &OpenEnd| step::is_charge_open(*end) || matches!(end, OpenEnd::Worker(_));
    if ends.clone().any(ends_with_time) || balance.has(FindingKind::HoldLeftBehind) {
        return true;
    }
    // If the provider shows that the money went back, an open row leaves no doubt about it.
    let mut statuses = balance.counted().map(|entry| entry.charge.status());
    if case.charges.is_some() && statuses.any(|status| status == ChargeStatusClass::Reversed) {
        return false;
    }
    ends.any(|end| matches!(end, OpenEnd::Attempt(_) | OpenEnd::Unclosed(_)))
}

fn has_unrecorded_charge(balance: &Balance) -> bool {
    if matches!(balance.charged, Charged::InParts(_)) {
        return balance.has(FindingKind::NotRecorded);
    }
    let mut paying = balance.with_role(Role::Pays);
    paying.any(|entry| entry.booked_by.is_none() && !entry.charge.is_being_refunded_in_full())
}

/// Whether the provider shows every attempt without an outcome as a checkout that waits for the customer.
fn only_checkouts_are_open(balance: &Balance) -> bool {
    balance.open_ends.iter().all(|end| {
        let OpenEnd::Attempt(row) = end else {
            return !matches!(end, OpenEnd::Processing(_));
        };
        let mut charges = balance.counted().filter(|entry| entry.row == Some(*row));
        charges.any(|entry| entry.charge.status() == ChargeStatusClass::Open)
    })
}

/// Returns the verdict that the coverage allows. One that rules out a further charge needs a proof, and one that rests
/// only on charges which were found does not.
fn verdict_within_coverage(found: DoubleChargeVerdict, balance: &Balance) -> DoubleChargeVerdict {
    let tolerated = match found {
        DoubleChargeVerdict::ChargedTwice | DoubleChargeVerdict::NotKnown => return found,
        DoubleChargeVerdict::PaidNotRecorded | DoubleChargeVerdict::LatentDouble => {
            DoubtKind::Blind
        }
        DoubleChargeVerdict::InDoubt => DoubtKind::Unsearched,
        DoubleChargeVerdict::ChargedOnce
        | DoubleChargeVerdict::NotCharged
        | DoubleChargeVerdict::TwoOrders => DoubtKind::UnsafeToRefund,
    };
    // `DoubtKind` lists the gravest doubt first.
    let has_graver_doubt = balance.doubts.iter().any(|doubt| doubt.kind < tolerated);
    // An id that the provider does not know may name a charge in another account or mode.
    if has_graver_doubt || balance.has(FindingKind::UnknownId) {
        return DoubleChargeVerdict::NotKnown;
    }
    // A provider that shows one status for a payment and no amount may have taken the money twice.
    if tolerated == DoubtKind::UnsafeToRefund && balance.has_unconfirmed_amount() {
        return DoubleChargeVerdict::NotKnown;
    }
    found
}

fn cause_and_story(ticket: Ticket<'_, '_>) -> (Option<DoubleChargeCause>, Option<String>) {
    let purchase = ticket.purchase;
    match ticket.verdict {
        DoubleChargeVerdict::ChargedTwice => {
            let twice = DoubleChargedPurchase::new(ticket.evidence.case, purchase);
            let (cause, story) = cause::find_double_charge_cause(&twice);
            (Some(cause), story)
        }
        DoubleChargeVerdict::LatentDouble => {
            let story = format!(
                "{} was paid once, and another attempt has no known outcome. If that attempt \
                 succeeded, this is a double charge",
                purchase.name
            );
            (None, Some(sentence(&story)))
        }
        DoubleChargeVerdict::PaidNotRecorded => {
            let story = purchase.unrecorded_charge().map(|(charge, _)| {
                let row = charge.payment;
                let status = row.and_then(|row| row.status.as_ref());
                format!(
                    "The provider charged the customer once ({}, at {}), but our database says {}.",
                    charge.id(),
                    cause::format_optional_time(charge.at()),
                    status.map_or_else(|| "nothing about it".to_owned(), ToString::to_string)
                )
            });
            (None, story)
        }
        DoubleChargeVerdict::ChargedOnce
        | DoubleChargeVerdict::NotCharged
        | DoubleChargeVerdict::InDoubt
        | DoubleChargeVerdict::TwoOrders
        | DoubleChargeVerdict::NotKnown => (None, None),
    }
}
