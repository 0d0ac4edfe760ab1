//! Every path and link in the manual leads somewhere.

use regex::Regex;

use super::pages::{code_words, page, pages, root};

/// Whether a code word is meant as a path of this repository.
fn is_path(word: &str) -> bool {
    let folder = [
        "src/", "crates/", "tests/", "queries", "themes", "docs/", "benches/", ".ci/", ".config/",
    ];
    let ending = [".md", ".rs", ".toml", ".tape"];
    let plain = word
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "._/-".contains(c));
    let own =
        folder.iter().any(|f| word.starts_with(f)) || ending.iter().any(|e| word.ends_with(e));
    // The user's own configuration is not in the repository.
    plain
        && (own || word.starts_with("LICENSE"))
        && !word.ends_with("unstuck.toml")
        && word != "unstuck.draft.toml"
}

/// Whether the path exists, or names a module whose file does.
fn exists(path: &str) -> bool {
    let path = path.trim_end_matches('/');
    root().join(path).exists() || root().join(format!("{path}.rs")).exists()
}

fn missing(page: &str, text: &str) -> Vec<String> {
    code_words(text)
        .into_iter()
        .filter(|(_, word)| is_path(word) && !exists(word))
        .map(|(line, word)| format!("{page}:{line}: {word} does not exist"))
        .collect()
}

#[test]
fn every_path_the_pages_name_exists() {
    let mut wrong = Vec::new();
    for name in &pages() {
        wrong.extend(missing(name, &page(name)));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_link_inside_the_project_leads_somewhere() {
    let link = Regex::new(r"\]\(([^)#]+)(?:#[^)]*)?\)").expect("a valid pattern");
    for name in pages() {
        let folder = root().join(&name).parent().expect("a folder").to_owned();
        for found in link
            .captures_iter(&page(&name))
            .filter(|found| !found[1].contains("://"))
        {
            assert!(
                folder.join(&found[1]).exists(),
                "{name}: {} does not exist",
                &found[1]
            );
        }
    }
    let contents = page("docs/SUMMARY.md");
    for name in pages()
        .iter()
        .filter_map(|name| name.strip_prefix("docs/"))
        .filter(|name| *name != "SUMMARY.md")
    {
        assert!(
            contents.contains(&format!("({name})")),
            "docs/SUMMARY.md does not list {name}"
        );
    }
}

#[test]
fn a_path_that_does_not_exist_is_noticed() {
    let text = "See `crates/payments/src` and\n`src/nowhere.rs`, not `a.b()` or `cargo test`.\n```\n`src/no.rs`\n```";
    assert_eq!(
        missing("x.md", text),
        ["x.md:2: src/nowhere.rs does not exist"]
    );
}

/// Returns the anchor that GitHub and mdBook give each heading of a page.
fn anchors(page: &str) -> Vec<String> {
    let is_kept = |c: &char| c.is_alphanumeric() || " -_".contains(*c);
    let headings = page.lines().filter(|line| line.starts_with('#'));
    headings
        .map(|line| line.trim_start_matches('#').trim().to_lowercase())
        .map(|title| title.chars().filter(is_kept).collect::<String>())
        .map(|title| title.replace(' ', "-"))
        .collect()
}

#[test]
fn every_link_to_a_section_names_a_heading() {
    let link = Regex::new(r"\]\(([\w./-]+\.md)?#([^)]+)\)").unwrap();
    let mut wrong = Vec::new();
    for name in pages() {
        let own = root().join(&name);
        for found in link.captures_iter(&page(&name)) {
            let file = found.get(1).map(|file| own.with_file_name(file.as_str()));
            let target = std::fs::read_to_string(file.as_ref().unwrap_or(&own));
            if !anchors(&target.unwrap_or_default()).contains(&found[2].to_owned()) {
                wrong.push(format!("{name}: no heading for {}", &found[0]));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
