//! Keeps the result of the last rehearsal in the user's state directory, for `doctor`, `install` and plans.

use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use crate::cli::connect::state_directory;
use crate::cli::out::Out;
use config::settings::Settings;
use engine::clock;
use guard::plan::hash_of;
use mapping::Mapping;
use payments::live::{KeyFormat, key_text};
use payments::time::stamp;
use pgconnect::Variable;
use rehearsal::report::Report;
use rehearsal::summary::{self, Standing, Summary};

/// What the last rehearsal says about a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LastResult {
    pub standing: Standing,
    /// The result and its age.
    pub text: String,
    pub summary: Option<Summary>,
}

impl LastResult {
    /// Returns `None` for the built-in mappings, which no team has written.
    pub fn of(settings: &Settings, variable: Variable<'_>) -> Option<Self> {
        settings.mapping.as_ref()?;
        let saved = file(settings, variable).and_then(|file| fs::read(file).ok());
        let summary: Option<Summary> = saved.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let (standing, text) =
            summary::describe(summary.as_ref(), &setup_hash(settings), clock::now().0);
        Some(Self {
            standing,
            text,
            summary,
        })
    }

    /// The result as one line, with the next step unless all payments agreed.
    pub fn line(&self) -> String {
        let advice = if self.standing == Standing::Agreed {
            ""
        } else {
            " Run unstuck rehearse."
        };
        format!("Rehearsal: {}.{advice}", self.text)
    }

    /// The result for a console, which stays open while the result ages.
    pub fn dated(&self) -> String {
        let at = self
            .summary
            .as_ref()
            .map(|one| format!(", on {}", stamp(one.at)));
        format!("{}{}", self.text, at.unwrap_or_default())
    }

    pub fn json(&self) -> serde_json::Value {
        let summary = self.summary.as_ref();
        serde_json::json!({
            "state": self.standing,
            "at": summary.map(|one| one.at),
            "tried": summary.map(|one| one.tried),
            "agreed": summary.map(|one| one.agreed),
        })
    }
}

pub fn summary(report: &Report, settings: &Settings) -> Summary {
    Summary::new(report, setup_hash(settings), clock::now().0)
}

/// Saves a result and returns it. A result that cannot be saved is still a result, so that only warns.
pub fn keep(
    report: &Report,
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> Summary {
    let summary = summary(report, settings);
    let file = file(settings, variable)
        .ok_or_else(|| io::Error::other("neither XDG_STATE_HOME nor HOME is set"));
    if let Err(why) = file.and_then(|file| write(&file, &summary)) {
        out.error(&format!(
            "The result was not saved, so doctor and plans will not show it ({why}). Set XDG_STATE_HOME to a \
             directory that you can write to."
        ));
    }
    summary
}

/// Each environment of each configuration file has one result.
fn file(settings: &Settings, variable: Variable<'_>) -> Option<PathBuf> {
    let configuration = settings
        .file
        .as_deref()
        .and_then(|file| file.canonicalize().ok())
        .unwrap_or_default();
    let name = hash_of(&[&configuration.to_string_lossy(), settings.name()]);
    Some(
        state_directory(variable)?
            .join("rehearsals")
            .join(format!("{name}.json")),
    )
}

fn write(file: &Path, summary: &Summary) -> io::Result<()> {
    let directory = file.parent().unwrap_or(file);
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    let mut new = tempfile::NamedTempFile::new_in(directory)?;
    new.write_all(&serde_json::to_vec(summary)?)?;
    Ok(new.persist(file).map(drop)?)
}

/// A hash of everything that a result depends on. Comments and layout do not affect it.
fn setup_hash(settings: &Settings) -> String {
    let mapping = settings.mapping.as_ref();
    let finish = mapping.and_then(|mapping| mapping.finish.as_ref());
    let providers = settings
        .providers
        .iter()
        .map(|adapter| key_text([adapter.name.to_string(), key_text(&adapter.definition)]));
    hash_of(&[
        &Mapping::identity(mapping, KeyFormat::V2),
        finish.map_or("", |finish| &finish.definition),
        &key_text(providers),
        &settings
            .policy
            .mode
            .map(|mode| mode.to_string())
            .unwrap_or_default(),
    ])
    .to_string()
}
