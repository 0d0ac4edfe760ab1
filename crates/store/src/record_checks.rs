//! Checks the mapping of the idempotency records against the newest rows, for `init`, `doctor` and `rehearse`.

use serde::Deserialize;

use super::postgres::PgStore;
use super::reading::Given;
use mapping::Relation;
use mapping::readiness::{Problem, Severity};
use monitor::store_error::StoreError;

/// The number of recent rows of each table that are compared.
const SAMPLE: usize = 1_000;

#[derive(Deserialize)]
struct Counts {
    paid: usize,
    linked: usize,
    expired: usize,
}

#[derive(Debug, Default)]
pub struct RecordProblems {
    /// No paid payment finds its record.
    pub broken_link: Option<Problem>,
    /// Records that are not finished have expired.
    pub expired: Option<Problem>,
}

impl RecordProblems {
    pub fn all(self) -> Vec<Problem> {
        self.broken_link.into_iter().chain(self.expired).collect()
    }
}

impl PgStore {
    pub async fn record_problems(&self) -> Result<RecordProblems, StoreError> {
        let bound = self.bound().await?;
        let Ok(query) = bound.schema.rehearsal_query("records") else {
            return Ok(RecordProblems::default());
        };
        let counts: Counts = self.document(&query, &[Given::int(SAMPLE)]).await?;
        let mapping = bound.schema.mapping();
        let payments = mapping.tables.get(&Relation::Payments);
        let link = payments.and_then(|table| table.roles.get("record"));
        let broken_link = link
            .filter(|_| counts.paid > 0 && counts.linked == 0)
            .map(|link| Problem {
                severity: Severity::Warning,
                what: format!(
                    "link: `record` finds the idempotency record of none of the {} newest paid \
                     payments, so a resume cannot finish a payment together with its record",
                    counts.paid
                ),
                fix: format!(
                    "change `record` at {}:{} to give the value that the record stores, such as \
                     record = {{ key = {{ sql = \"'POST:/payments:' || idempotency_key\" }} }}",
                    mapping.file, link.line
                ),
            });
        let expired = (counts.expired > 0).then(|| Problem {
            severity: Severity::Warning,
            what: format!(
                "expiry: unfinished idempotency records have expired ({} of the newest). Your \
                 service may run a retry with such a key again, and charge twice",
                counts.expired
            ),
            fix: "resume those payments before their clients retry (unstuck resume --all)"
                .to_owned(),
        });
        Ok(RecordProblems {
            broken_link,
            expired,
        })
    }
}
