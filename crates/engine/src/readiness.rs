//! Finds out before an incident whether a resume would work. `check`, `doctor`, `install` and plans all ask here.
//!
//! The catalogue is judged every time. The service's newest rows are compared with `[finish]` when that is due, and
//! the result is kept as an open item.
//!
//! Up to ten recent paid payments and ten declined ones are compared. A column that differs in only a few of them, or
//! that a trigger sets, does not count. A comparison is due after `install`, after a day, and at once when the columns,
//! constraints or triggers of a written table change. A changed `[finish]` gets a new baseline.

mod newest_rows;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use crate::clock;
use crate::item_storage::{ItemStorage, LocalState, StorageError};
use crate::service_store::ServiceStore;
use monitor::readiness::Readiness;
use monitor::readiness::comparison::{Attempt, Comparison, Occasion};
use monitor::store_error::StoreError;
use payments::policy::OperatorContext;
use payments::time::Instant;
use reconcile::OpenItems;
use store::inspect::readiness::{CatalogueReadiness, SUBJECT};

/// How long a comparison may delay `check`, a plan, and a command that a person runs to set things up.
const CHECK_TIME_LIMIT: Duration = Duration::from_secs(30);
const PLAN_TIME_LIMIT: Duration = Duration::from_secs(10);
const SETUP_TIME_LIMIT: Duration = Duration::from_mins(10);

pub struct ReadinessCheck {
    store: Arc<ServiceStore>,
    context: OperatorContext,
    storage: ItemStorage<Comparison>,
    latest: watch::Sender<Option<Result<Readiness, StoreError>>>,
}

impl ReadinessCheck {
    pub fn new(
        local: &LocalState,
        environment: &str,
        store: Arc<ServiceStore>,
        context: OperatorContext,
    ) -> Self {
        let databases = [(environment.to_owned(), Arc::clone(&store))];
        Self {
            storage: ItemStorage::new(SUBJECT.to_owned(), local, &databases),
            store,
            context,
            latest: watch::Sender::default(),
        }
    }

    /// Leaves its result in [`Self::latest`].
    pub async fn run(&self, occasion: Occasion) {
        let result = Box::pin(self.find(occasion)).await;
        self.latest.send_replace(Some(result));
    }

    /// Returns what is known so far, also to a caller that cannot wait for the comparison.
    pub fn latest(&self) -> Option<Result<Readiness, StoreError>> {
        self.latest.borrow().clone()
    }

    /// Returns the result for a command that goes on whatever it is. A failure becomes a remark.
    pub async fn advise(&self, occasion: Occasion) -> Readiness {
        Box::pin(self.find(occasion))
            .await
            .unwrap_or_else(|error| Readiness {
                remarks: vec![format!(
                    "Whether a resume would work is NOT KNOWN ({error})"
                )],
                ..Readiness::default()
            })
    }

    async fn find(&self, occasion: Occasion) -> Result<Readiness, StoreError> {
        let CatalogueReadiness {
            mut readiness,
            writes,
        } = self.store.read_readiness().await?;
        let Some(mut writes) = writes else {
            return Ok(readiness);
        };
        let mut items = self
            .storage
            .merge_with_own(vec![writes.shared_items.take()]);
        // Each `[finish]` has its own item, so a laptop with another one does not replace the monitor's baseline.
        let stored = items
            .entries
            .get(&writes.finish)
            .and_then(|item| item.content.clone());
        let mut comparison = stored.unwrap_or_else(|| Comparison::new(writes.finish.clone()));
        let attempt = Attempt {
            at: writes.now,
            occasion,
            fingerprint: writes.fingerprint.clone(),
        };
        if !comparison.is_due(&attempt) {
            comparison.add_to(&mut readiness);
            return Ok(readiness);
        }
        comparison.begin(attempt);
        let mut so_far = readiness.clone();
        comparison.add_to(&mut so_far);
        self.latest.send_replace(Some(Ok(so_far.clone())));
        // A `check` that is killed for its time, or that can keep no state, must not read every table in each run.
        if occasion == Occasion::Check
            && self
                .save(&mut items, &comparison, writes.now)
                .await
                .is_err()
        {
            return Ok(so_far);
        }
        let limit = match occasion {
            Occasion::Check => CHECK_TIME_LIMIT,
            Occasion::Plan => PLAN_TIME_LIMIT,
            Occasion::Install | Occasion::Audit | Occasion::Doctor => SETUP_TIME_LIMIT,
        };
        let comparing = Box::pin(newest_rows::compare(&self.store, &self.context, &writes));
        match clock::with_timeout(limit, comparing).await {
            Some(Ok(findings)) => comparison.end(findings),
            Some(Err(error)) => readiness
                .remarks
                .push(format!("Your newest payments could not be read ({error})")),
            None => {}
        }
        if occasion != Occasion::Doctor
            && let Err(error) = self.save(&mut items, &comparison, writes.now).await
        {
            tracing::warn!(%error, "the comparison of [finish] could not be stored");
        }
        comparison.add_to(&mut readiness);
        Ok(readiness)
    }

    async fn save(
        &self,
        items: &mut OpenItems<Comparison>,
        comparison: &Comparison,
        now: Instant,
    ) -> Result<(), StorageError> {
        items.record(&comparison.finish, now, Some(comparison.clone()), now);
        self.storage.save(Some(&self.store), items, None).await
    }
}
