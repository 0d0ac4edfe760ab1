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
use settlement::format::SettlementReportFormat;
use settlement::line::{Line, PartialChargeKind};
use settlement::options::Options;
use settlement::report::{SettlementReportFile, SettlementReportTotals, file_sha256};
use store::comparing::settlement::{
    ReportLoadSession, ReportLoadStartOutcome, ReportLoadSummary, ReportStorageError,
};
use store::postgres::PgStore;

/// The number of settlement report lines that are sent to the database at once.
const LINES_PER_BATCH: usize = 1_000;

/// The time between two progress messages.
const PROGRESS_MESSAGE_INTERVAL: Duration = Duration::from_secs(5);

/// The reason why a settlement report was not loaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReportLoadError {
    #[error(transparent)]
    Report(#[from] BadReport),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{0}")]
    Refused(String),
}

impl From<ReportStorageError> for ReportLoadError {
    fn from(why: ReportStorageError) -> Self {
        match why {
            ReportStorageError::Store(why) => Self::Store(why),
            ReportStorageError::Refused(why) => Self::Refused(why),
        }
    }
}

impl From<JoinError> for ReportLoadError {
    fn from(_: JoinError) -> Self {
        Self::Refused("reading the file failed. Download it again".to_owned())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReportLoadProgress {
    Checking,
    Sent { lines: usize },
    Comparing { lines: usize },
    LoadedBefore,
}

impl std::fmt::Display for ReportLoadProgress {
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

/// Loads settlement reports, with the connection and the options that all files of one command share.
pub(super) struct SettlementReportLoader {
    pub store: PgStore,
    pub operator: Operator,
    pub provider: ProviderName,
    pub format: &'static SettlementReportFormat,
    pub options: Options,
}

impl SettlementReportLoader {
    pub(super) async fn load(
        &self,
        file: &Path,
        out: &mut Out<'_>,
    ) -> Result<ReportLoadSummary, ReportLoadError> {
        let (progress, latest) = watch::channel(ReportLoadProgress::Checking);
        let mut tell = || out.print_error(&format!("{}: {}", file.display(), *latest.borrow()));
        let mut loading = Box::pin(self.stream_to_database(file, &progress));
        loop {
            let Ok(result) = tokio::time::timeout(PROGRESS_MESSAGE_INTERVAL, &mut loading).await
            else {
                tell();
                continue;
            };
            if *latest.borrow() == ReportLoadProgress::LoadedBefore {
                tell();
            }
            return result;
        }
    }

    async fn stream_to_database(
        &self,
        file: &Path,
        progress: &watch::Sender<ReportLoadProgress>,
    ) -> Result<ReportLoadSummary, ReportLoadError> {
        let (path, format, options) = (file.to_owned(), self.format, self.options.clone());
        let open = move || {
            Ok::<_, BadReport>((
                SettlementReportFile::open(&path, format, &options)?,
                file_sha256(&path)?,
            ))
        };
        let (report, hash) = spawn_blocking(open).await??;
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let mut settling = ReportLoadSession::open(&self.store, self.operator.clone()).await?;
        let load = match settling.begin_load(&self.provider, &name, &hash).await? {
            ReportLoadStartOutcome::Loading(load) => load,
            ReportLoadStartOutcome::LoadedBefore(settled) => {
                progress.send_replace(ReportLoadProgress::LoadedBefore);
                return Ok(*settled);
            }
        };
        // A separate thread reads the file, at most one batch ahead of the database.
        let (sender, mut batches) = mpsc::channel(1);
        let reading = spawn_blocking(move || read_report_lines_in_batches(&report, &sender));
        let mut lines = 0;
        while let Some(batch) = batches.recv().await {
            lines += batch.len();
            settling.stage_report_lines(load, batch).await?;
            progress.send_replace(ReportLoadProgress::Sent { lines });
        }
        let summary = reading.await??;
        progress.send_replace(ReportLoadProgress::Comparing { lines });
        let settled = settling
            .finish_load(
                load,
                summary.lines,
                summary.stated.as_ref(),
                summary.has_exact_times,
            )
            .await?;
        settling.close().await;
        Ok(settled)
    }
}

fn read_report_lines_in_batches(
    report: &SettlementReportFile,
    to: &mpsc::Sender<Vec<Value>>,
) -> Result<SettlementReportTotals, BadReport> {
    let send = |batch| {
        to.blocking_send(batch).map_err(|_| {
            let why = "the database stopped accepting lines";
            BadReport::Unreadable(std::io::Error::new(std::io::ErrorKind::BrokenPipe, why))
        })
    };
    let mut batch = Vec::with_capacity(LINES_PER_BATCH);
    let summary = report.read_lines(&mut |number, line| {
        batch.push(report_line_json(number, &line));
        if batch.len() == LINES_PER_BATCH {
            send(std::mem::take(&mut batch))?;
        }
        Ok(())
    })?;
    if !batch.is_empty() {
        send(batch)?;
    }
    Ok(summary)
}

fn report_line_json(number: u64, line: &Line) -> Value {
    json!({
        "line": number,
        "kind": line.kind.as_str(),
        "ref": line.reference,
        "aliases": line.aliases,
        "order": line.order,
        "movement": line.movement,
        "part": line.part.map(PartialChargeKind::as_str),
        "amount": line.money.minor,
        "currency": line.money.currency,
        "at": line.at,
    })
}
