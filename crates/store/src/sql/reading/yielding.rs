//! Cancels a long read that keeps a migration waiting, because the service's own queries would queue behind that.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pgconnect::DatabaseSession;

use crate::lock_ignoring_poison;
use crate::options::{CONSOLE_APPLICATION_NAME, StoreOptions};

/// A read that ends sooner than this needs no second connection.
const FIRST_LOOK: Duration = Duration::from_millis(750);
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Only one lock mode conflicts with a read. `pg_blocking_pids` would miss a standby's startup process, which waits there
/// in place of the migration.
const IS_BLOCKING_SQL: &str = "SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_locks w \
    JOIN pg_catalog.pg_locks h ON h.locktype = w.locktype AND h.database = w.database AND h.relation = w.relation \
    WHERE w.locktype = 'relation' AND w.mode = 'AccessExclusiveLock' AND NOT w.granted AND h.granted AND h.pid = $1)";

/// Watches one server process from a connection of its own.
#[derive(Default)]
pub(super) struct LockWatch {
    /// The process that runs the transaction, if it is known. Behind a pooler it changes with each transaction.
    pid: Mutex<Option<i32>>,
    /// Set before the read is cancelled, so that its error can say why.
    has_yielded: AtomicBool,
}

impl LockWatch {
    pub fn pid(&self) -> Option<i32> {
        *lock_ignoring_poison(&self.pid)
    }

    pub fn set_pid(&self, pid: Option<i32>) {
        *lock_ignoring_poison(&self.pid) = pid;
    }

    /// Whether the read was cancelled since this was last asked.
    pub fn take_yield(&self) -> bool {
        self.has_yielded.swap(false, Ordering::SeqCst)
    }

    /// Runs a read, and watches it if the time that it is `allowed` is long.
    pub async fn during<T>(
        &self,
        options: &StoreOptions,
        allowed: Duration,
        read: Pin<Box<impl Future<Output = T>>>,
    ) -> T {
        if allowed < super::LONG_READ_TIMEOUT {
            return read.await;
        }
        let mut session = None;
        let result = tokio::select! {
            biased;
            result = read => result,
            never = Box::pin(self.watch(options, &mut session)) => match never {},
        };
        if let Some(session) = session {
            Box::pin(session.close()).await;
        }
        result
    }

    async fn watch(
        &self,
        options: &StoreOptions,
        session: &mut Option<DatabaseSession>,
    ) -> Infallible {
        loop {
            tokio::time::sleep(FIRST_LOOK).await;
            *session = options.open_session(CONSOLE_APPLICATION_NAME).await.ok();
            while let Some(session) = session
                && self.cancel_if_blocking(session).await.is_ok()
            {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        }
    }

    async fn cancel_if_blocking(&self, session: &mut DatabaseSession) -> Result<(), sqlx::Error> {
        let pid = self.pid();
        let is_blocking = sqlx::query_scalar(IS_BLOCKING_SQL)
            .persistent(false)
            .bind(pid);
        if is_blocking.fetch_one(&mut session.connection).await? && pid == self.pid() {
            self.has_yielded.store(true, Ordering::SeqCst);
            let cancel = sqlx::query(super::CANCEL_BACKEND_SQL)
                .persistent(false)
                .bind(pid);
            cancel.execute(&mut session.connection).await?;
        }
        Ok(())
    }
}
