//! The texts of a break: its sign, the meaning of its kind, and the next step.

use crate::ui::{Line, StyleRole};
use document::settlement::{describe_break_kind, facts, identifiers};
use reconcile::settlement::{BreakKind, LoadedSettlementReport, SettlementBreak};

/// Returns the severity marker and style for a kind of break. The kinds in which a customer may have paid for nothing,
/// or paid twice, are critical.
pub fn break_severity_marker(kind: BreakKind) -> (&'static str, StyleRole) {
    match kind {
        BreakKind::Orphan | BreakKind::Duplicate => ("!!", StyleRole::Critical),
        BreakKind::Missing | BreakKind::Amount | BreakKind::Currency => (" !", StyleRole::Caution),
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
) -> Vec<Line> {
    let (sign, role) = break_severity_marker(one.kind);
    let (what, next) = break_explanation_and_advice(one);
    let mut lines = vec![
        Line::new(role, format!("{sign} {} ", one.kind.as_str())).append_plain(what),
        Line::empty(),
    ];
    for (name, value) in facts(one, report) {
        lines.push(Line::new(StyleRole::Dim, format!(" {name:<11} ")).append_plain(value));
    }
    lines.push(Line::empty());
    lines.push(Line::new(StyleRole::Heading, " NEXT ").append_plain(next));
    lines
}

/// Summarises a break in one line, which is shown under the list in a small window.
pub fn break_summary_line(one: &SettlementBreak) -> Line {
    let (sign, role) = break_severity_marker(one.kind);
    let mut line = Line::new(role, format!("{sign} rb_{} ", one.number))
        .append_plain(describe_break_kind(one.kind));
    for (name, value) in identifiers(one) {
        line.push(StyleRole::Dim, format!(" · {name} "));
        line.push(StyleRole::Normal, value);
    }
    line
}

/// Returns the one-line description of a settlement break that `y` copies, for an enquiry to the provider.
pub fn break_clipboard_text(
    one: &SettlementBreak,
    report: Option<&LoadedSettlementReport>,
) -> String {
    let mut parts = vec![format!("rb_{} {}", one.number, one.kind.as_str())];
    parts.extend(
        facts(one, report)
            .iter()
            .map(|(name, value)| format!("{name} {value}")),
    );
    parts.join(" · ")
}
