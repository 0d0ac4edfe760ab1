//! Read-only pages: the help (generated from the key table), a screen's SQL, and search results.

use ratatui::layout::Rect;

use crate::effect::Effect;
use crate::keys::field::Field;
use crate::keys::keymap::{AppCommand, Command, KEYMAP, RowCommand, Scope, labels};
use crate::list::moved;
use crate::out::{Open, Out};
use crate::tab::Name;
use crate::ui::widgets::panel::dialog;
use crate::ui::{Canvas, Line, Role};
use crate::world::team::Seat;
use crate::world::{SecondOperator, World};
use payments::text::page::{Kind, Page};
use payments::text::safe_value;
use triage::candidates::Candidate;

#[derive(Debug, Clone)]
pub struct Reader {
    title: String,
    lines: Vec<Line>,
    from: usize,
    /// The text that `y` copies instead of the page.
    copied: Option<String>,
    /// Only lines that contain this text are shown.
    search: Field,
    /// `Scope::Line` while the search is typed.
    scope: Scope,
}

impl Reader {
    pub fn new(title: impl Into<String>, lines: Vec<Line>) -> Self {
        Self {
            title: title.into(),
            lines,
            from: 0,
            copied: None,
            search: Field::new(40),
            scope: Scope::Reader,
        }
    }

    pub fn scope(&self) -> Scope {
        self.scope
    }

    pub fn field(&mut self) -> Option<&mut Field> {
        (self.scope == Scope::Line).then_some(&mut self.search)
    }

    /// Returns the lines that match the search, each under its heading.
    fn shown(&self) -> Vec<Line> {
        let wanted = self.search.text().to_lowercase();
        let (mut shown, mut heading) = (Vec::new(), None);
        for line in &self.lines {
            let is_heading = line
                .0
                .first()
                .is_some_and(|span| span.role == Role::Heading);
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

    pub fn on_command(&mut self, world: &World, command: Command) -> Out {
        match command {
            Command::Row(RowCommand::Move(motion)) => {
                let page = usize::from(world.size.1.saturating_sub(6));
                self.from = moved(
                    self.from,
                    motion,
                    page,
                    self.shown().len().saturating_sub(1),
                );
            }
            Command::App(AppCommand::Filter) => (self.scope, self.from) = (Scope::Line, 0),
            Command::Row(RowCommand::Enter) => self.scope = Scope::Reader,
            Command::Row(RowCommand::Back)
                if self.scope == Scope::Line || !self.search.text().is_empty() =>
            {
                self.search.set("");
                self.scope = Scope::Reader;
            }
            Command::Row(RowCommand::Back) => return Open::Nothing.into(),
            Command::App(AppCommand::Copy) => {
                return Effect::Copy(
                    self.copied
                        .clone()
                        .unwrap_or_else(|| Line::text(&self.lines)),
                )
                .into();
            }
            _ => {}
        }
        Out::none()
    }

    pub fn view(&self, canvas: &mut Canvas<'_>, area: Rect) {
        let search = if self.scope == Scope::Line {
            self.search.shown()
        } else {
            self.search.text().to_owned()
        };
        let title = Line::new(Role::Heading, &self.title)
            .and(Role::Key, if search.is_empty() { "" } else { "  /" });
        dialog(
            canvas,
            area,
            &title.and(Role::Field, search),
            Role::Dim,
            &self.shown(),
            self.from,
        );
    }
}

const ON_CALL_KEYS: &[(&str, &str)] = &[
    ("1", "Overview: what is wrong, and the next step"),
    ("j k", "Move down and up; the arrow keys work too"),
    ("Enter", "Open the selected line"),
    ("Esc", "Go back"),
    ("F", "Resume all that can be resumed, with one plan"),
    ("l", "Ask the provider about this payment (read-only)"),
    ("a", "Actions for this payment: resume, note, escalate"),
    ("7", "Ticket: was this customer charged twice?"),
    ("e", "On the Overview: write the incident report"),
    ("q", "Quit"),
];

const SUPPORT_KEYS: &[(&str, &str)] = &[
    ("/", "Search for a customer's payment"),
    ("j k", "Move down and up; the arrow keys work too"),
    ("Enter", "Open the selected line"),
    ("y", "Copy the reply for the customer"),
    ("t", "Show the reply in the next language"),
    ("l", "Ask the provider again (read-only)"),
    ("Y", "Copy the facts for on-call"),
    ("Esc", "Go back"),
];

/// Builds the help page. The main keys come first, and then those of the active scopes.
pub fn help(world: &World, here: &[Scope], screens: &[Name], commands: &[(&str, &str)]) -> Reader {
    let mut order = here.to_vec();
    order.extend(Scope::ALL.iter().filter(|s| !here.contains(s)));
    let mut lines = vec![
        Line::plain("Signs: ")
            .and(Role::Critical, "!! act now")
            .then("   ")
            .and(Role::Caution, " ! act soon")
            .then("   ")
            .and(Role::Unknown, " ? not known")
            .then("   ")
            .and(Role::Good, "ok checked and good"),
        Line::plain("Nothing can be deleted here, and no single key changes a payment."),
    ];
    let mut part = |title: &str, mark: &str, rows: Vec<(String, &str)>| {
        if !rows.is_empty() {
            lines.extend([
                Line::empty(),
                Line::new(Role::Heading, title).and(Role::Dim, mark),
            ]);
            lines.extend(
                rows.into_iter()
                    .map(|(keys, says)| Line::new(Role::Key, format!("  {keys:<16} ")).then(says)),
            );
        }
    };
    let seat = world.setup.team.seat;
    let main_keys = match seat {
        Seat::OnCall => ON_CALL_KEYS,
        Seat::Support => SUPPORT_KEYS,
    };
    let main_keys = main_keys
        .iter()
        .map(|(key, says)| ((*key).to_owned(), *says));
    part("The keys that matter", "", main_keys.collect());
    part(
        "Your own keys",
        "",
        world
            .setup
            .team
            .keys
            .iter()
            .map(|own| (own.chord.to_string(), own.name))
            .collect(),
    );
    for scope in order {
        let bindings = KEYMAP
            .iter()
            .filter(|binding| binding.scope == scope && seat.allows(binding.command));
        let mark = if here.contains(&scope) {
            "  (active here)"
        } else {
            ""
        };
        part(
            scope.title(),
            mark,
            bindings
                .map(|binding| (labels(binding), binding.says))
                .collect(),
        );
    }
    if seat.allows(Command::App(AppCommand::CommandLine)) {
        part(
            "Screens",
            "",
            screens
                .iter()
                .map(|name| (format!("{} :{}", name.id.0, name.word), name.says))
                .collect(),
        );
        part(
            "Commands",
            "",
            commands
                .iter()
                .map(|(command, says)| (format!(":{command}"), *says))
                .collect(),
        );
    }
    Reader::new("Help", lines)
}

/// Builds the page that shows the SQL queries of a screen.
pub fn sql(world: &World, screen: &str, queries: &[&str]) -> Reader {
    let mut lines = vec![
        Line::new(
            Role::Dim,
            "Each query is one SELECT in a read-only transaction with a timeout.",
        ),
        Line::empty(),
    ];
    for query in queries {
        let known = world.facts.iter().flat_map(|facts| facts.sql.iter());
        let texts: Vec<_> = known.filter(|(name, _)| name.contains(query)).collect();
        if texts.is_empty() {
            lines.push(Line::new(
                Role::Unknown,
                format!(" ? {query}: this query is not available with your mapping"),
            ));
        }
        for (name, text) in texts {
            lines.push(Line::new(Role::Heading, name.clone()));
            lines.extend(
                text.lines()
                    .map(|line| Line::plain(safe_value(&line.replace('\t', "  ")).into_owned())),
            );
            lines.push(Line::empty());
        }
    }
    Reader::new(format!("SQL behind {screen}"), lines)
}

/// Builds the page that explains how to open a demo's approver console, or returns why there is
/// none.
pub fn second(world: &World) -> Result<Reader, &'static str> {
    let command = match &world.setup.second {
        SecondOperator::Free(command) => command,
        SecondOperator::None => {
            return Err(
                "The :second command works only in a demo. On a real database, the approver \
                 starts their own console.",
            );
        }
        SecondOperator::Here => {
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
        Line::new(Role::Key, format!("  {command}")),
        Line::empty(),
        Line::plain(
            "The approver's console has its own database user, which can only look up, \
             approve and refuse.",
        ),
        Line::plain(
            "Both consoles use one temporary database, which is deleted when this console quits.",
        ),
        Line::empty(),
        Line::new(Role::Key, "y").then(" copies the command."),
    ];
    Ok(Reader {
        copied: Some(command.clone()),
        ..Reader::new("The approver's console", lines)
    })
}

/// Shows a page; `y` copies it as Markdown.
pub fn page(page: &Page) -> Reader {
    let mut lines = page.lines().into_iter();
    let title = lines.next().map(|(_, title)| title).unwrap_or_default();
    let line = |(kind, text)| match kind {
        Kind::Title | Kind::Section => Line::new(Role::Heading, text),
        Kind::Body => Line::plain(text),
    };
    Reader {
        copied: Some(page.markdown()),
        ..Reader::new(title, lines.map(line).collect())
    }
}

/// Builds the page that lists the records found for an id.
pub fn found(text: &str, candidates: &[Candidate]) -> Reader {
    let mut lines = vec![
        Line::plain(format!(
            "{} records match {}. Type one of these commands to open a record:",
            candidates.len(),
            safe_value(text)
        )),
        Line::empty(),
    ];
    for candidate in candidates {
        lines.push(
            Line::new(
                Role::Key,
                format!("  :open {} {}", candidate.id.scope, candidate.id.key),
            )
            .and(Role::Dim, format!("   {}", candidate.why)),
        );
    }
    Reader::new("Found", lines)
}
