//! `unstuck rehearse`: compares the mapping with the provider's charges, and tries the set-up on payments that the
//! service has finished itself. It only reads.

pub mod comparison;
pub mod corrections;
pub mod last_result;

use std::sync::Arc;

use clap::Args;
use comparison::Comparison;
use serde::Serialize;
use serde_json::json;

use super::connect;
use super::out::{CommandResult, ExitCode, Failure, Out};
use config::settings::Settings;
use document::{Document, Text, Tone};
use engine::account::{ProviderAccountContext, ProviderAccountSetup};
use engine::act::session::OperatorSession;
use engine::clock;
use engine::rehearse::Rehearsal;
use monitor::store_error::StoreError;
use pgconnect::EnvVarReader;
use rehearsal::report::{COLUMN_LABEL_FOR_UNMATCHED_JOIN, RehearsalReport, format_payment_count};
use rehearsal::summary::SavedRehearsalSummary;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct RehearseArgs {
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

#[derive(Serialize)]
struct Output<'r> {
    comparison: Option<Comparison>,
    #[serde(flatten)]
    report: &'r RehearsalReport,
}

pub async fn run(
    args: &RehearseArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let mut compared = None;
    // No team has written a built-in mapping.
    if let Some(mapping) = &settings.mapping {
        out.show_activity("Comparing the mapping with the provider's charges");
        compared = Box::pin(comparison::compare(settings, mapping, variable))
            .await
            .inspect_err(|why| out.print_error(&format!("The mapping was not compared: {why}")))
            .ok();
    }
    if let (Some(compared), false) = (&compared, args.json) {
        out.print(&compared.to_document());
        out.print_line("");
    }
    out.show_activity("Reading the payments that your service has finished");
    let rehearsed = Box::pin(rehearse_configuration(settings, variable, out)).await;
    let report = rehearsed
        .as_ref()
        .cloned()
        .unwrap_or_else(|failure| RehearsalReport {
            not_judged: vec![failure.why.clone()],
            ..RehearsalReport::default()
        });
    if args.json {
        out.print_json(&json!(Output {
            comparison: compared,
            report: &report,
        }));
    }
    rehearsed?;
    let summary = last_result::save_rehearsal_result(&report, settings, variable, out);
    if !args.json {
        print_rehearsal_report(&report, &summary, out);
    }
    Ok(exit_code(&report))
}

fn exit_code(report: &RehearsalReport) -> ExitCode {
    match (report.differences.is_empty(), report.tried) {
        (_, 0) => ExitCode::NotKnown,
        (true, _) if !report.not_compared.is_empty() => ExitCode::NotKnown,
        (true, _) => ExitCode::Ok,
        (false, _) => ExitCode::Finding,
    }
}

pub(crate) async fn rehearse_configuration(
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Result<RehearsalReport, Failure> {
    let (session, unusable) = open_rehearsal_session(settings, variable)
        .await
        .map_err(Failure::for_undetermined_result)?;
    for why in unusable {
        out.print_error(&why);
    }
    let mut rehearsal = Rehearsal::begin(&session)
        .await
        .map_err(Failure::for_undetermined_result)?;
    look_up_finished_payments(&mut rehearsal, &session, out)
        .await
        .map_err(Failure::for_undetermined_result)?;
    if promises_no_search(settings) {
        for result in &mut rehearsal.results {
            result.excuse_missed_search();
        }
    }
    let compared = session.store.rehearsed_settings().await;
    if compared
        .map_err(Failure::for_undetermined_result)?
        .has_writes
    {
        find_footprint(&mut rehearsal, &session, out)
            .await
            .map_err(Failure::for_undetermined_result)?;
    }
    let mut report = Box::pin(rehearsal.build_report(&session))
        .await
        .map_err(Failure::for_undetermined_result)?;
    let learned = rehearsal.calibration_reports(&session).await;
    for adapter in &settings.providers {
        let sentences = learned
            .get(&adapter.name)
            .map(|one| corrections::describe_provider_config_fixes(adapter, one));
        report.corrected.extend(sentences.into_iter().flatten());
    }
    Ok(report)
}

/// Whether the configuration finishes nothing, and names no id besides the charge's own by which a charge is found.
fn promises_no_search(settings: &Settings) -> bool {
    let Some(mapping) = &settings.mapping else {
        return false;
    };
    let mut tables = mapping.tables.values();
    mapping.finish.is_none()
        && !tables.any(|table| table.has_column_role("provider_key"))
        && settings.providers.iter().all(|one| one.links.is_empty())
}

/// Opens a separate session for a rehearsal, which tests the configuration on finished payments. Also returns the
/// errors of the providers that cannot be asked.
pub(crate) async fn open_rehearsal_session(
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> Result<(OperatorSession, Vec<String>), StoreError> {
    let store =
        connect::build_store_for_command(settings).map_err(|why| StoreError::Unreachable {
            why: why.to_string(),
        })?;
    let store = Arc::new(store);
    // This store hides which rows store a charge, so what its lookups learn must stay in memory.
    let (mut providers, mut unusable) = (Vec::new(), Vec::new());
    for (_, opened) in connect::open_configured_providers(settings, variable) {
        match opened {
            Ok(provider) => {
                let names = settings.providers.iter().map(|other| other.name.clone());
                let setup = ProviderAccountSetup {
                    other_providers: names.filter(|name| name != provider.name()).collect(),
                    ..ProviderAccountSetup::in_memory(
                        Arc::new(provider),
                        settings.environment_name(),
                        Arc::clone(&store),
                    )
                };
                providers.push(ProviderAccountContext::new(setup));
            }
            Err(why) => unusable.push(why.to_string()),
        }
    }
    Ok((
        OperatorSession::connect(store, providers, settings.safety_check_context()).await?,
        unusable,
    ))
}

pub(crate) async fn look_up_finished_payments(
    rehearsal: &mut Rehearsal,
    session: &OperatorSession,
    out: &mut Out<'_>,
) -> Result<(), StoreError> {
    let all = rehearsal.history.operations.len();
    let elapsed = clock::stopwatch();
    while rehearsal.results.len() < all {
        // A log gets progress lines only if the rehearsal is slow.
        if Out::is_stderr_terminal() || elapsed().as_secs() >= 2 {
            out.print_progress(&format!(
                "Rehearsing: {} of {all} finished payments looked up",
                rehearsal.results.len()
            ));
        }
        Box::pin(rehearsal.look_up_next_batch(session)).await?;
    }
    Ok(())
}

pub async fn find_footprint(
    rehearsal: &mut Rehearsal,
    session: &OperatorSession,
    out: &mut Out<'_>,
) -> Result<(), StoreError> {
    let elapsed = clock::stopwatch();
    let mut shown_at = 0;
    let progress = |done, all| {
        // A log gets a line every few seconds.
        let now = elapsed().as_secs();
        if Out::is_stderr_terminal() || now >= shown_at + 3 {
            shown_at = now;
            out.print_progress(&format!(
                "Rehearsing: {done} of {all} other tables looked at"
            ));
        }
    };
    Box::pin(rehearsal.find_footprint(session, progress)).await
}

pub(crate) fn print_rehearsal_report(
    report: &RehearsalReport,
    summary: &SavedRehearsalSummary,
    out: &mut Out<'_>,
) {
    let tone = match exit_code(report) {
        ExitCode::Ok => Tone::Good,
        ExitCode::Finding | ExitCode::Critical => Tone::Critical,
        ExitCode::NotKnown => Tone::Unknown,
    };
    let mut page = Document::new(Text::toned(tone, format!("{}.", summary.headline())));
    add_differences(&mut page, report);
    let mut accepted = Vec::new();
    for difference in &report.accepted {
        let column = difference.column.as_deref().unwrap_or_default();
        accepted.push(format!(
            "{}.{column}: {}",
            difference.table, difference.detail
        ));
    }
    page.details(|page| page.add_list("Accepted differences:", &accepted));
    page.add_list(
        "Wrong in the configuration, and corrected from your paid payments:",
        &report.corrected,
    );
    page.add_list("Not judged:", &report.not_judged);
    if !accepted.is_empty() {
        page.add_verbose_hint("for the differences that the configuration accepts");
    }
    out.print(&page);
}

pub(crate) fn print_rehearsal_differences(report: &RehearsalReport, out: &mut Out<'_>) {
    let mut page = Document::default();
    add_differences(&mut page, report);
    out.print(&page);
}

fn add_differences(page: &mut Document, report: &RehearsalReport) {
    for difference in &report.differences {
        let subject = match (difference.column.as_deref(), difference.step) {
            (Some("*"), Some(step)) => format!("[finish.{}] {}", step.as_str(), difference.table),
            (Some(column), Some(step)) => {
                format!("[finish.{}] {}.{column}", step.as_str(), difference.table)
            }
            (Some(COLUMN_LABEL_FOR_UNMATCHED_JOIN), None) => "The link to the records".to_owned(),
            _ => "The lookup".to_owned(),
        };
        page.add_section(match difference.payments {
            0 => format!("{subject} does not work."),
            count => format!("{subject} differs for {}.", format_payment_count(count)),
        });
        page.add_item("  ", &difference.detail);
        if !difference.fix.is_empty() {
            page.add_item(Text::faint("  fix: "), &difference.fix);
        }
    }
}
