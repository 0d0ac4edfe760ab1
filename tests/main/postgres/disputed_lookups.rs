//! A lookup that somebody forged, and the second person who does not believe it: it stops no honest adopt any more, it
//! is never proof that there is no charge, and a person decides.

use serde_json::{Value, json};

use super::approving::{again, approve, requested_retry, take, with_two_people};
use super::{SAME_USER, UNDECIDED};
use crate::support::people::{Person, charge, with};
use crate::support::store::{Ground, Tables};

const OPERATOR: &[&str] = &["unstuck_operator"];
const PAYMENT: &str =
    "SELECT status || ' ' || coalesce(provider_ref, '-') FROM payments WHERE id = 'P-102'";

/// A charge nobody made.
fn forged() -> Value {
    let mut charges = charge("succeeded");
    charges[0]["ref"] = json!("ch_forged");
    charges
}

async fn dispute(
    person: &mut Person,
    ground: &mut Ground,
    look_up: i64,
) -> crate::support::people::FunctionResult {
    let order = ground.plan(person.name, "dispute", look_up).await;
    person.go("dispute", "do_dispute", &order).await
}

#[tokio::test]
async fn a_forged_charge_no_longer_stops_an_honest_adopt_which_then_needs_a_second_person() {
    let (mut ground, mut kim, mut lee) = with_two_people().await;
    let mut mallory = Person::new(&mut ground, "mallory", OPERATOR).await;
    let lie = mallory.look_up("found", forged()).await;
    let evidence = kim.look_up("found", charge("succeeded")).await;
    let order = ground.plan("kim", "adopt", evidence).await;
    kim.go("adopt", "do_adopt", &order)
        .await
        .is("refused", "does not show");
    // Only somebody else may say so, with their own login, a reason and a ticket.
    dispute(&mut mallory, &mut ground, lie)
        .await
        .is("refused", SAME_USER);
    mallory.name = "kim";
    dispute(&mut mallory, &mut ground, lie)
        .await
        .is("refused", SAME_USER);
    for (field, gone) in [
        ("reason", "reason is missing"),
        ("ticket", "a reason and a ticket"),
    ] {
        let bare = with(&ground.plan("lee", "dispute", lie).await, field, " ");
        lee.go("dispute", "do_dispute", &bare)
            .await
            .is("refused", gone);
    }
    dispute(&mut lee, &mut ground, 9_999)
        .await
        .is("refused", "no such lookup");
    dispute(&mut lee, &mut ground, lie).await.done();
    dispute(&mut lee, &mut ground, lie)
        .await
        .is("conflict", "already disputed");
    // It is with a person now, and one alone does not end it, not even in a demo or with broken glass.
    let handed =
        "SELECT kind || ' ' || note FROM unstuck.note WHERE key = 'k-102' ORDER BY id DESC LIMIT 1";
    assert!(
        ground
            .text(handed)
            .await
            .starts_with("hand over Lookup 1 by mallory (found) is disputed")
    );
    kim.go("adopt", "do_adopt", &order)
        .await
        .is("refused", "needs approval");
    let request = kim.go("ask", "do_ask", &order).await.done()["request_id"]
        .as_i64()
        .unwrap();
    let order = with(&order, "approval", request);
    ground.limit("break_glass_after_s", 1).await;
    tokio::time::sleep(std::time::Duration::from_millis(1_100)).await;
    kim.go("adopt", "do_adopt", &with(&order, "incident", "INC-1"))
        .await
        .is("refused", UNDECIDED);
    approve(&mut lee, &order, request, "found", charge("succeeded")).await;
    let order = again(&mut kim, &order, "found", charge("succeeded")).await;
    kim.go("adopt", "do_adopt", &order).await.done();
    assert_eq!(ground.text(PAYMENT).await, "succeeded ch_102");
}

#[tokio::test]
async fn a_disputed_look_up_is_never_proof_that_nothing_was_charged() {
    let (mut ground, mut kim, mut lee) = with_two_people().await;
    let mut pod = Person::new(&mut ground, "recoverer-1", &["unstuck_recoverer"]).await;
    let (order, given) = requested_retry(&mut ground, &mut kim, &mut lee).await;
    let used = order["evidence_id"].as_i64().unwrap();
    // Handed back on a lookup that is not believed any more: the recoverer charges nobody.
    dispute(&mut lee, &mut ground, used).await.done();
    let (outcome, why) = take(&mut pod, given).await;
    assert!(
        outcome == "refused" && why.contains("is disputed, so a person"),
        "{outcome} {why}"
    );
    // Neither that lookup nor two others prove an absence beside it.
    let proof = ground.nothing_found(400).await;
    let fresh = kim.look_up("not_found", json!([])).await;
    for (evidence, why) in [
        (used, "is disputed. Look"),
        (fresh, "is disputed, so it cannot be proven"),
    ] {
        for (action, function) in [
            ("hand_back", "do_hand_back"),
            ("not_charged", "do_not_charged"),
        ] {
            let order = with(
                &ground.plan("kim", action, evidence).await,
                "proof_id",
                proof,
            );
            kim.go(action, function, &order).await.is("refused", why);
        }
    }
}

#[tokio::test]
async fn a_disputed_charge_still_stops_every_end_but_being_adopted() {
    let (mut ground, mut kim, mut lee) = with_two_people().await;
    let mut pat = Person::new(&mut ground, "pat", OPERATOR).await;
    // An honest charge that somebody wants out of the way.
    let seen = pat.look_up("found", forged()).await;
    dispute(&mut lee, &mut ground, seen).await.done();
    let evidence = kim.look_up("found", charge("failed")).await;
    let order = with(
        &ground.plan("kim", "fail", evidence).await,
        "failure_reason",
        "card_declined",
    );
    kim.go("fail", "do_fail", &order)
        .await
        .is("refused", "does not show");
    assert_eq!(ground.text(PAYMENT).await, "unknown -");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn it_is_reported_on_the_command_line_and_read_with_the_record() {
    let mut ground = Ground::new(Tables::Installed).await;
    let mut mallory = Person::new(&mut ground, "mallory", OPERATOR).await;
    let lie = format!("ev_{}", mallory.look_up("found", forged()).await);
    let place = crate::support::command::Place::new()
        .file("unstuck.toml", "[environments.demo]\nkind = \"demo\"\n")
        .with("UNSTUCK_DATABASE_URL", &ground.url())
        .with("UNSTUCK_OPERATOR", "ann");
    let words = [
        "audit",
        "dispute",
        "acme",
        "k-102",
        &lie,
        "--reason",
        "the provider has no such charge",
        "--ticket",
        "INC-7",
    ];
    let without = place.run(&words);
    assert!(
        without.code == 1 && without.complained.contains("needs --act"),
        "{without:?}"
    );
    let words = [words.as_slice(), &["--act"]].concat();
    let ran = place.run(&words);
    assert!(
        ran.code == 0
            && ran
                .output
                .contains("is disputed, and the record is escalated"),
        "{ran:?}"
    );
    let again = place.run(&words);
    assert!(
        again.code == 1
            && again
                .complained
                .contains("already disputed by ann (INC-7): the provider has no such"),
        "{again:?}"
    );
    let id = payments::ids::RecordId::new("acme", "k-102");
    let facts = ground
        .store()
        .load_record_with_history(&id)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        facts.evidence[0].disputed.as_deref(),
        Some("ann (INC-7): the provider has no such charge")
    );
}
