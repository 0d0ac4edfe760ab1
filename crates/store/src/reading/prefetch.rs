//! Sends several requests in one round trip, and keeps their results until they are asked for.

use std::collections::VecDeque;
use std::time::Duration;

use monitor::store_error::StoreError;
use sqlx::Row as _;
use sqlx::postgres::PgRow;

use super::request::{Ahead, Request, Then};
use super::script::{Part, Script};
use super::{Reading, Transaction, left};
use crate::batch::Response;
use crate::error::is_lost;

/// The result of a request that was sent ahead.
pub(super) struct Fetched {
    pub request: Request,
    pub rows: Result<Vec<PgRow>, StoreError>,
    /// The time that the server spent on it.
    pub took: Duration,
}

/// The progress of a message that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reached {
    /// The server refused the message as a whole, as it does for a syntax error in any statement.
    Nothing,
    /// The failure came before the first request.
    Start,
    Request,
}

impl Reading {
    /// Sends requests together. Asking for one of them afterwards costs no round trip.
    ///
    /// This is only an optimisation: a request that could not be sent here is sent when it is asked
    /// for. Behind a transaction pooler, which cannot keep prepared statements, none is sent ahead.
    pub(crate) async fn prefetch(&mut self, Ahead { requests, then }: Ahead) {
        if !self.keeps_statements() {
            return;
        }
        let is_batchable = |request: &Request| request.checked.is_batchable();
        let then = if requests.iter().all(is_batchable) {
            then
        } else {
            Then::Continue
        };
        let mut waiting: VecDeque<Request> = requests.into_iter().filter(is_batchable).collect();
        while !waiting.is_empty() && self.lost.is_none() && !left(self.deadline).is_zero() {
            self.send_some(&mut waiting, then).await;
        }
    }

    /// Sends one message with the first requests, and removes those that were answered or failed.
    /// It begins a transaction if there is none.
    pub(super) async fn send_some(&mut self, waiting: &mut VecDeque<Request>, then: Then) {
        let settings = (self.transaction == Transaction::None).then(|| self.settings());
        let left = left(self.deadline);
        let mut script = Script::new(&mut self.prepared, settings.as_ref(), self.limit, left);
        let mut count = 0;
        for request in waiting.iter() {
            script.add(request);
            count += 1;
            if script.is_full() {
                break;
            }
        }
        if count == waiting.len() && then == Then::Commit {
            script.commit();
        }
        let (batch, parts) = script.finish();
        let what = waiting
            .front()
            .map_or("reading", |first| first.checked.file());
        let what = what.to_owned();
        let Response { results, error } =
            batch.send(&mut self.session.connection, "ask", &what).await;
        let reached = self.take_results(&parts, results, waiting);
        let Some(error) = error else { return };
        match (reached, waiting.pop_front()) {
            // Sending each request alone shows which of them the server refuses.
            (Reached::Nothing, Some(_)) if count > 1 && !is_lost(&error) => {
                waiting.clear();
                self.roll_back(&what).await;
            }
            (Reached::Nothing | Reached::Request, Some(request)) => {
                let rows = Err(self.undo(&error, &request.checked).await);
                let took = Duration::ZERO;
                self.fetched.push_back(Fetched {
                    request,
                    rows,
                    took,
                });
            }
            (Reached::Request, None) if !is_lost(&error) => self.roll_back(&what).await,
            (Reached::Start, _) | (_, None) => drop(self.lose(&error, &what)),
        }
    }

    fn take_results(
        &mut self,
        parts: &[Part],
        results: Vec<Vec<PgRow>>,
        waiting: &mut VecDeque<Request>,
    ) -> Reached {
        let mut reached = Reached::Nothing;
        let mut timed: Option<Duration> = None;
        for (part, rows) in parts.iter().zip(results) {
            self.prepared.completed(part);
            match part {
                Part::Begin => {
                    self.transaction = Transaction::Open;
                    reached = Reached::Start;
                }
                Part::Settings => {
                    if let Err(error) = self.take_settings(rows.first()) {
                        self.lose(&error, "reading");
                    }
                }
                Part::Timer => {
                    let spent = rows
                        .first()
                        .and_then(|row| row.try_get::<i64, _>("spent").ok());
                    let spent = Duration::from_micros(spent.unwrap_or(0).max(0).unsigned_abs());
                    if let (Some(before), Some(last)) =
                        (timed.replace(spent), self.fetched.back_mut())
                    {
                        last.took = spent.saturating_sub(before);
                    }
                    reached = Reached::Request;
                }
                Part::Result => {
                    self.asked = self.asked.saturating_add(1);
                    self.fetched
                        .extend(waiting.pop_front().map(|request| Fetched {
                            request,
                            rows: Ok(rows),
                            took: Duration::ZERO,
                        }));
                }
                Part::Commit => self.transaction = Transaction::None,
                Part::Prepare(..) | Part::Deallocate(_) => {}
            }
        }
        reached
    }

    /// Removes and returns the result of a request, if it was sent ahead.
    pub(super) fn take_fetched(
        &mut self,
        request: &Request,
    ) -> Option<Result<Vec<PgRow>, StoreError>> {
        let position = self
            .fetched
            .iter()
            .position(|one| one.request == *request)?;
        let fetched = self.fetched.remove(position)?;
        self.spent = self.spent.saturating_add(fetched.took);
        Some(fetched.rows)
    }
}
