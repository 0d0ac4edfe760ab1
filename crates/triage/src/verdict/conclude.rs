//! Words the balance of a purchase as the verdict of a ticket.

use std::collections::BTreeSet;

use super::cause::{self, DoubleChargedPurchase};
use super::forming::by_purchase::{EvidenceByPurchase, Purchase};
use super::remarks::remark::{Place, Remark, sentence};
use super::remarks::{
    caveats, exits, findings, labels, note, order, other_method, proof, unattributed,
};
use super::{ChargedOnceNote, Confidence, DoubleChargeCause, DoubleChargeVerdict, LooseEnd};
use payments::balance::{Balance, Charged, DoubtKind, OpenEnd, Role};
use payments::evidence::ChargeStatusClass;
use payments::finding::FindingKind;
use payments::ids::ProviderRef;
use payments::next_step::NextStep;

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
        let others: Vec<NextStep> = self
            .remarks
            .iter()
            .filter_map(|remark| remark.need)
            .collect();
        NextStep::of_purchases(&self.set_by_money, &others)
    }

    /// Returns the loose end that every need and every limit on the confidence is about, if there is one.
    pub(super) fn loose_end(&self) -> Option<LooseEnd> {
        if !self.set_by_money.is_empty() {
            return None;
        }
        let mut open = (self.remarks.iter())
            .filter(|remark| remark.need.is_some() || remark.confidence != Confidence::High);
        let first = open.next()?.loose_end;
        first.filter(|_| open.all(|remark| remark.loose_end == first))
    }

    /// Returns each sentence once, the decisive ones first.
    pub(super) fn because(&self) -> Vec<String> {
        let mut remarks: Vec<&Remark> = self.remarks.iter().collect();
        remarks.sort_by_key(|remark| remark.place);
        let mut said = BTreeSet::new();
        remarks.retain(|remark| !remark.text.is_empty() && said.insert(&remark.text));
        remarks
            .into_iter()
            .map(|remark| remark.text.clone())
            .collect()
    }
}

/// A purchase whose verdict is being worded.
#[derive(Clone, Copy)]
pub(super) struct Ticket<'t, 'a> {
    pub evidence: &'t EvidenceByPurchase<'a>,
    pub purchase: &'t Purchase<'a>,
    pub balance: &'t Balance,
    /// The verdict that the charges at hand support, if there are no others.
    pub found: DoubleChargeVerdict,
    pub verdict: DoubleChargeVerdict,
}

pub(super) fn judge_purchase(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> PurchaseVerdict {
    let balance = &purchase.balance;
    if let Some(doubt) = balance
        .doubts
        .iter()
        .find(|one| one.kind == DoubtKind::Foreign)
    {
        return PurchaseVerdict::not_known(doubt.why.clone());
    }
    let found = verdict_on_what_was_found(evidence, purchase);
    let ticket = Ticket {
        evidence,
        purchase,
        balance,
        found,
        verdict: verdict_within_coverage(found, balance),
    };
    let (cause, story) = cause_and_story(ticket);
    let rows = labels::describe_purchase_rows(purchase).into_iter();
    let remarks = [
        proof::remarks(ticket),
        order::remarks(ticket),
        findings::remarks(ticket),
        exits::remarks(ticket, cause),
        rows.map(|text| Remark::at(Place::Rows, text)).collect(),
        other_method::remarks(ticket),
        unattributed::remarks(ticket),
        caveats::remarks(ticket),
    ];
    let is_once = ticket.verdict == DoubleChargeVerdict::ChargedOnce;
    PurchaseVerdict {
        verdict: ticket.verdict,
        cause,
        note: is_once
            .then(|| note::find_bank_statement_note(evidence, purchase))
            .flatten(),
        story,
        charges: (purchase.unrefunded_charges())
            .map(|one| one.seen.charge.provider_ref.clone())
            .collect(),
        remarks: remarks.concat(),
        set_by_money: Vec::from_iter(NextStep::set_by_money(balance)),
    }
}

fn verdict_on_what_was_found(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> DoubleChargeVerdict {
    let balance = &purchase.balance;
    let has_end = |is_it: fn(&OpenEnd) -> bool| balance.open_ends.iter().any(is_it);
    let may_charge_again = has_end(|end| {
        matches!(
            end,
            OpenEnd::Processing(_) | OpenEnd::Checkout(_) | OpenEnd::Attempt(_)
        )
    });
    let is_unrecorded = evidence.case.payments.is_some() && has_unrecorded_charge(balance);
    let was_refunded = evidence.case.charges.is_some()
        && (balance.counted()).any(|one| one.charge.status() == ChargeStatusClass::Reversed);
    let has_open_row = has_end(|end| matches!(end, OpenEnd::Attempt(_) | OpenEnd::Unclosed(_)));
    match balance.charged {
        Charged::Twice | Charged::ProbablyTwice => DoubleChargeVerdict::ChargedTwice,
        Charged::Unclear(_) => DoubleChargeVerdict::NotKnown,
        // Nobody has tried to pay in an open checkout, so a charge that is not recorded matters more.
        Charged::Once
            if may_charge_again && !(is_unrecorded && only_checkouts_are_open(balance)) =>
        {
            DoubleChargeVerdict::LatentDouble
        }
        Charged::Never if has_end(exits::ends_with_time) || (has_open_row && !was_refunded) => {
            DoubleChargeVerdict::InDoubt
        }
        // The application may still capture the hold.
        Charged::Never if balance.has(FindingKind::HoldLeftBehind) => DoubleChargeVerdict::InDoubt,
        _ if balance.basis.is_none() => DoubleChargeVerdict::NotKnown,
        Charged::Never => DoubleChargeVerdict::NotCharged,
        _ if is_unrecorded || balance.has(FindingKind::NoOrder) => {
            DoubleChargeVerdict::PaidNotRecorded
        }
        Charged::Once | Charged::InParts(_) => DoubleChargeVerdict::ChargedOnce,
        Charged::Separately(_) => DoubleChargeVerdict::TwoOrders,
    }
}

fn has_unrecorded_charge(balance: &Balance) -> bool {
    if matches!(balance.charged, Charged::InParts(_)) {
        return balance.has(FindingKind::NotRecorded);
    }
    let mut paying = balance.with_role(Role::Pays);
    paying.any(|entry| entry.booked_by.is_none())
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
    if balance.doubts.iter().all(|doubt| doubt.kind >= tolerated)
        && !balance.has(FindingKind::UnknownId)
    {
        found
    } else {
        DoubleChargeVerdict::NotKnown
    }
}

fn cause_and_story(ticket: Ticket<'_, '_>) -> (Option<DoubleChargeCause>, Option<String>) {
    let Ticket {
        evidence,
        purchase,
        balance,
        ..
    } = ticket;
    let charges = || purchase.charges.iter().zip(&balance.entries);
    match ticket.verdict {
        DoubleChargeVerdict::ChargedTwice => {
            let standing =
                charges().filter(|(_, entry)| matches!(entry.role, Role::Pays | Role::Extra));
            let (cause, story) = cause::find_double_charge_cause(&DoubleChargedPurchase {
                case_facts: evidence,
                purchase,
                standing: standing.map(|(charge, _)| charge).collect(),
            });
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
            let unrecorded =
                charges().find(|(_, entry)| entry.role == Role::Pays && entry.booked_by.is_none());
            let story = unrecorded.map(|(charge, _)| {
                let status = charge
                    .payment_in_any_scope()
                    .and_then(|row| row.status.as_ref());
                format!(
                    "The provider charged the customer once ({}, at {}), but our database says {}.",
                    charge.seen.name,
                    cause::format_optional_time(charge.seen.at),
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
