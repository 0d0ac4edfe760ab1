//! Words the one next step of a payment or a purchase. The step itself is chosen elsewhere, as an `Advice`.

use crate::record::RecordPage;
use crate::{Document, Text, Tone};
use guard::advice::DecisionRequest;
use guard::approval::{
    ApprovalState, ResumeRequest, ResumeRequestState, newest_own_approval_request,
};
use payments::command_line::CommandLine;
use payments::next_step::{Advice, NextStep, Reason};
use payments::record::RecordStatus;
use payments::recovery::RecoveryStep;
use payments::resume::UnchargedStep;
use payments::time::{Instant, format_time_of_day};
use triage::verdict::SupportCaseVerdict;

/// Who reads a page. In the console, a step names its keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reader {
    OnCall,
    Support,
    /// Somebody who has run a command, or who was sent its result.
    Shell,
}

impl Reader {
    fn press(self, key: &str) -> Text {
        self.in_console(Text::from(" (press ") + Text::key(key) + ")")
    }

    /// Names a key of the action menu.
    fn choose(self, key: &str) -> Text {
        let keys = Text::key("a") + ", then " + Text::key(key);
        self.in_console(Text::from(" (press ") + keys + ")")
    }

    fn copies(self, key: &str, what: &str) -> Text {
        self.in_console(Text::from(" (") + Text::key(key) + format!(" copies {what})"))
    }

    pub(crate) fn in_console(self, text: Text) -> Text {
        match self {
            Self::OnCall | Self::Support => text,
            Self::Shell => Text::default(),
        }
    }
}

/// A next step in words.
#[derive(Debug, Clone, Default)]
pub struct Next {
    step: Text,
    /// The reason for the step and what goes with it, each on a line of its own.
    below: Vec<Text>,
}

impl From<Text> for Next {
    fn from(step: Text) -> Self {
        let below = Vec::new();
        Self { step, below }
    }
}

impl Next {
    pub fn add_to(&self, page: &mut Document) {
        page.add_beside("Next", self.step.clone());
        for line in &self.below {
            page.add_beside("", line.clone());
        }
    }

    /// Returns all its sentences as one text.
    pub fn sentences(&self) -> String {
        let all = std::iter::once(&self.step).chain(&self.below);
        all.map(Text::raw).collect::<Vec<_>>().join(" ")
    }

    #[must_use]
    pub(crate) fn and(mut self, line: impl Into<Text>) -> Self {
        self.below.push(line.into());
        self
    }

    /// Support can only reply and escalate.
    pub fn for_support(step: NextStep, reader: Reader) -> Self {
        let reply = Text::from("send the reply") + reader.copies("y", "it");
        let pass_on = |request: &str| {
            Text::from(request) + reader.copies("Y", "the message") + ", and send the reply."
        };
        let write_again = " Write again when they have answered.";
        Self::from(match step {
            NextStep::Nothing => reply + ".",
            NextStep::Wait => {
                reply + ", and ask the provider again later" + reader.press("l") + "."
            }
            NextStep::LookUp if reader == Reader::Shell => {
                "ask the provider, with --lookup.".into()
            }
            NextStep::LookUp => Text::from("ask the provider again") + reader.press("l") + ".",
            NextStep::Refund => pass_on("ask payments on-call for the refund") + write_again,
            NextStep::Resume(_) | NextStep::Correct(_) => {
                pass_on("ask payments on-call to resume the payment")
            }
            NextStep::State | NextStep::Escalate => {
                pass_on("escalate it to payments on-call") + write_again
            }
        })
    }

    /// Words the step of a whole purchase, where it overrules that of one payment.
    pub fn of_purchase(verdict: &SupportCaseVerdict, reader: Reader) -> Self {
        let text = match verdict.purchase_step() {
            step @ (NextStep::Nothing | NextStep::LookUp | NextStep::Wait) => {
                return Self::for_support(step, reader);
            }
            NextStep::Refund => {
                let refunds = verdict.named_refunds().into_iter();
                let named: Vec<String> = refunds
                    .map(|refund| format!("{} ({})", refund.charge, refund.money))
                    .collect();
                let list = Text::from(" ") + Text::key("E") + " opens the refund list.";
                Text::from(format!("refund {} at the provider.", named.join(" and ")))
                    + reader.in_console(list)
            }
            NextStep::Resume(_) | NextStep::Correct(_) => {
                Text::from("resume the order's open payment") + reader.press("F") + "."
            }
            NextStep::State => state_it(reader),
            NextStep::Escalate => Text::from("escalate it") + reader.choose("h") + ".",
        };
        text.into()
    }

    /// Words the step of one payment, with what the team's application has to do for it.
    pub fn of_payment(advice: &Advice, page: &RecordPage<'_>, reader: Reader) -> Self {
        let step = advice.step;
        let unattended = page.history.map(|read| &read.detail.mapping.unattended);
        let setup = unattended.zip(step.resume_kind());
        let setup = setup.and_then(|(steps, kind)| steps.setup_for(kind));
        let mut next = match &advice.reason {
            _ if let Some(setup) = setup => Self::set_up_first(step, setup, reader),
            Reason::OpenRequest => Self::from(wait_for(page.request, reader)),
            Reason::RepeatedPurchase(why) => {
                let escalate = Text::from("escalate it") + reader.choose("h");
                Self::from(escalate + ", so that somebody asks the customer.").and(why)
            }
            Reason::EarlierLookup(_) if step.fits_bulk_plan() => {
                resume(reader, &format!("{}. No new charge.", step.label())).into()
            }
            Reason::EarlierLookup(_) if step == NextStep::State => state_it(reader).into(),
            // Any other step of one payment begins with a stored lookup.
            Reason::EarlierLookup(why) => look_up_first(reader, why).into(),
            Reason::Table(RecoveryStep::Refuse(refusal)) if step == NextStep::State => {
                Self::from(state_it(reader)).and(&refusal.why)
            }
            Reason::Table(RecoveryStep::Refuse(refusal)) if page.is_escalated => {
                Self::escalated().and(&refusal.why)
            }
            Reason::Table(RecoveryStep::Wait { why, .. }) if awaits_capture(page) => {
                Self::from(Text::from("capture or release the hold.")).and(why)
            }
            Reason::Table(result) => Self::of_table(result, step, page.at, reader),
            Reason::Purchase => Text::from(format!("{}.", step.label())).into(),
        };
        let is_left_to_person = matches!(step, NextStep::Refund | NextStep::Escalate);
        if reader == Reader::Shell && page.record.status != RecordStatus::Done && !is_left_to_person
        {
            let command = CommandLine::resume(&page.record.id);
            next.below.push(Text::command(command.to_string()));
        }
        next.below.extend(application_step(page));
        next.below.extend(own_approval_request(page));
        next
    }

    /// Replaces a step whose decision nobody would carry out. A payment that cannot be retried can still be ended.
    fn set_up_first(step: NextStep, setup: &str, reader: Reader) -> Self {
        if step.uncharged() == Some(UnchargedStep::LetRetry) {
            return Self::from(state_it(reader)).and(format!("To retry it instead, {setup}."));
        }
        let why = format!(
            "Its step is to {}, and nobody would carry that out yet.",
            step.label()
        );
        Self::from(Text::from(format!("{setup}."))).and(why)
    }

    pub fn escalated() -> Self {
        Text::from("nothing here, because it is escalated.").into()
    }

    /// Words a result of the recovery table, which has led to `step`.
    pub fn of_table(result: &RecoveryStep, step: NextStep, at: Instant, reader: Reader) -> Self {
        let purpose = match result {
            RecoveryStep::NothingToDo => return Text::from("nothing to resume.").into(),
            RecoveryStep::LookUpFirst { why } => return look_up_first(reader, why).into(),
            RecoveryStep::Wait { why, look_again } => {
                let when = if *look_again <= at {
                    "look up again now".to_owned()
                } else {
                    let time = format_time_of_day(*look_again);
                    format!("wait, and look up again after {time}")
                };
                return Self::from(Text::from(when) + reader.press("l") + ".").and(why);
            }
            RecoveryStep::Refuse(refusal) => {
                let mut way_out = Text::from(&refusal.way_out);
                if matches!(step, NextStep::Escalate | NextStep::Refund) {
                    let keys = Text::key("a") + ", then " + Text::key("h");
                    way_out = way_out
                        + reader.in_console(Text::from(" Press ") + keys + ", to escalate.");
                }
                return Self::from(way_out).and(&refusal.why);
            }
            RecoveryStep::Adopt { charge } => {
                format!("mark as paid with {}. No new charge.", charge.provider_ref)
            }
            RecoveryStep::FinishAsFailed { charge, reason } => {
                format!("mark as failed. {} reports: {reason}.", charge.provider_ref)
            }
            RecoveryStep::FinishAsReversed { charge } => format!(
                "mark as reversed, since {} was refunded. This needs approval.",
                charge.provider_ref
            ),
            RecoveryStep::Correct { correction, charge } => format!(
                "{} ({}). This correction needs approval.",
                correction.title(),
                charge.provider_ref
            ),
            RecoveryStep::FinishAsNotCharged => {
                "mark as not charged, since no charge was made. This needs approval.".to_owned()
            }
            RecoveryStep::LetRetry => {
                "let the service retry, which may charge with the same key. This needs approval."
                    .to_owned()
            }
        };
        resume(reader, &purpose).into()
    }
}

fn awaits_capture(page: &RecordPage<'_>) -> bool {
    page.history.is_some_and(|history| {
        let request = DecisionRequest::new(page.context, page.at.max(history.at));
        history.awaits_capture(&history.decide(&request))
    })
}

fn resume(reader: Reader, purpose: &str) -> Text {
    Text::from("resume") + reader.choose("r") + format!(" to {purpose}")
}

fn look_up_first(reader: Reader, why: &str) -> Text {
    Text::from("look up at the provider first")
        + reader.press("l")
        + format!(". It charges nothing. {why}")
}

fn state_it(reader: Reader) -> Text {
    Text::from("find it in the provider's portal. State its charge")
        + reader.choose("s")
        + ", or that there is none"
        + reader.choose("S")
        + "."
}

fn wait_for(request: Option<&ResumeRequest>, reader: Reader) -> Text {
    let Some(request) = request else {
        return "wait for your service.".into();
    };
    let (wait, kind) = match (request.is_retry(), request.state) {
        (_, ResumeRequestState::Unanswered) => ("call the recoverer's owner, then wait", "request"),
        (true, _) => ("wait for the recoverer", "request"),
        (false, _) => ("wait for your service", "decision"),
    };
    if !request.state.is_unclaimed() {
        return format!("{wait}.").into();
    }
    Text::from(format!("{wait}, or withdraw the {kind}")) + reader.choose("w") + "."
}

/// Returns what the team's application has to do, with the payment's ids filled in. A plan shows the command itself.
pub fn application_step(page: &RecordPage<'_>) -> Option<Text> {
    let history = page.history?;
    let decision = history.decide(&DecisionRequest::new(page.context, page.at.max(history.at)));
    let own = history.instruction_for_application(&decision.step, None)?;
    if own.sentences.is_empty() {
        return None;
    }
    Some(Text::strong(Tone::Plain, format!("{}  ", own.heading())) + own.sentences.join(" "))
}

/// Returns the state of the operator's own request for approval, while that still matters.
fn own_approval_request(page: &RecordPage<'_>) -> Option<Text> {
    let request = newest_own_approval_request(page.history?, page.context)?;
    let matters = match request.state {
        ApprovalState::Waiting => page.at <= request.expires_at,
        ApprovalState::Approved => request.act_until.is_some_and(|until| page.at <= until),
        ApprovalState::Refused => true,
        ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed
        | ApprovalState::Used => false,
    };
    let (outcome, advice) = (request.outcome_text(), request.advice_for_requester());
    let name = Text::toned(Tone::Info, request.number.to_string());
    matters.then(|| name + format!(": {outcome}. {advice}"))
}
