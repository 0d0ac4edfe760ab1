//! Chooses the steps of `[finish]` that write the service's rows.

use discover::ProposedResumeWrites;
use discover::write::finish::{ASSUMED_WORKER_LIFE, Finish, Terms};
use engine::rehearse::Rehearsal;
use mapping::ColumnRoleSource;
use rehearsal::history::PaymentOperationRowKind::{self, Order, Payment, Record};
use rehearsal::history::{PaymentHistorySample, RehearsedRecoveryStep};
use rehearsal::report::RehearsalReport;

use super::{Chosen, Off, print_doubts, rehearse_config};
use crate::cli::init::ask::{PromptInputReader, finish as ask};
use crate::cli::init::draft::ConfigDraft;
use crate::cli::init::show::{format_mapped_field_source, print_wrapped};
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::print_rehearsal_differences;

pub(super) async fn choose(
    draft: &mut ConfigDraft<'_>,
    proposal: &ProposedResumeWrites,
    rehearsal: &Rehearsal,
    mut answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Chosen, Off> {
    if !draft.proposed_mapping().has_writable_payments() {
        return Err(Off::NoRow);
    }
    if let Some(off) = Off::for_missing_answers(rehearsal) {
        return Err(off);
    }
    if !proposal.has_paid_example() {
        return Err(Off::NoExample);
    }
    Box::pin(settle_other_tables(
        draft,
        proposal,
        rehearsal,
        answers.as_deref_mut(),
        out,
    ))
    .await?;
    // Without a link that works, no answer could turn `[finish]` on.
    let is_linked = has_working_link(draft, &rehearsal.history);
    let mut proposal = proposal.clone();
    let mut answered = draft.clone();
    if is_linked && let Some(answers) = &mut answers {
        let order = answered.found.related.order.as_mut();
        ask::ask_for_open_columns(&mut proposal, order, answers, out);
    }
    let guesses = proposal.guesses();
    if is_linked && !guesses.is_empty() {
        return Err(Off::Unproven(guesses));
    }
    let Chosen { finish, report } =
        Box::pin(rehearse(&answered, &proposal, rehearsal, out)).await?;
    // Only now may a typed status of the order count as paid.
    *draft = answered;
    let is_requested = draft.setup.args.finish;
    if !is_requested && answers.is_none() {
        return Err(Off::NotChosen(report.all_writes().agreed));
    }
    print_doubts(&report, out);
    let Some(answers) = answers else {
        let text = format!(
            "No row shows how long a worker outlives its lease, so a resume waits {ASSUMED_WORKER_LIFE} for it. Shorten \
             `worker_life` if your service allows that."
        );
        print_wrapped("", &text, out);
        return Ok(Chosen { finish, report });
    };
    if !is_requested && !ask::ask_to_turn_on(&finish, answers, out) {
        return Err(Off::NotChosen(report.all_writes().agreed));
    }
    let terms = ask_for_terms(draft, &finish, answers, out)?;
    let finish = finish.with_terms(terms);
    Ok(Chosen { finish, report })
}

fn has_working_link(draft: &ConfigDraft<'_>, history: &PaymentHistorySample) -> bool {
    let is_any_with = |kinds: &[PaymentOperationRowKind]| {
        let mut operations = history.operations.iter();
        operations.any(|operation| kinds.iter().all(|kind| operation.rows.contains_key(kind)))
    };
    let needs_link = draft.proposed_mapping().lacks_idempotency_link() || is_any_with(&[Record]);
    !needs_link || is_any_with(&[Record, Payment])
}

/// Fails if the service writes tables that no value could make up for, unless a person dismisses them.
async fn settle_other_tables(
    draft: &mut ConfigDraft<'_>,
    proposal: &ProposedResumeWrites,
    rehearsal: &Rehearsal,
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<(), Off> {
    let config = draft.merged_config_text()?.text;
    let Some(config) = proposal.rehearsal_of_known_values(&draft.schema, &config) else {
        // Nothing can be rehearsed, as when paying changes only other tables.
        let footprints = rehearsal.footprint.iter();
        let parts = footprints.flat_map(|all| all.parts_of(RehearsedRecoveryStep::Adopt));
        let tables: Vec<String> = parts.map(|part| part.table.name.clone()).collect();
        return if tables.is_empty() {
            Ok(())
        } else {
            Err(Off::OtherTables(tables))
        };
    };
    let mut report = match rehearse_config(draft.setup, Ok(config), rehearsal).await {
        // The values that are still open may be what it lacks.
        Err(Off::Unusable(_)) => return Ok(()),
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
    if draft.setup.may_set_up_resume() {
        print_doubts(&report, out);
    }
    if let Some(answers) = answers
        && !tables
            .iter()
            .any(|table| is_essential(table, draft, &rehearsal.history))
        && ask::ask_to_ignore_tables(&tables, answers, out)
    {
        draft.ignored_tables = tables;
        return Ok(());
    }
    Err(if report.left_out.is_empty() {
        Off::NotCompared(tables)
    } else {
        Off::OtherTables(report.left_out)
    })
}

/// Whether a table marks payments as paid, is mapped or stores idempotency keys, so that nobody may dismiss it.
fn is_essential(table: &String, draft: &ConfigDraft<'_>, history: &PaymentHistorySample) -> bool {
    let payments = draft.found.proposal.payments.as_ref();
    let paid = payments.and_then(|payments| payments.field_mapping_for_role("succeeded"));
    paid.is_some_and(|paid| format_mapped_field_source(&paid.source).contains(table))
        || history.unmapped_key_stores.contains(table)
        || history.tables.values().any(|mapped| mapped.name == *table)
}

/// Rehearses the complete steps, and drops the last one until the others pass.
async fn rehearse(
    draft: &ConfigDraft<'_>,
    proposal: &ProposedResumeWrites,
    rehearsal: &Rehearsal,
    out: &mut Out<'_>,
) -> Result<Chosen, Off> {
    // An answer may have added a paid status since the history was sampled.
    let mut rehearsal = rehearsal.clone();
    let sampled = rehearsal.history.tables.get_mut(&Order);
    if let Some((sampled, orders)) = sampled.zip(draft.proposed_mapping().orders) {
        sampled.paid_statuses = orders.mapped_values("paid").to_vec();
    }
    let config = draft.merged_config_text()?.text;
    let mut off = Off::Differs;
    let mut first_refusal: Option<RehearsalReport> = None;
    let mut next = proposal.trial(&draft.schema);
    let chosen = loop {
        let Some(trial) = next else {
            break Err(off);
        };
        off = match rehearse_config(draft.setup, trial.rehearsal(&config), &rehearsal).await {
            Ok(report) => {
                if let Some(finish) = trial.pass(&report) {
                    break Ok(Chosen { finish, report });
                }
                first_refusal.get_or_insert(report);
                Off::Differs
            }
            Err(unusable @ Off::Unusable(_)) => unusable,
            Err(off) => return Err(off),
        };
        next = trial.without_last_step();
    };
    if let Some(mut report) = first_refusal
        && draft.setup.may_set_up_resume()
    {
        // Those of the lookups are printed with the configuration's own rehearsal.
        report
            .differences
            .retain(|difference| difference.step.is_some());
        print_rehearsal_differences(&report, out);
    }
    chosen
}

/// Asks about the service's workers, and how a record without a charge may end.
fn ask_for_terms(
    draft: &ConfigDraft<'_>,
    finish: &Finish,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Result<Terms, Failure> {
    let mut terms = Terms {
        late_worker: ask::ask_about_late_workers(answers, out),
        ..Terms::default()
    };
    let proposal = &draft.found.proposal;
    let Some(records) = proposal.idempotency_table_if_separate() else {
        return Ok(terms);
    };
    if proposal.maps_provider_idempotency_key() {
        let config = draft.merged_config_text()?.text;
        let check = |command: &[String]| {
            let terms = Terms {
                retry_command: command.to_vec(),
                ..Terms::default()
            };
            let config = finish.clone().with_terms(terms).add_to(&config)?;
            let parsed = draft.setup.parse_config(&config);
            parsed.map(drop).map_err(|failure| failure.why)
        };
        terms.retry_command = ask::ask_for_retry_command(check, answers, out);
    }
    if finish.marks_as_failed()
        && let Some(points) = records.field_mapping_for_role("points")
        && let ColumnRoleSource::Parts(stages) = &points.source
        && let Some(before_call) = stages.get("not_sent")
        && !records.is_guess("points")
    {
        terms.send = ask::ask_about_send_fence(before_call, answers, out);
    }
    Ok(terms)
}
