//! Chooses which records are read by the same statements. The server plans such a statement without the values in which
//! its records differ.

use std::collections::BTreeMap;

use mapping::Schema;
use payments::ids::RecordId;

use crate::sql::reading::{RequestGroup, StatementRequest};

pub(super) fn group_requests<'i>(
    schema: &Schema,
    records: impl Iterator<Item = (&'i RecordId, impl Iterator<Item = StatementRequest>)>,
) -> Vec<RequestGroup> {
    // Another server is asked for just one record's rows only if its id is known, and a scan is fastest then.
    let needs_key = schema.is_citus_coordinator()
        || !schema.remote_tables().is_empty()
        || schema.has_unindexed_search();
    // A search in two ways may find no index, although one of them has it.
    let needs_scope = needs_key || schema.has_payments_with_and_without_record();
    let mut alike: BTreeMap<_, Vec<StatementRequest>> = BTreeMap::new();
    for (id, requests) in records {
        let shared = (
            needs_scope.then_some(&id.scope),
            needs_key.then_some(&id.key),
        );
        alike.entry(shared).or_default().extend(requests);
    }
    alike.into_values().flat_map(RequestGroup::sort).collect()
}
