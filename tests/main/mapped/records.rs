//! A ticket, its export and a plan agree about an idempotency record, whatever links it to its payment.

use serde_json::{Value, json};

use super::service::{MAPPING, Service};

const COLUMNS: &str = "ALTER TABLE requests ADD basket text, ADD psp_id text";
const LINK: &str = "record = { scope = \"tenant\", key = \"token\" }";
const PROVIDER_KEY: &str = "provider_key = { template = \"pay:{scope}:{key}\" }";
const ORDER: &str = "order_id = 'basket'";
const CHARGE: &str = "provider_ref = 'psp_id'";

/// The ids by which a record may find its charge.
const RECORD_ROLES: [&[&str]; 4] = [
    &[PROVIDER_KEY],
    &[CHARGE],
    &[ORDER, CHARGE],
    &[ORDER, PROVIDER_KEY],
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Payments {
    Linked,
    Unlinked,
    NotMapped,
}

async fn shop(payments: Payments, roles: &[&str]) -> Service {
    let mut mapping = MAPPING.replace(PROVIDER_KEY, &roles.join("\n"));
    match payments {
        Payments::Linked => {}
        Payments::Unlinked => mapping = mapping.replace(LINK, ""),
        Payments::NotMapped => {
            mapping.truncate(mapping.find("[schemas.till.tables.payments]").unwrap());
        }
    }
    let mut service = Box::pin(Service::altered(COLUMNS, &mapping)).await;
    pay(&mut service, "once", "basket-once").await;
    service
}

/// Adds a finished request, its paid row and the charge `ch_KEY`.
async fn pay(service: &mut Service, key: &str, order: &str) {
    service.pay(key, order, &format!("ch_{key}")).await;
    let ids = format!(
        "UPDATE shop.requests SET basket = '{order}', psp_id = 'ch_{key}' WHERE token = '{key}'"
    );
    service.ground.run(&ids).await;
}

fn plan(service: &Service, key: &str) -> Value {
    service.json(&["resume", "acme", key])["steps"][0].clone()
}

/// Returns the ticket's answer, and checks that its export gets the same verdict and refund.
#[track_caller]
fn ticket(service: &Service, key: &str) -> Value {
    let file = format!("{key}.json");
    let live = service.json(&[
        "triage", key, "--scope", "acme", "--lookup", "--export", &file,
    ]);
    let exported = service.json(&["triage", "--from", &file]);
    assert_eq!(exported["verdict"], live["verdict"], "{exported}\n{live}");
    assert_eq!(
        exported["give_back"][0]["charge"], live["give_back"][0]["charge"],
        "{exported}\n{live}"
    );
    live
}

async fn check_double_charges(payments: Payments) {
    let accidents = [
        "SELECT 'both are recorded'",
        "UPDATE shop.charges SET psp_id = NULL, made = now() - interval '1 hour' WHERE basket = '{order}'",
        "UPDATE shop.charges SET psp_id = NULL, state = 'new' WHERE basket = '{order}';
         UPDATE shop.requests SET phase = 'running', code = NULL WHERE basket = '{order}'",
        "DELETE FROM shop.charges WHERE basket = '{order}';
         UPDATE shop.requests SET phase = 'running', code = NULL WHERE basket = '{order}'",
    ];
    for roles in RECORD_ROLES {
        let mut service = shop(payments, roles).await;
        for (index, accident) in accidents.into_iter().enumerate() {
            let order = format!("basket-{index}");
            let keys = [format!("first-{index}"), format!("second-{index}")];
            for key in &keys {
                pay(&mut service, key, &order).await;
            }
            service
                .ground
                .run(&accident.replace("{order}", &order))
                .await;
            let kept = format!("ch_{}", keys[0]);
            // The plans come first, because a ticket stores the charge to keep.
            for key in keys.iter().rev() {
                let step = plan(&service, key);
                assert_eq!(step["step"], "refuse", "{roles:?}: {step}");
                assert!(
                    !step.to_string().contains(&format!("Refund {kept}")),
                    "{roles:?}: {step}"
                );
            }
            for key in keys.iter().rev() {
                let answer = ticket(&service, key);
                assert_eq!(answer["verdict"], "charged_twice", "{roles:?}: {answer}");
                assert_ne!(
                    answer["give_back"][0]["charge"], kept,
                    "{roles:?}: {answer}"
                );
            }
        }
        let answer = ticket(&service, "once");
        assert_eq!(answer["verdict"], "charged_once", "{roles:?}: {answer}");
        assert_eq!(answer["next"], "tell_customer", "{roles:?}: {answer}");
        assert_eq!(plan(&service, "once")["step"], "nothing", "{roles:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_of_a_double_charge_keep_the_same_charge_with_linked_payments() {
    Box::pin(check_double_charges(Payments::Linked)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_of_a_double_charge_keep_the_same_charge_with_unlinked_payments() {
    Box::pin(check_double_charges(Payments::Unlinked)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_of_a_double_charge_keep_the_same_charge_without_payments() {
    Box::pin(check_double_charges(Payments::NotMapped)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finished_record_does_not_book_the_charge_of_an_unlinked_payment() {
    let mut service = shop(Payments::Unlinked, &[ORDER, CHARGE]).await;
    pay(&mut service, "open", "basket-open").await;
    pay(&mut service, "lost", "basket-lost").await;
    let accidents = "DELETE FROM shop.charges WHERE token = 'lost'; UPDATE shop.charges SET state = 'new' WHERE token = 'open'";
    service.ground.run(accidents).await;

    assert_eq!(ticket(&service, "lost")["verdict"], "paid_not_recorded");
    assert_eq!(plan(&service, "lost")["step"], "refuse");

    assert_eq!(ticket(&service, "open")["next"], "resume");
    let step = plan(&service, "open").to_string();
    assert!(step.contains("Check payment 2 of its order"), "{step}");
    let planned = service.json(&["resume", "payment", "2"]);
    assert_eq!(planned["steps"][0]["step"], "adopt", "{planned}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_finds_neither_its_payment_nor_a_charge_is_not_known() {
    let service = shop(Payments::Unlinked, &["provider_key = 'token'"]).await;
    let answer = ticket(&service, "once");
    assert_eq!(answer["verdict"], "not_known", "{answer}");
    assert_eq!(answer["next"], "hand_over", "{answer}");
    assert!(answer["because"].to_string().contains("map `record`"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_whose_record_names_no_order_keeps_the_charge_that_it_stores() {
    let service = shop(Payments::NotMapped, &[CHARGE]).await;
    ticket(&service, "once");
    let path = service.place.path().join("once.json");
    let mut bundle: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    assert_eq!(bundle["record"][0]["order"].take(), "basket-once");
    bundle["charge"][0]["provider_key"].take();
    std::fs::write(path, bundle.to_string()).unwrap();

    let answer = service.json(&["triage", "--from", "once.json"]);
    assert_eq!(answer["verdict"], "charged_once", "{answer}");
    assert_eq!(answer["charges"], json!(["ch_once"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_refund_is_named_where_only_the_keys_say_which_charge_was_recorded() {
    let mut service = shop(Payments::Linked, &[PROVIDER_KEY]).await;
    pay(&mut service, "first", "basket-1").await;
    pay(&mut service, "second", "basket-1").await;
    let accident = "UPDATE shop.charges SET psp_id = NULL WHERE basket = 'basket-1';
        UPDATE shop.charges SET state = 'new' WHERE token = 'first';
        UPDATE shop.requests SET phase = 'running', code = NULL WHERE token = 'first'";
    service.ground.run(accident).await;

    let answer = ticket(&service, "second");
    assert_eq!(answer["verdict"], "charged_twice", "{answer}");
    assert_eq!(answer["next"], "hand_over", "{answer}");
    assert_eq!(answer["give_back"], json!([]));
}
