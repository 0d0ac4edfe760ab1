//! Prints what was compared in a report, what differs, and what could not be compared.

use std::path::Path;

use serde_json::json;

use crate::cli::args::ReconcileArgs;
use crate::cli::out::{ExitCode, Out};
use document::settlement::{describe_break_kind, describe_settlement_totals};
use document::{Count, Document};
use payments::time::format_timestamp;
use reconcile::settlement::BreakKind;
use settlement::format::SettlementReportFormat;
use store::comparing::settlement::ReportLoadSummary;

pub(super) fn print_reconciliation_result(
    file: &Path,
    settled: &ReportLoadSummary,
    format: &SettlementReportFormat,
    args: &ReconcileArgs,
    out: &mut Out<'_>,
) -> ExitCode {
    let report = &settled.report;
    if args.json {
        out.print_json(&json!({
            "file": file.display().to_string(), "hash": report.hash, "provider": report.provider,
            "lines": report.lines, "matched": report.matched, "breaks": settled.breaks,
            "ours": report.ours, "theirs": report.theirs, "stated": report.stated,
            "compared": settled.compared_line_count(), "not_compared": settled.uncompared_charge_count(),
            "skipped": settled.skipped, "without_time": settled.without_time,
            "from": report.from, "to": report.to,
        }));
    } else {
        print_reconciliation_as_text(file, settled, out);
    }
    for name in &settled.other_names {
        out.print_error(&format!(
            "{}: this file is also loaded under the name {name}. If that was a mistake, run \
             unstuck reconcile --withdraw {} --name {name} --act --reason TEXT.",
            file.display(),
            report.hash.get(..12).unwrap_or(&report.hash),
        ));
    }
    let warnings = inconclusive_report_warnings(settled, format);
    for warning in &warnings {
        out.print_error(&format!("{}: {warning}", file.display()));
    }
    if settled.breaks.is_empty() && warnings.is_empty() {
        ExitCode::Ok
    } else {
        ExitCode::Finding
    }
}

fn print_reconciliation_as_text(file: &Path, settled: &ReportLoadSummary, out: &mut Out<'_>) {
    let report = &settled.report;
    if report.lines == 0 {
        return out.print_line(&format!("{}: no lines.", file.display()));
    }
    let mut page = Document::new(format!(
        "{}: {} lines, {} compared, {} breaks.",
        file.display(),
        report.lines,
        settled.compared_line_count(),
        settled.breaks.values().sum::<u64>()
    ));
    for kind in BreakKind::ALL {
        if let Some(count) = settled.breaks.get(kind.as_str()) {
            page.add_count(Count {
                count: usize::try_from(*count).unwrap_or(usize::MAX),
                label: kind.as_str().into(),
                hint: describe_break_kind(kind).into(),
                ..Count::default()
            });
        }
    }
    page.add_labelled_value("Charges", describe_settlement_totals(report));
    if let Some((from, to)) = report.from.zip(report.to) {
        let [from, to] = [from, to].map(format_timestamp);
        page.add_labelled_value(
            "Period",
            format!("Our payments from {from} to {to} were expected in it."),
        );
    }
    let skipped: Vec<String> = (settled.skipped.iter())
        .map(|(kind, count)| format!("{count} of type {kind}"))
        .collect();
    if !skipped.is_empty() {
        page.add_paragraph(format!(
            "Only charges are compared with payments. These lines were not compared: {}.",
            skipped.join(", ")
        ));
    }
    out.print(&page);
}

/// Returns the reasons why a settlement report without mismatches would still not prove that it agrees with our
/// payments.
fn inconclusive_report_warnings(
    settled: &ReportLoadSummary,
    format: &SettlementReportFormat,
) -> Vec<String> {
    let mut warnings = Vec::new();
    if settled.report.lines == 0 {
        warnings.push(
            "NOT KNOWN whether it agrees with our payments. It has column names and no lines, so \
             nothing was compared. Check the period that you downloaded."
                .to_owned(),
        );
    }
    if settled.uncompared_charge_count() > 0 {
        warnings.push(format!(
            "NOT KNOWN whether {} of its charges are ours. They have no provider id, and no \
             payment in our database has their order and amount. To compare them, download {}.",
            settled.uncompared_charge_count(),
            format.wanted
        ));
    }
    if settled.without_time > 0 {
        warnings.push(format!(
            "NOT KNOWN whether payments of ours are missing from it. {} of its charges have no \
             time, so its period is not known. Load {}.",
            settled.without_time, format.wanted
        ));
    }
    warnings
}
