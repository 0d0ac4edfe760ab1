//! Histories that vary the shop: which id it stores, what it sends as metadata, whether everything costs the same, who
//! else paid in the same minute, and whether the key belongs to the right account.
//!
//! The lookups are modelled in `shops/look_up.rs`. Learning the link, the recovery table, the judge and the replies are
//! the real ones. A false verdict or reply fails the test at any confidence.

mod examples;
mod look_up;
mod replies;
mod shop;

use std::collections::BTreeSet;

use super::random::Dice;
use payments::evidence::LookUpCalibrationResult;
use payments::ids::ProviderRef;
use payments::next_step::NextStep;
use payments::resume::ResumeKind;
use shop::{Access, Fate, Shop};
use triage::case::SupportCase;
use triage::reply::{ReplyLanguages, customer_reply_text};
use triage::verdict::{DoubleChargeVerdict, SupportCaseVerdict};

fn reply(case: &SupportCase, triage: &SupportCaseVerdict) -> String {
    customer_reply_text(
        case,
        triage,
        ReplyLanguages::default().language_at_wrapped_index(0),
    )
}

/// What is false about an answer, if anything.
fn falsehood(shop: &Shop, case: &SupportCase, triage: &SupportCaseVerdict) -> Option<String> {
    let paid: Vec<&str> = shop.money_of_the_customer().collect();
    let verdict_holds = match triage.verdict {
        DoubleChargeVerdict::ChargedOnce => paid.len() == 1,
        DoubleChargeVerdict::ChargedTwice => paid.len() > 1,
        DoubleChargeVerdict::NotCharged => paid.is_empty(),
        DoubleChargeVerdict::PaidNotRecorded => matches!(shop.fate, Fate::Stuck | Fate::PaidTwice),
        DoubleChargeVerdict::LatentDouble => !paid.is_empty(),
        DoubleChargeVerdict::TwoOrders => false,
        DoubleChargeVerdict::InDoubt | DoubleChargeVerdict::NotKnown => true,
    };
    let text = reply(case, triage);
    let claims = [
        ("charged once", paid.len() == 1),
        ("more than one", paid.len() > 1),
        (
            "We found no charge",
            paid.is_empty() && shop.fate != Fate::Refunded,
        ),
        (
            "declined or cancelled",
            paid.is_empty() && shop.fate != Fate::Refunded,
        ),
        ("refunded", shop.fate == Fate::Refunded),
    ];
    let is_the_customers = |id: &ProviderRef| paid.iter().any(|paid| shop.is_id_of(id, paid));
    let refunds = triage.charges_to_refund().count();
    if !verdict_holds {
        Some(format!("the verdict is {:?}", triage.verdict))
    } else if claims
        .iter()
        .any(|(words, holds)| text.contains(words) && !holds)
    {
        Some(format!("the reply is {text:?}"))
    } else if triage.verdict != DoubleChargeVerdict::NotKnown
        && !triage.charges.iter().all(is_the_customers)
    {
        Some(format!("the charges are {:?}", triage.charges))
    } else if (triage.next == NextStep::Refund || refunds > 0) && paid.len() <= refunds.max(1) {
        Some("it would refund what pays the order".to_owned())
    } else {
        None
    }
}

/// Whether the evidence decides the question: the calibration is confirmed, and every charge that could be the
/// customer's is either tied by an id or made by another customer.
fn is_decidable(shop: &Shop) -> bool {
    shop.access == Access::Right
        && shop.calibration() == LookUpCalibrationResult::Confirmed
        && !shop.has_undecidable_charge()
}

fn is_right(shop: &Shop, triage: &SupportCaseVerdict) -> bool {
    let (verdicts, next): (&[DoubleChargeVerdict], &[NextStep]) = match shop.fate {
        Fate::Paid | Fate::DeclinedThenPaid => {
            (&[DoubleChargeVerdict::ChargedOnce], &[NextStep::Nothing])
        }
        Fate::Stuck => (
            &[DoubleChargeVerdict::PaidNotRecorded],
            &[NextStep::Resume(ResumeKind::Adopt), NextStep::Escalate],
        ),
        Fate::PaidTwice => (&[DoubleChargeVerdict::ChargedTwice], &[NextStep::Refund]),
        Fate::NeverSent | Fate::Declined | Fate::Refunded => {
            (&[DoubleChargeVerdict::NotCharged], &[NextStep::Nothing])
        }
        // Without an id or a link, an abandoned intent cannot be told from none at all.
        Fate::Abandoned => (
            &[
                DoubleChargeVerdict::InDoubt,
                DoubleChargeVerdict::NotCharged,
            ],
            &[NextStep::Escalate, NextStep::Nothing],
        ),
        Fate::Bounced => (&[DoubleChargeVerdict::NotCharged], &[NextStep::Escalate]),
        Fate::RefundFailed => (&[DoubleChargeVerdict::ChargedOnce], &[NextStep::Escalate]),
    };
    verdicts.contains(&triage.verdict) && next.contains(&triage.next)
}

#[test]
fn no_shop_gets_a_false_answer_and_decidable_questions_get_the_right_one() {
    let mut decidable = 0_u64;
    let mut missed = Vec::new();
    let mut falsehoods = Vec::new();
    let mut verdicts = BTreeSet::new();
    for seed in 0..super::history_count() {
        let shop = Shop::random(&mut Dice::new(seed));
        let (case, triage) = shop.answer();
        verdicts.insert(triage.verdict);
        if let Some(what) = falsehood(&shop, &case, &triage) {
            falsehoods.push(format!("seed {seed}: {what}\n{shop:?}\n{triage:?}"));
        }
        if is_decidable(&shop) {
            decidable += 1;
            if !is_right(&shop, &triage) {
                missed.push(format!("seed {seed}: {shop:?}\n{triage:?}"));
            }
        }
    }
    let right = decidable - u64::try_from(missed.len()).unwrap();
    println!(
        "{} shops, {} false answers; {right} of {decidable} decidable questions are answered right",
        super::history_count(),
        falsehoods.len()
    );
    let first = |all: &[String]| all.iter().take(3).cloned().collect::<Vec<_>>().join("\n\n");
    assert!(falsehoods.is_empty(), "{}", first(&falsehoods));
    assert!(
        decidable * 3 > super::history_count(),
        "only {decidable} are decidable"
    );
    assert!(right * 100 >= decidable * 95, "{}", first(&missed));
    assert!(verdicts.len() >= 6, "{verdicts:?}");
}
