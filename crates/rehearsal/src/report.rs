//! Counts the results of a rehearsal, and groups its differences.

use std::collections::{BTreeMap, BTreeSet};

use payments::mask::SensitiveDataMasker;
use payments::policy::OperatorContext;
use payments::recovery::StepRefusal;
use payments::time::{Instant, age};
use serde::Serialize;

use crate::history::{
    PaymentHistorySample, RehearsedRecoveryStep, SampledOperationOutcome, SampledPaymentOperation,
};
use crate::look_up::{
    RehearsalInconclusiveReason, RehearsalLookUpProblem, RehearsalVerdict, RehearsedLookUpResult,
};

/// The label that a rehearsal reports in place of a column name when the join from payments to idempotency records
/// matches no row.
pub const COLUMN_LABEL_FOR_UNMATCHED_JOIN: &str = "record";

/// One difference that a rehearsal found between what a resume would do and what the payment service really did.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RehearsalDifference {
    pub table: String,
    /// The name of the column that would differ. It is `*` if the difference concerns a whole row, and `None` if it
    /// concerns a provider look-up.
    pub column: Option<String>,
    /// A description of one example of this difference.
    pub detail: String,
    /// Advice on which line of the configuration to change, and how.
    pub fix: String,
    /// The recovery step in which the difference occurs, or `None` if it occurs in the provider look-up.
    pub step: Option<RehearsedRecoveryStep>,
    /// The number of payments that have this difference.
    pub payments: usize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct RecoveryStepRehearsalCounts {
    pub tried: usize,
    pub agreed: usize,
    /// The number of payments that showed no difference, and whose rows were also compared with what the `[finish]`
    /// section would write.
    pub rows_compared: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RehearsalReport {
    pub tried: usize,
    pub agreed: usize,
    pub differences: Vec<RehearsalDifference>,
    pub steps: BTreeMap<RehearsedRecoveryStep, RecoveryStepRehearsalCounts>,
    /// A sentence for each thing that the rehearsal does not prove.
    pub not_judged: Vec<String>,
    /// One sentence for each provider setting that the look-ups had to correct, based on known paid payments.
    pub corrected: Vec<String>,
}

impl RehearsalReport {
    /// Whether a recovery step was rehearsed including its row writes, and nothing differed from what the service did.
    pub fn validates_recovery_step(&self, step: RehearsedRecoveryStep) -> bool {
        let count = self.steps.get(&step);
        count.is_some_and(|count| count.rows_compared > 0 && count.agreed == count.tried)
    }

    /// Like [`Self::validates_recovery_step`], but ignores the differences in `columns`, which the user has agreed to
    /// leave at their old values.
    pub fn is_step_valid_except_for_columns(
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

    /// Whether the provider look-up of any rehearsed payment missed its charge, or found a charge that a resume would
    /// refuse.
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
    report: RehearsalReport,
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
            report: RehearsalReport::default(),
            masks: SensitiveDataMasker::default(),
        };
        for gap in &history.gaps {
            tally.add_inconclusive_note(gap.clone());
        }
        if let Some((what, fix)) = &history.broken_link {
            let what = what.trim_start_matches("link: ");
            let difference = RehearsalDifference {
                column: Some(COLUMN_LABEL_FOR_UNMATCHED_JOIN.to_owned()),
                ..tally.build_provider_look_up_difference(format!("{what}."), format!("{fix}."))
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

    /// Records that a provider's calibration failed, so that its empty responses prove nothing for any of these payment
    /// operations.
    pub fn add_failed_provider_settings_check(&mut self, operations: &[usize], why: &str) {
        let difference = self.build_provider_look_up_difference(
            "The provider's settings fail their check, so no look-up could prove that a charge is absent.".to_owned(),
            why.to_owned(),
        );
        self.add_difference(operations.iter().copied(), difference);
    }

    /// Adds the results of the provider look-ups to the rehearsal report. `results` has one result for each sampled
    /// payment operation.
    pub fn add_look_ups(
        &mut self,
        results: &[RehearsedLookUpResult],
        context: &OperatorContext,
        now: Instant,
    ) {
        let history = self.history;
        let mut problems: Vec<(
            &RehearsalLookUpProblem,
            &SampledPaymentOperation,
            Vec<usize>,
        )> = Vec::new();
        let mut obstacles: BTreeMap<
            RehearsalInconclusiveReason,
            (usize, &SampledPaymentOperation, &str),
        > = BTreeMap::new();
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
            let difference = self.build_provider_look_up_difference(detail, fix);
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

    fn build_provider_look_up_difference(
        &self,
        detail: String,
        fix: String,
    ) -> RehearsalDifference {
        let table = self.history.payments_or_idempotency_table();
        RehearsalDifference {
            table: table.map(|table| table.name.clone()).unwrap_or_default(),
            detail,
            fix,
            ..RehearsalDifference::default()
        }
    }

    /// Adds a difference to the rehearsal report for the payments whose resume would be refused because of the
    /// `[finish]` configuration. Payments for which a differing column is already reported are left out.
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
            ..self.build_provider_look_up_difference(refused.why.clone(), refused.way_out.clone())
        };
        self.add_difference(unserved.keys().copied(), difference);
    }

    /// Counts the rehearsed payment operations and returns the report. An operation counts as tried if its provider
    /// look-up was evaluated, or if any difference was found for it.
    pub fn finish(mut self) -> RehearsalReport {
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

/// Whether two look-up problems are of the same kind. If the problem `known` explains why a charge was not found, a
/// later missing charge is assumed to have the same cause.
fn is_same_problem_kind(known: &RehearsalLookUpProblem, other: &RehearsalLookUpProblem) -> bool {
    let explains = matches!(
        known,
        RehearsalLookUpProblem::FoundOnlyByStoredId | RehearsalLookUpProblem::OtherKey { .. }
    );
    std::mem::discriminant(known) == std::mem::discriminant(other)
        || (explains && *other == RehearsalLookUpProblem::NotFound)
}

/// Checks whether the results of the other sampled payments show that this payment's look-up problem is no evidence of
/// a wrong configuration, and returns the reason if they do.
fn reason_mismatch_is_inconclusive(
    history: &PaymentHistorySample,
    results: &[RehearsedLookUpResult],
    operation: &SampledPaymentOperation,
    problem: &RehearsalLookUpProblem,
    context: &OperatorContext,
    now: Instant,
) -> Option<RehearsalInconclusiveReason> {
    let record = &operation.detail.record;
    let peers = || {
        let all = history.operations.iter().zip(results);
        all.filter(|(other, _)| other.detail.record.provider == record.provider)
    };
    match problem {
        RehearsalLookUpProblem::Contradicted(_) => {
            let is_declined =
                |one: &SampledPaymentOperation| one.outcome == SampledOperationOutcome::Declined;
            let same: Vec<&RehearsedLookUpResult> = peers()
                .filter(|(other, _)| is_declined(other) == is_declined(operation))
                .map(|(_, result)| result)
                .collect();
            let is_contradicted = |result: &&&RehearsedLookUpResult| {
                matches!(
                    result.verdict,
                    RehearsalVerdict::Differs(RehearsalLookUpProblem::Contradicted(_))
                )
            };
            (same.iter().filter(is_contradicted).count() * 2 <= same.len())
                .then_some(RehearsalInconclusiveReason::Contradicted)
        }
        RehearsalLookUpProblem::NotFound | RehearsalLookUpProblem::FoundOnlyByStoredId => {
            let retention = context
                .provider_guarantees_for_record(record)
                .key_retention?;
            let mut newer =
                peers().filter(|(other, _)| other.detail.record.created_at > record.created_at);
            let is_forgotten = age(record.created_at, now) > retention
                && operation.detail.provider_key.is_some()
                && newer.any(|(_, result)| result.verdict == RehearsalVerdict::Agreed);
            is_forgotten.then_some(RehearsalInconclusiveReason::TooOld)
        }
        RehearsalLookUpProblem::OtherKey { .. } | RehearsalLookUpProblem::Refused(_) => None,
    }
}

/// Returns an example of a problem with a rehearsed provider look-up, and its fix.
fn describe_problem_and_fix(
    history: &PaymentHistorySample,
    operation: &SampledPaymentOperation,
    problem: &RehearsalLookUpProblem,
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
        RehearsalLookUpProblem::NotFound => (
            format!("After a crash, the look-up of {label} would not have found its charge."),
            ids,
        ),
        RehearsalLookUpProblem::FoundOnlyByStoredId => (
            format!(
                "The provider knows the charge of {label} only by the stored id, which a crash would have lost."
            ),
            ids,
        ),
        RehearsalLookUpProblem::OtherKey { ours, theirs } => (
            format!(
                "The charge of {label} was made with the key {theirs}, and the mapping gives {ours}."
            ),
            format!(
                "{}: change `provider_key` to the key that your service sends.",
                history.config_location_of_column_role("provider_key")
            ),
        ),
        RehearsalLookUpProblem::Refused(why) => {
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
        RehearsalLookUpProblem::Contradicted(class) => (
            format!("The charge of {label} is {class}, which contradicts its status."),
            format!(
                "{}: check the statuses under `succeeded` and `failed`.",
                history.config_location_of_column_role("succeeded")
            ),
        ),
    }
}
