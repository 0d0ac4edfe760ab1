//! Checks a team's additions to the console: `[runbooks]`, `[filters]` and `[keys]`.

use std::collections::BTreeMap;

use controls::own_keys::CustomKeyBinding;
use monitor::snapshot::Signal;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::Place;

/// The commands that can have a second key. Those that act on payments cannot.
#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum KeyCommand {
    /// Moves down.
    Down,
    /// Moves up.
    Up,
    /// Moves to the first row.
    First,
    /// Moves to the last row.
    Last,
    /// Moves a page down.
    PageDown,
    /// Moves a page up.
    PageUp,
    /// Opens the row under the cursor.
    Open,
    /// Goes back.
    Back,
    /// Filters the list.
    Filter,
    /// Sorts the list.
    Sort,
    /// Opens the next record.
    Next,
    /// Opens the previous record.
    Previous,
    /// Opens tab 1, the overview.
    Overview,
    /// Opens tab 2, the stuck records.
    Stuck,
    /// Opens tab 3, the payments with unknown outcome.
    Unknown,
    /// Opens tab 4, the 409 and 422 responses.
    Conflicts,
    /// Opens tab 5, the rules.
    Rules,
    /// Opens tab 6, the settlement reports.
    Settlement,
    /// Opens tab 7, the support ticket.
    Ticket,
    /// Opens tab 8, the audit log.
    Log,
}

pub fn key_bindings(keys: BTreeMap<KeyCommand, String>, at: &Place<'_>) -> Vec<CustomKeyBinding> {
    let mut bindings = Vec::new();
    for (command, key) in keys {
        let name: &str = command.into();
        let binding = at
            .key(name)
            .check(CustomKeyBinding::parse(name, &key, &bindings));
        bindings.extend(binding);
    }
    bindings
}

pub fn check_filters(filters: &BTreeMap<String, String>, at: &Place<'_>) {
    for (name, filter) in filters {
        if name.contains(char::is_whitespace)
            || filter.split([' ', '!']).any(|term| term.starts_with('@'))
        {
            at.key(name).report("a filter's name must be one word, and its text cannot refer to another filter with @");
        }
    }
}

pub fn runbooks(
    mut runbooks: BTreeMap<String, String>,
    at: &Place<'_>,
) -> BTreeMap<String, String> {
    let mut alarms = Signal::ALL.map(Signal::as_str).to_vec();
    alarms.extend(["409", "422", "5xx", "recoverer", "escalated"]);
    for name in runbooks.keys() {
        let number = name.strip_prefix(|letter: char| letter.is_ascii_uppercase());
        let is_rule = number.is_some_and(|number| number.parse::<u8>().is_ok());
        if !is_rule && !alarms.contains(&name.as_str()) {
            at.key(name).report(format!(
                "the key must be a rule's id, such as I1, or one of: {}",
                alarms.join(", ")
            ));
        }
    }
    if let Some(text) = runbooks.remove("escalated")
        && runbooks.insert("handed_over".to_owned(), text).is_some()
    {
        at.key("handed_over")
            .report("is also set under its second name. Remove one of them");
    }
    runbooks
}
