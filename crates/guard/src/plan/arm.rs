//! Arms a plan or requests approval for it. Both repeat every check on freshly read facts, and
//! consume the plan.

use super::super::action::{Change, ConfirmLevel};
use super::super::approval::request::{ApprovalRequest, ApprovalState, Need};
use super::super::approval::{ApprovalAction, withdraw_retry_request};
use super::super::record_facts::RecordFacts;
use super::{Armed, Command, OperatorInput, Plan, Refused, check_binding, draw};
use payments::ids::{Attempt, Holder};
use payments::policy::Context;
use payments::record::Record;
use payments::time::{self, Now};

/// The advice when a plan is no longer valid.
const AGAIN: &str = "Nothing was sent. Make a new plan.";

impl Plan {
    /// Checks everything on facts re-read just now. The plan is used up either way.
    pub fn arm(
        self,
        facts: &RecordFacts,
        input: &OperatorInput,
        context: &Context,
        now: Now,
    ) -> Result<Armed, Refused> {
        let request = self.approved(facts, input, context)?;
        self.still_true(facts, context, now)?;
        self.accepts_reason(input, &context.policy)?;
        if self.change.ladder() == ConfirmLevel::Phrase && !self.phrase.is(&input.phrase) {
            return Err(Refused::new(
                "The confirmation phrase does not match.",
                "Nothing was sent. Type the phrase exactly as shown.",
            ));
        }
        let mut order = self.order(input, context);
        order.approval = request.map(|request| request.number);
        let glass = request.is_some_and(|request| request.state == ApprovalState::Waiting);
        order.incident = glass.then(|| input.incident.trim().to_owned());
        Ok(Armed {
            order,
            change: self.change,
            rests_on: self.rests_on,
        })
    }

    /// Requests approval for this plan. Runs every check of [`Plan::arm`] except those of the
    /// approval and the phrase.
    pub fn ask(
        self,
        facts: &RecordFacts,
        input: &OperatorInput,
        context: &Context,
        now: Now,
    ) -> Result<ApprovalAction, Refused> {
        if self.need == Need::No {
            return Err(Refused::new(
                "This plan needs no approval.",
                "Continue without requesting it.",
            ));
        }
        if let Some(waits) = self.approval(facts, context) {
            return Err(Refused::new(
                format!(
                    "Request {} for this plan is already {}.",
                    waits.number,
                    waits.state.as_str()
                ),
                "Wait for the approver, carry out the approved plan, or withdraw the request.",
            ));
        }
        self.still_true(facts, context, now)?;
        self.accepts_reason(input, &context.policy)?;
        let (for_action, plan) = (Some(self.change.as_str()), Some(Box::new(self.stored())));
        Ok(ApprovalAction::new(Command {
            action: "ask",
            for_action,
            plan,
            ..self.order(input, context)
        }))
    }

    /// Withdraws a retry request. Runs every check of [`Plan::arm`] except that of the phrase,
    /// which a withdrawal does not have.
    pub fn take_back(
        self,
        facts: &RecordFacts,
        input: &OperatorInput,
        context: &Context,
        now: Now,
    ) -> Result<ApprovalAction, Refused> {
        let Change::Withdraw { resume } = &self.change else {
            return Err(Refused::new(
                "This plan is not a withdrawal.",
                "Nothing was sent. Make a new plan.",
            ));
        };
        self.still_true(facts, context, now)?;
        self.accepts_reason(input, &context.policy)?;
        let resume = facts
            .resumes
            .iter()
            .find(|seen| seen.number == *resume)
            .ok_or_else(|| {
                Refused::new(
                    format!("{resume} is no longer listed."),
                    "Nothing was sent. Check the record again.",
                )
            })?;
        withdraw_retry_request(resume, &input.reason, context)
    }

    /// Returns the approval of this plan if it needs one, or the waiting request if break-glass
    /// applies.
    fn approved<'f>(
        &self,
        facts: &'f RecordFacts,
        input: &OperatorInput,
        context: &Context,
    ) -> Result<Option<&'f ApprovalRequest>, Refused> {
        let Need::Yes(why) = &self.need else {
            return Ok(None);
        };
        let Some(request) = self.approval(facts, context) else {
            return Err(Refused::new(
                format!("{why} Nobody has approved this plan."),
                "Nothing was sent. Ask for approval.",
            ));
        };
        if request.state == ApprovalState::Approved {
            return Ok(Some(request));
        }
        let opens = request
            .break_glass_from
            .filter(|_| matches!(self.change, Change::Adopt { .. }));
        match opens {
            Some(opens) if facts.at >= opens && !input.incident.trim().is_empty() => {
                Ok(Some(request))
            }
            Some(opens) => Err(Refused::new(
                format!("{} is waiting for approval.", request.number),
                format!(
                    "Wait. From {} you can continue without approval by giving an incident \
                     id.",
                    time::dated(opens, facts.at)
                ),
            )),
            None => Err(Refused::new(
                format!("{} is waiting for approval.", request.number),
                "Wait for the approver.",
            )),
        }
    }

    /// Checks on freshly read facts that the plan is still valid.
    fn still_true(&self, facts: &RecordFacts, context: &Context, now: Now) -> Result<(), Refused> {
        if now.0 > self.expires_at || now.0 < self.made_at {
            return Err(Refused::new(super::EXPIRED, AGAIN));
        }
        match &facts.environment {
            Some(name) if *name != context.environment.name => {
                return Err(Refused::new(
                    format!(
                        "The database's environment is {name}, but unstuck is configured for \
                         {}.",
                        context.environment.name
                    ),
                    "Nothing was sent. Check the environment and the database address.",
                ));
            }
            None if self.change != Change::LookUp => {
                return Err(Refused::new(
                    "The schema `unstuck` is not installed in this database, so there is no \
                     audit log to write to.",
                    "Run unstuck install --print to see the install script.",
                ));
            }
            Some(_) | None => {}
        }
        let seen = &facts.detail.record;
        if seen.target() != self.record.target() {
            return Err(Refused::new(
                format!(
                    "The record changed after the plan was made ({} -> {}): {}.",
                    self.record.version.short(),
                    seen.version.short(),
                    difference(&self.record, seen)
                ),
                AGAIN,
            ));
        }
        if self.mapping.is_some() {
            check_binding(self.mapping(), &self.promises, &facts.detail.terms, AGAIN)?;
        }
        let again = draw(self.request, facts, context, now)?;
        if again.change != self.change || again.hash != self.hash {
            return Err(Refused::new(
                "The facts that the plan relies on have changed.",
                AGAIN,
            ));
        }
        Ok(())
    }
}

/// Describes the difference between two versions of a record.
fn difference(before: &Record, after: &Record) -> String {
    let mut changes = Vec::new();
    if before.status != after.status {
        changes.push(format!("record {} -> {}", before.status, after.status));
    }
    if before.attempt != after.attempt {
        let describe = |attempt: Option<Attempt>| {
            attempt.map_or_else(|| "?".to_owned(), |attempt| attempt.0.to_string())
        };
        changes.push(format!(
            "attempt {} -> {}",
            describe(before.attempt),
            describe(after.attempt)
        ));
    }
    if before.payment_status != after.payment_status {
        let describe = |record: &Record| {
            record
                .payment_status
                .as_ref()
                .map_or_else(|| "?".to_owned(), ToString::to_string)
        };
        changes.push(format!(
            "payment {} -> {}",
            describe(before),
            describe(after)
        ));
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
