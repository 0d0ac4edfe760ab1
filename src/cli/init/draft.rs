//! The configuration that `init` would write, as it stands during the search.

use std::collections::BTreeSet;

use super::setup::InitCommandContext;
use crate::cli::out::Failure;
use crate::cli::rehearse;
use config::settings::Settings;
use discover::write;
use discover::{Basis, DiscoveredDatabase, ProposedDatabaseMapping, STRIPE, provider_section};
use discover::{Change, Correction};
use engine::act::session::OperatorSession;
use mapping::{ColumnRoleSource, Relation};
use monitor::store_error::StoreError;
use payments::links::ChargeLinkColumn;
use payments::undecided::UndecidedPart;
use provider::Adapter;

#[derive(Clone)]
pub struct ConfigDraft<'a> {
    pub setup: &'a InitCommandContext<'a>,
    pub found: DiscoveredDatabase,
    /// The existing text of the configuration file, with the sections that the user's answers have added.
    pub base: String,
    pub schema: String,
    pub providers: Vec<Adapter>,
    /// The name of the configured provider that the payments go to.
    pub provider: Option<String>,
    pub reference: Option<ChargeLinkColumn>,
    /// The tables that, as the user has said, a resume need not write.
    pub ignored_tables: Vec<String>,
    /// The list of that name in `base`.
    pub undecided: BTreeSet<UndecidedPart>,
    pub comparison_failed: bool,
}

impl ConfigDraft<'_> {
    pub fn set_undecided(&mut self, parts: BTreeSet<UndecidedPart>) -> Result<(), Failure> {
        if parts != self.undecided {
            self.base = write::set_undecided(&self.base, &self.schema, &parts)
                .map_err(|why| self.setup.config_left_unchanged_failure(&why))?;
            self.undecided = parts;
        }
        Ok(())
    }

    /// The settings as the file would give them now.
    pub fn settings(&self) -> Result<Settings, Failure> {
        self.setup.resolve_settings(&self.merged_config_text()?)
    }

    /// A role as the file would have it.
    pub fn role(&self, relation: Relation, role: &str) -> Option<ColumnRoleSource> {
        let mapping = self.settings().ok()?.mapping?;
        let table = mapping.tables.get(&relation)?;
        table.column_role_source(role).cloned()
    }

    /// Makes a correction without proposing again what follows from it.
    pub fn change(
        &mut self,
        relation: Relation,
        role: &'static str,
        change: Change,
    ) -> Result<(), Failure> {
        let correction = Correction {
            relation,
            role,
            change,
        };
        self.base = write::correct(&self.base, &self.schema, &correction)
            .map_err(|why| self.setup.config_left_unchanged_failure(&why))?;
        self.found.correct(&correction);
        Ok(())
    }

    pub fn proposed_mapping(&self) -> ProposedDatabaseMapping {
        let Self {
            found, providers, ..
        } = self;
        let future =
            (providers.is_empty() && provider_section::uses_stripe(found)).then_some(STRIPE);
        let name = self.provider.as_deref().or(future);
        let mut mapping = found.table_mapping_for_config_file(name);

        // Only a single provider is implied for rows that do not name theirs.
        if let (Some(payments), Some(provider)) = (&mut mapping.payments, &self.provider)
            && providers.len() > 1
            && payments.field_mapping_for_role("provider").is_none()
        {
            payments.set_field_mapping(
                "provider",
                ColumnRoleSource::Value(provider.clone()),
                Basis::Guess,
            );
        }
        mapping
    }

    pub fn merged_config_text(&self) -> Result<String, Failure> {
        let provider_comment = self
            .providers
            .is_empty()
            .then(|| provider_section::commented_provider_sections(&self.found));
        let addition = write::ProposedConfigSections {
            schema: &self.schema,
            mapping: &self.proposed_mapping(),
            declined: &self.found.declined,
            ignored_tables: &self.ignored_tables,
            links: self
                .provider
                .as_deref()
                .map(|provider| (provider, &self.found.links)),
            further_links: &self.found.further_links,
            reference: self.reference,
            provider_comment: provider_comment.as_deref(),
        };
        write::merge_into_config(&self.base, &addition)
            .map_err(|why| self.setup.config_left_unchanged_failure(&why))
    }

    /// Writes a draft that cannot be used beside the configuration, so that a person can complete it. Returns `failure`
    /// with what to do.
    pub fn save_unusable(&self, failure: Failure) -> Failure {
        let place = self.setup.place.with_extension("draft.toml");
        let text = self.merged_config_text();
        let saved = text
            .ok()
            .filter(|_| !self.setup.args.print)
            .map(|text| write::save_config_atomically(&place, &text));
        match saved {
            Some(Ok(())) => Failure::problem_or_refusal(format!(
                "{}\nThe draft was written to {}. Correct it, rename it to {} and run unstuck init again.",
                failure.why,
                place.display(),
                self.setup.place.display()
            )),
            Some(Err(_)) | None => failure,
        }
    }

    /// Opens a session for a dry run of resumes with the draft configuration. It fails if the draft cannot be parsed or
    /// does not fit the database.
    pub async fn open_rehearsal_session(&self) -> Result<OperatorSession, Failure> {
        let unusable = |why: &dyn std::fmt::Display| {
            self.setup.config_left_unchanged_failure(&format!(
                "the proposed configuration cannot be used: {why}"
            ))
        };
        let settings = self.setup.resolve_settings(&self.merged_config_text()?);
        let settings = settings.map_err(|failure| unusable(&failure.why))?;
        match rehearse::open_rehearsal_session(&settings, self.setup.variable).await {
            Ok((session, _)) => Ok(session),
            Err(why @ StoreError::CannotAnswer { .. }) => Err(unusable(&why)),
            Err(why) => Err(why.into()),
        }
    }
}
