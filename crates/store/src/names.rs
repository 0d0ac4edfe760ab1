//! Reads the order numbers and customers of payments.

use serde_json::{Value, json};

use super::postgres::PgStore;
use super::reading::Given;
use crate::rows;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::{OrderId, PaymentId};
use payments::names::PaymentNames;
use payments::record::Record;

/// The number of payments in one query.
const AT_ONCE: usize = 2_000;

rows! { PaymentNames { order_code, email, customer_id, status } }

impl PgStore {
    /// Returns the names of each record, in the same order.
    pub async fn names_of(&self, records: &[&Record]) -> Result<Vec<PaymentNames>, StoreError> {
        let ids: Vec<_> = records
            .iter()
            .map(|record| (record.payment.as_ref(), record.order.as_ref()))
            .collect();
        self.names(&ids).await
    }

    /// Returns the names for each pair of a payment and an order, in the same order.
    pub async fn names(
        &self,
        ids: &[(Option<&PaymentId>, Option<&OrderId>)],
    ) -> Result<Vec<PaymentNames>, StoreError> {
        let mut names = Vec::with_capacity(ids.len());
        for ids in ids.chunks(AT_ONCE) {
            let asked: Value = ids
                .iter()
                .enumerate()
                .map(|(n, (payment, order))| json!({ "n": n, "payment": payment, "order": order }))
                .collect();
            let given = [Given::json(&asked)];
            names.extend(self.ask::<PaymentNames>(NamedQuery::Names, &given).await?.0);
        }
        Ok(names)
    }
}
