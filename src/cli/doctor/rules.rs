//! The lines of `unstuck doctor` about a team's own rules.

use super::Finding;
use guard::server::ServerFacts;
use mapping::own_rules::RuleSettings;
use payments::rule::{RuleReport, RuleState};

/// One line for each own rule. Those that are off or do not fit the tables are already listed with the server's facts.
pub fn findings(
    settings: &RuleSettings,
    facts: &ServerFacts,
    reports: &[RuleReport],
) -> Vec<Finding> {
    let is_own = |id: &String| settings.own.iter().any(|own| own.rule.id == *id);
    let is_listed = |id: &String| facts.off.iter().any(|off| off.query == *id);
    reports
        .iter()
        .filter(|report| is_own(&report.rule.id) && !is_listed(&report.rule.id))
        .map(finding)
        .collect()
}

fn finding(report: &RuleReport) -> Finding {
    let name = format!("rule {} ({})", report.rule.id, report.rule.file);
    match &report.state {
        RuleState::Holds { .. } | RuleState::Violated { .. } => {
            Finding::good(format!("{name}: the query runs"))
        }
        RuleState::NotKnown { why } | RuleState::Off { why } => Finding::not_known(
            format!("{name}: {why}"),
            "fix the error above. A slow rule needs an index, or should use the time range \
             in $1 and $2 to read fewer rows",
        ),
    }
}
