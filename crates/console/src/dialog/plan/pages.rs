//! Chooses the page for each phase of the dialog. A plan, a request and a result are the documents that the commands print.

use super::{PlanDialog, PlanSubject};
use crate::data::ConsoleData;
use crate::dialog::batches::Batches;
use crate::dialog::resume::{Intent, ResumeDialog, Selection};
use crate::dialog::simple_action::SingleRecordDialog;
use crate::dialog::steps::{DialogPhase, StopRequest};
use crate::screen::record::request::new_request_lines;
use crate::texts::NOTHING_SENT_NOTICE;
use crate::ui::{Line, StyleRole, document_lines};
use document::plan::result::add_action_result;
use document::plan::{add_plan, approval, steps};
use document::{Document, Text, Tone};
use guard::plan::StepRefusal;
use guard::plan_line::PlanLine;
use guard::saved_plan::{ApprovalVerdict, PlanStepStatus, Subtotal};
use guard::server::unmapped_key_table_warning;
use payments::ids::PlanHash;
use payments::time::Now;

impl PlanDialog {
    /// Returns the lines of the current page. This is also the text that is copied.
    pub(super) fn current_page_lines(&self, data: &ConsoleData, now: Now) -> Vec<Line> {
        let mut lines = Vec::from_iter(self.remark_line(data));
        let (enter, banner) = self.words();
        lines.extend(match (&self.steps.phase, &self.subject) {
            (DialogPhase::Refused(refusal), _) => refusal_lines(refusal),
            (DialogPhase::Preparing | DialogPhase::Checking, _) => self.reading_lines(),
            (DialogPhase::Plan, _) => self.plan_lines(data, now),
            (DialogPhase::Reason, subject) => {
                let mut lines = self.recap_lines();
                lines.extend(self.steps.form.lines(&data.setup.context));
                if let PlanSubject::Review(_) = subject {
                    let does = format!("{enter} the request. There is no further confirmation.");
                    lines.push(key_line("Enter", &does));
                }
                lines
            }
            (DialogPhase::Phrase, _) => {
                let mut lines = self.recap_lines();
                if let Some(phrase) = self.confirmation_phrase() {
                    lines.extend(self.steps.confirmation_prompt_lines(phrase, enter, now));
                }
                lines
            }
            (DialogPhase::Acting, _) => match self.batches() {
                Some(batches) => batches.progress_page(banner, self.steps.wish),
                None => sent_lines(self.steps.wish),
            },
            (DialogPhase::Awaiting, PlanSubject::Resume(resume)) => resume.awaiting_page(data),
            (DialogPhase::Approved, PlanSubject::Resume(resume)) => {
                let mut lines = Vec::from_iter(resume.approval_line());
                lines.push(Line::empty());
                lines.extend(self.recap_lines());
                let does = "asks the provider once more, and then starts the step.";
                lines.push(key_line("Enter", does));
                lines
            }
            (_, PlanSubject::Resume(resume)) => resume_result_lines(resume, data, now),
            (_, PlanSubject::Review(review)) => {
                let mut lines = vec![verdict_line(&review.batches)];
                lines.extend(outcome_lines(&review.batches, data));
                lines
            }
            (_, PlanSubject::One(action)) => action_result_lines(action),
        });
        lines
    }

    /// Returns what Enter does on the last form, and the banner while that is done.
    fn words(&self) -> (&'static str, &'static str) {
        match &self.subject {
            PlanSubject::Resume(resume) => match resume.intent {
                Intent::Ask => ("asks an approver for", "SENDING THE REQUEST"),
                Intent::Follow => ("confirms", "RUNNING"),
                Intent::Withdraw => ("withdraws", "WITHDRAWING"),
                Intent::Run | Intent::BreakGlass => ("starts", "RUNNING"),
            },
            PlanSubject::Review(review) => match review.verdict {
                ApprovalVerdict::Approve => ("approves", "APPROVING"),
                ApprovalVerdict::Refuse => ("refuses", "REFUSING"),
                ApprovalVerdict::Withdraw => ("withdraws", "WITHDRAWING"),
            },
            PlanSubject::One(_) => ("runs", "SENT"),
        }
    }

    /// Returns the line above a page that says how the dialog came to it.
    fn remark_line(&self, data: &ConsoleData) -> Option<Line> {
        match (&self.subject, &self.steps.phase) {
            (PlanSubject::Resume(resume), DialogPhase::Preparing | DialogPhase::Plan) => {
                let text = format!(" i {} This is a new plan.", resume.redrawn?);
                Some(Line::new(StyleRole::Info, text))
            }
            (PlanSubject::One(action), phase)
                if action.count > 1 && *phase != DialogPhase::Reason =>
            {
                let tally = format!("{} of {} are escalated.", action.done, action.count);
                let last = data.payment_display_label(&action.id);
                let last = format!(" The last one tried is {last}.");
                Some(Line::new(StyleRole::Heading, tally).append_plain(last))
            }
            _ => None,
        }
    }

    fn reading_lines(&self) -> Vec<Line> {
        let doing = match &self.subject {
            PlanSubject::Resume(resume) => match resume.batches.progress.all {
                0 => "Reading the open payments.".to_owned(),
                1 => "Asking the provider about this payment.".to_owned(),
                _ => format!("Asking the provider: {}", resume.batches.progress),
            },
            PlanSubject::Review(_) => "Reading the approval requests.".to_owned(),
            PlanSubject::One(_) => format!("Reading the record. {NOTHING_SENT_NOTICE} yet."),
        };
        let note = Line::new(StyleRole::Dim, "No payment is changed. Esc cancels.");
        vec![Line::plain(doing), note]
    }

    fn plan_lines(&self, data: &ConsoleData, now: Now) -> Vec<Line> {
        let (totals, only) = self.confirmed_steps();
        let mut title = Text::strong(Tone::Plain, "WHAT WILL HAPPEN");
        if let Some((hash, _)) = only {
            title = title + Text::faint(format!("   plan {}", hash.short_plan_hash()));
        }
        let mut lines = Vec::from_iter(
            self.resume_dialog()
                .and_then(ResumeDialog::break_glass_line),
        );
        lines.extend(document_lines(|page| match &self.subject {
            PlanSubject::Resume(resume) if let Some(draft) = &resume.draft => {
                add_plan(page, title, draft);
                add_caveats(page, data, &totals);
            }
            PlanSubject::Review(dialog) if let Some(review) = &dialog.review => {
                approval::add_review(page, review, |page| dialog.add_position(page, data, now));
                add_caveats(page, data, &totals);
            }
            PlanSubject::One(action) if let Some(plan) = &action.plan => {
                page.add_title(title);
                let wording = plan.assumptions_and_guarantees();
                steps::add_step(page, None, plan.planned_effects(), wording);
            }
            _ => {}
        }));
        if let Some(resume) = self.resume_dialog()
            && let Selection::Uncharged(proof) = resume.selection
        {
            let other = proof.step.other().kind().label();
            let does = format!("plans the other step instead: {other}.");
            lines.push(key_line("o", &does));
        }
        lines
    }

    /// Returns the totals of what is being confirmed, and its step if there is only one.
    fn confirmed_steps(&self) -> (Vec<Subtotal>, Option<(&PlanHash, &[PlanLine])>) {
        match &self.subject {
            PlanSubject::Resume(resume) if let Some(draft) = &resume.draft => {
                let only = draft.plan.only_step();
                let only = only.map(|step| (&step.hash, step.promises.as_slice()));
                (draft.plan.summary().planned.clone(), only)
            }
            PlanSubject::Review(dialog) if let Some(review) = &dialog.review => {
                let only = review.only_request().and_then(|only| only.plan.as_ref());
                let only = only.map(|plan| (&plan.hash, plan.promises.as_slice()));
                (review.subtotals(), only)
            }
            PlanSubject::One(action) if let Some(plan) = &action.plan => {
                (Vec::new(), Some((plan.hash(), plan.planned_effects())))
            }
            _ => (Vec::new(), None),
        }
    }

    /// Returns the lines above a form that say what is being confirmed.
    fn recap_lines(&self) -> Vec<Line> {
        let (totals, only) = self.confirmed_steps();
        document_lines(|page| {
            steps::add_totals(page, &totals);
            if self.intent() == Some(Intent::BreakGlass) {
                let warning = "!! BREAK GLASS  Nobody approved this. It rests on your lookup alone. The audit log \
                    permanently shows, in red, your name and the incident.";
                page.add_paragraph(Text::toned(Tone::Critical, warning));
            } else if let Some((hash, promises)) = only {
                let name = Text::faint(format!("plan {}: ", hash.short_plan_hash()));
                page.add_remark(name + steps::in_one_line(promises));
            } else if totals.is_empty() {
                page.add_paragraph("Enter logs an owner and your note. It changes no payment.");
            }
            page.add_blank_line();
        })
    }
}

/// Says how far the configuration can be trusted. No rehearsal tries a retry, so its result says nothing about one.
fn add_caveats(page: &mut Document, data: &ConsoleData, steps: &[Subtotal]) {
    if !steps.iter().any(Subtotal::is_retry) {
        page.add_note("Rehearsal", &data.setup.team.rehearsal);
    }
    let servers = data.server.iter();
    for table in servers.flat_map(|server| &server.unmapped_key_stores) {
        let warning = unmapped_key_table_warning(table);
        page.add_paragraph(Text::signed(Tone::Caution, &warning));
    }
}

fn key_line(key: &str, does: &str) -> Line {
    Line::new(StyleRole::Key, key).append_plain(format!(" {does}"))
}

fn refusal_lines(refusal: &StepRefusal) -> Vec<Line> {
    let mut lines = vec![
        Line::new(StyleRole::Caution, " ! REFUSED. ").append_plain(&refusal.why),
        Line::empty(),
        Line::plain(format!("   {}", refusal.way_out)),
    ];
    if !refusal.states_no_effect {
        lines.push(Line::new(StyleRole::Dim, "   Nothing was changed."));
    }
    lines
}

fn sent_lines(wish: StopRequest) -> Vec<Line> {
    let note = if wish == StopRequest::Leave {
        "If you quit now, you will not see the result, but the audit log (tab 8) will have it. Press Esc to stay, \
         or Q to quit anyway."
    } else {
        "Waiting for the response and verification. It is too late to cancel."
    };
    vec![Line::new(StyleRole::Write, " SENT "), Line::plain(note)]
}

fn verdict_line(batches: &Batches) -> Line {
    let Some(why) = &batches.failure else {
        return batches.so_far().verdict().into();
    };
    let text = format!(" ? The run ended early: {why} The audit log (tab 8) shows what was done.");
    Line::new(StyleRole::Unknown, text)
}

fn outcome_lines(batches: &Batches, data: &ConsoleData) -> Vec<Line> {
    let name = |id: &_| data.payment_display_label(id);
    document_lines(|page| batches.so_far().add_outcomes(page, name))
}

fn resume_result_lines(resume: &ResumeDialog, data: &ConsoleData, now: Now) -> Vec<Line> {
    let batches = &resume.batches;
    let mut lines = vec![verdict_line(batches)];
    if resume.intent == Intent::BreakGlass && !batches.has(PlanStepStatus::Skipped) {
        let warning = "   This was sent without approval (break-glass).";
        lines.push(Line::new(StyleRole::Critical, warning));
    }
    let left = resume.left_to_service();
    if let Some(left) = left {
        lines.extend(new_request_lines(data, left.id, left.after, now));
    }
    // The state above is current, and what was read back would go on saying that the request waits.
    let draft = resume.draft.as_ref();
    let has_command = draft.is_some_and(|draft| draft.plan.summary().command.is_some());
    if left.is_none() || has_command || !batches.has(PlanStepStatus::WaitingForService) {
        lines.extend(outcome_lines(batches, data));
    }
    if resume.named().is_none() {
        lines.push(Line::empty());
        lines.push(key_line("Enter", "leads back to the Overview."));
    }
    lines
}

fn action_result_lines(action: &SingleRecordDialog) -> Vec<Line> {
    let Some(finished) = &action.finished else {
        return Vec::new();
    };
    let mut lines =
        document_lines(|page| add_action_result(page, &finished.outcome, &finished.read_back));
    lines.extend(finished.audit_log_line());
    lines
}
