//! An operator who does what the product says, and nothing else, until it has nothing more to say.

use serde_json::Value;
use sqlx::ConnectOptions as _;
use store::install;
use store::options::StoreOptions;

use super::gateway::Gateway;
use super::shop::{ChargeState, Provider, Shop, Story};
use super::{attempt_named, findings_in, items, machine, printed, tables};
use crate::support::acting::described;
use crate::support::command::Place;
use crate::support::store::{Ground, Tables, demo};

const MOST_ROUNDS: usize = 8;

const REASON: [&str; 5] = [
    "--act",
    "--reason",
    "The provider's answer is final",
    "--ticket",
    "INC-1",
];

struct Incident {
    shop: Shop,
    ground: Ground,
    gateway: Gateway,
    operator: Place,
    approver: Place,
    /// The names of the attempts for which a refund was sent, once for each time.
    refunds_sent: Vec<String>,
}

/// Panics unless, in the end, every customer has paid what is due and `check` and the report say so.
pub async fn obey_until_the_incident_ends(shop: Shop) {
    let mut incident = Box::pin(Incident::begin(shop)).await;
    assert_eq!(incident.operator.run(&["check"]).code, 2);
    for round in 0..MOST_ROUNDS {
        let before = incident.progress().await;
        incident.resume();
        let findings = incident.send_refunds(round);
        for finding in findings_in(&findings) {
            incident.settle_by_hand(finding).await;
        }
        incident.gateway.show(&incident.shop);
        if incident.progress().await == before {
            break;
        }
    }
    incident.assert_ended().await;
}

impl Incident {
    async fn begin(shop: Shop) -> Self {
        let mut ground = Ground::new(Tables::Plain).await;
        ground.run(&tables::script(&shop)).await;
        let gateway = Gateway::start(&shop).await;
        let schema = format!("{}\n{}", tables::mapping(&shop), tables::finish(&shop));
        let configuration = format!(
            "[environments.demo]\nkind = 'demo'\nschema = 'shop'\n[policy]\nplan_life = '1h'\ncompare_every = '1s'\n{}\n{schema}",
            gateway.section()
        );
        let mut mapping = described(&schema);
        mapping.set_default_provider(&format!("{:?}", shop.provider).to_lowercase());
        let owner = StoreOptions::new(ground.database.admin_options());
        let script = Box::pin(install::generate_install_script(Some(&mapping), &owner)).await;
        Box::pin(install::execute_install_script(
            &owner,
            &script.unwrap(),
            &demo(),
        ))
        .await
        .unwrap();
        let mut person = async |name: &str, role: &str| {
            let login = ground.database.create_login(name, &[role]).await.unwrap();
            let url = ground.database.login_options(&login).to_url_lossy();
            machine(&gateway, url.as_str(), &configuration).with("UNSTUCK_OPERATOR", name)
        };
        let operator = person("kim", "unstuck_operator").await;
        let approver = person("lee", "unstuck_approver").await;
        Self {
            shop,
            ground,
            gateway,
            operator,
            approver,
            refunds_sent: Vec::new(),
        }
    }

    /// Returns a text that changes with every row and charge.
    async fn progress(&mut self) -> String {
        let rows = "SELECT string_agg(p.state || o.state, ' ' ORDER BY p.id) FROM shop.payments p JOIN shop.orders o ON o.id = p.order_id";
        format!("{} {:?}", self.ground.text(rows).await, self.shop.orders)
    }

    fn resume(&self) {
        let planned = printed(&self.operator, &["resume", "--all", "--json"]);
        let Some(plan) = planned["plan"].as_str() else {
            return;
        };
        let apply = [["resume", "--json", "--apply", plan].as_slice(), &REASON].concat();
        let applied = printed(&self.operator, &apply);
        if items(&applied["steps"]).any(|step| step["result"] == "awaiting_approval") {
            let approved = self.approver.run(&["resume", "--approve", plan, "--act"]);
            assert_eq!(approved.code, 0, "{approved:?}");
            printed(&self.operator, &apply);
        }
    }

    /// Sends exactly the refunds of the sheet, and returns the findings. Afterwards the refunds that were pending end.
    fn send_refunds(&mut self, round: usize) -> Value {
        let file = format!("refunds-{round}.csv");
        let findings = printed(&self.operator, &["findings", "--json", "--refunds", &file]);
        let sheet = std::fs::read_to_string(self.operator.path().join(file)).unwrap();
        let pending = self.attempts_in(ChargeState::RefundPending);
        for line in sheet.lines().skip(1) {
            let charge = line.split(',').nth(1).unwrap().trim_matches('"');
            self.refund(attempt_named(&charge.into()));
        }
        for name in pending {
            // The refund of every other order fails at the first try.
            let tries = self
                .refunds_sent
                .iter()
                .filter(|sent| **sent == name)
                .count();
            let fails = tries == 1 && self.order_of(&name).is_multiple_of(2);
            *self.state_of(&name) = if fails {
                ChargeState::RefundFailed
            } else {
                ChargeState::Refunded
            };
        }
        findings
    }

    fn refund(&mut self, name: &str) {
        let sent = match self.shop.provider {
            Provider::Stripe => ChargeState::RefundPending,
            Provider::Mollie | Provider::Razorpay => ChargeState::Refunded,
        };
        let before = std::mem::replace(self.state_of(name), sent);
        assert!(
            matches!(before, ChargeState::Paid | ChargeState::RefundFailed),
            "{name} is {before:?}, and was to be refunded"
        );
        self.refunds_sent.push(name.to_owned());
    }

    /// Does in the application what a finding leaves to a person.
    async fn settle_by_hand(&mut self, finding: &Value) {
        let name = attempt_named(&finding["charge"]).to_owned();
        let number = self.order_of(&name);
        let order = &self.shop.orders[number];
        let (story, code, id) = (order.story, order.code(), order.id());
        let state = *self.state_of(&name);
        let update = |row: &str, order: &str| {
            format!(
                "UPDATE shop.payments SET state = '{row}' WHERE id = 'row_{name}'; UPDATE shop.orders SET state = '{order}' WHERE id = {id}"
            )
        };
        match (finding["kind"].as_str().unwrap(), state) {
            ("hold_left_behind", _) => *self.state_of(&name) = ChargeState::Cancelled,
            ("hold_expiring", _) => {
                *self.state_of(&name) = ChargeState::Paid;
                self.ground.run(&update("paid", "paid")).await;
            }
            ("hold_lapsed", _) => self.ground.run(&update("failed", "cancelled")).await,
            ("disputed" | "charged_back", _) => {
                let words = [
                    ["acknowledge", finding["charge"].as_str().unwrap()].as_slice(),
                    &REASON,
                ]
                .concat();
                let acknowledged = self.operator.run(&words);
                assert_eq!(acknowledged.code, 0, "{acknowledged:?}");
            }
            // A person refunds what no row asked for, and sends a failed refund again, once the ticket is escalated.
            (_, ChargeState::Paid | ChargeState::RefundFailed)
                if state == ChargeState::RefundFailed
                    || matches!(
                        story,
                        Story::PaidButCancelled | Story::CardVerified | Story::PaidByLink
                    ) =>
            {
                let ticket = printed(&self.operator, &["triage", &code, "--lookup", "--json"]);
                if ticket["next"] == "hand_over" {
                    self.refund(&name);
                }
            }
            _ => {}
        }
    }

    async fn assert_ended(&mut self) {
        let check = self.operator.run(&["check"]);
        let findings = self.operator.run(&["findings"]);
        let plan = self.operator.run(&["resume", "--all"]);
        assert_eq!(
            check.code,
            0,
            "{}\n{}{}{}",
            self.shop.name(),
            check.output,
            findings.output,
            plan.output
        );
        let report = self.operator.run(&["report", "--since", "70h"]);
        assert_eq!(report.code, 0, "{}", report.output);
        let paid = "SELECT string_agg(id::text, ' ') FROM shop.orders WHERE state = 'paid'";
        let paid = self.ground.text(paid).await;
        for order in &self.shop.orders {
            let is_paid = paid
                .split(' ')
                .any(|number| number == order.id().to_string());
            // These orders were served, and their money is still held or has gone back.
            let is_waived = matches!(
                order.story,
                Story::Held | Story::Refunded | Story::ChargedBack
            );
            let due = if is_paid && !is_waived {
                order.cents
            } else {
                0
            };
            assert_eq!(order.kept(), due, "{order:?}");
        }
    }

    fn attempts_in(&self, state: ChargeState) -> Vec<String> {
        let attempts = self.shop.attempts().filter(|(_, one)| one.state == state);
        attempts.map(|(_, one)| one.name.clone()).collect()
    }

    fn order_of(&self, name: &str) -> usize {
        let found = self.shop.attempts().find(|(_, one)| one.name == name);
        found.expect(name).0.number
    }

    fn state_of(&mut self, name: &str) -> &mut ChargeState {
        let mut attempts = self
            .shop
            .orders
            .iter_mut()
            .flat_map(|order| &mut order.attempts);
        &mut attempts.find(|one| one.name == name).expect(name).state
    }
}
