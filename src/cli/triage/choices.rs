//! Lists the orders that a search may mean, each with the command that answers it.

use super::find::Lookup;
use document::{Document, Text, Tone};
use payments::command_line::CommandLine;
use triage::candidates::{MAX_SEARCH_CANDIDATES, PaymentSearchMatch};
use triage::matched_order::MatchedOrder;
use triage::search_result::SearchRemark;
use triage::search_term::unused_terms_message;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Choices {
    /// The matches as JSON has them, one for each record.
    pub candidates: Vec<PaymentSearchMatch>,
    pub orders: Vec<MatchedOrder>,
    /// The terms of the search text that were not used.
    pub unused: Vec<String>,
    pub remarks: Vec<SearchRemark>,
    pub lookup: Lookup,
}

impl Choices {
    /// Returns the sentence above a list of this many rows.
    pub(super) fn heading(&self, rows: usize) -> String {
        if self.candidates.len() >= MAX_SEARCH_CANDIDATES {
            return format!(
                "At least {} candidates match, and only those are listed. Choose one with its \
                 command, or search by an id:",
                self.candidates.len()
            );
        }
        let s = if rows == 1 { "" } else { "s" };
        format!("{rows} candidate{s} found. Choose one with its command:")
    }

    /// Returns the list for a terminal, where each command has a row of its own so that it can be copied whole.
    pub(super) fn to_document(&self) -> Document {
        let mut page = Document::default();
        let heading = self.heading(self.orders.len());
        page.add_paragraph(Text::verdict(Tone::Unknown, &heading));
        page.add_blank_line();
        for order in &self.orders {
            let name = Text::strong(Tone::Plain, name_of(order));
            page.add_item("   ", name + format!(", {}", facts_of(order)));
            page.add_item("     ", Text::command(self.command_for(order).to_string()));
        }
        for warning in self.warnings() {
            page.add_blank_line();
            page.add_item(Text::strong(Tone::Caution, " ! "), warning);
        }
        page
    }

    /// Returns the list for a script, with one line for each order.
    pub(super) fn to_lines(&self) -> Vec<String> {
        let mut lines = vec![self.heading(self.orders.len())];
        for order in &self.orders {
            let command = self.command_for(order);
            let (name, facts) = (name_of(order), facts_of(order));
            lines.push(format!("  {command}   {name}, {facts}"));
        }
        lines.extend(self.warnings());
        lines
    }

    fn warnings(&self) -> Vec<String> {
        let mut warnings: Vec<String> = self.remarks.iter().map(ToString::to_string).collect();
        warnings.extend(unused_terms_message(&self.unused));
        if self.orders.iter().any(|order| order.doubt.is_some()) {
            warnings.push(
                "A match by amount, date or word may belong to another customer. Confirm the \
                 order before you reply."
                    .to_owned(),
            );
        }
        warnings
    }

    /// Returns the command that answers this order and no other. An order number does so only if no other row has it.
    fn command_for(&self, order: &MatchedOrder) -> CommandLine {
        let best = &order.best;
        if best.is_charge_without_row() {
            return CommandLine::triage(best.id.key.as_str()).with_lookup();
        }
        let code = best.names.order_code.as_ref();
        let sharing = self
            .orders
            .iter()
            .filter(|other| other.best.order_number() == code);
        let command = match code {
            Some(code) if !best.has_idempotency_record() && sharing.count() == 1 => {
                CommandLine::triage(code.as_str())
            }
            Some(_) | None => CommandLine::triage_record(&best.id),
        };
        match self.lookup {
            Lookup::On => command.with_lookup(),
            Lookup::Off => command,
        }
    }
}

fn name_of(order: &MatchedOrder) -> String {
    let number = order.best.order_number();
    format!("order {}", number.map_or("-", |number| number.as_str()))
}

fn facts_of(order: &MatchedOrder) -> String {
    let best = &order.best;
    let money = best.money.as_ref();
    let facts = [
        Some(money.map_or_else(|| "amount NOT KNOWN".to_owned(), ToString::to_string)),
        best.at.map(|at| at.format("%Y-%m-%d %H:%MZ").to_string()),
        order.status(),
        Some(format!("matched by {}", best.field)),
    ];
    let facts: Vec<String> = facts.into_iter().flatten().collect();
    facts.join(", ")
}
