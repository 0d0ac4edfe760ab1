//! Counts the results of a rehearsal, and groups its differences.

use std::collections::{BTreeMap, BTreeSet};

use payments::mask::Masks;
use payments::policy::Context;
use payments::recovery::Refused;
use payments::time::{Instant, age};
use serde::Serialize;

use crate::history::{History, Operation, Outcome, Step};
use crate::look_up::{LookUpResult, Obstacle, Problem, Verdict};

/// The `column` of the difference about a link that matches no row.
pub const LINK: &str = "record";

/// One way in which a resume would differ from the service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Difference {
    pub table: String,
    /// `None` for a look-up, and `*` for a whole row.
    pub column: Option<String>,
    /// One example.
    pub detail: String,
    /// The line to change, and how.
    pub fix: String,
    /// `None` for a look-up.
    pub step: Option<Step>,
    /// The number of payments that it affects.
    pub payments: usize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct StepCount {
    pub tried: usize,
    pub agreed: usize,
    /// The number of agreeing payments whose rows were compared with `[finish]` too.
    pub rows_compared: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    pub tried: usize,
    pub agreed: usize,
    pub differences: Vec<Difference>,
    pub steps: BTreeMap<Step, StepCount>,
    /// A sentence for each thing that the rehearsal does not prove.
    pub not_judged: Vec<String>,
    /// A sentence for each setting of a provider that the look-ups had to correct from paid payments.
    pub corrected: Vec<String>,
}

impl Report {
    /// Whether a step was rehearsed with its rows, and nothing about it differs.
    pub fn proves(&self, step: Step) -> bool {
        let count = self.steps.get(&step);
        count.is_some_and(|count| count.rows_compared > 0 && count.agreed == count.tried)
    }

    /// Like [`Self::proves`], if a person has accepted that these columns keep their old values.
    pub fn proves_except(&self, step: Step, columns: &[String]) -> bool {
        let is_accepted = |one: &Difference| {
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
        self.proves(step) || (own().any(is_accepted) && own().all(is_accepted))
    }

    /// Whether any charge was not found or would be refused.
    pub fn has_look_up_differences(&self) -> bool {
        self.differences.iter().any(|one| one.column.is_none())
    }
}

/// Collects the results for the operations of a history, which are named by their positions.
pub struct Tally<'h> {
    history: &'h History,
    looked_up: BTreeSet<usize>,
    compared: BTreeSet<usize>,
    differing: BTreeSet<usize>,
    unserved: BTreeMap<usize, Refused>,
    report: Report,
    masks: Masks,
}

impl<'h> Tally<'h> {
    pub fn new(history: &'h History) -> Self {
        let mut tally = Self {
            history,
            looked_up: BTreeSet::new(),
            compared: BTreeSet::new(),
            differing: BTreeSet::new(),
            unserved: BTreeMap::new(),
            report: Report::default(),
            masks: Masks::default(),
        };
        for gap in &history.gaps {
            tally.note(gap.clone());
        }
        if let Some((what, fix)) = &history.broken_link {
            let what = what.trim_start_matches("link: ");
            let difference = Difference {
                column: Some(LINK.to_owned()),
                ..tally.look_up_difference(format!("{what}."), format!("{fix}."))
            };
            tally.differ(0..history.operations.len(), difference);
        }
        tally
    }

    #[expect(clippy::needless_pass_by_value, reason = "callers format the text")]
    pub fn note(&mut self, not_judged: String) {
        let masked = self.masks.hide(&not_judged).into_owned();
        self.report.not_judged.push(masked);
    }

    pub fn differ(&mut self, operations: impl Iterator<Item = usize>, difference: Difference) {
        let operations: Vec<usize> = operations.collect();
        self.report.differences.push(Difference {
            payments: operations.len(),
            detail: self.masks.hide(&difference.detail).into_owned(),
            ..difference
        });
        self.differing.extend(operations);
    }

    pub(crate) fn compared_writes(&mut self, operation: usize) {
        self.compared.insert(operation);
    }

    /// Records that a provider's empty answers prove nothing, which affects all of these operations.
    pub fn add_failed_calibration(&mut self, operations: &[usize], why: &str) {
        let difference = self.look_up_difference(
            "The provider's settings fail their check, so no look-up could prove that a charge is absent.".to_owned(),
            why.to_owned(),
        );
        self.differ(operations.iter().copied(), difference);
    }

    /// Takes one result for each operation of the history.
    pub fn add_look_ups(&mut self, results: &[LookUpResult], context: &Context, now: Instant) {
        let history = self.history;
        let mut problems: Vec<(&Problem, &Operation, Vec<usize>)> = Vec::new();
        let mut obstacles: BTreeMap<Obstacle, (usize, &Operation, &str)> = BTreeMap::new();
        let mut lack_order = 0;
        for (nth, (operation, result)) in history.operations.iter().zip(results).enumerate() {
            let (obstacle, why) = match &result.verdict {
                agreed @ (Verdict::Agreed | Verdict::AgreedWithOrder) => {
                    self.looked_up.insert(nth);
                    lack_order += usize::from(*agreed == Verdict::AgreedWithOrder);
                    continue;
                }
                Verdict::Unserved(refused) => {
                    self.unserved.insert(nth, refused.clone());
                    continue;
                }
                Verdict::NotJudged(obstacle, why) => (*obstacle, why.as_str()),
                Verdict::Differs(problem) => {
                    if let Some(obstacle) =
                        excuse(history, results, operation, problem, context, now)
                    {
                        (obstacle, "")
                    } else {
                        match problems
                            .iter_mut()
                            .find(|(known, ..)| is_same_kind(known, problem))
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
            let (detail, fix) = explain(history, operation, problem);
            let difference = self.look_up_difference(detail, fix);
            self.differ(operations.into_iter(), difference);
        }
        for (obstacle, (count, example, why)) in obstacles {
            let why = if why.is_empty() {
                String::new()
            } else {
                format!(": {}", why.trim_end_matches('.'))
            };
            self.note(format!(
                "{} {} ({}{why})",
                payments(count),
                obstacle.label(),
                example.label()
            ));
        }
        if lack_order > 0 {
            self.note(format!(
                "the order of {}, which neither the record nor the charge names; a resume needs --order",
                payments(lack_order)
            ));
        }
    }

    fn look_up_difference(&self, detail: String, fix: String) -> Difference {
        let table = self.history.main_table();
        Difference {
            table: table.map(|table| table.name.clone()).unwrap_or_default(),
            detail,
            fix,
            ..Difference::default()
        }
    }

    /// Reports the refusals because of `[finish]` that no column has explained.
    fn add_unexplained_refusals(&mut self) {
        let mut unserved = std::mem::take(&mut self.unserved);
        unserved.retain(|nth, _| !self.differing.contains(nth));
        let Some((nth, refused)) = unserved.first_key_value() else {
            return;
        };
        let difference = Difference {
            column: Some("*".to_owned()),
            step: self
                .history
                .operations
                .get(*nth)
                .map(|one| one.outcome.step()),
            ..self.look_up_difference(refused.why.clone(), refused.way_out.clone())
        };
        self.differ(unserved.keys().copied(), difference);
    }

    /// An operation counts as tried if its look-up was judged or anything about it differs.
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
                .entry(operation.outcome.step())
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

/// `1 payment` or `2 payments`.
pub fn payments(count: usize) -> String {
    format!("{count} payment{}", if count == 1 { "" } else { "s" })
}

/// A charge that was not found is taken to have the cause that was found for an earlier one.
fn is_same_kind(known: &Problem, other: &Problem) -> bool {
    let explains = matches!(
        known,
        Problem::FoundOnlyByStoredId | Problem::OtherKey { .. }
    );
    std::mem::discriminant(known) == std::mem::discriminant(other)
        || (explains && *other == Problem::NotFound)
}

/// Returns the reason why a problem says nothing about the set-up, as the other results show.
fn excuse(
    history: &History,
    results: &[LookUpResult],
    operation: &Operation,
    problem: &Problem,
    context: &Context,
    now: Instant,
) -> Option<Obstacle> {
    let record = &operation.detail.record;
    let peers = || {
        let all = history.operations.iter().zip(results);
        all.filter(|(other, _)| other.detail.record.provider == record.provider)
    };
    match problem {
        Problem::Contradicted(_) => {
            let is_declined = |one: &Operation| one.outcome == Outcome::Declined;
            let same: Vec<&LookUpResult> = peers()
                .filter(|(other, _)| is_declined(other) == is_declined(operation))
                .map(|(_, result)| result)
                .collect();
            let is_contradicted = |result: &&&LookUpResult| {
                matches!(result.verdict, Verdict::Differs(Problem::Contradicted(_)))
            };
            (same.iter().filter(is_contradicted).count() * 2 <= same.len())
                .then_some(Obstacle::Contradicted)
        }
        Problem::NotFound | Problem::FoundOnlyByStoredId => {
            let retention = context.terms_of(record).key_retention?;
            let mut newer =
                peers().filter(|(other, _)| other.detail.record.created_at > record.created_at);
            let is_forgotten = age(record.created_at, now) > retention
                && operation.detail.provider_key.is_some()
                && newer.any(|(_, result)| result.verdict == Verdict::Agreed);
            is_forgotten.then_some(Obstacle::TooOld)
        }
        Problem::OtherKey { .. } | Problem::Refused(_) => None,
    }
}

/// Returns the example and the fix of a problem.
fn explain(history: &History, operation: &Operation, problem: &Problem) -> (String, String) {
    let label = operation.label();
    let provider = operation.detail.record.provider.as_ref();
    let section = format!(
        "[providers.{}]",
        provider.map_or("NAME", |name| name.as_str())
    );
    let ids = format!(
        "{}: check `provider_key`, and in {section} check `links`, `reference` and the account or location.",
        history.place_of("provider_key")
    );
    match problem {
        Problem::NotFound => (
            format!("After a crash, the look-up of {label} would not have found its charge."),
            ids,
        ),
        Problem::FoundOnlyByStoredId => (
            format!(
                "The provider knows the charge of {label} only by the stored id, which a crash would have lost."
            ),
            ids,
        ),
        Problem::OtherKey { ours, theirs } => (
            format!(
                "The charge of {label} was made with the key {theirs}, and the mapping gives {ours}."
            ),
            format!(
                "{}: change `provider_key` to the key that your service sends.",
                history.place_of("provider_key")
            ),
        ),
        Problem::Refused(why) => {
            let fix = if why.contains("our payment is for") || why.contains("amount") {
                format!(
                    "{}: check `amount`, `amount_unit` and `currency`.",
                    history.place_of("amount")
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
        Problem::Contradicted(class) => (
            format!("The charge of {label} is {class}, which contradicts its status."),
            format!(
                "{}: check the statuses under `succeeded` and `failed`.",
                history.place_of("succeeded")
            ),
        ),
    }
}
