//! Judges whether the lookup of a rewound operation finds its charge, and the recovery table chooses the service's step.
//!
//! The sample has paid, declined and refunded payments, and none that was resumed. Later refunds and disputes, and the
//! order's other payments, are ignored.

use payments::balance::ChargeOwner;
use payments::evidence::{ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge};
use payments::ids::{OrderId, ProviderKey};
use payments::policy::OperatorContext;
use payments::record::RecordDetail;
use payments::recovery::{Case, Decision, RecoveryStep, TableRow};
use payments::refusal::{ChargeMismatch, StepRefusal};
use payments::terms::{OperatorHoldKind, ResumeExecutor};
use payments::time::age;

use crate::history::{SampledOperationOutcome, SampledPaymentOperation};

/// The rows of the recovery table that refuse to resume because the order has another charge.
const OTHER_CHARGE_ROWS: [TableRow; 3] = [
    TableRow::OrderPaidByAnother,
    TableRow::OtherCharge,
    TableRow::PaidWithDoubt,
];

const STRIPE_STATUS_AFTER_DECLINE: &str = "requires_payment_method";

#[derive(Debug, Clone)]
pub struct RehearsedLookUpResult {
    pub verdict: RehearsalVerdict,
    /// The charge that belongs to the rehearsed payment, if the provider lookup found it.
    pub charge: Option<ObservedCharge>,
    pub without_id: SearchWithoutId,
}

/// Whether a payment's charge is found when its rows do not have the charge's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SearchWithoutId {
    /// A crash keeps the id, or something else decided the verdict.
    NotJudged,
    Found,
    /// The missing id is the only reason for the verdict's difference, which therefore says nothing about `[finish]`.
    Missed,
    /// The provider has no lookup by any other id of the payment. No setting changes that, so it is no difference.
    Impossible,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RehearsalVerdict {
    Agreed,
    /// The correct recovery step is chosen, but only after an operator supplies the order id, because neither the
    /// idempotency record nor the charge has it.
    AgreedWithOrder,
    /// The chosen recovery step is correct, but it would be refused because the writes configured in `[finish]` would
    /// not serve the customer.
    Unserved(StepRefusal),
    Differs(RehearsalLookUpProblem),
    NotJudged(RehearsalInconclusiveReason, String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RehearsalLookUpProblem {
    NotFound,
    /// The charge exists, but the provider lookup finds it only by the stored charge id, which a crash would have
    /// lost.
    FoundOnlyByStoredId,
    OtherKey {
        ours: ProviderKey,
        theirs: ProviderKey,
    },
    /// The recovery logic would refuse to resume the payment, for the given reason.
    Refused {
        why: String,
        mismatch: Option<ChargeMismatch>,
    },
    /// The recovery logic would refuse, because the order has another charge that no row records.
    OtherCharge(String),
    /// The provider reports the charge in this state, which contradicts the status of the payment row.
    Contradicted(ChargeStatusClass),
}

/// The reason why the rehearsal of an operation proves nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RehearsalInconclusiveReason {
    NotAsked,
    /// Even the finished rows have no id by which the provider can be asked.
    CannotBeAsked,
    NeverCharged,
    TooYoung,
    TooOld,
    NotFinal,
    DeclineNotFinal,
    SharedOrder,
    RowCameLate,
    /// The payment is one of a few whose rows disagree with the provider. That points to a fault in those rows, not in
    /// the configuration.
    Contradicted,
    /// The payment is one of a few whose order was charged twice.
    ChargedTwice,
    /// The payment is one of a few that are paid and never had a charge, as with cash on delivery.
    PaidElsewhere,
}

impl RehearsalInconclusiveReason {
    /// Returns the reason as a phrase that follows a number of payments, as in "3 payments could not be looked up".
    pub fn label(self) -> &'static str {
        match self {
            Self::NotAsked => "could not be looked up",
            Self::CannotBeAsked => "had no id by which the provider can be asked",
            Self::NeverCharged => "failed without a charge",
            Self::TooYoung => "may not be in the provider's lists yet",
            Self::TooOld => "cannot be found any more by a key that the provider has forgotten",
            Self::NotFinal => "would have had to wait",
            Self::DeclineNotFinal => {
                "would have been left open, because the decline is not proven to be final"
            }
            Self::SharedOrder => "cannot be told apart from other payments of the same order",
            Self::RowCameLate => "got a row only some time after the charge",
            Self::Contradicted => "disagreed with the provider, which unstuck check reports",
            Self::ChargedTwice => {
                "had a second charge for the same order, which unstuck triage explains"
            }
            Self::PaidElsewhere => "had no charge at the provider, as with cash on delivery",
        }
    }
}

impl RehearsedLookUpResult {
    pub fn look_up_failed(why: String) -> Self {
        Self {
            verdict: RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::NotAsked, why),
            charge: None,
            without_id: SearchWithoutId::NotJudged,
        }
    }

    pub fn cannot_be_asked() -> Self {
        Self {
            verdict: RehearsalVerdict::NotJudged(
                RehearsalInconclusiveReason::CannotBeAsked,
                String::new(),
            ),
            charge: None,
            without_id: SearchWithoutId::Impossible,
        }
    }

    pub fn has_no_provider_response(&self) -> bool {
        matches!(
            self.verdict,
            RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::NotAsked, _)
        )
    }

    /// Whether the result may be another one for a lookup that has the charge's id.
    pub fn may_lack_id(&self) -> bool {
        matches!(
            self.verdict,
            RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::CannotBeAsked, _)
                | RehearsalVerdict::Differs(
                    RehearsalLookUpProblem::NotFound | RehearsalLookUpProblem::Refused { .. }
                )
        )
    }

    /// Counts a charge that carries none of our ids as a limit of the shop, and not as a mistake in its settings.
    pub fn excuse_missed_search(&mut self) {
        let carries_no_id = self.charge.as_ref().is_some_and(|charge| {
            charge.reference.is_none() && charge.order.is_none() && charge.provider_key.is_none()
        });
        if self.without_id == SearchWithoutId::Missed && carries_no_id {
            self.verdict = RehearsalVerdict::Agreed;
            self.without_id = SearchWithoutId::Impossible;
        }
    }

    /// Adds a second lookup that had the charge's id. It shows whether the missing id was all that stood in the way.
    pub fn add_look_up_by_id(&mut self, by_id: Self) {
        if self.without_id == SearchWithoutId::Impossible {
            (self.verdict, self.charge) = (by_id.verdict, by_id.charge);
            return;
        }
        if by_id.charge.is_none() {
            return;
        }
        self.charge = by_id.charge;
        if matches!(by_id.verdict, RehearsalVerdict::Differs(_)) {
            self.verdict = by_id.verdict;
            return;
        }
        self.without_id = SearchWithoutId::Missed;
        if self.verdict == RehearsalVerdict::Differs(RehearsalLookUpProblem::NotFound) {
            self.verdict = RehearsalVerdict::Differs(RehearsalLookUpProblem::FoundOnlyByStoredId);
        }
    }
}

/// Judges whether a rehearsed provider lookup found the payment's charge and leads to the right recovery step.
/// `crashed` is the finished payment `operation` as a simulated crash would have left it.
pub fn judge_rehearsed_look_up(
    operation: &SampledPaymentOperation,
    crashed: &RecordDetail,
    evidence: &Evidence,
    context: &OperatorContext,
) -> RehearsedLookUpResult {
    if let LookupOutcome::Unreachable { why, .. } = &evidence.outcome {
        return RehearsedLookUpResult::look_up_failed(why.clone());
    }
    let charge = find_operation_charge(operation, evidence);
    let verdict = match charge {
        Some(charge) if charge.details.has_reused_id => {
            RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::RowCameLate, String::new())
        }
        Some(charge) => rehearsal_verdict_for_charge(operation, crashed, evidence, charge, context),
        None => judge_charge_not_found(operation, evidence, context),
    };
    let is_stored = operation.detail.record.provider_ref.is_some();
    let without_id = match verdict {
        _ if crashed.record.provider_ref.is_some() => SearchWithoutId::NotJudged,
        RehearsalVerdict::Agreed
        | RehearsalVerdict::AgreedWithOrder
        | RehearsalVerdict::Unserved(_) => SearchWithoutId::Found,
        RehearsalVerdict::Differs(RehearsalLookUpProblem::NotFound) if !is_stored => {
            SearchWithoutId::Missed
        }
        RehearsalVerdict::Differs(_) | RehearsalVerdict::NotJudged(..) => {
            SearchWithoutId::NotJudged
        }
    };
    RehearsedLookUpResult {
        verdict,
        charge: charge.cloned(),
        without_id,
    }
}

/// Returns the charge whose id the operation's rows store or, if they store none, the charge that carries the
/// operation's ids.
fn find_operation_charge<'e>(
    operation: &SampledPaymentOperation,
    evidence: &'e Evidence,
) -> Option<&'e ObservedCharge> {
    let detail = &operation.detail;
    let is_own = |charge: &&ObservedCharge| match &detail.record.provider_ref {
        Some(stored) => charge.is_known_by_id(stored),
        None => match charge.determine_charge_owner(detail) {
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

fn has_matching_provider_key(charge: &ObservedCharge, detail: &RecordDetail) -> bool {
    detail.provider_key.is_some() && charge.provider_key == detail.provider_key
}

fn judge_charge_not_found(
    operation: &SampledPaymentOperation,
    evidence: &Evidence,
    context: &OperatorContext,
) -> RehearsalVerdict {
    let record = &operation.detail.record;
    let not_judged = |obstacle| RehearsalVerdict::NotJudged(obstacle, String::new());
    if operation.outcome == SampledOperationOutcome::Declined && record.provider_ref.is_none() {
        not_judged(RehearsalInconclusiveReason::NeverCharged)
    } else if let LookupOutcome::Found {
        unanswered: Some(why),
        ..
    } = &evidence.outcome
    {
        RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::NotAsked, why.clone())
    } else if age(record.created_at, evidence.started_at)
        < context.provider_guarantees_for_record(record).settle
    {
        not_judged(RehearsalInconclusiveReason::TooYoung)
    } else {
        RehearsalVerdict::Differs(RehearsalLookUpProblem::NotFound)
    }
}

fn rehearsal_verdict_for_charge(
    operation: &SampledPaymentOperation,
    crashed: &RecordDetail,
    evidence: &Evidence,
    charge: &ObservedCharge,
    context: &OperatorContext,
) -> RehearsalVerdict {
    if let Some((ours, theirs)) = crashed
        .provider_key
        .clone()
        .zip(charge.provider_key.clone())
        && ours != theirs
    {
        return RehearsalVerdict::Differs(RehearsalLookUpProblem::OtherKey { ours, theirs });
    }
    let shares_order = !operation.detail.siblings.is_empty();
    let is_declined = operation.outcome == SampledOperationOutcome::Declined;
    let is_contradicted = if is_declined {
        charge.class.has_ever_moved_money()
    } else {
        charge.class == ChargeStatusClass::Failed
    };
    if is_contradicted && shares_order {
        return RehearsalVerdict::NotJudged(
            RehearsalInconclusiveReason::SharedOrder,
            String::new(),
        );
    } else if is_contradicted {
        return RehearsalVerdict::Differs(RehearsalLookUpProblem::Contradicted(charge.class));
    }
    let evidence = look_up_result_as_of_crash(evidence, charge, operation, crashed);
    let mut detail = isolate_payment_and_expire_lease(crashed);
    let lacks_order = detail.record.order.is_none() && detail.record.payment.is_none();
    let mut decision = decide_recovery_step(&detail, &evidence, context);
    let mut agreed = RehearsalVerdict::Agreed;
    if lacks_order && matches!(decision.step, RecoveryStep::Refuse(_)) {
        let named = operation.detail.record.order.clone();
        detail.record.order = named.or(Some(OrderId::new("named by an operator")));
        decision = decide_recovery_step(&detail, &evidence, context);
        agreed = RehearsalVerdict::AgreedWithOrder;
    }
    if let RecoveryStep::Refuse(refused) = &decision.step {
        (detail.mapping.adopt, detail.mapping.fail) =
            (ResumeExecutor::Service, ResumeExecutor::Service);
        let left_to_service = decide_recovery_step(&detail, &evidence, context).step;
        if matches!(
            left_to_service,
            RecoveryStep::Adopt { .. } | RecoveryStep::FinishAsFailed { .. }
        ) {
            return RehearsalVerdict::Unserved(refused.clone());
        }
    }
    match decision.step {
        RecoveryStep::Adopt { charge: chosen } if !is_declined && chosen.is_same_charge(charge) => {
            agreed
        }
        RecoveryStep::FinishAsFailed { .. } if is_declined => agreed,
        RecoveryStep::Refuse(refused)
            if shares_order && OTHER_CHARGE_ROWS.contains(&decision.row) =>
        {
            RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::SharedOrder, refused.why)
        }
        RecoveryStep::Refuse(refused)
            if !is_declined && OTHER_CHARGE_ROWS.contains(&decision.row) =>
        {
            RehearsalVerdict::Differs(RehearsalLookUpProblem::OtherCharge(refused.why))
        }
        RecoveryStep::Refuse(refused) if is_declined && decision.row != TableRow::ChargeDiffers => {
            RehearsalVerdict::NotJudged(
                RehearsalInconclusiveReason::DeclineNotFinal,
                settings_for_decline(&detail, charge, context)
                    .unwrap_or_else(|| refused.to_string()),
            )
        }
        RecoveryStep::Refuse(refused)
            if !is_declined
                && !charge.class.has_ever_moved_money()
                && decision.row != TableRow::ChargeDiffers =>
        {
            RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::NotFinal, refused.why)
        }
        RecoveryStep::Refuse(refused) => {
            RehearsalVerdict::Differs(RehearsalLookUpProblem::Refused {
                why: refused.why,
                mismatch: refused.mismatch,
            })
        }
        RecoveryStep::Wait { why, .. } | RecoveryStep::LookUpFirst { why } => {
            RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::NotFinal, why)
        }
        RecoveryStep::Adopt { .. }
        | RecoveryStep::FinishAsFailed { .. }
        | RecoveryStep::FinishAsReversed { .. }
        | RecoveryStep::FinishAsNotCharged
        | RecoveryStep::Correct { .. }
        | RecoveryStep::LetRetry
        | RecoveryStep::NothingToDo => RehearsalVerdict::Differs(RehearsalLookUpProblem::Refused {
            why: format!(
                "Row {} of the recovery table chooses another step than your service did.",
                decision.row.number()
            ),
            mismatch: None,
        }),
    }
}

/// Names every setting that is missing before a decline can be finished. The recovery table stops at the first.
fn settings_for_decline(
    detail: &RecordDetail,
    charge: &ObservedCharge,
    context: &OperatorContext,
) -> Option<String> {
    let has_no_last_attempt = detail
        .latest_request_after_decline(&context.policy)
        .is_none();
    let settings = [
        (
            charge.raw == STRIPE_STATUS_AFTER_DECLINE && charge.details.declined_because.is_some(),
            "confirms = \"server\" in the provider's section, if nobody confirms a declined intent again",
        ),
        (
            has_no_last_attempt && detail.provider_key.is_none(),
            "`provider_key` in the mapping",
        ),
        (
            has_no_last_attempt && context.policy.last_send_after.is_none(),
            "last_send_after in [policy]",
        ),
    ];
    let missing: Vec<&str> = settings
        .iter()
        .filter(|(is_missing, _)| *is_missing)
        .map(|(_, name)| *name)
        .collect();
    (!missing.is_empty()).then(|| format!("a decline needs {}", missing.join("; ")))
}

fn decide_recovery_step(
    detail: &RecordDetail,
    evidence: &Evidence,
    context: &OperatorContext,
) -> Decision {
    Case {
        detail,
        lookups: std::slice::from_ref(evidence),
        reported: &[],
        requested: None,
        caller: &context.operator_as_lease_holder(),
        policy: &context.policy,
        guarantees: context.provider_guarantees_for_record(&detail.record),
        now: evidence.started_at,
    }
    .decide()
}

/// Returns a copy of the simulated crashed operation, without the order's other payments and with its lease expired.
/// Each operation is rehearsed alone because the state of those payments at that time is not known, and even a long
/// lease counts as over because the worker has finished.
fn isolate_payment_and_expire_lease(crashed: &RecordDetail) -> RecordDetail {
    let mut detail = crashed.clone();
    detail.siblings.clear();
    let record = &mut detail.record;
    record.lease.until = record.lease.until.map(|until| until.min(record.changed_at));
    if let OperatorHoldKind::Advisory { worker_lease } = &mut detail.mapping.hold {
        *worker_lease = record.lease.until;
    }
    detail.rows.key_payments.clear();
    detail
}

/// Returns the provider lookup's result without the charges of other payments, and without later refunds and disputes.
fn look_up_result_as_of_crash(
    evidence: &Evidence,
    own: &ObservedCharge,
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
            charge.class = ChargeStatusClass::Succeeded;
            charge.money.refunded = None;
        }
    }
    evidence
}
