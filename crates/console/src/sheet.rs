//! Exports a list as CSV (RFC 4180) and as Markdown. Customers are masked.

use crate::effect::ExportFile;
use crate::ui::Span;
use crate::ui::widgets::table::Column;
use payments::mask::SensitiveDataMasker;
use payments::money::Money;
use payments::text::page::ExportDocument;
use payments::text::safe_truncated_text;
use payments::time::Now;

#[derive(Debug)]
pub struct ExportSheet {
    /// The prefix of the exported files' names.
    pub name: &'static str,
    pub heads: Vec<&'static str>,
    pub rows: Vec<Vec<String>>,
}

impl ExportSheet {
    /// Creates a sheet. `heads` holds the column headings, separated by commas.
    pub fn new(
        name: &'static str,
        heads: &'static str,
        rows: impl Iterator<Item = Vec<String>>,
    ) -> Self {
        Self {
            name,
            heads: heads.split(',').collect(),
            rows: rows.collect(),
        }
    }

    /// Creates a sheet from a screen's table, without the status sign at the start of each row and without truncation.
    pub fn from_table(
        name: &'static str,
        columns: &[Column],
        rows: impl Iterator<Item = Vec<Span>>,
    ) -> Self {
        let rows = rows
            .map(|row| row.into_iter().skip(1).map(|cell| cell.text).collect())
            .collect();
        Self {
            name,
            heads: columns.iter().map(|column| column.title).collect(),
            rows,
        }
    }

    pub fn masked_csv(&self) -> String {
        let mut masks = SensitiveDataMasker::default();
        self.rows
            .iter()
            .fold(self.heads.join(",") + "\r\n", |text, row| {
                text + &masked_csv_line(row, &mut masks)
            })
    }

    /// Returns the CSV with personal data unmasked, for a list whose purpose is to contact customers.
    pub fn unmasked_csv(&self) -> String {
        let line = |row: &Vec<String>| {
            let cells: Vec<String> = row.iter().map(|cell| quote_csv_cell(cell)).collect();
            cells.join(",") + "\r\n"
        };
        let rows: String = self.rows.iter().map(line).collect();
        self.heads.join(",") + "\r\n" + &rows
    }

    pub fn export_files(&self, now: Now) -> Vec<ExportFile> {
        let name = format!("{}-{}", self.name, now.0.format("%Y%m%dT%H%M%SZ"));
        let (mut page, mut masks) = (ExportDocument::new(&name), SensitiveDataMasker::default());
        let masked = |row: &Vec<String>| {
            row.iter()
                .map(|cell| masks.mask_personal_data_in_id(cell).into_owned())
                .collect()
        };
        page.add_table(&self.heads, self.rows.iter().map(masked).collect());
        [("csv", self.masked_csv()), ("md", page.to_markdown())]
            .map(|(end, text)| ExportFile {
                name: format!("{name}.{end}"),
                text,
            })
            .into()
    }
}

/// Formats an optional value as the text of a cell, which is empty if the value is missing.
pub fn cell_text_or_empty(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// Returns the amount and the currency as separate cells, so that a spreadsheet can add amounts.
pub fn amount_and_currency_cells(money: Option<Money>) -> [String; 2] {
    [
        cell_text_or_empty(money.as_ref().map(Money::format_amount)),
        cell_text_or_empty(money.map(|money| money.currency)),
    ]
}

fn masked_csv_line(cells: &[String], masks: &mut SensitiveDataMasker) -> String {
    let mut line = cells
        .iter()
        .map(|cell| quote_csv_cell(&masks.mask_personal_data_in_id(cell)))
        .collect::<Vec<_>>()
        .join(",");
    line.push_str("\r\n");
    line
}

/// Quotes a cell so that a spreadsheet neither runs it as a formula nor splits it.
fn quote_csv_cell(cell: &str) -> String {
    let cell = &safe_truncated_text(cell);
    let guarded = if cell.starts_with(['=', '+', '-', '@', '\t', '\r']) {
        format!("'{cell}")
    } else {
        cell.to_string()
    };
    let clean: String = guarded
        .chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect();
    format!("\"{}\"", clean.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_export_masks_email_addresses() {
        let mut masks = SensitiveDataMasker::default();
        let all = masked_csv_line(
            &[
                "anna@example.com-17".to_owned(),
                "paid by anna@example.com".to_owned(),
            ],
            &mut masks,
        );
        assert!(!all.contains("anna"), "{all}");
        assert!(
            masked_csv_line(&["4111111111111111".to_owned()], &mut masks).contains("4111"),
            "an order may be a number"
        );
    }

    #[test]
    fn csv_cell_escapes_formulas_and_line_breaks() {
        assert_eq!(
            quote_csv_cell("=HYPERLINK(\"x\")"),
            "\"'=HYPERLINK(\"\"x\"\")\""
        );
        let broken = quote_csv_cell("a,b\r\nc\u{202e}d\u{1b}[2J");
        assert!(
            !broken.contains(['\r', '\n', '\u{202e}', '\u{1b}']),
            "{broken}"
        );
        assert_eq!(
            masked_csv_line(
                &["a".to_owned(), "b".to_owned()],
                &mut SensitiveDataMasker::default()
            ),
            "\"a\",\"b\"\r\n"
        );
    }
}
