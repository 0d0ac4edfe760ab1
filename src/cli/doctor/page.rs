//! The result of `unstuck doctor`: a verdict, the problems with their fixes, and what was checked.

use super::{DoctorCheckOutcome, DoctorFinding};
use document::{Document, Extent, Text, Tone};

/// The outcomes that are problems, worst first, each with its words in the verdict.
const PROBLEMS: [(DoctorCheckOutcome, &str); 3] = [
    (DoctorCheckOutcome::Wrong, "to fix"),
    (DoctorCheckOutcome::NotKnown, "not known"),
    (DoctorCheckOutcome::Warning, "with a warning"),
];

/// The first `always_shown` findings say what was checked, and for whom. Other checks that passed are only counted
/// without `--verbose`, also in a pipe.
pub fn build(findings: &[DoctorFinding], always_shown: usize, extent: Extent) -> Document {
    let mut page = Document::new(verdict(findings));
    page.add_blank_line();
    for (outcome, _) in PROBLEMS {
        for finding in with_outcome(findings, outcome) {
            add_finding(&mut page, finding);
        }
    }
    let (mut passed, mut off) = (0, 0);
    for (position, finding) in findings.iter().enumerate() {
        let is_shown = position < always_shown || extent == Extent::Details;
        match finding.standing {
            DoctorCheckOutcome::Good if !is_shown => passed += 1,
            DoctorCheckOutcome::Off if !is_shown => off += 1,
            DoctorCheckOutcome::Good
            | DoctorCheckOutcome::Off
            | DoctorCheckOutcome::ActionsAllowed => add_finding(&mut page, finding),
            DoctorCheckOutcome::Wrong
            | DoctorCheckOutcome::NotKnown
            | DoctorCheckOutcome::Warning => {}
        }
    }
    if passed + off > 0 {
        page.add_paragraph(Text::faint(format!(
            "Other checks passed: {passed}. Features that are off: {off}. To list them, add --verbose."
        )));
    }
    page
}

fn verdict(findings: &[DoctorFinding]) -> Text {
    let (mut worst, mut counts) = (None, Vec::new());
    for (outcome, words) in PROBLEMS {
        let count = with_outcome(findings, outcome).count();
        if count > 0 {
            worst.get_or_insert(outcome);
            counts.push(format!("{count} {words}"));
        }
    }
    let Some(worst) = worst else {
        return Text::verdict(Tone::Good, " No check found a problem");
    };
    let text = format!(" {} checks: {}", findings.len(), counts.join(", "));
    Text::verdict(sign(worst).0, &text)
}

fn with_outcome(
    findings: &[DoctorFinding],
    outcome: DoctorCheckOutcome,
) -> impl Iterator<Item = &DoctorFinding> {
    findings
        .iter()
        .filter(move |finding| finding.standing == outcome)
}

fn add_finding(page: &mut Document, finding: &DoctorFinding) {
    let (tone, sign) = sign(finding.standing);
    page.add_item(Text::strong(tone, sign) + "  ", &finding.what);
    if let Some(fix) = &finding.fix {
        page.add_item(Text::faint("      fix: "), fix);
    }
}

fn sign(outcome: DoctorCheckOutcome) -> (Tone, &'static str) {
    match outcome {
        DoctorCheckOutcome::Good | DoctorCheckOutcome::ActionsAllowed => (Tone::Good, "ok"),
        DoctorCheckOutcome::Off => (Tone::Faint, "--"),
        DoctorCheckOutcome::Warning => (Tone::Caution, " !"),
        DoctorCheckOutcome::Wrong => (Tone::Critical, "!!"),
        DoctorCheckOutcome::NotKnown => (Tone::Unknown, " ?"),
    }
}
