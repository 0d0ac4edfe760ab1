//! Turns a proposal and what is related to it into the mapping that is written.
//!
//! Until then every role is over the payments' own table, which the questions and the samples rely on.

use mapping::ColumnRoleSource;

use crate::DiscoveredDatabase;
use crate::infer::basis::Basis::Proven;
use crate::infer::proposal::ProposedDatabaseMapping;

impl DiscoveredDatabase {
    /// Returns the table mapping to write to the configuration. `provider` is the configured name of the payments'
    /// provider.
    pub fn table_mapping_for_config_file(&self, provider: Option<&str>) -> ProposedDatabaseMapping {
        let mut proposal = self.proposal.clone();
        let Some(payments) = &mut proposal.payments else {
            return proposal;
        };
        if let Some(provider) = provider
            && (!self.follows_file || proposal.reopened.contains("payments.from"))
            && payments.basis_of("provider") != Some(crate::Basis::Answered)
            && !self.declined.contains("payments.provider")
        {
            payments.remove_field_mapping("provider");
            if let Some(source) = self
                .related
                .provider
                .as_ref()
                .and_then(|column| column.source(provider))
            {
                payments.set_field_mapping("provider", source, Proven);
            }
        }

        if let Some(order) = &self.related.order {
            proposal.orders = order.orders_table_mapping();
            if let Some((orders, basis)) =
                proposal.orders.as_mut().zip(payments.basis_of("order_id"))
            {
                orders.basis = basis;
            }
            if let Some((id, _)) = order.derived_ids() {
                let basis = payments.basis_of("order_id").unwrap_or(Proven);
                payments.set_field_mapping("order_id", ColumnRoleSource::Sql(id), basis);
            }
        }
        proposal
    }

    /// Returns the column or expression that holds the currency, if the table mapping will have one.
    pub fn currency_column_or_expression(&self) -> Option<ColumnRoleSource> {
        let orders = self.related.order.iter().map(|order| &order.mapping);
        let mut tables = self.proposal.payments.iter().chain(orders);
        let entry = tables.find_map(|table| table.field_mapping_for_role("currency"))?;
        Some(entry.source.clone())
    }
}
