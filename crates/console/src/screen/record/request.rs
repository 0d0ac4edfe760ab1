//! Shows a payment's newest request to the service, as far as the polls have followed it.

use super::{next_step, page as record_page};
use crate::data::ConsoleData;
use crate::ui::{Line, document_lines};
use document::next::application_step;
use document::{Document, INDENT, Text, Tone, request};
use guard::approval::ResumeRequestState;
use payments::ids::{RecordId, ResumeId};
use payments::time::{Now, age, format_duration, format_time_of_day};

pub(crate) fn add_state(page: &mut Document, data: &ConsoleData, id: &RecordId, now: Now) {
    let Some(seen) = data.retry_requests.newest_for_record(id) else {
        return;
    };
    let request = &seen.request;
    if let Some(why) = data.stale_retry_request_warning(seen, now) {
        let label = Text::toned(Tone::Unknown, "Released to the service, state NOT KNOWN");
        let name = request.number.in_words();
        page.add_signed(Tone::Unknown, label + format!("  {name}: {why}."));
        let (state, time) = (
            request::state_word(request),
            format_time_of_day(seen.read_at),
        );
        let risk = if request.is_retry() {
            " It may be charging."
        } else {
            ""
        };
        let last = format!("Last seen {state} at {time}.{risk} Do not charge by hand.");
        return page.add_item(INDENT, last);
    }
    let lease = data.newest_known_record(id).map(|record| &record.lease);
    request::add_state(page, request, lease, data.database_time_for_ages(now));
    if request.is_retry() && request.state == ResumeRequestState::Unanswered {
        page.add_item(INDENT, whom_to_call(data, now));
    }
}

/// Adds the request's state, and what has come of it.
pub(crate) fn add_progress(page: &mut Document, data: &ConsoleData, id: &RecordId, now: Now) {
    add_state(page, data, id, now);
    let Some(seen) = data.retry_requests.newest_for_record(id) else {
        return;
    };
    let (request, history) = (&seen.request, data.records.get(id));
    let is_undone = request.state.is_open() || request.state == ResumeRequestState::Expired;
    if is_undone
        && let Some(hint) =
            history.and_then(|read| read.detail.mapping.unattended.warning(request.action))
    {
        page.add_item(INDENT, Text::faint(hint));
    }
    if !request::has_result(request) || data.stale_retry_request_warning(seen, now).is_some() {
        return;
    }
    let after = history.filter(|history| history.at >= request.state_at);
    match (after, data.record_read_error(id)) {
        (None, Some(why)) => page.add_not_known("the record's current state", why),
        (None, None) => page.add_signed(Tone::Info, "Reading the record again."),
        (Some(_), _) if data.is_counting_charges(id) => {
            page.add_signed(Tone::Info, "Asking the provider how often it has charged.");
        }
        (Some(after), _) => request::add_verification(page, request, after),
    }
}

/// Follows the request that an operator has just made, which is the first one after the request `before`.
pub(crate) fn new_request_lines(
    data: &ConsoleData,
    id: &RecordId,
    before: Option<ResumeId>,
    now: Now,
) -> Vec<Line> {
    let newest = data.newest_request(id);
    document_lines(|page| {
        let Some(request) = newest.filter(|request| Some(request.number) > before) else {
            if data.data_freshness(now).is_outdated() || data.retry_requests.is_unreadable() {
                return page
                    .add_not_known("the state of the request", "no poll has returned it yet");
            }
            return page.add_signed(Tone::Info, "The next poll shows the state of the request.");
        };
        add_progress(page, data, id, now);
        if request.state == ResumeRequestState::Unanswered {
            next_step(data, id, now).add_to(page);
        } else if request.waits_for_service() {
            let record = data.newest_known_record(id);
            if let Some(step) =
                record.and_then(|record| application_step(&record_page(data, record, now)))
            {
                page.add_item(INDENT, step);
            }
        } else if request.state.is_open() {
            let hint = "You can close this page. A notice appears when the request ends.";
            page.add_item(INDENT, Text::faint(hint));
        }
    })
}

/// Says when the service's recoverer was last active, and who last switched it on or off.
fn whom_to_call(data: &ConsoleData, now: Now) -> String {
    let snapshot = data.latest_poll.snapshot();
    let changes = snapshot.and_then(|snapshot| snapshot.changes.value());
    let switches = (changes.into_iter().flatten())
        .filter(|change| change.kind == "recoverer")
        .map(|change| (change.at, &change.what, change.who.as_deref()));
    let recoverer = snapshot.and_then(|snapshot| snapshot.recoverer.value());
    let run = recoverer.and_then(|last| Some((last.last_at?, last.last_what.as_ref()?, None)));
    let Some((at, what, who)) = run.into_iter().chain(switches).max_by_key(|(at, ..)| *at) else {
        return "No activity of the recoverer was seen. Call whoever runs it.".to_owned();
    };
    let ago = format_duration(age(at, data.database_time_for_ages(now)));
    let who = who.unwrap_or("whoever runs it");
    format!("The recoverer last reported {ago} ago: {what}. Call {who}.")
}
