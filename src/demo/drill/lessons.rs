//! The lesson of each incident: the task, and the rules that detect the
//! mistake.

use console::world::lesson::{Caught, Job};

/// The parts that a lesson adds to its incident.
pub struct Plan {
    /// The user's task.
    pub job: Job,
    /// The rules that detect the incident, or the most common mistake in handling it.
    pub caught_by: Vec<Caught>,
}

type Row = (&'static str, Job, &'static [(&'static str, &'static str)]);

/// One row per incident. For an incident without a row, the task is to understand it.
const PLANS: &[Row] = &[
    (
        "oom-kill",
        Job::Finish,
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
        Job::Finish,
        &[(
            "I12",
            "This rule is violated when a timeout was stored as a failure, but the \
             settlement report has the charge.",
        )],
    ),
    (
        "cron-deletes-keys",
        Job::Understand,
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
        Job::Understand,
        &[(
            "I9",
            "This rule is violated as soon as an order gets a second key, before both \
             payments have succeeded.",
        )],
    ),
    ("payload-reuse", Job::Understand, &[]),
    (
        "timeout-as-failed",
        Job::Understand,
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
        Job::Finish,
        &[(
            "I12",
            "This rule is violated when a payment whose webhook was lost is marked as \
             failed, but the settlement report has the charge.",
        )],
    ),
    (
        "short-lease",
        Job::Finish,
        &[(
            "I7",
            "This rule is violated by the first lease that is too short, before a second pod \
             takes over the record.",
        )],
    ),
    (
        "orphan-charges",
        Job::Understand,
        &[(
            "I12",
            "Only this rule can detect charges without a payment, because our own tables \
             have no trace of them.",
        )],
    ),
    (
        "key-expired",
        Job::Understand,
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
        Job::Understand,
        &[(
            "I8",
            "This rule is violated as soon as a client gets a response that belongs to \
             another tenant.",
        )],
    ),
    (
        "tight-fingerprint",
        Job::Understand,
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
        Job::Understand,
        &[(
            "I13",
            "This rule is violated when a checkout that can no longer be rolled back makes \
             no progress for too long.",
        )],
    ),
    (
        "flash-sale",
        Job::Finish,
        &[(
            "I5",
            "This rule is violated when somebody deletes the stuck records to unblock them.",
        )],
    ),
    ("calm", Job::Understand, &[]),
];

/// Returns the lesson plan for an incident.
pub fn find(name: &str) -> Plan {
    match PLANS.iter().find(|(known, ..)| *known == name) {
        Some((_, job, rules)) => {
            let caught = |(rule, when): &(&str, &str)| Caught {
                rule: (*rule).to_owned(),
                when: (*when).to_owned(),
            };
            Plan {
                job: *job,
                caught_by: rules.iter().map(caught).collect(),
            }
        }
        None => Plan {
            job: Job::Understand,
            caught_by: Vec::new(),
        },
    }
}
