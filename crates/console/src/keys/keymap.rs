//! The key table, from which the help, the footers and `docs/keys.md` are generated.
//!
//! It maps keys to commands and does not know what a command does. No single key changes anything:
//! an action needs the menu, a plan and a confirmation. Tests reject conflicting bindings, bindings
//! without a description, and keys that other programs reserve.

use std::fmt::Write as _;

use super::key::Chord;
use crate::ui::widgets::footer::Hint;

mod commands;
mod table;

pub use commands::{
    AppCommand, Command, GuardCommand, Motion, ReplayCommand, RowCommand, TicketCommand,
};
pub use table::KEYMAP;

/// The context in which a binding applies. Inner scopes override outer ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, strum::VariantArray)]
pub enum Scope {
    /// Everywhere outside dialogs and fields.
    Global,
    /// Wherever no text is typed.
    Moving,
    /// A screen with rows.
    List,
    Record,
    /// The find box of the ticket screen.
    Find,
    /// The answer to a customer's question.
    Ticket,
    /// The database is unreachable.
    Lost,
    Menu,
    /// The action menu of the marked records.
    Marked,
    /// The guard: reading the plan.
    Plan,
    /// The guard: reading an approval request.
    Asked,
    /// The guard: reading the approval request of a plan for many payments.
    PlanAsked,
    /// The guard: previewing an approval request.
    Send,
    /// The guard: writing the reason.
    Reason,
    /// The guard: refusing or withdrawing a request.
    Answer,
    /// The guard: typing the phrase.
    Phrase,
    /// The guard: waiting for a response.
    Waiting,
    /// Many payments are being changed or approved.
    Batches,
    /// A confirmed plan for many payments waits for its approval.
    Awaiting,
    /// The guard: reading the result.
    Result,
    /// The guard: reading the result of a plan for many payments.
    PlanResult,
    /// The guard: acknowledging a finding.
    Acknowledge,
    /// The card that says why nothing is deleted.
    NoDelete,
    /// A read-only page, such as the help or the SQL.
    Reader,
    /// The filter or the command line.
    Line,
    /// Confirming to quit while an action is in progress.
    Leaving,
    /// The summary page for several databases.
    Fleet,
    /// A recording is being played.
    Replay,
}

impl Scope {
    /// Every scope, in the order of the help.
    pub const ALL: &'static [Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Whether letters are typed as text in this scope.
    pub fn takes_text(self) -> bool {
        matches!(
            self,
            Self::Line | Self::Reason | Self::Answer | Self::Phrase | Self::Acknowledge
        )
    }

    /// Returns the scope's heading in the help.
    pub fn title(self) -> &'static str {
        match self {
            Self::Global => "Everywhere",
            Self::Moving => "Moving and scrolling",
            Self::List => "Lists",
            Self::Record => "Record detail",
            Self::Find => "Ticket: find the customer's payment",
            Self::Ticket => "Ticket: the answer",
            Self::Lost => "While the database is unreachable",
            Self::Menu => "Action menu (a)",
            Self::Marked => "Action menu of the marked records (a)",
            Self::Plan => "Action: plan",
            Self::Asked => "Action: reading an approval request",
            Self::Send => "Action: requesting approval",
            Self::Reason => "Action: reason and ticket",
            Self::Answer => "Action: refusing or withdrawing a request",
            Self::Phrase => "Action: type to confirm",
            Self::Waiting => "Action: waiting",
            Self::PlanAsked => "A plan for many payments: reading the approval request",
            Self::Batches => "A plan for many payments: while it runs",
            Self::Awaiting => "A plan for many payments: waiting for the approver",
            Self::PlanResult => "A plan for many payments: result",
            Self::Result => "Action: result",
            Self::Acknowledge => "Acknowledging a finding",
            Self::NoDelete => "After trying to delete",
            Self::Reader => "Help and SQL pages",
            Self::Line => "Filter and command line",
            Self::Leaving => "Quitting while an action runs",
            Self::Fleet => "All databases (unstuck -e eu,us)",
            Self::Replay => "Playing a recording (unstuck replay)",
        }
    }
}

/// One row of the table.
#[derive(Debug, Clone, Copy)]
pub struct Binding {
    pub scope: Scope,
    /// The keys. The first one is shown in hints.
    pub chords: &'static [Chord],
    pub command: Command,
    /// The description in the help.
    pub says: &'static str,
    /// The rank (smallest first) and label in the footer. With `None`, the key is only in the help.
    pub footer: Option<(u8, &'static str)>,
}

/// Returns the command of a key in the active scopes, which are given innermost first.
pub fn lookup(scopes: &[Scope], chord: Chord) -> Option<Command> {
    scopes.iter().find_map(|scope| {
        KEYMAP
            .iter()
            .find(|b| b.scope == *scope && b.chords.contains(&chord))
            .map(|b| b.command)
    })
}

/// The label of a command's first key in a scope.
pub fn label(scope: Scope, command: Command) -> String {
    let binding = KEYMAP
        .iter()
        .find(|b| b.scope == scope && b.command == command);
    binding
        .and_then(|b| b.chords.first())
        .map(Chord::to_string)
        .unwrap_or_default()
}

/// Returns the footer hints of the active scopes, by rank.
pub fn footer(scopes: &[Scope], works: impl Fn(Command) -> bool) -> Vec<Hint> {
    let mut ranked: Vec<(u8, Hint)> = KEYMAP
        .iter()
        .filter(|b| scopes.contains(&b.scope) && works(b.command))
        .filter_map(|b| {
            let (rank, does) = b.footer?;
            Some((
                rank,
                Hint {
                    key: b.chords.first()?.to_string(),
                    does,
                },
            ))
        })
        .collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    let mut hints: Vec<Hint> = Vec::new();
    for (_, hint) in ranked {
        // A key that is bound in two scopes is shown once.
        if !hints.iter().any(|listed| listed.key == hint.key) {
            hints.push(hint);
        }
    }
    hints
}

/// All labels of a binding, as printed.
pub fn labels(binding: &Binding) -> String {
    binding
        .chords
        .iter()
        .map(Chord::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}

/// The table as Markdown, for `docs/keys.md`.
pub fn markdown() -> String {
    let mut out = String::new();
    for scope in Scope::ALL {
        let _ = write!(
            out,
            "\n**{}**\n\n| Key | Does |\n|---|---|\n",
            scope.title()
        );
        for binding in KEYMAP.iter().filter(|b| b.scope == *scope) {
            let keys: Vec<String> = binding.chords.iter().map(|c| format!("`{c}`")).collect();
            let _ = writeln!(out, "| {} | {} |", keys.join(" "), binding.says);
        }
    }
    out.trim_start().to_owned()
}
