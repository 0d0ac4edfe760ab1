//! Finds the finished payments for which `resume --all` considers a correction, the charges without a row, and the findings that it leaves out.

use std::collections::BTreeSet;

use crate::cli::connect;
use crate::cli::out::Failure;
use config::settings::Settings;
use engine::live::ReconciliationRunMode;
use engine::observer::SnapshotDetailLevel;
use guard::saved_plan::KnownFinding;
use payments::ids::RecordId;
use payments::live::is_live_reconciliation_rule;
use payments::rule::RuleState;
use pgconnect::EnvVarReader;

#[derive(Default)]
pub struct Candidates {
    pub ids: BTreeSet<RecordId>,
    pub rowless: Vec<RecordId>,
    pub findings: Vec<KnownFinding>,
    /// Why there may be more of them.
    pub gap: Option<String>,
}

impl Candidates {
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
                "NOT KNOWN: more payments may need a step, because {why}."
            ))
        });
        let mut findings = Vec::new();
        for summary in &snapshot.live {
            for (listed, is_acknowledged) in [
                (&summary.findings, false),
                (&summary.acknowledged_findings, true),
            ] {
                findings.extend(listed.iter().map(|finding| KnownFinding {
                    finding: finding.clone(),
                    is_acknowledged,
                }));
            }
        }
        Ok(Self {
            findings,
            ids: snapshot.correction_candidates(),
            rowless: snapshot.rowless_operations(),
            gap,
        })
    }
}
