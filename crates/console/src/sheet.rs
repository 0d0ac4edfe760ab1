//! Exports a list as CSV (RFC 4180) and as Markdown. Customers are masked.

use crate::effect::ExportFile;
use crate::ui::Span;
use crate::ui::widgets::table::Column;
use payments::mask::Masks;
use payments::money::Money;
use payments::text::page::Page;
use payments::text::safe_value;
use payments::time::Now;

#[derive(Debug)]
pub struct Sheet {
    /// The prefix of the file names.
    pub name: &'static str,
    pub heads: Vec<&'static str>,
    pub rows: Vec<Vec<String>>,
}

impl Sheet {
    /// `heads` are separated by commas.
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

    /// Creates a sheet from a screen's table, without the signs and without truncation.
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

    pub fn csv(&self) -> String {
        let mut masks = Masks::default();
        self.rows
            .iter()
            .fold(self.heads.join(",") + "\r\n", |text, row| {
                text + &line(row, &mut masks)
            })
    }

    /// The CSV with its personal data, for a list whose purpose is to reach customers.
    pub fn unmasked_csv(&self) -> String {
        let line = |row: &Vec<String>| {
            let cells: Vec<String> = row.iter().map(|cell| quoted(cell)).collect();
            cells.join(",") + "\r\n"
        };
        let rows: String = self.rows.iter().map(line).collect();
        self.heads.join(",") + "\r\n" + &rows
    }

    pub fn files(&self, now: Now) -> Vec<ExportFile> {
        let name = format!("{}-{}", self.name, now.0.format("%Y%m%dT%H%M%SZ"));
        let (mut page, mut masks) = (Page::new(&name), Masks::default());
        let masked = |row: &Vec<String>| {
            row.iter()
                .map(|cell| masks.hide_in_id(cell).into_owned())
                .collect()
        };
        page.table(&self.heads, self.rows.iter().map(masked).collect());
        [("csv", self.csv()), ("md", page.markdown())]
            .map(|(end, text)| ExportFile {
                name: format!("{name}.{end}"),
                text,
            })
            .into()
    }
}

/// The cell of a value that may be missing.
pub fn cell(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// Returns the amount and the currency as separate cells, so that a spreadsheet can add amounts.
pub fn money_cells(money: Option<Money>) -> [String; 2] {
    [
        cell(money.as_ref().map(Money::amount)),
        cell(money.map(|money| money.currency)),
    ]
}

fn line(cells: &[String], masks: &mut Masks) -> String {
    let mut line = cells
        .iter()
        .map(|cell| quoted(&masks.hide_in_id(cell)))
        .collect::<Vec<_>>()
        .join(",");
    line.push_str("\r\n");
    line
}

/// Quotes a cell so that a spreadsheet neither runs it as a formula nor splits it.
fn quoted(cell: &str) -> String {
    let cell = &safe_value(cell);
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
    fn nobodys_address_leaves_in_a_cell() {
        let mut masks = Masks::default();
        let all = line(
            &[
                "anna@example.com-17".to_owned(),
                "paid by anna@example.com".to_owned(),
            ],
            &mut masks,
        );
        assert!(!all.contains("anna"), "{all}");
        assert!(
            line(&["4111111111111111".to_owned()], &mut masks).contains("4111"),
            "an order may be a number"
        );
    }

    #[test]
    fn a_cell_is_no_formula_and_breaks_no_row() {
        assert_eq!(quoted("=HYPERLINK(\"x\")"), "\"'=HYPERLINK(\"\"x\"\")\"");
        let broken = quoted("a,b\r\nc\u{202e}d\u{1b}[2J");
        assert!(
            !broken.contains(['\r', '\n', '\u{202e}', '\u{1b}']),
            "{broken}"
        );
        assert_eq!(
            line(&["a".to_owned(), "b".to_owned()], &mut Masks::default()),
            "\"a\",\"b\"\r\n"
        );
    }
}
