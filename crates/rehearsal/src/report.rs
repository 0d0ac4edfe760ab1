//! Counts the results of a rehearsal, and groups its differences.

use std::collections::{BTreeMap, BTreeSet};

use payments::policy::OperatorContext;
use payments::refusal::{ChargeMismatch, StepRefusal};
use payments::time::{Instant, age};
use safetext::mask::SensitiveDataMasker;
use serde::{Deserialize, Serialize};

use crate::footprint::Footprint;
use crate::footprint::table::names_table;
use crate::history::{
    PaymentHistorySample, PaymentOperationRowKind, RehearsedRecoveryStep, SampledOperationOutcome,
    SampledPaymentOperation,
};
use crate::look_up::{
    RehearsalInconclusiveReason, RehearsalLookUpProblem, RehearsalVerdict, RehearsedLookUpResult,
    SearchWithoutId,
};

/// The label that a rehearsal reports in place of a column name when the join from payments to idempotency records
/// matches no row.
pub const COLUMN_LABEL_FOR_UNMATCHED_JOIN: &str = "record";

/// The maximum number of tables that one sentence names.
const MAX_TABLES_NAMED: usize = 12;

/// One difference that a rehearsal found between what a resume would do and what the payment service really did.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RehearsalDifference {
    pub table: String,
    /// The name of the column that would differ. It is `*` if the difference concerns a whole row, and `None` if it
    /// concerns a provider lookup.
    pub column: Option<String>,
    /// A description of one example of this difference.
    pub detail: String,
    /// Advice on which line of the configuration to change, and how.
    pub fix: String,
    /// The recovery step in which the difference occurs, or `None` if it occurs in the provider lookup.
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

/// How many payments were put to one of the rehearsal's questions, and how many of them passed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Score {
    pub tried: usize,
    pub agreed: usize,
}

impl Score {
    pub fn has_failures(self) -> bool {
        self.agreed < self.tried
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RehearsalReport {
    pub tried: usize,
    pub agreed: usize,
    pub differences: Vec<RehearsalDifference>,
    pub steps: BTreeMap<RehearsedRecoveryStep, RecoveryStepRehearsalCounts>,
    /// Whether `[finish]` writes the rows that the service wrote, for each step whose rows were compared. A charge that
    /// contradicts the rows counts against it, and one that is merely not found without its id does not.
    pub writes: BTreeMap<RehearsedRecoveryStep, Score>,
    /// Whether a payment is found without its charge's id. None is tried if a crash keeps that id.
    pub without_id: Score,
    /// A sentence for each thing that the rehearsal does not prove.
    pub not_judged: Vec<String>,
    /// One sentence for each provider setting that the lookups had to correct, based on known paid payments.
    pub corrected: Vec<String>,
    /// The differences that `accepted_differences` names. They count as agreement.
    pub accepted: Vec<RehearsalDifference>,
    /// The tables that the service writes when it finishes a payment, and `[finish]` does not.
    pub left_out: Vec<String>,
    /// The tables whose rows could not be compared with `[finish]`.
    pub not_compared: Vec<String>,
    /// Whether a difference is about which charge or which amount a payment gets. Nobody can accept that.
    #[serde(skip)]
    pub has_wrong_charge: bool,
}

impl RehearsalReport {
    /// Whether a step's rows were compared, and are all that the service wrote.
    pub fn validates_recovery_step(&self, step: RehearsedRecoveryStep) -> bool {
        let score = self.writes.get(&step);
        self.not_compared.is_empty() && score.is_some_and(|score| !score.has_failures())
    }

    /// The writes of all steps together.
    pub fn all_writes(&self) -> Score {
        Score {
            tried: self.writes.values().map(|score| score.tried).sum(),
            agreed: self.writes.values().map(|score| score.agreed).sum(),
        }
    }
}

/// The payments whose lookups have the same kind of problem.
struct ProblemGroup<'r> {
    problem: &'r RehearsalLookUpProblem,
    without_id: SearchWithoutId,
    example: &'r SampledPaymentOperation,
    operations: Vec<usize>,
}

/// Collects the rehearsal results of the sampled payment operations, which are identified by their positions in the
/// sample.
pub struct RehearsalReportBuilder<'h> {
    history: &'h PaymentHistorySample,
    /// The columns, as `TABLE.COLUMN`, whose differences the team accepts.
    accepted: &'h [String],
    looked_up: BTreeSet<usize>,
    compared: BTreeSet<usize>,
    /// Those that would not end as in the service even if their charge were known.
    differing: BTreeSet<usize>,
    /// Those that the search without the charge's id fails for, although the provider offers one.
    missed: BTreeSet<usize>,
    searches: BTreeMap<usize, SearchWithoutId>,
    /// Those of which only the rows can be rehearsed.
    without_any_id: BTreeSet<usize>,
    unserved: BTreeMap<usize, StepRefusal>,
    report: RehearsalReport,
    masks: SensitiveDataMasker,
}

impl<'h> RehearsalReportBuilder<'h> {
    pub fn new(history: &'h PaymentHistorySample, accepted: &'h [String]) -> Self {
        let mut tally = Self {
            history,
            accepted,
            looked_up: BTreeSet::new(),
            compared: BTreeSet::new(),
            differing: BTreeSet::new(),
            missed: BTreeSet::new(),
            searches: BTreeMap::new(),
            without_any_id: BTreeSet::new(),
            unserved: BTreeMap::new(),
            report: RehearsalReport::default(),
            masks: SensitiveDataMasker::default(),
        };
        for gap in &history.gaps {
            tally.add_inconclusive_note(gap.clone());
        }
        if let Some((what, fix)) = &history.broken_link {
            let difference = RehearsalDifference {
                column: Some(COLUMN_LABEL_FOR_UNMATCHED_JOIN.to_owned()),
                ..tally.build_provider_look_up_difference(format!("{what}."), format!("{fix}."))
            };
            tally.add_difference(0..history.operations.len(), difference);
        }
        tally
    }

    #[expect(clippy::needless_pass_by_value, reason = "callers format the text")]
    pub(crate) fn add_inconclusive_note(&mut self, not_judged: String) {
        let masked = self.masks.mask_text(&not_judged).into_owned();
        self.report.not_judged.push(masked);
    }

    pub fn add_difference(
        &mut self,
        operations: impl Iterator<Item = usize>,
        difference: RehearsalDifference,
    ) {
        if !self.is_accepted(&difference) {
            return self.add_unacceptable_difference(operations, difference);
        }
        let difference = self.counted_and_masked(difference, operations.count());
        self.report.accepted.push(difference);
    }

    /// Adds a difference whatever `accepted_differences` lists.
    pub fn add_unacceptable_difference(
        &mut self,
        operations: impl Iterator<Item = usize>,
        difference: RehearsalDifference,
    ) {
        let operations: Vec<usize> = operations.collect();
        let difference = self.counted_and_masked(difference, operations.len());
        let mut tables = self.history.tables.values();
        let table = tables.find(|table| table.name == difference.table);
        let role = table.and_then(|table| table.role_of_column(difference.column.as_ref()?));
        self.report.has_wrong_charge |=
            matches!(role, Some("provider_ref" | "amount" | "currency"));
        self.report.differences.push(difference);
        self.differing.extend(operations);
    }

    /// Adds a difference of the search without the charge's id, which does not count against the writes.
    fn add_failed_search(&mut self, operations: &[usize], difference: RehearsalDifference) {
        let difference = self.counted_and_masked(difference, operations.len());
        self.report.differences.push(difference);
        self.missed.extend(operations);
    }

    fn counted_and_masked(
        &mut self,
        difference: RehearsalDifference,
        payments: usize,
    ) -> RehearsalDifference {
        RehearsalDifference {
            payments,
            detail: self.masks.mask_text(&difference.detail).into_owned(),
            ..difference
        }
    }

    /// Only what a step writes can be accepted, and not a lookup or a link.
    fn is_accepted(&self, difference: &RehearsalDifference) -> bool {
        let column = difference.column.as_deref();
        let mut entries = self.accepted.iter().filter_map(|one| one.rsplit_once('.'));
        difference.step.is_some()
            && entries
                .any(|(table, own)| Some(own) == column && names_table(table, &difference.table))
    }

    pub(crate) fn add_omitted_table(
        &mut self,
        operations: impl Iterator<Item = usize>,
        difference: RehearsalDifference,
    ) {
        if !self.is_accepted(&difference) && !self.report.left_out.contains(&difference.table) {
            self.report.left_out.push(difference.table.clone());
        }
        self.add_difference(operations, difference);
    }

    /// Records that the writes to a table cannot be compared. `why` follows "because".
    pub fn add_uncompared_table(&mut self, table: &str, why: &str) {
        self.report.not_compared.push(table.to_owned());
        self.add_inconclusive_note(format!(
            "what a resume would write to {table}, because {why}"
        ));
    }

    /// Adds what the pass over the other tables could not see.
    pub fn add_limits_of_footprint(&mut self, footprint: &Footprint) {
        self.report
            .not_compared
            .extend(self.history.unread.iter().cloned());
        let mut by_reason: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for table in &footprint.unjudged {
            self.report.not_compared.push(table.name.clone());
            by_reason
                .entry(&table.why)
                .or_default()
                .push(table.name.clone());
        }
        for (why, tables) in by_reason {
            self.add_inconclusive_note(format!(
                "whether your service writes {} when it finishes, because {why}. If it does not, list the table in \
                 `ignored_tables`; \"SCHEMA.*\" lists a whole schema",
                list_tables(&tables, MAX_TABLES_NAMED)
            ));
        }
        self.add_inconclusive_note(
            "deleted rows, e-mails and calls to other services, which leave no trace. A resume deletes and sends nothing"
                .to_owned(),
        );
    }

    /// Adds the difference of a service that makes the order only after the payment. No `[finish.adopt]` can do that.
    pub fn add_order_made_last(&mut self, line: usize) {
        let history = self.history;
        let all = history.operations.iter().enumerate();
        let paid: Vec<(usize, &SampledPaymentOperation)> = all
            .filter(|(_, one)| {
                one.outcome == SampledOperationOutcome::Paid && one.detail.record.order.is_some()
            })
            .collect();
        let orders = history.tables.get(&PaymentOperationRowKind::Order);
        let Some((_, example)) = paid.first() else {
            return;
        };
        let table = orders.map_or("orders", |table| &table.name);
        let difference = RehearsalDifference {
            table: table.to_owned(),
            column: Some("*".to_owned()),
            detail: format!(
                "Your service gave {} its row of {table} only when it finished, and unfinished payments have no order. A resume \
                 would mark them as paid without one.",
                example.label()
            ),
            fix: format!(
                "{}: let your application finish payments, with `step` or `command` in place of `adopt`.",
                history.config_location(line)
            ),
            step: Some(RehearsedRecoveryStep::Adopt),
            ..RehearsalDifference::default()
        };
        self.add_omitted_table(paid.iter().map(|(nth, _)| *nth), difference);
    }

    pub(crate) fn mark_writes_compared(&mut self, operation: usize) {
        self.compared.insert(operation);
    }

    /// Records that a provider's calibration failed, so that its empty responses prove nothing for any of these payment
    /// operations.
    pub fn add_failed_provider_settings_check(&mut self, operations: &[usize], why: &str) {
        let difference = self.build_provider_look_up_difference(
            "The provider's settings fail their check, so no lookup could prove that a charge is absent.".to_owned(),
            why.to_owned(),
        );
        self.add_failed_search(operations, difference);
    }

    /// Adds the results of the provider lookups to the rehearsal report. `results` has one result for each sampled
    /// payment operation.
    pub fn add_look_ups(
        &mut self,
        results: &[RehearsedLookUpResult],
        context: &OperatorContext,
        now: Instant,
    ) {
        let history = self.history;
        let mut problems: Vec<ProblemGroup<'_>> = Vec::new();
        let mut obstacles: BTreeMap<
            RehearsalInconclusiveReason,
            (usize, &SampledPaymentOperation, &str),
        > = BTreeMap::new();
        let mut lack_order = 0;
        for (nth, (operation, result)) in history.operations.iter().zip(results).enumerate() {
            self.searches.insert(nth, result.without_id);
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
                        match problems.iter_mut().find(|group| {
                            is_same_problem_kind(group.problem, problem)
                                && group.without_id == result.without_id
                        }) {
                            Some(group) => group.operations.push(nth),
                            None => problems.push(ProblemGroup {
                                problem,
                                without_id: result.without_id,
                                example: operation,
                                operations: vec![nth],
                            }),
                        }
                        continue;
                    }
                }
            };
            if obstacle == RehearsalInconclusiveReason::CannotBeAsked {
                self.without_any_id.insert(nth);
            }
            obstacles.entry(obstacle).or_insert((0, operation, why)).0 += 1;
        }
        for group in problems {
            let (detail, fix) = describe_problem_and_fix(history, group.example, group.problem);
            let difference = self.build_provider_look_up_difference(detail, fix);
            if group.without_id == SearchWithoutId::Missed {
                self.add_failed_search(&group.operations, difference);
            } else {
                self.report.has_wrong_charge |= matches!(
                    group.problem,
                    RehearsalLookUpProblem::Contradicted(_)
                        | RehearsalLookUpProblem::Refused {
                            mismatch: Some(_),
                            ..
                        }
                );
                self.add_difference(group.operations.into_iter(), difference);
            }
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

    pub(crate) fn build_provider_look_up_difference(
        &self,
        detail: String,
        fix: String,
    ) -> RehearsalDifference {
        let table = self.history.payments_or_idempotency_table();
        RehearsalDifference {
            table: table.map_or_default(|table| table.name.clone()),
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

    /// Counts the rehearsed payment operations and returns the report.
    pub fn finish(mut self) -> RehearsalReport {
        self.add_unexplained_refusals();
        for step in RehearsedRecoveryStep::ALL {
            let operations = self.history.operations.iter().enumerate();
            let own: Vec<usize> = operations
                .filter(|(_, operation)| operation.outcome.expected_recovery_step() == step)
                .map(|(nth, _)| nth)
                .collect();
            self.count_writes(step, &own);
            for nth in own {
                self.count_payment(step, nth);
            }
        }
        self.report
    }

    fn count_writes(&mut self, step: RehearsedRecoveryStep, operations: &[usize]) {
        if !operations.iter().any(|nth| self.compared.contains(nth)) {
            return;
        }
        let score = self.report.writes.entry(step).or_default();
        for nth in operations {
            let differs = self.differing.contains(nth);
            if differs || self.compared.contains(nth) {
                score.tried += 1;
                score.agreed += usize::from(!differs);
            }
        }
    }

    /// A payment counts as tried if its lookup was judged or anything differs. Where no lookup is possible, it is
    /// enough that its rows were compared.
    fn count_payment(&mut self, step: RehearsedRecoveryStep, nth: usize) {
        let (is_missed, is_compared) = (self.missed.contains(&nth), self.compared.contains(&nth));
        let differs = is_missed || self.differing.contains(&nth);
        let is_judged =
            self.looked_up.contains(&nth) || (is_compared && self.without_any_id.contains(&nth));
        if !differs && !is_judged {
            return;
        }
        let count = self.report.steps.entry(step).or_default();
        count.tried += 1;
        count.agreed += usize::from(!differs);
        count.rows_compared += usize::from(!differs && is_compared);
        self.report.tried += 1;
        self.report.agreed += usize::from(!differs);
        let search = self.searches.get(&nth);
        if is_missed || search == Some(&SearchWithoutId::Impossible) {
            self.report.without_id.tried += 1;
        } else if search == Some(&SearchWithoutId::Found) {
            self.report.without_id.tried += 1;
            self.report.without_id.agreed += 1;
        }
    }
}

pub(crate) fn list_tables(tables: &[String], most: usize) -> String {
    match tables.split_at_checked(most) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        Some(_) | None => tables.join(", "),
    }
}

/// Formats a number of payments, as in `1 payment` or `2 payments`.
pub fn format_payment_count(count: usize) -> String {
    format!("{count} payment{}", if count == 1 { "" } else { "s" })
}

fn is_same_problem_kind(known: &RehearsalLookUpProblem, other: &RehearsalLookUpProblem) -> bool {
    std::mem::discriminant(known) == std::mem::discriminant(other)
}

/// Checks whether the results of the other sampled payments show that this payment's lookup problem is no evidence of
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
    let agreed = |(_, result): &(&SampledPaymentOperation, &RehearsedLookUpResult)| {
        result.verdict == RehearsalVerdict::Agreed
    };
    let alike = peers().filter(|(_, result)| {
        matches!(&result.verdict, RehearsalVerdict::Differs(other) if is_same_problem_kind(problem, other))
    });
    let is_rare = alike.count() * 2 <= peers().filter(agreed).count();
    // A paid row without a charge's id proves nothing where other rows store that id.
    let mut with_charge = peers().filter(agreed);
    if *problem == RehearsalLookUpProblem::NotFound
        && record.provider_ref.is_none()
        && with_charge.any(|(other, _)| other.detail.record.provider_ref.is_some())
    {
        return Some(RehearsalInconclusiveReason::PaidElsewhere);
    }
    match problem {
        RehearsalLookUpProblem::OtherCharge(_) => {
            is_rare.then_some(RehearsalInconclusiveReason::ChargedTwice)
        }
        // A wrong unit concerns every payment in a currency, and a tip or a partial capture only a few.
        RehearsalLookUpProblem::Refused {
            mismatch: Some(ChargeMismatch::Amount),
            ..
        } => {
            let currency = |one: &SampledPaymentOperation| {
                Some(one.detail.record.money.as_ref()?.currency.code().to_owned())
            };
            let mut others = peers().filter(agreed);
            (is_rare && others.any(|(other, _)| currency(other) == currency(operation)))
                .then_some(RehearsalInconclusiveReason::Contradicted)
        }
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
        RehearsalLookUpProblem::OtherKey { .. } | RehearsalLookUpProblem::Refused { .. } => None,
    }
}

/// Returns an example of a problem with a rehearsed provider lookup, and its fix.
fn describe_problem_and_fix(
    history: &PaymentHistorySample,
    operation: &SampledPaymentOperation,
    problem: &RehearsalLookUpProblem,
) -> (String, String) {
    let label = operation.label();
    let refused = |why: &str| format!("A resume of {label} would have been refused: {why}");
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
            format!("After a crash, the lookup of {label} would not have found its charge."),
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
        RehearsalLookUpProblem::Refused { why, mismatch } => {
            let fix = match mismatch {
                Some(ChargeMismatch::Amount) => format!(
                    "{}: check `amount`, `amount_unit` and `currency`.",
                    history.config_location_of_column_role("amount")
                ),
                Some(ChargeMismatch::Mode) => {
                    format!("Check the API key of {section}, and `mode` of the environment.")
                }
                None => ids,
            };
            (refused(why), fix)
        }
        RehearsalLookUpProblem::OtherCharge(why) => (refused(why), ids),
        RehearsalLookUpProblem::Contradicted(class) => (
            format!("The charge of {label} is {class}, which contradicts its status."),
            format!(
                "{}: check the statuses under `succeeded` and `failed`.",
                history.config_location_of_column_role("succeeded")
            ),
        ),
    }
}
