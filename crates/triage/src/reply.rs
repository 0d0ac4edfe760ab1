//! The reply to the customer, which has no internal ids or promises, and the request to payments on-call.

use std::collections::BTreeMap;

use crate::case::{Charge, SupportCase};
use crate::verdict::{Awaited, Confidence, DoubleChargeVerdict, LooseEnd, SupportCaseVerdict};
use payments::evidence::RefundState;
use payments::ids::ProviderRef;
use payments::money::{Money, Totals};
use payments::next_step::NextStep;
use payments::time::Instant;

mod frame;
mod language;
mod table;

use frame::Frame;
use language::{CustomerReplyKind, ReplyValues};
pub use language::{ReplyLanguage, ReplyLanguages};

/// Returns the reply to the customer as one paragraph. It names no id but the order's number, and promises no refund.
pub fn customer_reply_text(
    case: &SupportCase,
    triage: &SupportCaseVerdict,
    language: &ReplyLanguage,
) -> String {
    let message = language.kind_or_stand_in(table::choose(case, triage));
    let account = render_account(message, case, triage, language);
    language.put_in_frame(&account, &Frame::new(message, triage))
}

/// Returns the part of a reply that explains the charges.
fn render_account(
    message: CustomerReplyKind,
    case: &SupportCase,
    triage: &SupportCaseVerdict,
    language: &ReplyLanguage,
) -> String {
    // These texts never name an amount or a date, even if a team's own file has the placeholders.
    if matches!(
        message,
        CustomerReplyKind::Checking | CustomerReplyKind::TwoOrders | CustomerReplyKind::Refunding
    ) {
        return language.render_reply(message, ReplyValues::default());
    }
    let made: Option<Vec<Instant>> = rows_of_charges(case, triage)
        .map(|charge| charge?.observed.created_at)
        .collect();
    let first = made.and_then(|made| made.into_iter().min());
    let amount = if matches!(
        message,
        CustomerReplyKind::AllBack | CustomerReplyKind::FoundRefunded
    ) {
        refunded_amount(triage)
    } else {
        amount_for_reply(case, triage)
    };
    // What a partial refund has left is on no statement, so a text that does not explain the refund names no amount.
    let hides_refund =
        message == CustomerReplyKind::Found && !partial_refunds(case, triage).is_empty();
    let amount = amount.filter(|amount| {
        has_known_minor_units(amount) && triage.confidence != Confidence::Low && !hides_refund
    });
    let format_date = |at| language.format_date(at, case.zone.as_ref());
    let values = ReplyValues {
        amount: amount.map(|sum| language.format_amount(&sum, &parts_of_payment(case, triage))),
        date: first.and_then(format_date),
        refund_date: last_refund_at(case, triage).and_then(format_date),
        orders: frame::numbers_of_repeated_orders(case, triage),
    };
    language.render_reply(message, values)
}

/// Returns the time of the last refund that has succeeded, if all charges of the case are one order's.
fn last_refund_at(case: &SupportCase, triage: &SupportCaseVerdict) -> Option<Instant> {
    if triage.orders.len() != 1 {
        return None;
    }
    let charges = case.charges.iter().flatten();
    let refunds = charges.flat_map(|charge| &charge.observed.details.refunds);
    let made = refunds.filter(|refund| refund.state == RefundState::Succeeded);
    made.filter_map(|refund| refund.created_at).max()
}

/// Whether an amount can be shown to a customer, which needs a currency with known minor units.
fn has_known_minor_units(amount: &Money) -> bool {
    amount.currency.exponent().is_some()
}

/// Returns what the provider has refunded for the orders of the verdict, if that is one sum.
fn refunded_amount(triage: &SupportCaseVerdict) -> Option<Money> {
    let refunded: Totals = (triage.orders.iter())
        .flat_map(|order| order.refunded.iter())
        .collect();
    let mut sums = refunded.iter();
    match (sums.next(), sums.next()) {
        (Some(only), None) => Some(only),
        _ => None,
    }
}

/// The refunded part of a charge, according to the provider or a settlement report.
enum PartialRefundAmount {
    /// The provider reports that this amount of the charge was refunded.
    Of(i64),
    /// The refund is listed in a settlement report. The reply to the customer then does not calculate how much remains
    /// charged.
    InReport,
}

/// Returns the refunds of the charges that were refunded in part.
fn partial_refunds(case: &SupportCase, triage: &SupportCaseVerdict) -> Vec<PartialRefundAmount> {
    let of = |(name, charge): (&ProviderRef, Option<&Charge>)| {
        let is_its = |id: &ProviderRef| id == name || charge.is_some_and(|row| row.has_id(id));
        // A line with a `part` is a capture or a reversal, and not a real refund. A missing amount or an overflow makes
        // the sum `None`, which counts as a refund.
        let is_refund_reported = case
            .settlements
            .iter()
            .flatten()
            .filter(|line| line.provider_ref.as_ref().is_some_and(is_its) && line.part.is_none())
            .filter(|line| matches!(line.kind.as_deref(), Some("refund" | "chargeback")))
            .map(|line| line.amount)
            .try_fold(0_i64, |sum, amount| sum.checked_add(amount?))
            != Some(0);
        let back = charge
            .and_then(|row| row.observed.money.refunded)
            .filter(|back| *back > 0);
        if is_refund_reported {
            Some(PartialRefundAmount::InReport)
        } else {
            back.map(PartialRefundAmount::Of)
        }
    };
    let charges = triage.charges.iter().zip(rows_of_charges(case, triage));
    charges.filter_map(of).collect()
}

/// Returns the provider's row for each charge of the verdict, in their order.
fn rows_of_charges<'a>(
    case: &'a SupportCase,
    triage: &'a SupportCaseVerdict,
) -> impl Iterator<Item = Option<&'a Charge>> {
    let mut rows = BTreeMap::new();
    for row in case.charges.iter().flatten() {
        rows.entry(row.id()).or_insert(row);
    }
    let names = triage.charges.iter();
    names.map(move |name| rows.get(&Some(name)).copied())
}

fn amount_taken(charge: Option<&Charge>) -> Option<Money> {
    let charge = charge?;
    charge
        .money_of(charge.observed.money.captured.or(charge.amount()))
        .filter(|money| money.minor > 0)
}

/// Returns what each charge took, if the purchase was paid in parts and they add up to the amount of the reply.
fn parts_of_payment(case: &SupportCase, triage: &SupportCaseVerdict) -> Vec<Money> {
    if !triage.is_paid_in_parts() || !partial_refunds(case, triage).is_empty() {
        return Vec::new();
    }
    rows_of_charges(case, triage)
        .filter_map(amount_taken)
        .collect()
}

/// Returns the amount to name in the customer reply. It is the net amount if the customer was charged once, possibly in
/// parts, and otherwise the amount of each charge, if all are equal.
fn amount_for_reply(case: &SupportCase, triage: &SupportCaseVerdict) -> Option<Money> {
    let mut parts = rows_of_charges(case, triage).map(amount_taken);
    let first = parts.next()??;
    if triage.verdict != DoubleChargeVerdict::ChargedOnce {
        let same = parts.all(|other| other.as_ref() == Some(&first))
            && partial_refunds(case, triage).is_empty();
        // A loose end lowers the confidence without casting doubt on the charges. Below high confidence, the only reply
        // to these two verdicts that names an amount is `Found`, whose one charge the provider has listed.
        let is_sure = triage.confidence == Confidence::High
            || triage.loose_end.is_some()
            || matches!(
                triage.verdict,
                DoubleChargeVerdict::PaidNotRecorded | DoubleChargeVerdict::LatentDouble
            );
        return (same && is_sure).then_some(first);
    }
    let taken = parts.try_fold(first, |sum, part| sum.checked_add(&part?).ok())?;
    let left = partial_refunds(case, triage)
        .into_iter()
        .try_fold(taken.minor, |left, back| match back {
            PartialRefundAmount::Of(back) => left.checked_sub(back).filter(|left| *left > 0),
            PartialRefundAmount::InReport => None,
        })?;
    Some(Money {
        minor: left,
        ..taken
    })
}

/// Returns the message from support to the payments on-call engineer, if the next action is that engineer's.
pub fn message_to_on_call_engineer(triage: &SupportCaseVerdict) -> Option<String> {
    let request = match triage.next {
        NextStep::Refund => "Please refund the extra charge",
        NextStep::Resume(_) | NextStep::Correct(_) => "Please resume the payment",
        NextStep::Escalate if triage.awaited() == Some(Awaited::Customer) => {
            "Please cancel the open checkout at the provider, so that the customer can pay anew"
        }
        NextStep::Escalate if triage.loose_end == Some(LooseEnd::RepeatedOrder) => {
            "Please decide about the other order of the same amount"
        }
        NextStep::State | NextStep::Escalate => "Please look into it",
        NextStep::Nothing | NextStep::LookUp | NextStep::Wait => {
            return None;
        }
    };
    let subject = triage
        .format_order_numbers()
        .map_or_else(|| "a payment".to_owned(), |order| format!("order {order}"));
    let refunds = triage.charges_to_refund();
    let refunds: Vec<String> = refunds
        .map(|refund| format!(", {} ({})", refund.charge, refund.money))
        .collect();
    Some(format!(
        "A customer asks about {subject}: {}. {request}{}.",
        triage.verdict.as_str(),
        refunds.concat()
    ))
}
