//! The steps of a round at a provider that has no list by time, and is asked about each row.

use std::collections::BTreeSet;

use super::{Round, Stage, Step};
use crate::evidence::Observed;
use crate::ids::ProviderRef;
use crate::live::asked_rows::{AGE_BANDS, RowResponse, RowSelection, RowToAsk, SelectedState};
use crate::live::judge::{Owner, owners};
use crate::live::rows::{Matches, PaymentRow, is_offline};
use crate::live::state::Problem;
use crate::live::tracked::{ChargeId, Tracked};
use crate::query::Window;
use crate::time::Instant;

/// The number of rows that are asked about in one step.
const ROWS_AT_ONCE: usize = 24;

/// The most unfinished rows from before the window that are asked about. Older ones stay in the alarm.
const MOST_OLD_ROWS: usize = 5_000;

impl Round<'_> {
    pub(super) fn next_row_step(&mut self) -> Option<Step> {
        if self.stage == Stage::Newest {
            self.stage = Stage::Paid(0);
            return Some(Step::ReadUnpaidRows(self.unpaid_selections()));
        }
        if self.needs_judging {
            return Some(Step::Judge);
        }
        if let Some(id) = self.state.unread.first() {
            return Some(Step::Read(id.clone()));
        }
        // The paid rows come first, because they are few and calibrate the look-up by reference.
        while let Stage::Paid(band) = self.stage
            && band < AGE_BANDS.len()
        {
            self.stage = Stage::Paid(band + 1);
            if let Some(selection) = self.state.asked_rows.paid_selection(band, self.now) {
                return Some(Step::AskPaidRows(band, selection));
            }
        }
        if !self.due_rows.is_empty() {
            let rows = self.due_rows.drain(..self.due_rows.len().min(ROWS_AT_ONCE));
            return Some(Step::AskRows(rows.collect()));
        }
        if self.stage != Stage::Older {
            self.stage = Stage::Older;
            if !self.is_stalled && self.row_failure.is_none() {
                let window = self.window();
                self.state.covered.add(window);
            }
            self.take_open_rows(Vec::new());
        }
        self.optional.last().cloned().map(Step::Read)
    }

    fn unpaid_selections(&self) -> [RowSelection; 2] {
        let window = self.window();
        let before = Window {
            from: Instant::UNIX_EPOCH,
            to: window.from,
        };
        [
            RowSelection {
                state: SelectedState::NotPaid,
                window,
                after: None,
                most: None,
            },
            RowSelection {
                state: SelectedState::Unfinished,
                window: before,
                after: None,
                most: Some(MOST_OLD_ROWS),
            },
        ]
    }

    /// Returns those of a database's rows that this provider may have charged.
    pub fn own_rows(&self, database: usize, rows: &[PaymentRow]) -> Vec<RowToAsk> {
        let is_own = |row: &&PaymentRow| {
            row.money.as_ref().is_none_or(|money| money.minor != 0)
                && self.state.is_ours(self.scope, &row.method)
        };
        let own = rows.iter().filter(is_own).cloned();
        own.map(|row| RowToAsk { database, row }).collect()
    }

    /// Queues the rows that are due, beginning with those that were never asked about.
    pub fn take_unpaid_rows(&mut self, databases: &[Option<Vec<PaymentRow>>]) {
        for (database, rows) in databases.iter().enumerate() {
            let Some(rows) = rows else {
                self.is_stalled = true;
                continue;
            };
            self.state.asked_rows.keep_only(database, rows);
            for row in rows
                .iter()
                .filter(|row| self.scope.names_no_provider(&row.method) && !is_offline(&row.method))
            {
                let asked = RowToAsk {
                    database,
                    row: row.clone(),
                };
                self.state.asked_rows.record(
                    &asked,
                    &RowResponse::NotAsked,
                    |_| false,
                    self.scope,
                    self.now,
                );
            }
            let own = self.own_rows(database, rows);
            self.due_rows.extend(own);
        }
        let asked = &self.state.asked_rows;
        self.due_rows
            .retain(|one| asked.is_due(one, self.scope, self.now));
        self.due_rows.sort_by_key(|one| asked.asked_at(one));
    }

    pub fn finds_by_reference(&self) -> bool {
        self.state.asked_rows.finds_by_reference
    }

    /// Takes the response about a paid row that was looked up without its stored id.
    pub fn calibrate_reference(&mut self, row: &PaymentRow, response: &RowResponse) {
        let pays = |one: &Observed| {
            one.class.moved_money() && row.provider_ref.as_ref().is_none_or(|id| one.is(id))
        };
        self.state.asked_rows.finds_by_reference |= response.charges().iter().any(pays);
    }

    pub fn advance_paid_rows(&mut self, band: usize, databases: &[Vec<PaymentRow>]) {
        self.state.asked_rows.advance(band, databases, self.now);
    }

    /// Takes the responses about some rows. `databases` has the rows of all their charges, in order.
    ///
    /// One row that fails does not keep the others from being asked about, but the round stays incomplete.
    pub fn take_responses(
        &mut self,
        responses: &[(RowToAsk, RowResponse)],
        databases: &[Option<Matches>],
    ) -> Result<(), Problem> {
        let charges = || {
            responses
                .iter()
                .flat_map(|(_, response)| response.charges())
        };
        let attributed: BTreeSet<&ProviderRef> = charges()
            .zip(owners(charges().count(), databases))
            .filter(|(_, owner)| matches!(owner, Owner::Purchase(_)))
            .map(|(charge, _)| &charge.provider_ref)
            .collect();
        let mut failures = 0;
        for (asked, response) in responses {
            let row = &asked.row;
            // A provider may no longer answer about an old payment.
            let is_recent = row.created_at >= self.window().from;
            match response {
                RowResponse::Charges(charges) => self.track_charges_of(row, charges),
                RowResponse::Nothing | RowResponse::UnknownId if row.was_paid() && is_recent => {
                    if let Some(id) = row.provider_ref.clone() {
                        let account = row.account.clone();
                        self.take_charge(ChargeId { id, account }, None);
                    }
                }
                RowResponse::Failed(why) if is_recent => {
                    failures += 1;
                    let why = format!("the look-up of payment {} failed ({why})", row.payment);
                    self.row_failure = Some(Problem::Provider { why });
                }
                RowResponse::Nothing
                | RowResponse::UnknownId
                | RowResponse::NotAsked
                | RowResponse::Failed(_) => {}
            }
            if !row.was_paid() {
                let is_attributed = |one: &Observed| attributed.contains(&one.provider_ref);
                self.state
                    .asked_rows
                    .record(asked, response, is_attributed, self.scope, self.now);
            }
        }
        let outage = self
            .row_failure
            .clone()
            .filter(|_| failures > 1 && failures == responses.len());
        outage.map_or(Ok(()), Err)
    }

    fn track_charges_of(&mut self, row: &PaymentRow, charges: &[Observed]) {
        for charge in charges {
            let mut charge = Tracked::new(charge.clone(), row.account.clone(), self.now);
            charge.charge.created_at.get_or_insert(row.created_at);
            self.track(charge);
        }
    }

    /// Ends the reading of an id through the rows that it belongs to. What was known about it stays.
    pub fn finish_reading(&mut self, asked: ChargeId) {
        if !self.is_tracked(&asked.id) {
            return self.take_charge(asked, None);
        }
        self.state.unread.remove(&asked);
        self.optional.retain(|one| *one != asked);
        if let Some(kept) = self.state.tracked.get_mut(&asked.id) {
            kept.read_at = self.now;
        }
    }

    /// Returns what is known about an id, so that its rows can be found.
    pub fn known_charge(&self, asked: &ChargeId) -> Observed {
        let kept = self.state.tracked.get(&asked.id).cloned();
        kept.unwrap_or_else(|| Tracked::unknown(asked.clone(), self.now))
            .charge
    }
}
