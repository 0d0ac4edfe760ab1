//! Completes the draft by rehearsing it, and keeps only what passes.

use super::ask::{self, AnswerReader};
use super::draft::ConfigDraft;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse;
use discover::ProposedResumeWrites;
use discover::commented::{self, LateWorkerBehaviour};
use discover::write::ResumeConfigText;
use engine::rehearse::Rehearsal;
use engine::session::Session;
use payments::evidence::Observed;
use payments::links::ChargeLinkColumn;
use provider::Adapter;
use rehearsal::history::{Outcome, RehearsedRecoveryStep};
use rehearsal::look_up::RehearsalVerdict;
use rehearsal::report::Report;

/// The number of paid payments that are looked up at the provider to test a guessed setting.
const PAYMENTS_TO_TEST_A_GUESS: usize = 5;

/// The ids, besides the payment id, that a service may send to the provider as its merchant reference.
const REFERENCE_COLUMN_CANDIDATES: [ChargeLinkColumn; 4] = [
    ChargeLinkColumn::Order,
    ChargeLinkColumn::OrderCode,
    ChargeLinkColumn::Reference,
    ChargeLinkColumn::Key,
];

/// Common templates of the idempotency key that a service sends to the provider. They are tried when no charge shows
/// its key.
const COMMON_PROVIDER_KEY_TEMPLATES: [&str; 4] = ["{key}", "{scope}:{key}", "{payment}", "{order}"];

/// How long a worker is assumed to keep running after its lease has ended, unless the user says otherwise.
pub const DEFAULT_WORKER_LIFETIME: &str = "30m";

/// The provider look-ups that test a draft configuration, and the session in which they were made.
pub struct RehearsalLookups {
    pub session: Session,
    pub rehearsal: Rehearsal,
}

/// The resume steps of a proposed `[finish]` section that pass the rehearsal on finished payments.
pub struct VerifiedResumeSteps {
    pub steps: Vec<RehearsedRecoveryStep>,
    /// The rehearsal report of the resume steps that passed, or of the whole proposal if none passed.
    pub report: Report,
    /// The rehearsal report of a resume step that was left out of the configuration.
    pub left_out: Option<Report>,
}

impl RehearsalLookups {
    pub fn found_charges(&self) -> Vec<Option<&Observed>> {
        let results = self.rehearsal.results.iter();
        results.map(|result| result.charge.as_ref()).collect()
    }

    fn has_differences(&self) -> bool {
        let mut results = self.rehearsal.results.iter();
        self.rehearsal.has_failed_calibration()
            || results.any(|result| matches!(result.verdict, RehearsalVerdict::Differs(_)))
    }

    fn agrees_with_provider(&self) -> bool {
        let mut results = self.rehearsal.results.iter();
        !self.has_differences() && results.any(|result| result.charge.is_some())
    }

    async fn begin_rehearsal(draft: &ConfigDraft<'_>) -> Result<Self, Failure> {
        let session = draft
            .open_rehearsal_session(ResumeConfigText::default())
            .await?;
        let rehearsal = match Rehearsal::begin(&session).await {
            Ok(rehearsal) => rehearsal,
            Err(why) => Rehearsal::for_unreadable_payment_history(&why),
        };
        Ok(Self { session, rehearsal })
    }

    /// Returns the column that the service sends to the provider as its merchant reference, if calibration has found it
    /// and the draft configuration does not link a charge field to that column yet.
    async fn detected_merchant_ref_column(
        &self,
        draft: &ConfigDraft<'_>,
    ) -> Option<ChargeLinkColumn> {
        let is_chosen =
            |adapter: &&Adapter| draft.provider.as_deref() == Some(adapter.name.as_str());
        let adapter = draft.providers.iter().find(is_chosen)?;
        let learned = self.rehearsal.calibration_reports(&self.session).await;
        let column = rehearse::corrections::merchant_reference_correction(
            adapter,
            learned.get(&adapter.name)?,
        )?;
        draft
            .links
            .link_for_id_kind(column.linked_id_kind())
            .is_none()
            .then_some(column)
    }

    /// Reduces the rehearsal's sample to a few paid payments.
    fn keep_few_paid_payments(mut self) -> Self {
        let operations = &mut self.rehearsal.history.operations;
        operations.retain(|operation| operation.outcome == Outcome::Paid);
        operations.truncate(PAYMENTS_TO_TEST_A_GUESS);
        self
    }

    async fn look_up_payments(mut self, out: &mut Out<'_>) -> Result<Self, Failure> {
        rehearse::look_up_finished_payments(&mut self.rehearsal, &self.session, out).await?;
        Ok(self)
    }
}

/// Infers the lease, the idempotency key that is sent to the provider, and the merchant reference. Returns the provider
/// look-ups that were made with the resulting configuration.
pub async fn infer_provider_lookup_settings(
    draft: &mut ConfigDraft<'_>,
    answers: Option<&mut AnswerReader<'_>>,
    out: &mut Out<'_>,
) -> Result<RehearsalLookups, Failure> {
    let first = RehearsalLookups::begin_rehearsal(draft).await?;
    draft.found.map_expiry_as_lease(&first.rehearsal.history);
    if !draft.providers.is_empty() {
        let mut by_id = first.keep_few_paid_payments();
        let crash = &mut by_id.rehearsal.history.crash;
        *crash = crash.with_charge_id_surviving();
        let by_id = by_id.look_up_payments(out).await?;
        if let Some(key) = draft
            .found
            .infer_provider_idempotency_key(&by_id.rehearsal.history, &by_id.found_charges())
        {
            out.print_line(&format!(
                "  Your service sends the provider this idempotency key: {key}"
            ));
        }
    }
    let mut look_ups = RehearsalLookups::begin_rehearsal(draft)
        .await?
        .look_up_payments(out)
        .await?;
    if look_ups.has_differences()
        && let Some(better) = Box::pin(find_working_config_variant(draft, out)).await
    {
        *draft = better;
        look_ups = RehearsalLookups::begin_rehearsal(draft)
            .await?
            .look_up_payments(out)
            .await?;
    }
    if draft.reference.is_none() {
        draft.reference = look_ups.detected_merchant_ref_column(draft).await;
    }
    if let Some(answers) = answers.filter(|_| !look_ups.agrees_with_provider())
        && ask::ask_for_provider_key(&mut draft.found.proposal, answers, out)
    {
        look_ups = RehearsalLookups::begin_rehearsal(draft)
            .await?
            .look_up_payments(out)
            .await?;
    }
    Ok(look_ups)
}

/// Returns the first variant of a draft configuration with which the provider finds a few paid payments.
async fn find_working_config_variant<'a>(
    draft: &ConfigDraft<'a>,
    out: &mut Out<'_>,
) -> Option<ConfigDraft<'a>> {
    let mut guesses: Vec<(ConfigDraft<'a>, String)> = Vec::new();
    for column in REFERENCE_COLUMN_CANDIDATES {
        let mut guess = draft.clone();
        guess.reference = Some(column);
        guesses.push((
            guess,
            format!("The provider finds your payments with reference = \"{column}\"."),
        ));
    }
    let proposal = &draft.found.proposal;
    let placeholders = proposal.provider_key_placeholders();
    for template in COMMON_PROVIDER_KEY_TEMPLATES
        .into_iter()
        .filter(|_| !proposal.has_provider_idempotency_key())
    {
        if template.split(':').all(|part| placeholders.contains(&part)) {
            let mut guess = draft.clone();
            guess
                .found
                .proposal
                .set_provider_key_template(template.to_owned());
            guesses.push((
                guess,
                format!("The provider finds your payments by the idempotency key {template}."),
            ));
        }
    }
    let unchanged = draft
        .merged_config_text(ResumeConfigText::default())
        .ok()?
        .text;
    for (guess, finding) in guesses {
        if guess.merged_config_text(ResumeConfigText::default()).is_ok_and(|merged| merged.text != unchanged)
            && let Ok(trial) = RehearsalLookups::begin_rehearsal(&guess).await
            && let Ok(trial) = trial.keep_few_paid_payments().look_up_payments(out).await
            && trial.agrees_with_provider()
            // The guess has to be what makes these payments agree.
            && !RehearsalLookups::begin_rehearsal(draft).await.ok()?.keep_few_paid_payments().look_up_payments(out).await.ok()?.agrees_with_provider()
        {
            out.print_line(&format!("  {finding}"));
            return Some(guess);
        }
    }
    None
}

/// Rehearses the resume steps of the proposed `[finish]` section. Marking as failed is turned on only together with
/// marking as paid. `kept` names the columns that the user has chosen to leave unchanged.
pub async fn rehearse_resume_steps(
    draft: &ConfigDraft<'_>,
    finish: &ProposedResumeWrites,
    kept: &[String],
    look_ups: &RehearsalLookups,
) -> Result<VerifiedResumeSteps, Failure> {
    let mut steps: Vec<RehearsedRecoveryStep> = RehearsedRecoveryStep::ALL
        .into_iter()
        .take_while(|step| finish.writes_for_step(*step).is_complete())
        .collect();
    let mut left_out = None;
    while !steps.is_empty() {
        let late_worker = LateWorkerBehaviour::LivesFor(DEFAULT_WORKER_LIFETIME.to_owned());
        let sections =
            commented::enabled_resume_steps_toml(&draft.schema, finish, &steps, &late_worker);
        let text = ResumeConfigText {
            active: Some(&sections),
            ..ResumeConfigText::default()
        };
        if let Ok(session) = draft.open_rehearsal_session(text).await {
            let report = Box::pin(look_ups.rehearsal.build_report(&session)).await?;
            if steps
                .iter()
                .all(|step| report.validates_step_ignoring_columns(*step, kept))
            {
                return Ok(VerifiedResumeSteps {
                    steps,
                    report,
                    left_out,
                });
            }
            left_out.get_or_insert(report);
        }
        steps.pop();
    }
    let report = Box::pin(look_ups.rehearsal.build_report(&look_ups.session)).await?;
    Ok(VerifiedResumeSteps {
        steps,
        report,
        left_out,
    })
}
