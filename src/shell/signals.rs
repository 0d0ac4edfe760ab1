//! Signals that ask the process to end, and stopping it for ctrl-z.

use std::io;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::signal::unix::{SignalKind, signal};

/// Listens for the signals after which the terminal must be restored: SIGTERM, SIGHUP (a closed terminal), and SIGINT
/// and SIGQUIT when they are sent from outside (from the keyboard they arrive as keys).
pub struct TerminationSignals {
    signals: Vec<tokio::signal::unix::Signal>,
}

impl TerminationSignals {
    /// Starts listening for the termination signals.
    pub fn listen() -> io::Result<Self> {
        let kinds = [
            SignalKind::terminate(),
            SignalKind::hangup(),
            SignalKind::interrupt(),
            SignalKind::quit(),
        ];
        let signals = kinds
            .into_iter()
            .map(signal)
            .collect::<io::Result<Vec<_>>>()?;
        Ok(Self { signals })
    }

    /// Waits for the next termination signal.
    pub async fn recv(&mut self) {
        let waits = self
            .signals
            .iter_mut()
            .map(|signal| Box::pin(signal.recv()));
        futures_util::future::select_all(waits).await;
    }
}

/// Stops this process as ctrl-z does outside raw mode; returns when it is continued.
pub(crate) fn suspend_process() {
    // To ourselves, not to the group: a parent that waits for us (a shell) sees us stop either way.
    let _ = kill(Pid::this(), Signal::SIGTSTP);
}

/// Makes a write beyond the file size limit return an error. Otherwise its signal, SIGXFSZ, would kill the process and
/// leave the terminal in raw mode.
pub(crate) fn catch_file_size_limit_signal() -> io::Result<()> {
    // The handler stays when its listener is dropped.
    signal(SignalKind::from_raw(nix::libc::SIGXFSZ)).map(drop)
}
