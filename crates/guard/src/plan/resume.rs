//! Turns the step that the recovery table has chosen into a change and the lines of its plan.

use super::Finishing;
use super::draw::Draft;
use crate::action::{GuardedChange, NoChargeProof, ProviderKeyLimits};
use crate::advice::DecisionRequest;
use crate::plan_line::{CorrectionNotice, PlanLine};
use crate::record_history::RecordWithHistory;
use crate::underway::{
    check_no_open_retry, check_no_open_retry_or_operator_hold, check_no_unclaimed_resume_request,
};
use payments::application::ResumeCommand;
use payments::evidence::{ObservedCharge, Statement};
use payments::ids::EvidenceId;
use payments::next_step::check_resumable;
use payments::payment::PaymentStatus;
use payments::record::PaymentRowState;
use payments::recovery::RecoveryStep;
use payments::refusal::StepRefusal;
use payments::resume::Correction;
use payments::time::{self, Instant, Seconds};

const STORE_LOOKUP_ADVICE: &str = "Restart with --act and look the payment up again.";

pub(crate) fn plan_resume(
    history: &RecordWithHistory,
    request: &DecisionRequest<'_>,
) -> Result<Draft, StepRefusal> {
    check_no_unclaimed_resume_request(history)?;
    let step = history.decide(request).step;
    check_resumable(&history.detail, &step)?;
    let resume = Resume { history, request };
    let instruction = step.instruction(&history.detail, request.step);
    let mut draft = match step {
        RecoveryStep::Adopt { charge } => resume.mark_paid(charge, None),
        RecoveryStep::Correct { correction, charge } if correction.marks_paid() => {
            resume.mark_paid(charge, Some(correction))
        }
        RecoveryStep::FinishAsReversed { charge } => resume.mark_reversed(charge, None),
        RecoveryStep::Correct { correction, charge } => {
            resume.mark_reversed(charge, Some(correction))
        }
        RecoveryStep::FinishAsFailed { charge, reason } => resume.mark_failed(charge, reason),
        RecoveryStep::LetRetry => resume.let_retry(),
        RecoveryStep::FinishAsNotCharged => resume.mark_not_charged(),
        RecoveryStep::LookUpFirst { why } => {
            Err(StepRefusal::new(why, "Look the payment up first."))
        }
        RecoveryStep::Wait { why, look_again } if look_again <= history.at => {
            Err(StepRefusal::new(why, "Look the payment up again now."))
        }
        RecoveryStep::Wait { why, look_again } => {
            let time = time::format_time_dated_unless_today(look_again, history.at);
            Err(StepRefusal::new(
                why,
                format!("Look the payment up again after {time}."),
            ))
        }
        RecoveryStep::NothingToDo => Err(StepRefusal::new(
            "The record is done, and retries get its stored response.",
            advice_for_finished_record(history),
        )),
        RecoveryStep::Refuse(refusal) => Err(refusal),
    }?;
    if let Some(command) = instruction.and_then(|instruction| instruction.command) {
        let newest = history.newest_resume_request_id();
        draft.lines.push(PlanLine::RunCommand { command, newest });
    }
    Ok(draft)
}

struct Resume<'a> {
    history: &'a RecordWithHistory,
    request: &'a DecisionRequest<'a>,
}

#[derive(Clone, Copy)]
struct OwnLookup {
    id: EvidenceId,
    started_at: Instant,
}

impl Resume<'_> {
    fn mark_paid(
        &self,
        charge: ObservedCharge,
        correction: Option<Correction>,
    ) -> Result<Draft, StepRefusal> {
        let (detail, lookup) = (&self.history.detail, self.own_lookup()?);
        let found = format!("{} {} as", charge.class.display_label(), charge.money());
        let mut lines = self.lines_with_charge(
            lookup,
            &found,
            &charge,
            PaymentStatus::Succeeded,
            correction,
        );
        let statement = self.statement();
        lines.splice(..0, statement.clone().map(PlanLine::Stated));
        // The database compares this amount with the payment's, which may be the charge's subtotal.
        let money = match &detail.record.money {
            Some(ours) if charge.is_for_price(ours) => ours.clone(),
            Some(_) | None => charge.money(),
        };
        let change = GuardedChange::Adopt {
            evidence: lookup.id,
            payment: detail.record.payment.clone(),
            provider_ref: charge.provider_ref,
            money,
            correction,
            statement,
        };
        Ok(Draft { change, lines })
    }

    fn mark_reversed(
        &self,
        charge: ObservedCharge,
        correction: Option<Correction>,
    ) -> Result<Draft, StepRefusal> {
        let (record, lookup) = (&self.history.detail.record, self.own_lookup()?);
        let lines = self.lines_with_charge(
            lookup,
            "a full refund of",
            &charge,
            PaymentStatus::Failed,
            correction,
        );
        let change = GuardedChange::Reverse {
            evidence: lookup.id,
            payment: record.payment.clone(),
            money: record.money.clone().unwrap_or_else(|| charge.money()),
            provider_ref: charge.provider_ref,
            correction,
        };
        Ok(Draft { change, lines })
    }

    fn mark_failed(&self, charge: ObservedCharge, reason: String) -> Result<Draft, StepRefusal> {
        let lookup = self.own_lookup()?;
        let found = format!("a final failure ({}) of", charge.raw);
        let statement = self.statement();
        let mut lines = Vec::from_iter(statement.clone().map(PlanLine::Stated));
        lines.extend(self.lines_with_charge(lookup, &found, &charge, PaymentStatus::Failed, None));
        let change = GuardedChange::Fail {
            evidence: lookup.id,
            payment: self.history.detail.record.payment.clone(),
            provider_ref: charge.provider_ref,
            reason,
            statement,
        };
        Ok(Draft { change, lines })
    }

    fn let_retry(&self) -> Result<Draft, StepRefusal> {
        check_no_open_retry_or_operator_hold(self.history)?;
        let record = &self.history.detail.record;
        let change = GuardedChange::LetRetry {
            proof: self.proof_of_no_charge()?,
            payment: record.payment.clone(),
            money: record.money.clone(),
            terms: self.key_limits(),
        };
        let lines = plan_lines_for_retry(self.history);
        Ok(Draft { change, lines })
    }

    fn mark_not_charged(&self) -> Result<Draft, StepRefusal> {
        check_no_open_retry(self.history)?;
        let record = &self.history.detail.record;
        let statement = self.statement();
        let proof = if statement.is_some() {
            let latest = self.own_lookup()?.id;
            NoChargeProof {
                first: latest,
                latest,
            }
        } else {
            self.proof_of_no_charge()?
        };
        let mut lines = Vec::from_iter(statement.clone().map(PlanLine::Stated));
        lines.extend(self.finishing().lines_without_charge());
        let change = GuardedChange::NotCharged {
            proof,
            payment: record.payment.clone(),
            money: record.money.clone(),
            terms: self.key_limits(),
            statement,
        };
        Ok(Draft { change, lines })
    }

    fn statement(&self) -> Option<Statement> {
        Some(self.history.checked_statement()?.statement.clone())
    }

    /// `found` says what the lookup showed, and stands before the charge's id.
    fn lines_with_charge(
        &self,
        lookup: OwnLookup,
        found: &str,
        charge: &ObservedCharge,
        status: PaymentStatus,
        correction: Option<Correction>,
    ) -> Vec<PlanLine> {
        let time = time::format_time_dated_unless_today(lookup.started_at, self.history.at);
        let report = PlanLine::NoCharge {
            provider_ref: charge.provider_ref.clone(),
            reported: format!("lookup at {time} found {found}"),
        };
        let mut lines = Vec::new();
        if let Some(correction) = correction {
            lines.push(PlanLine::Correction(CorrectionNotice::new(
                correction,
                &self.history.detail,
            )));
        }
        lines.extend(
            self.finishing()
                .lines_with_charge(report, status, &charge.provider_ref),
        );
        lines
    }

    fn finishing(&self) -> Finishing<'_> {
        let detail = &self.history.detail;
        Finishing {
            record: &detail.record,
            mapping: &detail.mapping,
            rows: &detail.rows,
            newest_request: self.history.newest_resume_request_id(),
        }
    }

    /// The database accepts a change only if it rests on the operator's own stored lookup.
    fn own_lookup(&self) -> Result<OwnLookup, StepRefusal> {
        let not_stored = StepRefusal::new(
            "The lookup that this step relies on is not stored.",
            STORE_LOOKUP_ADVICE,
        );
        let Some(lookup) = self.history.newest_provider_look_up() else {
            return Err(not_stored);
        };
        if lookup.operator != self.request.context.operator {
            return Err(StepRefusal::new(
                format!("The latest lookup was made by {}.", lookup.operator),
                "Look the payment up yourself. You can act only on your own lookup.",
            ));
        }
        Ok(OwnLookup {
            id: lookup.id.ok_or(not_stored)?,
            started_at: lookup.started_at,
        })
    }

    fn proof_of_no_charge(&self) -> Result<NoChargeProof, StepRefusal> {
        self.own_lookup()?;
        self.history
            .case(self.request, &[])
            .proof_of_no_charge()
            .ok_or_else(|| {
                StepRefusal::new(
                    "The two lookups that this step relies on are not both stored.",
                    STORE_LOOKUP_ADVICE,
                )
            })
    }

    /// Returns the limits with which the database checks the proof again.
    fn key_limits(&self) -> ProviderKeyLimits {
        let context = self.request.context;
        let guarantees = context.provider_guarantees_for_record(&self.history.detail.record);
        ProviderKeyLimits {
            // Only a record that ends before its key is forgotten gets here without a retention.
            retention: guarantees.key_retention.unwrap_or_default(),
            margin: context.policy.key_margin_at(&guarantees),
            settle: Seconds(guarantees.settle.0.saturating_add(context.policy.skew.0)),
        }
    }
}

fn plan_lines_for_retry(record: &RecordWithHistory) -> Vec<PlanLine> {
    let newest = record.newest_resume_request_id();
    let Some(Ok(command)) = record.detail.retry_command() else {
        return vec![PlanLine::RetryRequested { newest }];
    };
    let purchase = record.detail.rows.purchase_version.clone();
    let command = ResumeCommand::Team(command);
    vec![
        PlanLine::RetryByCommand { newest, purchase },
        PlanLine::RunCommand { command, newest },
    ]
}

/// A finished record without a payment of its own may have made one that is still open.
fn advice_for_finished_record(history: &RecordWithHistory) -> String {
    let detail = &history.detail;
    let mut rows = detail.rows.purchases.rows.iter();
    let open = rows.find(|row| row.state == PaymentRowState::Unfinished);
    match open.and_then(|row| row.payment.as_ref()) {
        Some(payment) if detail.record.payment.is_none() => {
            format!("Check payment {payment} of its order, which is still open.")
        }
        Some(_) | None if history.is_failed_without_proof() => {
            "It is marked as failed, but no complete lookup shows that nothing was charged, so that is NOT KNOWN. If the \
             provider's portal shows a charge, state it with unstuck resume --stated FILE."
                .to_owned()
        }
        Some(_) | None => "There is nothing to do.".to_owned(),
    }
}
