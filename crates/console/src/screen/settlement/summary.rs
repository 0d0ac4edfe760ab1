//! The texts of a break: its sign, the meaning of its kind, and the next step.

use super::weigh::{break_amount_difference, break_start_time};
use crate::ui::{Line, StyleRole};
use payments::time::{
    Instant, age, format_duration, format_hh_mm_dated_unless_today, format_time_of_day,
};
use reconcile::settlement::{BreakKind, LoadedSettlementReport, SettlementBreak};

/// Returns the severity marker and style for a kind of break. The kinds in which a customer may have paid for nothing,
/// or paid twice, are critical.
pub fn break_severity_marker(kind: BreakKind) -> (&'static str, StyleRole) {
    match kind {
        BreakKind::Orphan | BreakKind::Duplicate => ("!!", StyleRole::Critical),
        BreakKind::Missing | BreakKind::Amount | BreakKind::Currency => (" !", StyleRole::Caution),
    }
}

/// Explains a kind of settlement break briefly enough for a table column.
pub fn describe_break_kind(kind: BreakKind) -> &'static str {
    match kind {
        BreakKind::Orphan => "only in the report: likely stuck",
        BreakKind::Missing => "not in report: late or failed",
        BreakKind::Amount => "a fee, or a partial capture",
        BreakKind::Currency => "converted, or a wrong account",
        BreakKind::Duplicate => "listed twice: a double charge?",
    }
}

/// Returns the explanation of a settlement break, and what the operator should do next.
fn break_explanation_and_advice(one: &SettlementBreak) -> (&'static str, &'static str) {
    match (one.kind, one.record.is_some()) {
        (BreakKind::Orphan, true) => (
            "The provider has a charge that our database does not have.",
            "Press Enter to open the record, then l to look it up. If the charge is ours, \
             resuming the record marks the payment as paid.",
        ),
        (BreakKind::Orphan, false) => (
            "The provider has a charge that matches none of our records.",
            "Search tab 7 for the provider id or the order, then ask who owns the provider \
             account. Press y to copy this break, or e to export all.",
        ),
        (BreakKind::Missing, true) => (
            "Our database has a payment that is not in the report.",
            "It may be in the next report. Press Enter to open the record, then l to look it \
             up.",
        ),
        (BreakKind::Missing, false) => (
            "Our database has a payment that is not in the report and has no known \
             idempotency record.",
            "It may be in the next report. Press y to copy the break, or search for the \
             payment with :find.",
        ),
        (BreakKind::Amount, _) => (
            "The report and our database have different amounts for this charge.",
            "Check whether the difference is a fee, a refund or a partial capture. If not, \
             escalate (press a, then h).",
        ),
        (BreakKind::Currency, _) => (
            "The report and our database have this charge in different currencies, so the \
             amounts cannot be compared.",
            "Check whether the provider converts currencies. Escalate to the owner of the \
             provider account (press a, then h).",
        ),
        (BreakKind::Duplicate, _) => (
            "The report has this charge more than once.",
            "The customer may have been charged twice, or the report repeats a line. Press v \
             to check before anyone refunds.",
        ),
    }
}

/// Formats the amount on one side of a break, ours or the provider's, or a dash if that side has none.
pub fn format_amount_or_dash(money: Option<&payments::money::Money>) -> String {
    money.map_or_else(|| "-".to_owned(), ToString::to_string)
}

/// Returns the details of a settlement break, which are shown beside the list.
pub fn settlement_break_detail_lines(
    one: &SettlementBreak,
    report: Option<&LoadedSettlementReport>,
    at: Instant,
) -> Vec<Line> {
    let (sign, role) = break_severity_marker(one.kind);
    let (what, next) = break_explanation_and_advice(one);
    let fact = |name: &str, value: String| {
        Line::new(StyleRole::Dim, format!(" {name:<11} ")).append_plain(value)
    };
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let mut lines = vec![
        Line::new(role, format!("{sign} {} ", one.kind.as_str())).append_plain(what),
        Line::empty(),
        fact("ours", format_amount_or_dash(one.ours.as_ref())),
        fact("theirs", format_amount_or_dash(one.theirs.as_ref())),
        fact(
            "differ by",
            break_amount_difference(one)
                .map_or_else(|| "not comparable".to_owned(), |money| money.to_string()),
        ),
        fact(
            "since",
            format!(
                "{} ({})",
                format_hh_mm_dated_unless_today(break_start_time(one), at),
                format_duration(age(break_start_time(one), at))
            ),
        ),
        fact("provider", one.provider.to_string()),
        fact(
            "provider id",
            or_dash(one.provider_ref.as_ref().map(ToString::to_string)),
        ),
        fact(
            "order",
            or_dash(one.order.as_ref().map(ToString::to_string)),
        ),
        fact(
            "payment",
            or_dash(one.payment.as_ref().map(ToString::to_string)),
        ),
        fact(
            "record",
            one.record
                .as_ref()
                .map_or_else(|| "none known".to_owned(), ToString::to_string),
        ),
        fact(
            "owner",
            or_dash(one.owner.as_ref().map(ToString::to_string)),
        ),
    ];
    if let Some(report) = report {
        lines.push(fact("report", break_location_in_report(one, report)));
    }
    lines.push(Line::empty());
    lines.push(Line::new(StyleRole::Heading, " NEXT ").append_plain(next));
    lines
}

fn break_location_in_report(one: &SettlementBreak, report: &LoadedSettlementReport) -> String {
    let line = one
        .line
        .map_or_else(String::new, |line| format!(", line {line}"));
    format!("{}{line}", report.name)
}

/// Summarises a break in one line, which is shown under the list in a small window.
pub fn break_summary_line(one: &SettlementBreak) -> Line {
    let (sign, role) = break_severity_marker(one.kind);
    let mut line = Line::new(role, format!("{sign} rb_{} ", one.number))
        .append_plain(describe_break_kind(one.kind));
    for (name, value) in break_identifiers(one) {
        line.push(StyleRole::Dim, format!(" · {name} "));
        line.push(StyleRole::Normal, value);
    }
    line
}

/// Returns the known identifiers of a settlement break: its order, provider id, payment and record.
fn break_identifiers(one: &SettlementBreak) -> Vec<(&'static str, String)> {
    let names = [
        ("order", one.order.as_ref().map(ToString::to_string)),
        (
            "provider id",
            one.provider_ref.as_ref().map(ToString::to_string),
        ),
        ("payment", one.payment.as_ref().map(ToString::to_string)),
        ("record", one.record.as_ref().map(ToString::to_string)),
    ];
    names
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)))
        .collect()
}

/// Returns the one-line description of a settlement break that `y` copies, for an enquiry to the provider.
pub fn break_clipboard_text(
    one: &SettlementBreak,
    report: Option<&LoadedSettlementReport>,
) -> String {
    let mut parts = vec![
        format!(
            "rb_{} {} at {}",
            one.number,
            one.kind.as_str(),
            one.provider
        ),
        format!("ours {}", format_amount_or_dash(one.ours.as_ref())),
        format!("theirs {}", format_amount_or_dash(one.theirs.as_ref())),
        format!(
            "since {} {}",
            break_start_time(one).date_naive(),
            format_time_of_day(break_start_time(one))
        ),
    ];
    parts.extend(
        break_identifiers(one)
            .into_iter()
            .map(|(name, value)| format!("{name} {value}")),
    );
    parts.extend(report.map(|report| break_location_in_report(one, report)));
    parts.join(" · ")
}
