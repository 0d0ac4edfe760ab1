//! Decides the verdict on each purchase.

use std::collections::BTreeSet;

use super::books::{Books, Placed, Purchase};
use super::cause::{self, Twice};
use super::charge_state::{ChargeState, Source};
use super::next::Need;
use super::same_purchase::{Proof, Relation, is_verification, relation};
use super::{
    Cause, Confidence, Note, Verdict, calibration, caveats, contradictions, findings, labels,
    not_queried, note, other_method, unattributed,
};
use crate::case::MAY_BE_FOREIGN;
use crate::case::{AttemptState, PaymentRow};
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;
use payments::time::{Seconds, age, clock};

/// A look-up that is older than this may have missed a refund or a dispute.
const FRESH: Seconds = Seconds(300);

/// A charge that has waited for the customer for longer than this is not about to be paid.
const IN_CHECKOUT: Seconds = Seconds(900);

#[derive(Debug, Clone)]
pub(super) struct One {
    pub verdict: Verdict,
    pub confidence: Confidence,
    pub needs: BTreeSet<Need>,
    pub cause: Option<Cause>,
    pub note: Option<Note>,
    pub story: Option<String>,
    pub because: Vec<String>,
    /// The charges that were captured and are not refunded.
    pub charges: Vec<ProviderRef>,
}

impl One {
    pub(super) fn new(
        verdict: Verdict,
        confidence: Confidence,
        needs: impl IntoIterator<Item = Need>,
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
            ..Self::new(Verdict::NotKnown, Confidence::Low, [Need::Person])
        }
    }

    /// Lowers the confidence to `confidence` if it is currently higher.
    pub(super) fn at_most(&mut self, confidence: Confidence) {
        self.confidence = self.confidence.max(confidence);
    }

    /// Withdraws a verdict that rules out a charge, or a second charge, when neither waiting nor
    /// another look-up would help. Verdicts that rest only on found charges are kept.
    pub(super) fn cannot_rule_out_a_charge(&mut self, why: String) {
        match self.verdict {
            Verdict::ChargedTwice => return self.because.push(why),
            Verdict::PaidNotRecorded | Verdict::LatentDouble => self.because.push(why),
            Verdict::ChargedOnce
            | Verdict::NotCharged
            | Verdict::TwoOrders
            | Verdict::InDoubt
            | Verdict::NotKnown => {
                self.verdict = Verdict::NotKnown;
                self.note = None;
                self.needs.insert(Need::Person);
                self.because.insert(0, why);
            }
        }
        self.at_most(Confidence::Medium);
    }
}

pub(super) fn one(books: &Books<'_>, purchase: &Purchase<'_>) -> One {
    if purchase
        .charges
        .iter()
        .any(|charge| charge.seen.doubt == Some(MAY_BE_FOREIGN))
    {
        return One::not_known(format!(
            "The verdict is not certain, because {MAY_BE_FOREIGN}."
        ));
    }
    let standing: Vec<&Placed<'_>> = purchase.standing().collect();
    let largest = standing
        .iter()
        .copied()
        .max_by_key(|charge| charge.seen.kept);
    let (verifications, counted): (Vec<_>, Vec<_>) = standing
        .iter()
        .copied()
        .partition(|charge| largest.is_some_and(|largest| is_verification(charge, largest)));
    let mut one = match counted.as_slice() {
        [] => none(books, purchase),
        [charge] => single(books, purchase, charge),
        [..] => several(books, purchase, &counted),
    };
    one.charges = standing
        .iter()
        .map(|charge| ProviderRef::new(charge.seen.name.clone()))
        .collect();
    recovery_steps(books, purchase, &mut one);
    more_ends_than_paid(purchase, &mut one);
    let odd = contradictions::find(books, purchase);
    if !odd.is_empty() {
        // Two unrefunded charges remain a double charge despite a contradiction, but someone has to
        // check before refunding.
        if one.verdict != Verdict::ChargedTwice {
            one = One {
                because: one.because,
                charges: one.charges,
                ..One::new(Verdict::NotKnown, Confidence::Low, [])
            };
        }
        one.needs.remove(&Need::RefundOne);
        one.needs.insert(Need::Person);
        one.confidence = Confidence::Low;
    }
    if one.because.is_empty() {
        one.because = labels::rows(purchase);
    }
    if let Some(small) = verifications.first() {
        one.because.push(format!(
            "Charge {} is so small that it was most likely a card verification. It is not a \
             double charge, but it was not refunded.",
            small.seen.name
        ));
        one.at_most(Confidence::Medium);
        one.needs.insert(Need::Person);
    }
    if let (Some(event), false) = (books.loose_events.first(), standing.is_empty()) {
        let kind = event.kind.as_deref().unwrap_or("an event");
        one.because.push(format!(
            "The provider reported {kind}, but it is not known for which charge. Check with \
             the provider first."
        ));
        one.at_most(Confidence::Medium);
        one.needs.remove(&Need::RefundOne);
        one.needs.insert(Need::Person);
    }
    let odd = odd
        .into_iter()
        .map(|what| format!("The evidence contradicts itself: {what}."));
    one.because.splice(0..0, odd);
    if one.verdict == Verdict::ChargedOnce
        && let [charge] = standing.as_slice()
        && let Some(what) = contradictions::other_amount(charge)
    {
        one.because.insert(0, what);
        one.needs.insert(Need::Person);
        one.confidence = Confidence::Low;
    }
    doubts(books, purchase, &mut one);
    findings::add(books, purchase, &mut one);
    not_queried::weigh(books, purchase, &mut one);
    other_method::weigh(purchase, &mut one);
    unattributed::weigh(books, purchase, &mut one);
    calibration::weigh(books, purchase, &mut one);
    caveats::weigh(purchase, &mut one);
    one
}

/// Adds each uncertainty about the purchase's charges once.
fn doubts(books: &Books<'_>, purchase: &Purchase<'_>, one: &mut One) {
    let doubts: BTreeSet<&str> = purchase
        .charges
        .iter()
        .filter_map(|charge| charge.seen.doubt)
        .collect();
    for doubt in doubts {
        one.because
            .push(format!("The verdict is not certain, because {doubt}."));
        one.at_most(Confidence::Medium);
    }
    let oldest = purchase
        .charges
        .iter()
        .filter_map(|charge| charge.seen.asked_at)
        .min();
    if let (Some(asked), Some(now)) = (oldest, books.case.now)
        && age(asked, now) > FRESH
    {
        // One of the charges may have been refunded since.
        one.needs.remove(&Need::RefundOne);
        one.because.push(format!(
            "The last look-up was at {}. Look the payment up again to be sure.",
            clock(asked)
        ));
        one.at_most(Confidence::Medium);
        one.needs.insert(Need::Lookup);
    }
}

/// Applies the recovery table's steps, which take precedence over what the rows suggest.
fn recovery_steps(books: &Books<'_>, purchase: &Purchase<'_>, one: &mut One) {
    let is_paid = purchase.standing().next().is_some();
    // If the purchase is paid, an abandoned attempt only has to be cancelled. That is reported
    // separately and does not delay the answer.
    let steps: Vec<_> = purchase
        .steps(books.case)
        .filter(|step| !(is_paid && step.attempt == Some(AttemptState::Payable)))
        .collect();
    if steps.iter().any(|step| step.next.is_some()) {
        for need in [Need::Lookup, Need::Time, Need::Recovery] {
            one.needs.remove(&need);
        }
    }
    for step in &steps {
        let need = match step.next {
            Some(super::Next::Lookup) => Need::Lookup,
            Some(super::Next::Wait) => Need::Time,
            Some(super::Next::Resume) => Need::Recovery,
            Some(super::Next::HandOver | super::Next::RefundOne) => Need::Person,
            Some(super::Next::TellCustomer) | None => continue,
        };
        one.needs.insert(need);
        // A worker is running or a look-up is needed, so the state may change at any moment.
        if matches!(need, Need::Lookup | Need::Time) {
            one.at_most(Confidence::Medium);
        }
        if let Some(why) = &step.why {
            let is_ahead =
                |at: &_| need == Need::Time && books.case.now.is_some_and(|now| *at > now);
            one.because.push(match step.look_again.filter(is_ahead) {
                Some(at) if !why.contains(&clock(at)) => {
                    format!("{why} Check again at {}.", clock(at))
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
    if let (Some(step), true) = (open, one.verdict == Verdict::NotCharged) {
        one.verdict = Verdict::NotKnown;
        one.at_most(Confidence::Medium);
        let waits = step
            .look_again
            .zip(books.case.now)
            .is_some_and(|(again, now)| again > now);
        one.needs
            .insert(if waits { Need::Time } else { Need::Lookup });
        let until = step
            .look_again
            .map(|again| format!(" before {}", clock(again)))
            .unwrap_or_default();
        one.because.push(format!(
            "The provider found no charge, but that is not proof{until}, because one may \
             still appear."
        ));
    }
}

/// Adds the next steps for refunds in progress, disputes and chargebacks, whatever the verdict.
fn more_ends_than_paid(purchase: &Purchase<'_>, one: &mut One) {
    for charge in &purchase.charges {
        match charge.seen.state {
            ChargeState::Refunding => one.needs.insert(Need::RefundOnItsWay),
            ChargeState::Disputed | ChargeState::ChargedBack => one.needs.insert(Need::Disputed),
            ChargeState::Taken
            | ChargeState::GivenBack
            | ChargeState::Held
            | ChargeState::Open
            | ChargeState::Refused => false,
        };
    }
}

fn none(books: &Books<'_>, purchase: &Purchase<'_>) -> One {
    let has = |state| {
        purchase
            .charges
            .iter()
            .any(|charge| charge.seen.state == state)
    };
    let open = purchase.open().next().is_some() || purchase.processing().next().is_some();
    let is_paid_by_a_hold = purchase.charges.iter().any(|charge| {
        charge.seen.state == ChargeState::Held
            && findings::paid_without_money(books, charge).is_some()
    });
    let may_be_captured =
        is_paid_by_a_hold || (has(ChargeState::Held) && purchase.open().next().is_some());
    if may_be_captured || (has(ChargeState::Open) && (open || !is_over(books, purchase))) {
        return One::new(Verdict::InDoubt, certain(books), [Need::Time]);
    }
    if open && purchase.at_work(books.case.now) {
        return One::new(Verdict::InDoubt, Confidence::Medium, [Need::Time]);
    }
    let given_back = purchase
        .charges
        .iter()
        .find(|charge| charge.seen.state == ChargeState::GivenBack);
    if let Some(charge) = given_back.filter(|_| books.case.charges.is_some()) {
        let mut one = One::new(Verdict::NotCharged, certain(books), []);
        // Our database knows about a refund only through the lines of a loaded report.
        let paid = purchase
            .payments
            .iter()
            .any(|row| row.status == Some(PaymentStatus::Succeeded));
        let known = books
            .case
            .settlements
            .iter()
            .flatten()
            .any(|line| line.kind.as_deref() == Some("refund"));
        if open || (paid && !known) {
            one.because = labels::rows(purchase);
            one.because.push(format!(
                "Charge {} was refunded, but our database does not show that. Someone has to \
                 decide what happens to the order.",
                charge.seen.name
            ));
            one.needs.insert(Need::Person);
            one.at_most(Confidence::Medium);
        }
        return one;
    }
    if open {
        // Every charge was declined, and only our database is out of date.
        let refused = |charge: &Placed<'_>| charge.seen.state == ChargeState::Refused;
        let answered = !purchase.charges.is_empty() && purchase.charges.iter().all(refused);
        let need = if answered {
            Need::Recovery
        } else {
            Need::Lookup
        };
        return One::new(Verdict::InDoubt, Confidence::Medium, [need]);
    }
    if let Some((payment, charge)) = purchase.claims.first() {
        return shared(books, purchase, payment, charge);
    }
    if purchase.charges.is_empty() && purchase.may_be_lost() {
        let why = "The service received a request for this purchase, but our database has no \
             payment and no record for it.";
        return One::not_known(why.to_owned());
    }
    if books.case.charges.is_none() {
        return One::new(Verdict::NotKnown, Confidence::Medium, [Need::Lookup]);
    }
    One::new(Verdict::NotCharged, certain(books), [])
}

/// Whether the purchase has ended although the provider would still accept a payment: it was declined and our row
/// says failed, its debit bounced, or it was paid otherwise and refunded.
fn is_over(books: &Books<'_>, purchase: &Purchase<'_>) -> bool {
    let mut open = purchase
        .charges
        .iter()
        .filter(|charge| charge.seen.state == ChargeState::Open);
    let attempts = || purchase.attempts.values().copied();
    let has_bounced = |charge: &Placed<'_>| {
        charge.seen.is_declined() && findings::paid_without_money(books, charge).is_some()
    };
    let has_ended = attempts().any(|attempt| attempt == AttemptState::Over)
        || purchase.charges.iter().any(has_bounced)
        || purchase.payments.iter().any(|row| row.is_refunded());
    books.case.calibration.is_some()
        && has_ended
        && open.all(|charge| charge.seen.awaits_customer())
        && attempts().all(|attempt| attempt != AttemptState::Payable)
}

/// Handles a payment that stores another order's charge. If the customer is the same, that charge
/// paid both orders. Otherwise the verdict is not known.
fn shared(books: &Books<'_>, purchase: &Purchase<'_>, payment: &PaymentRow, charge: &str) -> One {
    let owner = books
        .purchases
        .iter()
        .find(|other| other.charge(charge).is_some());
    let theirs = owner
        .and_then(|other| other.charge(charge))
        .and_then(|charge| charge.payment);
    let customer = payment
        .customer
        .as_ref()
        .filter(|customer| theirs.and_then(|row| row.customer.as_ref()) == Some(customer));
    let other = owner.map_or("another order", |other| other.name.as_str());
    let why = format!(
        "Payment {} of {} stores charge {charge}, which belongs to {other}.",
        payment.name(),
        purchase.name
    );
    match customer {
        Some(_) => One {
            because: vec![why],
            ..One::new(Verdict::ChargedOnce, Confidence::Medium, [Need::Person])
        },
        None => One::not_known(why),
    }
}

fn single(books: &Books<'_>, purchase: &Purchase<'_>, charge: &Placed<'_>) -> One {
    if let Some(one) = may_become_two(books, purchase, charge) {
        return one;
    }
    // Our database alone cannot rule out a second charge.
    if books.case.charges.is_none() && charge.seen.source == Source::Books {
        return One::new(Verdict::NotKnown, Confidence::Medium, [Need::Lookup]);
    }
    let status = charge.payment.map(|row| row.status.as_ref());
    let recorded = match (&books.case.payments, status) {
        (None, _) | (_, Some(Some(PaymentStatus::Succeeded))) => true,
        _ if charge.payment.is_some_and(PaymentRow::is_refunded) => true,
        (Some(_), _) => purchase
            .payments
            .iter()
            .any(|row| row.status == Some(PaymentStatus::Succeeded) && row.provider_ref.is_none()),
    };
    if !recorded {
        let mut one = not_recorded(books, charge, status.flatten());
        if note::timed_out(books, purchase) {
            one.at_most(Confidence::Medium);
        }
        return one;
    }
    let mut one = One::new(Verdict::ChargedOnce, surely(books, charge), []);
    one.note = note::find(books, purchase);
    if note::timed_out(books, purchase) {
        one.at_most(Confidence::Medium);
        // A late charge would still appear.
        let row = purchase
            .payments
            .iter()
            .filter_map(|row| row.updated_at)
            .max();
        if row
            .zip(books.case.now)
            .is_some_and(|(at, now)| age(at, now) <= FRESH)
        {
            one.needs.insert(Need::Lookup);
        }
        one.because = labels::rows(purchase);
        one.because.push(
            "Another attempt was marked failed after a timeout. The provider lists no charge \
             for it."
                .to_owned(),
        );
    }
    one
}

/// Returns a verdict if one charge succeeded and another attempt has no known outcome.
fn may_become_two(books: &Books<'_>, purchase: &Purchase<'_>, charge: &Placed<'_>) -> Option<One> {
    // At the provider, a checkout that the customer abandoned stays open indefinitely.
    let is_abandoned = |other: &Placed<'_>| {
        let times = other.seen.at.zip(books.case.now);
        books.case.calibration.is_some()
            && other.seen.awaits_customer()
            && (other.seen.is_declined()
                || times.is_some_and(|(at, now)| age(at, now) > IN_CHECKOUT))
    };
    let own = |row: &&&PaymentRow| charge.payment.is_some_and(|of| std::ptr::eq(of, **row));
    // A payment whose charge was declined or refunded cannot become a second charge.
    let ended = |row: &PaymentRow| {
        purchase.attempt(row.record_id()).is_some()
            || purchase.charge_of(row).is_some_and(|placed| {
                is_abandoned(placed)
                    || matches!(
                        placed.seen.state,
                        ChargeState::Refused | ChargeState::GivenBack | ChargeState::ChargedBack
                    )
            })
    };
    let open: Vec<_> = purchase.open().collect();
    let others = open.iter().any(|row| !own(&row) && !ended(row));
    let pending = purchase
        .charges
        .iter()
        .any(|other| other.seen.state == ChargeState::Open && !is_abandoned(other));
    let stuck = purchase.processing().any(|record| {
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
        let need = if pending { Need::Time } else { Need::Lookup };
        let mut one = One::new(Verdict::LatentDouble, Confidence::Medium, [need]);
        one.story = Some(format!(
            "{} was paid once, and another attempt has no known outcome. If that attempt \
             succeeded, this is a double charge.",
            upper(&purchase.name)
        ));
        one
    })
}

/// Returns the verdict for a charge that our database does not record.
fn not_recorded(books: &Books<'_>, charge: &Placed<'_>, status: Option<&PaymentStatus>) -> One {
    let need = match status {
        _ if charge.seen.source != Source::Provider && books.case.charges.is_some() => Need::Lookup,
        Some(PaymentStatus::Created | PaymentStatus::Pending | PaymentStatus::Unknown) => {
            Need::Recovery
        }
        // An unrecognised status may mean `succeeded`, so someone has to check it.
        Some(PaymentStatus::Succeeded | PaymentStatus::Failed | PaymentStatus::Unrecognised(_))
        | None => Need::Person,
    };
    let mut one = One::new(Verdict::PaidNotRecorded, surely(books, charge), [need]);
    let said = status.map_or_else(|| "nothing about it".to_owned(), ToString::to_string);
    let (name, at) = (&charge.seen.name, cause::at(charge.seen.at));
    one.story = Some(format!(
        "The provider charged the customer once ({name}, at {at}), but our database says \
         {said}."
    ));
    if let Some(what) = contradictions::other_amount(charge) {
        one.because.push(what);
        one.needs = BTreeSet::from([Need::Person]);
        one.at_most(Confidence::Medium);
    }
    one
}

fn several(books: &Books<'_>, purchase: &Purchase<'_>, standing: &[&Placed<'_>]) -> One {
    let mut because = labels::rows(purchase);
    match relation(books, purchase, standing) {
        Relation::Parts(price) => {
            because.push(format!(
                "Together the charges do not exceed the price of {price}, so it was paid in \
                 parts."
            ));
            let note = note::find(books, purchase);
            One {
                note,
                because,
                ..One::new(Verdict::ChargedOnce, Confidence::Medium, [])
            }
        }
        Relation::NotKnown(decides) => {
            because.insert(
                0,
                format!(
                    "This may be one purchase charged twice, or several purchases. To decide, \
                 check {decides}."
                ),
            );
            One {
                because,
                ..One::new(Verdict::NotKnown, Confidence::Low, [Need::Person])
            }
        }
        Relation::Separate(why) => {
            because.insert(0, format!("{why}, so each charge is a separate purchase."));
            One {
                because,
                ..One::new(Verdict::TwoOrders, Confidence::Medium, [])
            }
        }
        Relation::Same(proof) => twice(books, purchase, standing, proof),
    }
}

fn twice(
    books: &Books<'_>,
    purchase: &Purchase<'_>,
    standing: &[&Placed<'_>],
    proof: Proof,
) -> One {
    let mut one = One::new(Verdict::ChargedTwice, certain(books), [Need::RefundOne]);
    if proof == Proof::Likely {
        one.because = labels::rows(purchase);
        one.because.push(
            "Equal amounts on one order do not prove a double charge. Check the order's \
             total."
                .to_owned(),
        );
        one.at_most(Confidence::Medium);
    }
    // The provider has to confirm the charges before anything is refunded.
    if standing
        .iter()
        .any(|charge| charge.seen.source != Source::Provider)
    {
        one.at_most(Confidence::Medium);
        one.needs = BTreeSet::from([Need::Lookup]);
    }
    let (cause, story) = cause::find(&Twice {
        books,
        purchase,
        standing: standing.to_vec(),
    });
    // Charges that a calibrated look-up tied to the order by id are a double charge, whatever caused it.
    if cause == Cause::Unknown && books.case.calibration.is_none() {
        one.at_most(Confidence::Medium);
    }
    one.cause = Some(cause);
    one.story = story;
    one
}

/// Returns the confidence that the sources allow, or medium if the provider does not list the
/// charge.
fn surely(books: &Books<'_>, charge: &Placed<'_>) -> Confidence {
    if charge.seen.source == Source::Provider {
        certain(books)
    } else {
        Confidence::Medium
    }
}

/// Returns high confidence if both our database and the provider were read.
fn certain(books: &Books<'_>) -> Confidence {
    if books.case.charges.is_some() && books.case.payments.is_some() {
        Confidence::High
    } else {
        Confidence::Medium
    }
}

fn upper(text: &str) -> String {
    let mut letters = text.chars();
    letters
        .next()
        .map(|first| first.to_uppercase().chain(letters).collect())
        .unwrap_or_default()
}
