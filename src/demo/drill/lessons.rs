//! The rules that detect each incident, or the most common mistake in handling it, and whom to tell of it.

use console::data::lesson::{Escalation, IncidentDetectionRule};
use console::navigation::ScreenId;

const AFTER_DELETING: &[(&str, &str)] = &[
    (
        "I5",
        "This rule is violated when somebody deletes a stuck record to unblock it.",
    ),
    (
        "I1",
        "This rule is violated when the next retry charges the customer again.",
    ),
];

/// The name of each incident that a rule detects, with the id of each such rule and when it is violated.
const DETECTING_RULES: &[(&str, &[(&str, &str)])] = &[
    ("pod-crash", AFTER_DELETING),
    ("oom-kill", AFTER_DELETING),
    (
        "slow-provider",
        &[(
            "I12",
            "This rule is violated when a timeout was stored as a failure, but the \
             settlement report has the charge.",
        )],
    ),
    (
        "cron-deletes-keys",
        &[
            (
                "I5",
                "This rule is violated as soon as the first key is deleted.",
            ),
            (
                "I1",
                "This rule is violated only after the retry has charged again, which is too late.",
            ),
        ],
    ),
    (
        "key-per-attempt",
        &[(
            "I9",
            "This rule is violated as soon as an order gets a second key, before both \
             payments have succeeded.",
        )],
    ),
    (
        "timeout-as-failed",
        &[
            (
                "I14",
                "This rule is violated as soon as a payment is marked as failed without a \
                 response from the provider.",
            ),
            ("I9", "This rule is violated when the customer pays again."),
        ],
    ),
    (
        "lost-webhook",
        &[(
            "I12",
            "This rule is violated when a payment whose webhook was lost is marked as \
             failed, but the settlement report has the charge.",
        )],
    ),
    (
        "short-lease",
        &[(
            "I7",
            "This rule is violated by the first lease that is too short, before a second pod \
             takes over the record.",
        )],
    ),
    (
        "orphan-charges",
        &[(
            "I12",
            "Only this rule can detect charges without a payment, because our own tables \
             have no trace of them.",
        )],
    ),
    (
        "key-expired",
        &[
            (
                "I5",
                "This rule is violated when a key is deleted before its retention period \
                 ends.",
            ),
            (
                "I1",
                "This rule is violated only after the late retry has charged again, which is \
                 too late.",
            ),
        ],
    ),
    (
        "global-key",
        &[(
            "I8",
            "This rule is violated as soon as a client gets a response that belongs to \
             another tenant.",
        )],
    ),
    (
        "tight-fingerprint",
        &[
            (
                "I15",
                "This rule is violated as soon as a legitimate retry is refused.",
            ),
            (
                "I1",
                "This rule is violated only after the customer has paid twice, which is too late.",
            ),
        ],
    ),
    (
        "shipment-down",
        &[(
            "I13",
            "This rule is violated as soon as such a checkout has made no progress for too long.",
        )],
    ),
    (
        "flash-sale",
        &[(
            "I5",
            "This rule is violated when somebody deletes the stuck records to unblock them.",
        )],
    ),
];

pub fn detecting_rules(incident: &str) -> Vec<IncidentDetectionRule> {
    let own = DETECTING_RULES.iter().filter(|(name, _)| *name == incident);
    own.flat_map(|(_, rules)| *rules)
        .map(|(rule, when)| IncidentDetectionRule {
            rule: (*rule).to_owned(),
            when: (*when).to_owned(),
        })
        .collect()
}

/// Returns whom the learner has to tell, if a report would otherwise close the incident with nothing done.
pub fn escalation(incident: &str) -> Option<Escalation> {
    let (screen, team) = match incident {
        "payload-reuse" => (ScreenId::KEY_CONFLICTS, "the client's team"),
        "shipment-down" => (ScreenId::RULES, "the shipping team"),
        _ => return None,
    };
    Some(Escalation { screen, team })
}
