//! Reads `unstuck.toml`, and reports its mistakes with their lines. `file.rs` has the keys at the top of the file.
//!
//! The file holds no secrets. It names the environment variables that hold them.

mod account;
mod environments;
mod file;
mod policy;
mod providers;
mod responses;
mod rules;
mod secrets;
pub mod settings;
mod source;
mod team;

use std::path::{Path, PathBuf};

use controls::team::TeamSettings;
use mapping::Mapping;
use mapping::own_rules::RuleSettings;
use monitor::alarm::AlarmThresholds;
use payments::environment::{Environment, LiveOrTestMode};
use payments::policy::Policy;
use payments::time::Seconds;
use pgconnect::SecretCommand;
use provider::Adapter;
use tomlfile::Mistake;

use ::responses::source::ResponseCountsConfig;

pub use environments::is_valid_environment_name as is_environment_name;
pub use source::{
    ConfigSearchLocations, MAX_FILE_BYTES, find_config_file, load_config, read_file_with_limits,
};

/// The parsed configuration.
#[derive(Debug, Clone, Default)]
pub struct Config {
    /// The file that was read. With `None` there is no file, and every setting has its default.
    pub file: Option<PathBuf>,
    /// The environment that is used without `--environment`.
    pub default_environment: Option<String>,
    /// The environments, by name.
    pub environments: Vec<EnvironmentConfig>,
    pub policy: Policy,
    /// The team's custom rules, and the rules that are switched off.
    pub rules: RuleSettings,
    /// The alarm threshold of each monitored signal, such as the number of stuck payments.
    pub normals: AlarmThresholds,
    /// The table mappings that describe the team's own database schemas.
    pub schemas: Vec<Mapping>,
    /// The providers, under the names the payment service uses.
    pub providers: Vec<Adapter>,
    /// The time between two polls of the database.
    pub poll: Option<Seconds>,
    pub theme: Option<String>,
    /// The name and text of each file in the folder `themes` beside the configuration.
    pub themes: Vec<(String, String)>,
    pub team: TeamSettings,
    /// The command that prints recent deploys and other changes.
    pub changes: Option<String>,
    /// The source of the counts of HTTP 409 and 422 responses, unless an environment has its own.
    pub responses: Option<ResponseCountsConfig>,
}

/// The configured settings of one environment, such as production or staging.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnvironmentConfig {
    /// The environment's name and kind.
    pub environment: Environment,
    /// The variable that holds the database address. The default is `UNSTUCK_DATABASE_URL`.
    pub database_url_variable: Option<String>,
    /// A command that prints the database password. It runs before every connection.
    pub password_command: Option<SecretCommand>,
    /// The name of the environment's table mapping. If it is not set, the only mapping is used, or else the demo's
    /// tables.
    pub schema: Option<String>,
    /// The connection pooling mode, for a pooler that is not detected automatically.
    pub pooling: Pooling,
    /// The mode, live or test, that charges must have in this environment. The default is the policy's mode.
    pub mode: Option<LiveOrTestMode>,
    /// The names of the payment providers that this environment uses. The default is all configured providers.
    pub providers: Option<Vec<String>>,
    /// The environment's own source of HTTP response counts, which replaces the top-level `[responses]` as a whole.
    pub responses: Option<ResponseCountsConfig>,
}

/// The connection pooling between the console and the server.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    serde::Serialize,
    serde::Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Pooling {
    /// No connection pooler is used, or the pooler is detected automatically.
    #[default]
    Session,
    /// A pooler that hands out a connection per transaction.
    Transaction,
}

/// A configuration error and the file that contains it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigMistakeInFile {
    pub file: PathBuf,
    pub mistake: Mistake,
}

/// The configuration could not be loaded. Every message says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A file that was named explicitly does not exist.
    #[error(
        "{0}: there is no such file. Check the path, or create the file (unstuck.example.toml \
     shows every section)"
    )]
    Missing(PathBuf),
    /// The file exists and cannot be read.
    #[error("{file}: cannot be read ({why})", file = .0.display(), why = .1)]
    Unreadable(PathBuf, String),
    #[error("{0}: line {1} is not UTF-8 text. Save the file as UTF-8")]
    NotText(PathBuf, usize),
    /// The file exceeds the size limit for a configuration.
    #[error(
        "{0}: the file is larger than 256 KiB, the limit for a configuration. Check that it is \
     the right file"
    )]
    TooLarge(PathBuf),
    /// The file has invalid entries.
    #[error("{}", format_config_mistakes(.0))]
    Wrong(Vec<ConfigMistakeInFile>),
}

fn format_config_mistakes(mistakes: &[ConfigMistakeInFile]) -> String {
    let lines: Vec<String> = mistakes
        .iter()
        .map(|located| {
            let Mistake { line, what } = &located.mistake;
            format!("{}:{line}: {what}", located.file.display())
        })
        .collect();
    let count = match mistakes.len() {
        1 => "1 mistake".to_owned(),
        n => format!("{n} mistakes"),
    };
    format!(
        "{}\n{count} in the configuration; nothing was started.",
        lines.join("\n")
    )
}

/// Parses a configuration. `read_file` reads the adapter and rule files that it names.
pub fn parse_config(
    file: &Path,
    text: &str,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
) -> Result<Config, ConfigError> {
    let themes = read_sibling_toml_files(file, "themes")?;
    let mut beside = FilesBeside {
        config: file,
        read_file,
        mistakes: Vec::new(),
    };
    let read = tomlfile::read(text, |keys: file::ConfigFile, top| {
        keys.into_config(themes, &mut beside, top)
    });
    let mut mistakes = secrets::find_secrets(text);
    mistakes.extend(
        read.as_ref()
            .err()
            .into_iter()
            .flatten()
            .map(file::with_advice),
    );
    mistakes.sort();
    let mut mistakes: Vec<_> = in_file(file, mistakes).collect();
    mistakes.append(&mut beside.mistakes);
    let mut config = match read {
        Ok(config) if mistakes.is_empty() => config,
        Ok(_) | Err(_) => return Err(ConfigError::Wrong(mistakes)),
    };
    for (code, text) in read_sibling_toml_files(file, "replies")? {
        let unreadable =
            |why| ConfigError::Unreadable(file.with_file_name(format!("replies/{code}.toml")), why);
        config
            .team
            .languages
            .add(&code, &text)
            .map_err(unreadable)?;
    }
    Ok(config)
}

/// The JSON Schema of `unstuck.toml`.
pub fn json_schema() -> String {
    tomlfile::schema::generate::<file::ConfigFile>("unstuck.toml")
}

/// Reads the adapters and rules that a configuration names, and collects the mistakes in them.
struct FilesBeside<'a> {
    config: &'a Path,
    read_file: &'a dyn Fn(&Path) -> Result<String, ConfigError>,
    mistakes: Vec<ConfigMistakeInFile>,
}

impl FilesBeside<'_> {
    /// `at` is the key that names the file.
    fn read<T>(
        &mut self,
        name: &Path,
        at: &tomlfile::Place<'_>,
        parse: impl FnOnce(&str) -> Result<T, Vec<Mistake>>,
    ) -> Option<T> {
        let file = self.config.with_file_name("").join(name);
        let text = at.check((self.read_file)(&file))?;
        parse(&text)
            .map_err(|mistakes| self.mistakes.extend(in_file(&file, mistakes)))
            .ok()
    }
}

fn in_file(file: &Path, mistakes: Vec<Mistake>) -> impl Iterator<Item = ConfigMistakeInFile> {
    mistakes
        .into_iter()
        .map(move |mistake| ConfigMistakeInFile {
            file: file.to_owned(),
            mistake,
        })
}

/// Returns the name, without its extension, and the text of each TOML file in a folder beside the
/// configuration.
fn read_sibling_toml_files(
    file: &Path,
    folder: &str,
) -> Result<Vec<(String, String)>, ConfigError> {
    let found = std::fs::read_dir(file.with_file_name(folder))
        .into_iter()
        .flatten()
        .flatten();
    let named = found.filter_map(|one| {
        Some((
            one.file_name().to_str()?.strip_suffix(".toml")?.to_owned(),
            one.path(),
        ))
    });
    let named: std::collections::BTreeMap<String, PathBuf> =
        named.filter(|(name, _)| !name.starts_with('.')).collect();
    named
        .into_iter()
        .map(|(name, path)| Ok((name, source::read_file_with_limits(&path)?)))
        .collect()
}

#[cfg(test)]
mod tests;
