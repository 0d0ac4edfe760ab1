//! Finds the tables whose rows this login may not see. Hidden rows prove nothing, so nothing is mapped from them.

use monitor::store_error::StoreError;

use super::{DatabaseInspector, DiscoveredDatabase, order_reference};

#[derive(Debug, Clone, Default)]
pub struct HiddenRows {
    /// The tables that the mapping would rest on.
    pub needed: Vec<String>,
    /// The others, which only the rehearsal reads.
    pub others: Vec<String>,
}

impl DatabaseInspector<'_> {
    pub async fn find_hidden_rows(
        &self,
        found: &DiscoveredDatabase,
    ) -> Result<HiddenRows, StoreError> {
        let names = found.tables.iter().map(|table| table.written.clone());
        let hidden = self.store.tables_with_hidden_rows(names.collect()).await?;
        let mapping = found.table_mapping_for_config_file(None);
        let mapped = [
            &found.proposal.payments,
            &mapping.records,
            &mapping.refunds,
            &mapping.outbox,
        ];
        let mut used: Vec<&str> = mapped
            .into_iter()
            .flatten()
            .map(|relation| relation.from.as_str())
            .collect();
        // A table that looked empty may have been ruled out for that reason alone.
        used.extend(
            found
                .tables
                .iter()
                .filter(|table| table.holds_no_records)
                .map(|table| table.written.as_str()),
        );
        if let Some(order) = &found.related.order {
            used.push(&order.table.written);
        } else if let Some((table, payments)) = found.mapped_payments_table() {
            let candidates = order_reference::candidates(found, table, payments, &[]);
            used.extend(
                candidates
                    .iter()
                    .filter(|(_, is_named)| *is_named)
                    .map(|(parent, _)| parent.table.written.as_str()),
            );
        }
        let (needed, others) = hidden
            .into_iter()
            .partition(|name| used.contains(&name.as_str()));
        Ok(HiddenRows { needed, others })
    }
}
