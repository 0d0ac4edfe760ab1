//! States plainly where a payment row differs from what the provider says, and what else became of a charge.

use super::Verdict;
use super::case_facts::{CaseFacts, Placed, Purchase};
use super::cause::at;
use super::charge_state::{ChargeState, Source};
use super::conclude::PurchaseVerdict;
use super::next::Need;
use crate::case::{Charge, PaymentRow, money};
use payments::evidence::{DisputeState, Refund, RefundState};
use payments::payment::PaymentStatus;
use payments::time::{Seconds, age, stamp};

/// Two equal refunds this close together may be one request that was sent twice.
const REPEATED_WITHIN: Seconds = Seconds(600);

/// Whether a calibrated look-up saw the charge after the row last changed. The provider's state
/// then takes precedence, and a row that differs is a finding and not a contradiction.
pub(super) fn overrules(case_facts: &CaseFacts<'_>, charge: &Placed<'_>, row: &PaymentRow) -> bool {
    let changed_at = row.updated_at.or(row.created_at);
    case_facts.case.calibration.is_some()
        && charge.seen.source == Source::Provider
        && (charge.seen.asked_at.zip(changed_at)).is_none_or(|(asked, changed)| asked >= changed)
}

/// The payment row of a charge, if that row says paid although the charge has taken no money.
pub(super) fn paid_without_money<'a>(
    case_facts: &CaseFacts<'_>,
    charge: &Placed<'a>,
) -> Option<&'a PaymentRow> {
    charge.payment.filter(|row| {
        row.status == Some(PaymentStatus::Succeeded)
            && !charge.seen.state.was_taken()
            && !charge.is_authorisation
            && overrules(case_facts, charge, row)
    })
}

pub(super) fn add(
    case_facts: &CaseFacts<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    for charge in &purchase.charges {
        if let Some(row) = paid_without_money(case_facts, charge) {
            add_unpaid_row(charge, row, judged);
        } else if case_facts.case.calibration.is_some() && charge.seen.awaits_customer() {
            let place = if judged.verdict == Verdict::InDoubt {
                0
            } else {
                judged.because.len()
            };
            judged.because.insert(place, payable(charge));
        }
        add_refunded_row(charge, judged);
        if let Some(row) = charge.seen.charge {
            add_details(charge, row, judged);
        }
    }
}

fn add_unpaid_row(charge: &Placed<'_>, row: &PaymentRow, judged: &mut PurchaseVerdict) {
    let name = &charge.seen.name;
    let reason = charge.seen.decline_reason().map(|why| format!(" ({why})"));
    let reason = reason.unwrap_or_default();
    let (finding, need) = if charge.seen.state == ChargeState::Held {
        (
            format!("{name} is only an authorisation hold. Nothing was captured"),
            Need::Person,
        )
    } else if charge.seen.is_declined() {
        let finding = format!(
            "no money was received: {name} failed, bounced or expired{reason}. The order is \
             not paid"
        );
        (finding, Need::Person)
    } else if charge.seen.awaits_customer() {
        (
            format!("the customer never completed {name}. No money was received"),
            Need::Person,
        )
    } else {
        let finding = format!("the provider is still processing {name}, and it can still fail");
        (finding, Need::Time)
    };
    let sentence = format!(
        "Our database says that payment {} is paid, but {finding}.",
        row.name()
    );
    judged.because.insert(0, sentence);
    judged.needs.insert(need);
}

fn payable(charge: &Placed<'_>) -> String {
    let state = charge.seen.decline_reason().map_or_else(
        || "has not been paid so far".to_owned(),
        |why| format!("was declined ({why})"),
    );
    format!(
        "{} {state}, and can still be paid. Cancel it at the provider before the customer starts a new payment.",
        charge.seen.name
    )
}

/// Reports a payment that is marked as refunded although its charge has no refund.
fn add_refunded_row(charge: &Placed<'_>, judged: &mut PurchaseVerdict) {
    let seen = &charge.seen;
    let has_all = seen.state == ChargeState::Taken && seen.returned == 0;
    if let Some(row) = charge.payment.filter(|row| row.is_refunded() && has_all) {
        let sentence = format!(
            "Our database says that payment {} is refunded, but the provider shows no completed refund of {}.",
            row.name(),
            seen.name
        );
        judged.because.insert(0, sentence);
        judged.needs.insert(Need::Person);
    }
}

fn add_details(charge: &Placed<'_>, row: &Charge, judged: &mut PurchaseVerdict) {
    let name = &charge.seen.name;
    if let (ChargeState::Held, Some(expiry)) = (charge.seen.state, row.hold_expires_at) {
        judged.because.push(format!(
            "The authorisation hold {name} expires at {}. After that it cannot be captured.",
            stamp(expiry)
        ));
    }
    if row.dispute == Some(DisputeState::Won) {
        judged.because.push(format!(
            "The customer disputed {name}, and the dispute was won, so we keep the money."
        ));
    }
    judged.because.extend(
        row.refunds
            .iter()
            .map(|refund| describe_refund(name, row, refund)),
    );
    let (failed, made): (Vec<&Refund>, Vec<&Refund>) = row
        .refunds
        .iter()
        .partition(|refund| refund.state == RefundState::Failed);
    let was_made_again = |failed: &&Refund| made.iter().any(|other| other.amount == failed.amount);
    if charge.seen.state.stands() && !failed.iter().all(was_made_again) {
        judged.needs.insert(Need::Person);
    }
    if has_repeated_refund(&made) {
        judged.because.push(format!(
            "{name} has two refunds of the same amount within minutes. One refund may have been sent twice."
        ));
        judged.needs.insert(Need::Person);
    }
}

fn describe_refund(charge: &str, row: &Charge, refund: &Refund) -> String {
    let id = refund.provider_ref.as_ref().map(|id| format!(" {id}"));
    let amount = money(refund.amount, row.currency.as_ref()).map(|amount| format!(" of {amount}"));
    let state = match refund.state {
        RefundState::Succeeded => "succeeded",
        RefundState::Pending => "is not final yet",
        RefundState::Failed => "failed, so the customer did not get this money",
    };
    format!(
        "Refund{}{} for {charge}, created at {}, {state}.",
        id.unwrap_or_default(),
        amount.unwrap_or_default(),
        at(refund.created_at)
    )
}

fn has_repeated_refund(refunds: &[&Refund]) -> bool {
    let mut known: Vec<_> = refunds
        .iter()
        .filter_map(|refund| refund.amount.zip(refund.created_at))
        .collect();
    known.sort_unstable();
    known.windows(2).any(|pair| {
        matches!(pair, [(amount, first), (same, second)]
            if amount == same && age(*first, *second) <= REPEATED_WITHIN)
    })
}
