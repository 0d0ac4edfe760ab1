//! The wording for retry requests. The record page, the result page, the NEXT column, the Overview
//! and the audit log all use it.

use crate::data::ConsoleData;
use crate::data::retry_requests::TrackedRetryRequest;
use crate::decision;
use crate::screen::record::next_recovery_step_lines;
use crate::sides::{PlannedEffectExpectation, planned_and_verified_effect_lines};
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, Span, StyleRole};
use guard::approval::{
    CameOf, ResumeRequest, ResumeRequestState, WAITING_FOR_SERVICE, verify_resume_decision_applied,
    verify_retry_result,
};
use monitor::snapshot::Snapshot;
use payments::ids::{RecordId, ResumeId};
use payments::next_step::NextStep;
use payments::time::{
    Now, Seconds, age, format_duration, format_time_dated_unless_today, format_time_of_day,
    time_until,
};

/// The maximum number of retry requests that the audit screen lists.
const MAX_RETRY_REQUESTS_LISTED: usize = 5;

/// Describes the state of a record's newest retry request in up to three lines.
pub(crate) fn retry_state_lines(data: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    data.retry_requests
        .newest_for_record(id)
        .map_or_else(Vec::new, |seen| {
            last_seen_retry_state_lines(data, seen, now)
        })
}

/// Returns lines that describe a payment's newest retry request if it is newer than the request `before`. Otherwise the
/// lines say that no poll has returned the new request yet.
pub(crate) fn new_retry_request_lines(
    data: &ConsoleData,
    id: &RecordId,
    before: Option<ResumeId>,
    width: usize,
    now: Now,
) -> Vec<Line> {
    let Some(seen) = data
        .retry_requests
        .newest_for_record(id)
        .filter(|seen| Some(seen.request.number) > before)
    else {
        if data.data_freshness(now).is_outdated() || data.retry_requests.is_unreadable() {
            return vec![data_unavailable_line(
                "the state of the request",
                "no poll has returned it yet",
            )];
        }
        return vec![Line::new(
            StyleRole::Info,
            " i The next poll shows the state of the request.",
        )];
    };
    let mut lines = last_seen_retry_state_lines(data, seen, now);
    lines.extend(retry_verification_lines(data, id, width, now));
    if seen.request.state == ResumeRequestState::Unanswered {
        lines.extend(next_recovery_step_lines(data, id, now));
    }
    if seen.request.waits_for_service() {
        lines.extend(decision::application_instruction_lines(data, id, now));
        lines.extend(decision::enable_direct_writes_hint_line(data, id));
    } else if seen.request.state.is_open() {
        lines.push(Line::new(
            StyleRole::Dim,
            "   You can close this page. A notice appears when the request ends, and the \
             record shows the result too.",
        ));
    }
    lines
}

fn last_seen_retry_state_lines(
    data: &ConsoleData,
    seen: &TrackedRetryRequest,
    now: Now,
) -> Vec<Line> {
    let Some(why) = data.stale_retry_request_warning(seen, now) else {
        return current_retry_state_lines(data, &seen.request, now);
    };
    let last = format!(
        "{} at {}",
        retry_state_label(seen.request.state),
        format_time_of_day(seen.read_at)
    );
    let risk = if seen.request.is_retry() {
        " It may be charging."
    } else {
        ""
    };
    vec![
        Line::new(
            StyleRole::Unknown,
            " ? Released to the service, state NOT KNOWN",
        )
        .append_plain(format!("  {}: {why}.", seen.request.number.in_words())),
        Line::plain(format!("   Last seen {last}.{risk} Do not charge by hand.")),
    ]
}

fn current_retry_state_lines(data: &ConsoleData, request: &ResumeRequest, now: Now) -> Vec<Line> {
    if !request.is_retry() {
        return decision::resume_decision_state_lines(request, data.database_time_for_ages(now));
    }
    let (at, number) = (data.database_time_for_ages(now), request.number.in_words());
    let (worker, ago) = (
        request.worker.as_deref().unwrap_or("a recoverer"),
        format_duration(age(request.at, at)),
    );
    let detail = request
        .detail
        .as_deref()
        .map_or_else(String::new, |detail| format!(": {detail}"));
    let end = || {
        format!(
            "until {} ({} left)",
            format_time_dated_unless_today(request.not_after, at),
            format_duration(time_until(request.not_after, at))
        )
    };
    match request.state {
        ResumeRequestState::Waiting => vec![
            Line::new(StyleRole::Info, format!(" i Released for retry {ago} ago")).append_plain(
                format!(
                    "  {number} by {}: waiting for the recoverer, {}.",
                    request.operator,
                    end()
                ),
            ),
        ],
        ResumeRequestState::Unanswered => vec![
            Line::new(StyleRole::Caution, " ! NOT CLAIMED").append_plain(format!(
                "  {number} was released for retry {ago} ago by {}. No recoverer has claimed it; \
                 it is open {}.",
                request.operator,
                end()
            )),
            Line::plain(format!("   {}", recovery_worker_contact_text(data, now))),
        ],
        ResumeRequestState::Taken
            if data
                .newest_known_record(&request.id)
                .is_some_and(|record| !record.lease.is_live(at)) =>
        {
            vec![
                Line::new(
                    StyleRole::Unknown,
                    format!(" ? Released for retry {ago} ago"),
                )
                .append_plain(format!(
                    "  {number}: {worker} claimed it {} ago. Its lease expired, and it has \
                 reported no result.",
                    format_duration(age(request.state_at, at))
                )),
                Line::plain(
                    "   The worker may have crashed after charging. Do not charge by hand.",
                ),
            ]
        }
        ResumeRequestState::Taken => vec![
            Line::new(StyleRole::Info, format!(" i Released for retry {ago} ago")).append_plain(
                format!(
                    "  {number}: {worker} claimed it {} ago and may be CHARGING now.",
                    format_duration(age(request.state_at, at))
                ),
            ),
            Line::plain("   The retry cannot be withdrawn any more. Do not charge by hand."),
        ],
        ResumeRequestState::Finished if request.worker.is_none() => {
            vec![
                Line::new(StyleRole::Good, "ok FINISHED").append_plain(format!(
                    "  {number}: your tables show that the payment has ended."
                )),
            ]
        }
        ResumeRequestState::Finished => vec![
            Line::new(StyleRole::Good, "ok FINISHED").append_plain(format!(
                "  {number}, by {worker} at {}{detail}",
                format_time_dated_unless_today(request.state_at, at)
            )),
        ],
        ResumeRequestState::Refused => vec![
            Line::new(StyleRole::Caution, " ! The recoverer REFUSED it").append_plain(format!(
                "  {number}, {worker} at {}{detail}",
                format_time_dated_unless_today(request.state_at, at)
            )),
            Line::plain("   Look the payment up to find the next step: press l."),
        ],
        ResumeRequestState::Withdrawn => vec![Line::new(
            StyleRole::Dim,
            format!(
                "   The retry ({number}) was withdrawn by {worker} at {}{detail}",
                format_time_dated_unless_today(request.state_at, at)
            ),
        )],
        ResumeRequestState::Expired if request.worker.is_some() => vec![
            Line::new(
                StyleRole::Unknown,
                " ? Released for retry, result NOT KNOWN",
            )
            .append_plain(format!(
                "  {number}: {worker} claimed it and reported no result by {}.",
                format_time_dated_unless_today(request.not_after, at)
            )),
            Line::plain("   The customer may have been charged. To look it up, press l."),
        ],
        ResumeRequestState::Expired => vec![
            Line::new(StyleRole::Caution, " ! EXPIRED UNCLAIMED").append_plain(format!(
                "  {number} was open until {} and can no longer be claimed.",
                format_time_dated_unless_today(request.not_after, at)
            )),
            Line::plain(
                "   Look the payment up (press l). Then let the service retry again, or \
             escalate.",
            ),
        ],
    }
}

/// Says when the service's recovery worker was last active, and whom to call about it.
fn recovery_worker_contact_text(data: &ConsoleData, now: Now) -> String {
    let snapshot = data.latest_poll.snapshot();
    let changes = snapshot
        .and_then(|s| s.changes.value())
        .map(Vec::as_slice)
        .unwrap_or_default();
    let switched = changes
        .iter()
        .filter(|change| change.kind == "recoverer")
        .max_by_key(|change| change.at);
    let ran = snapshot
        .and_then(|s| s.recoverer.value())
        .and_then(|r| Some((r.last_at?, r.last_what.clone()?)));
    let at = data.database_time_for_ages(now);
    let (last, whom) = match (switched, ran) {
        (Some(change), ran) if ran.as_ref().is_none_or(|(last, _)| change.at >= *last) => {
            (Some((change.at, change.what.clone())), change.who.clone())
        }
        (_, ran) => (ran, None),
    };
    let last = last.map_or_else(
        || "No activity of the recoverer was seen.".to_owned(),
        |(when, what)| {
            format!(
                "The recoverer last reported {} ago: {what}.",
                format_duration(age(when, at))
            )
        },
    );
    let whom = whom.unwrap_or_else(|| "whoever runs it".to_owned());
    format!("{last} Call {whom}.")
}

/// Returns the lines that compare the newest retry request or resume decision of an idempotency record with the
/// record's current state.
pub(crate) fn retry_verification_lines(
    data: &ConsoleData,
    id: &RecordId,
    width: usize,
    now: Now,
) -> Vec<Line> {
    let Some(seen) = data.retry_requests.newest_for_record(id) else {
        return Vec::new();
    };
    let request = &seen.request;
    // A request that nobody claimed has no result to verify.
    let came_to_something = match request.state {
        // A decision that nobody took is finished only because the rows agree with it.
        ResumeRequestState::Finished => request.is_retry() || request.worker.is_some(),
        ResumeRequestState::Refused => true,
        ResumeRequestState::Expired => request.worker.is_some(),
        ResumeRequestState::Waiting
        | ResumeRequestState::Unanswered
        | ResumeRequestState::Taken
        | ResumeRequestState::Withdrawn => false,
    };
    if !came_to_something || data.stale_retry_request_warning(seen, now).is_some() {
        return Vec::new();
    }
    let Some(after) = data
        .records
        .get(id)
        .filter(|record| record.at >= request.state_at)
    else {
        return vec![match data.record_read_error(id) {
            Some(why) => data_unavailable_line("the record's current state", why),
            None => Line::new(StyleRole::Info, " i Reading the record again."),
        }];
    };
    if data.is_counting_charges(id) {
        return vec![Line::new(
            StyleRole::Info,
            " i Asking the provider how often it has charged.",
        )];
    }
    let (title, results) = if request.is_retry() {
        (
            "ASKED OF THE RECOVERER",
            verify_retry_result(request, after),
        )
    } else {
        (
            "ASKED OF YOUR SERVICE",
            verify_resume_decision_applied(request, after),
        )
    };
    let rows: Vec<_> = results
        .into_iter()
        .map(|CameOf { asked, reported }| (asked, reported))
        .collect();
    let meant = if request.state == ResumeRequestState::Finished {
        PlannedEffectExpectation::Done
    } else {
        PlannedEffectExpectation::NotDone
    };
    planned_and_verified_effect_lines(title, &rows, meant, width)
}

/// Returns the text that replaces the step `next` in the NEXT column while a retry request is open.
pub fn open_retry_status_label(
    data: &ConsoleData,
    id: &RecordId,
    next: NextStep,
    now: Now,
) -> Option<Span> {
    let seen = data.retry_requests.newest_for_record(id)?;
    let span = |role: StyleRole, text: String| Some(Span { role, text });
    if data.stale_retry_request_warning(seen, now).is_some() {
        return span(StyleRole::Unknown, "released ?".to_owned());
    }
    if seen.request.is_contradicted_by(next) {
        return None;
    }
    if seen.request.waits_for_service() {
        return span(StyleRole::Info, WAITING_FOR_SERVICE.to_owned());
    }
    let at = data.database_time_for_ages(now);
    match seen.request.state {
        ResumeRequestState::Waiting => span(
            StyleRole::Info,
            format!(
                "released {}",
                format_short_duration(age(seen.request.at, at))
            ),
        ),
        ResumeRequestState::Unanswered => span(
            StyleRole::Caution,
            format!(
                "UNCLAIMED {}",
                format_short_duration(age(seen.request.at, at))
            ),
        ),
        ResumeRequestState::Taken => span(
            StyleRole::Info,
            format!(
                "claimed {}",
                format_short_duration(age(seen.request.state_at, at))
            ),
        ),
        ResumeRequestState::Finished
        | ResumeRequestState::Refused
        | ResumeRequestState::Withdrawn
        | ResumeRequestState::Expired => None,
    }
}

/// Returns the name of a retry request's state on screen. Two of the names differ from those that SQL functions return.
fn retry_state_label(state: ResumeRequestState) -> &'static str {
    match state {
        ResumeRequestState::Taken => "claimed",
        ResumeRequestState::Unanswered => "unclaimed",
        ResumeRequestState::Waiting
        | ResumeRequestState::Finished
        | ResumeRequestState::Refused
        | ResumeRequestState::Withdrawn
        | ResumeRequestState::Expired => state.as_str(),
    }
}

/// Formats a duration with a single unit, because the column is narrow.
fn format_short_duration(length: Seconds) -> String {
    match length.0 {
        0..60 => format!("{}s", length.0),
        60..3_600 => format!("{}m", length.0 / 60),
        _ => format!("{}h", length.0 / 3_600),
    }
}

/// Summarises the open retry requests in one line, if there are any.
pub(crate) fn open_retries_summary_line(
    data: &ConsoleData,
    snapshot: &Snapshot,
    now: Now,
) -> Option<Line> {
    let open: Vec<&ResumeRequest> = snapshot
        .resumes
        .value()?
        .iter()
        .filter(|one| one.is_retry() && one.state.is_open())
        .collect();
    let oldest = open.iter().map(|one| one.at).min()?;
    let many = |state: ResumeRequestState| open.iter().filter(|one| one.state == state).count();
    let parts = [
        (many(ResumeRequestState::Unanswered), "NOT CLAIMED"),
        (many(ResumeRequestState::Waiting), "waiting"),
        (many(ResumeRequestState::Taken), "claimed, may be charging"),
    ];
    let parts: Vec<String> = parts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, word)| format!("{count} {word}"))
        .collect();
    let (sign, role) = if many(ResumeRequestState::Unanswered) > 0 {
        (" !", StyleRole::Caution)
    } else {
        ("  ", StyleRole::Dim)
    };
    let oldest = format_duration(age(oldest, data.database_time_for_ages(now)));
    Some(
        Line::new(role, format!("{sign} released for retry "))
            .append_plain(format!("{} · oldest {oldest} (tab 8)", parts.join(" · "))),
    )
}

/// Lists the retry requests of the last day for the audit screen, open ones first.
pub(crate) fn retry_request_list_lines(data: &ConsoleData, now: Now) -> Vec<Line> {
    let mut all: Vec<&TrackedRetryRequest> = data.retry_requests.newest_first().collect();
    all.sort_by_key(|seen| !seen.request.state.is_open());
    let at = data.database_time_for_ages(now);
    let mut lines: Vec<Line> = all
        .iter()
        .take(MAX_RETRY_REQUESTS_LISTED)
        .map(|seen| {
            let request = &seen.request;
            let warning = data.stale_retry_request_warning(seen, now).is_some();
            let (sign, role) = match request.state {
                _ if warning => (" ?", StyleRole::Unknown),
                ResumeRequestState::Expired if request.worker.is_some() => {
                    (" ?", StyleRole::Unknown)
                }
                ResumeRequestState::Unanswered
                | ResumeRequestState::Refused
                | ResumeRequestState::Expired => (" !", StyleRole::Caution),
                ResumeRequestState::Waiting | ResumeRequestState::Taken => (" i", StyleRole::Info),
                ResumeRequestState::Finished => ("ok", StyleRole::Good),
                ResumeRequestState::Withdrawn => ("  ", StyleRole::Normal),
            };
            let state = if warning {
                format!("{}?", retry_state_label(request.state))
            } else if request.waits_for_service() && request.worker.is_none() {
                WAITING_FOR_SERVICE.to_owned()
            } else {
                retry_state_label(request.state).to_owned()
            };
            let by = request
                .worker
                .as_ref()
                .map_or_else(String::new, |worker| format!(" by {worker}"));
            let what = if request.is_retry() {
                "released for retry".to_owned()
            } else {
                format!("{}, decided", request.service_task_text())
            };
            Line::new(
                role,
                format!("{sign} {} {state}", request.number.in_words()),
            )
            .append_plain(format!(
                "{by}, {}: {}, {what} by {}",
                format_duration(age(request.state_at, at)),
                request.id,
                request.operator
            ))
        })
        .collect();
    if let Some(more) = all
        .len()
        .checked_sub(MAX_RETRY_REQUESTS_LISTED)
        .filter(|more| *more > 0)
    {
        lines.push(Line::new(
            StyleRole::Dim,
            format!("   {more} more requests went to the service in the last day."),
        ));
    }
    lines
}
