//! A window that one round cannot cover.

use std::sync::Arc;
use std::time::Duration;

use engine::account::ProviderAccountContext;
use engine::clock;
use engine::live::{Reconciler, ReconciliationRunMode};
use reconcile::{LiveReconciliationStatus, LiveReconciliationSummary};

use super::{HOUR, Shop, findings, found, order_intent, reconciler, setup};
use crate::support::stripe::Fault;

/// Updates once, with rounds that are out of time after their first list.
async fn update_once(shop: &Shop, cadence: ReconciliationRunMode) -> LiveReconciliationSummary {
    let databases = vec![("shop".to_owned(), shop.store())];
    let account = ProviderAccountContext::new(setup(&shop.stripe, databases));
    Reconciler::new(account, cadence)
        .with_round_time_limit(Duration::ZERO)
        .reconcile_if_due_and_summarise(clock::now().0)
        .await
        .remove(0)
}

/// A shop that takes several lists to compare, with an unrecorded charge in the last of them.
async fn busy_shop_with_an_old_incident() -> Shop {
    let mut shop = Shop::open().await;
    let sales = "INSERT INTO pays (cart, intent, state, made)
        SELECT 'ord-' || n, 'pi_' || n, 'paid', now() - n * interval '10 s' FROM generate_series(100, 1300) n";
    shop.ground.run(sales).await;
    for order in 100..=1_300 {
        let ago = i64::from(order) * 10;
        shop.pay(&order.to_string(), Some(order), ago);
    }
    shop.row(9_000, "", "open", 10 * HOUR).await;
    shop.pay("9000", Some(9_000), 10 * HOUR);
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_goes_on_until_the_oldest_charge_is_compared() {
    let shop = busy_shop_with_an_old_incident().await;
    let partial = update_once(&shop, ReconciliationRunMode::Once).await;
    assert_eq!(partial.status, LiveReconciliationStatus::CatchingUp);
    assert!(
        partial
            .describe_unfinished_progress(clock::now().0)
            .is_some()
    );
    assert_eq!(findings(&partial), Vec::<String>::new());

    let whole = update_once(&shop, ReconciliationRunMode::UntilComplete).await;
    assert_eq!(whole.status, LiveReconciliationStatus::Compared);
    assert_eq!(whole.describe_unfinished_progress(clock::now().0), None);
    let found = findings(&whole);
    assert!(
        found.len() == 1 && found[0].starts_with("pi_9000 "),
        "{found:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_comparison_that_stays_incomplete_leaves_no_payment_out_of_a_plan() {
    let shop = busy_shop_with_an_old_incident().await;
    shop.stripe
        .set_fault(Some(Fault::Forbidden("/v1/disputes")));
    let store = shop.store();
    let comparison = reconciler(&shop.stripe, vec![("shop".to_owned(), Arc::clone(&store))]);
    Box::pin(comparison.set_aside_payments_without_money(clock::now().0)).await;
    assert_eq!(Box::pin(store.poll()).await.unwrap().set_aside, None);
    let backlog = store.read_backlog().await.unwrap();
    assert_eq!(backlog.unknown.value().unwrap().records.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_billing_run_of_pending_debits_is_compared() {
    let mut shop = Shop::open().await;
    let debits = u32::try_from(reconcile::MAX_TRACKED_CHARGES).unwrap() + 1000;
    let rows = format!(
        "INSERT INTO pays (cart, intent, state, made)
         SELECT 'ord-' || n, 'pi_' || n, 'open', now() - interval '2 hours' FROM generate_series(101, {debits} + 100) n"
    );
    shop.ground.run(&rows).await;
    for order in 101..debits + 101 {
        let ago = 7200 - i64::from(order % 1800);
        let debit = order_intent(&order.to_string(), "processing", Some(order), ago);
        shop.stripe.add(debit);
    }
    shop.pay("again", Some(1), 300);
    let findings = found(&mut shop.reconciler(), 600).await;
    assert_eq!(findings.len(), 1, "{findings:?}");
}
