//! Keeps the [`ScreenDetails`] of a console current in the background, so that no poll waits for them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use crate::clock;
use monitor::snapshot::{Attention, ScreenDetails, Snapshot};
use payments::ids::{OrderId, PaymentId};
use payments::live::SetAside;
use payments::record::Record;
use payments::rule::RuleReport;
use store::postgres::PgStore;

/// The shortest time between two reads.
const PAUSE: Duration = Duration::from_secs(2);

/// The parts of a snapshot on which the details depend.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Wanted {
    set_aside: SetAside,
    /// Each order, with one of its payments.
    orders: BTreeMap<OrderId, Option<PaymentId>>,
}

pub struct DetailsFeed {
    wanted: watch::Sender<Wanted>,
    details: watch::Receiver<Arc<ScreenDetails>>,
    store: Arc<PgStore>,
}

impl DetailsFeed {
    /// Starts the background task. It ends when the feed is dropped.
    pub fn start(store: Arc<PgStore>) -> Self {
        let (wanted, changes) = watch::channel(Wanted::default());
        let (published, details) = watch::channel(Arc::default());
        tokio::spawn(keep_current(Arc::clone(&store), changes, published));
        Self {
            wanted,
            details,
            store,
        }
    }

    pub fn watcher(&self) -> watch::Receiver<Arc<ScreenDetails>> {
        self.details.clone()
    }

    pub fn add_to(&self, snapshot: &mut Snapshot) {
        snapshot.details = Arc::clone(&self.details.borrow());
        if self.store.attention() == Attention::Distant {
            return;
        }
        let lists = [&snapshot.stuck, &snapshot.unknown];
        let listed = lists.into_iter().filter_map(|list| list.value()).flatten();
        let violations = snapshot.rules.iter().flat_map(RuleReport::breaches);
        let of_violations =
            violations.filter_map(|one| Some((one.order.clone()?, one.payment.clone())));
        let wanted = Wanted {
            set_aside: snapshot.set_aside.clone().unwrap_or_default(),
            orders: listed.filter_map(order_of).chain(of_violations).collect(),
        };
        self.wanted
            .send_if_modified(|known| std::mem::replace(known, wanted) != *known);
    }
}

fn order_of(record: &Record) -> Option<(OrderId, Option<PaymentId>)> {
    Some((record.order.clone()?, record.payment.clone()))
}

/// A read that fails leaves the details as they are, and is repeated after the next change.
async fn keep_current(
    store: Arc<PgStore>,
    mut changes: watch::Receiver<Wanted>,
    published: watch::Sender<Arc<ScreenDetails>>,
) {
    let mut details = ScreenDetails::default();
    let mut listed = SetAside::default();
    while changes.changed().await.is_ok() {
        let Wanted {
            set_aside,
            mut orders,
        } = changes.borrow_and_update().clone();
        if set_aside != listed
            && let Ok(payments) = Box::pin(store.set_aside_payments()).await
        {
            (details.set_aside, listed) = (payments, set_aside);
        }
        orders.extend(details.set_aside.iter().filter_map(order_of));
        details.orders.retain(|order, _| orders.contains_key(order));
        orders.retain(|order, _| !details.orders.contains_key(order));
        let ids: Vec<_> = orders
            .iter()
            .map(|(order, payment)| (payment.as_ref(), Some(order)))
            .collect();
        if let Ok(names) = Box::pin(store.names(&ids)).await {
            details.orders.extend(orders.into_keys().zip(names));
        }
        if **published.borrow() != details {
            published.send_replace(Arc::new(details.clone()));
        }
        clock::pause(PAUSE).await;
    }
}
