//! The sweep in a busy hour: a real database, and a provider whose list has more pages than are read at once.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::extract::{Query, State};
use axum::{Json, Router, routing::get};
use payments::rule::{Breach, RuleReport, RuleState};
use payments::sweep::Sweep;
use payments::time::Seconds;
use provider::{HttpProvider, Limits};
use serde_json::{Value, json};
use store::postgres::PgStore;
use unstuck::shell::clock;
use unstuck::shell::sweep::{Charges, Part, Sweeper};

use crate::support::acting::described;
use crate::support::store::{Ground, Tables};

/// The provider's charges, the newest first.
type Ledger = Arc<Mutex<Vec<Value>>>;

/// Payment 2 is of the order that 600 paid, and 590 failed in our books.
const TABLE: &str =
    "CREATE TABLE pays AS SELECT g AS id, CASE g WHEN 2 THEN 600 ELSE g END AS cart, 'pi_' || g AS intent,
    CASE g WHEN 590 THEN 'no' ELSE 'yes' END AS paid, now() AS made FROM generate_series(1, 600) g;
    GRANT SELECT ON pays TO PUBLIC";

const DESCRIBED: &str = r#"
    [schemas.shop.tables.payments]
    from = "public.pays"
    id = "id"
    order_id = "cart"
    status = "paid"
    succeeded = ["yes"]
    failed = ["no"]
    provider_ref = "intent"
    created_at = "made"
"#;

fn charge(number: i64, seconds_ago: i64) -> Value {
    json!({"id": format!("pi_{number}"), "status": "succeeded", "amount": 500, "amount_received": 500, "currency": "eur",
        "created": clock::now().0.timestamp() - seconds_ago, "livemode": false})
}

/// Eight charges a page.
async fn list(
    State(ledger): State<Ledger>,
    Query(asked): Query<BTreeMap<String, String>>,
) -> Json<Value> {
    let mut all = ledger.lock().unwrap().clone();
    let [from, to] =
        ["created[gte]", "created[lte]"].map(|name| asked[name].parse::<i64>().unwrap());
    all.retain(|charge| (from..=to).contains(&charge["created"].as_i64().unwrap()));
    let last = asked.get("starting_after").map(|last| {
        all.iter()
            .position(|charge| charge["id"] == **last)
            .unwrap()
    });
    let rest = &all[last.map_or(0, |last| last + 1)..];
    Json(json!({"data": rest[..rest.len().min(8)], "has_more": rest.len() > 8}))
}

/// The charges that no payment shows, and those too many.
fn found(sweep: Sweep) -> [String; 2] {
    let found = sweep.found;
    assert_eq!(found.cut, None);
    let ids = |rows: Vec<Breach>| {
        rows.into_iter()
            .filter_map(|row| row.reference)
            .collect::<Vec<_>>()
            .join(" ")
    };
    [found.unbooked, found.twice].map(ids)
}

/// The two rules as one database's console has them.
fn rules(part: &Part) -> Vec<RuleReport> {
    Sweeper {
        parts: vec![part.clone()],
        off: None,
    }
    .rules()
}

/// Ends when a database is told other findings than it has now.
async fn news(part: &Part) {
    let findings = || rules(part).iter().map(ids).collect::<Vec<_>>();
    let before = findings();
    while findings() == before {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

fn ids(rule: &RuleReport) -> String {
    rule.breaches()
        .iter()
        .filter_map(|row| row.reference.clone())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Our books, and the sweep of a provider that has these charges.
async fn shop(ledger: &Ledger) -> (Ground, Charges) {
    let (ground, books) = books("shop", 0).await;
    (ground, Charges::new(stripe(ledger).await, vec![books]))
}

/// A database whose payments and charges are numbered from `after` on.
async fn books(name: &str, after: u32) -> (Ground, (String, Arc<PgStore>)) {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run(&format!(
            "{TABLE}; UPDATE pays SET id = id + {after}, intent = 'pi_' || id + {after}"
        ))
        .await;
    let mut options = ground.options();
    options.mapping = Some(Arc::new(described(DESCRIBED)));
    (ground, (name.to_owned(), Arc::new(PgStore::new(options))))
}

async fn stripe(ledger: &Ledger) -> Arc<HttpProvider> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let adapter = provider::built_in("stripe")
        .unwrap()
        .at(format!("http://{}", listener.local_addr().unwrap()));
    let routes = Router::new()
        .route("/v1/payment_intents", get(list))
        .with_state(Arc::clone(ledger));
    tokio::spawn(axum::serve(listener, routes).into_future());
    let limits = Limits {
        per_second: 500,
        ..Limits::default()
    };
    Arc::new(HttpProvider::open(adapter, &|_| Some("rk_test_1".to_owned()), limits).unwrap())
}

#[tokio::test]
async fn a_busy_hour_is_read_newest_first_and_an_old_finding_is_asked_about_again() {
    let ledger: Ledger = Arc::new(Mutex::new(
        (0..=600).map(|nth| charge(nth, 60 + nth * 5)).collect(),
    ));
    let (mut ground, mut charges) = shop(&ledger).await;
    let first = charges.sweep(clock::now().0).await;
    assert!(first.since.is_some() && first.requests > 50, "{first:?}");
    assert_eq!(found(first), ["pi_0", ""]);
    let whole = charges.sweep(clock::now().0).await;
    assert_eq!(whole.since, None);
    assert_eq!(found(whole), ["pi_590 pi_0", "pi_2"]);

    // An old finding is cancelled, and an order whose first charge is long forgotten is charged again.
    let mut again = charge(9_000, 40);
    again["metadata"] = json!({"order_id": "300"});
    ledger.lock().unwrap()[590]["status"] = json!("canceled");
    ledger.lock().unwrap().insert(0, again);
    assert_eq!(
        found(charges.sweep(clock::now().0).await),
        ["pi_0", "pi_2 pi_9000"]
    );

    // Two more are paid again, and both are booked: one on a payment of its own, one over the id of the first charge.
    ledger
        .lock()
        .unwrap()
        .splice(..0, [charge(9_001, 35), charge(9_002, 35)]);
    ground
        .run("INSERT INTO pays VALUES (601, 400, 'pi_9001', 'yes', now())")
        .await;
    ground
        .run("UPDATE pays SET intent = 'pi_9002' WHERE id = 500")
        .await;
    let last = charges.sweep(clock::now().0).await;
    assert!(
        last.requests < 25,
        "the hour is not read again for it: {last:?}"
    );
    assert_eq!(found(last), ["pi_500 pi_0", "pi_2 pi_9000 pi_9001"]);

    // Two hours later all of it is still wrong, but for the charge that was cancelled meanwhile.
    let later = Seconds(7_200).after(clock::now().0);
    assert_eq!(
        found(charges.sweep(later).await),
        ["pi_500 pi_0", "pi_2 pi_9000 pi_9001"]
    );
    ledger
        .lock()
        .unwrap()
        .iter_mut()
        .find(|one| one["id"] == "pi_500")
        .unwrap()["status"] = json!("canceled");
    assert_eq!(
        found(charges.sweep(later).await),
        ["pi_0", "pi_2 pi_9000 pi_9001"]
    );

    // A sweep that fails takes no finding off the screen, and makes none look fresh.
    ground.run("ALTER TABLE pays RENAME TO gone").await;
    let failed = charges.sweep(Seconds(60).after(later)).await;
    assert_eq!(
        (
            failed.at,
            failed.found.twice.len(),
            failed.found.cut.is_some()
        ),
        (later, 3, true)
    );
}

#[tokio::test]
async fn a_charge_too_many_is_not_mended_by_writing_its_id_over_the_first() {
    let mut second = charge(9_000, 900);
    second["metadata"] = json!({"order_id": "300"});
    let (mut ground, mut charges) =
        shop(&Arc::new(Mutex::new(vec![second, charge(300, 1_800)]))).await;
    assert_eq!(found(charges.sweep(clock::now().0).await), ["", "pi_9000"]);
    ground
        .run("UPDATE pays SET intent = 'pi_9000' WHERE id = 300")
        .await;
    assert_eq!(found(charges.sweep(clock::now().0).await), ["pi_300", ""]);
}

#[tokio::test]
async fn of_several_databases_each_shows_its_findings_and_a_dead_one_hides_none_of_the_others() {
    let ((mut eu, first), (mut us, second)) = tokio::join!(books("eu", 0), books("us", 1_000));
    // In each one is paid and one has failed; nobody knows the last.
    let ledger = Arc::new(Mutex::new(
        [1, 590, 1_001, 1_590, 9_000]
            .map(|number| charge(number, 60))
            .into(),
    ));
    let provider = stripe(&ledger).await;
    let new = || Charges::new(Arc::clone(&provider), vec![first.clone(), second.clone()]);
    let shown = async || {
        let mut charges = new();
        charges.sweep(clock::now().0).await;
        charges.parts().iter().map(rules).collect::<Vec<_>>()
    };
    let (mut charges, all) = (new(), shown().await);
    assert_eq!(
        [ids(&all[0][0]), ids(&all[1][0])],
        ["pi_590 pi_9000", "pi_1590 pi_9000"]
    );
    assert_eq!(
        found(charges.sweep(clock::now().0).await),
        ["pi_1590 pi_590 pi_9000", ""]
    );

    eu.run("ALTER TABLE pays RENAME TO gone").await;
    let all = shown().await;
    assert_eq!(
        ids(&all[1][0]),
        "pi_1590",
        "what eu may have booked is no finding"
    );
    assert!(
        matches!(&all[1][1].state, RuleState::Off { why } if why.contains("eu, whose books cannot be read")),
        "{all:?}"
    );
    assert!(
        all[0]
            .iter()
            .all(|rule| matches!(rule.state, RuleState::NotKnown { .. })),
        "{all:?}"
    );

    // Meanwhile a finding of us ends when it is mended. The others stay until eu can tell.
    us.run("UPDATE pays SET paid = 'yes'").await;
    assert_eq!(
        found(charges.sweep(clock::now().0).await),
        ["pi_590 pi_9000", ""]
    );
    eu.run("UPDATE gone SET paid = 'yes'; ALTER TABLE gone RENAME TO pays")
        .await;
    assert!(charges.sweep(clock::now().0).await.found.cut.is_some());
    assert_eq!(found(charges.sweep(clock::now().0).await), ["pi_9000", ""]);

    // Rows that the console cannot see are not missing.
    eu.run("ALTER TABLE pays ENABLE ROW LEVEL SECURITY").await;
    let all = shown().await;
    assert!(
        matches!(&all[0][0].state, RuleState::NotKnown { why } if why.contains("row security")),
        "{all:?}"
    );
}

/// A question about the payments waits while the gate is at 0, and fails at 2.
const GATE: &str = "CREATE SEQUENCE gate MINVALUE 0; ALTER TABLE pays RENAME TO kept;
    CREATE FUNCTION is_open() RETURNS boolean LANGUAGE plpgsql STABLE AS $$ BEGIN
        WHILE (SELECT last_value FROM public.gate) = 0 LOOP PERFORM pg_sleep(0.05); END LOOP;
        ASSERT (SELECT last_value FROM public.gate) = 1; RETURN true; END $$;
    CREATE VIEW pays AS SELECT * FROM kept WHERE (SELECT is_open()); GRANT SELECT ON pays, gate TO PUBLIC;
    SELECT setval('gate', 1)";

/// A sweep in which the first database answers only after the second has been told. Returns what both had by then.
async fn sweep_past(slow: &mut Ground, charges: &mut Charges) -> [Vec<RuleReport>; 2] {
    slow.run("SELECT setval('gate', 0)").await;
    let parts = charges.parts();
    let meanwhile = async {
        news(&parts[1]).await;
        let told = [rules(&parts[0]), rules(&parts[1])];
        slow.run("SELECT setval('gate', 1)").await;
        told
    };
    tokio::join!(charges.sweep(clock::now().0), meanwhile).1
}

#[tokio::test]
async fn a_slow_database_delays_no_finding_of_the_others_and_loses_none_of_its_own() {
    let ((mut eu, first), (mut us, second)) = tokio::join!(books("eu", 0), books("us", 1_000));
    eu.run(GATE).await;
    // 590 and 1590 have failed in our books, and nobody knows 9000.
    let made = [
        (1_590, 60),
        (9_000, 70),
        (1, 80),
        (590, 1_800),
        (300, 1_900),
    ];
    let ledger: Ledger = Arc::new(Mutex::new(
        made.map(|(number, ago)| charge(number, ago)).into(),
    ));
    let mut charges = Charges::new(stripe(&ledger).await, vec![first, second]);
    let parts = charges.parts();

    let [slow, fast] = sweep_past(&mut eu, &mut charges).await;
    assert_eq!(ids(&fast[0]), "pi_1590");
    assert!(
        matches!(&fast[1].state, RuleState::Off { why } if why.ends_with("eu, whose books are slow")),
        "{fast:?}"
    );
    assert!(
        slow.iter()
            .all(|rule| matches!(rule.state, RuleState::NotKnown { .. })),
        "{slow:?}"
    );
    assert_eq!(
        [0, 1].map(|place| ids(&rules(&parts[place])[0])),
        ["pi_590 pi_9000", "pi_9000 pi_1590"]
    );
    assert!(
        !matches!(rules(&parts[0])[1].state, RuleState::NotKnown { .. }),
        "it has missed nothing"
    );

    // In eu a second charge is booked over the id of one that no sweep would list again so soon.
    ledger.lock().unwrap().insert(0, charge(9_001, 40));
    eu.run("UPDATE kept SET intent = 'pi_9001' WHERE id = 300")
        .await;
    us.run("UPDATE pays SET paid = 'yes'").await;
    let [slow, fast] = sweep_past(&mut eu, &mut charges).await;
    assert_eq!(ids(&fast[0]), "pi_9000");
    assert!(
        !matches!(slow[1].state, RuleState::NotKnown { .. }),
        "a far region is not in doubt every minute: {slow:?}"
    );
    assert_eq!(ids(&rules(&parts[0])[0]), "pi_300 pi_590 pi_9000");
}

#[tokio::test]
async fn charges_that_were_put_off_for_a_database_that_then_dies_are_listed_again() {
    let ((mut eu, first), (_us, second)) = tokio::join!(books("eu", 0), books("us", 1_000));
    eu.run(GATE).await;
    let ledger = Arc::new(Mutex::new(vec![charge(590, 1_800)]));
    let mut charges = Charges::new(stripe(&ledger).await, vec![first, second]);
    eu.run("SELECT setval('gate', 0)").await;
    let parts = charges.parts();
    let dies = async {
        news(&parts[1]).await;
        eu.run("SELECT setval('gate', 2)").await;
    };
    tokio::join!(charges.sweep(clock::now().0), dies);
    assert!(matches!(
        rules(&parts[0])[0].state,
        RuleState::NotKnown { .. }
    ));
    eu.run("SELECT setval('gate', 1)").await;
    assert!(charges.sweep(clock::now().0).await.found.cut.is_some());
    assert_eq!(found(charges.sweep(clock::now().0).await), ["pi_590", ""]);
}

#[tokio::test]
async fn a_fast_database_that_fails_keeps_its_new_finding_and_hides_none_of_a_slow_one() {
    let ((mut eu, first), (mut us, second)) = tokio::join!(books("eu", 0), books("us", 1_000));
    eu.run(GATE).await;
    let ledger = Arc::new(Mutex::new(vec![charge(1_590, 60)]));
    let provider = stripe(&ledger).await;
    let new = || Charges::new(Arc::clone(&provider), vec![first.clone(), second.clone()]);
    let mut charges = new();
    let parts = charges.parts();
    eu.run("SELECT setval('gate', 0)").await;
    let fails = async {
        news(&parts[1]).await;
        us.run("ALTER TABLE pays ENABLE ROW LEVEL SECURITY").await;
        eu.run("SELECT setval('gate', 1)").await;
    };
    tokio::join!(charges.sweep(clock::now().0), fails);
    assert_eq!(ids(&rules(&parts[1])[0]), "pi_1590");

    // Now us answers its pages at once, and then cannot say that those rows are all.
    ledger.lock().unwrap().push(charge(590, 70));
    let mut charges = new();
    sweep_past(&mut eu, &mut charges).await;
    assert_eq!(ids(&rules(&charges.parts()[0])[0]), "pi_590");
}

#[tokio::test]
async fn a_database_that_hangs_does_not_hold_up_one_that_is_only_slow() {
    let ((mut eu, first), (_us, second), (mut ap, third)) =
        tokio::join!(books("eu", 0), books("us", 1_000), books("ap", 2_000));
    for ground in [&mut eu, &mut ap] {
        ground
            .run(&format!("{GATE}; SELECT setval('gate', 0)"))
            .await;
    }
    let ledger = Arc::new(Mutex::new(
        [590, 1_590, 2_590].map(|number| charge(number, 60)).into(),
    ));
    let mut charges = Charges::new(stripe(&ledger).await, vec![first, second, third]);
    let parts = charges.parts();
    let one_by_one = async {
        for (place, next) in [(1, &mut ap), (2, &mut eu)] {
            news(&parts[place]).await;
            next.run("SELECT setval('gate', 1)").await;
        }
    };
    tokio::join!(charges.sweep(clock::now().0), one_by_one);
    assert_eq!(
        [0, 1, 2].map(|place| ids(&rules(&parts[place])[0])),
        ["pi_590", "pi_1590", "pi_2590"]
    );
}

#[tokio::test]
async fn a_database_that_turns_slow_while_another_catches_up_is_not_known_meanwhile() {
    let ((mut eu, first), (mut us, second)) = tokio::join!(books("eu", 0), books("us", 1_000));
    eu.run(&format!("{GATE}; SELECT setval('gate', 0)")).await;
    us.run(GATE).await;
    let ledger = Arc::new(Mutex::new(vec![charge(590, 60), charge(9_000, 70)]));
    let mut charges = Charges::new(stripe(&ledger).await, vec![first, second]);
    let parts = charges.parts();
    let take_turns = async {
        news(&parts[1]).await;
        us.run("SELECT setval('gate', 0)").await;
        eu.run("SELECT setval('gate', 1)").await;
        news(&parts[0]).await;
        let meanwhile = rules(&parts[1]);
        us.run("SELECT setval('gate', 1)").await;
        meanwhile
    };
    let (sweep, meanwhile) = tokio::join!(charges.sweep(clock::now().0), take_turns);
    assert!(
        matches!(meanwhile[0].state, RuleState::NotKnown { .. }),
        "nobody has judged pi_9000: {meanwhile:?}"
    );
    assert_eq!(found(sweep), ["pi_9000 pi_590", ""]);
}

#[tokio::test]
async fn more_charges_than_one_question_takes_are_each_held_against_their_own_payment() {
    let ledger = Arc::new(Mutex::new((3..=580).map(|nth| charge(nth, 60)).collect()));
    let (mut ground, mut charges) = shop(&ledger).await;
    ground.run("UPDATE pays SET paid = 'no'").await;
    let unbooked = charges.sweep(clock::now().0).await.found.unbooked;
    let is_own = |row: &&Breach| row.reference == row.payment.as_ref().map(|id| format!("pi_{id}"));
    assert_eq!(unbooked.iter().filter(is_own).count(), 578);
}

#[tokio::test]
async fn an_hour_that_was_listed_without_a_database_does_not_count_as_compared() {
    let ((mut eu, first), (_us, second)) = tokio::join!(books("eu", 0), books("us", 1_000));
    // More pages than one sweep reads, with the charge that failed in eu's books among the first.
    let ledger = Arc::new(Mutex::new(
        (3..600)
            .rev()
            .map(|nth| charge(nth, 3_000 - nth * 3))
            .collect(),
    ));
    let mut charges = Charges::new(stripe(&ledger).await, vec![first, second]);
    eu.run("ALTER TABLE pays RENAME TO gone").await;
    charges.sweep(clock::now().0).await;
    eu.run("ALTER TABLE gone RENAME TO pays").await;
    let back = charges.sweep(clock::now().0).await.found;
    assert_eq!(
        back.cut.unwrap(),
        "the books of eu are back, and the hour is listed again"
    );
    assert_eq!(found(charges.sweep(clock::now().0).await), ["pi_590", ""]);
}

#[tokio::test]
async fn a_second_charge_that_was_listed_while_rows_were_hidden_is_found_afterwards() {
    let ledger = Arc::new(Mutex::new(vec![charge(300, 1_800)]));
    let (mut ground, mut charges) = shop(&ledger).await;
    let after = |seconds| Seconds(seconds).after(clock::now().0);
    assert_eq!(found(charges.sweep(after(0)).await), ["", ""]);
    ledger.lock().unwrap().insert(0, charge(9_000, 590));
    ground
        .run("ALTER TABLE pays ENABLE ROW LEVEL SECURITY")
        .await;
    ground
        .run("INSERT INTO pays VALUES (601, 300, 'pi_9000', 'yes', now())")
        .await;
    assert!(charges.sweep(after(60)).await.found.cut.is_some());
    ground
        .run("ALTER TABLE pays DISABLE ROW LEVEL SECURITY")
        .await;
    assert!(
        charges.sweep(after(120)).await.found.cut.is_some(),
        "the second charge alone would look fine"
    );
    assert_eq!(found(charges.sweep(after(180)).await), ["", "pi_9000"]);
}
