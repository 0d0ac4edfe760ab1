//! Keeps the [`ConsoleOnlySnapshotData`] of a console current in the background, so that no poll waits for them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use crate::clock;
use crate::service_store::ServiceStore;
use monitor::snapshot::{ConsoleOnlySnapshotData, OperatorAttentionLevel, Snapshot};
use monitor::work::WORK_REMEMBERED_FOR;
use payments::ids::{LogId, OrderId, PaymentId};
use payments::query::TimeWindow;
use payments::record::Record;
use payments::time::Instant;
use reconcile::OpenPaymentCountsWithoutRisk;
use reconcile::rule::RuleReport;

/// The shortest time between two background reads of the screen details.
const MIN_READ_INTERVAL: Duration = Duration::from_secs(2);

/// The parts of a snapshot that determine which additional data is read from the database for the console's screens.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct ScreenDetailsRequest {
    set_aside: OpenPaymentCountsWithoutRisk,
    /// The orders whose details are needed, each with one of its payments.
    orders: BTreeMap<OrderId, Option<PaymentId>>,
    /// The id and time of the audit log's newest entry, if it is of the last day.
    logged: Option<(LogId, Instant)>,
}

pub struct ScreenDetailsFeed {
    wanted: watch::Sender<ScreenDetailsRequest>,
    details: watch::Receiver<Arc<ConsoleOnlySnapshotData>>,
    store: Arc<ServiceStore>,
}

impl ScreenDetailsFeed {
    /// Starts the background task that reads the data that only the console's screens need. The task ends when the
    /// returned value is dropped.
    pub fn start(store: Arc<ServiceStore>) -> Self {
        let (wanted, changes) = watch::channel(ScreenDetailsRequest::default());
        let (published, details) = watch::channel(Arc::default());
        tokio::spawn(refresh_details_on_change(
            Arc::clone(&store),
            changes,
            published,
        ));
        Self {
            wanted,
            details,
            store,
        }
    }

    pub fn subscribe(&self) -> watch::Receiver<Arc<ConsoleOnlySnapshotData>> {
        self.details.clone()
    }

    pub fn add_to_snapshot(&self, snapshot: &mut Snapshot) {
        snapshot.details = Arc::clone(&self.details.borrow());
        if self.store.current_operator_attention() == OperatorAttentionLevel::Distant {
            return;
        }
        let lists = [&snapshot.stuck, &snapshot.unknown];
        let listed = lists.into_iter().filter_map(|list| list.value()).flatten();
        let violations = snapshot.rules.iter().flat_map(RuleReport::violations);
        let of_violations =
            violations.filter_map(|one| Some((one.order.clone()?, one.payment.clone())));
        let wanted = ScreenDetailsRequest {
            set_aside: snapshot.set_aside.clone().unwrap_or_default(),
            orders: listed
                .filter_map(order_and_payment_ids)
                .chain(of_violations)
                .collect(),
            logged: (snapshot.log.value().and_then(|log| log.first()))
                .filter(|newest| WORK_REMEMBERED_FOR.after(newest.at) > snapshot.db_now)
                .map(|newest| (newest.id, newest.at)),
        };
        self.wanted
            .send_if_modified(|known| std::mem::replace(known, wanted) != *known);
    }
}

fn order_and_payment_ids(record: &Record) -> Option<(OrderId, Option<PaymentId>)> {
    Some((record.order.clone()?, record.payment.clone()))
}

/// Rereads the console's extra data about open payments and their orders whenever `changes` asks for different data. A
/// failed read keeps the previous data, and is repeated after the next change.
async fn refresh_details_on_change(
    store: Arc<ServiceStore>,
    mut changes: watch::Receiver<ScreenDetailsRequest>,
    published: watch::Sender<Arc<ConsoleOnlySnapshotData>>,
) {
    let mut details = ConsoleOnlySnapshotData::default();
    let mut listed = OpenPaymentCountsWithoutRisk::default();
    let mut summed_up = None;
    while changes.changed().await.is_ok() {
        let ScreenDetailsRequest {
            set_aside,
            mut orders,
            logged,
        } = changes.borrow_and_update().clone();
        if set_aside != listed
            && let Ok(payments) = Box::pin(store.open_payments_not_at_risk()).await
        {
            (details.set_aside, listed) = (payments, set_aside);
        }
        if let Some((_, at)) = logged.filter(|_| logged != summed_up) {
            let range = TimeWindow {
                from: details.work.uncounted_since(at),
                to: WORK_REMEMBERED_FOR.after(at),
            };
            if let Ok(outcomes) = Box::pin(store.logged_actions_in_background(range)).await
                && let Ok(documents) = Box::pin(store.logged_documents(range)).await
            {
                details.work.add_documents(documents, at);
                details.work.add(&outcomes, at);
                summed_up = logged;
            }
        }
        orders.extend(details.set_aside.iter().filter_map(order_and_payment_ids));
        details.orders.retain(|order, _| orders.contains_key(order));
        orders.retain(|order, _| !details.orders.contains_key(order));
        let ids: Vec<_> = orders
            .iter()
            .map(|(order, payment)| (payment.as_ref(), Some(order)))
            .collect();
        if let Ok(names) = Box::pin(store.customer_details_in_background(&ids)).await {
            details.orders.extend(orders.into_keys().zip(names));
        }
        if **published.borrow() != details {
            published.send_replace(Arc::new(details.clone()));
        }
        clock::sleep_for(MIN_READ_INTERVAL).await;
    }
}
