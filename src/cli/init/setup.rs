//! The configuration file of one run of `init`, and the settings that a draft of it would give.

use std::path::PathBuf;

use crate::cli::args::{CommonArgs, InitArgs};
use crate::cli::out::Failure;
use config::settings::Settings;
use config::{Config, ConfigSearchLocations};
use discover::write;
use mapping::Mapping;
use pgconnect::EnvVarReader;

pub struct InitCommandContext<'a> {
    pub args: &'a InitArgs,
    common: &'a CommonArgs,
    pub variable: EnvVarReader<'a>,
    pub place: PathBuf,
    /// The text of the configuration file before this run, if the file exists.
    pub before: Option<String>,
    /// The text to which `init` adds its sections: that file or the start of a new one, with any preset.
    pub start: String,
    /// Whether that text has a `[finish]`, to which `init` only adds.
    pub has_finish: bool,
}

impl<'a> InitCommandContext<'a> {
    pub fn new(
        args: &'a InitArgs,
        common: &'a CommonArgs,
        settings: &Settings,
        variable: EnvVarReader<'a>,
    ) -> Result<Self, Failure> {
        let file = config::find_config_file(
            common.config.as_deref(),
            &ConfigSearchLocations::with_default_folders(variable),
        );
        let existing = file.as_deref().filter(|file| file.exists());
        let before = existing.map(config::read_file_with_limits).transpose()?;
        Ok(Self {
            args,
            common,
            variable,
            start: before
                .as_deref()
                .unwrap_or(write::NEW_FILE_HEADER)
                .to_owned(),
            before,
            has_finish: settings
                .mapping
                .iter()
                .any(|mapping| mapping.finish.is_some()),
            place: file.unwrap_or_else(|| PathBuf::from("unstuck.toml")),
        })
    }

    pub fn is_interactive(&self) -> bool {
        !self.args.yes && !self.args.print
    }

    pub fn parse_config(&self, text: &str) -> Result<Config, Failure> {
        Ok(config::parse_config(
            &self.place,
            text,
            &config::read_file_with_limits,
        )?)
    }

    /// Says what is wrong with a text that is not saved yet, and so has no lines that a person could look up.
    pub fn describe_mistakes(&self, text: &str) -> Option<String> {
        let parsed = config::parse_config(&self.place, text, &config::read_file_with_limits);
        let Err(config::ConfigError::Wrong(mistakes)) = parsed else {
            return None;
        };
        let causes = mistakes
            .iter()
            .map(|one| one.mistake.what.trim_end_matches('.'));
        Some(Vec::from_iter(causes).join("; "))
    }

    pub fn resolve_settings(&self, text: &str) -> Result<Settings, Failure> {
        Ok(Settings::resolve(
            &self.common.config_overrides(),
            self.parse_config(text)?,
            self.variable,
        )?)
    }

    /// Returns the environment's mapping without the roles that the settings imply, such as the only provider.
    pub fn written_mapping(&self, text: &str) -> Option<Mapping> {
        let name = self.resolve_settings(text).ok()?.mapping?.name;
        let mut written = self.parse_config(text).ok()?.schemas.into_iter();
        written.find(|mapping| mapping.name == name)
    }

    pub fn config_left_unchanged_failure(&self, why: &dyn std::fmt::Display) -> Failure {
        let place = self.place.display();
        Failure::problem_or_refusal(format!("{place}: nothing was changed: {why}"))
    }
}
