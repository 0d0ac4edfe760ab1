//! An exported page, such as a record, a triage result or a debrief, written as plain text or
//! Markdown.
//!
//! All content is untrusted. Both writers escape it, so callers add text unescaped.

use std::fmt::Write as _;

use unicode_width::UnicodeWidthStr as _;

use super::markdown::escape_markdown;
use super::safe_truncated_text;

/// The width of the label column in plain text.
const LABEL_COLUMN_WIDTH: usize = 13;

/// The content of a document that is exported as plain text or Markdown, from top to bottom.
#[derive(Debug, Clone, Default)]
pub struct ExportDocument(Vec<ExportDocumentElement>);

#[derive(Debug, Clone)]
enum ExportDocumentElement {
    Title(String),
    Section(String),
    Fact(String, String),
    Item(String),
    Quote(String),
    Text(String),
    Table(Vec<&'static str>, Vec<Vec<String>>),
    Drawing(Vec<String>),
}

/// The kind of a line in an exported document: title, section heading or body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExportLineKind {
    Title,
    Section,
    Body,
}

impl ExportDocument {
    pub fn new(title: impl Into<String>) -> Self {
        Self(vec![ExportDocumentElement::Title(title.into())])
    }

    pub fn add_section(&mut self, title: impl Into<String>) {
        self.0.push(ExportDocumentElement::Section(title.into()));
    }

    /// Adds a heading with a list, or nothing when the list is empty.
    pub fn add_list(&mut self, title: &str, items: &[String]) {
        if !items.is_empty() {
            self.add_section(title);
            self.0
                .extend(items.iter().cloned().map(ExportDocumentElement::Item));
        }
    }

    pub fn add_labelled_value(&mut self, name: &str, value: impl Into<String>) {
        self.0
            .push(ExportDocumentElement::Fact(name.to_owned(), value.into()));
    }

    pub fn add_paragraph(&mut self, text: impl Into<String>) {
        self.0.push(ExportDocumentElement::Text(text.into()));
    }

    /// Adds a quotation, such as a reply to a customer.
    pub fn add_quotation(&mut self, text: impl Into<String>) {
        self.0.push(ExportDocumentElement::Quote(text.into()));
    }

    /// Adds a table with the given column headings and rows.
    pub fn add_table(&mut self, heads: &[&'static str], rows: Vec<Vec<String>>) {
        self.0
            .push(ExportDocumentElement::Table(heads.to_vec(), rows));
    }

    /// Adds preformatted rows whose columns must stay aligned. The plain text output leaves them out, because it may be
    /// read at any width.
    pub fn add_preformatted_rows(&mut self, rows: Vec<String>) {
        self.0.push(ExportDocumentElement::Drawing(rows));
    }

    /// Renders the export document as plain text, without colours.
    pub fn to_plain_text(&self) -> String {
        self.terminal_lines()
            .into_iter()
            .map(|(_, line)| line + "\n")
            .collect()
    }

    /// Returns the page's lines for a terminal, each with its kind.
    pub fn terminal_lines(&self) -> Vec<(ExportLineKind, String)> {
        let mut lines = Vec::new();
        for part in &self.0 {
            match part {
                ExportDocumentElement::Title(text) => {
                    lines.push((
                        ExportLineKind::Title,
                        safe_truncated_text(text).into_owned(),
                    ));
                }
                ExportDocumentElement::Text(text) => {
                    lines.push((ExportLineKind::Body, safe_truncated_text(text).into_owned()));
                }
                ExportDocumentElement::Section(text) => {
                    lines.push((ExportLineKind::Body, String::new()));
                    lines.push((
                        ExportLineKind::Section,
                        safe_truncated_text(text).into_owned(),
                    ));
                }
                ExportDocumentElement::Fact(name, value) => {
                    lines.push((
                        ExportLineKind::Body,
                        format!(
                            "  {name:<LABEL_COLUMN_WIDTH$}{}",
                            safe_truncated_text(value)
                        ),
                    ));
                }
                ExportDocumentElement::Drawing(_) => {}
                ExportDocumentElement::Item(text) | ExportDocumentElement::Quote(text) => {
                    lines.push((
                        ExportLineKind::Body,
                        format!("  {}", safe_truncated_text(text)),
                    ));
                }
                ExportDocumentElement::Table(heads, rows) => {
                    lines.extend(
                        align_table_rows(heads.len(), rows)
                            .into_iter()
                            .map(|line| (ExportLineKind::Body, line)),
                    );
                }
            }
        }
        lines
    }

    /// Renders the page as Markdown, to be pasted into a ticket.
    pub fn to_markdown(&self) -> String {
        let mut out = String::new();
        let mut in_list = false;
        for part in &self.0 {
            let lists = matches!(
                part,
                ExportDocumentElement::Fact(..) | ExportDocumentElement::Item(_)
            );
            if lists != in_list || matches!(part, ExportDocumentElement::Section(_)) {
                out.push('\n');
            }
            in_list = lists || matches!(part, ExportDocumentElement::Section(_));
            let _ = match part {
                ExportDocumentElement::Title(text) => writeln!(out, "# {}", escape_markdown(text)),
                ExportDocumentElement::Section(text) => {
                    writeln!(out, "## {}\n", escape_markdown(text))
                }
                ExportDocumentElement::Fact(name, value) => {
                    writeln!(out, "- {name}: {}", escape_markdown(value))
                }
                ExportDocumentElement::Item(text) => writeln!(out, "- {}", escape_markdown(text)),
                // Indented, not fenced: nothing inside can end the block, or open a tag where indents get lost.
                ExportDocumentElement::Drawing(rows) => rows
                    .iter()
                    .try_for_each(|row| {
                        writeln!(
                            out,
                            "    {}",
                            safe_truncated_text(row.trim_end()).replace('<', "‹")
                        )
                    })
                    .and_then(|()| writeln!(out)),
                ExportDocumentElement::Quote(text) => writeln!(out, "> {}", escape_markdown(text)),
                ExportDocumentElement::Text(text) => writeln!(out, "{}", escape_markdown(text)),
                ExportDocumentElement::Table(heads, rows) => {
                    let _ = writeln!(
                        out,
                        "| {} |\n|{}",
                        heads.join(" | "),
                        "---|".repeat(heads.len())
                    );
                    rows.iter().try_for_each(|row| {
                        let cells: Vec<String> =
                            row.iter().map(|cell| escape_markdown(cell)).collect();
                        writeln!(out, "| {} |", cells.join(" | "))
                    })
                }
            };
        }
        out
    }
}

/// Formats rows as lines in which each column is as wide as its widest cell.
fn align_table_rows(count: usize, rows: &[Vec<String>]) -> Vec<String> {
    let safe: Vec<Vec<String>> = rows
        .iter()
        .map(|row| {
            row.iter()
                .map(|cell| safe_truncated_text(cell).into_owned())
                .collect()
        })
        .collect();
    let wide = |nth| {
        safe.iter()
            .filter_map(|row| row.get(nth))
            .map(|cell: &String| cell.width())
            .max()
            .unwrap_or(0)
    };
    let widths: Vec<usize> = (0..count).map(wide).collect();
    let line = |row: &Vec<String>| {
        let cells = row
            .iter()
            .zip(&widths)
            .map(|(cell, wide)| cell.clone() + &" ".repeat(wide.saturating_sub(cell.width())));
        format!("  {}", cells.collect::<Vec<_>>().join("  ").trim_end())
    };
    safe.iter().map(line).collect()
}
