//! Finds the columns that say why a payment failed. A correction reads them for signs of fraud and of a decision of staff.

use crate::infer::names::split_name_into_words;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use mapping::ColumnRoleSource;

const FAILURE_STEMS: &[&str] = &[
    "fail", "declin", "error", "reject", "refus", "cancel", "fehler",
];
const REASON_WORDS: &[&str] = &["reason", "cause", "grund", "motivo", "raison", "alasan"];

/// The other words that such a column's name may have. Any further word, as in `failure_url`, rules the column out.
const NEUTRAL_WORDS: &[&str] = &[
    "code",
    "message",
    "msg",
    "description",
    "detail",
    "details",
    "text",
    "type",
    "last",
    "status",
    "state",
    "payment",
    "provider",
    "gateway",
    "processor",
    "psp",
    "stripe",
];

/// Returns the column with the failure's reason. Several, such as a code and a message, are joined.
pub(crate) fn find_failure_reason(
    table: &Table,
    payments: &ProposedTableMapping,
) -> Option<ColumnRoleSource> {
    let columns: Vec<&CatalogueColumn> = table
        .columns
        .iter()
        .filter(|column| {
            matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Enum)
                && payments.field_mapped_to_column(&column.name).is_none()
                && names_a_reason(&column.name)
        })
        .collect();
    match columns.as_slice() {
        [] => None,
        [only] => Some(ColumnRoleSource::One(only.name.clone())),
        several => {
            let names: Vec<&str> = several
                .iter()
                .map(|column| column.written.as_str())
                .collect();
            Some(ColumnRoleSource::Sql(format!(
                "nullif(concat_ws(', ', {}), '')",
                names.join(", ")
            )))
        }
    }
}

fn names_a_reason(name: &str) -> bool {
    let mut words = split_name_into_words(name);
    words.retain(|word| !NEUTRAL_WORDS.contains(&word.as_str()));
    !words.is_empty()
        && words.iter().all(|word| {
            REASON_WORDS.contains(&word.as_str())
                || FAILURE_STEMS.iter().any(|stem| word.starts_with(stem))
        })
}

#[cfg(test)]
mod tests {
    use super::names_a_reason;

    #[test]
    fn only_the_reason_of_a_failure_counts() {
        for name in [
            "failure_reason",
            "declineCode",
            "last_error",
            "status_reason",
            "reason",
        ] {
            assert!(names_a_reason(name), "{name}");
        }
        for name in [
            "failure_url",
            "refund_reason",
            "billing_reason",
            "description",
            "failed_at",
        ] {
            assert!(!names_a_reason(name), "{name}");
        }
    }
}
