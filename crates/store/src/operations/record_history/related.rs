//! Searches a table without indexes once for the other payments that matter to a batch of records.

use std::sync::Arc;

use mapping::statement::Checked;
use monitor::store_error::StoreError;
use payments::ids::RecordId;

use crate::sql::reading::{ReadOnlyConnection, SqlParameter};
use crate::sql::working_set::{RelatedKeys, WorkingSet, find_keys};

const MAX_RELATED_PAYMENTS: i64 = 5_000;

/// What a record is read for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordUse {
    /// A step is decided from it, which needs everything.
    Decision,
    /// Its purchase is judged, for which a repeated order does not matter.
    Balance,
    /// Only its own rows and those of its order are looked at, as after a change.
    OwnRows,
}

/// Has the rest of the transaction read the related payments by key.
pub(super) async fn find(
    reading: &mut ReadOnlyConnection,
    search: &Checked,
    ids: &[RecordId],
    rowless_charges: Vec<String>,
    purpose: RecordUse,
) -> Result<(), StoreError> {
    let mut keys = RelatedKeys::EMPTY;
    // The own row of such a charge can only be found by its id.
    if purpose != RecordUse::OwnRows || !rowless_charges.is_empty() {
        let [scopes, record_keys] = super::plan_facts::parameters(ids);
        let later = match purpose {
            RecordUse::Decision => SqlParameter::Text("later".to_owned()),
            RecordUse::Balance | RecordUse::OwnRows => SqlParameter::Null,
        };
        let given = [
            scopes,
            record_keys,
            SqlParameter::Texts(rowless_charges),
            SqlParameter::Int(MAX_RELATED_PAYMENTS),
            later,
        ];
        keys = find_keys(reading, search, &given).await?;
    }
    reading.working_set = Some(Arc::new(WorkingSet::Related(keys)));
    Ok(())
}
