//! Draws the pages of an action that moves no money.

use super::{SingleRecordDialog, needs_phrase, result};
use crate::data::ConsoleData;
use crate::decision;
use crate::dialog::plan_text::{effects_line, step_lines};
use crate::dialog::steps::step_name::{PHRASE, PLAN, REASON, RESULT};
use crate::dialog::steps::{DialogPhase, DialogWizardState, Outline, StopRequest};
use crate::texts::NOTHING_SENT_NOTICE;
use crate::ui::{Line, StyleRole};
use guard::action::RequestedAction;
use guard::log::Outcome;
use guard::plan::Plan;
use payments::time::{Now, format_duration, time_until};

impl SingleRecordDialog {
    pub(in crate::dialog) fn outline(
        &self,
        data: &ConsoleData,
        request: RequestedAction,
    ) -> Outline {
        let what = decision::operator_action_title(data, &self.id, request);
        Outline {
            title: match self.count() {
                1 => format!("{what} · {}", data.payment_display_label(&self.id)),
                count => format!("{what} · {count} marked payments"),
            },
            frame: StyleRole::Dialog,
            step_names: match request {
                RequestedAction::Escalate => &[REASON, RESULT],
                _ if needs_phrase(request) => &[PLAN, REASON, PHRASE, RESULT],
                _ => &[PLAN, REASON, RESULT],
            },
        }
    }

    pub(in crate::dialog) fn page(
        &self,
        steps: &DialogWizardState,
        data: &ConsoleData,
        width: usize,
        now: Now,
    ) -> Vec<Line> {
        let context = &data.setup.context;
        let heading = |plan: &Plan| {
            vec![
                effects_line(plan.hash(), plan.planned_effects()),
                expiry_line(plan, now),
                Line::empty(),
            ]
        };
        let mut lines = match (&steps.phase, &self.plan) {
            (DialogPhase::Preparing, _) => vec![Line::plain(format!(
                "Reading the record. {NOTHING_SENT_NOTICE}."
            ))],
            (DialogPhase::Plan, Some(plan)) => {
                let lines = step_lines(
                    None,
                    plan.hash(),
                    plan.planned_effects(),
                    plan.assumptions_and_guarantees(),
                );
                [lines, vec![Line::empty(), expiry_line(plan, now)]].concat()
            }
            (DialogPhase::Reason, Some(plan)) => {
                [heading(plan), steps.form.lines(context)].concat()
            }
            (DialogPhase::Reason, None) => {
                let what = Line::plain("Enter logs an owner and your note. It changes no payment.");
                [vec![what, Line::empty()], steps.form.lines(context)].concat()
            }
            (DialogPhase::Phrase, Some(plan)) => [
                heading(plan),
                steps
                    .confirmation_prompt_lines(plan.confirmation_phrase(), "runs", now)
                    .into(),
            ]
            .concat(),
            (DialogPhase::Checking, _) => vec![
                Line::plain(
                    "Rereading the record to check that nothing the plan relies on has \
                     changed.",
                ),
                Line::new(
                    StyleRole::Dim,
                    format!("{NOTHING_SENT_NOTICE} yet. Esc cancels."),
                ),
            ],
            (DialogPhase::Acting, _) if steps.wish == StopRequest::Leave => vec![
                Line::new(StyleRole::Write, " SENT ")
                    .append_styled(StyleRole::Caution, "  no response yet."),
                Line::plain(
                    "If you quit now, you will not see the result, but the audit log (tab 8) \
                     will have it.",
                ),
                Line::plain("Press Esc to stay, or Q to quit anyway."),
            ],
            (DialogPhase::Acting, _) => vec![
                Line::new(StyleRole::Write, " SENT "),
                Line::plain("Waiting for the response and verification. It is too late to cancel."),
            ],
            _ => self.finished.as_ref().map_or_else(Vec::new, |finished| {
                let title = decision::operator_action_title(data, &self.id, steps.request);
                result::result_page_lines(title, finished, &context.environment, width)
            }),
        };
        if self.count() > 1 && steps.phase != DialogPhase::Reason {
            lines.splice(0..0, [self.tally_line(data), Line::empty()]);
        }
        lines
    }

    /// Says how many of the marked payments are escalated, and which one the rest of the page is about.
    fn tally_line(&self, data: &ConsoleData) -> Line {
        let is_done = self
            .finished
            .as_ref()
            .is_some_and(|last| matches!(last.outcome, Outcome::Done { .. }));
        let done = self.done + usize::from(is_done);
        Line::new(
            StyleRole::Heading,
            format!("{done} of {} are escalated.", self.count()),
        )
        .append_plain(format!(
            " The last one tried is {}.",
            data.payment_display_label(&self.id)
        ))
    }
}

fn expiry_line(plan: &Plan, now: Now) -> Line {
    let left = time_until(plan.expires_at(), now.0);
    let line = Line::plain(format!("Plan expires in {}. ", format_duration(left)));
    line.append_styled(
        StyleRole::Dim,
        "If the record changes, the plan is refused.",
    )
}
