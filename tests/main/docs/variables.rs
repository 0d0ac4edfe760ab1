//! The manual names the environment variables that the program reads, and no others.

use std::cell::RefCell;
use std::collections::BTreeSet;

use config::ConfigSearchLocations;
use config::settings::{DATABASE_URL_VARIABLE, Settings};
use regex::Regex;
use unstuck::cli::args::CommonArgs;
use unstuck::cli::install::INSTALL_URL_VARIABLE;

use super::pages::{code_words, generated, page, pages, section, table};

const PAGE: &str = "docs/reference/commands.md";

/// The variables that are used outside the settings.
const OUTSIDE_SETTINGS: [&str; 6] = [
    INSTALL_URL_VARIABLE,
    "TERM",
    "UNSTUCK_FINISH_ENVIRONMENT",
    "UNSTUCK_LAB_SERVER_URL",
    "UNSTUCK_POSTGRES_BIN",
    "XDG_STATE_HOME",
];

/// The variables that only the tests read.
const FOR_TESTS: [&str; 10] = [
    "UNSTUCK_COMPARE_INIT",
    "UNSTUCK_REQUEST_STRIDE",
    "UNSTUCK_SEED_COUNT",
    "UNSTUCK_BLESS",
    "UNSTUCK_EARLIER_BINARY",
    "UNSTUCK_FAULTS_DEEP",
    "UNSTUCK_TEST_BINARY",
    "UNSTUCK_TEST_STRIPE_CLI",
    "UNSTUCK_WORLD_HISTORIES",
    "UNSTUCK_WORLD_SEED",
];

/// Returns the variables that are read to find the configuration and resolve the settings. No connection is opened.
fn read_by_settings(address: &str) -> BTreeSet<String> {
    let empty = tempfile::tempdir().unwrap();
    let names = RefCell::new(BTreeSet::new());
    let variable = |name: &str| {
        names.borrow_mut().insert(name.to_owned());
        match name {
            DATABASE_URL_VARIABLE => Some(address.to_owned()),
            "HOME" | "PGSYSCONFDIR" => Some(empty.path().display().to_string()),
            _ => None,
        }
    };
    let inputs = ConfigSearchLocations {
        variable: &variable,
        here: empty.path(),
        system: empty.path(),
    };
    let config = config::load_config(None, &inputs).unwrap();
    Settings::resolve(&CommonArgs::default().config_overrides(), config, &variable).unwrap();
    names.take()
}

/// Returns the variable of each credential, with the name of its adapter.
fn adapter_secrets() -> Vec<(String, &'static str)> {
    let secret = Regex::new("(?m)^\\w*env = \"(\\w+)\"").unwrap();
    let secrets = provider::BUILT_IN_ADAPTERS
        .iter()
        .flat_map(|(adapter, text)| {
            let variables = secret.captures_iter(text);
            variables.map(move |found| (found[1].to_owned(), *adapter))
        });
    secrets.collect()
}

fn used_variables() -> BTreeSet<String> {
    let mut names = read_by_settings("host=127.0.0.1");
    names.extend(read_by_settings("service=absent"));
    names.extend(adapter_secrets().into_iter().map(|(name, _)| name));
    names.extend(OUTSIDE_SETTINGS.map(str::to_owned));
    names
}

#[test]
fn every_variable_the_pages_name_is_read_somewhere() {
    let variable = Regex::new("UNSTUCK_[A-Z_]+").unwrap();
    let used = used_variables();
    for name in pages() {
        for found in variable.find_iter(&page(&name)) {
            let found = found.as_str();
            assert!(
                used.contains(found) || FOR_TESTS.contains(&found),
                "{name}: nothing reads {found}"
            );
        }
    }
}

#[test]
fn every_variable_that_is_read_is_on_the_page() {
    let secrets = adapter_secrets()
        .into_iter()
        .map(|(name, adapter)| [format!("`{name}`"), format!("`{adapter}`")]);
    generated(PAGE, "secrets", &table(["variable", "adapter"], secrets));

    let variable = Regex::new("^[A-Z][A-Z_]*[A-Z]$").unwrap();
    let text = page(PAGE);
    let words = code_words(section(&text, "Environment variables"));
    let words = words.into_iter().map(|(_, word)| word);
    let documented: BTreeSet<String> = words.filter(|word| variable.is_match(word)).collect();
    assert_eq!(documented, used_variables());
}
