//! Generates `docs/reference/limits.md` from the constants that set the limits.

use std::fmt::Debug;

use regex::Regex;

use super::pages::{generated, page, table};

/// The description of a limit, and its formatted value.
type Limit = (&'static str, String);

fn fixed_limits() -> Vec<(&'static str, Vec<Limit>)> {
    vec![
        (
            "The console",
            vec![
                (
                    "Records that can be marked for one action.",
                    count(console::data::marks::MAX_MARKED_RECORDS),
                ),
                (
                    "Characters of a reason that is typed in the console.",
                    count(console::dialog::form::MAX_REASON_CHARS),
                ),
                (
                    "Text that `y` copies to the clipboard.",
                    bytes(unstuck::shell::terminal::MAX_CLIPBOARD_BYTES),
                ),
                (
                    "A recording that `unstuck replay` plays.",
                    bytes(unstuck::shell::recording::MAX_RECORDING_BYTES),
                ),
                (
                    "Time between two runs of the command that lists your deploys (`[changes]`).",
                    seconds(engine::watch::changes::CHANGES_COMMAND_INTERVAL.as_secs()),
                ),
                (
                    "Timeout of the command that lists your deploys.",
                    seconds(engine::watch::changes::COMMAND_TIMEOUT.as_secs()),
                ),
            ],
        ),
        (
            "Lists, rules and records",
            vec![
                (
                    "Rows of `unstuck list` and `unstuck resume --all`. With more, the command \
                 exits with 3.",
                    count(monitor::backlog::MAX_BACKLOG_ROWS),
                ),
                (
                    "Characters of a key or an id that are read. A record with a longer key is counted and listed, but cannot be looked up or resumed.",
                    count(payments::ids::MAX_ID_CHARS),
                ),
                (
                    "Violations that are read for one rule. More are shown as `10000+`.",
                    count(reconcile::rule::MAX_VIOLATIONS_PER_RULE),
                ),
                (
                    "Other payments of an order that are shown. If an order has this many, none of its payments is retried, unless the order may be paid several times.",
                    count(payments::record::MAX_SIBLING_PAYMENTS),
                ),
                (
                    "Lines of a record's timeline, newest first.",
                    count(store::MAX_TIMELINE_EVENTS),
                ),
                (
                    "Lag of a standby above which its data is not treated as current.",
                    seconds(store::MAX_REPLICA_LAG.0),
                ),
                (
                    "Tokens in one SQL text of a mapping or of your own rule.",
                    count(mapping::gate::MAX_TOKENS),
                ),
            ],
        ),
        (
            "Actions",
            vec![
                (
                    "Payments that the key `L` looks up at once.",
                    count(console::data::lookup::MAX_PAYMENTS_PER_LOOK_UP),
                ),
                (
                    "Payments in one plan.",
                    count(guard::saved_plan::MAX_PLAN_STEPS),
                ),
                (
                    "Payments in one batch of a plan.",
                    count(engine::group::BATCH_SIZE),
                ),
                (
                    "Actions that one incident report covers.",
                    count(store::MAX_ACTIONS_PER_REPORT),
                ),
                (
                    "Wait for your rows to show a payment as paid after your `command` has run.",
                    seconds(engine::group::WAIT_AFTER_COMMAND.as_secs()),
                ),
                (
                    "Wait for your service to begin a retry after `retry_command` has run.",
                    seconds(engine::group::WAIT_FOR_QUEUE.as_secs()),
                ),
                (
                    "Wait for your rows to show a payment as paid after a resent webhook.",
                    seconds(engine::group::WAIT_FOR_HANDLER.as_secs()),
                ),
                (
                    "Timeout of Stripe's CLI for one event.",
                    seconds(payments::application::RESEND_TIMEOUT.0),
                ),
                (
                    "Payments whose webhooks are resent at the same time, if `resend_at_once` allows it",
                    count(payments::application::CONCURRENT_RESENDS),
                ),
                (
                    "Consecutive resends or retries that have no effect. After this many, the run stops.",
                    count(engine::group::MAX_WITHOUT_EFFECT),
                ),
                (
                    "Time for which plan files are kept.",
                    seconds(unstuck::cli::resume::PLAN_FILE_RETENTION.0),
                ),
                (
                    "The longest `command_timeout`.",
                    seconds(mapping::file::MAX_COMMAND_TIMEOUT.0),
                ),
                (
                    "The lease that is assumed for `locked_at` without `lease`.",
                    seconds(mapping::ASSUMED_LEASE_SECONDS),
                ),
            ],
        ),
        (
            "Live reconciliation",
            vec![
                (
                    "Time after which one comparison with the provider stops. The next one continues from there.",
                    seconds(engine::live::RECONCILIATION_ROUND_TIME_LIMIT.as_secs()),
                ),
                (
                    "Pages that are read of the provider's charges of one period.",
                    count(engine::charges::MAX_PAGES_PER_WINDOW),
                ),
                (
                    "Pages that are read of the list of disputes at Square or Razorpay. This limit applies to lookups too.",
                    count(provider::MAX_REFUND_OR_DISPUTE_LIST_PAGES),
                ),
                (
                    "Difference between this machine's clock and the database's.",
                    seconds(engine::account::databases::MAX_CLOCK_SKEW.0),
                ),
                (
                    "Charges that disagree with your rows. With more, the comparison stops fetching new charges from the provider.",
                    count(reconcile::MAX_TRACKED_CHARGES),
                ),
                (
                    "Charges that are still pending, such as the debits of a billing run. From about 35,000 on, the progress is too large to be shared through the database.",
                    count(reconcile::MAX_PENDING_CHARGES),
                ),
                (
                    "Shortest time that a shop gets to record a new charge.",
                    seconds(reconcile::SHORTEST_GRACE.0),
                ),
                (
                    "Longest time that a shop with slow webhooks gets to record a new charge.",
                    seconds(reconcile::LONGEST_GRACE.0),
                ),
                (
                    "Findings of one provider in `check --json`. `findings --json` lists all.",
                    count(unstuck::cli::check::MAX_FINDINGS_IN_JSON),
                ),
            ],
        ),
        (
            "Support",
            vec![
                (
                    "Idempotency records of one ticket that are read in full and looked up.",
                    count(engine::support::inquiry::MAX_KEYS_PER_SUPPORT_CASE),
                ),
                (
                    "Orders of one customer that are answered together.",
                    count(unstuck::cli::triage::MAX_ORDERS_PER_VERDICT),
                ),
                (
                    "Matches that are listed for one search term. The answer says when there may be more.",
                    count(triage::candidates::MAX_SEARCH_CANDIDATES),
                ),
                (
                    "Other customers that are listed as having the same cause.",
                    count(triage::others::MAX_AFFECTED_PURCHASES),
                ),
                (
                    "A file of evidence (a bundle) for `unstuck triage --from`.",
                    bytes(triage::bundle::MAX_EVIDENCE_BUNDLE_BYTES),
                ),
                (
                    "Rows of one table in a bundle.",
                    count(triage::bundle::MAX_ROWS_PER_TABLE),
                ),
            ],
        ),
        (
            "Files and other input",
            vec![
                (
                    "A configuration, adapter, rule or theme file.",
                    bytes(config::MAX_FILE_BYTES),
                ),
                (
                    "Timeout of `password_command`, `secret_command` and `secret_file`.",
                    seconds(pgconnect::PASSWORD_COMMAND_TIMEOUT.as_secs()),
                ),
                (
                    "One line of an access log.",
                    bytes(responses::split::MAX_LINE_BYTES),
                ),
                (
                    "History that is read from an access log. The last five minutes are always \
                 read in full.",
                    bytes(responses::follow::MAX_HISTORY_BYTES),
                ),
                (
                    "A response of Prometheus.",
                    bytes(responses::prometheus::MAX_BODY_BYTES),
                ),
                (
                    "A settlement report, before and after unpacking.",
                    bytes(settlement::MAX_FILE_BYTES),
                ),
                (
                    "A settlement report in an Excel workbook, after unpacking.",
                    bytes(settlement::MAX_WORKBOOK_BYTES),
                ),
                (
                    "Lines of a settlement report.",
                    count(settlement::MAX_FILE_LINES),
                ),
                (
                    "Rows above the header row of a settlement report.",
                    count(settlement::MAX_RECORDS_BEFORE_HEADER),
                ),
                (
                    "Timeout for comparing a settlement report.",
                    seconds(store::comparing::settlement::REPORT_LOAD_TIMEOUT.as_secs()),
                ),
                (
                    "Tables that `unstuck init` examines closely.",
                    count(discover::MAX_DETAILED_TABLES),
                ),
            ],
        ),
    ]
}

/// The description of each column of `unstuck.limits` that has a default.
const IN_DATABASE: &[(&str, &str)] = &[
    (
        "approval_wait_s",
        "How long a request waits for an approver.",
    ),
    (
        "act_window_s",
        "How long an approval can be used. Letting the service retry and marking as not charged get 120 at most.",
    ),
    (
        "break_glass_after_s",
        "The wait for an approver before a payment may be marked as paid without one (break-glass).",
    ),
    (
        "resume_life_s",
        "How long your service may take to claim a retry request.",
    ),
    (
        "resume_answer_s",
        "How long a retry request may stay unclaimed before it counts as unanswered.",
    ),
    (
        "key_margin_s",
        "The lowest `key_margin` that the database accepts.",
    ),
    (
        "max_key_retention_s",
        "The longest `key_retention` that a retry may rely on.",
    ),
    (
        "absence_gap_s",
        "The shortest time between the two lookups that prove that nothing was charged.",
    ),
    (
        "absence_gap_max_s",
        "The longest time between those lookups.",
    ),
    (
        "settle_s",
        "The shortest wait for a late charge, after a payment's last attempt and after the provider has forgotten its key.",
    ),
];

fn count(value: impl TryInto<u64, Error: Debug>) -> String {
    let value: u64 = value.try_into().unwrap();
    if value < 1_000 {
        value.to_string()
    } else {
        format!("{},{:03}", count(value / 1_000), value % 1_000)
    }
}

fn seconds(value: impl TryInto<u64, Error: Debug>) -> String {
    let units = [(3_600, "h"), (60, "min"), (1, "s")];
    in_largest_unit(value.try_into().unwrap(), &units)
}

fn bytes(value: impl TryInto<u64, Error: Debug>) -> String {
    let units = [(1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")];
    in_largest_unit(value.try_into().unwrap(), &units)
}

fn in_largest_unit(value: u64, units: &[(u64, &str)]) -> String {
    let unit = units.iter().find(|(size, _)| value.is_multiple_of(*size));
    let (size, name) = unit.unwrap();
    format!("{} {name}", value / size)
}

fn provider_limits() -> String {
    let limits = provider::ProviderRequestLimits::default();
    let rows = [
        ("Timeout of one request.", seconds(limits.request.as_secs())),
        (
            "Timeout of one lookup with all its requests.",
            seconds(limits.whole.as_secs()),
        ),
        ("The body of one response.", bytes(limits.body)),
        (
            "Pages that a lookup reads of one list, for each payment that it asks about.",
            count(limits.pages),
        ),
        (
            "Requests in one second, unless the adapter or `requests_per_second` sets another rate.",
            count(limits.per_second),
        ),
    ];
    table(
        ["limit", "value"],
        rows.map(|(limit, value)| [limit.to_owned(), value]),
    )
}

fn database_limits() -> String {
    let column = Regex::new(
        r"(\w+_s) +bigint +NOT NULL DEFAULT (\d+) +CHECK \(\w+ BETWEEN (\d+) AND (\d+)\)",
    )
    .unwrap();
    let script = page("queries/install/log.sql");
    let (_, definition) = script.split_once("EXISTS unstuck.limits (").unwrap();
    let rows = column.captures_iter(definition).map(|found| {
        let (_, [name, default, lowest, highest]) = found.extract();
        let (_, meaning) = IN_DATABASE
            .iter()
            .find(|(known, _)| *known == name)
            .unwrap_or_else(|| panic!("describe {name} in tests/main/docs/limits.rs"));
        [
            format!("`{name}`"),
            default.to_owned(),
            format!("{lowest} to {highest}"),
            (*meaning).to_owned(),
        ]
    });
    let rows: Vec<_> = rows.collect();
    assert_eq!(rows.len(), IN_DATABASE.len());
    table(["name", "default", "range", "meaning"], rows)
}

#[test]
fn the_page_of_limits_is_current() {
    let row = |(limit, value): Limit| [limit.to_owned(), value];
    let groups = fixed_limits().into_iter().map(|(title, limits)| {
        format!(
            "## {title}\n\n{}",
            table(["limit", "value"], limits.into_iter().map(row))
        )
    });
    let name = "docs/reference/limits.md";
    generated(name, "fixed", &groups.collect::<Vec<_>>().join("\n"));
    generated(name, "provider", &provider_limits());
    generated(name, "database", &database_limits());
}
