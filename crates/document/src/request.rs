//! What has become of a request to the team's service. A retry may charge, and no other decision can.

use crate::{Document, Text, Tone};
use guard::approval::{
    ResumeRequest, ResumeRequestState as State, WAITING_FOR_SERVICE,
    verify_resume_decision_applied, verify_retry_result,
};
use guard::plan_line::PlanEffectVerification;
use guard::record_history::RecordWithHistory;
use payments::record::Lease;
use payments::time::{Instant, age, format_duration, format_time_dated_unless_today, time_until};

const RELEASED: &str = "Released for retry";
const WAITING: &str = "Waiting for your service";

/// A request's state in words, for a page and for a notice alike.
#[derive(Debug, Clone)]
pub struct Standing {
    pub tone: Tone,
    pub label: &'static str,
    /// Completes a sentence that begins with the request's name.
    pub story: String,
}

impl Standing {
    /// `lease` is that of the request's record. It shows whether a worker that has claimed a retry is still alive.
    pub fn of(request: &ResumeRequest, lease: Option<&Lease>, at: Instant) -> Self {
        let time = |instant| format_time_dated_unless_today(instant, at);
        let (operator, expiry) = (&request.operator, time(request.not_after));
        let left = format_duration(time_until(request.not_after, at));
        let until = format!("until {expiry} ({left} left)");
        let ago = format_duration(age(request.at, at));
        let worker = request.worker.as_deref().unwrap_or("your service");
        let claimed_ago = format_duration(age(request.state_at, at));
        let claimed = format!("was claimed by {worker} {claimed_ago} ago");
        let detail = (request.detail.as_ref()).map_or_else(String::new, |text| format!(": {text}"));
        let by = format!("by {worker} at {}{detail}", time(request.state_at));
        let (is_retry, is_claimed) = (request.is_retry(), request.worker.is_some());
        let (tone, label, story) = match request.state {
            State::Waiting | State::Unanswered if !is_retry => (
                Tone::Info,
                WAITING,
                format!("by {operator} is stored {until}."),
            ),
            State::Taken if !is_retry => (Tone::Info, WAITING, format!("{claimed}.")),
            State::Waiting => (
                Tone::Info,
                RELEASED,
                format!(
                    "was made {ago} ago by {operator}, and is waiting for the recoverer {until}."
                ),
            ),
            State::Unanswered => (
                Tone::Caution,
                "NOT CLAIMED",
                format!(
                    "was released for retry {ago} ago by {operator}. No recoverer has claimed it; it is open {until}."
                ),
            ),
            State::Taken if lease.is_some_and(|lease| !lease.is_live(at)) => (
                Tone::Unknown,
                RELEASED,
                format!(
                    "{claimed}. Its lease expired without a result, so it may have crashed after charging. Do not charge by hand."
                ),
            ),
            State::Taken => (
                Tone::Info,
                RELEASED,
                format!(
                    "{claimed}, which may be CHARGING now. It cannot be withdrawn any more. Do not charge by hand."
                ),
            ),
            State::Finished if is_claimed => {
                (Tone::Good, "FINISHED", format!("was finished {by}."))
            }
            // Nobody took it, so it is not known who changed the rows, or when.
            State::Finished => (
                Tone::Good,
                "FINISHED",
                "is finished, as your tables show.".to_owned(),
            ),
            State::Refused => (Tone::Caution, "REFUSED", format!("was refused {by}.")),
            State::Withdrawn => (Tone::Faint, "Withdrawn", format!("was withdrawn {by}.")),
            State::Expired if is_claimed && is_retry => (
                Tone::Unknown,
                "Released for retry, result NOT KNOWN",
                format!(
                    "has expired, and its result is NOT KNOWN: {worker} claimed it and may have charged. Look the payment up."
                ),
            ),
            State::Expired if is_claimed => (
                Tone::Unknown,
                "EXPIRED",
                format!(
                    "has expired, and its result is NOT KNOWN: {worker} claimed it and reported nothing by {expiry}."
                ),
            ),
            State::Expired => (
                Tone::Caution,
                "EXPIRED UNCLAIMED",
                format!("expired at {expiry}, before anybody claimed it. Look the payment up."),
            ),
        };
        Self { tone, label, story }
    }
}

/// Names a request's state in a list. Some of these words differ from those that the SQL functions return.
pub fn state_word(request: &ResumeRequest) -> &'static str {
    match request.state {
        State::Taken => "claimed",
        _ if request.waits_for_service() => WAITING_FOR_SERVICE,
        State::Unanswered => "unclaimed",
        State::Waiting | State::Finished | State::Refused | State::Withdrawn | State::Expired => {
            request.state.as_str()
        }
    }
}

/// Adds the state of a request, after its name.
pub fn add_state(page: &mut Document, request: &ResumeRequest, lease: Option<&Lease>, at: Instant) {
    let Standing { tone, label, story } = Standing::of(request, lease, at);
    let mut name = request.number.in_words();
    if !request.is_retry() {
        name = format!("{name} ({})", request.service_task_text());
    }
    page.add_signed(tone, Text::toned(tone, label) + format!("  {name} {story}"));
}

/// Whether the service has worked on the request, so that there is something to verify.
pub fn has_result(request: &ResumeRequest) -> bool {
    match request.state {
        // A decision that nobody took is finished only because the rows agree with it.
        State::Finished => request.is_retry() || request.worker.is_some(),
        State::Refused => true,
        State::Expired => request.worker.is_some(),
        State::Waiting | State::Unanswered | State::Taken | State::Withdrawn => false,
    }
}

/// Adds each thing that was asked of the service, above what the record showed `after` the request had ended.
pub fn add_verification(page: &mut Document, request: &ResumeRequest, after: &RecordWithHistory) {
    let (title, results) = if request.is_retry() {
        (
            "Asked of the recoverer",
            verify_retry_result(request, after),
        )
    } else {
        (
            "Asked of your service",
            verify_resume_decision_applied(request, after),
        )
    };
    page.add_section(Text::from(title) + Text::faint("   and what was read back"));
    for (number, result) in (1..).zip(results) {
        let (tone, answer, what) = match result.reported {
            PlanEffectVerification::Yes(what) => (Tone::Good, "yes", what),
            PlanEffectVerification::No(what) if request.state == State::Finished => {
                (Tone::Critical, "no", what)
            }
            PlanEffectVerification::No(what) => (Tone::Plain, "no", what),
            PlanEffectVerification::NotKnown(what) => (Tone::Unknown, "NOT KNOWN", what),
        };
        page.add_item(format!("   {number} "), result.asked);
        page.add_item("     ", Text::signed(tone, &format!("{answer}  {what}")));
    }
}
