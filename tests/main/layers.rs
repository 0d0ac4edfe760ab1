//! Scans every crate except the demo for SQL that deletes and for HTTP requests other than GET.
//!
//! Each scan is also run on bad examples, because a scan that matches nothing would always pass.

mod built;
mod direction;
mod lints;
mod queries;
mod rules;

use std::collections::BTreeSet;
use std::path::PathBuf;

use crate::support::source::{Source, rust_files};
use rules::Broken;

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

#[track_caller]
fn assert_kept(broken: &[Broken]) {
    let lines: Vec<String> = broken
        .iter()
        .map(|b| format!("{}: {} — found: {}", b.at, b.rule, b.found))
        .collect();
    assert!(
        lines.is_empty(),
        "{} broken rules\n{}",
        lines.len(),
        lines.join("\n")
    );
}

#[test]
fn every_source_file_passes_the_scans() {
    let root = root();
    let broken: Vec<Broken> = rust_files(&root).iter().flat_map(rules::all).collect();
    assert_kept(&broken);
}

#[test]
fn no_shipped_statement_removes_anything() {
    assert_kept(&queries::all(&root()));
}

#[test]
fn only_one_crate_has_a_gate_that_may_name_delete() {
    let sources = rust_files(&root());
    let gates = sources.iter().filter(|source| rules::is_gate(source));
    let crates: BTreeSet<&str> = gates.map(Source::room).collect();
    assert_eq!(crates.len(), 1, "{crates:?}");
}

/// The rules one bad file breaks, as sentences.
fn broken_by(path: &str, text: &str) -> Vec<String> {
    rules::all(&Source::new(path, text))
        .into_iter()
        .map(|b| format!("{} {}", b.at, b.rule))
        .collect()
}

#[test]
fn the_gate_catches_every_kind_of_wrong_file() {
    let cases: &[(&str, &str, &str)] = &[
        (
            "crates/new/src/a.rs",
            "client.patch(url)",
            "only asked with GET",
        ),
        (
            "crates/new/src/gateway.rs",
            "let q = \"DELETE FROM t\";",
            "DELETE and TRUNCATE stand only",
        ),
        (
            "crates/store/src/a.rs",
            "let q = \"delete\n  from t\";",
            "DELETE and TRUNCATE stand only",
        ),
        (
            "src/shell/a.rs",
            "let q = r#\"TRUNCATE t\"#;",
            "DELETE and TRUNCATE stand only",
        ),
        (
            "crates/console/src/a.rs",
            "let q = \"delete from t\";",
            "no statement of removal",
        ),
        (
            "crates/provider/src/a.rs",
            "client.post(url)",
            "only asked with GET",
        ),
        (
            "crates/provider/src/a.rs",
            "client.request(Method::POST, url)",
            "only asked with GET",
        ),
        (
            "crates/provider/src/transport/fixed.rs",
            "client.post(url);\nclient.post(other)",
            "only asked with GET",
        ),
        (
            "crates/provider/src/transport/fixed.rs",
            "client.put(url)",
            "only asked with GET",
        ),
    ];
    for (path, text, sentence) in cases {
        let found = broken_by(path, text);
        assert!(
            found.iter().any(|f| f.contains(sentence)),
            "{path} {text:.60}: wanted {sentence:?}, got {found:?}"
        );
    }
}

#[test]
fn the_gate_lets_good_files_through() {
    let cases: &[(&str, &str)] = &[
        (
            "crates/console/src/a.rs",
            "let says = \"This role has no DELETE right\";",
        ),
        (
            "crates/console/src/ui/a.rs",
            "let style = style.patch(other);",
        ),
        (
            "crates/console/src/a.rs",
            "// DELETE FROM t and client.post(url) are forbidden.\n",
        ),
        ("crates/provider/src/transport/fixed.rs", "client.post(url)"),
        ("crates/demo/src/a.rs", "client.post(url)"),
        (
            "crates/demo/src/a.rs",
            "sqlx::query(\"DELETE FROM idempotency_keys\")",
        ),
        (
            "crates/payments/src/a.rs",
            "let why = \"Deleting is not possible here\";\n#[cfg(test)]\nmod tests { fn f() { client.post(url); } }\n",
        ),
        (
            "crates/mapping/src/gate.rs",
            "const NO: &[&str] = &[\"DELETE\"];",
        ),
    ];
    for (path, text) in cases {
        assert_eq!(
            broken_by(path, text),
            Vec::<String>::new(),
            "{path}: {text}"
        );
    }
}
