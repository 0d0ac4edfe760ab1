//! The worst hour: traffic, two operators, and faults that a seed switches on and off.
//! `UNSTUCK_SOAK_SECONDS` makes it longer, `UNSTUCK_SEED` another one.

use std::fs;
use std::time::Duration;

use demo::provider::{Charge, ChargeStatus, DefaultProviderBehaviour, EndpointAvailability};
use demo::traffic::TrafficRate;
use demo::world::{DemoEnvironment, DemoEnvironmentOptions};
use guard::action::RequestedAction;
use payments::ids::RecordId;
use regex::Regex;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::support::cluster::shared;
use crate::support::keys::Key;
use crate::support::pty::Pty;
use crate::support::shop::{Console, Shop, adapter_at};
use crate::support::team::{Team, ask, setting};

/// The hour before the console starts, at 4 orders a second.
async fn sold_for_an_hour(demo: &DemoEnvironment) {
    const SOLD: &str = "WITH sold AS (
          SELECT 'past_' || n AS id, now() - interval '1 hour' + n * interval '250 ms' AS at FROM generate_series(1, 14400) n
        ), paid AS (
          INSERT INTO payments (id, order_id, scope, key, provider, status, amount, currency, provider_ref, created_at, updated_at)
          SELECT id, id, 'shop', id, 'labpay', 'succeeded', 500, 'EUR', id, at, at FROM sold
        ), told AS (
          INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, response_code, response_body, created_at, updated_at)
          SELECT 'shop', id, id, 'done', 'done', at, 201, '{}', at, at FROM sold
        ), announced AS (
          INSERT INTO outbox (payment_id, type, payload, created_at, published_at)
          SELECT id, 'payment.succeeded', '{}', at, at FROM sold
        ) SELECT id || ' ' || extract(epoch FROM at)::bigint FROM sold ORDER BY at";
    let sold = ask(demo, SOLD).await;
    ask(demo, "ANALYZE").await;
    demo.provider_control().add_historical_charges(
        sold.iter()
            .map(|row| row.split_once(' ').unwrap())
            .map(|(id, created)| Charge {
                id: id.to_owned(),
                reference: Some(id.to_owned()),
                idempotency_key: None,
                order_id: id.to_owned(),
                status: ChargeStatus::Succeeded,
                amount: 500,
                captured: 500,
                refunded: 0,
                currency: "EUR".to_owned(),
                created: created.parse().unwrap(),
                livemode: false,
                failure_code: None,
            }),
    );
}

/// A way to the server that goes mute while the switch is on; what was open then is cut afterwards.
async fn network(server: u16) -> (u16, watch::Sender<bool>) {
    let (listener, (switch, mute)) = (
        TcpListener::bind("127.0.0.1:0").await.unwrap(),
        watch::channel(false),
    );
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let (mut mute, mut server) = (
                mute.clone(),
                TcpStream::connect(("127.0.0.1", server)).await.unwrap(),
            );
            tokio::spawn(async move {
                client
                    .set_nodelay(true)
                    .and(server.set_nodelay(true))
                    .unwrap();
                tokio::select! {
                    _ = copy_bidirectional(&mut client, &mut server) => {}
                    _ = mute.wait_for(|is_mute| *is_mute) => {}
                }
                let _ = mute.wait_for(|is_mute| !is_mute).await;
            });
        }
    });
    (port, switch)
}

/// The provider fails, and a pod dies with its calls while the recoverer is away.
async fn service_faults(demo: &DemoEnvironment, mut dice: fastrand::Rng, until: Instant) {
    let usual = DefaultProviderBehaviour::default();
    let mut modes = [
        DefaultProviderBehaviour {
            latency: Duration::from_secs(1),
            ..usual
        },
        DefaultProviderBehaviour {
            latency: Duration::from_secs(3),
            ..usual
        },
        DefaultProviderBehaviour {
            charging: EndpointAvailability::NoResponse,
            ..usual
        },
        DefaultProviderBehaviour {
            charging: EndpointAvailability::Unavailable,
            reading: EndpointAvailability::Unavailable,
            ..usual
        },
    ];
    // In turns, so that a short run has each.
    dice.shuffle(&mut modes);
    for mode in modes
        .into_iter()
        .cycle()
        .take_while(|_| Instant::now() < until)
    {
        demo.provider_control().set_default_behaviour(mode);
        demo.service().lock().await.kill_recovery_worker();
        sleep(Duration::from_secs(dice.u64(2..6))).await;
        let pod = dice.usize(..2);
        demo.service().lock().await.kill_pod(pod);
        demo.provider_control().set_default_behaviour(usual);
        sleep(Duration::from_secs(dice.u64(2..25))).await;
        demo.service().lock().await.restart_pod(pod).await.unwrap();
        demo.service().lock().await.restart_recovery_worker();
        sleep(Duration::from_secs(dice.u64(15..40))).await;
    }
}

/// The console loses its network or its connections, or waits behind a lock.
async fn database_faults(
    demo: &DemoEnvironment,
    mute: &watch::Sender<bool>,
    mut dice: fastrand::Rng,
    until: Instant,
) {
    const CUT: &str = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE datname = current_database() AND usename LIKE 'console%' AND client_addr IS NOT NULL";
    for turn in (dice.u32(..3)..).take_while(|_| Instant::now() < until) {
        sleep(Duration::from_secs(dice.u64(10..30))).await;
        match turn % 3 {
            0 => drop(ask(demo, CUT).await),
            1 => drop(ask(demo, "BEGIN; LOCK payments; SELECT pg_sleep(3); COMMIT").await),
            _ => {
                mute.send_replace(true);
                sleep(Duration::from_secs(dice.u64(2..15))).await;
                mute.send_replace(false);
            }
        }
    }
}

/// Somebody else finishes whatever the guard lets them, in a race with clients and recoverer.
async fn second_operator(demo: &DemoEnvironment, console: &mut Console, until: Instant) {
    const EXPIRED: &str = "SELECT scope || ' ' || key FROM idempotency_keys
        WHERE status = 'processing' AND locked_until < now() LIMIT 3";
    while Instant::now() < until {
        for found in ask(demo, EXPIRED).await {
            let (scope, key) = found.split_once(' ').unwrap();
            for request in [RequestedAction::LookUp, RequestedAction::Resume] {
                if let Some(armed) = console
                    .armed_if_read(request, &RecordId::new(scope, key))
                    .await
                {
                    console.act(armed).await;
                }
            }
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// Resident KiB and open descriptors.
fn size(console: &Pty) -> (usize, usize) {
    let status = fs::read_to_string(format!("/proc/{}/status", console.pid())).unwrap();
    let resident = Regex::new(r"RssAnon:\s+(\d+)")
        .unwrap()
        .captures(&status)
        .unwrap()[1]
        .parse()
        .unwrap();
    (
        resident,
        fs::read_dir(format!("/proc/{}/fd", console.pid()))
            .unwrap()
            .count(),
    )
}

fn charged(demo: &DemoEnvironment, order: &str) -> usize {
    demo.provider_control()
        .list_order_charges(order)
        .iter()
        .filter(|charge| charge.captured > 0)
        .count()
}

/// Holds every good word of the screen against the tables and the provider's ledger, and now and then
/// asks about all that waits.
async fn first_operator(
    demo: &DemoEnvironment,
    console: &Pty,
    until: Instant,
) -> Vec<(usize, usize)> {
    let good =
        Regex::new(r"(?s)data (\d+) s old.*─ (?:All clear|No alarm) .*Nothing stuck").unwrap();
    let (mut sizes, mut calm, mut red) = (Vec::new(), 0, 0);
    while Instant::now() < until {
        let seen_at = ask(demo, "SELECT now()").await.remove(0);
        let screen = console.screen();
        if let Some(found) = good.captures(&screen) {
            // The age is rounded, and drawn once a second.
            let then = format!(
                "timestamptz '{seen_at}' - interval '{} s' - interval '3 s'",
                &found[1]
            );
            let wrong = format!(
                "SELECT key FROM payments WHERE status = 'unknown' AND updated_at < {then} UNION ALL
                 SELECT key FROM idempotency_keys WHERE status = 'processing' AND locked_until + interval '5 s' < {then}"
            );
            assert_eq!(ask(demo, &wrong).await, [""; 0], "a false OK:\n{screen}");
            // A comparison is a minute old at most, and leaves out the charges of the last 30 s.
            let unpaid = format!(
                "SELECT order_id FROM payments WHERE id NOT LIKE 'past%' GROUP BY 1
                 HAVING bool_and(status <> 'succeeded') AND max(created_at) < {then} - interval '2 min'"
            );
            for order in ask(demo, &unpaid).await {
                assert_eq!(
                    charged(demo, &order),
                    0,
                    "a false OK, {order} is charged:\n{screen}"
                );
            }
            calm += 1;
        }
        red += usize::from(screen.contains("!!"));
        match sizes.len() % 20 {
            0 => console.press(Key::Char('L')),
            6 | 7 => console.press(Key::Escape),
            _ => {}
        }
        sizes.push(size(console));
        sleep(Duration::from_millis(500)).await;
    }
    println!(
        "{} looks: {calm} said OK and were right, {red} were red",
        sizes.len()
    );
    assert!(calm > 0 && red > 0);
    sizes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn under_faults_nothing_grows_nothing_stays_open_and_ok_is_true() {
    let (cluster, seed) = (shared().await, setting("UNSTUCK_SEED", 11));
    let Some((server, _)) = cluster
        .tcp_port_and_password()
        .filter(|_| cfg!(target_os = "linux"))
    else {
        return;
    };
    let options = DemoEnvironmentOptions {
        seed,
        traffic: TrafficRate::PerSecond(4),
        ..DemoEnvironmentOptions::without_traffic(None)
    };
    let demo = Box::pin(DemoEnvironment::start_on_cluster(cluster, options))
        .await
        .unwrap();
    sold_for_an_hour(&demo).await;
    let (port, mute) = network(server).await;
    let address = demo
        .operator_database_url()
        .replace(&format!(":{server}/"), &format!(":{port}/"));
    let team = Team::new(&demo.provider_url(), &[("demo", address)]).await;
    let mut console = team.console(&["--act"]).start();
    console.wait_for("Nothing stuck");
    let store = Shop::patient(Shop::store_options(demo.operator_connect_options()));
    let mut second = Console::open("lee", store, adapter_at(&demo.provider_url())).await;

    let mut dice = fastrand::Rng::with_seed(seed);
    let until = Instant::now() + Duration::from_secs(setting("UNSTUCK_SOAK_SECONDS", 180));
    let (sizes, ..) = tokio::join!(
        first_operator(&demo, &console, until),
        second_operator(&demo, &mut second, until),
        service_faults(&demo, dice.fork(), until),
        database_faults(&demo, &mute, dice.fork(), until),
    );

    let early = format!(
        "id NOT LIKE 'past%' AND created_at < '{}'",
        ask(&demo, "SELECT now()").await[0]
    );
    let open = format!(
        "SELECT key FROM payments WHERE {early} AND status NOT IN ('succeeded', 'failed') UNION ALL
         SELECT 'intent ' || i.action FROM unstuck.action_log i
         WHERE i.entry = 'intent' AND NOT EXISTS (SELECT FROM unstuck.action_log o WHERE o.intent_id = i.id)"
    );
    while let [left, ..] = ask(&demo, &open).await.as_slice() {
        assert!(
            until.elapsed() < Duration::from_mins(4),
            "{left} stays open:\n{}",
            console.screen()
        );
        sleep(Duration::from_secs(1)).await;
    }
    console.press(Key::Escape);
    console.wait_for("charges at labpay match our payments");
    let paid =
        "SELECT order_id || ' ' || count(*) FILTER (WHERE status = 'succeeded') FROM payments";
    let orders = ask(&demo, &format!("{paid} WHERE {early} GROUP BY order_id")).await;
    for (order, is_recorded) in orders.iter().map(|row| row.split_once(' ').unwrap()) {
        let charged = charged(&demo, order);
        assert!(
            charged <= 1 && charged.to_string() == is_recorded,
            "{order}: {charged} charged, {is_recorded} booked"
        );
    }
    let ends =
        "SELECT payment_id FROM payment_transitions WHERE to_status IN ('succeeded', 'failed')";
    assert_eq!(
        ask(&demo, &format!("{ends} GROUP BY 1 HAVING count(*) > 1")).await,
        [""; 0],
        "ended twice"
    );
    // A single lookup is logged as an outcome, and each lookup of a batch as an event.
    let done = "SELECT concat_ws(' ', operator, action, result, count(*)) FROM unstuck.action_log
        WHERE entry <> 'intent' GROUP BY operator, action, result ORDER BY 1";
    let done = ask(&demo, done).await;
    assert!(
        ["kim", "lee"]
            .iter()
            .all(|who| done.iter().any(|line| line.starts_with(who))),
        "both acted: {done:?}"
    );
    let least = |part: &[(usize, usize)]| {
        part.iter()
            .copied()
            .reduce(|a, b| (a.0.min(b.0), a.1.min(b.1)))
            .unwrap()
    };
    let sixths: Vec<_> = sizes.chunks_exact(sizes.len() / 6).map(least).collect();
    println!(
        "{} orders; KiB and descriptors {sixths:?}; {done:#?}",
        orders.len()
    );
    // What is resident follows the largest incident so far, by some hundred KiB.
    assert!(sixths[5].0 < sixths[3].0 + 1_024, "{sixths:?}");
    assert!(
        sixths[..3].iter().any(|early| sixths[5].1 <= early.1 + 2),
        "{sixths:?}"
    );
}
