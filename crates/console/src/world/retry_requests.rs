//! Tracks retry requests and decisions, and notifies the operator when their own ones change.
//!
//! Updates arrive from polls and from reads of single records, in any order. The later one counts,
//! and a request that has ended stays ended. A failed read, or a request missing from a list, makes
//! the state NOT KNOWN.

use std::collections::{BTreeMap, BTreeSet};

use super::World;
use crate::decision;
use crate::notice::Notice;
use ::guard::approval::{MOST_DECISIONS, ResumeRequest, ResumeState};
use ::guard::record_facts::RecordFacts;
use payments::answer::Answer;
use payments::ids::{Operator, RecordId, ResumeId};
use payments::time::{Instant, Now, Seconds, age, clock};

/// Hand backs that are kept; the oldest go.
const KEPT: usize = MOST_DECISIONS;
/// A reading this old is "last seen", not now: the list is read every few seconds, or with every third poll at the latest.
const OLD: Seconds = Seconds(20);

/// A request to let the service retry, in its last observed state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedRetry {
    /// The request as the database had it.
    pub request: ResumeRequest,
    /// When, by the database's clock.
    pub read_at: Instant,
    /// Whether a later list did not have it.
    pub listed: Listed,
    waited_for: WaitedFor,
}

/// Whether the database still lists a retry request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Listed {
    /// The database answers, or has not been asked since.
    Yes,
    /// The database did not answer at this time.
    NotAt(Instant),
}

/// Whether the user of this console is notified of the retry's outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WaitedFor {
    Nobody,
    Somebody,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum News {
    /// The state of the request changed.
    State(ResumeId),
    /// The list does not have it any more.
    Missing(ResumeId),
}

#[derive(Debug, Default)]
pub struct RetryRequests {
    seen: BTreeMap<ResumeId, ObservedRetry>,
    /// The records for which this console requested a retry that has not been read yet, each with
    /// its newest earlier request.
    expected: BTreeMap<RecordId, Option<ResumeId>>,
    news: Vec<News>,
    /// Why the list cannot be read, since it could not.
    trouble: Option<String>,
}

impl RetryRequests {
    /// Notes that this console requested a retry, so that its outcome is reported however late the
    /// request is first read.
    pub fn expect(&mut self, id: RecordId, newest_before: Option<ResumeId>) {
        self.expected.insert(id, newest_before);
    }

    /// Whether this console requested a retry of this record that has not been read yet.
    pub fn is_expected(&self, id: &RecordId) -> bool {
        self.expected.contains_key(id)
    }

    /// Takes the list of a poll in.
    pub fn listed(&mut self, list: &Answer<Vec<ResumeRequest>>, me: &Operator) {
        let (value, at) = match list {
            Answer::Known { value, at } => (value, *at),
            Answer::NotKnown { why } | Answer::Off { why } => {
                self.trouble = Some(why.clone());
                return;
            }
        };
        self.trouble = None;
        for request in value {
            self.take(request, at, me);
        }
        let numbers: BTreeSet<ResumeId> = value.iter().map(|request| request.number).collect();
        self.miss(at, |seen| !numbers.contains(&seen.number));
        while self.seen.len() > KEPT {
            self.seen.pop_first();
        }
    }

    /// Takes the hand backs of a record that was read whole in.
    pub fn read_whole(&mut self, facts: &RecordFacts, me: &Operator) {
        for request in &facts.resumes {
            self.take(request, facts.at, me);
        }
        let id = &facts.detail.record.id;
        let gone = |seen: &ResumeRequest| {
            seen.id == *id && !facts.resumes.iter().any(|r| r.number == seen.number)
        };
        self.miss(facts.at, gone);
    }

    fn take(&mut self, request: &ResumeRequest, at: Instant, me: &Operator) {
        let number = request.number;
        if let Some(kept) = self.seen.get_mut(&number) {
            let reopens = kept.request.state.is_reported() && !request.state.is_reported();
            if at < kept.read_at || reopens {
                return;
            }
            if kept.request.state != request.state && kept.waited_for == WaitedFor::Somebody {
                self.news.push(News::State(number));
            }
            kept.request.clone_from(request);
            (kept.read_at, kept.listed) = (at, Listed::Yes);
            return;
        }
        let expected = self
            .expected
            .get(&request.id)
            .is_some_and(|before| Some(number) > *before);
        let waited_for = if expected || (request.operator == *me && request.state.is_open()) {
            WaitedFor::Somebody
        } else {
            WaitedFor::Nobody
        };
        if expected {
            self.expected.remove(&request.id);
            if !request.state.is_open() {
                self.news.push(News::State(number));
            }
        }
        self.seen.insert(
            number,
            ObservedRetry {
                request: request.clone(),
                read_at: at,
                listed: Listed::Yes,
                waited_for,
            },
        );
    }

    /// Marks the retry requests that a read at `at` should have listed but did not. Those already
    /// reported as ended no longer need to be listed.
    fn miss(&mut self, at: Instant, gone: impl Fn(&ResumeRequest) -> bool) {
        for seen in self.seen.values_mut() {
            if seen.request.state.is_reported() || at <= seen.read_at || !gone(&seen.request) {
                continue;
            }
            if seen.listed == Listed::Yes && seen.waited_for == WaitedFor::Somebody {
                self.news.push(News::Missing(seen.request.number));
            }
            seen.listed = Listed::NotAt(at);
        }
    }

    /// Returns what somebody here waits for and is new, each with the sentence about it, if it is worth one.
    pub fn take_news(&mut self, me: &Operator, now: Now) -> Vec<(ResumeRequest, Option<Notice>)> {
        let news = std::mem::take(&mut self.news);
        let reported = news.into_iter().filter_map(|news| {
            let (News::State(number) | News::Missing(number)) = news;
            let request = self.seen.get(&number)?.request.clone();
            let words = describe_news(&news, &request, me, now);
            Some((request, words))
        });
        reported.collect()
    }

    /// Returns the newest retry request of a record.
    pub fn get(&self, id: &RecordId) -> Option<&ObservedRetry> {
        self.seen.values().rev().find(|seen| seen.request.id == *id)
    }

    /// Returns every retry request, newest first.
    pub fn newest_first(&self) -> impl Iterator<Item = &ObservedRetry> {
        self.seen.values().rev()
    }
}

impl World {
    /// Returns why the data about a retry request may be stale, or `None` if it is current.
    pub fn retry_data_warning(&self, seen: &ObservedRetry, now: Now) -> Option<String> {
        if seen.request.state.is_reported() {
            return None;
        }
        if let Listed::NotAt(at) = seen.listed {
            return Some(format!(
                "the database no longer lists the request ({})",
                clock(at)
            ));
        }
        if self.freshness(now).is_old() {
            return Some("the data is stale".to_owned());
        }
        let old = OLD.max(Seconds(self.setup.poll_every.0.saturating_mul(3)));
        if age(seen.read_at, self.db_now(now)) <= old {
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

/// The sentence about one, if it is worth one.
fn describe_news(news: &News, request: &ResumeRequest, me: &Operator, now: Now) -> Option<Notice> {
    let (number, id) = (request.number, &request.id);
    let worker = request.worker.as_deref().unwrap_or("a recoverer");
    if let News::Missing(_) = news {
        let text = format!(
            "{number} of {id} is no longer listed, so its result is NOT KNOWN. Look the \
             payment up."
        );
        return Some(Notice::caution(text, now));
    }
    let detail = request
        .detail
        .as_deref()
        .map_or_else(String::new, |detail| format!(": {detail}"));
    let is_own_withdrawal = request.state == ResumeState::Withdrawn
        && request.worker.as_deref() == Some(&format!("operator:{me}"));
    if is_own_withdrawal {
        return None;
    }
    if !request.is_retry() {
        return decision::notice(request, now);
    }
    match request.state {
        ResumeState::Waiting | ResumeState::Taken => None,
        ResumeState::Finished if request.worker.is_none() => Some(Notice::info(
            format!("{number} of {id} is FINISHED: your tables show that the payment has ended."),
            now,
        )),
        ResumeState::Unanswered => Some(Notice::caution(
            format!("No recoverer has claimed {number} of {id}. Open the record."),
            now,
        )),
        ResumeState::Finished => Some(Notice::info(
            format!("{number} of {id} was FINISHED by {worker}{detail}."),
            now,
        )),
        ResumeState::Refused => Some(Notice::caution(
            format!("{number} of {id} was REFUSED by {worker}{detail}. Open the record."),
            now,
        )),
        ResumeState::Withdrawn => Some(Notice::info(
            format!("{number} of {id} was withdrawn by {worker}{detail}."),
            now,
        )),
        ResumeState::Expired => {
            let end = if request.worker.is_some() {
                "its result is NOT KNOWN"
            } else {
                "no recoverer claimed it in time"
            };
            Some(Notice::caution(
                format!("{number} of {id} has expired: {end}. Look the payment up."),
                now,
            ))
        }
    }
}
