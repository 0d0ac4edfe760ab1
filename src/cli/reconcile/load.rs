//! Streams one report into the database, and reports the progress of a long load.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinError, spawn_blocking};

use crate::cli::out::Out;
use monitor::store_error::StoreError;
use payments::ids::{Operator, ProviderName};
use settlement::error::BadReport;
use settlement::format::Format;
use settlement::line::{Line, Part};
use settlement::options::Options;
use settlement::report::{Report, Summary, fingerprint};
use store::postgres::PgStore;
use store::settlement::{Begun, NotSettled, Settled, Settling};

/// The number of lines sent to the database at once.
const BATCH: usize = 1_000;

/// The time between two progress messages.
const PROGRESS_EVERY: Duration = Duration::from_secs(5);

/// Why a report was not loaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotLoaded {
    #[error(transparent)]
    Report(#[from] BadReport),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{0}")]
    Refused(String),
}

impl From<NotSettled> for NotLoaded {
    fn from(why: NotSettled) -> Self {
        match why {
            NotSettled::Store(why) => Self::Store(why),
            NotSettled::Refused(why) => Self::Refused(why),
        }
    }
}

impl From<JoinError> for NotLoaded {
    fn from(_: JoinError) -> Self {
        Self::Refused("reading the file failed. Download it again".to_owned())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    Checking,
    Sent { lines: usize },
    Comparing { lines: usize },
    LoadedBefore,
}

impl std::fmt::Display for Progress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Checking => write!(f, "checking the file …"),
            Self::Sent { lines } => write!(f, "{lines} lines read …"),
            Self::Comparing { lines } => write!(f, "comparing {lines} lines with your payments …"),
            Self::LoadedBefore => write!(
                f,
                "this file was loaded before, so it was not loaded again. To load it anew, first \
                 take it back with --withdraw."
            ),
        }
    }
}

/// What all files of one command have in common.
pub(super) struct Loader {
    pub store: PgStore,
    pub operator: Operator,
    pub provider: ProviderName,
    pub format: &'static Format,
    pub options: Options,
}

impl Loader {
    pub(super) async fn load(&self, file: &Path, out: &mut Out<'_>) -> Result<Settled, NotLoaded> {
        let (progress, latest) = watch::channel(Progress::Checking);
        let mut tell = || out.error(&format!("{}: {}", file.display(), *latest.borrow()));
        let mut loading = Box::pin(self.send(file, &progress));
        loop {
            let Ok(result) = tokio::time::timeout(PROGRESS_EVERY, &mut loading).await else {
                tell();
                continue;
            };
            if *latest.borrow() == Progress::LoadedBefore {
                tell();
            }
            return result;
        }
    }

    async fn send(
        &self,
        file: &Path,
        progress: &watch::Sender<Progress>,
    ) -> Result<Settled, NotLoaded> {
        let (path, format, options) = (file.to_owned(), self.format, self.options.clone());
        let open = move || {
            Ok::<_, BadReport>((Report::open(&path, format, &options)?, fingerprint(&path)?))
        };
        let (report, hash) = spawn_blocking(open).await??;
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let mut settling = Settling::open(&self.store, self.operator.clone()).await?;
        let load = match settling.begin(&self.provider, &name, &hash).await? {
            Begun::Loading(load) => load,
            Begun::LoadedBefore(settled) => {
                progress.send_replace(Progress::LoadedBefore);
                return Ok(*settled);
            }
        };
        // A separate thread reads the file, at most one batch ahead of the database.
        let (sender, mut batches) = mpsc::channel(1);
        let reading = spawn_blocking(move || read_in_batches(&report, &sender));
        let mut lines = 0;
        while let Some(batch) = batches.recv().await {
            lines += batch.len();
            settling.rows(load, batch).await?;
            progress.send_replace(Progress::Sent { lines });
        }
        let summary = reading.await??;
        progress.send_replace(Progress::Comparing { lines });
        let settled = settling
            .finish(load, summary.lines, summary.stated.as_ref())
            .await?;
        settling.close().await;
        Ok(settled)
    }
}

fn read_in_batches(report: &Report, to: &mpsc::Sender<Vec<Value>>) -> Result<Summary, BadReport> {
    let send = |batch| {
        to.blocking_send(batch).map_err(|_| {
            let why = "the database stopped accepting lines";
            BadReport::Unreadable(std::io::Error::new(std::io::ErrorKind::BrokenPipe, why))
        })
    };
    let mut batch = Vec::with_capacity(BATCH);
    let summary = report.read(&mut |number, line| {
        batch.push(as_row(number, &line));
        if batch.len() == BATCH {
            send(std::mem::take(&mut batch))?;
        }
        Ok(())
    })?;
    if !batch.is_empty() {
        send(batch)?;
    }
    Ok(summary)
}

fn as_row(number: u64, line: &Line) -> Value {
    json!({
        "line": number,
        "kind": line.kind.as_str(),
        "ref": line.reference,
        "aliases": line.aliases,
        "order": line.order,
        "movement": line.movement,
        "part": line.part.map(Part::as_str),
        "amount": line.money.minor,
        "currency": line.money.currency,
        "at": line.at,
    })
}
