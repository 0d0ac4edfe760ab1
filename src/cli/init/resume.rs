//! Sets up resuming: asks what no row shows, rehearses a `[finish]`, and turns it on if it passes.

mod off;
mod own_way;
mod questions;
mod resend;
mod rows;
mod terms;

use discover::ProposedResumeWrites;
use discover::write::finish::Finish;
use document::Document;
use engine::rehearse::Rehearsal;
use mapping::finish::DirectWriteAction;
use monitor::store_error::StoreError;
use payments::money::Money;
use rehearsal::history::RehearsedRecoveryStep::{Adopt, Fail};
use rehearsal::report::RehearsalReport;

use super::ask::PromptInputReader;
use super::draft::ConfigDraft;
use super::install::suggest_approval_limit;
use super::search::Lookups;
use super::setup::InitCommandContext;
use super::tables::TableSearch;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse;
pub use off::Off;
use terms::Terms;

const SET_UP_NOW: &str = "Set up resuming now? The dashboard works without it.";

const CHARGED_NOW: &str = "Customers are charged and not recorded right now.";

const MAY_WRITE: &str = "Turn this on, so that unstuck resume can write these values? Answer yes only if these rows are all \
    that your service changes when a payment ends that way. Check that in its code.";

/// The finished configuration, and what became of resuming.
#[derive(Default)]
pub struct Outcome {
    pub config: String,
    /// The rehearsal of this configuration, if resuming was wanted.
    pub report: Option<RehearsalReport>,
    pub off: Option<Off>,
    /// Why a `[finish]` cannot mark a payment as failed.
    pub fail_off: Option<Off>,
    pub approval_limit: Option<Money>,
}

/// Chooses the parts of a `[finish]`, each beside those before it.
struct Chooser<'c, 'd, 'i, 'w> {
    draft: &'c mut ConfigDraft<'d>,
    rehearsal: &'c Rehearsal,
    /// What the rows show, with the values that they do not prove.
    whole: ProposedResumeWrites,
    /// The same without the new rows that have such a value.
    proposal: ProposedResumeWrites,
    chosen: Vec<Finish>,
    answers: Option<&'c mut PromptInputReader<'i>>,
    out: &'c mut Out<'w>,
}

/// Asks whether to set up resuming, unless the command line or the configuration has decided that.
pub fn is_wanted(
    draft: &ConfigDraft<'_>,
    has_unrecorded_charges: bool,
    answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> bool {
    if draft.setup.has_finish || draft.setup.args.finish {
        return true;
    }
    let (None, Some(answers)) = (Off::for_any_finish(draft), answers) else {
        return false;
    };
    if has_unrecorded_charges {
        return answers.confirm(&format!("{CHARGED_NOW} {SET_UP_NOW}"), "yes", out) == Some(true);
    }
    answers.agrees(SET_UP_NOW, out)
}

pub fn postpone(draft: &ConfigDraft<'_>) -> Result<Outcome, Failure> {
    Ok(Outcome {
        config: draft.merged_config_text()?,
        off: Some(Off::for_any_finish(draft).unwrap_or(Off::Postponed)),
        ..Outcome::default()
    })
}

pub async fn set_up(
    search: &mut TableSearch<'_>,
    draft: &mut ConfigDraft<'_>,
    mut answers: Option<&mut PromptInputReader<'_>>,
    out: &mut Out<'_>,
) -> Result<Outcome, Failure> {
    let setup = draft.setup;
    if let (None, Some(answers)) = (Off::for_any_finish(draft), &mut answers) {
        Box::pin(questions::ask(search, draft, answers, out)).await?;
    }
    let Lookups {
        session,
        mut rehearsal,
    } = Box::pin(Lookups::begin(draft)).await?;
    rehearse::look_up_finished_payments(&mut rehearsal, &session, out).await?;
    if draft.proposed_mapping().has_writable_payments() {
        rehearse::find_footprint(&mut rehearsal, &session, out).await?;
    }
    let footprint = rehearsal.footprint.clone().unwrap_or_default();
    let history = &rehearsal.history;
    let whole =
        ProposedResumeWrites::infer(&draft.found, history, &rehearsal.charges(), &footprint);
    let mut proposal = whole.clone();
    proposal.drop_unlearned_inserts();
    let chooser = Chooser {
        whole,
        proposal,
        draft,
        rehearsal: &rehearsal,
        chosen: Vec::new(),
        answers: answers.as_deref_mut(),
        out,
    };
    let mut outcome = Box::pin(chooser.choose()).await?;
    if let (None, Some(answers)) = (&outcome.off, answers) {
        let config = &mut outcome.config;
        let terms = Terms {
            search,
            draft,
            rehearsal: &rehearsal,
            config,
            answers,
            out,
        };
        Box::pin(terms.ask(history.crash.has_lease)).await?;
    }
    // A configuration that cannot be read back is never written.
    let settings = setup.resolve_settings(&outcome.config);
    let settings = settings.map_err(|failure| setup.config_left_unchanged_failure(&failure.why))?;
    if !draft.providers.is_empty() {
        let (session, _) = rehearse::open_rehearsal_session(&settings, setup.variable).await?;
        let rehearsal = with_paid_statuses(&rehearsal, draft);
        let report = Box::pin(rehearsal.build_report(&session)).await?;
        rehearse::print_rehearsal_differences(&report, out);
        outcome.report = Some(report);
    }
    if let Some(problem) = &history.expired_records {
        out.print_line(&format!("Warning about the {problem}"));
    }
    outcome.approval_limit = suggest_approval_limit(history);
    Ok(outcome)
}

impl Chooser<'_, '_, '_, '_> {
    /// Turns a `[finish]` on, or adds to it.
    async fn choose(mut self) -> Result<Outcome, Failure> {
        let mut outcome = Outcome::default();
        let finish = self.draft.settings()?.mapping.and_then(|own| own.finish);
        let has_step = |step| (finish.as_ref()).is_some_and(|own| own.steps.contains_key(&step));
        match finish.as_ref().map(|own| &own.application) {
            None => outcome.off = Box::pin(self.choose_way()).await.err(),
            Some(Some(step))
                if step.resend.is_none()
                    && step.event.is_some()
                    && !has_step(DirectWriteAction::Adopt) =>
            {
                Box::pin(self.add_resend(step.event.as_deref())).await?;
            }
            Some(_) => {}
        }
        let can_fail = has_step(DirectWriteAction::Fail);
        if outcome.off.is_none() && !can_fail {
            outcome.fail_off = Box::pin(self.add_step(Fail)).await.err();
        }
        let is_adopt_learned = !self.draft.setup.has_finish
            && (self.chosen.first()).is_some_and(|part| !part.step_section().is_empty());
        if !self.is_confirmed() {
            // What a person has named or written needs no confirmation.
            self.chosen.retain(|part| part.step_section().is_empty());
            outcome.fail_off = Some(Off::NotChosen);
            if is_adopt_learned {
                self.chosen.clear();
                outcome.off = Some(Off::NotChosen);
            }
        }
        outcome.config = self.config()?;
        Ok(outcome)
    }

    /// The draft with the parts that are chosen so far.
    fn config(&self) -> Result<String, Failure> {
        let mut parts = self.chosen.iter();
        let config = parts.try_fold(self.draft.merged_config_text()?, |config, part| {
            part.add_to(&config)
        });
        config.map_err(|why| self.draft.setup.config_left_unchanged_failure(&why))
    }

    /// Whether `--finish` or a person allows the chosen steps to write rows.
    fn is_confirmed(&mut self) -> bool {
        let sections: String = self.chosen.iter().map(Finish::step_section).collect();
        let is_requested = self.draft.setup.args.finish;
        let (false, Some(answers)) = (sections.is_empty(), &mut self.answers) else {
            return sections.is_empty() || is_requested;
        };
        self.out.print_lines(&sections);
        is_requested || answers.agrees(MAY_WRITE, self.out)
    }

    /// Chooses who marks a payment as paid. A person is offered the webhook handler first. Without one, it is chosen only
    /// where the rows cannot be written.
    async fn choose_way(&mut self) -> Result<(), Off> {
        // A status that is proven to follow the payment is a paid one, however few orders have it.
        if let Some(order) = &mut self.draft.found.related.order {
            for (column, status) in self.proposal.order_constants() {
                order.add_paid_status(column, status);
            }
        }
        if let Some(off) = Off::for_any_finish(self.draft) {
            return Err(off);
        }
        if self.answers.is_some() {
            if Box::pin(self.add_resend(None)).await? {
                return Ok(());
            }
            return Box::pin(self.add_step(Adopt)).await;
        }
        let added = Box::pin(self.add_step(Adopt)).await;
        if matches!(added, Ok(()) | Err(Off::NotKnown(_)))
            || !Box::pin(self.add_resend(None)).await?
        {
            return added;
        }
        Ok(())
    }
}

/// An answer may have added a paid status of the orders since the history was sampled.
fn with_paid_statuses(rehearsal: &Rehearsal, draft: &ConfigDraft<'_>) -> Rehearsal {
    let mut rehearsal = rehearsal.clone();
    let orders = rehearsal::history::PaymentOperationRowKind::Order;
    let sampled = rehearsal.history.tables.get_mut(&orders);
    if let Some((sampled, orders)) = sampled.zip(draft.proposed_mapping().orders) {
        for status in orders.mapped_values("paid") {
            if !sampled.paid_statuses.contains(status) {
                sampled.paid_statuses.push(status.clone());
            }
        }
    }
    rehearsal
}

/// Compares the `[finish]` of a configuration with the payments that have been looked up.
async fn rehearse_config(
    setup: &InitCommandContext<'_>,
    config: Result<String, String>,
    rehearsal: &Rehearsal,
) -> Result<RehearsalReport, Off> {
    let config = config.map_err(Off::NotLearned)?;
    if let Some(mistakes) = setup.describe_mistakes(&config) {
        return Err(Off::NotLearned(format!("of a mistake in {mistakes}")));
    }
    let settings = setup.resolve_settings(&config);
    let settings = settings.map_err(|failure| Off::NotLearned(failure.why))?;
    match rehearse::open_rehearsal_session(&settings, setup.variable).await {
        Ok((session, _)) => Ok(Box::pin(rehearsal.build_report(&session)).await?),
        Err(StoreError::CannotAnswer { why }) => Err(Off::NotLearned(why)),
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
