//! Judges whether the look-up of a rewound operation finds its charge, and the recovery table chooses the service's step.

use payments::evidence::{ChargeOwner, Class, Evidence, LookupOutcome, Observed};
use payments::ids::{OrderId, ProviderKey};
use payments::policy::Context;
use payments::record::RecordDetail;
use payments::recovery::{Decision, Refused, Step, next_step};
use payments::terms::{Finisher, HoldKind};
use payments::time::age;

use crate::history::{Operation, Outcome};

/// The row of the recovery table that refuses a charge for its mode, its amount or its owner.
const UNFIT_CHARGE: u8 = 7;

/// The rows of the recovery table that refuse because of another charge of the order.
const OTHER_CHARGE: [u8; 3] = [4, 8, 9];

#[derive(Debug, Clone)]
pub struct LookUpResult {
    pub verdict: Verdict,
    /// The operation's own charge, if it was found.
    pub charge: Option<Observed>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Agreed,
    /// The step is right once an operator has named the order, which neither the record nor the charge does.
    AgreedWithOrder,
    /// The step is right, and would be refused because `[finish]` leaves the customer unserved.
    Unserved(Refused),
    Differs(Problem),
    NotJudged(Obstacle, String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    NotFound,
    /// The charge exists, and only the id that a crash would have lost leads to it.
    FoundOnlyByStoredId,
    OtherKey {
        ours: ProviderKey,
        theirs: ProviderKey,
    },
    /// The recovery table refuses, with this reason.
    Refused(String),
    /// The provider shows this state, which is the opposite of the row's.
    Contradicted(Class),
}

/// The reason why an operation proves nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    NotAsked,
    NeverCharged,
    TooYoung,
    TooOld,
    NotFinal,
    DeclineNotFinal,
    SharedOrder,
    /// A few rows disagree with the provider, which is a fault of those rows and not of the set-up.
    Contradicted,
}

impl Obstacle {
    /// Completes a sentence whose subject is some payments.
    pub fn label(self) -> &'static str {
        match self {
            Self::NotAsked => "could not be looked up",
            Self::NeverCharged => "failed without a charge",
            Self::TooYoung => "may not be in the provider's lists yet",
            Self::TooOld => "cannot be found any more by a key that the provider has forgotten",
            Self::NotFinal => "would have had to wait",
            Self::DeclineNotFinal => {
                "would have been left open, because the decline is not proven to be final"
            }
            Self::SharedOrder => "cannot be told apart from other payments of the same order",
            Self::Contradicted => "disagreed with the provider, which unstuck check reports",
        }
    }
}

impl LookUpResult {
    pub fn not_asked(why: String) -> Self {
        Self {
            verdict: Verdict::NotJudged(Obstacle::NotAsked, why),
            charge: None,
        }
    }

    pub fn is_unanswered(&self) -> bool {
        matches!(self.verdict, Verdict::NotJudged(Obstacle::NotAsked, _))
    }

    /// Explains a charge that was not found, with a second look-up that knew its id.
    pub fn explain(&mut self, with_id: Self) {
        let Some(charge) = with_id.charge else {
            return;
        };
        self.verdict = match with_id.verdict {
            differs @ Verdict::Differs(_) => differs,
            Verdict::Agreed
            | Verdict::AgreedWithOrder
            | Verdict::Unserved(_)
            | Verdict::NotJudged(..) => Verdict::Differs(Problem::FoundOnlyByStoredId),
        };
        self.charge = Some(charge);
    }
}

/// Judges the look-up that was made for `crashed`, the rewound form of `operation`.
pub fn judge(
    operation: &Operation,
    crashed: &RecordDetail,
    evidence: &Evidence,
    context: &Context,
) -> LookUpResult {
    if let LookupOutcome::Unreachable { why, .. } = &evidence.outcome {
        return LookUpResult::not_asked(why.clone());
    }
    let charge = own_charge(operation, evidence);
    let verdict = match charge {
        Some(charge) => judge_charge(operation, crashed, evidence, charge, context),
        None => judge_absence(operation, evidence, context),
    };
    LookUpResult {
        verdict,
        charge: charge.cloned(),
    }
}

/// The charge that the rows store. If they store none, it is the one that carries the operation's ids.
fn own_charge<'e>(operation: &Operation, evidence: &'e Evidence) -> Option<&'e Observed> {
    let detail = &operation.detail;
    let is_own = |charge: &&Observed| match &detail.record.provider_ref {
        Some(stored) => charge.is(stored),
        None => match charge.owner(detail) {
            ChargeOwner::ThisPayment => true,
            ChargeOwner::ThisOrder => detail.siblings.is_empty(),
            ChargeOwner::Another { .. } | ChargeOwner::Contested { .. } => {
                has_own_key(charge, detail)
            }
            ChargeOwner::Unnamed => false,
        },
    };
    // One stored id, such as that of a checkout, may lead to several attempts.
    let own = evidence.charges().iter().filter(is_own);
    own.min_by_key(|charge| !charge.class.moved_money())
}

fn has_own_key(charge: &Observed, detail: &RecordDetail) -> bool {
    detail.provider_key.is_some() && charge.provider_key == detail.provider_key
}

fn judge_absence(operation: &Operation, evidence: &Evidence, context: &Context) -> Verdict {
    let record = &operation.detail.record;
    let not_judged = |obstacle| Verdict::NotJudged(obstacle, String::new());
    if operation.outcome == Outcome::Declined && record.provider_ref.is_none() {
        not_judged(Obstacle::NeverCharged)
    } else if let LookupOutcome::Found {
        unanswered: Some(why),
        ..
    } = &evidence.outcome
    {
        Verdict::NotJudged(Obstacle::NotAsked, why.clone())
    } else if age(record.created_at, evidence.started_at) < context.terms_of(record).settle {
        not_judged(Obstacle::TooYoung)
    } else {
        Verdict::Differs(Problem::NotFound)
    }
}

fn judge_charge(
    operation: &Operation,
    crashed: &RecordDetail,
    evidence: &Evidence,
    charge: &Observed,
    context: &Context,
) -> Verdict {
    if let Some((ours, theirs)) = crashed
        .provider_key
        .clone()
        .zip(charge.provider_key.clone())
        && ours != theirs
    {
        return Verdict::Differs(Problem::OtherKey { ours, theirs });
    }
    let shares_order = !operation.detail.siblings.is_empty();
    let is_declined = operation.outcome == Outcome::Declined;
    let is_contradicted = if is_declined {
        charge.class.moved_money()
    } else {
        charge.class == Class::Failed
    };
    if is_contradicted && shares_order {
        return Verdict::NotJudged(Obstacle::SharedOrder, String::new());
    } else if is_contradicted {
        return Verdict::Differs(Problem::Contradicted(charge.class));
    }
    let evidence = as_it_was(evidence, charge, operation, crashed);
    let mut detail = alone_and_idle(crashed);
    let lacks_order = detail.record.order.is_none() && detail.record.payment.is_none();
    let mut decision = decide(&detail, &evidence, context);
    let mut agreed = Verdict::Agreed;
    if lacks_order && matches!(decision.step, Step::Refuse(_)) {
        let named = operation.detail.record.order.clone();
        detail.record.order = named.or(Some(OrderId::new("named by an operator")));
        decision = decide(&detail, &evidence, context);
        agreed = Verdict::AgreedWithOrder;
    }
    if let Step::Refuse(refused) = &decision.step {
        (detail.terms.adopt, detail.terms.fail) = (Finisher::Service, Finisher::Service);
        let left_to_service = decide(&detail, &evidence, context).step;
        if matches!(
            left_to_service,
            Step::Adopt { .. } | Step::FinishAsFailed { .. }
        ) {
            return Verdict::Unserved(refused.clone());
        }
    }
    match decision.step {
        Step::Adopt { charge: chosen } if !is_declined && chosen.is_same_charge(charge) => agreed,
        Step::FinishAsFailed { .. } if is_declined => agreed,
        Step::Refuse(refused) if shares_order && OTHER_CHARGE.contains(&decision.row) => {
            Verdict::NotJudged(Obstacle::SharedOrder, refused.why)
        }
        Step::Refuse(refused) if is_declined && decision.row != UNFIT_CHARGE => {
            Verdict::NotJudged(Obstacle::DeclineNotFinal, refused.to_string())
        }
        Step::Refuse(refused)
            if !is_declined && !charge.class.moved_money() && decision.row != UNFIT_CHARGE =>
        {
            Verdict::NotJudged(Obstacle::NotFinal, refused.why)
        }
        Step::Refuse(refused) => Verdict::Differs(Problem::Refused(refused.why)),
        Step::Wait { why, .. } | Step::LookUpFirst { why } => {
            Verdict::NotJudged(Obstacle::NotFinal, why)
        }
        Step::Adopt { .. }
        | Step::FinishAsFailed { .. }
        | Step::FinishAsReversed { .. }
        | Step::FinishAsNotCharged
        | Step::LetRetry
        | Step::NothingToDo => Verdict::Differs(Problem::Refused(format!(
            "Row {} of the recovery table chooses another step than your service did.",
            decision.row
        ))),
    }
}

fn decide(detail: &RecordDetail, evidence: &Evidence, context: &Context) -> Decision {
    next_step(
        detail,
        std::slice::from_ref(evidence),
        &[],
        &context.holder(),
        &context.policy,
        &context.terms_of(&detail.record),
        evidence.started_at,
    )
}

/// History does not show how the order's other payments stood at the time, so each operation is rehearsed alone.
/// Its worker has finished, so even a long lease is over.
fn alone_and_idle(crashed: &RecordDetail) -> RecordDetail {
    let mut detail = crashed.clone();
    detail.siblings.clear();
    let record = &mut detail.record;
    record.lease.until = record.lease.until.map(|until| until.min(record.changed_at));
    if let HoldKind::Advisory { worker_lease } = &mut detail.terms.hold {
        *worker_lease = record.lease.until;
    }
    detail.terms.rows.key_payments.clear();
    detail
}

/// The look-up without the charges of other payments, and without later refunds and disputes.
fn as_it_was(
    evidence: &Evidence,
    own: &Observed,
    operation: &Operation,
    crashed: &RecordDetail,
) -> Evidence {
    let mut evidence = evidence.clone();
    let LookupOutcome::Found { observed, .. } = &mut evidence.outcome else {
        return evidence;
    };
    let siblings = || operation.detail.siblings.iter().chain(&crashed.siblings);
    observed.retain(|charge| {
        let is_siblings = siblings().any(|one| {
            one.provider_ref.as_ref().is_some_and(|id| charge.is(id))
                || charge.reference.as_ref() == Some(&one.payment)
        });
        let has_siblings_key = siblings().next().is_some()
            && has_own_key(own, crashed)
            && charge.provider_key.is_some()
            && !has_own_key(charge, crashed);
        charge.is_same_charge(own) || !(is_siblings || has_siblings_key)
    });
    for charge in observed.iter_mut().filter(|charge| *charge == own) {
        if charge.class.moved_money() {
            charge.class = Class::Succeeded;
            charge.money.refunded = None;
        }
    }
    evidence
}
