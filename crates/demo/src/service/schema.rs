//! The service's tables: the reference schema, and the indexes that the console's queries need.

use sqlx::PgConnection;

use super::flaw::ServiceBehaviour;
use super::{checkout, records, webhook};
use crate::{LabError, sql};

const TABLES: &str = include_str!("../../../../queries/reference/schema.sql");
const INDEXES: &str = include_str!("../../../../queries/reference/indexes.sql");
/// The service's other tables, which the console does not read. Each is defined next to the code
/// that owns it.
const SYSTEMS: &[&str] = &[webhook::TABLES, checkout::TABLES, records::RECOVERY_TURNS];

pub(super) async fn create(
    connection: &mut PgConnection,
    conduct: ServiceBehaviour,
) -> Result<(), LabError> {
    sql::run(connection, TABLES).await?;
    for definition in indexes(conduct) {
        sql::run(connection, &definition).await?;
    }
    for tables in SYSTEMS {
        sql::run(connection, tables).await?;
    }
    Ok(())
}

/// Only the correct service has the database itself refuse a second succeeded payment of one order.
///
/// The tables are empty and nobody writes yet: building without `CONCURRENTLY` is the same, only faster.
fn indexes(conduct: ServiceBehaviour) -> Vec<String> {
    let definitions = INDEXES.lines().filter(|line| line.starts_with("CREATE "));
    let built = definitions.map(|definition| definition.replace("INDEX CONCURRENTLY ", "INDEX "));
    built
        .filter(|definition| {
            conduct.serves_correctly() || !definition.starts_with("CREATE UNIQUE ")
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_index_is_built_and_a_flawed_service_lacks_the_unique_one() {
        let unique =
            |definition: &&String| definition.contains("UNIQUE INDEX uq_payment_order_succeeded");
        let (correct, naive) = (
            indexes(ServiceBehaviour::CORRECT),
            indexes(ServiceBehaviour::NAIVE),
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
