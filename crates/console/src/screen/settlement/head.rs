//! The summary above the breaks: the reports, the matched share, and the breaks by kind and age.

use ratatui::layout::Rect;

use super::SettlementScreenState;
use super::summary::break_severity_marker;
use super::weigh::{
    BREAK_AGE_BUCKETS, OVERDUE_BREAK_AGE, count_breaks_by_age, format_matched_line_percentage,
    total_settlement_discrepancies,
};
use crate::data::ConsoleData;
use crate::screen::records::SortDirection;
use crate::ui::widgets::rows::{self, styled_span};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Span, StyleRole};
use document::settlement::{describe_break_kind, describe_settlement_totals};
use payments::time::{Instant, Now, age, format_duration, format_hh_mm_dated_unless_today};
use reconcile::settlement::{BreakKind, LoadedSettlementReport, Reconciliation, SettlementBreak};
use safetext::glyphs::Charset;
use safetext::wide::{EndKeptOnTruncation, truncate_to_width};

/// Returns the instructions that are shown while no settlement report is loaded.
pub fn no_settlement_report_lines() -> Vec<Line> {
    vec![
        Line::new(StyleRole::Unknown, " ? NOT KNOWN")
            .append_plain("  No settlement report is loaded, so nothing was compared."),
        Line::plain("   To load one, run in a shell: unstuck reconcile --provider stripe FILE"),
        Line::new(
            StyleRole::Dim,
            "   Other providers: unstuck reconcile --help. Loading a report changes no payment.",
        ),
    ]
}

/// Returns the summary lines of the Settlement screen.
pub fn settlement_summary_lines(
    data: &ConsoleData,
    all: &Reconciliation,
    state: &SettlementScreenState,
    charset: Charset,
    now: Now,
) -> Vec<Line> {
    let at = data.database_time_for_ages(now);
    let mut lines = vec![
        newest_settlement_report_line(all, charset, at),
        breaks_summary_line(all, at),
    ];
    lines.extend(all.reports.first().map(|newest| {
        Line::new(
            StyleRole::Dim,
            format!(" {}", describe_settlement_totals(newest)),
        )
    }));
    if !all.breaks.is_empty() {
        lines.push(filter_and_sort_line(data, all, state));
    }
    lines.extend(rows::new_rows_notice(
        state.list.hidden_new_row_count(),
        "break",
        "breaks",
    ));
    lines
}

/// The maximum width of a file name in the summary.
const MAX_FILE_NAME_WIDTH: usize = 34;

fn newest_settlement_report_line(all: &Reconciliation, charset: Charset, at: Instant) -> Line {
    let Some(newest) = all.reports.first() else {
        return Line::empty();
    };
    let name = truncate_to_width(
        &newest.name,
        MAX_FILE_NAME_WIDTH,
        EndKeptOnTruncation::End,
        charset,
    );
    let loaded = format_duration(age(newest.loaded_at, at));
    let more = match all.reports.len() {
        0 | 1 => ".".to_owned(),
        several => format!("; and {} more.", several.saturating_sub(1)),
    };
    Line::plain(format!(
        " {}: {name}, {} lines, loaded {loaded} ago{more}",
        newest.provider, newest.lines
    ))
}

/// Returns the number of lines and of matched lines in all settlement reports.
fn total_and_matched_line_counts(all: &Reconciliation) -> (u64, u64) {
    let sum = |of: fn(&LoadedSettlementReport) -> u64| {
        all.reports.iter().map(of).fold(0_u64, u64::saturating_add)
    };
    (sum(|r| r.lines), sum(|r| r.matched))
}

fn breaks_summary_line(all: &Reconciliation, at: Instant) -> Line {
    let (lines, fit) = total_and_matched_line_counts(all);
    let share = match format_matched_line_percentage(fit, lines) {
        Some(share) => format!("Matched {share}"),
        None if lines == 0 => "No lines to match.".to_owned(),
        None => format!("Matched NOT KNOWN: {fit} of {lines} lines is impossible"),
    };
    let Some(oldest) = all.breaks.iter().map(SettlementBreak::began_at).min() else {
        return if fit == lines {
            Line::new(StyleRole::Good, "ok No breaks.").append_plain(format!("  {share}"))
        } else {
            Line::new(StyleRole::Unknown, " ? No break is open")
                .append_plain(format!(", but not every line matched. {share}"))
        };
    };
    let old = age(oldest, at) > OVERDUE_BREAK_AGE;
    let (sign, role) = if old {
        (" !", StyleRole::Caution)
    } else {
        ("  ", StyleRole::Normal)
    };
    let count = all.break_count_label();
    let noun = if all.breaks.len() == 1 {
        "break"
    } else {
        "breaks"
    };
    let at_least = if all.is_truncated { "at least " } else { "" };
    Line::new(role, format!("{sign} {count} {noun}")).append_plain(format!(
        " · {at_least}{} · oldest {} · {share}",
        total_settlement_discrepancies(all.breaks.iter()),
        format_duration(age(oldest, at))
    ))
}

/// Returns the line that replaces an empty list of settlement breaks. It says "ok" only if every report line matched.
pub fn no_open_breaks_line(all: &Reconciliation) -> Line {
    let (lines, fit) = total_and_matched_line_counts(all);
    if fit == lines {
        Line::plain("ok Every line of the reports was compared, and matches.")
    } else {
        Line::new(StyleRole::Unknown, " ? ")
            .append_plain("The unmatched lines have since been settled, or are not listed here.")
    }
}

fn filter_and_sort_line(
    data: &ConsoleData,
    all: &Reconciliation,
    state: &SettlementScreenState,
) -> Line {
    let glyphs = data.setup.look.glyphs;
    let arrow = match state.order {
        SortDirection::Pressing => glyphs.order.0,
        SortDirection::Reversed => glyphs.order.1,
    };
    let kind = state.kind.map_or("all", BreakKind::as_str);
    Line::new(StyleRole::Dim, " Kind: ")
        .append_plain(kind)
        .append_styled(StyleRole::Dim, " (f)   Sort: ")
        .append_plain(format!("{} {arrow}", state.sort.as_str()))
        .append_styled(
            StyleRole::Dim,
            format!(
                " (o)   {} of {}",
                state.list.row_order().len(),
                all.break_count_label()
            ),
        )
}

const BREAK_KIND_COLUMNS: &[Column] = &[
    Column::for_text("KIND", 9, 0),
    Column::for_numbers("COUNT", 5, 0),
    Column::for_numbers("MONEY", 16, 1).with_max_width(44),
    Column::for_numbers("OLDEST", 6, 3),
    Column::for_text("MEANING", 32, 2),
];

/// Draws the table of settlement breaks by kind. Kinds without breaks are listed too, to show that they were counted.
pub fn draw_break_kinds_table(
    canvas: &mut Canvas<'_>,
    area: Rect,
    all: &Reconciliation,
    shown: Option<BreakKind>,
    at: Instant,
) {
    let selected = shown.and_then(|kind| BreakKind::ALL.iter().position(|k| *k == kind));
    rows::draw_list_rows(
        canvas,
        area,
        BREAK_KIND_COLUMNS,
        (&BreakKind::ALL, selected),
        |kind| Some(break_kind_row_cells(all, *kind, at)),
    );
}

fn breaks_of_kind(all: &Reconciliation, kind: BreakKind) -> impl Iterator<Item = &SettlementBreak> {
    all.breaks.iter().filter(move |one| one.kind == kind)
}

fn break_kind_row_cells(all: &Reconciliation, kind: BreakKind, at: Instant) -> Vec<Span> {
    let count = breaks_of_kind(all, kind).count();
    let (sign, role) = if count == 0 {
        ("  ", StyleRole::Normal)
    } else {
        break_severity_marker(kind)
    };
    let oldest = breaks_of_kind(all, kind)
        .map(SettlementBreak::began_at)
        .min()
        .map_or_else(|| "-".to_owned(), |when| format_duration(age(when, at)));
    let money = total_settlement_discrepancies(breaks_of_kind(all, kind));
    vec![
        styled_span(role, sign),
        styled_span(role, kind.as_str()),
        styled_span(role, count.to_string()),
        styled_span(
            StyleRole::Normal,
            if money.is_empty() {
                "-".to_owned()
            } else {
                money.to_string()
            },
        ),
        styled_span(StyleRole::Normal, oldest),
        styled_span(StyleRole::Dim, describe_break_kind(kind)),
    ]
}

/// Returns the counts of settlement breaks by kind in one line, for when there is no room for the table.
pub fn break_counts_by_kind_line(all: &Reconciliation) -> Line {
    let counts: Vec<String> = BreakKind::ALL
        .into_iter()
        .map(|kind| format!("{} {}", kind.as_str(), breaks_of_kind(all, kind).count()))
        .collect();
    Line::plain(format!("   {}", counts.join(" · ")))
}

/// Returns the counts of settlement breaks by age in one line.
pub fn break_counts_by_age_line(all: &Reconciliation, at: Instant) -> Line {
    let mut line = Line::new(StyleRole::Heading, "   AGE ");
    for (place, ((from, word), count)) in BREAK_AGE_BUCKETS
        .iter()
        .zip(count_breaks_by_age(&all.breaks, at))
        .enumerate()
    {
        line.push(StyleRole::Dim, if place == 0 { "  " } else { "   " });
        line.push(StyleRole::Dim, format!("{word} "));
        let role = if count > 0 && *from >= OVERDUE_BREAK_AGE {
            StyleRole::Caution
        } else {
            StyleRole::Normal
        };
        line.push(role, count.to_string());
    }
    line
}

/// Returns the lines that describe every settlement report, for a wide window.
pub fn settlement_report_list_lines(all: &Reconciliation, at: Instant) -> Vec<Line> {
    let mut lines = Vec::new();
    for report in &all.reports {
        let share = format_matched_line_percentage(report.matched, report.lines)
            .unwrap_or_else(|| "no lines".to_owned());
        lines.push(Line::plain(format!(" {}", report.name)));
        lines.push(Line::new(
            StyleRole::Dim,
            format!("   {} · {} lines · {share}", report.provider, report.lines),
        ));
        if let Some((from, to)) = report.from.zip(report.to) {
            let [from, to] = [from, to].map(|time| format_hh_mm_dated_unless_today(time, at));
            lines.push(Line::new(StyleRole::Dim, format!("   {from} to {to}")));
        }
        lines.push(Line::new(
            StyleRole::Dim,
            format!("   {}", describe_settlement_totals(report)),
        ));
    }
    lines
}
