//! Tracks retry requests and decisions, and notifies the operator when their own ones change.
//!
//! Updates arrive from polls and from reads of single records, in any order. The later one counts,
//! and a request that has ended stays ended. A failed read, or a request missing from a list, makes
//! the state NOT KNOWN.

use std::collections::{BTreeMap, BTreeSet};

use super::ConsoleData;
use crate::notice::Notice;
use ::guard::action::RequestedAction;
use ::guard::approval::{MAX_DECISIONS_PER_POLL, ResumeRequest, ResumeRequestState};
use ::guard::record_history::RecordWithHistory;
use document::Tone;
use document::request::Standing;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{Operator, RecordId, ResumeId};
use payments::time::{Instant, Now, Seconds, age, format_time_of_day};

/// The maximum number of retry requests that are kept. The oldest are dropped first.
const MAX_TRACKED_RETRY_REQUESTS: usize = MAX_DECISIONS_PER_POLL;
/// The age after which a retry request's state is shown as "last seen" instead of current. The list is read every few
/// seconds, or with every third poll at the latest.
const RETRY_REQUEST_STALE_AGE: Seconds = Seconds(20);

/// A request to let the service retry, in its last observed state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrackedRetryRequest {
    /// The retry request as it was last read from the database.
    pub request: ResumeRequest,
    /// The time at which the retry request was read, by the database's clock.
    pub read_at: Instant,
    /// Whether the retry request was still present in the most recent reads of the database.
    pub listed: RetryRequestStillListed,
    waited_for: NotifyOfRetryOutcome,
}

/// Whether the database still lists a retry request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryRequestStillListed {
    /// The database still lists the retry request, or has not been queried since it last did.
    Yes,
    /// The database did not list the retry request at this time.
    NotAt(Instant),
}

/// Whether the user of this console is notified of the retry's outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NotifyOfRetryOutcome {
    Nobody,
    Somebody,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum RetryRequestChange {
    /// The state of the retry request changed.
    State(ResumeId),
    /// The database no longer lists the retry request.
    Missing(ResumeId),
}

#[derive(Debug, Default)]
pub struct RetryRequests {
    seen: BTreeMap<ResumeId, TrackedRetryRequest>,
    /// The payment records for which this console created a retry request that it has not read back yet, each with its
    /// newest earlier retry request.
    expected: BTreeMap<RecordId, Option<ResumeId>>,
    news: Vec<RetryRequestChange>,
    /// The payments whose retry has finished, and whose charges are yet to be counted at the provider.
    pub(crate) to_count: Vec<RecordId>,
    /// The reason why the list of retry requests could not be read, if the last read failed.
    trouble: Option<String>,
}

impl RetryRequests {
    /// Remembers that this console created a retry request, so that the operator is told its outcome even if the
    /// request is first read from the database much later.
    pub fn track_own_retry_request(&mut self, id: RecordId, newest_before: Option<ResumeId>) {
        self.expected.insert(id, newest_before);
    }

    /// Updates the tracked retry requests from the list that a poll returned.
    pub(crate) fn update_from_poll(
        &mut self,
        list: &DatabaseQueryOutcome<Vec<ResumeRequest>>,
        me: &Operator,
    ) {
        let (value, at) = match list {
            DatabaseQueryOutcome::Known { value, at } => (value, *at),
            DatabaseQueryOutcome::NotKnown { why } | DatabaseQueryOutcome::Off { why } => {
                self.trouble = Some(why.clone());
                return;
            }
        };
        self.trouble = None;
        for request in value {
            self.track_request(request, at, me);
        }
        let numbers: BTreeSet<ResumeId> = value.iter().map(|request| request.number).collect();
        self.flag_missing_requests(at, |seen| !numbers.contains(&seen.number));
        while self.seen.len() > MAX_TRACKED_RETRY_REQUESTS {
            self.seen.pop_first();
        }
    }

    /// Updates the tracked retry requests from the full details of a payment record.
    pub(crate) fn update_from_record(&mut self, record: &RecordWithHistory, me: &Operator) {
        for request in &record.resumes {
            self.track_request(request, record.at, me);
        }
        let id = &record.detail.record.id;
        let gone = |seen: &ResumeRequest| {
            seen.id == *id && !record.resumes.iter().any(|r| r.number == seen.number)
        };
        self.flag_missing_requests(record.at, gone);
    }

    fn track_request(&mut self, request: &ResumeRequest, at: Instant, me: &Operator) {
        let number = request.number;
        if let Some(kept) = self.seen.get_mut(&number) {
            let reopens =
                kept.request.state.has_reported_result() && !request.state.has_reported_result();
            if at < kept.read_at || reopens {
                return;
            }
            if kept.request.state != request.state
                && kept.waited_for == NotifyOfRetryOutcome::Somebody
            {
                self.news.push(RetryRequestChange::State(number));
            }
            kept.request.clone_from(request);
            (kept.read_at, kept.listed) = (at, RetryRequestStillListed::Yes);
            return;
        }
        let expected = self
            .expected
            .get(&request.id)
            .is_some_and(|before| Some(number) > *before);
        let waited_for = if expected || (request.operator == *me && request.state.is_open()) {
            NotifyOfRetryOutcome::Somebody
        } else {
            NotifyOfRetryOutcome::Nobody
        };
        if expected {
            self.expected.remove(&request.id);
            if !request.state.is_open() {
                self.news.push(RetryRequestChange::State(number));
            }
        }
        self.seen.insert(
            number,
            TrackedRetryRequest {
                request: request.clone(),
                read_at: at,
                listed: RetryRequestStillListed::Yes,
                waited_for,
            },
        );
    }

    /// Marks as missing the retry requests that the database read at time `at` should have returned but did not.
    /// Requests whose result has already been reported are skipped.
    fn flag_missing_requests(&mut self, at: Instant, gone: impl Fn(&ResumeRequest) -> bool) {
        for seen in self.seen.values_mut() {
            if seen.request.state.has_reported_result()
                || at <= seen.read_at
                || !gone(&seen.request)
            {
                continue;
            }
            if seen.listed == RetryRequestStillListed::Yes
                && seen.waited_for == NotifyOfRetryOutcome::Somebody
            {
                self.news
                    .push(RetryRequestChange::Missing(seen.request.number));
            }
            seen.listed = RetryRequestStillListed::NotAt(at);
        }
    }

    /// Takes the unreported changes of the retry requests that this console's user waits for. Each comes with a notice,
    /// if it needs one.
    pub(crate) fn take_unreported_changes(
        &mut self,
        me: &Operator,
        now: Now,
    ) -> Vec<(ResumeRequest, Option<Notice>)> {
        let news = std::mem::take(&mut self.news);
        let reported = news.into_iter().filter_map(|news| {
            let (RetryRequestChange::State(number) | RetryRequestChange::Missing(number)) = news;
            let request = self.seen.get(&number)?.request.clone();
            let words = retry_change_notice(&news, &request, me, now);
            Some((request, words))
        });
        reported.collect()
    }

    /// Whether the last read of the list of requests has failed.
    pub(crate) fn is_unreadable(&self) -> bool {
        self.trouble.is_some()
    }

    /// Returns the newest retry request of a record.
    pub(crate) fn newest_for_record(&self, id: &RecordId) -> Option<&TrackedRetryRequest> {
        self.seen.values().rev().find(|seen| seen.request.id == *id)
    }

    /// Returns every retry request, newest first.
    pub fn newest_first(&self) -> impl Iterator<Item = &TrackedRetryRequest> {
        self.seen.values().rev()
    }
}

impl ConsoleData {
    /// Returns the record's newest retry request or decision.
    pub(crate) fn newest_request(&self, id: &RecordId) -> Option<&ResumeRequest> {
        Some(&self.retry_requests.newest_for_record(id)?.request)
    }

    /// Whether the record's newest request is a decision that cannot charge.
    pub(crate) fn has_decision(&self, id: &RecordId) -> bool {
        self.newest_request(id)
            .is_some_and(|request| !request.is_retry())
    }

    /// Returns the title of an action, for the menu and for the action's dialog.
    pub(crate) fn action_title(&self, id: &RecordId, action: RequestedAction) -> &'static str {
        if action == RequestedAction::Withdraw && self.has_decision(id) {
            return "Withdraw the decision";
        }
        action.title()
    }

    /// Whether the console is about to ask, or is asking, how often a finished retry has charged.
    pub(crate) fn is_counting_charges(&self, id: &RecordId) -> bool {
        let mut running = self.look_up.iter().flat_map(|look_up| &look_up.after_retry);
        self.retry_requests.to_count.contains(id) || running.any(|counted| counted == id)
    }

    /// Returns why the data about a retry request may be stale, or `None` if it is current.
    pub(crate) fn stale_retry_request_warning(
        &self,
        seen: &TrackedRetryRequest,
        now: Now,
    ) -> Option<String> {
        if seen.request.state.has_reported_result() {
            return None;
        }
        if let RetryRequestStillListed::NotAt(at) = seen.listed {
            return Some(format!(
                "the database no longer lists the request ({})",
                format_time_of_day(at)
            ));
        }
        if self.data_freshness(now).is_outdated() {
            return Some("the data is stale".to_owned());
        }
        let old = RETRY_REQUEST_STALE_AGE.max(Seconds(self.setup.poll_every.0.saturating_mul(3)));
        if age(seen.read_at, self.database_time_for_ages(now)) <= old {
            return None;
        }
        Some(
            self.retry_requests
                .trouble
                .clone()
                .unwrap_or_else(|| "the request has not been read again since then".to_owned()),
        )
    }
}

/// Builds the notice about a change of a retry request, or returns `None` if the change needs no notice.
fn retry_change_notice(
    news: &RetryRequestChange,
    request: &ResumeRequest,
    me: &Operator,
    now: Now,
) -> Option<Notice> {
    let (number, id) = (request.number.0, &request.id);
    if let RetryRequestChange::Missing(_) = news {
        let text = format!(
            "Decision {number} of {id} is no longer listed, so its result is NOT KNOWN. Look the \
             payment up."
        );
        return Some(Notice::caution(text, now));
    }
    let is_own_withdrawal = request.state == ResumeRequestState::Withdrawn
        && request.worker.as_deref() == Some(&format!("operator:{me}"));
    if is_own_withdrawal {
        return None;
    }
    let Standing { tone, story, .. } = Standing::of(request, None, now.0);
    let text = format!("Decision {number} of {id} {story}");
    match tone {
        Tone::Info => None,
        Tone::Good | Tone::Plain | Tone::Faint => Some(Notice::info(text, now)),
        Tone::Caution | Tone::Critical | Tone::Unknown => Some(Notice::caution(text, now)),
    }
}
