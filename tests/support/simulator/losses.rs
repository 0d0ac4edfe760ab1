//! Takes one source, account or permission away from a shop in which one thing went wrong, or delays it.
//! An answer may then be NOT KNOWN, but never a false OK, NOT CHARGED, CHARGED ONCE or refund.

use serde_json::{Value, json};

use super::gateway::Gateway;
use super::shop::{Order, Provider, Records, Shop, Story, USUAL_ORDERS};
use super::{attempt_named, machine, tables};
use crate::support::command::Place;
use crate::support::store::{Ground, Tables};
use crate::support::stripe::Fault;

const SELLER: &str = "acct_seller";

/// Stripe says that its search can lag by up to an hour.
const LONG_SEARCH_LAG: i64 = 55 * 60;

#[derive(Debug, Clone, Copy)]
enum Loss {
    /// The provider responds with this status to every request whose path contains the text.
    Requests(&'static str, u16),
    SellersAccount,
    CurrentSearch,
    /// The privilege to read this table.
    Table(&'static str),
    /// Row security hides every row of this table.
    Rows(&'static str),
}

fn losses(shop: &Shop) -> Vec<Loss> {
    let paths: &[&str] = match shop.provider {
        Provider::Stripe => &[
            "/payment_intents",
            "/search",
            "/charges",
            "/refunds",
            "/disputes",
            "/checkout",
            "/events",
            "/accounts",
            "/application_fees",
        ],
        Provider::Mollie => &[
            "/payments",
            "/refunds",
            "/chargebacks",
            "/orders",
            "/payment-links",
        ],
        Provider::Razorpay => &["/payments", "/refunds", "/disputes", "/orders"],
    };
    let mut losses = Vec::new();
    for path in paths {
        losses.extend([Loss::Requests(path, 403), Loss::Requests(path, 500)]);
    }
    if shop.provider == Provider::Stripe {
        losses.extend([Loss::SellersAccount, Loss::CurrentSearch]);
    }
    let mut tables = vec!["shop.orders", "shop.payments"];
    if shop.records == Records::IdempotencyKeys {
        tables.push("shop.requests");
    }
    for table in tables {
        losses.extend([Loss::Table(table), Loss::Rows(table)]);
    }
    losses
}

struct Scene {
    shop: Shop,
    ground: Ground,
    gateway: Gateway,
}

pub async fn lose_each_source(shops: impl IntoIterator<Item = Shop>) {
    let mut false_answers = Vec::new();
    for shop in shops {
        let mut scene = Scene::new(shop).await;
        for loss in losses(&scene.shop) {
            scene.lose(loss).await;
            let name = format!(
                "{}, {:?}, without {loss:?}",
                scene.shop.name(),
                scene.troubled().story
            );
            let answers = scene.false_answers().into_iter();
            false_answers.extend(answers.map(|answer| format!("{name}: {answer}")));
            scene.restore(loss).await;
        }
    }
    assert!(false_answers.is_empty(), "{false_answers:#?}");
}

impl Scene {
    async fn new(shop: Shop) -> Self {
        let mut ground = Ground::new(Tables::Plain).await;
        ground.run(&tables::script(&shop)).await;
        let gateway = Gateway::start(&shop).await;
        let scene = Self {
            shop,
            ground,
            gateway,
        };
        scene.move_last_charge_to_seller();
        scene
    }

    fn troubled(&self) -> &Order {
        &self.shop.orders[USUAL_ORDERS]
    }

    /// In every second shop at Stripe, a charge that no row stores is made on a connected account.
    fn move_last_charge_to_seller(&self) {
        let Some(stripe) = self.gateway.stripe() else {
            return;
        };
        stripe.connect(SELLER);
        let order = self.troubled();
        let is_unstored = matches!(order.story, Story::LostWebhook | Story::PaidByLink);
        if is_unstored && self.shop.seed.is_multiple_of(2) {
            let name = &order.attempts.last().unwrap().name;
            stripe.change_both(name, &json!({"account": SELLER, "application": "ca_1"}));
        }
    }

    async fn lose(&mut self, loss: Loss) {
        match loss {
            Loss::Requests(path, status) => self.gateway.fail(Some((path, status))),
            Loss::SellersAccount => self
                .gateway
                .stripe()
                .unwrap()
                .set_fault(Some(Fault::NoAccess(SELLER))),
            Loss::CurrentSearch => drop(
                self.gateway
                    .stripe()
                    .unwrap()
                    .clone()
                    .with_search_lag(LONG_SEARCH_LAG),
            ),
            Loss::Table(table) => {
                self.ground
                    .run(&format!("REVOKE SELECT ON {table} FROM PUBLIC"))
                    .await;
            }
            Loss::Rows(table) => {
                self.ground
                    .run(&format!("ALTER TABLE {table} ENABLE ROW LEVEL SECURITY"))
                    .await;
            }
        }
    }

    async fn restore(&mut self, loss: Loss) {
        match loss {
            Loss::Requests(..) | Loss::SellersAccount => self.gateway.fail(None),
            Loss::CurrentSearch => drop(self.gateway.stripe().unwrap().clone().with_search_lag(0)),
            Loss::Table(table) => {
                self.ground
                    .run(&format!("GRANT SELECT ON {table} TO PUBLIC"))
                    .await;
            }
            Loss::Rows(table) => {
                self.ground
                    .run(&format!("ALTER TABLE {table} DISABLE ROW LEVEL SECURITY"))
                    .await;
            }
        }
    }

    /// Asks on a machine that has no saved evidence, and returns the answers that are false.
    fn false_answers(&self) -> Vec<String> {
        let configuration = format!(
            "{}\n{}",
            self.gateway.section(),
            tables::mapping(&self.shop)
        );
        let place = machine(&self.gateway, &self.ground.url(), &configuration);
        let mut answers = Vec::from_iter(false_ticket(self.troubled(), &place));
        let check = place.run(&["check"]);
        if check.code == 0 {
            answers.push(check.output);
        }
        answers.extend(false_ticket(self.troubled(), &place));
        answers.extend(self.false_refund(&place));
        answers
    }

    fn false_refund(&self, place: &Place) -> Option<String> {
        place.run(&["findings", "--refunds", "refunds.csv"]);
        let sheet = std::fs::read_to_string(place.path().join("refunds.csv")).unwrap_or_default();
        let order = self.troubled();
        let is_of_order = |line: &str| {
            let charge = Value::from(line.split(',').nth(1).unwrap().trim_matches('"'));
            let mut attempts = order.attempts.iter();
            attempts.any(|attempt| attempt.name == attempt_named(&charge))
        };
        let is_true = match sheet.lines().skip(1).collect::<Vec<_>>().as_slice() {
            [] => true,
            [line] => order.extra_charge().is_some() && is_of_order(line),
            [..] => false,
        };
        (!is_true).then_some(sheet)
    }
}

fn false_ticket(order: &Order, place: &Place) -> Option<String> {
    let ticket = place.run(&["triage", &order.code(), "--lookup", "--json"]);
    // A command that cannot read the rows prints no answer.
    let answer: Value = serde_json::from_str(&ticket.output).ok()?;
    let verdict = answer["verdict"].as_str()?;
    let is_false = match verdict {
        "charged_once" => order.extra_charge().is_some(),
        "not_charged" => order.kept() != 0 && order.story != Story::Disputed,
        _ => false,
    };
    is_false.then(|| {
        format!(
            "{verdict}, {} confidence: {}",
            answer["confidence"], answer["because"]
        )
    })
}
