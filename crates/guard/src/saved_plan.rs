//! A plan that outlives the process that made it: `unstuck resume` saves it, and `--apply` carries it out.
//!
//! A saved plan authorises nothing. It holds the hash of each step's [`Plan`](crate::plan::Plan), and a step runs
//! only if a plan drawn from a new look-up has the same hash.

mod completion;
mod confirmed;
mod file;
mod progress;
mod proposal;
mod result;
mod review;
mod summary;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::plan::Refused;
use crate::plan_line::PlanLine;
use payments::ids::{Operator, OrderId, PlanHash, RecordId, Version};
use payments::policy::Context;
use payments::time::{Instant, Now};

pub use completion::Completion;
pub use confirmed::{Confirmed, Next, Start};
pub use file::PlanFileError;
pub use progress::Progress;
pub use proposal::{Proposal, restrict_to_batch};
pub use result::{Status, StepReport, StepResult};
pub use review::{Review, Ruling, Verdict};
pub use summary::{Subtotal, Summary};

/// The maximum number of steps in one plan.
pub const MOST_STEPS: usize = 10_000;

/// The number of hexadecimal digits in a plan's id.
const ID_DIGITS: usize = 16;

/// The start of the SHA-256 of a plan's file. Typing it takes the place of the phrase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanId(String);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a plan id must be {ID_DIGITS} hexadecimal digits, as printed by unstuck resume")]
pub struct BadPlanId;

impl FromStr for PlanId {
    type Err = BadPlanId;

    fn from_str(text: &str) -> Result<Self, BadPlanId> {
        if text.len() == ID_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            Ok(Self(text.to_ascii_lowercase()))
        } else {
            Err(BadPlanId)
        }
    }
}

impl fmt::Display for PlanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl PlanId {
    /// Appends the id to the reason of an approval request, so that an approver finds the request in the database.
    pub fn tag(&self, reason: &str) -> String {
        format!("{} [plan {self}]", reason.trim())
    }

    /// Returns the plan that a reason names, if it was made by [`PlanId::tag`].
    pub fn in_reason(reason: &str) -> Option<Self> {
        let (_, id) = reason.strip_suffix(']')?.rsplit_once(" [plan ")?;
        id.parse().ok()
    }

    /// Returns a reason without the plan id that [`PlanId::tag`] appended.
    pub fn untagged<'r>(&self, reason: &'r str) -> &'r str {
        reason.strip_suffix(&self.tag("")).unwrap_or(reason)
    }

    /// Whether `reason` was made by [`PlanId::tag`] with this id.
    pub fn is_tag_of(&self, reason: &str) -> bool {
        reason.ends_with(&self.tag(""))
    }
}

/// The database, environment and operator of a plan. It can be applied only there, and only by that
/// operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    database: String,
    environment: String,
    operator: Operator,
    login: String,
}

impl Origin {
    pub fn new(database: &str, context: &Context) -> Self {
        Self {
            database: database.to_owned(),
            environment: context.environment.name.clone(),
            operator: context.operator.clone(),
            login: context.role.clone(),
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} (database user {}) in database {} of environment {}",
            self.operator, self.login, self.database, self.environment
        )
    }
}

/// One change of one record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedStep {
    pub id: RecordId,
    /// The name of the change, such as `adopt`.
    pub step: String,
    pub version: Version,
    /// The order as it was known when the step was planned.
    pub order: Option<OrderId>,
    /// The order, if it was the operator who named it.
    pub named_order: Option<OrderId>,
    /// Covers the versions of the rows, the mapping, the change and what the provider reported.
    pub hash: PlanHash,
    pub promises: Vec<PlanLine>,
    /// The database's time when the step was planned. An equal step from before belongs to another plan.
    #[serde(default)]
    pub planned_at: Instant,
    /// The hash of the installed functions that the step was planned for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mapping: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedPlan {
    origin: Origin,
    made_at: Instant,
    expires_at: Instant,
    steps: Vec<SavedStep>,
    summary: Summary,
    /// The id of the file that the plan was read from. Only [`SavedPlan::decode`] sets it.
    #[serde(skip)]
    file_id: Option<PlanId>,
}

impl SavedPlan {
    /// Makes a plan of those proposals that can be carried out. The others are its exceptions.
    pub fn new(origin: Origin, proposals: &[Proposal], context: &Context, now: Now) -> Self {
        let steps = proposals
            .iter()
            .filter_map(|one| one.planned.clone())
            .collect();
        Self {
            summary: Summary::of(proposals),
            file_id: None,
            origin,
            made_at: now.0,
            expires_at: context.policy.plan_life.after(now.0),
            steps,
        }
    }

    pub fn steps(&self) -> &[SavedStep] {
        &self.steps
    }

    pub fn summary(&self) -> &Summary {
        &self.summary
    }

    pub fn expires_at(&self) -> Instant {
        self.expires_at
    }

    /// Whether a run may no longer start. A clock that was set back also ends the plan.
    pub fn is_expired(&self, now: Now) -> bool {
        !(self.made_at..=self.expires_at).contains(&now.0)
    }

    /// Refuses a plan that was made somewhere else or by somebody else.
    pub fn check_origin(&self, here: &Origin) -> Result<(), Refused> {
        if self.origin == *here {
            return Ok(());
        }
        Err(Refused::new(
            format!("The plan was made by {}, but you are {here}.", self.origin),
            "Nothing was changed. Make your own plan in this environment.",
        ))
    }
}
