//! The books of a round at a provider that has no list by time, and is asked about each row.

use std::collections::BTreeSet;

use super::ReconciliationRound;
use crate::ListFailureKind;
use crate::asked_rows::{
    PaymentRowSelection, PaymentRowStateFilter, PaymentRowToLookUp, RowLookupResponse,
};
use crate::purchases::{ChargeAttribution, match_to_purchases};
use crate::rows::{DatabaseRowMatches, PaymentRow};
use crate::state::ReconciliationFailure;
use crate::tracked::{ChargeId, Custody, TrackedCharge};
use payments::balance::is_offline_payment_method;
use payments::evidence::{AppliedStatement, ObservedCharge};
use payments::ids::ProviderRef;
use payments::query::TimeWindow;
use payments::time::Instant;

/// The number of payment rows that are looked up at the provider in one reconciliation step.
const ROW_LOOKUP_BATCH_SIZE: usize = 24;

/// The maximum number of unfinished payment rows from before the reconciliation window that are looked up. Older rows
/// stay in the alarm.
const MAX_OLD_UNFINISHED_ROW_LOOKUPS: usize = 5_000;

impl ReconciliationRound<'_> {
    pub fn paid_rows_to_recheck(&self, band: usize) -> Option<PaymentRowSelection> {
        (self.state.asked_rows).next_paid_rows_to_recheck(band, self.now)
    }

    pub fn next_rows_to_ask_about(&mut self) -> Option<Vec<PaymentRowToLookUp>> {
        let count = self.queues.rows.len().min(ROW_LOOKUP_BATCH_SIZE);
        (count > 0).then(|| self.queues.rows.drain(..count).collect())
    }

    /// The window counts as covered once every due row was asked about without a failure.
    pub fn end_row_lookups(&mut self) {
        if !self.is_stalled && self.failure.is_none() {
            let window = self.comparison_window();
            self.state.covered.add(window);
        }
        self.queue_open_payment_fetches(Vec::new());
    }

    pub fn unpaid_rows_to_look_up(
        &self,
        statements: &[Vec<AppliedStatement>],
    ) -> [PaymentRowSelection; 2] {
        let mut window = self.comparison_window();
        // A payment from before the window is still watched if its `none` was stated since.
        let watched = statements
            .iter()
            .flatten()
            .filter_map(|stated| stated.watched);
        let recent = watched.filter(|period| period.to > window.from);
        window.from = recent
            .map(|period| period.from)
            .fold(window.from, Instant::min);
        let before = TimeWindow {
            from: Instant::UNIX_EPOCH,
            to: window.from,
        };
        [
            PaymentRowSelection {
                state: PaymentRowStateFilter::NotPaid,
                window,
                after: None,
                most: None,
            },
            PaymentRowSelection {
                state: PaymentRowStateFilter::Unfinished,
                window: before,
                after: None,
                most: Some(MAX_OLD_UNFINISHED_ROW_LOOKUPS),
            },
        ]
    }

    /// Returns those of a database's rows that this provider may have charged.
    pub fn payment_rows_for_this_provider(
        &self,
        database: usize,
        rows: &[PaymentRow],
    ) -> Vec<PaymentRowToLookUp> {
        let is_own = |row: &&PaymentRow| {
            row.money.as_ref().is_none_or(|money| money.minor != 0)
                && self
                    .state
                    .is_payment_method_of_provider(self.scope, &row.method)
        };
        let own = rows.iter().filter(is_own).cloned();
        own.map(|row| PaymentRowToLookUp { database, row })
            .collect()
    }

    /// Queues the unpaid rows that are due for a provider lookup, beginning with those that were never looked up.
    pub fn queue_lookups_for_unpaid_payments(
        &mut self,
        databases: &[Option<Vec<PaymentRow>>],
        statements: &[Vec<AppliedStatement>],
    ) {
        for (database, rows) in databases.iter().enumerate() {
            let Some(rows) = rows else {
                self.is_stalled = true;
                continue;
            };
            self.state.asked_rows.retain_lookups_of_rows(database, rows);
            for row in rows.iter().filter(|row| {
                self.scope.is_provider_unspecified(&row.method)
                    && !is_offline_payment_method(&row.method)
            }) {
                let asked = PaymentRowToLookUp {
                    database,
                    row: row.clone(),
                };
                self.state.asked_rows.record_response(
                    &asked,
                    &RowLookupResponse::NotAsked,
                    |_| false,
                    self.scope,
                    self.now,
                );
            }
            let own = self.payment_rows_for_this_provider(database, rows);
            self.queues.rows.extend(own);
        }
        let asked = &self.state.asked_rows;
        let is_watched = |one: &PaymentRowToLookUp| {
            let mut stated = statements.get(one.database).into_iter().flatten();
            stated.any(|stated| {
                stated.payment.as_ref() == Some(&one.row.payment)
                    && stated.is_unconfirmed(asked.last_lookup_time(one))
            })
        };
        self.queues
            .rows
            .retain(|one| asked.is_lookup_due(one, self.scope, self.now) || is_watched(one));
        self.queues
            .rows
            .sort_by_key(|one| asked.last_lookup_time(one));
    }

    pub fn can_find_charges_by_reference(&self) -> bool {
        self.state.asked_rows.finds_by_reference
    }

    /// Processes the provider's response for a paid row that was looked up by our reference instead of its stored
    /// provider id. If the response contains the row's charge, lookups by reference are known to work.
    pub fn record_if_reference_lookup_works(
        &mut self,
        row: &PaymentRow,
        response: &RowLookupResponse,
    ) {
        let pays = |one: &ObservedCharge| {
            one.class.has_ever_moved_money()
                && row
                    .provider_ref
                    .as_ref()
                    .is_none_or(|id| one.is_known_by_id(id))
        };
        self.state.asked_rows.finds_by_reference |= response.charges().iter().any(pays);
    }

    pub fn advance_paid_row_scan(&mut self, band: usize, databases: &[Vec<PaymentRow>]) {
        self.state
            .asked_rows
            .advance_paid_row_cursor(band, databases, self.now);
    }

    /// Takes the responses about some rows. `databases` has the rows of all their charges, in order.
    ///
    /// One row that fails does not keep the others from being asked about, but the round stays incomplete.
    pub fn process_row_lookup_responses(
        &mut self,
        responses: &[(PaymentRowToLookUp, RowLookupResponse)],
        databases: &[Option<DatabaseRowMatches>],
    ) -> Result<(), ReconciliationFailure> {
        self.note_lookups_of_rows_without_id(responses, databases);
        // A provider with a list is asked only about such rows, and its list shows their charges.
        if self.scope.capabilities.list.is_some() {
            return Ok(());
        }
        let charges = || {
            responses
                .iter()
                .flat_map(|(_, response)| response.charges())
        };
        let attributed: BTreeSet<&ProviderRef> = charges()
            .zip(match_to_purchases(charges().count(), databases))
            .filter(|(_, owner)| matches!(owner, ChargeAttribution::Purchase(_)))
            .map(|(charge, _)| &charge.provider_ref)
            .collect();
        let mut failures = 0;
        for (asked, response) in responses {
            let row = &asked.row;
            // A provider may no longer answer about an old payment.
            let is_recent = row.created_at >= self.comparison_window().from;
            match response {
                RowLookupResponse::Charges(charges) => self.track_charges_of_row(row, charges),
                RowLookupResponse::Nothing(_) | RowLookupResponse::UnknownId
                    if row.was_paid() && is_recent =>
                {
                    if let Some(id) = row.provider_ref.clone() {
                        let account = row.account.clone();
                        self.process_fetched_charge(ChargeId { id, account }, None);
                    }
                }
                RowLookupResponse::Failed(why) if is_recent => {
                    failures += 1;
                    let why = format!("the lookup of payment {} failed ({why})", row.payment);
                    self.failure = Some(ReconciliationFailure::Provider {
                        why,
                        kind: ListFailureKind::Unavailable,
                    });
                }
                RowLookupResponse::Nothing(_)
                | RowLookupResponse::UnknownId
                | RowLookupResponse::NotAsked
                | RowLookupResponse::Failed(_) => {}
            }
            if !row.was_paid() {
                let is_attributed = |one: &ObservedCharge| attributed.contains(&one.provider_ref);
                self.state.asked_rows.record_response(
                    asked,
                    response,
                    is_attributed,
                    self.scope,
                    self.now,
                );
            }
        }
        let outage = self
            .failure
            .clone()
            .filter(|_| failures > 1 && failures == responses.len());
        outage.map_or(Ok(()), Err)
    }

    fn track_charges_of_row(&mut self, row: &PaymentRow, charges: &[ObservedCharge]) {
        for charge in charges {
            let mut charge = TrackedCharge::new(charge.clone(), row.account.clone(), self.now);
            charge.charge.created_at.get_or_insert(row.created_at);
            self.track_charge(charge);
        }
    }

    /// Marks a charge id as fetched when, instead of fetching the charge itself, its payment rows were looked up at the
    /// provider. What was already known about the charge is kept.
    pub fn mark_charge_as_fetched(&mut self, asked: ChargeId) {
        let kept = self.state.tracked.get(&asked.id);
        if !self.state.is_tracked(&asked.id)
            || kept.is_some_and(|one| one.custody == Custody::Inherited)
        {
            return self.process_fetched_charge(asked, None);
        }
        self.dequeue(&asked);
        if let Some(kept) = self.state.tracked.get_mut(&asked.id) {
            kept.read_at = self.now;
        }
    }

    /// Returns the tracked charge with this id, or a placeholder that has only the id, so that the charge's rows can be
    /// found.
    pub fn tracked_charge_or_id_only_stub(&self, asked: &ChargeId) -> ObservedCharge {
        match self.state.tracked.get(&asked.id) {
            Some(kept) => kept.charge.to_inner(),
            None => TrackedCharge::for_unknown_id(asked.clone(), self.now)
                .charge
                .into_inner(),
        }
    }
}
