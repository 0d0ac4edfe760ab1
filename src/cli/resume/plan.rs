//! Plans resumes: finds the records, looks each one up, and saves the steps that can be carried out.

use std::collections::BTreeMap;

use super::page::PlanPage;
use super::payment_id::{PaymentIndex, TypedPayment, UnclearPayment};
use super::plan_files::PlanFiles;
use super::stated::{self, UnusableLine};
use super::{ResumeArgs, comparison, json, progress, proof, results, rowless, watch};
use crate::cli::order_number::{self, IfSeveral};
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::rehearse::last_result::LastRehearsalResult;
use config::settings::Settings;
use console::data::WriteMode;
use document::{Document, Text, Tone};
use engine::act::executor::LookupStorage;
use engine::act::session::{OperatorSession, RecordProcessingError};
use engine::clock;
use engine::group::{BacklogJob, BacklogNotes, Need, PlanningJob};
use engine::lookup::rowless::RowlessCharge;
use futures_util::future::join;
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{
    ChargedLeftOut, DraftPlan, LeftOut, PlanId, ProposedRecoveryStep, SavedPlan, Subtotal,
};
use guard::server::unmapped_key_table_warning;
use guard::uncharged::Chosen;
use monitor::readiness::comparison::Occasion;
use payments::application::RecordedPaidState;
use payments::ids::{OrderId, RecordId};
use payments::next_step::NextStep;
use payments::resume::NamedStep;
use payments::terms::Corrections;
use payments::time::{Instant, Seconds, format_duration};
use pgconnect::EnvVarReader;
use settlement::statements::StatedLine;
use store::in_one_message;

const NO_ENDPOINT: &str = "--step resend needs the endpoint's id. Set resend = \"we_…\" in [finish], and run unstuck install --apply.";

/// Whether a resume plan was saved, and if not, why.
pub enum PlanSaveOutcome {
    Plan {
        id: PlanId,
        expires_at: Instant,
    },
    /// No plan was saved, because no recovery step would change anything.
    Nothing,
    /// Recovery steps were planned, but they cannot be carried out here. The text gives the reason.
    Impossible(String),
}

/// Whether each record's payment and order were recorded as paid when `--watch` ended. A record that could not be read
/// is missing.
pub type PaidStateByRecord = BTreeMap<RecordId, RecordedPaidState>;

pub async fn run(
    args: &ResumeArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let lines = args
        .stated
        .as_deref()
        .map(|file| stated::read_lines(file, args.encoding))
        .transpose()?;
    let session = super::open_session(settings, variable, out).await?;
    match args.step {
        Some(NamedStep::Uncharged(_)) => proof::check_can_store(settings, &session)?,
        Some(NamedStep::Resend) if session.server.resend_endpoint.is_none() => {
            return Err(Failure::for_undetermined_result(NO_ENDPOINT));
        }
        Some(NamedStep::Resend) | None => {}
    }
    let keeping = if settings.acting == WriteMode::On && session.server.read_only.is_none() {
        LookupStorage::Database
    } else {
        LookupStorage::Memory
    };
    let mut planner = ResumePlanner {
        session: &session,
        keeping,
        step: args.step,
        gaps: Vec::new(),
        left_out: LeftOut::default(),
        rowless: Vec::new(),
        notes: BacklogNotes::default(),
        unusable: Vec::new(),
    };
    let proposals = match (lines, named_payment(args, &session).await?) {
        (Some(lines), _) => planner.plan_statements(lines, out).await?,
        (None, Some(id)) => vec![
            planner
                .plan_single_record(id, args.order.as_ref(), out)
                .await?,
        ],
        (None, None) => planner.plan_whole_backlog(settings, variable, out).await?,
    };
    let (origin, context) = (session.plan_origin(), &session.context);
    // The gaps are this command's error message.
    let mut draft = DraftPlan::new(origin, &proposals, Vec::new(), context, clock::now());
    draft.plan = draft.plan.leaving_out(planner.left_out.clone());
    let saved = save_plan(&proposals, &draft.plan, &session, variable)?;
    let check = crate::cli::connect::readiness_check(settings, &session.store, variable);
    let visibility = session.store.ensure_all_rows_visible();
    let (visible, readiness) = in_one_message(join(visibility, check.advise(Occasion::Plan))).await;
    if let Err(warning) = visible {
        planner.gaps.push(warning.to_string());
    }
    let last_rehearsal = LastRehearsalResult::load_for_settings(settings, variable)
        .map(|last| last.in_view_of(&readiness));
    let key_stores = &session.server.unmapped_key_stores;
    if !args.json && proposals.is_empty() {
        out.print(&planner.page_without_payments());
    } else if !args.json {
        let plan = PlanPage {
            proposals: &proposals,
            draft: &draft,
            saved: &saved,
            environment: &session.context.environment,
            now: clock::now().0,
        };
        let mut page = plan.build(|page| planner.add_caveats(page));
        if settings.acting == WriteMode::Off
            && proposals
                .iter()
                .any(|proposal| proposal.step == NextStep::Wait)
        {
            page.add_paragraph("A lookup is stored only with --act.");
        }
        // No rehearsal tries a retry, so its result says nothing about one.
        if let Some(last) = &last_rehearsal
            && !draft.plan.summary().planned.iter().any(Subtotal::is_retry)
        {
            last.add_to(&mut page);
        }
        let unmapped = key_stores
            .iter()
            .map(|table| unmapped_key_table_warning(table));
        for warning in readiness.warnings().chain(unmapped) {
            page.add_paragraph(Text::toned(Tone::Caution, warning));
        }
        if proposals.len() > 1 {
            page.add_verbose_hint("for the reasons");
        }
        out.print(&page);
    }
    let awaited = ids_with_unrecorded_charge(&proposals);
    let mut watched = PaidStateByRecord::new();
    if let Some(limit) = args.watch.filter(|_| !awaited.is_empty()) {
        if !args.json {
            results::print_waiting_notice(limit, out);
        }
        watched = planner.wait_for_order_updates(&awaited, limit).await;
    }
    if args.json {
        let mut plan = json::plan_json(&proposals, &saved, &watched);
        if let Some(fields) = plan.as_object_mut() {
            fields.insert(
                "rehearsal".to_owned(),
                last_rehearsal.map(|last| last.to_json()).into(),
            );
            fields.insert("readiness".to_owned(), readiness.warnings().collect());
            fields.insert("left_out".to_owned(), planner.notes.unpaid.into());
            fields.insert(
                "charged_left_out".to_owned(),
                json::left_out_json(&planner.left_out.charged),
            );
            fields.insert(
                "charges_without_row".to_owned(),
                planner.rowless.iter().map(rowless::to_json).collect(),
            );
            if args.stated.is_some() {
                let lines = planner.unusable.iter().map(UnusableLine::to_json);
                fields.insert("unusable_lines".to_owned(), lines.collect());
            }
            fields.insert("caveat".to_owned(), planner.notes.caveat.clone().into());
            fields.insert("unmapped_key_stores".to_owned(), key_stores.clone().into());
        }
        out.print_json(&plan);
    } else {
        results::print_watch_results(&watched, out);
    }
    if !planner.gaps.is_empty() {
        return Err(Failure::with_not_known_exit_code(planner.gaps.join("\n")));
    }
    let is_covered = |proposal: &ProposedRecoveryStep| match saved {
        PlanSaveOutcome::Plan { .. } if proposal.planned.is_some() => true,
        PlanSaveOutcome::Plan { .. }
        | PlanSaveOutcome::Nothing
        | PlanSaveOutcome::Impossible(_) => proposal.step == NextStep::Nothing,
    };
    let is_settled = |proposal: &ProposedRecoveryStep| {
        let rows = watched.get(&proposal.record.id);
        rows.map_or_else(|| is_covered(proposal), |rows| rows.is_recorded_as_paid())
    };
    let has_plan = matches!(saved, PlanSaveOutcome::Plan { .. });
    if (has_plan || planner.rowless.is_empty())
        && planner.unusable.is_empty()
        && proposals.iter().all(is_settled)
    {
        Ok(ExitCode::Ok)
    } else {
        Ok(ExitCode::Finding)
    }
}

async fn look_up_all(
    session: &OperatorSession,
    planning: &mut PlanningJob<'_>,
    count: usize,
    out: &mut Out<'_>,
) {
    let mut advance = progress::start_progress_bar("Looking up", count, out);
    while let Some(batch) =
        progress::while_asking("Looking up", session, Box::pin(planning.next_batch()), out).await
    {
        advance(batch.len(), out);
    }
}

/// Makes the further lookups that the proof of a requested step needs.
async fn complete_proofs(
    session: &OperatorSession,
    planning: &mut PlanningJob<'_>,
    out: &mut Out<'_>,
) {
    while let Some(pause) = planning.next_round() {
        proof::count_down(pause, planning, out).await;
        look_up_all(session, planning, pause.records, out).await;
    }
}

/// Returns the ids of the idempotency records whose charge the application has yet to record.
fn ids_with_unrecorded_charge(proposals: &[ProposedRecoveryStep]) -> Vec<&RecordId> {
    let awaited = proposals.iter().filter(|proposal| proposal.awaits_payment);
    awaited.map(|proposal| &proposal.record.id).collect()
}

fn save_plan(
    proposals: &[ProposedRecoveryStep],
    plan: &SavedPlan,
    session: &OperatorSession,
    variable: EnvVarReader<'_>,
) -> Result<PlanSaveOutcome, Failure> {
    if proposals.iter().all(|proposal| proposal.planned.is_none()) {
        let is_withheld = |proposal: &ProposedRecoveryStep| {
            proposal.withheld.and(proposal.step.correction()).is_some()
        };
        return Ok(if proposals.iter().any(is_withheld) {
            PlanSaveOutcome::Impossible(Corrections::TURNED_OFF.to_owned())
        } else {
            PlanSaveOutcome::Nothing
        });
    }
    if let Some(why) = session.resume_unavailable_reason() {
        return Ok(PlanSaveOutcome::Impossible(why.clone()));
    }
    Ok(PlanSaveOutcome::Plan {
        id: PlanFiles::locate(variable)?.save(plan, clock::now())?,
        expires_at: plan.expires_at(),
    })
}

/// Stores the order from `--order` in the planned recovery step, and fails if the database rows name another order.
fn apply_order_id_option(
    mut proposal: ProposedRecoveryStep,
    named: Option<&OrderId>,
) -> Result<ProposedRecoveryStep, Failure> {
    if let (Some(named), Some(stored)) = (named, &proposal.record.order)
        && named != stored
    {
        return Err(Failure::problem_or_refusal(format!(
            "{} belongs to order {stored}, not {named}. Leave out --order.",
            proposal.record.id
        )));
    }
    if let Some(step) = &mut proposal.planned {
        step.named_order = named.cloned();
    }
    Ok(proposal)
}

struct ResumePlanner<'a> {
    session: &'a OperatorSession,
    keeping: LookupStorage,
    step: Option<NamedStep>,
    /// A message for each thing that could not be determined during planning. If there is any, the recovery steps are
    /// still printed, but the command exits with code 3.
    gaps: Vec<String>,
    left_out: LeftOut,
    rowless: Vec<RowlessCharge>,
    notes: BacklogNotes,
    unusable: Vec<UnusableLine>,
}

impl ResumePlanner<'_> {
    fn page_without_payments(&self) -> Document {
        let mut page = Document::default();
        let is_all_clear =
            self.step.is_none() && self.left_out.charged.is_empty() && self.notes.caveat.is_none();
        if !self.unusable.is_empty() {
            page.add_title("No line of the file can be used, so there is no plan.");
        } else if self.gaps.is_empty() && is_all_clear {
            page.add_title(Text::toned(Tone::Good, "There is nothing to resume."));
            if !self.session.providers.is_empty() {
                let back = format_duration(self.session.context.policy.compare_back);
                page.add_paragraph(format!("To look for charges that are older than {back}, raise compare_back in [policy]."));
            }
        } else if self.gaps.is_empty() && self.rowless.is_empty() {
            page.add_title("No payment is stuck, so there is no plan.");
        } else if self.gaps.is_empty() {
            let verdict = "Customers were charged, but there is no payment row to resume.";
            page.add_title(Text::toned(Tone::Critical, verdict));
        }
        let reasons = self.left_out.charged.iter().map(ChargedLeftOut::sentence);
        page.add_note("Left out", reasons);
        self.add_caveats(&mut page);
        page
    }

    fn add_caveats(&self, page: &mut Document) {
        rowless::add_to(page, &self.rowless);
        for line in &self.unusable {
            page.add_paragraph(Text::toned(Tone::Caution, line.sentence()));
        }
        if let Some(caveat) = &self.notes.caveat {
            page.add_paragraph(caveat);
        }
        if self.notes.unpaid > 0 {
            page.add_paragraph(format!(
                "{} open payments were left out as abandoned, declined or still processing.",
                self.notes.unpaid
            ));
        }
    }

    async fn plan_single_record(
        &mut self,
        typed: RecordId,
        order: Option<&OrderId>,
        out: &mut Out<'_>,
    ) -> Result<ProposedRecoveryStep, Failure> {
        let id = resolve_record_id(self.session, typed).await?;
        if let Some(order) = order {
            self.session.store.remember_order_id(&id, order.clone());
        }
        match self.propose_recovery_step(&id, out).await {
            Ok(proposal) => apply_order_id_option(proposal, order),
            Err(missing @ RecordProcessingError::NoRecord(_)) => {
                let warning = self.session.store.ensure_all_rows_visible().await;
                warning.map_err(Failure::for_undetermined_result)?;
                Err(Failure::problem_or_refusal(missing.to_string()))
            }
            Err(why) => Err(Failure::for_undetermined_result(why)),
        }
    }

    /// Waits up to `limit` until the payment of each of these idempotency records, and its order if that is tracked,
    /// are recorded as paid. Returns the paid state that each record has after the wait.
    async fn wait_for_order_updates(
        &mut self,
        ids: &[&RecordId],
        limit: Seconds,
    ) -> PaidStateByRecord {
        let agrees = |record: &RecordWithHistory| {
            RecordedPaidState::from_record_detail(&record.detail).is_recorded_as_paid()
        };
        watch::poll_records_until_done(self.session, ids, limit, agrees).await;
        let mut watched = PaidStateByRecord::new();
        for id in ids {
            match self.session.read_record(id).await {
                Ok(record) => {
                    watched.insert(
                        (*id).clone(),
                        RecordedPaidState::from_record_detail(&record.detail),
                    );
                }
                Err(why) => self.gaps.push(format!("NOT KNOWN: {id}. {why}")),
            }
        }
        watched
    }

    async fn plan_statements(
        &mut self,
        lines: Vec<StatedLine>,
        out: &mut Out<'_>,
    ) -> Result<Vec<ProposedRecoveryStep>, Failure> {
        let file = stated::resolve(lines, self.session).await?;
        self.unusable = file.unusable;
        let mut planning = PlanningJob::stated(self.session, &file.statements, self.keeping);
        look_up_all(self.session, &mut planning, file.statements.len(), out).await;
        let bulk = planning.into_stated_proposals();
        self.gaps.extend(bulk.gaps);
        Ok(bulk.steps)
    }

    async fn plan_whole_backlog(
        &mut self,
        settings: &Settings,
        variable: EnvVarReader<'_>,
        out: &mut Out<'_>,
    ) -> Result<Vec<ProposedRecoveryStep>, Failure> {
        let session = self.session;
        let job = Box::pin(BacklogJob::start(session, self.step, self.keeping)).await;
        let mut job = job.map_err(Failure::for_undetermined_result)?;
        loop {
            match job.advance() {
                Need::Comparison => {
                    job.set_comparison(Box::pin(comparison::compare(settings, variable)).await?);
                }
                Need::Lookups(count) => look_up_all(session, &mut job.planning, count, out).await,
                Need::Nothing => break,
            }
        }
        complete_proofs(session, &mut job.planning, out).await;
        let bulk;
        (bulk, self.notes) = Box::pin(job.finish()).await;
        self.gaps.extend(bulk.gaps);
        self.left_out = bulk.left_out;
        let ends_uncharged = matches!(self.step, Some(NamedStep::Uncharged(_)));
        if !ends_uncharged {
            self.rowless =
                engine::lookup::rowless::with_orders(&session.store, bulk.rowless).await?;
            Box::pin(engine::lookup::rowless::add_payers(
                &session.providers,
                &mut self.rowless,
            ))
            .await;
        }
        // A shop whose handler inserts the rows has no open ones. Any other may only lack their mapping.
        let is_compared = session.server.records_rowless_charges()
            && self.notes.caveat.is_none()
            && !ends_uncharged;
        if let Some(why) = &self.notes.why_no_backlog
            && !is_compared
            && bulk.steps.is_empty()
            && self.rowless.is_empty()
        {
            return Err(Failure::for_undetermined_result(why));
        }
        Ok(bulk.steps)
    }

    /// Proposes the next recovery step for a single idempotency record. It fails only if the record cannot be read.
    async fn propose_recovery_step(
        &mut self,
        id: &RecordId,
        out: &mut Out<'_>,
    ) -> Result<ProposedRecoveryStep, RecordProcessingError> {
        let mut planning = PlanningJob::new(self.session, std::slice::from_ref(id), self.keeping)
            .asking_for(self.step, Chosen::ByName);
        let results = Box::pin(planning.next_batch()).await.unwrap_or_default();
        complete_proofs(self.session, &mut planning, out).await;
        let (proposal, gaps) = planning.into_proposed_step_for_one_payment().await;
        self.gaps.extend(gaps);
        proposal.ok_or_else(|| {
            let error = results.into_iter().find_map(|(_, result)| result.err());
            error.unwrap_or_else(|| RecordProcessingError::NoRecord(id.clone()))
        })
    }
}

/// Returns the payment that the arguments name by its order or its key, or `None` for `--all`.
async fn named_payment(
    args: &ResumeArgs,
    session: &OperatorSession,
) -> Result<Option<RecordId>, Failure> {
    match (&args.scope, &args.key) {
        (None, _) => Ok(None),
        (Some(scope), Some(key)) => Ok(Some(RecordId::new(scope, key))),
        (Some(number), None) => {
            let found =
                order_number::find_payment(&session.store, number, IfSeveral::Refuse).await?;
            found
                .map(Some)
                .ok_or_else(|| order_number::not_found(number))
        }
    }
}

/// Converts the command-line arguments `payment ID` to the id of that payment's idempotency record, if the payment
/// has one. Any other record id is returned unchanged.
async fn resolve_record_id(
    session: &OperatorSession,
    typed: RecordId,
) -> Result<RecordId, Failure> {
    if !typed.is_keyless_payment() {
        return Ok(typed);
    }
    let (id, scope) = (typed.key.as_str(), None);
    let literal = session.store.load_record_with_history(&typed).await?;
    if let Some(record) = literal.map(|history| history.detail.record)
        && record.id == typed
        && record.payment.is_none_or(|payment| payment.as_str() != id)
    {
        // A tenant really is called "payment".
        return Ok(typed);
    }
    let payment = TypedPayment { id, scope };
    let index = PaymentIndex::read(session, &[payment]).await?;
    match index.resolve(payment) {
        Ok(id) => Ok(id),
        Err(UnclearPayment::Unknown(_)) => Ok(typed),
        Err(why) => Err(Failure::problem_or_refusal(format!(
            "No plan, because {why}."
        ))),
    }
}
