//! Pages that name files, commands and keys stay true, or a test says which line lies.

use std::path::{Path, PathBuf};

use clap::CommandFactory as _;
use console::keys::keymap;
use regex::Regex;
use unstuck::cli::out::ExitCode;

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// Every page that is held to it.
fn pages() -> Vec<String> {
    let found = |folder: &str| {
        let entries = std::fs::read_dir(root().join(folder))
            .expect("a folder")
            .filter_map(Result::ok);
        let pages = entries
            .map(|entry| entry.path())
            .filter(|path| path.extension().is_some_and(|end| end == "md"));
        pages
            .filter_map(|path| Some(format!("{folder}{}", path.file_name()?.to_str()?)))
            .collect::<Vec<_>>()
    };
    let mut pages = [found(""), found("docs/")].concat();
    pages.sort();
    pages
}

fn page(name: &str) -> String {
    std::fs::read_to_string(root().join(name)).unwrap_or_else(|e| panic!("{name}: {e}"))
}

/// What stands in backticks on one line, outside fenced blocks: (line, text).
fn code_words(page: &str) -> Vec<(usize, String)> {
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
    // The file an operator writes for himself is not in the repository.
    plain && (own || word.starts_with("LICENSE")) && !word.ends_with("unstuck.toml")
}

/// A path, or a room that may be one file or a folder beside it.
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

/// What is typed at a prompt according to a page: in fenced blocks, and in backticks.
fn command_lines(page: &str) -> Vec<String> {
    let mut fenced = false;
    let mut typed: Vec<String> = code_words(page).into_iter().map(|(_, word)| word).collect();
    for line in page.lines() {
        if line.starts_with("```") {
            fenced = !fenced;
        } else if fenced {
            typed.push(
                line.split('#')
                    .next()
                    .unwrap_or(line)
                    .trim()
                    .replace("cargo run --release --", "unstuck"),
            );
        }
    }
    typed
}

/// What is wrong with the commands, options and incidents that a page names.
fn unknown_commands(text: &str) -> Vec<String> {
    let cli = unstuck::cli::Cli::command();
    let options = |command: &clap::Command| -> Vec<String> {
        command
            .get_arguments()
            .filter_map(|a| a.get_long().map(str::to_owned))
            .collect()
    };
    let mut known = options(&cli);
    known.extend(cli.get_subcommands().flat_map(options));
    known.extend(
        cli.get_subcommands()
            .flat_map(clap::Command::get_subcommands)
            .flat_map(options),
    );
    let mut wrong = Vec::new();
    for typed in command_lines(text) {
        let words: Vec<&str> = typed.split_whitespace().collect();
        let is_sql_comment = words.first() == Some(&"--");
        let ours =
            matches!(words.first(), Some(&"unstuck")) || typed.starts_with("--") && !is_sql_comment;
        for option in words
            .iter()
            .filter_map(|word| word.strip_prefix("--"))
            .filter(|_| ours)
        {
            if !known.iter().any(|k| k == option) && !["help", "version"].contains(&option) {
                wrong.push(format!("{typed}: there is no option --{option}"));
            }
        }
        match words.as_slice() {
            ["unstuck", name, ..]
                if !name.starts_with('-') && cli.find_subcommand(name).is_none() =>
            {
                wrong.push(format!("{typed}: there is no command {name}"));
            }
            ["unstuck", "demo", name, ..] | ["demo", name] if !name.starts_with(['-', '[']) => {
                wrong.extend(
                    demo::incident::find(name)
                        .err()
                        .map(|error| format!("{typed}: {error}")),
                );
            }
            _ => {}
        }
    }
    wrong
}

#[test]
fn every_command_option_and_incident_the_pages_name_exists() {
    for name in pages() {
        assert_eq!(
            unknown_commands(&page(&name)),
            Vec::<String>::new(),
            "{name}"
        );
    }
    let text = "`unstuck remove`, `--force`, `unstuck check --yaml`, `demo flood`\n```\nunstuck fly # soon\n```";
    assert_eq!(
        unknown_commands(text).len(),
        5,
        "{:?}",
        unknown_commands(text)
    );
}

#[test]
fn there_is_a_row_for_every_command() {
    let commands = page("docs/commands.md");
    for command in unstuck::cli::Cli::command().get_subcommands() {
        let row = format!("| `unstuck {}", command.get_name());
        assert!(
            commands.lines().any(|line| line.starts_with(&row)),
            "docs/commands.md has a row {row}"
        );
    }
}

#[test]
fn the_readme_keeps_to_the_two_commands_and_the_exit_codes_are_said() {
    let readme = page("README.md");
    for line in ["cargo run --release -- demo", "cargo test"] {
        assert!(
            readme.lines().any(|l| l == line),
            "README.md has a line {line:?} to copy"
        );
    }
    let codes = page("docs/commands.md");
    let meanings = [
        (ExitCode::Ok, "ok"),
        (ExitCode::Finding, "warning"),
        (ExitCode::Critical, "critical"),
        (ExitCode::NotKnown, "not known"),
    ];
    for (code, check) in meanings {
        let row = format!("| {} | {check}", code.number());
        assert!(
            codes.lines().any(|line| line.starts_with(&row)),
            "the table of exit codes has {row:?}"
        );
    }
}

#[test]
fn every_variable_the_pages_name_is_read_somewhere() {
    let variable = Regex::new("UNSTUCK_[A-Z_]+").expect("a valid pattern");
    let mut read = String::new();
    for folder in ["src", "crates", "tests"] {
        for path in rust_files(&root().join(folder)) {
            read.push_str(&std::fs::read_to_string(path).expect("a readable file"));
        }
    }
    for name in pages() {
        for found in variable.find_iter(&page(&name)) {
            assert!(
                read.contains(&format!("\"{}\"", found.as_str())),
                "{name}: nobody reads {}",
                found.as_str()
            );
        }
    }
}

fn rust_files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder)
        .expect("a folder")
        .filter_map(Result::ok)
        .map(|entry| entry.path());
    let (folders, files): (Vec<_>, Vec<_>) = entries.partition(|path| path.is_dir());
    let mut found: Vec<PathBuf> = files
        .into_iter()
        .filter(|path| path.extension().is_some_and(|e| e == "rs"))
        .collect();
    found.extend(folders.iter().flat_map(|folder| rust_files(folder)));
    found
}

/// A part of a page is what the program says it is, or becomes it.
#[track_caller]
fn generated(name: &str, what: &str, table: &str) {
    let (text, start, end) = (
        page(name),
        format!("<!-- {what}:start -->\n"),
        format!("<!-- {what}:end -->\n"),
    );
    let (before, rest) = text
        .split_once(&start)
        .expect("the page marks where it starts");
    let (found, after) = rest.split_once(&end).expect("the page marks where it ends");
    let wanted = format!("\n{table}\n");
    if std::env::var_os("UNSTUCK_BLESS").is_some() {
        let blessed = format!("{before}{start}{wanted}{end}{after}");
        std::fs::write(root().join(name), blessed).expect("the page can be written");
    } else {
        assert!(
            found == wanted,
            "the {what} changed: UNSTUCK_BLESS=1 cargo test docs writes them into {name}"
        );
    }
}

#[test]
fn the_tables_of_keys_and_of_stories_are_what_there_is() {
    generated("docs/keys.md", "keys", &keymap::markdown());
    generated(
        "docs/first-incident.md",
        "stories",
        &demo::incident::markdown(),
    );
}

#[test]
fn architecture_names_every_crate() {
    let architecture = page("ARCHITECTURE.md");
    for name in [
        "payments",
        "guard",
        "triage",
        "provider",
        "responses",
        "store",
        "console",
        "demo",
    ] {
        assert!(
            architecture.contains(&format!(" {name} ")),
            "{name} is in the picture"
        );
        assert!(
            root().join(format!("crates/{name}/src/lib.rs")).exists(),
            "{name} is a crate"
        );
    }
}
