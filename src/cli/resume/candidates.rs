//! Finds the finished payments for which `resume --all` considers a correction.

use std::collections::BTreeSet;

use crate::cli::connect;
use crate::cli::out::Failure;
use config::settings::Settings;
use engine::live::ReconciliationRunMode;
use engine::observer::SnapshotDetailLevel;
use payments::ids::RecordId;
use payments::live::is_live_reconciliation_rule;
use payments::rule::RuleState;
use pgconnect::EnvVarReader;

#[derive(Default)]
pub struct CorrectionCandidates {
    pub ids: BTreeSet<RecordId>,
    /// Why there may be more of them.
    pub gap: Option<String>,
}

impl CorrectionCandidates {
    /// Compares the providers' charges with the rows, as `unstuck findings` does.
    pub async fn find(settings: &Settings, variable: EnvVarReader<'_>) -> Result<Self, Failure> {
        let (consoles, _) = connect::build_consoles(
            std::slice::from_ref(settings),
            connect::build_store_for_command,
            ReconciliationRunMode::Once,
            variable,
        );
        let Some(console) = consoles.into_iter().next().transpose()? else {
            return Ok(Self::default());
        };
        let snapshot = console
            .observer
            .take_snapshot(SnapshotDetailLevel::Reconciled);
        let snapshot = Box::pin(snapshot)
            .await
            .map_err(Failure::for_undetermined_result)?;
        let rules = snapshot.rules.iter();
        let mut compared = rules.filter(|report| is_live_reconciliation_rule(&report.rule.id));
        let gap = compared.find_map(|report| {
            let RuleState::NotKnown { why } = &report.state else {
                return None;
            };
            Some(format!(
                "NOT KNOWN: more payments may need a correction, because {why}."
            ))
        });
        Ok(Self {
            ids: snapshot.correction_candidates(),
            gap,
        })
    }
}
