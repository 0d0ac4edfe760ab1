//! Arms a plan or requests approval for it. Both repeat every check on freshly read facts, and
//! consume the plan.

use super::{
    Armed, ConfirmationPhrase, GuardedCallArguments, OperatorInput, Plan, StepRefusal,
    check_mapping_and_order_unchanged, plan_action,
};
use crate::action::{ConfirmationLevel, GuardedChange};
use crate::approval::request::{ApprovalRequest, ApprovalRequirement, ApprovalState};
use crate::approval::{ApprovalAction, withdraw_retry_request};
use crate::record_history::RecordWithHistory;
use payments::ids::Holder;
use payments::policy::OperatorContext;
use payments::record::Record;
use payments::time::{self, Now};

const NEW_PLAN_ADVICE: &str = "Make a new plan.";

impl ConfirmationPhrase {
    pub(crate) fn check_typed(&self, input: &OperatorInput) -> Result<(), StepRefusal> {
        if !self.matches_input(&input.phrase) {
            return Err(StepRefusal::unsent(
                "The confirmation phrase does not match.",
                "Type the phrase exactly as shown.",
            ));
        }
        Ok(())
    }
}

impl Plan {
    /// Runs every safety check against the freshly read idempotency record, and returns the change that may be
    /// executed. The plan is consumed whether or not the checks pass.
    pub fn authorise(
        self,
        record: &RecordWithHistory,
        input: &OperatorInput,
        context: &OperatorContext,
        now: Now,
    ) -> Result<Armed, StepRefusal> {
        let request = self.require_approval(record, input, context)?;
        self.check_still_valid(record, context, now)?;
        self.check_reason_and_ticket(input, &context.policy)?;
        if self.change.required_confirmation_level() == ConfirmationLevel::Phrase {
            self.phrase.check_typed(input)?;
        }
        let mut arguments = self.build_database_command(input, context);
        arguments.approval = request.map(|request| request.number);
        let glass = request.is_some_and(|request| request.state == ApprovalState::Waiting);
        arguments.incident = glass.then(|| input.incident.trim().to_owned());
        Ok(Armed {
            arguments,
            change: self.change,
            rests_on: self.rests_on,
        })
    }

    /// Builds the request for approval of this plan. It runs every check of [`Plan::authorise`], except that no
    /// approval and no confirmation phrase are required.
    pub fn request_approval(
        self,
        record: &RecordWithHistory,
        input: &OperatorInput,
        context: &OperatorContext,
        now: Now,
    ) -> Result<ApprovalAction, StepRefusal> {
        if self.need == ApprovalRequirement::No {
            return Err(StepRefusal::new(
                "This plan needs no approval.",
                "Continue without requesting it.",
            ));
        }
        if let Some(waits) = self.operators_open_approval_request(record, context) {
            return Err(StepRefusal::new(
                format!(
                    "Request {} for this plan is already {}.",
                    waits.number,
                    waits.state.as_str()
                ),
                "Wait for the approver, carry out the approved plan, or withdraw the request.",
            ));
        }
        self.check_still_valid(record, context, now)?;
        self.check_reason_and_ticket(input, &context.policy)?;
        Ok(ApprovalAction::new(GuardedCallArguments {
            action: "ask",
            for_action: Some(self.change.as_str()),
            plan: Some(Box::new(self.to_stored_plan())),
            ..self.build_database_command(input, context)
        }))
    }

    /// Builds the action that withdraws a retry request. It runs every check of [`Plan::authorise`] except that of the
    /// confirmation phrase, which a withdrawal does not have.
    pub fn into_retry_withdrawal(
        self,
        record: &RecordWithHistory,
        input: &OperatorInput,
        context: &OperatorContext,
        now: Now,
    ) -> Result<ApprovalAction, StepRefusal> {
        let GuardedChange::Withdraw { resume } = &self.change else {
            return Err(StepRefusal::unsent(
                "This plan is not a withdrawal.",
                "Make a new plan.",
            ));
        };
        self.check_still_valid(record, context, now)?;
        self.check_reason_and_ticket(input, &context.policy)?;
        let Some(resume) = record.resumes.iter().find(|seen| seen.number == *resume) else {
            let why = format!("Decision {} is no longer listed.", resume.0);
            return Err(StepRefusal::unsent(why, "Check the record again."));
        };
        withdraw_retry_request(resume, &input.reason, context)
    }

    /// Returns this operator's approved request if the plan needs approval, or the still waiting request if the
    /// emergency override (break-glass) applies. Returns `None` if no approval is needed.
    fn require_approval<'f>(
        &self,
        record: &'f RecordWithHistory,
        input: &OperatorInput,
        context: &OperatorContext,
    ) -> Result<Option<&'f ApprovalRequest>, StepRefusal> {
        let ApprovalRequirement::Yes(why) = &self.need else {
            return Ok(None);
        };
        let Some(request) = self.operators_open_approval_request(record, context) else {
            return Err(StepRefusal::unsent(
                format!("{why} Nobody has approved this plan."),
                "Ask for approval.",
            ));
        };
        if request.state == ApprovalState::Approved {
            return Ok(Some(request));
        }
        let waiting = format!("{} is waiting for approval.", request.number);
        if self.change.allows_break_glass()
            && let Some(opens) = request.break_glass_from
        {
            if record.at >= opens && input.breaks_glass() {
                return Ok(Some(request));
            }
            let from = time::format_time_dated_unless_today(opens, record.at);
            let advice = format!(
                "Wait. From {from} you can continue without approval by giving an incident id."
            );
            return Err(StepRefusal::new(waiting, advice));
        }
        Err(StepRefusal::new(waiting, "Wait for the approver."))
    }

    fn check_still_valid(
        &self,
        record: &RecordWithHistory,
        context: &OperatorContext,
        now: Now,
    ) -> Result<(), StepRefusal> {
        if now.0 > self.expires_at || now.0 < self.made_at {
            return Err(StepRefusal::unsent(
                super::PLAN_EXPIRED_MESSAGE,
                NEW_PLAN_ADVICE,
            ));
        }
        match &record.environment {
            Some(name) if *name != context.environment.name => {
                return Err(StepRefusal::unsent(
                    format!(
                        "The database's environment is {name}, but unstuck is configured for \
                         {}.",
                        context.environment.name
                    ),
                    "Check the environment and the database address.",
                ));
            }
            None if self.change != GuardedChange::LookUp => {
                return Err(StepRefusal::new(
                    "The schema `unstuck` is not installed in this database, so there is no \
                     audit log to write to.",
                    "Run unstuck install --print to see the install script.",
                ));
            }
            Some(_) | None => {}
        }
        let seen = &record.detail.record;
        if seen.id_and_version() != self.record.id_and_version() {
            return Err(StepRefusal::unsent(
                format!(
                    "The record changed after the plan was made ({} -> {}): {}.",
                    self.record.version.short_version_hash(),
                    seen.version.short_version_hash(),
                    describe_record_changes(&self.record, seen)
                ),
                NEW_PLAN_ADVICE,
            ));
        }
        if self.mapping.is_some() {
            check_mapping_and_order_unchanged(
                self.installed_functions_hash(),
                &self.promises,
                &record.detail,
                |why| StepRefusal::unsent(why, NEW_PLAN_ADVICE),
            )?;
        }
        let again = plan_action(self.request, self.named, record, context, now)?;
        if again.change != self.change || again.hash != self.hash {
            return Err(StepRefusal::unsent(
                "The facts that the plan relies on have changed.",
                NEW_PLAN_ADVICE,
            ));
        }
        Ok(())
    }
}

fn describe_record_changes(before: &Record, after: &Record) -> String {
    let mut changes = Vec::new();
    if before.status != after.status {
        changes.push(format!("record {} -> {}", before.status, after.status));
    }
    if before.attempt != after.attempt {
        let from = or_unknown(before.attempt.map(|attempt| attempt.0));
        let to = or_unknown(after.attempt.map(|attempt| attempt.0));
        changes.push(format!("attempt {from} -> {to}"));
    }
    if before.payment_status != after.payment_status {
        let from = or_unknown(before.payment_status.as_ref());
        let to = or_unknown(after.payment_status.as_ref());
        changes.push(format!("payment {from} -> {to}"));
    }
    if before.lease != after.lease {
        let holder = after.lease.holder.as_ref().map_or("nobody", Holder::as_str);
        changes.push(format!("lease holder: {holder}"));
    }
    if changes.is_empty() {
        "another field".to_owned()
    } else {
        changes.join(", ")
    }
}

fn or_unknown(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "?".to_owned(), |value| value.to_string())
}
