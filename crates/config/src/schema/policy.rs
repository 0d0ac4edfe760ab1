//! The keys of `[policy]`. Their defaults come from [`Policy::default`].

use payments::policy::Policy;

use super::Shape::{self, Boolean, Duration, Integer, Table, Text, TextOrTexts};
use super::{Key, aliased, key};
use crate::aliases;

pub(super) fn keys() -> Vec<Key> {
    let policy = Policy::default();
    vec![
        key(
            "stuck_after",
            Duration,
            "A record counts as stuck this long after its lease expired.",
        )
        .default_duration(policy.stuck_after),
        aliased(
            aliases::PLAN_LIFE,
            Duration,
            "A plan older than this is refused and has to be made again.",
        )
        .default_duration(policy.plan_life),
        aliased(
            aliases::EVIDENCE_FRESHNESS,
            Duration,
            "A look-up that started longer ago than this is not used for a decision.",
        )
        .default_duration(policy.evidence_freshness),
        key(
            "not_found_gap",
            Duration,
            "The shortest time between the two look-ups that prove that a charge does not \
             exist.",
        )
        .default_duration(policy.not_found_gap),
        key(
            "not_found_gap_max",
            Duration,
            "The longest time between those two look-ups.",
        )
        .default_duration(policy.not_found_gap_max),
        key(
            "key_margin",
            Duration,
            "The service may retry only if the provider will remember the idempotency key \
             for longer than this.",
        )
        .default_duration(policy.key_margin),
        aliased(aliases::SKEW, Duration, "How far two clocks may differ.")
            .default_duration(policy.skew),
        key(
            "last_send_after",
            Duration,
            "For tables without a lease or attempts, how long after its creation a payment \
             may still be sent. Without it, \"not found\" proves nothing there.",
        ),
        key(
            "hold_max",
            Duration,
            "The longest hold that an operator may put on a record, from `1s` to `15m`.",
        )
        .default_duration(policy.hold_max),
        key(
            "compare_back",
            Duration,
            "How far back live reconciliation compares charges with payments, from `10m` to \
             `90d`.",
        )
        .default_duration(policy.compare_back),
        key(
            "compare_every",
            Duration,
            "How often live reconciliation lists the provider's charges. It must not be \
             longer than `compare_back`.",
        )
        .default_duration(policy.compare_every),
        key(
            "compare_only",
            Shape::map("FIELD", TextOrTexts),
            "Live reconciliation compares only charges with these field values, such as `{ \
             \"metadata.app\" = \"shop\" }`. A value may end in `*`, and a list gives \
             alternatives.",
        )
        .default_is("every charge"),
        key(
            "compare_except",
            Shape::map("FIELD", TextOrTexts),
            "Live reconciliation leaves out charges with these field values, written as in \
             `compare_only`.",
        ),
        key(
            "mode",
            Shape::choice(&["live", "test"]),
            "The mode that charges must have, unless the environment sets its own.",
        )
        .default_is("both are accepted"),
        key(
            "unique_orders",
            Boolean,
            "Whether order ids are unique across the environments that share a provider. \
             Unless it is true, a charge that is linked only by its order makes the verdict \
             NOT KNOWN there.",
        ),
        key(
            "ticket_pattern",
            Text,
            "A regular expression that the whole ticket id of an action must match.",
        )
        .default(String::from(policy.ticket_pattern)),
        aliased(
            aliases::REASON_MIN,
            Integer,
            "The minimum length of the reason for an action, in letters. It can be at most \
             500.",
        )
        .default(policy.reason_min),
        key(
            "approval",
            Shape::map("CURRENCY", Integer),
            "The amount in minor units from which marking a payment as paid or failed needs \
             an approver in production, such as `EUR = 10000`. A currency that is not \
             listed always needs one.",
        )
        .default_is("always an approver"),
        key(
            "rules",
            Table(rules()),
            "Facts about your service that the rules depend on. A built-in rule whose value \
             is not set is off.",
        ),
    ]
}

fn rules() -> Vec<Key> {
    vec![
        key(
            "retention",
            Duration,
            "How long the service keeps an idempotency record.",
        )
        .default_is("`kept_for` of the mapping"),
        key(
            "retry_window",
            Duration,
            "Several keys for one order within this time mean that a client retries with \
             new keys.",
        ),
        key(
            "provider_timeout",
            Duration,
            "The timeout of the service's calls to the provider. A lease must be longer.",
        ),
        key(
            "outbox_limit",
            Duration,
            "An outbox event that stays unpublished for longer is a violation.",
        ),
        key(
            "saga_limit",
            Duration,
            "A saga past its pivot that makes no progress for longer is a violation.",
        ),
        key(
            "grace",
            Duration,
            "Rows younger than this are not checked yet.",
        )
        .default_is("no delay"),
    ]
}
