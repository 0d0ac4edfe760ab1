//! Reads the rows that a mapping's comparison with sampled charges counts.

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::{PaymentId, ProviderAccount};
use payments::query::TimeWindow;
use reconcile::PaymentRow;

pub const MAX_SAMPLED_ROWS: usize = 2_000;

pub struct RowSelection<'s> {
    pub periods: &'s [TimeWindow],
    pub accounts: Accounts<'s>,
    /// The payments that are read whenever they were made.
    pub named: Vec<PaymentId>,
}

/// Whose rows of the periods are read.
#[derive(Clone, Copy)]
pub enum Accounts<'s> {
    All,
    /// The account of the provider's key.
    Own,
    Connected(&'s ProviderAccount),
}

pub struct RowWithStatus {
    pub row: PaymentRow,
    pub status: Option<String>,
    pub has_address: bool,
}

rows! { RowWithStatus { row, status: "status_word", has_address } }

impl PgStore {
    pub async fn sampled_rows(
        &self,
        selection: RowSelection<'_>,
    ) -> Result<Vec<RowWithStatus>, StoreError> {
        let account = match selection.accounts {
            Accounts::All => SqlParameter::Null,
            Accounts::Own => SqlParameter::Text(String::new()),
            Accounts::Connected(account) => SqlParameter::Text(account.to_string()),
        };
        let named = selection.named.iter().map(ToString::to_string);
        let given = [
            SqlParameter::json(&selection.periods),
            account,
            SqlParameter::Texts(named.collect()),
            SqlParameter::int(MAX_SAMPLED_ROWS),
        ];
        let read = self.run_interactive_query(NamedQuery::SampledRows, &given);
        Ok(read.await?.0)
    }
}
