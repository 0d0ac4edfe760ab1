//! The lines of `unstuck doctor` about a team's own rules.

use super::DoctorFinding;
use guard::server::DatabaseServerInfo;
use mapping::own_rules::RuleSettings;
use reconcile::rule::{RuleReport, RuleState};

/// Returns one line for each of the team's custom rules. Rules that are off or do not fit the tables are left out,
/// because they are already listed with the disabled features.
pub fn check_custom_rules(
    settings: &RuleSettings,
    facts: &DatabaseServerInfo,
    reports: &[RuleReport],
) -> Vec<DoctorFinding> {
    let is_own = |id: &String| settings.own.iter().any(|own| own.rule.id == *id);
    let is_listed = |id: &String| facts.off.iter().any(|off| off.query == *id);
    reports
        .iter()
        .filter(|report| is_own(&report.rule.id) && !is_listed(&report.rule.id))
        .map(check_custom_rule)
        .collect()
}

fn check_custom_rule(report: &RuleReport) -> DoctorFinding {
    let name = format!("rule {} ({})", report.rule.id, report.rule.file);
    match &report.state {
        RuleState::Holds { .. } | RuleState::Violated { .. } => {
            DoctorFinding::check_passed(format!("{name}: the query runs"))
        }
        RuleState::NotKnown { why } | RuleState::Off { why } => DoctorFinding::not_known(
            format!("{name}: {why}"),
            "fix the error above. A slow rule needs an index, or should use the time range \
             in $1 and $2 to read fewer rows",
        ),
    }
}
