//! Compares the providers' charges with the rows for `resume --all`, as `unstuck findings` does.

use crate::cli::connect;
use crate::cli::out::Failure;
use config::settings::Settings;
use engine::group::Comparison;
use engine::live::ReconciliationRunMode;
use engine::watch::observer::SnapshotDetailLevel;
use pgconnect::EnvVarReader;

pub async fn compare(
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> Result<Comparison, Failure> {
    let (consoles, _) = connect::build_consoles(
        std::slice::from_ref(settings),
        connect::build_store_for_command,
        ReconciliationRunMode::Once,
        variable,
    );
    let Some(console) = consoles.into_iter().next().transpose()? else {
        return Ok(Comparison::default());
    };
    let snapshot = console
        .observer
        .take_snapshot(SnapshotDetailLevel::Reconciled);
    let snapshot = Box::pin(snapshot)
        .await
        .map_err(Failure::for_undetermined_result)?;
    Ok(Comparison::of(&snapshot))
}
