//! Compares what managers and customers are told at the end of an incident with what really happened.

use payments::money::Money;

use super::printed;
use super::shop::{ChargeState, Order, Provider, Shop, Story};
use crate::support::command::Place;

/// The line that gives each order of a simulated shop a customer of its own.
pub const EMAIL: &str = r#"email = { sql = "lower(t.code) || '@example.com'" }"#;

/// One line of the list of customers.
#[derive(Debug)]
struct Customer<'t> {
    email: &'t str,
    order: &'t str,
    state: &'t str,
    refunded: &'t str,
}

/// Panics unless the report's count and money, each line of its list of customers and each reply are true.
pub fn assert_told_truly(shop: &Shop, place: &Place) {
    let words = ["report", "--since", "70h", "--customers", "customers.csv"];
    let report = place.run(&words).output;
    let list = std::fs::read_to_string(place.path().join("customers.csv")).unwrap();
    let customers: Vec<Customer<'_>> = list.lines().skip(1).map(Customer::read).collect();

    let mut faults = faults_of_summary(shop, &report);
    for order in &shop.orders {
        let code = order.code();
        let lines: Vec<_> = customers.iter().filter(|line| line.order == code).collect();
        let ticket = printed(place, &["triage", &code, "--lookup", "--json"]);
        let reply = ticket["customer_text"].as_str().unwrap();
        if let Err(why) = check_lines(shop, order, &lines) {
            faults.push(format!("{code} {:?}: {why}: {lines:?}", order.story));
        }
        if let Err(why) = check_reply(order, reply) {
            faults.push(format!("{code} {:?}: {why}: {reply}", order.story));
        }
    }
    let is_known = |line: &&Customer<'_>| shop.orders.iter().any(|own| own.code() == line.order);
    let strangers = customers.iter().filter(|line| !is_known(line));
    faults.extend(strangers.map(|line| format!("no such order: {line:?}")));
    assert!(
        faults.is_empty(),
        "{}: {faults:#?}\n{report}\n{list}",
        shop.name()
    );
}

impl<'t> Customer<'t> {
    /// Every cell is quoted, and none has a quote inside.
    fn read(line: &'t str) -> Self {
        let cells: Vec<&str> = line.split('"').skip(1).step_by(2).collect();
        Self {
            email: cells[0],
            order: cells[2],
            state: cells[6],
            refunded: cells[7],
        }
    }
}

fn needed_attention(order: &Order) -> bool {
    order.story.exit_code() != 0
}

fn is_paid(order: &Order) -> bool {
    order.kept() >= order.cents
}

/// A payment that has failed at Razorpay can be authorised for three days, and no simulated attempt is older.
fn may_still_be_authorised(shop: &Shop, order: &Order) -> bool {
    let mut attempts = order.attempts.iter();
    shop.provider == Provider::Razorpay
        && attempts.any(|attempt| attempt.state == ChargeState::Cancelled)
}

fn refunded(order: &Order) -> i64 {
    let attempts = order.attempts.iter();
    let refunded = attempts.filter(|attempt| attempt.state == ChargeState::Refunded);
    refunded.map(|attempt| attempt.cents).sum()
}

fn faults_of_summary(shop: &Shop, report: &str) -> Vec<String> {
    let affected = || shop.orders.iter().filter(|order| needed_attention(order));
    let (count, cents) = (
        affected().count(),
        affected().map(|order| order.cents).sum(),
    );
    let s = if count == 1 { "" } else { "s" };
    let money = Money::new(cents, "EUR");
    [
        format!("What happened: {count} purchase{s} needed attention: "),
        format!("money: {count} customer{s}. The purchases, paid or not, are for {money}."),
        "Status: Closed.".to_owned(),
    ]
    .into_iter()
    .filter(|words| !report.contains(words))
    .map(|words| format!("the report lacks: {words}"))
    .collect()
}

fn check_lines(shop: &Shop, order: &Order, lines: &[&Customer<'_>]) -> Result<(), &'static str> {
    let was_doubled = order.extra_charge().is_some() || order.story == Story::OldDoubleRefunded;
    let line = match lines {
        [] if needed_attention(order) => return Err("it has no line"),
        [] => return Ok(()),
        [_] if !needed_attention(order) && !was_doubled => return Err("it was not affected"),
        [line] => line,
        [_, _, ..] => return Err("it has several lines"),
    };
    if line.email != format!("{}@example.com", order.code().to_lowercase()) {
        return Err("this is not its customer");
    }
    let is_disputed = matches!(order.story, Story::Disputed | Story::ChargedBack);
    let truth = if is_disputed {
        "finished, but"
    } else if is_paid(order) {
        "paid, confirmed"
    } else if may_still_be_authorised(shop, order) {
        "finished, but not confirmed"
    } else {
        "not paid, confirmed"
    };
    if !line.state.starts_with(truth) {
        return Err("its state is untrue");
    }
    let refund = Money::new(refunded(order), "EUR").to_string();
    let may_be_empty = !was_doubled && line.refunded.is_empty();
    if line.refunded != refund && !may_be_empty {
        return Err("its refund is untrue");
    }
    Ok(())
}

fn check_reply(order: &Order, reply: &str) -> Result<(), &'static str> {
    let has = |words| reply.contains(words);
    if !reply.contains(&order.code()) {
        return Err("it does not name the order");
    }
    // Money that is only held, or that a bank may take back or has, is no settled matter.
    let is_settled = !matches!(
        order.story,
        Story::Held | Story::Disputed | Story::ChargedBack
    );
    if has(" is paid.") != is_paid(order) && (is_settled || has(" is paid.")) {
        return Err("it does not say truly whether the order is paid");
    }
    if (has("is not paid") || has("can pay again")) && order.kept() > 0 {
        return Err("the customer has paid");
    }
    if (has("refund") || has("went back")) && refunded(order) == 0 && is_settled {
        return Err("nobody has made that refund");
    }
    if has("We will write to you") && is_settled {
        return Err("nobody is looking into it any more");
    }
    Ok(())
}
