//! The rules that Cargo.toml cannot hold, measured.
//!
//! Every finding prints `file:line`, the sentence it breaks and what stands there. The checkers are
//! tested on bad examples below: a gate that lets everything through looks just like a clean house.

mod queries;
mod registered;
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
fn every_file_keeps_the_rules_of_the_house() {
    let root = root();
    let broken: Vec<Broken> = rust_files(&root).iter().flat_map(rules::all).collect();
    assert_kept(&broken);
}

#[test]
fn nothing_is_left_out_of_its_list() {
    let root = root();
    let sources = rust_files(&root);
    let mut broken = registered::modules(&sources);
    broken.extend(registered::tests_are_built(&root));
    broken.extend(registered::data_files(&root, &sources));
    broken.extend(registered::one_choke_point(&sources));
    assert_kept(&broken);
}

#[test]
fn no_shipped_statement_removes_anything() {
    assert_kept(&queries::all(&root()));
}

#[test]
fn tests_benches_and_data_are_finished() {
    let root = root();
    let rust = [files(&root, "tests", "rs"), files(&root, "benches", "rs")].concat();
    let data = [
        files(&root, "queries", "sql"),
        files(&root, "themes", "toml"),
        files(&root, "docs", "md"),
    ]
    .concat();
    let mut broken = Vec::new();
    for path in rust.iter().chain(&data) {
        // The gate itself has to name the words it looks for.
        if !path.starts_with("tests/layers") {
            broken.extend(rules::unfinished(path, &read(&root, path)));
        }
    }
    assert_kept(&broken);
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
            "src/cli/a.rs",
            "let t = Instant::now();",
            "the clock is read only",
        ),
        (
            "crates/payments/src/a.rs",
            "let t = Utc :: now();",
            "the clock is read only",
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
            "crates/store/src/a.rs",
            "let q = format!(\"SELECT {x}\");",
            "no statement is built",
        ),
        (
            "src/shell/a.rs",
            "sqlx::query(AssertSqlSafe(q))",
            "one choke point",
        ),
        (
            "crates/console/src/ui/a.rs",
            "// TODO: later",
            "finished work only",
        ),
        (
            "crates/console/src/ui/a.rs",
            "#[ignore = \"slow\"]\nfn t() {}",
            "finished work only",
        ),
        (
            "crates/console/src/ui/a.rs",
            "#[allow(dead_code)]",
            "finished work only",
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
        (
            "src/shell/a.rs",
            "use crossterm::event;\nlet t = Instant::now();\n",
        ),
        (
            "crates/demo/src/a.rs",
            "sqlx::query(\"DELETE FROM idempotency_keys\")",
        ),
        (
            "crates/payments/src/a.rs",
            "let why = \"Deleting is not possible here\";\nlet x = self.tokio;\n#[cfg(test)]\nmod tests { use std::fs; }\n",
        ),
        (
            "crates/store/src/gate.rs",
            "const NO: &[&str] = &[\"DELETE\"];",
        ),
        (
            "crates/store/src/a.rs",
            "let say = format!(\"Select a record: {n}\");",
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

#[test]
fn an_unlisted_file_is_noticed() {
    let tree = |parent: &str| {
        vec![
            Source::new("crates/console/src/lib.rs", "mod screen;"),
            Source::new("crates/console/src/screen.rs", parent),
            Source::new("crates/console/src/screen/stuck.rs", ""),
        ]
    };
    assert_eq!(
        registered::modules(&tree(
            "mod stuck;\nconst ALL: &[Screen] = &[stuck::SCREEN];"
        )),
        vec![]
    );
    assert_eq!(
        registered::modules(&tree("mod stuck; // stuck is for later")).len(),
        1,
        "declared, not listed"
    );
    assert_eq!(
        registered::modules(&tree("const ALL: &[Screen] = &[];")).len(),
        1,
        "not declared"
    );
    let mods = [
        Source::new("src/lib.rs", "mod ui;"),
        Source::new("crates/console/src/ui/mod.rs", ""),
    ];
    assert_eq!(registered::modules(&mods).len(), 1, "mod.rs");
}

#[test]
fn a_second_choke_point_is_noticed() {
    let one = Source::new(
        "crates/store/src/a.rs",
        "use sqlx::AssertSqlSafe;\nf(AssertSqlSafe(q))",
    );
    assert_eq!(registered::one_choke_point(&[one]), vec![]);
    let two = Source::new(
        "crates/store/src/a.rs",
        "f(AssertSqlSafe(q)); f(AssertSqlSafe(p))",
    );
    assert_eq!(registered::one_choke_point(&[two]).len(), 1);
}
