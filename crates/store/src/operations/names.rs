//! Reads what payments are called: their order numbers, their customers and their operations.

use serde_json::{Value, json};

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::{OrderId, PaymentId, RecordId, Tenant};
use payments::names::PaymentDisplayInfo;
use payments::record::Record;

/// The maximum number of payments whose order numbers and customers are read in one query.
const PAYMENTS_PER_QUERY: usize = 2_000;

rows! { PaymentDisplayInfo { order_code, email, customer_id, status } }

#[derive(Debug, Clone)]
pub struct PaymentOperation {
    pub id: RecordId,
    pub payment: PaymentId,
    pub tenant: Option<Tenant>,
}

rows! { PaymentOperation { id: "key", payment: "payment_id", tenant } }

impl PgStore {
    /// Returns the operations of all payments that have one of these ids.
    pub async fn operations_of_payments(
        &self,
        ids: impl IntoIterator<Item = String>,
    ) -> Result<Vec<PaymentOperation>, StoreError> {
        let ids: Vec<String> = ids.into_iter().filter(|id| !id.contains('\0')).collect();
        let mut operations = Vec::new();
        for ids in ids.chunks(PAYMENTS_PER_QUERY) {
            let given = [SqlParameter::Texts(ids.to_vec())];
            let (rows, _) = self
                .run_interactive_query(NamedQuery::PaymentOperations, &given)
                .await?;
            operations.extend::<Vec<PaymentOperation>>(rows);
        }
        Ok(operations)
    }

    /// Returns the order number and customer details of each record, in the order of the records.
    pub async fn customer_details_of_records(
        &self,
        records: &[&Record],
    ) -> Result<Vec<PaymentDisplayInfo>, StoreError> {
        let ids: Vec<_> = records
            .iter()
            .map(|record| (record.payment.as_ref(), record.order.as_ref()))
            .collect();
        self.customer_details_by_ids(&ids).await
    }

    /// Returns the order number and customer details for each pair of a payment id and an order id, in the order of the
    /// pairs.
    pub async fn customer_details_by_ids(
        &self,
        ids: &[(Option<&PaymentId>, Option<&OrderId>)],
    ) -> Result<Vec<PaymentDisplayInfo>, StoreError> {
        let mut names = Vec::with_capacity(ids.len());
        for ids in ids.chunks(PAYMENTS_PER_QUERY) {
            let given = [ids_parameter(ids)];
            names.extend(
                self.run_interactive_query::<PaymentDisplayInfo>(NamedQuery::Names, &given)
                    .await?
                    .0,
            );
        }
        Ok(names)
    }

    /// Reads the same as [`Self::customer_details_by_ids`] for a screen that does not wait for it, without opening a
    /// connection for that.
    pub async fn customer_details_in_background(
        &self,
        ids: &[(Option<&PaymentId>, Option<&OrderId>)],
    ) -> Result<Vec<PaymentDisplayInfo>, StoreError> {
        let mut names = Vec::with_capacity(ids.len());
        for ids in ids.chunks(PAYMENTS_PER_QUERY) {
            names.extend(
                self.run_background_query::<PaymentDisplayInfo>(
                    NamedQuery::Names,
                    &[ids_parameter(ids)],
                )
                .await?,
            );
        }
        Ok(names)
    }
}

fn ids_parameter(ids: &[(Option<&PaymentId>, Option<&OrderId>)]) -> SqlParameter {
    let asked: Value = (ids.iter().enumerate())
        .map(|(n, (payment, order))| json!({ "n": n, "payment": payment, "order": order }))
        .collect();
    SqlParameter::json(&asked)
}
