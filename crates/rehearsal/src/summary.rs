//! What is kept of a rehearsal, for `doctor`, `install` and plans.

use payments::time::{Instant, age, format_duration_for_prose};
use serde::{Deserialize, Serialize};

use crate::report::{RehearsalReport, Score, list_tables};

/// The format version of a saved rehearsal summary.
const SUMMARY_FORMAT_VERSION: u32 = 1;

const MAX_TABLES_NAMED: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedRehearsalSummary {
    version: u32,
    /// A hash of the configuration that was rehearsed: the table mapping, `[finish]` and the providers' settings.
    setup: String,
    pub at: Instant,
    pub tried: usize,
    pub agreed: usize,
    /// Whether the rehearsal also compared the writes of the `[finish]` section, and did not only make provider
    /// lookups.
    pub has_writes: bool,
    /// What the pass over the whole database found.
    pub tables: TableFindings,
    /// The two questions apart, as in [`RehearsalReport`].
    writes: Score,
    without_id: Score,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableFindings {
    /// The tables that the service writes when it finishes a payment, and `[finish]` does not.
    pub left_out: Vec<String>,
    pub not_compared: Vec<String>,
}

/// The result of the last rehearsal, as far as it applies to the current configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LastRehearsalStatus {
    Agreed,
    Differs,
    NothingTried,
    /// Nothing differed, but some tables could not be compared.
    Incomplete,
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
            has_writes: !report.writes.is_empty()
                || report.differences.iter().any(|one| one.step.is_some()),
            tables: TableFindings {
                left_out: report.left_out.clone(),
                not_compared: report.not_compared.clone(),
            },
            writes: report.all_writes(),
            without_id: report.without_id,
        }
    }

    pub(crate) fn status_for_config_hash(&self, setup: &str) -> LastRehearsalStatus {
        if self.version != SUMMARY_FORMAT_VERSION || self.setup != setup {
            LastRehearsalStatus::Outdated
        } else if self.tried == 0 {
            LastRehearsalStatus::NothingTried
        } else if self.agreed != self.tried {
            LastRehearsalStatus::Differs
        } else if !self.tables.not_compared.is_empty() {
            LastRehearsalStatus::Incomplete
        } else {
            LastRehearsalStatus::Agreed
        }
    }

    /// Returns what limits the result, as a clause that follows it.
    fn limits(&self) -> String {
        if !self.tables.left_out.is_empty() {
            let tables = list_tables(&self.tables.left_out, MAX_TABLES_NAMED);
            return format!("; [finish] leaves out {tables}, which your service writes");
        }
        if !self.tables.not_compared.is_empty() {
            let tables = list_tables(&self.tables.not_compared, MAX_TABLES_NAMED);
            return format!("; {tables} could not be compared");
        }
        String::new()
    }

    /// Returns the rehearsal's result as a sentence without its full stop.
    pub fn headline(&self) -> String {
        let Self {
            tried,
            agreed,
            writes,
            without_id,
            ..
        } = self;
        let search = if without_id.has_failures() {
            format!(
                "; without their charge's id, {} of {} would have been found",
                without_id.agreed, without_id.tried
            )
        } else {
            String::new()
        };
        let result = match (tried, self.has_writes) {
            (0, _) => "Nothing was proven, because no finished payment could be tried".to_owned(),
            (_, true) if without_id.has_failures() && writes.tried > 0 => format!(
                "[finish] writes the rows of {} of {} of your own payments as your service wrote them",
                writes.agreed, writes.tried
            ),
            (_, true) => format!(
                "{agreed} of {tried} of your own payments would have been finished as your service finished them"
            ),
            (_, false) => format!(
                "{agreed} of {tried} of your own payments would have been found at the provider and judged as your \
                 service judged them"
            ),
        };
        result + &search + &self.limits()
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
        | LastRehearsalStatus::Incomplete
        | LastRehearsalStatus::NeverRun => {
            format!("{} ({ago} ago)", last.headline())
        }
    };
    (standing, text)
}
