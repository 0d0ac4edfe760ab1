//! The connections on which guarded calls are made. Each call opens its own, except during a large plan: there the
//! server would have to compile and plan the installed functions again for every batch.

use std::sync::Arc;
use std::time::Duration;

use monitor::store_error::StoreError;
use pgconnect::DatabaseSession;

use crate::lock_ignoring_poison;
use crate::monotonic_now;
use crate::postgres::{IdleSession, PgStore};
use crate::sql::reading::open_console_session;

/// A kept connection is used only this long after its last use. A call on one that has died would be refused.
const MAX_IDLE_TIME: Duration = Duration::from_secs(5);

/// While this exists, the store's guarded calls share one connection.
pub struct WriteSessionKeeper(Arc<IdleSession>);

impl WriteSessionKeeper {
    pub async fn close(self) {
        let idle = lock_ignoring_poison(&self.0).take();
        if let Some((_, session)) = idle {
            session.close().await;
        }
    }
}

impl PgStore {
    pub fn keep_write_session(&self) -> WriteSessionKeeper {
        let idle = Arc::default();
        *lock_ignoring_poison(&self.idle_write_session) = Arc::downgrade(&idle);
        WriteSessionKeeper(idle)
    }

    /// Opens the kept connection before it is needed. If that fails, the next call opens one.
    pub async fn open_write_session_ahead(&self) {
        if let Ok(session) = Box::pin(open_write_session(self)).await {
            self.release_write_session(session).await;
        }
    }

    /// Keeps a connection that is known to work if there is a [`WriteSessionKeeper`], and closes it otherwise.
    pub(crate) async fn release_write_session(&self, session: DatabaseSession) {
        let idle = lock_ignoring_poison(&self.idle_write_session).upgrade();
        let unwanted = match idle {
            Some(idle) => lock_ignoring_poison(&idle).replace((monotonic_now(), session)),
            None => Some((monotonic_now(), session)),
        };
        if let Some((_, session)) = unwanted {
            session.close().await;
        }
    }
}

/// Returns a connection, provided that changes are allowed in this database.
pub(crate) async fn open_write_session(store: &PgStore) -> Result<DatabaseSession, StoreError> {
    let bound = store.complete_inspection().await?;
    if let Some(why) = &bound.info.read_only {
        return Err(StoreError::CannotAnswer {
            why: why.trim_end_matches('.').to_owned(),
        });
    }
    let idle = lock_ignoring_poison(&store.idle_write_session).upgrade();
    match idle.and_then(|idle| lock_ignoring_poison(&idle).take()) {
        Some((used_at, session)) if monotonic_now() < used_at + MAX_IDLE_TIME => Ok(session),
        Some(_) | None => open_console_session(&store.options).await,
    }
}
