//! Kills a run at one of its awaits.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::{Command, Stdio};

/// Runs a command, kills the process at the pause with the number `kill_at`, and returns the pauses until then.
pub fn kill_at_pause(mut command: Command, kill_at: usize) -> Vec<String> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    command.env(
        "UNSTUCK_FAULT_LINE",
        listener.local_addr().unwrap().to_string(),
    );
    let mut child = command.stdout(Stdio::null()).spawn().unwrap();
    let (mut line, _) = listener.accept().unwrap();
    let mut pauses = Vec::new();
    for pause in BufReader::new(line.try_clone().unwrap())
        .lines()
        .map_while(Result::ok)
    {
        // Only these awaits change anything outside the process. A kill at any other leaves the same state as a kill
        // before the next of them, so it is played only on request.
        let writes = ["call ", "resend", "command"]
            .iter()
            .any(|name| pause.contains(name));
        if writes || std::env::var_os("UNSTUCK_FAULTS_DEEP").is_some() {
            pauses.push(pause);
        }
        if pauses.len() > kill_at {
            child.kill().unwrap();
            break;
        }
        line.write_all(b"go\n").unwrap();
    }
    child.wait().unwrap();
    pauses
}
