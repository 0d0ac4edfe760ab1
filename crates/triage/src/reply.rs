//! The reply to the customer, which has no internal ids or promises, and the summary for
//! engineering.

use std::fmt::Write as _;

use super::case::{Case, Charge, RecordRecoveryStep, money_if_known};
use crate::verdict::{ChargedOnceNote, Confidence, Next, SupportCaseVerdict, Verdict};
use payments::evidence::{Class, OrderChargeSearchCoverage};
use payments::ids::ProviderRef;
use payments::money::Money;
use payments::time::{Instant, format_time_of_day};

mod language;

use language::CustomerReplyKind;
pub use language::{ReplyLanguage, ReplyLanguages};

/// Returns the reply to the customer as one paragraph. It names no id of ours or the provider's, and promises nothing.
pub fn customer_reply_text(
    case: &Case,
    triage: &SupportCaseVerdict,
    language: &ReplyLanguage,
) -> String {
    let message = choose_reply_kind(case, triage);
    let made: Option<Vec<Instant>> = triage
        .charges
        .iter()
        .map(|name| find_charge_by_id(case, name)?.created_at)
        .collect();
    let first = made.and_then(|made| made.into_iter().min());
    // These texts never name an amount or a date, even if a team's own file has the placeholders.
    let names_money = !matches!(
        message,
        CustomerReplyKind::Checking | CustomerReplyKind::TwoOrders | CustomerReplyKind::Refunding
    );
    language.render_reply(
        message,
        amount_for_reply(case, triage).filter(|paid| names_money && has_known_minor_units(paid)),
        first
            .filter(|_| names_money)
            .and_then(|at| language.format_date(at, case.zone.as_ref())),
    )
}

/// Whether an amount can be shown to a customer, which needs a currency with known minor units.
fn has_known_minor_units(amount: &Money) -> bool {
    amount.currency.exponent().is_some()
}

fn choose_reply_kind(case: &Case, triage: &SupportCaseVerdict) -> CustomerReplyKind {
    // A definite reply needs a look-up that lists every charge of the verdict. Without our
    // payments, there may be keys that were not looked up.
    let asked = case.payments.is_some() || triage.confidence == Confidence::High;
    let listed = asked
        && case.charges.is_some()
        && triage
            .charges
            .iter()
            .all(|name| find_charge_by_id(case, name).is_some());
    // Only calibrated cases need high confidence. Bundles and look-ups from earlier releases have
    // no calibration, and keep their reply.
    let is_unproven = case.calibration.is_some()
        && triage.confidence != Confidence::High
        && triage.verdict != Verdict::ChargedTwice;
    let is_limited = |step: &RecordRecoveryStep| {
        step.order_search == Some(OrderChargeSearchCoverage::KnownAttempts)
    };
    let is_one_charge = triage.charges.len() == 1
        && triage.note != Some(ChargedOnceNote::Refunded)
        && matches!(
            (triage.verdict, triage.next),
            (Verdict::ChargedOnce, Next::TellCustomer) | (Verdict::PaidNotRecorded, Next::Resume)
        );
    if listed && is_one_charge && case.steps.iter().any(is_limited) {
        return CustomerReplyKind::Found;
    }
    if !listed
        || is_unproven
        || triage.confidence == Confidence::Low
        || matches!(triage.next, Next::Escalate | Next::Lookup)
    {
        return CustomerReplyKind::Checking;
    }
    match (triage.verdict, triage.note) {
        (Verdict::ChargedOnce, Some(ChargedOnceNote::HoldOnly)) => CustomerReplyKind::Hold,
        (Verdict::ChargedOnce, Some(ChargedOnceNote::DeclinedBefore)) => {
            CustomerReplyKind::Declined
        }
        (Verdict::ChargedOnce, Some(ChargedOnceNote::Refunded)) => {
            match (triage.next, triage.confidence) {
                (Next::Wait, Confidence::High) => CustomerReplyKind::Refunding,
                (Next::Wait, Confidence::Medium | Confidence::Low) => CustomerReplyKind::Checking,
                _ if !partial_refunds(case, triage).is_empty() => CustomerReplyKind::PartBack,
                (_, Confidence::High) => CustomerReplyKind::Refunded,
                (_, Confidence::Medium | Confidence::Low) => CustomerReplyKind::Checking,
            }
        }
        (
            Verdict::ChargedOnce,
            Some(ChargedOnceNote::Replayed | ChargedOnceNote::EventAppliedTwice),
        ) => CustomerReplyKind::ShownTwice,
        (Verdict::ChargedOnce, None) => CustomerReplyKind::Once,
        (Verdict::ChargedTwice, _) => CustomerReplyKind::Twice,
        (Verdict::NotCharged, _)
            if was_money_ever_taken(case) && triage.confidence == Confidence::High =>
        {
            CustomerReplyKind::AllBack
        }
        (Verdict::NotCharged, _) if was_money_ever_taken(case) => CustomerReplyKind::Checking,
        (Verdict::NotCharged, _) => CustomerReplyKind::Nothing,
        (Verdict::TwoOrders, _) => CustomerReplyKind::TwoOrders,
        (Verdict::PaidNotRecorded, _)
            if triage.confidence == Confidence::High && triage.charges.len() == 1 =>
        {
            CustomerReplyKind::PaidNotShown
        }
        (
            Verdict::PaidNotRecorded | Verdict::InDoubt | Verdict::LatentDouble | Verdict::NotKnown,
            _,
        ) => CustomerReplyKind::Checking,
    }
}

/// Whether any charge of the case took money at some time: then "we found no charge" would not be true.
fn was_money_ever_taken(case: &Case) -> bool {
    case.charges
        .iter()
        .flatten()
        .any(|row| row.class.is_some_and(Class::has_ever_moved_money))
        || case
            .settlements
            .iter()
            .flatten()
            .any(|line| line.kind.as_deref() == Some("charge"))
}

/// The refunded part of a charge, according to the provider or a settlement report.
enum PartialRefundAmount {
    /// The provider reports this refunded amount.
    Of(i64),
    /// A settlement report lists a refund. The remainder is not calculated for the customer.
    InReport,
}

/// Returns the refunds of the charges that were refunded in part.
fn partial_refunds(case: &Case, triage: &SupportCaseVerdict) -> Vec<PartialRefundAmount> {
    let of = |name: &ProviderRef| {
        let is_its = |id: &ProviderRef| {
            id == name || find_charge_by_id(case, name).is_some_and(|row| row.has_id(id))
        };
        let reported = case
            .settlements
            .iter()
            .flatten()
            .filter(|line| line.provider_ref.as_ref().is_some_and(is_its) && line.part.is_none())
            .filter(|line| matches!(line.kind.as_deref(), Some("refund" | "chargeback")))
            .map(|line| line.amount)
            .try_fold(0_i64, |sum, amount| sum.checked_add(amount?))
            != Some(0);
        let back = find_charge_by_id(case, name)
            .and_then(|row| row.refunded)
            .filter(|back| *back > 0);
        if reported {
            Some(PartialRefundAmount::InReport)
        } else {
            back.map(PartialRefundAmount::Of)
        }
    };
    triage.charges.iter().filter_map(of).collect()
}

fn find_charge_by_id<'a>(case: &'a Case, name: &ProviderRef) -> Option<&'a Charge> {
    case.charges
        .iter()
        .flatten()
        .find(|row| row.provider_ref.as_ref() == Some(name))
}

/// Returns the net amount if the customer was charged once, possibly in parts. Otherwise returns
/// the amount of each charge, if all are equal.
fn amount_for_reply(case: &Case, triage: &SupportCaseVerdict) -> Option<Money> {
    let took = |name: &ProviderRef| {
        let charge = find_charge_by_id(case, name)?;
        money_if_known(charge.captured.or(charge.amount), charge.currency.as_ref())
            .filter(|money| money.minor > 0)
    };
    let mut parts = triage.charges.iter().map(took);
    let first = parts.next()??;
    if triage.verdict != Verdict::ChargedOnce {
        let same = parts.all(|other| other.as_ref() == Some(&first))
            && partial_refunds(case, triage).is_empty();
        let is_sure =
            triage.confidence == Confidence::High || triage.verdict == Verdict::PaidNotRecorded;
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
        Next::RefundOne => "Please refund the extra charge",
        Next::Resume => "Please resume the payment",
        Next::Escalate => "Please look into it",
        Next::TellCustomer | Next::Lookup | Next::Wait => return None,
    };
    let subject = triage
        .format_order_numbers()
        .map_or_else(|| "a payment".to_owned(), |order| format!("order {order}"));
    let refunds = triage.charges_to_refund();
    let refunds: Vec<String> = refunds
        .map(|one| format!(", {} ({})", one.charge, one.money))
        .collect();
    Some(format!(
        "A customer asks about {subject}: {}. {request}{}.",
        triage.verdict.as_str(),
        refunds.concat()
    ))
}

/// Returns the summary for engineering, with UTC times, provider ids and the command that repeats
/// the query (`link`).
pub fn engineering_summary(
    case: &Case,
    triage: &SupportCaseVerdict,
    link: &str,
    now: Instant,
) -> String {
    let mut text = String::new();
    let mut line = |message: String| {
        // A newline inside an id must not start a new line of the summary. Writing to a `String`
        // cannot fail.
        let message: String = message
            .chars()
            .map(|c| if c.is_control() { ' ' } else { c })
            .collect();
        let _ = writeln!(text, "{message}");
    };
    line(format!(
        "Verdict: {}. Confidence: {}.",
        triage.verdict.as_str(),
        triage.confidence.as_str()
    ));
    if let Some(orders) = triage.format_order_numbers() {
        line(format!("Order: {orders}."));
    }
    if let Some(cause) = triage.cause {
        line(format!("Cause: {}.", cause.as_str()));
    }
    if let Some(note) = triage.note {
        line(format!("Note: {}.", note.as_str()));
    }
    if let Some(story) = &triage.story {
        line(story.clone());
    }
    if !triage.charges.is_empty() {
        let refs: Vec<String> = triage.charges.iter().map(ToString::to_string).collect();
        line(format!(
            "Charges that are not refunded: {}.",
            refs.join(", ")
        ));
    }
    if !triage.too_much.is_empty() {
        line(format!("Overcharged: {}.", triage.too_much));
    }
    for charge in triage.charges_to_refund() {
        line(format!("Refund {}.", charge.describe()));
    }
    for address in case.dashboard_links() {
        line(format!("Dashboard: {address}"));
    }
    for message in &triage.because {
        line(format!("- {message}"));
    }
    for message in &triage.missing {
        line(format!("- {message}"));
    }
    line(format!("Next: {}.", triage.next.as_str()));
    let asked = case
        .asked
        .as_deref()
        .map(|asked| format!("Question: {asked}. "))
        .unwrap_or_default();
    let looked = case.now.unwrap_or(now);
    line(format!(
        "{asked}As of {} {}. Check again: {link}",
        looked.format("%Y-%m-%d"),
        format_time_of_day(looked)
    ));
    text
}
