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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_column_warns_only_if_neither_the_checkout_nor_a_trigger_sets_it() {
    let mut shop = Shop::installed().await;
    shop.configure(&CONFIGURATION.replace("1h", "24h"));
    shop.run(
        "UPDATE payments SET created_at = now() - interval '15 hours' WHERE status = 'open';
         ALTER TABLE payments ADD locale text, ADD fee int, ADD revision int NOT NULL DEFAULT 0;
         CREATE FUNCTION revise() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.revision := OLD.revision + 1; RETURN NEW; END';
         CREATE TRIGGER revise BEFORE UPDATE ON payments FOR EACH ROW EXECUTE FUNCTION revise()",
    ).await;
    shop.sell(&format!(
        "{EVENT}; UPDATE payments SET locale = 'de', fee = 30 WHERE id = $id"
    ))
    .await;
    let line = shop.is_quiet();
    assert!(
        line.contains("now writes public.payments.fee, public.payments.locale."),
        "{line}"
    );
    shop.run(
        "INSERT INTO orders VALUES (3, 'pending'), (4, 'pending');
         INSERT INTO payments VALUES (3, 3, 903, 'EUR', 'open', NULL, NULL, now(), 'de'), (4, 4, 904, 'EUR', 'open', NULL, NULL, now(), 'de')",
    )
    .await;
    let plan = shop.monitor.run(&["resume", "--all", "--json"]).output;
    assert!(
        plan.contains("now sets public.payments.fee") && !plan.contains("locale"),
        "{plan}"
    );
    shop.warns("resume_incomplete", "payments.fee");
}
