//! `unstuck reconcile`: loads settlement reports into schema `unstuck` and shows where they differ
//! from the payment rows. It never changes the service's tables.

use std::path::Path;

use serde_json::{Value, json};

use super::args::ReconcileArgs;
use super::out::{CommandResult, ExitCode, Failure, Out};
use super::settings::{Settings, connect};
use monitor::store_error::StoreError;
use payments::ids::ProviderName;
use provider::settlement::format::Format;
use provider::settlement::line::{Line, Part};
use provider::settlement::report::BadReport;
use store::postgres::PgStore;
use store::settlement::{Begun, Settled, Settling};

/// The number of lines sent to the database at once.
const BATCH: usize = 1_000;

/// The number of lines between two progress messages.
const TELL: u64 = 100_000;

/// Loads each report separately, so that a bad one does not stop the others.
pub async fn run(args: &ReconcileArgs, settings: &Settings, out: &mut Out<'_>) -> CommandResult {
    let Some(format) = provider::settlement::format::FORMATS
        .iter()
        .find(|format| format.name == args.provider)
    else {
        let known: Vec<&str> = provider::settlement::format::FORMATS
            .iter()
            .map(|format| format.name)
            .collect();
        return Err(Failure::not_known(format!(
            "--provider {} is not a known report format. Use one of: {}",
            args.provider,
            known.join(", ")
        )));
    };
    let store = connect::patient_store(settings).map_err(Failure::no_answer)?;
    let store = store.for_reports();
    let name = ProviderName::new(args.name.as_deref().unwrap_or(format.name));
    let mut worst = ExitCode::Ok;
    for file in &args.files {
        let told = match one(file, format, &name, &store, settings, out).await {
            Ok(settled) => print(file, &settled, format, args, out),
            Err(why) => {
                out.error(&format!(
                    "{}: {why}. Nothing from this file was loaded.",
                    file.display()
                ));
                match why {
                    NotLoaded::Report(BadReport::Unreadable(_) | BadReport::NoFile)
                    | NotLoaded::Store(_) => ExitCode::NotKnown,
                    NotLoaded::Report(_) | NotLoaded::Refused(_) => ExitCode::Finding,
                }
            }
        };
        if told.number() > worst.number() {
            worst = told;
        }
    }
    Ok(worst)
}

/// Why a report was not loaded.
#[derive(Debug, thiserror::Error)]
enum NotLoaded {
    #[error(transparent)]
    Report(#[from] BadReport),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{0}")]
    Refused(String),
}

async fn one(
    file: &Path,
    format: &'static Format,
    provider: &ProviderName,
    store: &PgStore,
    settings: &Settings,
    out: &mut Out<'_>,
) -> Result<Settled, NotLoaded> {
    let (hash, _) = provider::settlement::report::fingerprint(file)?;
    let name = file
        .file_name()
        .map(|name| name.to_string_lossy().into_owned())
        .unwrap_or_default();
    let mut settling = Settling::open(store, settings.operator.clone()).await?;
    let load = match settling
        .begin(provider, &name, &hash)
        .await
        .map_err(refused)?
    {
        Begun::Loading(load) => load,
        Begun::LoadedBefore(settled) => {
            out.error(&format!(
                "{}: this file was loaded before, so it was not loaded again.",
                file.display()
            ));
            return Ok(*settled);
        }
    };
    // A separate thread reads the file, at most one batch ahead of the database.
    let (lines, mut batches) = tokio::sync::mpsc::channel::<Vec<Value>>(1);
    let path = file.to_owned();
    let reading = tokio::task::spawn_blocking(move || in_batches(&path, format, &lines));
    let mut sent = 0_u64;
    while let Some(batch) = batches.recv().await {
        let before = sent / TELL;
        sent = sent.saturating_add(u64::try_from(batch.len()).unwrap_or(0));
        settling.rows(load, batch).await.map_err(refused)?;
        if sent / TELL > before {
            out.error(&format!("{}: {sent} lines read …", file.display()));
        }
    }
    let summary = reading
        .await
        .map_err(|_| NotLoaded::Refused("reading the file failed".to_owned()))??;
    let settled = settling
        .finish(load, summary.lines, summary.stated.as_ref())
        .await
        .map_err(refused)?;
    settling.close().await;
    Ok(settled)
}

fn refused(why: store::settlement::NotSettled) -> NotLoaded {
    match why {
        store::settlement::NotSettled::Store(why) => NotLoaded::Store(why),
        store::settlement::NotSettled::Refused(why) => NotLoaded::Refused(why),
    }
}

fn in_batches(
    file: &Path,
    format: &Format,
    to: &tokio::sync::mpsc::Sender<Vec<Value>>,
) -> Result<provider::settlement::report::Summary, BadReport> {
    let mut batch = Vec::with_capacity(BATCH);
    let summary = provider::settlement::report::read(file, format, &mut |number, line| {
        batch.push(as_row(number, &line));
        if batch.len() == BATCH {
            send(to, std::mem::take(&mut batch))?;
        }
        Ok(())
    })?;
    if !batch.is_empty() {
        send(to, batch)?;
    }
    Ok(summary)
}

fn send(to: &tokio::sync::mpsc::Sender<Vec<Value>>, batch: Vec<Value>) -> Result<(), BadReport> {
    let gone = |_| {
        BadReport::Unreadable(std::io::Error::other(
            "the database stopped accepting lines",
        ))
    };
    to.blocking_send(batch).map_err(gone)
}

fn as_row(number: u64, line: &Line) -> Value {
    json!({
        "line": number,
        "kind": line.kind.word(),
        "ref": line.reference,
        "aliases": line.aliases,
        "order": line.order,
        "movement": line.movement,
        "part": line.part.map(Part::word),
        "amount": line.money.minor,
        "currency": line.money.currency,
        "at": line.at,
    })
}

/// Prints the result of a report.
fn print(
    file: &Path,
    is: &Settled,
    format: &Format,
    args: &ReconcileArgs,
    out: &mut Out<'_>,
) -> ExitCode {
    let broken = is.breaks.values().sum::<u64>();
    let not_compared = is.not_compared();
    if args.json {
        out.json(&json!({
            "file": file.display().to_string(), "hash": is.report.hash, "provider": is.report.provider, "lines": is.report.lines,
            "matched": is.report.matched, "breaks": is.breaks, "ours": is.report.ours, "theirs": is.report.theirs,
            "stated": is.report.stated, "not_compared": not_compared,
        }));
    } else {
        out.line(&format!(
            "{}: {} lines, {} matched, {broken} breaks.",
            file.display(),
            is.report.lines,
            is.report.matched
        ));
        for (kind, count) in &is.breaks {
            out.line(&format!("  {count:>8}  {kind}"));
        }
        let theirs = if is.report.theirs.is_empty() {
            "nothing".to_owned()
        } else {
            is.report.theirs.to_string()
        };
        let ours = if is.report.ours.is_empty() {
            "nothing".to_owned()
        } else {
            is.report.ours.to_string()
        };
        out.line(&format!(
            "  charges: {theirs} in the report; the matching payments in our database total \
             {ours}."
        ));
        let stated = is.report.stated.as_ref();
        out.line(&format!(
            "  totals: {}",
            stated.map_or_else(
                || "not stated by the provider".to_owned(),
                |stated| format!("{stated}, as the report states")
            )
        ));
    }
    if not_compared > 0 {
        out.error(&format!(
            "{}: NOT KNOWN whether {not_compared} of its charges are ours. They have no \
             provider id, and no payment in our database has their order and amount. To \
             compare them, download {}.",
            file.display(),
            format.wanted
        ));
    }
    if broken == 0 && not_compared == 0 {
        ExitCode::Ok
    } else {
        ExitCode::Finding
    }
}
