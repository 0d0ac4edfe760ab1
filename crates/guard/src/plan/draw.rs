//! Makes a plan from a request and a freshly read record.

use super::binding::{mapping_version_for_change, plan_hash_inputs_for_mapping_and_order};
use super::{
    ConfirmationPhrase, Plan, StepRefusal, hash_plan_parts, plan_hash_part_for_external_command,
    plan_lines_for_uncharged_payment, plan_lines_to_record_charge, planned_external_command,
    planned_resend, planned_writes, redelivers,
};
use crate::action::{GuardedChange, NoChargeProof, ProviderKeyLimits, RequestedAction};
use crate::approval::request::approval_needed;
use crate::plan::expect::{PlanAssumptions, RetriedPurchase};
use crate::plan_line::{CorrectionNotice, PlanLine, retries_by_command};
use crate::record_history::{RecordWithHistory, UNSTORED_LOOK_UP_ID};
use crate::uncharged::refuse_without_search;
use payments::application::{FinishViaAppInstruction, Redelivery, ResumeCommand};
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome, ObservedCharge};
use payments::ids::{EvidenceId, Holder};
use payments::next_step::{NextStep, Underway, check_resumable};
use payments::payment::PaymentStatus;
use payments::policy::OperatorContext;
use payments::record::{OtherPurchases, PaymentRowState, Record, RecordStatus};
use payments::recovery;
use payments::recovery::{Decision, RecoveryStep};
use payments::resume::Correction;
use payments::terms::{OperatorHoldKind, SecondDelivery};
use payments::time::{self, Instant, Now};

/// The format of a plan's hash, named after the release that introduced it. It does not follow the
/// program's version, because saved plans and approvals hold these hashes across an upgrade.
const PLAN_HASH_FORMAT_VERSION: &str = "0.2.0";

/// Returns the recovery step that the recovery rules choose for an idempotency record, with the current operator as
/// lease holder.
pub fn current_recovery_decision(
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
) -> Decision {
    decide_recovery_for_lease_holder(
        record_facts,
        context,
        &context.operator_as_lease_holder(),
        record_facts.at,
    )
}

/// Returns the recovery step that the recovery rules choose for an idempotency record, for the lease holder `holder` at
/// `now` by the database's clock.
pub fn decide_recovery_for_lease_holder(
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
    holder: &Holder,
    now: Instant,
) -> Decision {
    recovery::next_step_in_environment(
        &record_facts.detail,
        &record_facts.evidence,
        &record_facts.reported_charge_changes(),
        holder,
        context,
        now,
    )
}

impl RecordWithHistory {
    /// Returns this operator's next step at the database's time `at`. It is a resume only if a plan can be made for it.
    pub fn next_step(&self, context: &OperatorContext, at: Instant) -> NextStep {
        let decision = decide_recovery_for_lease_holder(
            self,
            context,
            &context.operator_as_lease_holder(),
            at,
        );
        NextStep::choose(
            &self.detail,
            &decision,
            self.underway(),
            self.balance().as_ref(),
        )
    }

    /// Returns what has been begun, by the checks that a plan makes.
    pub fn underway(&self) -> Underway {
        if check_no_unclaimed_resume_request(self).is_err() {
            return Underway::Request;
        }
        if check_no_open_retry_or_operator_hold(self).is_err() {
            return Underway::RetryOrHold;
        }
        Underway::Nothing
    }
}

/// Returns the change that resuming the payment would make if `holder` held its lease. The change is based on this
/// operator's own provider lookup, whose id is returned too.
pub(crate) fn plan_resume_as_lease_holder(
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
    holder: &Holder,
) -> Result<(GuardedChange, EvidenceId), StepRefusal> {
    let (change, _) = plan_resume(record_facts, context, holder)?;
    let evidence = record_facts
        .newest_provider_look_up()
        .and_then(|evidence| evidence.id);
    let evidence = evidence.ok_or_else(|| {
        StepRefusal::new("Your lookup is not stored.", "Look the payment up again.")
    })?;
    Ok((change, evidence))
}

/// Makes a plan for the action that an operator requested, or returns the reason why that action is refused.
pub fn plan_requested_action(
    request: RequestedAction,
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
    now: Now,
) -> Result<Plan, StepRefusal> {
    let (change, promises) = match request {
        RequestedAction::LookUp => plan_provider_look_up(record_facts)?,
        RequestedAction::Resume => {
            plan_resume(record_facts, context, &context.operator_as_lease_holder())?
        }
        RequestedAction::Hold => plan_operator_hold(record_facts, context)?,
        RequestedAction::Release => plan_release_of_operator_hold(record_facts)?,
        RequestedAction::Withdraw => plan_resume_request_withdrawal(record_facts)?,
        RequestedAction::Note => (
            GuardedChange::Note,
            vec![audit_log_plan_line(
                "note",
                &GuardedChange::Note,
                record_facts,
            )],
        ),
        RequestedAction::Escalate => (
            GuardedChange::Escalate,
            vec![audit_log_plan_line(
                "new owner and the note",
                &GuardedChange::Escalate,
                record_facts,
            )],
        ),
    };
    let record = record_facts.detail.record.clone();
    let latest = record_facts.newest_provider_look_up();
    // The database checks the first seven parts against the command, and the change's own parts
    // come last. The hash covers the result of the lookup and not its id, so a repeated lookup
    // with the same result gives the same plan.
    let mut hashed = vec![
        record.id.scope.to_string(),
        record.id.key.to_string(),
        record.version.to_string(),
        record
            .attempt
            .map_or_else(|| "?".to_owned(), |attempt| attempt.0.to_string()),
        change.as_str().to_owned(),
        context.environment.name.clone(),
        context.operator.to_string(),
        context.role.clone(),
        PLAN_HASH_FORMAT_VERSION.to_owned(),
        latest.map_or_else(|| "no lookup".to_owned(), provider_look_up_hash_input),
    ];
    hashed.extend(order_id_hash_input(&record));
    let mapping = mapping_version_for_change(&change, &record_facts.detail.terms);
    hashed.extend(plan_hash_inputs_for_mapping_and_order(mapping, &promises));
    hashed.extend(plan_hash_part_for_external_command(&promises));
    if retries_by_command(&promises) {
        hashed.extend(other_purchase_hash_input(record_facts)?);
    }
    hashed.extend(change.plan_hash_inputs());
    let hash = hash_plan_parts(&hashed.iter().map(String::as_str).collect::<Vec<&str>>());
    let need = approval_needed(&change, record_facts, &context.environment, &context.policy);
    let phrase = ConfirmationPhrase::new(
        &context.environment,
        &record.id,
        record.money.as_ref(),
        &hash,
    );
    let wording = describe_assumptions(&change, &promises, record_facts);
    Ok(Plan {
        request,
        change,
        attempt: record.attempt,
        record,
        promises,
        wording,
        hash,
        hashed,
        mapping: mapping.map(|mapping| mapping.installed.clone()),
        rests_on: latest.cloned().map(Box::new),
        need,
        made_at: now.0,
        expires_at: context.policy.plan_life.after(now.0),
        phrase,
    })
}

/// Returns the order id as input to a plan's hash, if the idempotency record has no payment row. That id may have come
/// from a person or from the provider, so the record's version hash does not cover it.
pub(crate) fn order_id_hash_input(record: &Record) -> Option<String> {
    if record.payment.is_some() {
        return None;
    }
    let order = record.order.as_ref()?;
    Some(format!("order {order}"))
}

/// A customer who buys the same again while the plan waits must not be charged by it, so that changes its hash.
fn other_purchase_hash_input(record: &RecordWithHistory) -> Result<Option<String>, StepRefusal> {
    match &record.detail.terms.uncharged.other_purchases {
        OtherPurchases::NotSearched => Err(refuse_without_search("no search was made")),
        OtherPurchases::SearchFailed(why) => Err(refuse_without_search(why)),
        OtherPurchases::PayerNotKnown | OtherPurchases::None => Ok(None),
        OtherPurchases::Found(name) => Ok(Some(format!("repeated by {name}"))),
    }
}

fn audit_log_plan_line(
    what: &str,
    change: &GuardedChange,
    record_facts: &RecordWithHistory,
) -> PlanLine {
    PlanLine::Written {
        what: what.to_owned(),
        action: change.as_str().to_owned(),
        after: record_facts.at,
    }
}

type PlannedChange = Result<(GuardedChange, Vec<PlanLine>), StepRefusal>;

/// Returns the result of a provider lookup as it goes into a plan's hash, without details that vary between equal
/// results. The texts must not change.
pub(super) fn provider_look_up_hash_input(evidence: &Evidence) -> String {
    match &evidence.outcome {
        LookupOutcome::Found { .. } => {
            let mut charges: Vec<String> = evidence
                .charges_for_recovery_decision()
                .into_iter()
                .map(|hit| {
                    let sum = |minor: Option<i64>| {
                        minor.map_or_else(|| "?".to_owned(), |minor| minor.to_string())
                    };
                    let (captured, refunded) = (sum(hit.money.captured), sum(hit.money.refunded));
                    let (name, class) = (&hit.provider_ref, hit.class.display_label());
                    format!(
                        "{name} {class} {} {captured} {refunded} {}",
                        hit.money.amount, hit.money.currency
                    )
                })
                .collect();
            charges.sort();
            format!("found: {}", charges.join("; "))
        }
        LookupOutcome::NotFound {
            absence: AbsenceCertainty::Consistent,
            ..
        } => "not found, consistently".to_owned(),
        LookupOutcome::NotFound {
            absence: AbsenceCertainty::MayHaveMissed,
            ..
        } => "not found, perhaps missed".to_owned(),
        LookupOutcome::Unreachable { .. } => "no answer".to_owned(),
    }
}

fn plan_provider_look_up(record_facts: &RecordWithHistory) -> PlannedChange {
    let Some(provider) = &record_facts.detail.record.provider else {
        return Err(StepRefusal::new(
            "The provider of this payment is not known.",
            "Set it in unstuck.toml (see docs/providers/your-provider.md), or escalate the record.",
        ));
    };
    let promises = vec![
        PlanLine::AskProvider {
            provider: provider.to_string(),
        },
        PlanLine::EvidenceKept {
            newest: record_facts
                .evidence
                .iter()
                .filter_map(|evidence| evidence.id)
                .max(),
        },
    ];
    Ok((GuardedChange::LookUp, promises))
}

/// Refuses the plan while a retry request or resume decision is unclaimed, because the service's recoverer may claim it
/// at any moment.
fn check_no_unclaimed_resume_request(record_facts: &RecordWithHistory) -> Result<(), StepRefusal> {
    let Some(resume) = record_facts
        .open_resume_request()
        .filter(|resume| resume.state.is_unclaimed())
    else {
        return Ok(());
    };
    if !resume.is_retry() {
        return Err(StepRefusal::new(
            format!(
                "Decision {} is waiting for your service to {}.",
                resume.number,
                resume.service_task_text()
            ),
            format!(
                "Wait until {}, or withdraw the decision first.",
                time::format_time_dated_unless_today(resume.not_after, record_facts.at)
            ),
        ));
    }
    Err(StepRefusal::new(
        format!(
            "The record was released for retry at {} ({}), so the recoverer may be charging.",
            time::format_time_dated_unless_today(resume.at, record_facts.at),
            resume.number
        ),
        format!(
            "Wait until {}, or withdraw the retry request first.",
            time::format_time_dated_unless_today(resume.not_after, record_facts.at)
        ),
    ))
}

fn plan_resume(
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
    holder: &Holder,
) -> PlannedChange {
    check_no_unclaimed_resume_request(record_facts)?;
    let record = &record_facts.detail.record;
    let terms = &record_facts.detail.terms;
    let step =
        decide_recovery_for_lease_holder(record_facts, context, holder, record_facts.at).step;
    check_resumable(&record_facts.detail, &step)?;
    // Builds the lines that finish the payment with a charge. `what` is shown before the charge's
    // id.
    let ends = |charge: &ObservedCharge,
                what: &str,
                status: PaymentStatus,
                correction: Option<Correction>| {
        let (evidence, asked_at) = require_look_up_by_this_operator(record_facts, context)?;
        let reported = format!(
            "lookup at {} found {what}",
            time::format_time_dated_unless_today(asked_at, record_facts.at)
        );
        let found = PlanLine::NoCharge {
            provider_ref: charge.provider_ref.clone(),
            reported,
        };
        let notice = correction
            .map(|correction| PlanLine::Correction(CorrectionNotice::new(correction, terms)));
        let mut lines = Vec::from_iter(notice);
        lines.extend(plan_lines_to_record_charge(
            record,
            terms,
            found,
            status,
            &charge.provider_ref,
            record_facts.newest_resume_request_id(),
        ));
        Ok::<_, StepRefusal>((evidence, record.payment.clone(), lines))
    };
    let adopt = |charge: ObservedCharge, correction| {
        let money = charge.money();
        let what = format!("{} {money} as", charge.class.display_label());
        // The database compares this amount with the payment's, which may be the charge's subtotal.
        let money = record
            .money
            .clone()
            .filter(|ours| charge.is_for_price(ours))
            .unwrap_or(money);
        let (evidence, payment, mut promises) =
            ends(&charge, &what, PaymentStatus::Succeeded, correction)?;
        let instruction =
            FinishViaAppInstruction::for_recording_charge(&record_facts.detail, &charge);
        if let Some(command) = instruction.and_then(|instruction| instruction.command) {
            let newest = record_facts.newest_resume_request_id();
            promises.push(PlanLine::RunCommand { command, newest });
        }
        Ok((
            GuardedChange::Adopt {
                evidence,
                payment,
                provider_ref: charge.provider_ref,
                money,
                correction,
            },
            promises,
        ))
    };
    let reverse = |charge: ObservedCharge, correction| {
        let (evidence, payment, promises) = ends(
            &charge,
            "a full refund of",
            PaymentStatus::Failed,
            correction,
        )?;
        Ok((
            GuardedChange::Reverse {
                evidence,
                payment,
                money: record.money.clone().unwrap_or_else(|| charge.money()),
                provider_ref: charge.provider_ref,
                correction,
            },
            promises,
        ))
    };
    match step {
        RecoveryStep::Adopt { charge } => adopt(charge, None),
        RecoveryStep::Correct { correction, charge } if correction.marks_paid() => {
            adopt(charge, Some(correction))
        }
        RecoveryStep::FinishAsReversed { charge } => reverse(charge, None),
        RecoveryStep::Correct { correction, charge } => reverse(charge, Some(correction)),
        RecoveryStep::FinishAsFailed { charge, reason } => {
            let what = format!("a final failure ({}) of", charge.raw);
            let (evidence, payment, promises) = ends(&charge, &what, PaymentStatus::Failed, None)?;
            Ok((
                GuardedChange::Fail {
                    evidence,
                    payment,
                    provider_ref: charge.provider_ref,
                    reason,
                },
                promises,
            ))
        }
        RecoveryStep::LetRetry => {
            check_no_open_retry_or_operator_hold(record_facts)?;
            let (proof, terms) = require_no_charge_proof(record_facts, context)?;
            let promises = plan_lines_for_retry(record_facts);
            Ok((
                GuardedChange::LetRetry {
                    proof,
                    payment: record.payment.clone(),
                    money: record.money.clone(),
                    terms,
                },
                promises,
            ))
        }
        RecoveryStep::FinishAsNotCharged => {
            check_no_open_retry(record_facts)?;
            let (proof, terms) = require_no_charge_proof(record_facts, context)?;
            let change = GuardedChange::NotCharged {
                proof,
                payment: record.payment.clone(),
                money: record.money.clone(),
                terms,
            };
            Ok((
                change,
                plan_lines_for_uncharged_payment(
                    record,
                    &record_facts.detail.terms,
                    record_facts.newest_resume_request_id(),
                ),
            ))
        }
        RecoveryStep::LookUpFirst { why } => {
            Err(StepRefusal::new(why, "Look the payment up first."))
        }
        RecoveryStep::Wait { why, look_again } if look_again <= record_facts.at => {
            Err(StepRefusal::new(why, "Look the payment up again now."))
        }
        RecoveryStep::Wait { why, look_again } => Err(StepRefusal::new(
            why,
            format!(
                "Look the payment up again after {}.",
                time::format_time_dated_unless_today(look_again, record_facts.at)
            ),
        )),
        RecoveryStep::NothingToDo => Err(StepRefusal::new(
            "The record is done, and retries get its stored response.",
            advice_for_finished_record(record_facts),
        )),
        RecoveryStep::Refuse(refused) => Err(refused),
    }
}

fn plan_lines_for_retry(record: &RecordWithHistory) -> Vec<PlanLine> {
    let newest = record.newest_resume_request_id();
    let Some(Ok(command)) = record.detail.retry_command() else {
        return vec![PlanLine::RetryRequested { newest }];
    };
    let purchase = record.detail.terms.rows.purchase_version.clone();
    let command = ResumeCommand::Team(command);
    vec![
        PlanLine::RetryByCommand { newest, purchase },
        PlanLine::RunCommand { command, newest },
    ]
}

/// A finished record without a payment of its own may have made one that is still open.
fn advice_for_finished_record(record_facts: &RecordWithHistory) -> String {
    let detail = &record_facts.detail;
    let mut rows = detail.terms.rows.purchases.rows.iter();
    let open = rows.find(|row| row.state == PaymentRowState::Unfinished);
    match open.and_then(|row| row.payment.as_ref()) {
        Some(payment) if detail.record.payment.is_none() => {
            format!("Check payment {payment} of its order, which is still open.")
        }
        Some(_) | None => "There is nothing to do.".to_owned(),
    }
}

/// Returns the id and time of the latest provider lookup, which must be stored and must have been made by this
/// operator.
fn require_look_up_by_this_operator(
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
) -> Result<(EvidenceId, Instant), StepRefusal> {
    let latest = record_facts.newest_provider_look_up();
    if let Some(theirs) = latest.filter(|evidence| evidence.operator != context.operator) {
        return Err(StepRefusal::new(
            format!("The latest lookup was made by {}.", theirs.operator),
            "Look the payment up yourself. You can act only on your own lookup.",
        ));
    }
    latest
        .and_then(|evidence| Some((evidence.id?, evidence.started_at)))
        .ok_or_else(|| {
            StepRefusal::new(
                "The lookup that this step relies on is not stored.",
                "Restart with --act and look the payment up again.",
            )
        })
}

fn check_no_open_retry(record_facts: &RecordWithHistory) -> Result<(), StepRefusal> {
    if let Some(resume) = record_facts.open_resume_request() {
        let worker = resume.worker.as_deref().unwrap_or("a recoverer");
        let (state, end) = (
            resume.state.as_str(),
            time::format_time_dated_unless_today(resume.not_after, record_facts.at),
        );
        return Err(StepRefusal::new(
            format!(
                "{} is {state} by {worker}, which has not reported a result and may have \
                 charged the customer.",
                resume.number
            ),
            format!("Look the payment up again. Another retry is possible after {end}."),
        ));
    }
    Ok(())
}

/// Refuses a new retry request while the service's recovery worker has claimed an earlier one, or while an operator has
/// a hold on the idempotency record.
fn check_no_open_retry_or_operator_hold(
    record_facts: &RecordWithHistory,
) -> Result<(), StepRefusal> {
    check_no_open_retry(record_facts)?;
    if record_facts.detail.record.lease.is_live(record_facts.at) {
        return Err(StepRefusal::new(
            "You have a hold on this record, so the recoverer could not claim it.",
            "Release the hold, look the payment up again, then resume.",
        ));
    }
    Ok(())
}

/// Returns the two stored provider lookups that prove that there is no charge, and the time limits on the provider's
/// idempotency key.
fn require_no_charge_proof(
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
) -> Result<(NoChargeProof, ProviderKeyLimits), StepRefusal> {
    require_look_up_by_this_operator(record_facts, context)?;
    let terms = context.provider_guarantees_for_record(&record_facts.detail.record);
    let proof = recovery::lookups_proving_no_charge(
        &record_facts.detail,
        &record_facts.evidence,
        &context.policy,
        &terms,
        record_facts.at,
    )
    .ok_or_else(|| {
        StepRefusal::new(
            "The two lookups that this step relies on are not both stored.",
            "Restart with --act and look the payment up again.",
        )
    })?;
    // Only a record that ends before its key is forgotten gets here without a retention.
    let retention = terms.key_retention.unwrap_or_default();
    let settle = time::Seconds(terms.settle.0.saturating_add(context.policy.skew.0));
    Ok((
        proof,
        ProviderKeyLimits {
            retention,
            margin: context.policy.key_margin,
            settle,
        },
    ))
}

fn plan_operator_hold(
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
) -> PlannedChange {
    check_no_unclaimed_resume_request(record_facts)?;
    let record = &record_facts.detail.record;

    let me = context.operator_as_lease_holder();
    if record.status != RecordStatus::Processing {
        return Err(StepRefusal::new(
            format!(
                "The record is {}, so there is nothing to hold.",
                record.status
            ),
            "Close this menu.",
        ));
    }
    if record.lease.is_live(record_facts.at) && record.lease.holder.as_ref() != Some(&me) {
        let until = record.lease.until.map_or_else(
            || "later".to_owned(),
            |until| time::format_time_dated_unless_today(until, record_facts.at),
        );
        return Err(StepRefusal::new(
            format!("The lease is held until {until}."),
            format!("Wait until {until}."),
        ));
    }
    let length = context.policy.hold_max;
    refuse_hold_beyond_key_expiry(record_facts, context, length)?;
    let promises = match record_facts.detail.terms.hold {
        OperatorHoldKind::Lease => {
            let taken = record.attempt.map(|from| PlanLine::LeaseTaken { from });
            taken
                .into_iter()
                .chain([PlanLine::HeldBy { holder: me, length }])
                .collect()
        }
        OperatorHoldKind::Advisory { .. } => vec![PlanLine::AdvisoryHold {
            holder: me,
            length,
            direct_writes: record_facts.detail.terms.direct_writes.clone(),
        }],
    };
    Ok((GuardedChange::Hold { length }, promises))
}

/// Refuses an operator's hold that would outlast the provider's idempotency key, because a retry after that would be a
/// new charge. A key that has already expired is no obstacle.
fn refuse_hold_beyond_key_expiry(
    record_facts: &RecordWithHistory,
    context: &OperatorContext,
    length: time::Seconds,
) -> Result<(), StepRefusal> {
    let record = &record_facts.detail.record;
    let (Some(retention), Some(first_use)) = (
        context.provider_guarantees_for_record(record).key_retention,
        record.first_key_use,
    ) else {
        return Ok(());
    };
    let end = retention.after(first_use);
    let edge = context.policy.key_margin.before(end);
    if record_facts.at >= end || length.after(record_facts.at) <= edge {
        return Ok(());
    }
    Err(StepRefusal::new(
        format!(
            "The provider may forget the key at {}, so a hold must end before {}.",
            time::format_time_dated_unless_today(end, record_facts.at),
            time::format_time_dated_unless_today(edge, record_facts.at)
        ),
        "Resume the payment now, or escalate it.",
    ))
}

fn plan_release_of_operator_hold(record_facts: &RecordWithHistory) -> PlannedChange {
    let lease = &record_facts.detail.record.lease;
    let held = lease.is_live(record_facts.at)
        && lease
            .holder
            .as_ref()
            .is_some_and(payments::ids::Holder::is_operator);
    if !held {
        return Err(StepRefusal::new(
            "Nobody holds this record.",
            "There is nothing to release.",
        ));
    }
    let promise = match record_facts.detail.terms.hold {
        OperatorHoldKind::Lease => PlanLine::LeaseFree,
        OperatorHoldKind::Advisory { .. } => PlanLine::AdvisoryHoldEnds,
    };
    Ok((GuardedChange::Release, vec![promise]))
}

fn plan_resume_request_withdrawal(record_facts: &RecordWithHistory) -> PlannedChange {
    let Some(resume) = record_facts.open_resume_request() else {
        return Err(StepRefusal::new(
            "This record has no open retry request or decision.",
            "There is nothing to withdraw.",
        ));
    };
    if !resume.state.is_unclaimed() {
        let worker = resume.worker.as_deref().unwrap_or("a recoverer");
        let doing = if resume.is_retry() {
            "may be charging"
        } else {
            "is carrying it out"
        };
        return Err(StepRefusal::new(
            format!(
                "{worker} claimed {} at {} and {doing}.",
                resume.number,
                time::format_time_dated_unless_today(resume.state_at, record_facts.at)
            ),
            "It can no longer be withdrawn. Wait for the result.",
        ));
    }
    let number = resume.number;
    let promise = if resume.is_retry() {
        PlanLine::Withdrawn { resume: number }
    } else {
        PlanLine::DecisionWithdrawn { resume: number }
    };
    Ok((GuardedChange::Withdraw { resume: number }, vec![promise]))
}

fn describe_assumptions(
    change: &GuardedChange,
    promises: &[PlanLine],
    record_facts: &RecordWithHistory,
) -> PlanAssumptions {
    let record = &record_facts.detail.record;
    let mut relies_on = vec![format!(
        "record at version {}",
        record.version.short_version_hash()
    )];
    if let Some(evidence) = record_facts.newest_provider_look_up() {
        let name = match evidence.id {
            Some(UNSTORED_LOOK_UP_ID) => "this plan's lookup".to_owned(),
            Some(id) => id.to_string(),
            None => "a lookup that is not stored".to_owned(),
        };
        let age = time::format_duration(time::age(evidence.started_at, record_facts.at));
        relies_on.push(format!("{name} ({}, {age} old)", evidence.outcome.as_str()));
    }
    let reported = if matches!(change, GuardedChange::Withdraw { .. })
        && record_facts.resume_request_awaiting_service().is_some()
    {
        [
            "no charge, no refund, no change to the record or payment",
            "deciding again needs a new lookup and a new plan",
            "the decision is unchanged; check its state again",
        ]
    } else {
        describe_guarantees(change, promises)
    };
    let [will_not, cannot_undo, if_it_fails] = reported.map(ToOwned::to_owned);
    PlanAssumptions {
        relies_on,
        will_not,
        cannot_undo,
        if_it_fails,
        writes: planned_writes(change, promises, record, &record_facts.detail.terms),
        retried: retries_by_command(promises).then(|| retried_purchase(record_facts)),
        unusual_values: unusual_values(change, promises, record_facts),
        warning: if retries_by_command(promises) {
            Some(retry_warning(record_facts))
        } else {
            let warnings = [
                redelivers(promises).then(|| Redelivery::WARNING.to_owned()),
                served_order_warning(change, record_facts),
                webhook_warning(change, record_facts),
            ];
            warnings
                .into_iter()
                .flatten()
                .reduce(|first, second| format!("{first} {second}"))
        },
    }
}

fn unusual_values(
    change: &GuardedChange,
    promises: &[PlanLine],
    record: &RecordWithHistory,
) -> Vec<String> {
    let Some(ResumeCommand::Team(_)) = planned_external_command(promises) else {
        return Vec::new();
    };
    record
        .detail
        .unusual_command_values(charge_of_change(change, record))
}

fn charge_of_change<'r>(
    change: &GuardedChange,
    record: &'r RecordWithHistory,
) -> Option<&'r ObservedCharge> {
    let id = change.charge_id()?;
    let mut charges = record.newest_provider_look_up()?.charges().iter();
    charges.find(|charge| charge.is_known_by_id(id))
}

fn retry_warning(record: &RecordWithHistory) -> String {
    let charged = "The customer will be CHARGED, and only a refund undoes that.";
    match record.describe_other_purchase() {
        Some(other) => format!("{other} {charged}"),
        None => charged.to_owned(),
    }
}

fn retried_purchase(record: &RecordWithHistory) -> RetriedPurchase {
    let detail = &record.detail;
    let table = if detail.terms.rows.order.is_some() {
        "orders"
    } else if detail.record.payment.is_some() {
        "payments"
    } else {
        "idempotency_keys"
    };
    let lacks_payer = detail.terms.uncharged.other_purchases == OtherPurchases::PayerNotKnown;
    RetriedPurchase {
        age: time::age(detail.record.created_at, record.at),
        table_without_payer: lacks_payer.then(|| table.to_owned()),
    }
}

fn served_order_warning(change: &GuardedChange, record: &RecordWithHistory) -> Option<String> {
    if !matches!(change, GuardedChange::Adopt { .. }) {
        return None;
    }
    let status = record.order_served_without_event()?.status_label();
    Some(format!(
        "The order is {status} already. The event of this payment may serve it again, or set it back."
    ))
}

fn webhook_warning(change: &GuardedChange, record: &RecordWithHistory) -> Option<String> {
    let charge = charge_of_change(change, record)?;
    let terms = &record.detail.terms;
    if let Some(stored) = terms
        .plan_facts
        .as_ref()
        .and_then(|facts| facts.webhook_warning(charge))
    {
        return Some(stored);
    }
    let retry = charge
        .details
        .event
        .as_ref()?
        .describe_late_retry(record.at)?;
    let consequence = match terms.second_delivery() {
        _ if !matches!(change, GuardedChange::Adopt { .. }) => {
            "Your handler may then record the payment as paid after all."
        }
        SecondDelivery::MayRepeatWork => {
            "Unless your handler skips a finished payment, that webhook will finish this one a second time."
        }
        SecondDelivery::ChangesNothing if record.detail.resends_to().is_some() => {
            "A resend does not stop that, so this plan relies on idempotent_handler."
        }
        SecondDelivery::ChangesNothing => return None,
    };
    Some(format!("{retry} {consequence}"))
}

/// Returns what will not happen, what cannot be undone, and what holds if a step fails.
///
/// An approver's console compares a stored plan with these texts. Changing one for a step that can
/// need approval makes the stored requests for that step fail the check.
pub(crate) fn describe_guarantees(
    change: &GuardedChange,
    promises: &[PlanLine],
) -> [&'static str; 3] {
    if planned_resend(promises).is_some() {
        return [
            "unstuck itself writes none of your rows; Stripe's CLI asks for the resend with its own login",
            "whatever your handler does with the event, including a refund",
            "the log has Stripe's response; no event is sent again without a new plan",
        ];
    }
    if retries_by_command(promises) {
        return [
            "no new key, no record removed; your own command charges, and unstuck itself does not",
            "the charge, except by a refund",
            "it counts as an attempt, and a further one needs a new proof and a new plan",
        ];
    }
    if planned_external_command(promises).is_some() {
        return [
            "unstuck itself sends nothing to the provider and writes none of your rows; the command is your own code",
            "whatever the command does, including a refund",
            "the log has the command's exit status; it is not run again without a new plan",
        ];
    }
    if promises.contains(&PlanLine::ApplicationMayRefund) {
        return [
            "unstuck itself sends nothing to the provider and writes none of your rows",
            "whatever your application does with the step, including a refund",
            "no decision is stored; safe to plan again",
        ];
    }
    match change {
        GuardedChange::LookUp => [
            "no charge, no refund, no change to the record or payment",
            "nothing to undo",
            "nothing is concluded; look up again",
        ],
        GuardedChange::Adopt { .. }
        | GuardedChange::Fail { .. }
        | GuardedChange::Reverse { .. }
        | GuardedChange::NotCharged { .. } => [
            "no charge, no refund, no record removed, no amount changed",
            "the final state: a wrong result is corrected by a refund or a new entry, never by erasing",
            "nothing is written: one transaction, all or none; safe to plan again",
        ],
        GuardedChange::LetRetry { .. } => [
            "no new key, no refund, no record removed; the console itself charges nothing",
            "a charge the recoverer makes is only given back by a refund",
            "the record stays as it is",
        ],
        GuardedChange::Withdraw { .. } => [
            "no charge, no refund, no change to the record or payment",
            "another retry request needs a new plan and approval",
            "the retry request is unchanged; check its state again",
        ],
        GuardedChange::Hold { .. } | GuardedChange::Release => [
            "no charge, no change to the payment, no record removed",
            "nothing: a hold expires by itself and can be released",
            "the lease is unchanged",
        ],
        GuardedChange::Note | GuardedChange::Escalate => [
            "nothing is sent to the provider; the record and payment are unchanged",
            "the text stays in the audit log permanently",
            "nothing is written",
        ],
    }
}
