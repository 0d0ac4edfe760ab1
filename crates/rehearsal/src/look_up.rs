//! Judges whether the look-up of a rewound operation finds its charge, and the recovery table chooses the service's step.

use payments::evidence::{ChargeOwner, Class, Evidence, LookupOutcome, Observed};
use payments::ids::{OrderId, ProviderKey};
use payments::policy::Context;
use payments::record::RecordDetail;
use payments::recovery::{Decision, Step, StepRefusal, next_step};
use payments::terms::{OperatorHoldKind, ResumeExecutor};
use payments::time::age;

use crate::history::{Outcome, SampledPaymentOperation};

/// The number of the row in the recovery decision table that refuses a charge for its live or test mode, its amount or
/// the payment that it belongs to.
const MISMATCHED_CHARGE_RULE_NUMBER: u8 = 7;

/// The numbers of the rows in the recovery decision table that refuse to resume because the order has another charge.
const OTHER_ORDER_CHARGE_RULE_NUMBERS: [u8; 3] = [4, 8, 9];

#[derive(Debug, Clone)]
pub struct RehearsedLookUpResult {
    pub verdict: RehearsalVerdict,
    /// The operation's own charge, if it was found.
    pub charge: Option<Observed>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RehearsalVerdict {
    Agreed,
    /// The right recovery step is chosen once an operator has named the order, which neither the idempotency record nor
    /// the charge names.
    AgreedWithOrder,
    /// The recovery step is right, but would be refused because the writes configured in `[finish]` leave the customer
    /// unserved.
    Unserved(StepRefusal),
    Differs(LookUpProblem),
    NotJudged(InconclusiveReason, String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LookUpProblem {
    NotFound,
    /// The charge exists, and only the id that a crash would have lost leads to it.
    FoundOnlyByStoredId,
    OtherKey {
        ours: ProviderKey,
        theirs: ProviderKey,
    },
    /// The recovery decision table refuses to resume the payment, with this reason.
    Refused(String),
    /// The provider shows this charge state, which is the opposite of the payment row's.
    Contradicted(Class),
}

/// The reason why the rehearsal of an operation proves nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum InconclusiveReason {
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

impl InconclusiveReason {
    /// Returns the reason as the end of a sentence whose subject is a number of payments.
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

impl RehearsedLookUpResult {
    pub fn look_up_failed(why: String) -> Self {
        Self {
            verdict: RehearsalVerdict::NotJudged(InconclusiveReason::NotAsked, why),
            charge: None,
        }
    }

    pub fn is_unanswered(&self) -> bool {
        matches!(
            self.verdict,
            RehearsalVerdict::NotJudged(InconclusiveReason::NotAsked, _)
        )
    }

    /// Explains why a charge was not found, using a second provider look-up that was given the charge's id.
    pub fn explain_missing_charge(&mut self, with_id: Self) {
        let Some(charge) = with_id.charge else {
            return;
        };
        self.verdict = match with_id.verdict {
            differs @ RehearsalVerdict::Differs(_) => differs,
            RehearsalVerdict::Agreed
            | RehearsalVerdict::AgreedWithOrder
            | RehearsalVerdict::Unserved(_)
            | RehearsalVerdict::NotJudged(..) => {
                RehearsalVerdict::Differs(LookUpProblem::FoundOnlyByStoredId)
            }
        };
        self.charge = Some(charge);
    }
}

/// Judges the provider look-up that was made for `crashed`, which is `operation` rewound to a simulated crash.
pub fn judge_rehearsed_look_up(
    operation: &SampledPaymentOperation,
    crashed: &RecordDetail,
    evidence: &Evidence,
    context: &Context,
) -> RehearsedLookUpResult {
    if let LookupOutcome::Unreachable { why, .. } = &evidence.outcome {
        return RehearsedLookUpResult::look_up_failed(why.clone());
    }
    let charge = find_operation_charge(operation, evidence);
    let verdict = match charge {
        Some(charge) => judge_found_charge(operation, crashed, evidence, charge, context),
        None => judge_charge_not_found(operation, evidence, context),
    };
    RehearsedLookUpResult {
        verdict,
        charge: charge.cloned(),
    }
}

/// Returns the charge whose id the operation's rows store or, if they store none, the charge that carries the
/// operation's ids.
fn find_operation_charge<'e>(
    operation: &SampledPaymentOperation,
    evidence: &'e Evidence,
) -> Option<&'e Observed> {
    let detail = &operation.detail;
    let is_own = |charge: &&Observed| match &detail.record.provider_ref {
        Some(stored) => charge.is_known_by_id(stored),
        None => match charge.owning_payment_or_order(detail) {
            ChargeOwner::ThisPayment => true,
            ChargeOwner::ThisOrder => detail.siblings.is_empty(),
            ChargeOwner::Another { .. } | ChargeOwner::Contested { .. } => {
                has_matching_provider_key(charge, detail)
            }
            ChargeOwner::Unnamed => false,
        },
    };
    // One stored id, such as that of a checkout, may lead to several attempts.
    let own = evidence.charges().iter().filter(is_own);
    own.min_by_key(|charge| !charge.class.has_ever_moved_money())
}

fn has_matching_provider_key(charge: &Observed, detail: &RecordDetail) -> bool {
    detail.provider_key.is_some() && charge.provider_key == detail.provider_key
}

fn judge_charge_not_found(
    operation: &SampledPaymentOperation,
    evidence: &Evidence,
    context: &Context,
) -> RehearsalVerdict {
    let record = &operation.detail.record;
    let not_judged = |obstacle| RehearsalVerdict::NotJudged(obstacle, String::new());
    if operation.outcome == Outcome::Declined && record.provider_ref.is_none() {
        not_judged(InconclusiveReason::NeverCharged)
    } else if let LookupOutcome::Found {
        unanswered: Some(why),
        ..
    } = &evidence.outcome
    {
        RehearsalVerdict::NotJudged(InconclusiveReason::NotAsked, why.clone())
    } else if age(record.created_at, evidence.started_at)
        < context.provider_guarantees_for_record(record).settle
    {
        not_judged(InconclusiveReason::TooYoung)
    } else {
        RehearsalVerdict::Differs(LookUpProblem::NotFound)
    }
}

fn judge_found_charge(
    operation: &SampledPaymentOperation,
    crashed: &RecordDetail,
    evidence: &Evidence,
    charge: &Observed,
    context: &Context,
) -> RehearsalVerdict {
    if let Some((ours, theirs)) = crashed
        .provider_key
        .clone()
        .zip(charge.provider_key.clone())
        && ours != theirs
    {
        return RehearsalVerdict::Differs(LookUpProblem::OtherKey { ours, theirs });
    }
    let shares_order = !operation.detail.siblings.is_empty();
    let is_declined = operation.outcome == Outcome::Declined;
    let is_contradicted = if is_declined {
        charge.class.has_ever_moved_money()
    } else {
        charge.class == Class::Failed
    };
    if is_contradicted && shares_order {
        return RehearsalVerdict::NotJudged(InconclusiveReason::SharedOrder, String::new());
    } else if is_contradicted {
        return RehearsalVerdict::Differs(LookUpProblem::Contradicted(charge.class));
    }
    let evidence = evidence_at_crash_time(evidence, charge, operation, crashed);
    let mut detail = isolate_payment_and_expire_lease(crashed);
    let lacks_order = detail.record.order.is_none() && detail.record.payment.is_none();
    let mut decision = decide_recovery_step(&detail, &evidence, context);
    let mut agreed = RehearsalVerdict::Agreed;
    if lacks_order && matches!(decision.step, Step::Refuse(_)) {
        let named = operation.detail.record.order.clone();
        detail.record.order = named.or(Some(OrderId::new("named by an operator")));
        decision = decide_recovery_step(&detail, &evidence, context);
        agreed = RehearsalVerdict::AgreedWithOrder;
    }
    if let Step::Refuse(refused) = &decision.step {
        (detail.terms.adopt, detail.terms.fail) =
            (ResumeExecutor::Service, ResumeExecutor::Service);
        let left_to_service = decide_recovery_step(&detail, &evidence, context).step;
        if matches!(
            left_to_service,
            Step::Adopt { .. } | Step::FinishAsFailed { .. }
        ) {
            return RehearsalVerdict::Unserved(refused.clone());
        }
    }
    match decision.step {
        Step::Adopt { charge: chosen } if !is_declined && chosen.is_same_charge(charge) => agreed,
        Step::FinishAsFailed { .. } if is_declined => agreed,
        Step::Refuse(refused)
            if shares_order && OTHER_ORDER_CHARGE_RULE_NUMBERS.contains(&decision.row) =>
        {
            RehearsalVerdict::NotJudged(InconclusiveReason::SharedOrder, refused.why)
        }
        Step::Refuse(refused) if is_declined && decision.row != MISMATCHED_CHARGE_RULE_NUMBER => {
            RehearsalVerdict::NotJudged(InconclusiveReason::DeclineNotFinal, refused.to_string())
        }
        Step::Refuse(refused)
            if !is_declined
                && !charge.class.has_ever_moved_money()
                && decision.row != MISMATCHED_CHARGE_RULE_NUMBER =>
        {
            RehearsalVerdict::NotJudged(InconclusiveReason::NotFinal, refused.why)
        }
        Step::Refuse(refused) => RehearsalVerdict::Differs(LookUpProblem::Refused(refused.why)),
        Step::Wait { why, .. } | Step::LookUpFirst { why } => {
            RehearsalVerdict::NotJudged(InconclusiveReason::NotFinal, why)
        }
        Step::Adopt { .. }
        | Step::FinishAsFailed { .. }
        | Step::FinishAsReversed { .. }
        | Step::FinishAsNotCharged
        | Step::LetRetry
        | Step::NothingToDo => RehearsalVerdict::Differs(LookUpProblem::Refused(format!(
            "Row {} of the recovery table chooses another step than your service did.",
            decision.row
        ))),
    }
}

fn decide_recovery_step(detail: &RecordDetail, evidence: &Evidence, context: &Context) -> Decision {
    next_step(
        detail,
        std::slice::from_ref(evidence),
        &[],
        &context.operator_as_lease_holder(),
        &context.policy,
        &context.provider_guarantees_for_record(&detail.record),
        evidence.started_at,
    )
}

/// Returns the crashed operation without the order's other payments and with its lease expired. History does not show
/// the state of those payments at the time, so each operation is rehearsed alone. Its worker has finished, so even a
/// long lease is over.
fn isolate_payment_and_expire_lease(crashed: &RecordDetail) -> RecordDetail {
    let mut detail = crashed.clone();
    detail.siblings.clear();
    let record = &mut detail.record;
    record.lease.until = record.lease.until.map(|until| until.min(record.changed_at));
    if let OperatorHoldKind::Advisory { worker_lease } = &mut detail.terms.hold {
        *worker_lease = record.lease.until;
    }
    detail.terms.rows.key_payments.clear();
    detail
}

/// Returns the provider look-up's result without the charges of other payments, and without later refunds and disputes.
fn evidence_at_crash_time(
    evidence: &Evidence,
    own: &Observed,
    operation: &SampledPaymentOperation,
    crashed: &RecordDetail,
) -> Evidence {
    let mut evidence = evidence.clone();
    let LookupOutcome::Found { observed, .. } = &mut evidence.outcome else {
        return evidence;
    };
    let siblings = || operation.detail.siblings.iter().chain(&crashed.siblings);
    observed.retain(|charge| {
        let is_siblings = siblings().any(|one| {
            one.provider_ref
                .as_ref()
                .is_some_and(|id| charge.is_known_by_id(id))
                || charge.reference.as_ref() == Some(&one.payment)
        });
        let has_siblings_key = siblings().next().is_some()
            && has_matching_provider_key(own, crashed)
            && charge.provider_key.is_some()
            && !has_matching_provider_key(charge, crashed);
        charge.is_same_charge(own) || !(is_siblings || has_siblings_key)
    });
    for charge in observed.iter_mut().filter(|charge| *charge == own) {
        if charge.class.has_ever_moved_money() {
            charge.class = Class::Succeeded;
            charge.money.refunded = None;
        }
    }
    evidence
}
