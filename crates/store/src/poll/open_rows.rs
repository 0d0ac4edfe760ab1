//! The counts and lists of a poll that cannot read the open rows by key: the scan has found too many, or has no result.

use std::sync::{Arc, Mutex};

use mapping::named_query::NamedQuery;
use monitor::snapshot::OperatorAttentionLevel;
use monitor::store_error::StoreError;
use payments::answer::DatabaseQueryOutcome;
use reconcile::HarmlessOpenPaymentCriteria;

use super::SharedPollingState;
use super::counts::HealthSignalCountQuery;
use super::lists::{CachedRecordLists, RecordListQuery};
use crate::connect::{DatabaseInspection, QueryTransaction};
use crate::lock_ignoring_poison;
use crate::options::StoreOptions;
use crate::rows::HealthSignalCountRow;

#[derive(Clone)]
pub(crate) struct OpenRows {
    pub(super) counts: DatabaseQueryOutcome<Arc<[HealthSignalCountRow]>>,
    pub(super) lists: CachedRecordLists,
    /// The criteria by which payments were left out.
    pub(super) harmless: Option<HarmlessOpenPaymentCriteria>,
}

impl OpenRows {
    pub async fn read(
        options: &StoreOptions,
        shared_state: &Mutex<SharedPollingState>,
        asking: &mut QueryTransaction<'_>,
    ) -> Result<Self, StoreError> {
        let harmless = lock_ignoring_poison(shared_state).no_risk_payment_criteria();
        let counts =
            HealthSignalCountQuery::new(options, OperatorAttentionLevel::Close, harmless.as_ref())
                .read_or_reuse_counts(asking, None)
                .await?;
        let pages = options.longest_page..=options.longest_page;
        let lists = RecordListQuery::new(options, pages, None, &[], None, harmless.as_ref());
        Ok(Self {
            counts: DatabaseQueryOutcome::known(counts.lines, asking.reading.now),
            lists: lists.read_stuck_and_unknown(asking).await,
            harmless,
        })
    }

    pub(super) fn not_known(bound: &DatabaseInspection, why: &str) -> Self {
        let lists = [NamedQuery::Stuck, NamedQuery::Unknown];
        let [stuck, unknown] = lists.map(|list| match bound.profile.query_statement(list) {
            Err(StoreError::CannotAnswer { why }) => DatabaseQueryOutcome::disabled_for_schema(why),
            Ok(_) | Err(_) => DatabaseQueryOutcome::not_known(why),
        });
        Self {
            counts: DatabaseQueryOutcome::not_known(why),
            lists: CachedRecordLists::unread(stuck, unknown),
            harmless: None,
        }
    }
}
