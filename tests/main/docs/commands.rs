//! Generates `docs/reference/commands.md` from the command line's definition, and checks the commands that pages name.

use std::fmt::Write as _;

use clap::{Arg, Command, CommandFactory as _};
use unstuck::cli::out::ExitCode;

use super::pages::{code_words, generated, page, pages, table};

/// Only the changelog and the upgrade steps may name these.
const REMOVED_FLAGS: [&str; 2] = ["--queries", "--write-on-citus"];

/// Returns the texts of a page that may be commands: lines of fenced blocks, and code in backticks.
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
                    .replace("cargo run --", "unstuck"),
            );
        }
    }
    typed
}

/// Returns a message for each command, option or incident in a page that does not exist.
fn unknown_commands(text: &str) -> Vec<String> {
    let cli = unstuck::cli::Cli::command();
    let options = |command: &clap::Command| -> Vec<String> {
        command
            .get_arguments()
            .flat_map(|option| option.get_long_and_visible_aliases().unwrap_or_default())
            .map(str::to_owned)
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
                if !name.starts_with(['-', '[']) && cli.find_subcommand(name).is_none() =>
            {
                wrong.push(format!("{typed}: there is no command {name}"));
            }
            ["unstuck", "demo", name, ..] | ["demo", name] if !name.starts_with(['-', '[']) => {
                wrong.extend(
                    demo::incident::find_incident_by_name(name)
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
        let mut unknown = unknown_commands(&page(&name));
        if name == "CHANGELOG.md" || name == "docs/start/upgrading.md" {
            unknown.retain(|message| !REMOVED_FLAGS.iter().any(|flag| message.ends_with(flag)));
        }
        assert_eq!(unknown, Vec::<String>::new(), "{name}");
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
fn the_readme_keeps_to_the_two_commands_and_the_exit_codes_are_reported() {
    let readme = page("README.md");
    for line in ["cargo run -- demo", "cargo test"] {
        assert!(
            readme.lines().any(|l| l == line),
            "README.md has a line {line:?} to copy"
        );
    }
    let codes = page("docs/reference/commands.md");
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

/// Returns every command that can be run, in the order of `--help`.
fn runnable(parent: &Command) -> Vec<(&Command, &Command)> {
    let listed = parent
        .get_subcommands()
        .filter(|command| command.get_name() != "help");
    listed
        .flat_map(|command| {
            if command.has_subcommands() {
                runnable(command)
            } else {
                vec![(parent, command)]
            }
        })
        .collect()
}

fn sentence(help: Option<&impl ToString>) -> String {
    let text = help.map_or_default(ToString::to_string);
    let words: Vec<&str> = text.split_whitespace().collect();
    format!("{}.", words.join(" ").trim_end_matches('.'))
}

fn in_backticks<'w>(words: impl Iterator<Item = &'w str>) -> String {
    let words: Vec<String> = words.map(|word| format!("`{word}`")).collect();
    words.join(", ")
}

fn argument_row(argument: &Arg) -> [String; 2] {
    let takes_value = argument.get_action().takes_values();
    let value = match argument.get_value_names() {
        Some([name, ..]) => name.to_string(),
        Some([]) | None => argument.get_id().as_str().to_uppercase(),
    };
    let mut names = Vec::new();
    match argument.get_long() {
        None => names.push(value),
        Some(long) if takes_value => names.push(format!("--{long} {value}")),
        Some(long) => names.push(format!("--{long}")),
    }
    names.extend(argument.get_short().map(|short| format!("-{short}")));
    let aliases = argument.get_visible_aliases().unwrap_or_default();
    names.extend(aliases.iter().map(|alias| format!("--{alias}")));

    let mut meaning = sentence(argument.get_help());
    if takes_value {
        let values = argument.get_possible_values();
        if !values.is_empty() {
            let values = in_backticks(values.iter().map(clap::builder::PossibleValue::get_name));
            write!(meaning, " One of {values}.").unwrap();
        }
        if let [default] = argument.get_default_values() {
            write!(meaning, " The default is `{}`.", default.to_string_lossy()).unwrap();
        }
    }
    let meaning = meaning.trim_start_matches(". ").to_owned();
    [in_backticks(names.iter().map(String::as_str)), meaning]
}

fn is_listed(argument: &Arg) -> bool {
    !argument.is_hide_set() && !["help", "version"].contains(&argument.get_id().as_str())
}

fn section(parent: &Command, command: &Command) -> String {
    let name = command.get_bin_name().unwrap();
    let mut text = format!("### {name}\n\n{}", sentence(command.get_about()));
    for named in [parent, command] {
        for alias in named.get_visible_aliases() {
            write!(text, " `{alias}` is an alias of `{}`.", named.get_name()).unwrap();
        }
    }
    let usage = command.clone().render_usage().to_string();
    let usage: Vec<&str> = usage
        .trim_start_matches("Usage:")
        .lines()
        .map(str::trim)
        .collect();
    write!(text, "\n\n```text\n{}\n```\n", usage.join("\n")).unwrap();
    let own = command
        .get_arguments()
        .filter(|one| is_listed(one) && !one.is_global_set());
    let rows: Vec<_> = own.map(argument_row).collect();
    if !rows.is_empty() {
        write!(text, "\n{}", table(["argument", "meaning"], rows)).unwrap();
    }
    let notes = command.get_after_help().map(ToString::to_string);
    for note in notes.unwrap_or_default().lines() {
        writeln!(text, "\n{note}").unwrap();
    }
    text
}

#[test]
fn the_page_of_commands_is_current() {
    let mut cli = unstuck::cli::Cli::command();
    cli.build();
    let commands = runnable(&cli);
    let overview = commands.iter().map(|(_, command)| {
        let name = command.get_bin_name().unwrap();
        let link = format!("[`{name}`](#{})", name.replace(' ', "-"));
        [link, sentence(command.get_about())]
    });
    let global = cli.get_arguments().filter(|one| is_listed(one));
    let sections = commands
        .iter()
        .map(|(parent, command)| section(parent, command));
    let name = "docs/reference/commands.md";
    generated(name, "overview", &table(["command", "purpose"], overview));
    generated(
        name,
        "options",
        &table(["option", "meaning"], global.map(argument_row)),
    );
    generated(name, "commands", &sections.collect::<Vec<_>>().join("\n"));
}
