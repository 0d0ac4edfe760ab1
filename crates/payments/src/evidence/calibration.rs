//! Whether the empty responses of a lookup can be trusted.

use serde::{Deserialize, Serialize};

use super::{AbsenceCertainty, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry};

/// The result of testing that the provider finds payments that are known to be paid. It decides whether an empty
/// response from the provider can be trusted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "state")]
pub enum LookUpCalibrationResult {
    /// The provider found the known paid payments that were looked up as a test.
    Confirmed,
    /// The API key has the expected mode (live or test), but the database has no paid payment with which to test it.
    /// The confidence of a verdict is then at most MEDIUM.
    NoPaidRows,
    /// The test lookup of known paid payments failed, so an empty response from the provider does not prove that there
    /// is no charge.
    Failed {
        /// Sentences that say why the calibration failed and which setting fixes it.
        why: String,
    },
}

/// The name of the step in a provider lookup that records the calibration, which is a test search for known paid
/// payments.
const CALIBRATION_LOOKUP_STEP_NAME: &str = "calibration";

impl LookUpCalibrationResult {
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
    /// Returns the result of the calibration (a test search for known paid payments) that applied when this provider
    /// lookup was made. Lookups that earlier releases stored, and those built from reports, have none.
    pub fn provider_calibration_result(&self) -> Option<LookUpCalibrationResult> {
        self.steps.iter().find_map(|step| step.calibration.clone())
    }

    /// Returns the failure that has left this lookup incomplete. It may be the database's and not the provider's.
    pub fn failure(&self) -> Option<String> {
        if let LookupOutcome::Unreachable { why, .. }
        | LookupOutcome::Found {
            unanswered: Some(why),
            ..
        } = &self.outcome
        {
            return Some(why.clone());
        }
        let LookUpCalibrationResult::Failed { why } = self.provider_calibration_result()? else {
            return None;
        };
        Some(why)
    }

    /// Records the result of the calibration (a test search for known paid payments) in the provider lookup's
    /// evidence. If the calibration failed, the lookup may have missed any charge.
    #[must_use]
    pub fn with_calibration_result(mut self, calibration: LookUpCalibrationResult) -> Self {
        if let LookUpCalibrationResult::Failed { why: reason } = &calibration {
            match &mut self.outcome {
                LookupOutcome::Found { others, .. } => *others = AbsenceCertainty::MayHaveMissed,
                LookupOutcome::NotFound { absence, why } => {
                    *absence = AbsenceCertainty::MayHaveMissed;
                    *why = format!(
                        "{why}. This does not prove that there is no charge. {}",
                        reason.trim_end_matches('.')
                    );
                }
                LookupOutcome::Unreachable { .. } => {}
            }
        }
        self.steps.push(LookupTraceEntry {
            asked: LookupSubject::described(CALIBRATION_LOOKUP_STEP_NAME),
            answered: calibration.describe().to_owned(),
            calibration: Some(calibration),
            ..LookupTraceEntry::default()
        });
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::ChargeStatusClass;
    use crate::samples::{charge_of_sample_payment, sample_lookup_with_charges};

    #[test]
    fn a_lookup_that_found_its_charge_still_names_a_timeout_of_the_database() {
        let charge = charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded);
        let mut lookup = sample_lookup_with_charges(0, vec![charge]);
        assert_eq!(lookup.failure(), None);

        let why = "get_paid timed out".to_owned();
        let uncalibrated = lookup
            .clone()
            .with_calibration_result(LookUpCalibrationResult::Failed { why });
        assert_eq!(uncalibrated.failure().unwrap(), "get_paid timed out");

        lookup.mark_incomplete("get_owners timed out");
        assert_eq!(lookup.failure().unwrap(), "get_owners timed out");
    }
}
