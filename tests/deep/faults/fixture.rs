//! One database and one provider, records made for one action each, and what is true of a record afterwards.

use console::effect::{BulkPaymentTask, ReviewSubject};
use console::msg::BulkTaskResponse;
use demo::cluster::DatabaseLogin;
use demo::provider::{MockChargeBehaviour, ProviderControl};
use guard::log::Outcome;
use guard::plan::OperatorInput;
use guard::saved_plan::ApprovalVerdict;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, PgConnection};
use store::options::StoreOptions;
use store::schema::install;

use super::actions::{Action, NOTHING_FOUND, RECORD, SIBLING, Truth};
use super::worker::{self, Deed, Order, WorkerSettings, act};
use crate::support::acting::described;
use crate::support::cluster::shared;
use crate::support::shop::{Console, Shop, Stuck, by_hand, call};
use crate::support::store::demo;

/// Where everything is played.
pub struct Fixture {
    pub shop: Shop,
    pub admin: PgConnection,
    pub server: u16,
    pub retention: u64,
    pub mapping: Option<String>,
    kim: (DatabaseLogin, Console, PgConnection),
    lee: (DatabaseLogin, Console, PgConnection),
    client: reqwest::Client,
    made: usize,
}

/// Tables that are added to the demo's, and a mapping named `shop` that replaces the built-in one.
pub struct OwnSchema {
    pub tables: &'static str,
    pub mapping: String,
}

/// What the database says of a record.
#[derive(Debug, PartialEq, Eq)]
pub struct Facts {
    /// How often the action came to pass.
    pub effect: i64,
    /// How often the log says so.
    pub logged_done: i64,
    /// Intents without an outcome.
    pub open: Vec<i64>,
    /// The record's status.
    pub record: String,
    /// `status ref` of the payments of its key.
    pub payment: String,
}

impl Fixture {
    /// `None` on a server that has no loopback port of ours.
    pub async fn open(purpose: &str, retention: u64) -> Option<Self> {
        Box::pin(Self::open_with(purpose, retention, None)).await
    }

    pub async fn open_with(purpose: &str, retention: u64, own: Option<OwnSchema>) -> Option<Self> {
        let (server, _) = shared().await.tcp_port_and_password()?;
        let mut shop = Shop::open(
            purpose,
            demo::service::ServiceOptions {
                pods: 1,
                connections: 1,
                ..by_hand()
            },
        )
        .await;
        // Whoever takes up what is handed back comes when the rounds are over.
        shop.service.kill_recovery_worker();
        if let Some(own) = &own {
            shop.run(own.tables).await;
            let owner = StoreOptions::new(shop.database.admin_options());
            let mapping = described(&own.mapping);
            let script = Box::pin(install::generate_install_script(Some(&mapping), &owner)).await;
            Box::pin(install::execute_install_script(
                &owner,
                &script.expect("a script"),
                &demo(),
            ))
            .await
            .expect("the installation");
        }
        let mapping = own.map(|own| own.mapping);
        let mut admin = shop.admin().await;
        for (limit, value) in [
            ("act_window_s", 3_600),
            ("settle_s", 0),
            ("max_key_retention_s", retention),
        ] {
            let set = sqlx::query("SELECT unstuck.set_limit($1, $2)")
                .bind(limit)
                .bind(i64::try_from(value).unwrap_or(0));
            set.execute(&mut admin).await.expect("a limit");
        }
        let kim = shop.login("kim").await;
        let lee = shop
            .database
            .create_login("lee", &["unstuck_approver"])
            .await
            .expect("a login");
        let kim = Box::pin(person(
            &shop,
            server,
            retention,
            mapping.clone(),
            "kim",
            kim,
        ))
        .await;
        let lee = Box::pin(person(
            &shop,
            server,
            retention,
            mapping.clone(),
            "lee",
            lee,
        ))
        .await;
        let client = reqwest::Client::builder()
            .no_proxy()
            .build()
            .expect("a client");
        Some(Self {
            shop,
            admin,
            server,
            retention,
            mapping,
            kim,
            lee,
            client,
            made: 0,
        })
    }

    /// Looks at everything the consoles did, and takes the stage away.
    pub async fn close(self) {
        drop((self.kim, self.lee));
        self.shop.close().await;
    }

    /// The service's recoverer comes, and takes up everything that was handed back: each is charged once.
    pub async fn take_up(&mut self) {
        self.shop.service.restart_recovery_worker();
        let waiting = "SELECT count(*) FROM unstuck.decision WHERE action = 'hand_back' AND state <> 'finished'";
        self.shop.until(waiting, 0).await;
        let handed = "SELECT k.key, k.status, k.order_id, p.status, p.provider_ref FROM unstuck.decision q \
            JOIN idempotency_keys k ON k.key = q.key JOIN payments p ON p.key = q.key WHERE q.action = 'hand_back'";
        let rows: Vec<(String, String, String, String, Option<String>)> = sqlx::query_as(handed)
            .fetch_all(&mut self.admin)
            .await
            .expect("what was left to the service");
        for (key, record, order, payment, charge) in &rows {
            let charges: Vec<String> = self
                .provider_control()
                .list_order_charges(order)
                .into_iter()
                .map(|charge| charge.id)
                .collect();
            assert_eq!(
                (record.as_str(), payment.as_str()),
                ("done", "succeeded"),
                "{key}"
            );
            assert_eq!(
                charges,
                charge.iter().cloned().collect::<Vec<_>>(),
                "{key}: one charge, and the one that is stored"
            );
        }
        println!(
            "{} records were taken up by the recoverer: one charge each",
            rows.len()
        );
        self.shop.service.kill_recovery_worker();
    }

    pub fn provider_control(&self) -> ProviderControl {
        self.shop.provider_control()
    }

    /// The login of a person.
    pub fn login(&self, who: &str) -> &DatabaseLogin {
        if who == "lee" {
            &self.lee.0
        } else {
            &self.kim.0
        }
    }

    /// A record that `action` can be done to.
    pub async fn record(&mut self, action: Action) -> Stuck {
        self.made += 1;
        let key = format!("F{:04}-{}", self.made, action.as_str().replace('_', "-"));
        for statement in RECORD {
            self.run(statement, &key).await;
        }
        let order = format!("ord_{key}");
        let id = payments::ids::RecordId::new("shop-eu", key.clone());
        let stuck = Stuck {
            id,
            order,
            amount: 4_250,
        };
        match action.truth() {
            Truth::Charged => {
                self.charge(
                    &stuck,
                    MockChargeBehaviour {
                        latency: Some(std::time::Duration::ZERO),
                        ..MockChargeBehaviour::default()
                    },
                )
                .await;
            }
            Truth::Declined => {
                let fate = MockChargeBehaviour {
                    latency: Some(std::time::Duration::ZERO),
                    ..MockChargeBehaviour::declined("card_declined")
                };
                self.charge(&stuck, fate).await;
            }
            Truth::Refunded => {
                self.charge(
                    &stuck,
                    MockChargeBehaviour {
                        latency: Some(std::time::Duration::ZERO),
                        ..MockChargeBehaviour::default()
                    },
                )
                .await;
                self.provider_control()
                    .refund(&self.provider_control().list_order_charges(&stuck.order)[0].id);
                self.run(SIBLING, &key).await;
            }
            Truth::Absent => self.run(NOTHING_FOUND, &key).await,
        }
        self.prepare(action, &stuck).await;
        stuck
    }

    /// Makes payments that were charged, and the order that applies one plan for all of them.
    pub async fn group(&mut self, size: usize) -> (Vec<Stuck>, Order) {
        let mut payments = Vec::new();
        for _ in 0..size {
            payments.push(self.record(Action::LookUp).await);
        }
        let order = self.plan(&payments).await;
        (payments, order)
    }

    /// Returns the order that applies one plan for all of these payments.
    pub async fn plan(&mut self, payments: &[Stuck]) -> Order {
        let ids = payments.iter().map(|stuck| stuck.id.clone()).collect();
        let last = self.kim.1.run_group(BulkPaymentTask::Plan(ids)).await.pop();
        let Some(BulkTaskResponse::Planned(draft)) = last else {
            panic!("no plan: {last:?}")
        };
        assert_eq!(draft.plan.steps().len(), payments.len(), "{draft:?}");
        Order::Apply(Box::new(draft.plan))
    }

    /// Requests the approval of a plan, and gives it.
    pub async fn approve(&mut self, order: &Order) {
        let Order::Apply(plan) = order else {
            panic!("no plan: {order:?}")
        };
        Box::pin(worker::apply(&mut self.kim.1, (**plan).clone())).await;
        let (id, _) = plan.encode().expect("an id");
        let approver = &mut self.lee.1;
        let last = approver
            .run_group(BulkPaymentTask::Review(ReviewSubject::Plan(id)))
            .await
            .pop();
        let Some(BulkTaskResponse::Requests(review)) = last else {
            panic!("no requests: {last:?}")
        };
        let phrase = review.confirmation_phrase(&approver.context);
        let input = OperatorInput {
            phrase: phrase.display_text().to_owned(),
            ..OperatorInput::default()
        };
        let decision =
            review.approve_refuse_or_withdraw(ApprovalVerdict::Approve, &input, &approver.context);
        let decision = Box::new(decision.expect("a decision"));
        approver.run_group(BulkPaymentTask::Decide(decision)).await;
    }

    /// Everything that has to be done before `action` can be.
    async fn prepare(&mut self, action: Action, stuck: &Stuck) {
        match action {
            Action::LookUp | Action::Hold | Action::Note | Action::Escalate => {}
            Action::Adopt | Action::Fail | Action::Ask => self.look_up("kim", action, stuck).await,
            Action::Release => self.done("kim", Deed::Hold, stuck).await,
            Action::Refuse | Action::Withdraw | Action::Approve => {
                self.look_up("kim", action, stuck).await;
                self.done("kim", Deed::Ask, stuck).await;
                if action == Action::Approve {
                    self.look_up("lee", action, stuck).await;
                }
            }
            Action::LetRetry | Action::NotCharged | Action::Reverse | Action::TakeBack => {
                self.look_up("kim", action, stuck).await;
                self.done("kim", Deed::Ask, stuck).await;
                self.look_up("lee", action, stuck).await;
                self.done("lee", Deed::Approve, stuck).await;
                self.look_up("kim", action, stuck).await;
                if action == Action::TakeBack {
                    self.done("kim", Deed::Resume, stuck).await;
                }
            }
        }
    }

    async fn done(&mut self, who: &str, deed: Deed, stuck: &Stuck) {
        let person = if who == "lee" {
            &mut self.lee
        } else {
            &mut self.kim
        };
        let outcome = act(&mut person.1, deed, stuck)
            .await
            .unwrap_or_else(|refused| panic!("{deed:?}: {refused}"));
        assert!(
            matches!(outcome, Outcome::Done { .. }),
            "{deed:?} {stuck:?}: {outcome:?}"
        );
    }

    /// Keeps a lookup of this person, with what the provider knows.
    async fn look_up(&mut self, who: &str, action: Action, stuck: &Stuck) {
        let (outcome, observed) = match (
            action.truth(),
            self.provider_control()
                .list_order_charges(&stuck.order)
                .first(),
        ) {
            (Truth::Absent, _) | (_, None) => ("not_found", json!([])),
            (truth, Some(charge)) => {
                let refunded = truth == Truth::Refunded;
                let class = match truth {
                    Truth::Declined => "failed",
                    Truth::Refunded => "reversed",
                    Truth::Charged | Truth::Absent => "succeeded",
                };
                let observed = json!([{
                    "ref": charge.id, "reference": charge.reference, "provider_key": charge.idempotency_key, "order": charge.order_id,
                    "class": class, "raw": class, "amount": charge.amount, "captured": charge.captured,
                    "refunded": if refunded { charge.captured } else { 0 }, "currency": charge.currency, "live": false,
                }]);
                ("found", observed)
            }
        };
        let order = json!({
            "environment": "demo", "operator": who, "scope": stuck.id.scope, "key": stuck.id.key, "reason": "look",
            "evidence": {"provider": "labpay", "started_at": "now", "outcome": outcome, "definitive": true, "observed": observed, "steps": []},
        });
        let person = if who == "lee" {
            &mut self.lee
        } else {
            &mut self.kim
        };
        let answered = call(&mut person.2, "do_evidence", &order).await;
        assert_eq!(answered.outcome, "done", "{answered:?}");
    }

    /// A charge as the pod asked for it.
    pub async fn charge(&self, stuck: &Stuck, fate: MockChargeBehaviour) {
        self.provider_control()
            .set_mock_charge_behaviour(&stuck.order, fate);
        let key = &stuck.id.key;
        let body: Value = json!({"order_id": stuck.order, "reference": format!("pay_{key}"), "amount": stuck.amount, "currency": "EUR"});
        let asked = self
            .client
            .post(format!("{}/v1/charges", self.shop.provider.url()))
            .header("idempotency-key", format!("pay:shop-eu:{key}"))
            .header("user-agent", "payment-service/fixture")
            .json(&body);
        asked.send().await.expect("the provider answers");
    }

    pub async fn run(&mut self, statement: &'static str, key: &str) {
        sqlx::query(statement)
            .bind(key)
            .execute(&mut self.admin)
            .await
            .unwrap_or_else(|error| panic!("{statement}: {error}"));
    }

    /// One number about a record.
    pub async fn number(&mut self, query: &'static str, key: &str) -> i64 {
        sqlx::query_scalar(query)
            .bind(key)
            .fetch_one(&mut self.admin)
            .await
            .expect("a number")
    }

    /// What is true of the record after everything that was done to it.
    pub async fn facts(&mut self, action: Action, stuck: &Stuck) -> Facts {
        let key = stuck.id.key.as_str();
        let query = format!(
            "SELECT ({}), (SELECT count(*) FROM unstuck.action_log WHERE key = $1 AND entry = 'outcome' AND action = $2 AND result = $3), \
             (SELECT coalesce(array_agg(i.id ORDER BY i.id), '{{}}') FROM unstuck.action_log i WHERE i.key = $1 AND i.entry = 'intent' \
               AND NOT EXISTS (SELECT 1 FROM unstuck.action_log o WHERE o.intent_id = i.id)), \
             (SELECT coalesce(string_agg(status, ','), 'lost') FROM idempotency_keys WHERE key = $1), \
             (SELECT coalesce(string_agg(status || ' ' || coalesce(provider_ref, '-'), ', '), 'lost') FROM payments WHERE key = $1)",
            action.effect()
        );
        let done = if action == Action::LookUp {
            "found"
        } else {
            "done"
        };
        let (effect, logged_done, open, record, payment) = sqlx::query_as(AssertSqlSafe(query))
            .bind(key)
            .bind(action.as_str())
            .bind(done)
            .fetch_one(&mut self.admin)
            .await
            .expect("what is true");
        Facts {
            effect,
            logged_done,
            open,
            record,
            payment,
        }
    }

    /// Where somebody would sit who goes by these ports.
    pub fn settings(
        &self,
        who: &str,
        database: u16,
        provider: u16,
        control: String,
    ) -> WorkerSettings {
        let address = address(&self.shop, self.login(who), database);
        let provider = format!("http://127.0.0.1:{provider}");
        WorkerSettings {
            database: address,
            provider,
            control,
            operator: who.to_owned(),
            retention: self.retention,
            mapping: self.mapping.clone(),
        }
    }
}

fn address(shop: &Shop, login: &DatabaseLogin, port: u16) -> String {
    let name = shop.database.name();
    format!(
        "postgres://{}:{}@127.0.0.1:{port}/{name}?sslmode=disable",
        login.name, login.password
    )
}

async fn person(
    shop: &Shop,
    port: u16,
    retention: u64,
    mapping: Option<String>,
    who: &str,
    login: DatabaseLogin,
) -> (DatabaseLogin, Console, PgConnection) {
    let settings = WorkerSettings {
        database: address(shop, &login, port),
        provider: shop.provider.url(),
        control: String::new(),
        operator: who.to_owned(),
        retention,
        mapping,
    };
    let console = worker::open(&settings).await;
    let raw = shop.raw(&login).await;
    (login, console, raw)
}
