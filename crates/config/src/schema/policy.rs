//! The keys of `[policy]`. Their defaults come from [`Policy::default`].

use payments::policy::Policy;

use super::ValueType::{self, Boolean, Duration, Integer, Table, Text, TextOrTexts};
use super::{TomlKeySpec, describe_aliased_key, describe_key};
use crate::aliases;

pub(super) fn policy_section_keys() -> Vec<TomlKeySpec> {
    let policy = Policy::default();
    vec![
        describe_key(
            "stuck_after",
            Duration,
            "A record counts as stuck this long after its lease expired.",
        )
        .with_default_duration(policy.stuck_after),
        describe_aliased_key(
            aliases::PLAN_EXPIRY_KEY_ALIAS,
            Duration,
            "A plan older than this is refused and has to be made again.",
        )
        .with_default_duration(policy.plan_life),
        describe_aliased_key(
            aliases::LOOKUP_MAX_AGE_KEY_ALIAS,
            Duration,
            "A lookup that started longer ago than this is not used for a decision.",
        )
        .with_default_duration(policy.evidence_freshness),
        describe_key(
            "not_found_gap",
            Duration,
            "The shortest time between the two lookups that prove that a charge does not \
             exist.",
        )
        .with_default_duration(policy.not_found_gap),
        describe_key(
            "not_found_gap_max",
            Duration,
            "The longest time between those two lookups.",
        )
        .with_default_duration(policy.not_found_gap_max),
        describe_key(
            "key_margin",
            Duration,
            "The service may retry only if the provider will remember the idempotency key \
             for longer than this.",
        )
        .with_default_duration(policy.key_margin),
        describe_aliased_key(
            aliases::CLOCK_SKEW_KEY_ALIAS,
            Duration,
            "How far two clocks may differ.",
        )
        .with_default_duration(policy.skew),
        describe_key(
            "last_send_after",
            Duration,
            "For tables without a lease or attempts, how long after its creation a payment \
             may still be sent. Without it, \"not found\" proves nothing there.",
        ),
        describe_key(
            "hold_max",
            Duration,
            "The longest hold that an operator may put on a record, from `1s` to `15m`.",
        )
        .with_default_duration(policy.hold_max),
        describe_key(
            "compare_back",
            Duration,
            "How far back live reconciliation compares charges with payments, from `10m` to \
             `90d`. With `resend` in `[finish]`, three days become seven.",
        )
        .with_default_duration(policy.compare_back),
        describe_key(
            "compare_every",
            Duration,
            "How often live reconciliation lists the provider's charges. It must not be \
             longer than `compare_back`.",
        )
        .with_default_duration(policy.compare_every),
        describe_key(
            "compare_only",
            ValueType::map_with_user_keys("FIELD", TextOrTexts),
            "Live reconciliation compares only charges with these field values, such as `{ \
             \"metadata.app\" = \"shop\" }`. A value may end in `*`, and a list gives \
             alternatives.",
        )
        .with_default_description("every charge"),
        describe_key(
            "compare_except",
            ValueType::map_with_user_keys("FIELD", TextOrTexts),
            "Live reconciliation leaves out charges with these field values, written as in \
             `compare_only`.",
        ),
        describe_key(
            "mode",
            ValueType::string_enum(&["live", "test"]),
            "The mode that charges must have, unless the environment sets its own.",
        )
        .with_default_description("both are accepted"),
        describe_key(
            "unique_orders",
            Boolean,
            "Whether order ids are unique across the environments that share a provider. \
             Unless it is true, a charge that is linked only by its order makes the verdict \
             NOT KNOWN there.",
        ),
        describe_key(
            "ticket_pattern",
            Text,
            "A regular expression that the whole ticket id of an action must match.",
        )
        .with_default(String::from(policy.ticket_pattern)),
        describe_aliased_key(
            aliases::REASON_MIN_LENGTH_KEY_ALIAS,
            Integer,
            "The minimum length of the reason for an action, in letters. It can be at most \
             500.",
        )
        .with_default(policy.reason_min),
        describe_key(
            "approval",
            ValueType::map_with_user_keys("CURRENCY", Integer),
            "The amount in minor units from which marking a payment as paid or failed needs \
             an approver in production, such as `EUR = 10000`. A currency that is not \
             listed always needs one.",
        )
        .with_default_description("always an approver"),
        describe_key(
            "rules",
            Table(rule_policy_keys()),
            "Facts about your service that the rules depend on. A built-in rule whose value \
             is not set is off.",
        ),
    ]
}

fn rule_policy_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "retention",
            Duration,
            "How long the service keeps an idempotency record.",
        )
        .with_default_description("`kept_for` of the mapping"),
        describe_key(
            "retry_window",
            Duration,
            "Several keys for one order within this time mean that a client retries with \
             new keys.",
        ),
        describe_key(
            "provider_timeout",
            Duration,
            "The timeout of the service's calls to the provider. A lease must be longer.",
        ),
        describe_key(
            "outbox_limit",
            Duration,
            "An outbox event that stays unpublished for longer is a violation.",
        ),
        describe_key(
            "saga_limit",
            Duration,
            "A saga past its pivot that makes no progress for longer is a violation.",
        ),
        describe_key(
            "grace",
            Duration,
            "Rows younger than this are not checked yet.",
        )
        .with_default_description("no delay"),
    ]
}
