//! Asks every view about one moment of an incident. They have to name the same purchases, states and money.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use regex::Regex;
use serde_json::Value;

use super::{items, printed};
use crate::support::command::Place;

/// The number of purchases in each state, and their cents.
type States = BTreeMap<String, (u64, i64)>;

pub fn assert_views_agree(place: &Place) {
    let findings = printed(place, &["findings", "--json"]);
    let states = states_in(&findings["databases"][0]["open_purchases"]);
    let check = printed(place, &["check", "--json"]);
    for (state, (count, _)) in &states {
        let line = check["line"].as_str().unwrap();
        assert!(
            line.contains(&format!("{count} {state}")),
            "{state}: {line}"
        );
    }
    let report = printed(place, &["report", "--since", "70h", "--json"]);
    assert_eq!(states_in(&report["open_purchases"]), states);

    let plan = printed(place, &["resume", "--all", "--json"]);
    let writes =
        |step: &&Value| ["adopt", "fail", "reverse"].contains(&step["step"].as_str().unwrap());
    let planned = orders_in(items(&plan["steps"]).filter(writes));
    let open = orders_in(items(&report["open"]));
    assert!(
        planned.is_subset(&open),
        "{planned:?} have steps, and {open:?} are open"
    );
    assert!(planned.is_empty() || report["closed"] == false, "{report}");

    let listed = printed(place, &["list", "unknown", "--json"]);
    let is_unrecorded = |payment: &&Value| payment["outcome"] == "open_charged";
    let unrecorded = orders_in(items(&report["open"]).filter(is_unrecorded));
    let listed = orders_in(items(&listed["rows"]));
    assert!(
        unrecorded.is_subset(&listed),
        "{unrecorded:?} are not all in {listed:?}"
    );

    let count = number_before(
        " purchases? needs? attention",
        &place.run(&["findings"]).output,
    );
    let planning = place.run(&["resume", "--all"]).output;
    if let Some(in_plan) = number_before(" purchases need attention", &planning) {
        assert_eq!(Some(in_plan), count, "{planning}");
    }
    let mut console = place.console().size(200, 70).start();
    let agrees = console.wait_until(Duration::from_secs(90), |view| {
        let shown = states_on_overview(&view.text());
        states
            .iter()
            .all(|(state, sums)| shown.get(state) == Some(sums))
            .then_some(())
    });
    agrees.unwrap_or_else(|why| panic!("the findings are {states:?}, but {why}"));
}

fn states_in(list: &Value) -> States {
    let state = |group: &Value| {
        let cents = group["money"][0]["minor"].as_i64().unwrap_or(0);
        let name = group["state"].as_str().unwrap().to_owned();
        (name, (group["count"].as_u64().unwrap(), cents))
    };
    items(list).map(state).collect()
}

/// A state has one line for each of its steps.
fn states_on_overview(screen: &str) -> States {
    let line = Regex::new(r"(\d+) ([a-z][a-z ,]*[a-z]) +EUR ([\d,]+)\.(\d\d)").unwrap();
    let mut states = States::new();
    for found in line.captures_iter(screen) {
        let (count, cents) = states.entry(found[2].to_owned()).or_default();
        *count += found[1].parse::<u64>().unwrap();
        *cents += format!("{}{}", found[3].replace(',', ""), &found[4])
            .parse::<i64>()
            .unwrap();
    }
    states
}

fn orders_in<'a>(payments: impl Iterator<Item = &'a Value>) -> BTreeSet<&'a str> {
    payments
        .filter_map(|payment| payment["order_code"].as_str())
        .collect()
}

fn number_before(words: &str, text: &str) -> Option<u64> {
    let found = Regex::new(&format!(r"(\d+){words}"))
        .unwrap()
        .captures(text)?;
    found[1].parse().ok()
}
