//! Chooses the text of a reply from the verdict, and from whether a further charge is ruled out.

use super::language::CustomerReplyKind as Text;
use super::{amount_for_reply, partial_refunds, refunded_amount, rows_of_charges};
use crate::case::SupportCase;
use crate::verdict::{
    Awaited, ChargedOnceNote as Note, Confidence, DoubleChargeVerdict as Verdict, LooseEnd,
    SupportCaseVerdict,
};
use payments::evidence::OrderChargeSearchCoverage;
use payments::next_step::NextStep;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FurtherCharge {
    RuledOut,
    Possible,
}

/// What there is to tell besides the verdict. The first that applies counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Detail {
    /// The customer has paid several orders of one amount.
    RepeatedOrder,
    RefundOnItsWay,
    RefundedInPart,
    /// A charge of at least the price was refunded, beside the one that stays.
    DoubleRefunded,
    /// A charge was refunded in full.
    Refunded,
    /// Money was taken, and has gone back in a way that the provider does not list as a refund.
    TakenOnce,
    Awaits(Awaited),
    Declined,
    Noted(Note),
    InParts,
    Nothing,
}

/// Only `Checking` says that we cannot tell what was charged, and only a row with `RuledOut` rules out a further charge.
#[rustfmt::skip]
pub(super) fn choose(case: &SupportCase, triage: &SupportCaseVerdict) -> Text {
    use FurtherCharge::{Possible, RuledOut};
    use Verdict::{ChargedOnce, ChargedTwice, InDoubt, LatentDouble, NotCharged, NotKnown, PaidNotRecorded, TwoOrders};

    match (triage.verdict, further_charge(case, triage), detail(case, triage)) {
        (ChargedTwice,            _,        _)                                  => Text::Twice,
        (ChargedOnce | TwoOrders, RuledOut, Detail::RepeatedOrder)              => Text::RepeatedOrder,
        (TwoOrders,               Possible, _) if triage.next != NextStep::Nothing => Text::SeveralFound,
        (TwoOrders,               _,        _)                                  => Text::TwoOrders,

        // Only our row says so, and the charge that it stores is another order's.
        (ChargedOnce,             _,        _) if triage.charges.is_empty()     => Text::Checking,
        (ChargedOnce,             _,        Detail::RefundOnItsWay)             => Text::Refunding,
        (ChargedOnce,             _,        Detail::TakenOnce)                  => Text::Found,
        (ChargedOnce,             RuledOut, Detail::RefundedInPart)             => Text::PartBack,
        (ChargedOnce,             RuledOut, Detail::DoubleRefunded)             => Text::TwiceRefunded,
        (ChargedOnce,             RuledOut, Detail::Refunded | Detail::Noted(Note::Refunded)) => Text::Refunded,
        (ChargedOnce,             RuledOut, Detail::Noted(Note::HoldOnly))      => Text::Hold,
        (ChargedOnce,             RuledOut, Detail::Noted(Note::DeclinedBefore)) => Text::Declined,
        (ChargedOnce,             RuledOut, Detail::Noted(_))                   => Text::ShownTwice,
        (ChargedOnce,             RuledOut, Detail::InParts)                    => Text::InParts,
        (ChargedOnce,             RuledOut, _)                                  => Text::Once,
        (PaidNotRecorded,         RuledOut, _) if triage.charges.len() == 1     => Text::PaidNotShown,
        (ChargedOnce | PaidNotRecorded | LatentDouble, _, _)                    => Text::Found,

        (NotCharged,              RuledOut, Detail::Refunded)                   => Text::AllBack,
        (NotCharged,              _,        Detail::TakenOnce)                  => Text::NoneFound,
        (NotCharged,              RuledOut, Detail::Declined)                   => Text::AllDeclined,
        (NotCharged,              RuledOut, _)                                  => Text::Nothing,
        (NotCharged | InDoubt,    _,        Detail::Refunded)                   => Text::FoundRefunded,
        (NotCharged | InDoubt,    _,        Detail::Declined | Detail::Awaits(Awaited::FinalDecline)) => Text::DeclinedSoFar,
        (InDoubt,                 _,        Detail::Awaits(Awaited::Capture))   => Text::OnlyHeld,
        (InDoubt,                 _,        Detail::Awaits(Awaited::Money))     => Text::NotFinal,
        (InDoubt,                 _,        Detail::Awaits(Awaited::Customer))  => Text::NotCompleted,
        (NotCharged,              Possible, _)                                  => Text::NoneFound,
        (InDoubt,                 _,        _) if triage.loose_end.is_some()    => Text::NoneFound,

        (InDoubt | NotKnown,      _,        _)                                  => Text::Checking,
    }
}

fn further_charge(case: &SupportCase, triage: &SupportCaseVerdict) -> FurtherCharge {
    // A loose end lowers the confidence without casting doubt on the charges.
    let is_sure = triage.confidence == Confidence::High
        || (triage.confidence == Confidence::Medium && triage.loose_end.is_some());
    let is_listed =
        case.charges.is_some() && rows_of_charges(case, triage).all(|charge| charge.is_some());
    let is_search_limited = case.steps.iter().any(|step| match &step.order_search {
        Some(OrderChargeSearchCoverage::KnownAttempts) => true,
        Some(OrderChargeSearchCoverage::Complete(proof)) => proof.is_behind(),
        Some(OrderChargeSearchCoverage::Incomplete { .. }) | None => false,
    });
    let is_orderless = case.payments.iter().flatten().any(|row| row.orderless);
    let is_only_stated = case
        .statements
        .iter()
        .any(|stated| case.rests_on_word_alone(stated));
    if is_sure
        && is_listed
        && !is_search_limited
        && !is_orderless
        && !is_only_stated
        && triage.next != NextStep::LookUp
    {
        FurtherCharge::RuledOut
    } else {
        FurtherCharge::Possible
    }
}

fn detail(case: &SupportCase, triage: &SupportCaseVerdict) -> Detail {
    let refunded = refunded_amount(triage);
    let has_whole_charges = triage.orders.iter().all(|order| order.charges.len() <= 1);
    if triage.note == Some(Note::Refunded) && triage.next == NextStep::Wait {
        return Detail::RefundOnItsWay;
    }
    if !partial_refunds(case, triage).is_empty() {
        return Detail::RefundedInPart;
    }
    if let Some(refunded) = refunded {
        // A card's verification is refunded too, and takes less than the price.
        let kept = amount_for_reply(case, triage)
            .filter(|_| triage.orders.len() == 1 && has_whole_charges);
        let was_double = kept
            .is_some_and(|kept| kept.currency == refunded.currency && kept.minor <= refunded.minor);
        return if was_double {
            Detail::DoubleRefunded
        } else {
            Detail::Refunded
        };
    }
    if triage.loose_end == Some(LooseEnd::RepeatedOrder) && has_whole_charges {
        return Detail::RepeatedOrder;
    }
    // A chargeback, or a refund that is not final, has this note and goes to a person.
    let is_not_refunded = triage.note == Some(Note::Refunded) && triage.next != NextStep::Nothing;
    if is_not_refunded
        || (triage.verdict == Verdict::NotCharged && has_any_charge_taken_money(case))
    {
        return Detail::TakenOnce;
    }
    if triage.is_declined() {
        return Detail::Declined;
    }
    if let Some(awaited) = triage
        .awaited()
        .filter(|_| triage.verdict == Verdict::InDoubt)
    {
        return Detail::Awaits(awaited);
    }
    match triage.note {
        Some(note) => Detail::Noted(note),
        None if triage.is_paid_in_parts() => Detail::InParts,
        None => Detail::Nothing,
    }
}

/// Whether any charge of the support case has ever taken money. If so, the reply must not say "we found no charge".
fn has_any_charge_taken_money(case: &SupportCase) -> bool {
    case.charges
        .iter()
        .flatten()
        .any(|row| row.observed.status().has_ever_moved_money())
        || case
            .settlements
            .iter()
            .flatten()
            .any(|line| line.kind.as_deref() == Some("charge"))
}
