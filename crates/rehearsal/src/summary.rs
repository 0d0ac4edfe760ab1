//! What is kept of a rehearsal, for `doctor`, `install` and plans.

use payments::time::{Instant, age, format_duration_for_prose};
use serde::{Deserialize, Serialize};

use crate::report::RehearsalReport;

/// The format version of a saved rehearsal summary.
const SUMMARY_FORMAT_VERSION: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedRehearsalSummary {
    version: u32,
    /// A hash of the configuration that was rehearsed: the table mapping, `[finish]` and the providers' settings.
    setup: String,
    pub at: Instant,
    pub tried: usize,
    pub agreed: usize,
    /// Whether the rehearsal also compared the writes of the `[finish]` section, and did not only make provider
    /// look-ups.
    pub has_writes: bool,
}

/// The result of the last rehearsal, as far as it applies to the current configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LastRehearsalStatus {
    Agreed,
    Differs,
    NothingTried,
    Outdated,
    NeverRun,
}

impl SavedRehearsalSummary {
    pub fn new(report: &RehearsalReport, setup: String, at: Instant) -> Self {
        Self {
            version: SUMMARY_FORMAT_VERSION,
            setup,
            at,
            tried: report.tried,
            agreed: report.agreed,
            has_writes: report.steps.values().any(|count| count.rows_compared > 0)
                || report.differences.iter().any(|one| one.step.is_some()),
        }
    }

    pub fn status_for_config_hash(&self, setup: &str) -> LastRehearsalStatus {
        if self.version != SUMMARY_FORMAT_VERSION || self.setup != setup {
            LastRehearsalStatus::Outdated
        } else if self.tried == 0 {
            LastRehearsalStatus::NothingTried
        } else if self.agreed == self.tried {
            LastRehearsalStatus::Agreed
        } else {
            LastRehearsalStatus::Differs
        }
    }

    /// Returns the rehearsal's result as a sentence without its full stop.
    pub fn headline(&self) -> String {
        let Self { tried, agreed, .. } = self;
        match (tried, self.has_writes) {
            (0, _) => "Nothing was proven, because no finished payment could be tried".to_owned(),
            (_, true) => format!(
                "{agreed} of {tried} of your own payments would have been finished as your service finished them"
            ),
            (_, false) => format!(
                "{agreed} of {tried} of your own payments would have been found at the provider and judged as your \
                 service judged them"
            ),
        }
    }
}

/// Returns the status of the last rehearsal for the configuration whose hash is `setup`, and a phrase that gives that
/// rehearsal's result and age.
pub fn describe_last_rehearsal(
    last: Option<&SavedRehearsalSummary>,
    setup: &str,
    now: Instant,
) -> (LastRehearsalStatus, String) {
    let Some(last) = last else {
        let text = "this set-up has not been tried on your finished payments";
        return (LastRehearsalStatus::NeverRun, text.to_owned());
    };
    let standing = last.status_for_config_hash(setup);
    let ago = format_duration_for_prose(age(last.at, now));
    let text = match standing {
        LastRehearsalStatus::Outdated => format!(
            "the result from {ago} ago is outdated, because the mapping, [finish] or a provider's settings have changed"
        ),
        LastRehearsalStatus::NothingTried => {
            format!("no finished payment could be tried ({ago} ago)")
        }
        LastRehearsalStatus::Agreed
        | LastRehearsalStatus::Differs
        | LastRehearsalStatus::NeverRun => {
            format!("{} ({ago} ago)", last.headline())
        }
    };
    (standing, text)
}
