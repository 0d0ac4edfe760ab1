//! The commands that keys are bound to.
use guard::action::RequestedAction;

/// A cursor or scroll movement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Motion {
    Down,
    Up,
    First,
    Last,
    /// Move the cursor or the scroll position down by half a page.
    HalfDown,
    /// Half a page up.
    HalfUp,
    PageDown,
    PageUp,
}

/// A keyboard command that acts on the rows or the text on screen, such as moving the cursor or sorting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RowCommand {
    /// Move the cursor or scroll.
    Move(Motion),
    /// Open what is under the cursor. In the plan dialog, go to the next step.
    Enter,
    /// Go back one step. This never runs an action.
    Back,
    Sort,
    /// Reverse the sort order.
    Reverse,
    /// Go to the next record of the list.
    Next,
    /// Go to the previous record of the list.
    Previous,
    /// Switch the page of a purchase between its summary, its details and the raw values.
    Raw,
    /// Mark or unmark the record under the cursor.
    Mark,
    /// Clear all marks.
    Unmark,
    /// Limit the list to the next group of rows. After the last group, show all rows again.
    Only,
    /// Move the cursor between the Overview's checklist and its payments.
    OtherPanel,
    /// Ask the provider about the record under the cursor.
    LookUp,
    /// Ask the provider about all records that are shown.
    LookUpAll,
    /// Make one resume plan for all records that are shown.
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
    /// Refreshes the visible list, so that new rows appear and all rows are sorted again.
    Resort,
    Pause,
    /// Copy the selected record's key, or the page's text, to the clipboard.
    Copy,
    /// Copy the link to the charge in the provider's dashboard.
    CopyLink,
    /// Show the SQL queries behind the numbers on screen.
    Sql,
    /// Switch between showing times in UTC and as ages.
    TimeFormat,
    HistoryBack,
    HistoryForward,
    LastView,
    PreviousTab,
    NextTab,
    Redraw,
    /// Reconnect to the database now.
    Reconnect,
    /// Open the action menu.
    Actions,
    /// Opens the dialog that explains why the console never deletes a record.
    NoDelete,
    /// Complete the word that is being typed.
    Complete,
}

/// A keyboard command for the dialog in which a plan is reviewed, confirmed or approved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PlanDialogCommand {
    NextField,
    /// Go to the previous field, or to the previous step.
    PreviousField,
    /// Make a new plan for the same record.
    Again,
    /// Reads the audit log again to find out how an action with an unknown outcome ended.
    ReadBack,
    /// Approve the request on screen.
    Approve,
    Refuse,
    /// Withdraws an approval request that this operator made.
    TakeBack,
    /// Continue without approval, during an incident.
    BreakGlass,
    /// Switches between the two steps for records without a charge.
    OtherStep,
    /// Accepts every proposal in the table of statements.
    AcceptProposals,
    /// Takes the proposal or the nearest charge of one line in that table.
    TakeSuggestion,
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
    /// Restart the playback of the recording from its beginning.
    Restart,
}

/// A command for a support case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SupportCaseCommand {
    /// Opens the page of the selected payment's purchase.
    Verdict,
    /// Copy a summary of the support case for engineering.
    Facts,
    /// Confirms that an inexact match is the customer's order, which then gets its reply.
    Confirm,
    /// Show the customer's reply in the next language.
    Language,
    /// List other support cases with the same cause, or switch that list's time window.
    Others,
    /// Exports what the screen shows, such as a support case or a list, to files.
    Export,
    /// Opens the refund list.
    Refunds,
    /// Makes the refunds of the written sheet at the demo's provider.
    SimulateRefunds,
}

/// The command of a key binding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Command {
    /// Switch to the tab whose number key was pressed.
    Go,
    /// A command for a support case.
    Ticket(SupportCaseCommand),
    /// A command for the rows or text on screen, such as scrolling or sorting.
    Row(RowCommand),
    /// A command for the console.
    App(AppCommand),
    Guard(PlanDialogCommand),
    /// A command for the playback of a recording.
    Replay(ReplayCommand),
    /// Opens the dialog with the plan of an action. This command has a key only in the action menus and in the dialog
    /// that explains why nothing can be deleted.
    Ask(RequestedAction),
    /// Opens the dialog in which the operator states a payment's charge.
    StateCharge,
    /// Opens the plan for the statement that a payment has no charge.
    StateNoCharge,
}
