//! Reads, in one round trip, what the catalogue says against a resume, and the last comparison with the service's rows.

mod constraints;

use serde_json::Value;

use crate::comparing::live_state::items_in;
use crate::comparing::stored_items::StoredItems;
use crate::connect::version::SchemaVersion;
use crate::connect::{DatabaseInspection, INSTALLED_MAPPING_SQL, has_functions};
use crate::postgres::PgStore;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, StatementRequest, TransactionAfterPrefetch,
};
use guard::plan::hash_plan_parts;
use guard::server::{DatabaseServerInfo, Privilege, advice_to_drop_privileges};
use mapping::install::GeneratedInstallSql;
use mapping::named_query::NamedQuery;
use mapping::readiness::constraints::CheckConstraint;
use mapping::readiness::values_that_types_reject;
use mapping::readiness::writes::{FilledColumn, WRITE_FACTS_SQL, WriteFacts, table_uses};
use monitor::readiness::{Readiness, ReadinessProblem};
use monitor::store_error::StoreError;
use payments::environment::{Environment, EnvironmentKind};
use payments::fingerprint::join_length_prefixed;
use payments::time::Instant;

/// The subject under which the last comparison is kept among the open items.
pub const SUBJECT: &str = "readiness";

#[derive(Debug, Default)]
pub struct CatalogueReadiness {
    pub readiness: Readiness,
    /// It is `None` unless a team's own `[finish]` writes rows, and is installed as it is configured.
    pub writes: Option<InstalledWrites>,
}

#[derive(Debug)]
pub struct InstalledWrites {
    /// A hash of the configuration's `[finish]`.
    pub finish: String,
    /// Changes with the functions, with the shape of the written tables, and with what the configuration dismisses.
    pub fingerprint: String,
    pub shared_items: Option<StoredItems>,
    pub now: Instant,
    constraints: Vec<CheckConstraint>,
    filled: Vec<FilledColumn>,
}

impl InstalledWrites {
    pub fn is_left_to_triggers(&self, table: &str, column: &str) -> bool {
        self.filled
            .iter()
            .any(|filled| filled.table == table && filled.name == column)
    }
}

impl PgStore {
    /// Finds nothing unless the current schema `unstuck` is installed and the mapping has `[finish]`.
    pub async fn read_readiness(&self) -> Result<CatalogueReadiness, StoreError> {
        let bound = self.complete_inspection().await?;
        if bound.version != SchemaVersion::Current || bound.schema.mapping().finish.is_none() {
            return Ok(CatalogueReadiness::default());
        }
        let mut readiness = Readiness {
            mismatches: bound.mismatches(self.options.environment.as_ref()),
            ..Readiness::default()
        };
        if bound.schema.direct_write_config_error().is_some() {
            return Ok(CatalogueReadiness {
                readiness,
                writes: None,
            });
        }
        let mut writes = self.read_writes(&bound, &mut readiness).await?;
        if self.options.mapping.is_none() || !self.rehearsed_settings().await?.has_writes {
            writes = None;
        }
        Ok(CatalogueReadiness { readiness, writes })
    }

    async fn read_writes(
        &self,
        bound: &DatabaseInspection,
        readiness: &mut Readiness,
    ) -> Result<Option<InstalledWrites>, StoreError> {
        let generated = GeneratedInstallSql::new(&bound.schema);
        let uses = table_uses(&bound.schema);
        let [read, locked] = generated.read_and_updated_tables().map(SqlParameter::Texts);
        let facts = StatementRequest::catalogue_query(
            &WRITE_FACTS_SQL,
            &[SqlParameter::json(&uses), read, locked],
        );
        let items = bound.named_query_request(
            NamedQuery::OpenItems,
            &[SqlParameter::Text(SUBJECT.to_owned())],
        );
        let requests = [
            StatementRequest::catalogue_query(INSTALLED_MAPPING_SQL, &[]),
            facts.clone(),
        ];
        let ahead = PrefetchRequests::new(
            requests.into_iter().chain(items.clone()),
            TransactionAfterPrefetch::Commit,
        );
        let work = async |reading: &mut ReadOnlyConnection| {
            let is_current = has_functions(generated.functions_hash(), reading).await?;
            let (true, Some(facts)) = (is_current, reading.fetch::<Value>(&facts).await?.pop())
            else {
                readiness.mismatches.push(ReadinessProblem {
                    what: "the tables, the mapping or [finish] have changed since schema unstuck was installed".to_owned(),
                    fix: "run unstuck install --apply".to_owned(),
                });
                return Ok(None);
            };
            let facts: WriteFacts =
                serde_json::from_value(facts).map_err(|error| StoreError::CannotAnswer {
                    why: format!("the server's catalogue could not be read: {error}"),
                })?;
            readiness.obstacles = facts.obstacles(&uses);
            let shared_items = match &items {
                Some(request) => Some(items_in(reading.fetch(request).await?)?),
                None => None,
            };
            let mapping = bound.schema.mapping();
            let fingerprint = hash_plan_parts(&[
                generated.functions_hash(),
                &facts.fingerprint,
                &join_length_prefixed(&mapping.ignored_tables),
                &join_length_prefixed(&mapping.accepted_differences),
            ]);
            let finish = mapping
                .finish
                .as_ref()
                .map_or("", |finish| &finish.definition);
            Ok(Some(InstalledWrites {
                finish: hash_plan_parts(&[finish]).to_string(),
                fingerprint: fingerprint.to_string(),
                shared_items,
                now: reading.now,
                constraints: facts.constraints,
                filled: facts.filled,
            }))
        };
        self.read_interactive_with_prefetch(
            self.options.audit_within,
            "checking whether a resume would work",
            ahead,
            work,
        )
        .await
    }
}

impl DatabaseInspection {
    /// Returns the reasons for which an operator would be refused. That this login only reads is none.
    fn mismatches(&self, configured: Option<&Environment>) -> Vec<ReadinessProblem> {
        let of_mapping = self
            .blocking_problem
            .clone()
            .into_iter()
            .chain(values_that_types_reject(&self.schema));
        let mut problems: Vec<ReadinessProblem> = of_mapping.map(Into::into).collect();
        if let Some((theirs, ours)) = self.info.environment.as_ref().zip(configured)
            && theirs != ours
        {
            problems.push(ReadinessProblem {
                what: format!("the database's environment is {theirs} ({}), but the configuration says {ours} ({})", theirs.kind.banner_label(), ours.kind.banner_label()),
                fix: "correct the address or the configuration".to_owned(),
            });
        }
        problems.extend(self.excess_privileges());
        problems
    }

    /// A privilege counts if everybody has it, or if this login is an ordinary operator.
    fn excess_privileges(&self) -> Option<ReadinessProblem> {
        let DatabaseServerInfo {
            environment,
            excess_rights,
            role,
            operator_role,
            ..
        } = &self.info;
        if environment.as_ref()?.kind != EnvironmentKind::Production {
            return None;
        }
        let mut excess = excess_rights.value()?.clone();
        if !self.is_operator
            || excess
                .iter()
                .any(|right| Privilege::parse(right) == Privilege::Superuser)
        {
            excess.retain(|right| Privilege::parse(right).is_public());
        }
        let (first, others) = excess.split_first()?;
        let more = match others.len() {
            0 => String::new(),
            count => format!(", and {count} more"),
        };
        Some(ReadinessProblem {
            what: format!(
                "{role} has a privilege that operators may not have in production: {first}{more}"
            ),
            fix: advice_to_drop_privileges(std::slice::from_ref(first), operator_role),
        })
    }
}
