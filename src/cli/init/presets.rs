//! Presets: the mappings of known applications. `init` adds one to the file, and then goes on as with any other mapping.

use super::ask::{self, PromptInputReader};
use super::environment_config_section;
use super::setup::InitCommandContext;
use crate::cli::connect;
use crate::cli::out::{Failure, Out};
use config::settings::Settings;
use discover::presets::{self, Preset, PresetMatch};
use discover::{STRIPE, provider_section, write};
use engine::account::calibration::calibrate_provider;
use engine::service_store::ServiceStore;
use payments::calibration::ProviderCalibrationReport;
use payments::environment::LiveOrTestMode;
use payments::evidence::LookUpCalibrationResult;
use payments::links::FurtherLinks;
use provider::Adapter;
use toml_edit::DocumentMut;

impl InitCommandContext<'_> {
    /// Returns the configuration with the first preset that matches the database and works on it.
    pub async fn add_matching_preset(
        &self,
        store: &ServiceStore,
        settings: &Settings,
        answers: Option<&mut PromptInputReader<'_>>,
        out: &mut Out<'_>,
    ) -> Result<Option<String>, Failure> {
        let presets = presets::all_presets();
        let tables: Vec<&str> = presets.iter().flat_map(Preset::table_names).collect();
        let columns = store.table_column_names(&tables).await?;
        for preset in &presets {
            let text = match preset.match_database(&columns) {
                PresetMatch::None => continue,
                PresetMatch::Close(missing) => {
                    Err(format!("the database has no {}", missing.join(", ")))
                }
                PresetMatch::Exact => self.try_preset(preset, settings).await,
            };
            let Preset { name, version, .. } = preset;
            match text {
                Ok(text) => {
                    out.print_line(&format!(
                        "This is a {name} database, so the preset made for version {version} \
                         is used. To guess the mapping instead, add --no-preset."
                    ));
                    return Box::pin(self.complete(preset, text, answers, out))
                        .await
                        .map(Some);
                }
                Err(why) => out.print_line(&format!(
                    "This looks like a {name} database, but the preset for version {version} \
                     does not fit: {}. The mapping is guessed instead.",
                    why.trim_end_matches('.')
                )),
            }
        }
        Ok(None)
    }

    /// Returns the configuration with a preset's mapping if a poll works with it, and otherwise why it does not fit.
    async fn try_preset(&self, preset: &Preset, settings: &Settings) -> Result<String, String> {
        let provider = match find_only_stripe_adapter(&settings.providers) {
            Some(adapter) => adapter.name.as_str(),
            None if settings.providers.is_empty() => STRIPE,
            None => return Err("it needs exactly one provider with the Stripe adapter".to_owned()),
        };
        let mut text = self.start.clone();
        write::append_section(&mut text, &preset.schema_sections_toml(provider));
        let settings = self
            .resolve_settings(&text)
            .map_err(|failure| failure.why)?;
        let store = connect::build_store_for_command(&settings).map_err(|why| why.to_string())?;
        let snapshot = store.poll().await.map_err(|why| why.to_string())?;
        match snapshot.signals.not_known_reason() {
            Some(why) => Err(why.to_string()),
            None => Ok(text),
        }
    }

    /// Adds the provider, its links and the environment.
    async fn complete(
        &self,
        preset: &Preset,
        mut text: String,
        answers: Option<&mut PromptInputReader<'_>>,
        out: &mut Out<'_>,
    ) -> Result<String, Failure> {
        if self.parse_config(&text)?.providers.is_empty() {
            let section = answers.and_then(|answers| ask::offer_to_add_stripe(answers, out));
            let template = provider_section::STRIPE_SECTION_TEMPLATE;
            write::append_section(&mut text, section.as_deref().unwrap_or(template));
        }
        let mode = Box::pin(self.add_links(preset, &mut text, out)).await?;
        let schema = preset.schema_name();
        let environment = environment_config_section(self, &text, &schema, mode, out);
        if let Some(section) = Box::pin(environment).await? {
            write::append_section(&mut text, &section);
        }
        Ok(text)
    }

    /// Adds the preset's links, unless paid payments are found only without them. Returns the mode of the charges.
    async fn add_links(
        &self,
        preset: &Preset,
        text: &mut String,
        out: &mut Out<'_>,
    ) -> Result<Option<LiveOrTestMode>, Failure> {
        let providers = self.resolve_settings(text)?.providers;
        let Some(name) = find_only_stripe_adapter(&providers).map(|own| own.name.as_str()) else {
            return Ok(None);
        };
        let mut linked: DocumentMut = text.parse()?;
        provider_section::add_charge_links_setting(
            &mut linked,
            name,
            &preset.links,
            &FurtherLinks::new(),
        );
        for candidate in [linked.to_string(), text.clone()] {
            if let Some(report) = Box::pin(self.calibrate(&candidate)).await
                && report.calibration == LookUpCalibrationResult::Confirmed
            {
                out.print_line(&format!(
                    "{name} found {} of {} recent paid payments, with these links between \
                     charges and your rows: {}",
                    report.found, report.sampled, report.links
                ));
                *text = candidate;
                return Ok(report.mode);
            }
        }
        *text = linked.to_string();
        Ok(None)
    }

    async fn calibrate(&self, text: &str) -> Option<ProviderCalibrationReport> {
        let settings = self.resolve_settings(text).ok()?;
        let store = connect::build_store_for_command(&settings).ok()?;
        let adapter = find_only_stripe_adapter(&settings.providers)?;
        let provider = connect::open_provider(adapter, self.variable).ok()?;
        Some(Box::pin(calibrate_provider(&store, &provider)).await)
    }
}

/// Returns the provider that uses the Stripe adapter, under whatever name, if there is exactly one.
fn find_only_stripe_adapter(providers: &[Adapter]) -> Option<&Adapter> {
    let stripe = provider::built_in_adapter(STRIPE)?;
    let mut found = providers
        .iter()
        .filter(|adapter| adapter.events == stripe.events);
    found.next().filter(|_| found.next().is_none())
}
