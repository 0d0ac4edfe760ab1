//! The tenant as part of a row's identity.
//!
//! A shop whose payments have the primary key `(tenant, id)` may use one id in several tenants, and its indexes and shards begin with
//! the tenant. So every condition that finds a row by such an id names the tenant too. The catalogue decides this, not the mapping.

use super::link::PaymentToRecordLink;
use super::sql::{SqlTypeFamily, cast_id_for_comparison};
use super::{ColumnRoleSource, Relation, Schema};

/// The roles that a tenant may also have. A key column with any other role, such as the provider, divides one shop's payments.
const ROLES_OF_A_TENANT: &[&str] = &["record", "provider_account", "customer_id"];

impl Schema {
    /// Returns the column that holds the tenant of a relation's rows.
    pub(super) fn tenant_column(&self, relation: Relation) -> Option<&str> {
        let name = self.tenant_column_of_payments()?;
        if relation == Relation::IdempotencyKeys && self.is_tenant_the_scope() {
            return self.table(relation)?.column_name_for_role("scope");
        }
        let column = self.catalog_entry_for_relation(relation)?.column(name)?;
        // An order whose key lacks the tenant can be paid by the payments of any tenant.
        let is_identity = if relation == Relation::Orders {
            column.is_in_primary_key
        } else {
            !column.is_nullable
        };
        is_identity.then_some(name)
    }

    /// Returns the one column that the primary key of the payments has besides their id and the time of a partition.
    fn tenant_column_of_payments(&self) -> Option<&str> {
        let payments = self.table(Relation::Payments)?;
        let table = self.catalog_entry_for_relation(Relation::Payments)?;
        let id = table.column(payments.column_name_for_role("id")?)?;
        let mut others = table.columns.iter().filter(|column| {
            column.is_in_primary_key
                && column.name != id.name
                && SqlTypeFamily::from_type_name(&column.type_name) != SqlTypeFamily::Time
        });
        let tenant = others.next()?;
        if !id.is_in_primary_key || others.next().is_some() {
            return None;
        }
        let has_other_role = payments.roles.iter().any(|(role, placed)| {
            !ROLES_OF_A_TENANT.contains(&role.as_str())
                && placed.source == ColumnRoleSource::One(tenant.name.clone())
        });
        (!has_other_role).then_some(&tenant.name)
    }

    /// Whether the scope of a payment's idempotency key is its tenant.
    fn is_tenant_the_scope(&self) -> bool {
        let PaymentToRecordLink::Key {
            scope: Some(ColumnRoleSource::One(scope)),
            ..
        } = self.payment_to_record_link()
        else {
            return false;
        };
        self.tenant_column_of_payments() == Some(&scope)
    }

    fn is_scope_always_the_tenant(&self) -> bool {
        self.is_tenant_the_scope() && self.is_record_link_not_null() && !self.may_lack_tenant()
    }

    /// Whether an operation may have no row that shows its tenant. Conditions then hold for every tenant.
    fn may_lack_tenant(&self) -> bool {
        let has_records = self.table(Relation::IdempotencyKeys).is_some();
        self.mapping.records_rowless_charges()
            || (has_records && self.tenant_column(Relation::IdempotencyKeys).is_none())
    }

    /// Returns the SQL of the tenant of the operation in `own_rows.sql`. Citus asks only one shard if that is a parameter.
    pub(super) fn own_tenant_sql(&self) -> &'static str {
        if self.is_scope_always_the_tenant() {
            "$1"
        } else {
            "(SELECT x.tenant FROM own_tenant x)"
        }
    }

    /// Returns a condition that the rows of the operation `$1`, `$2` meet anyway, and that lets Citus ask a single shard.
    /// It always names some shard, because Citus fails on `xmin` where none can match.
    pub(super) fn in_own_shard_sql(&self, relation: Relation, alias: &str) -> Option<String> {
        if !self.is_citus_coordinator() || !self.is_scope_always_the_tenant() {
            return None;
        }
        let type_name = self.column_type_name(relation, self.tenant_column(relation)?);
        let any_tenant = if type_name == "uuid" {
            "'00000000-0000-0000-0000-000000000000'"
        } else {
            "'0'"
        };
        Some(format!(
            "{alias}.tenant_raw = coalesce({}, {})",
            cast_id_for_comparison(type_name, "$1"),
            cast_id_for_comparison(type_name, any_tenant)
        ))
    }

    /// Returns the names and the SQL of the columns that a relation has for its tenant. They are NULL if it has none.
    pub(super) fn tenant_columns_sql(&self, relation: Relation) -> Vec<(&'static str, String)> {
        let mapped = self.mapped_relation(relation);
        let source = self.tenant_source(relation);
        let tenant = mapped.id_text_sql(source.as_ref());
        let mut columns = vec![("tenant_raw", mapped.comparable_id_sql(source.as_ref()))];
        if relation == Relation::Payments {
            let of_order = match self.tenant_column(Relation::Orders) {
                Some(_) => tenant.clone(),
                None => mapped.id_text_sql(None),
            };
            let of_purchase = if self.meets_mapping_condition("payments.once") {
                let order = mapped.order_id_text_sql();
                format!("CASE WHEN {order} IS NULL THEN {tenant} ELSE {of_order} END")
            } else {
                tenant.clone()
            };
            columns.extend([("order_tenant", of_order), ("purchase_tenant", of_purchase)]);
        }
        columns.push(("tenant", tenant));
        columns
    }

    /// Returns the condition that a row of a query's relation belongs to a tenant, or `None` if its rows have none.
    pub(super) fn in_tenant_sql(
        &self,
        relation: Relation,
        alias: &str,
        tenant: &str,
    ) -> Option<String> {
        self.tenant_condition(relation, &format!("{alias}.tenant_raw"), tenant)
    }

    /// Like [`Self::in_tenant_sql`], for the row `t` of the team's own table. The result begins with AND, or is empty.
    pub(super) fn row_in_tenant_clause(&self, relation: Relation, tenant: &str) -> String {
        let source = self.tenant_source(relation);
        let column = self
            .mapped_relation(relation)
            .comparable_id_sql(source.as_ref());
        self.tenant_condition(relation, &column, tenant)
            .map_or_default(|condition| format!(" AND {condition}"))
    }

    fn tenant_source(&self, relation: Relation) -> Option<ColumnRoleSource> {
        Some(ColumnRoleSource::One(
            self.tenant_column(relation)?.to_owned(),
        ))
    }

    fn tenant_condition(&self, relation: Relation, column: &str, tenant: &str) -> Option<String> {
        let type_name = self.column_type_name(relation, self.tenant_column(relation)?);
        let is_equal = format!("{column} = {}", cast_id_for_comparison(type_name, tenant));
        if self.may_lack_tenant() {
            return Some(format!("({is_equal} OR {tenant}::text IS NULL)"));
        }
        Some(is_equal)
    }

    /// Returns the condition that the payment `alias`, which has no record, is named by this key. Where another tenant
    /// uses the same id, the key is `TENANT/ID`.
    pub(super) fn keyless_payment_sql(&self, alias: &str, key: &str) -> String {
        let payments = self.mapped_relation(Relation::Payments);
        let has_id = |id: &str| {
            format!(
                "{alias}.id_raw = {}",
                payments.cast_to_mapped_column_type(id, "id")
            )
        };
        let Some(column) = self.tenant_column(Relation::Payments) else {
            return has_id(key);
        };
        let tenant = cast_id_for_comparison(
            self.column_type_name(Relation::Payments, column),
            &format!("substring({key}::text, '^(.*)/')"),
        );
        format!(
            "({} OR ({alias}.tenant_raw = {tenant} AND {}))",
            has_id(key),
            has_id(&format!("substring({key}::text, '[^/]*$')"))
        )
    }
}
