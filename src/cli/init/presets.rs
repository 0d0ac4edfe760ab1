//! Presets: the mappings of known applications, which `init` writes instead of guessing.

use super::ask::{self, PromptInputReader};
use super::environment_config_section;
use super::responses::{self, Answer};
use super::resume::{Outcome, SET_UP_NOW, resend};
use super::setup::InitCommandContext;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::comparison::FirstCheck;
use crate::cli::{connect, rehearse};
use config::settings::Settings;
use discover::presets::{self, Preset, PresetMatch};
use discover::write::finish::Finish;
use discover::{STRIPE, provider_section, write};
use document::Document;
use engine::lookup::calibration::calibrate_provider;
use engine::service_store::ServiceStore;
use payments::calibration::ProviderCalibrationReport;
use payments::environment::LiveOrTestMode;
use payments::evidence::LookUpCalibrationResult;
use payments::links::{ChargeFieldLinks, FurtherLinks};
use provider::Adapter;
use rehearsal::report::RehearsalReport;
use toml_edit::DocumentMut;

impl InitCommandContext<'_> {
    /// Returns the configuration with the preset that fits the database. An existing mapping that came from no preset is
    /// left alone.
    pub async fn apply_matching_preset(
        &self,
        store: &ServiceStore,
        settings: &Settings,
        mut answers: Option<&mut PromptInputReader<'_>>,
        out: &mut Out<'_>,
    ) -> Result<Option<Outcome>, Failure> {
        let mut text = self.base_config_text();
        let presets = presets::all_presets();
        let preset = if settings.mapping.is_some() {
            presets
                .into_iter()
                .find(|preset| text.contains(&preset.marker_comment()))
        } else {
            self.append_preset_mapping(presets, store, settings, &mut text, out)
                .await?
        };
        let Some(preset) = preset else {
            return Ok(None);
        };
        let mapping = settings.mapping.as_ref();
        let schema = mapping.map_or_else(|| preset.schema_name(), |mapping| mapping.name.clone());
        self.add_stripe_section(&mut text, answers.as_deref_mut(), out)?;
        let mode = self
            .add_charge_id_fields_to_config(&preset, &mut text, out)
            .await?;
        let environment = environment_config_section(self, &text, &schema, mode, out);
        if let Some(section) = Box::pin(environment).await? {
            write::append_section(&mut text, &section);
        }
        if let Some(answers) = &mut answers {
            let adapters = self.parse_config(&text)?.providers;
            Box::pin(self.ask_about_connected_accounts(&adapters, &mut text, answers, out)).await?;
            let target = responses::Target {
                setup: self,
                config: &text,
                schema: &schema,
                tables: &[],
            };
            if let Answer::Section(section) = Box::pin(target.ask_for_source(answers, out)).await? {
                write::append_section(&mut text, &section);
            }
        }
        // Only a person adds to a [finish] that the file already has.
        if (answers.is_some() || (mapping.is_none() && self.args.finish))
            && let Some(finish) = Box::pin(self.choose_resend(&text, answers, out)).await?
        {
            text = finish
                .add_to(&text)
                .map_err(|why| self.config_left_unchanged_failure(&why))?;
        }
        let report = Box::pin(self.rehearse(&text, out)).await;
        if let Some(report) = &report {
            rehearse::print_rehearsal_differences(report, out);
        }
        if !self.args.print {
            let check = Box::pin(FirstCheck::run(
                &self.resolve_settings(&text)?,
                self.variable,
            ))
            .await;
            let mut page = Document::default();
            check.add_to(&mut page);
            out.print(&page);
        }
        Ok(Some(Outcome {
            config: text,
            report,
            ..Outcome::default()
        }))
    }

    async fn rehearse(&self, text: &str, out: &mut Out<'_>) -> Option<RehearsalReport> {
        let settings = self.resolve_settings(text).ok()?;
        if settings.providers.is_empty() {
            return None;
        }
        let report = rehearse::rehearse_configuration(&settings, self.variable, out);
        Box::pin(report)
            .await
            .inspect_err(|failure| out.print_line(&failure.why))
            .ok()
    }

    /// Finds the first preset (a ready-made table mapping for a known application) that matches the database and works
    /// on it. Appends its mapping to the configuration text, and returns the preset.
    async fn append_preset_mapping(
        &self,
        presets: Vec<Preset>,
        store: &ServiceStore,
        settings: &Settings,
        text: &mut String,
        out: &mut Out<'_>,
    ) -> Result<Option<Preset>, Failure> {
        let tables: Vec<&str> = presets.iter().flat_map(Preset::table_names).collect();
        let columns = store.table_column_names(&tables).await?;
        for preset in presets {
            let draft = match preset.match_database(&columns) {
                PresetMatch::None => continue,
                PresetMatch::Close(missing) => {
                    Err(format!("the database has no {}", missing.join(", ")))
                }
                PresetMatch::Exact => {
                    self.add_and_verify_preset_mapping(&preset, settings, text)
                        .await
                }
            };
            let Preset { name, version, .. } = &preset;
            match draft {
                Ok(draft) => {
                    out.print_line(&format!(
                        "This is a {name} database, so the preset made for version {version} \
                         is used. To guess the mapping instead, add --no-preset."
                    ));
                    *text = draft;
                    return Ok(Some(preset));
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

    /// Returns the configuration text with the preset's table mapping, after testing it with one database poll. The
    /// error says why the preset does not fit.
    async fn add_and_verify_preset_mapping(
        &self,
        preset: &Preset,
        settings: &Settings,
        text: &str,
    ) -> Result<String, String> {
        let provider =
            match find_only_stripe_adapter(&settings.providers) {
                Some(adapter) => adapter.name.as_str(),
                None if settings.providers.is_empty() => STRIPE,
                None => return Err(
                    "the check needs exactly one configured provider that uses the Stripe adapter"
                        .to_owned(),
                ),
            };
        let mut draft = text.to_owned();
        write::append_section(&mut draft, &preset.schema_sections_toml(provider));
        let settings = self
            .resolve_settings(&draft)
            .map_err(|failure| failure.why)?;
        let store = connect::build_store_for_command(&settings).map_err(|why| why.to_string())?;
        let snapshot = store.poll().await.map_err(|why| why.to_string())?;
        match snapshot.signals.not_known_reason() {
            Some(why) => Err(why.to_string()),
            None => Ok(draft),
        }
    }

    /// Offers `resend` for a preset whose step is to send an event again.
    async fn choose_resend(
        &self,
        text: &str,
        answers: Option<&mut PromptInputReader<'_>>,
        out: &mut Out<'_>,
    ) -> Result<Option<Finish>, Failure> {
        let settings = self.resolve_settings(text)?;
        let mapping = settings.mapping.as_ref();
        let step = mapping.and_then(|mapping| mapping.finish.as_ref()?.application.as_ref());
        let Some((mapping, step)) = mapping.zip(step) else {
            return Ok(None);
        };
        if step.event.is_none()
            || step.resend.is_some()
            || step.command.is_some()
            || text.contains("idempotent_handler")
        {
            return Ok(None);
        }
        let event = step.event.as_deref();
        let endpoints = resend::find_endpoints(&settings, event, self.variable, out).await;
        if let Some(answers) = answers {
            if endpoints.is_empty() || !(self.args.finish || answers.agrees(SET_UP_NOW, out)) {
                return Ok(None);
            }
            let handler = ask::finish::ask_for_handler(&endpoints, answers, out);
            return Ok(handler.map(|handler| Finish::answered(&mapping.name, handler)));
        }
        let Some(trial) = resend::unattended_trial(&endpoints, &settings) else {
            return Ok(None);
        };
        let config = trial.rehearsal(text);
        let config = config.map_err(|why| self.config_left_unchanged_failure(&why))?;
        let report = Box::pin(self.rehearse(&config, out)).await;
        Ok(report.and_then(|report| trial.pass(&report)))
    }

    fn add_stripe_section(
        &self,
        text: &mut String,
        answers: Option<&mut PromptInputReader<'_>>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        if !self.parse_config(text)?.providers.is_empty() {
            return Ok(());
        }
        if let Some(section) = answers.and_then(|answers| ask::offer_to_add_stripe(answers, out)) {
            write::append_section(text, &section);
        } else if !text.contains(provider_section::STRIPE_SECTION_TEMPLATE) {
            write::append_section(text, provider_section::STRIPE_SECTION_TEMPLATE);
        }
        Ok(())
    }

    /// Adds the settings that say which charge fields hold our ids to the configuration text, taking them from the
    /// preset or from what real charges carry. Returns the test or live mode that the provider reported.
    async fn add_charge_id_fields_to_config(
        &self,
        preset: &Preset,
        text: &mut String,
        out: &mut Out<'_>,
    ) -> Result<Option<LiveOrTestMode>, Failure> {
        let settings = self.resolve_settings(text)?;
        let Some(adapter) = find_only_stripe_adapter(&settings.providers) else {
            return Ok(None);
        };
        let name = adapter.name.as_str();
        let linked = self.config_text_with_charge_links(text, name, &preset.links)?;
        let mut report = match self.test_stripe_lookups_on_paid_payments(&linked).await {
            Ok(report) => report,
            Err(why) => {
                out.print_line(&format!(
                    "The preset was not checked against {name}: {why}."
                ));
                *text = linked;
                return Ok(None);
            }
        };
        let mut links = preset.links.clone();
        if matches!(report.calibration, LookUpCalibrationResult::Failed { .. })
            && let Ok(learned) = self.test_stripe_lookups_on_paid_payments(text).await
            && learned.calibration == LookUpCalibrationResult::Confirmed
        {
            links = learned.links.clone();
            report = learned;
        }
        *text = self.config_text_with_charge_links(text, name, &links)?;
        out.print_line(&match &report.calibration {
            LookUpCalibrationResult::Confirmed => format!(
                "{name} found {} of {} recent paid payments, with these links between \
                 charges and your rows: {}",
                report.found, report.sampled, report.links
            ),
            LookUpCalibrationResult::NoPaidRows | LookUpCalibrationResult::Failed { .. } => {
                format!(
                    "The preset could not be confirmed with {name}: {}",
                    report.calibration.describe()
                )
            }
        });
        Ok(report.mode)
    }

    fn config_text_with_charge_links(
        &self,
        text: &str,
        provider: &str,
        links: &ChargeFieldLinks,
    ) -> Result<String, Failure> {
        let mut document: DocumentMut = text
            .parse()
            .map_err(|why| self.config_left_unchanged_failure(&why))?;
        provider_section::add_charge_links_setting(
            &mut document,
            provider,
            links,
            &FurtherLinks::new(),
        );
        Ok(document.to_string())
    }

    async fn test_stripe_lookups_on_paid_payments(
        &self,
        text: &str,
    ) -> Result<ProviderCalibrationReport, String> {
        let settings = self.resolve_settings(text).map_err(|failure| failure.why)?;
        let store = connect::build_store_for_command(&settings).map_err(|why| why.to_string())?;
        let adapter =
            find_only_stripe_adapter(&settings.providers).ok_or("it is not configured")?;
        let limits = provider::ProviderRequestLimits::default();
        let provider = provider::HttpProvider::open(adapter.clone(), self.variable, limits);
        let provider = provider.map_err(|why| why.to_string())?;
        Ok(Box::pin(calibrate_provider(&store, &provider)).await)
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
