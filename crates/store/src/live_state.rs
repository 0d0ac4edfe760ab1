//! Reads and writes the open items and the progress of live reconciliation in schema `unstuck`.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::act::call::{GuardedCallOutcome, GuardedCallResponse, call_guarded_function};
use super::act::open_write_session;
use super::options::StoreClientKind;
use super::postgres::PgStore;
use super::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, TransactionAfterPrefetch,
};
use super::stored_items::StoredItems;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::live::{OpenItems, ReconciliationState};

impl PgStore {
    /// Returns the progress under a key, and then the items of a subject as [`Self::load_open_items`] does.
    pub async fn load_progress_and_items(
        &self,
        key: &str,
        subject: &str,
    ) -> Result<(Option<ReconciliationState>, Option<StoredItems>), StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let request = |query, name: &str| {
            bound.named_query_request(query, &[SqlParameter::Text(name.to_owned())])
        };
        let Some((progress, items)) =
            request(NamedQuery::LiveState, key).zip(request(NamedQuery::OpenItems, subject))
        else {
            return Ok((None, None));
        };
        let ahead = PrefetchRequests::new(
            [progress.clone(), items.clone()],
            TransactionAfterPrefetch::Commit,
        );
        let work = async |reading: &mut ReadOnlyConnection| {
            let progress = last_document(reading.fetch(&progress).await.unwrap_or_default());
            match reading.fetch(&items).await {
                Ok(items) => Ok((progress, Some(items_in(items)?))),
                Err(StoreError::CannotAnswer { .. }) => Ok((progress, None)),
                Err(error) => Err(error),
            }
        };
        self.read_interactive_with_prefetch(
            self.options.read_within,
            "reading the saved state",
            ahead,
            work,
        )
        .await
    }

    pub async fn load_earlier_states(&self) -> Result<Vec<ReconciliationState>, StoreError> {
        let (found, _) = self
            .run_interactive_query::<Value>(NamedQuery::EarlierStates, &[])
            .await?;
        Ok(found
            .into_iter()
            .filter_map(|state| serde_json::from_value(state).ok())
            .collect())
    }

    /// Returns the shared items of a subject, or `None` if this user cannot read any in this database.
    pub async fn load_open_items(&self, subject: &str) -> Result<Option<StoredItems>, StoreError> {
        let given = [SqlParameter::Text(subject.to_owned())];
        match self
            .run_interactive_query(NamedQuery::OpenItems, &given)
            .await
        {
            Ok((found, _)) => items_in(found).map(Some),
            Err(StoreError::CannotAnswer { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Merges items into the shared ones, and then stores the progress that has found them under its key.
    pub async fn save_open_items<T: Serialize + Clone + PartialEq>(
        &self,
        subject: &str,
        items: &OpenItems<T>,
        progress: Option<(&str, &ReconciliationState)>,
    ) -> Result<(), StoreError> {
        let stored = StoredItems::of(items);
        let order = json!({ "subject": subject, "compared_to": stored.compared_to, "entries": stored.entries });
        if self.options.lifetime == StoreClientKind::Installer {
            return crate::install::save_open_items(&self.options, order).await;
        }
        let mut line = open_write_session(self).await?;
        let mut saved = Ok(());
        if !items.is_empty() {
            saved = expect_done(
                call_guarded_function(self, &mut line, "do_save_open_items", order).await,
            );
        }
        if let Some((key, state)) = progress.filter(|_| saved.is_ok()) {
            let order = json!({ "key": key, "state": state });
            saved = expect_done(
                call_guarded_function(self, &mut line, "do_save_live_state", order).await,
            );
        }
        line.close().await;
        saved
    }
}

fn last_document<T: DeserializeOwned>(mut found: Vec<Value>) -> Option<T> {
    serde_json::from_value(found.pop()?).ok()
}

pub(super) fn items_in(found: Vec<Value>) -> Result<StoredItems, StoreError> {
    last_document(found).ok_or_else(|| StoreError::CannotAnswer {
        why: "the time in unstuck.live_position cannot be read. Have the schema's owner correct it"
            .to_owned(),
    })
}

fn expect_done(
    answer: Result<GuardedCallResponse, impl Into<StoreError>>,
) -> Result<(), StoreError> {
    match answer.map_err(Into::into)? {
        GuardedCallResponse {
            word: GuardedCallOutcome::Done,
            ..
        } => Ok(()),
        GuardedCallResponse { why, .. } => Err(StoreError::CannotAnswer {
            why: why.unwrap_or_default(),
        }),
    }
}
