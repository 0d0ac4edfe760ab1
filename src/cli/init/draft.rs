//! The configuration that `init` would write, as it stands during the search.

use super::setup::Setup;
use crate::cli::out::Failure;
use crate::cli::rehearse;
use discover::write::{self, FinishText, Merged};
use discover::{Certainty, Discovery, Proposal, STRIPE, provider_section};
use engine::session::Session;
use mapping::Source;
use monitor::store_error::StoreError;
use payments::links::{LinkColumn, Links};
use provider::Adapter;

#[derive(Clone)]
pub struct Draft<'a> {
    pub setup: &'a Setup<'a>,
    pub found: Discovery,
    /// The existing text, with the sections that the user's answers have added.
    pub base: String,
    pub schema: String,
    pub providers: Vec<Adapter>,
    /// The name of the configured provider that the payments go to.
    pub provider: Option<String>,
    pub links: Links,
    pub reference: Option<LinkColumn>,
}

impl Draft<'_> {
    pub fn mapping(&self) -> Proposal {
        let Self {
            found, providers, ..
        } = self;
        let future =
            (providers.is_empty() && provider_section::uses_stripe(found)).then_some(STRIPE);
        let name = self.provider.as_deref().or(future);
        let mut mapping = found.mapping(name);
        found.name_providers(&mut mapping, name, |kind, method| {
            provider_section::section_name(providers, kind, method)
        });
        // Only a single provider is implied for rows that do not name theirs.
        if let (Some(payments), Some(provider)) = (&mut mapping.payments, &self.provider)
            && providers.len() > 1
            && payments.get("provider").is_none()
        {
            payments.set(
                "provider",
                Source::Value(provider.clone()),
                Certainty::Unsure,
            );
        }
        mapping
    }

    pub fn text(&self, finish: FinishText<'_>) -> Result<Merged, Failure> {
        let provider_comment = self
            .providers
            .is_empty()
            .then(|| provider_section::commented(&self.found));
        let addition = write::Addition {
            schema: &self.schema,
            mapping: &self.mapping(),
            finish,
            links: self
                .provider
                .as_deref()
                .map(|provider| (provider, &self.links)),
            reference: self.reference,
            provider_comment: provider_comment.as_deref(),
        };
        write::add(&self.base, &addition).map_err(|why| self.setup.unchanged(&why))
    }

    /// Connects with the draft. It fails if the draft cannot be read back or does not fit the database.
    pub async fn session(&self, finish: FinishText<'_>) -> Result<Session, Failure> {
        let unusable = |why: &dyn std::fmt::Display| {
            self.setup
                .unchanged(&format!("the proposed configuration cannot be used: {why}"))
        };
        let settings = self.setup.settings(&self.text(finish)?.text);
        let settings = settings.map_err(|failure| unusable(&failure.why))?;
        match rehearse::open_session(&settings, self.setup.variable).await {
            Ok((session, _)) => Ok(session),
            Err(why @ StoreError::CannotAnswer { .. }) => Err(unusable(&why)),
            Err(why) => Err(why.into()),
        }
    }
}
