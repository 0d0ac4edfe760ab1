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
    let mut broken = world(source);
    broken.extend(terminal(source));
    broken.extend(colours(source));
    broken.extend(no_delete(source));
    broken.extend(provider_only_reads(source));
    broken
}

/// The console draws on a canvas and reaches no terminal, also not through ratatui.
pub fn terminal(source: &Source) -> Vec<Broken> {
    let hidden = pattern(r"\bcrossterm\s*::");
    only_in(
        source,
        &["console"],
        &hidden,
        "only src/shell may use crossterm, also through ratatui",
    )
}

/// The pure crates use no files, network, environment, processes or threads.
pub fn world(source: &Source) -> Vec<Broken> {
    let touched = pattern(
        r"\bstd\s*::\s*(fs|net|env|process|thread|os)\b|\binclude_bytes!|\bstd\s*::\s*io\s*::\s*std",
    );
    let rule = "payments, guard, monitor, triage and console are pure: no files, network, environment, process or thread";
    only_in(
        source,
        &["payments", "guard", "monitor", "triage", "console"],
        &touched,
        rule,
    )
}

/// Colours are named in the theme and nowhere else.
pub fn colours(source: &Source) -> Vec<Broken> {
    if source.path == "crates/console/src/ui/theme.rs"
        || source.path.starts_with("crates/console/src/ui/theme/")
    {
        return Vec::new();
    }
    let names = "black|red|green|yellow|blue|magenta|cyan|gray|dark_gray|white|light_(?:red|green|yellow|blue|magenta|cyan)";
    let named = pattern(&format!(
        r"\bColor\s*::\s*\w+|\bstyle\s*::\s*(?:palette|Color)\b|\.(?:on_)?(?:{names})\(\)"
    ));
    report(
        source,
        &named,
        "colours are named only in crates/console/src/ui/theme.rs: use a role of the theme",
    )
}

/// No text of ours asks a database to remove anything.
///
/// A statement of removal stands nowhere. The bare words stand where a person reads them (a right
/// that the role does not have); the console reaches no database, so no word of theirs can become SQL.
pub fn no_delete(source: &Source) -> Vec<Broken> {
    let refusal_list = source.path == "crates/mapping/src/gate.rs"
        || source.path.starts_with("crates/mapping/src/gate/");
    if source.room() == "demo" || refusal_list {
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
        let rule = "DELETE and TRUNCATE stand only in crates/demo/src, in the refusal lists of crates/mapping/src/gate, and as words to read in the console";
        (pattern(&format!("{statements}|{words}")), rule)
    };
    let mut broken = report(source, &looked_for, rule);
    for (line, found) in hits(&source.strings, &looked_for) {
        broken.push(Broken::new(&source.path, line, rule, &found));
    }
    broken
}

/// The file with the five fixed requests. Its own tests pin them.
const FIXED_REQUESTS: &str = "crates/provider/src/fixed.rs";

/// Nothing outside the demo can send a provider anything but GET, except through the one call that
/// builds the fixed requests.
pub fn provider_only_reads(source: &Source) -> Vec<Broken> {
    let verbs = pattern(
        r"\.(?:post|put|patch|delete)\s*\(|\bMethod\s*::\s*(?:POST|PUT|PATCH|DELETE|CONNECT|from_bytes)|\bClient\s*::\s*request\b",
    );
    let rule = "outside the demo a provider is only asked with GET, or with a fixed request";
    let rooms = [
        "provider",
        "responses",
        "store",
        "engine",
        "settlement",
        "pgconnect",
        "mapping",
        "config",
        "discover",
        "unstuck",
    ];
    let mut broken = only_in(source, &rooms, &verbs, rule);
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

fn only_in(source: &Source, rooms: &[&str], what: &Regex, rule: &str) -> Vec<Broken> {
    if rooms.contains(&source.room()) {
        report(source, what, rule)
    } else {
        Vec::new()
    }
}

/// A pattern, built once: every file is asked for the same ones.
pub fn pattern(text: &str) -> Regex {
    static BUILT: Mutex<BTreeMap<String, Regex>> = Mutex::new(BTreeMap::new());
    let mut built = BUILT.lock().unwrap_or_else(PoisonError::into_inner);
    let build = || Regex::new(text).unwrap_or_else(|e| panic!("{text}: {e}"));
    built.entry(text.to_owned()).or_insert_with(build).clone()
}
