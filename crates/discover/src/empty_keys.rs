//! Takes the role of a key away from columns that the service never fills.

use super::{Discovery, Inspector, Proposal, Relation, Table};

/// The number of recent rows that are read.
const SAMPLE: usize = 2_000;

impl Inspector<'_> {
    /// A column that is NULL in every recent row holds no key, whatever its name says.
    pub(super) async fn drop_empty_keys(&self, found: &mut Discovery) {
        if found.proposal.key_is_on_payment()
            && self
                .is_always_null(found, found.proposal.records.as_ref(), "key")
                .await
        {
            found.proposal.records = None;
        }
        for is_payments in [true, false] {
            let Proposal {
                payments, records, ..
            } = &found.proposal;
            let relation = if is_payments { payments } else { records };
            if self
                .is_always_null(found, relation.as_ref(), "provider_key")
                .await
            {
                let Proposal {
                    payments, records, ..
                } = &mut found.proposal;
                let relation = if is_payments { payments } else { records };
                relation.as_mut().and_then(|one| one.remove("provider_key"));
            }
        }
        let link = found.payments().and_then(|(table, payments)| {
            Some((table, payments.get("record")?.part("key")?.first()?))
        });
        if let Some((table, column)) = link
            && self.is_empty_column(table, column).await
        {
            found.proposal.remove_link();
        }
    }

    async fn is_always_null(
        &self,
        found: &Discovery,
        relation: Option<&Relation>,
        role: &str,
    ) -> bool {
        match relation.and_then(|relation| found.table(relation).zip(relation.column(role))) {
            Some((table, column)) => self.is_empty_column(table, column).await,
            None => false,
        }
    }

    async fn is_empty_column(&self, table: &Table, column: &str) -> bool {
        let Some(column) = table.column(column).filter(|column| !column.required) else {
            return false;
        };
        let rows = self
            .read_values(table, std::slice::from_ref(&column.written), "true", SAMPLE)
            .await;
        !rows.is_empty() && rows.iter().all(|row| row.get(0).is_none())
    }
}
