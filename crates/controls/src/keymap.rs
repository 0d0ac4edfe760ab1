//! The key table, from which the help, the footers and `docs/reference/keys.md` are generated.
//!
//! It maps keys to commands and does not know what a command does. No single key changes anything:
//! an action needs the menu, a plan and a confirmation. Tests reject conflicting bindings, bindings
//! without a description, and keys that other programs reserve.

use std::fmt::Write as _;

use crate::key::Chord;

mod commands;
mod table;

pub use commands::{
    AppCommand, Command, Motion, PlanDialogCommand, ReplayCommand, RowCommand, SupportCaseCommand,
};
pub use table::KEYMAP;

/// A hint in the footer, which names a keyboard key and says in a word or two what the key does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyHint {
    pub key: String,
    pub does: &'static str,
}

/// The part of the console in which a key binding applies. Bindings of inner scopes override those of outer ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, strum::VariantArray)]
pub enum KeyBindingScope {
    /// The key binding applies everywhere except in dialogs and text fields.
    Global,
    /// The key bindings for moving and scrolling, which apply wherever no text is being typed.
    Moving,
    /// Applies on a screen that lists rows.
    List,
    /// Applies in the search box of the support ticket screen.
    Find,
    /// Applies on the page of a purchase.
    Purchase,
    Refunds,
    Report,
    /// These key bindings apply while the database is unreachable.
    Lost,
    Menu,
    /// Applies in the action menu for the records that the operator has marked.
    Marked,
    /// The plan dialog shows the plan.
    Plan,
    /// The plan dialog shows approval requests.
    Asked,
    /// The key binding applies while the operator types the reason for a change in the plan dialog.
    Reason,
    /// The key bindings that apply while the operator refuses or withdraws an approval request in the plan dialog.
    Answer,
    /// The operator is typing the confirmation phrase in the plan dialog.
    Phrase,
    /// The plan dialog is waiting for a response.
    Waiting,
    /// The key bindings that apply while payments are being resumed or approved.
    Batches,
    /// A confirmed resume waits for its approval.
    Awaiting,
    /// An approved resume waits for the key that starts it.
    Approved,
    /// These key bindings apply while the plan dialog shows the result of an action.
    Result,
    /// The plan dialog shows the result of a resume or of its review.
    PlanResult,
    /// The operator is acknowledging a finding.
    Acknowledge,
    /// The operator is typing the charges of payments.
    Statement,
    /// The key bindings that apply in the dialog that explains why nothing can be deleted.
    NoDelete,
    /// The key bindings that apply on a read-only page, such as the help or a screen's SQL queries.
    Reader,
    /// Applies while a filter or a command is being typed.
    Line,
    /// These key bindings apply while the operator is asked to confirm quitting during a running action.
    Leaving,
    /// The summary page for several databases.
    Fleet,
    /// A recording is being played.
    Replay,
}

impl KeyBindingScope {
    /// Every key binding scope, in the order in which the help lists them.
    pub const ALL: &'static [Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Whether letters are typed as text in this scope.
    pub fn accepts_text_input(self) -> bool {
        matches!(
            self,
            Self::Line
                | Self::Reason
                | Self::Answer
                | Self::Phrase
                | Self::Acknowledge
                | Self::Statement
        )
    }

    /// Returns the scope's heading in the help.
    pub fn title(self) -> &'static str {
        match self {
            Self::Global => "Everywhere",
            Self::Moving => "Moving and scrolling",
            Self::List => "Lists",
            Self::Find => "Ticket: find the customer's payment",
            Self::Purchase => "The page of a purchase",
            Self::Refunds => "The refund list",
            Self::Report => "The summary of the incident report",
            Self::Lost => "While the database is unreachable",
            Self::Menu => "Action menu (a)",
            Self::Marked => "Action menu of the marked records (a)",
            Self::Plan => "Action: plan",
            Self::Asked => "Action: reading an approval request",
            Self::Reason => "Action: reason and ticket",
            Self::Answer => "Action: refusing or withdrawing a request",
            Self::Phrase => "Action: type to confirm",
            Self::Waiting => "Action: waiting",
            Self::Batches => "Resume: while it runs",
            Self::Awaiting => "Resume: waiting for the approver",
            Self::Approved => "Resume: an approved step that does not start by itself",
            Self::PlanResult => "Resume: result",
            Self::Result => "Other actions: result",
            Self::Acknowledge => "Acknowledging a finding",
            Self::Statement => "Stating charges",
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
    pub scope: KeyBindingScope,
    /// The keys that trigger the command. The first one is shown in hints.
    pub chords: &'static [Chord],
    pub command: Command,
    /// The description of this key binding on the help page.
    pub says: &'static str,
    /// The sort position (smallest first) and the label of this key binding in the footer. With `None`, the binding is
    /// listed only in the help.
    pub footer: Option<(u8, &'static str)>,
}

/// Returns the command of a key in the active scopes, which are given innermost first.
pub fn command_for_key(scopes: &[KeyBindingScope], chord: Chord) -> Option<Command> {
    scopes.iter().find_map(|scope| {
        KEYMAP
            .iter()
            .find(|b| b.scope == *scope && b.chords.contains(&chord))
            .map(|b| b.command)
    })
}

/// Returns the display name of the first key that is bound to `command` in `scope`, or an empty string if there is
/// none.
pub fn key_label(scope: KeyBindingScope, command: Command) -> String {
    let binding = KEYMAP
        .iter()
        .find(|b| b.scope == scope && b.command == command);
    binding
        .and_then(|b| b.chords.first())
        .map_or_default(Chord::to_string)
}

/// Returns the key hints that the footer shows for the active key binding scopes, sorted by their footer rank.
pub fn footer_hints(scopes: &[KeyBindingScope], works: impl Fn(Command) -> bool) -> Vec<KeyHint> {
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

/// Returns the key table as Markdown, for `docs/reference/keys.md`.
pub fn keymap_markdown() -> String {
    let mut out = String::new();
    for scope in KeyBindingScope::ALL {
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
