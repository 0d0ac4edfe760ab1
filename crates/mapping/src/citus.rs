//! Decides whether `[finish]` can write on a Citus cluster.
//!
//! A resume locks and updates rows by their tenant, so all of them have to be in that tenant's shards. They commit together with the
//! audit log through two-phase commit, which `queries/install/citus_writes.sql` sets up.
//!
//! A table that is replicated has an `xmin` on each copy, and a foreign table has no usable one. A plan about such a row
//! is checked against its values alone. Moving a shard changes `xmin`, which refuses the open plans about its rows.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use strum::VariantArray as _;

use super::catalog::Catalog;
use super::finish::{DirectWriteAction, WriteTarget, configured_statements};
use super::{DatabaseTopology, Relation, Schema};
use crate::database::Database;
use monitor::store_error::StoreError;

const CLUSTER_SQL: &str = include_str!("citus.sql");

/// What the coordinator's catalogue says about the cluster and the mapped tables.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Cluster {
    /// Whether the coordinator is a node of the cluster. Only then can it take part in a two-phase commit.
    has_coordinator: bool,
    /// The tables that Citus manages, by the names that the mapping uses.
    tables: BTreeMap<String, Placement>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
struct Placement {
    is_replicated: bool,
    colocation: i64,
    /// The distribution column, which reference tables and local tables lack.
    column: Option<String>,
}

/// Why `[finish]` writes nothing on this cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CitusObstacle {
    #[error("table {0} is not distributed, or its shards are replicated")]
    NotDistributed(String),
    #[error(
        "table {table} is distributed by {column}, which is not a tenant in the primary key of the payments"
    )]
    NotByTenant { table: String, column: String },
    #[error("table {table} is not co-located with {other}")]
    NotColocated { table: String, other: String },
    #[error(
        "the coordinator is not a node of the cluster. An administrator adds it with citus_set_coordinator_host"
    )]
    NoCoordinator,
}

impl Cluster {
    /// Returns `None` for a single server.
    pub(super) async fn read(
        topology: DatabaseTopology,
        catalog: &Catalog,
        reading: &mut impl Database,
    ) -> Result<Option<Self>, StoreError> {
        if topology == DatabaseTopology::OneServer {
            return Ok(None);
        }
        let names = [catalog.keys().cloned().collect()];
        let document = reading.fetch_document(CLUSTER_SQL, &names).await?;
        serde_json::from_value(document).map_err(|error| StoreError::CannotAnswer {
            why: format!("the catalogue of Citus could not be read: {error}"),
        })
    }

    /// Whether Citus keeps several copies of a table's rows. Each copy has its own `xmin`.
    pub(super) fn is_replicated(&self, table: &str) -> bool {
        self.tables
            .get(table)
            .is_some_and(|placement| placement.is_replicated)
    }
}

impl Schema {
    /// Whether the database is the coordinator of a Citus cluster.
    pub fn is_citus_coordinator(&self) -> bool {
        self.cluster.is_some()
    }

    /// Whether this is a Citus cluster on which `[finish]` writes rows.
    pub fn writes_on_citus(&self) -> bool {
        self.is_citus_coordinator()
            && !self.written_tables().is_empty()
            && self.citus_obstacle().is_none()
    }

    /// Whether the conditions of a correction can be checked under the locks of its rows.
    pub(super) fn can_check_corrections(&self) -> bool {
        !self.is_citus_coordinator() || self.writes_on_citus()
    }

    pub(super) fn citus_obstacle(&self) -> Option<CitusObstacle> {
        let cluster = self.cluster.as_ref()?;
        let written = self.written_tables();
        if written.is_empty() {
            return None;
        }
        if let Err(obstacle) = self.check_layout(cluster, &written) {
            return Some(obstacle);
        }
        (!cluster.has_coordinator).then_some(CitusObstacle::NoCoordinator)
    }

    /// Returns each table that `[finish]` names, with its relation if its rows are updated.
    fn written_tables(&self) -> BTreeSet<(Option<Relation>, String)> {
        let mut tables = BTreeSet::new();
        for step in DirectWriteAction::VARIANTS {
            for statement in configured_statements(self, *step) {
                let relation = match statement.target {
                    WriteTarget::Update(relation) => Some(relation),
                    WriteTarget::InsertPayment | WriteTarget::Insert(_) => None,
                };
                tables.insert((relation, statement.table));
            }
        }
        tables
    }

    fn check_layout(
        &self,
        cluster: &Cluster,
        written: &BTreeSet<(Option<Relation>, String)>,
    ) -> Result<(), CitusObstacle> {
        let mut first: Option<(&String, i64)> = None;
        // The updated tables come first, so that a misplaced outbox is named and not the payments.
        for (relation, table) in written.iter().rev() {
            let Some(Placement {
                is_replicated: false,
                colocation,
                column: Some(column),
            }) = cluster.tables.get(table)
            else {
                return Err(CitusObstacle::NotDistributed(table.clone()));
            };
            if relation.is_some_and(|relation| !self.is_found_by_column(relation, column)) {
                return Err(CitusObstacle::NotByTenant {
                    table: table.clone(),
                    column: column.clone(),
                });
            }
            let (other, group) = *first.get_or_insert((table, *colocation));
            if group != *colocation {
                return Err(CitusObstacle::NotColocated {
                    table: table.clone(),
                    other: other.clone(),
                });
            }
        }
        Ok(())
    }

    /// Whether the condition that finds an operation's row of a relation names this column.
    fn is_found_by_column(&self, relation: Relation, column: &str) -> bool {
        if matches!(relation, Relation::Payments | Relation::Orders) {
            return self.tenant_column(relation) == Some(column);
        }
        self.table(relation)
            .is_some_and(|table| table.column_name_for_role("scope") == Some(column))
    }
}
