//! The ticket screen: from what a customer gave to what may be said, following only the words on the screen.
use console::navigation::{ConsolePage, ScreenId};
use console::screen::ticket::Identity;
use console::{Msg, WriteMode};
use payments::environment::LiveOrTestMode;
use payments::evidence::{
    AbsenceCertainty, ChargeAmounts, ChargeStatusClass, LookupOutcome, ObservedCharge,
};
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderRef};
use payments::record::Record;
use triage::candidates::{MatchDoubt, PaymentSearchMatch, SearchMatchKind};
use triage::verdict::DoubleChargeVerdict;

use crate::support::console::Console;
use crate::support::mock_store::{MockStore, ambiguous, candidate, case, oldest, unasked};
use crate::support::recorded::RecordedConsole;
use crate::support::rendered::{draw, has_text, words};
use crate::support::samples::{facts, incident};

const NOT_ASKED: &str = "The provider was not asked or did not respond";

fn with(look: &str, store: MockStore, acting: WriteMode) -> Console {
    let mut console = Console::with(incident(), look, acting);
    console.store = store;
    console
}

/// The answer to a case, found by its order.
pub fn answered(look: &str, name: &str) -> Console {
    let mut console = with(look, MockStore::telling(name), WriteMode::On);
    console.keys("7/ord_88213<Enter>");
    console
}

/// The answer while only our books were read.
pub fn not_asked(look: &str) -> Console {
    let mut store = MockStore::telling("twice");
    store.cases.insert(oldest(), unasked("twice"));
    let mut console = with(look, store, WriteMode::On);
    console.keys("7/ord_88213<Enter>");
    console
}

/// Several records may be meant.
pub fn several(look: &str) -> Console {
    let mut console = with(
        look,
        MockStore {
            found: ambiguous(),
            ..MockStore::telling("twice")
        },
        WriteMode::On,
    );
    console.keys("7/ord_88213<Enter><Down>");
    console
}

const NASTY: &str = "\u{202e}\u{1b}[31mred\u{0}\u{9b}2J`|<b>";

/// A case whose every text is written by somebody who means no good.
pub fn hostile(look: &str) -> Console {
    let mut bad = case("three");
    bad.asked = Some(NASTY.repeat(50));
    for charge in bad.charges.iter_mut().flatten() {
        let observed = &mut charge.observed;
        observed.provider_ref = ProviderRef::new(format!("{}{NASTY}", observed.provider_ref));
        observed.money.currency = NASTY.into();
        observed.order = (observed.reference.take()).map(|order| OrderId::new(order.as_str()));
    }
    for payment in bad.payments.iter_mut().flatten() {
        payment.stored.payment = (payment.id()).map(|id| PaymentId::new(format!("{id}{NASTY}")));
        payment.stored.order = Some(OrderId::new(NASTY.repeat(40)));
    }
    for transition in bad.transitions.iter_mut().flatten() {
        transition.by = Some(NASTY.repeat(40));
    }
    let mut store = MockStore::telling("three");
    store.cases.insert(oldest(), bad);
    let mut console = with(look, store, WriteMode::On);
    console.keys("7/ord_88213<Enter>");
    console
}

fn rendered(console: &Console, width: u16, height: u16) -> String {
    words(&draw(&console.model, width, height, console.now))
}

#[track_caller]
fn shows(console: &Console, text: &str) {
    let rendered = rendered(console, 80, 60);
    assert!(
        has_text(&rendered, text),
        "not on screen: {text:?}\n{rendered}"
    );
}

#[track_caller]
fn shows_not(console: &Console, text: &str) {
    let rendered = rendered(console, 80, 60);
    assert!(
        !has_text(&rendered, text),
        "should not be on screen: {text:?}\n{rendered}"
    );
}

fn verdict(console: &Console) -> DoubleChargeVerdict {
    console
        .model
        .screens
        .purchase
        .case_verdict()
        .expect("an answer")
        .verdict
}

#[test]
fn a_pasted_message_of_several_lines_is_one_search() {
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
    console.keys("7");
    shows(&console, "Type or paste an order");
    console.send(Msg::Paste(
        "I was charged twice!\nOrder ord_88213\r\n\tThanks\u{1b}[2J".into(),
    ));
    shows(&console, "FIND");
    assert!(console.store.asked.is_empty(), "a paste alone asks nothing");
    console.keys("<Enter>");
    assert_eq!(
        console.store.asked,
        ["I was charged twice! Order ord_88213   Thanks [2J"]
    );
    shows(&console, "!! CHARGED TWICE");
    console.keys("7/");
    console.send(Msg::Paste("x".repeat(100_000)));
    console.keys("<Enter>");
    assert_eq!(
        console.store.asked.last().map(String::len),
        Some(1_000),
        "no more than a customer's message"
    );
}

#[test]
fn an_id_inside_a_message_is_found_and_nothing_in_it_is_asked_twice() {
    let mut console = with(
        "dark",
        MockStore {
            exactly: Some("ord_88213"),
            ..MockStore::telling("twice")
        },
        WriteMode::On,
    );
    console.keys("7");
    console.send(Msg::Paste(
        "Hello!\nMy order (ord_88213) was charged twice, ord_88213 :-(".into(),
    ));
    console.keys("<Enter>");
    assert_eq!(console.store.asked[1..], ["ord_88213"]);
    shows(&console, "!! CHARGED TWICE");
}

#[test]
fn a_paste_anywhere_else_stays_ignored() {
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
    for place in ["2", "8"] {
        console.keys(place);
        console.send(Msg::Paste("ord_88213".into()));
        shows(&console, "Ignored pasted text of 9 characters.");
    }
    console.keys("2va");
    console.send(Msg::Paste("ord_88213".into()));
    shows(&console, "Ignored pasted text of 9 characters.");
}

#[test]
fn several_candidates_are_chosen_from_and_scopes_are_told_apart() {
    let mut console = several("dark");
    shows(&console, "3 orders match.");
    shows(&console, "from 2 scopes: ");
    assert_eq!(
        console.model.place,
        ConsolePage::Screen(ScreenId::SUPPORT_TICKET)
    );
    console.keys("<Enter>");
    shows(
        &console,
        "NOT KNOWN  the purchase: the database no longer has any data",
    );
    console.keys("<Esc><Up><Enter>");
    shows(&console, "!! CHARGED TWICE");
    console.keys("<Esc>");
    assert_eq!(
        console.model.place,
        ConsolePage::Screen(ScreenId::SUPPORT_TICKET)
    );
    shows(&console, "3 orders match.");
}

#[test]
fn nothing_found_is_not_nothing_charged() {
    let mut console = with("dark", MockStore::default(), WriteMode::On);
    console.keys("7/ord_1<Enter>");
    shows(&console, "NOT KNOWN  which payment this is");
    shows(&console, "may still have been charged");
    console.keys("y");
    assert!(
        !console.copied.iter().any(|text| text.contains("charged")),
        "{:?}",
        console.copied
    );
}

#[test]
fn an_answer_to_an_older_search_is_dropped() {
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
    console.keys("7/ord_88213");
    let wish = |console: &mut Console| {
        let chord = controls::key::Key::Enter.into();
        console.send(Msg::Key(chord));
    };
    wish(&mut console);
    let old = console::effect::SearchSequenceNumber(0);
    console.send(Msg::Ticket(console::msg::TicketScreenResponse::Found(
        old,
        Ok(Vec::new().into()),
    )));
    shows(&console, "i searching");
    console.settle();
    shows(&console, "!! CHARGED TWICE");
}

#[test]
fn the_page_of_a_purchase_is_one_key_away_from_every_list() {
    for keys in ["2v", "2<Enter>", "3gv"] {
        let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
        console.keys(keys);
        let ConsolePage::Purchase(id, _) = console.model.place.clone() else {
            panic!("{keys}: {:?}", console.model.place)
        };
        console.store.cases.insert(id, case("twice"));
        console.keys("R");
        shows(&console, "!! CHARGED TWICE");
        console.keys("<Esc>");
        assert!(
            !matches!(
                console.model.place,
                ConsolePage::Purchase(..) | ConsolePage::Screen(ScreenId::SUPPORT_TICKET)
            ),
            "{keys}"
        );
    }
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
    console.keys("1v");
    assert_eq!(console.model.place, ConsolePage::Screen(ScreenId::OVERVIEW));
}

#[test]
fn what_is_copied_is_what_may_be_reported_in_the_language_on_screen() {
    let mut console = answered("dark", "hold");
    shows(&console, "HOLD LEFT BEHIND   Charged once.");
    console.keys("y");
    let english = console.copied.last().expect("a text").clone();
    assert!(english.contains("EUR 35.50"), "{english}");
    for internal in ["ch_30", "ah_31", "p-30", "k-30", "shop-eu", "7Q4K91"] {
        assert!(!english.contains(internal), "{english}");
    }
    console.keys("ty");
    let vietnamese = console.copied.last().expect("a text").clone();
    assert!(
        vietnamese.chars().any(|c| "ạđảốếươ".contains(c)),
        "{vietnamese}"
    );
    shows(&console, "REPLY in Vietnamese");
    console.keys("Y");
    let facts = console.copied.last().expect("a text");
    assert!(
        facts.contains("ch_30") && facts.contains("unstuck triage") && facts.contains("shop-eu"),
        "{facts}"
    );
}

#[test]
fn an_answer_that_is_not_carried_promises_nothing_and_says_to_escalate() {
    let mut console = answered("dark", "contradiction");
    shows(&console, "? NOT KNOWN");
    shows_not(&console, "kept ");
    console.keys("y");
    let output = console.copied.last().expect("a text").to_lowercase();
    for promise in ["refund", "charged once", "charged twice", "returned"] {
        assert!(!output.contains(promise), "{output}");
    }
    console.keys("ah");
    shows(&console, "Escalate");
    assert_eq!(console.acts, 0);
}

/// What the provider says of each of the two records of the case.
fn both_captured(record: &Record) -> LookupOutcome {
    let second = record.id.key.as_str().contains("88219");
    let (payment, charge) = if second {
        ("p-2", "ch_2")
    } else {
        ("p-1", "ch_1")
    };
    LookupOutcome::Found {
        unanswered: None,
        others: AbsenceCertainty::Consistent,
        observed: vec![ObservedCharge {
            provider_ref: ProviderRef::new(charge),
            aliases: Vec::new(),
            reference: Some(PaymentId::new(payment)),
            order: Some(OrderId::new("A1")),
            provider_key: Some(ProviderKey::new(format!("pay:{}", record.id))),
            class: ChargeStatusClass::Succeeded,
            raw: "captured".into(),
            money: ChargeAmounts {
                amount: 12_840,
                captured: Some(12_840),
                refunded: Some(0),
                currency: "EUR".into(),
            },
            created_at: case("twice").now,
            mode: Some(LiveOrTestMode::Live),
            details: payments::evidence::ChargeDetails::default(),
        }],
    }
}

#[test]
fn a_look_up_from_the_page_asks_about_every_record_of_the_case_and_answers_anew() {
    for acting in [WriteMode::On, WriteMode::Off] {
        let mut before = MockStore::telling("twice");
        before.cases.insert(oldest(), unasked("twice"));
        let mut console = with("dark", before, acting);
        console.each = Some(both_captured);
        console.keys("7/ord_88213<Enter>");
        shows(&console, &format!("NOT KNOWN  {NOT_ASKED}"));
        console.keys("al");
        shows(&console, "ord-88213-7Q4K91");
        shows(&console, "ord-88219-2MZ017");
        console.keys("<Enter>");
        assert_eq!(
            (console.lookups, console.acts),
            (1, 0),
            "{:?}",
            console.effects
        );
        if acting == WriteMode::On {
            // The store has kept what was heard.
            console.store.cases.insert(oldest(), case("twice"));
        }
        console.keys("<Esc>R");
        std::assert_matches!(console.model.place, ConsolePage::Purchase(..));
        assert_eq!(
            verdict(&console),
            DoubleChargeVerdict::ChargedTwice,
            "{acting:?}"
        );
        shows(&console, "!! CHARGED TWICE");
        shows_not(&console, NOT_ASKED);
    }
}

#[test]
fn others_like_it_are_listed_with_the_money_at_risk_and_exported() {
    let mut console = answered("dark", "twice");
    console.keys("w");
    shows(
        &console,
        "3 in the last 24 hours. At risk: EUR 61.00, and 1 whose amount is NOT KNOWN.",
    );
    console.keys("w");
    shows(
        &console,
        "4 in the last 7 days. At risk: EUR 61.00 + JPY 500, and 1 whose amount is NOT KNOWN.",
    );
    console.keys("ey");
    let file = &console.store.exported[0];
    let stamped = file
        .name
        .strip_suffix(".csv")
        .expect("comma-separated values");
    assert!(stamped.starts_with("others-20261130T"), "{stamped}");
    assert_eq!(file.text.lines().count(), 5, "{}", file.text);
    assert!(
        file.text
            .contains("\"shop-eu\",\"ord-88219-2MZ017\",\"ord_88219\""),
        "{}",
        file.text
    );
    assert!(
        console.copied[0].contains("ord_70001"),
        "{:?}",
        console.copied
    );
    assert!(
        file.text.contains("\"\",\"\",\"\",\"ch_orphan1\""),
        "{}",
        file.text
    );
    assert!(
        console.copied[0].contains("ch_orphan1"),
        "{:?}",
        console.copied
    );
    console.keys("jj<Enter>");
    shows(&console, "there is no record to open");
    console.keys("k<Enter>");
    shows(&console, "ord-88231-B81C55");
    console.keys("<Esc><Esc>");
    let mut console = answered("dark", "hold");
    console.keys("w");
    shows(&console, "No cause was identified");
}

#[test]
fn the_export_is_three_files_with_nobody_in_them() {
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
    for payment in console
        .store
        .cases
        .get_mut(&oldest())
        .expect("a case")
        .payments
        .iter_mut()
        .flatten()
    {
        payment.customer = Some("dana@example.org".into());
    }
    console.keys("7/ord_88213<Enter>e");
    let names: Vec<&str> = console
        .store
        .exported
        .iter()
        .map(|file| file.name.as_str())
        .collect();
    assert_eq!(names.len(), 3, "{names:?}");
    for (file, ending) in console.store.exported.iter().zip([".json", ".md", ".svg"]) {
        assert!(
            file.name.starts_with("ticket-ord-88213-7Q4K91-") && file.name.ends_with(ending),
            "{}",
            file.name
        );
        assert!(!file.text.contains("dana"), "{}", file.text);
    }
    let again = triage::bundle::parse_evidence_bundle(&console.store.exported[0].text)
        .expect("a bundle that can be read")
        .case;
    assert_eq!(
        triage::verdict::decide_support_case_verdict(&again).verdict,
        DoubleChargeVerdict::ChargedTwice
    );
}

#[test]
fn hostile_text_is_shown_safely_at_every_size() {
    let console = hostile("dark");
    for (width, height) in [(80, 24), (140, 40), (120, 30), (60, 20), (20, 5), (1, 1)] {
        let shown = rendered(&console, width, height);
        assert!(
            !shown.contains(['\u{1b}', '\u{202e}', '\u{9b}', '\u{0}']),
            "{shown}"
        );
    }
}

#[test]
fn a_case_that_cannot_be_read_again_keeps_its_answer_and_says_so() {
    let mut console = answered("dark", "twice");
    console.store.cases.clear();
    console.keys("R");
    shows(&console, "!! CHARGED TWICE");
    shows(&console, "NOT KNOWN  whether this is still current");
}

#[test]
fn a_recording_shows_what_was_shown_and_nobodys_name() {
    let mut console = Console::blank("dark", WriteMode::On);
    console.store = MockStore::telling("twice");
    for payment in console
        .store
        .cases
        .get_mut(&oldest())
        .expect("a case")
        .payments
        .iter_mut()
        .flatten()
    {
        payment.customer = Some("Dana Scully".into());
    }
    console.store.found = vec![candidate(
        "shop-eu",
        "ord-88213-7Q4K91",
        "ord_88213",
        "order",
    )];
    console.recorded = Some(RecordedConsole::new(&console.model));
    console.send(Msg::Resized(100, 32));
    console.send(Msg::Connected(Box::new(facts())));
    let mut snapshot = incident();
    if let payments::answer::DatabaseQueryOutcome::Known { value, .. } = &mut snapshot.log {
        value.clear();
    }
    if let payments::answer::DatabaseQueryOutcome::Known { value, .. } = &mut snapshot.escalated {
        value.clear();
    }
    console.poll(snapshot);
    console.keys("7/xxxxx xxxx<Enter>jjtwwj<Esc>yY<Esc>");
    console.send(Msg::Paste("xxx xxxxx".into()));
    console.keys("<Esc>2").wait(1);
    console.keys("v");
    console.wait(1);
    let recorded = console.recorded.take().expect("it was filmed");
    assert!(
        !recorded.text().contains("Scully"),
        "a customer's name is in the film"
    );
    for (shown, recording) in &recorded.screenshots {
        assert_eq!(
            words(recording).replace("<customer 1>", "Dana Scully"),
            words(shown)
        );
    }
}

#[test]
fn what_support_types_is_not_in_a_recording() {
    let mut console = Console::blank("dark", WriteMode::On);
    console.recorded = Some(RecordedConsole::new(&console.model));
    console.keys("7/Scully");
    console.send(Msg::Paste(" Mulder".into()));
    console.keys("<Esc>");
    console.send(Msg::Paste("Skinner".into()));
    console.keys("<Enter>");
    let text = console.recorded.take().expect("it was filmed").text();
    for name in ["Scully", "Mulder", "Skinner"] {
        assert!(!text.contains(name), "{name}: {text}");
    }
}

#[test]
fn typing_on_the_ticket_screen_starts_the_search_with_its_first_letter() {
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
    console.keys("7ord_88213").shows("FIND  ord_88213");
    console.keys("<Enter>");
    std::assert_matches!(console.model.place, ConsolePage::Purchase(..));
}

#[test]
fn a_digit_starts_a_search_if_another_key_follows_and_opens_its_tab_otherwise() {
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
    console.keys("788213").wait(2);
    console.shows("FIND  88213");

    console.keys("<Esc>2").wait(2);
    assert_eq!(
        console.model.place,
        ConsolePage::Screen(ScreenId::STUCK_PAYMENTS)
    );
    assert!(console.model.has_no_dialog_or_prompt());
}

#[test]
fn quitting_asks_first_while_a_file_is_being_prepared() {
    let quits = |console: &Console| console.effects.iter().any(|effect| effect == "Quit");
    let mut console = Console::showing(incident());
    console.keys("eeq").shows("still being prepared");
    assert!(!quits(&console));
    console.keys("q");
    assert!(quits(&console));

    let mut console = Console::showing(incident());
    console.keys("ee").send(Msg::Reported(
        Some(console::msg::ReportStatus::Closed),
        "Written.".to_owned(),
    ));
    console.keys("q");
    assert!(quits(&console));
}

#[test]
fn a_weak_match_keeps_its_warning_and_has_no_reply() {
    let mut store = MockStore::telling("hold");
    store.paid = vec![PaymentSearchMatch {
        matched: SearchMatchKind::Amount,
        ..store.found.remove(0)
    }];
    let mut console = with("dark", store, WriteMode::Off);
    console.keys("7/card ending 3652, 128.40 EUR<Enter><Enter>");
    std::assert_matches!(console.model.place, ConsolePage::Purchase(..));
    shows(&console, "this may be another customer");
    shows(&console, "Not used to find this: 3652.");
    shows_not(&console, "REPLY in");
    console.keys("ye");
    assert!(console.copied.is_empty() && console.store.exported.is_empty());
    console.keys("/nothing<Enter>");
    let find = console.model.screens.ticket_screen_mut().unwrap();
    assert_eq!(
        find.search_match_details(&oldest()).identity,
        Identity::InDoubt(MatchDoubt::AmountAndDay)
    );
}

#[test]
fn only_its_own_key_confirms_an_inexact_match_and_only_for_that_visit() {
    let mut store = MockStore::telling("hold");
    store.paid = vec![PaymentSearchMatch {
        matched: SearchMatchKind::Amount,
        ..store.found.remove(0)
    }];
    let mut console = with("dark", store, WriteMode::Off);
    console.keys("7/128.40 EUR<Enter><Enter>y<Enter>y<Enter><Enter>y");
    assert_eq!(console.copied, [""; 0]);
    shows(&console, "C confirms it and gives the reply");

    console.keys("CyY");
    shows(&console, "REPLY in English");
    assert!(
        console.copied[0].contains("EUR 35.50"),
        "{:?}",
        console.copied
    );
    assert!(console.copied[1].contains("support has confirmed the customer"));

    console.keys("<Esc><Enter>y");
    shows_not(&console, "REPLY in");
    assert_eq!(console.copied.len(), 2);
}

#[test]
fn an_address_with_one_order_is_answered_and_several_orders_are_one_row_each() {
    let by_address = |key: &str, order: &str, status: &str| {
        let mut found = candidate("shop-eu", key, order, "e-mail");
        found.matched = SearchMatchKind::Hint;
        found.names.status = Some(status.to_owned());
        found.names.email = Some("ida@example.net".to_owned());
        found
    };
    let mut store = MockStore::telling("twice");
    store.exactly = Some("ida@example.org");
    store.found = vec![
        by_address("ord-88213-7Q4K91", "ord_88213", "paid"),
        by_address("ord-88213-2MZ017", "ord_88213", "paid"),
    ];
    let mut console = with("dark", store, WriteMode::Off);
    console.keys("7/Ida@example.org<Enter>");
    shows(&console, "!! CHARGED TWICE");
    shows(&console, "The order has another one.");

    console
        .store
        .found
        .push(by_address("other", "ord_70001", "failed"));
    console.keys("/Ida@example.org<Enter>");
    shows(&console, "2 orders match.");
    shows(&console, "paid x2");
}

#[test]
fn the_page_for_support_has_its_words_and_no_frame_around_the_reply() {
    let mut console = answered("dark", "deleted");
    shows(&console, "Cause");
    console.model.data.setup.team.seat = controls::team::ConsoleUserRole::Support;
    shows(&console, "due USD 100.00");
    shows(&console, "customer paid USD 200.00");
    for technical in ["Cause", "captured less refunds", "TIMELINE", "│"] {
        shows_not(&console, technical);
    }
    shows(console.keys("v"), "TIMELINE");
}

#[test]
fn a_ticket_asks_the_provider_when_it_opens_and_has_no_reply_until_then() {
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::Off);
    console.keys("2");
    console.key(controls::key::Chord::from_char('v'));
    assert!(
        console
            .model
            .screens
            .purchase
            .why_no_customer_reply()
            .is_some()
    );
    console.settle();
    let asked = console.effects.iter();
    assert_eq!(
        asked.filter(|one| one.starts_with("Ticket(LookUp")).count(),
        1
    );
    assert!(console.model.dialog.is_none());
    assert_eq!(console.model.screens.purchase.why_no_customer_reply(), None);
}

#[test]
fn every_reply_fits_on_a_small_screen_and_escalating_gives_a_text() {
    for name in ["twice", "hold", "latent", "three", "contradiction"] {
        let mut console = answered("dark", name);
        console.keys("y");
        let reply = console.copied.last().unwrap().clone();
        console.wait(60);
        console.poll_now();
        let screen = rendered(&console, 80, 24);
        assert!(has_text(&screen, &reply), "{name}: {screen}");
    }
    let mut console = answered("dark", "twice");
    console.keys("Y");
    let request = "A customer asks about order A1: charged twice. Please refund";
    assert!(
        console.copied[0].starts_with(request),
        "{:?}",
        console.copied
    );
}

#[test]
fn the_answer_lists_the_customers_other_payments() {
    let mut store = MockStore::telling("twice");
    store.customer = vec![candidate("shop-eu", "another-key", "ord_70001", "e-mail")];
    store.customer[0].names.email = Some("ida@example.org".to_owned());
    let mut console = with("dark", store, WriteMode::On);
    console.keys("7/ord_88213<Enter>");
    shows(&console, "of ida@example.org, who has 1 other payment");
    shows(&console, "ord_70001");
}

#[test]
fn a_plan_shows_the_result_of_the_rehearsal() {
    let result = "47 of 48 agreed, 3 days ago";
    let mut console = Console::showing(incident());
    console.model.data.setup.team.rehearsal = Some(result.to_owned());
    console.keys("2F");
    let screen = rendered(&console, 140, 80);
    assert!(
        has_text(&screen, "REHEARSAL") && has_text(&screen, result),
        "{screen}"
    );
}

#[test]
fn the_page_of_a_double_charge_marks_each_charge_and_has_one_next_step() {
    let console = answered("dark", "deleted");
    let page = rendered(&console, 80, 24);
    let marked = |advice: &str| {
        let line = page
            .lines()
            .map(|line| line.trim_start_matches(['│', ' ']))
            .find(|line| line.starts_with(advice));
        line.unwrap_or_else(|| panic!("{advice}:\n{page}"))
            .split_whitespace()
            .nth(1)
            .unwrap()
    };
    assert_ne!(marked("KEEP"), marked("REFUND"));
    assert!(
        has_text(
            &page,
            &format!("Next  refund {} (USD 100.00)", marked("REFUND"))
        ),
        "{page}"
    );
    assert!(
        has_text(&page, "due USD 100.00") && has_text(&page, "captured less refunds USD 200.00"),
        "{page}"
    );
    assert!(page.contains("REPLY"), "{page}");
    for hedge in [
        "may have been",
        "probably",
        "confidence",
        "scalate",
        "on-call",
    ] {
        assert!(!page.contains(hedge), "{hedge}:\n{page}");
    }
}

#[test]
fn a_double_charge_that_is_not_proven_is_escalated_and_names_no_refund() {
    let console = answered("dark", "twice");
    shows(&console, "has paid is not confirmed");
    shows(&console, "Next  escalate it");
    shows_not(&console, "REFUND");
}

#[test]
fn the_page_asks_the_provider_when_it_opens_from_a_list() {
    let mut console = with("dark", MockStore::telling("twice"), WriteMode::On);
    console.keys("2<Enter>");
    let asked = console
        .effects
        .iter()
        .filter(|effect| effect.starts_with("Ticket(LookUp"));
    assert_eq!(asked.count(), 1, "{:?}", console.effects);
}

#[test]
fn only_a_demo_offers_to_make_the_refunds_and_only_of_a_written_sheet() {
    use console::data::ApproverConsoleAvailability as Second;
    let refunds = |console: &Console| {
        let effects = console.effects.iter();
        effects
            .filter(|one| one.contains("Simulate(Refunds"))
            .count()
    };
    for (second, made) in [
        (Second::None, 0),
        (Second::Here, 0),
        (Second::Free("unstuck demo --join DIR".into()), 1),
    ] {
        let mut console = answered("dark", "twice");
        let mut certain = case("yen");
        certain.found = vec![oldest()];
        for payment in certain.payments.iter_mut().flatten() {
            payment.provider = Some(payments::ids::ProviderName::new("acme-psp"));
        }
        console.store.cases.insert(oldest(), certain);
        console.model.data.setup.second = second;
        shows(console.keys("Er"), "Press e to write the refund sheet.");
        assert_eq!(refunds(&console), 0);
        assert_eq!(refunds(console.keys("er")), made);
    }
}
