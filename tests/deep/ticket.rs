//! Three customers write. Somebody who was never told anything but what stands on the screen answers them: the real
//! binary in a real terminal, a real database, and a provider that keeps its own count of charges.

use console::texts::NOTHING_SENT_NOTICE;
use demo::provider::{
    ChargeResponseDelivery, DefaultProviderBehaviour, EndpointAvailability, MockChargeBehaviour,
};
use payments::ids::RecordId;
use regex::Regex;

use crate::support::cluster::shared;
use crate::support::keys::Key;
use crate::support::pty::{Ended, Pty};
use crate::support::shop::{Shop, Stuck, by_hand};
use crate::support::terminal::{Terminal, step};

const COPIED: &str = "Copied, if your terminal";

fn order(key: &str, order: &str) -> Stuck {
    Stuck {
        id: RecordId::new("shop-eu", key),
        order: order.to_owned(),
        amount: 4_250,
    }
}

/// One charge; the client's retry was given the stored answer.
async fn once(shop: &Shop) {
    let paid = order("ONCE-0001", "ord_once");
    assert_eq!(shop.pay(0, &paid).await, Some(201));
    assert_eq!(
        shop.reported(1, &paid).await.map(|reported| reported.fresh),
        Some(false),
        "a replay"
    );
}

/// The provider charged, and its answer was lost.
async fn lost(shop: &Shop, key: &str, order: &str) {
    let fate = MockChargeBehaviour {
        answer: ChargeResponseDelivery::Lost,
        ..MockChargeBehaviour::default()
    };
    shop.stuck_as(std::iter::once((key.to_owned(), order.to_owned(), fate)))
        .await;
}

/// The answer to the first attempt was lost, and the second attempt came with another key.
async fn twice(shop: &Shop) {
    lost(shop, "TWIC-0001", "ord_twice").await;
    shop.provider_control()
        .set_mock_charge_behaviour("ord_twice", MockChargeBehaviour::default());
    assert_eq!(
        shop.pay(0, &order("TWIC-0002", "ord_twice")).await,
        Some(201)
    );
    assert_eq!(
        shop.provider_control()
            .count_succeeded_or_open_charges("ord_twice"),
        2,
        "the provider took it twice"
    );
}

/// What follows a label at the start of a row.
#[track_caller]
fn output(pty: &Pty, label: &str) -> String {
    let screen = pty.screen();
    let row = Regex::new(&format!(r"(?m)^│ *{label} +([^\s│][^│]*)")).expect("a pattern");
    row.captures(&screen)
        .unwrap_or_else(|| panic!("{label} is not on the screen:\n{screen}"))[1]
        .to_owned()
}

/// Searches, and returns the answer once the provider has been asked.
#[track_caller]
fn answer(pty: &mut Pty, what: &str) -> String {
    pty.press(Key::Char('7'));
    step(pty, "FIND");
    pty.press(Key::Char('/'));
    step(pty, "Enter searches");
    pty.type_text(what);
    pty.press(Key::Enter);
    step(pty, "Next +");
    output(pty, r"(?:!!|!|\?|ok)")
}

/// What `y` put on the clipboard, as far as the screen repeats it.
#[track_caller]
fn reply(pty: &mut Pty) -> String {
    pty.press(Key::Char('y'));
    pty.wait_for(COPIED);
    let screen = pty.screen();
    let rows = screen
        .lines()
        .skip_while(|line| !line.contains(COPIED))
        .map(str::trim);
    rows.collect::<Vec<_>>().join(" ")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_customers_are_answered_by_following_the_words_on_the_screen() {
    let mut shop = Shop::open("three customers", by_hand()).await;
    once(&shop).await;
    twice(&shop).await;
    lost(&shop, "DARK-0001", "ord_dark").await;
    // As one customer's orders of the same amount and minute, each would be brought up in the answers about the others.
    shop.run("UPDATE payments SET customer_id = 'cus_' || order_id")
        .await;
    let login = shop.login("kim").await;
    let Some(terminal) = Terminal::at(shared().await, &shop, &login) else {
        return shop.close().await.broken.clear();
    };
    let mut pty = terminal.sit();

    let first = answer(&mut pty, "ord_once");
    assert!(
        first.starts_with("CHARGED ONCE"),
        "{first}\n{}",
        pty.screen()
    );
    let text = reply(&mut pty);
    assert!(text.contains("charged once, EUR 42.50"), "{text}");

    let second = answer(&mut pty, "Why was I charged twice? It was order ord_twice.");
    assert!(
        second.starts_with("CHARGED TWICE"),
        "{second}\n{}",
        pty.screen()
    );
    assert!(
        output(&pty, "Next").starts_with("refund ch_"),
        "{}",
        pty.screen()
    );
    let text = reply(&mut pty);
    assert!(
        text.contains("more than one charge") && !text.contains("refund"),
        "{text}"
    );
    pty.press(Key::Char('w'));
    step(&mut pty, r"1 in the last 24 hours\. At risk: EUR 42\.50\.");
    pty.press(Key::Escape);
    step(&mut pty, "REPLY in English");

    // The provider no longer answers: nobody can know.
    shop.provider_control()
        .set_default_behaviour(DefaultProviderBehaviour {
            reading: EndpointAvailability::Unavailable,
            ..DefaultProviderBehaviour::default()
        });
    let third = answer(&mut pty, "ord_dark");
    assert!(
        third.starts_with("IN DOUBT") || third.starts_with("NOT KNOWN"),
        "{third}\n{}",
        pty.screen()
    );
    let text = reply(&mut pty);
    assert!(text.contains("cannot yet say"), "{text}");
    escalate(&mut pty);
    pty.press(Key::Char('1'));
    pty.wait_for(r"\[1 Overview\]");
    pty.wait_for(r"1 record escalated and not yet claimed");
    let check = terminal.check(&["--json"]);
    assert!(check.contains("handed"), "{check}");

    pty.press(Key::Char('q'));
    assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
    let charges = ["ord_once", "ord_twice", "ord_dark"].map(|order| {
        shop.provider_control()
            .count_succeeded_or_open_charges(order)
    });
    assert_eq!(charges, [1, 2, 1], "answering charged nobody");
    shop.close().await;
}

/// `a h`, to whoever takes it, with what was seen.
#[track_caller]
fn escalate(pty: &mut Pty) {
    pty.press(Key::Char('a'));
    step(pty, NOTHING_SENT_NOTICE);
    pty.press(Key::Char('h'));
    step(pty, "Escalate to .*leave empty");
    pty.press(Key::Tab);
    pty.type_text("customer asks, provider does not answer");
    pty.press(Key::Enter);
    step(pty, "ok DONE");
    pty.press(Key::Enter);
    step(pty, "REPLY in English");
}
