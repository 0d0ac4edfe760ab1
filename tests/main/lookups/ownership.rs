//! A charge belongs to a payment only through an id, and the database is asked about every candidate.

use payments::evidence::AbsenceCertainty;
use serde_json::{Value, json};
use store::options::StoreOptions;
use store::schema::install;

use super::{MAPPING, Shop, absence, charges};
use crate::support::acting::described;
use crate::support::command::Ran;
use crate::support::store::demo;

fn with_code(number: i32) -> Value {
    json!({"metadata": {"event": "1", "code": format!("CODE-{number}")}})
}

#[tokio::test]
async fn a_neighbours_charge_is_left_out_and_a_strangers_is_listed() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "new", "", 600).await;
    shop.add_row(2, "paid", "ch_next", 599).await;
    shop.pay("next", 599, &json!({}));
    assert_eq!(
        absence(&shop.look_up(1).await),
        AbsenceCertainty::Consistent
    );

    shop.pay("stray", 598, &json!({}));
    assert_eq!(charges(&shop.look_up(1).await), ["pi_stray Succeeded?"]);
    let paid = shop.look_up(2).await;
    assert_eq!(charges(&paid), ["pi_next Succeeded", "pi_stray Succeeded?"]);
    assert_eq!(paid.outcome.as_str(), "CAPTURED");
}

#[tokio::test]
async fn a_learned_link_finds_the_orders_charges_of_any_time_and_amount() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "paid", "pi_last", 600).await;
    shop.pay("last", 600, &with_code(1));
    let mut smaller = with_code(1);
    smaller["amount"] = json!(1900);
    shop.pay("first", 9_000, &smaller);
    shop.pay("other", 600, &with_code(2));
    let evidence = shop.look_up(1).await;
    assert_eq!(
        charges(&evidence),
        ["pi_first Succeeded", "pi_last Succeeded"]
    );
    for charge in evidence.charges() {
        assert_eq!(charge.order.as_ref().unwrap().as_str(), "101");
    }
}

#[tokio::test]
async fn a_link_on_the_session_alone_ties_its_charge() {
    let mut shop = Shop::open().await;
    for (number, state, stored) in [(1, "paid", "pi_1"), (2, "new", ""), (3, "new", "")] {
        shop.add_row(number, state, stored, 600).await;
        shop.pay(&number.to_string(), 598, &json!({}));
        let session = json!({
            "payment_intent": format!("pi_{number}"), "client_reference_id": format!("token-{number}"),
        });
        shop.add_object(&format!("cs_{number}"), 600, &session);
    }
    let evidence = shop.look_up(2).await;
    assert_eq!(charges(&evidence), ["pi_2 Succeeded"]);
    assert_eq!(
        evidence.charges()[0].reference.as_ref().unwrap().as_str(),
        "2"
    );
}

#[tokio::test]
async fn a_default_field_that_holds_other_numbers_hides_no_charge() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "paid", "pi_1", 9_000).await;
    shop.pay("1", 9_000, &json!({"metadata": {"order_id": "5001"}}));
    shop.add_row(2, "new", "", 600).await;
    shop.pay("2", 600, &json!({"metadata": {"order_id": "5002"}}));
    assert_eq!(charges(&shop.look_up(2).await), ["pi_2 Succeeded?"]);
}

#[track_caller]
fn first_step(ran: &Ran, field: &str) -> String {
    let json: Value = ran.json();
    let value = json["steps"][0][field].as_str();
    value.unwrap_or_else(|| panic!("{ran:?}")).to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_orders_only_charge_is_adopted_with_approval_and_an_own_one_without() {
    let mut shop = Shop::open().await;
    let owner = StoreOptions::new(shop.ground.database.admin_options());
    let script = install::generate_install_script(Some(&described(MAPPING)), &owner).await;
    install::execute_install_script(&owner, &script.unwrap(), &demo())
        .await
        .unwrap();
    let role = shop.store.connect().await.unwrap().role;
    let grant = format!(
        "GRANT unstuck_operator TO {}",
        demo::sql::quote_identifier(&role)
    );
    shop.ground.run(&grant).await;
    shop.add_row(1, "paid", "pi_1", 9_000).await;
    shop.add_row(2, "new", "", 600).await;
    shop.add_row(3, "new", "pi_3", 600).await;
    for (number, ago) in [(1, 9_000), (2, 600), (3, 600)] {
        shop.pay(&number.to_string(), ago, &with_code(number));
    }
    shop.pay("stray", 600, &json!({}));
    let environment = "[policy]\nplan_life = '1h'\n[environments.demo]\nkind = 'demo'";
    let dana = shop.machine(environment, "rk_test_1", "");
    let apply = |payment: &str| {
        let planned = dana.run(&["resume", "payment", payment, "--json"]);
        assert_eq!(first_step(&planned, "step"), "adopt", "{planned:?}");
        let plan: Value = serde_json::from_str(&planned.output).unwrap();
        let plan = plan["plan"].as_str().unwrap().to_owned();
        let reason = "The provider has taken the money";
        dana.run(&[
            "resume", "--apply", &plan, "--act", "--reason", reason, "--ticket", "INC-1", "--json",
        ])
    };
    assert_eq!(first_step(&apply("3"), "result"), "waiting_for_service");
    assert_eq!(first_step(&apply("2"), "result"), "awaiting_approval");

    shop.pay("again", 590, &with_code(2));
    let twice = dana.run(&["resume", "payment", "2", "--json"]);
    assert_eq!(first_step(&twice, "step"), "refuse");
}

#[tokio::test]
async fn a_linked_charge_that_only_another_order_stores_is_left_out() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "paid", "pi_1", 9_000).await;
    shop.pay("1", 9_000, &with_code(1));
    shop.add_row(2, "new", "", 600).await;
    shop.add_row(3, "paid", "ch_moved", 20_000).await;
    shop.pay("moved", 600, &with_code(2));
    assert_eq!(charges(&shop.look_up(2).await), [""; 0]);
}
