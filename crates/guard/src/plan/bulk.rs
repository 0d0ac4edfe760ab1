//! Actions on several records: a batch of plans that is confirmed as an explicit list, never as a
//! query.
//!
//! A [`BulkPlan`] consists of plans that were each made separately, and says which marked records
//! are left out and why. [`BulkPlan::start`] checks the operator's input once. The resulting
//! [`BulkArmed`] yields one [`Armed`] at a time, each checked again on freshly read facts. A record
//! that is not on the list has no plan, so it cannot be armed.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::super::action::{Change, Request, resume_title};
use super::super::approval::request::Need;
use super::super::record_facts::RecordFacts;
use super::{Armed, Phrase, Plan, Refused, Words, draw, hash_of, step_of};
use payments::ids::{OrderId, PlanHash, RecordId, Target};
use payments::money::{Money, Totals};
use payments::policy::Context;
use payments::time::{Instant, Now, Seconds};

mod baseline;
mod run;

pub use baseline::Baseline;
pub use run::{BulkArmed, Progress};

/// An action that can be applied to several records at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum BulkRequest {
    /// Ask the provider about each.
    LookUp,
    /// Mark each as paid with the charge that a look-up found. Every other step of a resume is done
    /// one record at a time.
    Adopt,
}

impl BulkRequest {
    /// Returns the batch form of a menu action, or `None` if it has none.
    pub fn from_request(request: Request) -> Option<Self> {
        [Self::LookUp, Self::Adopt]
            .into_iter()
            .find(|bulk| bulk.request() == request)
    }

    /// The request each record's own plan is drawn up for.
    pub fn request(self) -> Request {
        match self {
            Self::LookUp => Request::LookUp,
            Self::Adopt => Request::Resume,
        }
    }

    /// The verb in menus and titles.
    pub fn title(self) -> &'static str {
        match self {
            Self::LookUp => "Look up every marked record",
            Self::Adopt => "Resume marked records (mark as paid)",
        }
    }

    /// Returns the maximum size of a batch: all that two lists show, or as many as an operator can
    /// check.
    pub fn most(self) -> usize {
        match self {
            Self::LookUp => 400,
            Self::Adopt => 10,
        }
    }

    /// The least time between sending two of them.
    pub fn pace(self) -> TimeDelta {
        match self {
            Self::LookUp => TimeDelta::milliseconds(500),
            Self::Adopt => TimeDelta::seconds(1),
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::LookUp => "bulk lookup",
            Self::Adopt => "bulk adopt",
        }
    }
}

/// A marked record and the result of reading it.
#[derive(Debug)]
pub struct Marked {
    /// The record at the version that was marked.
    pub target: Target,
    /// The record as it is now, or why it could not be read.
    pub read: Result<Box<RecordFacts>, Refused>,
}

/// A marked record that is not on the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeftOut {
    pub id: RecordId,
    pub why: Refused,
}

/// A list of plans under one hash. Not `Clone`: it is used up by starting it.
#[derive(Debug)]
pub struct BulkPlan {
    request: BulkRequest,
    plans: Vec<Plan>,
    left_out: Vec<LeftOut>,
    totals: Totals,
    hash: PlanHash,
    phrase: Phrase,
    made_at: Instant,
    expires_at: Instant,
}

impl BulkPlan {
    /// Draws up the list, in the order of the marks; the first on it is the canary.
    pub fn draw(request: BulkRequest, marked: Vec<Marked>, context: &Context, now: Now) -> Self {
        let mut candidates: Vec<Plan> = Vec::new();
        let mut left_out = Vec::new();
        for Marked { target, read } in marked {
            let id = target.id.clone();
            match one(request, &target, read, &candidates, context, now) {
                Ok(plan) => candidates.push(plan),
                Err(why) => left_out.push(LeftOut { id, why }),
            }
        }
        let shared = if request == BulkRequest::Adopt {
            shared(&candidates)
        } else {
            BTreeMap::new()
        };
        let mut plans: Vec<Plan> = Vec::new();
        let mut sums: BTreeMap<_, Money> = BTreeMap::new();
        for plan in candidates {
            let why = match shared.get(&plan.record.id) {
                Some(why) => Err(why.clone()),
                None if plans.len() >= request.most() => Err(Refused::new(
                    format!("A batch can have at most {} records.", request.most()),
                    "Mark this record again for the next batch.",
                )),
                None => add(&mut sums, plan.record.money.as_ref()),
            };
            match why {
                Ok(()) => plans.push(plan),
                Err(why) => left_out.push(LeftOut {
                    id: plan.record.id,
                    why,
                }),
            }
        }
        let totals: Totals = sums.into_values().collect();
        let phrase = Phrase::of_bulk(&context.environment, plans.len(), &totals);
        let hash = hash_over(request, &plans, context);
        let expires_at = context.policy.plan_life.after(now.0);
        Self {
            request,
            plans,
            left_out,
            totals,
            hash,
            phrase,
            made_at: now.0,
            expires_at,
        }
    }

    pub fn request(&self) -> BulkRequest {
        self.request
    }

    /// The plans, in the order they are carried out; the first is the canary.
    pub fn plans(&self) -> &[Plan] {
        &self.plans
    }

    /// Returns the marked records that are not on the list.
    pub fn left_out(&self) -> &[LeftOut] {
        &self.left_out
    }

    /// The sums of the list, currency by currency.
    pub fn totals(&self) -> &Totals {
        &self.totals
    }

    /// Returns the number of listed records whose amount is not known.
    pub fn unpriced(&self) -> usize {
        self.plans
            .iter()
            .filter(|plan| plan.record.money.is_none())
            .count()
    }

    /// The hash over all plans, environment and role.
    pub fn hash(&self) -> &PlanHash {
        &self.hash
    }

    /// Returns the phrase that confirms the changes. Look-ups only read, so they need none.
    pub fn phrase(&self) -> &Phrase {
        &self.phrase
    }

    pub fn expires_at(&self) -> Instant {
        self.expires_at
    }

    /// Whether reason and ticket would be accepted.
    pub fn accepts_reason(&self, words: &Words, context: &Context) -> Result<(), Refused> {
        self.plans
            .iter()
            .try_for_each(|plan| plan.accepts_reason(words, &context.policy))
    }

    /// Checks the operator's input and consumes the plan. `rules` is the baseline against which the
    /// canary is checked.
    pub fn start(
        self,
        words: &Words,
        context: &Context,
        rules: Baseline,
        now: Now,
    ) -> Result<BulkArmed, Refused> {
        if self.plans.is_empty() {
            return Err(Refused::new(
                "The batch has no records.",
                "Close this page.",
            ));
        }
        if now.0 > self.expires_at || now.0 < self.made_at {
            return Err(Refused::new(
                super::EXPIRED,
                "Nothing was sent. Make a new plan.",
            ));
        }
        if hash_over(self.request, &self.plans, context) != self.hash {
            return Err(Refused::new(
                "The environment, role or operator has changed since the plan was made.",
                "Nothing was sent. Make a new plan.",
            ));
        }
        if self.request == BulkRequest::Adopt && rules.is_empty() {
            return Err(Refused::new(
                "No rule has a known result, so a problem with the first record (the canary) \
                 would go unnoticed.",
                "Nothing was sent. Resume the records one by one.",
            ));
        }
        self.accepts_reason(words, context)?;
        if self.request == BulkRequest::Adopt && !self.phrase.is(&words.phrase) {
            return Err(Refused::new(
                "The confirmation phrase does not match.",
                "Nothing was sent. Type the phrase exactly as shown.",
            ));
        }
        let grace = Seconds(context.policy.rules.grace_s.unwrap_or(0));
        Ok(BulkArmed::new(self, words.clone(), rules, grace, now))
    }
}

/// The plan of one marked record, or why it has none here.
fn one(
    request: BulkRequest,
    target: &Target,
    read: Result<Box<RecordFacts>, Refused>,
    before: &[Plan],
    context: &Context,
    now: Now,
) -> Result<Plan, Refused> {
    let facts = read?;
    let seen = &facts.detail.record;
    if before.iter().any(|plan| plan.record.id == target.id) || seen.id != target.id {
        return Err(Refused::new(
            "The record is already on the list.",
            "Nothing to do.",
        ));
    }
    if seen.version != target.version {
        return Err(Refused::new(
            format!(
                "The record changed after it was marked ({} -> {}).",
                target.version.short(),
                seen.version.short()
            ),
            "Review the record, then mark it again.",
        ));
    }
    let plan = draw(request.request(), &facts, context, now)?;
    match (&plan.change, request) {
        (Change::LookUp, BulkRequest::LookUp) | (Change::Adopt { .. }, BulkRequest::Adopt) => {}
        _ => {
            let step = resume_title(&step_of(&facts, context).step);
            return Err(Refused::new(
                format!("The record's next step is: {step}."),
                "Resume it separately.",
            ));
        }
    }
    match &plan.need {
        Need::No => Ok(plan),
        Need::Yes(why) => Err(Refused::new(why.clone(), "Resume it separately.")),
    }
}

/// Returns the records that share an order or a charge with another in the batch. An operator has
/// to decide which is right, so both are left out.
fn shared(plans: &[Plan]) -> BTreeMap<RecordId, Refused> {
    let charge = |plan: &Plan| plan.change.charge().map(ToString::to_string);
    let order = |plan: &Plan| plan.record.order.as_ref().map(OrderId::to_string);
    let mut shared = BTreeMap::new();
    for plan in plans {
        let twice = |of: &dyn Fn(&Plan) -> Option<String>| {
            of(plan).filter(|mine| {
                plans
                    .iter()
                    .filter(|other| of(other).as_ref() == Some(mine))
                    .count()
                    > 1
            })
        };
        let what = match (twice(&order), twice(&charge)) {
            (Some(order), _) => format!("Another marked record is for order {order}, too."),
            (None, Some(charge)) => {
                format!("Another marked record would also be paid by {charge}.")
            }
            (None, None) => continue,
        };
        shared.insert(
            plan.record.id.clone(),
            Refused::new(what, "Review both records, one at a time."),
        );
    }
    shared
}

/// Adds an amount to the total of its currency, unless the total would be out of range.
fn add(
    sums: &mut BTreeMap<payments::money::Currency, Money>,
    money: Option<&Money>,
) -> Result<(), Refused> {
    let Some(money) = money else { return Ok(()) };
    let sum = match sums.get(&money.currency) {
        Some(sum) => sum.checked_add(money),
        None => Ok(money.clone()),
    };
    let sum = sum.map_err(|error| {
        Refused::new(
            format!("With this record added, {error}."),
            "Check its amount.",
        )
    })?;
    sums.insert(money.currency.clone(), sum);
    Ok(())
}

fn hash_over(request: BulkRequest, plans: &[Plan], context: &Context) -> PlanHash {
    let (operator, count) = (context.operator.to_string(), plans.len().to_string());
    let mut parts = vec![
        request.word(),
        &context.environment.name,
        &operator,
        &context.role,
        env!("CARGO_PKG_VERSION"),
        &count,
    ];
    parts.extend(plans.iter().map(|plan| plan.hash.as_str()));
    hash_of(&parts)
}
