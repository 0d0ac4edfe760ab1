//! Draws the frame around a plan's pages: its title, its steps and the time that is left.

use ratatui::layout::Rect;

use super::{PlanDialog, PlanSubject};
use crate::data::ConsoleData;
use crate::dialog::resume::{Intent, ResumeDialog, Selection};
use crate::dialog::simple_action::needs_phrase;
use crate::dialog::steps::DialogPhase;
use crate::effect::ReviewSubject;
use crate::ui::layout::split_top;
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::{Canvas, Line, StyleRole};
use guard::action::RequestedAction;
use guard::plan::Plan;
use guard::saved_plan::ApprovalVerdict;
use payments::time::{Now, format_duration, time_until};

/// The maximum width of a page, in columns.
const MAX_PAGE_WIDTH: u16 = 100;

const PLAN: &str = "Plan";
const REQUEST: &str = "Request";
const REASON: &str = "Reason";
const PHRASE: &str = "Type to confirm";
const APPROVAL: &str = "Approval";
const RESULT: &str = "Result";

impl PlanDialog {
    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let place = data.setup.context.environment.banner_text();
        let title = format!("{} on {place}", self.title(data));
        let (title, frame) = if self.intent() == Some(Intent::BreakGlass) {
            let title = Line::new(StyleRole::Critical, format!("BREAK GLASS: {title}"));
            (title, StyleRole::Critical)
        } else {
            (Line::new(StyleRole::Heading, title), StyleRole::Dialog)
        };
        let (head, rest) = split_top(area, 1);
        canvas.draw_line(head, &self.step_indicator_line());
        let end = self.resume_dialog().and_then(ResumeDialog::expires_at);
        if self.steps.is_awaiting_confirmation()
            && let Some(end) = end.or(self.unconfirmed_plan().map(Plan::expires_at))
        {
            let left = format!("{} left", format_duration(time_until(end, now.0)));
            canvas.draw_right_aligned(head, &Line::new(StyleRole::Dim, left));
        }
        let width = usize::from(rest.width.min(MAX_PAGE_WIDTH).saturating_sub(4));
        let mut lines = self.current_page_lines(data, now);
        let named = self.resume_dialog().and_then(ResumeDialog::named);
        // The frame truncates the title, but the record's id must be readable in full.
        if title.width(canvas.charset()) > width.saturating_sub(4)
            && let Some(id) = named.or(self.single_record_dialog().map(|action| &action.id))
        {
            let record = Line::new(StyleRole::Heading, "RECORD ").append_plain(id.to_string());
            lines.insert(0, record);
        }
        draw_dialog_box(canvas, rest, &title, frame, &lines, self.steps.from);
    }

    pub(super) fn intent(&self) -> Option<Intent> {
        Some(self.resume_dialog()?.intent)
    }

    fn title(&self, data: &ConsoleData) -> String {
        let name = |id| data.payment_display_label(id);
        match &self.subject {
            PlanSubject::Resume(resume) => match &resume.selection {
                Selection::One(id) => format!("Resume · {}", name(id)),
                Selection::Many(_) | Selection::All => "Resume payments".to_owned(),
                Selection::Stated(_) => "Resume stated payments".to_owned(),
                Selection::Uncharged(proof) => format!("Resume · {}", proof.step.kind().label()),
            },
            PlanSubject::Review(review) => {
                let verb = match review.verdict {
                    ApprovalVerdict::Approve => "Approve",
                    ApprovalVerdict::Refuse => "Refuse",
                    ApprovalVerdict::Withdraw => "Withdraw",
                };
                match &review.subject {
                    ReviewSubject::Plan(id) => format!("{verb} plan {id}"),
                    ReviewSubject::Request(id, number) => format!("{verb} {number} · {}", name(id)),
                }
            }
            PlanSubject::One(action) => {
                let what = data.action_title(&action.id, self.steps.request);
                match action.count {
                    1 => format!("{what} · {}", name(&action.id)),
                    count => format!("{what} · {count} marked payments"),
                }
            }
        }
    }

    fn step_names(&self) -> &'static [&'static str] {
        let draft = self
            .resume_dialog()
            .and_then(|resume| resume.draft.as_ref());
        let waits = draft.is_some_and(|draft| draft.standing.unapproved() > 0)
            && self.intent() != Some(Intent::BreakGlass);
        match &self.subject {
            PlanSubject::Resume(_) if waits => &[PLAN, REASON, PHRASE, APPROVAL, RESULT],
            PlanSubject::Review(review) if review.verdict == ApprovalVerdict::Approve => {
                &[REQUEST, PHRASE, RESULT]
            }
            PlanSubject::Review(_) => &[REQUEST, REASON, RESULT],
            PlanSubject::One(_) if self.steps.request == RequestedAction::Escalate => {
                &[REASON, RESULT]
            }
            PlanSubject::One(_) if !needs_phrase(self.steps.request) => &[PLAN, REASON, RESULT],
            PlanSubject::Resume(_) | PlanSubject::One(_) => &[PLAN, REASON, PHRASE, RESULT],
        }
    }

    fn step_indicator_line(&self) -> Line {
        let names = self.step_names();
        let here = match self.steps.phase {
            DialogPhase::Preparing | DialogPhase::Plan => names.first().unwrap_or(&PLAN),
            DialogPhase::Reason => REASON,
            DialogPhase::Phrase => PHRASE,
            DialogPhase::Acting if self.intent() == Some(Intent::Ask) => APPROVAL,
            DialogPhase::Awaiting | DialogPhase::Approved => APPROVAL,
            _ => RESULT,
        };
        // A step that turns out to need approval only when it runs has no name of its own.
        let here = if names.contains(&here) { here } else { RESULT };
        let mut line = Line::plain(" ");
        for (name, nth) in names.iter().zip(1..) {
            line = if *name == here {
                line.append_styled(StyleRole::Selected, format!("[{nth} {name}]"))
            } else {
                line.append_styled(StyleRole::Dim, format!("{nth} {name}"))
            };
            line = line.append_plain("  ");
        }
        line
    }
}
