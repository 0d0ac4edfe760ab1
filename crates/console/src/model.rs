//! The whole state of the console. `update` changes it and `view` draws it.

use std::collections::BTreeMap;

use crate::data::latest_poll::DataFreshness;
use crate::data::{ConsoleData, ConsoleSettings};
use crate::dialog::Dialog;
use crate::dialog::plan::PlanDialog;
use crate::drill::Drill;
use crate::effect::DialogRunNumber;
use crate::keys::field::TextInputField;
use crate::keys::input::AccidentalKeyFilter;
use crate::navigation::{ConsolePage, NavigationHistory, ScreenId};
use crate::notice::Notice;
use crate::screen::Screens;
use crate::update::panels::PanelSchedule;
use crate::update::pending_tab::PendingTabSwitch;
use controls::key::Chord;
use controls::keymap::KeyBindingScope;
use controls::team::ConsoleUserRole;
use guard::action::RequestedAction;
use guard::log::Outcome;
use payments::evidence::Statement;
use payments::ids::RecordId;
use payments::time::{Instant, Now};

/// The purpose of the line that is being typed.
#[derive(Debug, Clone)]
pub enum LineInputPurpose {
    /// The operator is typing a filter for the list's rows. The value is the previous filter, which Esc restores.
    Filter(String),
    /// The operator is typing a command. The value is how many entries back in the command history the operator has
    /// gone.
    Command(usize),
    /// A search for a customer's payment.
    Find,
}

#[derive(Debug, Clone)]
pub struct LineInput {
    pub typing: LineInputPurpose,
    pub field: TextInputField,
}

/// Whether the console is about to quit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QuitState {
    No,
    /// Ctrl-c was pressed once at the top level, and a second press quits the console.
    AskedOnce,
    /// The console quits as soon as the running action has an outcome.
    WhenSettled,
    Now,
}

#[derive(Debug)]
pub struct Model {
    pub data: ConsoleData,
    pub place: ConsolePage,
    pub past: NavigationHistory,
    pub screens: Screens,
    pub dialog: Option<Dialog>,
    pub line: Option<LineInput>,
    pub pending_tab: Option<PendingTabSwitch>,
    /// The commands typed in this session, the latest last. They may name customers, so they are never saved.
    pub commands: Vec<String>,
    pub notice: Option<Notice>,
    pub input: AccidentalKeyFilter,
    /// The number of times that the operator has tried to delete something in this session, which the console always
    /// refuses.
    pub delete_presses: u32,
    pub leave: QuitState,
    /// The newest run number that was given to a plan dialog.
    pub last_run: DialogRunNumber,
    /// The ticket of the last action, which is prefilled for the next one.
    pub last_ticket: String,
    /// The reason of the last resume, which is prefilled for the next one.
    pub last_reason: String,
    /// What the operator has stated about each payment, which is prefilled when she states it again.
    pub last_statements: BTreeMap<RecordId, Statement>,
    /// The outcome of an action that arrived while quitting. It is printed after the terminal is restored.
    pub last_outcome: Option<(RecordId, RequestedAction, Outcome)>,
    /// The result of a bulk action that ended while quitting. It is printed after the terminal is restored.
    pub last_summary: Option<String>,
    /// The number of refund sheets and reports that are being prepared.
    pub files_in_progress: usize,
    pub drill: Option<Drill>,
    pub panels: PanelSchedule,
}

impl Model {
    /// Creates a console that has no data yet.
    pub fn new(setup: ConsoleSettings) -> Self {
        let mut model = Self {
            place: ConsolePage::Screen(if setup.team.seat == ConsoleUserRole::Support {
                ScreenId::SUPPORT_TICKET
            } else {
                ScreenId::OVERVIEW
            }),
            drill: setup.practice.lesson.as_ref().map(|_| Drill::default()),
            data: ConsoleData::new(setup),
            past: NavigationHistory::default(),
            screens: Screens::default(),
            dialog: None,
            line: None,
            pending_tab: None,
            commands: Vec::new(),
            notice: None,
            input: AccidentalKeyFilter::default(),
            delete_presses: 0,
            leave: QuitState::No,
            last_run: DialogRunNumber::default(),
            last_ticket: String::new(),
            last_reason: String::new(),
            last_statements: BTreeMap::new(),
            last_outcome: None,
            last_summary: None,
            files_in_progress: 0,
            panels: PanelSchedule::default(),
        };
        // Open the box before the first key, because an id without its first letters may match
        // another customer.
        if model.data.setup.team.seat == ConsoleUserRole::Support {
            model.open_search_box();
        }
        model
    }

    /// The plan dialog, if it is open.
    pub fn plan_dialog_if_open(&self) -> Option<&PlanDialog> {
        if let Some(Dialog::Plan(plan)) = &self.dialog {
            Some(plan)
        } else {
            None
        }
    }

    /// Whether nothing is open over the screen, and nothing is being typed.
    pub fn has_no_dialog_or_prompt(&self) -> bool {
        self.dialog.is_none() && self.line.is_none()
    }

    /// Returns the id of the record that a key press acts on, which is the open record or else the one under the
    /// cursor.
    pub fn selected_record_id(&self) -> Option<RecordId> {
        match &self.place {
            ConsolePage::Purchase(id, _) => self.screens.purchase.selected_record_id(id).cloned(),
            ConsolePage::Screen(id) => self.screens.get(*id)?.target(&self.data),
        }
    }

    /// Translates a custom key to its built-in key. Other keys are returned unchanged.
    pub(crate) fn translate_custom_key(&self, chord: Chord) -> Chord {
        let own = self
            .data
            .setup
            .team
            .keys
            .iter()
            .find(|own| own.chord == chord && self.has_no_dialog_or_prompt());
        own.map_or(chord, |own| own.stands_for)
    }

    /// Whether a key is the first character of a search on the ticket screen.
    pub(crate) fn key_starts_ticket_search(&self, chord: Chord, now: Now) -> bool {
        let is_text = |typed: char| typed.is_alphanumeric() || typed == '#';
        chord.typed_char().is_some_and(is_text)
            && self.active_key_scopes(now).first() == Some(&KeyBindingScope::Find)
    }

    /// Returns the active key scopes, innermost first.
    pub fn active_key_scopes(&self, now: Now) -> Vec<KeyBindingScope> {
        let place = match (
            self.dialog.as_ref().map(Dialog::key_binding_scope),
            &self.place,
        ) {
            _ if self.line.is_some() => return vec![KeyBindingScope::Line],
            (Some(scope), _) if scope.accepts_text_input() => return vec![scope],
            (Some(scope), _) => return vec![scope, KeyBindingScope::Moving],
            (None, ConsolePage::Screen(ScreenId::SUPPORT_TICKET)) => KeyBindingScope::Find,
            (None, ConsolePage::Screen(_)) => KeyBindingScope::List,
            (None, ConsolePage::Purchase(..)) => KeyBindingScope::Purchase,
        };
        let lost = matches!(self.data.data_freshness(now), DataFreshness::Lost(_))
            .then_some(KeyBindingScope::Lost);
        lost.into_iter()
            .chain([place, KeyBindingScope::Global, KeyBindingScope::Moving])
            .collect()
    }

    /// Returns the time of the next redraw: the next whole second, the end of a notice, the start of a provider
    /// lookup, or the delayed opening of a tab.
    pub fn next_redraw_time(&self, now: Now) -> Instant {
        let second = chrono::DateTime::from_timestamp(now.0.timestamp().saturating_add(1), 0)
            .unwrap_or(now.0);
        let notice = self.notice.as_ref().map(Notice::expires_at);
        let look_up = self.data.look_up.as_ref().map(|one| one.starts_at);
        [notice, look_up, self.pending_tab.map(|tab| tab.opens_at)]
            .into_iter()
            .flatten()
            .filter(|at| *at > now.0)
            .fold(second, Instant::min)
    }
}
