//! Steady background traffic of an ordinary day, generated from a seed.
//!
//! Most clients pay once. Some send a request twice at once, some retry later, a few are declined,
//! and one tenant's client reuses a key for another amount. If there is a warehouse, some clients
//! check out a basket.

use std::time::Duration;

use tokio::task::JoinSet;

use super::client::SimulatedClients;
use super::names;
use super::provider::{MockChargeBehaviour, ProviderControl};
use super::task::AbortOnDropTask;

/// The maximum number of attempts of each client. Together they outlast a lease, so that no background payment stays
/// stuck.
const MAX_CLIENT_ATTEMPTS: usize = 30;

/// The time between two purchases in a quiet shop.
pub(super) const QUIET_INTERVAL: Duration = Duration::from_secs(2);

/// One client in this many sends its request twice at once, and one of the two gets 409. They are evenly spaced, so that
/// no minute of an ordinary day reaches the share that warns.
pub(super) const IMPATIENT_EVERY: u64 = 50;

/// The rate of background traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrafficRate {
    Off,
    /// The background traffic makes this many purchases a second.
    PerSecond(u32),
    /// A quiet shop, with a purchase about every two seconds.
    Quiet,
}

/// Whether some of the clients check out a basket instead of paying an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CheckoutTraffic {
    None,
    Some,
}

/// If checkouts are enabled, one in this many clients uses them.
const CHECKOUT_EVERY_NTH_CLIENT: u64 = 6;

/// The demo's running background traffic. Dropping it stops the traffic.
#[derive(Debug)]
pub(super) struct BackgroundTraffic {
    _task: Option<AbortOnDropTask>,
}

impl BackgroundTraffic {
    pub(super) fn start(
        clients: SimulatedClients,
        provider: ProviderControl,
        seed: u64,
        rate: TrafficRate,
        baskets: CheckoutTraffic,
    ) -> Self {
        let every = match rate {
            TrafficRate::Off | TrafficRate::PerSecond(0) => None,
            TrafficRate::PerSecond(rate) => Some(Duration::from_secs(1) / rate),
            TrafficRate::Quiet => Some(QUIET_INTERVAL),
        };
        let task = every.map(|every| {
            AbortOnDropTask::spawn(generate_traffic(clients, provider, seed, every, baskets))
        });
        Self { _task: task }
    }
}

async fn generate_traffic(
    clients: SimulatedClients,
    provider: ProviderControl,
    seed: u64,
    every: Duration,
    baskets: CheckoutTraffic,
) {
    // Owned by this task: aborting it aborts every client.
    let mut running = JoinSet::new();
    let mut ticks = tokio::time::interval(every);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    for nth in 0..u64::MAX {
        ticks.tick().await;
        while running.try_join_next().is_some() {}
        match baskets {
            CheckoutTraffic::Some if nth % CHECKOUT_EVERY_NTH_CLIENT == 0 => {
                let (clients, (purchase, _)) =
                    (clients.clone(), names::generate_traffic_purchase(seed, nth));
                running.spawn(async move {
                    clients.send_checkout(0, &purchase).await;
                });
            }
            CheckoutTraffic::None | CheckoutTraffic::Some => {
                running.spawn(simulate_client(
                    clients.clone(),
                    provider.clone(),
                    seed,
                    nth,
                ));
            }
        }
    }
}

async fn simulate_client(
    clients: SimulatedClients,
    provider: ProviderControl,
    seed: u64,
    nth: u64,
) {
    let (purchase, mut dice) = names::generate_traffic_purchase(seed, nth);
    let pod = dice.usize(0..16);
    match dice.u8(0..100) {
        _ if (nth + 1).is_multiple_of(IMPATIENT_EVERY) => {
            tokio::join!(
                clients.pay_with_retries(pod, &purchase, MAX_CLIENT_ATTEMPTS),
                clients.pay_with_retries(pod + 1, &purchase, MAX_CLIENT_ATTEMPTS)
            );
        }
        0..6 => {
            provider.set_mock_charge_behaviour(
                &purchase.order,
                MockChargeBehaviour::declined("card_declined"),
            );
            clients
                .pay_with_retries(pod, &purchase, MAX_CLIENT_ATTEMPTS)
                .await;
        }
        6..22 => {
            clients
                .pay_with_retries(pod, &purchase, MAX_CLIENT_ATTEMPTS)
                .await;
            tokio::time::sleep(Duration::from_millis(dice.u64(200..1500))).await;
            clients.send_payment(pod + 1, &purchase).await;
        }
        22..100 => {
            clients
                .pay_with_retries(pod, &purchase, MAX_CLIENT_ATTEMPTS)
                .await;
            if purchase.scope == "partner-fit" && dice.u8(0..4) == 0 {
                let changed = names::Purchase {
                    amount: purchase.amount + 1000,
                    ..purchase
                };
                clients.send_payment(pod, &changed).await;
            }
        }
        _ => {}
    }
}
