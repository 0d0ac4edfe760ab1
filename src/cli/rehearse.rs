//! `unstuck rehearse`: tries the set-up on payments that the service has finished itself. It only reads.

pub mod corrections;
pub mod last_result;

use std::sync::Arc;

use clap::Args;
use serde_json::json;

use super::connect;
use super::out::{CommandResult, ExitCode, Failure, Out};
use config::settings::Settings;
use engine::account::{Account, Setup};
use engine::clock;
use engine::rehearse::Rehearsal;
use engine::session::Session;
use monitor::store_error::StoreError;
use pgconnect::Variable;
use rehearsal::report::{LINK, Report, payments};
use rehearsal::summary::Summary;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct RehearseArgs {
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

pub async fn run(
    args: &RehearseArgs,
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let rehearsed = Box::pin(rehearse(settings, variable, out)).await;
    let report = rehearsed
        .as_ref()
        .cloned()
        .unwrap_or_else(|failure| Report {
            not_judged: vec![failure.why.clone()],
            ..Report::default()
        });
    if args.json {
        out.json(&json!(report));
    }
    rehearsed?;
    let summary = last_result::keep(&report, settings, variable, out);
    if !args.json {
        print(&report, &summary, out);
    }
    Ok(match (report.differences.is_empty(), report.tried) {
        (_, 0) => ExitCode::NotKnown,
        (true, _) => ExitCode::Ok,
        (false, _) => ExitCode::Finding,
    })
}

pub async fn rehearse(
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> Result<Report, Failure> {
    let (session, unusable) = open_session(settings, variable)
        .await
        .map_err(Failure::no_answer)?;
    for why in unusable {
        out.error(&why);
    }
    let mut rehearsal = Rehearsal::begin(&session)
        .await
        .map_err(Failure::no_answer)?;
    look_up_all(&mut rehearsal, &session, out)
        .await
        .map_err(Failure::no_answer)?;
    let mut report = Box::pin(rehearsal.report(&session))
        .await
        .map_err(Failure::no_answer)?;
    let learned = rehearsal.calibrations(&session).await;
    for adapter in &settings.providers {
        let sentences = learned
            .get(&adapter.name)
            .map(|one| corrections::sentences(adapter, one));
        report.corrected.extend(sentences.into_iter().flatten());
    }
    Ok(report)
}

/// Returns a session of its own for a rehearsal, and the errors of the providers that cannot be asked.
pub async fn open_session(
    settings: &Settings,
    variable: Variable<'_>,
) -> Result<(Session, Vec<String>), StoreError> {
    let store = connect::patient_store(settings).map_err(|why| StoreError::Unreachable {
        why: why.to_string(),
    })?;
    let store = Arc::new(store);
    // This store hides which rows store a charge, so what its look-ups learn must stay in memory.
    let (mut providers, mut unusable) = (Vec::new(), Vec::new());
    for (_, opened) in connect::providers(settings, variable) {
        match opened {
            Ok(provider) => {
                let setup =
                    Setup::in_memory(Arc::new(provider), settings.name(), Arc::clone(&store));
                providers.push(Account::new(setup));
            }
            Err(why) => unusable.push(why.to_string()),
        }
    }
    Ok((
        Session::connect(store, providers, settings.context()).await?,
        unusable,
    ))
}

pub async fn look_up_all(
    rehearsal: &mut Rehearsal,
    session: &Session,
    out: &mut Out<'_>,
) -> Result<(), StoreError> {
    let all = rehearsal.history.operations.len();
    let elapsed = clock::stopwatch();
    while rehearsal.results.len() < all {
        // A log gets progress lines only if the rehearsal is slow.
        if out.is_terminal() || elapsed().as_secs() >= 2 {
            out.progress(&format!(
                "Rehearsing: {} of {all} finished payments looked up",
                rehearsal.results.len()
            ));
        }
        Box::pin(rehearsal.look_up_next(session)).await?;
    }
    Ok(())
}

pub fn print(report: &Report, summary: &Summary, out: &mut Out<'_>) {
    out.line(&format!("{}.", summary.headline()));
    print_differences(report, out);
    for (heading, lines) in [
        (
            "Wrong in the configuration, and corrected from your paid payments:",
            &report.corrected,
        ),
        ("Not judged:", &report.not_judged),
    ] {
        if !lines.is_empty() {
            out.line("");
            out.line(heading);
        }
        for line in lines {
            out.line(&format!("  {line}"));
        }
    }
}

pub fn print_differences(report: &Report, out: &mut Out<'_>) {
    for difference in &report.differences {
        let subject = match (difference.column.as_deref(), difference.step) {
            (Some("*"), Some(step)) => format!("[finish.{}] {}", step.as_str(), difference.table),
            (Some(column), Some(step)) => {
                format!("[finish.{}] {}.{column}", step.as_str(), difference.table)
            }
            (Some(LINK), None) => "The link to the records".to_owned(),
            _ => "The look-up".to_owned(),
        };
        out.line("");
        out.line(&match difference.payments {
            0 => format!("{subject} does not work."),
            count => format!("{subject} differs for {}.", payments(count)),
        });
        out.line(&format!("  {}", difference.detail));
        out.line(&format!("  fix: {}", difference.fix));
    }
}
