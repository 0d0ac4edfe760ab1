//! Finds the rows that send an idempotency key to the provider.

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::{PaymentId, ProviderKey};
use payments::query::TimeWindow;
use payments::time::Instant;

/// The row limit of `get_key_senders`.
const KEYS_PER_QUERY: usize = 1_000;

/// The rows that have one provider key.
#[derive(Debug, Clone)]
pub struct KeySenders {
    pub key: ProviderKey,
    pub count: usize,
    pub payment: Option<PaymentId>,
    pub began_at: Instant,
    /// The last change, or the end of the lease.
    pub active_until: Instant,
}

rows! { KeySenders { key: "provider_key", count: "senders", payment: "payment_id", began_at, active_until } }

impl PgStore {
    /// Returns an entry for each key that a row of this period has.
    pub async fn key_senders(
        &self,
        keys: &[ProviderKey],
        created: TimeWindow,
    ) -> Result<Vec<KeySenders>, StoreError> {
        let mut senders = Vec::new();
        for keys in keys.chunks(KEYS_PER_QUERY) {
            let given = [
                SqlParameter::Texts(keys.iter().map(ToString::to_string).collect()),
                SqlParameter::At(created.from),
                SqlParameter::At(created.to),
            ];
            let (rows, _) = self
                .run_interactive_query(NamedQuery::KeySenders, &given)
                .await?;
            senders.extend::<Vec<KeySenders>>(rows);
        }
        Ok(senders)
    }
}
