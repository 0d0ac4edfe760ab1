//! Every id that a shop may store leads to the money.

use engine::account::calibration::calibrate_provider;
use engine::clock;
use payments::evidence::{AbsenceCertainty, ChargeStatusClass, DisputeState, RefundState};
use payments::ids::ProviderRef;
use payments::query::TimeWindow;
use payments::time::Seconds;
use serde_json::json;

use super::{Shop, absence, charges};
use crate::support::stripe::Fault;

fn last_hours() -> TimeWindow {
    let to = clock::now().0;
    let from = Seconds(5 * 3_600).before(to);
    TimeWindow { from, to }
}

#[tokio::test]
async fn each_kind_of_stored_id_finds_its_charge() {
    let mut shop = Shop::open().await;
    for name in ["a", "b", "c"] {
        shop.pay(name, 9_000, &json!({}));
    }
    shop.add_object(
        "cs_b",
        9_000,
        &json!({"status": "complete", "payment_intent": "pi_b"}),
    );
    shop.add_object(
        "in_c",
        9_000,
        &json!({"status": "paid", "payment_intent": "pi_c"}),
    );
    shop.add_object(
        "cs_c",
        9_000,
        &json!({"status": "complete", "invoice": "in_c"}),
    );
    shop.add_object("ch_alone", 9_000, &json!({}));
    shop.add_object("po_d", 9_000, &json!({"status": "in_transit"}));
    shop.add_object("cs_open", 9_000, &json!({"status": "open"}));
    shop.add_object("cs_over", 9_000, &json!({"status": "expired"}));
    let cases = [
        ("ch_a", "pi_a Succeeded"),
        ("cs_b", "pi_b Succeeded"),
        ("in_c", "pi_c Succeeded"),
        ("cs_c", "pi_c Succeeded"),
        ("ch_alone", "ch_alone Succeeded"),
        ("po_d", "po_d Pending"),
        ("cs_open", "cs_open Open"),
        ("cs_over", "cs_over Failed"),
    ];
    for (number, (stored, expected)) in (1..).zip(cases) {
        shop.add_row(number, "new", stored, 600).await;
        let evidence = shop.look_up(number).await;
        assert_eq!(charges(&evidence), [expected], "{evidence:?}");
        assert!(evidence.charges()[0].is_known_by_id(&ProviderRef::new(stored)));
    }
}

#[tokio::test]
async fn an_old_intent_that_is_paid_now_and_a_charge_without_an_intent_are_listed() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "new", "", 600).await;
    shop.stripe.set_fault(Some(Fault::Forbidden("search")));
    assert_eq!(
        absence(&shop.look_up(1).await),
        AbsenceCertainty::Consistent
    );
    let ours = json!({"metadata": {"payment_id": "1"}});
    shop.pay_late("old", 3_000, 599, &ours);
    shop.add_object("ch_direct", 598, &ours);
    assert_eq!(
        charges(&shop.look_up(1).await),
        ["ch_direct Succeeded", "pi_old Succeeded"]
    );
}

#[tokio::test]
async fn the_intents_alone_do_not_prove_absence() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "new", "", 600).await;
    shop.stripe.set_fault(Some(Fault::Forbidden("charges")));
    let evidence = shop.look_up(1).await;
    assert_eq!(evidence.outcome.as_str(), "PROVIDER DID NOT ANSWER");
}

#[tokio::test]
async fn a_connected_account_is_asked_where_the_row_names_one() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "new", "pi_a", 600).await;
    shop.pay("a", 600, &json!({"account": "acct_1"}));
    assert_eq!(
        absence(&shop.look_up(1).await),
        AbsenceCertainty::MayHaveMissed
    );
    let seller = "UPDATE shop.payments SET seller = 'acct_1'";
    shop.ground.run(seller).await;
    assert_eq!(charges(&shop.look_up(1).await), ["pi_a Succeeded"]);
}

#[tokio::test]
async fn a_payment_whose_row_names_no_account_is_followed_to_the_one_that_has_it() {
    let mut shop = Shop::open().await;
    for account in ["acct_1", "acct_2"] {
        shop.stripe.connect(account);
    }
    shop.add_row(1, "new", "pi_a", 600).await;
    shop.pay("a", 600, &json!({"account": "acct_2"}));
    assert_eq!(charges(&shop.look_up(1).await), ["pi_a Succeeded"]);

    shop.add_row(2, "new", "", 300).await;
    shop.ground
        .run("UPDATE shop.payments SET psp_id = nullif(psp_id, '')")
        .await;
    assert_eq!(
        absence(&shop.look_up(2).await),
        AbsenceCertainty::Consistent
    );
    shop.stripe.set_fault(Some(Fault::NoAccess("acct_1")));
    assert_eq!(
        absence(&shop.look_up(2).await),
        AbsenceCertainty::MayHaveMissed
    );
    shop.stripe.set_fault(None);

    // A charge that has only the amount is not taken for the payment's, and is not overlooked either.
    shop.pay("b", 300, &json!({"account": "acct_1"}));
    assert_eq!(
        absence(&shop.look_up(2).await),
        AbsenceCertainty::MayHaveMissed
    );
    let metadata = json!({"metadata": {"payment_id": "2", "order_id": "102"}});
    shop.stripe.change_both("b", &metadata);
    assert_eq!(charges(&shop.look_up(2).await), ["pi_b Succeeded"]);
}

#[tokio::test]
async fn disputes_refunds_and_holds_are_read() {
    let mut shop = Shop::open().await;
    let ends = [
        ("won", ChargeStatusClass::Succeeded, DisputeState::Won),
        ("lost", ChargeStatusClass::ChargedBack, DisputeState::Lost),
        (
            "under_review",
            ChargeStatusClass::Disputed,
            DisputeState::Open,
        ),
    ];
    for (number, (status, class, state)) in (1..).zip(ends) {
        let intent = format!("pi_{status}");
        shop.add_row(number, "paid", &intent, 600).await;
        shop.pay(status, 600, &json!({"disputed": true}));
        let dispute = json!({"status": status, "payment_intent": intent});
        shop.add_object(&format!("dp_{status}"), 60, &dispute);
        let evidence = shop.look_up(number).await;
        let [hit] = evidence.charges() else {
            panic!("{evidence:?}")
        };
        assert_eq!((hit.class, hit.details.dispute), (class, Some(state)));
    }
    let changes = shop
        .provider()
        .list_refunded_or_disputed(last_hours(), None)
        .await;
    assert_eq!(changes.unwrap().charges.len(), 3);

    shop.add_row(4, "paid", "pi_back", 9_000).await;
    let refunds = json!({"data": [{"id": "re_1", "amount": 4900, "status": "failed"}]});
    shop.pay("back", 9_000, &json!({"refunds": refunds}));
    let evidence = shop.look_up(4).await;
    assert_eq!(charges(&evidence), ["pi_back Succeeded"]);
    let refund = &evidence.charges()[0].details.refunds[0];
    assert_eq!(
        (refund.state, refund.amount),
        (RefundState::Failed, Some(4900))
    );

    shop.add_row(5, "new", "ch_held", 20_000).await;
    let card = json!({"card": {"capture_before": 1_800_000_000}});
    let held = json!({"captured": false, "payment_method_details": card});
    shop.add_object("ch_held", 20_000, &held);
    let evidence = shop.look_up(5).await;
    assert_eq!(charges(&evidence), ["ch_held Authorised"]);
    let expires_at = evidence.charges()[0].details.hold_expires_at;
    assert_eq!(expires_at.unwrap().timestamp(), 1_800_000_000);
}

#[tokio::test]
async fn a_listing_names_the_session_of_each_charge_with_few_requests() {
    let mut shop = Shop::open().await;
    for number in 1..=8 {
        let session = format!("cs_{number}");
        shop.add_row(number, "paid", &session, 100).await;
        shop.pay(&number.to_string(), 100, &json!({}));
        // The last customer paid hours after opening the checkout.
        let opened = if number == 8 { 900 } else { 101 };
        let paid = json!({"payment_intent": format!("pi_{number}")});
        shop.add_object(&session, opened, &paid);
    }
    let declined = json!({"status": "failed", "payment_intent": "pi_1"});
    shop.add_object("ch_declined", 102, &declined);
    let provider = shop.provider();
    calibrate_provider(&shop.store, &provider).await;
    let pages = provider
        .list_next_charge_pages(last_hours().into())
        .await
        .unwrap();
    assert_eq!(pages.requests, 3, "charges, sessions, and the late session");
    let (declined, paid) = pages.charges.split_last().unwrap();
    assert_eq!(declined.provider_ref.as_str(), "ch_declined");
    assert_eq!(paid.len(), 8);
    for charge in paid {
        let session = charge.provider_ref.as_str().replace("pi_", "cs_");
        assert!(
            charge.is_known_by_id(&ProviderRef::new(session)),
            "{charge:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refund_sheet_has_the_minor_units_the_account_and_the_subscription() {
    let mut shop = Shop::open().await;
    shop.add_row(1, "paid", "in_a", 600).await;
    shop.ground
        .run("UPDATE shop.payments SET seller = 'acct_1'")
        .await;
    let fields = json!({"account": "acct_1", "metadata": {"payment_id": "1", "order_id": "101"}});
    shop.pay("a", 600, &fields);
    shop.pay("b", 599, &fields);
    let invoice = json!({"account": "acct_1", "status": "paid", "payment_intent": "pi_a", "subscription": "sub_a"});
    shop.add_object("in_a", 600, &invoice);
    let place = shop.machine("[environments.staging]\nkind = 'staging'", "rk_test_1", "");
    let ran = place.run(&["triage", "101", "--refunds", "sheet.csv"]);
    let sheet = std::fs::read_to_string(place.path().join("sheet.csv")).unwrap_or_default();
    assert!(
        sheet.ends_with("beside sub_a\",\"4900\",\"acct_1\",\"CODE-1\"\r\n"),
        "{sheet} {ran:?}"
    );
}
