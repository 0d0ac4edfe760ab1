//! Decides the verdict on each purchase.

use std::collections::BTreeSet;

use super::case_facts::{EvidenceByPurchase, LinkedCharge, Purchase};
use super::cause::{self, DoubleChargedPurchase};
use super::charge_state::{ChargeState, ChargeStateSource};
use super::next::SupportFollowUpAction;
use super::same_purchase::{
    ChargeRelation, SamePurchaseCertainty, classify_charge_relation, is_card_verification,
};
use super::{
    ChargedOnceNote, Confidence, DoubleChargeCause, DoubleChargeVerdict, caveats, contradictions,
    findings, labels, note, order, proof,
};
use crate::case::OTHER_DATABASE_CHARGE_WARNING;
use crate::case::{PaymentRow, UnpaidAttemptState};
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;
use payments::time::{Seconds, age, format_time_of_day};

/// A provider look-up that is older than this may have missed a refund or a dispute.
const MAX_FRESH_LOOKUP_AGE: Seconds = Seconds(300);

/// A charge that has waited for the customer for longer than this is not about to be paid.
const ABANDONED_CHECKOUT_AGE: Seconds = Seconds(900);

#[derive(Debug, Clone)]
pub(super) struct PurchaseVerdict {
    pub verdict: DoubleChargeVerdict,
    pub confidence: Confidence,
    pub needs: BTreeSet<SupportFollowUpAction>,
    pub cause: Option<DoubleChargeCause>,
    pub note: Option<ChargedOnceNote>,
    pub story: Option<String>,
    pub because: Vec<String>,
    /// The charges that were captured and are not refunded.
    pub charges: Vec<ProviderRef>,
}

impl PurchaseVerdict {
    pub(super) fn new(
        verdict: DoubleChargeVerdict,
        confidence: Confidence,
        needs: impl IntoIterator<Item = SupportFollowUpAction>,
    ) -> Self {
        Self {
            verdict,
            confidence,
            needs: needs.into_iter().collect(),
            cause: None,
            note: None,
            story: None,
            because: Vec::new(),
            charges: Vec::new(),
        }
    }

    /// Creates a NOT KNOWN verdict.
    pub(super) fn not_known(why: String) -> Self {
        Self {
            because: vec![why],
            ..Self::new(
                DoubleChargeVerdict::NotKnown,
                Confidence::Low,
                [SupportFollowUpAction::Person],
            )
        }
    }

    /// Lowers the confidence to `confidence` if it is currently higher.
    pub(super) fn lower_confidence_to(&mut self, confidence: Confidence) {
        self.confidence = self.confidence.max(confidence);
    }

    /// Records that there may be another charge, where neither waiting nor another provider look-up would settle it. A
    /// verdict that rules out a charge or a second charge becomes "not known", and verdicts that rest only on charges
    /// that were found are kept.
    pub(super) fn note_unseen_charge_may_exist(&mut self, why: String) {
        match self.verdict {
            DoubleChargeVerdict::ChargedTwice => return self.because.push(why),
            DoubleChargeVerdict::PaidNotRecorded | DoubleChargeVerdict::LatentDouble => {
                self.because.push(why);
            }
            DoubleChargeVerdict::ChargedOnce
            | DoubleChargeVerdict::NotCharged
            | DoubleChargeVerdict::TwoOrders
            | DoubleChargeVerdict::InDoubt
            | DoubleChargeVerdict::NotKnown => {
                self.verdict = DoubleChargeVerdict::NotKnown;
                self.note = None;
                self.needs.insert(SupportFollowUpAction::Person);
                self.because.insert(0, why);
            }
        }
        self.lower_confidence_to(Confidence::Medium);
    }
}

pub(super) fn judge_purchase(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> PurchaseVerdict {
    if purchase
        .charges
        .iter()
        .any(|charge| charge.seen.warning == Some(OTHER_DATABASE_CHARGE_WARNING))
    {
        return PurchaseVerdict::not_known(format!(
            "The verdict is not certain, because {OTHER_DATABASE_CHARGE_WARNING}."
        ));
    }
    let standing: Vec<&LinkedCharge<'_>> = purchase.unrefunded_charges().collect();
    let largest = standing
        .iter()
        .copied()
        .max_by_key(|charge| charge.seen.kept);
    let (verifications, counted): (Vec<_>, Vec<_>) = standing
        .iter()
        .copied()
        .partition(|charge| largest.is_some_and(|largest| is_card_verification(charge, largest)));
    let mut judged = match counted.as_slice() {
        [] => judge_no_charge(case_facts, purchase),
        [charge] => judge_single_charge(case_facts, purchase, charge),
        [..] => judge_several_charges(case_facts, purchase, &counted),
    };
    judged.charges = standing
        .iter()
        .map(|charge| ProviderRef::new(charge.seen.name.clone()))
        .collect();
    apply_recovery_steps(case_facts, purchase, &mut judged);
    add_refund_and_dispute_follow_ups(purchase, &mut judged);
    let odd = contradictions::find_contradictions(case_facts, purchase);
    if !odd.is_empty() {
        // Two unrefunded charges remain a double charge despite a contradiction, but someone has to
        // check before refunding.
        if judged.verdict != DoubleChargeVerdict::ChargedTwice {
            judged = PurchaseVerdict {
                because: judged.because,
                charges: judged.charges,
                ..PurchaseVerdict::new(DoubleChargeVerdict::NotKnown, Confidence::Low, [])
            };
        }
        judged.needs.remove(&SupportFollowUpAction::RefundOne);
        judged.needs.insert(SupportFollowUpAction::Person);
        judged.confidence = Confidence::Low;
    }
    if judged.because.is_empty() {
        judged.because = labels::describe_purchase_rows(purchase);
    }
    if let Some(small) = verifications.first() {
        judged.because.push(format!(
            "Charge {} is so small that it was most likely a card verification. It is not a \
             double charge, but it was not refunded.",
            small.seen.name
        ));
        judged.lower_confidence_to(Confidence::Medium);
        judged.needs.insert(SupportFollowUpAction::Person);
    }
    if let (Some(event), false) = (case_facts.loose_events.first(), standing.is_empty()) {
        let kind = event.kind.as_deref().unwrap_or("an event");
        judged.because.push(format!(
            "The provider reported {kind}, but it is not known for which charge. Check with \
             the provider first."
        ));
        judged.lower_confidence_to(Confidence::Medium);
        judged.needs.remove(&SupportFollowUpAction::RefundOne);
        judged.needs.insert(SupportFollowUpAction::Person);
    }
    let odd = odd
        .into_iter()
        .map(|what| format!("The evidence contradicts itself: {what}."));
    judged.because.splice(0..0, odd);
    if judged.verdict == DoubleChargeVerdict::ChargedOnce
        && let [charge] = standing.as_slice()
        && let Some(what) = contradictions::describe_amount_mismatch(charge)
    {
        judged.because.insert(0, what);
        judged.needs.insert(SupportFollowUpAction::Person);
        judged.confidence = Confidence::Low;
    }
    add_charge_warnings(case_facts, purchase, &mut judged);
    findings::add_charge_findings(case_facts, purchase, &mut judged);
    order::report_order_state(case_facts, purchase, &mut judged);
    proof::require_proof_of_no_other_charge(case_facts, purchase, &mut judged);
    caveats::apply_provider_caveats(purchase, &mut judged);
    judged
}

/// Adds each distinct warning about the purchase's charges to the reasons for the verdict.
fn add_charge_warnings(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    let warnings: BTreeSet<&str> = purchase
        .charges
        .iter()
        .filter_map(|charge| charge.seen.warning)
        .collect();
    for warning in warnings {
        judged
            .because
            .push(format!("The verdict is not certain, because {warning}."));
        judged.lower_confidence_to(Confidence::Medium);
    }
    let oldest = purchase
        .charges
        .iter()
        .filter_map(|charge| charge.seen.asked_at)
        .min();
    if let (Some(asked), Some(now)) = (oldest, case_facts.case.now)
        && age(asked, now) > MAX_FRESH_LOOKUP_AGE
    {
        // One of the charges may have been refunded since.
        judged.needs.remove(&SupportFollowUpAction::RefundOne);
        judged.because.push(format!(
            "The last look-up was at {}. Look the payment up again to be sure.",
            format_time_of_day(asked)
        ));
        judged.lower_confidence_to(Confidence::Medium);
        judged.needs.insert(SupportFollowUpAction::Lookup);
    }
}

/// Applies the recovery steps from the decision table to the verdict. They take precedence over what the database rows
/// suggest.
fn apply_recovery_steps(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    let is_paid = purchase.unrefunded_charges().next().is_some();
    // If the purchase is paid, an abandoned attempt only has to be cancelled. That is reported
    // separately and does not delay the answer.
    let steps: Vec<_> = purchase
        .recovery_steps(case_facts.case)
        .filter(|step| !(is_paid && step.attempt == Some(UnpaidAttemptState::Payable)))
        .collect();
    if steps.iter().any(|step| step.next.is_some()) {
        for need in [
            SupportFollowUpAction::Lookup,
            SupportFollowUpAction::Time,
            SupportFollowUpAction::Recovery,
        ] {
            judged.needs.remove(&need);
        }
    }
    for step in &steps {
        let need = match step.next {
            Some(super::SupportNextStep::Lookup) => SupportFollowUpAction::Lookup,
            Some(super::SupportNextStep::Wait) => SupportFollowUpAction::Time,
            Some(super::SupportNextStep::Resume) => SupportFollowUpAction::Recovery,
            Some(super::SupportNextStep::Escalate | super::SupportNextStep::RefundOne) => {
                SupportFollowUpAction::Person
            }
            Some(super::SupportNextStep::TellCustomer) | None => continue,
        };
        judged.needs.insert(need);
        // A worker is running or a look-up is needed, so the state may change at any moment.
        if matches!(
            need,
            SupportFollowUpAction::Lookup | SupportFollowUpAction::Time
        ) {
            judged.lower_confidence_to(Confidence::Medium);
        }
        if let Some(why) = &step.why {
            let is_ahead = |at: &_| {
                need == SupportFollowUpAction::Time
                    && case_facts.case.now.is_some_and(|now| *at > now)
            };
            judged.because.push(match step.look_again.filter(is_ahead) {
                Some(at) if !why.contains(&format_time_of_day(at)) => {
                    format!("{why} Check again at {}.", format_time_of_day(at))
                }
                Some(_) | None => why.clone(),
            });
        }
    }
    // "Not found" is not proof until the recovery table accepts it.
    let open = steps
        .iter()
        .filter(|step| step.not_charged == Some(false) && step.unknown_id.is_none())
        .max_by_key(|step| step.look_again);
    if let (Some(step), true) = (open, judged.verdict == DoubleChargeVerdict::NotCharged) {
        judged.verdict = DoubleChargeVerdict::NotKnown;
        judged.lower_confidence_to(Confidence::Medium);
        let waits = step
            .look_again
            .zip(case_facts.case.now)
            .is_some_and(|(again, now)| again > now);
        judged.needs.insert(if waits {
            SupportFollowUpAction::Time
        } else {
            SupportFollowUpAction::Lookup
        });
        let until = step
            .look_again
            .map(|again| format!(" before {}", format_time_of_day(again)))
            .unwrap_or_default();
        judged.because.push(format!(
            "The provider found no charge, but that is not proof{until}, because one may \
             still appear."
        ));
    }
}

/// Adds the next steps for refunds in progress, disputes and chargebacks, whatever the verdict.
fn add_refund_and_dispute_follow_ups(purchase: &Purchase<'_>, judged: &mut PurchaseVerdict) {
    for charge in &purchase.charges {
        match charge.seen.state {
            ChargeState::Refunding => judged.needs.insert(SupportFollowUpAction::RefundOnItsWay),
            ChargeState::Disputed | ChargeState::ChargedBack => {
                judged.needs.insert(SupportFollowUpAction::Disputed)
            }
            ChargeState::Taken
            | ChargeState::Refunded
            | ChargeState::Held
            | ChargeState::Open
            | ChargeState::Refused => false,
        };
    }
}

fn judge_no_charge(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> PurchaseVerdict {
    let has = |state| {
        purchase
            .charges
            .iter()
            .any(|charge| charge.seen.state == state)
    };
    let open =
        purchase.open_payments().next().is_some() || purchase.unfinished_records().next().is_some();
    let is_paid_by_a_hold = purchase.charges.iter().any(|charge| {
        charge.seen.state == ChargeState::Held
            && findings::paid_row_without_capture(case_facts, charge).is_some()
    });
    let may_be_captured =
        is_paid_by_a_hold || (has(ChargeState::Held) && purchase.open_payments().next().is_some());
    if may_be_captured
        || (has(ChargeState::Open) && (open || !has_purchase_ended(case_facts, purchase)))
    {
        return PurchaseVerdict::new(
            DoubleChargeVerdict::InDoubt,
            confidence_from_sources(case_facts),
            [SupportFollowUpAction::Time],
        );
    }
    if open && purchase.has_active_lease(case_facts.case.now) {
        return PurchaseVerdict::new(
            DoubleChargeVerdict::InDoubt,
            Confidence::Medium,
            [SupportFollowUpAction::Time],
        );
    }
    let refunded = purchase
        .charges
        .iter()
        .find(|charge| charge.seen.state == ChargeState::Refunded);
    if let Some(charge) = refunded.filter(|_| case_facts.case.charges.is_some()) {
        let mut judged = PurchaseVerdict::new(
            DoubleChargeVerdict::NotCharged,
            confidence_from_sources(case_facts),
            [],
        );
        // Our database knows about a refund only through the lines of a loaded report.
        let paid = purchase
            .payments
            .iter()
            .any(|row| row.status == Some(PaymentStatus::Succeeded));
        let known = case_facts
            .case
            .settlements
            .iter()
            .flatten()
            .any(|line| line.kind.as_deref() == Some("refund"));
        if open || (paid && !known) {
            judged.because = labels::describe_purchase_rows(purchase);
            judged.because.push(format!(
                "Charge {} was refunded, but our database does not show that. Someone has to \
                 decide what happens to the order.",
                charge.seen.name
            ));
            judged.needs.insert(SupportFollowUpAction::Person);
            judged.lower_confidence_to(Confidence::Medium);
        }
        return judged;
    }
    if open {
        // Every charge was declined, and only our database is out of date.
        let refused = |charge: &LinkedCharge<'_>| charge.seen.state == ChargeState::Refused;
        let answered = !purchase.charges.is_empty() && purchase.charges.iter().all(refused);
        let need = if answered {
            SupportFollowUpAction::Recovery
        } else {
            SupportFollowUpAction::Lookup
        };
        return PurchaseVerdict::new(DoubleChargeVerdict::InDoubt, Confidence::Medium, [need]);
    }
    if let Some((payment, charge)) = purchase.claims.first() {
        return judge_shared_charge(case_facts, purchase, payment, charge);
    }
    if purchase.charges.is_empty() && purchase.may_have_unrecorded_charge() {
        let why = "The service received a request for this purchase, but our database has no \
             payment and no record for it.";
        return PurchaseVerdict::not_known(why.to_owned());
    }
    if case_facts.case.charges.is_none() {
        return PurchaseVerdict::new(
            DoubleChargeVerdict::NotKnown,
            Confidence::Medium,
            [SupportFollowUpAction::Lookup],
        );
    }
    PurchaseVerdict::new(
        DoubleChargeVerdict::NotCharged,
        confidence_from_sources(case_facts),
        [],
    )
}

/// Whether the purchase is over although the provider would still accept a payment for it. That is so if it was
/// declined and our payment row says failed, if its direct debit bounced, or if it was paid in another way and
/// refunded.
fn has_purchase_ended(case_facts: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> bool {
    let mut open = purchase
        .charges
        .iter()
        .filter(|charge| charge.seen.state == ChargeState::Open);
    let attempts = || purchase.attempts.values().copied();
    let has_bounced = |charge: &LinkedCharge<'_>| {
        charge.seen.is_declined()
            && findings::paid_row_without_capture(case_facts, charge).is_some()
    };
    let has_ended = attempts().any(|attempt| attempt == UnpaidAttemptState::Over)
        || purchase.charges.iter().any(has_bounced)
        || purchase.payments.iter().any(|row| row.is_refunded());
    case_facts.case.calibration.is_some()
        && has_ended
        && open.all(|charge| charge.seen.awaits_customer())
        && attempts().all(|attempt| attempt != UnpaidAttemptState::Payable)
}

/// Handles a payment that stores another order's charge. If the customer is the same, that charge
/// paid both orders. Otherwise the verdict is not known.
fn judge_shared_charge(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    payment: &PaymentRow,
    charge: &str,
) -> PurchaseVerdict {
    let owner = case_facts
        .purchases
        .iter()
        .find(|other| other.charge_by_provider_id(charge).is_some());
    let theirs = owner
        .and_then(|other| other.charge_by_provider_id(charge))
        .and_then(|charge| charge.payment);
    let customer = payment
        .customer
        .as_ref()
        .filter(|customer| theirs.and_then(|row| row.customer.as_ref()) == Some(customer));
    let other = owner.map_or("another order", |other| other.name.as_str());
    let why = format!(
        "Payment {} of {} stores charge {charge}, which belongs to {other}.",
        payment.id_for_display(),
        purchase.name
    );
    match customer {
        Some(_) => PurchaseVerdict {
            because: vec![why],
            ..PurchaseVerdict::new(
                DoubleChargeVerdict::ChargedOnce,
                Confidence::Medium,
                [SupportFollowUpAction::Person],
            )
        },
        None => PurchaseVerdict::not_known(why),
    }
}

fn judge_single_charge(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    charge: &LinkedCharge<'_>,
) -> PurchaseVerdict {
    if let Some(judged) = judge_possible_double_charge(case_facts, purchase, charge) {
        return judged;
    }
    // Our database alone cannot rule out a second charge.
    if case_facts.case.charges.is_none() && charge.seen.source == ChargeStateSource::Database {
        return PurchaseVerdict::new(
            DoubleChargeVerdict::NotKnown,
            Confidence::Medium,
            [SupportFollowUpAction::Lookup],
        );
    }
    let status = charge.payment.map(|row| row.status.as_ref());
    let recorded = match (&case_facts.case.payments, status) {
        (None, _) | (_, Some(Some(PaymentStatus::Succeeded))) => true,
        _ if charge.payment.is_some_and(PaymentRow::is_refunded) => true,
        (Some(_), _) => purchase
            .payments
            .iter()
            .any(|row| row.status == Some(PaymentStatus::Succeeded) && row.provider_ref.is_none()),
    };
    if !recorded {
        let mut judged = judge_unrecorded_charge(case_facts, charge, status.flatten());
        if note::has_timed_out_attempt(case_facts, purchase) {
            judged.lower_confidence_to(Confidence::Medium);
        }
        return judged;
    }
    let mut judged = PurchaseVerdict::new(
        DoubleChargeVerdict::ChargedOnce,
        confidence_in_charge(case_facts, charge),
        [],
    );
    judged.note = note::find_bank_statement_note(case_facts, purchase);
    if note::has_timed_out_attempt(case_facts, purchase) {
        judged.lower_confidence_to(Confidence::Medium);
        // A late charge would still appear.
        let row = purchase
            .payments
            .iter()
            .filter_map(|row| row.updated_at)
            .max();
        if row
            .zip(case_facts.case.now)
            .is_some_and(|(at, now)| age(at, now) <= MAX_FRESH_LOOKUP_AGE)
        {
            judged.needs.insert(SupportFollowUpAction::Lookup);
        }
        judged.because = labels::describe_purchase_rows(purchase);
        judged.because.push(
            "Another attempt was marked failed after a timeout. The provider lists no charge \
             for it."
                .to_owned(),
        );
    }
    judged
}

/// Returns a verdict if one charge succeeded and another attempt has no known outcome.
fn judge_possible_double_charge(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    charge: &LinkedCharge<'_>,
) -> Option<PurchaseVerdict> {
    // At the provider, a checkout that the customer abandoned stays open indefinitely.
    let is_abandoned = |other: &LinkedCharge<'_>| {
        let times = other.seen.at.zip(case_facts.case.now);
        case_facts.case.calibration.is_some()
            && other.seen.awaits_customer()
            && (other.seen.is_declined()
                || times.is_some_and(|(at, now)| age(at, now) > ABANDONED_CHECKOUT_AGE))
    };
    let own = |row: &&&PaymentRow| charge.payment.is_some_and(|of| std::ptr::eq(of, **row));
    // A payment whose charge was declined or refunded cannot become a second charge.
    let ended = |row: &PaymentRow| {
        purchase
            .attempt_state_if_known_unpaid(row.record_id())
            .is_some()
            || purchase.charge_for_payment(row).is_some_and(|placed| {
                is_abandoned(placed)
                    || matches!(
                        placed.seen.state,
                        ChargeState::Refused | ChargeState::Refunded | ChargeState::ChargedBack
                    )
            })
    };
    let open: Vec<_> = purchase.open_payments().collect();
    let others = open.iter().any(|row| !own(&row) && !ended(row));
    let pending = purchase
        .charges
        .iter()
        .any(|other| other.seen.state == ChargeState::Open && !is_abandoned(other));
    let stuck = purchase.unfinished_records().any(|record| {
        let of_this = charge
            .key
            .as_ref()
            .is_none_or(|key| record.key.as_ref() == Some(&key.key));
        !of_this
            && !open
                .iter()
                .chain(&purchase.payments)
                .any(|row| row.key == record.key)
    });
    (others || pending || stuck).then(|| {
        let need = if pending {
            SupportFollowUpAction::Time
        } else {
            SupportFollowUpAction::Lookup
        };
        let mut judged = PurchaseVerdict::new(
            DoubleChargeVerdict::LatentDouble,
            Confidence::Medium,
            [need],
        );
        judged.story = Some(format!(
            "{} was paid once, and another attempt has no known outcome. If that attempt \
             succeeded, this is a double charge.",
            capitalise_first_letter(&purchase.name)
        ));
        judged
    })
}

/// Returns the verdict for a charge that our database does not record.
fn judge_unrecorded_charge(
    case_facts: &EvidenceByPurchase<'_>,
    charge: &LinkedCharge<'_>,
    status: Option<&PaymentStatus>,
) -> PurchaseVerdict {
    let need = match status {
        _ if charge.seen.source != ChargeStateSource::Provider
            && case_facts.case.charges.is_some() =>
        {
            SupportFollowUpAction::Lookup
        }
        Some(PaymentStatus::Created | PaymentStatus::Pending | PaymentStatus::Unknown) => {
            SupportFollowUpAction::Recovery
        }
        // An unrecognised status may mean `succeeded`, so someone has to check it.
        Some(PaymentStatus::Succeeded | PaymentStatus::Failed | PaymentStatus::Unrecognised(_))
        | None => SupportFollowUpAction::Person,
    };
    let mut judged = PurchaseVerdict::new(
        DoubleChargeVerdict::PaidNotRecorded,
        confidence_in_charge(case_facts, charge),
        [need],
    );
    let message = status.map_or_else(|| "nothing about it".to_owned(), ToString::to_string);
    let (name, at) = (
        &charge.seen.name,
        cause::format_optional_time(charge.seen.at),
    );
    judged.story = Some(format!(
        "The provider charged the customer once ({name}, at {at}), but our database says \
         {message}."
    ));
    if let Some(what) = contradictions::describe_amount_mismatch(charge) {
        judged.because.push(what);
        judged.needs = BTreeSet::from([SupportFollowUpAction::Person]);
        judged.lower_confidence_to(Confidence::Medium);
    }
    judged
}

fn judge_several_charges(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    standing: &[&LinkedCharge<'_>],
) -> PurchaseVerdict {
    let mut because = labels::describe_purchase_rows(purchase);
    match classify_charge_relation(case_facts, purchase, standing) {
        ChargeRelation::Parts(price) => {
            because.push(format!(
                "Together the charges do not exceed the price of {price}, so it was paid in \
                 parts."
            ));
            let note = note::find_bank_statement_note(case_facts, purchase);
            PurchaseVerdict {
                note,
                because,
                ..PurchaseVerdict::new(DoubleChargeVerdict::ChargedOnce, Confidence::Medium, [])
            }
        }
        ChargeRelation::NotKnown(decides) => {
            because.insert(
                0,
                format!(
                    "This may be one purchase charged twice, or several purchases. To decide, \
                 check {decides}."
                ),
            );
            PurchaseVerdict {
                because,
                ..PurchaseVerdict::new(
                    DoubleChargeVerdict::NotKnown,
                    Confidence::Low,
                    [SupportFollowUpAction::Person],
                )
            }
        }
        ChargeRelation::Separate(why) => {
            because.insert(0, format!("{why}, so each charge is a separate purchase."));
            PurchaseVerdict {
                because,
                ..PurchaseVerdict::new(DoubleChargeVerdict::TwoOrders, Confidence::Medium, [])
            }
        }
        ChargeRelation::Same(proof) => judge_double_charge(case_facts, purchase, standing, proof),
    }
}

fn judge_double_charge(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    standing: &[&LinkedCharge<'_>],
    proof: SamePurchaseCertainty,
) -> PurchaseVerdict {
    let mut judged = PurchaseVerdict::new(
        DoubleChargeVerdict::ChargedTwice,
        confidence_from_sources(case_facts),
        [SupportFollowUpAction::RefundOne],
    );
    if proof == SamePurchaseCertainty::Likely {
        judged.because = labels::describe_purchase_rows(purchase);
        judged.because.push(
            "Equal amounts on one order do not prove a double charge. Check the order's \
             total."
                .to_owned(),
        );
        judged.lower_confidence_to(Confidence::Medium);
    }
    // The provider has to confirm the charges before anything is refunded.
    if standing
        .iter()
        .any(|charge| charge.seen.source != ChargeStateSource::Provider)
    {
        judged.lower_confidence_to(Confidence::Medium);
        judged.needs = BTreeSet::from([SupportFollowUpAction::Lookup]);
    }
    let (cause, story) = cause::find_double_charge_cause(&DoubleChargedPurchase {
        case_facts,
        purchase,
        standing: standing.to_vec(),
    });
    // Charges that a calibrated look-up tied to the order by id are a double charge, whatever caused it.
    if cause == DoubleChargeCause::Unknown && case_facts.case.calibration.is_none() {
        judged.lower_confidence_to(Confidence::Medium);
    }
    judged.cause = Some(cause);
    judged.story = story;
    judged
}

/// Returns the confidence of a verdict that rests on this charge. It is medium if the provider itself did not report
/// the charge, and otherwise depends on which evidence sources were read.
fn confidence_in_charge(
    case_facts: &EvidenceByPurchase<'_>,
    charge: &LinkedCharge<'_>,
) -> Confidence {
    if charge.seen.source == ChargeStateSource::Provider {
        confidence_from_sources(case_facts)
    } else {
        Confidence::Medium
    }
}

/// Returns high confidence if both our database and the provider were read.
fn confidence_from_sources(case_facts: &EvidenceByPurchase<'_>) -> Confidence {
    if case_facts.case.charges.is_some() && case_facts.case.payments.is_some() {
        Confidence::High
    } else {
        Confidence::Medium
    }
}

fn capitalise_first_letter(text: &str) -> String {
    let mut letters = text.chars();
    letters
        .next()
        .map(|first| first.to_uppercase().chain(letters).collect())
        .unwrap_or_default()
}
