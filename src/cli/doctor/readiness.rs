//! The lines of `unstuck doctor` about whether a resume would work.

use super::{DoctorCheckOutcome, DoctorFinding};
use monitor::readiness::Readiness;

/// The mismatches are left out, because the checks of the mapping, the environment and the rights have listed them.
pub fn add_findings(readiness: &Readiness, findings: &mut Vec<DoctorFinding>) {
    if !readiness.mismatches.is_empty() || !readiness.obstacles.is_empty() {
        findings.retain(|finding| finding.standing != DoctorCheckOutcome::ActionsAllowed);
    }
    for problem in readiness.obstacles.iter().chain(&readiness.omissions) {
        findings.push(DoctorFinding::check_failed(
            format!("resume: {}", problem.what),
            &problem.fix,
        ));
    }
    findings.extend(readiness.remarks.iter().map(|remark| DoctorFinding {
        standing: DoctorCheckOutcome::Warning,
        what: format!("resume: {remark}"),
        fix: None,
    }));
}
