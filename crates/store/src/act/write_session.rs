//! The connection of a guarded call. It is borrowed from the reads, so that a call costs one round trip, and the server
//! keeps the plans of the installed functions.

use monitor::store_error::StoreError;

use crate::postgres::PgStore;
use crate::sql::reading::{QueryPlanCaching, ReadOnlyConnection};

/// Returns a connection, provided that changes are allowed in this database. A read that comes meanwhile opens another.
pub(crate) async fn open_write_session(store: &PgStore) -> Result<ReadOnlyConnection, StoreError> {
    let bound = store.complete_inspection().await?;
    if let Some(why) = &bound.info.read_only {
        return Err(StoreError::CannotAnswer {
            why: why.trim_end_matches('.').to_owned(),
        });
    }
    match store.take_idle_interactive_connection().await {
        Some(line) => Ok(line),
        None => ReadOnlyConnection::open(&store.options, QueryPlanCaching::AsNeeded).await,
    }
}
