//! Presets: the mappings of known applications, which `init` writes instead of guessing.

use super::ask::{self, PromptInputReader};
use super::resend::{ResendChoice, find_endpoints};
use super::setup::InitCommandContext;
use super::{environment_config_section, next_steps, print_open_payments_and_indexes};
use crate::cli::connect;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::{self, last_result};
use config::settings::Settings;
use discover::STRIPE;
use discover::commented::resume_config_heading;
use discover::presets::{self, Preset, PresetMatch};
use discover::{provider_section, write};
use engine::calibration::calibrate_provider;
use payments::calibration::{LookUpCalibrationResult, ProviderCalibrationReport};
use payments::evidence::LiveOrTestMode;
use payments::links::ChargeFieldLinks;
use provider::Adapter;
use store::postgres::PgStore;
use toml_edit::DocumentMut;

/// Whether `init` wrote the built-in table mapping of a known application, or has to guess one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PresetOutcome {
    Written,
    /// No preset fits, so the mapping is guessed.
    NoPreset,
}

impl InitCommandContext<'_> {
    /// Writes the built-in table mapping (preset) that fits the database. An existing mapping that came from no preset
    /// is left alone.
    pub async fn write_matching_preset(
        &self,
        store: &PgStore,
        settings: &Settings,
        out: &mut Out<'_>,
    ) -> Result<PresetOutcome, Failure> {
        let mut text = self.base_config_text();
        let presets = presets::all_presets();
        let preset = if settings.mapping.is_some() {
            presets
                .into_iter()
                .find(|one| text.contains(&one.marker_comment()))
        } else {
            self.append_preset_mapping(presets, store, settings, &mut text, out)
                .await?
        };
        let Some(preset) = preset else {
            return Ok(PresetOutcome::NoPreset);
        };
        let mapping = settings.mapping.as_ref();
        let schema = mapping.map_or_else(|| preset.schema_name(), |mapping| mapping.name.clone());
        let mut input = std::io::BufReader::new(std::io::stdin());
        let mut answers = self
            .is_interactive()
            .then_some(PromptInputReader { input: &mut input });
        self.add_stripe_section(&mut text, answers.as_mut(), out)?;
        let mode = self
            .add_charge_id_fields_to_config(&preset, &mut text, out)
            .await?;
        let environment =
            environment_config_section(self, &text, &schema, mode, answers.as_mut(), out);
        if let Some(section) = Box::pin(environment).await? {
            write::append_section(&mut text, &section);
        }
        // Only a person adds to a [finish] that the file already has.
        if mapping.is_none() || answers.is_some() {
            Box::pin(self.offer_resend(&mut text, &schema, answers.as_mut(), out)).await?;
        }
        Box::pin(self.save_preset_config(&text, out)).await?;
        Ok(PresetOutcome::Written)
    }

    /// Finds the first preset (a ready-made table mapping for a known application) that matches the database and works
    /// on it. Appends its mapping to the configuration text, and returns the preset.
    async fn append_preset_mapping(
        &self,
        presets: Vec<Preset>,
        store: &PgStore,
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

    /// Adds `resend` to a preset whose step is to send an event again.
    async fn offer_resend(
        &self,
        text: &mut String,
        schema: &str,
        answers: Option<&mut PromptInputReader<'_>>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        let settings = self.resolve_settings(text)?;
        let Some(step) = settings
            .mapping
            .as_ref()
            .and_then(|mapping| mapping.finish.as_ref()?.application.as_ref())
        else {
            return Ok(());
        };
        if step.event.is_none()
            || step.resend.is_some()
            || step.command.is_some()
            || text.contains("idempotent_handler")
        {
            return Ok(());
        }
        let endpoints = find_endpoints(&settings, step.event.as_deref(), self.variable, out).await;
        let choice = match answers {
            Some(answers) => ask::ask_for_webhook_handler(&endpoints, answers, out),
            None if self.args.finish => ResendChoice::if_unambiguous(&endpoints, &settings),
            None => None,
        };
        let heading = format!("\n{}]\n", resume_config_heading(schema));
        if let Some(choice) = choice
            && text.contains(&heading)
        {
            *text = text.replacen(&heading, &format!("\n{}", choice.section(schema)), 1);
            out.print_line(&format!(
                "A resume resends webhooks to {} with Stripe's CLI.",
                choice.endpoint
            ));
        }
        Ok(())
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
        provider_section::add_charge_links_setting(&mut document, provider, links);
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

    async fn save_preset_config(&self, text: &str, out: &mut Out<'_>) -> Result<(), Failure> {
        let settings = self.resolve_settings(text)?;
        if self.args.print {
            out.print_lines(text);
            return Ok(());
        }
        if let Err(why) = print_open_payments_and_indexes(&settings, out).await {
            out.print_line(&format!("The open payments could not be counted: {why}"));
        }
        let place = self.place.display();
        if self.before.as_deref() == Some(text) {
            out.print_line(&format!(
                "{place} already describes this database. Nothing was changed."
            ));
            return Ok(());
        }
        write::save_config_atomically(&self.place, text)
            .map_err(|why| self.config_left_unchanged_failure(&why))?;

        out.print_line(
            "To see which open payments were charged and how to finish each in your application, \
         run unstuck resume --all.",
        );
        out.print_line(&format!(
            "The configuration was written to {place}. To open the console, run unstuck."
        ));
        if !settings.providers.is_empty()
            && let Ok(report) = Box::pin(rehearse::rehearse_configuration(
                &settings,
                self.variable,
                out,
            ))
            .await
        {
            let summary =
                last_result::save_rehearsal_result(&report, &settings, self.variable, out);
            rehearse::print_rehearsal_report(&report, &summary, out);
        }
        let install = Box::pin(next_steps::print_next_steps(&settings, None, out)).await;
        super::summary::print_summary(&settings, None, install.as_deref(), out);
        Ok(())
    }
}

/// Returns the provider that uses the Stripe adapter, under whatever name, if there is exactly one.
fn find_only_stripe_adapter(providers: &[Adapter]) -> Option<&Adapter> {
    let stripe = provider::built_in_adapter(STRIPE)?;
    let mut found = providers.iter().filter(|one| one.events == stripe.events);
    found.next().filter(|_| found.next().is_none())
}
