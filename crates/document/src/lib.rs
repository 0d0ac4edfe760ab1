//! A result as one document: a verdict, tables, notes and next steps.
//!
//! A terminal gets the summary, to which `--verbose` adds the details. A pipe and Markdown always get both. Details
//! only add lines, and the summary has every warning, every doubt and all that a plan writes.
//!
//! All content is untrusted. The writers escape it, so callers add text unescaped.

mod markdown;
pub mod next;
pub mod others;
pub mod plan;
pub mod purchase;
pub mod record;
pub mod refunds;
pub mod request;
mod rows;
pub mod settlement;
mod terminal;
mod text;

pub use rows::Row;
pub use terminal::{Colour, Terminal};
pub use text::{Emphasis, Span, Text, sign};
pub use triage::page::summary::Tone;

/// Leaves room for a sign such as `!!` at the start of a line.
pub const INDENT: &str = "   ";

/// The content of a result, from top to bottom.
#[derive(Debug, Clone, Default)]
pub struct Document(Vec<Part>);

/// How much of a document a reader gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    Summary,
    Details,
}

#[derive(Debug, Clone)]
struct Part {
    block: Block,
    /// The extent that alone has this block.
    only_in: Option<Extent>,
}

#[derive(Debug, Clone)]
enum Block {
    Title(Text),
    Section(Text),
    Heading(String),
    Blank,
    Paragraph(Text),
    Quote(Text),
    Bullet(Text),
    Item { lead: Text, text: Text },
    Fact { name: String, value: Text },
    Count(Count),
    Note { name: String, lines: Vec<Text> },
    Remark(Text),
    Table(Table),
    Columns { table: Table, essential: usize },
    Drawing(Vec<String>),
}

/// A number of payments or purchases, with their money.
#[derive(Debug, Clone, Default)]
pub struct Count {
    pub count: usize,
    pub label: Text,
    pub money: String,
    pub hint: Text,
}

#[derive(Debug, Clone)]
pub struct Table {
    pub heads: Vec<&'static str>,
    pub rows: Vec<Vec<Text>>,
}

impl Table {
    fn new(heads: &[&'static str], rows: Vec<Vec<impl Into<Text>>>) -> Self {
        let cells = |row: Vec<_>| row.into_iter().map(Into::into).collect();
        Self {
            heads: heads.to_vec(),
            rows: rows.into_iter().map(cells).collect(),
        }
    }
}

impl Document {
    pub fn new(title: impl Into<Text>) -> Self {
        let mut page = Self::default();
        page.add_title(title);
        page
    }

    /// Adds what a terminal shows only with `--verbose`.
    pub fn details(&mut self, add: impl FnOnce(&mut Self)) {
        let mut inner = Self::default();
        add(&mut inner);
        let only_in = Some(Extent::Details);
        let blocks = inner.blocks(Extent::Details).cloned();
        self.0.extend(blocks.map(|block| Part { block, only_in }));
    }

    /// Says what `--verbose` would add. `purpose` completes the sentence, as in "to list each purchase".
    pub fn add_verbose_hint(&mut self, purpose: &str) {
        let block = Block::Paragraph(Text::faint(format!("Add --verbose {purpose}.")));
        let only_in = Some(Extent::Summary);
        self.0.push(Part { block, only_in });
    }

    pub fn add_title(&mut self, title: impl Into<Text>) {
        self.push(Block::Title(title.into()));
    }

    /// Adds a state as a badge, and what it means.
    pub fn add_headline(&mut self, tone: Tone, state: &str, meaning: &str) {
        let badge = Text::badge(tone, format!("{} {state}", sign(tone).trim_start()));
        self.add_title(badge + Text::strong(Tone::Plain, format!("  {meaning}")));
    }

    pub fn add_section(&mut self, title: impl Into<Text>) {
        self.push(Block::Section(title.into()));
    }

    /// Adds the heading of the counts that follow.
    pub fn add_heading(&mut self, name: &str) {
        self.push(Block::Heading(name.to_owned()));
    }

    pub fn add_blank_line(&mut self) {
        self.push(Block::Blank);
    }

    pub fn add_paragraph(&mut self, text: impl Into<Text>) {
        self.push(Block::Paragraph(text.into()));
    }

    /// Adds a quotation, such as a reply to a customer.
    pub fn add_quotation(&mut self, text: impl Into<Text>) {
        self.push(Block::Quote(text.into()));
    }

    /// Adds text that wraps beside `lead`, which is an indent or a sign such as `ok`.
    pub fn add_item(&mut self, lead: impl Into<Text>, text: impl Into<Text>) {
        let (lead, text) = (lead.into(), text.into());
        self.push(Block::Item { lead, text });
    }

    /// Adds text after the sign of a tone.
    pub fn add_signed(&mut self, tone: Tone, text: impl Into<Text>) {
        self.add_item(Text::signed(tone, ""), text);
    }

    pub fn add_not_known(&mut self, what: &str, why: &str) {
        let text = Text::toned(Tone::Unknown, "NOT KNOWN") + format!("  {what}: {why}");
        self.add_signed(Tone::Unknown, text);
    }

    /// Adds text beside a short word, such as "Next". An empty word continues the text above.
    pub fn add_beside(&mut self, word: &str, text: impl Into<Text>) {
        let lead = Text::strong(Tone::Plain, format!("{INDENT}{word:<5} "));
        self.add_item(lead, text);
    }

    pub(crate) fn add_bullet(&mut self, text: impl Into<Text>) {
        self.push(Block::Bullet(text.into()));
    }

    /// Adds a section with a list, or nothing when the list is empty.
    pub fn add_list(&mut self, title: &str, items: &[String]) {
        if !items.is_empty() {
            self.add_section(title);
        }
        for item in items {
            self.add_bullet(item);
        }
    }

    /// Adds a value beside its name. An empty name continues the value above.
    pub fn add_labelled_value(&mut self, name: &str, value: impl Into<Text>) {
        let (name, value) = (name.to_owned(), value.into());
        self.push(Block::Fact { name, value });
    }

    pub fn add_count(&mut self, count: Count) {
        self.push(Block::Count(count));
    }

    /// Adds named lines about the counts above, or nothing when there are none.
    pub fn add_note(&mut self, name: &str, lines: impl IntoIterator<Item = impl Into<Text>>) {
        let lines: Vec<Text> = lines.into_iter().map(Into::into).collect();
        if !lines.is_empty() {
            let name = name.to_owned();
            self.push(Block::Note { name, lines });
        }
    }

    /// Adds a sentence about the counts above.
    pub fn add_remark(&mut self, text: impl Into<Text>) {
        self.push(Block::Remark(text.into()));
    }

    /// Adds a table. Only Markdown shows `heads`, and no writer shortens a cell.
    pub fn add_table(&mut self, heads: &[&'static str], rows: Vec<Vec<impl Into<Text>>>) {
        self.push(Block::Table(Table::new(heads, rows)));
    }

    /// Adds a table below its heads. A narrow window leaves out columns from the right, but keeps the first `essential`.
    pub fn add_columns(&mut self, heads: &[&'static str], essential: usize, rows: Vec<Vec<Text>>) {
        let table = Table::new(heads, rows);
        self.push(Block::Columns { table, essential });
    }

    /// Adds rows whose columns must stay aligned. Only Markdown has them, because text may be read at any width.
    pub fn add_preformatted_rows(&mut self, rows: Vec<String>) {
        self.push(Block::Drawing(rows));
    }

    /// Adds a table of purchases, unless it is empty. The console draws the same table with a cursor.
    pub fn add_purchases(&mut self, table: Table) {
        if !table.rows.is_empty() {
            let essential = table.heads.len();
            self.push(Block::Columns { table, essential });
        }
    }

    pub fn append(&mut self, more: &Self) {
        self.0.extend_from_slice(&more.0);
    }

    fn push(&mut self, block: Block) {
        let only_in = None;
        self.0.push(Part { block, only_in });
    }

    fn blocks(&self, extent: Extent) -> impl Iterator<Item = &Block> {
        self.0
            .iter()
            .filter(move |part| part.only_in.is_none_or(|only| only == extent))
            .map(|part| &part.block)
    }
}
