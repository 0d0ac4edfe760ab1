//! Asks `check`, `findings`, the Overview, the ticket, the plan and the report about the same orders. They must agree
//! on the state, the amount and the charge to refund.

use serde_json::Value;

use super::shop::{Attempt, Order, Shop};
use super::{attempt_named, findings_in, items, printed};
use crate::support::command::Place;

const DAY: i64 = 86_400;

struct Answers {
    check: Value,
    findings: Value,
    plan: Value,
    report: Value,
}

/// The name of an attempt whose charge is to be refunded, and the amount.
type Refund<'a> = (&'a str, i64);

pub fn disagreements(shop: &Shop, place: &Place, tickets: &[(&Order, Value)]) -> Vec<String> {
    let answers = Answers {
        check: printed(place, &["check", "--format", "json"]),
        findings: printed(place, &["findings", "--json"]),
        plan: printed(place, &["resume", "--all", "--json"]),
        report: printed(place, &["report", "--since", "70h", "--json"]),
    };
    let mut faults = Vec::new();
    for (order, ticket) in tickets {
        let name = format!("{}: {} {:?}", shop.name(), order.code(), order.story);
        let own = about_order(&answers, order, ticket).into_iter();
        faults.extend(own.map(|fault| format!("{name}: {fault}")));
    }
    let extra = shop.orders.iter().filter_map(Order::extra_charge);
    let too_much: i64 = extra.map(|one| one.cents).sum();
    let alarm =
        items(&answers.check["alarms"]).find(|one| one["key"].as_str().unwrap().ends_with("/P2"));
    if alarm.map_or(0, |one| one["money"][0]["minor"].as_i64().unwrap()) != too_much {
        faults.push(format!(
            "{}: check has {alarm:?}, and {too_much} is too much",
            shop.name()
        ));
    }
    if (answers.report["closed"] == true) != (answers.check["level"] == "ok") {
        faults.push(format!(
            "{}: {} but {}",
            shop.name(),
            answers.check["alarms"],
            answers.report
        ));
    }
    if too_much > 0 && faults.is_empty() {
        let mut console = place.console().size(200, 70).start();
        let amounts = regex::Regex::new(r"charged twice +EUR (\d+)\.00").unwrap();
        let shown = |screen: &str| -> i64 {
            amounts
                .captures_iter(screen)
                .map(|one| one[1].parse::<i64>().unwrap() * 100)
                .sum()
        };
        let agrees = console.wait_until(std::time::Duration::from_secs(90), |view| {
            (shown(&view.text()) == too_much).then_some(())
        });
        faults.extend(
            agrees
                .err()
                .map(|why| format!("{}: {too_much} is too much, but {why}", shop.name())),
        );
    }
    faults
}

fn about_order(answers: &Answers, order: &Order, ticket: &Value) -> Vec<String> {
    let is_own = |id: &Value| {
        order
            .attempts
            .iter()
            .any(|one| one.name == attempt_named(id))
    };
    let has_code = |item: &&Value| item["order_code"] == order.code();
    let findings: Vec<&Value> = findings_in(&answers.findings)
        .filter(|one| is_own(&one["charge"]))
        .collect();
    let twice = findings
        .iter()
        .copied()
        .filter(|one| one["kind"] == "charged_twice");
    let owed = items(&answers.report["refunds_owed"]).filter(|one| is_own(&one["charge"]));
    let truth: Vec<Refund<'_>> = (order.extra_charge().into_iter())
        .map(|one| (one.name.as_str(), one.cents))
        .collect();
    let mut faults = Vec::new();
    // A person decides about charges that lie more than a day apart, so only the finding shows the second one.
    let is_far_apart = |extra: &Attempt| order.attempts[0].seconds_ago - extra.seconds_ago > DAY;
    let is_left_to_person = order.extra_charge().is_some_and(is_far_apart);
    let to_refund = if is_left_to_person { &[] } else { &truth[..] };
    for (who, named, truth) in [
        ("findings", refunds(twice), &truth[..]),
        (
            "the ticket",
            refunds(items(&ticket["give_back"])),
            to_refund,
        ),
        ("the report", refunds(owed), to_refund),
    ] {
        if named != truth {
            faults.push(format!("{who} would refund {named:?}, and not {truth:?}"));
        }
    }
    let is_in_trouble = order.story.exit_code() != 0;
    let is_open = items(&answers.report["refunds_owed"]).any(|one| is_own(&one["charge"]))
        || items(&answers.report["open"]).any(|one| has_code(&one))
        || items(&answers.report["problems"]).any(|one| {
            one.as_str()
                .unwrap()
                .contains(&format!("_{}", order.attempts[0].name))
        });
    if findings.is_empty() == is_in_trouble || is_open != is_in_trouble {
        faults.push(format!(
            "its findings are {findings:?}, and open in the report is {is_open}"
        ));
    }
    for step in items(&answers.plan["steps"]).filter(has_code) {
        let detail = step["detail"].as_str().unwrap_or_default();
        let is_right = match order.extra_charge() {
            Some(extra) => step["step"] == "refuse" && detail.contains(&extra.name),
            None => {
                !detail.contains("double charge")
                    && (step["step"] != "adopt" || ticket["verdict"] == "paid_not_recorded")
            }
        };
        if !is_right {
            faults.push(format!("the plan has {step}"));
        }
    }
    faults
}

fn refunds<'a>(listed: impl Iterator<Item = &'a Value>) -> Vec<Refund<'a>> {
    let refund = |one: &'a Value| {
        let minor = one["money"]["minor"]
            .as_i64()
            .or(one["amount_minor"].as_i64());
        (attempt_named(&one["charge"]), minor.unwrap())
    };
    listed.map(refund).collect()
}
