//! Checks the mapping of the idempotency records against the newest rows, for `init`, `doctor` and `rehearse`.

use serde::Deserialize;

use crate::postgres::PgStore;
use crate::sql::reading::SqlParameter;
use mapping::Relation;
use mapping::readiness::{MappingProblem, MappingProblemSeverity};
use monitor::store_error::StoreError;

/// The number of recent rows of each table that are used to check the mapping of the idempotency records.
const SAMPLE_ROWS_PER_TABLE: usize = 1_000;

#[derive(Deserialize)]
struct IdempotencyRecordSampleCounts {
    paid: usize,
    linked: usize,
    expired: usize,
}

#[derive(Debug, Default)]
pub struct IdempotencyMappingProblems {
    /// The table mapping problem to report if none of the paid payments is linked to its idempotency record.
    pub broken_link: Option<MappingProblem>,
    /// The table mapping problem to report if some idempotency records have expired without being completed.
    pub expired: Option<MappingProblem>,
}

impl IdempotencyMappingProblems {
    pub fn into_problem_list(self) -> Vec<MappingProblem> {
        let link = self.broken_link.map(|link| MappingProblem {
            what: format!("link: {}", link.what),
            ..link
        });
        link.into_iter().chain(self.expired).collect()
    }
}

impl PgStore {
    pub async fn check_idempotency_mapping(
        &self,
    ) -> Result<IdempotencyMappingProblems, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let Ok(query) = bound.schema.render_dry_run_query("records") else {
            return Ok(IdempotencyMappingProblems::default());
        };
        let counts: IdempotencyRecordSampleCounts = self
            .fetch_json_document(&query, &[SqlParameter::int(SAMPLE_ROWS_PER_TABLE)])
            .await?;
        let mapping = bound.schema.mapping();
        let payments = mapping.tables.get(&Relation::Payments);
        let link = payments.and_then(|table| table.roles.get("record"));
        let broken_link = link
            .filter(|_| counts.paid > 0 && counts.linked == 0)
            .map(|link| MappingProblem {
                severity: MappingProblemSeverity::Warning,
                what: format!(
                    "`record` finds the idempotency record of none of the {} newest paid \
                     payments, so a resume cannot finish a payment together with its record",
                    counts.paid
                ),
                fix: format!(
                    "change `record` at {}:{} to give the value that the record stores, such as \
                     record = {{ key = {{ sql = \"'POST:/payments:' || idempotency_key\" }} }}",
                    mapping.file, link.line
                ),
            });
        let expired = (counts.expired > 0).then(|| MappingProblem {
            severity: MappingProblemSeverity::Warning,
            what: format!(
                "expiry: unfinished idempotency records have expired ({} of the newest). Your \
                 service may run a retry with such a key again, and charge twice",
                counts.expired
            ),
            fix: "resume those payments before their clients retry (unstuck resume --all)"
                .to_owned(),
        });
        Ok(IdempotencyMappingProblems {
            broken_link,
            expired,
        })
    }
}
