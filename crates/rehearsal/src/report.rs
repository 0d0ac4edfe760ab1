//! Counts the results of a rehearsal, and groups its differences.

use std::collections::{BTreeMap, BTreeSet};

use payments::mask::SensitiveDataMasker;
use payments::policy::Context;
use payments::recovery::StepRefusal;
use payments::time::{Instant, age};
use serde::Serialize;

use crate::history::{
    Outcome, PaymentHistorySample, RehearsedRecoveryStep, SampledPaymentOperation,
};
use crate::look_up::{InconclusiveReason, LookUpProblem, RehearsalVerdict, RehearsedLookUpResult};

/// The `column` value that a rehearsal reports when the join from payments to idempotency records matches no row.
pub const BROKEN_JOIN_COLUMN_LABEL: &str = "record";

/// One way in which a resume would differ from the service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RehearsalDifference {
    pub table: String,
    /// `None` for a look-up, and `*` for a whole row.
    pub column: Option<String>,
    /// One example.
    pub detail: String,
    /// The line to change, and how.
    pub fix: String,
    /// `None` for a look-up.
    pub step: Option<RehearsedRecoveryStep>,
    /// The number of payments that it affects.
    pub payments: usize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct RecoveryStepRehearsalCounts {
    pub tried: usize,
    pub agreed: usize,
    /// The number of agreeing payments whose rows were compared with `[finish]` too.
    pub rows_compared: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    pub tried: usize,
    pub agreed: usize,
    pub differences: Vec<RehearsalDifference>,
    pub steps: BTreeMap<RehearsedRecoveryStep, RecoveryStepRehearsalCounts>,
    /// A sentence for each thing that the rehearsal does not prove.
    pub not_judged: Vec<String>,
    /// A sentence for each setting of a provider that the look-ups had to correct from paid payments.
    pub corrected: Vec<String>,
}

impl Report {
    /// Whether a recovery step was rehearsed including its row writes, and nothing differed from what the service did.
    pub fn validates_recovery_step(&self, step: RehearsedRecoveryStep) -> bool {
        let count = self.steps.get(&step);
        count.is_some_and(|count| count.rows_compared > 0 && count.agreed == count.tried)
    }

    /// Like [`Self::validates_recovery_step`], if a person has accepted that these columns keep their old values.
    pub fn validates_step_ignoring_columns(
        &self,
        step: RehearsedRecoveryStep,
        columns: &[String],
    ) -> bool {
        let is_accepted = |one: &RehearsalDifference| {
            one.step == Some(step)
                && one
                    .column
                    .as_ref()
                    .is_some_and(|name| columns.contains(name))
        };
        let own = || {
            let all = self.differences.iter();
            all.filter(|one| one.step.is_none_or(|own| own == step))
        };
        self.validates_recovery_step(step) || (own().any(is_accepted) && own().all(is_accepted))
    }

    /// Whether any charge was not found or would be refused.
    pub fn has_look_up_differences(&self) -> bool {
        self.differences.iter().any(|one| one.column.is_none())
    }
}

/// Collects the rehearsal results of the sampled payment operations, which are identified by their positions in the
/// sample.
pub struct RehearsalReportBuilder<'h> {
    history: &'h PaymentHistorySample,
    looked_up: BTreeSet<usize>,
    compared: BTreeSet<usize>,
    differing: BTreeSet<usize>,
    unserved: BTreeMap<usize, StepRefusal>,
    report: Report,
    masks: SensitiveDataMasker,
}

impl<'h> RehearsalReportBuilder<'h> {
    pub fn new(history: &'h PaymentHistorySample) -> Self {
        let mut tally = Self {
            history,
            looked_up: BTreeSet::new(),
            compared: BTreeSet::new(),
            differing: BTreeSet::new(),
            unserved: BTreeMap::new(),
            report: Report::default(),
            masks: SensitiveDataMasker::default(),
        };
        for gap in &history.gaps {
            tally.add_inconclusive_note(gap.clone());
        }
        if let Some((what, fix)) = &history.broken_link {
            let what = what.trim_start_matches("link: ");
            let difference = RehearsalDifference {
                column: Some(BROKEN_JOIN_COLUMN_LABEL.to_owned()),
                ..tally.look_up_difference(format!("{what}."), format!("{fix}."))
            };
            tally.add_difference(0..history.operations.len(), difference);
        }
        tally
    }

    #[expect(clippy::needless_pass_by_value, reason = "callers format the text")]
    pub fn add_inconclusive_note(&mut self, not_judged: String) {
        let masked = self.masks.mask_text(&not_judged).into_owned();
        self.report.not_judged.push(masked);
    }

    pub fn add_difference(
        &mut self,
        operations: impl Iterator<Item = usize>,
        difference: RehearsalDifference,
    ) {
        let operations: Vec<usize> = operations.collect();
        self.report.differences.push(RehearsalDifference {
            payments: operations.len(),
            detail: self.masks.mask_text(&difference.detail).into_owned(),
            ..difference
        });
        self.differing.extend(operations);
    }

    pub(crate) fn mark_writes_compared(&mut self, operation: usize) {
        self.compared.insert(operation);
    }

    /// Records that a provider's empty answers prove nothing, which affects all of these operations.
    pub fn add_failed_calibration(&mut self, operations: &[usize], why: &str) {
        let difference = self.look_up_difference(
            "The provider's settings fail their check, so no look-up could prove that a charge is absent.".to_owned(),
            why.to_owned(),
        );
        self.add_difference(operations.iter().copied(), difference);
    }

    /// Adds the look-up results to the report. `results` has one result for each operation of the history.
    pub fn add_look_ups(
        &mut self,
        results: &[RehearsedLookUpResult],
        context: &Context,
        now: Instant,
    ) {
        let history = self.history;
        let mut problems: Vec<(&LookUpProblem, &SampledPaymentOperation, Vec<usize>)> = Vec::new();
        let mut obstacles: BTreeMap<InconclusiveReason, (usize, &SampledPaymentOperation, &str)> =
            BTreeMap::new();
        let mut lack_order = 0;
        for (nth, (operation, result)) in history.operations.iter().zip(results).enumerate() {
            let (obstacle, why) = match &result.verdict {
                agreed @ (RehearsalVerdict::Agreed | RehearsalVerdict::AgreedWithOrder) => {
                    self.looked_up.insert(nth);
                    lack_order += usize::from(*agreed == RehearsalVerdict::AgreedWithOrder);
                    continue;
                }
                RehearsalVerdict::Unserved(refused) => {
                    self.unserved.insert(nth, refused.clone());
                    continue;
                }
                RehearsalVerdict::NotJudged(obstacle, why) => (*obstacle, why.as_str()),
                RehearsalVerdict::Differs(problem) => {
                    if let Some(obstacle) = reason_mismatch_is_inconclusive(
                        history, results, operation, problem, context, now,
                    ) {
                        (obstacle, "")
                    } else {
                        match problems
                            .iter_mut()
                            .find(|(known, ..)| is_same_problem_kind(known, problem))
                        {
                            Some((.., operations)) => operations.push(nth),
                            None => problems.push((problem, operation, vec![nth])),
                        }
                        continue;
                    }
                }
            };
            obstacles.entry(obstacle).or_insert((0, operation, why)).0 += 1;
        }
        for (problem, operation, operations) in problems {
            let (detail, fix) = describe_problem_and_fix(history, operation, problem);
            let difference = self.look_up_difference(detail, fix);
            self.add_difference(operations.into_iter(), difference);
        }
        for (obstacle, (count, example, why)) in obstacles {
            let why = if why.is_empty() {
                String::new()
            } else {
                format!(": {}", why.trim_end_matches('.'))
            };
            self.add_inconclusive_note(format!(
                "{} {} ({}{why})",
                format_payment_count(count),
                obstacle.label(),
                example.label()
            ));
        }
        if lack_order > 0 {
            self.add_inconclusive_note(format!(
                "the order of {}, which neither the record nor the charge names; a resume needs --order",
                format_payment_count(lack_order)
            ));
        }
    }

    fn look_up_difference(&self, detail: String, fix: String) -> RehearsalDifference {
        let table = self.history.payments_or_idempotency_table();
        RehearsalDifference {
            table: table.map(|table| table.name.clone()).unwrap_or_default(),
            detail,
            fix,
            ..RehearsalDifference::default()
        }
    }

    /// Reports the resumes that would be refused because of the `[finish]` configuration, unless a column difference
    /// already explains them.
    fn add_unexplained_refusals(&mut self) {
        let mut unserved = std::mem::take(&mut self.unserved);
        unserved.retain(|nth, _| !self.differing.contains(nth));
        let Some((nth, refused)) = unserved.first_key_value() else {
            return;
        };
        let difference = RehearsalDifference {
            column: Some("*".to_owned()),
            step: self
                .history
                .operations
                .get(*nth)
                .map(|one| one.outcome.expected_recovery_step()),
            ..self.look_up_difference(refused.why.clone(), refused.way_out.clone())
        };
        self.add_difference(unserved.keys().copied(), difference);
    }

    /// Counts the operations and returns the report. An operation counts as tried if its look-up was judged or anything
    /// about it differs.
    pub fn finish(mut self) -> Report {
        self.add_unexplained_refusals();
        for (nth, operation) in self.history.operations.iter().enumerate() {
            let differs = self.differing.contains(&nth);
            if !differs && !self.looked_up.contains(&nth) {
                continue;
            }
            let count = self
                .report
                .steps
                .entry(operation.outcome.expected_recovery_step())
                .or_default();
            count.tried += 1;
            count.agreed += usize::from(!differs);
            count.rows_compared += usize::from(!differs && self.compared.contains(&nth));
            self.report.tried += 1;
            self.report.agreed += usize::from(!differs);
        }
        self.report
    }
}

/// Formats a number of payments, as in `1 payment` or `2 payments`.
pub fn format_payment_count(count: usize) -> String {
    format!("{count} payment{}", if count == 1 { "" } else { "s" })
}

/// Whether two problems are of the same kind. A charge that was not found is assumed to have the cause that was found
/// for an earlier one.
fn is_same_problem_kind(known: &LookUpProblem, other: &LookUpProblem) -> bool {
    let explains = matches!(
        known,
        LookUpProblem::FoundOnlyByStoredId | LookUpProblem::OtherKey { .. }
    );
    std::mem::discriminant(known) == std::mem::discriminant(other)
        || (explains && *other == LookUpProblem::NotFound)
}

/// Returns the reason why a look-up problem says nothing about the configuration, if the results of the other sampled
/// payments show one.
fn reason_mismatch_is_inconclusive(
    history: &PaymentHistorySample,
    results: &[RehearsedLookUpResult],
    operation: &SampledPaymentOperation,
    problem: &LookUpProblem,
    context: &Context,
    now: Instant,
) -> Option<InconclusiveReason> {
    let record = &operation.detail.record;
    let peers = || {
        let all = history.operations.iter().zip(results);
        all.filter(|(other, _)| other.detail.record.provider == record.provider)
    };
    match problem {
        LookUpProblem::Contradicted(_) => {
            let is_declined = |one: &SampledPaymentOperation| one.outcome == Outcome::Declined;
            let same: Vec<&RehearsedLookUpResult> = peers()
                .filter(|(other, _)| is_declined(other) == is_declined(operation))
                .map(|(_, result)| result)
                .collect();
            let is_contradicted = |result: &&&RehearsedLookUpResult| {
                matches!(
                    result.verdict,
                    RehearsalVerdict::Differs(LookUpProblem::Contradicted(_))
                )
            };
            (same.iter().filter(is_contradicted).count() * 2 <= same.len())
                .then_some(InconclusiveReason::Contradicted)
        }
        LookUpProblem::NotFound | LookUpProblem::FoundOnlyByStoredId => {
            let retention = context
                .provider_guarantees_for_record(record)
                .key_retention?;
            let mut newer =
                peers().filter(|(other, _)| other.detail.record.created_at > record.created_at);
            let is_forgotten = age(record.created_at, now) > retention
                && operation.detail.provider_key.is_some()
                && newer.any(|(_, result)| result.verdict == RehearsalVerdict::Agreed);
            is_forgotten.then_some(InconclusiveReason::TooOld)
        }
        LookUpProblem::OtherKey { .. } | LookUpProblem::Refused(_) => None,
    }
}

/// Returns an example of a problem with a rehearsed provider look-up, and its fix.
fn describe_problem_and_fix(
    history: &PaymentHistorySample,
    operation: &SampledPaymentOperation,
    problem: &LookUpProblem,
) -> (String, String) {
    let label = operation.label();
    let provider = operation.detail.record.provider.as_ref();
    let section = format!(
        "[providers.{}]",
        provider.map_or("NAME", |name| name.as_str())
    );
    let ids = format!(
        "{}: check `provider_key`, and in {section} check `links`, `reference` and the account or location.",
        history.config_location_of_column_role("provider_key")
    );
    match problem {
        LookUpProblem::NotFound => (
            format!("After a crash, the look-up of {label} would not have found its charge."),
            ids,
        ),
        LookUpProblem::FoundOnlyByStoredId => (
            format!(
                "The provider knows the charge of {label} only by the stored id, which a crash would have lost."
            ),
            ids,
        ),
        LookUpProblem::OtherKey { ours, theirs } => (
            format!(
                "The charge of {label} was made with the key {theirs}, and the mapping gives {ours}."
            ),
            format!(
                "{}: change `provider_key` to the key that your service sends.",
                history.config_location_of_column_role("provider_key")
            ),
        ),
        LookUpProblem::Refused(why) => {
            let fix = if why.contains("our payment is for") || why.contains("amount") {
                format!(
                    "{}: check `amount`, `amount_unit` and `currency`.",
                    history.config_location_of_column_role("amount")
                )
            } else if why.contains("mode") {
                format!("Check the API key of {section}, and `mode` of the environment.")
            } else {
                ids
            };
            (
                format!("A resume of {label} would have been refused: {why}"),
                fix,
            )
        }
        LookUpProblem::Contradicted(class) => (
            format!("The charge of {label} is {class}, which contradicts its status."),
            format!(
                "{}: check the statuses under `succeeded` and `failed`.",
                history.config_location_of_column_role("succeeded")
            ),
        ),
    }
}
