//! Generates `docs/limits.md`. Most limits are private constants, so their values are read from the source.

use std::time::Duration;

use regex::Regex;

use super::pages::{generated, page, root, table};
use Unit::{Count, Size, Time};

#[derive(Clone, Copy)]
enum Unit {
    Count,
    /// Seconds.
    Time,
    /// Bytes.
    Size,
}

/// The description of a limit, its unit, and the file and name of its constant.
type Limit = (&'static str, Unit, &'static str, &'static str);

const GROUPS: &[(&str, &[Limit])] = &[
    (
        "The console",
        &[
            (
                "Records that can be marked for one action.",
                Count,
                "crates/console/src/world/marks.rs",
                "MOST",
            ),
            (
                "Records that `L` looks up at once without asking first.",
                Count,
                "crates/console/src/out.rs",
                "AT_ONCE",
            ),
            (
                "Records whose look-ups are kept in memory when they cannot be stored.",
                Count,
                "crates/console/src/world.rs",
                "LOOKED_UP",
            ),
            (
                "Look-ups kept in memory for each of those records.",
                Count,
                "crates/console/src/world.rs",
                "LOOK_UPS",
            ),
            (
                "Opened records kept in memory.",
                Count,
                "crates/console/src/world.rs",
                "KEPT",
            ),
            (
                "Characters of a reason that is typed in the console.",
                Count,
                "crates/console/src/dialog/form.rs",
                "LONG",
            ),
            (
                "Text that `y` copies to the clipboard.",
                Size,
                "src/shell/terminal.rs",
                "COPY_LIMIT",
            ),
            (
                "A recording that `unstuck replay` plays.",
                Size,
                "src/shell/film.rs",
                "LARGEST",
            ),
            (
                "Time between two runs of the command in `[changes]`.",
                Time,
                "crates/engine/src/changes.rs",
                "RUN_EVERY",
            ),
            (
                "Timeout of that command.",
                Time,
                "crates/engine/src/changes.rs",
                "TIMEOUT",
            ),
            (
                "Changes that are kept from its output.",
                Count,
                "crates/engine/src/changes.rs",
                "MOST_CHANGES",
            ),
        ],
    ),
    (
        "Lists, rules and records",
        &[
            (
                "Rows of `unstuck list` and `unstuck resume --all`. With more, the command \
                 exits with 3.",
                Count,
                "crates/monitor/src/backlog.rs",
                "MOST_ROWS",
            ),
            (
                "Violations that are read for one rule. More are shown as `10000+`.",
                Count,
                "crates/payments/src/rule.rs",
                "MOST_BREACHES",
            ),
            (
                "Other payments of an order that are read. An order with this many is never \
                 released for retry, unless it may be paid several times.",
                Count,
                "crates/payments/src/record.rs",
                "MOST_SIBLINGS",
            ),
            (
                "Stored look-ups that are read for one record.",
                Count,
                "crates/store/src/record_facts.rs",
                "EVIDENCE",
            ),
            (
                "Lines of a record's timeline, newest first.",
                Count,
                "crates/store/src/record_facts.rs",
                "TIMELINE",
            ),
            (
                "Decisions and retry requests that a poll reads, open ones first.",
                Count,
                "crates/guard/src/approval/decision.rs",
                "MOST_DECISIONS",
            ),
            (
                "Lag of a standby above which its data is not treated as current.",
                Time,
                "crates/store/src/poll/doubt.rs",
                "LATE",
            ),
            (
                "Tokens in one SQL text of a mapping or of your own rule.",
                Count,
                "crates/mapping/src/gate.rs",
                "MOST_WORDS",
            ),
        ],
    ),
    (
        "Actions",
        &[
            (
                "Payments in one look-up with `L`.",
                Count,
                "crates/console/src/dialog/look_up.rs",
                "MOST_LOOK_UPS",
            ),
            (
                "Payments in a plan that gives each a separate final check.",
                Count,
                "crates/engine/src/group/applying.rs",
                "SMALL_PLAN",
            ),
            (
                "Payments in one plan.",
                Count,
                "crates/guard/src/saved_plan.rs",
                "MOST_STEPS",
            ),
            (
                "Payments in one batch of a plan.",
                Count,
                "crates/engine/src/group.rs",
                "BATCH",
            ),
            (
                "Actions that one incident report covers.",
                Count,
                "crates/store/src/history.rs",
                "MOST_ACTIONS",
            ),
            (
                "Wait for the rows to agree after `command` of `[finish]`.",
                Time,
                "crates/engine/src/group/applying.rs",
                "WAIT_AFTER_COMMAND",
            ),
            (
                "Time for which plan files are kept.",
                Time,
                "src/cli/resume/plan_files.rs",
                "KEPT_FOR",
            ),
            (
                "The longest `command_timeout`.",
                Time,
                "crates/mapping/src/file/application.rs",
                "LONGEST_TIMEOUT",
            ),
            (
                "The lease that is assumed for `locked_at` without `lease`.",
                Time,
                "crates/mapping/src/relation.rs",
                "ASSUMED_LEASE_SECONDS",
            ),
        ],
    ),
    (
        "Live reconciliation",
        &[
            (
                "Time after which a round starts no further step. The next round continues.",
                Time,
                "crates/engine/src/live.rs",
                "ROUND_TIME",
            ),
            (
                "Pages of one listing, after which it is given up.",
                Count,
                "crates/engine/src/live/steps.rs",
                "MOST_PAGES",
            ),
            (
                "Pages that are read of the list of disputes at Square or Razorpay, also in a look-up.",
                Count,
                "crates/provider/src/ask/account_list.rs",
                "MOST_PAGES",
            ),
            (
                "Difference between this machine's clock and the database's.",
                Time,
                "crates/engine/src/live/databases.rs",
                "MOST_SKEW",
            ),
            (
                "Charges that disagree or are not final, above which no more are listed.",
                Count,
                "crates/payments/src/live/state.rs",
                "MOST_TRACKED",
            ),
            (
                "Age below which a charge without a payment is not a finding.",
                Time,
                "crates/payments/src/live/tracked.rs",
                "GRACE",
            ),
            (
                "Findings of one provider in `check --json`. `findings --json` lists all.",
                Count,
                "src/cli/check/live.rs",
                "MOST_FINDINGS",
            ),
        ],
    ),
    (
        "Support",
        &[
            (
                "Records of one case that are read in full and looked up.",
                Count,
                "crates/engine/src/inquiry.rs",
                "MOST_KEYS",
            ),
            (
                "Orders of one customer that are answered together.",
                Count,
                "src/cli/triage/find.rs",
                "MOST_ORDERS",
            ),
            (
                "Candidates that are listed for one search term.",
                Count,
                "crates/triage/src/candidates.rs",
                "MOST_CANDIDATES",
            ),
            (
                "Rows of one table in a case. The answer says when there are more.",
                Count,
                "crates/store/src/case.rs",
                "ROWS",
            ),
            (
                "Other customers with the same cause.",
                Count,
                "crates/triage/src/others.rs",
                "MOST_OTHERS",
            ),
            (
                "An evidence bundle.",
                Size,
                "crates/triage/src/bundle.rs",
                "LARGEST",
            ),
            (
                "Rows of one table in a bundle.",
                Count,
                "crates/triage/src/case/file.rs",
                "MOST_ROWS",
            ),
        ],
    ),
    (
        "Files and other input",
        &[
            (
                "A configuration, adapter, rule or theme file.",
                Size,
                "crates/config/src/source.rs",
                "LONGEST",
            ),
            (
                "Timeout of `password_command`.",
                Time,
                "crates/pgconnect/src/command.rs",
                "PATIENCE",
            ),
            (
                "One line of an access log.",
                Size,
                "crates/responses/src/split.rs",
                "LONGEST_LINE",
            ),
            (
                "History that is read from an access log. The last five minutes are always \
                 read in full.",
                Size,
                "crates/responses/src/follow/seek.rs",
                "HISTORY",
            ),
            (
                "Rotated log files that are open at once.",
                Count,
                "crates/responses/src/follow.rs",
                "MOST_ROTATED",
            ),
            (
                "A response of Prometheus.",
                Size,
                "crates/responses/src/prometheus.rs",
                "LARGEST_BODY",
            ),
            (
                "Files in the folder of `--queries`.",
                Count,
                "src/cli/query_files.rs",
                "MOST_FILES",
            ),
            (
                "A settlement report, before and after unpacking.",
                Size,
                "crates/settlement/src/source.rs",
                "LARGEST_FILE",
            ),
            (
                "A workbook after unpacking.",
                Size,
                "crates/settlement/src/source/workbook.rs",
                "LARGEST_WORKBOOK",
            ),
            (
                "Columns that are read from a workbook.",
                Count,
                "crates/settlement/src/source/workbook.rs",
                "MOST_COLUMNS",
            ),
            (
                "Lines of a settlement report.",
                Count,
                "crates/settlement/src/source.rs",
                "MOST_LINES",
            ),
            (
                "Rows above its header row.",
                Count,
                "crates/settlement/src/table.rs",
                "MOST_ABOVE",
            ),
            (
                "Characters of an id or an order in it.",
                Count,
                "crates/settlement/src/ids.rs",
                "LONGEST_ID",
            ),
            (
                "One line of a settlement report.",
                Size,
                "crates/settlement/src/source.rs",
                "LONGEST",
            ),
            (
                "Timeout for comparing a settlement report.",
                Time,
                "crates/store/src/settlement.rs",
                "PATIENCE",
            ),
            (
                "Tables that `unstuck init` examines closely.",
                Count,
                "crates/discover/src/read.rs",
                "CLOSELY",
            ),
        ],
    ),
];

/// The description of each column of `unstuck.limits` that has a default.
const IN_DATABASE: &[(&str, &str)] = &[
    (
        "approval_wait_s",
        "How long a request waits for an approver.",
    ),
    ("act_window_s", "How long an approval can be used."),
    (
        "break_glass_after_s",
        "The wait for an approver before break-glass is allowed.",
    ),
    (
        "resume_life_s",
        "How long your service may take to claim a retry request.",
    ),
    (
        "resume_answer_s",
        "When a retry request counts as unanswered.",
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
        "The shortest time between the two look-ups of a proof.",
    ),
    (
        "absence_gap_max_s",
        "The longest time between those look-ups.",
    ),
    (
        "settle_s",
        "The shortest wait after the last attempt, and after a key expires.",
    ),
];

/// Returns the value of a constant that is a product of numbers, such as `Seconds(2 * 86_400)`.
fn constant(file: &str, name: &str) -> u64 {
    let code = std::fs::read_to_string(root().join(file)).unwrap_or_default();
    let definition = format!(r"const {name}: \w+ = (?:([\w:]+)\()?([\d_ *]+)\)?;");
    let found = Regex::new(&definition)
        .unwrap()
        .captures(&code)
        .unwrap_or_else(|| {
            panic!("{file} has no constant {name}. Correct its entry in tests/docs/limits.rs")
        });
    let factor = |text: &str| text.trim().replace('_', "").parse::<u64>().unwrap();
    let product: u64 = found[2].split('*').map(factor).product();
    match found.get(1).map(|constructor| constructor.as_str()) {
        None | Some("Seconds" | "Duration::from_secs") => product,
        Some("Duration::from_mins") => product * 60,
        Some(other) => panic!("{file}: the unit of {other} in {name} is not known"),
    }
}

fn format_value(value: u64, unit: Unit) -> String {
    let scales: &[(u64, &str)] = match unit {
        Count if value >= 1_000 => {
            return format!("{},{:03}", format_value(value / 1_000, unit), value % 1_000);
        }
        Count => return value.to_string(),
        Time => &[(3_600, "h"), (60, "min"), (1, "s")],
        Size => &[(1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")],
    };
    let (scale, name) = scales
        .iter()
        .find(|(scale, _)| value.is_multiple_of(*scale))
        .unwrap();
    format!("{} {name}", value / scale)
}

fn provider_limits() -> String {
    let limits = provider::Limits::default();
    let time = |duration: Duration| format_value(duration.as_secs(), Time);
    let number = |value: usize, unit| format_value(value.try_into().unwrap(), unit);
    let rows = [
        ("Timeout of one request.", time(limits.request)),
        (
            "Timeout of one look-up with all its requests.",
            time(limits.whole),
        ),
        ("The body of one response.", number(limits.body, Size)),
        (
            "Pages of one list, for each record that it covers.",
            number(limits.pages, Count),
        ),
        (
            "Requests in one second, unless the adapter or `requests_per_second` sets another rate.",
            number(limits.per_second, Count),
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
            .unwrap_or_else(|| panic!("describe {name} in tests/docs/limits.rs"));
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
    let row = |&(limit, unit, file, name): &Limit| {
        [limit.to_owned(), format_value(constant(file, name), unit)]
    };
    let groups = GROUPS.iter().map(|(title, limits)| {
        format!(
            "## {title}\n\n{}",
            table(["limit", "value"], limits.iter().map(row))
        )
    });
    let name = "docs/limits.md";
    generated(name, "fixed", &groups.collect::<Vec<_>>().join("\n"));
    generated(name, "provider", &provider_limits());
    generated(name, "database", &database_limits());
}
