//! Tab 5, Rules: the state of each rule, and the rows that violate it.
//!
//! ```text
//!    ID   RULE IN WORDS                           STATE      ROWS  CHECKED
//! !! I3   every success has a done record         VIOLATED      2  7s ago
//!  ? I8   settlement equals our database          NOT KNOWN     -  why
//! ```

use ratatui::layout::Rect;

use crate::keys::keymap::RowCommand;
use crate::list::Cursor;
use crate::list::{ListState, Reading, moved};
use crate::out::Out;
use crate::place::{Focus, ScreenId};
use crate::sheet::{Sheet, cell};
use crate::tab::{Name, Screen};
use crate::ui::layout::{LayoutSize, bottom, top};
use crate::ui::widgets::panel::wrapped;
use crate::ui::widgets::rows::{self, not_known, or, sentence};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Role, Span};
use crate::world::World;
use guard::acknowledgement::Subject;
use monitor::snapshot::Snapshot;
use payments::ids::RecordId;
use payments::live::{Finding, is_live_rule};
use payments::rule::{Breach, Reach, RuleReport, RuleState, Severity};
use payments::time::{Now, age, format_duration, since};

const NAME: Name = Name {
    id: ScreenId::RULES,
    titles: ["Rules", "Rules"],
    word: "invariants",
    says: "Rules: checks that the money is correct right now",
    queries: &["rules"],
};

/// Rules, and the rows of the rule that is open.
#[derive(Debug, Clone, Default)]
pub struct RulesScreenState {
    pub list: ListState<String>,
    /// The row under the cursor inside an open rule.
    pub row: Option<usize>,
}

fn report<'a>(world: &'a World, state: &RulesScreenState) -> Option<&'a RuleReport> {
    let id = state.list.cursor()?;
    world.snapshot()?.rules.iter().find(|r| &r.rule.id == id)
}

fn rank(report: &RuleReport) -> u8 {
    match (&report.state, report.rule.severity) {
        (RuleState::Violated { .. }, Severity::Critical) => 0,
        (RuleState::Violated { .. }, Severity::Caution | Severity::Unclear) => 1,
        (RuleState::NotKnown { .. }, _) => 2,
        (RuleState::Holds { .. }, _) => 3,
        (RuleState::Off { .. }, _) => 4,
    }
}

impl Screen for RulesScreenState {
    fn name(&self) -> Name {
        NAME
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn target(&self, world: &World) -> Option<RecordId> {
        let breach = report(world, self)?.breaches().get(self.row?)?;
        Some(RecordId {
            scope: breach.scope.clone()?,
            key: breach.key.clone()?,
        })
    }

    fn finding(&self, world: &World) -> Option<Subject> {
        let report = report(world, self)?;
        let breach = report.breaches().get(self.row?)?;
        finding_of(world, report, breach).map(Subject::from)
    }

    fn focus(&mut self, _: &World, focus: Focus) {
        if let Focus::Rule(id) = focus {
            self.list.select(&id);
            self.row = Some(0);
        }
    }

    /// Exports the violations of the rule under the cursor, or the list of rules if it has none.
    fn sheet(&self, world: &World, now: Now) -> Option<Sheet> {
        let Some(broken) = report(world, self).filter(|report| !report.breaches().is_empty())
        else {
            return Some(Sheet::from_table(
                "rules",
                COLUMNS,
                world
                    .snapshot()?
                    .rules
                    .iter()
                    .map(|one| cells(world, one, now)),
            ));
        };
        let row = |Breach {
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
                cell(scope),
                cell(key),
                cell(order),
                cell(payment),
                cell(reference),
                cell(money),
                cell(at),
                detail,
            ]
        };
        Some(Sheet::new(
            "breaches",
            "rule,scope,key,order,payment,ref,amount,at,what",
            broken.breaches().iter().cloned().map(row),
        ))
    }

    fn sync(&mut self, world: &World, reading: Reading) {
        let Some(snapshot) = world.snapshot() else {
            return;
        };
        let mut reports: Vec<&RuleReport> = snapshot.rules.iter().collect();
        reports.sort_by_key(|r| rank(r));
        self.list
            .sync(reports.iter().map(|r| r.rule.id.clone()).collect(), reading);
        let under = report(world, self);
        self.row = self
            .row
            .filter(|row| under.is_some_and(|report| *row < report.breaches().len()));
        // Pressing 5 and Enter must open the violation, so move the cursor off a rule that has
        // none.
        if reading == Reading::No
            && under.is_some_and(|report| rank(report) > 1)
            && let Some(worst) = reports.first().filter(|report| rank(report) < 2)
        {
            self.list.select(&worst.rule.id);
        }
    }

    fn count(&self, world: &World) -> (String, Role) {
        let Some(snapshot) = world.snapshot() else {
            return ("?".into(), Role::Unknown);
        };
        let ranks: Vec<u8> = snapshot.rules.iter().map(rank).collect();
        let violated = ranks.iter().filter(|r| **r < 2).count();
        match (
            violated,
            ranks.contains(&0),
            ranks.contains(&2) || ranks.is_empty(),
        ) {
            (1.., true, _) => (violated.to_string(), Role::Critical),
            (1.., false, _) => (violated.to_string(), Role::Caution),
            (0, _, true) => ("?".into(), Role::Unknown),
            (0, _, false) => ("0".into(), Role::Normal),
        }
    }

    fn on_command(&mut self, world: &World, command: RowCommand, now: Now) -> Option<Out> {
        let rows = report(world, self).map_or(0, |report| report.breaches().len());
        self.row = match (command, self.row) {
            (RowCommand::Move(motion), Some(row)) => {
                Some(moved(row, motion, 5, rows.saturating_sub(1)))
            }
            (RowCommand::Enter, None) if rows == 0 => {
                return Some(Out::info("This rule has no violations to show.", now));
            }
            (RowCommand::Enter, None) => Some(0),
            (RowCommand::Back, Some(_)) => None,
            _ => return None,
        };
        Some(Out::none())
    }

    fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(snapshot) = world.snapshot() else {
            return canvas.line(
                area,
                &not_known("the rules", "no data from the database yet"),
            );
        };
        let rest = sentence(canvas, area, &head(world, snapshot, now));
        let rows_below = report(world, self).map_or(0, |r| r.breaches().len()).max(1);
        let wanted = u16::try_from(rows_below)
            .unwrap_or(u16::MAX)
            .saturating_add(4);
        let most = if canvas.room() == LayoutSize::Card {
            rest.height / 3
        } else {
            rest.height / 2
        };
        let (list, detail) = bottom(rest, wanted.min(most));
        let row = |id: &String| {
            snapshot
                .rules
                .iter()
                .find(|r| r.rule.id == *id)
                .map(|r| cells(world, r, now))
        };
        rows::draw(
            canvas,
            list,
            COLUMNS,
            (self.list.order(), self.list.position()),
            row,
        );
        if let Some(report) = report(world, self) {
            breaches(world, report, self.row, canvas, detail, now);
        }
    }
}

const COLUMNS: &[Column] = &[
    Column::text("ID", 3, 0),
    Column::text("RULE IN WORDS", 41, 1).up_to(80),
    Column::text("STATE", 9, 1),
    Column::numbers("ROWS", 6, 2),
    Column::text("CHECKED", 8, 3),
];

const ROW_COLUMNS: &[Column] = &[
    Column::ids("SCOPE", 9, 2).up_to(16),
    Column::ids("KEY", 10, 0).up_to(24),
    Column::ids("PAYMENT", 9, 4).up_to(20),
    Column::numbers("AMOUNT", 12, 1),
    Column::text("SINCE", 6, 3),
    Column::text("WHAT", 20, 1).up_to(80),
];

/// The columns where no idempotency records are mapped.
const PAYMENT_COLUMNS: &[Column] = &[
    Column::ids("ORDER", 8, 0).up_to(24),
    Column::numbers("AMOUNT", 12, 1),
    Column::text("SINCE", 6, 3).up_to(17),
    Column::text("WHAT", 20, 1).up_to(80),
];

fn head(world: &World, snapshot: &Snapshot, now: Now) -> Vec<Line> {
    let all = snapshot
        .rules
        .iter()
        .filter(|r| !matches!(r.state, RuleState::Off { .. }))
        .count();
    let mut violated: Vec<&RuleReport> = snapshot.rules.iter().filter(|r| rank(r) < 2).collect();
    // The headline describes the first row of the table.
    violated.sort_by_key(|r| rank(r));
    let unjudged = snapshot.rules.iter().filter(|r| rank(r) == 2).count();
    let mut lines = Vec::new();
    match violated.first() {
        Some(first) => {
            let critical = violated.iter().any(|r| rank(r) == 0);
            let (sign, role) = if critical {
                ("!!", Role::Critical)
            } else {
                (" !", Role::Caution)
            };
            lines.push(
                Line::new(
                    role,
                    format!("{sign} {} of {all} rules VIOLATED", violated.len()),
                )
                .then(format!(": {}", first.rule.sentence)),
            );
            let when = match &first.state {
                RuleState::Violated { since: when, .. } => {
                    format!("since {}", since(*when, world.db_now(now)))
                }
                RuleState::Holds { .. } | RuleState::NotKnown { .. } | RuleState::Off { .. } => {
                    String::new()
                }
            };
            let money = first.money();
            let money = if money.is_empty() {
                String::new()
            } else if first.may_be_truncated() {
                format!("At least {money} · ")
            } else {
                format!("{money} · ")
            };
            lines.push(Line::plain(format!(
                "   {money}{when} · Do next: {}",
                first.rule.next
            )));
            let runbook = world.setup.team.runbooks.get(&first.rule.id);
            lines.extend(runbook.map(|text| Line::new(Role::Dim, "   runbook ").then(text)));
        }
        None if unjudged == 0 && all > 0 && unaudited(snapshot) == 0 => {
            lines.push(Line::new(
                Role::Good,
                format!("ok All {all} rules were checked. No violations."),
            ));
        }
        None if unjudged == 0 && all > 0 => lines.push(
            Line::new(
                Role::Good,
                format!("ok No violations of the {all} rules in recent rows."),
            )
            .then(format!(
                " {} are still checking older rows (passed*).",
                unaudited(snapshot)
            )),
        ),
        None if all == unjudged => {
            lines
                .push(Line::new(Role::Unknown, " ? NOT KNOWN").then("  No rule could be checked."));
        }
        None => lines.push(Line::new(Role::Unknown, " ? NOT KNOWN").then(format!(
            "  None of the {} rules that could be checked is violated.",
            all - unjudged
        ))),
    }
    if unjudged > 0 {
        lines.push(
            Line::new(Role::Unknown, format!(" ? {unjudged} NOT KNOWN"))
                .then(": could not be checked, so there may be violations."),
        );
    }
    lines
}

/// Rules that have not read all rows yet.
fn unaudited(snapshot: &Snapshot) -> usize {
    snapshot.rules.iter().filter_map(RuleReport::since).count()
}

fn cells(world: &World, report: &RuleReport, now: Now) -> Vec<Span> {
    let span = |role: Role, text: String| Span { role, text };
    let at = world.db_now(now);
    let ago = |when| format!("{} ago", format_duration(age(when, at)));
    let (sign, role, word, rows, checked) = match &report.state {
        RuleState::Holds {
            checked_at,
            reach: Reach::Since(_),
        } => ("ok", Role::Good, "passed*", "0".into(), ago(*checked_at)),
        RuleState::Holds {
            checked_at,
            reach: Reach::All(_) | Reach::Index(_),
        } => ("ok", Role::Good, "passed", "0".into(), ago(*checked_at)),
        RuleState::Violated { checked_at, .. } => {
            let (sign, role) = match report.rule.severity {
                Severity::Critical => ("!!", Role::Critical),
                Severity::Caution => (" !", Role::Caution),
                Severity::Unclear => (" ?", Role::Unknown),
            };
            (sign, role, "VIOLATED", report.count(), ago(*checked_at))
        }
        RuleState::NotKnown { .. } => (" ?", Role::Unknown, "NOT KNOWN", "-".into(), "-".into()),
        RuleState::Off { .. } => ("  ", Role::Dim, "off", "-".into(), "-".into()),
    };
    vec![
        span(role, sign.into()),
        span(role, report.rule.id.clone()),
        span(Role::Normal, report.rule.sentence.clone()),
        span(role, word.into()),
        span(role, rows),
        span(Role::Normal, checked),
    ]
}

/// Draws the violations of the rule under the cursor, or explains why there are none.
fn breaches(
    world: &World,
    report: &RuleReport,
    selected: Option<usize>,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let (_, area) = top(area, u16::from(area.height > 6));
    let full = Line::new(Role::Heading, format!(" {}  ", report.rule.id))
        .then(report.rule.sentence.clone());
    let is_built_in = report.rule.id.starts_with('I') || is_live_rule(&report.rule.id);
    let source = Some(&report.rule.file).filter(|_| !is_built_in);
    let full = full.and(
        Role::Dim,
        source
            .map(|source| format!("  From {source}."))
            .unwrap_or_default(),
    );
    let full = wrapped(&[full], usize::from(area.width), canvas);
    let height = u16::try_from(full.len()).unwrap_or(1);
    let (head, area) = top(area, height);
    canvas.lines(head, &full);
    let at = world.db_now(now);
    match &report.state {
        RuleState::NotKnown { why } => {
            let lines = [
                Line::new(Role::Unknown, " ? NOT KNOWN").then(format!(": {why}")),
                Line::new(
                    Role::Dim,
                    " NOT KNOWN means that the rule could not be checked. It may still be \
                     violated.",
                ),
            ];
            let lines = wrapped(&lines, usize::from(area.width), canvas);
            canvas.lines(area, &lines);
        }
        RuleState::Off { why } => {
            let why = wrapped(
                &[Line::new(Role::Dim, format!(" off: {why}"))],
                usize::from(area.width),
                canvas,
            );
            canvas.lines(area, &why);
        }
        RuleState::Holds { reach, .. } => {
            let reach = match reach {
                Reach::Since(back_to) => {
                    format!(
                        "No violations since {}. Older rows are still being checked.",
                        since(*back_to, at)
                    )
                }
                Reach::All(_) if is_live_rule(&report.rule.id) => {
                    let summaries = world.snapshot().into_iter().flat_map(|seen| &seen.live);
                    let sentences = summaries.filter_map(|summary| summary.sentence(at));
                    sentences.map(|one| one + ". ").collect()
                }
                Reach::All(when) => format!(
                    "No violations in any row, as of {} ago.",
                    format_duration(age(*when, at))
                ),
                Reach::Index(name) => format!("The unique index {name} prevents all violations."),
            };
            canvas.line(area, &Line::new(Role::Dim, format!(" {reach}")));
        }
        RuleState::Violated { breaches, .. } => {
            let row = |b: &Breach| {
                let Breach {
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
                    b.at.map(|when| since(when, at)),
                );
                let ids = if world.has_records() {
                    vec![or(scope, "-"), or(key, "-"), or(payment, "-")]
                } else {
                    vec![or(world.order_number(b.order.as_ref()).or(key), "-")]
                };
                Some(
                    std::iter::once(rows::span(Role::Normal, ""))
                        .chain(ids)
                        .chain([
                            or(money, "-"),
                            or(when, "-"),
                            rows::span(Role::Normal, detail),
                        ])
                        .collect(),
                )
            };
            let chosen = selected.and_then(|row| breaches.get(row));
            let finding = chosen.and_then(|breach| finding_of(world, report, breach));
            let link = finding.and_then(|one| one.dashboard.as_deref());
            let link = crate::dashboard::lines(link.as_slice());
            let (head, area) = top(area, u16::from(!link.is_empty()));
            canvas.lines(head, &link);
            let columns = if world.has_records() {
                ROW_COLUMNS
            } else {
                PAYMENT_COLUMNS
            };
            rows::draw(canvas, area, columns, (breaches, selected), row);
        }
    }
}

/// Returns the finding of live reconciliation that a violation stands for.
fn finding_of<'w>(world: &'w World, report: &RuleReport, breach: &Breach) -> Option<&'w Finding> {
    let mut findings = world.snapshot()?.live.iter().flat_map(|one| &one.findings);
    findings.find(|one| one.kind.rule() == report.rule.id && one.breach() == *breach)
}
