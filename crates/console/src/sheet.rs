//! Exports a list as CSV (RFC 4180) and as Markdown. Customers are masked.

use std::borrow::Cow;

use crate::effect::ExportFile;
use crate::ui::Span;
use crate::ui::widgets::table::Column;
use document::Document;
use payments::money::Money;
use payments::time::Now;
use safetext::mask::SensitiveDataMasker;
use safetext::safe_truncated_text;

#[derive(Debug)]
pub struct ExportSheet {
    /// The prefix of the exported files' names.
    pub name: &'static str,
    pub heads: Vec<&'static str>,
    pub rows: Vec<Vec<String>>,
    masking: Masking,
}

/// What an export hides in its cells.
#[derive(Debug, Clone, Copy)]
enum Masking {
    PersonalData,
    /// Only e-mail addresses, because the ids are sent to the provider, and one may contain a customer's id.
    MailAddresses,
}

impl Masking {
    fn apply(self, cells: &[String], masks: &mut SensitiveDataMasker) -> Vec<String> {
        let masked = cells.iter().map(|cell| match self {
            Self::PersonalData => masks.mask_personal_data_in_id(cell),
            Self::MailAddresses => masks.mask_mail_addresses(cell),
        });
        masked.map(Cow::into_owned).collect()
    }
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
            masking: Masking::PersonalData,
        }
    }

    /// Creates a sheet from a screen's table, without the status sign at the start of each row and without truncation.
    pub(crate) fn from_table(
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
            masking: Masking::PersonalData,
        }
    }

    /// Keeps every id as it is, for a sheet that a program carries out.
    #[must_use]
    pub fn with_exact_ids(self) -> Self {
        Self {
            masking: Masking::MailAddresses,
            ..self
        }
    }

    pub fn masked_csv(&self) -> String {
        self.csv_of(&self.masked_rows())
    }

    /// Returns the CSV with personal data unmasked, for a list whose purpose is to contact customers.
    pub fn unmasked_csv(&self) -> String {
        self.csv_of(&self.rows)
    }

    fn masked_rows(&self) -> Vec<Vec<String>> {
        let mut masks = SensitiveDataMasker::default();
        let rows = self.rows.iter();
        rows.map(|row| self.masking.apply(row, &mut masks))
            .collect()
    }

    fn csv_of(&self, rows: &[Vec<String>]) -> String {
        let mut text = self.heads.join(",") + "\r\n";
        for row in rows {
            let cells: Vec<String> = row.iter().map(|cell| quote_csv_cell(cell)).collect();
            text.push_str(&cells.join(","));
            text.push_str("\r\n");
        }
        text
    }

    pub fn export_files(&self, now: Now) -> Vec<ExportFile> {
        let name = format!("{}-{}", self.name, now.0.format("%Y%m%dT%H%M%SZ"));
        let mut page = Document::new(&name);
        page.add_table(&self.heads, self.masked_rows());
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
    value.map_or_default(|value| value.to_string())
}

/// Returns the amount and the currency as separate cells, so that a spreadsheet can add amounts.
pub fn amount_and_currency_cells(money: Option<Money>) -> [String; 2] {
    [
        cell_text_or_empty(money.as_ref().map(Money::format_amount)),
        cell_text_or_empty(money.map(|money| money.currency)),
    ]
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

    fn sheet(cells: &[&str]) -> ExportSheet {
        let row = cells.iter().map(ToString::to_string).collect();
        ExportSheet::new("list", "a,b", [row].into_iter())
    }

    #[test]
    fn csv_export_masks_email_addresses() {
        let all = sheet(&["anna@example.com-17", "paid by anna@example.com"]).masked_csv();
        assert!(!all.contains("anna"), "{all}");
        assert!(
            sheet(&["4111111111111111"]).masked_csv().contains("4111"),
            "an order may be a number"
        );
    }

    #[test]
    fn exact_ids_may_contain_a_customer_s_id() {
        let cells = ["refund-of-cus_42-march", "anna@example.com"];
        assert!(!sheet(&cells).masked_csv().contains("cus_42"));
        assert_eq!(
            sheet(&cells).with_exact_ids().masked_csv(),
            "a,b\r\n\"refund-of-cus_42-march\",\"<e-mail 1>\"\r\n"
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
    }
}
