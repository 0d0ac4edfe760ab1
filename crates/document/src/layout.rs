//! Lays a document out as rows, which the writers escape, colour and wrap.

use crate::{Block, Count, Document, Extent, Table, Text, Tone};

/// A longer name of a note gets a line of its own in a terminal.
const MAX_NAME_BESIDE_NOTE: usize = 11;

/// One line before it is wrapped. Its further lines begin below `text`.
#[derive(Debug, Clone, Default)]
pub struct Row {
    pub lead: Text,
    pub text: Text,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Medium {
    /// Its columns are as released, because scripts may read them.
    Pipe,
    Terminal,
    Console,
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
        let rows = self.rows(Medium::Pipe, Extent::Details);
        rows.iter().map(|row| row.plain() + "\n").collect()
    }

    pub fn to_console_rows(&self) -> Vec<Row> {
        self.rows(Medium::Console, Extent::Details)
    }

    pub(crate) fn rows(&self, medium: Medium, extent: Extent) -> Vec<Row> {
        let blocks: Vec<&Block> = self.blocks(extent).collect();
        let mut layout = Layout::new(medium, &blocks);
        for run in blocks.chunk_by(|above, below| above.goes_with(below)) {
            if medium == Medium::Terminal && !layout.rows.is_empty() {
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
    /// Whether a terminal shows `below` without a blank line above it.
    fn goes_with(&self, below: &Self) -> bool {
        let is_heading = matches!(self, Self::Section(_) | Self::Heading(_));
        !matches!(below, Self::Heading(_)) && (is_heading || self.is_table() == below.is_table())
    }

    fn is_table(&self) -> bool {
        matches!(
            self,
            Self::Count(_) | Self::Note { .. } | Self::Remark(_) | Self::Table(_)
        )
    }
}

struct Layout {
    medium: Medium,
    rows: Vec<Row>,
    widths: Widths,
}

/// The columns that line up throughout a document in a terminal.
#[derive(Default)]
struct Widths {
    label: usize,
    money: usize,
    fact: usize,
    note: usize,
}

impl Layout {
    fn new(medium: Medium, blocks: &[&Block]) -> Self {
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
            medium,
            rows,
            widths,
        }
    }

    fn add(&mut self, block: &Block) {
        match block {
            Block::Title(text) => self.add_row("", text.clone().emphasised()),
            Block::Section(text) => {
                self.add_blank();
                self.add_row("", text.clone().emphasised());
            }
            Block::Heading(name) => self.add_heading(name),
            Block::Blank => self.add_blank(),
            Block::Remark(text) if self.medium == Medium::Terminal => {
                self.add_row("       ", text.clone());
            }
            Block::Paragraph(text) | Block::Remark(text) => self.add_row("", text.clone()),
            Block::Bullet(text) if self.medium == Medium::Terminal => {
                self.add_row(Text::faint("  - "), text.clone());
            }
            Block::Quote(text) | Block::Bullet(text) => self.add_row("  ", text.clone()),
            Block::Item { lead, text } => self.add_row(lead.clone(), text.clone()),
            Block::Fact { name, value } => {
                let name = match self.medium {
                    Medium::Pipe => format!("  {name:<13}"),
                    Medium::Terminal => format!("{name:<0$}  ", self.widths.fact),
                    Medium::Console => format!("   {name:<14} "),
                };
                self.add_row(Text::faint(name), value.clone());
            }
            Block::Count(count) => self.add_count(count),
            Block::Note { name, lines } => self.add_note(name, lines),
            Block::Table(table) => self.add_table(table),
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

    fn add_heading(&mut self, name: &str) {
        let heading = match self.medium {
            Medium::Pipe => Text::from(format!("{name}:")),
            Medium::Terminal => Text::faint(name),
            Medium::Console => Text::strong(Tone::Plain, name.to_uppercase()),
        };
        self.add_row("", heading);
    }

    fn add_count(&mut self, count: &Count) {
        let (label, money) = (count.label.clone(), &count.money);
        if self.medium == Medium::Terminal {
            let lead =
                Text::from(format!("{:>5}  ", count.count)) + label.padded(self.widths.label);
            let money = format!("   {money:>0$}   ", self.widths.money);
            self.add_row(lead + money, count.hint.clone());
        } else {
            let text = format!("{:>6}  {:<24} {money}", count.count, label.plain());
            self.add_row("", label.with_text(text));
        }
    }

    fn add_note(&mut self, name: &str, lines: &[Text]) {
        let is_short = name.len() <= MAX_NAME_BESIDE_NOTE;
        let mut lead = match self.medium {
            Medium::Terminal if is_short => {
                Text::faint(format!("       {name:<0$}  ", self.widths.note))
            }
            Medium::Console if is_short => {
                Text::strong(Tone::Plain, format!("{:<21} ", name.to_uppercase()))
            }
            Medium::Pipe | Medium::Terminal | Medium::Console => {
                self.add_heading(name);
                Text::from("    ")
            }
        };
        for line in lines {
            let indent = Text::from(" ".repeat(lead.width()));
            self.add_row(std::mem::replace(&mut lead, indent), line.clone());
        }
    }

    /// Makes each column as wide as its widest cell. Only the last one wraps.
    fn add_table(&mut self, table: &Table) {
        let widest = |column| {
            let cells = table.rows.iter().filter_map(|row| row.get(column));
            cells.map(Text::width).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..table.heads.len()).map(widest).collect();
        for (last, cells) in table.rows.iter().filter_map(|row| row.split_last()) {
            let mut lead = Text::from("  ");
            for (cell, width) in cells.iter().zip(&widths) {
                if *width > 0 || self.medium == Medium::Pipe {
                    lead = lead + cell.clone().padded(width + 2);
                }
            }
            self.add_row(lead, last.clone());
        }
    }
}
