//! Reads and writes the open items and the progress of live reconciliation in schema `unstuck`.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::value::RawValue;

use super::stored_items::StoredItems;
use crate::act::call::{GuardedCallOutcome, GuardedCallResponse, call_guarded_function};
use crate::act::open_write_session;
use crate::options::StoreClientKind;
use crate::postgres::PgStore;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, TransactionAfterPrefetch,
};
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use reconcile::{OpenItems, ReconciliationState};

/// The number of items that one call stores. All items of a large incident would be a message of many megabytes.
const ITEMS_PER_CALL: usize = 2_000;

#[derive(Serialize)]
struct ItemsToSave<'a> {
    subject: &'a str,
    #[serde(flatten)]
    items: StoredItems,
}

#[derive(Serialize)]
struct ProgressToSave<'a> {
    key: &'a str,
    state: &'a ReconciliationState,
}

impl PgStore {
    /// Returns the progress under a key, and the open items of a subject.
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

    /// Returns the shared items of a subject, or `None` if this user cannot read any. It uses the connection of the polls.
    pub async fn load_open_items_beside_polls(
        &self,
        subject: &str,
    ) -> Result<Option<StoredItems>, StoreError> {
        let given = [SqlParameter::Text(subject.to_owned())];
        shared_items(self.run_beside_polls(NamedQuery::OpenItems, &given).await)
    }

    /// Merges items into the shared ones, and then stores the progress that has found them under its key.
    pub async fn save_open_items<T: Serialize + Clone + PartialEq>(
        &self,
        subject: &str,
        items: &OpenItems<T>,
        progress: Option<(&str, &ReconciliationState)>,
    ) -> Result<(), StoreError> {
        if self.options.lifetime == StoreClientKind::Installer {
            for part in parts_to_save(subject, items) {
                crate::schema::install::save_open_items(&self.options, &part?).await?;
            }
            return Ok(());
        }
        let mut line = open_write_session(self).await?;
        let saving = async {
            for part in parts_to_save(subject, items) {
                let part = part?;
                let call = call_guarded_function(self, &mut line, "do_save_open_items", &part);
                expect_done(call.await)?;
            }
            let Some((key, state)) = progress else {
                return Ok(());
            };
            let progress = ProgressToSave { key, state };
            let call = call_guarded_function(self, &mut line, "do_save_live_state", &progress);
            expect_done(call.await)
        };
        let saved = saving.await;
        self.give_back(line).await;
        saved
    }
}

fn shared_items(
    read: Result<Vec<Box<RawValue>>, StoreError>,
) -> Result<Option<StoredItems>, StoreError> {
    match read {
        Ok(found) => items_in(found).map(Some),
        Err(StoreError::CannotAnswer { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Only the last part has the position, because that says that no older item is missing.
fn parts_to_save<'a, T: Serialize + Clone + PartialEq>(
    subject: &'a str,
    items: &'a OpenItems<T>,
) -> impl Iterator<Item = Result<ItemsToSave<'a>, StoreError>> {
    let least = usize::from(!items.is_empty());
    let count = items.entries.len().div_ceil(ITEMS_PER_CALL).max(least);
    (0..count).map(move |part| {
        let position = if part + 1 == count {
            items.compared_to
        } else {
            None
        };
        let entries = items.entries.iter().skip(part * ITEMS_PER_CALL);
        let items = StoredItems::of(position, entries.take(ITEMS_PER_CALL));
        let items = items.map_err(|error| StoreError::CannotAnswer {
            why: format!("the open items cannot be written as JSON: {error}"),
        })?;
        Ok(ItemsToSave { subject, items })
    })
}

/// Joins the parts in which the items were read, and frees each part when it is done.
pub(crate) fn items_in(parts: Vec<Box<RawValue>>) -> Result<StoredItems, StoreError> {
    let mut items = StoredItems::default();
    for part in parts {
        let part: StoredItems =
            serde_json::from_str(part.get()).map_err(|_| StoreError::CannotAnswer {
                why: "the time in unstuck.live_position cannot be read. Have the schema's owner correct it"
                    .to_owned(),
            })?;
        items.compared_to = items.compared_to.or(part.compared_to);
        items.entries.extend(part.entries);
    }
    Ok(items)
}

fn last_document<T: DeserializeOwned>(mut found: Vec<Box<RawValue>>) -> Option<T> {
    serde_json::from_str(found.pop()?.get()).ok()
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
