//! An operator who does what the product says, and nothing else, until it has nothing more to say.

use serde_json::Value;

use super::gateway::Gateway;
use super::shop::{ChargeState, Provider, Shop, Story};
use super::staff::{COMPARE_EVERY, ENVIRONMENT, Staff};
use super::{attempt_named, findings_in, machine, printed, tables, truth, views};
use crate::support::acting::described;
use crate::support::obedient::{ObedientOperator, Outside, service_rows};
use crate::support::store::{Ground, Tables};

const MOST_ROUNDS: usize = 8;

struct Incident {
    shop: Shop,
    ground: Ground,
    gateway: Gateway,
    staff: Staff,
    /// The names of the attempts for which a refund was sent, once for each time.
    refunds_sent: Vec<String>,
    sheets_written: usize,
}

/// Panics unless, in the end, every customer has paid what is due and `check` and the report say so.
pub async fn obey_until_the_incident_ends(shop: Shop) {
    let mut incident = Box::pin(Incident::begin(shop)).await;
    assert_eq!(incident.staff.operator.run(&["check"]).code, 2);
    incident.obey_commands().await;
    incident.assert_ended().await;
}

/// Panics unless all views agree before and after each plan, and after each piece of work outside the product.
pub async fn compare_views_at_every_moment(shop: Shop) {
    println!("{}", shop.name());
    let mut incident = Box::pin(Incident::begin(shop)).await;
    for _ in 0..MOST_ROUNDS {
        let before = incident.progress().await;
        views::assert_views_agree(&incident.staff.operator);
        incident.staff.apply(&incident.staff.plan_all());
        if incident.progress().await != before {
            tokio::time::sleep(COMPARE_EVERY).await;
            views::assert_views_agree(&incident.staff.operator);
        }
        incident.work_outside_the_product().await;
        if incident.progress().await == before {
            break;
        }
    }
}

/// Panics unless obeying the console leaves the rows that obeying the commands leaves in a twin of the shop, and the
/// report and the replies then tell what happened.
pub async fn obey_the_console(shop: Shop) {
    println!("{}", shop.name());
    let mut twin = Box::pin(Incident::begin(shop.clone())).await;
    twin.obey_commands().await;
    let rows = service_rows(&mut twin.ground.other().await).await;

    let mut incident = Box::pin(Incident::begin(shop)).await;
    let owner = incident.ground.other().await;
    let mut operator = ObedientOperator::sit_down(&incident.staff.operator, owner);
    let approver = incident.staff.approver.copy();
    let outside = async || incident.work_outside_the_product().await;
    operator
        .obey_until_rows_are(&rows, &approver, outside)
        .await;
    truth::assert_told_truly(&incident.shop, &incident.staff.operator);
}

impl Incident {
    async fn obey_commands(&mut self) {
        for _ in 0..MOST_ROUNDS {
            let before = self.progress().await;
            self.staff.apply(&self.staff.plan_all());
            self.work_outside_the_product().await;
            if self.progress().await == before {
                break;
            }
        }
    }

    /// Does what people do at the provider and in the application.
    async fn work_outside_the_product(&mut self) -> Outside {
        let before = self.progress().await;
        let findings = self.send_refunds();
        for finding in findings_in(&findings) {
            self.settle_by_hand(finding).await;
        }
        self.gateway.show(&self.shop);
        if self.progress().await == before {
            return Outside::NothingToDo;
        }
        // Until a new comparison is due, a command shows the last one, which does not know of this work.
        tokio::time::sleep(COMPARE_EVERY).await;
        Outside::Worked
    }

    async fn begin(shop: Shop) -> Self {
        let mut ground = Ground::new(Tables::Plain).await;
        ground.run(&tables::script(&shop)).await;
        let gateway = Gateway::start(&shop).await;
        let code = r#"code = "code""#;
        let tables = tables::mapping(&shop).replace(code, &format!("{code}\n{}", truth::EMAIL));
        let schema = format!("{tables}\n{}", tables::finish(&shop));
        let configuration = format!("{ENVIRONMENT}\n{}\n{schema}", gateway.section());
        let mut mapping = described(&schema);
        mapping.set_default_provider(&format!("{:?}", shop.provider).to_lowercase());
        let staff = Staff::install(&mut ground.database, &mapping, |url| {
            machine(&gateway, url, &configuration)
        })
        .await;
        Self {
            shop,
            ground,
            gateway,
            staff,
            refunds_sent: Vec::new(),
            sheets_written: 0,
        }
    }

    /// Returns a text that changes with every row and charge.
    async fn progress(&mut self) -> String {
        let rows = "SELECT string_agg(p.state || o.state, ' ' ORDER BY p.id) FROM shop.payments p JOIN shop.orders o ON o.id = p.order_id";
        format!("{} {:?}", self.ground.text(rows).await, self.shop.orders)
    }

    /// Sends exactly the refunds of the sheet, and returns the findings. Afterwards the refunds that were pending end.
    fn send_refunds(&mut self) -> Value {
        self.sheets_written += 1;
        let file = format!("refunds-{}.csv", self.sheets_written);
        let findings = printed(
            &self.staff.operator,
            &["findings", "--json", "--refunds", &file],
        );
        let sheet = std::fs::read_to_string(self.staff.operator.path().join(file)).unwrap();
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
            ("disputed" | "charged_back", _) => self.staff.acknowledge(finding),
            // A person refunds what no row asked for, and sends a failed refund again, once the ticket is escalated.
            (_, ChargeState::Paid | ChargeState::RefundFailed)
                if state == ChargeState::RefundFailed
                    || matches!(
                        story,
                        Story::PaidButCancelled
                            | Story::CardVerified
                            | Story::PaidByLink
                            | Story::PaidAgainJustNow
                    ) =>
            {
                let ticket = printed(
                    &self.staff.operator,
                    &["triage", &code, "--lookup", "--json"],
                );
                if ticket["next"] == "hand_over" {
                    self.refund(&name);
                }
            }
            _ => {}
        }
    }

    async fn assert_ended(&mut self) {
        let check = self.staff.operator.run(&["check"]);
        let findings = self.staff.operator.run(&["findings"]);
        let plan = self.staff.operator.run(&["resume", "--all"]);
        assert_eq!(
            check.code,
            0,
            "{}\n{}{}{}",
            self.shop.name(),
            check.output,
            findings.output,
            plan.output
        );
        let report = self.staff.operator.run(&["report", "--since", "70h"]);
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
