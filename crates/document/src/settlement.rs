//! A loaded settlement report and its breaks.

use payments::money::{Money, Totals};
use payments::time::format_timestamp;
use reconcile::settlement::{BreakKind, LoadedSettlementReport, SettlementBreak};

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

/// Describes a settlement report's totals in each currency, and whether they equal the totals that it states.
pub fn describe_settlement_totals(report: &LoadedSettlementReport) -> String {
    let or_none = |totals: &Totals| {
        if totals.is_empty() {
            "none".to_owned()
        } else {
            totals.to_string()
        }
    };
    let stated = match &report.stated {
        None => "the report states no total".to_owned(),
        Some(stated) if *stated == report.theirs => "report total agrees".to_owned(),
        Some(stated) => format!("but the report states {}", or_none(stated)),
    };
    format!(
        "Theirs {} · ours {} · {stated}",
        or_none(&report.theirs),
        or_none(&report.ours)
    )
}

/// Returns the ids that a break has, each after its name.
pub fn identifiers(one: &SettlementBreak) -> Vec<(&'static str, String)> {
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

/// Returns what is known about a break, each fact after its name.
pub fn facts(
    one: &SettlementBreak,
    report: Option<&LoadedSettlementReport>,
) -> Vec<(&'static str, String)> {
    let side = |money: Option<&Money>| money.map_or_else(|| "-".to_owned(), ToString::to_string);
    let mut facts = vec![
        ("ours", side(one.ours.as_ref())),
        ("theirs", side(one.theirs.as_ref())),
        ("since", format_timestamp(one.began_at())),
        ("provider", one.provider.to_string()),
    ];
    facts.extend(identifiers(one));
    facts.extend(one.owner.as_ref().map(|owner| ("owner", owner.clone())));
    if let Some(report) = report {
        let line = one.line.map_or_default(|line| format!(", line {line}"));
        facts.push(("report", format!("{}{line}", report.name)));
    }
    facts
}
