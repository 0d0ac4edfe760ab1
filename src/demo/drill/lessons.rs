//! The lesson of each incident: the task, and the rules that detect the
//! mistake.

use console::world::lesson::{DrillGoal, IncidentDetectionRule};

/// The user's task and the detecting rules, which turn a simulated incident into a training drill.
pub struct DrillDefinition {
    /// The task that the user has to complete in the training drill.
    pub job: DrillGoal,
    /// The monitoring rules that would detect the incident, or would detect the most common mistake in handling it.
    pub caught_by: Vec<IncidentDetectionRule>,
}

type DrillDefinitionRow = (
    &'static str,
    DrillGoal,
    &'static [(&'static str, &'static str)],
);

/// The training drill of each simulated incident. For an incident that is not listed, the task is to understand it.
const DRILL_DEFINITIONS: &[DrillDefinitionRow] = &[
    (
        "oom-kill",
        DrillGoal::Finish,
        &[
            (
                "I5",
                "This rule is violated when somebody deletes a stuck record to unblock it.",
            ),
            (
                "I1",
                "This rule is violated when the next retry charges the customer again.",
            ),
        ],
    ),
    (
        "slow-provider",
        DrillGoal::Finish,
        &[(
            "I12",
            "This rule is violated when a timeout was stored as a failure, but the \
             settlement report has the charge.",
        )],
    ),
    (
        "cron-deletes-keys",
        DrillGoal::Understand,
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
        DrillGoal::Understand,
        &[(
            "I9",
            "This rule is violated as soon as an order gets a second key, before both \
             payments have succeeded.",
        )],
    ),
    ("payload-reuse", DrillGoal::Understand, &[]),
    (
        "timeout-as-failed",
        DrillGoal::Understand,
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
        DrillGoal::Finish,
        &[(
            "I12",
            "This rule is violated when a payment whose webhook was lost is marked as \
             failed, but the settlement report has the charge.",
        )],
    ),
    (
        "short-lease",
        DrillGoal::Finish,
        &[(
            "I7",
            "This rule is violated by the first lease that is too short, before a second pod \
             takes over the record.",
        )],
    ),
    (
        "orphan-charges",
        DrillGoal::Understand,
        &[(
            "I12",
            "Only this rule can detect charges without a payment, because our own tables \
             have no trace of them.",
        )],
    ),
    (
        "key-expired",
        DrillGoal::Understand,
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
        DrillGoal::Understand,
        &[(
            "I8",
            "This rule is violated as soon as a client gets a response that belongs to \
             another tenant.",
        )],
    ),
    (
        "tight-fingerprint",
        DrillGoal::Understand,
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
        DrillGoal::Understand,
        &[(
            "I13",
            "This rule is violated when a checkout that can no longer be rolled back makes \
             no progress for too long.",
        )],
    ),
    (
        "flash-sale",
        DrillGoal::Finish,
        &[(
            "I5",
            "This rule is violated when somebody deletes the stuck records to unblock them.",
        )],
    ),
    ("calm", DrillGoal::Understand, &[]),
];

/// Returns the task and the detecting rules of an incident's training drill.
pub fn find_drill_definition(name: &str) -> DrillDefinition {
    match DRILL_DEFINITIONS.iter().find(|(known, ..)| *known == name) {
        Some((_, job, rules)) => {
            let caught = |(rule, when): &(&str, &str)| IncidentDetectionRule {
                rule: (*rule).to_owned(),
                when: (*when).to_owned(),
            };
            DrillDefinition {
                job: *job,
                caught_by: rules.iter().map(caught).collect(),
            }
        }
        None => DrillDefinition {
            job: DrillGoal::Understand,
            caught_by: Vec::new(),
        },
    }
}
