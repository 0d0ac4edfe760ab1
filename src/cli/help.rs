//! The main help page, which groups the commands by task.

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

/// Replaces the flat list of commands in the help of `command`.
pub fn group_commands_by_task(command: Command) -> Command {
    let mut groups = String::new();
    for (task, names) in COMMANDS_BY_TASK {
        let _ = writeln!(groups, "{task}:");
        for one in names
            .iter()
            .filter_map(|name| command.find_subcommand(name))
        {
            let about = one.get_about().map(ToString::to_string).unwrap_or_default();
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
