//! An exported page, such as a record, a triage result or a debrief, written as plain text or
//! Markdown.
//!
//! All content is untrusted. Both writers escape it, so callers add text unescaped.

use std::fmt::Write as _;

use unicode_width::UnicodeWidthStr as _;

use super::markdown::plain;
use super::safe_value;

/// The width of the label column in plain text.
const NAMES: usize = 13;

/// The content of a page, from top to bottom.
#[derive(Debug, Clone, Default)]
pub struct Page(Vec<Part>);

#[derive(Debug, Clone)]
enum Part {
    Title(String),
    Section(String),
    Fact(String, String),
    Item(String),
    Quote(String),
    Text(String),
    Table(Vec<&'static str>, Vec<Vec<String>>),
    Drawing(Vec<String>),
}

/// The kind of a line on a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Title,
    Section,
    Body,
}

impl Page {
    pub fn new(title: impl Into<String>) -> Self {
        Self(vec![Part::Title(title.into())])
    }

    pub fn section(&mut self, title: impl Into<String>) {
        self.0.push(Part::Section(title.into()));
    }

    /// Adds a heading with a list, or nothing when the list is empty.
    pub fn list(&mut self, title: &str, items: &[String]) {
        if !items.is_empty() {
            self.section(title);
            self.0.extend(items.iter().cloned().map(Part::Item));
        }
    }

    pub fn fact(&mut self, name: &str, value: impl Into<String>) {
        self.0.push(Part::Fact(name.to_owned(), value.into()));
    }

    pub fn text(&mut self, text: impl Into<String>) {
        self.0.push(Part::Text(text.into()));
    }

    /// Adds a quotation, such as a reply to a customer.
    pub fn quote(&mut self, text: impl Into<String>) {
        self.0.push(Part::Quote(text.into()));
    }

    /// Adds rows under these headings.
    pub fn table(&mut self, heads: &[&'static str], rows: Vec<Vec<String>>) {
        self.0.push(Part::Table(heads.to_vec(), rows));
    }

    /// Adds rows whose columns have to stay in place. Plain text leaves them out: it may be read in any width.
    pub fn drawing(&mut self, rows: Vec<String>) {
        self.0.push(Part::Drawing(rows));
    }

    /// Writes it without colours.
    pub fn plain(&self) -> String {
        self.lines()
            .into_iter()
            .map(|(_, line)| line + "\n")
            .collect()
    }

    /// Returns its lines for a terminal, and what each of them is.
    pub fn lines(&self) -> Vec<(Kind, String)> {
        let mut lines = Vec::new();
        for part in &self.0 {
            match part {
                Part::Title(text) => lines.push((Kind::Title, safe_value(text).into_owned())),
                Part::Text(text) => lines.push((Kind::Body, safe_value(text).into_owned())),
                Part::Section(text) => {
                    lines.push((Kind::Body, String::new()));
                    lines.push((Kind::Section, safe_value(text).into_owned()));
                }
                Part::Fact(name, value) => {
                    lines.push((Kind::Body, format!("  {name:<NAMES$}{}", safe_value(value))));
                }
                Part::Drawing(_) => {}
                Part::Item(text) | Part::Quote(text) => {
                    lines.push((Kind::Body, format!("  {}", safe_value(text))));
                }
                Part::Table(heads, rows) => {
                    lines.extend(
                        columns(heads.len(), rows)
                            .into_iter()
                            .map(|line| (Kind::Body, line)),
                    );
                }
            }
        }
        lines
    }

    /// Writes it as Markdown, to be pasted into a ticket.
    pub fn markdown(&self) -> String {
        let mut out = String::new();
        let mut in_list = false;
        for part in &self.0 {
            let lists = matches!(part, Part::Fact(..) | Part::Item(_));
            if lists != in_list || matches!(part, Part::Section(_)) {
                out.push('\n');
            }
            in_list = lists || matches!(part, Part::Section(_));
            let _ = match part {
                Part::Title(text) => writeln!(out, "# {}", plain(text)),
                Part::Section(text) => writeln!(out, "## {}\n", plain(text)),
                Part::Fact(name, value) => writeln!(out, "- {name}: {}", plain(value)),
                Part::Item(text) => writeln!(out, "- {}", plain(text)),
                // Indented, not fenced: nothing inside can end the block, or open a tag where indents get lost.
                Part::Drawing(rows) => rows
                    .iter()
                    .try_for_each(|row| {
                        writeln!(out, "    {}", safe_value(row.trim_end()).replace('<', "‹"))
                    })
                    .and_then(|()| writeln!(out)),
                Part::Quote(text) => writeln!(out, "> {}", plain(text)),
                Part::Text(text) => writeln!(out, "{}", plain(text)),
                Part::Table(heads, rows) => {
                    let _ = writeln!(
                        out,
                        "| {} |\n|{}",
                        heads.join(" | "),
                        "---|".repeat(heads.len())
                    );
                    rows.iter().try_for_each(|row| {
                        let cells: Vec<String> = row.iter().map(|cell| plain(cell)).collect();
                        writeln!(out, "| {} |", cells.join(" | "))
                    })
                }
            };
        }
        out
    }
}

/// Rows in columns as wide as their widest cell.
fn columns(count: usize, rows: &[Vec<String>]) -> Vec<String> {
    let safe: Vec<Vec<String>> = rows
        .iter()
        .map(|row| {
            row.iter()
                .map(|cell| safe_value(cell).into_owned())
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
