//! The configuration file of one run of `init`, and the settings that a draft of it would give.

use std::path::PathBuf;

use crate::cli::args::{Common, InitArgs};
use crate::cli::out::Failure;
use config::settings::Settings;
use config::{Config, ConfigInputs};
use discover::write;
use pgconnect::Variable;

pub struct Setup<'a> {
    pub args: &'a InitArgs,
    common: &'a Common,
    pub variable: Variable<'a>,
    pub place: PathBuf,
    /// The file's text, if it exists.
    pub before: Option<String>,
}

impl<'a> Setup<'a> {
    pub fn new(
        args: &'a InitArgs,
        common: &'a Common,
        variable: Variable<'a>,
    ) -> Result<Self, Failure> {
        let file = config::find(common.config.as_deref(), &ConfigInputs::usual(variable));
        let existing = file.as_deref().filter(|file| file.exists());
        Ok(Self {
            args,
            common,
            variable,
            before: existing.map(config::text_of).transpose()?,
            place: file.unwrap_or_else(|| PathBuf::from("unstuck.toml")),
        })
    }

    /// The text that is added to.
    pub fn base(&self) -> String {
        self.before.as_deref().unwrap_or(write::NEW_FILE).to_owned()
    }

    pub fn asks_questions(&self) -> bool {
        !self.args.yes && !self.args.print
    }

    pub fn read(&self, text: &str) -> Result<Config, Failure> {
        Ok(config::read(&self.place, text, &config::text_of)?)
    }

    pub fn settings(&self, text: &str) -> Result<Settings, Failure> {
        Ok(Settings::resolve(
            &self.common.overrides(),
            self.read(text)?,
            self.variable,
        )?)
    }

    pub fn unchanged(&self, why: &dyn std::fmt::Display) -> Failure {
        let place = self.place.display();
        Failure::finding(format!("{place}: nothing was changed: {why}"))
    }
}
