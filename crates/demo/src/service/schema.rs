//! The service's tables: the reference schema, and the indexes that the console's queries need.

use sqlx::PgConnection;

use super::flaw::ServiceFlawSet;
use super::{checkout, records, webhook};
use crate::{LabError, sql};

const REFERENCE_TABLES_SQL: &str = include_str!("../../../../queries/reference/schema.sql");
const REFERENCE_INDEXES_SQL: &str = include_str!("../../../../queries/reference/indexes.sql");
/// The service's other tables, which the console does not read. Each is defined next to the code
/// that owns it.
const AUXILIARY_TABLES_SQL: &[&str] = &[
    webhook::WEBHOOK_TABLES_SQL,
    checkout::CHECKOUT_TABLES_SQL,
    records::RECOVERY_TURNS,
];

pub(super) async fn create_tables_and_indexes(
    connection: &mut PgConnection,
    conduct: ServiceFlawSet,
) -> Result<(), LabError> {
    sql::execute_script(connection, REFERENCE_TABLES_SQL).await?;
    for definition in create_index_statements(conduct) {
        sql::execute_script(connection, &definition).await?;
    }
    for tables in AUXILIARY_TABLES_SQL {
        sql::execute_script(connection, tables).await?;
    }
    Ok(())
}

/// Only the correct service has the database itself refuse a second succeeded payment of one order.
///
/// The tables are empty and nobody writes yet: building without `CONCURRENTLY` is the same, only faster.
fn create_index_statements(conduct: ServiceFlawSet) -> Vec<String> {
    let definitions = REFERENCE_INDEXES_SQL
        .lines()
        .filter(|line| line.starts_with("CREATE "));
    let built = definitions.map(|definition| definition.replace("INDEX CONCURRENTLY ", "INDEX "));
    built
        .filter(|definition| {
            conduct.has_no_service_side_flaws() || !definition.starts_with("CREATE UNIQUE ")
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn naive_service_gets_every_index_except_the_unique_paid_order_index() {
        let unique =
            |definition: &&String| definition.contains("UNIQUE INDEX uq_payment_order_succeeded");
        let (correct, naive) = (
            create_index_statements(ServiceFlawSet::CORRECT),
            create_index_statements(ServiceFlawSet::NAIVE_IDEMPOTENCY),
        );
        assert!(
            correct
                .iter()
                .any(|definition| definition.contains("ix_keys_processing"))
        );
        assert!(
            correct
                .iter()
                .all(|definition| !definition.contains("CONCURRENTLY"))
        );
        assert_eq!(
            (
                correct.iter().filter(unique).count(),
                naive.iter().filter(unique).count()
            ),
            (1, 0)
        );
        assert_eq!(naive.len() + 1, correct.len());
    }
}
