//! Succeeded payments whose order is not paid: the rules and the ticket.

use engine::service_store::ServiceStore;
use monitor::snapshot::Snapshot;
use payments::ids::RecordId;
use reconcile::rule::RuleState;
use serde_json::json;
use triage::case::OrderStateAfterSuccessfulPayment;

use super::service::{self, Service};
use super::{assess, audited, opened};

/// Payment N belongs to order N. Orders from 40 on have no payment, and order 4 does not exist.
const TABLES: &str = "
    CREATE TABLE orders (id int PRIMARY KEY, status text);
    CREATE TABLE payments (id int PRIMARY KEY, order_id int, cents int DEFAULT 2000, state text DEFAULT 'paid', charge text,
      created timestamptz DEFAULT now() - interval '2 hours');
    CREATE TABLE refunds (id int, payment_id int, cents int, state text, created timestamptz DEFAULT now());
    INSERT INTO orders VALUES (1, 'paid'), (2, 'cancelled'), (3, 'cart'), (5, 'shipped'), (6, 'cancelled'), (7, 'cancelled'),
      (8, 'cancelled'), (9, 'pending'), (10, 'deposit_paid'), (11, 'n'), (12, 'x'), (13, 'pending'), (14, 'pending'),
      (15, 'refunded'), (40, 'n'), (41, 'n');
    INSERT INTO orders SELECT n, 'versandt' FROM generate_series(16, 20) n;
    INSERT INTO payments SELECT n, n FROM generate_series(1, 20) n;
    UPDATE payments SET state = 'refunded' WHERE id = 6;
    INSERT INTO refunds VALUES (1, 7, 2000, 'succeeded'), (2, 8, 2000, 'failed');
    UPDATE payments SET cents = 0 WHERE id = 9;
    UPDATE payments SET created = now() WHERE id = 13;
    UPDATE payments SET created = now() - interval '9 days' WHERE id = 14";

const MAPPING: &str = r#"
    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    order_paid = "once"
    amount = "cents"
    currency = { value = "EUR" }
    status = "state"
    open = ["new"]
    succeeded = ["paid"]
    refunded = ["refunded"]
    provider_ref = "charge"
    created_at = "created"
    [schemas.shop.tables.refunds]
    from = "shop.refunds"
    id = "id"
    payment_id = "payment_id"
    amount = "cents"
    currency = { value = "EUR" }
    status = "state"
    created_at = "created"
    [schemas.shop.tables.orders]
    from = "shop.orders"
    id = "id"
    status = "status"
    paid = ["paid"]
"#;

#[track_caller]
fn violating_orders(snapshot: &Snapshot, rule: &str) -> Vec<u32> {
    let mut reports = snapshot.rules.iter();
    let report = reports.find(|report| report.rule.id == rule).unwrap();
    assert!(
        matches!(report.state, RuleState::Violated { .. }),
        "{report:?}"
    );
    let breaches = report.violations().iter();
    let mut orders: Vec<u32> = breaches
        .map(|breach| breach.order.as_ref().unwrap().as_str().parse().unwrap())
        .collect();
    orders.sort_unstable();
    orders
}

async fn order_state(
    store: &ServiceStore,
    payment: &str,
) -> Option<OrderStateAfterSuccessfulPayment> {
    let case = store
        .load_support_case(&RecordId::new("payment", payment))
        .await;
    case.unwrap().unwrap().payments.unwrap()[0].order_state
}

#[tokio::test]
async fn a_console_finds_recent_unserved_orders_and_the_audit_finds_old_ones() {
    let (_ground, store) = opened(TABLES, MAPPING).await;
    let first = crate::support::store::checked(&store).await;
    assert_eq!(violating_orders(&first, "I17"), [2, 3, 4, 8, 11]);
    let all = audited(&store).await;
    assert_eq!(violating_orders(&all, "I17"), [2, 3, 4, 8, 11, 14]);
    assert_eq!(violating_orders(&all, "I18"), [12]);
    let later = store.unmapped_paid_order_statuses().await.unwrap();
    assert_eq!(later, ["shipped", "versandt"]);
    for (payment, state) in [
        ("1", None),
        ("2", Some(OrderStateAfterSuccessfulPayment::Cancelled)),
        ("4", Some(OrderStateAfterSuccessfulPayment::Missing)),
        ("5", Some(OrderStateAfterSuccessfulPayment::LaterStatus)),
        ("7", Some(OrderStateAfterSuccessfulPayment::Refunded)),
        ("10", Some(OrderStateAfterSuccessfulPayment::PartlyPaid)),
        ("11", Some(OrderStateAfterSuccessfulPayment::Unpaid)),
        ("12", Some(OrderStateAfterSuccessfulPayment::UnknownStatus)),
        ("16", Some(OrderStateAfterSuccessfulPayment::LaterStatus)),
    ] {
        assert_eq!(order_state(&store, payment).await, state, "{payment}");
    }
}

#[tokio::test]
async fn deposits_and_ended_subscriptions_raise_no_alarm() {
    let (_ground, store) = opened(TABLES, &MAPPING.replace("once", "several")).await;
    assert_eq!(violating_orders(&audited(&store).await, "I17"), [3, 4]);
    assert_eq!(
        order_state(&store, "2").await,
        Some(OrderStateAfterSuccessfulPayment::Undecided)
    );
}

#[tokio::test]
async fn a_first_status_proves_nothing_where_only_shipping_changes_it() {
    let tables = format!("{TABLES}; UPDATE orders SET status = 'shipped' WHERE id = 1");
    let mapping = MAPPING.replace(r#"paid = ["paid"]"#, r#"paid = ["shipped"]"#);
    let (_ground, store) = opened(&tables, &mapping).await;
    assert_eq!(violating_orders(&audited(&store).await, "I18"), [12, 14]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_stays_open_until_the_order_is_paid() {
    let orders = r#"
        [schemas.till.tables.orders]
        from = "shop.baskets"
        id = "id"
        paid = { where = "is_paid" }
        [schemas.till.finish]
        step = "Confirm {ref}."
    "#;
    let mut service = Service::mapped_as(&format!("{}{orders}", service::MAPPING)).await;
    service.pay("k-1", "b-1", "ch_1").await;
    for (change, expected) in [
        (
            "INSERT INTO shop.baskets VALUES ('b-1', 'NO-7', false)",
            json!(["paid_not_recorded", "hand_over", 1]),
        ),
        (
            "UPDATE shop.charges SET made = now()",
            json!(["charged_once", "wait", 0]),
        ),
        (
            "UPDATE shop.baskets SET is_paid = true",
            json!(["charged_once", "tell_customer", 0]),
        ),
    ] {
        service.ground.run(change).await;
        let answer = service.json(&["triage", "b-1", "--lookup"]);
        let steps = answer["application_steps"].as_array().unwrap().len();
        let found = json!([answer["verdict"], answer["next"], steps]);
        assert_eq!(found, expected, "{answer:#}");
    }
}

#[tokio::test]
async fn paid_twice_counts_charges_and_not_rows() {
    let tables = format!(
        "{TABLES}; UPDATE payments SET charge = 'ch_' || id;
         INSERT INTO payments (id, order_id, charge) VALUES (31, 1, 'ch_1'), (35, 5, 'ch_35'), (39, 9, 'ch_39'), (42, 42, 'ch_16')"
    );
    let (_ground, store) = opened(&tables, MAPPING).await;
    let snapshot = audited(&store).await;
    assert_eq!(violating_orders(&snapshot, "I1"), [5]);
    // The two rows of order 1 may be the lines of a cart, which only their charge can show.
    assert_eq!(violating_orders(&snapshot, "I4"), [42]);
    let mut alarms = assess(&snapshot).alarms.into_iter();
    let alarm = alarms.find(|alarm| alarm.rule.as_deref() == Some("I1"));
    assert!(!alarm.unwrap().money.is_empty());
}
