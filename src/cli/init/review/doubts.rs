//! Asks about the parts of the draft that raise alarms about payments of every age, or else writes them as undecided.

use std::collections::BTreeSet;

use discover::{Change, Correction};
use mapping::{ColumnRoleSource, Relation};
use monitor::cause::ONE_DAY;
use payments::record::PaymentRowState;
use payments::terms::PaidState;
use payments::undecided::UndecidedPart;
use rehearsal::comparison::{Cause, Disagreement, Standing};

use super::Review;
use crate::cli::init::ask::PromptInputReader;
use crate::cli::init::draft::ConfigDraft;
use crate::cli::init::show::print_wrapped;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::comparison::{Comparison, describe_cause};

/// What this run may still doubt, and what it has asked.
pub struct Doubts {
    /// The parts that a person has not accepted yet, or `None` for all. A mapping in the file is theirs.
    open: Option<BTreeSet<UndecidedPart>>,
    asked_statuses: BTreeSet<String>,
    asked_parts: BTreeSet<UndecidedPart>,
    /// The groups that a person has called real alarms.
    accepted: Vec<Cause>,
}

impl Doubts {
    pub fn new(has_earlier_mapping: bool, draft: &ConfigDraft<'_>) -> Self {
        Self {
            open: has_earlier_mapping.then(|| draft.undecided.clone()),
            asked_statuses: BTreeSet::new(),
            asked_parts: BTreeSet::new(),
            accepted: Vec::new(),
        }
    }

    /// A corrected line can be wrong in a new way.
    pub fn reopen(&mut self, parts: &[UndecidedPart]) {
        if let Some(open) = &mut self.open {
            open.extend(parts);
        }
    }

    fn is_open(&self, group: &Disagreement) -> bool {
        group.standing == Standing::Doubtful && self.is_unsettled(&group.cause)
    }

    fn is_unsettled(&self, cause: &Cause) -> bool {
        let is_unaccepted = |part| self.open.as_ref().is_none_or(|open| open.contains(&part));
        cause.part().is_some_and(is_unaccepted) && !self.accepted.contains(cause)
    }
}

impl Review<'_, '_, '_> {
    /// Takes a proposed table of refunds out of the draft if the provider contradicts it throughout. Returns whether it did.
    pub(super) async fn leave_out_doubtful_refunds(
        &mut self,
        shown: &Comparison,
        out: &mut Out<'_>,
    ) -> Result<bool, Failure> {
        let mut doubts = shown.sampled.doubts();
        let (Some(group), Some(refunds)) = (
            doubts.find(|group| group.cause.is_about_refunds()),
            shown.mapping.tables.get(&Relation::Refunds),
        ) else {
            return Ok(false);
        };
        if self.search.has_earlier_mapping() {
            return Ok(false);
        }
        let removal = Correction::of_table(Relation::Refunds, Change::Remove);
        Box::pin(self.search.correct(self.draft, &[removal], |_| {})).await?;
        if !self.draft.setup.args.print {
            let text = format!(
                "Refunds are not mapped. {} seemed to hold them, but {} of those charges were not refunded.",
                refunds.from, group.count
            );
            print_wrapped("", &text, out);
        }
        Ok(true)
    }

    /// Asks once about each status without a state, and about each doubt.
    pub(super) async fn ask_about_doubts(
        &mut self,
        shown: &Comparison,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        Box::pin(self.ask_about_statuses(shown, answers, out)).await?;
        let groups = shown.sampled.disagreements.iter();
        let open: Vec<&Disagreement> = groups.filter(|group| self.doubts.is_open(group)).collect();
        for group in open {
            // A status with a name has had its own question.
            if matches!(&group.cause, Cause::Status { status, .. } if status.is_some()) {
                continue;
            }
            let Some(part) = group.cause.part() else {
                continue;
            };
            let question = format!(
                "The {} charges {} look more like a fault of the mapping than like an incident. Are they real \
                 problems, which should raise alarms? If not, they stay NOT KNOWN until you correct {part}.",
                group.count,
                describe_cause(&group.cause)
            );
            if self.doubts.asked_parts.insert(part) && answers.agrees(&question, out) {
                self.doubts.accepted.push(group.cause.clone());
            }
        }
        for part in self.draft.undecided.clone() {
            let question = format!(
                "{part} is undecided. Is it right as it stands, so that it may raise alarms?"
            );
            if part != UndecidedPart::Status
                && self.doubts.asked_parts.insert(part)
                && answers.agrees(&question, out)
            {
                self.draft.decide(&[part])?;
                if let Some(open) = &mut self.doubts.open {
                    open.remove(&part);
                }
            }
        }
        Ok(())
    }

    async fn ask_about_statuses(
        &mut self,
        shown: &Comparison,
        answers: &mut PromptInputReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        for line in &shown.sampled.statuses {
            let Some(status) = &line.status else { continue };
            let cause = Cause::Status {
                status: Some(status.clone()),
                counts_as: line.counts_as,
            };
            let mut groups = shown.sampled.disagreements.iter();
            let is_open = line.counts_as == PaymentRowState::Unrecognised
                || groups.any(|group| group.cause == cause && self.doubts.is_open(group));
            if !is_open || !self.doubts.asked_statuses.insert(status.clone()) {
                continue;
            }
            let mut dialog = self.dialog(Some(shown), answers, out);
            if let Some(counts_as) = Box::pin(dialog.ask_for_meaning(status)).await? {
                self.accept_status(status, counts_as)?;
            }
        }
        Ok(())
    }

    /// A status whose meaning a person has given raises its alarms. Any other that is doubtful is found again.
    pub(super) fn accept_status(
        &mut self,
        status: &str,
        counts_as: PaymentRowState,
    ) -> Result<(), Failure> {
        self.doubts.accepted.push(Cause::Status {
            status: Some(status.to_owned()),
            counts_as,
        });
        self.draft.decide(&[UndecidedPart::Status])
    }

    /// Writes the doubts that nobody has settled as undecided. Returns whether there were any.
    pub(super) async fn leave_undecided(&mut self, shown: &Comparison) -> Result<bool, Failure> {
        let groups = shown.sampled.disagreements.iter();
        let mut open: Vec<&Cause> = groups
            .filter(|group| self.doubts.is_open(group))
            .map(|group| &group.cause)
            .collect();
        let unproven = unproven_open_statuses(shown, &open);
        open.extend(
            unproven
                .iter()
                .filter(|cause| self.doubts.is_unsettled(cause)),
        );
        // A file that already writes rows is a person's work, and could not be opened with an undecided part.
        if open.is_empty() || shown.mapping.finish.is_some() {
            return Ok(false);
        }
        let corrections = unname_statuses(&open, shown);
        if !corrections.is_empty() {
            Box::pin(self.search.correct(self.draft, &corrections, |_| {})).await?;
        }
        let mut parts = self.draft.undecided.clone();
        parts.extend(open.iter().filter_map(|cause| cause.part()));
        self.draft.set_undecided(parts)?;
        Ok(true)
    }
}

/// Returns the open statuses of a draft that recognises no payment as paid by its charge. Any of them may follow paying.
fn unproven_open_statuses(shown: &Comparison, doubts: &[&Cause]) -> Vec<Cause> {
    let sampled = &shown.sampled;
    let is_lasting =
        (sampled.from.zip(sampled.to)).is_some_and(|(from, to)| ONE_DAY.after(from) < to);
    let lacks_state =
        sampled.charges_with_row > 0 && shown.mapping.paid_state() == PaidState::Unmapped;
    let lacks_ids = sampled.charges_with_row == 0
        && (doubts.iter()).any(|cause| matches!(cause, Cause::OtherTable { .. }));
    if !(lacks_ids || (lacks_state && is_lasting)) {
        return Vec::new();
    }
    let lines = sampled.statuses.iter();
    let open = lines.filter(|line| line.counts_as == PaymentRowState::Unfinished);
    open.map(|line| Cause::Status {
        status: line.status.clone(),
        counts_as: line.counts_as,
    })
    .collect()
}

/// Takes the rows of the doubtful statuses out of their states, so that no signal counts them.
fn unname_statuses(causes: &[&Cause], shown: &Comparison) -> Vec<Correction> {
    let Some(payments) = shown.mapping.tables.get(&Relation::Payments) else {
        return Vec::new();
    };
    let mut unnamed = Vec::new();
    let mut corrections = Vec::new();
    for cause in causes {
        let Cause::Status { status, counts_as } = cause else {
            continue;
        };
        unnamed.extend(status.clone());
        let roles: &[&'static str] = match counts_as {
            PaymentRowState::Unfinished => &["created", "open", "unknown"],
            PaymentRowState::Paid => &["succeeded"],
            PaymentRowState::Refunded => &["refunded"],
            PaymentRowState::Failed => &["failed"],
            PaymentRowState::Unrecognised => &[],
        };
        for role in roles {
            if let Some(ColumnRoleSource::Where(_)) = payments.column_role_source(role) {
                corrections.push(Correction::of_payments(role, Change::Remove));
            }
        }
    }
    if !unnamed.is_empty() {
        let known = payments.column_role_source("not_named").into_iter();
        let known = known.flat_map(ColumnRoleSource::column_names_or_status_values);
        let all: BTreeSet<String> = known.cloned().chain(unnamed).collect();
        let change = Change::Set(ColumnRoleSource::Many(Vec::from_iter(all)));
        corrections.push(Correction::of_payments("not_named", change));
    }
    corrections
}
