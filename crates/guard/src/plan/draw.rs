//! Makes a plan from a request and a freshly read record.

use super::super::action::{Change, KeyTerms, Proof, Request};
use super::super::approval::request::approval_needed;
use super::super::plan_line::PlanLine;
use super::super::record_facts::RecordFacts;
use super::binding::{binding_parts, mapping_of};
use super::{
    Phrase, Plan, Refused, command_part, finished, finished_uncharged, hash_of, promised_command,
};
use crate::plan::expect::Wording;
use payments::application::Instruction;
use payments::environment::EnvironmentKind;
use payments::evidence::Mode;
use payments::evidence::{Absence, Evidence, LookupOutcome, Observed};
use payments::ids::{EvidenceId, Holder};
use payments::payment::PaymentStatus;
use payments::policy::Context;
use payments::record::{Record, RecordStatus};
use payments::recovery::{self, Decision, Step};
use payments::terms::{HoldKind, PaymentRow};
use payments::time::{self, Instant, Now};

/// The format of a plan's hash, named after the release that introduced it. It does not follow the
/// program's version, because saved plans and approvals hold these hashes across an upgrade.
const HASH_FORMAT: &str = "0.2.0";

/// Returns the recovery table's decision about a record for the current operator.
pub fn step_of(record_facts: &RecordFacts, context: &Context) -> Decision {
    step_for(record_facts, context, &context.holder(), record_facts.at)
}

/// The same, for `holder` at `now` by the database's clock.
pub fn step_for(
    record_facts: &RecordFacts,
    context: &Context,
    holder: &Holder,
    now: Instant,
) -> Decision {
    let (terms, policy) = (
        context.terms_of(&record_facts.detail.record),
        &context.policy,
    );
    recovery::next_step(
        &record_facts.detail,
        &record_facts.evidence,
        &record_facts.reported(),
        holder,
        policy,
        &terms,
        now,
    )
}

/// Returns the change that a resume by `holder` would make, based on this operator's own look-up,
/// and the id of that look-up.
pub(crate) fn change_for(
    record_facts: &RecordFacts,
    context: &Context,
    holder: &Holder,
) -> Result<(Change, EvidenceId), Refused> {
    let (change, _) = resume(record_facts, context, holder)?;
    let evidence = record_facts
        .newest_evidence()
        .and_then(|evidence| evidence.id);
    let evidence = evidence
        .ok_or_else(|| Refused::new("Your look-up is not stored.", "Look the payment up again."))?;
    Ok((change, evidence))
}

/// Draws up a plan for a request, or says why there is none.
pub fn draw(
    request: Request,
    record_facts: &RecordFacts,
    context: &Context,
    now: Now,
) -> Result<Plan, Refused> {
    let (change, promises) = match request {
        Request::LookUp => look_up(record_facts)?,
        Request::Resume => resume(record_facts, context, &context.holder())?,
        Request::Hold => hold(record_facts, context)?,
        Request::Release => release(record_facts)?,
        Request::Withdraw => withdraw(record_facts)?,
        Request::Note => (
            Change::Note,
            vec![written("note", &Change::Note, record_facts)],
        ),
        Request::Escalate => (
            Change::Escalate,
            vec![written(
                "new owner and the note",
                &Change::Escalate,
                record_facts,
            )],
        ),
    };
    let record = record_facts.detail.record.clone();
    let latest = record_facts.newest_evidence();
    // The database checks the first seven parts against the command, and the change's own parts
    // come last. The hash covers the result of the look-up and not its id, so a repeated look-up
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
        HASH_FORMAT.to_owned(),
        latest.map_or_else(|| "no look-up".to_owned(), reported),
    ];
    hashed.extend(order_part(&record));
    let mapping = mapping_of(&change, &record_facts.detail.terms);
    hashed.extend(binding_parts(mapping, &promises));
    hashed.extend(command_part(&promises));
    hashed.extend(change.parts());
    let hash = hash_of(&hashed.iter().map(String::as_str).collect::<Vec<&str>>());
    let need = approval_needed(&change, record_facts, &context.environment, &context.policy);
    let phrase = Phrase::new(&context.environment, &record, &hash);
    let wording = wording(&change, &promises, record_facts);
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

/// The order of an operation without a payment row. A person or the provider may have named it, so the version does not cover it.
pub(crate) fn order_part(record: &Record) -> Option<String> {
    let order = record.order.as_ref().filter(|_| record.payment.is_none())?;
    Some(format!("order {order}"))
}

fn written(what: &str, change: &Change, record_facts: &RecordFacts) -> PlanLine {
    PlanLine::Written {
        what: what.to_owned(),
        action: change.as_str().to_owned(),
        after: record_facts.at,
    }
}

type Drawn = Result<(Change, Vec<PlanLine>), Refused>;

/// Returns the result of a look-up as it goes into a plan's hash, without details that vary between
/// equal results. The texts must not change.
pub(super) fn reported(evidence: &Evidence) -> String {
    match &evidence.outcome {
        LookupOutcome::Found { .. } => {
            let mut charges: Vec<String> = evidence
                .deciding_charges()
                .into_iter()
                .map(|hit| {
                    let sum = |minor: Option<i64>| {
                        minor.map_or_else(|| "?".to_owned(), |minor| minor.to_string())
                    };
                    let (captured, refunded) = (sum(hit.money.captured), sum(hit.money.refunded));
                    let (name, class) = (&hit.provider_ref, hit.class.as_str());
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
            absence: Absence::Consistent,
            ..
        } => "not found, consistently".to_owned(),
        LookupOutcome::NotFound {
            absence: Absence::MayHaveMissed,
            ..
        } => "not found, perhaps missed".to_owned(),
        LookupOutcome::Unreachable { .. } => "no answer".to_owned(),
    }
}

fn look_up(record_facts: &RecordFacts) -> Drawn {
    let Some(provider) = &record_facts.detail.record.provider else {
        return Err(Refused::new(
            "The provider of this payment is not known.",
            "Set it in unstuck.toml (see docs/your-provider.md), or escalate the record.",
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
    Ok((Change::LookUp, promises))
}

/// Refuses while a retry request or decision is unclaimed, because a recoverer may claim it at any
/// moment.
fn no_open_retry_request(record_facts: &RecordFacts) -> Result<(), Refused> {
    let Some(resume) = record_facts
        .requested_retry()
        .filter(|resume| resume.state.is_untaken())
    else {
        return Ok(());
    };
    if !resume.is_retry() {
        return Err(Refused::new(
            format!(
                "Decision {} is waiting for your service to {}.",
                resume.number,
                resume.task()
            ),
            format!(
                "Wait until {}, or withdraw the decision first.",
                time::dated(resume.not_after, record_facts.at)
            ),
        ));
    }
    Err(Refused::new(
        format!(
            "The record was released for retry at {} ({}), so the recoverer may be charging.",
            time::dated(resume.at, record_facts.at),
            resume.number
        ),
        format!(
            "Wait until {}, or withdraw the retry request first.",
            time::dated(resume.not_after, record_facts.at)
        ),
    ))
}

fn resume(record_facts: &RecordFacts, context: &Context, holder: &Holder) -> Drawn {
    no_open_retry_request(record_facts)?;
    let record = &record_facts.detail.record;
    let terms = &record_facts.detail.terms;
    let step = step_for(record_facts, context, holder, record_facts.at).step;
    let is_decline_without_row =
        matches!(step, Step::FinishAsFailed { .. }) && terms.fails_without_payment();
    let payment = || match (&record.payment, terms.payment_row) {
        (None, PaymentRow::First) if !is_decline_without_row => Err(Refused::new(
            "The payment of this record is not known.",
            "Escalate the record.",
        )),
        (payment, _) => Ok(payment.clone()),
    };
    // Builds the lines that finish the payment with a charge. `what` is shown before the charge's
    // id.
    let ends = |charge: &Observed, what: &str, status: PaymentStatus| {
        let (evidence, asked_at) = own_look_up(record_facts, context)?;
        let reported = format!(
            "look-up at {} found {what}",
            time::dated(asked_at, record_facts.at)
        );
        let found = PlanLine::NoCharge {
            provider_ref: charge.provider_ref.clone(),
            reported,
        };
        Ok::<_, Refused>((
            evidence,
            payment()?,
            finished(
                record,
                terms,
                found,
                status,
                &charge.provider_ref,
                record_facts.newest_decision(),
            ),
        ))
    };
    // The database rejects the wrong mode whatever the policy says, so refuse before the operator
    // types the phrase.
    let other_mode = if context.environment.kind == EnvironmentKind::Production {
        Some(Mode::Test)
    } else {
        record_facts
            .detail
            .terms
            .staging_charges
            .is_test()
            .then_some(Mode::Live)
    };
    match step {
        Step::Adopt { charge }
        | Step::FinishAsFailed { charge, .. }
        | Step::FinishAsReversed { charge }
            if other_mode.is_some() && charge.mode == other_mode =>
        {
            let why = format!(
                "The provider responded in the wrong mode (test or live) for {}.",
                context.environment.badge()
            );
            Err(Refused::new(
                why,
                "Production needs a live key, and other environments need a test key. Check \
                 the API key and `kind`. For a copy of production, see staging_charges in [finish].",
            ))
        }
        Step::Adopt { charge } => {
            let money = charge.money();
            let what = format!("{} {money} as", charge.class.as_str());
            let (evidence, payment, mut promises) = ends(&charge, &what, PaymentStatus::Succeeded)?;
            let instruction = Instruction::to_record(&record_facts.detail, &charge);
            if let Some(step) = instruction
                .as_ref()
                .filter(|step| step.not_runnable.is_some())
            {
                return Err(Refused::new(
                    step.text(),
                    "Record the payment in your application, or correct the command.",
                ));
            }
            if let Some(command) = instruction.and_then(|instruction| instruction.command) {
                let newest = record_facts.newest_decision();
                promises.push(PlanLine::RunCommand { command, newest });
            }
            Ok((
                Change::Adopt {
                    evidence,
                    payment,
                    provider_ref: charge.provider_ref,
                    money,
                },
                promises,
            ))
        }
        Step::FinishAsFailed { charge, reason } => {
            let what = format!("a final failure ({}) of", charge.raw);
            let (evidence, payment, promises) = ends(&charge, &what, PaymentStatus::Failed)?;
            Ok((
                Change::Fail {
                    evidence,
                    payment,
                    provider_ref: charge.provider_ref,
                    reason,
                },
                promises,
            ))
        }
        Step::FinishAsReversed { charge } => {
            let (evidence, payment, promises) =
                ends(&charge, "a full refund of", PaymentStatus::Failed)?;
            Ok((
                Change::Reverse {
                    evidence,
                    payment,
                    money: record.money.clone().unwrap_or_else(|| charge.money()),
                    provider_ref: charge.provider_ref,
                },
                promises,
            ))
        }
        Step::LetRetry => {
            not_taken_up(record_facts)?;
            let (proof, terms) = absence(record_facts, context)?;
            let promises = vec![PlanLine::RetryRequested {
                newest: record_facts.newest_decision(),
            }];
            Ok((
                Change::LetRetry {
                    proof,
                    payment: payment()?,
                    money: record.money.clone(),
                    terms,
                },
                promises,
            ))
        }
        Step::FinishAsNotCharged => {
            let (proof, terms) = absence(record_facts, context)?;
            let change = Change::NotCharged {
                proof,
                payment: payment()?,
                money: record.money.clone(),
                terms,
            };
            Ok((
                change,
                finished_uncharged(
                    record,
                    &record_facts.detail.terms,
                    record_facts.newest_decision(),
                ),
            ))
        }
        Step::LookUpFirst { why } => Err(Refused::new(why, "Look the payment up first.")),
        Step::Wait { why, look_again } if look_again <= record_facts.at => {
            Err(Refused::new(why, "Look the payment up again now."))
        }
        Step::Wait { why, look_again } => Err(Refused::new(
            why,
            format!(
                "Look the payment up again after {}.",
                time::dated(look_again, record_facts.at)
            ),
        )),
        Step::NothingToDo => Err(Refused::new(
            "The record is done, and retries get its stored response.",
            "There is nothing to do.",
        )),
        Step::Refuse(refused) => Err(refused),
    }
}

/// Returns the id and time of the latest look-up, which must be stored and be this operator's own.
fn own_look_up(
    record_facts: &RecordFacts,
    context: &Context,
) -> Result<(EvidenceId, Instant), Refused> {
    let latest = record_facts.newest_evidence();
    if let Some(theirs) = latest.filter(|evidence| evidence.operator != context.operator) {
        return Err(Refused::new(
            format!("The latest look-up was made by {}.", theirs.operator),
            "Look the payment up yourself. You can act only on your own look-up.",
        ));
    }
    latest
        .and_then(|evidence| Some((evidence.id?, evidence.started_at)))
        .ok_or_else(|| {
            Refused::new(
                "The look-up that this step relies on is not stored.",
                "Restart with --act and look the payment up again.",
            )
        })
}

/// Refuses a retry while a recoverer has claimed an earlier one, or while the record is held.
fn not_taken_up(record_facts: &RecordFacts) -> Result<(), Refused> {
    if let Some(resume) = record_facts.requested_retry() {
        let worker = resume.worker.as_deref().unwrap_or("a recoverer");
        let (state, end) = (
            resume.state.as_str(),
            time::dated(resume.not_after, record_facts.at),
        );
        return Err(Refused::new(
            format!(
                "{} is {state} by {worker}, which has not reported a result and may have \
                 charged the customer.",
                resume.number
            ),
            format!("Look the payment up again. Another retry is possible after {end}."),
        ));
    }
    if record_facts.detail.record.lease.is_live(record_facts.at) {
        return Err(Refused::new(
            "You have a hold on this record, so the recoverer could not claim it.",
            "Release the hold, look the payment up again, then resume.",
        ));
    }
    Ok(())
}

/// Returns the two stored look-ups that prove that there is no charge, and the limits on the
/// provider key.
fn absence(record_facts: &RecordFacts, context: &Context) -> Result<(Proof, KeyTerms), Refused> {
    own_look_up(record_facts, context)?;
    let terms = context.terms_of(&record_facts.detail.record);
    let proof = recovery::proof_of_absence(
        &record_facts.detail,
        &record_facts.evidence,
        &context.policy,
        &terms,
        record_facts.at,
    )
    .and_then(|(first, latest)| {
        Some(Proof {
            first: first.id?,
            latest: latest.id?,
        })
    })
    .ok_or_else(|| {
        Refused::new(
            "The two look-ups that this step relies on are not both stored.",
            "Restart with --act and look the payment up again.",
        )
    })?;
    let retention = terms.key_retention.ok_or_else(|| {
        Refused::new(
            "It is not known how long the provider remembers the idempotency key.",
            "Escalate the record.",
        )
    })?;
    let settle = time::Seconds(terms.settle.0.saturating_add(context.policy.skew.0));
    Ok((
        proof,
        KeyTerms {
            retention,
            margin: context.policy.key_margin,
            settle,
        },
    ))
}

fn hold(record_facts: &RecordFacts, context: &Context) -> Drawn {
    no_open_retry_request(record_facts)?;
    let record = &record_facts.detail.record;

    let me = context.holder();
    if record.status != RecordStatus::Processing {
        return Err(Refused::new(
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
            |until| time::dated(until, record_facts.at),
        );
        return Err(Refused::new(
            format!("The lease is held until {until}."),
            format!("Wait until {until}."),
        ));
    }
    let length = context.policy.hold_max;
    outlives_the_key(record_facts, context, length)?;
    let promises = match record_facts.detail.terms.hold {
        HoldKind::Lease => {
            let taken = record.attempt.map(|from| PlanLine::LeaseTaken { from });
            taken
                .into_iter()
                .chain([PlanLine::HeldBy { holder: me, length }])
                .collect()
        }
        HoldKind::Advisory { .. } => vec![PlanLine::AdvisoryHold {
            holder: me,
            length,
            direct_writes: record_facts.detail.terms.direct_writes.clone(),
        }],
    };
    Ok((Change::Hold { length }, promises))
}

/// Refuses a hold that would outlast the provider key, because a retry after that would be a new
/// charge. A key that has already expired is no obstacle.
fn outlives_the_key(
    record_facts: &RecordFacts,
    context: &Context,
    length: time::Seconds,
) -> Result<(), Refused> {
    let record = &record_facts.detail.record;
    let (Some(retention), Some(first_use)) =
        (context.terms_of(record).key_retention, record.first_key_use)
    else {
        return Ok(());
    };
    let end = retention.after(first_use);
    let edge = context.policy.key_margin.before(end);
    if record_facts.at >= end || length.after(record_facts.at) <= edge {
        return Ok(());
    }
    Err(Refused::new(
        format!(
            "The provider may forget the key at {}, so a hold must end before {}.",
            time::dated(end, record_facts.at),
            time::dated(edge, record_facts.at)
        ),
        "Resume the payment now, or escalate it.",
    ))
}

fn release(record_facts: &RecordFacts) -> Drawn {
    let lease = &record_facts.detail.record.lease;
    let held = lease.is_live(record_facts.at)
        && lease
            .holder
            .as_ref()
            .is_some_and(payments::ids::Holder::is_person);
    if !held {
        return Err(Refused::new(
            "Nobody holds this record.",
            "There is nothing to release.",
        ));
    }
    let promise = match record_facts.detail.terms.hold {
        HoldKind::Lease => PlanLine::LeaseFree,
        HoldKind::Advisory { .. } => PlanLine::AdvisoryHoldEnds,
    };
    Ok((Change::Release, vec![promise]))
}

fn withdraw(record_facts: &RecordFacts) -> Drawn {
    let Some(resume) = record_facts.requested_retry() else {
        return Err(Refused::new(
            "This record has no open retry request or decision.",
            "There is nothing to withdraw.",
        ));
    };
    if !resume.state.is_untaken() {
        let worker = resume.worker.as_deref().unwrap_or("a recoverer");
        let doing = if resume.is_retry() {
            "may be charging"
        } else {
            "is carrying it out"
        };
        return Err(Refused::new(
            format!(
                "{worker} claimed {} at {} and {doing}.",
                resume.number,
                time::dated(resume.state_at, record_facts.at)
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
    Ok((Change::Withdraw { resume: number }, vec![promise]))
}

fn wording(change: &Change, promises: &[PlanLine], record_facts: &RecordFacts) -> Wording {
    let record = &record_facts.detail.record;
    let mut relies_on = vec![format!("record at version {}", record.version.short())];
    if let Some(evidence) = record_facts.newest_evidence() {
        let name = evidence.id.map_or_else(
            || "a look-up that is not stored".to_owned(),
            |id| id.to_string(),
        );
        let age = time::format_duration(time::age(evidence.started_at, record_facts.at));
        relies_on.push(format!("{name} ({}, {age} old)", evidence.outcome.as_str()));
    }
    let reported =
        if matches!(change, Change::Withdraw { .. }) && record_facts.waiting_decision().is_some() {
            [
                "no charge, no refund, no change to the record or payment",
                "deciding again needs a new look-up and a new plan",
                "the decision is unchanged; check its state again",
            ]
        } else {
            describe_limits(change, promises)
        };
    let [will_not, cannot_undo, if_it_fails] = reported.map(ToOwned::to_owned);
    Wording {
        relies_on,
        will_not,
        cannot_undo,
        if_it_fails,
    }
}

/// Returns what will not happen, what cannot be undone, and what holds if a step fails.
///
/// An approver's console compares a stored plan with these texts. Changing one for a step that can
/// need approval makes the stored requests for that step fail the check.
pub(crate) fn describe_limits(change: &Change, promises: &[PlanLine]) -> [&'static str; 3] {
    if promised_command(promises).is_some() {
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
        Change::LookUp => [
            "no charge, no refund, no change to the record or payment",
            "nothing to undo",
            "nothing is concluded; look up again",
        ],
        Change::Adopt { .. }
        | Change::Fail { .. }
        | Change::Reverse { .. }
        | Change::NotCharged { .. } => [
            "no charge, no refund, no record removed, no amount changed",
            "the final state: a wrong result is corrected by a refund or a new entry, never by erasing",
            "nothing is written: one transaction, all or none; safe to plan again",
        ],
        Change::LetRetry { .. } => [
            "no new key, no refund, no record removed; the console itself charges nothing",
            "a charge the recoverer makes is only given back by a refund",
            "the record stays as it is",
        ],
        Change::Withdraw { .. } => [
            "no charge, no refund, no change to the record or payment",
            "another retry request needs a new plan and approval",
            "the retry request is unchanged; check its state again",
        ],
        Change::Hold { .. } | Change::Release => [
            "no charge, no change to the payment, no record removed",
            "nothing: a hold expires by itself and can be released",
            "the lease is unchanged",
        ],
        Change::Note | Change::Escalate => [
            "nothing is sent to the provider; the record and payment are unchanged",
            "the text stays in the audit log permanently",
            "nothing is written",
        ],
    }
}
