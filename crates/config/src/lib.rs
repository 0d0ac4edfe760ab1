//! Reads `unstuck.toml` and reports all its mistakes at once.
//!
//! The file holds no secrets. It names the environment variables that hold them.

mod account;
mod aliases;
mod environments;
mod policy;
mod providers;
mod responses;
mod rules;
pub mod schema;
mod secrets;
pub mod settings;
mod source;
mod team;

use std::path::{Path, PathBuf};

use console::ui::theme::Theme;
use console::world::team::Team;
use declared::{Alias, Mistake, Reading, Section};
use mapping::Mapping;
use mapping::own_rules::RuleSettings;
use monitor::alarm::Normals;
use monitor::snapshot::Signal;
use payments::environment::Environment;
use payments::evidence::Mode;
use payments::policy::Policy;
use payments::time::Seconds;
use pgconnect::PasswordCommand;
use provider::Adapter;

use engine::responses::ResponsesConfig;

pub use environments::is_a_name as is_environment_name;
pub use source::{ConfigInputs, LARGEST_FILE, find, load, text_of};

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
    /// The team's own rules, and those that are switched off.
    pub rules: RuleSettings,
    /// The alarm threshold of each signal.
    pub normals: Normals,
    /// The mappings of the team's own schemas.
    pub schemas: Vec<Mapping>,
    /// The providers, under the names the payment service uses.
    pub providers: Vec<Adapter>,
    /// The time between two polls.
    pub poll: Option<Seconds>,
    pub theme: Option<String>,
    /// The name and text of each file in the folder `themes` beside the configuration.
    pub themes: Vec<(String, String)>,
    pub team: Team,
    /// The command that prints recent deploys and other changes.
    pub changes: Option<String>,
    /// The source of the rates of 409 and 422, unless an environment has its own.
    pub responses: Option<ResponsesConfig>,
}

/// One environment as configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnvironmentConfig {
    /// Its name and kind.
    pub environment: Environment,
    /// The variable that holds the database address. The default is `UNSTUCK_DATABASE_URL`.
    pub database_url_variable: Option<String>,
    /// A command that prints the password. It runs before every connection.
    pub password_command: Option<PasswordCommand>,
    /// The name of its mapping. Without it the only mapping is used, or else the demo's tables.
    pub schema: Option<String>,
    /// The pooling mode, for a pooler that is not detected.
    pub pooling: Pooling,
    /// The mode that charges must have here. The default is the policy's.
    pub mode: Option<Mode>,
    /// The providers of this environment. The default is all of them.
    pub providers: Option<Vec<String>>,
    /// Replaces the top-level `[responses]` as a whole.
    pub responses: Option<ResponsesConfig>,
}

/// The connection pooling between the console and the server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Pooling {
    /// There is no pooler, or it is detected automatically.
    #[default]
    Session,
    /// A pooler that hands out a connection per transaction.
    Transaction,
}

/// A mistake and the file that contains it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Located {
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
    /// The file is larger than any configuration.
    #[error(
        "{0}: the file is larger than 256 KiB, the limit for a configuration. Check that it is \
     the right file"
    )]
    TooLarge(PathBuf),
    /// The file has invalid entries.
    #[error("{}", listed(.0))]
    Wrong(Vec<Located>),
}

fn listed(mistakes: &[Located]) -> String {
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
pub fn read(
    file: &Path,
    text: &str,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
) -> Result<Config, ConfigError> {
    let reading = Reading::new(text);
    let mut others = Vec::new();
    let mut config = whole(
        file,
        reading.top(),
        beside(file, "themes")?,
        read_file,
        &mut others,
    );
    for (code, text) in beside(file, "replies")? {
        let unreadable =
            |why| ConfigError::Unreadable(file.with_file_name(format!("replies/{code}.toml")), why);
        config
            .team
            .languages
            .add(&code, &text)
            .map_err(unreadable)?;
    }
    secrets::look_for(text, &reading);
    let mut mistakes: Vec<Located> = reading
        .mistakes()
        .into_iter()
        .map(|mistake| Located {
            file: file.to_owned(),
            mistake,
        })
        .collect();
    mistakes.extend(others);
    if mistakes.is_empty() {
        Ok(config)
    } else {
        Err(ConfigError::Wrong(mistakes))
    }
}

/// Returns the name, without its extension, and the text of each TOML file in a folder beside the
/// configuration.
fn beside(file: &Path, folder: &str) -> Result<Vec<(String, String)>, ConfigError> {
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
        .map(|(name, path)| Ok((name, source::text_of(&path)?)))
        .collect()
}

fn whole(
    file: &Path,
    mut top: Section<'_>,
    themes: Vec<(String, String)>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    others: &mut Vec<Located>,
) -> Config {
    let default = top.text("environment");
    let theme = top.parsed("theme", |name| {
        Theme::with_own(name, &themes)
            .map(|_| name.to_owned())
            .map_err(|why| why.to_string())
    });
    let team = team::read(&mut top);
    let changes = top.section("changes").and_then(|mut section| {
        let command = section.required("command");
        section.close();
        command.map(toml::Spanned::into_inner)
    });
    let responses = responses::read(file, &mut top);
    let poll = top.parsed("poll", |text| {
        let length = declared::parse_duration(text)?;
        if (1..=3_600).contains(&length.0) {
            Ok(length)
        } else {
            Err(
                "must be between \"1s\" and \"1h\". Polling more often would put too much \
                 load on the database"
                    .to_owned(),
            )
        }
    });
    let policy = top
        .section("policy")
        .map_or_else(Policy::default, policy::read);
    let normals = top.section("normal").map_or_else(Normals::new, normals);
    let providers = top.section("providers").map_or_else(Vec::new, |section| {
        providers::read(file, section, read_file, others)
    });
    let rules = top
        .section("rules")
        .map(|section| rules::read(file, section, read_file, others))
        .unwrap_or_default();
    let known: Vec<&str> = providers.iter().map(|known| known.name.as_str()).collect();
    let file_name = file.file_name().unwrap_or_default().to_string_lossy();
    let schemas = top
        .section("schemas")
        .map_or_else(Vec::new, |section| mapping::file::read(&file_name, section));
    let described: Vec<&str> = schemas.iter().map(|schema| schema.name.as_str()).collect();
    let environments = top
        .section("environments")
        .map_or_else(Vec::new, |section| {
            environments::read(file, section, &known, &described)
        });
    if let Some(name) = &default
        && !environments
            .iter()
            .any(|known| known.environment.name == *name.get_ref())
    {
        top.wrong(
            &name.span(),
            "`environment` must be the name of one of the [environments.NAME] sections",
        );
    }
    top.refuse(
        "queries",
        "a folder of query files is named with --queries DIR, not in this file. To describe \
         your tables instead, run `unstuck init`",
    );
    top.close();
    Config {
        file: Some(file.to_owned()),
        default_environment: default.map(toml::Spanned::into_inner),
        environments,
        policy,
        rules,
        normals,
        schemas,
        providers: providers
            .into_iter()
            .filter_map(|known| known.adapter)
            .collect(),
        poll: poll.map(toml::Spanned::into_inner),
        theme: theme.map(toml::Spanned::into_inner),
        themes,
        team,
        changes,
        responses,
    }
}

/// Reads `[normal]`, which has an alarm threshold for each signal.
fn normals(mut section: Section<'_>) -> Normals {
    const ALIASES: [Alias; 2] = [aliases::ESCALATED, aliases::ANSWERS];
    let mut normals = Normals::new();
    let mut words = Signal::ALL.map(Signal::as_str).to_vec();
    words.extend(["409", "422", "503", "answers"]);
    for alias in ALIASES {
        section.name_in_use(alias);
        words.push(alias.alias);
    }
    for (key, number) in section.rest_numbers() {
        if words.contains(&key.get_ref().as_str()) {
            let signal = aliases::original(key.get_ref(), &ALIASES);
            normals.insert(signal.to_owned(), number);
        } else {
            let what = format!(
                "`{}` in [normal] is not a signal. Use one of: {}",
                key.get_ref(),
                words.join(", ")
            );
            section.wrong(&key.span(), what);
        }
    }
    normals
}

#[cfg(test)]
mod tests;
