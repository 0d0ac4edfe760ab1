//! Read-only pages: the help (generated from the key table), a screen's SQL, and search results.

use ratatui::layout::Rect;

use crate::data::{ApproverConsoleAvailability, ConsoleData};
use crate::effect::Effect;
use crate::keys::field::TextInputField;
use crate::list::position_after_motion;
use crate::requests::{DialogToOpen, UiRequests};
use crate::tab::ScreenInfo;
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::{
    AppCommand, Command, KEYMAP, KeyBindingScope, RowCommand, binding_key_labels,
};
use controls::team::ConsoleUserRole;
use safetext::safe_truncated_text;
use triage::candidates::PaymentSearchMatch;

#[derive(Debug, Clone)]
pub struct ReadOnlyPage {
    title: String,
    lines: Vec<Line>,
    from: usize,
    /// The text that the `y` key copies to the clipboard in place of the page's content.
    copied: Option<String>,
    /// Only lines that contain this text are shown.
    search: TextInputField,
    /// The scope of the active key bindings. It is `Scope::Line` while the search text is being typed.
    scope: KeyBindingScope,
    /// The lines that `?` or a search shows in place of `lines`.
    more: Option<Vec<Line>>,
}

impl ReadOnlyPage {
    pub fn new(title: impl Into<String>, lines: Vec<Line>) -> Self {
        Self {
            title: title.into(),
            lines,
            from: 0,
            copied: None,
            search: TextInputField::new(40),
            scope: KeyBindingScope::Reader,
            more: None,
        }
    }

    pub(crate) fn key_binding_scope(&self) -> KeyBindingScope {
        self.scope
    }

    pub(crate) fn focused_search_field(&mut self) -> Option<&mut TextInputField> {
        (self.scope == KeyBindingScope::Line).then_some(&mut self.search)
    }

    /// Returns the lines that match the search, each under its heading.
    fn matching_lines(&self) -> Vec<Line> {
        let wanted = self.search.text().to_lowercase();
        let (mut shown, mut heading) = (Vec::new(), None);
        for line in &self.lines {
            let is_heading = line
                .0
                .first()
                .is_some_and(|span| span.role == StyleRole::Heading);
            if line.plain_text().to_lowercase().contains(&wanted) {
                shown.extend(
                    heading
                        .take()
                        .filter(|_| !is_heading)
                        .into_iter()
                        .chain([line])
                        .cloned(),
                );
            } else if is_heading {
                heading = Some(line);
            }
        }
        if shown.is_empty() {
            vec![Line::plain("No line matches. Press Esc to show all lines.")]
        } else {
            shown
        }
    }

    pub(crate) fn handle_key_command(
        &mut self,
        data: &ConsoleData,
        command: Command,
    ) -> UiRequests {
        match command {
            Command::Row(RowCommand::Move(motion)) => {
                let page = usize::from(data.size.1.saturating_sub(6));
                self.from = position_after_motion(
                    self.from,
                    motion,
                    page,
                    self.matching_lines().len().saturating_sub(1),
                );
            }
            Command::App(AppCommand::Help) => match self.more.take() {
                Some(more) => (self.lines, self.from) = (more, 0),
                None => return DialogToOpen::Nothing.into(),
            },
            Command::App(AppCommand::Filter) => {
                self.lines = self.more.take().unwrap_or_else(|| self.lines.clone());
                (self.scope, self.from) = (KeyBindingScope::Line, 0);
            }
            Command::Row(RowCommand::Enter) => self.scope = KeyBindingScope::Reader,
            Command::Row(RowCommand::Back)
                if self.scope == KeyBindingScope::Line || !self.search.text().is_empty() =>
            {
                self.search.set_text("");
                self.scope = KeyBindingScope::Reader;
            }
            Command::Row(RowCommand::Back) => return DialogToOpen::Nothing.into(),
            Command::App(AppCommand::Copy) => {
                return Effect::Copy(
                    self.copied
                        .clone()
                        .unwrap_or_else(|| Line::join_as_plain_text(&self.lines)),
                )
                .into();
            }
            _ => {}
        }
        UiRequests::none()
    }

    pub fn draw(&self, canvas: &mut Canvas<'_>, area: Rect) {
        let search = if self.scope == KeyBindingScope::Line {
            self.search.text_with_cursor()
        } else {
            self.search.text().to_owned()
        };
        let title = Line::new(StyleRole::Heading, &self.title)
            .append_styled(StyleRole::Key, if search.is_empty() { "" } else { "  /" });
        draw_dialog_box(
            canvas,
            area,
            &title.append_styled(StyleRole::Field, search),
            StyleRole::Dim,
            &self.matching_lines(),
            self.from,
        );
    }
}

const ON_CALL_KEY_HELP: &[(&str, &str)] = &[
    ("1", "Overview: the checklist, and the next step"),
    ("j k", "Move down and up; the arrow keys work too"),
    ("Enter", "Open the selected line, purchase or refund list"),
    ("Esc", "Go back"),
    ("F", "Resume all that can be resumed, with one plan"),
    ("l", "Ask the provider about this payment (read-only)"),
    ("a", "Actions for this payment: resume, note, escalate"),
    ("7", "Ticket: was this customer charged twice?"),
    ("e", "On the Overview: write the incident report"),
    ("q", "Quit"),
];

const SUPPORT_STAFF_KEY_HELP: &[(&str, &str)] = &[
    ("/", "Search for a customer's payment"),
    ("j k", "Move down and up; the arrow keys work too"),
    ("Enter", "Open the selected line"),
    ("y", "Copy the reply for the customer"),
    ("t", "Show the reply in the next language"),
    ("l", "Ask the provider again (read-only)"),
    ("Y", "Copy a message for payments on-call"),
    ("Esc", "Go back"),
];

/// Builds the help. Its first page has the main keys and fits one screen. The second has all keys, the active ones first.
pub(crate) fn help_page(
    data: &ConsoleData,
    here: &[KeyBindingScope],
    screens: &[ScreenInfo],
    commands: &[(&str, &str)],
) -> ReadOnlyPage {
    let mut order = here.to_vec();
    order.extend(KeyBindingScope::ALL.iter().filter(|s| !here.contains(s)));
    let mut lines = vec![
        Line::plain("Signs: ")
            .append_styled(StyleRole::Critical, "!! act now")
            .append_plain("   ")
            .append_styled(StyleRole::Caution, " ! act soon")
            .append_plain("   ")
            .append_styled(StyleRole::Unknown, " ? not known")
            .append_plain("   ")
            .append_styled(StyleRole::Good, "ok checked and good"),
        Line::plain("Nothing can be deleted here, and no single key changes a payment."),
    ];
    let part = |lines: &mut Vec<Line>, title: &str, mark: &str, rows: Vec<(String, &str)>| {
        if !rows.is_empty() {
            lines.extend([
                Line::empty(),
                Line::new(StyleRole::Heading, title).append_styled(StyleRole::Dim, mark),
            ]);
            lines.extend(rows.into_iter().map(|(keys, says)| {
                Line::new(StyleRole::Key, format!("  {keys:<16} ")).append_plain(says)
            }));
        }
    };
    let seat = data.setup.team.seat;
    let main_keys = match seat {
        ConsoleUserRole::OnCall => ON_CALL_KEY_HELP,
        ConsoleUserRole::Support => SUPPORT_STAFF_KEY_HELP,
    };
    let main_keys = main_keys
        .iter()
        .map(|(key, says)| ((*key).to_owned(), *says));
    let mut first = std::mem::take(&mut lines);
    let all_keys = ("?".to_owned(), "List all keys and commands");
    part(
        &mut first,
        "The keys that matter",
        "",
        main_keys.chain([all_keys]).collect(),
    );
    part(
        &mut lines,
        "Your own keys",
        "",
        data.setup
            .team
            .keys
            .iter()
            .map(|own| (own.chord.to_string(), own.name))
            .collect(),
    );
    for scope in order {
        let bindings = KEYMAP
            .iter()
            .filter(|binding| binding.scope == scope && seat.allows_command(binding.command));
        let mark = if here.contains(&scope) {
            "  (active here)"
        } else {
            ""
        };
        part(
            &mut lines,
            scope.title(),
            mark,
            bindings
                .map(|binding| (binding_key_labels(binding), binding.says))
                .collect(),
        );
    }
    if seat.allows_command(Command::App(AppCommand::CommandLine)) {
        part(
            &mut lines,
            "Screens",
            "",
            screens
                .iter()
                .map(|name| (format!("{} :{}", name.id.0, name.word), name.says))
                .collect(),
        );
        part(
            &mut lines,
            "Commands",
            "",
            commands
                .iter()
                .map(|(command, says)| (format!(":{command}"), *says))
                .collect(),
        );
    }
    ReadOnlyPage {
        more: Some(lines.into_iter().skip(1).collect()),
        ..ReadOnlyPage::new("Help", first)
    }
}

/// Builds the page that shows the SQL queries of a screen.
pub(crate) fn sql_queries_page(data: &ConsoleData, screen: &str, queries: &[&str]) -> ReadOnlyPage {
    let mut lines = vec![
        Line::new(
            StyleRole::Dim,
            "Each query is one SELECT in a read-only transaction with a timeout.",
        ),
        Line::empty(),
    ];
    for query in queries {
        let known = data.server.iter().flat_map(|server| server.sql.iter());
        let texts: Vec<_> = known.filter(|(name, _)| name.contains(query)).collect();
        if texts.is_empty() {
            lines.push(Line::new(
                StyleRole::Unknown,
                format!(" ? {query}: this query is not available with your mapping"),
            ));
        }
        for (name, text) in texts {
            lines.push(Line::new(StyleRole::Heading, name.clone()));
            lines.extend(text.lines().map(|line| {
                Line::plain(safe_truncated_text(&line.replace('\t', "  ")).into_owned())
            }));
            lines.push(Line::empty());
        }
    }
    ReadOnlyPage::new(format!("SQL behind {screen}"), lines)
}

/// Builds the page that explains how to open a demo's approver console, or returns why there is
/// none.
pub(crate) fn approver_console_help_page(data: &ConsoleData) -> Result<ReadOnlyPage, &'static str> {
    let command = match &data.setup.second {
        ApproverConsoleAvailability::Free(command) => command,
        ApproverConsoleAvailability::None => {
            return Err(
                "The :second command works only in a demo. On a real database, the approver \
                 starts their own console.",
            );
        }
        ApproverConsoleAvailability::Here => {
            return Err(
                "This is already the approver's console. Here you look up payments and \
                 approve or refuse requests.",
            );
        }
    };
    let lines = vec![
        Line::plain(
            "You need approval to let the service retry, or to mark a payment as failed that \
             the provider did not decline.",
        ),
        Line::plain(
            "Nobody can approve their own plan. To play the approver, run this in another \
             terminal:",
        ),
        Line::empty(),
        Line::new(StyleRole::Key, format!("  {command}")),
        Line::empty(),
        Line::plain(
            "The approver's console has its own database user, which can only look up, \
             approve and refuse.",
        ),
        Line::plain(
            "Both consoles use one temporary database, which is deleted when this console quits.",
        ),
        Line::empty(),
        Line::new(StyleRole::Key, "y").append_plain(" copies the command."),
    ];
    Ok(ReadOnlyPage {
        copied: Some(command.clone()),
        ..ReadOnlyPage::new("The approver's console", lines)
    })
}

/// Builds the page that lists the records found for an id.
pub(crate) fn search_results_page(text: &str, candidates: &[PaymentSearchMatch]) -> ReadOnlyPage {
    let mut lines = vec![
        Line::plain(format!(
            "{} records match {}. Type one of these commands to open a record:",
            candidates.len(),
            safe_truncated_text(text)
        )),
        Line::empty(),
    ];
    for candidate in candidates {
        lines.push(
            Line::new(
                StyleRole::Key,
                format!("  :open {} {}", candidate.id.scope, candidate.id.key),
            )
            .append_styled(StyleRole::Dim, format!("   {}", candidate.field)),
        );
    }
    ReadOnlyPage::new("Found", lines)
}
