//! The content of drills as plain data, which the caller provides.

use crate::navigation::ScreenId;

/// A monitoring rule that detects a practice drill's incident or the usual mistake in handling it, and when the rule
/// does so.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncidentDetectionRule {
    /// The id of the monitoring rule, such as `I5`.
    pub rule: String,
    pub when: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PracticeDrillGuide {
    pub name: String,
    pub sentence: String,
    pub must_see: Vec<String>,
    pub should_do: Vec<String>,
    pub must_not: Vec<String>,
    /// The monitoring rules that would detect either the incident or the most common mistake in handling it.
    pub caught_by: Vec<IncidentDetectionRule>,
    pub escalation: Option<Escalation>,
}

/// The action of a drill whose fault only another team can mend. The drill does not end without it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Escalation {
    /// The tab whose rows show the fault.
    pub screen: ScreenId,
    pub team: &'static str,
}

/// The name and description of a practice drill in the list of available drills.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrillListEntry {
    pub name: String,
    /// A one-sentence description of the practice drill.
    pub sentence: String,
}

/// The available practice drills and the one that is running.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PracticeDrillCatalogue {
    pub drills: Vec<DrillListEntry>,
    /// The name by which this program is run in a shell.
    pub program: String,
    /// The practice drill that this console was started for.
    pub lesson: Option<PracticeDrillGuide>,
}
