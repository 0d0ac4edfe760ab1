//! Lists the last day's requests to the service, open ones first.

use crate::data::ConsoleData;
use crate::data::retry_requests::TrackedRetryRequest;
use crate::ui::{Line, StyleRole};
use document::request::{Standing, state_word};
use document::{Text, Tone};
use payments::time::{Now, age, format_duration};

const MAX_LISTED: usize = 5;

pub(super) fn lines(data: &ConsoleData, now: Now) -> Vec<Line> {
    let mut all: Vec<&TrackedRetryRequest> = data.retry_requests.newest_first().collect();
    all.sort_by_key(|seen| !seen.request.state.is_open());
    let listed = all.iter().take(MAX_LISTED);
    let mut lines: Vec<Line> = listed.map(|seen| line(data, seen, now)).collect();
    if all.len() > MAX_LISTED {
        let more = all.len() - MAX_LISTED;
        let text = format!("   {more} more requests went to the service in the last day.");
        lines.push(Line::new(StyleRole::Dim, text));
    }
    lines
}

fn line(data: &ConsoleData, seen: &TrackedRetryRequest, now: Now) -> Line {
    let (request, at) = (&seen.request, data.database_time_for_ages(now));
    let state = format!("{} {}", request.number.in_words(), state_word(request));
    let state = match data.stale_retry_request_warning(seen, now) {
        Some(_) => Text::signed(Tone::Unknown, &format!("{state}?")),
        None => Text::signed(Standing::of(request, None, at).tone, &state),
    };
    let by = (request.worker.as_ref()).map_or_else(String::new, |name| format!(" by {name}"));
    let since = format_duration(age(request.state_at, at));
    let (id, task, operator) = (&request.id, request.service_task_text(), &request.operator);
    Line::from(state + format!("{by}, {since}: {id}, {task}, decided by {operator}"))
}
