//! What is kept of a rehearsal, for `doctor`, `install` and plans.

use payments::time::{Instant, age, spoken};
use serde::{Deserialize, Serialize};

use crate::report::Report;

/// The format of a saved summary.
const VERSION: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    version: u32,
    /// A hash of the mapping, `[finish]` and the providers' settings.
    setup: String,
    pub at: Instant,
    pub tried: usize,
    pub agreed: usize,
    /// Whether `[finish]` was compared too, and not only the look-ups.
    pub has_writes: bool,
}

/// What the last rehearsal says about the present configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    Agreed,
    Differs,
    NothingTried,
    Outdated,
    NeverRun,
}

impl Summary {
    pub fn new(report: &Report, setup: String, at: Instant) -> Self {
        Self {
            version: VERSION,
            setup,
            at,
            tried: report.tried,
            agreed: report.agreed,
            has_writes: report.steps.values().any(|count| count.rows_compared > 0)
                || report.differences.iter().any(|one| one.step.is_some()),
        }
    }

    pub fn standing(&self, setup: &str) -> Standing {
        if self.version != VERSION || self.setup != setup {
            Standing::Outdated
        } else if self.tried == 0 {
            Standing::NothingTried
        } else if self.agreed == self.tried {
            Standing::Agreed
        } else {
            Standing::Differs
        }
    }

    /// The result as a sentence without its full stop.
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

/// Returns the standing of a set-up, and a phrase with the last result and its age.
pub fn describe(last: Option<&Summary>, setup: &str, now: Instant) -> (Standing, String) {
    let Some(last) = last else {
        let text = "this set-up has not been tried on your finished payments";
        return (Standing::NeverRun, text.to_owned());
    };
    let standing = last.standing(setup);
    let ago = spoken(age(last.at, now));
    let text = match standing {
        Standing::Outdated => format!(
            "the result from {ago} ago is outdated, because the mapping, [finish] or a provider's settings have changed"
        ),
        Standing::NothingTried => format!("no finished payment could be tried ({ago} ago)"),
        Standing::Agreed | Standing::Differs | Standing::NeverRun => {
            format!("{} ({ago} ago)", last.headline())
        }
    };
    (standing, text)
}
