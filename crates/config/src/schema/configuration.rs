//! The top level of `unstuck.toml`, and the sections that have no file of their own here.

use super::Shape::{self, Duration, Integer, Table, Text, Texts};
use super::{Key, aliased, key, mapping, policy, responses};
use crate::aliases;
use crate::settings::POLL;

pub(super) fn keys() -> Vec<Key> {
    vec![
        key(
            "environment",
            Text,
            "The environment to use without `--environment`.",
        )
        .default_is("the only environment"),
        key(
            "poll",
            Duration,
            "The time between two polls of the database, from `1s` to `1h`.",
        )
        .default_duration(POLL),
        key(
            "theme",
            Text,
            "The colour theme: `dark`, `light`, `ansi`, `mono`, or the name of a file in \
             the folder `themes` beside the configuration.",
        )
        .default("dark"),
        key(
            "environments",
            Shape::map("NAME", Table(environment())),
            "One section for each database. The name has up to 32 lower-case letters, \
             digits and dashes, and must equal the name that `unstuck install` stored in \
             the database.",
        ),
        key(
            "schemas",
            Shape::map("NAME", Table(mapping::keys())),
            "One section for each mapping of your tables and columns.",
        ),
        key(
            "providers",
            Shape::map("NAME", Table(provider())),
            "One section for each payment provider, under the name that your service stores \
             for it.",
        ),
        key(
            "policy",
            Table(policy::keys()),
            "The time limits and thresholds that decisions depend on.",
        ),
        key(
            "rules",
            Table(rules()),
            "Your own rules, and the rules that are switched off.",
        ),
        key(
            "responses",
            Table(responses::keys()),
            "The source of the rates of 409 and 422. Give exactly one of `file`, `command` \
             and `prometheus`.",
        ),
        key(
            "normal",
            Table(normal()),
            "The normal level of each signal. A count up to this number raises no alarm.",
        ),
        key(
            "runbooks",
            Shape::map("ALARM", Text),
            "A link or a note to show with an alarm. The key is a rule's id such as `I1`, \
             or one of `unknown`, `stuck`, `pending`, `outbox`, `webhooks`, `handed_over` \
             (alias `escalated`), `xmin`, `409`, `422` and `recoverer`.",
        ),
        key(
            "changes",
            Table(changes()),
            "The source of the deploys and other changes that the first screen shows.",
        ),
        key(
            "links",
            Shape::map("NAME", Text),
            "Links to show on a record's page. They may use `{scope}`, `{key}`, `{order}`, \
             `{payment}` and `{provider_ref}`, and `{from}` and `{to}` for five minutes \
             before its creation and after its last change.",
        ),
        key(
            "filters",
            Shape::map("NAME", Text),
            "Named filters, which you type in a list as `/@NAME`. A name is one word, and a \
             filter cannot refer to another.",
        ),
        key(
            "keys",
            Table(extra_keys()),
            "Extra keys, such as `\"n\"`, `\"Ctrl-n\"` or `\"F2\"`. They work beside the \
             built-in keys, must not clash with them, and never work in a dialog.",
        ),
    ]
}

fn environment() -> Vec<Key> {
    vec![
        key(
            "kind",
            Shape::choice(&["production", "staging", "development", "demo"]),
            "The kind of environment. Production has the strictest safeguards.",
        )
        .required(),
        key(
            "database_url_env",
            Text,
            "The environment variable that holds the database address, in any form that \
             psql accepts.",
        )
        .default("UNSTUCK_DATABASE_URL"),
        key(
            "password_command",
            Text,
            "A command line that prints the database password. It runs before every \
             connection.",
        ),
        key(
            "schema",
            Text,
            "The `[schemas.NAME]` that describes this database, or `reference` for the \
             demo's tables.",
        )
        .default_is("the only mapping"),
        key(
            "profile",
            Text,
            "The former name of `schema`. It is ignored if `schema` is set.",
        ),
        key(
            "pooling",
            Shape::choice(&["session", "transaction"]),
            "Set `transaction` if the database is behind a transaction pooler that is not \
             detected automatically.",
        )
        .default("session"),
        key(
            "mode",
            Shape::choice(&["live", "test"]),
            "The mode that charges must have in this environment.",
        )
        .default_is("`mode` of `[policy]`"),
        key(
            "providers",
            Texts,
            "The `[providers.NAME]` sections that this environment uses.",
        )
        .default_is("all providers"),
        key(
            "responses",
            Table(responses::keys()),
            "A source of the rates of 409 and 422 that replaces the top-level `[responses]` \
             in this environment.",
        ),
    ]
}

fn provider() -> Vec<Key> {
    const GUARANTEES: &[&str] = &["strong", "search", "off"];
    let built_in = provider::BUILT_IN.iter().map(|(name, _)| *name).collect();
    vec![
        key(
            "adapter",
            Shape::Choice(built_in),
            "The built-in adapter to use. It cannot be combined with `file`.",
        )
        .default_is("the section's name"),
        key(
            "file",
            Text,
            "The path of your own adapter file, relative to the configuration.",
        ),
        key(
            "base_url",
            Text,
            "The address of the provider's API. It must be HTTPS, except on loopback.",
        )
        .default_is("the adapter's"),
        key(
            "secret_env",
            Text,
            "The environment variable that holds a read-only API key.",
        )
        .default_is("the adapter's"),
        key(
            "user_env",
            Text,
            "The environment variable that holds the second credential, such as a client id or a \
             merchant code.",
        )
        .default_is("the adapter's"),
        key(
            "reference",
            Shape::choice(&["order_code", "order", "reference", "payment", "key"]),
            "Which of your ids your service sends as the provider's reference. The values are the \
             keys of `links`.",
        )
        .default("payment"),
        key(
            "timeout",
            Duration,
            "The timeout of one request to the provider.",
        )
        .default_is("the adapter's"),
        key(
            "requests_per_second",
            Integer,
            "The most requests to the provider in one second. A key in test mode gets half of it.",
        )
        .default_is("the adapter's"),
        key(
            "escalate_after",
            Duration,
            "How long after the last possible attempt a charge that is not final is escalated. \
             With it, an unknown status and a \"not found\" that cannot become proof are \
             escalated too.",
        )
        .default_is("the adapter's"),
        key(
            "list_parameters",
            Shape::map("NAME", Text),
            "Extra query parameters for the provider's lists, such as a location or a profile.",
        ),
        key(
            "key_retention",
            Duration,
            "How long the provider remembers an idempotency key. Without it, unstuck never \
             lets the service retry a payment.",
        )
        .default_is("the adapter's"),
        aliased(
            aliases::SETTLE,
            Duration,
            "How long after a call a charge may take to appear in look-ups.",
        )
        .default_is("the adapter's"),
        key(
            "lookup_by_key",
            Shape::choice(GUARANTEES),
            "The reliability of an adapter's optional look-up by idempotency key: `strong` \
             never misses a charge, `search` may lag, and `off` is never sent.",
        )
        .default_is("tried, and ignored if the provider has no such filter"),
        key(
            "lookup_by_order",
            Shape::choice(GUARANTEES),
            "The reliability of an adapter's optional look-up by order, with the same \
             values as `lookup_by_key`.",
        )
        .default_is("tried, and ignored if the provider has no such filter"),
        key(
            "confirms",
            Shape::choice(&["customer", "server"]),
            "For Stripe: `server` declares that nobody confirms a declined payment intent \
             again, so that its payment can be marked as failed.",
        )
        .default_is("`customer`"),
        key(
            "links",
            Table(links()),
            "The fields of a charge that hold your ids, written like `metadata.order_id`.",
        )
        .default_is("learned from recent paid payments"),
        key(
            "headers",
            Shape::map("HEADER", Text),
            "Extra HTTP headers for every request. They cannot carry the secret or change \
             the method.",
        ),
    ]
}

fn links() -> Vec<Key> {
    vec![
        key(
            "order",
            Text,
            "The field that holds `order_id` of the payment.",
        ),
        key(
            "order_code",
            Text,
            "The field that holds `code` of the order. Give either this or `order`.",
        ),
        key("payment", Text, "The field that holds `id` of the payment."),
        key(
            "reference",
            Text,
            "The field that holds `reference` of the payment. Give either this or \
             `payment`.",
        ),
        key("key", Text, "The field that holds the provider key."),
    ]
}

fn rules() -> Vec<Key> {
    vec![
        key(
            "folder",
            Text,
            "A folder with one SQL file for each of your own rules, relative to the \
             configuration.",
        ),
        key(
            "off",
            Texts,
            "The ids of rules that are never checked, such as `[\"I3\"]`.",
        ),
    ]
}

fn normal() -> Vec<Key> {
    vec![
        key("unknown", Integer, "Payments with unknown outcome.").default(0),
        key(
            "stuck",
            Integer,
            "Records that are still in progress long after their lease expired.",
        )
        .default(0),
        key(
            "pending",
            Integer,
            "Payments that have been pending for a long time.",
        )
        .default(0),
        key(
            "outbox",
            Integer,
            "Outbox events that should have been published.",
        )
        .default(0),
        key(
            "webhooks",
            Integer,
            "Provider events that were received but not applied.",
        )
        .default(0),
        aliased(
            aliases::ESCALATED,
            Integer,
            "Escalated records that nobody has claimed.",
        )
        .default(0),
        key(
            "xmin",
            Integer,
            "The database's oldest open transaction. This signal never raises an alarm.",
        ),
        key(
            "409",
            Integer,
            "The share of responses with status 409, in tenths of a per cent.",
        )
        .default_is("an alarm on a sudden rise"),
        key(
            "422",
            Integer,
            "The share of responses with status 422, in tenths of a per cent.",
        )
        .default_is("an alarm on a sudden rise"),
        key(
            "503",
            Integer,
            "The share of responses with status 503, in tenths of a per cent. A \
             higher share is highlighted on the first screen.",
        ),
        aliased(
            aliases::ANSWERS,
            Integer,
            "The number of responses per minute. It is shown for comparison.",
        ),
    ]
}

fn changes() -> Vec<Key> {
    vec![
        key(
            "command",
            Text,
            "A shell command that prints one line for each change, such as \
             `2026-03-02T09:00:00Z deploy payments 2.14.0`.",
        )
        .required(),
    ]
}

fn extra_keys() -> Vec<Key> {
    const ACTIONS: &[(&str, &str)] = &[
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
    let actions = ACTIONS.iter();
    actions.map(|(name, does)| key(name, Text, does)).collect()
}
