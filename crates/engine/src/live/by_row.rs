//! Performs the IO of the steps that ask a provider about single rows, because it has no list by time.

use super::steps::Worker;
use payments::evidence::{Evidence, LookupOutcome};
use payments::ids::Operator;
use payments::live::{ChargeId, PaymentRow, Problem, Round, RowResponse, RowSelection, RowToAsk};
use payments::query::{DEFAULT_SEND_WINDOW, Query, Window};
use provider::{AttemptPeriod, Reply};

/// The number of paid rows that are also looked up without their stored id, until one is found.
const REFERENCE_SAMPLES: usize = 2;

impl Worker<'_> {
    pub(super) async fn read_unpaid_rows(
        &mut self,
        selections: [RowSelection; 2],
        round: &mut Round<'_>,
    ) {
        round.take_unpaid_rows(&self.select_rows(&selections).await);
    }

    async fn select_rows(&mut self, selections: &[RowSelection]) -> Vec<Option<Vec<PaymentRow>>> {
        let reading = self.databases.ask(|store| {
            let selections = selections.to_vec();
            async move {
                let mut rows = Vec::new();
                for selection in &selections {
                    rows.extend(store.rows_to_ask(selection).await?);
                }
                Ok(rows)
            }
        });
        reading.await
    }

    pub(super) async fn ask_paid_rows(
        &mut self,
        band: usize,
        selection: RowSelection,
        round: &mut Round<'_>,
    ) -> Result<(), Problem> {
        let databases = self.select_rows(&[selection]).await;
        let Some(databases) = databases.into_iter().collect::<Option<Vec<_>>>() else {
            return Ok(());
        };
        let mut rows = Vec::new();
        for (database, of_database) in databases.iter().enumerate() {
            rows.extend(round.own_rows(database, of_database));
        }
        for sample in rows.iter().take(REFERENCE_SAMPLES) {
            if round.finds_by_reference() {
                break;
            }
            let mut without_id = sample.clone();
            without_id.row.provider_ref = None;
            for (_, response) in self.look_up(vec![without_id], round).await {
                round.calibrate_reference(&sample.row, &response);
            }
        }
        self.ask_rows(rows, round).await?;
        round.advance_paid_rows(band, &databases);
        Ok(())
    }

    pub(super) async fn ask_rows(
        &mut self,
        rows: Vec<RowToAsk>,
        round: &mut Round<'_>,
    ) -> Result<(), Problem> {
        let responses = self.look_up(rows, round).await;
        let mut charges = Vec::new();
        for (_, response) in &responses {
            charges.extend_from_slice(response.charges());
        }
        let matches = self.databases.matches(self.provider, &charges).await;
        round.take_responses(&responses, &matches)
    }

    /// Reads a charge at a provider that can be asked only by our reference.
    pub(super) async fn read_through_rows(
        &mut self,
        asked: ChargeId,
        round: &mut Round<'_>,
    ) -> Result<(), Problem> {
        let charges = [round.known_charge(&asked)];
        let databases = self.databases.matches(self.provider, &charges).await;
        let mut rows = Vec::new();
        for (database, matches) in databases.into_iter().enumerate() {
            let best = matches
                .unwrap_or_default()
                .rows
                .into_iter()
                .max_by_key(|hit| hit.tie);
            rows.extend(best.map(|hit| RowToAsk {
                database,
                row: hit.row,
            }));
        }
        self.ask_rows(rows, round).await?;
        round.finish_reading(asked);
        Ok(())
    }

    async fn look_up(
        &self,
        rows: Vec<RowToAsk>,
        round: &mut Round<'_>,
    ) -> Vec<(RowToAsk, RowResponse)> {
        let links = self.provider.links();
        let stores: Vec<_> = self.databases.stores().collect();
        let mut responses = Vec::new();
        for (database, store) in stores.into_iter().enumerate() {
            let mut own = rows.clone();
            own.retain(|one| one.database == database);
            if own.is_empty() {
                continue;
            }
            let queries: Vec<Query> = own.iter().map(|one| query_about(&one.row)).collect();
            let sent = match store.as_sent(&queries, &links).await {
                Ok(sent) => sent,
                Err(error) => {
                    let failed = |one| (one, RowResponse::Failed(error.to_string()));
                    responses.extend(own.into_iter().map(failed));
                    continue;
                }
            };
            let results = Box::pin(self.provider.lookup_many(&sent, AttemptPeriod::List)).await;
            for (one, Reply { evidence, .. }) in own.into_iter().zip(results) {
                round.count_requests(evidence.steps.len());
                let response = self.response_of(&one.row, evidence);
                responses.push((one, response));
            }
        }
        responses
    }

    fn response_of(&self, row: &PaymentRow, evidence: Evidence) -> RowResponse {
        let must_be_known = |id| self.provider.reads_by_id() && !self.provider.hides_unpaid(id);
        let has_money = evidence.charges().iter().any(|one| one.class.moved_money());
        match evidence.outcome {
            LookupOutcome::Unreachable { .. } if evidence.steps.is_empty() => RowResponse::NotAsked,
            LookupOutcome::Unreachable { why, .. } => RowResponse::Failed(why),
            LookupOutcome::Found {
                unanswered: Some(why),
                ..
            } if !has_money => RowResponse::Failed(why),
            LookupOutcome::Found { observed, .. } => RowResponse::Charges(observed),
            LookupOutcome::NotFound { .. }
                if row.provider_ref.as_ref().is_some_and(must_be_known) =>
            {
                RowResponse::UnknownId
            }
            LookupOutcome::NotFound { .. } => RowResponse::Nothing,
        }
    }
}

fn query_about(row: &PaymentRow) -> Query {
    Query {
        id: row.id.clone(),
        provider_ref: row.provider_ref.clone(),
        provider_key: None,
        payment: Some(row.payment.clone()),
        order: row.order.clone(),
        money: row.money.clone(),
        window: Some(Window {
            from: row.created_at,
            to: DEFAULT_SEND_WINDOW.after(row.created_at),
        }),
        account: row.account.clone(),
        has_paid_sibling: false,
        operator: Operator::new("live reconciliation"),
    }
}
