//! `unstuck report`: prints the report of an incident, and says by its exit code whether it is closed.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;

use super::args::values::{TimeRangeStart, since};
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::resume::progress::while_asking;
use crate::cli::{check, connect};
use crate::shell::{document, export, report};
use config::Config;
use config::settings::{CommandLineOverrides, Settings};
use console::WriteMode;
use engine::act::session::OperatorSession;
use engine::live::ReconciliationRunMode;
use engine::report::{IncidentReportScope, gather_incident_report};
use engine::watch::observer::SnapshotDetailLevel;
use monitor::document::Document;
use monitor::readiness::comparison::Occasion;
use monitor::report::{GivenPeriod, SeenCauses};
use payments::time;
use pgconnect::EnvVarReader;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[command(
    after_help = "Every affected payment is read again and looked up at the provider. No payment is changed.\n\nExit codes:\n  0  the incident is closed\n  1  something is still open\n  3  the report could not be made"
)]
pub struct ReportArgs {
    /// The start of the incident, as a time or as a duration before now [default: every open problem,
    /// and those that were resolved in the last 24 hours]
    #[arg(long, value_name = "TIME", value_parser = since)]
    pub since: Option<TimeRangeStart>,
    /// The end of the incident, as a time or as a duration before now [default: now]
    #[arg(long, value_name = "TIME", value_parser = since)]
    pub until: Option<TimeRangeStart>,
    /// Report on the payments that were acted on under this ticket, and on all that is still open
    #[arg(long, value_name = "TICKET", conflicts_with_all = ["since", "until"])]
    pub ticket: Option<String>,
    /// Also write the affected customers, with their e-mail addresses, to this new CSV file
    #[arg(long, value_name = "FILE")]
    pub customers: Option<PathBuf>,
    /// Print one JSON object instead of Markdown
    #[arg(long)]
    pub json: bool,
}

pub async fn run(
    args: &ReportArgs,
    settings: &Settings,
    config: &Config,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let mut all = others_at_same_providers(settings, config, variable);
    all.push(settings.clone());
    let (mut consoles, unusable) = connect::build_consoles(
        &all,
        connect::build_store_for_command,
        ReconciliationRunMode::UpToNow,
        variable,
    );
    let console = consoles
        .pop()
        .ok_or_else(|| Failure::for_undetermined_result("no database is selected"))??;
    for why in unusable {
        out.print_error(&why);
    }
    let store = Arc::clone(console.observer.store());
    let session = OperatorSession::connect(store, console.providers, console.setup.context).await;
    let session = session.map_err(Failure::for_undetermined_result)?;
    out.show_activity("Comparing the provider's charges with your payments");
    let snapshot = Box::pin(
        console
            .observer
            .take_snapshot(SnapshotDetailLevel::Complete),
    )
    .await;
    let mut snapshot = snapshot.map_err(Failure::for_undetermined_result)?;
    let readiness = connect::readiness_check(settings, console.observer.store(), variable);
    readiness.run(Occasion::Check).await;
    check::add_readiness(&mut snapshot, &readiness);
    let subject = match &args.ticket {
        Some(ticket) => IncidentReportScope::Ticket(ticket.trim().to_owned()),
        None => IncidentReportScope::Period(given_period(args, snapshot.db_now)?),
    };
    let seen = SeenCauses::default();
    let gathering = gather_incident_report(&session, subject, &snapshot, &settings.normals, &seen);
    out.show_activity("Reading the affected payments");
    let report = while_asking("Looking up", &session, Box::pin(gathering), out).await;
    let report = report.map_err(Failure::for_undetermined_result)?;
    if args.json {
        out.print_json(&report::incident_report_json(&report));
    } else {
        out.print_wrapped(&report::incident_report_markdown(&report));
    }
    if settings.acting == WriteMode::On
        && let Err(why) = document::log(
            &session.store,
            &session.context.operator,
            &Document::of_report(&report),
        )
        .await
    {
        out.print_error(&why);
    }
    if let Some(file) = &args.customers {
        export::write_new_private_file(file, &report::affected_customers_csv(&report)).map_err(|why| {
            Failure::with_not_known_exit_code(format!(
                "{} was not written: {why}. Choose a new file name in a folder that you can write to.",
                file.display()
            ))
        })?;
        out.print_error(&format!(
            "The customers were written to {}, and are not masked there.",
            file.display()
        ));
    }
    Ok(if report.is_closed() {
        ExitCode::Ok
    } else {
        ExitCode::Finding
    })
}

/// Returns the environments that share a provider with this one, because its comparison is complete only with them.
/// One that cannot be used is left out, and the report then names the gap.
fn others_at_same_providers(
    settings: &Settings,
    config: &Config,
    variable: EnvVarReader<'_>,
) -> Vec<Settings> {
    let mut names = BTreeSet::new();
    for provider in &settings.providers {
        names.extend(settings.environments_sharing_provider(&provider.name));
    }
    names.remove(settings.environment_name());
    let mut others = Vec::new();
    for name in names {
        let overrides = CommandLineOverrides {
            environment: Some(name),
            ..CommandLineOverrides::default()
        };
        if let Ok(other) = Settings::resolve(&overrides, config.clone(), variable)
            && other.database_variable != settings.database_variable
        {
            others.push(other);
        }
    }
    others
}

fn given_period(args: &ReportArgs, now: time::Instant) -> Result<GivenPeriod, Failure> {
    let since = args.since.map(|since| since.resolve_start_time(now));
    let until = args.until.map(|until| until.resolve_start_time(now));
    let to = until.unwrap_or(now);
    if let Some(from) = since
        && from >= to
    {
        return Err(Failure::with_not_known_exit_code(format!(
            "The start ({}) is not before the end ({}). Correct --since or --until.",
            time::format_timestamp(from),
            time::format_timestamp(to)
        )));
    }
    Ok(GivenPeriod { since, until })
}
