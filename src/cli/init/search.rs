//! Completes the draft by rehearsing it, and keeps only what passes.

use super::draft::ConfigDraft;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse;
use engine::act::session::OperatorSession;
use engine::lookup::sent_keys::charges_with_keys;
use engine::rehearse::Rehearsal;
use payments::links::ChargeLinkColumn;
use provider::Adapter;
use rehearsal::history::SampledOperationOutcome;
use rehearsal::look_up::{RehearsalVerdict, SearchWithoutId};

/// The number of paid payments that are looked up at the provider to test a guessed setting.
const GUESSED_SETTING_SAMPLE_SIZE: usize = 5;

/// The ids, besides the payment id, that a service may send to the provider as its merchant reference.
const REFERENCE_COLUMN_CANDIDATES: [ChargeLinkColumn; 4] = [
    ChargeLinkColumn::Order,
    ChargeLinkColumn::OrderCode,
    ChargeLinkColumn::Reference,
    ChargeLinkColumn::Key,
];

/// The optional roles of the payments with which a wrong guess makes every lookup fail.
const DROPPABLE_GUESSES: [&str; 4] = ["provider", "provider_key", "provider_account", "reference"];

/// The provider lookups that `unstuck init` made to test a draft configuration, and the session that it used for them.
pub struct DraftConfigTestLookups {
    pub session: OperatorSession,
    pub rehearsal: Rehearsal,
}

impl DraftConfigTestLookups {
    /// Looks the sampled payments up with the draft as it stands.
    pub async fn look_up(draft: &ConfigDraft<'_>, out: &mut Out<'_>) -> Result<Self, Failure> {
        let started = Self::start_for_draft_config(draft).await?;
        started.look_up_payments(out).await
    }

    fn has_look_up_problems(&self) -> bool {
        let mut results = self.rehearsal.results.iter();
        self.rehearsal.has_failed_provider_settings_check()
            || results.any(|result| {
                matches!(result.verdict, RehearsalVerdict::Differs(_))
                    || result.without_id == SearchWithoutId::Impossible
            })
    }

    fn found_charges_without_differences(&self) -> bool {
        let mut results = self.rehearsal.results.iter();
        !self.has_look_up_problems() && results.any(|result| result.charge.is_some())
    }

    async fn start_for_draft_config(draft: &ConfigDraft<'_>) -> Result<Self, Failure> {
        let session = draft.open_rehearsal_session().await?;
        let rehearsal = match Rehearsal::begin(&session).await {
            Ok(rehearsal) => rehearsal,
            Err(why) => Rehearsal::for_unreadable_payment_history(&why),
        };
        Ok(Self { session, rehearsal })
    }

    /// Returns the column that the service sends to the provider as its merchant reference, if calibration has found it
    /// and the draft configuration does not link a charge field to that column yet.
    async fn detect_unlinked_merchant_ref_column(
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
            .found
            .links
            .link_for_id_kind(column.linked_id_kind())
            .is_none()
            .then_some(column)
    }

    /// Reduces the sample of past payments to the few paid ones that are needed to test a guessed setting.
    fn shrink_sample_to_few_paid_payments(mut self) -> Self {
        let operations = &mut self.rehearsal.history.operations;
        operations.retain(|operation| operation.outcome == SampledOperationOutcome::Paid);
        operations.truncate(GUESSED_SETTING_SAMPLE_SIZE);
        self
    }

    async fn look_up_payments(mut self, out: &mut Out<'_>) -> Result<Self, Failure> {
        rehearse::look_up_finished_payments(&mut self.rehearsal, &self.session, out).await?;
        Ok(self)
    }
}

/// Infers the lease, the idempotency key that is sent to the provider, and the merchant reference. Returns the provider
/// lookups that were made with the resulting configuration.
pub async fn infer_provider_lookup_settings(
    draft: &mut ConfigDraft<'_>,
    out: &mut Out<'_>,
) -> Result<DraftConfigTestLookups, Failure> {
    let before = draft.merged_config_text()?.text;
    let mut first = DraftConfigTestLookups::start_for_draft_config(draft).await?;
    let whole = first.rehearsal.clone();
    draft.found.map_expiry_column_as_lease_end(&whole.history);
    draft.found.drop_unused_open_states(&whole.history);
    if !draft.providers.is_empty() {
        first = first.shrink_sample_to_few_paid_payments();
        let crash = &mut first.rehearsal.history.crash;
        *crash = crash.with_charge_id_stored_before_crash();
        first = first.look_up_payments(out).await?;
        let by_id = &first.rehearsal;
        let charges = Box::pin(charges_with_keys(&first.session, by_id)).await;
        let charges: Vec<_> = charges.iter().map(Option::as_ref).collect();
        if let Some(key) = draft
            .found
            .infer_provider_idempotency_key(&by_id.history, &charges)
        {
            out.print_line(&format!(
                "  Your service sends the provider this idempotency key: {key}"
            ));
        }
    }
    // Sampling the history scans the tables, so it is done again only for another mapping.
    let mut look_ups = if draft.merged_config_text()?.text == before {
        first.rehearsal = whole;
        first.look_up_payments(out).await?
    } else {
        DraftConfigTestLookups::look_up(draft, out).await?
    };
    if !draft.providers.is_empty()
        && !look_ups.rehearsal.results.is_empty()
        && !look_ups.found_charges_without_differences()
        && let Some(better) = Box::pin(find_draft_that_finds_paid_payments(draft, out)).await
    {
        *draft = better;
        look_ups = DraftConfigTestLookups::look_up(draft, out).await?;
    }
    if draft.reference.is_none() {
        draft.reference = look_ups.detect_unlinked_merchant_ref_column(draft).await;
    }
    Ok(look_ups)
}

/// Returns the first variant of a draft configuration with which the provider finds a few paid payments.
async fn find_draft_that_finds_paid_payments<'a>(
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
    for role in DROPPABLE_GUESSES {
        let mut guess = draft.clone();
        let payments = guess.found.proposal.payments.as_mut();
        if payments
            .and_then(|payments| payments.remove_field_mapping(role))
            .is_some()
        {
            let finding = format!(
                "The guess for `{role}` was dropped, because the provider finds your payments only without it."
            );
            guesses.push((guess, finding));
        }
    }
    let unchanged = draft.merged_config_text().ok()?.text;
    for (guess, finding) in guesses {
        if guess.merged_config_text().is_ok_and(|merged| merged.text != unchanged)
            && let Ok(trial) = DraftConfigTestLookups::start_for_draft_config(&guess).await
            && let Ok(trial) = trial.shrink_sample_to_few_paid_payments().look_up_payments(out).await
            && trial.found_charges_without_differences()
            // The guess has to be what makes these payments agree.
            && !DraftConfigTestLookups::start_for_draft_config(draft).await.ok()?.shrink_sample_to_few_paid_payments().look_up_payments(out).await.ok()?.found_charges_without_differences()
        {
            out.print_line(&format!("  {finding}"));
            return Some(guess);
        }
    }
    None
}
