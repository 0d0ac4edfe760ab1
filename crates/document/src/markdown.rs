//! Writes a document as Markdown, to be pasted into a ticket.

use crate::{Block, Document, Extent, Table, Text};
use safetext::markdown::escape_markdown;
use safetext::safe_truncated_text;

impl Document {
    pub fn to_markdown(&self) -> String {
        let mut lines = Vec::new();
        let mut in_list = false;
        for block in self.blocks(Extent::Details) {
            let is_section = matches!(block, Block::Section(_));
            let is_item = matches!(
                block,
                Block::Bullet(_)
                    | Block::Fact { .. }
                    | Block::Item { .. }
                    | Block::Count(_)
                    | Block::Note { .. }
            );
            if is_item != in_list || is_section {
                lines.push(String::new());
            }
            in_list = is_item || is_section;
            lines.extend(markdown_lines(block));
        }
        lines.into_iter().map(|line| line + "\n").collect()
    }
}

fn markdown_lines(block: &Block) -> Vec<String> {
    vec![match block {
        Block::Title(text) => format!("# {}", escaped(text)),
        Block::Section(text) => format!("## {}\n", escaped(text)),
        Block::Heading(name) => format!("{name}:"),
        Block::Blank => String::new(),
        Block::Paragraph(text) | Block::Remark(text) => escaped(text),
        Block::Quote(text) => format!("> {}", escaped(text)),
        Block::Bullet(text) => format!("- {}", escaped(text)),
        Block::Item { lead, text } => item_line(lead, text),
        Block::Fact { name, value } => format!("- {name}: {}", escaped(value)),
        Block::Count(count) => {
            let (label, money) = (escaped(&count.label), escape_markdown(&count.money));
            let line = format!("- {} {label} {money} {}", count.count, escaped(&count.hint));
            line.trim_end().to_owned()
        }
        Block::Note { name, lines } => {
            let item = |line| format!("- {name}: {}", escaped(line));
            return lines.iter().map(item).collect();
        }
        Block::Table(table) | Block::Columns { table, .. } => return table_lines(table),
        // Indented, not fenced: nothing inside can end the block, or open a tag where indents get lost.
        Block::Drawing(rows) => {
            let rows = rows.iter().map(|row| safe_truncated_text(row.trim_end()));
            let lines = rows.map(|row| format!("    {}", row.replace('<', "‹")));
            return std::iter::once(String::new()).chain(lines).collect();
        }
    }]
}

/// Markdown collapses the spaces after a word that leads an item, so a colon takes their place.
fn item_line(lead: &Text, text: &Text) -> String {
    let (lead, text) = (escaped(lead), escaped(text));
    if lead.trim_end().ends_with(char::is_alphabetic) {
        return format!("- {}: {text}", lead.trim());
    }
    format!("- {}{text}", lead.trim_start())
}

fn table_lines(table: &Table) -> Vec<String> {
    let mut lines = vec![
        format!("| {} |", table.heads.join(" | ")),
        format!("|{}", "---|".repeat(table.heads.len())),
    ];
    for row in &table.rows {
        let cells: Vec<String> = row.iter().map(escaped).collect();
        lines.push(format!("| {} |", cells.join(" | ")));
    }
    lines
}

fn escaped(text: &Text) -> String {
    escape_markdown(&text.raw())
}
