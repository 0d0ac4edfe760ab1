//! The key table, from which the help, the footers and `docs/keys.md` are generated.
//!
//! It maps keys to commands and does not know what a command does. No single key changes anything:
//! an action needs the menu, a plan and a confirmation. Tests reject conflicting bindings, bindings
//! without a description, and keys that other programs reserve.

use std::fmt::Write as _;

use super::key::Chord;
use crate::ui::widgets::footer::KeyHint;

mod commands;
mod table;

pub use commands::{
    AppCommand, Command, Motion, PlanDialogCommand, ReplayCommand, RowCommand, SupportCaseCommand,
};
pub use table::KEYMAP;

/// The context in which a binding applies. Inner scopes override outer ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, strum::VariantArray)]
pub enum Scope {
    /// Applies everywhere outside dialogs and text fields.
    Global,
    /// Applies wherever no text is being typed, for moving and scrolling.
    Moving,
    /// Applies on a screen that lists rows.
    List,
    Record,
    /// Applies in the search box of the support ticket screen.
    Find,
    /// Applies on the page that answers whether a customer was charged twice.
    Ticket,
    /// Applies while the database is unreachable.
    Lost,
    Menu,
    /// The action menu of the marked records.
    Marked,
    /// The plan dialog shows the plan.
    Plan,
    /// The plan dialog shows an approval request.
    Asked,
    /// The plan dialog shows the approval request of a plan for many payments.
    PlanAsked,
    /// The plan dialog previews an approval request before it is sent.
    Send,
    /// The operator is writing the reason in the plan dialog.
    Reason,
    /// The operator is refusing or withdrawing an approval request in the plan dialog.
    Answer,
    /// The operator is typing the confirmation phrase in the plan dialog.
    Phrase,
    /// The plan dialog is waiting for a response.
    Waiting,
    /// Applies while many payments are being changed or approved in batches.
    Batches,
    /// A confirmed plan for many payments waits for its approval.
    Awaiting,
    /// The plan dialog shows the result.
    Result,
    /// The plan dialog shows the result of a plan for many payments.
    PlanResult,
    /// The operator is acknowledging a finding.
    Acknowledge,
    /// Applies on the card that explains why nothing can be deleted.
    NoDelete,
    /// A read-only page, such as the help or the SQL.
    Reader,
    /// Applies while a filter or a command is being typed.
    Line,
    /// Applies while the operator is asked to confirm quitting during an action.
    Leaving,
    /// The summary page for several databases.
    Fleet,
    /// A recording is being played.
    Replay,
}

impl Scope {
    /// Every key binding scope, in the order in which the help lists them.
    pub const ALL: &'static [Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Whether letters are typed as text in this scope.
    pub fn accepts_text_input(self) -> bool {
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

/// One row of the key table, which binds keys to a command in a scope.
#[derive(Debug, Clone, Copy)]
pub struct Binding {
    pub scope: Scope,
    /// The keys that trigger the command. The first one is shown in hints.
    pub chords: &'static [Chord],
    pub command: Command,
    /// The description in the help.
    pub says: &'static str,
    /// The rank (smallest first) and label in the footer. With `None`, the key is only in the help.
    pub footer: Option<(u8, &'static str)>,
}

/// Returns the command of a key in the active scopes, which are given innermost first.
pub fn command_for_key(scopes: &[Scope], chord: Chord) -> Option<Command> {
    scopes.iter().find_map(|scope| {
        KEYMAP
            .iter()
            .find(|b| b.scope == *scope && b.chords.contains(&chord))
            .map(|b| b.command)
    })
}

/// The label of a command's first key in a scope.
pub fn key_label(scope: Scope, command: Command) -> String {
    let binding = KEYMAP
        .iter()
        .find(|b| b.scope == scope && b.command == command);
    binding
        .and_then(|b| b.chords.first())
        .map(Chord::to_string)
        .unwrap_or_default()
}

/// Returns the footer hints of the active scopes, by rank.
pub fn footer_hints(scopes: &[Scope], works: impl Fn(Command) -> bool) -> Vec<KeyHint> {
    let mut ranked: Vec<(u8, KeyHint)> = KEYMAP
        .iter()
        .filter(|b| scopes.contains(&b.scope) && works(b.command))
        .filter_map(|b| {
            let (rank, does) = b.footer?;
            Some((
                rank,
                KeyHint {
                    key: b.chords.first()?.to_string(),
                    does,
                },
            ))
        })
        .collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    let mut hints: Vec<KeyHint> = Vec::new();
    for (_, hint) in ranked {
        // A key that is bound in two scopes is shown once.
        if !hints.iter().any(|listed| listed.key == hint.key) {
            hints.push(hint);
        }
    }
    hints
}

/// Returns the printed names of all keys of a binding, separated by spaces.
pub fn binding_key_labels(binding: &Binding) -> String {
    binding
        .chords
        .iter()
        .map(Chord::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns the key table as Markdown, for `docs/keys.md`.
pub fn keymap_markdown() -> String {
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
