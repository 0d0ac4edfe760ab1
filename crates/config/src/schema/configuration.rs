//! The top level of `unstuck.toml`, and the sections that have no file of their own here.

use super::ValueType::{self, Duration, Integer, Table, Text, Texts};
use super::{TomlKeySpec, describe_aliased_key, describe_key, mapping, policy, responses};
use crate::aliases;
use crate::settings::DEFAULT_POLL_INTERVAL;

pub(super) fn top_level_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "environment",
            Text,
            "The environment to use without `--environment`.",
        )
        .with_default_description("the only environment"),
        describe_key(
            "poll",
            Duration,
            "The time between two polls of the database, from `1s` to `1h`.",
        )
        .with_default_duration(DEFAULT_POLL_INTERVAL),
        describe_key(
            "theme",
            Text,
            "The colour theme: `dark`, `light`, `ansi`, `mono`, or the name of a file in \
             the folder `themes` beside the configuration.",
        )
        .with_default("dark"),
        describe_key(
            "environments",
            ValueType::map_with_user_keys("NAME", Table(environment_section_keys())),
            "One section for each database. The name has up to 32 lower-case letters, \
             digits and dashes, and must equal the name that `unstuck install` stored in \
             the database.",
        ),
        describe_key(
            "schemas",
            ValueType::map_with_user_keys("NAME", Table(mapping::mapping_section_keys())),
            "One section for each mapping of your tables and columns.",
        ),
        describe_key(
            "providers",
            ValueType::map_with_user_keys("NAME", Table(provider_section_keys())),
            "One section for each payment provider, under the name that your service stores \
             for it.",
        ),
        describe_key(
            "policy",
            Table(policy::policy_section_keys()),
            "The time limits and thresholds that decisions depend on.",
        ),
        describe_key(
            "rules",
            Table(rules_section_keys()),
            "Your own rules, and the rules that are switched off.",
        ),
        describe_key(
            "responses",
            Table(responses::responses_section_keys()),
            "The source of the rates of 409 and 422. Give exactly one of `file`, `command` \
             and `prometheus`.",
        ),
        describe_key(
            "normal",
            Table(alarm_threshold_keys()),
            "The normal level of each signal. A count up to this number raises no alarm.",
        ),
        describe_key(
            "runbooks",
            ValueType::map_with_user_keys("ALARM", Text),
            "A link or a note to show with an alarm. The key is a rule's id such as `I1`, \
             or one of `unknown`, `stuck`, `pending`, `outbox`, `webhooks`, `handed_over` \
             (alias `escalated`), `xmin`, `409`, `422` and `recoverer`.",
        ),
        describe_key(
            "changes",
            Table(changes_section_keys()),
            "The source of the deploys and other changes that the first screen shows.",
        ),
        describe_key(
            "links",
            ValueType::map_with_user_keys("NAME", Text),
            "Links to show on a record's page. They may use `{scope}`, `{key}`, `{order}`, \
             `{payment}` and `{provider_ref}`, and `{from}` and `{to}` for five minutes \
             before its creation and after its last change.",
        ),
        describe_key(
            "filters",
            ValueType::map_with_user_keys("NAME", Text),
            "Named filters, which you type in a list as `/@NAME`. A name is one word, and a \
             filter cannot refer to another.",
        ),
        describe_key(
            "keys",
            Table(key_binding_keys()),
            "Extra keys, such as `\"n\"`, `\"Ctrl-n\"` or `\"F2\"`. They work beside the \
             built-in keys, must not clash with them, and never work in a dialog.",
        ),
    ]
}

fn environment_section_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "kind",
            ValueType::string_enum(&["production", "staging", "development", "demo"]),
            "The kind of environment. Production has the strictest safeguards.",
        )
        .required(),
        describe_key(
            "database_url_env",
            Text,
            "The environment variable that holds the database address, in any form that \
             psql accepts.",
        )
        .with_default("UNSTUCK_DATABASE_URL"),
        describe_key(
            "password_command",
            Text,
            "A command line that prints the database password. It runs before every \
             connection.",
        ),
        describe_key(
            "schema",
            Text,
            "The `[schemas.NAME]` that describes this database, or `reference` for the \
             demo's tables.",
        )
        .with_default_description("the only mapping"),
        describe_key(
            "profile",
            Text,
            "The former name of `schema`. It is ignored if `schema` is set.",
        ),
        describe_key(
            "pooling",
            ValueType::string_enum(&["session", "transaction"]),
            "Set `transaction` if the database is behind a transaction pooler that is not \
             detected automatically.",
        )
        .with_default("session"),
        describe_key(
            "mode",
            ValueType::string_enum(&["live", "test"]),
            "The mode that charges must have in this environment.",
        )
        .with_default_description("`mode` of `[policy]`"),
        describe_key(
            "providers",
            Texts,
            "The `[providers.NAME]` sections that this environment uses.",
        )
        .with_default_description("all providers"),
        describe_key(
            "responses",
            Table(responses::responses_section_keys()),
            "A source of the rates of 409 and 422 that replaces the top-level `[responses]` \
             in this environment.",
        ),
    ]
}

fn provider_section_keys() -> Vec<TomlKeySpec> {
    const LOOKUP_CONSISTENCY_CHOICES: &[&str] = &["strong", "search", "off"];
    let built_in = provider::BUILT_IN_ADAPTERS
        .iter()
        .map(|(name, _)| *name)
        .collect();
    vec![
        describe_key(
            "adapter",
            ValueType::Choice(built_in),
            "The built-in adapter to use. It cannot be combined with `file`.",
        )
        .with_default_description("the section's name"),
        describe_key(
            "file",
            Text,
            "The path of your own adapter file, relative to the configuration.",
        ),
        describe_key(
            "base_url",
            Text,
            "The address of the provider's API. It must be HTTPS, except on loopback.",
        )
        .with_default_description("the adapter's"),
        describe_key(
            "secret_env",
            Text,
            "The environment variable that holds a read-only API key.",
        )
        .with_default_description("the adapter's"),
        describe_key(
            "secret_file",
            Text,
            "A file that holds the key, relative to the configuration. It is read if the \
             environment variable is not set.",
        ),
        describe_key(
            "secret_command",
            Text,
            "A command line that prints the key. It runs at the start if the environment \
             variable is not set.",
        ),
        describe_key(
            "user_env",
            Text,
            "The environment variable that holds the second credential, such as a client id or a \
             merchant code.",
        )
        .with_default_description("the adapter's"),
        describe_key(
            "reference",
            ValueType::string_enum(&["order_code", "order", "reference", "payment", "key"]),
            "Which of your ids your service sends as the provider's reference. The values are the \
             keys of `links`.",
        )
        .with_default("payment"),
        describe_key(
            "timeout",
            Duration,
            "The timeout of one request to the provider.",
        )
        .with_default_description("the adapter's"),
        describe_key(
            "requests_per_second",
            Integer,
            "The most requests to the provider in one second. A key in test mode gets half of it.",
        )
        .with_default_description("the adapter's"),
        describe_key(
            "escalate_after",
            Duration,
            "How long after the last possible attempt a charge that is not final is escalated. \
             With it, an unknown status and a \"not found\" that cannot become proof are \
             escalated too.",
        )
        .with_default_description("the adapter's"),
        describe_key(
            "list_parameters",
            ValueType::map_with_user_keys("NAME", Text),
            "Extra query parameters for the provider's lists, such as a location or a profile.",
        ),
        describe_key(
            "key_retention",
            Duration,
            "How long the provider remembers an idempotency key. Without it, unstuck never \
             lets the service retry a payment.",
        )
        .with_default_description("the adapter's"),
        describe_aliased_key(
            aliases::VISIBILITY_DELAY_KEY_ALIAS,
            Duration,
            "How long after a call a charge may take to appear in lookups.",
        )
        .with_default_description("the adapter's"),
        describe_key(
            "lookup_by_key",
            ValueType::string_enum(LOOKUP_CONSISTENCY_CHOICES),
            "The reliability of an adapter's optional lookup by idempotency key: `strong` \
             never misses a charge, `search` may lag, and `off` is never sent.",
        )
        .with_default_description("tried, and ignored if the provider has no such filter"),
        describe_key(
            "lookup_by_order",
            ValueType::string_enum(LOOKUP_CONSISTENCY_CHOICES),
            "The reliability of an adapter's optional lookup by order, with the same \
             values as `lookup_by_key`.",
        )
        .with_default_description("tried, and ignored if the provider has no such filter"),
        describe_key(
            "confirms",
            ValueType::string_enum(&["customer", "server"]),
            "For Stripe: `server` declares that nobody confirms a declined payment intent \
             again, so that its payment can be marked as failed.",
        )
        .with_default_description("`customer`"),
        describe_key(
            "links",
            Table(charge_link_field_keys()),
            "The fields of a charge that hold your ids, written like `metadata.order_id`.",
        )
        .with_default_description("learned from recent paid payments"),
        describe_key(
            "headers",
            ValueType::map_with_user_keys("HEADER", Text),
            "Extra HTTP headers for every request. They cannot carry the secret or change \
             the method.",
        ),
    ]
}

fn charge_link_field_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "order",
            Text,
            "The field that holds `order_id` of the payment.",
        ),
        describe_key(
            "order_code",
            Text,
            "The field that holds `code` of the order. Give either this or `order`.",
        ),
        describe_key("payment", Text, "The field that holds `id` of the payment."),
        describe_key(
            "reference",
            Text,
            "The field that holds `reference` of the payment. Give either this or \
             `payment`.",
        ),
        describe_key("key", Text, "The field that holds the provider key."),
    ]
}

fn rules_section_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "folder",
            Text,
            "A folder with one SQL file for each of your own rules, relative to the \
             configuration.",
        ),
        describe_key(
            "off",
            Texts,
            "The ids of rules that are never checked, such as `[\"I3\"]`.",
        ),
    ]
}

fn alarm_threshold_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key("unknown", Integer, "Payments with unknown outcome.").with_default(0),
        describe_key(
            "stuck",
            Integer,
            "Records that are still in progress long after their lease expired.",
        )
        .with_default(0),
        describe_key(
            "pending",
            Integer,
            "Payments that have been pending for a long time.",
        )
        .with_default(0),
        describe_key(
            "outbox",
            Integer,
            "Outbox events that should have been published.",
        )
        .with_default(0),
        describe_key(
            "webhooks",
            Integer,
            "Provider events that were received but not applied.",
        )
        .with_default(0),
        describe_aliased_key(
            aliases::ESCALATED_KEY_ALIAS,
            Integer,
            "Escalated records that nobody has claimed.",
        )
        .with_default(0),
        describe_key(
            "xmin",
            Integer,
            "The database's oldest open transaction. This signal never raises an alarm.",
        ),
        describe_key(
            "409",
            Integer,
            "The share of responses with status 409, in tenths of a per cent.",
        )
        .with_default_description("an alarm on a sudden rise"),
        describe_key(
            "422",
            Integer,
            "The share of responses with status 422, in tenths of a per cent.",
        )
        .with_default_description("an alarm on a sudden rise"),
        describe_key(
            "503",
            Integer,
            "The share of responses with status 503, in tenths of a per cent. A \
             higher share is highlighted on the first screen.",
        ),
        describe_aliased_key(
            aliases::RESPONSE_RATE_KEY_ALIAS,
            Integer,
            "The number of responses per minute. It is shown for comparison.",
        ),
    ]
}

fn changes_section_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "command",
            Text,
            "A shell command that prints one line for each change, such as \
             `2026-03-02T09:00:00Z deploy payments 2.14.0`.",
        )
        .required(),
    ]
}

fn key_binding_keys() -> Vec<TomlKeySpec> {
    const BINDABLE_ACTIONS: &[(&str, &str)] = &[
        ("down", "Moves down."),
        ("up", "Moves up."),
        ("first", "Moves to the first row."),
        ("last", "Moves to the last row."),
        ("page_down", "Moves a page down."),
        ("page_up", "Moves a page up."),
        ("open", "Opens the row under the cursor."),
        ("back", "Goes back."),
        ("filter", "Filters the list."),
        ("sort", "Sorts the list."),
        ("next", "Opens the next record."),
        ("previous", "Opens the previous record."),
        ("overview", "Opens tab 1, the overview."),
        ("stuck", "Opens tab 2, the stuck records."),
        ("unknown", "Opens tab 3, the payments with unknown outcome."),
        ("conflicts", "Opens tab 4, the 409 and 422 responses."),
        ("rules", "Opens tab 5, the rules."),
        ("settlement", "Opens tab 6, the settlement reports."),
        ("ticket", "Opens tab 7, the support ticket."),
        ("log", "Opens tab 8, the audit log."),
    ];
    let actions = BINDABLE_ACTIONS.iter();
    actions
        .map(|(name, does)| describe_key(name, Text, does))
        .collect()
}
