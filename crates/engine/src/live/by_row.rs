//! Performs the IO of the steps that ask a provider about single rows, because it has no list by time.

use super::steps::ReconciliationWorker;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::Operator;
use payments::query::{DEFAULT_CHARGE_REQUEST_WINDOW, ProviderLookUpQuery, TimeWindow};
use provider::{AttemptPeriodListing, LookUpReply};
use reconcile::{
    ChargeId, PaymentRow, PaymentRowSelection, PaymentRowToLookUp, ReconciliationFailure,
    ReconciliationRound, RowLookupResponse,
};

/// The number of paid rows that are also looked up at the provider without their stored charge id, until one is found
/// that way.
const MAX_TEST_LOOK_UPS_WITHOUT_CHARGE_ID: usize = 2;

impl ReconciliationWorker<'_> {
    pub(super) async fn read_unpaid_rows(
        &mut self,
        mut selections: [PaymentRowSelection; 2],
        round: &mut ReconciliationRound<'_>,
    ) {
        let statements = self.databases.applied_statements().await;
        // A payment from before the window is still watched if its `none` was stated since.
        let [recent, older] = &mut selections;
        let watched = statements.iter().flatten().filter_map(|one| one.watched);
        for period in watched.filter(|period| period.to > older.window.to) {
            recent.window.from = recent.window.from.min(period.from);
        }
        older.window.to = recent.window.from;
        let rows = self.select_payments_to_look_up(&selections).await;
        round.queue_lookups_for_unpaid_payments(&rows, &statements);
    }

    async fn select_payments_to_look_up(
        &mut self,
        selections: &[PaymentRowSelection],
    ) -> Vec<Option<Vec<PaymentRow>>> {
        let reading = self.databases.run_query_on_each(|store| {
            let selections = selections.to_vec();
            async move {
                let mut rows = Vec::new();
                for selection in &selections {
                    rows.extend(store.payments_to_look_up(selection).await?);
                }
                Ok(rows)
            }
        });
        reading.await
    }

    pub(super) async fn look_up_paid_rows(
        &mut self,
        band: usize,
        selection: PaymentRowSelection,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        let databases = self.select_payments_to_look_up(&[selection]).await;
        let Some(databases) = databases.into_iter().collect::<Option<Vec<_>>>() else {
            return Ok(());
        };
        let mut rows = Vec::new();
        for (database, of_database) in databases.iter().enumerate() {
            rows.extend(round.payment_rows_for_this_provider(database, of_database));
        }
        for sample in rows.iter().take(MAX_TEST_LOOK_UPS_WITHOUT_CHARGE_ID) {
            if round.can_find_charges_by_reference() {
                break;
            }
            let mut without_id = sample.clone();
            without_id.row.provider_ref = None;
            for (_, response) in self.look_up_rows_at_provider(vec![without_id], round).await {
                round.record_if_reference_lookup_works(&sample.row, &response);
            }
        }
        self.look_up_and_match_rows(rows, round).await?;
        round.advance_paid_row_scan(band, &databases);
        Ok(())
    }

    pub(super) async fn look_up_and_match_rows(
        &mut self,
        rows: Vec<PaymentRowToLookUp>,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        let responses = self.look_up_rows_at_provider(rows, round).await;
        let mut charges = Vec::new();
        for (_, response) in &responses {
            charges.extend_from_slice(response.charges());
        }
        let matches = self
            .databases
            .rows_matching_charges(self.provider, &charges)
            .await;
        round.process_row_lookup_responses(&responses, &matches)
    }

    /// Fetches a charge from a provider that supports lookups only by our own payment reference.
    pub(super) async fn read_charge_by_our_reference(
        &mut self,
        asked: ChargeId,
        round: &mut ReconciliationRound<'_>,
    ) -> Result<(), ReconciliationFailure> {
        let charges = [round.tracked_charge_or_id_only_stub(&asked)];
        let databases = self
            .databases
            .rows_matching_charges(self.provider, &charges)
            .await;
        let mut rows = Vec::new();
        for (database, matches) in databases.into_iter().enumerate() {
            let best = matches
                .unwrap_or_default()
                .rows
                .into_iter()
                .max_by_key(|hit| hit.tie);
            rows.extend(best.map(|hit| PaymentRowToLookUp {
                database,
                row: std::sync::Arc::unwrap_or_clone(hit.row),
            }));
        }
        self.look_up_and_match_rows(rows, round).await?;
        round.mark_charge_as_fetched(asked);
        Ok(())
    }

    async fn look_up_rows_at_provider(
        &self,
        rows: Vec<PaymentRowToLookUp>,
        round: &mut ReconciliationRound<'_>,
    ) -> Vec<(PaymentRowToLookUp, RowLookupResponse)> {
        let links = self.provider.charge_fields_holding_our_ids();
        let stores: Vec<_> = self.databases.stores().collect();
        let mut responses = Vec::new();
        for (database, store) in stores.into_iter().enumerate() {
            let mut own = rows.clone();
            own.retain(|one| one.database == database);
            if own.is_empty() {
                continue;
            }
            let queries: Vec<ProviderLookUpQuery> = own
                .iter()
                .map(|one| provider_query_for_payment_row(&one.row))
                .collect();
            let sent = match store.translate_to_provider_ids(&queries, &links).await {
                Ok(sent) => sent,
                Err(error) => {
                    let failed = |one| (one, RowLookupResponse::Failed(error.to_string()));
                    responses.extend(own.into_iter().map(failed));
                    continue;
                }
            };
            let results =
                Box::pin(self.provider.lookup_many(&sent, AttemptPeriodListing::List)).await;
            for (one, LookUpReply { evidence, .. }) in own.into_iter().zip(results) {
                round.add_to_request_count(evidence.request_count());
                let response = self.convert_payment_look_up_result(&one.row, evidence);
                responses.push((one, response));
            }
        }
        responses
    }

    fn convert_payment_look_up_result(
        &self,
        row: &PaymentRow,
        evidence: Evidence,
    ) -> RowLookupResponse {
        let must_be_known = |id| {
            self.provider.can_fetch_charge_by_id() && !self.provider.hides_unattempted_payments(id)
        };
        let has_money = evidence
            .charges()
            .iter()
            .any(|one| one.class.has_ever_moved_money());
        match evidence.outcome {
            LookupOutcome::Unreachable { .. } if evidence.request_count() == 0 => {
                RowLookupResponse::NotAsked
            }
            LookupOutcome::Unreachable { why, .. } => RowLookupResponse::Failed(why),
            LookupOutcome::Found {
                unanswered: Some(why),
                ..
            } if !has_money => RowLookupResponse::Failed(why),
            LookupOutcome::Found { observed, .. } => RowLookupResponse::Charges(observed),
            LookupOutcome::NotFound { .. }
                if row.provider_ref.as_ref().is_some_and(must_be_known) =>
            {
                RowLookupResponse::UnknownId
            }
            LookupOutcome::NotFound { absence, .. } => RowLookupResponse::Nothing(absence),
        }
    }
}

fn provider_query_for_payment_row(row: &PaymentRow) -> ProviderLookUpQuery {
    ProviderLookUpQuery {
        id: row.id.clone(),
        provider_ref: row.provider_ref.clone(),
        provider_key: None,
        payment: Some(row.payment.clone()),
        order: row.order.clone(),
        money: row.money.clone(),
        window: Some(TimeWindow {
            from: row.created_at,
            to: DEFAULT_CHARGE_REQUEST_WINDOW.after(row.created_at),
        }),
        account: row.account.clone(),
        tenant: None,
        has_paid_sibling: false,
        needs_request_key: false,
        operator: Operator::new("live reconciliation"),
    }
}
