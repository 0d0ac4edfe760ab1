//! Finds the tables whose rows this login may not see. Hidden rows prove nothing, so nothing is mapped from them.

use super::DiscoveredDatabase;
use super::{conventional, field};

#[derive(Debug, Clone, Default)]
pub struct HiddenRows {
    /// The tables that the mapping would rest on.
    pub needed: Vec<String>,
    /// The others, which only the rehearsal reads.
    pub others: Vec<String>,
}

impl HiddenRows {
    /// `hidden` names the tables whose policies may hide rows.
    pub(crate) fn new(found: &DiscoveredDatabase, hidden: Vec<String>) -> Self {
        let mapping = found.table_mapping_for_config_file(None);
        let mapped = [&found.proposal.payments, &mapping.records, &mapping.outbox];
        let mut used: Vec<&str> = mapped
            .into_iter()
            .flatten()
            .map(|relation| relation.from.as_str())
            .collect();
        // A table that looked empty may have been ruled out for that reason alone.
        let by_names = conventional::payments_table(&found.tables);
        used.extend(by_names.map(|table| table.written.as_str()));
        used.extend(mapping.open_tables.iter().map(|table| table.name.as_str()));
        if let Some(order) = &found.related.order {
            used.push(&order.table.written);
        } else if let Some((table, _)) = found.mapped_payments_table() {
            let parents = field::parent_tables(table, &found.tables).into_iter();
            let orders = parents.filter(|parent| vocabulary::ORDERS.has_table(&parent.table.name));
            used.extend(orders.map(|parent| parent.table.written.as_str()));
        }
        let (needed, others) = hidden
            .into_iter()
            .partition(|name| used.contains(&name.as_str()));
        Self { needed, others }
    }
}
