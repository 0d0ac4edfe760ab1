//! Maps the states again when a person has chosen another status column than the guessed one.

use super::proposal::{ProposedDatabaseMapping, ProposedTableMapping};
use super::{DatabaseInspector, DiscoveredDatabase, payments, records};

impl DatabaseInspector<'_> {
    /// `before` is the proposal from before the question.
    pub async fn remap_payment_states(
        &self,
        found: &mut DiscoveredDatabase,
        before: &ProposedDatabaseMapping,
    ) {
        let Some(payments) = &mut found.proposal.payments else {
            return;
        };
        if !has_other_status(payments, before.payments.as_ref()) {
            return;
        }
        let Some(table) = found
            .tables
            .iter_mut()
            .find(|table| table.written == payments.from)
        else {
            return;
        };
        self.sample_status_values(table, payments).await;
        payments::map_payment_states(payments, table);
        if let Some(records) = &mut found.proposal.records
            && records.from == payments.from
        {
            records::copy_status_and_time_mappings(records, table, payments);
        }
    }

    /// Does the same for a separate table of idempotency records.
    pub async fn remap_record_states(
        &self,
        found: &mut DiscoveredDatabase,
        before: &ProposedDatabaseMapping,
    ) {
        let Some(records) = &mut found.proposal.records else {
            return;
        };
        if !has_other_status(records, before.records.as_ref()) {
            return;
        }
        let Some(table) = found
            .tables
            .iter_mut()
            .find(|table| table.written == records.from)
        else {
            return;
        };
        self.sample_status_values(table, records).await;
        records::map_record_states(records, table);
    }
}

fn has_other_status(now: &ProposedTableMapping, before: Option<&ProposedTableMapping>) -> bool {
    before.is_some_and(|before| before.column("status") != now.column("status"))
}
