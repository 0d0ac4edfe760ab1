//! Finds charges in the loaded reports and the pool, by their own ids or by the payments that they name.

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::{PaymentId, ProviderName, ProviderRef};
use reconcile::ExportLine;

/// The row limit of `get_reported_charges`.
const MAX_ROWS: usize = 5_000;
const PAYMENTS_PER_QUERY: usize = 500;

#[derive(Debug, Clone)]
pub struct ReportedCharge {
    pub payment: PaymentId,
    pub charge: ProviderRef,
    /// Whether only a report's order column ties the two, and not the charge itself.
    pub is_only_reported: bool,
}

rows! { ReportedCharge { payment: "payment_id", charge: "provider_ref", is_only_reported } }
rows! { ExportLine { id: "provider_ref", money: "amount", at } }

impl PgStore {
    /// Returns those of these charges that still hold their money, as far as the loaded reports show.
    pub async fn exported_charges(
        &self,
        ids: Vec<String>,
        provider: &ProviderName,
    ) -> Result<Vec<ExportLine>, StoreError> {
        let given = [
            SqlParameter::Texts(ids),
            SqlParameter::Text(provider.to_string()),
        ];
        let read = self.run_interactive_query(NamedQuery::ExportedCharges, &given);
        Ok(read.await?.0)
    }

    /// Returns the charges that name one of these payments.
    pub async fn reported_charges(
        &self,
        payments: &[&PaymentId],
        provider: &ProviderName,
    ) -> Result<Vec<ReportedCharge>, StoreError> {
        let mut charges = Vec::new();
        for payments in payments.chunks(PAYMENTS_PER_QUERY) {
            let given = [
                SqlParameter::Texts(payments.iter().map(ToString::to_string).collect()),
                SqlParameter::Text(provider.to_string()),
            ];
            let (rows, _) = self
                .run_interactive_query::<ReportedCharge>(NamedQuery::ReportedCharges, &given)
                .await?;
            // With a part of a payment's lines, a double charge would look like a single one.
            if rows.len() >= MAX_ROWS {
                let why = format!("more than {MAX_ROWS} lines of reports name these payments");
                return Err(StoreError::CannotAnswer { why });
            }
            charges.extend(rows);
        }
        Ok(charges)
    }
}
