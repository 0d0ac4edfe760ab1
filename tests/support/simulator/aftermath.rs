//! An incident that does not stand still. Webhooks, acknowledgements, refund sheets, their payment and resumes happen
//! in an order that the seed draws, and three properties have to hold throughout:
//!
//! 1. A resume that a ticket or the report advises can be planned.
//! 2. All sheets together never refund more than was overpaid.
//! 3. The report never says Closed beside an alarm, or while a customer has paid too much.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use fastrand::Rng;
use futures_util::{StreamExt as _, stream};
use serde_json::Value;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

use super::gateway::Gateway;
use super::mixed_shop::{MixedShop, PROVIDERS, USUAL_ORDERS};
use super::staff::{COMPARE_EVERY, ENVIRONMENT, Staff};
use super::{attempt_named, findings_in, items, machine, printed};
use crate::support::acting::described;
use crate::support::store::{Ground, Tables};

const SHOPS_AT_ONCE: usize = 4;

#[derive(Debug, Clone)]
enum Event {
    /// The shop hears of the payment with this name.
    Webhook(String),
    Sheet,
    /// Support answers a ticket about this order, and writes its sheet.
    Ticket(usize),
    /// Support settles one finding outside the shop.
    Acknowledgement,
    /// Finance pays every sheet that it has got so far.
    Payout,
    ReportAndResume,
}

/// The occasions on which a property could have failed. A run without one of them would prove nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Occasion {
    AdvisedResume,
    SheetLine,
    Acknowledgement,
    OpenReport,
    ClosedReport,
}

struct SheetLine {
    payment: String,
    order: usize,
    cents: i64,
}

struct Aftermath {
    rng: Rng,
    shop: MixedShop,
    ground: Ground,
    gateways: Vec<Gateway>,
    staff: Staff,
    /// The lines of all sheets by their idempotency key, under which a provider refunds once.
    lines: BTreeMap<String, SheetLine>,
    /// What support has paid back by transfer, for each order with an acknowledgement.
    settled: BTreeMap<usize, i64>,
    story: Vec<String>,
    occasions: Vec<Occasion>,
}

pub async fn play_aftermaths(seeds: Range<u64>) {
    let runs = stream::iter(seeds).map(|seed| async move {
        let run = spawn_blocking(move || Handle::current().block_on(Box::pin(play(seed))));
        run.await.map_err(|panic| format!("seed {seed}: {panic}"))
    });
    let mut counts = BTreeMap::<Occasion, usize>::new();
    let mut failures = Vec::new();
    for run in runs
        .buffer_unordered(SHOPS_AT_ONCE)
        .collect::<Vec<_>>()
        .await
    {
        match run {
            Ok(occasions) => {
                for occasion in occasions {
                    *counts.entry(occasion).or_default() += 1;
                }
            }
            Err(failure) => failures.push(failure),
        }
    }
    println!("{counts:?}");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    for needed in [
        Occasion::AdvisedResume,
        Occasion::SheetLine,
        Occasion::Acknowledgement,
        Occasion::OpenReport,
        Occasion::ClosedReport,
    ] {
        assert!(counts.contains_key(&needed), "no seed had {needed:?}");
    }
}

async fn play(seed: u64) -> Vec<Occasion> {
    let mut aftermath = Box::pin(Aftermath::begin(seed)).await;
    for event in aftermath.draw_events() {
        aftermath.happen(event).await;
    }
    aftermath.close();
    aftermath.occasions
}

impl Aftermath {
    async fn begin(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let shop = MixedShop::draw(&mut rng);
        let mut ground = Ground::new(Tables::Plain).await;
        ground.run(&shop.script()).await;
        let [stripe, mollie] = PROVIDERS.map(|provider| shop.at(provider));
        let (stripe, mollie) = (Gateway::start(&stripe).await, Gateway::start(&mollie).await);
        let sections = [
            ENVIRONMENT.to_owned(),
            stripe.section(),
            mollie.section().replace("'KEY'", "'MOLLIE_KEY'"),
            shop.mapping(),
        ];
        let staff = Staff::install(&mut ground.database, &described(&shop.mapping()), |url| {
            machine(&stripe, url, &sections.join("\n")).with("MOLLIE_KEY", "test_1")
        })
        .await;
        let story = shop.payments.iter().skip(USUAL_ORDERS).map(|payment| {
            let total = shop.orders[payment.order].cents;
            format!(
                "{} {:?} {}/{total} {}",
                payment.name, payment.method, payment.cents, payment.status
            )
        });
        Self {
            story: story.collect(),
            rng,
            shop,
            ground,
            gateways: vec![stripe, mollie],
            staff,
            lines: BTreeMap::new(),
            settled: BTreeMap::new(),
            occasions: Vec::new(),
        }
    }

    /// Draws the events. The last ones are those of a team that wants to close the incident.
    fn draw_events(&mut self) -> Vec<Event> {
        let order = self.rng.usize(USUAL_ORDERS..self.shop.orders.len());
        let mut events = vec![
            Event::Sheet,
            Event::Ticket(order),
            Event::Acknowledgement,
            Event::Payout,
            Event::ReportAndResume,
        ];
        for payment in &self.shop.payments {
            if payment.status != "paid" && self.rng.u8(..4) > 0 {
                events.push(Event::Webhook(payment.name.clone()));
            }
        }
        self.rng.shuffle(&mut events);
        events.extend([Event::Sheet, Event::Payout]);
        events
    }

    async fn happen(&mut self, event: Event) {
        self.story.push(format!("{event:?}"));
        match event {
            Event::Webhook(name) => {
                let payment = self.shop.payment(&name);
                payment.status = "paid";
                self.ground.run(&payment.webhook()).await;
            }
            Event::Sheet => {
                self.write_sheet(&["findings"]);
            }
            Event::Ticket(order) => self.answer_ticket(order),
            Event::Acknowledgement => {
                let findings = self.findings();
                if let Some(finding) = self.rng.choice(&findings) {
                    self.settle(finding);
                }
            }
            Event::Payout => self.pay_sheets(),
            Event::ReportAndResume => {
                let planned = self.report();
                self.staff.apply(&planned.unwrap_or_default());
            }
        }
    }

    #[track_caller]
    fn require(&self, holds: bool, otherwise: &str) {
        assert!(holds, "{otherwise}. After: {}", self.story.join("; "));
    }

    /// Runs a command that writes a sheet on either machine, and gives the sheet to finance.
    fn write_sheet(&mut self, command: &[&str]) {
        let place = if self.rng.bool() {
            &self.staff.operator
        } else {
            &self.staff.approver
        };
        let file = format!("refunds-{}.csv", self.story.len());
        let ran = place.run(&[command, &["--refunds", &file]].concat());
        let sheet = std::fs::read_to_string(place.path().join(file))
            .unwrap_or_else(|_| panic!("no sheet: {ran:?}"));
        for line in sheet.lines().skip(1) {
            let cells: Vec<&str> = line.split(',').map(|cell| cell.trim_matches('"')).collect();
            let payment = attempt_named(&cells[1].into()).to_owned();
            let order = self.shop.payment(&payment).order;
            let cents = cells[2].replace('.', "").parse().unwrap();
            self.story.push(format!("refund {cents} of {payment}"));
            self.occasions.push(Occasion::SheetLine);
            self.lines.insert(
                cells[4].to_owned(),
                SheetLine {
                    payment,
                    order,
                    cents,
                },
            );
            let returned = self.on_sheets(order) + self.settled.get(&order).unwrap_or(&0);
            let overpaid = self.shop.overpaid(order);
            self.require(
                returned <= overpaid,
                &format!("order {order} gets {returned} back, and {overpaid} was overpaid"),
            );
        }
    }

    fn on_sheets(&self, order: usize) -> i64 {
        self.lines
            .values()
            .filter(|line| line.order == order)
            .map(|line| line.cents)
            .sum()
    }

    fn pay_sheets(&mut self) {
        for line in self.lines.values() {
            let payment = self.shop.payment(&line.payment);
            assert_eq!(
                line.cents, payment.cents,
                "only whole payments are repeated"
            );
            payment.is_refunded = true;
        }
        for (gateway, provider) in self.gateways.iter().zip(PROVIDERS) {
            gateway.show(&self.shop.at(provider));
        }
    }

    fn answer_ticket(&mut self, order: usize) {
        let code = self.shop.orders[order].code();
        let ticket = printed(
            &self.staff.operator,
            &["triage", &code, "--lookup", "--json"],
        );
        if ticket["verdict"] == "charged_twice" {
            self.write_sheet(&["triage", &code]);
        }
        if ticket["next"] == "resume" {
            self.occasions.push(Occasion::AdvisedResume);
            let can_plan = self
                .shop
                .payments_of(order)
                .any(|payment| self.can_plan(&format!("row_{}", payment.name)));
            self.require(
                can_plan,
                &format!("the ticket of order {order} advises a resume that cannot be planned"),
            );
        }
    }

    /// Lists the findings once a new comparison is due. The last one may still show a charge that finance has
    /// refunded since, which can no longer be acknowledged.
    fn findings(&self) -> Vec<Value> {
        std::thread::sleep(COMPARE_EVERY);
        findings_in(&printed(&self.staff.operator, &["findings", "--json"]))
            .cloned()
            .collect()
    }

    /// Acknowledges what only a person can end, after which nothing may keep the report open.
    fn close(&mut self) {
        for finding in self.findings() {
            self.settle(&finding);
        }
        let mut report = printed(&self.staff.operator, &["report", "--json"]);
        // A gift card's part of an order that stays unpaid has no charge, so only the report names it.
        let problems = report["problems"].clone();
        for problem in items(&problems).filter_map(Value::as_str) {
            if problem.starts_with("Rule I17")
                && let Some((_, row)) = problem.split_once("unstuck acknowledge ")
            {
                let words = [
                    "acknowledge",
                    row.trim_end_matches('.'),
                    "--act",
                    "--reason",
                    "The gift card was restored",
                    "--ticket",
                    "INC-1",
                ];
                let ran = self.staff.operator.run(&words);
                self.require(
                    ran.code == 0,
                    &format!("the report's advice fails: {ran:?}"),
                );
                report = printed(&self.staff.operator, &["report", "--json"]);
            }
        }
        self.require(
            report["closed"] == true,
            &format!(
                "the report stays open for {} and {}",
                report["open"], report["problems"]
            ),
        );
        self.occasions.push(Occasion::ClosedReport);
        self.require_nothing_open();
    }

    fn can_plan(&self, row: &str) -> bool {
        printed(&self.staff.operator, &["resume", "payment", row, "--json"])["plan"].is_string()
    }

    /// Acknowledges a finding. A double charge is first paid back by transfer, unless finance already has its order.
    fn settle(&mut self, finding: &Value) {
        let name = attempt_named(&finding["charge"]);
        let order = self.shop.payment(name).order;
        let is_paid_back = finding["kind"] == "charged_twice" && self.on_sheets(order) == 0;
        let cents = if is_paid_back {
            finding["money"]["minor"].as_i64().unwrap()
        } else {
            0
        };
        self.story.push(format!(
            "{} of {name} is settled with {cents}",
            finding["kind"]
        ));
        self.staff.acknowledge(finding);
        *self.settled.entry(order).or_default() += cents;
        self.occasions.push(Occasion::Acknowledgement);
    }

    /// Writes the report and tests what it says. Returns the plan for all payments, if it advises any resume.
    fn report(&mut self) -> Option<Value> {
        let report = printed(&self.staff.operator, &["report", "--json"]);
        if report["closed"] == true {
            self.occasions.push(Occasion::ClosedReport);
            self.require_nothing_open();
        } else {
            self.occasions.push(Occasion::OpenReport);
        }
        let advised: BTreeSet<&str> = items(&report["payments"])
            .filter(|payment| {
                payment["next"]
                    .as_str()
                    .is_some_and(|next| next.contains("resume"))
            })
            .map(|payment| payment["key"].as_str().unwrap())
            .collect();
        if advised.is_empty() {
            return None;
        }
        let planned = self.staff.plan_all();
        for row in advised {
            self.occasions.push(Occasion::AdvisedResume);
            // A plan for all payments leaves corrections for later.
            let is_planned =
                items(&planned["steps"]).any(|step| step["key"] == row && step["planned"] == true);
            self.require(
                is_planned || self.can_plan(row),
                &format!("the report advises a resume of {row} that cannot be planned"),
            );
        }
        Some(planned)
    }

    fn require_nothing_open(&self) {
        let check = self.staff.operator.run(&["check"]);
        self.require(
            check.code == 0,
            &format!("Closed stands beside {}", check.output),
        );
        for order in (0..self.shop.orders.len()).filter(|order| !self.settled.contains_key(order)) {
            let refunded: i64 = self
                .shop
                .payments_of(order)
                .filter(|payment| payment.is_refunded)
                .map(|payment| payment.cents)
                .sum();
            self.require(
                refunded == self.shop.overpaid(order),
                &format!("Closed, although order {order} is still overpaid"),
            );
        }
    }
}
