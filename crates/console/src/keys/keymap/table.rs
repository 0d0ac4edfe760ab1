//! The rows of the key table.

use super::super::key::{Chord, Key};
use super::{
    AppCommand, Binding, Command, GuardCommand, Motion, ReplayCommand, RowCommand, Scope,
    TicketCommand,
};
use guard::action::Request;

const fn row(
    scope: Scope,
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

const fn c(c: char) -> Chord {
    Chord::char(c)
}

const fn k(key: Key) -> Chord {
    Chord::plain(key)
}

const fn ctrl(c: char) -> Chord {
    Chord::ctrl(c)
}

use AppCommand as App;
use Command as Do;
use GuardCommand as Guard;
use ReplayCommand as Play;
use RowCommand as Row;
use Scope as S;
use TicketCommand as Ticket;

/// All key bindings, one per line so that they read as a table.
#[rustfmt::skip]
pub const KEYMAP: &[Binding] = &[
    row(S::Global, &[c('1'), c('2'), c('3'), c('4'), c('5'), c('6'), c('7'), c('8'), c('9'), c('0')], Do::Go, "Go to the tab with this number; 0 shows all databases", None),
    row(S::Global, &[c('?')], Do::App(App::Help), "Show this help", Some((90, "keys"))),
    row(S::Global, &[c(':')], Do::App(App::CommandLine), "Open the command line, to go to a screen or record by name (not a shell)", Some((40, "command"))),
    row(S::Global, &[k(Key::Esc)], Do::Row(Row::Back), "Go back, close a dialog or leave the filter; never runs an action", None),
    row(S::Global, &[c('q')], Do::App(App::Quit), "Quit at the top level; otherwise go back", Some((95, "quit"))),
    row(S::Global, &[ctrl('c')], Do::App(App::Interrupt), "Cancel a dialog; press twice at the top level to quit", None),
    row(S::Global, &[c('p')], Do::App(App::Pause), "Pause the display, or return to live data", Some((60, "pause"))),
    row(S::Global, &[c('y')], Do::App(App::Copy), "Copy the key, a record's links, or the text on screen", Some((50, "copy"))),
    row(S::Global, &[c('s')], Do::App(App::Sql), "Show the SQL queries of this screen", Some((55, "SQL"))),
    row(S::Global, &[c('z')], Do::App(App::TimeFormat), "Show times in UTC or as ages", None),
    row(S::Global, &[c('[')], Do::App(App::HistoryBack), "Go back in the history of screens", None),
    row(S::Global, &[c(']')], Do::App(App::HistoryForward), "Go forward in the history of screens", None),
    row(S::Global, &[c('-')], Do::App(App::LastView), "Go to the previous view", None),
    row(S::Global, &[c('R')], Do::App(App::Resort), "Show new rows, sort again and poll now", None),
    row(S::Global, &[ctrl('l')], Do::App(App::Redraw), "Redraw the screen", None),
    row(S::Global, &[k(Key::Delete), c('D'), c('x'), ctrl('k')], Do::App(App::NoDelete), "Explain why nothing can be deleted, and what to do instead", None),
    row(S::Moving, &[c('j'), k(Key::Down)], Do::Row(Row::Move(Motion::Down)), "Down", None),
    row(S::Moving, &[c('k'), k(Key::Up)], Do::Row(Row::Move(Motion::Up)), "Up", None),
    row(S::Moving, &[c('g'), k(Key::Home)], Do::Row(Row::Move(Motion::First)), "Go to the top", None),
    row(S::Moving, &[c('G'), k(Key::End)], Do::Row(Row::Move(Motion::Last)), "Go to the bottom", None),
    row(S::Moving, &[ctrl('d')], Do::Row(Row::Move(Motion::HalfDown)), "Half a page down (only scrolls)", None),
    row(S::Moving, &[ctrl('u')], Do::Row(Row::Move(Motion::HalfUp)), "Half a page up", None),
    row(S::Moving, &[k(Key::PageDown)], Do::Row(Row::Move(Motion::PageDown)), "A page down", None),
    row(S::Moving, &[k(Key::PageUp)], Do::Row(Row::Move(Motion::PageUp)), "A page up", None),
    row(S::List, &[k(Key::Enter), c('d')], Do::Row(Row::Enter), "Open the selected row (d means describe and never deletes)", Some((10, "open"))),
    row(S::List, &[c('a')], Do::App(App::Actions), "Open the action menu for this record, or for the marked records", Some((15, "actions"))),
    row(S::List, &[c('l')], Do::Row(Row::LookUp), "Look up this record at the provider (read-only)", None),
    row(S::List, &[c('L')], Do::Row(Row::LookUpAll), "Look up all shown records at the provider (read-only); asks first if over 25", Some((12, "look up all"))),
    row(S::List, &[c('F')], Do::Row(Row::FinishAll), "Make one plan that finishes all shown payments that were charged or declined", Some((96, "finish all"))),
    row(S::List, &[c(' ')], Do::Row(Row::Mark), "Mark or unmark the record for a plan or look-up (tabs 2 and 3)", Some((17, "mark"))),
    row(S::List, &[c('U')], Do::Row(Row::Unmark), "Clear all marks", None),
    row(S::List, &[c('/')], Do::App(App::Filter), "Filter rows: words, field:value, amount>100, age>1h, @name; ! negates a term", Some((20, "filter"))),
    row(S::List, &[c('f')], Do::Row(Row::Only), "Show one group at a time, then all rows again (tabs 2, 3 and 6)", None),
    row(S::List, &[c('o')], Do::Row(Row::Sort), "Sort by the next column", Some((30, "sort"))),
    row(S::List, &[c('O')], Do::Row(Row::Reverse), "Reverse the sort order", None),
    row(S::List, &[c('e')], Do::Ticket(Ticket::Export), "Export the list to the current directory, as CSV and Markdown; on tab 1, write the incident report", Some((52, "export"))),
    row(S::List, &[c('c')], Do::App(App::CopyLink), "Copy the link to the selected row's charge in the provider's dashboard", None),
    row(S::List, &[c('v')], Do::Ticket(Ticket::Verdict), "Check whether this record's customer was charged twice", None),
    row(S::Record, &[c('a')], Do::App(App::Actions), "Open the action menu for this record", Some((5, "actions"))),
    row(S::Record, &[c('l')], Do::Row(Row::LookUp), "Look up this record at the provider (read-only)", Some((4, "ask the provider"))),
    row(S::Record, &[c('J')], Do::Row(Row::Next), "Next record of the list", Some((10, "next"))),
    row(S::Record, &[c('K')], Do::Row(Row::Previous), "Previous record of the list", Some((11, "previous"))),
    row(S::Record, &[c('t')], Do::Row(Row::Raw), "Switch between the diagram, the timeline table and the raw data", Some((20, "table"))),
    row(S::Record, &[c('c')], Do::App(App::CopyLink), "Copy the link to this record's charge in the provider's dashboard", None),
    row(S::Record, &[c('v')], Do::Ticket(Ticket::Verdict), "Check whether this record's customer was charged twice", Some((12, "charged twice?"))),
    row(S::Find, &[c('/')], Do::App(App::Filter), "Open the search box; typing or pasting opens it too, but a digit that no key follows within a second opens its tab", Some((1, "search"))),
    row(S::Find, &[k(Key::Enter)], Do::Row(Row::Enter), "Open the verdict for the selected row, or the search box if there are no rows", Some((2, "open"))),
    row(S::Ticket, &[c('y')], Do::App(App::Copy), "Copy the reply for the customer (without internal ids), or the list of similar cases", Some((1, "reply"))),
    row(S::Ticket, &[c('Y')], Do::Ticket(Ticket::Facts), "Escalate: copy a text for payments on-call, with the facts", Some((2, "escalate"))),
    row(S::Ticket, &[c('c')], Do::App(App::CopyLink), "Copy the link to each charge in the provider's dashboard", None),
    row(S::Ticket, &[c('a')], Do::App(App::Actions), "Open the action menu, where the l key looks up again and the h key escalates", Some((3, "actions"))),
    row(S::Ticket, &[c('l')], Do::Row(Row::LookUp), "Ask the provider again (read-only)", Some((2, "ask again"))),
    row(S::Ticket, &[c('E')], Do::Ticket(Ticket::Refunds), "In the list of similar cases: look up each one and write the charges to refund to a file", None),
    row(S::Ticket, &[c('t')], Do::Ticket(Ticket::Language), "Show the reply in the next language", Some((4, "language"))),
    row(S::Ticket, &[c('w')], Do::Ticket(Ticket::Others), "Who else: list other cases with the same cause; press again to switch between 24 hours and 7 days", Some((5, "who else"))),
    row(S::Ticket, &[c('e')], Do::Ticket(Ticket::Export), "Export the evidence, verdict and timeline, or the list of similar cases, to files", Some((6, "export"))),
    row(S::Ticket, &[c('/')], Do::App(App::Filter), "Search for the next customer's payment", Some((8, "next"))),
    row(S::Ticket, &[k(Key::Enter), c('d')], Do::Row(Row::Enter), "Open the record; in the list of similar cases, open the verdict for the selected row", None),
    row(S::Ticket, &[k(Key::Esc)], Do::Row(Row::Back), "Back", Some((7, "back"))),
    row(S::Lost, &[c('r')], Do::App(App::Reconnect), "Reconnect to the database now", Some((1, "reconnect now"))),
    row(S::Menu, &[k(Key::Enter)], Do::Row(Row::Enter), "Show the plan of the action under the cursor", Some((0, "plan"))),
    row(S::Menu, &[c('l')], Do::Ask(Request::LookUp), "Look up: ask the provider what happened; charges nothing", Some((1, "look up"))),
    row(S::Menu, &[c('r')], Do::Ask(Request::Resume), "Resume: finish the payment from its last safe point", Some((2, "resume"))),
    row(S::Menu, &[c('o')], Do::Ask(Request::Hold), "Hold: block other operators while you investigate", Some((3, "hold"))),
    row(S::Menu, &[c('u')], Do::Ask(Request::Release), "Release a hold", Some((4, "release"))),
    row(S::Menu, &[c('w')], Do::Ask(Request::Withdraw), "Withdraw a retry request that your service has not claimed yet", None),
    row(S::Menu, &[c('n')], Do::Ask(Request::Note), "Add a note, visible to everyone on this record", Some((5, "note"))),
    row(S::Menu, &[c('h')], Do::Ask(Request::Escalate), "Escalate the record to a colleague, with a note on what you saw", Some((6, "escalate"))),
    row(S::Menu, &[k(Key::Delete), c('D'), c('x'), ctrl('k')], Do::App(App::NoDelete), "Explain why nothing can be deleted", None),
    row(S::Menu, &[k(Key::Esc), c('q'), ctrl('c')], Do::Row(Row::Back), "Close the menu. Nothing was sent", Some((9, "close"))),
    row(S::Marked, &[k(Key::Enter)], Do::Row(Row::Enter), "Show the plan of the action under the cursor", Some((0, "plan"))),
    row(S::Marked, &[c('l')], Do::Ask(Request::LookUp), "Look up the marked records; charges nothing", Some((1, "look up all"))),
    row(S::Marked, &[c('r')], Do::Ask(Request::Resume), "Make one plan that finishes the marked payments that were charged or declined", Some((2, "resume"))),
    row(S::Marked, &[c('U')], Do::Row(Row::Unmark), "Clear all marks", Some((3, "unmark all"))),
    row(S::Marked, &[k(Key::Delete), c('D'), c('x'), ctrl('k')], Do::App(App::NoDelete), "Explain why nothing can be deleted", None),
    row(S::Marked, &[k(Key::Esc), c('q'), ctrl('c')], Do::Row(Row::Back), "Close the menu. Nothing was sent", Some((9, "close"))),
    row(S::Plan, &[k(Key::Enter)], Do::Row(Row::Enter), "Next step", Some((1, "next step"))),
    row(S::Plan, &[c('c'), c('y')], Do::App(App::Copy), "Copy the plan", Some((5, "copy plan"))),
    row(S::Plan, &[k(Key::Esc), c('q'), ctrl('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((2, "cancel (nothing was sent)"))),
    row(S::Plan, &[c('w')], Do::Guard(Guard::TakeBack), "Open this plan's pending approval request, where you can withdraw it", None),
    row(S::Plan, &[c('b')], Do::Guard(Guard::BreakGlass), "Break-glass: start to mark as paid without approval, during an incident", None),
    row(S::Asked, &[c('A')], Do::Guard(Guard::Approve), "Approve, after typing the confirmation phrase", Some((1, "approve…"))),
    row(S::Asked, &[c('R')], Do::Guard(Guard::Refuse), "Refuse, with an optional reason", Some((2, "refuse…"))),
    row(S::Asked, &[c('w')], Do::Guard(Guard::TakeBack), "Withdraw your own request, with an optional reason", None),
    row(S::Asked, &[c('a')], Do::App(App::Actions), "Open the record's action menu to look it up (l key), then return to the request", Some((3, "actions"))),
    row(S::Asked, &[c('c'), c('y')], Do::App(App::Copy), "Copy the request", Some((6, "copy"))),
    row(S::Asked, &[k(Key::Esc), c('q'), ctrl('c')], Do::Row(Row::Back), "Close. Nothing was sent", Some((5, "close"))),
    row(S::Send, &[k(Key::Enter)], Do::Row(Row::Enter), "Send the plan to an approver", Some((1, "request approval"))),
    row(S::Send, &[k(Key::BackTab)], Do::Guard(Guard::PreviousField), "Back to the reason", Some((3, "back"))),
    row(S::Send, &[k(Key::Esc), c('q'), ctrl('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((2, "cancel (nothing was sent)"))),
    row(S::Reason, &[k(Key::Enter)], Do::Row(Row::Enter), "Next step", Some((1, "next step"))),
    row(S::Reason, &[k(Key::Tab), k(Key::Down)], Do::Guard(Guard::NextField), "Next field", Some((2, "next field"))),
    row(S::Reason, &[k(Key::BackTab), k(Key::Up)], Do::Guard(Guard::PreviousField), "Previous field, or back to the plan", Some((3, "back"))),
    row(S::Reason, &[k(Key::Esc), ctrl('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((4, "cancel (nothing was sent)"))),
    row(S::Answer, &[k(Key::Enter)], Do::Row(Row::Enter), "Send the refusal or withdrawal; the reason is optional", Some((1, "send"))),
    row(S::Answer, &[k(Key::BackTab)], Do::Guard(Guard::PreviousField), "Back to the request", Some((3, "back"))),
    row(S::Answer, &[k(Key::Esc), ctrl('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((2, "cancel (nothing was sent)"))),
    row(S::Phrase, &[k(Key::Enter)], Do::Row(Row::Enter), "Run the plan, once you have typed the confirmation phrase", Some((1, "run, once the text matches"))),
    row(S::Phrase, &[k(Key::BackTab)], Do::Guard(Guard::PreviousField), "Back to the reason", Some((3, "back"))),
    row(S::Phrase, &[k(Key::Esc), ctrl('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((2, "cancel (nothing was sent)"))),
    row(S::Waiting, &[k(Key::Esc), ctrl('c')], Do::Row(Row::Back), "Cancel, if the action has not been sent yet", Some((1, "cancel, if not yet sent"))),
    row(S::Batches, &[k(Key::Esc), c('q'), ctrl('c')], Do::Row(Row::Back), "Stop after the current batch; press again to be asked whether to quit", Some((1, "stop after this batch"))),
    row(S::Result, &[k(Key::Enter), k(Key::Esc), c('q'), ctrl('c')], Do::Row(Row::Back), "Close", Some((1, "close"))),
    row(S::Result, &[c('y'), c('c')], Do::App(App::Copy), "Copy the result", Some((2, "copy result"))),
    row(S::Result, &[c('a')], Do::App(App::Actions), "Actions for this record", None),
    row(S::Result, &[c('n')], Do::Guard(Guard::Again), "Make a new plan for the same record", Some((3, "new plan"))),
    row(S::Result, &[c('r')], Do::Guard(Guard::ReadBack), "Check the audit log again, if the outcome is unknown", Some((4, "check outcome"))),
    row(S::Acknowledge, &[k(Key::Enter)], Do::Row(Row::Enter), "Go to the next field; in the last field, save the acknowledgement to the audit log", Some((1, "next field, then log it"))),
    row(S::Acknowledge, &[k(Key::Tab), k(Key::BackTab), k(Key::Down), k(Key::Up)], Do::Guard(Guard::NextField), "Switch to the other field", Some((2, "other field"))),
    row(S::Acknowledge, &[k(Key::Esc), ctrl('c')], Do::Row(Row::Back), "Cancel. Nothing was sent", Some((3, "cancel (nothing was sent)"))),
    row(S::NoDelete, &[c('l')], Do::Ask(Request::LookUp), "Look up instead", Some((1, "look up"))),
    row(S::NoDelete, &[c('r')], Do::Ask(Request::Resume), "Resume instead", Some((2, "resume"))),
    row(S::NoDelete, &[c('n')], Do::Ask(Request::Note), "Add a note instead", Some((3, "note"))),
    row(S::NoDelete, &[c('h')], Do::Ask(Request::Escalate), "Escalate instead", Some((4, "escalate"))),
    row(S::NoDelete, &[c('y')], Do::App(App::Copy), "Copy this text", Some((6, "copy"))),
    row(S::NoDelete, &[k(Key::Esc), c('q'), ctrl('c')], Do::Row(Row::Back), "Go back; nothing was changed", Some((5, "back"))),
    row(S::Reader, &[c('/')], Do::App(App::Filter), "Search: show only the lines that contain a text", Some((2, "search"))),
    row(S::Reader, &[c('y')], Do::App(App::Copy), "Copy the text", Some((4, "copy"))),
    row(S::Reader, &[k(Key::Esc), c('q'), c('?'), ctrl('c')], Do::Row(Row::Back), "Close", Some((1, "close"))),
    row(S::Line, &[k(Key::Tab)], Do::App(App::Complete), "Complete a command, or the name of a filter", None),
    row(S::Line, &[k(Key::Up)], Do::App(App::HistoryBack), "Recall the previous command", None),
    row(S::Line, &[k(Key::Down)], Do::App(App::HistoryForward), "Recall the next command", None),
    row(S::Line, &[k(Key::Enter)], Do::Row(Row::Enter), "Apply the filter or run the command", Some((1, "apply"))),
    row(S::Line, &[k(Key::Esc), ctrl('c')], Do::Row(Row::Back), "Cancel the input", Some((2, "cancel"))),
    row(S::Leaving, &[k(Key::Esc), k(Key::Enter), ctrl('c')], Do::Row(Row::Back), "Stay", Some((1, "stay"))),
    row(S::Leaving, &[c('Q')], Do::Guard(Guard::LeaveAnyway), "Quit anyway", Some((2, "quit anyway"))),
    row(S::Fleet, &[k(Key::Enter)], Do::Row(Row::Enter), "Open the selected database; a digit opens that tab of it", Some((1, "open (0 returns here)"))),
    row(S::Fleet, &[c('y')], Do::App(App::Copy), "Copy the page", Some((2, "copy"))),
    row(S::Fleet, &[c('q')], Do::App(App::Quit), "Quit", Some((3, "quit"))),

    row(S::Replay, &[c('p')], Do::App(App::Pause), "Pause or continue; at the end, play again from the start", Some((1, "pause"))),
    row(S::Replay, &[c('n')], Do::Replay(Play::Step), "Show the next frame and pause", Some((2, "step"))),
    row(S::Replay, &[c('c')], Do::Replay(Play::NextChange), "Skip to the next change, ignoring frames where only numbers changed", Some((3, "next change"))),
    row(S::Replay, &[c('>')], Do::Replay(Play::Faster), "Faster: 1, 2, 5, 10, 30 times", Some((4, "faster"))),
    row(S::Replay, &[c('<')], Do::Replay(Play::Slower), "Slower", Some((5, "slower"))),
    row(S::Replay, &[c('0')], Do::Replay(Play::Restart), "Restart from the beginning", Some((6, "restart"))),
    row(S::Replay, &[c('q')], Do::App(App::Quit), "Quit the replay", Some((7, "quit"))),
];
