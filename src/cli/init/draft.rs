//! The configuration that `init` would write, as it stands during the search.

use super::setup::InitContext;
use crate::cli::out::Failure;
use crate::cli::rehearse;
use discover::write::{self, MergedConfig, ResumeConfigText};
use discover::{Certainty, Discovery, Proposal, STRIPE, provider_section};
use engine::session::Session;
use mapping::ColumnRoleSource;
use monitor::store_error::StoreError;
use payments::links::{ChargeLinkColumn, Links};
use provider::Adapter;

#[derive(Clone)]
pub struct ConfigDraft<'a> {
    pub setup: &'a InitContext<'a>,
    pub found: Discovery,
    /// The existing text of the configuration file, with the sections that the user's answers have added.
    pub base: String,
    pub schema: String,
    pub providers: Vec<Adapter>,
    /// The name of the configured provider that the payments go to.
    pub provider: Option<String>,
    pub links: Links,
    pub reference: Option<ChargeLinkColumn>,
}

impl ConfigDraft<'_> {
    pub fn proposed_mapping(&self) -> Proposal {
        let Self {
            found, providers, ..
        } = self;
        let future =
            (providers.is_empty() && provider_section::uses_stripe(found)).then_some(STRIPE);
        let name = self.provider.as_deref().or(future);
        let mut mapping = found.final_table_mapping(name);
        found.assign_provider_section_names(&mut mapping, name, |kind, method| {
            provider_section::section_name_for_method(providers, kind, method)
        });
        // Only a single provider is implied for rows that do not name theirs.
        if let (Some(payments), Some(provider)) = (&mut mapping.payments, &self.provider)
            && providers.len() > 1
            && payments.get("provider").is_none()
        {
            payments.set(
                "provider",
                ColumnRoleSource::Value(provider.clone()),
                Certainty::Unsure,
            );
        }
        mapping
    }

    pub fn merged_config_text(
        &self,
        finish: ResumeConfigText<'_>,
    ) -> Result<MergedConfig, Failure> {
        let provider_comment = self
            .providers
            .is_empty()
            .then(|| provider_section::commented_provider_sections(&self.found));
        let addition = write::ConfigAddition {
            schema: &self.schema,
            mapping: &self.proposed_mapping(),
            finish,
            links: self
                .provider
                .as_deref()
                .map(|provider| (provider, &self.links)),
            reference: self.reference,
            provider_comment: provider_comment.as_deref(),
        };
        write::merge_into_config(&self.base, &addition)
            .map_err(|why| self.setup.nothing_changed_failure(&why))
    }

    /// Opens a rehearsal session with the draft configuration. It fails if the draft cannot be read back or does not
    /// fit the database.
    pub async fn open_rehearsal_session(
        &self,
        finish: ResumeConfigText<'_>,
    ) -> Result<Session, Failure> {
        let unusable = |why: &dyn std::fmt::Display| {
            self.setup.nothing_changed_failure(&format!(
                "the proposed configuration cannot be used: {why}"
            ))
        };
        let settings = self
            .setup
            .resolve_settings(&self.merged_config_text(finish)?.text);
        let settings = settings.map_err(|failure| unusable(&failure.why))?;
        match rehearse::open_rehearsal_session(&settings, self.setup.variable).await {
            Ok((session, _)) => Ok(session),
            Err(why @ StoreError::CannotAnswer { .. }) => Err(unusable(&why)),
            Err(why) => Err(why.into()),
        }
    }
}
