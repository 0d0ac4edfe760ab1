//! Shows the rehearsal of the proposed `[finish]`, and decides which of its steps are turned on.

use super::ask::{self, PromptInputReader};
use super::draft::ConfigDraft;
use super::resend::{ResendChoice, find_endpoints};
use super::search::{self, DEFAULT_WORKER_LIFETIME, DraftConfigTestLookups};
use super::show::format_mapped_field_source;
use super::summary::FinishOff;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::{self, last_result};
use discover::ProposedResumeWrites;
use discover::commented::{self, LateWorkerBehaviour};
use discover::write::ResumeConfigText;
use rehearsal::history::PaymentOperationRowKind::{Payment, Record};
use rehearsal::history::{PaymentOperationRowKind, RehearsedRecoveryStep};
use rehearsal::paid_orders::names_fulfilment;
use rehearsal::report::RehearsalReport;

pub struct ChosenFinish {
    /// The text of the sections that are turned on.
    pub active: Option<String>,
    /// The rehearsal of the resulting configuration.
    pub report: RehearsalReport,
    /// The columns, as `TABLE.COLUMN`, that the user has chosen to leave as they are.
    pub accepted: Vec<String>,
    /// Why `[finish]` stays off.
    pub off: Option<FinishOff>,
}

impl ChosenFinish {
    /// Leaves `[finish]` as the file has it.
    pub fn unchanged(report: RehearsalReport, off: Option<FinishOff>) -> Self {
        Self {
            active: None,
            report,
            accepted: Vec::new(),
            off,
        }
    }

    /// The tables that the service writes and the proposal does not.
    pub fn left_out(&self) -> &[String] {
        if let Some(FinishOff::OtherTables(tables)) = &self.off {
            return tables;
        }
        &[]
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

/// Chooses who finishes a payment. A person is offered the webhook handler first. Without one, it is chosen only
/// where the rows cannot be written.
pub async fn choose_finish(
    draft: &mut ConfigDraft<'_>,
    finish: &ProposedResumeWrites,
    look_ups: &DraftConfigTestLookups,
    mut answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<ChosenFinish, Failure> {
    let settings = draft
        .setup
        .resolve_settings(&draft.merged_config_text(ResumeConfigText::default())?.text)?;
    let endpoints = Box::pin(find_endpoints(&settings, None, draft.setup.variable, out)).await;
    let is_asked = answers.is_some();
    if let Some(answers) = &mut answers
        && let Some(choice) = ask::ask_for_webhook_handler(&endpoints, answers, out)
    {
        return Box::pin(rehearse_resend(draft, &choice, look_ups, out)).await;
    }
    let writes = Box::pin(choose_row_writes(draft, finish, look_ups, answers, out)).await?;
    if is_asked || writes.off.is_none() || endpoints.is_empty() {
        return Ok(writes);
    }
    if draft.setup.args.finish
        && let Some(choice) = ResendChoice::if_unambiguous(&endpoints, &settings)
    {
        out.print_line(&format!(
            "The rows cannot be written, so resending webhooks to {} is tried.",
            choice.endpoint
        ));
        let resend = Box::pin(rehearse_resend(draft, &choice, look_ups, out)).await?;
        if resend.report.differences.is_empty() {
            return Ok(resend);
        }
    }
    out.print_line("If a webhook handler records your payments, run unstuck init without --yes.");
    Ok(writes)
}

async fn rehearse_resend(
    draft: &ConfigDraft<'_>,
    choice: &ResendChoice,
    look_ups: &DraftConfigTestLookups,
    out: &mut Out<'_>,
) -> Result<ChosenFinish, Failure> {
    let section = choice.section(&draft.schema);
    let finish = ResumeConfigText {
        active: Some(&section),
        ..ResumeConfigText::default()
    };
    let session = draft.open_rehearsal_session(finish).await?;
    let report = Box::pin(look_ups.rehearsal.build_report(&session)).await?;
    show_rehearsal(draft, &report, out)?;
    Ok(ChosenFinish {
        active: Some(section),
        ..ChosenFinish::unchanged(report, None)
    })
}

async fn choose_row_writes(
    draft: &mut ConfigDraft<'_>,
    finish: &ProposedResumeWrites,
    look_ups: &DraftConfigTestLookups,
    mut answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<ChosenFinish, Failure> {
    let without_finish = Box::pin(look_ups.rehearsal.build_report(&look_ups.session)).await?;
    if let Some(off) = Box::pin(find_obstacle(
        draft,
        finish,
        look_ups,
        answers.as_deref_mut(),
        out,
    ))
    .await?
    {
        show_rehearsal(draft, &without_finish, out)?;
        return Ok(ChosenFinish::unchanged(without_finish, Some(off)));
    }
    let mut finish = finish.clone();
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
    let mut kept = Vec::new();
    let order_before = draft.found.related.order.clone();
    if is_linked && let Some(answers) = &mut answers {
        let asked: Vec<String> = finish
            .adopt
            .unknown_columns()
            .into_iter()
            .map(Into::into)
            .collect();
        kept = ask::ask_for_unknown_column_values(
            &mut finish,
            draft.found.related.order.as_mut(),
            answers,
            out,
        );
        // The rehearsal objects to a status such as `fulfilled`, which a person has now vouched for.
        for (part, writes) in [
            (PaymentOperationRowKind::Order, &finish.adopt.order),
            (Payment, &finish.adopt.payment),
        ] {
            let vouched = writes.iter().filter(|(column, status)| {
                asked.contains(column) && status.as_str().is_some_and(names_fulfilment)
            });
            let table = look_ups.rehearsal.history.tables.get(&part);
            kept.extend(
                vouched.filter_map(|(column, _)| Some(format!("{}.{column}", table?.name))),
            );
        }
    }
    let finish = &finish;
    let proven = search::rehearse_resume_steps(draft, finish, &kept, look_ups).await?;
    show_rehearsal(draft, &proven.report, out)?;
    if let Some(report) = &proven.left_out {
        print_obstacles(report, out);
    }
    if proven.steps.is_empty() {
        // A status that did not pass must not come to count as paid.
        draft.found.related.order = order_before;
        let unknown = finish.adopt.unknown_columns().into_iter().map(|column| {
            let owner = if finish.adopt.order_statuses.contains_key(column) {
                "the order's"
            } else {
                "the value of"
            };
            format!("{owner} {column}")
        });
        let guesses: Vec<String> = unknown
            .chain(finish.adopt.guessed_roles.iter().cloned())
            .collect();
        let off = if guesses.is_empty() || !is_linked {
            FinishOff::Differs
        } else {
            FinishOff::Unproven(guesses)
        };
        return Ok(ChosenFinish::unchanged(proven.report, Some(off)));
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
            out.print_line("That is with the proposed [finish].");
            false
        }
    };
    if is_wanted {
        return Ok(ChosenFinish {
            active: Some(sections(&late_worker)),
            report: proven.report,
            accepted: proven.accepted,
            off: None,
        });
    }
    Ok(ChosenFinish::unchanged(
        without_finish,
        Some(FinishOff::NotChosen),
    ))
}

/// Returns what keeps `[finish]` off, whatever its values are. A person may dismiss the tables that are in the way.
async fn find_obstacle(
    draft: &mut ConfigDraft<'_>,
    finish: &ProposedResumeWrites,
    look_ups: &DraftConfigTestLookups,
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Option<FinishOff>, Failure> {
    if draft.providers.is_empty() {
        return Ok(Some(FinishOff::NoProvider));
    }
    if !draft.proposed_mapping().has_writable_payments() {
        return Ok(Some(FinishOff::NoRow));
    }
    if !finish.adopt.has_example {
        return Ok(Some(FinishOff::NoExample));
    }
    let Some(report) = Box::pin(search::find_tables_in_the_way(draft, finish, look_ups)).await?
    else {
        // Nothing could be rehearsed, as when paying changes only other tables.
        let parts = look_ups
            .rehearsal
            .footprint
            .iter()
            .flat_map(|footprint| footprint.parts_of(RehearsedRecoveryStep::Adopt));
        let tables: Vec<String> = parts.map(|part| part.table.name.clone()).collect();
        return Ok((finish.adopt.payment.is_empty() && !tables.is_empty())
            .then_some(FinishOff::OtherTables(tables)));
    };
    let tables = [report.left_out.as_slice(), &report.not_compared].concat();
    if tables.is_empty() {
        return Ok(None);
    }
    print_obstacles(&report, out);
    let history = &look_ups.rehearsal.history;
    let payments = draft.found.proposal.payments.as_ref();
    let paid = payments.and_then(|payments| payments.field_mapping_for_role("succeeded"));
    let is_essential = |table: &String| {
        paid.is_some_and(|paid| format_mapped_field_source(&paid.source).contains(table))
            || history.unmapped_key_stores.contains(table)
            || history.tables.values().any(|mapped| mapped.name == *table)
    };
    if let Some(answers) = answers
        && !tables.iter().any(is_essential)
        && ask::ask_to_ignore_tables(&tables, answers, out)
    {
        draft.ignored_tables = tables;
        return Ok(None);
    }
    Ok(Some(if report.left_out.is_empty() {
        FinishOff::NotCompared(tables)
    } else {
        FinishOff::OtherTables(report.left_out)
    }))
}

/// Prints why a step of the proposal stays off.
fn print_obstacles(report: &RehearsalReport, out: &mut Out<'_>) {
    let mut report = report.clone();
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
