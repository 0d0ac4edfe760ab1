//! Tab 5, Invariants: the state of each rule, and the rows that violate it.
//!
//! ```text
//!    ID   INVARIANT                               STATE      ROWS  CHECKED
//! !! I3   every success has a done record         VIOLATED      2  7s ago
//!  ? I8   settlement equals our database          NOT KNOWN     -  why
//! ```

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState, position_after_motion};
use crate::navigation::{ScreenFocusTarget, ScreenId};
use crate::requests::UiRequests;
use crate::screen::level::{style_for_alarm_level, tab_sign};
use crate::sheet::{ExportSheet, cell_text_or_empty};
use crate::tab::{Screen, ScreenInfo};
use crate::ui::layout::{split_bottom, split_top};
use crate::ui::regions::Target;
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::panel::wrap_lines;
use crate::ui::widgets::rows::{
    self, data_unavailable_line, draw_screen_summary, span_or_placeholder,
};
use crate::ui::widgets::table::{Column, TableLayout};
use crate::ui::widgets::tabs::TabSign;
use crate::ui::{Canvas, Line, Span, StyleRole};
use controls::keymap::RowCommand;
use guard::acknowledgement::FindingToAcknowledge;
use monitor::snapshot::Snapshot;
use payments::ids::RecordId;
use payments::time::{Now, age, format_duration, format_hh_mm_dated_unless_today};
use reconcile::rule::{RuleCheckCoverage, RuleReport, RuleState, RuleViolation, Severity};
use reconcile::{ReconciliationFinding, is_live_reconciliation_rule};

const RULES_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::RULES,
    title: "Invariants",
    word: "invariants",
    says: "Invariants: checks that the money is correct right now",
    queries: &["rules"],
};

/// The rows that the list of rules keeps, with its heading, while the cursor is among the violations.
const MIN_CHECK_ROWS: usize = 3;

/// The state of the Rules screen: the list of rules, and the cursor among the violations of the open rule.
#[derive(Debug, Clone, Default)]
pub struct RulesScreenState {
    pub list: ListState<String>,
    /// The index of the violation under the cursor, while a rule is open.
    pub row: Option<usize>,
}

fn selected_rule_report<'a>(
    data: &'a ConsoleData,
    state: &RulesScreenState,
) -> Option<&'a RuleReport> {
    let id = state.list.cursor()?;
    data.snapshot()?.rules.iter().find(|r| &r.rule.id == id)
}

fn rule_urgency_rank(report: &RuleReport) -> u8 {
    match (&report.state, report.rule.severity) {
        (RuleState::Violated { .. }, Severity::Critical) => 0,
        (RuleState::Violated { .. }, Severity::Caution | Severity::Unclear) => 1,
        (RuleState::NotKnown { .. }, _) => 2,
        (RuleState::Holds { .. }, _) => 3,
        (RuleState::Off { .. }, _) => 4,
    }
}

impl RulesScreenState {
    /// Returns the height of the selected rule's panel. Of the two lists, the one with the cursor gets most of the rows.
    fn detail_height(&self, data: &ConsoleData, canvas: &Canvas<'_>, area: Rect, now: Now) -> u16 {
        let Some(report) = selected_rule_report(data, self) else {
            return 0;
        };
        let sentence = Panel::wrap(canvas, area, &[rule_sentence_line(report)]).len();
        let below = match &report.state {
            RuleState::Violated { breaches, .. } => match rows::table_layout_for_area(area) {
                TableLayout::Rows => {
                    // A selected finding has a link to the provider's dashboard.
                    let has_link =
                        self.row.is_some() && is_live_reconciliation_rule(&report.rule.id);
                    breaches.len() + 1 + usize::from(has_link)
                }
                TableLayout::Cards => breaches.len() * 2 + 1,
            },
            RuleState::Holds { .. } | RuleState::NotKnown { .. } | RuleState::Off { .. } => {
                Panel::wrap(canvas, area, &state_lines(data, report, now)).len()
            }
        };
        let most = match self.row {
            Some(_) => area
                .height
                .saturating_sub(Panel::height_for(canvas, MIN_CHECK_ROWS)),
            None if report.violations().is_empty() => area.height / 2,
            None => (area.height / 3).max(Panel::height_for(canvas, sentence + 2)),
        };
        Panel::height_for(canvas, sentence + below).min(most)
    }
}

impl Screen for RulesScreenState {
    fn name(&self) -> ScreenInfo {
        RULES_TAB_INFO
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn target(&self, data: &ConsoleData) -> Option<RecordId> {
        let breach = selected_rule_report(data, self)?
            .violations()
            .get(self.row?)?;
        Some(RecordId {
            scope: breach.scope.clone()?,
            key: breach.key.clone()?,
        })
    }

    fn finding(&self, data: &ConsoleData) -> Option<FindingToAcknowledge> {
        let report = selected_rule_report(data, self)?;
        let breach = report.violations().get(self.row?)?;
        match finding_for_violation(data, report, breach) {
            Some(finding) => Some(finding.into()),
            None => FindingToAcknowledge::for_violation(&report.rule.id, breach),
        }
    }

    fn focus(&mut self, _: &ConsoleData, focus: ScreenFocusTarget) {
        if let ScreenFocusTarget::Rule(id) = focus {
            self.list.select(&id);
            self.row = Some(0);
        }
    }

    /// Exports the violations of the rule under the cursor, or the list of rules if it has none.
    fn sheet(&self, data: &ConsoleData, now: Now) -> Option<ExportSheet> {
        let Some(broken) =
            selected_rule_report(data, self).filter(|report| !report.violations().is_empty())
        else {
            // Scripts read the exported file by its headings.
            let mut columns = RULE_COLUMNS.to_vec();
            if let Some(sentence) = columns.get_mut(1) {
                sentence.title = "RULE IN WORDS";
            }
            return Some(ExportSheet::from_table(
                "rules",
                &columns,
                data.snapshot()?
                    .rules
                    .iter()
                    .map(|one| rule_row_cells(data, one, now)),
            ));
        };
        let row = |RuleViolation {
                       scope,
                       key,
                       order,
                       payment,
                       reference,
                       money,
                       at,
                       detail,
                   }| {
            let rule = broken.rule.id.clone();
            vec![
                rule,
                cell_text_or_empty(scope),
                cell_text_or_empty(key),
                cell_text_or_empty(order),
                cell_text_or_empty(payment),
                cell_text_or_empty(reference),
                cell_text_or_empty(money),
                cell_text_or_empty(at),
                detail,
            ]
        };
        Some(ExportSheet::new(
            "breaches",
            "rule,scope,key,order,payment,ref,amount,at,what",
            broken.violations().iter().cloned().map(row),
        ))
    }

    fn sync(&mut self, data: &ConsoleData, reading: KeepRowsInPlace) {
        let Some(snapshot) = data.snapshot() else {
            return;
        };
        let mut reports: Vec<&RuleReport> = snapshot.rules.iter().collect();
        reports.sort_by_key(|r| rule_urgency_rank(r));
        self.list
            .sync_rows(reports.iter().map(|r| r.rule.id.clone()).collect(), reading);
        let under = selected_rule_report(data, self);
        self.row = self
            .row
            .filter(|row| under.is_some_and(|report| *row < report.violations().len()));
        // Pressing 5 and Enter must open the violation, so move the cursor off a rule that has
        // none.
        if reading == KeepRowsInPlace::No
            && under.is_some_and(|report| rule_urgency_rank(report) > 1)
            && let Some(worst) = reports
                .first()
                .filter(|report| rule_urgency_rank(report) < 2)
        {
            self.list.select(&worst.rule.id);
        }
    }

    fn sign(&self, data: &ConsoleData) -> TabSign {
        tab_sign(data.invariant_signal().level())
    }

    /// The violations are numbered after the rules.
    fn select_row(&mut self, index: usize) {
        self.list.go_to(index);
        self.row = index.checked_sub(self.list.row_order().len());
    }

    fn on_command(
        &mut self,
        data: &ConsoleData,
        command: RowCommand,
        now: Now,
    ) -> Option<UiRequests> {
        let rows = selected_rule_report(data, self).map_or(0, |report| report.violations().len());
        self.row = match (command, self.row) {
            (RowCommand::Move(motion), Some(row)) => Some(position_after_motion(
                row,
                motion,
                5,
                rows.saturating_sub(1),
            )),
            (RowCommand::Enter, None) if rows == 0 => {
                return Some(UiRequests::info_notice(
                    "This rule has no violations to show.",
                    now,
                ));
            }
            (RowCommand::Enter, None) => Some(0),
            (RowCommand::Back, Some(_)) => None,
            _ => return None,
        };
        Some(UiRequests::none())
    }

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(snapshot) = data.snapshot() else {
            return canvas.draw_line(
                area,
                &data_unavailable_line("the rules", "no data from the database yet"),
            );
        };
        let panel = Panel::new("Invariants")
            .with_alarm(style_for_alarm_level(data.invariant_signal().level()));
        let rest = draw_screen_summary(
            canvas,
            area,
            &panel,
            &rules_header_lines(data, snapshot, now),
        );
        let (list, detail) = split_bottom(rest, self.detail_height(data, canvas, rest, now));
        let list = Panel::new("Checks").draw_for_rows(canvas, list);
        let row = |id: &String| {
            snapshot
                .rules
                .iter()
                .find(|r| r.rule.id == *id)
                .map(|r| rule_row_cells(data, r, now))
        };
        rows::draw_panel_rows(
            canvas,
            list,
            RULE_COLUMNS,
            (self.list.row_order(), self.list.cursor_index()),
            row,
        );
        if let Some(report) = selected_rule_report(data, self) {
            let detail = Panel::new("Selected").draw_for_rows(canvas, detail);
            draw_violations(data, report, self.row, canvas, detail, now);
            let rules = self.list.row_order().len();
            canvas
                .regions
                .retarget_rows(detail, |index| Some(Target::Row(rules + index)));
        }
    }
}

const RULE_COLUMNS: &[Column] = &[
    Column::for_text("ID", 3, 0),
    Column::for_text("INVARIANT", 39, 1).with_max_width(110),
    Column::for_text("STATE", 9, 1),
    Column::for_numbers("ROWS", 6, 2),
    Column::for_text("CHECKED", 8, 3).with_max_width(10),
];

const RECORD_VIOLATION_COLUMNS: &[Column] = &[
    Column::for_ids("SCOPE", 9, 2).with_max_width(16),
    Column::for_ids("KEY", 10, 0).with_max_width(24),
    Column::for_ids("PAYMENT", 9, 4).with_max_width(20),
    Column::for_numbers("AMOUNT", 12, 1),
    Column::for_text("SINCE", 6, 3),
    Column::for_text("WHAT", 20, 1).with_max_width(80),
];

/// The columns of the table of violations when no idempotency records are mapped.
const PAYMENT_VIOLATION_COLUMNS: &[Column] = &[
    Column::for_ids("ORDER", 8, 0).with_max_width(24),
    Column::for_numbers("AMOUNT", 12, 1),
    Column::for_text("SINCE", 6, 3).with_max_width(17),
    Column::for_text("WHAT", 20, 1).with_max_width(80),
];

fn rules_header_lines(data: &ConsoleData, snapshot: &Snapshot, now: Now) -> Vec<Line> {
    let all = snapshot
        .rules
        .iter()
        .filter(|r| !matches!(r.state, RuleState::Off { .. }))
        .count();
    let mut violated: Vec<&RuleReport> = snapshot
        .rules
        .iter()
        .filter(|r| rule_urgency_rank(r) < 2)
        .collect();
    // The headline describes the first row of the table.
    violated.sort_by_key(|r| rule_urgency_rank(r));
    let unjudged = snapshot
        .rules
        .iter()
        .filter(|r| rule_urgency_rank(r) == 2)
        .count();
    let mut lines = Vec::new();
    match violated.first() {
        Some(first) => {
            let critical = violated.iter().any(|r| rule_urgency_rank(r) == 0);
            let (sign, role) = if critical {
                ("!!", StyleRole::Critical)
            } else {
                (" !", StyleRole::Caution)
            };
            let when = match &first.state {
                RuleState::Violated { since: when, .. } => {
                    format!(
                        "since {}",
                        format_hh_mm_dated_unless_today(*when, data.database_time_for_ages(now))
                    )
                }
                RuleState::Holds { .. } | RuleState::NotKnown { .. } | RuleState::Off { .. } => {
                    String::new()
                }
            };
            let money = first.total_violation_amount();
            let money = if money.is_empty() {
                String::new()
            } else if first.may_be_truncated() {
                format!("At least {money} · ")
            } else {
                format!("{money} · ")
            };
            let count = format!("{sign} {} of {all} invariants VIOLATED", violated.len());
            let id = &first.rule.id;
            lines.push(Line::new(role, count).append_plain(format!("   {id}: {money}{when}")));
            lines.push(Line::plain(format!("   Do next: {}", first.rule.next)));
            let runbook = data.setup.team.runbooks.get(&first.rule.id);
            lines.extend(
                runbook.map(|text| Line::new(StyleRole::Dim, "   runbook ").append_plain(text)),
            );
        }
        None if unjudged == 0 && all > 0 && count_partly_checked_rules(snapshot) == 0 => {
            lines.push(Line::new(
                StyleRole::Good,
                format!("ok All {all} invariants were checked. No violations."),
            ));
        }
        None if unjudged == 0 && all > 0 => lines.push(
            Line::new(
                StyleRole::Good,
                format!("ok No violations of the {all} invariants in recent rows."),
            )
            .append_plain(" Older rows are not checked (passed*)."),
        ),
        None if all == unjudged => {
            lines.push(
                Line::new(StyleRole::Unknown, " ? NOT KNOWN")
                    .append_plain("  No rule could be checked."),
            );
        }
        None => lines.push(
            Line::new(StyleRole::Unknown, " ? NOT KNOWN").append_plain(format!(
                "  None of the {} rules that could be checked is violated.",
                all - unjudged
            )),
        ),
    }
    if unjudged > 0 {
        lines.push(
            Line::new(StyleRole::Unknown, format!(" ? {unjudged} NOT KNOWN"))
                .append_plain(": could not be checked, so there may be violations."),
        );
    }
    lines
}

/// Counts the rules that have not read all rows.
fn count_partly_checked_rules(snapshot: &Snapshot) -> usize {
    snapshot
        .rules
        .iter()
        .filter_map(RuleReport::checked_back_to)
        .count()
}

fn rule_row_cells(data: &ConsoleData, report: &RuleReport, now: Now) -> Vec<Span> {
    let span = |role: StyleRole, text: String| Span { role, text };
    let at = data.database_time_for_ages(now);
    let ago = |when| format!("{} ago", format_duration(age(when, at)));
    let (sign, role, word, rows, checked) = match &report.state {
        RuleState::Holds {
            checked_at,
            reach: RuleCheckCoverage::Since(_),
        } => (
            "ok",
            StyleRole::Good,
            "passed*",
            "0".into(),
            ago(*checked_at),
        ),
        RuleState::Holds {
            checked_at,
            reach: RuleCheckCoverage::All(_) | RuleCheckCoverage::Index(_),
        } => (
            "ok",
            StyleRole::Good,
            "passed",
            "0".into(),
            ago(*checked_at),
        ),
        RuleState::Violated { checked_at, .. } => {
            let (sign, role) = match report.rule.severity {
                Severity::Critical => ("!!", StyleRole::Critical),
                Severity::Caution => (" !", StyleRole::Caution),
                Severity::Unclear => (" ?", StyleRole::Unknown),
            };
            (
                sign,
                role,
                "VIOLATED",
                report.violation_count_label(),
                ago(*checked_at),
            )
        }
        RuleState::NotKnown { .. } => (
            " ?",
            StyleRole::Unknown,
            if data
                .snapshot()
                .is_some_and(|snapshot| snapshot.is_checking_rule(report))
            {
                "checking"
            } else {
                "NOT KNOWN"
            },
            "-".into(),
            "-".into(),
        ),
        RuleState::Off { .. } => ("  ", StyleRole::Dim, "off", "-".into(), "-".into()),
    };
    vec![
        span(
            if role == StyleRole::Good {
                StyleRole::Ok
            } else {
                role
            },
            sign.into(),
        ),
        span(role, report.rule.id.clone()),
        span(StyleRole::Normal, report.rule.sentence.clone()),
        span(role, word.into()),
        span(role, rows),
        span(StyleRole::Normal, checked),
    ]
}

fn rule_sentence_line(report: &RuleReport) -> Line {
    let rule = &report.rule;
    let line =
        Line::new(StyleRole::Heading, format!(" {}  ", rule.id)).append_plain(&rule.sentence);
    if rule.id.starts_with('I') || is_live_reconciliation_rule(&rule.id) {
        return line;
    }
    line.append_styled(StyleRole::Dim, format!("  From {}.", rule.file))
}

/// Explains why a rule has no violations to show.
fn state_lines(data: &ConsoleData, report: &RuleReport, now: Now) -> Vec<Line> {
    let at = data.database_time_for_ages(now);
    match &report.state {
        RuleState::NotKnown { why } => vec![
            Line::new(StyleRole::Unknown, " ? NOT KNOWN").append_plain(format!(": {why}")),
            Line::new(
                StyleRole::Dim,
                " NOT KNOWN means that the rule could not be checked. It may still be violated.",
            ),
        ],
        RuleState::Off { why } => vec![Line::new(StyleRole::Dim, format!(" off: {why}"))],
        RuleState::Holds { reach, .. } => {
            let reach = match reach {
                RuleCheckCoverage::Since(back_to) => {
                    format!(
                        "No violations since {}. Older finished rows are not checked. For them, run: unstuck check --audit",
                        format_hh_mm_dated_unless_today(*back_to, at)
                    )
                }
                RuleCheckCoverage::All(_) if is_live_reconciliation_rule(&report.rule.id) => {
                    let summaries = data.snapshot().into_iter().flat_map(|seen| &seen.live);
                    let sentences = summaries.filter_map(|summary| summary.summary_sentence(at));
                    sentences.map(|sentence| sentence + ". ").collect()
                }
                RuleCheckCoverage::All(when) => format!(
                    "No violations in any row, as of {} ago.",
                    format_duration(age(*when, at))
                ),
                RuleCheckCoverage::Index(name) => {
                    format!("The unique index {name} prevents all violations.")
                }
            };
            vec![Line::new(StyleRole::Dim, format!(" {reach}"))]
        }
        RuleState::Violated { .. } => Vec::new(),
    }
}

/// Draws the violations of the rule under the cursor, or explains why there are none.
fn draw_violations(
    data: &ConsoleData,
    report: &RuleReport,
    selected: Option<usize>,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let full = wrap_lines(
        &[rule_sentence_line(report)],
        usize::from(area.width),
        canvas,
    );
    let height = u16::try_from(full.len()).unwrap_or(1);
    let (head, area) = split_top(area, height);
    canvas.draw_lines(head, &full);
    let at = data.database_time_for_ages(now);
    match &report.state {
        RuleState::Holds { .. } | RuleState::NotKnown { .. } | RuleState::Off { .. } => {
            let lines = state_lines(data, report, now);
            canvas.draw_lines(area, &wrap_lines(&lines, usize::from(area.width), canvas));
        }
        RuleState::Violated { breaches, .. } => {
            let row = |b: &RuleViolation| {
                let RuleViolation {
                    scope,
                    key,
                    payment,
                    reference,
                    money,
                    detail,
                    ..
                } = b.clone();
                let (key, when) = (
                    key.map(|key| key.to_string()).or(reference),
                    b.at.map(|when| format_hh_mm_dated_unless_today(when, at)),
                );
                let ids = if data.has_idempotency_table() {
                    vec![
                        span_or_placeholder(scope, "-"),
                        span_or_placeholder(key, "-"),
                        span_or_placeholder(payment, "-"),
                    ]
                } else {
                    vec![span_or_placeholder(
                        data.order_number(b.order.as_ref()).or(key),
                        "-",
                    )]
                };
                Some(
                    std::iter::once(rows::styled_span(StyleRole::Normal, ""))
                        .chain(ids)
                        .chain([
                            span_or_placeholder(money, "-"),
                            span_or_placeholder(when, "-"),
                            rows::styled_span(StyleRole::Normal, detail),
                        ])
                        .collect(),
                )
            };
            let chosen = selected.and_then(|row| breaches.get(row));
            let finding = chosen.and_then(|breach| finding_for_violation(data, report, breach));
            let link = finding.and_then(|one| one.dashboard.as_deref());
            let link = crate::dashboard::dashboard_link_lines(link.as_slice());
            let (head, area) = split_top(area, u16::from(!link.is_empty()));
            canvas.draw_lines(head, &link);
            let columns = if data.has_idempotency_table() {
                RECORD_VIOLATION_COLUMNS
            } else {
                PAYMENT_VIOLATION_COLUMNS
            };
            rows::draw_panel_rows(canvas, area, columns, (breaches, selected), row);
        }
    }
}

/// Returns the live reconciliation finding that corresponds to a rule violation.
fn finding_for_violation<'w>(
    data: &'w ConsoleData,
    report: &RuleReport,
    breach: &RuleViolation,
) -> Option<&'w ReconciliationFinding> {
    let mut findings = data.snapshot()?.open_findings();
    findings.find(|one| one.kind.rule_id() == report.rule.id && one.to_rule_violation() == *breach)
}
