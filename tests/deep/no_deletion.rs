//! A person at the real binary cannot remove anything.

use crate::support::cluster::shared;
use crate::support::keys::Key;
use crate::support::pty::Ended;
use crate::support::shop::{Shop, by_hand};
use crate::support::terminal;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_at_the_real_binary_leaves_only_what_they_may() {
    let mut shop = Shop::open("at the binary", by_hand()).await;
    let stuck = shop.stuck(1).await.remove(0);
    let login = shop.login("kim").await;
    // Somebody's server has no loopback port of ours.
    let terminal = terminal::Terminal::at(shared().await, &shop, &login).unwrap();
    let order = stuck.order.clone();
    tokio::task::spawn_blocking(move || {
        let mut pty = terminal.sit();
        terminal::finish_the_oldest(&mut pty, &order);
        pty.press(Key::Char('2'));
        for key in [Key::Delete, Key::Char('D'), Key::Ctrl('k')] {
            pty.press(key);
            pty.press(Key::Escape);
        }
        pty.press(Key::Char('1'));
        pty.press(Key::Char('q'));
        assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
    })
    .await
    .unwrap();
    assert_eq!(
        shop.provider_control()
            .list_order_charges(&stuck.order)
            .len(),
        1
    );
    assert!(
        shop.payments(&stuck.order)
            .await
            .starts_with("succeeded ch_")
    );
    assert!(shop.asked_by_consoles() >= 1);
    let adopted = shop.log.calls(shop.database.name(), "do_adopt");
    assert!(adopted.is_none_or(|calls| calls == 1), "{adopted:?}");
    let seen = shop.close().await.transactions;
    assert_eq!(seen.get("outcome adopt done"), Some(&1), "{seen:?}");
    // The operator looks the payment up, and the resume does so for its plan and before its write.
    assert_eq!(seen.get("event lookup found"), Some(&3), "{seen:?}");
}
