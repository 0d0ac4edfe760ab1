//! Names what cannot be judged because the mapping has no table or column for it, so that OK is not read as covering it.

use super::{PaymentsAllowedPerOrder, Relation, Schema};

/// How the names of the columns begin in which a service keeps a lease.
const LEASE_COLUMN_PREFIXES: [&str; 4] = ["locked", "lease", "lock_until", "lock_expir"];

impl Schema {
    pub fn comparison_gaps(&self) -> Vec<String> {
        let mut gaps: Vec<String> = self.unmapped_subjects().map(str::to_owned).collect();
        gaps.extend(
            self.unmapped_lease_column()
                .map(|column| format!("the lease in {column}")),
        );
        gaps
    }

    fn has_role(&self, relation: Relation, role: &str) -> bool {
        self.table(relation)
            .is_some_and(|table| table.has_column_role(role))
    }

    fn unmapped_subjects(&self) -> impl Iterator<Item = &'static str> {
        use Relation::{Orders, Payments, Refunds};
        let has_currency = self.has_role(Payments, "currency") || self.has_role(Orders, "currency");
        let has_payer = self.has_role(Payments, "customer_id")
            || self.has_role(Payments, "email")
            || self.has_role(Orders, "email")
            || self.mapping.payments_per_order() == PaymentsAllowedPerOrder::Several;
        let refunds = if self.has_role(Payments, "refunded") {
            "partial refunds"
        } else {
            "refunds"
        };
        let subjects = [
            ("paid payments", self.has_role(Payments, "succeeded")),
            ("amounts", self.has_role(Payments, "amount") && has_currency),
            ("order statuses", self.has_role(Orders, "paid")),
            (refunds, self.has_role(Refunds, "amount")),
            ("look-alike payments of a customer", has_payer),
        ];
        let has_payments = self.table(Payments).is_some();
        subjects
            .into_iter()
            .filter(move |(_, is_mapped)| has_payments && !is_mapped)
            .map(|(subject, _)| subject)
    }

    /// Returns a column such as `locked_at`, with its table, if no lease is mapped.
    fn unmapped_lease_column(&self) -> Option<String> {
        if self.has_lease() {
            return None;
        }
        let tables = [Relation::IdempotencyKeys, Relation::Payments]
            .into_iter()
            .filter_map(|relation| self.catalog_entry_for_relation(relation));
        for table in tables {
            for column in &table.columns {
                let name = column.name.to_lowercase();
                let is_lease = LEASE_COLUMN_PREFIXES
                    .iter()
                    .any(|prefix| name.starts_with(prefix));
                if is_lease && column.type_name.starts_with("timestamp") {
                    return Some(format!("{}.{}", table.name, column.name));
                }
            }
        }
        None
    }
}
