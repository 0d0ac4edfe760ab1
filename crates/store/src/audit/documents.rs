//! Reads which refund sheets and incident reports the audit log remembers.

use serde_json::Value;

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;
use monitor::document::LoggedDocument;
use monitor::store_error::StoreError;
use payments::ids::LogId;
use payments::query::TimeWindow;
use payments::time::Instant;

struct DocumentRow {
    id: LogId,
    at: Instant,
    operator: String,
    document: Option<Value>,
}

rows! { DocumentRow { id, at, operator, document } }

impl DocumentRow {
    fn parse(self) -> Option<LoggedDocument> {
        Some(LoggedDocument {
            id: self.id,
            at: self.at,
            operator: self.operator,
            document: serde_json::from_value(self.document?).ok()?,
        })
    }
}

impl PgStore {
    /// Returns the sheets and reports of a period. One that cannot be parsed is left to the Log, which shows every entry.
    pub async fn logged_documents(
        &self,
        period: TimeWindow,
    ) -> Result<Vec<LoggedDocument>, StoreError> {
        let given = [SqlParameter::At(period.from), SqlParameter::At(period.to)];
        let rows = self
            .run_background_query(NamedQuery::Documents, &given)
            .await?;
        Ok(rows.into_iter().filter_map(DocumentRow::parse).collect())
    }
}
