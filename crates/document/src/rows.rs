//! Lays a document out as rows. A terminal, a pipe and the console get the same ones, and only colour and wrap them.

use crate::{Block, Count, Document, Extent, INDENT, Table, Text, Tone};

/// The number of spaces between two columns.
const GAP: usize = 2;

/// A longer name of a note gets a line of its own.
const MAX_NAME_BESIDE_NOTE: usize = 11;

/// One line before it is wrapped. Its further lines begin below `text`.
#[derive(Debug, Clone, Default)]
pub struct Row {
    pub lead: Text,
    pub text: Text,
}

impl Row {
    fn plain(&self) -> String {
        let line = self.lead.plain() + &self.text.plain();
        line.trim_end().to_owned()
    }
}

impl Document {
    /// Writes all details for a pipe or a file, without colour or wrapping.
    pub fn to_plain_text(&self) -> String {
        let rows = self.rows(Extent::Details, usize::MAX);
        rows.iter().map(|row| row.plain() + "\n").collect()
    }

    pub fn to_console_rows(&self) -> Vec<Row> {
        self.rows(Extent::Details, usize::MAX)
    }

    /// Returns the rows for a window of `width` columns, which decides only how many columns a table keeps.
    pub fn rows(&self, extent: Extent, width: usize) -> Vec<Row> {
        let blocks: Vec<&Block> = self.blocks(extent).collect();
        let mut layout = Layout::new(&blocks, width);
        for run in blocks.chunk_by(|above, below| above.goes_with(below)) {
            if !layout.rows.is_empty() {
                layout.add_blank();
            }
            for block in run {
                layout.add(block);
            }
        }
        layout.rows
    }
}

impl Block {
    /// Whether `below` is shown without a blank line above it.
    fn goes_with(&self, below: &Self) -> bool {
        let is_heading = matches!(self, Self::Section(_) | Self::Heading(_));
        !matches!(below, Self::Heading(_)) && (is_heading || self.is_table() == below.is_table())
    }

    fn is_table(&self) -> bool {
        matches!(
            self,
            Self::Count(_)
                | Self::Note { .. }
                | Self::Remark(_)
                | Self::Table(_)
                | Self::Columns { .. }
        )
    }
}

struct Layout {
    window: usize,
    rows: Vec<Row>,
    widths: Widths,
}

/// The columns that line up throughout a document.
#[derive(Default)]
struct Widths {
    label: usize,
    money: usize,
    fact: usize,
    note: usize,
}

impl Layout {
    fn new(blocks: &[&Block], window: usize) -> Self {
        let mut widths = Widths::default();
        for block in blocks {
            if let Block::Count(count) = block {
                widths.label = count.label.width().max(widths.label);
                widths.money = count.money.chars().count().max(widths.money);
            } else if let Block::Fact { name, .. } = block {
                widths.fact = name.len().max(widths.fact);
            } else if let Block::Note { name, .. } = block
                && name.len() <= MAX_NAME_BESIDE_NOTE
            {
                widths.note = name.len().max(widths.note);
            }
        }
        let rows = Vec::new();
        Self {
            window,
            rows,
            widths,
        }
    }

    fn add(&mut self, block: &Block) {
        match block {
            Block::Title(text) => self.add_row("", text.clone().emphasised()),
            Block::Section(text) => {
                self.add_blank();
                self.add_row("", text.clone().into_heading());
            }
            Block::Heading(name) => self.add_row("", Text::label(name)),
            Block::Blank => self.add_blank(),
            Block::Remark(text) => self.add_row("       ", text.clone()),
            Block::Paragraph(text) => self.add_row("", text.clone()),
            Block::Bullet(text) => self.add_row(Text::faint("  - "), text.clone()),
            Block::Quote(text) => self.add_row(INDENT, text.clone()),
            Block::Item { lead, text } => self.add_row(lead.clone(), text.clone()),
            Block::Fact { name, value } => {
                let name = Text::faint(format!("{name:<0$}  ", self.widths.fact));
                self.add_row(name, value.clone());
            }
            Block::Count(count) => self.add_count(count),
            Block::Note { name, lines } => self.add_note(name, lines),
            Block::Table(table) => self.add_table("  ", &table.rows, table.heads.len()),
            Block::Columns { table, essential } => self.add_columns(table, *essential),
            Block::Drawing(_) => {}
        }
    }

    fn add_row(&mut self, lead: impl Into<Text>, text: impl Into<Text>) {
        let (lead, text) = (lead.into(), text.into());
        self.rows.push(Row { lead, text });
    }

    fn add_blank(&mut self) {
        if self.rows.last().is_none_or(|row| !row.plain().is_empty()) {
            self.rows.push(Row::default());
        }
    }

    fn add_count(&mut self, count: &Count) {
        let label = count.label.clone().padded(self.widths.label);
        let money = format!("   {:>1$}   ", count.money, self.widths.money);
        let lead = Text::strong(Tone::Plain, format!("{:>5}  ", count.count))
            + label
            + Text::strong(Tone::Plain, money);
        self.add_row(lead, count.hint.clone());
    }

    fn add_note(&mut self, name: &str, lines: &[Text]) {
        let mut lead = if name.len() <= MAX_NAME_BESIDE_NOTE {
            Text::label(format!("       {name:<0$}  ", self.widths.note))
        } else {
            self.add_row("", Text::label(name));
            Text::from("    ")
        };
        for line in lines {
            let indent = Text::from(" ".repeat(lead.width()));
            self.add_row(std::mem::replace(&mut lead, indent), line.clone());
        }
    }

    fn add_columns(&mut self, table: &Table, essential: usize) {
        let heads = table.heads.iter();
        let mut rows = vec![heads.map(|head| Text::faint(head.to_uppercase())).collect()];
        rows.extend_from_slice(&table.rows);
        let mut columns = table.heads.len();
        while columns > essential && table_width(&rows, columns) > self.window {
            columns -= 1;
        }
        self.add_table(INDENT, &rows, columns);
    }

    /// Makes each column as wide as its widest cell. Only the last one wraps.
    fn add_table(&mut self, indent: &str, rows: &[Vec<Text>], columns: usize) {
        let widths = column_widths(rows, columns);
        let shown = rows.iter().map(|row| row.get(..columns).unwrap_or(row));
        for (last, cells) in shown.filter_map(<[Text]>::split_last) {
            let mut lead = Text::from(indent);
            for (cell, width) in cells.iter().zip(&widths) {
                if *width > 0 {
                    lead = lead + cell.clone().padded(width + GAP);
                }
            }
            self.add_row(lead, last.clone());
        }
    }
}

fn column_widths(rows: &[Vec<Text>], columns: usize) -> Vec<usize> {
    let widest = |column| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(Text::width).max().unwrap_or(0)
    };
    (0..columns).map(widest).collect()
}

fn table_width(rows: &[Vec<Text>], columns: usize) -> usize {
    let widths = column_widths(rows, columns).into_iter();
    let cells: usize = widths
        .filter(|width| *width > 0)
        .map(|width| width + GAP)
        .sum();
    INDENT.len() + cells - GAP
}
