//! Finds the indexes that the queries need and the database lacks. Indexes on other servers are not
//! visible.

use crate::postgres::PgStore;
use crate::sql::reading::ReadOnlyConnection;
use mapping::MissingIndex;
use monitor::store_error::StoreError;

impl PgStore {
    pub async fn missing_indexes(&self) -> Result<Vec<MissingIndex>, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let work = async |reading: &mut ReadOnlyConnection| {
            mapping::missing_indexes(&bound.schema, reading).await
        };
        self.run_interactive_read(self.options.read_within, "checking the indexes", work)
            .await
    }
}
