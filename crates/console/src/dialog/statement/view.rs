//! Draws the table of statements. Each line has one word for its state, and the cursor's line is explained below.

use ratatui::layout::Rect;
use safetext::wide::{Align, EndKeptOnTruncation, fit_to_width};

use super::{Entry, Stage, StatementDialog};
use crate::data::ConsoleData;
use crate::ui::widgets::panel::{draw_dialog_box, wrap_lines};
use crate::ui::widgets::table::{first_visible_row, selection_marker};
use crate::ui::{Canvas, Line, StyleRole};
use document::plan::stated::delay_text;
use payments::evidence::{Statement, StatementDoubt};
use payments::pool::{Pairing, PoolCharge, StatementRow, Suggestion};
use payments::time::format_time_of_day;

const HEADS: [&str; 7] = [
    "began", "order", "customer", "amount", "charge", "after", "",
];

/// The widths of the columns at 80 columns, and the most that a wider window adds to each.
const WIDTHS: [(usize, usize); 7] = [(9, 0), (8, 12), (11, 19), (10, 4), (14, 16), (7, 0), (8, 0)];
const NARROW_WIDTH: usize = 75;

/// The rows below the table, which explain the cursor's line.
const EXPLANATION_ROWS: usize = 4;

/// What is known about one line as it stands.
struct Standing<'a> {
    role: StyleRole,
    /// The state in a word, and the reason for it.
    state: &'static str,
    why: String,
    charge: Option<&'a PoolCharge>,
}

impl StatementDialog {
    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect) {
        let environment = data.setup.context.environment.banner_text();
        let title = Line::new(
            StyleRole::Heading,
            format!("State the charges on {environment}"),
        );
        let message = match &self.stage {
            Stage::Reading(progress) => Line::plain(format!("Asking the provider: {progress}")),
            Stage::Failed(why) => Line::new(StyleRole::Caution, why),
            Stage::Ready {
                pool,
                fitting_charges,
            } => {
                canvas.clear(area, StyleRole::Normal);
                let inside = canvas.draw_titled_box(area, &title, StyleRole::Dialog);
                let statements = self.statements();
                let heading = Line::plain(format!(
                    "Open payments: {}. Charges that no row records: {fitting_charges}. Stated: {}.",
                    self.entries.len(),
                    statements.len()
                ));
                let pairing = Pairing::new(pool, &statements);
                let lines = self.table(heading, &pairing, inside, canvas);
                canvas.draw_lines(inside, &lines);
                return;
            }
        };
        draw_dialog_box(canvas, area, &title, StyleRole::Dialog, &[message], 0);
    }

    fn table(
        &self,
        heading: Line,
        pairing: &Pairing<'_>,
        area: Rect,
        canvas: &Canvas<'_>,
    ) -> Vec<Line> {
        let width = usize::from(area.width);
        let row = |cells: [(StyleRole, String); 7], is_selected| {
            let mut line = selection_marker(is_selected);
            for ((role, text), width) in cells.into_iter().zip(column_widths(width)) {
                let keep = EndKeptOnTruncation::Start;
                let text = fit_to_width(&text, width, Align::Left, keep, canvas.charset());
                line = line.append_styled(role, text).append_plain(" ");
            }
            line
        };
        let heads = HEADS.map(|head| (StyleRole::Dim, head.to_owned()));
        let mut lines = vec![heading, row(heads, false)];
        let height = usize::from(area.height).saturating_sub(lines.len() + EXPLANATION_ROWS + 1);
        let first = first_visible_row(Some(self.cursor), self.entries.len(), height);
        let mut explanation = Vec::new();
        for (place, entry) in self.entries.iter().enumerate().skip(first).take(height) {
            let standing = entry.standing(pairing);
            let has_cursor = place == self.cursor;
            lines.push(row(entry.cells(&standing, has_cursor), has_cursor));
            if has_cursor {
                explanation = wrap_lines(&entry.explanation(&standing), width, canvas);
            }
        }
        let position = if self.entries.len() > height {
            format!(" line {} of {}", self.cursor + 1, self.entries.len())
        } else {
            String::new()
        };
        lines.push(Line::new(StyleRole::Dim, position));
        lines.extend(explanation);
        lines
    }
}

/// Shares the room beyond 80 columns among the columns that can use it.
fn column_widths(width: usize) -> [usize; 7] {
    let wanted: usize = WIDTHS.iter().map(|(_, more)| more).sum();
    let spare = width.saturating_sub(NARROW_WIDTH).min(wanted);
    WIDTHS.map(|(least, more)| least + more * spare / wanted)
}

impl Entry {
    fn standing<'a>(&self, pairing: &Pairing<'a>) -> Standing<'a> {
        let Some(statement) = self.statement() else {
            return self.standing_without_statement(pairing);
        };
        let payment = &self.line.payment;
        let charge = statement.charge().and_then(|id| pairing.find(id));
        let checked = match charge {
            Some(pooled) => pairing.check_pair(payment, pooled),
            None if statement.denies_charge() => {
                let passed = pairing.check_none(payment, statement.ignored());
                passed.map(|_| pairing.doubt_about_none(payment, statement.ignored()))
            }
            None => {
                let why = "no list or report has this id, so the plan will ask the provider for it";
                return Standing::new(StyleRole::Dim, "not read", why, None);
            }
        };
        match checked {
            Ok(None) => Standing::new(StyleRole::Good, "accepted", "", charge),
            Ok(Some(StatementDoubt::Remark(why))) => {
                Standing::new(StyleRole::Caution, "check it", why, charge)
            }
            Ok(Some(StatementDoubt::Unusual(why))) => {
                let why = format!("{why}, so it can only be planned alone");
                Standing::new(StyleRole::Caution, "unusual", why, charge)
            }
            Err(refusal) => {
                Standing::new(StyleRole::Critical, "refused", refusal.to_string(), charge)
            }
        }
    }

    fn standing_without_statement<'a>(&self, pairing: &Pairing<'a>) -> Standing<'a> {
        let suggestion = self.line.suggestion.as_ref();
        let id = suggestion.and_then(|suggestion| suggestion.statement().charge());
        let charge = id.and_then(|id| pairing.find(id));
        match suggestion {
            Some(Suggestion::Proposed { why, .. }) => {
                let why = format!("{why}. Ctrl+P accepts all proposals.");
                Standing::new(StyleRole::Key, "proposed", why, charge)
            }
            Some(Suggestion::Nearest(statement)) if statement.denies_charge() => {
                let why = "no charge is near, but one may exist or still come. Check it in the provider's portal, and take it with Ctrl+N. \
                           It is accepted once no unpaired charge fits.";
                Standing::new(StyleRole::Dim, "nearest", why, None)
            }
            Some(Suggestion::Nearest(_)) => {
                let why = "by its amount and time alone. Check it in the provider's portal, and take it with Ctrl+N.";
                Standing::new(StyleRole::Dim, "nearest", why, charge)
            }
            None => {
                let why = "Find it in the provider's portal, and type its charge's id. Type none only if it took no money.";
                Standing::new(StyleRole::Dim, "", why, None)
            }
        }
    }

    fn cells(&self, standing: &Standing<'_>, has_cursor: bool) -> [(StyleRole, String); 7] {
        let payment = &self.line.payment;
        let (record, plain) = (&payment.record, StyleRole::Normal);
        let suggested = self.line.suggestion.as_ref().map(Suggestion::statement);
        let charge = match (self.field.text(), suggested.map(Statement::as_typed)) {
            ("", Some(suggested)) => (StyleRole::Dim, suggested),
            _ if has_cursor => (StyleRole::Field, self.field.text_with_cursor()),
            (text, _) => (StyleRole::Field, text.to_owned()),
        };
        let delay = (standing.charge)
            .and_then(|pooled| StatementRow::delay_of(&pooled.charge, record.created_at));
        let money = record.money.as_ref().map(ToString::to_string);
        let customer = payment.names.customer_email_or_id();
        [
            (plain, format_time_of_day(record.created_at)),
            (plain, payment.label()),
            (plain, customer.unwrap_or_default().to_owned()),
            (plain, money.unwrap_or_else(|| "NOT KNOWN".to_owned())),
            charge,
            (plain, delay.map_or_default(delay_text)),
            (standing.role, standing.state.to_owned()),
        ]
    }

    /// Returns in full what one searches a portal by, and the reason for the line's state.
    fn explanation(&self, standing: &Standing<'_>) -> Vec<Line> {
        let payment = &self.line.payment;
        let mut facts = vec![payment.label()];
        facts.extend(payment.names.customer_email_or_id().map(str::to_owned));
        match standing.charge.map(|pooled| &pooled.charge) {
            Some(charge) => {
                facts.push(charge.provider_ref.to_string());
                facts.extend(charge.details.email.clone());
                let digits = charge.details.extras.card_last4.as_ref();
                facts.extend(digits.map(|digits| format!("card ending {digits}")));
            }
            None => facts.extend(self.statement().as_ref().map(Statement::as_typed)),
        }
        let state = match (standing.state, standing.why.as_str()) {
            ("", text) | (text, "") => text.to_owned(),
            (state, why) => format!("{state}: {why}"),
        };
        vec![
            Line::new(StyleRole::Heading, facts.join(" · ")),
            Line::new(standing.role, state),
        ]
    }
}

impl<'a> Standing<'a> {
    fn new(
        role: StyleRole,
        state: &'static str,
        why: impl Into<String>,
        charge: Option<&'a PoolCharge>,
    ) -> Self {
        let why = why.into();
        Self {
            role,
            state,
            why,
            charge,
        }
    }
}
