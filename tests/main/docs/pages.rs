//! Reads the pages of the manual, and rewrites their generated parts.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use regex::Regex;

use crate::support::source::files;

pub fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the Markdown files at the top of the repository and under `docs`.
pub fn pages() -> Vec<String> {
    let names = std::fs::read_dir(root())
        .expect("a folder")
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let mut pages: Vec<String> = names
        .filter(|name| Path::new(name).extension().is_some_and(|end| end == "md"))
        .collect();
    pages.extend(files(&root(), "docs", "md"));
    pages.sort();
    pages
}

pub fn page(name: &str) -> String {
    std::fs::read_to_string(root().join(name)).unwrap_or_else(|e| panic!("{name}: {e}"))
}

/// Returns the line number and text of everything in backticks outside fenced blocks.
pub fn code_words(page: &str) -> Vec<(usize, String)> {
    let tick = Regex::new("`([^`]+)`").expect("a valid pattern");
    let mut fenced = false;
    let mut words = Vec::new();
    for (number, line) in (1..).zip(page.lines()) {
        if line.starts_with("```") {
            fenced = !fenced;
        } else if !fenced {
            words.extend(tick.captures_iter(line).map(|c| (number, c[1].to_owned())));
        }
    }
    words
}

/// Returns the part of a page from a `##` heading up to the next one.
pub fn section<'p>(page: &'p str, heading: &str) -> &'p str {
    let (_, rest) = page
        .split_once(&format!("\n## {heading}\n"))
        .unwrap_or_else(|| panic!("the page has no section {heading}"));
    rest.split("\n## ").next().unwrap()
}

/// Returns the cells of every table row in a text, including the head.
pub fn rows(text: &str) -> Vec<Vec<&str>> {
    let lines = text.lines().filter_map(|line| line.strip_prefix("| "));
    lines
        .map(|line| line.trim_end_matches(" |").split(" | ").collect())
        .collect()
}

/// Returns everything that is in backticks in one cell.
pub fn names_in(cell: &str) -> Vec<&str> {
    cell.split('`').skip(1).step_by(2).collect()
}

/// Formats a Markdown table.
pub fn table<const N: usize>(
    head: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let mut text = format!("| {} |\n|{}\n", head.join(" | "), "---|".repeat(N));
    for row in rows {
        let cells = row.map(|cell| cell.replace('|', "\\|"));
        writeln!(text, "| {} |", cells.join(" | ")).unwrap();
    }
    text
}

/// Checks that a file has exactly this text. With `UNSTUCK_BLESS` set, writes the text instead.
#[track_caller]
pub fn generated_file(name: &str, wanted: &str) {
    let path = root().join(name);
    if std::fs::read_to_string(&path).is_ok_and(|found| found == wanted) {
        return;
    }
    assert!(
        std::env::var_os("UNSTUCK_BLESS").is_some(),
        "{name} is out of date. To rewrite it, run: UNSTUCK_BLESS=1 cargo test docs"
    );
    std::fs::write(path, wanted).expect("the file can be written");
}

/// Like [`generated_file`], for the part of a page between the markers named `part`.
#[track_caller]
pub fn generated(name: &str, part: &str, wanted: &str) {
    let text = page(name);
    let start = format!("<!-- {part}:start -->\n");
    let end = format!("<!-- {part}:end -->\n");
    let (before, rest) = text.split_once(&start).expect("a start marker");
    let (_, after) = rest.split_once(&end).expect("an end marker");
    generated_file(name, &format!("{before}{start}\n{wanted}\n{end}{after}"));
}
