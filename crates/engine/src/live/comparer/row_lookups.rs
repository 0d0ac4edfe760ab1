//! Asks the provider about single rows, because it has no list by time or the row stores no id.

use super::Comparer;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::Operator;
use payments::query::{DEFAULT_CHARGE_REQUEST_WINDOW, ProviderLookUpQuery, TimeWindow};
use provider::{AttemptPeriodListing, LookUpReply};
use reconcile::{
    ChargeId, PaymentRow, PaymentRowToLookUp, ReconciliationFailure, RowLookupResponse,
};

impl Comparer<'_, '_> {
    pub async fn ask_about_rows(
        &mut self,
        rows: Vec<PaymentRowToLookUp>,
    ) -> Result<(), ReconciliationFailure> {
        let responses = self.look_up_rows(rows).await;
        let mut charges = Vec::new();
        for (_, response) in &responses {
            charges.extend_from_slice(response.charges());
        }
        let matches = self
            .databases
            .rows_matching_charges(self.account.provider(), &charges)
            .await;
        self.books
            .process_row_lookup_responses(&responses, &matches)
    }

    /// Fetches a charge from a provider that supports lookups only by our own payment reference.
    pub(super) async fn read_by_our_reference(
        &mut self,
        asked: ChargeId,
    ) -> Result<(), ReconciliationFailure> {
        let charges = [self.books.tracked_charge_or_id_only_stub(&asked)];
        let databases = self
            .databases
            .rows_matching_charges(self.account.provider(), &charges)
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
        self.ask_about_rows(rows).await?;
        self.books.mark_charge_as_fetched(asked);
        Ok(())
    }

    pub async fn look_up_rows(
        &mut self,
        rows: Vec<PaymentRowToLookUp>,
    ) -> Vec<(PaymentRowToLookUp, RowLookupResponse)> {
        let links = self.account.provider().charge_fields_holding_our_ids();
        let stores: Vec<_> = self.databases.stores().collect();
        let mut responses = Vec::new();
        for (database, store) in stores.into_iter().enumerate() {
            let mut own = rows.clone();
            own.retain(|asked| asked.database == database);
            if own.is_empty() {
                continue;
            }
            let queries: Vec<ProviderLookUpQuery> = own
                .iter()
                .map(|asked| provider_query_for_payment_row(&asked.row))
                .collect();
            let sent = match store.translate_to_provider_ids(&queries, &links).await {
                Ok(sent) => sent,
                Err(error) => {
                    let failed = |asked| (asked, RowLookupResponse::Failed(error.to_string()));
                    responses.extend(own.into_iter().map(failed));
                    continue;
                }
            };
            let (results, _) = Box::pin(
                self.account
                    .provider()
                    .lookup_many(&sent, AttemptPeriodListing::List),
            )
            .await;
            for (one, LookUpReply { evidence, .. }) in own.into_iter().zip(results) {
                self.books.add_to_request_count(evidence.request_count());
                let response = self.response_about(&one.row, evidence);
                responses.push((one, response));
            }
        }
        responses
    }

    fn response_about(&self, row: &PaymentRow, evidence: Evidence) -> RowLookupResponse {
        let must_be_known = |id| {
            self.account.provider().can_fetch_charge_by_id()
                && !self.account.provider().hides_unattempted_payments(id)
        };
        let has_money = evidence
            .charges()
            .iter()
            .any(|charge| charge.class.has_ever_moved_money());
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
        siblings: 0,
        needs_request_key: false,
        operator: Operator::new("live reconciliation"),
    }
}
