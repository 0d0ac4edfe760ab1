//! Keeps the result of the last rehearsal in the user's state directory, for `doctor`, `install` and plans.
//!
//! A bad result never makes them refuse anything. A change of the mapping, of `[finish]` or of a provider's settings
//! makes it outdated.

use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use crate::cli::connect::state_directory;
use crate::cli::out::Out;
use config::settings::Settings;
use document::{Document, Text, Tone};
use engine::clock;
use guard::plan::hash_plan_parts;
use mapping::Mapping;
use monitor::readiness::Readiness;
use payments::fingerprint::join_length_prefixed;
use payments::time::format_timestamp;
use pgconnect::EnvVarReader;
use rehearsal::report::RehearsalReport;
use rehearsal::summary::{self, LastRehearsalStatus, SavedRehearsalSummary};

/// The saved result of the last `unstuck rehearse`, which tests the configuration on finished payments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LastRehearsalResult {
    pub standing: LastRehearsalStatus,
    /// The text that states the last rehearsal's result and its age.
    pub text: String,
    pub summary: Option<SavedRehearsalSummary>,
}

impl LastRehearsalResult {
    /// Loads the result of the last rehearsal of these settings. Returns `None` for the built-in table mappings, which
    /// no team has written.
    pub(crate) fn load_for_settings(
        settings: &Settings,
        variable: EnvVarReader<'_>,
    ) -> Option<Self> {
        settings.mapping.as_ref()?;
        let saved = rehearsal_result_path(settings, variable).and_then(|file| fs::read(file).ok());
        let summary: Option<SavedRehearsalSummary> =
            saved.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let setup = hash_with_dismissals(settings);
        let (standing, text) =
            summary::describe_last_rehearsal(summary.as_ref(), &setup, clock::now().0);
        Some(Self {
            standing,
            text,
            summary,
        })
    }

    /// Takes back a rehearsal's agreement if the service's newest rows contradict it.
    #[must_use]
    pub(crate) fn in_view_of(mut self, readiness: &Readiness) -> Self {
        let has_agreed = matches!(
            self.standing,
            LastRehearsalStatus::Agreed | LastRehearsalStatus::Incomplete
        );
        if has_agreed && !readiness.omissions.is_empty() {
            self.standing = LastRehearsalStatus::Outdated;
            "the last result is outdated, because your service finishes payments differently now"
                .clone_into(&mut self.text);
        }
        self
    }

    /// Returns the result of the last `unstuck rehearse` as one line. The line advises running it again unless the
    /// rehearsal matched the service's own results for all payments.
    pub(crate) fn summary_line(&self) -> String {
        let advice = if self.standing == LastRehearsalStatus::Agreed {
            ""
        } else {
            " Run unstuck rehearse."
        };
        format!("Rehearsal: {}.{advice}", self.text)
    }

    /// Adds [`Self::summary_line`] as a warning, or as a detail if the rehearsal agreed.
    pub(crate) fn add_to(&self, page: &mut Document) {
        if self.standing == LastRehearsalStatus::Agreed {
            page.details(|page| page.add_paragraph(self.summary_line()));
        } else {
            page.add_paragraph(Text::toned(Tone::Caution, self.summary_line()));
        }
    }

    /// Returns the last rehearsal's result with its date, because a console stays open while the result ages.
    pub(crate) fn text_with_date(&self) -> String {
        let at = self
            .summary
            .as_ref()
            .map(|one| format!(", on {}", format_timestamp(one.at)));
        format!("{}{}", self.text, at.unwrap_or_default())
    }

    pub fn to_json(&self) -> serde_json::Value {
        let summary = self.summary.as_ref();
        serde_json::json!({
            "state": self.standing,
            "at": summary.map(|one| one.at),
            "tried": summary.map(|one| one.tried),
            "agreed": summary.map(|one| one.agreed),
            "left_out": summary.map(|saved| &saved.tables.left_out),
        })
    }
}

pub(crate) fn summarise_rehearsal(
    report: &RehearsalReport,
    settings: &Settings,
) -> SavedRehearsalSummary {
    SavedRehearsalSummary::new(report, hash_with_dismissals(settings), clock::now().0)
}

/// Saves the result of a rehearsal and returns it. If it cannot be saved, this only prints a warning, because the
/// result is still valid.
pub(crate) fn save_rehearsal_result(
    report: &RehearsalReport,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> SavedRehearsalSummary {
    let summary = summarise_rehearsal(report, settings);
    let file = rehearsal_result_path(settings, variable)
        .ok_or_else(|| io::Error::other("neither XDG_STATE_HOME nor HOME is set"));
    if let Err(why) = file.and_then(|file| write_rehearsal_result_file(&file, &summary)) {
        out.print_error(&format!(
            "The result was not saved, so doctor and plans will not show it ({why}). Set XDG_STATE_HOME to a \
             directory that you can write to."
        ));
    }
    summary
}

/// Returns the path of the file that holds the last rehearsal's result. Each environment of each configuration file has
/// its own.
fn rehearsal_result_path(settings: &Settings, variable: EnvVarReader<'_>) -> Option<PathBuf> {
    let configuration = settings
        .file
        .as_deref()
        .and_then(|file| file.canonicalize().ok())
        .unwrap_or_default();
    let name = hash_plan_parts(&[
        &configuration.to_string_lossy(),
        settings.environment_name(),
    ]);
    Some(
        state_directory(variable)?
            .join("rehearsals")
            .join(format!("{name}.json")),
    )
}

fn write_rehearsal_result_file(file: &Path, summary: &SavedRehearsalSummary) -> io::Result<()> {
    let directory = file.parent().unwrap_or(file);
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    let mut new = tempfile::NamedTempFile::new_in(directory)?;
    new.write_all(&serde_json::to_vec(summary)?)?;
    Ok(new.persist(file).map(drop)?)
}

fn hash_with_dismissals(settings: &Settings) -> String {
    let setup = configuration_hash(settings);
    let mapping = settings.mapping.as_ref();
    let lists = mapping.map(|one| [&one.ignored_tables, &one.accepted_differences]);
    match lists.filter(|lists| lists.iter().any(|list| !list.is_empty())) {
        Some([tables, columns]) => hash_plan_parts(&[
            &setup,
            &join_length_prefixed(tables),
            &join_length_prefixed(columns),
        ])
        .to_string(),
        None => setup,
    }
}

/// Returns a hash of the mapping, `[finish]` and the providers' settings. Comments and layout in the configuration file
/// do not affect it.
fn configuration_hash(settings: &Settings) -> String {
    let mapping = settings.mapping.as_ref();
    let finish = mapping.and_then(|mapping| mapping.finish.as_ref());
    let providers = settings.providers.iter().map(|adapter| {
        join_length_prefixed([
            adapter.name.to_string(),
            join_length_prefixed(&adapter.definition),
        ])
    });
    hash_plan_parts(&[
        Mapping::fingerprint_text(mapping).as_str(),
        finish.map_or("", |finish| &finish.definition),
        &join_length_prefixed(providers),
        &settings.policy.mode.map_or_default(|mode| mode.to_string()),
    ])
    .to_string()
}
