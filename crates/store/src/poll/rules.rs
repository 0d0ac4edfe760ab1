//! Says which rules cannot run. A poll runs none of the others.

use mapping::profile::{PreparedRule, QueryProfile};
use payments::policy::RuleParameters;
use reconcile::rule::{RuleReport, RuleState};

/// Returns the rules as a poll leaves them: each is off or NOT KNOWN, until the engine has added its result.
pub(crate) fn unchecked_reports(
    profile: &QueryProfile,
    policy: &RuleParameters,
) -> Vec<RuleReport> {
    let on = profile.rules.iter().map(|file| RuleReport {
        rule: file.rule.clone(),
        state: RuleState::NotKnown {
            why: why_rule_cannot_run(file, policy).unwrap_or_else(|| "not checked yet".to_owned()),
        },
    });
    let off = profile.rules_off.iter().map(|(rule, why)| RuleReport {
        rule: rule.clone(),
        state: RuleState::Off { why: why.clone() },
    });
    let mut reports: Vec<RuleReport> = on.chain(off).collect();
    // Built-in rules come before the team's own, and I2 before I10.
    reports.sort_by_cached_key(|report| {
        let id = report.rule.id.clone();
        (!id.starts_with('I'), id.chars().next(), id.len(), id)
    });
    reports
}

/// Returns why a rule cannot be checked at all: its file does not fit the tables, or the policy lacks a value.
pub(crate) fn why_rule_cannot_run(file: &PreparedRule, policy: &RuleParameters) -> Option<String> {
    if let Some(unfit) = &file.unfit {
        return Some(unfit.to_string());
    }
    match file.missing_settings(policy).as_slice() {
        [] => None,
        [key] => Some(format!("{key} is not set in [policy.rules]")),
        keys => Some(format!("{} are not set in [policy.rules]", keys.join(", "))),
    }
}
