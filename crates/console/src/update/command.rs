//! The command line, which opens screens and records by name. It never runs a shell or changes a
//! payment.

use crate::data::ConsoleData;
use crate::dialog::acknowledge::{self, AcknowledgeDialog};
use crate::dialog::{Dialog, no_delete, reader};
use crate::drill;
use crate::effect::Effect;
use crate::model::Model;
use crate::navigation::{ConsolePage, ScreenId};
use crate::requests::{DialogToOpen, UiRequests};
use guard::approval::ApprovalState;
use guard::log::RefusedActionEvent;
use payments::ids::RecordId;
use payments::time::Now;

/// The usage and description of every command of the `:` prompt, except the names of the screens.
const COMMANDS: &[(&str, &str)] = &[
    ("open SCOPE KEY", "open a record by its scope and key"),
    (
        "approve HASH",
        "review a pending approval request, given the start of its plan's hash",
    ),
    (
        "acknowledge",
        "stop the selected finding (tab 5 or 6) from raising an alarm; the reason is logged",
    ),
    (
        "find TEXT",
        "find records by order, payment, key, provider id or customer",
    ),
    (
        "second",
        "in a demo: show how to open the approver's console in another terminal",
    ),
    ("learn", "list the drills and show how to start one"),
    ("retention", "explain how old records are removed"),
    ("help", "show this page"),
    ("quit", "quit the console"),
];

/// Returns the first word of every command of the `:` prompt.
pub(crate) fn command_names(model: &Model) -> impl Iterator<Item = &'static str> {
    let others = COMMANDS
        .iter()
        .filter_map(|(command, _)| command.split(' ').next());
    model
        .screens
        .tab_names()
        .into_iter()
        .map(|name| name.word)
        .chain(others)
}

/// Parses an `open SCOPE KEY` command into a record id. Returns `None` for any other command.
pub(crate) fn parse_open_command(text: &str) -> Option<RecordId> {
    let (scope, key) = text
        .trim()
        .strip_prefix("open ")?
        .trim()
        .split_once(char::is_whitespace)?;
    Some(RecordId::new(scope, key.trim()))
}

pub(super) fn run_prompt_command(model: &mut Model, text: &str, now: Now) -> UiRequests {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    let screens = model.screens.tab_names();
    if let Some(name) = screens
        .iter()
        .find(|name| name.word.eq_ignore_ascii_case(word) || name.title.eq_ignore_ascii_case(word))
    {
        return UiRequests::navigate_to(ConsolePage::Screen(name.id));
    }
    match (word, rest.trim()) {
        _ if let Some(id) = parse_open_command(text) => UiRequests::navigate_to(
            ConsolePage::Purchase(id, model.place.underlying_screen_id()),
        ),
        _ if word.eq_ignore_ascii_case("rules") => {
            UiRequests::navigate_to(ConsolePage::Screen(ScreenId::RULES))
        }
        ("open", "") => UiRequests::info_notice(
            "Type :open SCOPE KEY. A key is unique only within its scope.",
            now,
        ),
        ("find", "") => UiRequests::info_notice(
            "Type :find followed by an order, payment, key, provider id or customer.",
            now,
        ),
        ("open" | "find", what) => Effect::Find(what.to_owned()).into(),
        ("approve", hash) => find_approval_by_hash(&model.data, hash)
            .map_or_else(|why| UiRequests::info_notice(why, now), UiRequests::from),
        ("acknowledge", _) => open_acknowledge_dialog(model, now),
        ("help", _) => model.open_text_dialog(reader::help_page(
            &model.data,
            &model.active_key_scopes(now),
            &screens,
            COMMANDS,
        )),
        ("q" | "quit", _) => Effect::Quit.into(),
        ("second", _) => reader::approver_console_help_page(&model.data).map_or_else(
            |why| UiRequests::info_notice(why, now),
            |page| model.open_text_dialog(page),
        ),
        ("learn", _) => model.open_text_dialog(drill::learn::drill_list_page(&model.data)),
        ("retention", _) => UiRequests::info_notice(
            "Only your service's retention job removes old records, after the key's \
             retention period. This console never does.",
            now,
        ),
        _ if no_delete::DELETE_COMMANDS.contains(&word.to_lowercase().as_str()) => {
            model.show_delete_refused_dialog();
            let context = &model.data.setup.context;
            let (operator, environment) =
                (context.operator.clone(), context.environment.name.clone());
            let what = format!(":{text} (deleting does not exist; nothing sent)");
            Effect::Refused(RefusedActionEvent {
                operator,
                environment,
                what,
                target: model.selected_record_id(),
            })
            .into()
        }
        _ => UiRequests::info_notice(
            format!("There is no command :{word}. Press ? for the list of commands."),
            now,
        ),
    }
}

/// Opens the dialog for acknowledging the finding that is open or under the cursor. This sends nothing yet.
fn open_acknowledge_dialog(model: &mut Model, now: Now) -> UiRequests {
    let data = &model.data;
    let subjects = match &model.place {
        ConsolePage::Purchase(id, _) => Vec::from_iter(acknowledge::rowless_finding(data, id)),
        ConsolePage::Screen(ScreenId::OVERVIEW) => acknowledge::leftover_violations(data),
        ConsolePage::Screen(id) => {
            let screen = model.screens.get(*id);
            Vec::from_iter(screen.and_then(|screen| screen.finding(data)))
        }
    };
    if subjects.is_empty() {
        let how =
            "First select a finding: a row of a rule (press 5, then Enter) or a break on tab 6.";
        return UiRequests::info_notice(how, now);
    }
    if let Some(why) = acknowledge::why_cannot_acknowledge(&model.data, now) {
        return UiRequests::show_caution_notice(why, now);
    }
    let dialog = AcknowledgeDialog::new(subjects);
    model.dialog = Some(Dialog::Acknowledge(Box::new(dialog)));
    UiRequests::none()
}

/// Finds the approval request whose plan hash starts with `start`. Pending requests take precedence over closed ones.
fn find_approval_by_hash(data: &ConsoleData, start: &str) -> Result<DialogToOpen, String> {
    let all = data
        .snapshot()
        .and_then(|snapshot| snapshot.approvals.value());
    let all = all
        .ok_or("The approval requests are not available. Tab 8 shows why.")?
        .iter();
    let found = all.filter(|request| {
        request
            .plan_hash
            .as_str()
            .to_ascii_lowercase()
            .starts_with(&start.to_ascii_lowercase())
    });
    let (waiting, over): (Vec<_>, Vec<_>) =
        found.partition(|request| request.state == ApprovalState::Waiting);
    match if waiting.is_empty() && !start.is_empty() {
        &over[..]
    } else {
        &waiting[..]
    } {
        [one] => Ok(DialogToOpen::Approval(one.id.clone(), one.number)),
        _ if start.is_empty() => Err(format!(
            "{} plans are waiting for approval. See tab 8.",
            waiting.len()
        )),
        [] => Err(format!(
            "No approval request has a plan hash that starts with {start}. See tab 8 for \
             pending requests."
        )),
        several => Err(format!(
            "{} plan hashes start with {start}. Type more of the hash, or choose a request \
             on tab 8.",
            several.len()
        )),
    }
}
