//! The rows of the key table.

use super::super::key::{Chord, Key};
use super::{
    AppCommand, Binding, Command, KeyBindingScope, Motion, PlanDialogCommand, ReplayCommand,
    RowCommand, SupportCaseCommand,
};
use guard::action::RequestedAction;

const fn key_binding(
    scope: KeyBindingScope,
    chords: &'static [Chord],
    command: Command,
    says: &'static str,
    footer: Option<(u8, &'static str)>,
) -> Binding {
    Binding {
        scope,
        chords,
        command,
        says,
        footer,
    }
}

const fn char_key(c: char) -> Chord {
    Chord::from_char(c)
}

const fn named_key(key: Key) -> Chord {
    Chord::without_modifier(key)
}

const fn ctrl_key(c: char) -> Chord {
    Chord::ctrl(c)
}

use AppCommand as App;
use Command as Do;
use KeyBindingScope as S;
use PlanDialogCommand as Guard;
use ReplayCommand as Play;
use RowCommand as Row;
use SupportCaseCommand as Ticket;

/// All key bindings, one per line so that they read as a table.
#[rustfmt::skip]
pub const KEYMAP: &[Binding] = &[
    key_binding(S::Global, &[char_key('1'), char_key('2'), char_key('3'), char_key('4'), char_key('5'), char_key('6'), char_key('7'), char_key('8'), char_key('9'), char_key('0')], Do::Go, "Go to the tab with this number; 0 shows all databases", None),
    key_binding(S::Global, &[char_key('?')], Do::App(App::Help), "Show this help", Some((90, "keys"))),
    key_binding(S::Global, &[char_key(':')], Do::App(App::CommandLine), "Open the command line, to go to a screen or record by name (not a shell)", Some((40, "command"))),
    key_binding(S::Global, &[named_key(Key::Esc)], Do::Row(Row::Back), "Go back, close a dialog or leave the filter; never runs an action", None),
    key_binding(S::Global, &[char_key('q')], Do::App(App::Quit), "Quit at the top level; otherwise go back", Some((95, "quit"))),
    key_binding(S::Global, &[ctrl_key('c')], Do::App(App::Interrupt), "Cancel a dialog; press twice at the top level to quit", None),
    key_binding(S::Global, &[char_key('p')], Do::App(App::Pause), "Pause the display, or return to live data", Some((60, "pause"))),
    key_binding(S::Global, &[char_key('y')], Do::App(App::Copy), "Copy the key, a record's links, or the text on screen", Some((50, "copy"))),
    key_binding(S::Global, &[char_key('s')], Do::App(App::Sql), "Show the SQL queries of this screen", Some((55, "SQL"))),
    key_binding(S::Global, &[char_key('z')], Do::App(App::TimeFormat), "Show times in UTC or as ages", None),
    key_binding(S::Global, &[char_key('[')], Do::App(App::HistoryBack), "Go back in the history of screens", None),
    key_binding(S::Global, &[char_key(']')], Do::App(App::HistoryForward), "Go forward in the history of screens", None),
    key_binding(S::Global, &[char_key('-')], Do::App(App::LastView), "Go to the previous view", None),
    key_binding(S::Global, &[char_key('R')], Do::App(App::Resort), "Show new rows, sort again and poll now", None),
    key_binding(S::Global, &[ctrl_key('l')], Do::App(App::Redraw), "Redraw the screen", None),
    key_binding(S::Global, &[named_key(Key::Delete), char_key('D'), char_key('x'), ctrl_key('k')], Do::App(App::NoDelete), "Explain why nothing can be deleted, and what to do instead", None),
    key_binding(S::Moving, &[char_key('j'), named_key(Key::Down)], Do::Row(Row::Move(Motion::Down)), "Down", None),
    key_binding(S::Moving, &[char_key('k'), named_key(Key::Up)], Do::Row(Row::Move(Motion::Up)), "Up", None),
    key_binding(S::Moving, &[char_key('g'), named_key(Key::Home)], Do::Row(Row::Move(Motion::First)), "Go to the top", None),
    key_binding(S::Moving, &[char_key('G'), named_key(Key::End)], Do::Row(Row::Move(Motion::Last)), "Go to the bottom", None),
    key_binding(S::Moving, &[ctrl_key('d')], Do::Row(Row::Move(Motion::HalfDown)), "Half a page down (only scrolls)", None),
    key_binding(S::Moving, &[ctrl_key('u')], Do::Row(Row::Move(Motion::HalfUp)), "Half a page up", None),
    key_binding(S::Moving, &[named_key(Key::PageDown)], Do::Row(Row::Move(Motion::PageDown)), "A page down", None),
    key_binding(S::Moving, &[named_key(Key::PageUp)], Do::Row(Row::Move(Motion::PageUp)), "A page up", None),
    key_binding(S::List, &[named_key(Key::Enter), char_key('d')], Do::Row(Row::Enter), "Open the selected row (d means describe and never deletes)", Some((10, "open"))),
    key_binding(S::List, &[char_key('a')], Do::App(App::Actions), "Open the action menu for this record, or for the marked records", Some((15, "actions"))),
    key_binding(S::List, &[char_key('l')], Do::Row(Row::LookUp), "Look up this record at the provider (read-only)", None),
    key_binding(S::List, &[char_key('L')], Do::Row(Row::LookUpAll), "Look up all shown records at the provider (read-only)", Some((12, "look up all"))),
    key_binding(S::List, &[char_key('F')], Do::Row(Row::FinishAll), "Resume all shown payments that were charged or declined, with one plan", Some((11, "resume all"))),
    key_binding(S::List, &[char_key(' ')], Do::Row(Row::Mark), "Mark or unmark the record for a plan or look-up (tabs 2 and 3)", Some((17, "mark"))),
    key_binding(S::List, &[char_key('U')], Do::Row(Row::Unmark), "Clear all marks", None),
    key_binding(S::List, &[char_key('/')], Do::App(App::Filter), "Filter rows: words, field:value, amount>100, age>1h, @name; ! negates a term", Some((20, "filter"))),
    key_binding(S::List, &[char_key('f')], Do::Row(Row::Only), "Show one group at a time, then all rows again (tabs 2, 3 and 6)", None),
    key_binding(S::List, &[char_key('o')], Do::Row(Row::Sort), "Sort by the next column", Some((30, "sort"))),
    key_binding(S::List, &[char_key('O')], Do::Row(Row::Reverse), "Reverse the sort order", None),
    key_binding(S::List, &[char_key('e')], Do::Ticket(Ticket::Export), "Export the list to the current directory, as CSV and Markdown; on tab 1, write the incident report", Some((52, "export"))),
    key_binding(S::List, &[char_key('c')], Do::App(App::CopyLink), "Copy the link to the selected row's charge in the provider's dashboard", None),
    key_binding(S::List, &[char_key('v')], Do::Ticket(Ticket::Verdict), "Check whether this record's customer was charged twice", None),
    key_binding(S::Record, &[char_key('a')], Do::App(App::Actions), "Open the action menu for this record", Some((5, "actions"))),
    key_binding(S::Record, &[char_key('l')], Do::Row(Row::LookUp), "Look up this record at the provider (read-only)", Some((4, "ask the provider"))),
    key_binding(S::Record, &[char_key('J')], Do::Row(Row::Next), "Next record of the list", Some((10, "next"))),
    key_binding(S::Record, &[char_key('K')], Do::Row(Row::Previous), "Previous record of the list", Some((11, "previous"))),
    key_binding(S::Record, &[char_key('t')], Do::Row(Row::Raw), "Switch between the diagram, the timeline table and the raw data", Some((20, "table"))),
    key_binding(S::Record, &[char_key('c')], Do::App(App::CopyLink), "Copy the link to this record's charge in the provider's dashboard", None),
    key_binding(S::Record, &[char_key('v')], Do::Ticket(Ticket::Verdict), "Check whether this record's customer was charged twice", Some((12, "charged twice?"))),
    key_binding(S::Find, &[char_key('/')], Do::App(App::Filter), "Open the search box; typing or pasting opens it too, but a digit that no key follows within a second opens its tab", Some((1, "search"))),
    key_binding(S::Find, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Open the verdict for the selected row, or the search box if there are no rows", Some((2, "open"))),
    key_binding(S::Ticket, &[char_key('y')], Do::App(App::Copy), "Copy the reply for the customer (without internal ids), or the list of similar cases", Some((1, "reply"))),
    key_binding(S::Ticket, &[char_key('Y')], Do::Ticket(Ticket::Facts), "Escalate: copy a text for payments on-call, with the facts", Some((2, "escalate"))),
    key_binding(S::Ticket, &[char_key('c')], Do::App(App::CopyLink), "Copy the link to each charge in the provider's dashboard", None),
    key_binding(S::Ticket, &[char_key('a')], Do::App(App::Actions), "Open the action menu, where the l key looks up again and the h key escalates", Some((3, "actions"))),
    key_binding(S::Ticket, &[char_key('l')], Do::Row(Row::LookUp), "Ask the provider again (read-only)", Some((2, "ask again"))),
    key_binding(S::Ticket, &[char_key('E')], Do::Ticket(Ticket::Refunds), "In the list of similar cases: look up each one and write the charges to refund to a file", None),
    key_binding(S::Ticket, &[char_key('t')], Do::Ticket(Ticket::Language), "Show the reply in the next language", Some((4, "language"))),
    key_binding(S::Ticket, &[char_key('w')], Do::Ticket(Ticket::Others), "Who else: list other cases with the same cause; press again to switch between 24 hours and 7 days", Some((5, "who else"))),
    key_binding(S::Ticket, &[char_key('e')], Do::Ticket(Ticket::Export), "Export the evidence, verdict and timeline, or the list of similar cases, to files", Some((6, "export"))),
    key_binding(S::Ticket, &[char_key('/')], Do::App(App::Filter), "Search for the next customer's payment", Some((8, "next"))),
    key_binding(S::Ticket, &[named_key(Key::Enter), char_key('d')], Do::Row(Row::Enter), "Open the record; in the list of similar cases, open the verdict for the selected row", None),
    key_binding(S::Ticket, &[named_key(Key::Esc)], Do::Row(Row::Back), "Back", Some((7, "back"))),
    key_binding(S::Lost, &[char_key('r')], Do::App(App::Reconnect), "Reconnect to the database now", Some((1, "reconnect now"))),
    key_binding(S::Menu, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Show the plan of the action under the cursor", Some((0, "plan"))),
    key_binding(S::Menu, &[char_key('l')], Do::Ask(RequestedAction::LookUp), "Look up: ask the provider what happened; charges nothing", Some((1, "look up"))),
    key_binding(S::Menu, &[char_key('r')], Do::Ask(RequestedAction::Resume), "Resume: mark as paid, mark as failed, or let the service retry", Some((2, "resume"))),
    key_binding(S::Menu, &[char_key('o')], Do::Ask(RequestedAction::Hold), "Hold: block other operators while you investigate", Some((3, "hold"))),
    key_binding(S::Menu, &[char_key('u')], Do::Ask(RequestedAction::Release), "Release a hold", Some((4, "release"))),
    key_binding(S::Menu, &[char_key('w')], Do::Ask(RequestedAction::Withdraw), "Withdraw a retry request that your service has not claimed yet", None),
    key_binding(S::Menu, &[char_key('n')], Do::Ask(RequestedAction::Note), "Add a note, visible to everyone on this record", Some((5, "note"))),
    key_binding(S::Menu, &[char_key('h')], Do::Ask(RequestedAction::Escalate), "Escalate the record to a colleague, with a note on what you saw", Some((6, "escalate"))),
    key_binding(S::Menu, &[named_key(Key::Delete), char_key('D'), char_key('x'), ctrl_key('k')], Do::App(App::NoDelete), "Explain why nothing can be deleted", None),
    key_binding(S::Menu, &[named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Close the menu. Nothing was sent", Some((9, "close"))),
    key_binding(S::Marked, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Show the plan of the action under the cursor", Some((0, "plan"))),
    key_binding(S::Marked, &[char_key('l')], Do::Ask(RequestedAction::LookUp), "Look up the marked records; charges nothing", Some((1, "look up all"))),
    key_binding(S::Marked, &[char_key('r')], Do::Ask(RequestedAction::Resume), "Resume the marked payments that were charged or declined, with one plan", Some((2, "resume"))),
    key_binding(S::Marked, &[char_key('h')], Do::Ask(RequestedAction::Escalate), "Escalate the marked records, with one note", Some((3, "escalate"))),
    key_binding(S::Marked, &[char_key('U')], Do::Row(Row::Unmark), "Clear all marks", Some((4, "unmark all"))),
    key_binding(S::Marked, &[named_key(Key::Delete), char_key('D'), char_key('x'), ctrl_key('k')], Do::App(App::NoDelete), "Explain why nothing can be deleted", None),
    key_binding(S::Marked, &[named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Close the menu. Nothing was sent", Some((9, "close"))),
    key_binding(S::Plan, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Next step", Some((1, "next step"))),
    key_binding(S::Plan, &[char_key('c'), char_key('y')], Do::App(App::Copy), "Copy the plan", Some((5, "copy plan"))),
    key_binding(S::Plan, &[named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((2, "cancel (nothing was sent)"))),
    key_binding(S::Plan, &[char_key('w')], Do::Guard(Guard::TakeBack), "Open this plan's pending approval request, where you can withdraw it", None),
    key_binding(S::Plan, &[char_key('b')], Do::Guard(Guard::BreakGlass), "Break-glass: start to mark as paid without approval, during an incident", None),
    key_binding(S::Asked, &[char_key('A')], Do::Guard(Guard::Approve), "Approve, after typing the confirmation phrase", Some((1, "approve…"))),
    key_binding(S::Asked, &[char_key('R')], Do::Guard(Guard::Refuse), "Refuse, with an optional reason", Some((2, "refuse…"))),
    key_binding(S::Asked, &[char_key('w')], Do::Guard(Guard::TakeBack), "Withdraw your own request, with an optional reason", None),
    key_binding(S::Asked, &[char_key('l')], Do::Row(Row::LookUp), "Ask the provider again about the payment of a single request", None),
    key_binding(S::Asked, &[char_key('c'), char_key('y')], Do::App(App::Copy), "Copy the request", Some((6, "copy"))),
    key_binding(S::Asked, &[named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Close. Nothing was sent", Some((5, "close"))),
    key_binding(S::Reason, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Next step", Some((1, "next step"))),
    key_binding(S::Reason, &[named_key(Key::Tab), named_key(Key::Down)], Do::Guard(Guard::NextField), "Next field", Some((2, "next field"))),
    key_binding(S::Reason, &[named_key(Key::BackTab), named_key(Key::Up)], Do::Guard(Guard::PreviousField), "Previous field, or back to the plan", Some((3, "back"))),
    key_binding(S::Reason, &[named_key(Key::Esc), ctrl_key('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((4, "cancel (nothing was sent)"))),
    key_binding(S::Answer, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Send the refusal or withdrawal; the reason is optional", Some((1, "send"))),
    key_binding(S::Answer, &[named_key(Key::BackTab)], Do::Guard(Guard::PreviousField), "Back to the request", Some((3, "back"))),
    key_binding(S::Answer, &[named_key(Key::Esc), ctrl_key('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((2, "cancel (nothing was sent)"))),
    key_binding(S::Phrase, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Run the plan, once you have typed the confirmation phrase", Some((1, "run, once the text matches"))),
    key_binding(S::Phrase, &[named_key(Key::BackTab)], Do::Guard(Guard::PreviousField), "Back to the reason", Some((3, "back"))),
    key_binding(S::Phrase, &[named_key(Key::Esc), ctrl_key('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((2, "cancel (nothing was sent)"))),
    key_binding(S::Waiting, &[named_key(Key::Esc), ctrl_key('c')], Do::Row(Row::Back), "Cancel, if the action has not been sent yet", Some((1, "cancel, if not yet sent"))),
    key_binding(S::Batches, &[named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Stop after the current batch; press again to be asked whether to quit", Some((1, "stop after this batch"))),
    key_binding(S::Awaiting, &[char_key('y'), char_key('c')], Do::App(App::Copy), "Copy the line for the approver", Some((1, "copy the line"))),
    key_binding(S::Awaiting, &[named_key(Key::Esc), ctrl_key('c')], Do::Row(Row::Back), "Withdraw the request", Some((2, "withdraw the request"))),
    key_binding(S::Awaiting, &[char_key('q')], Do::App(App::Quit), "Close and keep the request; the run then does not start by itself", Some((3, "close and keep it"))),
    key_binding(S::Awaiting, &[char_key('b')], Do::Guard(Guard::BreakGlass), "Break-glass: draw the plan of one payment again, to mark it as paid without approval", None),
    key_binding(S::Approved, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Start the approved step", Some((1, "start"))),
    key_binding(S::Approved, &[named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Close without starting it", Some((2, "close without starting"))),
    key_binding(S::PlanResult, &[named_key(Key::Enter), named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Close; after a plan for many payments, go to the Overview", Some((1, "close"))),
    key_binding(S::PlanResult, &[char_key('e')], Do::Ticket(Ticket::Export), "Write the incident report", None),
    key_binding(S::PlanResult, &[char_key('y'), char_key('c')], Do::App(App::Copy), "Copy the result", Some((3, "copy result"))),
    key_binding(S::PlanResult, &[char_key('n')], Do::Guard(Guard::Again), "Make a new plan for the payments that are left", Some((4, "new plan"))),
    key_binding(S::Result, &[named_key(Key::Enter), named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Close", Some((1, "close"))),
    key_binding(S::Result, &[char_key('y'), char_key('c')], Do::App(App::Copy), "Copy the result", Some((2, "copy result"))),
    key_binding(S::Result, &[char_key('a')], Do::App(App::Actions), "Actions for this record", None),
    key_binding(S::Result, &[char_key('n')], Do::Guard(Guard::Again), "Make a new plan for the same record", Some((3, "new plan"))),
    key_binding(S::Result, &[char_key('r')], Do::Guard(Guard::ReadBack), "Check the audit log again, if the outcome is unknown", Some((4, "check outcome"))),
    key_binding(S::Acknowledge, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Go to the next field; in the last field, save the acknowledgement to the audit log", Some((1, "next field, then log it"))),
    key_binding(S::Acknowledge, &[named_key(Key::Tab), named_key(Key::BackTab), named_key(Key::Down), named_key(Key::Up)], Do::Guard(Guard::NextField), "Switch to the other field", Some((2, "other field"))),
    key_binding(S::Acknowledge, &[named_key(Key::Esc), ctrl_key('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((3, "cancel (nothing was sent)"))),
    key_binding(S::NoDelete, &[char_key('l')], Do::Ask(RequestedAction::LookUp), "Look up instead", Some((1, "look up"))),
    key_binding(S::NoDelete, &[char_key('r')], Do::Ask(RequestedAction::Resume), "Resume instead", Some((2, "resume"))),
    key_binding(S::NoDelete, &[char_key('n')], Do::Ask(RequestedAction::Note), "Add a note instead", Some((3, "note"))),
    key_binding(S::NoDelete, &[char_key('h')], Do::Ask(RequestedAction::Escalate), "Escalate instead", Some((4, "escalate"))),
    key_binding(S::NoDelete, &[char_key('y')], Do::App(App::Copy), "Copy this text", Some((6, "copy"))),
    key_binding(S::NoDelete, &[named_key(Key::Esc), char_key('q'), ctrl_key('c')], Do::Row(Row::Back), "Go back; nothing was changed", Some((5, "back"))),
    key_binding(S::Reader, &[char_key('/')], Do::App(App::Filter), "Search: show only the lines that contain a text", Some((2, "search"))),
    key_binding(S::Reader, &[char_key('y')], Do::App(App::Copy), "Copy the text", Some((4, "copy"))),
    key_binding(S::Reader, &[named_key(Key::Esc), char_key('q'), char_key('?'), ctrl_key('c')], Do::Row(Row::Back), "Close", Some((1, "close"))),
    key_binding(S::Line, &[named_key(Key::Tab)], Do::App(App::Complete), "Complete a command, or the name of a filter", None),
    key_binding(S::Line, &[named_key(Key::Up)], Do::App(App::HistoryBack), "Recall the previous command", None),
    key_binding(S::Line, &[named_key(Key::Down)], Do::App(App::HistoryForward), "Recall the next command", None),
    key_binding(S::Line, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Apply the filter or run the command", Some((1, "apply"))),
    key_binding(S::Line, &[named_key(Key::Esc), ctrl_key('c')], Do::Row(Row::Back), "Cancel the input", Some((2, "cancel"))),
    key_binding(S::Leaving, &[named_key(Key::Esc), named_key(Key::Enter), ctrl_key('c')], Do::Row(Row::Back), "Stay", Some((1, "stay"))),
    key_binding(S::Leaving, &[char_key('Q')], Do::Guard(Guard::LeaveAnyway), "Quit anyway", Some((2, "quit anyway"))),
    key_binding(S::Fleet, &[named_key(Key::Enter)], Do::Row(Row::Enter), "Open the selected database; a digit opens that tab of it", Some((1, "open (0 returns here)"))),
    key_binding(S::Fleet, &[char_key('y')], Do::App(App::Copy), "Copy the page", Some((2, "copy"))),
    key_binding(S::Fleet, &[char_key('q')], Do::App(App::Quit), "Quit", Some((3, "quit"))),

    key_binding(S::Replay, &[char_key('p')], Do::App(App::Pause), "Pause or continue; at the end, play again from the start", Some((1, "pause"))),
    key_binding(S::Replay, &[char_key('n')], Do::Replay(Play::Step), "Show the next frame and pause", Some((2, "step"))),
    key_binding(S::Replay, &[char_key('c')], Do::Replay(Play::NextChange), "Skip to the next change, ignoring frames where only numbers changed", Some((3, "next change"))),
    key_binding(S::Replay, &[char_key('>')], Do::Replay(Play::Faster), "Faster: 1, 2, 5, 10, 30 times", Some((4, "faster"))),
    key_binding(S::Replay, &[char_key('<')], Do::Replay(Play::Slower), "Slower", Some((5, "slower"))),
    key_binding(S::Replay, &[char_key('0')], Do::Replay(Play::Restart), "Restart from the beginning", Some((6, "restart"))),
    key_binding(S::Replay, &[char_key('q')], Do::App(App::Quit), "Quit the replay", Some((7, "quit"))),
];
