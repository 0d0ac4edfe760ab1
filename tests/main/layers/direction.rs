//! Each module of `payments` uses only those that its `lib.rs` lists above it.

use super::root;
use super::rules::pattern;
use crate::support::source::{Source, read, rust_files};

const CRATE: &str = "crates/payments/src/";

/// Returns the modules that a file uses although they come after its own.
fn later_modules(source: &Source, order: &[&str]) -> Vec<String> {
    let Some(path) = source.path.strip_prefix(CRATE) else {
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
        // A group in braces could hide any module.
        .filter(|module| module == "{" || later.contains(&module.as_str()))
        .map(|module| format!("{} uses {module}", source.path))
        .collect()
}

#[test]
fn the_rules_about_money_depend_in_one_direction() {
    let lib = read(&root(), &format!("{CRATE}lib.rs"));
    let order: Vec<&str> = lib
        .lines()
        .filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';'))
        .collect();
    let mut listed = order.iter();
    for layer in [
        "money",
        "evidence",
        "record",
        "balance",
        "recovery",
        "next_step",
    ] {
        assert!(
            listed.any(|module| *module == layer),
            "{layer} is out of order"
        );
    }
    let wrong: Vec<String> = rust_files(&root())
        .iter()
        .flat_map(|source| later_modules(source, &order))
        .collect();
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn an_import_against_the_direction_is_found() {
    for (path, code, count) in [
        ("record.rs", "use crate::balance::Row;", 1),
        ("record.rs", "use super::balance::Row;", 1),
        ("record/rows.rs", "use super::super::balance::Row;", 1),
        ("record/rows.rs", "use crate::{balance, ids};", 1),
        ("record/rows.rs", "use super::balance;", 0),
        ("balance.rs", "use crate::record::Record;", 0),
    ] {
        let source = Source::new(&format!("{CRATE}{path}"), code);
        assert_eq!(
            later_modules(&source, &["record", "balance"]).len(),
            count,
            "{path}: {code}"
        );
    }
}
