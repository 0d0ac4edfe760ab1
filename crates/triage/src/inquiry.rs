//! Answers a support question for the record page, the ticket, `triage` and `show`.
//!
//! The recovery table decides the step for each record, and the verdict uses that step without
//! deciding it again. All callers therefore give the same answer for the same payment at the same
//! time.

use std::collections::BTreeMap;

mod attempt;
mod attribution;
mod coverage;
mod lookup_summary;
mod nearby;

pub use lookup_summary::lookup_summary;

use super::case::{Case, MAY_BE_FOREIGN, OrderState, PaymentRow, RecordStep};
use crate::verdict::{Next, Triage, Verdict, judge};
use payments::application::Instruction;
use payments::calibration::Calibration;
use payments::evidence::reported::{ReportLine, ReportedChange, says};
use payments::evidence::{
    Absence, ChargeOwner, Class, Evidence, LookupOutcome, Observed, UnknownId,
};
use payments::ids::{ProviderName, ProviderRef, RecordId};
use payments::policy::{Context, ProviderTerms};
use payments::record::{RecordDetail, RecordStatus};
use payments::recovery::{self, NotFound, Refused, Step, not_found, unprovable_absence};
use payments::time::{Instant, Seconds};

/// The look-ups that were made when a ticket was opened, and the zone for its reply.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CaseLookUp {
    pub evidence: Vec<(RecordId, Vec<Evidence>)>,
    pub zone: Option<crate::zone::ShopZone>,
}

/// The record and the look-ups of one key of a case.
#[derive(Debug, Clone, Copy)]
pub struct KeyFile<'a> {
    pub id: &'a RecordId,
    /// Its record; absent when it is gone.
    pub detail: Option<&'a RecordDetail>,
    /// Its look-ups, in any order.
    pub evidence: &'a [Evidence],
}

/// Adds the look-ups and the next step of each record to a case, and returns the case with its
/// verdict.
pub fn answer(
    read: &Case,
    keys: &[KeyFile<'_>],
    context: &Context,
    now: Instant,
) -> (Case, Triage) {
    let mut case = read.clone();
    nearby::judge_each(&mut case, keys, context, now);
    coverage::mark(&mut case, context);
    let is_own = |id: &RecordId| !case.is_nearby(id) && !case.is_other_method(id);
    let keys: Vec<KeyFile<'_>> = keys.iter().filter(|key| is_own(key.id)).copied().collect();
    let keys = keys.as_slice();
    case.not_asked = read
        .not_asked
        .iter()
        .filter(|id| is_own(id))
        .cloned()
        .collect();
    case.calibration = weakest_calibration(keys).or(case.calibration);
    for key in keys {
        let mut evidence: Vec<&Evidence> = key.evidence.iter().collect();
        evidence.sort_by_key(|one| (one.started_at, one.id));
        for one in evidence {
            case.add_look_up(key.id, one);
        }
        if missed_another(&case, key, context) && !case.not_asked.contains(key.id) {
            case.not_asked.push(key.id.clone());
        }
        let step = step(&case, key, context, now);
        case.steps.retain(|known| !known.is_of(key.id));
        case.steps.push(step);
    }
    mark_uncertain_owners(&mut case, keys);
    attribution::set_aside(&mut case, keys);
    if context.policy.unique_orders == Some(false) {
        mark_foreign(&mut case, keys);
    }
    case.now = Some(now);
    let triage = judge(&case);
    (case, triage)
}

/// Returns the application's own steps for the records of a case, if the next step is to resume them
/// or if only their order is left to complete.
pub fn application_steps<'c>(case: &'c Case, triage: &Triage) -> Vec<&'c str> {
    let is_unserved = triage.verdict == Verdict::PaidNotRecorded && triage.next == Next::Escalate;
    let is_due = |step: &&RecordStep| match step.next {
        Some(_) => triage.next == Next::Resume,
        None => is_unserved,
    };
    let steps = case.steps.iter().filter(is_due);
    steps
        .filter_map(|step| step.instruction.as_deref())
        .collect()
}

/// The latest look-up of a key that got a response.
fn latest_answer<'a>(key: &KeyFile<'a>) -> Option<&'a Evidence> {
    key.evidence
        .iter()
        .filter(|one| !matches!(one.outcome, LookupOutcome::Unreachable { .. }))
        .max_by_key(|one| (one.started_at, one.id))
}

/// Returns the weakest calibration among the keys' latest look-ups.
fn weakest_calibration(keys: &[KeyFile<'_>]) -> Option<Calibration> {
    keys.iter()
        .filter_map(|key| latest_answer(key)?.calibration())
        .max_by_key(|calibration| match calibration {
            Calibration::Confirmed => (0, String::new()),
            Calibration::NoPaidRows => (1, String::new()),
            Calibration::Failed { why } => (2, why.clone()),
        })
}

/// The stored provider id of a key, if a complete look-up that asked for it did not find it.
fn unknown_id(key: &KeyFile<'_>) -> Option<ProviderRef> {
    let record = &key.detail?.record;
    let stored = record.provider_ref.as_ref()?;
    let latest = latest_answer(key)?;
    let was_asked = latest.started_at >= record.changed_at
        && !latest.is_from_reports()
        && unanswered(latest).is_none();
    let mut hits = key.evidence.iter().flat_map(Evidence::charges);
    (was_asked && !hits.any(|hit| hit.is(stored))).then(|| stored.clone())
}

fn unanswered(evidence: &Evidence) -> Option<String> {
    match &evidence.outcome {
        LookupOutcome::Found { unanswered, .. } => unanswered.clone(),
        LookupOutcome::Unreachable { why, .. } => Some(why.clone()),
        LookupOutcome::NotFound { .. } => None,
    }
}

/// Notes on each charge why it may not be ours, unless it clearly belongs to one of the records.
fn mark_uncertain_owners(case: &mut Case, keys: &[KeyFile<'_>]) {
    let mut warnings: BTreeMap<&ProviderRef, Option<String>> = BTreeMap::new();
    for key in keys {
        let Some(detail) = key.detail else { continue };
        for hit in key.evidence.iter().flat_map(Evidence::charges) {
            let warning = match hit.owner(detail) {
                ChargeOwner::ThisPayment => None,
                ChargeOwner::Contested { ours, theirs } => {
                    Some(format!("the charge names {theirs} as well as {ours}"))
                }
                ChargeOwner::Unnamed => {
                    Some("the charge has no id that links it to a payment".to_owned())
                }
                ChargeOwner::ThisOrder | ChargeOwner::Another { .. } => continue,
            };
            // A clear match with any record wins, whatever the order of the records.
            warnings
                .entry(&hit.provider_ref)
                .and_modify(|known| *known = known.take().min(warning.clone()))
                .or_insert(warning);
        }
    }
    for row in case.charges.iter_mut().flatten() {
        row.warning = row
            .provider_ref
            .as_ref()
            .and_then(|of| warnings.remove(of))
            .flatten();
    }
}

/// Marks the charges that match only by order id. If databases share a provider, such a charge may
/// pay an order in another database.
fn mark_foreign(case: &mut Case, keys: &[KeyFile<'_>]) {
    let carries = |row: &PaymentRow, hit: &Observed| {
        row.provider_ref
            .as_ref()
            .is_some_and(|stored| hit.is(stored))
            || (row.id.is_some() && row.id == hit.reference)
    };
    let is_ours = |hit: &Observed| {
        keys.iter()
            .filter_map(|key| key.detail)
            .any(|detail| hit.owner(detail) == ChargeOwner::ThisPayment)
            || case.payments.iter().flatten().any(|row| carries(row, hit))
    };
    let hits = || {
        keys.iter()
            .flat_map(|key| key.evidence)
            .flat_map(Evidence::charges)
    };
    for row in case.charges.iter_mut().flatten() {
        if !hits().any(|hit| row.provider_ref.as_ref() == Some(&hit.provider_ref) && is_ours(hit)) {
            row.warning = Some(MAY_BE_FOREIGN.to_owned());
        }
    }
}

fn step(case: &Case, key: &KeyFile<'_>, context: &Context, now: Instant) -> RecordStep {
    let mut step = RecordStep {
        scope: Some(key.id.scope.clone()),
        key: Some(key.id.key.clone()),
        unknown_id: unknown_id(key),
        unknown_id_because: latest_answer(key)
            .and_then(Evidence::unknown_id)
            .map(UnknownId::into_reason),
        unanswered: key
            .evidence
            .iter()
            .max_by_key(|one| (one.started_at, one.id))
            .and_then(unanswered),
        order_search: latest_answer(key).and_then(Evidence::order_search).cloned(),
        ..RecordStep::default()
    };
    let terms = terms(case, key, context);
    let decision = key.detail.map(|detail| {
        recovery::next_step(
            detail,
            key.evidence,
            &reported(case),
            &context.holder(),
            &context.policy,
            &terms,
            now,
        )
    });
    if let Some(decision) = &decision {
        step.instruction = key
            .detail
            .and_then(|detail| Instruction::for_step(detail, &decision.step))
            .map(|own| own.text());
        (step.next, step.why, step.look_again) = support_step(decision.row, decision.step.clone());
        if step.next.is_none() {
            step.instruction = step_to_complete_order(case, key);
        }
    }
    let found_nothing = key
        .evidence
        .iter()
        .any(|one| matches!(one.outcome, LookupOutcome::NotFound { .. }))
        && !key
            .evidence
            .iter()
            .any(|one| matches!(one.outcome, LookupOutcome::Found { .. }));
    if found_nothing && let Some(last) = last_attempt(case, key, context) {
        match not_found(key.evidence, last, &context.policy, &terms, now) {
            NotFound::Proven { .. } => step.not_charged = Some(true),
            NotFound::NotYet { look_again, .. } => {
                step.not_charged = Some(false);
                step.look_again = step.look_again.or(Some(look_again));
                // The recovery table has no step for a finished row. Escalate it too if no look-up
                // can prove absence.
                let unprovable = |latest| unprovable_absence(latest, last, &context.policy, &terms);
                if let (None, Some(why)) = (step.next, latest_answer(key).and_then(unprovable)) {
                    step.next = Some(Next::Escalate);
                    step.why = Some(why);
                }
            }
        }
    }
    let unpaid = attempt::Unpaid::find(case, key, &context.policy, terms, now);
    if let Some((unpaid, decision)) = unpaid.zip(decision) {
        unpaid.apply(&decision.step, &mut step);
    }
    step
}

/// Returns the application's step for a finished payment whose order is unpaid or missing. Whether
/// to restore a cancelled order is for a person to decide.
fn step_to_complete_order(case: &Case, key: &KeyFile<'_>) -> Option<String> {
    let row = case.payments.iter().flatten().find(|row| {
        row.is_of(key.id)
            && matches!(
                row.order_state,
                Some(OrderState::Unpaid | OrderState::Missing)
            )
    })?;
    let stored = row.provider_ref.as_ref()?;
    let mut charges = latest_answer(key).into_iter().flat_map(Evidence::charges);
    let charge = charges.find(|hit| hit.class == Class::Succeeded && hit.is(stored))?;
    // Only a resume runs the command of `[finish]`, and a finished payment cannot be resumed.
    let step = Instruction::to_record(key.detail?, charge)?
        .sentences
        .join(" ");
    (!step.is_empty()).then(|| {
        format!("{step} The application may refund the charge if it cannot complete the order.")
    })
}

/// Whether the provider found a charge, and may not have listed another one yet: a search index lags behind.
fn missed_another(case: &Case, key: &KeyFile<'_>, context: &Context) -> bool {
    let Some(latest) = latest_answer(key) else {
        return false;
    };
    // A report or an event shows one charge of an unfinished payment, and says nothing about others.
    let is_unfinished = |detail: &RecordDetail| detail.record.status == RecordStatus::Processing;
    if latest.is_from_reports() && key.detail.is_some_and(is_unfinished) {
        return true;
    }
    let settle = context
        .policy
        .skew
        .0
        .saturating_add(terms(case, key, context).settle.0);
    matches!(
        latest.outcome,
        LookupOutcome::Found {
            others: Absence::MayHaveMissed,
            ..
        }
    ) && last_attempt(case, key, context)
        .is_none_or(|last| latest.started_at <= Seconds(settle).after(last))
}

/// Returns the changes to the case's charges that events and settlement reports show.
pub fn reported(case: &Case) -> Vec<ReportedChange> {
    let events = case.webhooks.iter().flatten().filter_map(|event| {
        Some(ReportedChange {
            provider_ref: event.provider_ref.clone()?,
            says: says(event.kind.as_deref()?)?,
            at: event.at?,
        })
    });
    let lines = case.settlements.iter().flatten().flat_map(|line| {
        let ids = line.provider_ref.iter().chain(&line.aliases);
        ids.filter_map(move |id| {
            Some(ReportLine {
                provider_ref: id.clone(),
                kind: line.kind.as_deref()?,
                amount: line.amount,
                at: line.at?,
            })
        })
    });
    events.chain(ReportedChange::in_report(lines)).collect()
}

/// Converts a step of the recovery table to the next step of a support answer.
fn support_step(row: u8, step: Step) -> (Option<Next>, Option<String>, Option<Instant>) {
    match step {
        // Row 1: a worker may still be running.
        Step::Refuse(Refused { why, .. }) if row == 1 => (Some(Next::Wait), Some(why), None),
        Step::Refuse(Refused { why, .. }) => (Some(Next::Escalate), Some(why), None),
        Step::NothingToDo => (None, None, None),
        Step::LookUpFirst { why } => (Some(Next::Lookup), Some(why), None),
        Step::Wait { why, look_again } => (Some(Next::Wait), Some(why), Some(look_again)),
        Step::Adopt { .. }
        | Step::FinishAsFailed { .. }
        | Step::FinishAsReversed { .. }
        | Step::LetRetry
        | Step::FinishAsNotCharged => (Some(Next::Resume), None, None),
    }
}

fn terms(case: &Case, key: &KeyFile<'_>, context: &Context) -> ProviderTerms {
    let of = |name: &ProviderName| context.terms.get(name).copied();
    let of_payment = || {
        let mut rows = case.payments.iter().flatten();
        rows.find(|row| row.is_of(key.id))
            .and_then(|row| of(row.provider.as_ref()?))
    };
    key.detail
        .and_then(|detail| of(detail.record.provider.as_ref()?))
        .or_else(of_payment)
        .unwrap_or_default()
}

/// Returns the latest time at which a charge request may have been sent, according to any source.
fn last_attempt(case: &Case, key: &KeyFile<'_>, context: &Context) -> Option<Instant> {
    let record = key
        .detail
        .and_then(|detail| detail.last_possible_attempt(&context.policy));
    let payments = case
        .payments
        .iter()
        .flatten()
        .filter(|row| row.is_of(key.id));
    let requests = case
        .requests
        .iter()
        .flatten()
        .filter(|row| row.is_of(key.id));
    let others = payments
        .filter_map(|row| row.created_at)
        .chain(requests.filter_map(|row| row.at));
    record.into_iter().chain(others).max()
}
