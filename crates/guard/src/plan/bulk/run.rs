//! Runs a confirmed batch one record at a time, and stops at the first unexpected result.
//!
//! This module enforces the order. A record is armed only after the previous one was verified, and
//! the second only after the rules were checked again.

use std::collections::VecDeque;

use super::super::super::approval::request::Need;
use super::super::super::log::Outcome;
use super::super::super::plan_line::{PlanLine, ReadBack};
use super::super::super::record_facts::RecordFacts;
use super::{Armed, Baseline, BulkPlan, BulkRequest, Context, Plan, Refused, Words};
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::{PlanHash, RecordId};
use payments::rule::RuleReport;
use payments::time::{self, Instant, Now, Seconds};

/// The number of failed look-ups that stops a batch. More requests would not help a failing
/// provider.
const ERRORS: usize = 3;

/// The maximum duration of a batch, so that the operator who confirmed it is still present.
const RUN_LIFE: Seconds = Seconds(600);

/// The timeout for checking the rules after the canary.
const PATIENCE: Seconds = Seconds(120);

/// A confirmed list that is being worked through. Only [`BulkPlan::start`] makes one.
#[derive(Debug)]
pub struct BulkArmed {
    request: BulkRequest,
    hash: PlanHash,
    words: Words,
    waiting: VecDeque<Plan>,
    count: usize,
    sent: usize,
    errors: usize,
    rules: Baseline,
    standing: Standing,
    stopped: Option<Refused>,
    /// The rules ignore rows younger than this, so the canary cannot be checked earlier.
    grace: Seconds,
    started_at: Instant,
}

#[derive(Debug)]
enum Standing {
    /// The next one may be armed.
    Ready,
    /// A record was armed and has no result yet.
    Sent(Vec<PlanLine>),
    /// The canary was verified. The rules cover it from this database time, and have not been
    /// checked since.
    Canary(Instant),
}

/// The progress of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// This record is next: read it again and arm it.
    Next(RecordId),
    Sent,
    /// The canary is done; the rules have to be read again first.
    Canary,
    /// Nothing more will be sent: all are done.
    Finished,
    /// The batch was stopped for this reason.
    Stopped(Refused),
}

impl BulkArmed {
    pub(super) fn new(
        plan: BulkPlan,
        words: Words,
        rules: Baseline,
        grace: Seconds,
        now: Now,
    ) -> Self {
        Self {
            request: plan.request,
            hash: plan.hash,
            words,
            count: plan.plans.len(),
            waiting: plan.plans.into(),
            sent: 0,
            errors: 0,
            rules,
            standing: Standing::Ready,
            stopped: None,
            grace,
            started_at: now.0,
        }
    }

    pub fn progress(&self) -> Progress {
        match (&self.standing, &self.stopped, self.waiting.front()) {
            (Standing::Sent(_), _, _) => Progress::Sent,
            (Standing::Ready | Standing::Canary(_), Some(why), _) => Progress::Stopped(why.clone()),
            (Standing::Ready | Standing::Canary(_), None, None) => Progress::Finished,
            (Standing::Canary(_), None, Some(_)) => Progress::Canary,
            (Standing::Ready, None, Some(next)) => Progress::Next(next.record.id.clone()),
        }
    }

    /// Arms the next record on facts re-read just now. A refusal stops a run that changes records. Look-ups go on:
    /// in an incident the service finishes records all the time.
    pub fn arm_next(
        &mut self,
        facts: &RecordFacts,
        context: &Context,
        now: Now,
    ) -> Result<Armed, Refused> {
        let Progress::Next(id) = self.progress() else {
            return Err(Refused::new(
                "The batch is not ready for another record.",
                "Nothing was sent.",
            ));
        };
        let armed = match self.waiting.pop_front() {
            Some(plan) => self.arm(plan, &id, facts, context, now),
            None => Err(Refused::new(
                "The batch has no records left.",
                "Nothing was sent.",
            )),
        };
        if let (Err(why), BulkRequest::Adopt) = (&armed, self.request) {
            self.stop(why.clone());
        }
        armed
    }

    fn arm(
        &mut self,
        plan: Plan,
        id: &RecordId,
        facts: &RecordFacts,
        context: &Context,
        now: Now,
    ) -> Result<Armed, Refused> {
        if facts.detail.record.id != *id {
            return Err(Refused::new(
                "The record that was read is not the next one in the batch.",
                "Nothing was sent for that record. Make a new plan.",
            ));
        }
        if now.0 < self.started_at || now.0 > RUN_LIFE.after(self.started_at) {
            let late = Refused::new(
                "The batch was confirmed too long ago.",
                "Make a new plan for the remaining records.",
            );
            return Err(self.stopped.insert(late).clone());
        }
        if let Need::Yes(why) = &plan.need {
            return Err(Refused::new(why.clone(), "Resume it separately."));
        }
        plan.unchanged(facts, context, now)?;
        self.sent = self.sent.saturating_add(1);
        let named = format!(
            "[bulk {}, {} of {}]",
            self.hash.short(),
            self.sent,
            self.count
        );
        let reason = format!("{} {named}", self.words.reason.trim())
            .trim()
            .to_owned();
        let words = Words {
            reason,
            ..self.words.clone()
        };
        let order = plan.order(&words, context);
        self.standing = Standing::Sent(plan.promises);
        Ok(Armed {
            order,
            change: plan.change,
            rests_on: plan.rests_on,
        })
    }

    /// Records the outcome of the record that was sent, and returns each expected effect with its
    /// verification. Any unexpected result stops the batch.
    pub fn ended(
        &mut self,
        outcome: &Outcome,
        after: Option<&RecordFacts>,
        evidence: Option<&Evidence>,
    ) -> Vec<(String, ReadBack)> {
        let Standing::Sent(promises) = std::mem::replace(&mut self.standing, Standing::Ready)
        else {
            return Vec::new();
        };
        let unread = || ReadBack::NotKnown("not verified".to_owned());
        let read_back: Vec<(String, ReadBack)> = promises
            .iter()
            .map(|promise| {
                (
                    promise.asked(),
                    after.map_or_else(unread, |dossier| promise.read_back(dossier)),
                )
            })
            .collect();
        let verdict = match self.request {
            BulkRequest::LookUp => self.looked_up(outcome, evidence, &read_back),
            BulkRequest::Adopt => as_promised(outcome, &read_back),
        };
        match (verdict, after) {
            (Err(why), _) => self.stop(why),
            (Ok(()), Some(after)) if self.request == BulkRequest::Adopt && self.sent == 1 => {
                self.standing = Standing::Canary(self.grace.after(after.at));
            }
            (Ok(()), _) => {}
        }
        read_back
    }

    /// Counts a look-up that got no response, and stops the batch if a response was not stored.
    fn looked_up(
        &mut self,
        outcome: &Outcome,
        evidence: Option<&Evidence>,
        read_back: &[(String, ReadBack)],
    ) -> Result<(), Refused> {
        let answered = match evidence.map(|evidence| &evidence.outcome) {
            Some(LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. }) => true,
            Some(LookupOutcome::Unreachable { .. }) | None => false,
        };
        // A look-up that is not stored, or that got no response, cannot be verified.
        let kept = answered && matches!(outcome, Outcome::Done { log: Some(_), .. });
        if kept || !matches!(outcome, Outcome::Done { .. }) {
            as_promised(outcome, read_back)?;
        }
        self.errors = self.errors.saturating_add(usize::from(!answered));
        if self.errors >= ERRORS {
            return Err(Refused::new(
                format!("{ERRORS} look-ups got no response from the provider."),
                "Wait for the provider to recover, then look up again.",
            ));
        }
        Ok(())
    }

    /// Checks the rules' results from a poll made at `at`.
    pub fn see_rules(&mut self, rules: &[RuleReport], at: Instant) {
        if self.request == BulkRequest::LookUp || self.stopped.is_some() {
            return;
        }
        if let Some(why) = self.rules.surprise(rules) {
            self.stop(Refused::new(
                why,
                "Check the rule before you do anything else.",
            ));
            return;
        }
        if let Standing::Canary(since) = self.standing
            && at > since
            && self.rules.unread(rules, since) == 0
        {
            self.standing = Standing::Ready;
        }
        if let Standing::Canary(since) = self.standing
            && at > PATIENCE.after(since)
        {
            self.stop(Refused::new(
                format!(
                    "The rules were not checked again within {}.",
                    time::words(PATIENCE)
                ),
                "Whether the first record (the canary) violated a rule is NOT KNOWN. Check \
                 the rules.",
            ));
        }
    }

    /// Returns the number of rules that have not been checked since the canary.
    pub fn unread(&self, rules: &[RuleReport]) -> usize {
        match self.standing {
            Standing::Canary(since) => self.rules.unread(rules, since),
            Standing::Ready | Standing::Sent(_) => 0,
        }
    }

    /// Stops the batch. A record that was already sent still gets its result. Only the first reason
    /// is kept.
    pub fn stop(&mut self, why: Refused) {
        self.stopped.get_or_insert(why);
    }
}

/// Checks that the change was made and that every expected effect was verified.
fn as_promised(outcome: &Outcome, read_back: &[(String, ReadBack)]) -> Result<(), Refused> {
    match outcome {
        Outcome::Done { .. } => {}
        Outcome::Refused { why } | Outcome::Conflict { why } => {
            return Err(Refused::new(
                format!("{}: {why}", outcome.word()),
                "Check this record before you continue with the rest.",
            ));
        }
        Outcome::Unknown { why, .. } => {
            return Err(Refused::new(
                format!("{}: {why}", outcome.word()),
                "The change may or may not have been made. Do NOT repeat it. Check its \
                 outcome in the audit log.",
            ));
        }
    }
    let unconfirmed = read_back.iter().find_map(|(asked, said)| match said {
        ReadBack::Yes(_) => None,
        ReadBack::No(what) => Some(format!("Expected: {asked}. Found instead: {what}.")),
        ReadBack::NotKnown(what) => Some(format!(
            "Expected: {asked}. The result is NOT KNOWN: {what}."
        )),
    });
    match unconfirmed {
        None => Ok(()),
        Some(what) => Err(Refused::new(
            what,
            "Do not repeat the action. Escalate the record.",
        )),
    }
}
