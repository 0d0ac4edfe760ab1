//! The summary above the breaks: the reports, the matched share, and the breaks by kind and age.

use ratatui::layout::Rect;

use super::SettlementScreenState;
use super::summary::{meaning, sign_of};
use super::weigh::{AGES, OLD, by_age, matched, since_of, total_differences};
use crate::screen::records::Order;
use crate::ui::widgets::rows::{self, span};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Role, Span};
use crate::world::World;
use payments::money::Totals;
use payments::settlement::{Break, BreakKind, Reconciliation, Report};
use payments::text::glyphs::Charset;
use payments::text::wide::{Keep, cut};
use payments::time::{Instant, Now, age, format_duration, since};

/// Returns the instructions that are shown while no report is loaded.
pub fn no_report() -> Vec<Line> {
    vec![
        Line::new(Role::Unknown, " ? NOT KNOWN")
            .then("  No settlement report is loaded, so nothing was compared."),
        Line::plain("   To load one, run in a shell: unstuck reconcile --provider stripe FILE"),
        Line::new(
            Role::Dim,
            "   Other providers: unstuck reconcile --help. Loading a report changes no payment.",
        ),
    ]
}

/// Returns the summary lines of the screen.
pub fn lines(
    world: &World,
    all: &Reconciliation,
    state: &SettlementScreenState,
    charset: Charset,
    now: Now,
) -> Vec<Line> {
    let at = world.db_now(now);
    let mut lines = vec![reports_line(all, charset, at), breaks_line(all, at)];
    lines.extend(
        all.reports
            .first()
            .map(|newest| Line::new(Role::Dim, format!(" {}", describe_totals(newest)))),
    );
    if !all.breaks.is_empty() {
        lines.push(order_line(world, all, state));
    }
    lines.extend(rows::arrived(state.list.arrived(), "break", "breaks"));
    lines
}

/// The maximum width of a file name in the summary.
const NAME_WIDTH: usize = 34;

fn reports_line(all: &Reconciliation, charset: Charset, at: Instant) -> Line {
    let Some(newest) = all.reports.first() else {
        return Line::empty();
    };
    let name = cut(&newest.name, NAME_WIDTH, Keep::End, charset);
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

/// Returns the number of lines and of matched lines in all reports.
fn sums(all: &Reconciliation) -> (u64, u64) {
    let sum = |of: fn(&Report) -> u64| all.reports.iter().map(of).fold(0_u64, u64::saturating_add);
    (sum(|r| r.lines), sum(|r| r.matched))
}

fn breaks_line(all: &Reconciliation, at: Instant) -> Line {
    let (lines, fit) = sums(all);
    let share = match matched(fit, lines) {
        Some(share) => format!("Matched {share}"),
        None if lines == 0 => "No lines to match.".to_owned(),
        None => format!("Matched NOT KNOWN: {fit} of {lines} lines is impossible"),
    };
    let Some(oldest) = all.breaks.iter().map(since_of).min() else {
        return if fit == lines {
            Line::new(Role::Good, "ok No breaks.").then(format!("  {share}"))
        } else {
            Line::new(Role::Unknown, " ? No break is open")
                .then(format!(", but not every line matched. {share}"))
        };
    };
    let old = age(oldest, at) > OLD;
    let (sign, role) = if old {
        (" !", Role::Caution)
    } else {
        ("  ", Role::Normal)
    };
    let count = all.count();
    let noun = if all.breaks.len() == 1 {
        "break"
    } else {
        "breaks"
    };
    let at_least = if all.is_truncated { "at least " } else { "" };
    Line::new(role, format!("{sign} {count} {noun}")).then(format!(
        " · {at_least}{} · oldest {} · {share}",
        total_differences(all.breaks.iter()),
        format_duration(age(oldest, at))
    ))
}

/// Returns the line that replaces an empty list. It says "ok" only if every line matched.
pub fn nothing_open(all: &Reconciliation) -> Line {
    let (lines, fit) = sums(all);
    if fit == lines {
        Line::plain("ok Every line of the reports was compared, and matches.")
    } else {
        Line::new(Role::Unknown, " ? ")
            .then("The unmatched lines have since been settled, or are not listed here.")
    }
}

/// Describes a report's totals in each currency, and whether they equal the totals that it states.
pub fn describe_totals(report: &Report) -> String {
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

fn order_line(world: &World, all: &Reconciliation, state: &SettlementScreenState) -> Line {
    let glyphs = world.setup.look.glyphs;
    let arrow = match state.order {
        Order::Pressing => glyphs.order.0,
        Order::Reversed => glyphs.order.1,
    };
    let kind = state.kind.map_or("all", BreakKind::as_str);
    Line::new(Role::Dim, " Kind: ")
        .then(kind)
        .and(Role::Dim, " (f)   Sort: ")
        .then(format!("{} {arrow}", state.sort.as_str()))
        .and(
            Role::Dim,
            format!(
                " (o)   {} of {}, rows stay in place",
                state.list.order().len(),
                all.count()
            ),
        )
}

const KINDS: &[Column] = &[
    Column::text("KIND", 9, 0),
    Column::numbers("COUNT", 5, 0),
    Column::numbers("MONEY", 16, 1).up_to(44),
    Column::numbers("OLDEST", 6, 3),
    Column::text("MEANING", 32, 2),
];

/// Draws the table of kinds. Kinds without breaks are listed too, to show that they were counted.
pub fn kinds(
    canvas: &mut Canvas<'_>,
    area: Rect,
    all: &Reconciliation,
    shown: Option<BreakKind>,
    at: Instant,
) {
    let selected = shown.and_then(|kind| BreakKind::ALL.iter().position(|k| *k == kind));
    rows::draw(canvas, area, KINDS, (&BreakKind::ALL, selected), |kind| {
        Some(kind_cells(all, *kind, at))
    });
}

fn of_kind(all: &Reconciliation, kind: BreakKind) -> impl Iterator<Item = &Break> {
    all.breaks.iter().filter(move |one| one.kind == kind)
}

fn kind_cells(all: &Reconciliation, kind: BreakKind, at: Instant) -> Vec<Span> {
    let count = of_kind(all, kind).count();
    let (sign, role) = if count == 0 {
        ("  ", Role::Normal)
    } else {
        sign_of(kind)
    };
    let oldest = of_kind(all, kind)
        .map(since_of)
        .min()
        .map_or_else(|| "-".to_owned(), |when| format_duration(age(when, at)));
    let money = total_differences(of_kind(all, kind));
    vec![
        span(role, sign),
        span(role, kind.as_str()),
        span(role, count.to_string()),
        span(
            Role::Normal,
            if money.is_empty() {
                "-".to_owned()
            } else {
                money.to_string()
            },
        ),
        span(Role::Normal, oldest),
        span(Role::Dim, meaning(kind)),
    ]
}

/// Breaks by kind in one line, where there is no room for the table.
pub fn kinds_line(all: &Reconciliation) -> Line {
    let counts: Vec<String> = BreakKind::ALL
        .into_iter()
        .map(|kind| format!("{} {}", kind.as_str(), of_kind(all, kind).count()))
        .collect();
    Line::plain(format!("   {}", counts.join(" · ")))
}

/// Breaks by age in one line.
pub fn ages_line(all: &Reconciliation, at: Instant) -> Line {
    let mut line = Line::new(Role::Heading, "   AGE ");
    for (place, ((from, word), count)) in AGES.iter().zip(by_age(&all.breaks, at)).enumerate() {
        line.push(Role::Dim, if place == 0 { "  " } else { "   " });
        line.push(Role::Dim, format!("{word} "));
        let role = if count > 0 && *from >= OLD {
            Role::Caution
        } else {
            Role::Normal
        };
        line.push(role, count.to_string());
    }
    line
}

/// Every report, for the wide window.
pub fn reports(all: &Reconciliation, at: Instant) -> Vec<Line> {
    let mut lines = Vec::new();
    for report in &all.reports {
        let share = matched(report.matched, report.lines).unwrap_or_else(|| "no lines".to_owned());
        lines.push(Line::plain(format!(" {}", report.name)));
        lines.push(Line::new(
            Role::Dim,
            format!("   {} · {} lines · {share}", report.provider, report.lines),
        ));
        if let (Some(from), Some(to)) = (report.from, report.to) {
            lines.push(Line::new(
                Role::Dim,
                format!("   {} to {}", since(from, at), since(to, at)),
            ));
        }
        lines.push(Line::new(
            Role::Dim,
            format!("   {}", describe_totals(report)),
        ));
    }
    lines
}
