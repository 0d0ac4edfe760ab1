//! What the service's newest rows show after a deploy.

use super::{CONFIGURATION, EVENT, Shop};

fn event_and_ticket() -> String {
    format!("{EVENT}; INSERT INTO tickets VALUES ($id, $now)")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_table_warns_until_it_is_dismissed_and_not_just_installed_again() {
    let mut shop = Shop::installed().await;
    shop.sell(&event_and_ticket()).await;
    shop.warns("resume_incomplete", "public.tickets");
    let plan = shop.monitor.run(&["resume", "--all", "--json"]);
    assert!(
        plan.output.contains("would leave something out"),
        "{plan:?}"
    );
    assert!(shop.install().complained.contains("public.tickets"));
    shop.warns("resume_incomplete", "public.tickets");
    shop.configure(&CONFIGURATION.replace("[]", "['tickets']"));
    shop.is_quiet();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_value_is_found_by_the_next_days_comparison() {
    let mut shop = Shop::installed().await;
    shop.make_monitor_an_operator().await;
    shop.is_quiet();
    shop.sell(&EVENT.replace("order.paid", "order.paid.v2"))
        .await;
    shop.is_quiet();
    shop.run("UPDATE unstuck.live_item SET entry = jsonb_set(entry, '{content,last,at}', to_jsonb(now() - interval '25 hours'))").await;
    shop.warns("resume_incomplete", "outbox.topic");
    shop.configure(&CONFIGURATION.replace("order.paid", "order.paid.v2"));
    shop.warns("resume_refused", "run unstuck install --apply");
    shop.install();
    shop.is_quiet();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_left_out_from_the_start_is_a_remark() {
    let shop = Shop::new(&event_and_ticket()).await;
    assert!(
        shop.install()
            .complained
            .contains("leaves out public.tickets")
    );
    assert!(shop.is_quiet().contains("leaves out public.tickets"));
}
