//! Learns a step of `[finish]` that writes the service's rows.

use discover::write::finish::Trial;
use discover::{Candidate, Change};
use mapping::{ColumnRoleSource, Relation};
use rehearsal::history::PaymentOperationRowKind::Payment;
use rehearsal::history::RehearsedRecoveryStep::{self, Adopt};
use rehearsal::report::RehearsalDifference;

use super::{Chooser, Off, print_doubts, rehearse_config, with_paid_statuses};
use crate::cli::init::ask::parse_yes_or_no;
use crate::cli::init::show::format_mapped_field_source;

const WHICH_FAILURE: &str = "No row shows a failed payment. Which status does your service give one? A resume writes it \
    to end a payment that was declined or never charged. Type it as your code has it.";

const NO_FAILURE: Off = Off::Undecided("no row shows a failure, and nobody has named its status");

const ACCEPT_DIFFERENCES: &str =
    "Accept these differences? Every plan will then name them for the approver.";

impl Chooser<'_, '_, '_, '_> {
    /// Adds a step to the chosen ones: the rows that it has learned, or else what a person writes.
    pub(super) async fn add_step(&mut self, step: RehearsedRecoveryStep) -> Result<(), Off> {
        let before = self.draft.clone();
        let mut added = Box::pin(self.try_rows(step)).await;
        if let Err(why @ Off::NotLearned(_)) = added {
            added = Box::pin(self.ask_for_own_way(step, why)).await;
        }
        if added.is_err() {
            // A typed status counts only together with the step that writes it.
            *self.draft = before;
        }
        added
    }

    async fn try_rows(&mut self, step: RehearsedRecoveryStep) -> Result<(), Off> {
        let not_learned = |why: &str| Err(Off::NotLearned(why.to_owned()));
        // The history lists no columns of a SELECT.
        let payments = self.rehearsal.history.tables.get(&Payment);
        if !self.draft.proposed_mapping().has_writable_payments()
            || payments.is_some_and(|table| table.columns.is_empty())
        {
            return not_learned("a stuck payment has no row that could be updated");
        }
        if let Some(off) = Off::for_missing_answers(self.rehearsal) {
            return Err(off);
        }
        if self.proposal.has_example(step) {
            Box::pin(self.settle_other_tables(step)).await?;
        } else if step == Adopt {
            return not_learned("no paid payment shows what your service writes");
        } else {
            self.ask_for_failed_status()?;
        }
        let guesses = self.proposal.guesses(step);
        if !guesses.is_empty() {
            return not_learned(&format!("your rows do not prove {}", guesses.join(", ")));
        }
        let Some(trial) = self.proposal.trial(step, &self.draft.schema) else {
            return not_learned("your rows do not show what your service writes");
        };
        Box::pin(self.rehearse(&trial, step)).await
    }

    /// Adds a step to the chosen ones if it passes its rehearsal, or if a person accepts the differences.
    pub(super) async fn rehearse(
        &mut self,
        trial: &Trial,
        step: RehearsedRecoveryStep,
    ) -> Result<(), Off> {
        let rehearsal = with_paid_statuses(self.rehearsal, self.draft);
        let config = trial.rehearsal(&self.config()?);
        let mut report = rehearse_config(self.draft.setup, config, &rehearsal).await?;
        let mut finish = trial.pass(&report);
        // Those of the lookups are printed with the final configuration's rehearsal.
        let is_shown = |one: &RehearsalDifference| one.step.is_some() || finish.is_none();
        report.differences.retain(is_shown);
        if step != Adopt || finish.is_none() {
            report.not_judged.clear();
        }
        report
            .not_judged
            .retain(|note| !note.starts_with("[finish.fail]"));
        // The advice names lines of a file that is not written yet.
        for difference in &mut report.differences {
            difference.fix.clear();
        }
        print_doubts(&report, self.out);
        if let (None, Some(answers)) = (&finish, &mut self.answers) {
            finish =
                (trial.despite(&report)).filter(|_| answers.agrees(ACCEPT_DIFFERENCES, self.out));
        }
        let why = if report.has_wrong_charge {
            "the rehearsal found a wrong charge or amount"
        } else {
            "the rehearsal differs from your service"
        };
        self.chosen
            .push(finish.ok_or(Off::NotLearned(why.to_owned()))?);
        Ok(())
    }

    fn ask_for_failed_status(&mut self) -> Result<(), Off> {
        let found = &self.draft.found;
        let column = found.proposal.payments.as_ref().and_then(|payments| {
            found
                .table_for_mapping(payments)?
                .column(payments.column("status")?)
        });
        let (Some(column), Some(answers)) = (column.cloned(), &mut self.answers) else {
            return Err(NO_FAILURE);
        };
        let listed = |role| {
            let list = self.draft.role(Relation::Payments, role);
            list.map_or(Vec::new(), |list| {
                list.column_names_or_status_values().to_vec()
            })
        };
        let taken = ["created", "open", "unknown", "succeeded", "refunded"].map(listed);
        let is_free = |status: &str| !taken.iter().flatten().any(|own| own == status);
        let (mut failed, declared) = (listed("failed"), column.known_values());
        let unlisted = declared
            .iter()
            .filter(|status| is_free(status) && !failed.contains(status));
        let candidates: Vec<Candidate> = (failed
            .iter()
            .map(|status| Candidate::new(status, "counts as failed")))
        .chain(unlisted.map(|status| Candidate::new(status, "the column allows it")))
        .collect();
        let is_allowed = |status: &str| {
            is_free(status) && !status.contains(['{', '}']) && parse_yes_or_no(status).is_none()
        };
        let Some(status) = answers.pick(WHICH_FAILURE, &candidates, is_allowed, self.out) else {
            return Err(NO_FAILURE);
        };
        self.whole.state_failed_status(&column.name, &status);
        self.proposal.state_failed_status(&column.name, &status);
        if !failed.contains(&status) {
            failed.push(status);
        }
        let failed = Change::Set(ColumnRoleSource::Many(failed));
        Ok(self.draft.change(Relation::Payments, "failed", failed)?)
    }

    /// Fails if the service writes tables whose rows cannot be learned, unless a person says that a payment can do
    /// without them.
    async fn settle_other_tables(&mut self, step: RehearsedRecoveryStep) -> Result<(), Off> {
        let (schema, config) = (&self.draft.schema, self.config()?);
        let Some(config) = self
            .proposal
            .rehearsal_of_known_values(step, schema, &config)
        else {
            // Nothing can be rehearsed, as when paying changes only other tables.
            let parts = self
                .rehearsal
                .footprint
                .iter()
                .flat_map(|all| all.parts_of(step));
            let tables: Vec<String> = parts.map(|part| part.table.name.clone()).collect();
            return if tables.is_empty() {
                Ok(())
            } else {
                Err(also_writes(&tables))
            };
        };
        let mut report = match rehearse_config(self.draft.setup, Ok(config), self.rehearsal).await {
            // The values that are still open may be what it lacks.
            Err(Off::NotLearned(_)) => return Ok(()),
            report => report?,
        };
        let tables = [report.left_out.as_slice(), &report.not_compared].concat();
        if tables.is_empty() {
            return Ok(());
        }
        report.differences.retain(|difference| {
            report.left_out.contains(&difference.table) && difference.column.as_deref() == Some("*")
        });
        let not_compared = &report.not_compared;
        report
            .not_judged
            .retain(|subject| not_compared.iter().any(|table| subject.contains(table)));
        print_doubts(&report, self.out);
        let question = format!(
            "A resume would not write {}. Can a resumed payment do without that? Answer yes only for logs and the like, and not for a balance, stock or tickets.",
            tables.join(", ")
        );
        if !tables.iter().any(|table| self.is_essential(table))
            && let Some(answers) = &mut self.answers
            && answers.agrees(&question, self.out)
        {
            self.draft.ignored_tables.extend(tables);
            return Ok(());
        }
        Err(if report.left_out.is_empty() {
            Off::NotLearned(format!("{} could not be compared", tables.join(", ")))
        } else {
            also_writes(&report.left_out)
        })
    }

    /// Whether a table marks payments as paid, is mapped or stores idempotency keys, so that nobody may dismiss it.
    fn is_essential(&self, table: &String) -> bool {
        let history = &self.rehearsal.history;
        let paid = self.draft.role(Relation::Payments, "succeeded");
        paid.is_some_and(|paid| format_mapped_field_source(&paid).contains(table))
            || history.unmapped_key_stores.contains(table)
            || history.tables.values().any(|mapped| mapped.name == *table)
    }
}

fn also_writes(tables: &[String]) -> Off {
    Off::NotLearned(format!(
        "your service also writes {} when it finishes a payment",
        tables.join(", ")
    ))
}
