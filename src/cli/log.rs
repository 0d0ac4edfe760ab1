//! `--log FILE`: the diagnostic log. Without the flag nothing is logged, because log lines would
//! corrupt the screen.

use std::fs::OpenOptions;
use std::io;
use std::path::Path;
use std::sync::Mutex;

use tracing::level_filters::LevelFilter;

/// Appends the log to `file`, which is created readable only by its owner. The log contains ids but
/// never secrets.
pub(crate) fn start_file_logging(file: &Path) -> io::Result<()> {
    let mut open = OpenOptions::new();
    open.create(true).append(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut open, 0o600);
    let file = open.open(file)?;
    // A full disk must not cause errors to be printed over the console.
    let subscriber = tracing_subscriber::fmt()
        .with_ansi(false)
        .log_internal_errors(false);
    let subscriber = subscriber
        .with_max_level(LevelFilter::INFO)
        .with_writer(Mutex::new(file));
    // A second start in one process keeps the first log: that only happens in tests.
    let _ = tracing::subscriber::set_global_default(subscriber.finish());
    Ok(())
}
