//! Looks for the programs of the commands in `[finish]`. They are never run, because they change payments.

use super::DoctorFinding;
use config::settings::Settings;

pub(super) fn check(settings: &Settings) -> Vec<DoctorFinding> {
    let mapping = settings.mapping.as_ref();
    let Some(finish) = mapping.and_then(|mapping| mapping.finish.as_ref()) else {
        return Vec::new();
    };
    let commands = finish.commands();
    commands
        .map(|(key, command)| check_program(key, &command.program))
        .collect()
}

fn check_program(key: &str, program: &str) -> DoctorFinding {
    if let Some(file) = subprocess::find_program(program) {
        return DoctorFinding::check_passed(format!("{key}: its program is {}", file.display()));
    }
    if program.contains('/') {
        return DoctorFinding::check_failed(
            format!("{key}: {program} is not an executable file on this machine"),
            "correct the path in [finish], or make the file executable. A relative path starts at the working directory, and each argument is an item of its own",
        );
    }
    DoctorFinding::check_failed(
        format!("{key}: the program {program} is not on PATH"),
        "install it, or give its full path in [finish]. No shell is used, so put steps such as cd into a script",
    )
}
