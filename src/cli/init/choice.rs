//! Shows the rehearsal of the proposed `[finish]`, and decides which of its steps are turned on.

use super::ask::{self, PromptInputReader};
use super::draft::ConfigDraft;
use super::search::{self, DEFAULT_WORKER_LIFETIME, DraftConfigTestLookups};
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::{self, last_result};
use discover::ProposedResumeWrites;
use discover::commented::{self, LateWorkerBehaviour};
use discover::write::ResumeConfigText;
use rehearsal::history::PaymentOperationRowKind::{Payment, Record};
use rehearsal::history::{PaymentOperationRowKind, RehearsedRecoveryStep};
use rehearsal::report::RehearsalReport;

pub struct ChosenFinish {
    /// The text of the sections that are turned on.
    pub active: Option<String>,
    /// The rehearsal of the resulting configuration.
    pub report: RehearsalReport,
    /// The columns, as `TABLE.COLUMN`, that the user has chosen to leave as they are.
    pub accepted: Vec<String>,
    /// The tables that the service writes and the proposal does not.
    pub left_out: Vec<String>,
}

impl ChosenFinish {
    pub fn off(report: RehearsalReport, left_out: Vec<String>) -> Self {
        Self {
            active: None,
            report,
            accepted: Vec::new(),
            left_out,
        }
    }
}

pub fn show_rehearsal(
    draft: &ConfigDraft<'_>,
    report: &RehearsalReport,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    if !draft.providers.is_empty() {
        let settings = draft
            .setup
            .resolve_settings(&draft.merged_config_text(ResumeConfigText::default())?.text)?;
        out.print_line("");
        rehearse::print_rehearsal_report(
            report,
            &last_result::summarise_rehearsal(report, &settings),
            out,
        );
        out.print_line("");
    }
    Ok(())
}

pub async fn choose_resume_write_config(
    draft: &ConfigDraft<'_>,
    finish: &ProposedResumeWrites,
    look_ups: &DraftConfigTestLookups,
    mut answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<ChosenFinish, Failure> {
    let can_write = !draft.providers.is_empty() && draft.proposed_mapping().has_writable_payments();
    let mut finish = if can_write {
        finish.clone()
    } else {
        ProposedResumeWrites::default()
    };
    // Without a link that works, no answer could turn `[finish]` on.
    let is_any_with = |kinds: &[PaymentOperationRowKind]| {
        let mut operations = look_ups.rehearsal.history.operations.iter();
        operations.any(|one| {
            kinds
                .iter()
                .all(|kind| one.row_as_written_for_outcome(*kind).is_some())
        })
    };
    let needs_link = draft.proposed_mapping().lacks_idempotency_link() || is_any_with(&[Record]);
    let is_linked = !needs_link || is_any_with(&[Record, Payment]);
    let kept = answers
        .as_deref_mut()
        .filter(|_| is_linked)
        .map(|answers| ask::ask_for_unknown_column_values(&mut finish, answers, out))
        .unwrap_or_default();
    let finish = &finish;
    let proven = search::rehearse_resume_steps(draft, finish, &kept, look_ups).await?;
    show_rehearsal(draft, &proven.report, out)?;
    let left_out = proven
        .left_out
        .as_ref()
        .map(|report| report.left_out.clone())
        .unwrap_or_default();
    if let Some(report) = proven.left_out {
        print_obstacles(report, out);
    }
    for step in RehearsedRecoveryStep::ALL {
        let unknown = finish.writes_for_step(step).unknown_columns();
        if is_linked
            && left_out.is_empty()
            && finish.writes_for_step(step).has_example
            && !unknown.is_empty()
        {
            out.print_line(&format!(
                "[finish.{}] stays off, because no rule was found for what your service writes to {}. \
                 Run unstuck init without --yes to supply that. The other values were learned:",
                step.as_str(),
                unknown.join(", ")
            ));
            out.print_lines(&commented::single_resume_step_toml(
                &draft.schema,
                finish,
                step,
            ));
        }
    }
    if proven.steps.is_empty() {
        return Ok(ChosenFinish::off(proven.report, left_out));
    }
    let sections = |late_worker: &LateWorkerBehaviour| {
        commented::enabled_resume_steps_toml(&draft.schema, finish, &proven.steps, late_worker)
    };
    let mut late_worker = LateWorkerBehaviour::LivesFor(DEFAULT_WORKER_LIFETIME.to_owned());
    let is_wanted = match answers {
        Some(answers) => {
            let is_wanted = draft.setup.args.finish
                || ask::ask_to_enable_resume_writes(&sections(&late_worker), answers, out);
            if is_wanted {
                late_worker =
                    ask::ask_how_long_late_worker_may_run(DEFAULT_WORKER_LIFETIME, answers, out)
                        .unwrap_or(late_worker);
            }
            is_wanted
        }
        None if draft.setup.args.finish => {
            out.print_line(&format!(
                "No row shows how long a worker outlives its lease, so a resume waits {DEFAULT_WORKER_LIFETIME} for it. Shorten \
                 `worker_life` if your service allows that."
            ));
            true
        }
        None => {
            out.print_line("That is with the proposed [finish]. To turn it on, run unstuck init --yes --finish.");
            false
        }
    };
    if is_wanted {
        return Ok(ChosenFinish {
            active: Some(sections(&late_worker)),
            report: proven.report,
            accepted: proven.accepted,
            left_out,
        });
    }
    let report = Box::pin(look_ups.rehearsal.build_report(&look_ups.session)).await?;
    Ok(ChosenFinish::off(report, left_out))
}

/// Prints why a step of the proposal stays off.
fn print_obstacles(mut report: RehearsalReport, out: &mut Out<'_>) {
    report.differences.retain(|one| one.step.is_some());
    if !report.differences.is_empty() {
        out.print_line(
            "These parts of the proposed [finish] do not pass, so their steps stay off:",
        );
        rehearse::print_rehearsal_differences(&report, out);
        out.print_line("");
    }
    if !report.not_compared.is_empty() {
        out.print_line("[finish] stays off while a table cannot be compared. Not judged:");
        let is_about_table =
            |line: &&String| report.not_compared.iter().any(|table| line.contains(table));
        for line in report.not_judged.iter().filter(is_about_table) {
            out.print_line(&format!("  {line}"));
        }
        out.print_line("");
    }
}
