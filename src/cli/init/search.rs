//! Completes the draft with what the lookups of a few paid payments prove: the key and the reference that the provider gets.

use super::draft::ConfigDraft;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse;
use discover::Basis;
use engine::act::session::OperatorSession;
use engine::rehearse::Rehearsal;
use engine::rehearse::sent_keys::charges_with_keys;
use payments::links::ChargeLinkColumn;
use rehearsal::history::SampledOperationOutcome;
use rehearsal::look_up::{RehearsalVerdict, SearchWithoutId};

/// The number of paid payments that are looked up at the provider to test a setting.
const SAMPLE_SIZE: usize = 5;

/// The ids, besides the payment id, that a service may send to the provider as its merchant reference.
const REFERENCES: [ChargeLinkColumn; 4] = [
    ChargeLinkColumn::Order,
    ChargeLinkColumn::OrderCode,
    ChargeLinkColumn::Reference,
    ChargeLinkColumn::Key,
];

/// The service's finished payments as a draft reads them, and the session that looks them up.
pub struct Lookups {
    pub session: OperatorSession,
    pub rehearsal: Rehearsal,
}

impl Lookups {
    pub async fn begin(draft: &ConfigDraft<'_>) -> Result<Self, Failure> {
        let session = draft.open_rehearsal_session().await?;
        let rehearsal = match Rehearsal::begin(&session).await {
            Ok(rehearsal) => rehearsal,
            Err(why) => Rehearsal::for_unreadable_payment_history(&why),
        };
        Ok(Self { session, rehearsal })
    }

    async fn look_up_few(&mut self, out: &mut Out<'_>) -> Result<(), Failure> {
        let operations = &mut self.rehearsal.history.operations;
        operations.retain(|operation| operation.outcome == SampledOperationOutcome::Paid);
        operations.truncate(SAMPLE_SIZE);
        Ok(rehearse::look_up_finished_payments(&mut self.rehearsal, &self.session, out).await?)
    }

    async fn try_draft(draft: &ConfigDraft<'_>, out: &mut Out<'_>) -> Result<Self, Failure> {
        let mut lookups = Self::begin(draft).await?;
        lookups.look_up_few(out).await?;
        Ok(lookups)
    }

    fn find_the_charges(&self) -> bool {
        let results = &self.rehearsal.results;
        let has_problem = results.iter().any(|result| {
            matches!(result.verdict, RehearsalVerdict::Differs(_))
                || result.without_id == SearchWithoutId::Impossible
        });
        !has_problem
            && !self.rehearsal.has_failed_provider_settings_check()
            && results.iter().any(|result| result.charge.is_some())
    }

    /// Returns the id that calibration has found in the provider's reference, unless the draft links that id already.
    async fn unlinked_reference(&self, draft: &ConfigDraft<'_>) -> Option<ChargeLinkColumn> {
        let mut adapters = draft.providers.iter();
        let adapter = adapters.find(|one| draft.provider.as_deref() == Some(one.name.as_str()))?;
        let learned = self.rehearsal.calibration_reports(&self.session).await;
        let learned = learned.get(&adapter.name)?;
        let column = rehearse::corrections::merchant_reference_correction(adapter, learned)?;
        let link = draft.found.links.link_for_id_kind(column.linked_id_kind());
        link.is_none().then_some(column)
    }
}

pub async fn complete(draft: &mut ConfigDraft<'_>, out: &mut Out<'_>) -> Result<(), Failure> {
    let mut by_id = Lookups::begin(draft).await?;
    let history = &mut by_id.rehearsal.history;
    draft.found.map_expiry_column_as_lease_end(history);
    draft.found.drop_unused_open_states(history);
    if draft.providers.is_empty() || history.operations.is_empty() {
        return Ok(());
    }
    history.crash = history.crash.with_charge_id_stored_before_crash();
    by_id.look_up_few(out).await?;
    let charges = Box::pin(charges_with_keys(&by_id.session, &by_id.rehearsal)).await;
    let charges: Vec<_> = charges.iter().map(Option::as_ref).collect();
    let history = &by_id.rehearsal.history;
    draft
        .found
        .infer_provider_idempotency_key(history, &charges);

    let lookups = Box::pin(Lookups::try_draft(draft, out)).await?;
    if !lookups.find_the_charges() {
        let unchanged = draft.merged_config_text()?;
        for column in REFERENCES {
            // A link that the values have proven finds all charges of an order, and the reference may find only one.
            if draft
                .found
                .links
                .link_for_id_kind(column.linked_id_kind())
                .is_some()
            {
                continue;
            }
            let variant = with_reference(draft, column);
            if variant.merged_config_text().is_ok_and(|own| own != unchanged)
                && let Ok(trial) = Box::pin(Lookups::try_draft(&variant, out)).await
                && trial.find_the_charges()
                // The variant has to be what makes these payments agree, and not a provider that has recovered.
                && !Box::pin(Lookups::try_draft(draft, out)).await?.find_the_charges()
            {
                *draft = variant;
                return Ok(());
            }
        }
    }
    if draft.reference.is_none() {
        draft.reference = lookups.unlinked_reference(draft).await;
    }
    Ok(())
}

fn with_reference<'a>(draft: &ConfigDraft<'a>, column: ChargeLinkColumn) -> ConfigDraft<'a> {
    let mut variant = draft.clone();
    variant.reference = Some(column);
    let proposal = &mut variant.found.proposal;
    if column == ChargeLinkColumn::Key
        && !proposal.maps_provider_idempotency_key()
        && proposal.provider_key_placeholders().contains(&"{key}")
    {
        proposal.set_provider_key_template("{key}".to_owned(), Basis::Proven);
    }
    variant
}
