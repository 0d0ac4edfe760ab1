//! Whether a database answers its polls, for work that must not wait for one that does not.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::postgres::PgStore;
use guard::store_error::StoreError;

/// A first poll may take so long before others go on without it.
const FIRST_POLL: Duration = Duration::from_secs(2);

/// How the polls go.
#[derive(Clone, Default)]
pub(super) enum Polls {
    #[default]
    NotBegun,
    First(Instant),
    Answered,
    Failed(StoreError),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Silence {
    #[error("the database has not answered yet")]
    NotYet,
    #[error(transparent)]
    Failed(#[from] StoreError),
}

impl PgStore {
    /// Ends as soon as the polls get no answer, and never while they do.
    pub async fn silence(&self) -> Silence {
        let mut polls = self.polls.subscribe();
        loop {
            let now = polls.borrow_and_update().clone();
            match now {
                Polls::Failed(why) => return why.into(),
                Polls::First(began) if timeout_at(began + FIRST_POLL, polls.changed()).await.is_err() => {
                    return Silence::NotYet;
                }
                Polls::First(_) => {}
                Polls::NotBegun | Polls::Answered => drop(polls.changed().await),
            }
        }
    }
}
