//! States plainly where a payment row differs from what the provider says, and what else became of a charge.

use super::DoubleChargeVerdict;
use super::case_facts::{EvidenceByPurchase, LinkedCharge, Purchase};
use super::cause::format_optional_time;
use super::charge_state::{ChargeState, ChargeStateSource};
use super::conclude::PurchaseVerdict;
use super::next::SupportFollowUpAction;
use crate::case::{Charge, PaymentRow, money_if_known};
use payments::evidence::{DisputeState, Refund, RefundState};
use payments::payment::PaymentStatus;
use payments::time::{Seconds, age, format_timestamp};

/// Two equal refunds this close together may be one request that was sent twice.
const DUPLICATE_REFUND_WINDOW: Seconds = Seconds(600);

/// Whether a provider look-up that passed calibration saw the charge after the payment row last changed. The provider's
/// state then takes precedence, and a row that differs is reported as a mismatch instead of as contradictory evidence.
pub(super) fn is_provider_state_newer_than_row(
    case_facts: &EvidenceByPurchase<'_>,
    charge: &LinkedCharge<'_>,
    row: &PaymentRow,
) -> bool {
    let changed_at = row.updated_at.or(row.created_at);
    case_facts.case.calibration.is_some()
        && charge.seen.source == ChargeStateSource::Provider
        && (charge.seen.asked_at.zip(changed_at)).is_none_or(|(asked, changed)| asked >= changed)
}

/// The payment row of a charge, if that row says paid although the charge has taken no money.
pub(super) fn paid_row_without_capture<'a>(
    case_facts: &EvidenceByPurchase<'_>,
    charge: &LinkedCharge<'a>,
) -> Option<&'a PaymentRow> {
    charge.payment.filter(|row| {
        row.status == Some(PaymentStatus::Succeeded)
            && !charge.seen.state.was_ever_captured()
            && !charge.is_authorisation
            && is_provider_state_newer_than_row(case_facts, charge, row)
    })
}

pub(super) fn add_charge_findings(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    for charge in &purchase.charges {
        if let Some(row) = paid_row_without_capture(case_facts, charge) {
            report_paid_without_capture(charge, row, judged);
        } else if case_facts.case.calibration.is_some() && charge.seen.awaits_customer() {
            let place = if judged.verdict == DoubleChargeVerdict::InDoubt {
                0
            } else {
                judged.because.len()
            };
            judged
                .because
                .insert(place, describe_charge_still_open_for_payment(charge));
        }
        report_missing_refund(charge, judged);
        if let Some(row) = charge.seen.charge {
            add_charge_details(charge, row, judged);
        }
    }
}

fn report_paid_without_capture(
    charge: &LinkedCharge<'_>,
    row: &PaymentRow,
    judged: &mut PurchaseVerdict,
) {
    let name = &charge.seen.name;
    let reason = charge.seen.decline_reason().map(|why| format!(" ({why})"));
    let reason = reason.unwrap_or_default();
    let (finding, need) = if charge.seen.state == ChargeState::Held {
        (
            format!("{name} is only an authorisation hold. Nothing was captured"),
            SupportFollowUpAction::Person,
        )
    } else if charge.seen.is_declined() {
        let finding = format!(
            "no money was received: {name} failed, bounced or expired{reason}. The order is \
             not paid"
        );
        (finding, SupportFollowUpAction::Person)
    } else if charge.seen.awaits_customer() {
        (
            format!("the customer never completed {name}. No money was received"),
            SupportFollowUpAction::Person,
        )
    } else {
        let finding = format!("the provider is still processing {name}, and it can still fail");
        (finding, SupportFollowUpAction::Time)
    };
    let sentence = format!(
        "Our database says that payment {} is paid, but {finding}.",
        row.id_for_display()
    );
    judged.because.insert(0, sentence);
    judged.needs.insert(need);
}

fn describe_charge_still_open_for_payment(charge: &LinkedCharge<'_>) -> String {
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
fn report_missing_refund(charge: &LinkedCharge<'_>, judged: &mut PurchaseVerdict) {
    let seen = &charge.seen;
    let has_all = seen.state == ChargeState::Taken && seen.returned == 0;
    if let Some(row) = charge.payment.filter(|row| row.is_refunded() && has_all) {
        let sentence = format!(
            "Our database says that payment {} is refunded, but the provider shows no completed refund of {}.",
            row.id_for_display(),
            seen.name
        );
        judged.because.insert(0, sentence);
        judged.needs.insert(SupportFollowUpAction::Person);
    }
}

fn add_charge_details(charge: &LinkedCharge<'_>, row: &Charge, judged: &mut PurchaseVerdict) {
    let name = &charge.seen.name;
    if let (ChargeState::Held, Some(expiry)) = (charge.seen.state, row.hold_expires_at) {
        judged.because.push(format!(
            "The authorisation hold {name} expires at {}. After that it cannot be captured.",
            format_timestamp(expiry)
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
    if charge.seen.state.merchant_has_money() && !failed.iter().all(was_made_again) {
        judged.needs.insert(SupportFollowUpAction::Person);
    }
    if has_repeated_refund(&made) {
        judged.because.push(format!(
            "{name} has two refunds of the same amount within minutes. One refund may have been sent twice."
        ));
        judged.needs.insert(SupportFollowUpAction::Person);
    }
}

fn describe_refund(charge: &str, row: &Charge, refund: &Refund) -> String {
    let id = refund.provider_ref.as_ref().map(|id| format!(" {id}"));
    let amount =
        money_if_known(refund.amount, row.currency.as_ref()).map(|amount| format!(" of {amount}"));
    let state = match refund.state {
        RefundState::Succeeded => "succeeded",
        RefundState::Pending => "is not final yet",
        RefundState::Failed => "failed, so the customer did not get this money",
    };
    format!(
        "Refund{}{} for {charge}, created at {}, {state}.",
        id.unwrap_or_default(),
        amount.unwrap_or_default(),
        format_optional_time(refund.created_at)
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
            if amount == same && age(*first, *second) <= DUPLICATE_REFUND_WINDOW)
    })
}
