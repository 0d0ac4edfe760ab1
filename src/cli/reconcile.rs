//! `unstuck reconcile`: loads settlement reports into schema `unstuck` and shows where they differ
//! from the payment rows. It never changes the service's tables.

mod load;
mod result;
mod withdraw;

use super::args::ReconcileArgs;
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::connect;
use config::settings::Settings;
use load::{ReportLoadError, SettlementReportLoader};
use payments::ids::ProviderName;
use settlement::error::BadReport;
use settlement::format::{SETTLEMENT_REPORT_FORMATS, SettlementReportFormat};

/// Loads each settlement report separately, so that a bad one does not stop the others.
pub async fn run(args: &ReconcileArgs, settings: &Settings, out: &mut Out<'_>) -> CommandResult {
    if let Some(report) = &args.withdraw {
        return withdraw::run(report, args, settings, out).await;
    }
    let format = find_report_format(args.provider.as_deref().unwrap_or_default())?;
    let store =
        connect::build_store_for_command(settings).map_err(Failure::for_undetermined_result)?;
    let loader = SettlementReportLoader {
        store: store.with_report_load_timeout(),
        operator: settings.operator.clone(),
        provider: ProviderName::new(args.name.as_deref().unwrap_or(format.name)),
        format,
        options: args.report_parsing_options(),
    };
    let mut worst = ExitCode::Ok;
    for file in &args.files {
        let code = match loader.load(file, out).await {
            Ok(settled) => result::print_reconciliation_result(file, &settled, format, args, out),
            Err(why) => {
                out.print_error(&format!(
                    "{}: {}. Nothing from this file was loaded.",
                    file.display(),
                    why.to_string().trim_end_matches('.')
                ));
                match why {
                    ReportLoadError::Report(BadReport::Unreadable(_) | BadReport::NoFile)
                    | ReportLoadError::Store(_) => ExitCode::NotKnown,
                    ReportLoadError::Report(_) | ReportLoadError::Refused(_) => ExitCode::Finding,
                }
            }
        };
        if code.number() > worst.number() {
            worst = code;
        }
    }
    Ok(worst)
}

fn find_report_format(name: &str) -> Result<&'static SettlementReportFormat, Failure> {
    let found = SETTLEMENT_REPORT_FORMATS
        .iter()
        .find(|format| format.name.eq_ignore_ascii_case(name));
    found.ok_or_else(|| {
        let known: Vec<&str> = SETTLEMENT_REPORT_FORMATS
            .iter()
            .map(|format| format.name)
            .collect();
        Failure::with_not_known_exit_code(format!(
            "--provider {name} is not a known report format. Use one of: {}",
            known.join(", ")
        ))
    })
}
