//! Runs `initdb` and `postgres` with settings for a small, fast, temporary server.

use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use super::account::ServerOsAccount;
use super::error::ClusterError;
use super::options::{ClusterOptions, StatementLogging, SynchronousCommit};
use super::workdir::ClusterTempDir;

/// The account, programs, port and settings that are needed to start the same PostgreSQL server again.
#[derive(Debug)]
pub(super) struct PostgresLauncher {
    pub(super) account: ServerOsAccount,
    pub(super) programs: PathBuf,
    pub(super) port: u16,
    settings: Vec<(String, String)>,
}

impl PostgresLauncher {
    pub(super) fn new(
        account: ServerOsAccount,
        programs: PathBuf,
        options: &ClusterOptions,
    ) -> Result<Self, ClusterError> {
        Ok(Self {
            account,
            programs,
            port: free_port()?,
            settings: postgres_settings(options),
        })
    }

    /// Initialises the cluster. The TCP port needs a password. The socket uses trust
    /// authentication, because other users cannot enter its directory.
    pub(super) fn initdb(
        &self,
        directory: &ClusterTempDir,
        password: &str,
    ) -> Result<(), ClusterError> {
        let secret = directory.socket_dir().join("password");
        std::fs::write(&secret, password).map_err(ClusterError::wrap_io_error(
            "write the temporary server's password file",
        ))?;
        self.account.take_ownership_of_path(&secret)?;
        let program = self.programs.join("initdb");
        let output = self
            .account
            .build_command(&program)
            .args([
                "--no-sync",
                "--auth-local=trust",
                "--auth-host=scram-sha-256",
                "-U",
                "postgres",
                "-E",
                "UTF8",
                "--no-locale",
            ])
            .arg(format!("--pwfile={}", secret.display()))
            .arg("-D")
            .arg(directory.data_dir())
            .current_dir(directory.path())
            .output()
            .map_err(ClusterError::wrap_io_error("run initdb"))?;
        std::fs::remove_file(&secret).ok();
        if output.status.success() {
            return Ok(());
        }
        let detail = last_output_lines(&String::from_utf8_lossy(&output.stderr));
        Err(ClusterError::DidNotStart { program, detail })
    }

    /// Starts the server without waiting for it. The caller must check that it accepts connections.
    pub(super) fn spawn_postgres(&self, directory: &ClusterTempDir) -> Result<Child, ClusterError> {
        let log = File::options()
            .create(true)
            .append(true)
            .open(directory.log_path())
            .map_err(ClusterError::wrap_io_error(
                "open the temporary server's log file",
            ))?;
        let errors = log.try_clone().map_err(ClusterError::wrap_io_error(
            "open the temporary server's log file",
        ))?;
        let mut command = self.account.build_command(&self.programs.join("postgres"));
        command
            .arg("-D")
            .arg(directory.data_dir())
            .arg("-k")
            .arg(directory.socket_dir())
            .arg("-p")
            .arg(self.port.to_string());
        for (name, value) in &self.settings {
            command.arg("-c").arg(format!("{name}={value}"));
        }
        command
            .current_dir(directory.path())
            .stdout(Stdio::from(log))
            .stderr(Stdio::from(errors))
            .spawn()
            .map_err(ClusterError::wrap_io_error("run postgres"))
    }

    pub(super) fn startup_error(&self, log: &Path) -> ClusterError {
        let text = std::fs::read_to_string(log).unwrap_or_default();
        ClusterError::DidNotStart {
            program: self.programs.join("postgres"),
            detail: last_output_lines(&text),
        }
    }
}

fn postgres_settings(options: &ClusterOptions) -> Vec<(String, String)> {
    let commit = match options.synchronous_commit {
        SynchronousCommit::Off => "off",
        SynchronousCommit::On => "on",
    };
    let mut settings = vec![
        ("listen_addresses", "127.0.0.1"),
        ("fsync", "off"),
        ("full_page_writes", "off"),
        ("synchronous_commit", commit),
        ("shared_buffers", "32MB"),
        ("max_connections", "100"),
        ("max_prepared_transactions", "0"),
        ("dynamic_shared_memory_type", "mmap"), // in the directory: nothing of a killed server stays in /dev/shm
        ("checkpoint_timeout", "30min"),
        ("timezone", "UTC"),
        ("log_timezone", "UTC"),
        ("logging_collector", "off"),
        ("log_line_prefix", "%m pid=%p user=%u db=%d app=%a "),
    ];
    settings.extend(match options.log_statements {
        StatementLogging::Off => [("log_statement", "none"), ("log_min_messages", "warning")],
        StatementLogging::All => [("log_statement", "all"), ("log_min_messages", "warning")],
    });
    let ours = settings
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    ours.chain(options.settings.iter().cloned()).collect()
}

/// Finds a free loopback port. The system does not hand out these ports by itself, so no outgoing connection takes the
/// port while the server is initialised or restarted.
fn free_port() -> Result<u16, ClusterError> {
    let mut candidates = std::iter::repeat_with(|| fastrand::u16(10_000..30_000)).take(100);
    candidates
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        .ok_or_else(|| std::io::ErrorKind::AddrNotAvailable.into())
        .map_err(ClusterError::wrap_io_error("find a free port"))
}

fn last_output_lines(text: &str) -> String {
    let lines: Vec<&str> = text
        .lines()
        .filter(|line| !line.trim().is_empty())
        .collect();
    let last = lines
        .iter()
        .skip(lines.len().saturating_sub(4))
        .copied()
        .collect::<Vec<_>>()
        .join(" | ");
    if last.is_empty() {
        "it printed no output".to_owned()
    } else {
        last
    }
}
