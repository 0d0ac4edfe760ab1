//! The rules that each Rust file is checked against.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use regex::Regex;

use crate::support::source::{Source, hits};

/// One broken rule: where, and the sentence that was broken.
#[derive(Debug, PartialEq, Eq)]
pub struct Broken {
    pub at: String,
    pub rule: String,
    pub found: String,
}

impl Broken {
    pub fn new(path: &str, line: usize, rule: &str, found: &str) -> Self {
        Broken {
            at: format!("{path}:{line}"),
            rule: rule.to_owned(),
            found: found.to_owned(),
        }
    }
}

/// Every rule of this file over one source.
pub fn all(source: &Source) -> Vec<Broken> {
    let mut broken = no_delete(source);
    broken.extend(provider_only_reads(source));
    broken
}

/// Whether a file belongs to the SQL gate, which has to name the statements that it refuses.
pub fn is_gate(source: &Source) -> bool {
    pattern(r"^crates/\w+/src/gate(?:\.rs$|/)").is_match(&source.path)
}

/// No text of ours asks a database to remove anything.
///
/// A statement of removal stands nowhere. The bare words stand where a person reads them (a right
/// that the role does not have); the console reaches no database, so no word of theirs can become SQL.
pub fn no_delete(source: &Source) -> Vec<Broken> {
    if source.room() == "demo" || is_gate(source) {
        return Vec::new();
    }
    let statements = r"(?i:\bdelete\s+from\s+\w|\btruncate\s+(?:table|only)\s+\w|\bdrop\s+(?:table|schema|database|index)\s+\w)";
    let words = r"\b(?:DELETE|TRUNCATE)\b";
    let (looked_for, rule) = if source.room() == "console" {
        (
            pattern(statements),
            "no statement of removal stands anywhere but in crates/demo/src",
        )
    } else {
        let rule = "DELETE and TRUNCATE stand only in crates/demo/src, in the refusal lists of the SQL gate, and as words to read in the console";
        (pattern(&format!("{statements}|{words}")), rule)
    };
    let mut broken = report(source, &looked_for, rule);
    for (line, found) in hits(&source.strings, &looked_for) {
        broken.push(Broken::new(&source.path, line, rule, &found));
    }
    broken
}

/// The file with the five fixed requests. Its own tests pin them.
const FIXED_REQUESTS: &str = "crates/provider/src/transport/fixed.rs";

/// Nothing outside the demo can send a provider anything but GET, except through the one call that
/// builds the fixed requests.
pub fn provider_only_reads(source: &Source) -> Vec<Broken> {
    if source.room() == "demo" {
        return Vec::new();
    }
    let verbs = pattern(
        r"\bstyle\.patch\(|\.(?:post|put|patch|delete)\s*\(|\bMethod\s*::\s*(?:POST|PUT|PATCH|DELETE|CONNECT|from_bytes)|\bClient\s*::\s*request\b",
    );
    let rule = "outside the demo a provider is only asked with GET, or with a fixed request";
    let mut broken = report(source, &verbs, rule);
    // This is ratatui's method for combining two styles.
    broken.retain(|one| one.found != "style.patch(");
    let post = broken.iter().position(|one| one.found.starts_with(".post"));
    if let Some(post) = post.filter(|_| source.path == FIXED_REQUESTS) {
        broken.remove(post);
    }
    broken
}

fn report(source: &Source, what: &Regex, rule: &str) -> Vec<Broken> {
    hits(&source.code, what)
        .into_iter()
        .map(|(line, found)| Broken::new(&source.path, line, rule, &found))
        .collect()
}

/// A pattern, built once: every file is asked for the same ones.
pub fn pattern(text: &str) -> Regex {
    static BUILT: Mutex<BTreeMap<String, Regex>> = Mutex::new(BTreeMap::new());
    let mut built = BUILT.lock().unwrap_or_else(PoisonError::into_inner);
    let build = || Regex::new(text).unwrap_or_else(|e| panic!("{text}: {e}"));
    built.entry(text.to_owned()).or_insert_with(build).clone()
}
