//! Reads `get_plan_facts` for a batch of records. The query is sent with the batch's other statements.

use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::record::PlanFacts;

use super::{NamedQuery, QueryTransaction, SqlParameter};
use crate::rows::{Field, ResultRowReader};

struct PlanFactsRow {
    id: RecordId,
    facts: PlanFacts,
}

impl Field for PlanFactsRow {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        Ok(Self {
            id: RecordId {
                scope: reader.get("scope")?,
                key: reader.get("key")?,
            },
            facts: reader.read_json_column("facts")?,
        })
    }
}

pub(super) fn parameters(ids: &[RecordId]) -> [SqlParameter; 2] {
    [
        SqlParameter::Texts(ids.iter().map(|id| id.scope.as_str().to_owned()).collect()),
        SqlParameter::Texts(ids.iter().map(|id| id.key.as_str().to_owned()).collect()),
    ]
}

/// Returns the facts of `ids`, in their order.
pub(super) async fn read(
    ids: &[RecordId],
    asking: &mut QueryTransaction<'_>,
) -> Result<Vec<PlanFacts>, StoreError> {
    let rows: Vec<PlanFactsRow> = asking
        .run_optional_query(NamedQuery::PlanFacts, &parameters(ids))
        .await?;
    let mut all = Vec::with_capacity(ids.len());
    for id in ids {
        let row = rows.iter().find(|row| row.id == *id);
        all.push(PlanFacts {
            finish: asking.bound.profile.finish_values.clone(),
            ..row.map_or_default(|row| row.facts.clone())
        });
    }
    Ok(all)
}
