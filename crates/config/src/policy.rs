//! Checks the ranges of `[policy]`, whose keys are the fields of [`Policy`].

use payments::policy::Policy;
use tomlfile::Place;

pub fn check(policy: &Policy, at: &Place<'_>) {
    if policy.plan_life.0 == 0 {
        at.key_or_alias("plan_life", "plan_expires_after")
            .report("must be longer than 0s");
    }
    if policy.evidence_freshness.0 == 0 {
        at.key_or_alias("evidence_freshness", "lookup_max_age")
            .report("must be longer than 0s, or every lookup would be too old to use");
    }
    if policy.not_found_gap.0 == 0 {
        at.key("not_found_gap").report(
            "must be longer than 0s, because two lookups at the same moment prove no more than one",
        );
    }
    if policy.not_found_gap > policy.not_found_gap_max {
        at.key("not_found_gap").report("must not be longer than `not_found_gap_max`, or two lookups could never prove that a charge does not exist");
    }
    if !(1..=900).contains(&policy.hold_max.0) {
        at.key("hold_max").report(
            "must be between \"1s\" and \"15m\", because a hold blocks your service's own recovery",
        );
    }
    if !(600..=90 * 86_400).contains(&policy.compare_back.0) {
        at.key("compare_back")
            .report("must be between \"10m\" and \"90d\"");
    }
    if policy.compare_every > policy.compare_back {
        at.key("compare_every").report(
            "must not be longer than `compare_back`, or some charges would never be compared",
        );
    }
    if policy.reason_min > 500 {
        at.key_or_alias("reason_min", "reason_min_length")
            .report("must be at most 500");
    }
    for (key, fields) in [
        ("compare_only", &policy.compare_only),
        ("compare_except", &policy.compare_except),
    ] {
        if fields.values().any(|patterns| patterns.0.is_empty()) {
            at.key(key).report("each field needs at least one value");
        }
    }
}
