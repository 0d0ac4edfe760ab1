//! Two people who hand a record back: one asks, one approves, each on lookups of their own.

use std::time::Duration;

use ::provider::{HttpProvider, ProviderRequestLimits};
use demo::provider::{ChargeResponseDelivery, MockChargeBehaviour};
use demo::service::{DEMO_PROVIDER_NAME, ServiceOptions};
use demo::world::DemoEnvironment;
use engine::clock;
use guard::action::{GuardedChange, RequestedAction};
use guard::approval::{self, ApprovalState};
use guard::log::Outcome;
use guard::plan::{Armed, OperatorInput};
use payments::ids::ProviderName;
use payments::policy::{Policy, ProviderGuarantees};
use payments::time::Seconds;
use unstuck::demo::demo_policy;

use super::shop::{Console, Shop, Stuck, by_hand, pause};

/// The shortest times there are: a second between two lookups, and nothing is under way after the lease.
pub fn brisk() -> (Policy, ProviderGuarantees) {
    let policy = Policy {
        not_found_gap: Seconds(1),
        skew: Seconds(0),
        ..demo_policy()
    };
    (
        policy,
        ProviderGuarantees {
            key_retention: Some(Seconds(86_400)),
            settle: Seconds(0),
            escalate_after: None,
        },
    )
}

/// A service that goes by them; its recoverer serves hand backs and sweeps nothing.
pub fn brisk_service() -> ServiceOptions {
    let (policy, terms) = brisk();
    ServiceOptions {
        policy,
        terms,
        lease: Duration::from_secs(3),
        ..by_hand()
    }
}

/// A record whose call never reached the provider.
pub fn never_arrived() -> MockChargeBehaviour {
    MockChargeBehaviour {
        answer: ChargeResponseDelivery::NeverArrived,
        ..MockChargeBehaviour::default()
    }
}

/// An asker and an approver at their consoles.
pub struct TwoConsoles {
    pub kim: Console,
    pub lee: Console,
}

impl TwoConsoles {
    /// Two logins, two consoles, and a database whose limits are as short as theirs.
    pub async fn at(shop: &mut Shop) -> Self {
        Self::asking(shop, Shop::adapter).await
    }

    /// The same, with another provider to be asked.
    pub async fn asking(shop: &mut Shop, adapter: impl Fn(&Shop) -> HttpProvider) -> Self {
        shop.run("SELECT unstuck.set_limit('absence_gap_s', 1), unstuck.set_limit('settle_s', 0)")
            .await;
        let (asker, approver) = (
            shop.login_in("kim", "unstuck_operator").await,
            shop.login_in("lee", "unstuck_approver").await,
        );
        let console = |name, login| {
            Console::open(
                name,
                Shop::store_options(shop.options(login)),
                adapter(shop),
            )
        };
        let mut two = Self {
            kim: console("kim", &asker).await,
            lee: console("lee", &approver).await,
        };
        for console in [&mut two.kim, &mut two.lee] {
            let (policy, terms) = brisk();
            console.context.policy = policy;
            console.context.terms = [(ProviderName::new(DEMO_PROVIDER_NAME), terms)]
                .into_iter()
                .collect();
        }
        two
    }

    /// The two logins of a demo, and the demo's own times.
    pub async fn in_demo(demo: &DemoEnvironment) -> Self {
        let adapter = || {
            let adapter = ::provider::built_in_adapter("lab")
                .expect("the lab's adapter")
                .with_provider_name(ProviderName::new(DEMO_PROVIDER_NAME));
            let limits = ProviderRequestLimits {
                per_second: 500,
                ..ProviderRequestLimits::default()
            };
            HttpProvider::open(
                adapter.with_base_address(demo.provider_url()),
                &|_| None,
                limits,
            )
            .expect("an adapter")
        };
        Self {
            kim: Console::open(
                "kim",
                Shop::store_options(demo.operator_connect_options()),
                adapter(),
            )
            .await,
            lee: Console::open(
                "lee",
                Shop::store_options(demo.approver_connect_options()),
                adapter(),
            )
            .await,
        }
    }

    /// Everything up to the key that sends it: two lookups apart, asked, approved on the approver's own lookup, and
    /// looked up once more. The records go side by side, so that they wait together.
    pub async fn approved(&mut self, records: &[&Stuck]) -> Vec<Armed> {
        self.kim.settled().await;
        for stuck in records {
            self.kim.look_up(stuck).await;
        }
        pause(self.kim.context.policy.not_found_gap.0).await;
        let mut armed = Vec::new();
        for stuck in records {
            self.kim.look_up(stuck).await;
            self.ask(stuck).await;
            self.approve(stuck).await;
            self.kim.look_up(stuck).await;
            armed.push(
                self.kim
                    .armed(RequestedAction::Resume, stuck)
                    .await
                    .unwrap_or_else(|no| panic!("{stuck:?}: {no}")),
            );
        }
        armed
    }

    async fn ask(&self, stuck: &Stuck) {
        let facts = self.kim.read(stuck).await;
        let plan = self
            .kim
            .plan(RequestedAction::Resume, stuck)
            .await
            .unwrap_or_else(|no| panic!("{stuck:?}: {no}"));
        assert!(
            matches!(plan.planned_change(), GuardedChange::LetRetry { .. }),
            "{:?}",
            plan.planned_change()
        );
        let input = OperatorInput {
            reason: "two lookups found nothing".to_owned(),
            ticket: "INC-2291".to_owned(),
            ..OperatorInput::default()
        };
        let asked = plan
            .request_approval(&facts, &input, &self.kim.context, clock::now())
            .unwrap_or_else(|no| panic!("{no}"));
        done(&self.kim.store.submit_approval_action(asked).await);
    }

    async fn approve(&mut self, stuck: &Stuck) {
        self.lee.look_up(stuck).await;
        let facts = self.lee.read(stuck).await;
        let waiting = facts
            .approvals
            .iter()
            .find(|request| request.state == ApprovalState::Waiting)
            .expect("a request");
        let context = &self.lee.context;
        let phrase =
            approval::approval_phrase(waiting, &facts, context).unwrap_or_else(|no| panic!("{no}"));
        let input = OperatorInput {
            phrase: phrase.display_text().to_owned(),
            ..OperatorInput::default()
        };
        let yes = approval::approve_request(waiting, &facts, &input, context)
            .unwrap_or_else(|no| panic!("{no}"));
        done(&self.lee.store.submit_approval_action(yes).await);
    }

    /// Hands one record back; the number of the hand back.
    pub async fn retry_request(&mut self, stuck: &Stuck) -> i64 {
        let armed = self.approved(&[stuck]).await.remove(0);
        done(&self.kim.act(armed).await.outcome);
        self.kim.read(stuck).await.resumes[0].number.0
    }

    /// Takes it back again.
    pub async fn withdraw(&self, stuck: &Stuck) {
        let resume = self.kim.read(stuck).await.resumes[0].clone();
        let back = approval::withdraw_retry_request(&resume, "", &self.kim.context)
            .unwrap_or_else(|no| panic!("{no}"));
        done(&self.kim.store.submit_approval_action(back).await);
    }
}

#[track_caller]
fn done(outcome: &Outcome) {
    std::assert_matches!(outcome, Outcome::Done { .. });
}
