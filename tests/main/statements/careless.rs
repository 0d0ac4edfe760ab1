//! An operator who shifts, swaps, repeats and omits lines, beside an approver who approves everything.
//! `UNSTUCK_STATEMENT_SEEDS` sets how many incidents are tried.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use fastrand::Rng;
use serde_json::{Value, json};

use crate::main::providers::two_providers::with_second_provider;
use crate::support::acquirer::{AcquirerService, BY_ID, WITH_ZONE, plan_of};
use crate::support::keyed_service::SENT;
use crate::support::stripe::{intent, seconds_ago, with_fields};
use crate::support::team::setting;

const ROUNDS: usize = 3;

/// The price of each stuck payment, and whether it was charged.
type Truth = BTreeMap<u32, (u32, bool)>;

async fn strand(service: &AcquirerService, random: &mut Rng) -> Truth {
    let mut truth = Truth::new();
    for payment in 4..=15 {
        let (cents, is_charged) = (random.choice([1990, 2990]).unwrap(), random.u8(..4) > 0);
        service.strand(payment, cents).await;
        let began = service.delay(payment, i64::from(payment) * 15).await;
        if is_charged {
            service.charge(
                payment,
                cents,
                &json!({ "time": began + TimeDelta::seconds(1) }),
            );
        }
        truth.insert(payment, (cents, is_charged));
    }
    truth
}

/// Returns the right column of charges with up to two slips.
fn careless_column(truth: &Truth, random: &mut Rng) -> Vec<String> {
    let right = |(payment, (_, is_charged)): (&u32, &(u32, bool))| {
        if *is_charged {
            format!("tx_{payment}")
        } else {
            "none".to_owned()
        }
    };
    let mut column: Vec<String> = truth.iter().map(right).collect();
    for _ in 0..random.usize(..=2) {
        let (one, other) = (random.usize(..column.len()), random.usize(..column.len()));
        match random.u8(..5) {
            0 => column[one..].rotate_left(1),
            1 => column.swap(one, other),
            2 => column[one] = column[other].clone(),
            3 => column[one].clear(),
            _ => "none".clone_into(&mut column[one]),
        }
    }
    column
}

/// Returns the failed payments, and the charges that paid rows store.
async fn outcome(service: &AcquirerService) -> (BTreeSet<u32>, Vec<String>) {
    let failed = service.sql("SELECT id::text FROM payments WHERE status = 'failed'");
    let failed = failed.await.iter().map(|id| id.parse().unwrap()).collect();
    let stored = service.sql("SELECT charge FROM payments WHERE status = 'paid'");
    (failed, stored.await)
}

#[tokio::test(flavor = "multi_thread")]
async fn no_payment_fails_beside_a_charge_that_was_read_and_every_later_charge_is_found() {
    let (mut failures, mut pairs) = (0, 0);
    for seed in 0..setting("UNSTUCK_STATEMENT_SEEDS", 2) {
        let mut random = Rng::with_seed(seed);
        let service = AcquirerService::start(BY_ID).await;
        let truth = strand(&service, &mut random).await;
        let charged = truth.iter().filter(|(_, (_, is_charged))| *is_charged);
        let prices: BTreeMap<String, u32> = charged
            .map(|(payment, (cents, _))| (format!("tx_{payment}"), *cents))
            .collect();
        let mut read = BTreeSet::new();
        if seed % 2 == 0 {
            service.load_export(WITH_ZONE, 0);
            read.extend(prices.keys().cloned());
        }
        let mut story = vec![format!("seed {seed}")];
        for _ in 0..ROUNDS {
            let column = careless_column(&truth, &mut random);
            read.extend(column.iter().filter(|id| prices.contains_key(*id)).cloned());
            let lines = truth.keys().zip(&column);
            let lines: Vec<String> = lines.map(|(id, typed)| format!("{id},{typed}")).collect();
            story.push(lines.join(" "));
            let (failed_before, _) = outcome(&service).await;
            if let Some(plan) = plan_of(&service.state(&lines.join("\n"))) {
                service.apply(&plan);
                service.approve(&plan);
                service.apply(&plan);
            }
            let (failed, stored) = outcome(&service).await;
            let distinct: BTreeSet<&String> = stored.iter().collect();
            assert_eq!(distinct.len(), stored.len(), "{story:#?}");
            for payment in failed.difference(&failed_before) {
                let mut unpaired = read.iter().filter(|id| !distinct.contains(id));
                let fitting = unpaired.find(|id| prices[*id] == truth[payment].0);
                assert_eq!(fitting, None, "payment {payment} failed after {story:#?}");
            }
        }
        let (failed, stored) = outcome(&service).await;
        (failures, pairs) = (failures + failed.len(), pairs + stored.len() - 3);
        let Some(&late) = failed.first() else {
            continue;
        };
        let time = service.delay(late, i64::from(late) * 15).await;
        service.charge(99, truth[&late].0, &json!({ "time": time }));
        service.load_export(WITH_ZONE, 0);
        let check = service.place.run(&["check"]);
        let is_named = check.output.contains(&format!("payment {late}"));
        assert!(check.code == 2 && is_named, "{check:?} after {story:#?}");
    }
    assert!(
        failures > 0 && pairs > 0,
        "{failures} failures, {pairs} pairs"
    );
}

/// Returns the statement that a plan proposes for each payment.
fn proposals(plan: &Value) -> BTreeMap<String, String> {
    let proposal = |step: &Value| {
        let statement = step["proposed_statement"].as_str()?;
        Some((step["payment"].as_str()?.to_owned(), statement.to_owned()))
    };
    plan["steps"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(proposal)
        .collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    NotSent,
    Charged,
    Surcharged,
    ChargedAtOtherProvider,
    /// The service has taken the timeout of a successful charge for a decline.
    FailedAlthoughCharged,
}

#[tokio::test(flavor = "multi_thread")]
async fn no_proposal_is_false_at_one_price() {
    use Fate::{Charged, ChargedAtOtherProvider, FailedAlthoughCharged, NotSent, Surcharged};
    let fates = [
        NotSent,
        Charged,
        Surcharged,
        ChargedAtOtherProvider,
        FailedAlthoughCharged,
    ];
    let mut accepted = 0;
    for seed in 0..setting("UNSTUCK_STATEMENT_SEEDS", 5) {
        let mut random = Rng::with_seed(seed);
        let (service, wallet) = with_second_provider("").await;
        service
            .sql("REVOKE EXECUTE ON FUNCTION unstuck.recoverer_take FROM unstuck_recoverer")
            .await;
        // Each fate comes alone first, because any other unrecorded charge would stop a false `none` too.
        let alone = fates.get(usize::try_from(seed).unwrap());
        let mut truth = BTreeMap::new();
        for (name, fate) in [("a", Some(&NotSent)), ("b", alone)] {
            let fate = *fate.unwrap_or_else(|| random.choice(&fates).unwrap());
            service.strand(&[name], SENT).await;
            let cents = if fate == Surcharged { 2_575 } else { 2_500 };
            let fields =
                json!({ "created": seconds_ago(2_398 - random.i64(0..600)), "metadata": {} });
            let charge = with_fields(intent(name, cents, "succeeded"), &fields);
            match fate {
                NotSent => {}
                ChargedAtOtherProvider => wallet.add(charge),
                Charged | Surcharged | FailedAlthoughCharged => service.stripe().add(charge),
            }
            if fate == FailedAlthoughCharged {
                service.sql(&format!(
                    "UPDATE payments SET status = 'failed' WHERE id = 'pay_{name}'; UPDATE requests SET state = 'finished', code = 402 WHERE key = '{name}'"
                )).await;
            }
            let right = if fate == NotSent {
                "none".to_owned()
            } else {
                format!("pi_{name}")
            };
            truth.insert(format!("pay_{name}"), right);
        }
        for (payment, statement) in proposals(&service.json(&["resume", "--all"])) {
            assert_eq!(statement, truth[&payment], "seed {seed}: {payment}");
            accepted += 1;
        }
    }
    assert!(accepted > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_proposal_is_false_beside_a_partial_export() {
    for seed in 0..setting("UNSTUCK_STATEMENT_SEEDS", 2) {
        let service = AcquirerService::start(BY_ID).await;
        service.load_export(WITH_ZONE, 0);
        let truth = strand(&service, &mut Rng::with_seed(seed)).await;
        let plan = service.place.run(&["resume", "--all", "--json"]).json();
        assert_eq!(
            plan["steps"].as_array().unwrap().len(),
            truth.len(),
            "{plan}"
        );
        for (payment, statement) in proposals(&plan) {
            let (_, is_charged) = truth[&payment.parse().unwrap()];
            let right = if is_charged {
                format!("tx_{payment}")
            } else {
                "none".to_owned()
            };
            assert_eq!(statement, right, "seed {seed}");
        }
    }
}
