//! A case that may leave: customers masked, and whatever else in its texts names a person or opens a door.

use payments::ids::{Key, ProviderKey, ProviderRef};
use triage::bundle::{Bundle, ChargeRow, PaymentRow};
use triage::case::{PaymentStatusChange, SupportCase};

#[test]
fn customers_keep_apart_and_are_not_named() {
    let row = |customer: &str| PaymentRow {
        customer: Some(customer.to_owned()),
        ..PaymentRow::default()
    };
    let case = SupportCase::from(Bundle {
        asked: Some("customer 90210-X, lan@example.test".to_owned()),
        payments: Some(vec![row("90210-X"), row("77"), row("90210-X")]),
        transitions: Some(vec![PaymentStatusChange {
            by: Some("api for lan@example.test".to_owned()),
            ..PaymentStatusChange::default()
        }]),
        ..Bundle::default()
    });
    let masked = case.with_personal_data_masked();
    let customers: Vec<_> = masked
        .payments
        .iter()
        .flatten()
        .filter_map(|row| row.customer.clone())
        .collect();
    assert_eq!(customers, ["<customer 1>", "<customer 2>", "<customer 1>"]);
    let all = serde_json::to_string(&masked).expect("json");
    assert!(!all.contains("90210") && !all.contains("lan@"), "{all}");
    assert_eq!(
        masked.clone().with_personal_data_masked(),
        masked,
        "twice is once"
    );
}

fn masked(asked: &str, customers: &[&str]) -> (String, Vec<String>) {
    let rows = customers.iter().map(|one| PaymentRow {
        customer: Some((*one).to_owned()),
        ..PaymentRow::default()
    });
    let case = SupportCase::from(Bundle {
        asked: Some(asked.to_owned()),
        payments: Some(rows.collect()),
        ..Bundle::default()
    });
    let masked = case.with_personal_data_masked();
    assert_eq!(
        masked.clone().with_personal_data_masked(),
        masked,
        "twice is once"
    );
    (
        masked.asked.unwrap(),
        masked
            .payments
            .into_iter()
            .flatten()
            .filter_map(|row| row.customer)
            .collect(),
    )
}

#[test]
fn awkward_customers_are_masked_whole_and_stay_apart() {
    let reported = |asked: &str, customers: &[&str]| masked(asked, customers).0;
    assert_eq!(
        reported("anna@x.test or anna", &["anna", "anna@x.test"]),
        "<customer 2> or <customer 1>"
    );
    assert_eq!(
        reported("77, not 177 or 778; 77", &["77"]),
        "<customer 1>, not 177 or 778; <customer 1>"
    );
    assert_eq!(
        reported("customer 12 and 1", &["customer", "12", "1"]),
        "<customer 1> <customer 2> and <customer 3>"
    );
    assert_eq!(reported("x", &[""]), "x");
    let mixed = masked("<customer 1> or dana", &["<customer 1>", "dana"]);
    assert_eq!(mixed.0, "<customer 1> or <customer 2>");
    assert_eq!(
        mixed.1,
        ["<customer 1>", "<customer 2>"],
        "a mask that was there is not given again"
    );
}

#[test]
fn an_address_in_an_id_is_hidden_everywhere_the_same() {
    let case = SupportCase::from(Bundle {
        payments: Some(vec![PaymentRow {
            key: Some(Key::new("lan@example.test:7")),
            ..PaymentRow::default()
        }]),
        charges: Some(vec![ChargeRow {
            provider_key: Some(ProviderKey::new("pay:lan@example.test:7")),
            provider_ref: Some(ProviderRef::new("4111111111111111")),
            ..ChargeRow::default()
        }]),
        ..Bundle::default()
    });
    let all = serde_json::to_string(&case.with_personal_data_masked()).expect("json");
    assert!(
        all.contains("\"<e-mail 1>:7\"") && all.contains("\"pay:<e-mail 1>:7\""),
        "{all}"
    );
    assert!(
        all.contains("4111111111111111"),
        "a ref keeps its digits: {all}"
    );
}
