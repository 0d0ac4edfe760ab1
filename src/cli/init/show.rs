//! Puts parts of a mapping into words.

use crate::cli::out::Out;
use discover::ProposedDatabaseMapping;
use mapping::ColumnRoleSource;
use safetext::glyphs::Charset;
use safetext::safe_text;
use safetext::wide::wrap_to_width;

const LINE_WIDTH: usize = 79;

/// Describes how an idempotency record joins to its payment, as equations with the record's side on the left.
pub fn describe_record_payment_join(proposal: &ProposedDatabaseMapping) -> Option<String> {
    let records = proposal.records.as_ref()?;
    let ColumnRoleSource::Parts(parts) = &proposal
        .payments
        .as_ref()?
        .field_mapping_for_role("record")?
        .source
    else {
        return None;
    };
    let equations: Option<Vec<String>> = parts
        .iter()
        .map(|(role, columns)| {
            let on_record =
                format_mapped_field_source(&records.field_mapping_for_role(role)?.source);
            if on_record.starts_with("(SELECT ") {
                return Some("the order that the stored request names".to_owned());
            }
            let built = proposal
                .payments
                .as_ref()?
                .field_mapping_for_role(discover::IDEMPOTENCY_KEY_SQL_FIELD);
            if let Some(built) = built.filter(|_| role == "key") {
                return Some(format!(
                    "{on_record} = {}",
                    format_mapped_field_source(&built.source)
                ));
            }
            Some(format!(
                "{on_record} = the payment's {}",
                columns.join(", ")
            ))
        })
        .collect();
    Some(equations?.join(" and "))
}

/// Formats what a field of the table mapping is mapped to, such as a column, a constant or a SQL expression.
pub fn format_mapped_field_source(source: &ColumnRoleSource) -> String {
    match source {
        ColumnRoleSource::One(text)
        | ColumnRoleSource::Value(text)
        | ColumnRoleSource::Where(text)
        | ColumnRoleSource::Sql(text)
        | ColumnRoleSource::Template(text) => text.clone(),
        ColumnRoleSource::Many(texts) => texts.join(", "),
        ColumnRoleSource::Parts(parts) => {
            let parts = parts
                .iter()
                .map(|(name, words)| format!("{name}: {}", words.join(", ")));
            parts.collect::<Vec<_>>().join(" · ")
        }
    }
}

/// Prints a text that is wrapped for the smallest usual terminal. Its later lines are indented as far as `label` is wide.
pub fn print_wrapped(label: &str, text: &str, out: &mut Out<'_>) {
    let mut label = label.to_owned();
    for line in wrap_to_width(
        &safe_text(text),
        LINE_WIDTH.saturating_sub(label.len()),
        Charset::Unicode,
    ) {
        out.print_line(&format!("{label}{line}"));
        label = " ".repeat(label.len());
    }
}
