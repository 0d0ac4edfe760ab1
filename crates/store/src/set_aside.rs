//! Lists the open payments that put no money at risk, which a poll only counts.

use crate::locked;
use crate::postgres::PgStore;
use crate::reading::Given;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::record::Record;

impl PgStore {
    /// Reads the newest open payments that put no money at risk, oldest first.
    pub async fn set_aside_payments(&self) -> Result<Vec<Record>, StoreError> {
        let open_payments = locked(&self.shared_state).open_payments();
        let given = [
            Given::Int(self.options.page),
            Given::int(self.options.policy.stuck_after.0),
            Given::json(&open_payments),
        ];
        Ok(self.ask(NamedQuery::SetAside, &given).await?.0)
    }
}
