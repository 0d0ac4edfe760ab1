//! The help pages. The main one groups the commands by task, and a command's own has examples.

use std::fmt::Write as _;

use clap::Command;

/// The task headings of the help page, each with its commands. A test checks that every command is under one.
const COMMANDS_BY_TASK: [(&str, &[&str]); 6] = [
    ("Handle an incident", &["list", "show", "resume", "report"]),
    ("Answer a ticket", &["ticket", "triage"]),
    (
        "Monitor",
        &["check", "findings", "acknowledge", "reconcile", "audit"],
    ),
    (
        "Set up",
        &["init", "rehearse", "install", "doctor", "uninstall"],
    ),
    ("Practise", &["demo", "lab", "replay"]),
    ("Reference", &["provider", "config-schema", "completions"]),
];

const COMMAND_NAME_COLUMN_WIDTH: usize = 15;

/// Command lines without the name of the program. Each is shown in the help of its first word.
const EXAMPLES: &[&str] = &[
    "list stuck",
    "list unknown --json",
    "show R104209",
    "show payment 4711",
    "show shop-eu 7Q4K-91DM-X2PZ --json",
    "resume --all",
    "resume R104209",
    "resume --apply 0123456789abcdef --act --reason 'the webhook was down' --ticket INC-77",
    "resume --approve 0123456789abcdef --act",
    "report --since 6h",
    "report --ticket INC-77 --customers customers.csv",
    "ticket -e prod",
    "triage R104209 --lookup",
    "triage ana@example.com --lookup",
    "check",
    "check --audit",
    "findings",
    "findings --refunds refunds.csv",
    "acknowledge ch_123 --act --reason 'paid at the till' --ticket INC-77",
    "reconcile --provider stripe payout.csv",
    "audit verify",
    "audit export",
    "init",
    "init --yes --print",
    "rehearse",
    "install --print",
    "install --apply --kind production -e prod",
    "doctor --verbose",
    "uninstall --print",
    "demo",
    "demo --list",
    "demo --drill flash-sale",
    "lab verify",
    "replay incident.cast",
    "provider list",
    "config-schema --adapter",
    "completions bash",
];

/// Arranges all help pages. The options that every command accepts come after a command's own.
pub fn arrange(command: Command) -> Command {
    group_commands_by_task(command)
        .mut_args(|arg| arg.help_heading("Options of every command"))
        .mut_subcommands(add_examples)
}

fn add_examples(command: Command) -> Command {
    let mut text = "Examples:".to_owned();
    for example in examples_of(command.get_name()) {
        let _ = write!(text, "\n  unstuck {example}");
    }
    if let Some(more) = command.get_after_help() {
        let _ = write!(text, "\n\n{more}");
    }
    command.after_help(text)
}

fn examples_of(name: &str) -> impl Iterator<Item = &'static str> {
    EXAMPLES
        .iter()
        .copied()
        .filter(move |example| example.split(' ').next() == Some(name))
}

/// Replaces the flat list of commands in the help of `command`.
fn group_commands_by_task(command: Command) -> Command {
    let mut groups = String::new();
    for (task, names) in COMMANDS_BY_TASK {
        let _ = writeln!(groups, "{task}:");
        for one in names
            .iter()
            .filter_map(|name| command.find_subcommand(name))
        {
            let about = one.get_about().map_or_default(ToString::to_string);
            // The command's own help has the rest of the sentence.
            let summary = about.split([';', ',']).next().unwrap_or_default();
            let _ = writeln!(
                groups,
                "  {:<COMMAND_NAME_COLUMN_WIDTH$}{summary}",
                one.get_name()
            );
        }
        groups.push('\n');
    }
    command.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{groups}Options:\n{{options}}{{after-help}}"
    ))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn every_command_has_examples_that_parse() {
        for command in Cli::command().get_subcommands() {
            assert!(
                examples_of(command.get_name()).next().is_some(),
                "{command}"
            );
        }
        for example in EXAMPLES {
            // Every second part stands between quotes, and is one word.
            let mut words = vec!["unstuck"];
            for (nth, part) in example.split('\'').enumerate() {
                if nth % 2 == 0 {
                    words.extend(part.split_whitespace());
                } else {
                    words.push(part);
                }
            }
            assert_eq!(
                Cli::command()
                    .try_get_matches_from(words)
                    .err()
                    .map(|error| error.to_string()),
                None,
                "{example}"
            );
        }
    }

    #[test]
    fn a_commands_own_options_come_first() {
        let help = arrange(Cli::command())
            .try_get_matches_from(["unstuck", "resume", "--help"])
            .unwrap_err()
            .to_string();
        let places = [
            "Print one JSON object",
            "--config",
            "Examples:",
            "Exit codes:",
        ]
        .map(|text| help.find(text).unwrap());
        assert!(places.is_sorted(), "{help}");
    }

    #[test]
    fn every_command_belongs_to_one_task() {
        let command = Cli::command();
        let mut commands: Vec<&str> = command.get_subcommands().map(Command::get_name).collect();
        let mut grouped: Vec<&str> = COMMANDS_BY_TASK
            .iter()
            .flat_map(|(_, names)| *names)
            .copied()
            .collect();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }
}
