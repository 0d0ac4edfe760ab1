//! `unstuck reconcile`: loads settlement reports into schema `unstuck` and shows where they differ
//! from the payment rows. It never changes the service's tables.

mod load;
mod result;
mod withdraw;

use super::args::ReconcileArgs;
use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::connect;
use config::settings::Settings;
use load::{Loader, NotLoaded};
use payments::ids::ProviderName;
use settlement::error::BadReport;
use settlement::format::{FORMATS, Format};

/// Loads each report separately, so that a bad one does not stop the others.
pub async fn run(args: &ReconcileArgs, settings: &Settings, out: &mut Out<'_>) -> CommandResult {
    if let Some(report) = &args.withdraw {
        return withdraw::run(report, args, settings, out).await;
    }
    let format = find_format(args.provider.as_deref().unwrap_or_default())?;
    let store = connect::patient_store(settings).map_err(Failure::no_answer)?;
    let loader = Loader {
        store: store.for_reports(),
        operator: settings.operator.clone(),
        provider: ProviderName::new(args.name.as_deref().unwrap_or(format.name)),
        format,
        options: args.options(),
    };
    let mut worst = ExitCode::Ok;
    for file in &args.files {
        let code = match loader.load(file, out).await {
            Ok(settled) => result::print(file, &settled, format, args, out),
            Err(why) => {
                out.error(&format!(
                    "{}: {}. Nothing from this file was loaded.",
                    file.display(),
                    why.to_string().trim_end_matches('.')
                ));
                match why {
                    NotLoaded::Report(BadReport::Unreadable(_) | BadReport::NoFile)
                    | NotLoaded::Store(_) => ExitCode::NotKnown,
                    NotLoaded::Report(_) | NotLoaded::Refused(_) => ExitCode::Finding,
                }
            }
        };
        if code.number() > worst.number() {
            worst = code;
        }
    }
    Ok(worst)
}

fn find_format(name: &str) -> Result<&'static Format, Failure> {
    let found = FORMATS
        .iter()
        .find(|format| format.name.eq_ignore_ascii_case(name));
    found.ok_or_else(|| {
        let known: Vec<&str> = FORMATS.iter().map(|format| format.name).collect();
        Failure::not_known(format!(
            "--provider {name} is not a known report format. Use one of: {}",
            known.join(", ")
        ))
    })
}
