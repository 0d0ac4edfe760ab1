//! The manual names the environment variables that the program reads, and no others.

use std::collections::BTreeSet;

use regex::Regex;

use super::pages::{generated, page, pages, product_files, root, table};
use crate::support::source::files;

/// Variables for building and testing the program, which users never set.
const INTERNAL: &[&str] = &[
    "UNSTUCK_BUNDLED_ARCHIVE",
    "UNSTUCK_FAULT_LINE",
    "UNSTUCK_PANIC",
    "UNSTUCK_VERSION",
];

#[test]
fn every_variable_the_pages_name_is_read_somewhere() {
    let variable = Regex::new("UNSTUCK_[A-Z_]+").unwrap();
    let mut paths = product_files("toml");
    for folder in ["src", "crates", "tests"] {
        paths.extend(files(&root(), folder, "rs"));
    }
    let code: String = paths.iter().map(|path| page(path)).collect();
    for name in pages() {
        for found in variable.find_iter(&page(&name)) {
            let found = found.as_str();
            assert!(
                code.contains(&format!("\"{found}\"")),
                "{name}: nothing reads {found}"
            );
        }
    }
}

#[test]
fn every_variable_that_is_read_is_on_the_page() {
    let name = "docs/environment.md";
    let secret = Regex::new("(?m)^\\w*env = \"(\\w+)\"").unwrap();
    let secrets = provider::BUILT_IN.iter().flat_map(|(adapter, text)| {
        let variables = secret.captures_iter(text);
        variables.map(move |found| [format!("`{}`", &found[1]), format!("`{adapter}`")])
    });
    generated(name, "secrets", &table(["variable", "adapter"], secrets));

    let literal = Regex::new("\"((?:UNSTUCK_|PG|XDG_|LC_)[A-Z_]+|NO_COLOR|LANG|TERM)\"").unwrap();
    let text = page(name);
    let mut missing = BTreeSet::new();
    for path in product_files("rs") {
        let code = page(&path);
        let code = code.split("#[cfg(test)]\nmod tests {").next().unwrap();
        for (_, [variable]) in literal.captures_iter(code).map(|found| found.extract()) {
            if !INTERNAL.contains(&variable) && !text.contains(&format!("`{variable}`")) {
                missing.insert(format!("{variable} ({path})"));
            }
        }
    }
    assert!(missing.is_empty(), "add these to {name}: {missing:?}");
}
