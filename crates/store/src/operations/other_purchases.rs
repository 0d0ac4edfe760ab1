//! Searches for the other purchases of the payers whom a retry would charge.

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::{Key, Scope};
use payments::record::{OtherPurchases, Record};

/// The row limit of `get_other_purchases`.
const RECORDS_PER_QUERY: usize = 1_000;

struct PayerRow {
    scope: Scope,
    key: Key,
    has_payer: bool,
    other_purchase: Option<String>,
}

rows! { PayerRow { scope, key, has_payer, other_purchase } }

impl PgStore {
    /// Returns a result for each record, in their order.
    pub async fn other_purchases(
        &self,
        records: &[&Record],
    ) -> Result<Vec<OtherPurchases>, StoreError> {
        let mut results = Vec::with_capacity(records.len());
        for records in records.chunks(RECORDS_PER_QUERY) {
            let given = [
                texts(records, |record| record.id.scope.to_string()),
                texts(records, |record| record.id.key.to_string()),
                texts(records, |record| {
                    record.order.iter().map(ToString::to_string).collect()
                }),
            ];
            let rows: Vec<PayerRow> = self
                .run_interactive_query(NamedQuery::OtherPurchases, &given)
                .await?
                .0;
            for record in records {
                let row = rows
                    .iter()
                    .find(|row| row.scope == record.id.scope && row.key == record.id.key);
                results.push(row.map_or(OtherPurchases::NotSearched, PayerRow::result));
            }
        }
        Ok(results)
    }
}

impl PayerRow {
    fn result(&self) -> OtherPurchases {
        match &self.other_purchase {
            Some(name) => OtherPurchases::Found(name.clone()),
            None if self.has_payer => OtherPurchases::None,
            None => OtherPurchases::PayerNotKnown,
        }
    }
}

fn texts(records: &[&Record], text_of: fn(&Record) -> String) -> SqlParameter {
    SqlParameter::Texts(records.iter().copied().map(text_of).collect())
}
