//! Prints what was compared in a report, what differs, and what could not be compared.

use std::path::Path;

use serde_json::json;

use crate::cli::args::ReconcileArgs;
use crate::cli::out::{ExitCode, Out};
use payments::money::Totals;
use payments::time::format_timestamp;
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
    out.print_line(&format!(
        "{}: {} lines, {} compared, {} breaks.",
        file.display(),
        report.lines,
        settled.compared_line_count(),
        settled.breaks.values().sum::<u64>()
    ));
    for (kind, count) in &settled.breaks {
        out.print_line(&format!("  {count:>8}  {kind}"));
    }
    let skipped = settled
        .skipped
        .iter()
        .map(|(kind, count)| format!("{count} of type {kind}"));
    let skipped: Vec<String> = skipped.collect();
    if !skipped.is_empty() {
        out.print_line(&format!(
            "  not compared: {}. Only charges are compared with payments.",
            skipped.join(", ")
        ));
    }
    let sum = |totals: &Totals| {
        if totals.is_empty() {
            "nothing".to_owned()
        } else {
            totals.to_string()
        }
    };
    out.print_line(&format!(
        "  charges: {} in the report; the matching payments in our database total {}.",
        sum(&report.theirs),
        sum(&report.ours)
    ));
    if let Some((from, to)) = report.from.zip(report.to) {
        out.print_line(&format!(
            "  period: our payments from {} to {} were expected in it.",
            format_timestamp(from),
            format_timestamp(to)
        ));
    }
    out.print_line(&match &report.stated {
        Some(stated) => format!("  totals: {stated}, as the report states"),
        None => "  totals: not stated by the provider".to_owned(),
    });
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
