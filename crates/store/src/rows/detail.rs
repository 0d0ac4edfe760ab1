//! The parts of a record, and evidence.

use serde::Deserialize;

use super::ResultRowReader;
use super::column::Field;
use monitor::store_error::StoreError;
use payments::evidence::{
    AbsenceCertainty, Evidence, LookupOutcome, LookupTraceEntry, ObservedCharge,
};
use payments::ids::{Key, PaymentId, ProviderRef, Scope};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::record::SiblingPayment;

/// Another payment of the same order, as one element of the query's result column `siblings`.
#[derive(Debug, Deserialize)]
struct SiblingRow {
    payment_id: PaymentId,
    status: String,
    amount: Option<i64>,
    currency: Option<String>,
    provider_ref: Option<ProviderRef>,
    scope: Scope,
    key: Key,
}

impl Field for Vec<SiblingPayment> {
    fn field(reader: &ResultRowReader<'_>, column: &str) -> Result<Self, StoreError> {
        let rows: Vec<SiblingRow> = reader.read_json_column(column)?;
        let sibling = |row: SiblingRow| SiblingPayment {
            payment: row.payment_id,
            status: PaymentStatus::from(row.status.as_str()),
            money: row
                .amount
                .zip(row.currency)
                .map(|(amount, currency)| Money::new(amount, currency)),
            provider_ref: row.provider_ref,
            scope: row.scope,
            key: row.key,
        };
        Ok(rows.into_iter().map(sibling).collect())
    }
}

impl Field for Evidence {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        let why = reader.get::<Option<String>>("why")?.unwrap_or_default();
        let absence = if reader.get("definitive")? {
            AbsenceCertainty::Consistent
        } else {
            AbsenceCertainty::MayHaveMissed
        };
        let steps: Vec<LookupTraceEntry> = reader.read_json_column("steps")?;
        let outcome = match reader.get::<String>("outcome")?.as_str() {
            "found" => {
                let observed: Vec<ObservedCharge> = reader.read_json_column("observed")?;
                if observed.is_empty() {
                    return Err(reader.column_mismatch_error(
                        "observed",
                        "a charge that was found",
                        "an empty list",
                    ));
                }
                LookupOutcome::Found {
                    observed,
                    unanswered: Some(why).filter(|why| !why.is_empty()),
                    others: absence,
                }
            }
            "not_found" => LookupOutcome::NotFound { absence, why },
            "unreachable" => {
                // Whoever reads it next has to wait as long as whoever asked.
                LookupOutcome::Unreachable {
                    why,
                    retry_after_s: steps.iter().filter_map(|step| step.retry_after_s).max(),
                }
            }
            other => {
                return Err(reader.column_mismatch_error(
                    "outcome",
                    "found, not_found or unreachable",
                    other,
                ));
            }
        };
        Ok(Self {
            id: Some(reader.get("id")?),
            operator: reader.get("operator")?,
            provider: reader.get("provider")?,
            started_at: reader.get("started_at")?,
            outcome,
            steps,
            disputed: reader.get("disputed")?,
        })
    }
}
