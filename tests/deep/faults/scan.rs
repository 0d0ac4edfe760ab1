//! That no await of an action is forgotten: each is a step that a test can stop, or leads to one, or stands on a
//! list with its reason. And that a release has nothing of it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use regex::Regex;

use crate::support::source::{Source, line_of, read, rust_files};

/// Where an action goes along, from the effect to the socket.
const WAY: &[&str] = &[
    "crates/engine/src/act/worker.rs",
    "crates/engine/src/act/executor.rs",
    "crates/engine/src/act/session.rs",
    "crates/engine/src/act/statement.rs",
    "crates/store/src/operations/statements.rs",
    "crates/engine/src/account/repeats.rs",
    "crates/engine/src/account/request_keys.rs",
    "crates/store/src/operations/reported_charges.rs",
    "crates/store/src/operations/key_senders.rs",
    "crates/provider/src/events/request_keys.rs",
    "crates/engine/src/group/",
    "crates/engine/src/account/missed_event.rs",
    "crates/store/src/audit/history.rs",
    "crates/store/src/operations/rules_of_record.rs",
    "crates/engine/src/lookup.rs",
    "crates/engine/src/service_store.rs",
    "crates/engine/src/lookup/other_purchases.rs",
    "crates/store/src/operations/other_purchases.rs",
    "crates/engine/src/lookup/paid_siblings.rs",
    "crates/engine/src/lookup/other_providers.rs",
    "crates/engine/src/lookup/ask_provider.rs",
    "crates/engine/src/lookup/ask_provider/",
    "crates/engine/src/account/calibration.rs",
    "crates/engine/src/lookup/connected.rs",
    "crates/provider/src/accounts.rs",
    "crates/store/src/act.rs",
    "crates/store/src/act/",
    "crates/store/src/operations/attribution.rs",
    "crates/store/src/audit/contradictions.rs",
    "crates/store/src/operations/record_history.rs",
    "crates/store/src/comparing/live.rs",
    "crates/store/src/operations/search.rs",
    "crates/store/src/operations/names.rs",
    "crates/store/src/operations/case.rs",
    "crates/store/src/postgres.rs",
    "crates/store/src/sql/reading.rs",
    "crates/provider/src/lookup/ask.rs",
    "crates/store/src/sql/reading/",
    "crates/store/src/sql/batch.rs",
    "crates/provider/src/lookup/ask/",
    "crates/provider/src/transport/breaker.rs",
    "crates/provider/src/calibrate.rs",
    "crates/provider/src/calibrate/locations.rs",
    "crates/provider/src/events.rs",
    "crates/provider/src/inspect.rs",
    "crates/provider/src/transport/get_only.rs",
    "crates/provider/src/transport/get_only/",
    "crates/provider/src/http.rs",
    "crates/provider/src/transport/rate_limit.rs",
];

/// Awaits that are no steps: file, what is awaited, and why not.
const NO_STEPS: &[(&str, &str, &str)] = &[
    (
        "crates/engine/src/lookup/ask_provider/busy_shop.rs",
        "join",
        "a search and a list, whose queries and requests are steps",
    ),
    (
        "crates/provider/src/lookup/ask/anonymous.rs",
        "completing",
        "completes listed charges by requests that are steps",
    ),
    (
        "crates/engine/src/act/session.rs",
        "asking",
        "a lookup, whose queries and requests are steps",
    ),
    (
        "crates/engine/src/lookup/ask_provider/batch.rs",
        "list_periods",
        "lists the charges of periods by requests that are steps",
    ),
    (
        "crates/engine/src/lookup/other_providers.rs",
        "ensure_state_loaded",
        "reads the saved evidence, whose requests are steps",
    ),
    (
        "crates/engine/src/lookup/other_providers.rs",
        "asking",
        "the lookup at another provider, whose requests are steps",
    ),
    (
        "crates/engine/src/account/missed_event.rs",
        "sends_thin_events",
        "lists Stripe's destinations by a request that is a step",
    ),
    (
        "crates/engine/src/group/applying/writing.rs",
        "looked_up",
        "a read and a lookup, whose queries and requests are steps",
    ),
    (
        "crates/store/src/sql/reading/server_warnings.rs",
        "with_subscriber",
        "the watched read, whose queries are steps",
    ),
    (
        "crates/engine/src/group/planning.rs",
        "statement_table",
        "reads the pool and the open rows, which changes nothing",
    ),
    (
        "crates/engine/src/account/repeats.rs",
        "collect",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/engine/src/account/repeats.rs",
        "listed",
        "lists a customer's charges by requests that are steps",
    ),
    (
        "crates/engine/src/service_store.rs",
        "failed_calls",
        "a read for a ticket, which is no action",
    ),
    (
        "crates/engine/src/group/backlog.rs",
        "open_payments_not_at_risk",
        "lists the payments before there is a plan",
    ),
    (
        "crates/engine/src/group/applying/retrying.rs",
        "sleep_for",
        "a wait between two reads, which are steps",
    ),
    (
        "crates/store/src/act/shared.rs",
        "reading",
        "reads the catalogue before any transaction begins",
    ),
    (
        "crates/store/src/operations/rules_of_record.rs",
        "find_keys",
        "reads keys by a query that is a step",
    ),
    (
        "crates/store/src/operations/record_history.rs",
        "find",
        "reads keys by a query that is a step",
    ),
    (
        "crates/store/src/postgres.rs",
        "scan_tables",
        "part of a poll, which is no action",
    ),
    (
        "crates/store/src/postgres.rs",
        "keep_scan",
        "part of a poll, which is no action",
    ),
    (
        "crates/store/src/sql/reading/yielding.rs",
        "read",
        "the watched read, whose queries are steps",
    ),
    (
        "crates/store/src/sql/reading/yielding.rs",
        "sleep",
        "watches a read, and can only make it fail",
    ),
    (
        "crates/store/src/sql/reading/yielding.rs",
        "open_session",
        "watches a read, and can only make it fail",
    ),
    (
        "crates/store/src/sql/reading/yielding.rs",
        "fetch_one",
        "watches a read, and can only make it fail",
    ),
    (
        "crates/store/src/sql/reading/yielding.rs",
        "execute",
        "watches a read, and can only make it fail",
    ),
    (
        "crates/engine/src/act/executor.rs",
        "join_all",
        "runs the commands, whose log entries and resends are steps",
    ),
    (
        "crates/engine/src/act/executor.rs",
        "lock",
        "waits for another command's log entry, which is a step",
    ),
    (
        "crates/engine/src/group/applying.rs",
        "objection_to_resend",
        "has the CLI read an event before anything is stored",
    ),
    (
        "crates/engine/src/account/missed_event.rs",
        "ready_endpoint",
        "a read for live reconciliation, which is no action",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "load_operations",
        "reads saved charges, or asks for them by requests that are steps",
    ),
    (
        "crates/engine/src/account/missed_event.rs",
        "find_events",
        "reads events by requests that are steps",
    ),
    (
        "crates/engine/src/act/session.rs",
        "load_operations",
        "reads saved charges, or asks for them by requests that are steps",
    ),
    (
        "crates/engine/src/group/rest.rs",
        "ensure_state_loaded",
        "reads the saved findings before there is a plan",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "save_new_choices",
        "stores a ticket's charge to keep, which changes no payment",
    ),
    (
        "crates/store/src/operations/record_history.rs",
        "read",
        "reads a plan's facts by a query that is a step",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "read_for_idempotency_records",
        "a read for a ticket, which is no action",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "look_up_support_case_payments",
        "a lookup for a ticket, which is no action",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "list_charges_of_payer",
        "a lookup for a ticket, which is no action",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "double_charges_in_findings",
        "a read for a refund sheet, which is no action",
    ),
    (
        "crates/engine/src/lookup/ask_provider/periods.rs",
        "finish_needs_whole_charge",
        "reads the mapping, which changes nothing",
    ),
    (
        "crates/store/src/postgres.rs",
        "run_poll_queries",
        "a poll, which is no action",
    ),
    (
        "crates/store/src/sql/reading.rs",
        "open_session",
        "inside `cancel`, which is one step",
    ),
    (
        "crates/engine/src/lookup/ask_provider/batch.rs",
        "ensure_state_loaded",
        "reads the saved evidence, whose requests are steps",
    ),
    (
        "crates/engine/src/lookup/ask_provider/batch.rs",
        "add_evidence",
        "saves the evidence, which changes no payment",
    ),
    (
        "crates/engine/src/lookup/connected.rs",
        "ensure_state_loaded",
        "reads the saved evidence, whose requests are steps",
    ),
    (
        "crates/engine/src/lookup/connected.rs",
        "save_state",
        "saves the list of accounts, which changes no payment",
    ),
    (
        "crates/engine/src/lookup/connected.rs",
        "join_all",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/engine/src/group/approving.rs",
        "join",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/engine/src/group/lookups.rs",
        "with_timeout",
        "the watched lookups, whose requests are steps",
    ),
    (
        "crates/provider/src/lookup/ask/listing.rs",
        "try_join_all",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/provider/src/lookup/ask/samples.rs",
        "join",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/engine/src/group/backlog.rs",
        "set_aside_payments_without_money",
        "lists the payments before there is a plan",
    ),
    (
        "crates/store/src/audit/history.rs",
        "run_background_query",
        "reads the day's work for a screen, which is no action",
    ),
    (
        "crates/store/src/operations/names.rs",
        "run_background_query",
        "reads names for a screen, which is no action",
    ),
    (
        "crates/engine/src/group/backlog.rs",
        "read_backlog",
        "lists the payments before there is a plan",
    ),
    (
        "crates/engine/src/act/session.rs",
        "wait_for",
        "waits for Ctrl-C while the team's own process runs",
    ),
    (
        "crates/engine/src/lookup/ask_provider.rs",
        "in_one_message",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/engine/src/group/backlog.rs",
        "in_one_message",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/engine/src/group/applying.rs",
        "in_one_message",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/engine/src/lookup/ask_provider/batch.rs",
        "join",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/store/src/sql/reading/gathering.rs",
        "scope",
        "begins the gathered reads, whose queries are steps",
    ),
    (
        "crates/store/src/sql/reading/gathering.rs",
        "reads",
        "the gathered reads, whose queries are steps",
    ),
    (
        "crates/store/src/sql/reading/gathering.rs",
        "closed",
        "waits until the other reads have begun, and sends nothing",
    ),
    (
        "crates/engine/src/account/repeats.rs",
        "next_charges",
        "lists a period's charges by requests that are steps",
    ),
    (
        "crates/store/src/sql/batch.rs",
        "next",
        "inside `receiving`, which is one step",
    ),
    (
        "crates/provider/src/lookup/ask/period.rs",
        "join",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/provider/src/lookup/ask/period.rs",
        "join_all",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/provider/src/lookup/ask/period.rs",
        "collect",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/provider/src/lookup/ask/together.rs",
        "collect",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/provider/src/lookup/ask/account_list.rs",
        "lock",
        "a lock of this process; the requests of its holder are steps",
    ),
    (
        "crates/provider/src/calibrate.rs",
        "join_all",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/provider/src/http.rs",
        "collect",
        "runs calls that lead on at the same time",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "spawn",
        "another task of ours; what it awaits is on the way itself",
    ),
    (
        "crates/engine/src/group/applying/verifying.rs",
        "sleep_for",
        "a wait between two reads, which are steps",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "search",
        "a read for the refund sheet, which is no action",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "lock",
        "a wait for another refund list, which is no action",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "find_due_refunds",
        "a read for the refund sheet, which is no action",
    ),
    (
        "crates/engine/src/act/worker.rs",
        "search_database_then_providers",
        "a search, which is no action",
    ),
    (
        "crates/store/src/postgres.rs",
        "lock",
        "a lock of this process",
    ),
    (
        "crates/store/src/postgres.rs",
        "changed",
        "live reconciliation waits for the next poll; neither is an action",
    ),
    (
        "crates/store/src/postgres.rs",
        "look",
        "once per connection, before there can be an action; its reading is on the way",
    ),
    (
        "crates/store/src/sql/reading.rs",
        "execute",
        "inside `cancel`, which is one step: it stops a statement that only reads",
    ),
    (
        "crates/store/src/postgres.rs",
        "inspect_database_quickly",
        "before a poll, which is no action",
    ),
    (
        "crates/store/src/sql/reading.rs",
        "work",
        "the caller's questions; what they await is on the way",
    ),
    (
        "crates/store/src/operations/record_history.rs",
        "run_optional_query",
        "leads to `Reading::ask`",
    ),
    (
        "crates/store/src/operations/record_history.rs",
        "run_panel_query",
        "leads to `Reading::ask`",
    ),
    (
        "crates/store/src/operations/case.rs",
        "run_optional_query",
        "leads to `Reading::ask`",
    ),
    (
        "crates/store/src/operations/case.rs",
        "data_warnings_between_polls",
        "leads to `Reading::ask`",
    ),
];

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a pattern")
}

/// What is awaited right before `end`: the name that is called last, or the variable.
fn awaited(code: &str, end: usize) -> &str {
    let before = code.get(..end).unwrap_or("").trim_end();
    let head = if before.ends_with(')') {
        before.get(..opening(before)).unwrap_or("")
    } else {
        before
    };
    // A call may name its type arguments, as in `ask::<Row>(…)`.
    let head = match head.strip_suffix('>') {
        Some(typed) => typed.rsplit_once("::<").map_or(head, |(name, _)| name),
        None => head,
    };
    let start = head
        .rfind(|c: char| !c.is_alphanumeric() && c != '_')
        .map_or(0, |at| at + 1);
    match head.get(start..).unwrap_or("") {
        // `Box::pin(future)` and `future.boxed()` await that future.
        "pin" => {
            let inside = before.strip_suffix(')').unwrap_or("");
            awaited(inside, inside.trim_end().trim_end_matches(',').len())
        }
        "boxed" => awaited(head, head.rfind('.').unwrap_or(0)),
        name => name,
    }
}

/// Where the parenthesis was opened that `text` ends with.
fn opening(text: &str) -> usize {
    let mut depth = 0_usize;
    for (at, c) in text.char_indices().rev() {
        match c {
            ')' => depth += 1,
            '(' if depth == 1 => return at,
            '(' => depth -= 1,
            _ => {}
        }
    }
    0
}

/// Whether the value that a variable was last bound to before `at` leads on.
fn binding_leads_on(code: &str, at: usize, variable: &str, followed: &BTreeSet<String>) -> bool {
    let binding = pattern(&format!(
        r"(?s)\blet (?:mut )?{variable}\b[^=;]*=\s*([^;]*)"
    ));
    let bindings = binding.captures_iter(code.get(..at).unwrap_or(""));
    let Some(last) = bindings.last() else {
        return false;
    };
    // The value may name an earlier variable of the same name.
    let start = last.get(0).map_or(0, |whole| whole.start());
    leads_on(code, start, &last[1], followed)
}

/// Whether an expression is a step, a block whose own awaits are looked at, or a call that leads on.
fn leads_on(code: &str, at: usize, value: &str, followed: &BTreeSet<String>) -> bool {
    let value = value.trim();
    if value.starts_with("async") || value.starts_with("step(") {
        return true;
    }
    if let Some(timed) =
        pattern(r"(?s)^tokio::time::timeout(?:_at)?\([^,]*,\s*(.*?)\)?$").captures(value)
    {
        return leads_on(
            code,
            at,
            timed.get(1).map_or("", |timed| timed.as_str()),
            followed,
        );
    }
    let name = if value.ends_with(')') || !value.contains('(') {
        awaited(value, value.len())
    } else {
        ""
    };
    followed.contains(name) || (value == name && binding_leads_on(code, at, name, followed))
}

/// Awaits of a file that a test cannot stop, as `file:line name`.
fn forgotten(source: &Source, followed: &BTreeSet<String>) -> Vec<String> {
    let code = source.code.as_str();
    let mut found = Vec::new();
    for hit in pattern(r"\s*\.await\b").find_iter(code) {
        let name = awaited(code, hit.start());
        let listed = NO_STEPS
            .iter()
            .any(|(file, what, _)| *file == source.path && *what == name);
        let head = code.get(..hit.start()).unwrap_or("");
        let timed = head.ends_with(')') && name.starts_with("timeout") && {
            let inside = head.get(opening(head) + 1..head.len() - 1).unwrap_or("");
            inside
                .split_once(',')
                .is_some_and(|(_, timed)| leads_on(code, hit.start(), timed, followed))
        };
        let variable = !head.ends_with(')');
        let fine = name == "step"
            || listed
            || timed
            || followed.contains(name)
            || (variable && binding_leads_on(code, hit.start(), name, followed));
        if !fine {
            found.push(format!(
                "{}:{} {name}",
                source.path,
                line_of(code, hit.start())
            ));
        }
    }
    found
}

/// The functions whose own awaits are looked at: those of the way.
fn followed(sources: &[Source]) -> BTreeSet<String> {
    let own = pattern(r"\basync fn (\w+)");
    sources
        .iter()
        .flat_map(|source| own.captures_iter(&source.code).map(|c| c[1].to_owned()))
        .collect()
}

fn way(root: &Path) -> Vec<Source> {
    let on_it = |source: &Source| {
        WAY.iter()
            .any(|way| source.path == *way || way.ends_with('/') && source.path.starts_with(way))
    };
    rust_files(root)
        .into_iter()
        .filter(|source| !source.is_test && on_it(source))
        .collect()
}

#[test]
fn every_await_of_an_action_can_be_stopped() {
    let sources = way(&root());
    let followed = followed(&sources);
    let awaits: usize = sources
        .iter()
        .map(|source| source.code.matches(".await").count())
        .sum();
    let steps: usize = sources
        .iter()
        .map(|source| pattern(r"\bstep\(").find_iter(&source.code).count())
        .sum();
    println!("{} files, {awaits} awaits, {steps} steps", sources.len());
    let forgotten: Vec<String> = sources
        .iter()
        .flat_map(|source| forgotten(source, &followed))
        .collect();
    assert!(
        forgotten.is_empty(),
        "awaits of an action that no test can stop (use failpoint::step): {forgotten:#?}"
    );
    // Each entry of the list is still needed.
    let mut unused = Vec::new();
    for (file, what, why) in NO_STEPS {
        let code = &sources
            .iter()
            .find(|source| source.path == *file)
            .unwrap_or_else(|| panic!("{file}"))
            .code;
        let hits = pattern(r"\s*\.await\b")
            .find_iter(code)
            .filter(|hit| awaited(code, hit.start()) == *what)
            .count();
        if hits == 0 {
            unused.push(format!("{file} awaits no {what} any more ({why})"));
        }
    }
    assert!(unused.is_empty(), "{unused:#?}");
}

#[test]
fn an_await_that_is_forgotten_is_found() {
    let followed = BTreeSet::from(["call".to_owned()]);
    let found = |body: &str| {
        forgotten(
            &Source::new(
                "crates/store/src/act/x.rs",
                &format!("async fn f() {{ {body} }}"),
            ),
            &followed,
        )
    };
    for fine in [
        "step(\"a\", b(c), d.e()).await;",
        "call(a, &b).await?;",
        "let asking = step(\"a\", \"\", d.e());\n asking.await.map_err(|e| e)?;",
        "let x = call(a);\n tokio::time::timeout(t, x).await;",
        "let x = call(a);\n let x = x;\n x.await;",
        "tokio::time::timeout(t, async { 1 }).await;",
        "let w = async { 1 };\n tokio::time::timeout_at(t, w).await;",
    ] {
        assert_eq!(found(fine), Vec::<String>::new(), "{fine}");
    }
    for wrong in [
        "connection.execute(\"BEGIN\").await?;",
        "query.fetch_all(&mut *line)\n    .await;",
        "let asking = line.execute(q);\n asking.await;",
        "tokio::time::timeout(t, line.execute(q)).await;",
        "let x = line.execute(q);\n tokio::time::timeout(t, x).await;",
        "tokio::time::sleep(t).await;",
    ] {
        assert_eq!(found(wrong).len(), 1, "{wrong}: {:?}", found(wrong));
    }
}

#[test]
fn a_release_has_no_faults() {
    let switch = "#[cfg(debug_assertions)]";
    let fault = read(&root(), "crates/failpoint/src/lib.rs");
    for item in ["pub use watched", "mod watched {"] {
        assert_eq!(
            fault.matches(item).count(),
            fault.matches(&format!("{switch}\n{item}")).count(),
            "{item}"
        );
    }
    let without: String = fault
        .split(&format!("{switch}\nmod watched {{"))
        .next()
        .unwrap_or_default()
        .to_owned();
    assert!(
        !without.contains("OnceLock") && !without.contains("Hook = "),
        "{without}"
    );
    assert!(read(&root(), "crates/engine/src/lib.rs").contains(&format!("{switch}\nmod fault;")));
    for source in rust_files(&root())
        .iter()
        .filter(|source| source.path != "crates/engine/src/fault.rs")
    {
        assert!(!source.strings.contains("UNSTUCK_FAULT"), "{}", source.path);
    }
}
