//! Puts parts of a mapping into words.

use crate::cli::out::Out;
use mapping::ColumnRoleSource;
use safetext::glyphs::Charset;
use safetext::safe_text;
use safetext::wide::wrap_to_width;

const LINE_WIDTH: usize = 79;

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
