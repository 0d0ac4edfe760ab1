//! Notices a warning that the server sends during a read.
//!
//! A server can leave rows out and only warn, as Citus does for a shard that it cannot read. sqlx reports a warning only as
//! a `tracing` event, so a read runs under a subscriber of its own. A batch that was warned about is read once more,
//! because a session gives some harmless warnings only once, such as that of a collation's version.

use std::fmt::Debug;
use std::sync::{Arc, LazyLock, Mutex};

use monitor::store_error::StoreError;
use tracing::field::Field;
use tracing::instrument::WithSubscriber as _;
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber, span};

use crate::lock_ignoring_poison;

/// With a single subscriber, `tracing` would switch an event off for good if it first occurred outside a read.
static SECOND_SUBSCRIBER: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::new()));

type LastWarning = Arc<Mutex<Option<String>>>;

pub(super) struct ServerWarnings {
    last: LastWarning,
    subscriber: Dispatch,
}

impl ServerWarnings {
    pub(super) fn new() -> Self {
        LazyLock::force(&SECOND_SUBSCRIBER);
        let last = LastWarning::default();
        let subscriber = Dispatch::new(WarningSubscriber(Arc::clone(&last)));
        Self { last, subscriber }
    }

    /// Runs a read, and also returns an error if the server has warned meanwhile.
    pub(super) async fn during<T>(
        &self,
        what: &str,
        read: impl Future<Output = T>,
    ) -> (T, Option<StoreError>) {
        let result = read.with_subscriber(self.subscriber.clone()).await;
        let Some(warning) = lock_ignoring_poison(&self.last).take() else {
            return (result, None);
        };
        // Its text can quote a row.
        tracing::warn!(what, warning, "the database sent a warning");
        let error = StoreError::Database {
            sqlstate: "01000".to_owned(),
            meaning: format!(
                "{what}: the server sent a warning, so rows may be missing. Run with --log FILE to read it, and remove its cause"
            ),
        };
        (result, Some(error))
    }
}

struct WarningSubscriber(LastWarning);

impl Subscriber for WarningSubscriber {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == "sqlx::postgres::notice" && *metadata.level() <= Level::WARN
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &Field, text: &dyn Debug| {
            *lock_ignoring_poison(&self.0) = Some(format!("{text:?}"));
        });
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}
