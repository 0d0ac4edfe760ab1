//! Each module of these crates uses only those that its `lib.rs` lists above it.

use super::root;
use super::rules::pattern;
use crate::support::source::{Source, read, rust_files};

/// Each crate's sources, and its main layers from the bottom up.
const ORDERED_CRATES: &[(&str, &[&str])] = &[
    (
        "crates/payments/src/",
        &[
            "money",
            "evidence",
            "record",
            "balance",
            "recovery",
            "next_step",
        ],
    ),
    (
        "crates/engine/src/",
        &[
            "service_store",
            "account",
            "live",
            "lookup",
            "act",
            "group",
            "report",
        ],
    ),
    (
        "crates/provider/src/",
        &[
            "adapter",
            "transport",
            "response",
            "lookup",
            "http",
            "calibrate",
        ],
    ),
    (
        "crates/store/src/",
        &["rows", "sql", "connect", "poll", "postgres", "act"],
    ),
];

/// Returns the modules that a file uses although they come after its own.
fn later_modules(source: &Source, folder: &str, order: &[&str]) -> Vec<String> {
    let Some(path) = source.path.strip_prefix(folder) else {
        return Vec::new();
    };
    let own = path.split(['/', '.']).next().unwrap();
    let later: Vec<&str> = order
        .iter()
        .copied()
        .skip_while(|module| *module != own)
        .skip(1)
        .collect();
    let to_root = "super::".repeat(path.split('/').count());
    let paths = pattern(&format!(r"(?:^|[^:\w])(?:crate::|{to_root})(\w+|\{{)"));
    paths
        .captures_iter(&source.code)
        .map(|found| found[1].to_owned())
        // A group in braces could hide any module, and so could a type that the crate's root exports.
        .filter(|module| {
            module == "{"
                || module.starts_with(char::is_uppercase)
                || later.contains(&module.as_str())
        })
        .map(|module| format!("{} uses {module}", source.path))
        .collect()
}

#[test]
fn modules_depend_in_one_direction() {
    let sources = rust_files(&root());
    let declaration = pattern(r"(?m)^(?:pub )?mod (\w+);");
    let mut wrong = Vec::new();
    for (folder, layers) in ORDERED_CRATES {
        let lib = read(&root(), &format!("{folder}lib.rs"));
        let modules = declaration.captures_iter(&lib);
        let order: Vec<&str> = modules.map(|found| found.extract::<1>().1[0]).collect();
        let mut listed = order.iter();
        for layer in *layers {
            assert!(
                listed.any(|module| module == layer),
                "{folder}{layer} is out of order"
            );
        }
        for source in &sources {
            wrong.extend(later_modules(source, folder, &order));
        }
    }
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn an_import_against_the_direction_is_found() {
    for (path, code, count) in [
        ("record.rs", "use crate::balance::Row;", 1),
        ("record.rs", "use super::balance::Row;", 1),
        ("record/rows.rs", "use super::super::balance::Row;", 1),
        ("record/rows.rs", "use crate::{balance, ids};", 1),
        ("record/rows.rs", "use crate::Row;", 1),
        ("record/rows.rs", "use super::balance;", 0),
        ("balance.rs", "use crate::record::Record;", 0),
    ] {
        let source = Source::new(&format!("src/{path}"), code);
        assert_eq!(
            later_modules(&source, "src/", &["record", "balance"]).len(),
            count,
            "{path}: {code}"
        );
    }
}
