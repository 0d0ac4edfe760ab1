//! The payer of a charge is searched and shown, and never stored.

use std::path::Path;

use serde_json::{Value, json};

use crate::support::stripe::{intent, seconds_ago, with_fields};
use crate::support::webhook_shop::{HOUR, IDEMPOTENT, Row, WebhookShop};

async fn sell_by_card(shop: &WebhookShop, name: &str, row: Row, digits: &str) {
    shop.sell(name, HOUR, row).await;
    let card = json!({"card": {"last4": digits, "fingerprint": format!("print_{name}")}});
    let fields = json!({"payment_method_details": card, "customer": format!("cus_of_{name}")});
    shop.stripe.change_both(name, &fields);
}

fn ticket(shop: &WebhookShop, question: &str) -> Value {
    shop.json(&["triage", question, "--lookup"])
}

fn text_below(folder: &Path) -> String {
    let read = |entry: std::io::Result<std::fs::DirEntry>| match entry.unwrap().path() {
        path if path.is_dir() => text_below(&path),
        path => String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned(),
    };
    std::fs::read_dir(folder).unwrap().map(read).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cards_digits_with_an_amount_find_a_charge_with_and_without_a_row() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    sell_by_card(&shop, "lost", Row::Missing, "4811").await;
    sell_by_card(&shop, "served", Row::Pending, "4822").await;
    shop.deliver("served").await;
    // The first round has no findings to go by, and lists the period.
    for _ in 0..2 {
        for (digits, own, other) in [
            ("4811", "ord_lost", "ord_served"),
            ("4822", "ord_served", "ord_lost"),
        ] {
            let answer = ticket(
                &shop,
                &format!("My card ending {digits} was charged EUR 25.00"),
            );
            let text = answer.to_string();
            assert!(text.contains(own) && !text.contains(other), "{answer}");
            assert!(
                answer["reply"].is_null(),
                "digits identify nobody: {answer}"
            );
        }
        shop.place.run(&["check"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_amount_finds_a_charge_without_a_row_as_a_candidate() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("lost", HOUR, Row::Missing).await;
    shop.place.run(&["check"]);
    let answer = ticket(&shop, "I paid EUR 25.00 and got nothing");
    let candidates = answer["candidates"].as_array().unwrap();
    let lost = candidates.iter().find(|one| one["id"]["key"] == "pi_lost");
    assert_eq!(lost.expect("a candidate")["matched"], "amount", "{answer}");
    assert_eq!(answer["verdict"], "not_known");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_counts_the_charges_of_other_people_and_lists_those_of_nobody_known() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", HOUR, Row::Pending).await;
    shop.deliver("a").await;
    for (name, address) in [
        ("stranger", json!("else@example.com")),
        ("nobody", Value::Null),
    ] {
        let fields =
            json!({"created": seconds_ago(HOUR - 5), "metadata": {}, "receipt_email": address});
        shop.stripe
            .add(with_fields(intent(name, 2_500, "succeeded"), &fields));
    }
    let answer = ticket(&shop, "ord_a");
    assert_eq!(answer["unattributed"], json!(["pi_nobody"]), "{answer}");
    assert!(
        answer["because"]
            .to_string()
            .contains("Another person's charge"),
        "{answer}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_names_the_payer_of_a_lost_charge() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("lost", HOUR, Row::Missing).await;
    let mut console = shop
        .place
        .in_terminal(&["--poll", "1"])
        .size(160, 45)
        .start();
    console.wait_for("lost@example.com");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_who_has_bought_again_is_known_by_the_address() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", 2 * HOUR, Row::Pending).await;
    shop.sell("b", HOUR, Row::Missing).await;
    shop.stripe
        .change_both("b", &json!({"receipt_email": "A@example.com"}));
    let plan = shop.json(&["resume", "payment", "pay_a"]);
    assert!(
        plan.to_string().contains("the same amount again with pi_b"),
        "{plan}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_payer_reaches_no_state_file_plan_bundle_or_audit_row() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    sell_by_card(&shop, "lost", Row::Missing, "4811").await;
    shop.place.run(&["check"]);
    shop.place
        .run(&["triage", "ord_lost", "--lookup", "--export", "case.json"]);
    assert_eq!(shop.apply_with_approver(&shop.plan()).code, 0);

    let log = shop.place.run(&["audit", "export"]).output;
    let stored = text_below(shop.place.path()) + &log;
    assert!(log.contains("adopt") && stored.contains("pi_lost"));
    for private in ["lost@example.com", "cus_of_lost", "print_lost", "\"4811\""] {
        assert!(!stored.contains(private), "{private}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_charge_beside_a_paid_row_of_its_address_is_not_called_the_only_one() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell("a", HOUR, Row::Pending).await;
    shop.deliver("a").await;
    for (name, address) in [("again", "a@example.com"), ("other", "b@example.com")] {
        let fields =
            json!({"created": seconds_ago(2 * HOUR), "metadata": {}, "receipt_email": address});
        shop.stripe
            .add(with_fields(intent(name, 2_500, "succeeded"), &fields));
    }
    let file = shop.place.path().join("unstuck.toml");
    let email = "email = { sql = \"substr(t.id, 5) || '@example.com'\" }\nprovider_ref =";
    let mapping = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, mapping.replace("provider_ref =", email)).unwrap();
    shop.place.run(&["check"]);

    assert_eq!(ticket(&shop, "pi_other")["verdict"], "paid_not_recorded");
    let answer = ticket(&shop, "pi_again");
    assert_eq!(answer["verdict"], "not_known", "{answer}");
    let because = answer["because"].to_string();
    assert!(because.contains("with payment pay_a"), "{answer}");
}
