//! The commands that keys are bound to.
use guard::action::Request;

/// A cursor or scroll movement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Motion {
    Down,
    Up,
    First,
    Last,
    /// Half a page down.
    HalfDown,
    /// Half a page up.
    HalfUp,
    PageDown,
    PageUp,
}

/// A command for the rows or text on screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RowCommand {
    /// Move the cursor or scroll.
    Move(Motion),
    /// Open what is under the cursor; in the guard, the next step.
    Enter,
    /// Go back one step. This never runs an action.
    Back,
    Sort,
    /// Reverse the sort order.
    Reverse,
    /// Next record of the list.
    Next,
    /// Previous record of the list.
    Previous,
    /// Switch between the diagram, the table and the raw values.
    Raw,
    /// Mark or unmark the record under the cursor.
    Mark,
    /// Clear all marks.
    Unmark,
    /// Show only the next group of rows, and all rows after the last group.
    Only,
    /// Ask the provider about the record under the cursor.
    LookUp,
    /// Ask the provider about all records that are shown.
    LookUpAll,
    /// Make one plan for all records that are shown.
    FinishAll,
}

/// A command for the console as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AppCommand {
    /// Quit at the top level, and otherwise go back.
    Quit,
    /// Cancel. Pressed twice at the top level, it quits.
    Interrupt,
    /// Help for this screen.
    Help,
    CommandLine,
    Filter,
    /// Show new rows and sort again.
    Resort,
    Pause,
    /// Copy the key or text.
    Copy,
    /// Copy the link to the charge in the provider's dashboard.
    CopyLink,
    /// The SQL behind the numbers.
    Sql,
    /// UTC or ages.
    TimeFormat,
    HistoryBack,
    HistoryForward,
    LastView,
    Redraw,
    /// Reconnect to the database now.
    Reconnect,
    /// Open the action menu.
    Actions,
    /// Explain why nothing can be deleted.
    NoDelete,
    /// Complete the word that is being typed.
    Complete,
}

/// A command for the plan dialog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum GuardCommand {
    NextField,
    /// Previous field, or the step before.
    PreviousField,
    /// A new plan for the same record.
    Again,
    /// Check the audit log again for an unknown outcome.
    ReadBack,
    /// Approve the request on screen.
    Approve,
    Refuse,
    /// Withdraw one's own approval request.
    TakeBack,
    /// Continue without approval, during an incident.
    BreakGlass,
    /// Quit although an action is in progress.
    LeaveAnyway,
}

/// A command for the playback of a recording.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ReplayCommand {
    /// Show the next frame and pause.
    Step,
    NextChange,
    Faster,
    Slower,
    /// Restart from the beginning.
    Restart,
}

/// A command for a support case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TicketCommand {
    /// Whether the customer of the record was charged twice.
    Verdict,
    /// Copy the facts for engineering.
    Facts,
    /// Show the customer's reply in the next language.
    Language,
    /// List other cases with the same cause, or switch that list's time window.
    Others,
    /// Export to files.
    Export,
    /// Write the refund sheet.
    Refunds,
}

/// The command of a key binding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Command {
    /// Go to the screen whose digit was pressed.
    Go,
    /// A command for a support case.
    Ticket(TicketCommand),
    /// A command for rows or text.
    Row(RowCommand),
    /// A command for the console.
    App(AppCommand),
    Guard(GuardCommand),
    /// A command for the playback of a recording.
    Replay(ReplayCommand),
    /// Open the plan of an action. It is bound only in the menus and on the no-delete card.
    Ask(Request),
}
