//! The database's side of live reconciliation: the rows to compare, acknowledgements, and the state between runs.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::{Value, json};

use super::act::call::{Answered, CallOutcome, call};
use super::act::ready;
use super::locked;
use super::options::Server;
use super::postgres::PgStore;
use super::reading::Given;
use mapping::named_query::NamedQuery;
use mapping::{Mapping, Relation};
use monitor::store_error::StoreError;
use payments::evidence::{Class, Observed};
use payments::ids::{OrderId, PaymentId, ProviderName, ProviderRef};
use payments::live::{
    FindingKey, KeyFormat, Matches, OpenPayments, PaymentRow, ReconciliationState, RowGroup,
    RowSelection,
};
use payments::query::Window;
use payments::time::Instant;
use triage::case::OrderPaid;

/// So many rows are read by one statement. With more, nothing is concluded from it.
const MOST_ROWS: usize = 20_000;

/// A charge as `get_booked` takes it.
#[derive(Serialize)]
struct ChargeToMatch<'c> {
    n: usize,
    refs: Vec<&'c ProviderRef>,
    payment: Option<&'c PaymentId>,
    order: Option<&'c OrderId>,
    is_refunded: bool,
}

impl PgStore {
    /// Names this database and its mapping. A stored comparison is valid for this text only.
    pub fn comparison_identity(&self, format: KeyFormat) -> String {
        let place = match &self.options.server {
            Server::Address(address) => address.identity(),
            Server::Options(options) => format!(
                "{}:{}/{}",
                options.get_host(),
                options.get_port(),
                options.get_database().unwrap_or_default()
            ),
        };
        let mapping = Mapping::identity(self.options.mapping.as_deref(), format);
        format!("{place} {mapping}")
    }

    /// Returns the rows that the ids of these charges lead to, and the database's time.
    pub async fn matches(&self, charges: &[Observed]) -> Result<(Matches, Instant), StoreError> {
        let wanted = charges.iter().enumerate().map(|(n, charge)| ChargeToMatch {
            n,
            refs: charge
                .aliases
                .iter()
                .chain([&charge.provider_ref])
                .collect(),
            payment: charge.reference.as_ref(),
            order: charge.order.as_ref(),
            is_refunded: charge.class != Class::Succeeded || charge.money.refunded > Some(0),
        });
        let wanted: Vec<ChargeToMatch<'_>> = wanted.collect();
        let given = [Given::json(&wanted), Given::int(MOST_ROWS)];
        let (rows, at) = self.ask(NamedQuery::Booked, &given).await?;
        let matches = Matches {
            rows: complete(rows, "belong to these charges")?,
            paid_once: self.bound().await?.profile.order_paid == OrderPaid::Once,
        };
        Ok((matches, at))
    }

    /// Returns the newest paid payments of a time, `most` at the most.
    pub async fn newest_paid_rows(
        &self,
        window: Window,
        most: usize,
    ) -> Result<Vec<PaymentRow>, StoreError> {
        let given = [
            Given::At(window.from),
            Given::At(window.to),
            Given::int(most),
        ];
        Ok(self.ask(NamedQuery::PaidRows, &given).await?.0)
    }

    /// Returns all paid payments of a time.
    pub async fn paid_rows(&self, window: Window) -> Result<Vec<PaymentRow>, StoreError> {
        let rows = self.newest_paid_rows(window, MOST_ROWS).await?;
        complete(rows, "have the same creation time")
    }

    /// Returns the newest unfinished payments that store a provider's id.
    pub async fn open_rows(&self, since: Instant) -> Result<Vec<PaymentRow>, StoreError> {
        let given = [Given::At(since), Given::Int(self.options.page)];
        Ok(self.ask(NamedQuery::OpenRows, &given).await?.0)
    }

    pub async fn rows_to_ask(
        &self,
        selection: &RowSelection,
    ) -> Result<Vec<PaymentRow>, StoreError> {
        let given = [
            Given::Text(selection.state.to_string()),
            Given::At(selection.window.from),
            Given::At(selection.window.to),
            Given::Text(
                selection
                    .after
                    .as_ref()
                    .map(ToString::to_string)
                    .unwrap_or_default(),
            ),
            Given::int(selection.most.unwrap_or(MOST_ROWS)),
        ];
        let (rows, _) = self.ask(NamedQuery::RowsToAsk, &given).await?;
        complete(
            rows,
            "of the window are not paid. Shorten `compare_back` in [policy]",
        )
    }

    /// Whether the mapping says which payments are paid. Nothing can be compared without that.
    pub fn maps_paid_payments(&self) -> bool {
        self.options.mapping.as_ref().is_none_or(|mapping| {
            let payments = mapping.tables.get(&Relation::Payments);
            payments.is_some_and(|table| table.has("succeeded"))
        })
    }

    pub async fn row_groups(&self, since: Instant) -> Result<Vec<RowGroup>, StoreError> {
        let given = [Given::At(since), Given::int(MOST_ROWS)];
        let (groups, _) = self.ask(NamedQuery::RowGroups, &given).await?;
        complete(groups, "differ in method and account")
    }

    /// Tells the polls which open payments need no alarm. Without a comparison, all count.
    pub fn set_open_payments(&self, provider: &ProviderName, open: Option<OpenPayments>) {
        let compared = &mut locked(&self.shared_state).compared;
        match open {
            Some(open) => compared.insert(provider.clone(), open),
            None => compared.remove(provider),
        };
    }

    /// Returns those of these findings that the log has as acknowledged. Without schema `unstuck` there are none.
    pub async fn acknowledged(
        &self,
        keys: &[FindingKey],
    ) -> Result<BTreeSet<FindingKey>, StoreError> {
        let given = [Given::Texts(keys.iter().map(ToString::to_string).collect())];
        match self.ask::<String>(NamedQuery::Acknowledged, &given).await {
            Ok((found, _)) => Ok(found.into_iter().map(FindingKey::new).collect()),
            Err(StoreError::CannotAnswer { .. }) => Ok(BTreeSet::new()),
            Err(error) => Err(error),
        }
    }

    /// Reads a stored state. One that this version cannot read counts as none.
    pub async fn live_state(&self, key: &str) -> Result<Option<ReconciliationState>, StoreError> {
        let given = [Given::Text(key.to_owned())];
        let (mut found, _) = self.ask::<Value>(NamedQuery::LiveState, &given).await?;
        Ok(found
            .pop()
            .and_then(|state| serde_json::from_value(state).ok()))
    }

    /// Stores a state in schema `unstuck`, if this login may.
    pub async fn save_live_state(
        &self,
        key: &str,
        state: &ReconciliationState,
    ) -> Result<(), StoreError> {
        let mut line = ready(self).await?;
        let order = json!({ "key": key, "state": state });
        let answer = call(self, &mut line, "do_save_live_state", order).await;
        line.close().await;
        match answer? {
            Answered {
                word: CallOutcome::Done,
                ..
            } => Ok(()),
            Answered { why, .. } => Err(StoreError::CannotAnswer {
                why: why.unwrap_or_default(),
            }),
        }
    }
}

fn complete<T>(rows: Vec<T>, what: &str) -> Result<Vec<T>, StoreError> {
    if rows.len() < MOST_ROWS {
        return Ok(rows);
    }
    Err(StoreError::CannotAnswer {
        why: format!("more than {MOST_ROWS} payments {what}"),
    })
}
