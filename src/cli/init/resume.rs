//! Sets up resuming: asks what no row shows, rehearses a `[finish]`, and turns it on if it passes.

mod additions;
mod off;
pub mod resend;
mod rows;

use discover::write::finish::Finish;
use discover::write::{self, FinishOffer, MergedConfig};
use discover::{Basis, ProposedResumeWrites, STRIPE, commented};
use document::Document;
use engine::rehearse::Rehearsal;
use guard::server::unmapped_key_table_warning;
use monitor::store_error::StoreError;
use payments::money::Money;
use rehearsal::report::RehearsalReport;

use super::ask::{self, PromptInputReader};
use super::draft::ConfigDraft;
use super::install::suggest_approval_limit;
use super::search::{self, DraftConfigTestLookups};
use super::setup::InitCommandContext;
use super::show::print_wrapped;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse;
pub use additions::Addition;
pub use off::Off;

/// What this run has learned about how long after its creation a payment can be charged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastSendAfter {
    /// A lease or the configuration says it, or resuming is off.
    NotAsked,
    /// A person has said it just now, so the database does not have it yet.
    Answered,
    Missing,
}

pub const SET_UP_NOW: &str =
    "Set up resuming now? The dashboard works without it, and nothing is written to your database.";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timing {
    Now,
    Later,
}

/// The finished configuration, and what became of resuming.
pub struct Outcome {
    pub config: String,
    /// The proposed lines that were not written, because the file already has their sections.
    pub suggestions: String,
    /// The rehearsal of this configuration, if it has a provider.
    pub report: Option<RehearsalReport>,
    pub off: Option<Off>,
    /// What could be added to the `[finish]` of the file, and was not asked for.
    pub not_added: Vec<Addition>,
    pub last_send_after: LastSendAfter,
    pub approval_limit: Option<Money>,
}

struct Chosen {
    finish: Finish,
    report: RehearsalReport,
}

/// Asks whether to set up resuming, unless the command line or the configuration has decided that.
pub fn ask_when(
    draft: &ConfigDraft<'_>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Timing {
    if draft.setup.has_finish {
        return Timing::Now;
    }
    let is_possible = Off::for_any_finish(draft).is_none();
    if is_possible && (draft.setup.args.finish || answers.agrees(SET_UP_NOW, out)) {
        return Timing::Now;
    }
    Timing::Later
}

pub async fn set_up(
    draft: &mut ConfigDraft<'_>,
    timing: Timing,
    mut answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Outcome, Failure> {
    let mut look_ups = Box::pin(search::infer_provider_lookup_settings(draft, out)).await?;
    if timing == Timing::Now
        && let Some(answers) = &mut answers
    {
        let before = draft.merged_config_text()?.text;
        ask_about_provider(draft, answers, out)?;
        if draft.merged_config_text()?.text != before {
            look_ups = Box::pin(DraftConfigTestLookups::look_up(draft, out)).await?;
        }
    }
    let DraftConfigTestLookups { session, rehearsal } = &mut look_ups;
    if timing == Timing::Now && draft.proposed_mapping().has_writable_payments() {
        rehearse::find_footprint(rehearsal, session, out).await?;
    }
    let footprint = rehearsal.footprint.clone().unwrap_or_default();
    let (history, charges) = (&rehearsal.history, rehearsal.charges());
    let proposal = ProposedResumeWrites::infer(&draft.found, history, &charges, &footprint);
    let mut outcome = if draft.setup.has_finish {
        let mut outcome = Outcome::new(draft.merged_config_text()?, None);
        Box::pin(additions::offer(
            draft,
            &proposal,
            rehearsal,
            &mut outcome,
            answers.as_deref_mut(),
            out,
        ))
        .await?;
        outcome
    } else {
        let outcome = add_finish(
            draft,
            &proposal,
            rehearsal,
            timing,
            answers.as_deref_mut(),
            out,
        );
        Box::pin(outcome).await?
    };
    let setup = draft.setup;
    if outcome.off.is_none() && !history.crash.has_lease {
        settle_last_send_after(setup, &mut outcome, answers, out)?;
    }
    // A configuration that cannot be read back is never written.
    let settings = setup.resolve_settings(&outcome.config);
    let settings = settings.map_err(|failure| setup.config_left_unchanged_failure(&failure.why))?;
    let (session, _) = rehearse::open_rehearsal_session(&settings, setup.variable).await?;
    if outcome.report.is_none() && !draft.providers.is_empty() {
        let report = Box::pin(rehearsal.build_report(&session)).await?;
        if timing == Timing::Now && setup.may_set_up_resume() {
            rehearse::print_rehearsal_differences(&report, out);
        }
        outcome.report = Some(report);
    }
    for table in &session.server.unmapped_key_stores {
        print_wrapped("", &unmapped_key_table_warning(table), out);
    }
    // A rehearsal has reported the link already.
    if let (None, Some((what, fix))) = (&outcome.report, &history.broken_link) {
        out.print_line(&format!(
            "Warning about the link: {what}. To fix it, {fix}."
        ));
    }
    if let Some(problem) = &history.expired_records {
        out.print_line(&format!("Warning about the {problem}"));
    }
    outcome.approval_limit = suggest_approval_limit(history);
    Ok(outcome)
}

impl Outcome {
    fn new(merged: MergedConfig, off: Option<Off>) -> Self {
        Self {
            config: merged.text,
            suggestions: merged.suggestions,
            report: None,
            off,
            not_added: Vec::new(),
            last_send_after: LastSendAfter::NotAsked,
            approval_limit: None,
        }
    }
}

/// Asks a service with idempotency records for the settings without which a record that has no successful charge
/// cannot end.
fn ask_about_provider(
    draft: &mut ConfigDraft<'_>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    let proposal = &mut draft.found.proposal;
    if proposal.idempotency_table_if_separate().is_none() {
        return Ok(());
    }
    let placeholders = proposal.provider_key_placeholders();
    if !proposal.maps_provider_idempotency_key()
        && let Some(template) = ask::recovery::ask_for_provider_key(&placeholders, answers, out)
    {
        proposal.set_provider_key_template(template, Basis::Answered);
    }
    for adapter in &draft.providers {
        let name = adapter.name.as_str();
        if adapter.kind != STRIPE || write::has_provider_key(&draft.base, name, "confirms") {
            continue;
        }
        let who = match answers.confirm(ask::finish::IS_DECLINE_FINAL, "no", out) {
            Some(true) => "server",
            Some(false) => "customer",
            None => break,
        };
        draft.base = write::set_provider_key(&draft.base, name, "confirms", who)
            .map_err(|why| draft.setup.config_left_unchanged_failure(&why))?;
    }
    Ok(())
}

fn settle_last_send_after(
    setup: &InitCommandContext<'_>,
    outcome: &mut Outcome,
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<(), Failure> {
    let settings = setup.resolve_settings(&outcome.config);
    let settings = settings.map_err(|failure| setup.config_left_unchanged_failure(&failure.why))?;
    if settings.policy.last_send_after.is_some() {
        return Ok(());
    }
    let Some(period) =
        answers.and_then(|answers| ask::recovery::ask_for_last_send_after(answers, out))
    else {
        outcome.last_send_after = LastSendAfter::Missing;
        return Ok(());
    };
    outcome.last_send_after = LastSendAfter::Answered;
    outcome.config = write::set_last_send_after(&outcome.config, &period)
        .map_err(|why| setup.config_left_unchanged_failure(&why))?;
    Ok(())
}

/// Turns a `[finish]` on, or else leaves the proposal in the file as a comment.
async fn add_finish(
    draft: &mut ConfigDraft<'_>,
    proposal: &ProposedResumeWrites,
    rehearsal: &Rehearsal,
    timing: Timing,
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Outcome, Failure> {
    // A status that is proven to follow the payment is a paid one, however few orders have it.
    if let Some(order) = &mut draft.found.related.order {
        for (column, status) in proposal.order_constants() {
            order.add_paid_status(column, status);
        }
    }
    let obstacle = Off::for_any_finish(draft);
    if timing == Timing::Later {
        let off = obstacle.unwrap_or(Off::Postponed);
        return Ok(Outcome::new(draft.merged_config_text()?, Some(off)));
    }
    let chosen = match obstacle {
        Some(off) => Err(off),
        None => Box::pin(choose(draft, proposal, rehearsal, answers, out)).await,
    };
    let commented = commented::commented_out_resume_config(
        &draft.schema,
        &draft.proposed_mapping(),
        proposal,
        chosen.as_ref().err().map_or(&[], Off::left_out),
    );
    let mut merged = draft.merged_config_text()?;
    match chosen {
        Ok(Chosen { finish, report }) => {
            merged
                .turn_on(&finish, &commented)
                .map_err(|why| draft.setup.config_left_unchanged_failure(&why))?;
            Ok(Outcome {
                report: Some(report),
                ..Outcome::new(merged, None)
            })
        }
        Err(off) => {
            // A person has just asked for it, so it was not removed from the file on purpose.
            if draft.setup.is_interactive() && merged.offer == FinishOffer::Suggestions {
                merged.offer = FinishOffer::File;
            }
            merged.offer_finish(&commented);
            Ok(Outcome::new(merged, Some(off)))
        }
    }
}

/// Chooses who finishes a payment. A person is offered the webhook handler first. Without one, it is chosen only
/// where the rows cannot be written.
async fn choose(
    draft: &mut ConfigDraft<'_>,
    proposal: &ProposedResumeWrites,
    rehearsal: &Rehearsal,
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Chosen, Off> {
    let setup = draft.setup;
    let settings = setup.resolve_settings(&draft.merged_config_text()?.text)?;
    let endpoints = Box::pin(resend::find_endpoints(&settings, None, setup.variable, out)).await;
    if let Some(answers) = answers {
        let Some(handler) = ask::finish::ask_for_handler(&endpoints, answers, out) else {
            return Box::pin(rows::choose(draft, proposal, rehearsal, Some(answers), out)).await;
        };
        let finish = Finish::answered(&draft.schema, handler);
        let config = finish.add_to(&draft.merged_config_text()?.text);
        let report = rehearse_config(setup, config, rehearsal).await?;
        print_doubts(&report, out);
        return Ok(Chosen { finish, report });
    }
    let off = match Box::pin(rows::choose(draft, proposal, rehearsal, None, out)).await {
        Err(off) if !matches!(off, Off::NotKnown(_)) && !endpoints.is_empty() => off,
        chosen => return chosen,
    };
    if setup.args.finish
        && let Some(trial) = resend::unattended_trial(&endpoints, &settings)
    {
        let config = trial.rehearsal(&draft.merged_config_text()?.text);
        let report = rehearse_config(setup, config, rehearsal).await?;
        print_doubts(&report, out);
        if let Some(finish) = trial.pass(&report) {
            return Ok(Chosen { finish, report });
        }
    }
    out.print_line("If a webhook handler records your payments, run unstuck init without --yes.");
    Err(off)
}

/// Compares the `[finish]` of a configuration with the payments that have been looked up.
async fn rehearse_config(
    setup: &InitCommandContext<'_>,
    config: Result<String, String>,
    rehearsal: &Rehearsal,
) -> Result<RehearsalReport, Off> {
    let settings = setup.resolve_settings(&config.map_err(Off::Unusable)?);
    let settings = settings.map_err(|failure| Off::Unusable(failure.why))?;
    match rehearse::open_rehearsal_session(&settings, setup.variable).await {
        Ok((session, _)) => Ok(Box::pin(rehearsal.build_report(&session)).await?),
        Err(StoreError::CannotAnswer { why }) => Err(Off::Unusable(why)),
        Err(why) => Err(why.into()),
    }
}

/// Prints what speaks against a `[finish]` that is about to be turned on, and what its rehearsal could not see.
fn print_doubts(report: &RehearsalReport, out: &mut Out<'_>) {
    rehearse::print_rehearsal_differences(report, out);
    let mut page = Document::default();
    page.add_list("The rehearsal did not judge:", &report.not_judged);
    out.print(&page);
}
