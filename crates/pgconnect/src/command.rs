//! `password_command` and `secret_command`: a program that prints a password or a provider's key.

use std::time::Duration;

use secrecy::SecretString;
use subprocess::{CaptureError, Limits};
use tokio::process::Command;

/// The time limit of the password command. Cloud tools take seconds to start, and longer to renew a login.
pub const PASSWORD_COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest password or key that a command may print. The tokens of cloud providers have a few kilobytes.
pub const MAX_SECRET_BYTES: u64 = 64 * 1024;

/// The characters whose presence means that a command line has to be run by a shell.
const SHELL_METACHARACTERS: &[char] = &[
    '|', '&', ';', '<', '>', '(', ')', '$', '`', '*', '?', '~', '{', '#', '\n',
];

/// A parsed command that prints a secret. Parsing it does not run it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretCommand {
    program: String,
    arguments: Vec<String>,
}

impl SecretCommand {
    /// Reads a command line. A shell runs it only when it uses one: a pipe, a variable.
    ///
    /// # Errors
    /// It is empty, or a quote is never closed.
    pub fn new(line: &str) -> Result<Self, String> {
        let words = shlex::split(line).ok_or("the command has a quote that is not closed")?;
        let (program, arguments) = words
            .split_first()
            .ok_or("the command is empty. Name the program that prints the secret")?;
        if line.contains(SHELL_METACHARACTERS) || program.contains('=') {
            return Ok(Self {
                program: "sh".to_owned(),
                arguments: vec!["-c".to_owned(), line.to_owned()],
            });
        }
        Ok(Self {
            program: program.clone(),
            arguments: arguments.to_vec(),
        })
    }

    /// Runs the command for a caller that cannot await. It may be called inside a runtime.
    ///
    /// # Errors
    /// The command cannot be started, fails, takes too long or prints nothing.
    pub fn run_blocking(&self, setting: &str) -> Result<SecretString, String> {
        let cannot_run =
            |why: &dyn std::fmt::Display| format!("{setting}: cannot run {}: {why}", self.program);
        let run = || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            runtime
                .map_err(|why| cannot_run(&why))?
                .block_on(self.run(setting))
        };
        std::thread::scope(|scope| scope.spawn(run).join())
            .unwrap_or_else(|_| Err(cannot_run(&"the thread failed")))
    }

    /// Runs the command. An error message names `setting` and includes the command's stderr, but never its stdout.
    pub(super) async fn run(&self, setting: &str) -> Result<SecretString, String> {
        let limits = Limits {
            time: PASSWORD_COMMAND_TIMEOUT,
            stdout_bytes: MAX_SECRET_BYTES,
        };
        let mut command = Command::new(&self.program);
        let ran = match subprocess::capture(command.args(&self.arguments), limits).await {
            Ok(ran) => ran,
            Err(CaptureError::Io(why)) => {
                return Err(format!("{setting}: cannot run {}: {why}", self.program));
            }
            Err(why) => return Err(format!("{setting} {why}")),
        };
        let printed = ran.stdout.trim();
        let complaint = redacted_stderr_line(&ran.stderr, printed);
        if !ran.status.success() {
            return Err(format!("{setting} failed ({}): {complaint}", ran.status));
        }
        if printed.is_empty() {
            return Err(format!("{setting} printed no password or key: {complaint}"));
        }
        Ok(SecretString::from(printed))
    }
}

/// Returns the password command's stderr as one line, with the text of stdout removed, because `set -x` echoes it.
fn redacted_stderr_line(text: &str, printed: &str) -> String {
    let text = if printed.is_empty() {
        text.to_owned()
    } else {
        text.replace(printed, "…")
    };
    let line: String = text
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .chars()
        .take(300)
        .collect();
    if line.is_empty() {
        "it printed nothing to stderr".to_owned()
    } else {
        line
    }
}

#[cfg(test)]
mod tests {
    use secrecy::ExposeSecret as _;

    use super::*;

    #[tokio::test]
    async fn password_command_uses_a_shell_only_for_shell_syntax() {
        let plain = SecretCommand::new("printf '%s\\n' 'a secret'").unwrap();
        assert_eq!(plain.program, "printf");
        assert_eq!(
            plain.run("password_command").await.unwrap().expose_secret(),
            "a secret"
        );
        let piped = SecretCommand::new("TOKEN=abc; printf \"$TOKEN\" | tr a-z A-Z").unwrap();
        assert_eq!(piped.program, "sh");
        assert_eq!(
            piped.run("password_command").await.unwrap().expose_secret(),
            "ABC"
        );
        assert!(SecretCommand::new("aws 'rds").is_err());
        assert!(SecretCommand::new(" ").is_err());
    }

    #[tokio::test]
    async fn failed_password_command_reports_stderr_without_the_password() {
        let failed =
            SecretCommand::new("echo hunter2; echo 'token hunter2 expired' >&2; exit 3").unwrap();
        let why = failed.run("password_command").await.unwrap_err();
        assert!(
            why.contains("token … expired") && !why.contains("hunter2"),
            "{why}"
        );
        let timed_out = SecretCommand::new("true")
            .unwrap()
            .run("password_command")
            .await
            .unwrap_err();
        assert!(timed_out.contains("printed no password"), "{timed_out}");
        let endless = SecretCommand::new("yes hunter2").unwrap();
        assert_eq!(
            endless.run("password_command").await.unwrap_err(),
            "password_command was stopped because it printed more than 64 KiB"
        );
        let gone = SecretCommand::new("no-such-program-here")
            .unwrap()
            .run("password_command")
            .await
            .unwrap_err();
        assert!(gone.contains("no-such-program-here"), "{gone}");
    }
}
