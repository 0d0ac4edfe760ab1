//! Resends with Stripe's real CLI, with an endpoint that fails, and with a run that is killed.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use engine::clock;
use engine::group::MAX_WITHOUT_EFFECT;
use payments::application::CONCURRENT_RESENDS;

use crate::support::kill::kill_at_pause;
use crate::support::webhook_shop::{DAY, IDEMPOTENT, RESEND, Row, WebhookShop};

/// Opens a shop whose `stripe` is the program in `UNSTUCK_TEST_STRIPE_CLI`, which `.ci/deep` installs.
async fn shop_with_real_cli() -> WebhookShop {
    let real = std::env::var_os("UNSTUCK_TEST_STRIPE_CLI")
        .expect("UNSTUCK_TEST_STRIPE_CLI names Stripe's CLI");
    let mut shop = WebhookShop::open(IDEMPOTENT).await;
    shop.place = shop
        .place
        .with("STRIPE_CLI_TELEMETRY_OPTOUT", "1")
        .with("DO_NOT_TRACK", "1");
    let home = shop.place.path();
    // The real program is started only for a command that names the mock.
    let wrapper = format!(
        "#!/bin/sh\ncase \"$* \" in *' --api-base={} '*) exec '{}' \"$@\";; esac\nexit 9\n",
        shop.api.url(),
        real.display()
    );
    std::fs::write(home.join("stripe"), wrapper).unwrap();
    std::fs::create_dir_all(home.join(".config/stripe")).unwrap();
    let login = home.join(".config/stripe/config.toml");
    std::fs::write(
        &login,
        "[default]\ntest_mode_api_key = 'rk_test_ownLogin'\n",
    )
    .unwrap();
    std::fs::set_permissions(login, std::fs::Permissions::from_mode(0o600)).unwrap();
    shop
}

#[track_caller]
fn assert_none_sent_twice(shop: &WebhookShop, when: &str) {
    let sent = shop.sent();
    assert_eq!(
        BTreeSet::from_iter(&sent).len(),
        sent.len(),
        "{when}: {sent:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Stripe's CLI"]
async fn the_real_cli_resends_with_its_own_login_and_its_refusal_is_noticed() {
    let shop = shop_with_real_cli().await;
    shop.sell_many("a", 12).await;
    shop.deliveries.lock().unwrap().is_denied = true;
    let denied = shop.apply(&shop.plan());
    assert_eq!((denied.code, shop.sent().len()), (1, 1), "{denied:?}");
    assert!(
        denied.output.contains("This key may not resend"),
        "{denied:?}"
    );

    shop.deliveries.lock().unwrap().is_denied = false;
    let ran = shop.apply(&shop.plan());
    assert_eq!(
        (ran.code, shop.sent().len(), shop.handler_runs().await),
        (0, 13, 12),
        "{ran:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn by_default_no_delivery_begins_before_the_last_one_is_read_back() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 12).await;
    let plan = shop.plan();
    shop.deliveries.lock().unwrap().down_after = Some(2);
    let stopped = shop.apply(&plan);
    assert_eq!(
        (stopped.code, shop.sent().len()),
        (1, 2 + MAX_WITHOUT_EFFECT),
        "{stopped:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_stops_when_the_endpoint_fails_and_every_payment_can_still_be_finished() {
    let shop = WebhookShop::open(&format!("{IDEMPOTENT}\nresend_at_once = 8")).await;
    shop.sell_many("a", 24).await;
    let plan = shop.plan();
    shop.deliveries.lock().unwrap().down_after = Some(1);
    let stopped = shop.apply(&plan);
    assert_eq!(
        (stopped.code, shop.sent().len()),
        (1, 1 + CONCURRENT_RESENDS),
        "{stopped:?}"
    );

    shop.deliveries.lock().unwrap().down_after = None;
    assert_eq!((shop.apply(&plan).code, shop.sent().len()), (1, 24));
    assert_none_sent_twice(&shop, "after the plan was continued");

    shop.expire_decisions().await;
    let ran = shop.apply_with_approver(&shop.plan());
    assert_eq!((ran.code, shop.handler_runs().await), (0, 24), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_without_effect_is_not_sent_again_to_a_handler_that_is_not_idempotent() {
    let shop = WebhookShop::open(RESEND).await;
    shop.sell("first", 5 * DAY, Row::Pending).await;
    shop.sell("second", 4 * DAY, Row::Pending).await;
    shop.deliveries.lock().unwrap().down_after = Some(0);
    assert_eq!(shop.apply_with_approver(&shop.plan()).code, 1);
    assert_eq!(shop.sent(), ["evt_first"]);

    shop.expire_decisions().await;
    let step = &shop.json(&["resume", "payment", "pay_first"])["steps"][0];
    assert!(
        step["step"] == "refuse" && step["detail"].to_string().contains("already"),
        "{step}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_is_killed_at_any_await_sends_no_event_twice() {
    let mut kills = BTreeSet::new();
    let mut shop = WebhookShop::open(IDEMPOTENT).await;
    for kill_at in 0.. {
        // The decisions that a kill leaves open would make each plan slower than the last.
        if kill_at % 16 == 15 {
            shop = WebhookShop::open(IDEMPOTENT).await;
        }
        shop.sell_many(&format!("r{kill_at}n"), 3).await;
        let plan = shop.plan();
        let Some(pause) = kill_at_pause(shop.apply_command(&plan), kill_at)
            .get(kill_at)
            .cloned()
        else {
            break;
        };
        let continued = shop.apply(&plan);
        assert!(
            !continued.output.contains("not_attempted"),
            "{pause}: {continued:?}"
        );
        assert_none_sent_twice(&shop, &pause);
        kills.insert(pause.trim().to_owned());
    }
    for pause in [
        "at before resend",
        "at under-way resend",
        "at after resend",
        "at after call do_adopt",
        "at after call do_command",
    ] {
        assert!(kills.contains(pause), "{pause} is not among {kills:?}");
    }
}

/// A benchmark, whose command is in CONTRIBUTING.md.
#[ignore = "a benchmark"]
#[tokio::test(flavor = "multi_thread")]
async fn benchmark_against_a_shell_loop() {
    let mut seconds = Vec::new();
    for is_loop in [true, false] {
        let shop = shop_with_real_cli().await;
        shop.sell_many("a", 400).await;
        shop.deliveries.lock().unwrap().response_time = Duration::from_millis(150);
        let elapsed = clock::stopwatch();
        if is_loop {
            let script = format!(
                "for n in {{0..399}}; do stripe events resend evt_a$n --webhook-endpoint=we_shop --confirm --api-base={}; done",
                shop.api.url()
            );
            shop.place
                .command_of(Path::new("/bin/bash"), &["-c", &script])
                .env_remove("STRIPE_API_KEY")
                .output()
                .unwrap();
        } else {
            let plan = shop.plan();
            println!("plan: {:.1?}", elapsed());
            assert_eq!(shop.apply(&plan).code, 0);
        }
        seconds.push(elapsed().as_secs_f64());
        assert_eq!(shop.sent().len(), 400);
    }
    println!(
        "loop: {:.1} s, plan and apply: {:.1} s, ratio {:.2}",
        seconds[0],
        seconds[1],
        seconds[1] / seconds[0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_waits_for_a_queue_as_long_as_watch_says() {
    let shop = WebhookShop::open(IDEMPOTENT).await;
    shop.sell_many("a", 3).await;
    shop.deliveries.lock().unwrap().queue_time = std::time::Duration::from_secs(65);
    let ran = shop
        .apply_command(&shop.plan())
        .args(["--watch", "3m"])
        .output()
        .unwrap();
    assert_eq!(
        (ran.status.code(), shop.handler_runs().await),
        (Some(0), 3),
        "{ran:?}"
    );
}
