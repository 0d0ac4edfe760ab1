//! Generates the page of the built-in rules, and checks the rows of the recovery table.

use std::collections::BTreeSet;

use payments::ids::ProviderName;
use payments::time::Instant;
use reconcile::rule::Severity;
use reconcile::{
    LiveReconciliationStatus, LiveReconciliationSummary, PartialReconciliationPolicy,
    reconciliation_rule_reports,
};

use super::pages::{generated, page, root, rows, section, table};
use crate::support::source::files;

fn level(severity: Severity) -> &'static str {
    match severity {
        Severity::Critical => "CRITICAL",
        Severity::Caution => "WARNING",
        Severity::Unclear => "NOT KNOWN",
    }
}

/// Returns one condition of a rule's `roles` line as users would write it in a mapping.
fn condition(name: &str) -> String {
    match name {
        "payments.once" => "`payments.order_paid = \"once\"`".to_owned(),
        "payments.record_key" => "`payments.record` by key".to_owned(),
        "payments.keyed" => "`payments.order_id` with a link or a key".to_owned(),
        "attempts.record" | "api_requests.record" => {
            let relation = name.trim_end_matches(".record");
            format!("`{relation}.key` (with `scope` if records have one)")
        }
        _ => format!("`{name}`"),
    }
}

/// Returns the id of a rule and its section of the page.
fn describe(query: &str) -> (String, String) {
    let header = |key: &str| {
        let prefix = format!("-- {key}: ");
        query.lines().find_map(|line| line.strip_prefix(&prefix))
    };
    let needed = header("roles").unwrap().split(", ").map(|either| {
        let alternatives: Vec<String> = either.split(" or ").map(condition).collect();
        alternatives.join(" or ")
    });
    let mut facts = vec![
        (
            "level",
            level(header("severity").unwrap().parse().unwrap()).to_owned(),
        ),
        ("interval", header("cadence").unwrap().to_owned()),
        ("mapping", needed.collect::<Vec<_>>().join("; ")),
    ];
    if let Some(key) = header("needs") {
        let needed = match key.split_once("_s unless ") {
            Some((key, role)) => format!("`{key}`, unless `{role}` is mapped"),
            None => format!("`{}`", key.trim_end_matches("_s")),
        };
        facts.push(("`[policy.rules]`", needed));
    }
    facts.extend(header("proof").map(|index| ("unique index", format!("`{index}`"))));
    facts.push(("what to do", header("next").unwrap().to_owned()));
    let id = header("id").unwrap();
    let facts: Vec<String> = facts
        .iter()
        .map(|(name, value)| format!("- **{name}:** {value}\n"))
        .collect();
    let sentence = header("sentence").unwrap();
    (
        id.to_owned(),
        format!("### {id}\n\n{sentence}\n\n{}", facts.concat()),
    )
}

#[test]
fn the_page_of_built_in_rules_is_current() {
    let name = "docs/reference/built-in-rules.md";
    let queries = files(&root(), "queries/rules", "sql");
    let (ids, sections): (Vec<_>, Vec<_>) =
        queries.iter().map(|path| describe(&page(path))).unzip();
    assert_eq!(ids, mapping::own_rules::built_in_rule_ids());
    generated(name, "database", &sections.join("\n"));

    let summary = LiveReconciliationSummary::without_reconciliation(
        ProviderName::new("any"),
        LiveReconciliationStatus::NotStarted,
    );
    let reports = reconciliation_rule_reports(
        &[summary],
        PartialReconciliationPolicy::IsNotKnown,
        Instant::UNIX_EPOCH,
    );
    let live = reports.into_iter().map(|report| report.rule);
    let live = live.map(|rule| {
        [
            rule.id,
            level(rule.severity).to_owned(),
            rule.sentence,
            rule.next,
        ]
    });
    generated(
        name,
        "live",
        &table(["rule", "level", "checks that", "what to do"], live),
    );
}

#[test]
fn the_recovery_table_has_every_row_that_the_code_returns() {
    let returned: BTreeSet<u8> = payments::recovery::TableRow::numbers().collect();
    let text = page("docs/about/how-it-decides.md");
    let listed = rows(section(&text, "The recovery table"));
    let listed: BTreeSet<u8> = listed
        .iter()
        .filter_map(|row| row[0].parse().ok())
        .collect();
    assert_eq!(listed, returned);
}
