//! What `install` meets in a database that was not made for it.

use super::{CONFIGURATION, EVENT, Shop};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_status_that_the_enum_lacks_is_named() {
    let shop = Shop::new(EVENT).await;
    shop.configure(&CONFIGURATION.replace("[\"failed\"]", "['failed', 'lapsed']"));
    let ran = shop.install();
    assert!(ran.complained.contains("cannot be \"lapsed\""), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn default_privileges_let_others_read_and_no_more() {
    let shop = Shop::new(EVENT).await;
    let login = &shop.login;
    for objects in ["TABLES", "SEQUENCES", "FUNCTIONS", "SCHEMAS"] {
        shop.run(&format!(
            "ALTER DEFAULT PRIVILEGES GRANT ALL ON {objects} TO {login}"
        ))
        .await;
    }
    shop.install();
    let doctor = shop.monitor.run(&["doctor", "--verbose"]).output;
    assert!(
        doctor.contains("ok  schema unstuck") && doctor.contains("ok  rights"),
        "{doctor}"
    );
    shop.run(&format!("GRANT INSERT ON unstuck.action_log TO {login}"))
        .await;
    let doctor = shop.monitor.run(&["doctor"]).output;
    assert!(
        doctor.contains("privileges on table action_log: changed"),
        "{doctor}"
    );
}
