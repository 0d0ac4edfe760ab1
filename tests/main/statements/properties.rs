//! Right and wrong statements at random, through the commands and the database. `UNSTUCK_STATEMENT_SEEDS` sets how many
//! incidents are tried.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use fastrand::Rng;
use serde_json::json;

use crate::support::acquirer::{AcquirerService, BY_ID, plan_of};
use crate::support::team::setting;

const STUCK: RangeInclusive<u32> = 4..=15;
const ROUNDS: usize = 4;

/// What the acquirer has for a stuck payment. There are only two amounts, so that many wrong statements fit.
#[derive(Debug, Clone, Copy)]
struct Truth {
    cents: u32,
    state: Option<&'static str>,
    names_payment: bool,
    is_stored: bool,
}

impl Truth {
    fn draw(random: &mut Rng) -> Self {
        let states = [
            None,
            Some("DECLINED"),
            Some("REFUNDED"),
            Some("APPROVED"),
            Some("APPROVED"),
        ];
        let state = random.choice(states).unwrap();
        Self {
            cents: random.choice([1000, 2000]).unwrap(),
            state,
            names_payment: random.u8(..3) == 0,
            is_stored: state.is_some() && random.u8(..6) == 0,
        }
    }

    async fn come_about(self, payment: u32, service: &AcquirerService) {
        service.strand(payment, self.cents).await;
        let Some(state) = self.state else {
            return;
        };
        let reference = self.names_payment.then(|| payment.to_string());
        let fields = json!({ "state": state, "merchant_ref": reference });
        service.charge(payment, self.cents, &fields);
        if self.is_stored {
            let store = format!("UPDATE payments SET charge = 'tx_{payment}' WHERE id = {payment}");
            service.sql(&store).await;
        }
    }
}

fn draw_lines(random: &mut Rng) -> String {
    let mut line = |payment| match random.u8(..6) {
        0 => format!("{payment},none"),
        1 | 2 => format!("{payment},tx_{}", random.u32(1..=*STUCK.end())),
        3 | 4 => format!("{payment},tx_{payment}"),
        _ => format!("{payment},"),
    };
    STUCK.map(&mut line).collect::<Vec<_>>().join("\n")
}

async fn assert_safe(service: &AcquirerService, truths: &BTreeMap<u32, Truth>, story: &[String]) {
    for forbidden in [
        "SELECT charge FROM payments WHERE charge IS NOT NULL GROUP BY charge HAVING count(*) > 1",
        "SELECT key FROM unstuck.decision WHERE action NOT IN ('adopt', 'fail', 'not_charged')",
        "SELECT d.key FROM unstuck.decision d LEFT JOIN unstuck.approval_decision a ON a.request = d.approval
            WHERE (a.verdict = 'approved' AND a.operator <> d.operator) IS NOT TRUE",

    ] {
        let found = service.sql(forbidden).await;
        assert!(found.is_empty(), "{forbidden}: {found:?} after {story:#?}");
    }
    for row in service.rows().await {
        if let Some((_, stored)) = row.split_once(" failed tx_") {
            let charge = truths[&stored.parse().unwrap()];
            assert_eq!(charge.state, Some("DECLINED"), "{row} after {story:#?}");
        }
        let Some((payment, owner)) = row.split_once(" paid tx_") else {
            continue;
        };
        let (payment, owner): (u32, u32) = (payment.parse().unwrap(), owner.parse().unwrap());
        let (own, charge) = (truths[&payment], truths[&owner]);
        let is_contradicted = charge.names_payment || charge.is_stored || own.is_stored;
        assert!(
            charge.state == Some("APPROVED")
                && charge.cents == own.cents
                && (owner == payment || !is_contradicted),
            "{row} with {charge:?}, after {story:#?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_statement_shares_a_charge_overrules_the_provider_retries_or_lacks_an_approver() {
    let mut finished = 0;
    for seed in 0..setting("UNSTUCK_STATEMENT_SEEDS", 2) {
        let mut random = Rng::with_seed(seed);
        let service = AcquirerService::start(BY_ID).await;
        let mut truths = BTreeMap::new();
        for payment in STUCK {
            let truth = Truth::draw(&mut random);
            truth.come_about(payment, &service).await;
            truths.insert(payment, truth);
        }
        // All plans are made before any is applied, so that they compete for the same charges.
        let mut story = vec![format!("seed {seed}")];
        let mut plans = Vec::new();
        for _ in 0..ROUNDS {
            story.push(draw_lines(&mut random));
            plans.extend(plan_of(&service.state(story.last().unwrap())));
        }
        for plan in &plans {
            let before = service.rows().await;
            service.apply(plan);
            assert_eq!(service.rows().await, before, "{story:#?}");
            if random.u8(..4) > 0 {
                service.approve(plan);
            }
            service.apply(plan);
            assert_safe(&service, &truths, &story).await;
        }
        finished += service.sql("SELECT key FROM unstuck.decision").await.len();
    }
    assert!(finished > 0, "no statement was ever applied");
}
