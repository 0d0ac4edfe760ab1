//! The texts of a break: its sign, the meaning of its kind, and the next step.

use super::weigh::{difference, since_of};
use crate::ui::{Line, Role};
use payments::settlement::{Break, BreakKind, Report};
use payments::time::{Instant, age, clock, format_duration, since};

/// The sign of a kind. Money a customer may have paid for nothing, or paid twice, is critical.
pub fn sign_of(kind: BreakKind) -> (&'static str, Role) {
    match kind {
        BreakKind::Orphan | BreakKind::Duplicate => ("!!", Role::Critical),
        BreakKind::Missing | BreakKind::Amount | BreakKind::Currency => (" !", Role::Caution),
    }
}

/// Explains a kind briefly enough for a column.
pub fn meaning(kind: BreakKind) -> &'static str {
    match kind {
        BreakKind::Orphan => "only in the report: likely stuck",
        BreakKind::Missing => "not in report: late or failed",
        BreakKind::Amount => "a fee, or a partial capture",
        BreakKind::Currency => "converted, or a wrong account",
        BreakKind::Duplicate => "listed twice: a double charge?",
    }
}

/// Returns the explanation of a break and the next step.
fn advice(one: &Break) -> (&'static str, &'static str) {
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

/// One side of a break.
pub fn side(money: Option<&payments::money::Money>) -> String {
    money.map_or_else(|| "-".to_owned(), ToString::to_string)
}

/// Returns the details of a break, which are shown beside the list.
pub fn detail_lines(one: &Break, report: Option<&Report>, at: Instant) -> Vec<Line> {
    let (sign, role) = sign_of(one.kind);
    let (what, next) = advice(one);
    let fact =
        |name: &str, value: String| Line::new(Role::Dim, format!(" {name:<11} ")).then(value);
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let mut lines = vec![
        Line::new(role, format!("{sign} {} ", one.kind.as_str())).then(what),
        Line::empty(),
        fact("ours", side(one.ours.as_ref())),
        fact("theirs", side(one.theirs.as_ref())),
        fact(
            "differ by",
            difference(one).map_or_else(|| "not comparable".to_owned(), |money| money.to_string()),
        ),
        fact(
            "since",
            format!(
                "{} ({})",
                since(since_of(one), at),
                format_duration(age(since_of(one), at))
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
        lines.push(fact("report", place_of(one, report)));
    }
    lines.push(Line::empty());
    lines.push(Line::new(Role::Heading, " NEXT ").then(next));
    lines
}

fn place_of(one: &Break, report: &Report) -> String {
    let line = one
        .line
        .map_or_else(String::new, |line| format!(", line {line}"));
    format!("{}{line}", report.name)
}

/// A break in one line: under the list of a small window.
pub fn short_line(one: &Break) -> Line {
    let (sign, role) = sign_of(one.kind);
    let mut line = Line::new(role, format!("{sign} rb_{} ", one.number)).then(meaning(one.kind));
    for (name, value) in named(one) {
        line.push(Role::Dim, format!(" · {name} "));
        line.push(Role::Normal, value);
    }
    line
}

/// Returns the known identifiers of a break.
fn named(one: &Break) -> Vec<(&'static str, String)> {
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

/// Returns the line that `y` copies, for a query to the provider.
pub fn copied(one: &Break, report: Option<&Report>) -> String {
    let mut parts = vec![
        format!(
            "rb_{} {} at {}",
            one.number,
            one.kind.as_str(),
            one.provider
        ),
        format!("ours {}", side(one.ours.as_ref())),
        format!("theirs {}", side(one.theirs.as_ref())),
        format!(
            "since {} {}",
            since_of(one).date_naive(),
            clock(since_of(one))
        ),
    ];
    parts.extend(
        named(one)
            .into_iter()
            .map(|(name, value)| format!("{name} {value}")),
    );
    parts.extend(report.map(|report| place_of(one, report)));
    parts.join(" · ")
}
