//! Scans the source for what neither the compiler nor clippy can check: that nothing deletes, that
//! providers are only read from, and that the pure crates do no IO.
//!
//! Each scan is also run on bad examples, because a scan that matches nothing would always pass.

mod queries;
mod rules;

use std::path::PathBuf;

use crate::support::source::{Source, files, read, rust_files};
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

/// sqlx runs a string that is not a literal only through `AssertSqlSafe`. With a single such call,
/// every statement has passed the store's gate.
#[test]
fn sql_reaches_the_database_through_one_call() {
    let sources = rust_files(&root());
    let calls: Vec<&str> = sources
        .iter()
        .filter(|source| source.room() != "demo")
        .flat_map(|source| source.code.matches("AssertSqlSafe(").map(|_| source.room()))
        .collect();
    assert_eq!(calls, ["store"]);
}

/// `autotests` is off, so a file that no module declares would silently not run.
#[test]
fn every_test_file_is_declared() {
    let root = root();
    let mut paths = files(&root, "tests", "rs");
    // The fuzz targets are a package of their own.
    paths.retain(|path| !path.starts_with("tests/fuzz/"));
    for path in paths {
        let module = path.strip_suffix(".rs").unwrap();
        let parent = match module.rsplit_once('/').unwrap() {
            ("tests", "main" | "deep" | "release") => continue,
            ("tests", _) => "tests/main",
            (folder, _) => folder,
        };
        let declaration = format!("mod {};", module.rsplit('/').next().unwrap());
        assert!(
            read(&root, &format!("{parent}.rs")).contains(&declaration),
            "{path}"
        );
    }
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
            "crates/console/src/ui/a.rs",
            "use ratatui::crossterm::event;",
            "only src/shell may use crossterm",
        ),
        (
            "crates/payments/src/a.rs",
            "let x = std::env::var(N);",
            "are pure",
        ),
        (
            "crates/console/src/a.rs",
            "span.style(Color::Red)",
            "colours are named only",
        ),
        (
            "crates/console/src/ui/a.rs",
            "\"x\".light_red()",
            "colours are named only",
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
            "crates/provider/src/fixed.rs",
            "client.post(url);\nclient.post(other)",
            "only asked with GET",
        ),
        (
            "crates/provider/src/fixed.rs",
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
            "let style = base.patch(other);",
        ),
        (
            "crates/console/src/a.rs",
            "use payments::Id;\n// crossterm::event and Color::Red are for others\n",
        ),
        (
            "crates/console/src/ui/theme.rs",
            "use ratatui::style::Color;\nconst C: Color = Color::Red;\n",
        ),
        ("crates/provider/src/fixed.rs", "client.post(url)"),
        ("src/shell/a.rs", "use crossterm::event;\n"),
        (
            "crates/demo/src/a.rs",
            "sqlx::query(\"DELETE FROM idempotency_keys\")",
        ),
        (
            "crates/payments/src/a.rs",
            "let why = \"Deleting is not possible here\";\nlet x = self.tokio;\n#[cfg(test)]\nmod tests { use std::fs; }\n",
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
