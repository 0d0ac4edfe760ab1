//! Presets: the mappings of known applications, which `init` writes instead of guessing.

use super::ask::{self, Answers};
use super::setup::Setup;
use super::{environment_section, next_steps, right_now};
use crate::cli::connect;
use crate::cli::out::{Failure, Out};
use crate::cli::rehearse::{self, last_result};
use config::settings::Settings;
use discover::STRIPE;
use discover::presets::{self, Preset, Resemblance};
use discover::{provider_section, write};
use engine::calibration::calibrate;
use payments::calibration::{Calibration, CalibrationReport};
use payments::evidence::Mode;
use payments::links::Links;
use provider::Adapter;
use store::postgres::PgStore;
use toml_edit::DocumentMut;

/// Whether a preset has done the work of `init`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Written,
    /// No preset fits, so the mapping is guessed.
    NoPreset,
}

impl Setup<'_> {
    /// Writes the preset that fits the database. A mapping that came from no preset is left alone.
    pub async fn use_preset(
        &self,
        store: &PgStore,
        settings: &Settings,
        out: &mut Out<'_>,
    ) -> Result<Outcome, Failure> {
        let mut text = self.base();
        let presets = presets::all();
        let preset = if settings.mapping.is_some() {
            presets.into_iter().find(|one| text.contains(&one.marker()))
        } else {
            self.add_mapping(presets, store, settings, &mut text, out)
                .await?
        };
        let Some(preset) = preset else {
            return Ok(Outcome::NoPreset);
        };
        let mapping = settings.mapping.as_ref();
        let schema = mapping.map_or_else(|| preset.schema_name(), |mapping| mapping.name.clone());
        let mut input = std::io::BufReader::new(std::io::stdin());
        let mut answers = self
            .asks_questions()
            .then_some(Answers { input: &mut input });
        self.add_provider(&mut text, answers.as_mut(), out)?;
        let mode = self.add_links(&preset, &mut text, out).await?;
        let environment = environment_section(self, &text, &schema, mode, answers.as_mut(), out);
        if let Some(section) = Box::pin(environment).await? {
            write::append(&mut text, &section);
        }
        Box::pin(self.save(&text, out)).await?;
        Ok(Outcome::Written)
    }

    /// Appends the mapping of the first preset that is recognised and can be run, and returns that preset.
    async fn add_mapping(
        &self,
        presets: Vec<Preset>,
        store: &PgStore,
        settings: &Settings,
        text: &mut String,
        out: &mut Out<'_>,
    ) -> Result<Option<Preset>, Failure> {
        let tables: Vec<&str> = presets.iter().flat_map(Preset::tables).collect();
        let columns = store.columns_of(&tables).await?;
        for preset in presets {
            let draft = match preset.resemblance(&columns) {
                Resemblance::None => continue,
                Resemblance::Close(missing) => {
                    Err(format!("the database has no {}", missing.join(", ")))
                }
                Resemblance::Exact => self.try_mapping(&preset, settings, text).await,
            };
            let Preset { name, version, .. } = &preset;
            match draft {
                Ok(draft) => {
                    out.line(&format!(
                        "This is a {name} database, so the preset made for version {version} \
                         is used. To guess the mapping instead, add --no-preset."
                    ));
                    *text = draft;
                    return Ok(Some(preset));
                }
                Err(why) => out.line(&format!(
                    "This looks like a {name} database, but the preset for version {version} \
                     does not fit: {}. The mapping is guessed instead.",
                    why.trim_end_matches('.')
                )),
            }
        }
        Ok(None)
    }

    /// Returns the configuration with the preset's mapping, after a poll has run with it. The error says why it does not fit.
    async fn try_mapping(
        &self,
        preset: &Preset,
        settings: &Settings,
        text: &str,
    ) -> Result<String, String> {
        let provider =
            match stripe_among(&settings.providers) {
                Some(adapter) => adapter.name.as_str(),
                None if settings.providers.is_empty() => STRIPE,
                None => return Err(
                    "the check needs exactly one configured provider that uses the Stripe adapter"
                        .to_owned(),
                ),
            };
        let mut draft = text.to_owned();
        write::append(&mut draft, &preset.sections(provider));
        let settings = self.settings(&draft).map_err(|failure| failure.why)?;
        let store = connect::patient_store(&settings).map_err(|why| why.to_string())?;
        let snapshot = store.poll().await.map_err(|why| why.to_string())?;
        match snapshot.signals.unanswered() {
            Some(why) => Err(why.to_string()),
            None => Ok(draft),
        }
    }

    fn add_provider(
        &self,
        text: &mut String,
        answers: Option<&mut Answers<'_>>,
        out: &mut Out<'_>,
    ) -> Result<(), Failure> {
        if !self.read(text)?.providers.is_empty() {
            return Ok(());
        }
        if let Some(section) = answers.and_then(|answers| ask::offer_stripe(answers, out)) {
            write::append(text, &section);
        } else if !text.contains(provider_section::STRIPE_SECTION) {
            write::append(text, provider_section::STRIPE_SECTION);
        }
        Ok(())
    }

    /// Adds the preset's links, or those that the charges really carry. Returns the mode that the provider showed.
    async fn add_links(
        &self,
        preset: &Preset,
        text: &mut String,
        out: &mut Out<'_>,
    ) -> Result<Option<Mode>, Failure> {
        let settings = self.settings(text)?;
        let Some(adapter) = stripe_among(&settings.providers) else {
            return Ok(None);
        };
        let name = adapter.name.as_str();
        let linked = self.with_links(text, name, &preset.links)?;
        let mut report = match self.calibrate(&linked).await {
            Ok(report) => report,
            Err(why) => {
                out.line(&format!(
                    "The preset was not checked against {name}: {why}."
                ));
                *text = linked;
                return Ok(None);
            }
        };
        let mut links = preset.links.clone();
        if matches!(report.calibration, Calibration::Failed { .. })
            && let Ok(learned) = self.calibrate(text).await
            && learned.calibration == Calibration::Confirmed
        {
            links = learned.links.clone();
            report = learned;
        }
        *text = self.with_links(text, name, &links)?;
        out.line(&match &report.calibration {
            Calibration::Confirmed => format!(
                "{name} found {} of {} recent paid payments, with these links between \
                 charges and your rows: {}",
                report.found, report.sampled, report.links
            ),
            Calibration::NoPaidRows | Calibration::Failed { .. } => format!(
                "The preset could not be confirmed with {name}: {}",
                report.calibration.describe()
            ),
        });
        Ok(report.mode)
    }

    fn with_links(&self, text: &str, provider: &str, links: &Links) -> Result<String, Failure> {
        let mut document: DocumentMut = text.parse().map_err(|why| self.unchanged(&why))?;
        provider_section::add_links(&mut document, provider, links);
        Ok(document.to_string())
    }

    async fn calibrate(&self, text: &str) -> Result<CalibrationReport, String> {
        let settings = self.settings(text).map_err(|failure| failure.why)?;
        let store = connect::patient_store(&settings).map_err(|why| why.to_string())?;
        let adapter = stripe_among(&settings.providers).ok_or("it is not configured")?;
        let limits = provider::Limits::default();
        let provider = provider::HttpProvider::open(adapter.clone(), self.variable, limits);
        let provider = provider.map_err(|why| why.to_string())?;
        Ok(Box::pin(calibrate(&store, &provider)).await)
    }

    async fn save(&self, text: &str, out: &mut Out<'_>) -> Result<(), Failure> {
        let settings = self.settings(text)?;
        if self.args.print {
            out.block(text);
            return Ok(());
        }
        if let Err(why) = right_now(&settings, out).await {
            out.line(&format!("The open payments could not be counted: {why}"));
        }
        let place = self.place.display();
        if self.before.as_deref() == Some(text) {
            out.line(&format!(
                "{place} already describes this database. Nothing was changed."
            ));
            return Ok(());
        }
        write::save(&self.place, text).map_err(|why| self.unchanged(&why))?;
        if settings.providers.is_empty() {
            out.line(
                "Payments cannot be looked up until you uncomment the provider section in the \
             configuration file.",
            );
        }
        out.line(
            "To see which open payments were charged and how to finish each in your application, \
         run unstuck resume --all.",
        );
        out.line(&format!(
            "The configuration was written to {place}. To open the console, run unstuck."
        ));
        if !settings.providers.is_empty()
            && let Ok(report) = Box::pin(rehearse::rehearse(&settings, self.variable, out)).await
        {
            let summary = last_result::keep(&report, &settings, self.variable, out);
            rehearse::print(&report, &summary, out);
        }
        Box::pin(next_steps::print(&settings, None, out)).await;
        Ok(())
    }
}

/// The one provider that has Stripe's adapter, under whatever name.
fn stripe_among(providers: &[Adapter]) -> Option<&Adapter> {
    let stripe = provider::built_in(STRIPE)?;
    let mut found = providers.iter().filter(|one| one.events == stripe.events);
    found.next().filter(|_| found.next().is_none())
}
