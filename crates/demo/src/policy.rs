//! The demo's policy. It uses seconds where production uses minutes, so that a drill is short.
//!
//! The console and the service's recoverer share it. The database has its own limits, which no
//! client can loosen, so the demo shortens those too.

use payments::policy::{Policy, ProviderGuarantees, RuleParameters};
use payments::time::Seconds;

/// The time limits that the demo passes to `unstuck.set_limit`, in seconds. The required gap between two provider
/// lookups that find no charge is slightly shorter than the policy's, because lookups vary in duration.
pub(super) const DATABASE_TIME_LIMITS: [(&str, i64); 3] = [
    ("absence_gap_s", 4),
    ("absence_gap_max_s", 600),
    ("settle_s", 2),
];

/// Returns the demo's recovery policy, which uses seconds where production uses minutes.
pub fn demo_recovery_policy() -> Policy {
    Policy {
        stuck_after: Seconds(5),
        evidence_freshness: Seconds(120),
        not_found_gap: Seconds(5),
        not_found_gap_max: Seconds(600),
        skew: Seconds(1),
        hold_max: Seconds(120),
        rules: RuleParameters {
            retention_s: Some(86_400),
            retry_window_s: Some(600),
            provider_timeout_s: Some(2),
            outbox_limit_s: Some(30),
            saga_limit_s: Some(20),
            grace_s: Some(5),
        },
        ..Policy::default()
    }
}

/// Returns the guarantees of the demo's provider, such as how long it keeps idempotency keys, as its adapter file
/// declares them.
pub fn demo_provider_guarantees() -> ProviderGuarantees {
    ProviderGuarantees {
        key_retention: Some(Seconds(86_400)),
        settle: Seconds(2),
        escalate_after: None,
    }
}
