//! Prints each answer that differs from that of an earlier release, whose binary `UNSTUCK_EARLIER_BINARY` names.

use std::path::PathBuf;

use serde_json::{Value, json};

use super::shop::{Order, Shop};
use super::{items, printed};
use crate::support::command::Place;

/// `elsewhere` keeps the earlier release's saved state apart.
pub fn print_changed_answers(
    shop: &Shop,
    place: &Place,
    elsewhere: &Place,
    tickets: &[(&Order, Value)],
) {
    let Some(earlier) = std::env::var_os("UNSTUCK_EARLIER_BINARY").map(PathBuf::from) else {
        return;
    };
    let ask = |words: &[&str]| -> Value {
        let ran = elsewhere.command_of(&earlier, words).output().unwrap();
        serde_json::from_slice(&ran.stdout).unwrap_or_default()
    };
    let compare = |subject: String, before: Value, now: Value| {
        if before != now {
            println!("CHANGED {subject}: {before} -> {now} | {}", shop.name());
        }
    };
    let plan = ["resume", "--all", "--json"];
    let plans = [ask(&plan), printed(place, &plan)];
    for (order, ticket) in tickets.iter().skip(1) {
        let story = order.story;
        let gist = |one: &Value| json!([one["verdict"], one["next"], one["confidence"]]);
        let before = ask(&["triage", &order.code(), "--lookup", "--json"]);
        compare(format!("ticket of {story:?}"), gist(&before), gist(ticket));
        let [before, now] = plans.each_ref().map(|plan| {
            let own = items(&plan["steps"]).filter(|step| step["order_code"] == order.code());
            own.map(|step| step["step"].clone()).collect()
        });
        compare(format!("plan of {story:?}"), before, now);
    }
    let check = ["check", "--format", "json"];
    let stories: Vec<_> = tickets
        .iter()
        .skip(1)
        .map(|(order, _)| order.story)
        .collect();
    compare(
        format!("check of {stories:?}"),
        ask(&check)["level"].clone(),
        printed(place, &check)["level"].clone(),
    );
}
