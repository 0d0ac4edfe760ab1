//! Nothing lies about unused: every module, query, theme and incident is in its list.

use std::collections::BTreeMap;
use std::path::Path;

use super::rules::{Broken, pattern};
use crate::support::source::{Source, files, hits, read};

/// Folders whose files are entries of a list that stands in the file named after the folder.
const LISTS: &[&str] = &[
    "crates/console/src/screen",
    "crates/demo/src/incident",
    "crates/demo/src/service/job",
    "crates/demo/src/verify",
    "src/cli",
];

/// Every Rust file is declared by its parent, and an entry of a list is also in the list.
pub fn modules(sources: &[Source]) -> Vec<Broken> {
    let by_path: BTreeMap<&str, &Source> = sources.iter().map(|s| (s.path.as_str(), s)).collect();
    let mut broken = Vec::new();
    for source in sources.iter().filter(|s| !s.is_root()) {
        if source.stem() == "mod" {
            let rule = "no mod.rs: a module is named after itself";
            broken.push(Broken::new(&source.path, 1, rule, "mod.rs"));
            continue;
        }
        let parent = parent_of(&source.path);
        let text = by_path.get(parent.as_str()).map_or("", |p| p.text.as_str());
        let code = by_path.get(parent.as_str()).map_or("", |p| p.code.as_str());
        if !pattern(&format!(r"\bmod\s+{}\s*;", source.stem())).is_match(text) {
            let rule = format!("every file is a module: {parent} must declare it");
            broken.push(Broken::new(&source.path, 1, &rule, source.stem()));
        } else if is_entry(&source.path) && hits(code, &word(source.stem())).len() < 2 {
            let rule = format!(
                "every screen, incident, job, measured row and subcommand is in the list of {parent}"
            );
            broken.push(Broken::new(&source.path, 1, &rule, source.stem()));
        }
    }
    broken
}

fn is_entry(path: &str) -> bool {
    LISTS.iter().any(|list| {
        path.strip_prefix(list)
            .and_then(|rest| rest.strip_prefix('/'))
            .is_some_and(|name| !name.contains('/'))
    })
}

fn parent_of(path: &str) -> String {
    match path.rsplit_once('/') {
        None => "src/lib.rs".to_owned(),
        Some((folder, _)) if folder.ends_with("src") => format!("{folder}/lib.rs"),
        Some((folder, _)) => format!("{folder}.rs"),
    }
}

fn word(name: &str) -> regex::Regex {
    pattern(&format!(r"\b{}\b", regex::escape(name)))
}

/// What Cargo.toml builds of the tests (`autotests` is off): one file for each tier.
const TIERS: [&str; 2] = ["tests/main.rs", "tests/deep.rs"];

/// Every file of tests is a module of a tier.
pub fn tests_are_built(root: &Path) -> Vec<Broken> {
    let main = read(root, "tests/main.rs");
    files(root, "tests", "rs")
        .into_iter()
        .filter(|path| !TIERS.contains(&path.as_str()))
        .filter_map(|path| {
            let (folder, name) = path.rsplit_once('/')?;
            let name = name.strip_suffix(".rs")?;
            let parent = if folder == "tests" {
                main.clone()
            } else {
                read(root, &format!("{folder}.rs"))
            };
            let declared = pattern(&format!(r"\bmod\s+{name}\s*;")).is_match(&parent);
            let rule = "every test file is built: its parent must declare it";
            (!declared).then(|| Broken::new(&path, 1, rule, name))
        })
        .collect()
}

/// Folders of data files, and whose files name each of them.
const DATA_FILES: &[(&str, &str)] = &[
    ("themes", "crates/console/src/ui"),
    ("crates/provider/src", "crates/provider/src"),
];

/// Every theme and provider is named by the room that reads it. For questions a test of `store` looks.
pub fn data_files(root: &Path, sources: &[Source]) -> Vec<Broken> {
    let mut broken = Vec::new();
    for (folder, list) in DATA_FILES {
        let text: String = sources
            .iter()
            .filter(|s| s.path.starts_with(list))
            .map(|s| s.strings.as_str())
            .collect();
        for path in files(root, folder, "toml") {
            let name = path.rsplit('/').next().unwrap_or("");
            if !text.contains(name) {
                broken.push(Broken::new(
                    &path,
                    1,
                    &format!("every file of {folder} is named in {list}"),
                    name,
                ));
            }
        }
    }
    broken
}

/// Exactly one place may call a string safe SQL.
pub fn one_choke_point(sources: &[Source]) -> Vec<Broken> {
    let call = pattern(r"\bAssertSqlSafe\s*\(");
    let calls: Vec<(&Source, usize)> = sources
        .iter()
        .filter(|s| s.room() == "store")
        .flat_map(|s| {
            hits(&s.code, &call)
                .into_iter()
                .map(move |(line, _)| (s, line))
        })
        .collect();
    calls
        .iter()
        .skip(1)
        .map(|(s, line)| {
            let rule = "AssertSqlSafe stands only at the one choke point of crates/store/src";
            Broken::new(&s.path, *line, rule, "a second call")
        })
        .collect()
}
