//! The dialog in which approval requests are read, and then approved, refused or withdrawn.
//!
//! All checks are in `guard::approval`. The engine repeats them on a new lookup before anything is sent.

use super::batches::Batches;
use super::form::FieldName;
use super::steps::{DialogPhase, DialogWizardState, refusal_needing_new_plan};
use crate::data::ConsoleData;
use crate::effect::{BulkPaymentTask, Effect, ReviewSubject};
use crate::msg::BulkTaskResponse;
use crate::requests::{DialogToOpen, UiRequests};
use controls::keymap::{Command, PlanDialogCommand, RowCommand};
use document::{Document, Text, Tone};
use guard::action::RequestedAction;
use guard::approval::{self, ApprovalRequest, ApprovalState};
use guard::plan::{ConfirmationPhrase, StepRefusal};
use guard::saved_plan::{ApprovalReview, ApprovalVerdict};
use payments::time::{Now, Seconds, format_time_of_day};

/// The longest time between two batches of requests of one plan.
const MAX_BATCH_DURATION: Seconds = Seconds(30);

const RELOAD_ADVICE: &str = "Press n to reload the request.";

#[derive(Debug)]
pub struct ReviewDialog {
    pub(super) subject: ReviewSubject,
    pub(super) review: Option<ApprovalReview>,
    pub(super) verdict: ApprovalVerdict,
    /// The confirmation phrase, if any request is waiting.
    pub(super) phrase: Option<ConfirmationPhrase>,
    pub(super) batches: Batches,
}

impl ReviewDialog {
    pub fn new(subject: ReviewSubject) -> Self {
        Self {
            subject,
            review: None,
            verdict: ApprovalVerdict::Approve,
            phrase: None,
            batches: Batches::default(),
        }
    }

    pub(super) fn read(&self, steps: &DialogWizardState) -> UiRequests {
        Effect::Group(steps.run, BulkPaymentTask::Review(self.subject.clone())).into()
    }

    fn waiting(&self) -> impl Iterator<Item = &ApprovalRequest> {
        self.review
            .iter()
            .flat_map(ApprovalReview::waiting_requests)
    }

    /// Returns the number of requests that the plan needs and its author has not stored.
    fn unsent(&self) -> Option<usize> {
        let count = self.review.as_ref()?.unsent_approval_request_count();
        count.filter(|_| matches!(self.subject, ReviewSubject::Plan(_)))
    }

    fn is_still_arriving(&self, data: &ConsoleData, now: Now) -> bool {
        let requests = self.review.iter().flat_map(|review| &review.requests);
        let newest = requests.map(|one| one.at).max();
        self.unsent().is_some()
            && newest
                .is_some_and(|at| MAX_BATCH_DURATION.after(at) > data.database_time_for_ages(now))
    }

    /// Checks that this operator may give the verdict.
    fn check(
        &self,
        verdict: ApprovalVerdict,
        data: &ConsoleData,
        now: Now,
    ) -> Result<(), StepRefusal> {
        let context = &data.setup.context;
        let Some(first) = self.waiting().next() else {
            return Err(StepRefusal::new(
                "No request is waiting for approval.",
                "There is nothing to decide.",
            ));
        };
        if verdict == ApprovalVerdict::Withdraw {
            return approval::withdraw_approval_request(first, "", context).map(drop);
        }
        let at = data.database_time_for_ages(now);
        approval::refuse_approval_request(first, "", context, at).map(drop)
    }

    /// Says what this operator can do about the requests.
    pub(super) fn add_position(&self, page: &mut Document, data: &ConsoleData, now: Now) {
        let Some(first) = self.review.iter().flat_map(|all| &all.requests).next() else {
            return;
        };
        let caution = |text: String| Text::toned(Tone::Caution, text);
        if let Some(missing) = self.unsent() {
            let warning = format!("{missing} payments of this plan have no request yet.");
            page.add_remark(caution(warning));
        }
        let is_own = first.is_from_current_operator(&data.setup.context);
        match (self.waiting().next(), is_own) {
            (None, true) if first.state != ApprovalState::Approved => {
                page.add_remark(first.advice_for_requester());
            }
            (None, _) => page.add_remark("It can no longer be approved or refused."),
            (Some(_), true) => {
                let own = Text::from("You cannot approve or refuse your own plan. ");
                page.add_remark(own + Text::key("w") + " withdraws it.");
            }
            (Some(_), false) => {
                if let Err(refused) = self.check(ApprovalVerdict::Approve, data, now) {
                    page.add_remark(caution(format!("It cannot be approved. {refused}")));
                }
            }
        }
    }

    /// Handles the keys that are specific to a review. Returns `None` for other keys.
    pub(super) fn on_command(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        command: Command,
        now: Now,
    ) -> Option<UiRequests> {
        let verdict = match (command, &steps.phase) {
            (Command::Row(RowCommand::Back), DialogPhase::Plan) => {
                return Some(DialogToOpen::Nothing.into());
            }
            (Command::Guard(PlanDialogCommand::Again), _) => {
                return Some(DialogToOpen::Review(self.subject.clone()).into());
            }
            (Command::Guard(PlanDialogCommand::PreviousField), DialogPhase::Phrase) => {
                steps.go_to_phase(DialogPhase::Plan);
                return Some(UiRequests::none());
            }
            _ if !steps.on_screen.is_visible_long_enough(now) => return None,
            (Command::Guard(PlanDialogCommand::Approve), DialogPhase::Plan) => {
                ApprovalVerdict::Approve
            }
            (Command::Guard(PlanDialogCommand::Refuse), DialogPhase::Plan) => {
                ApprovalVerdict::Refuse
            }
            (Command::Guard(PlanDialogCommand::TakeBack), DialogPhase::Plan) => {
                ApprovalVerdict::Withdraw
            }
            _ => return None,
        };
        Some(self.choose(verdict, steps, data, now))
    }

    /// Opens the page for a verdict. This sends nothing.
    fn choose(
        &mut self,
        verdict: ApprovalVerdict,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        if self.is_still_arriving(data, now) {
            return UiRequests::info_notice(
                "Its author is still sending this plan. Wait a moment.",
                now,
            );
        }
        let blocked = data.action_blocked_reason(RequestedAction::Resume, now);
        if let Some(why) =
            blocked.or_else(|| Some(self.check(verdict, data, now).err()?.to_string()))
        {
            return UiRequests::show_caution_notice(why, now);
        }
        self.verdict = verdict;
        match verdict {
            ApprovalVerdict::Approve => {
                // Text that was typed for a refusal must not be logged with the approval.
                steps.form.show_fields(&[]);
                steps.go_to_phase(DialogPhase::Phrase);
            }
            ApprovalVerdict::Refuse => {
                steps.show_reason_form(&[(
                    FieldName::Remark,
                    "Why do you refuse? (optional; the requester sees it)",
                )]);
            }
            ApprovalVerdict::Withdraw => {
                steps
                    .show_reason_form(&[(FieldName::Remark, "Why do you withdraw it? (optional)")]);
            }
        }
        UiRequests::none()
    }

    /// Sends the verdict, once its page is complete.
    pub(super) fn next(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let Some(review) = self
            .review
            .clone()
            .filter(|_| steps.on_screen.is_visible_long_enough(now))
        else {
            return UiRequests::none();
        };
        let ruling = match data.action_blocked_reason(RequestedAction::Resume, now) {
            Some(why) => Err(StepRefusal::unsent(why, "")),
            None => review.approve_refuse_or_withdraw(
                self.verdict,
                &steps.form.operator_input(),
                &data.setup.context,
            ),
        };
        match ruling {
            Ok(ruling) => {
                let count = ruling.requests().len();
                self.batches
                    .start(steps, BulkPaymentTask::Decide(Box::new(ruling)), count)
            }
            Err(refused) => {
                steps.show_refusal(refused);
                UiRequests::none()
            }
        }
    }

    pub(super) fn refuse_if_expired(
        &self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) {
        // The database's clock keeps running while the snapshot is stale.
        let at = data.latest_poll.estimated_database_time(now);
        let end = self.waiting().map(|one| one.expires_at).max();
        if let Some(end) = end.filter(|end| at > *end && steps.is_awaiting_confirmation()) {
            let why = format!(
                "The request expired at {} without a decision.",
                format_time_of_day(end)
            );
            steps.show_refusal(StepRefusal::unsent(why, RELOAD_ADVICE));
        }
    }

    /// Rereads requests that have changed, and stops a verdict on requests that were decided in the meantime.
    pub(super) fn on_poll(
        &self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let decided = self
            .waiting()
            .next()
            .and_then(|_| decided_request(&self.subject, data));
        match (&steps.phase, decided) {
            (DialogPhase::Plan, _) if decided.is_some() || self.is_still_arriving(data, now) => {
                self.read(steps)
            }
            (DialogPhase::Reason | DialogPhase::Phrase, Some(request)) => {
                let why = format!("{}: {}.", request.number, request.outcome_text());
                steps.show_refusal(StepRefusal::unsent(why.clone(), RELOAD_ADVICE));
                UiRequests::show_caution_notice(why, now)
            }
            _ => UiRequests::none(),
        }
    }

    /// Handles a response from the engine. A response that does not belong to the current phase is ignored.
    pub(super) fn on_response(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        msg: BulkTaskResponse,
    ) -> UiRequests {
        match (msg, &steps.phase) {
            (BulkTaskResponse::Requests(read), DialogPhase::Preparing | DialogPhase::Plan) => {
                let waits = read.waiting_requests().next().is_some();
                self.phrase = waits.then(|| read.confirmation_phrase(&data.setup.context));
                self.review = Some(read);
                steps.go_to_phase(DialogPhase::Plan);
            }
            (BulkTaskResponse::Failed(why), DialogPhase::Preparing) => {
                steps.show_refusal(refusal_needing_new_plan(why));
            }
            (msg, DialogPhase::Acting) => return self.batches.on_response(steps, msg),
            _ => {}
        }
        UiRequests::none()
    }
}

/// Returns a request of the subject if the latest poll shows that none of them waits any more.
pub(super) fn decided_request<'w>(
    subject: &ReviewSubject,
    data: &'w ConsoleData,
) -> Option<&'w ApprovalRequest> {
    let listed = data.snapshot()?.approvals.value()?.iter();
    let mut own = listed.filter(|one| subject.includes(one));
    let first = own.clone().next();
    first.filter(|_| own.all(|one| one.state != ApprovalState::Waiting))
}
