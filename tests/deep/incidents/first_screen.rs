//! Ten seconds, by machine: the first screen of every incident against what its generator knows.
//! `UNSTUCK_SEED` draws other orders, amounts and innocent deploys.

use std::time::Duration;

use demo::incident::{self, ActualChargeOutcome, IncidentAffectedPayment};
use demo::world::DemoEnvironment;
use regex::Regex;
use tokio::task::block_in_place;

use super::staged::StagedIncident;
use crate::support::pty::Pty;
use crate::support::team::{Team, ask, money, setting, start_demo};

/// Longer than any rule waits for its turn on a busy machine.
const LIMIT: Duration = Duration::from_mins(2);

/// What the first screen says about an incident.
struct Expectation {
    incident: &'static str,
    /// Which records of the story the sentence counts.
    counts: fn(&IncidentAffectedPayment) -> bool,
    /// What follows their number.
    what: &'static str,
    why: &'static str,
    /// The advice after Next.
    advice: &'static [&'static str],
}

impl Expectation {
    /// Once the provider has answered about stuck payments, the headline sums only those that were charged.
    fn money(&self, records: &[IncidentAffectedPayment]) -> String {
        let counted = records.iter().filter(|record| (self.counts)(record));
        if self.advice != FINISH {
            return money(counted);
        }
        money(counted.filter(|record| record.truth == ActualChargeOutcome::Charged))
    }
}

const FINISH: &[&str] = &["charged but not recorded", "Next F resume"];
const REFUND: &[&str] = &["charged twice", "Next Enter list the refunds"];
const SEE_CONFLICTS: &[&str] = &["Next Tab 4"];
/// A rule's advice, which a step of the checklist replaces once live reconciliation has the findings.
const ANY_STEP: &[&str] = &["Next "];

const ALL: fn(&IncidentAffectedPayment) -> bool = |_| true;
const TWICE: fn(&IncidentAffectedPayment) -> bool =
    |record| record.truth == ActualChargeOutcome::ChargedTwice;

#[rustfmt::skip]
const EXPECTATIONS: [Expectation; 15] = [
    Expectation { incident: "oom-kill", counts: ALL, what: "payments stuck", why: "pod-b was killed: out of memory", advice: FINISH },
    Expectation { incident: "slow-provider", counts: ALL, what: "payments", why: "labpay responded late or not at all", advice: FINISH },
    Expectation { incident: "cron-deletes-keys", counts: ALL, what: "payments have lost their records", why: "cron: remove keys", advice: ANY_STEP },
    Expectation { incident: "key-per-attempt", counts: ALL, what: "payments", why: "orders were sent with several keys", advice: REFUND },
    Expectation { incident: "payload-reuse", counts: |_| false, what: "requests refused", why: "key of partner-fit", advice: SEE_CONFLICTS },
    Expectation { incident: "timeout-as-failed", counts: ALL, what: "payments were marked failed", why: "a timeout is stored", advice: ANY_STEP },
    Expectation { incident: "lost-webhook", counts: ALL, what: "payments", why: "refuses /webhooks", advice: FINISH },
    Expectation { incident: "short-lease", counts: ALL, what: "payments stuck", why: "the lease is shorter", advice: FINISH },
    Expectation { incident: "orphan-charges", counts: ALL, what: "charges", why: "no payment in our database", advice: ANY_STEP },
    Expectation { incident: "key-expired", counts: TWICE, what: "orders were paid more than once", why: "lost their records", advice: REFUND },
    Expectation { incident: "global-key", counts: ALL, what: "requests got", why: "another client's response", advice: &["Next Escalate this data leak"] },
    Expectation { incident: "tight-fingerprint", counts: TWICE, what: "orders were paid more than once", why: "refused although", advice: REFUND },
    Expectation { incident: "shipment-down", counts: ALL, what: "paid orders have stalled", why: "waiting at ship", advice: &["Next The order is paid"] },
    Expectation { incident: "flash-sale", counts: ALL, what: "payments stuck", why: "pod-b was killed", advice: FINISH },
    Expectation { incident: "pod-crash", counts: ALL, what: "payments stuck", why: "pod-b was killed: out of memory", advice: FINISH },
];

fn flat(text: &str) -> String {
    text.replace('·', "+")
        .replace(['│', '▌'], " ")
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .to_lowercase()
}

/// Waits until all of these words are on the screen at once, small and wide. Gives the small screen.
fn shown(console: &mut Pty, words: &[String]) -> String {
    let mut screen = String::new();
    for (columns, rows) in [(130, 36), (80, 24)] {
        console.resize(columns, rows);
        let whole = |text: String| {
            words
                .iter()
                .all(|word| flat(&text).contains(&flat(word)))
                .then_some(text)
        };
        screen = block_in_place(|| {
            // Until it is drawn again, the terminal shows what is left of the other size.
            std::thread::sleep(Duration::from_secs(1));
            console
                .wait_until(LIMIT, |view| whole(view.text()))
                .unwrap_or_else(|why| panic!("{words:#?}: {why}"))
        });
    }
    screen
}

/// Two deploys that did nothing, in the minutes before.
pub async fn deploy_innocently(demo: &DemoEnvironment) {
    let mut dice = fastrand::Rng::with_seed(demo.options().seed);
    for _ in 0..2 {
        let what = format!(
            "{} {}.0",
            dice.choice(["search", "mailer", "catalogue"]).unwrap(),
            dice.u8(1..30)
        );
        let sql = "INSERT INTO service_events (at, kind, what, who) VALUES";
        ask(
            demo,
            &format!(
                "{sql} (now() - interval '{} s', 'deploy', '{what}', 'innocent')",
                dice.u16(..500)
            ),
        )
        .await;
    }
}

pub async fn shows_number_money_since_cause_and_key(demo: &StagedIncident) {
    let (began, ended) = (demo.began, demo.ended);
    let (name, seed) = (demo.options().incident.unwrap().name, demo.options().seed);
    let reported = EXPECTATIONS
        .iter()
        .find(|reported| reported.incident == name)
        .expect("every incident but the calm day has its row");
    let story = demo.wait_until_incident_set_up().await.unwrap();
    let counted = story
        .records
        .iter()
        .filter(|record| (reported.counts)(record));
    let count = match counted.count() {
        0 => ask(demo, "SELECT count(*) FROM api_requests WHERE status = 422")
            .await
            .remove(0),
        count => count.to_string(),
    };
    let guilty = "SELECT what FROM service_events WHERE kind IN ('deploy', 'config') AND who <> 'innocent' ORDER BY id";
    let mut words = ask(demo, &format!("{guilty} LIMIT 1")).await;
    words.extend([
        format!("{count} {}", reported.what),
        reported.money(&story.records),
        reported.why.to_owned(),
    ]);
    words.extend(reported.advice.iter().copied().map(str::to_owned));
    let team = Team::for_demo(demo).await;
    let screen = shown(&mut team.console(&[]).start(), &words);
    println!("{}, seed {seed}:\n{screen}", reported.incident);

    let since = Regex::new(r"since (\d\d):(\d\d)(?::(\d\d))?Z")
        .unwrap()
        .captures(&screen)
        .expect("since when");
    let part = |nth| {
        since
            .get(nth)
            .map(|digits| digits.as_str().parse::<i64>().unwrap())
    };
    let second = part(1).unwrap() * 3600 + part(2).unwrap() * 60 + part(3).unwrap_or(0);
    let earliest = began - if part(3).is_some() { 5 } else { 65 };
    assert!(
        (second - earliest).rem_euclid(86_400) <= (ended - earliest).rem_euclid(86_400),
        "{screen}"
    );
    let blamed = Regex::new(r"\d payments? .*(search|mailer|catalogue)").unwrap();
    assert!(!blamed.is_match(&screen), "{screen}");
}

pub async fn without_the_events_no_cause_is_invented(demo: &DemoEnvironment) {
    let story = demo.wait_until_incident_set_up().await.unwrap();
    ask(
        demo,
        "UPDATE service_events SET at = at - interval '1 day' WHERE who <> 'innocent'",
    )
    .await;
    let team = Team::for_demo(demo).await;
    let screen = shown(
        &mut team.console(&[]).start(),
        &[EXPECTATIONS[0].money(&story.records), "all stopped".into()],
    );
    assert!(!screen.contains("killed"), "{screen}");
}

pub async fn a_calm_day_shows_no_alarm(demo: &DemoEnvironment) {
    let team = Team::for_demo(demo).await;
    let mut console = team.console(&[]).start();
    console.wait_for("Nothing stuck, nothing unknown");
    // Whatever is red or amber has this sign too.
    let watched = Duration::from_secs(setting("UNSTUCK_CALM_SECONDS", 45));
    let alarm = console.wait_until(watched, |view| {
        Some(view.text()).filter(|text| text.contains('!'))
    });
    assert!(alarm.is_err(), "{}", alarm.unwrap());
    console.wait_for("Nothing stuck, nothing unknown");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_incidents_at_once_are_both_named() {
    let seed = setting("UNSTUCK_SEED", 11);
    for (first, second) in [
        (&EXPECTATIONS[0], &EXPECTATIONS[1]),
        (&EXPECTATIONS[10], &EXPECTATIONS[4]),
    ] {
        let demo = start_demo(first.incident, seed).await;
        let mut records = demo.wait_until_incident_set_up().await.unwrap().records;
        let more = demo
            .simulate_another_incident(
                incident::find_incident_by_name(second.incident).unwrap(),
                seed + 1,
            )
            .await
            .unwrap();
        records.extend(more.records.into_iter().filter(second.counts));
        let words = [
            format!("{} {}", records.len(), first.what),
            first.money(&records),
            first.why.into(),
            second.why.into(),
        ];
        let team = Team::for_demo(&demo).await;
        println!("{}", shown(&mut team.console(&[]).start(), &words));
    }
}
