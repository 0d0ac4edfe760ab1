//! `unstuck.toml`: where it is looked for, and what it says. All mistakes are reported at once.
//!
//! Owns the configuration's shape. Secrets never stand in it: it names environment variables.

mod environments;
mod policy;
mod providers;
mod responses;
mod rules;
mod secrets;
mod source;
mod team;

use std::path::{Path, PathBuf};

use console::signals::alarm::Normals;
use console::ui::theme::Theme;
use console::world::team::Team;
use guard::snapshot::Signal;
use payments::environment::Environment;
use payments::evidence::Mode;
use payments::policy::Policy;
use payments::time::Seconds;
use provider::Adapter;
use provider::declared::{Mistake, Reading, Section};
use store::address::PasswordCommand;
use store::mapping::Mapping;
use store::own_rules::RuleSettings;

use super::args::values::NO_QUERIES;
use crate::shell::responses::ResponsesConfig;

pub use environments::is_a_name as is_environment_name;
pub use source::{ConfigInputs, find, load, text_of};

/// What the configuration says.
#[derive(Debug, Clone, Default)]
pub struct Config {
    /// The file it was read from; `None`: there is none, everything is at its default.
    pub file: Option<PathBuf>,
    /// The environment when none is asked for.
    pub default_environment: Option<String>,
    /// The environments, by name.
    pub environments: Vec<EnvironmentConfig>,
    pub policy: Policy,
    /// The team's own rules, and those that are switched off.
    pub rules: RuleSettings,
    /// What is normal, by signal.
    pub normals: Normals,
    /// The schemas that a team described, by name.
    pub schemas: Vec<Mapping>,
    /// The providers, under the names the payment service uses.
    pub providers: Vec<Adapter>,
    /// Time between two polls.
    pub poll: Option<Seconds>,
    pub theme: Option<String>,
    /// The files of the folder `themes` beside the configuration: name and text.
    pub themes: Vec<(String, String)>,
    pub team: Team,
    /// The command that prints what changed.
    pub changes: Option<String>,
    /// Where the rates of 409 and 422 come from, unless an environment has its own source.
    pub responses: Option<ResponsesConfig>,
}

/// One environment as configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnvironmentConfig {
    /// Its name and kind.
    pub environment: Environment,
    /// The variable with the database's address; `None` = `UNSTUCK_DATABASE_URL`.
    pub database_url_variable: Option<String>,
    /// Prints the password; run before every connection.
    pub password_command: Option<PasswordCommand>,
    /// The described schema it has; `None` = the only one there is. One that nobody described: the reference tables.
    pub schema: Option<String>,
    /// What stands before the server, where it is not noticed.
    pub pooling: Pooling,
    /// The mode charges must be in here; `None` = what the policy says.
    pub mode: Option<Mode>,
    /// The providers of this environment; `None` = all.
    pub providers: Option<Vec<String>>,
    /// Replaces the top-level `[responses]` as a whole.
    pub responses: Option<ResponsesConfig>,
}

/// What stands between the console and the server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Pooling {
    /// Nothing, or a pooler that is noticed.
    #[default]
    Session,
    /// A pooler that hands out a connection per transaction.
    Transaction,
}

/// A mistake and the file it stands in.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Located {
    pub file: PathBuf,
    pub mistake: Mistake,
}

/// Why there is no configuration. Every text says the way out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A file that was asked for is not there.
    #[error("{0}: there is no such file. Start from unstuck.example.toml")]
    Missing(PathBuf),
    /// The file exists and cannot be read.
    #[error("{file}: cannot be read ({why})", file = .0.display(), why = .1)]
    Unreadable(PathBuf, String),
    #[error("{0}: line {1} is not UTF-8 text. Save the file as UTF-8")]
    NotText(PathBuf, usize),
    /// The file is larger than any configuration.
    #[error("{0}: larger than 256 KiB, so it is hardly a configuration. Is it the right file?")]
    TooLarge(PathBuf),
    /// The file has entries that are not understood.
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

/// Reads the text of a configuration; `read_file` reads adapter files it names.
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

/// The TOML files of a folder beside the configuration: name without its ending, and text.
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
        let length = provider::declared::length(text)?;
        if (1..=3_600).contains(&length.0) {
            Ok(length)
        } else {
            Err(
                "must be between \"1s\" and \"1h\": the console must not be the incident"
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
    let schemas = top.section("schemas").map_or_else(Vec::new, |section| {
        store::mapping::file::read(&file_name, section)
    });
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
            "`environment` names none of the [environments.NAME] sections",
        );
    }
    if let Some(folder) = top.text("queries") {
        top.wrong(&folder.span(), NO_QUERIES);
    }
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

/// `[normal]`: a number per signal.
fn normals(mut section: Section<'_>) -> Normals {
    let mut normals = Normals::new();
    let words = [
        &Signal::ALL.map(Signal::word)[..],
        &["409", "422", "503", "answers"],
    ]
    .concat();
    for (key, number) in section.rest_numbers() {
        if words.contains(&key.get_ref().as_str()) {
            normals.insert(key.into_inner(), number);
        } else {
            let what = format!(
                "`{}` in [normal] is not a signal; the signals are {}",
                key.get_ref(),
                words.join(", ")
            );
            section.wrong(&key.span(), what);
        }
    }
    normals
}
