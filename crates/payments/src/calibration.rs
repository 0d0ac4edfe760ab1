//! Calibration checks that the configured API key, account and look-ups can find payments that we
//! know were paid.
//!
//! Until that check passes, an empty response from the provider proves nothing.

pub mod probe;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::evidence::{Absence, Evidence, LookupOutcome, LookupStep, Mode};
use super::links::Links;
pub use super::links::detect_field_holding_our_id;
use super::time::{Instant, Seconds};

/// The result of calibration, which decides whether an empty response can be trusted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "state")]
pub enum Calibration {
    /// The provider found the paid payments that it was asked about.
    Confirmed,
    /// The key's mode fits, but there is no paid payment to ask about. Confidence is at most MEDIUM.
    NoPaidRows,
    /// An empty response proves nothing.
    Failed {
        /// The reason and the setting that fixes it, in sentences.
        why: String,
    },
}

/// The result of one calibration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderCalibrationReport {
    /// The database whose payments were sampled, as its store names it.
    pub database: String,
    pub at: Instant,
    pub calibration: Calibration,
    /// The mode of the key, by its prefix or by the charges that it found.
    pub mode: Option<Mode>,
    pub sampled: usize,
    pub found: usize,
    /// The links that the sampled charges carry, declared or learned.
    pub links: Links,
    /// The adapter's default link fields that hold something other than our ids in this account.
    /// They are ignored.
    pub misleading_fields: BTreeSet<String>,
    /// The kinds of provider objects that this shop stores or links through, such as `checkout session`.
    pub objects: BTreeSet<String>,
    /// The locations at which the paid payments were taken, for a provider that lists each apart.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub locations: BTreeSet<String>,
}

impl ProviderCalibrationReport {
    /// Whether the result of the calibration (a test search for known paid payments) is still valid. A success lasts a
    /// day. Other results last a minute, because an outage may end or the first payment may arrive.
    pub fn is_still_valid(&self, now: Instant) -> bool {
        let life = match self.calibration {
            Calibration::Confirmed => Seconds(86_400),
            Calibration::NoPaidRows | Calibration::Failed { .. } => Seconds(60),
        };
        self.at <= now && now < life.after(self.at)
    }
}

/// The name of the step in a provider look-up that records the calibration, which is a test search for known paid
/// payments.
const CALIBRATION_STEP_NAME: &str = "calibration";

impl Calibration {
    pub fn describe(&self) -> &str {
        match self {
            Self::Confirmed => "the provider finds known paid payments",
            Self::NoPaidRows => {
                "there is no paid payment with which to test the API key and account"
            }
            Self::Failed { why } => why,
        }
    }
}

impl Evidence {
    /// Returns the result of the calibration (a test search for known paid payments) under which the provider look-up
    /// was made. Look-ups of earlier releases, and those from reports, have none.
    pub fn calibration(&self) -> Option<Calibration> {
        self.steps.iter().find_map(|step| step.calibration.clone())
    }

    /// Records the result of the calibration (a test search for known paid payments) in the provider look-up's
    /// evidence. If the calibration failed, the look-up may have missed any charge.
    #[must_use]
    pub fn with_calibration(mut self, calibration: Calibration) -> Self {
        if let Calibration::Failed { why: reason } = &calibration {
            match &mut self.outcome {
                LookupOutcome::Found { others, .. } => *others = Absence::MayHaveMissed,
                LookupOutcome::NotFound { absence, why } => {
                    *absence = Absence::MayHaveMissed;
                    *why = format!(
                        "{why}. This does not prove that there is no charge. {}",
                        reason.trim_end_matches('.')
                    );
                }
                LookupOutcome::Unreachable { .. } => {}
            }
        }
        self.steps.push(LookupStep {
            asked: CALIBRATION_STEP_NAME.to_owned(),
            answered: calibration.describe().to_owned(),
            calibration: Some(calibration),
            ..LookupStep::default()
        });
        self
    }
}
