//! Calibration checks that the configured API key, account and lookups can find payments that we
//! know were paid.
//!
//! Until that check passes, an empty response from the provider proves nothing.

pub mod probe;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::environment::LiveOrTestMode;
use super::evidence::LookUpCalibrationResult;
use super::links::ChargeFieldLinks;
pub use super::links::find_charge_field_matching_column;
use super::time::{Instant, Seconds};

/// The result of one calibration, which tests that provider lookups find payments that are known to be paid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderCalibrationReport {
    /// The name of the database from which the paid payments were sampled, as the PostgreSQL store reports it.
    pub database: String,
    pub at: Instant,
    pub calibration: LookUpCalibrationResult,
    /// Whether the API key is in test or live mode, judged by its prefix or by the charges that it found.
    pub mode: Option<LiveOrTestMode>,
    pub sampled: usize,
    pub found: usize,
    /// The mapping from our ids to the charge fields in which the sampled charges carry them, whether it was configured
    /// or inferred.
    pub links: ChargeFieldLinks,
    /// The charge fields in which the adapter expects our ids by default, but which hold something else in this
    /// provider account. These fields are ignored.
    pub misleading_fields: BTreeSet<String>,
    /// The kinds of provider objects, such as `checkout session`, whose ids the shop stores or through which its
    /// payments are linked to their charges.
    pub objects: BTreeSet<String>,
    /// The merchant locations at which the paid payments were taken, for a provider that lists the charges of each
    /// location separately.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub locations: BTreeSet<String>,
    /// Whether most of the sampled rows were created after their charges.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rows_follow_charges: bool,
    /// The time of the earliest charge, if the only fault is that every row came long after its charge. A repaired
    /// handler causes that, and so does a wrong time zone. The rows from before this time tell the two apart.
    #[serde(skip)]
    pub late_since: Option<Instant>,
    /// Whether only the search by our own reference has failed, while each sampled charge names its row.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_search_fails: bool,
}

impl ProviderCalibrationReport {
    /// Returns why listed charges cannot be compared with the rows. That needs no search if they name their rows.
    pub fn obstacle_to_comparison(&self) -> Option<&str> {
        match &self.calibration {
            LookUpCalibrationResult::Failed { why } if !self.only_search_fails => Some(why),
            LookUpCalibrationResult::Failed { .. }
            | LookUpCalibrationResult::Confirmed
            | LookUpCalibrationResult::NoPaidRows => None,
        }
    }

    /// Whether the result of the calibration (a test search for known paid payments) is still valid. A success lasts a
    /// day. Other results last a minute, because an outage may end or the first payment may arrive.
    pub fn is_still_valid(&self, now: Instant) -> bool {
        let life = match self.calibration {
            LookUpCalibrationResult::Confirmed => Seconds(86_400),
            LookUpCalibrationResult::NoPaidRows | LookUpCalibrationResult::Failed { .. } => {
                Seconds(60)
            }
        };
        self.at <= now && now < life.after(self.at)
    }
}
