//! Finds the indexes that the queries need and the database lacks. Indexes on other servers are not
//! visible.

use super::postgres::PgStore;
use super::reading::Reading;
use mapping::Index;
use monitor::store_error::StoreError;

impl PgStore {
    pub async fn missing_indexes(&self) -> Result<Vec<Index>, StoreError> {
        let bound = self.bound().await?;
        let work =
            async |reading: &mut Reading| mapping::missing_indexes(&bound.schema, reading).await;
        self.read_interactive(self.options.read_within, "checking the indexes", work)
            .await
    }
}
