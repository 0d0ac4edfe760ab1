//! The Overview's tiles and panels, what they read, and the mouse.

use std::sync::Arc;

use console::Msg;
use console::effect::PanelRequest;
use console::msg::{PanelResponse, SnapshotPollResult};
use console::navigation::{ConsolePage, ScreenId};
use console::ui::regions::Target;
use controls::key::Key as Pressed;
use controls::keymap::Motion;
use monitor::document::{Document, LoggedDocument};
use monitor::rates::{ResponseCounts, start_of_minute};
use monitor::snapshot::{RejectedClient, Snapshot};
use monitor::store_error::StoreError;
use monitor::traffic::{LatestPayment, MinuteCount, Traffic, TrafficReading, TrafficRequest};
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{Key, LogId, OrderId, RecordId, Scope};
use payments::money::Money;
use payments::time::{Now, Seconds, age};

use crate::support::console::Console;
use crate::support::samples::{ago, healthy, incident, noon, stuck_records};
use crate::window::Window;

/// Answers the read of the traffic that the next frame asks for, and returns that request.
#[track_caller]
fn answer_traffic(window: &mut Window) -> TrafficRequest {
    let Some(PanelRequest::Traffic(request)) = window.read() else {
        panic!("{}", window.text())
    };
    let minutes = (0..=age(request.period.from, request.period.to).0 / 60).map(|nth| MinuteCount {
        minute: Seconds(nth * 60).after(request.period.from),
        payments: 14 + nth * 5 % 7,
        paid: 13 + nth * 5 % 7,
        failed: 1,
    });
    let latest = LatestPayment {
        id: RecordId::new("payment", "7"),
        order_number: Some(OrderId::new("R101620")),
        money: Some(Money::new(2_159, "EUR")),
        created_at: ago(2),
        status: Some("paid".into()),
        is_paid: true,
    };
    let reading = TrafficReading {
        period: request.period,
        minutes: minutes.collect(),
        latest: request.latest.map(|_| vec![latest]),
    };
    window.send(Msg::Panel(PanelResponse::Traffic(Ok(reading))));
    request
}

fn poll_after(window: &mut Window, seconds: u64) {
    window.now = Now(Seconds(seconds).after(window.now.0));
    let result = Ok(Arc::new(Snapshot {
        db_now: window.now.0,
        ..healthy()
    }));
    window.send(Msg::Polled(SnapshotPollResult {
        generation: 99,
        result,
        next_try: None,
    }));
}

#[test]
fn the_dashboard_with_its_traffic() {
    for (name, snapshot) in [("healthy", healthy()), ("incident", incident())] {
        let mut window = Window::new(Console::showing(snapshot), 120, 36);
        answer_traffic(&mut window);
        insta::assert_snapshot!(name, window.text());
    }
}

#[test]
fn an_incident_leaves_all_four_tiles_on_every_size() {
    for (columns, rows) in [(80, 20), (80, 23), (80, 24), (81, 60), (200, 24), (160, 45)] {
        let mut window = Window::new(Console::showing(incident()), columns, rows);
        for text in [
            "─ Stuck ─",
            "!! 9 records",
            "─ Unknown ─",
            "─ 409 / 422 ─",
            "─ Invariants ─",
            "Next ",
        ] {
            window.shows(text);
        }
    }
}

#[test]
fn traffic_is_read_once_then_only_its_newest_minutes_and_only_while_shown() {
    let mut window = Window::new(Console::showing(healthy()), 120, 36);
    assert!(answer_traffic(&mut window).period.from <= ago(3_600));
    assert_eq!(window.read(), None);

    poll_after(&mut window, 6);
    let next = answer_traffic(&mut window);
    assert!(
        next.period.from >= ago(120) && next.latest.unwrap().from >= ago(180),
        "{next:?}"
    );

    poll_after(&mut window, 6);
    assert_eq!(window.click("2 Stuck").read(), None);
    assert_eq!(
        Window::new(Console::showing(healthy()), 60, 20).read(),
        None
    );
}

#[test]
fn traffic_that_cannot_be_read_is_not_known_and_is_not_asked_for_at_once() {
    let mut window = Window::new(Console::showing(healthy()), 120, 36);
    assert!(window.read().is_some());
    window.send(Msg::Panel(PanelResponse::Traffic(Err(
        StoreError::TimedOut {
            what: "get_traffic".into(),
        },
    ))));
    poll_after(&mut window, 6);
    assert_eq!(window.shows("NOT KNOWN  the traffic").read(), None);
}

#[test]
fn a_422_incident_shows_422_and_its_clients() {
    let mut snapshot = healthy();
    let mut rates = snapshot.rates.value().unwrap().clone();
    rates.add(
        start_of_minute(ago(60)),
        ResponseCounts::from_status_and_count(422, 5_000),
        noon(),
    );
    snapshot.rates = DatabaseQueryOutcome::known(rates, noon());
    let client = RejectedClient {
        scope: Scope::new("partner-fit"),
        route: "/payments".into(),
        key: Some(Key::new("SESSION")),
        conflicts: 0,
        mismatches: 5_000,
        last_at: noon(),
    };
    snapshot.offenders = DatabaseQueryOutcome::known(vec![client], noon());

    let mut window = Window::new(Console::showing(snapshot), 120, 36);
    window
        .shows(" ! 422")
        .shows("ok 409")
        .shows("─ 422 payload mismatch ─")
        .shows("Clients that get 422")
        .shows("SESSION");
    assert_eq!(window.read(), None);
}

#[test]
fn a_colleagues_sheet_and_report_are_shown() {
    let mut snapshot = healthy();
    let id = RecordId::new("payment", "7");
    let documents = [
        Document::RefundSheet {
            charges: 3,
            payments: vec![id.clone()],
        },
        Document::ClosedReport,
    ];
    let logged = (1..).zip(documents).map(|(id, document)| LoggedDocument {
        id: LogId(id),
        at: ago(60),
        operator: "lee".into(),
        document,
    });
    Arc::make_mut(&mut snapshot.details)
        .work
        .add_documents(logged.collect(), noon());

    let mut console = Console::showing(snapshot);
    console
        .shows("lee refund sheet: 3 charges")
        .shows("The report of 14:02Z says Closed.");
    assert!(console.model.data.is_on_written_sheet(&[id]));
    assert!(
        !console
            .model
            .data
            .is_on_written_sheet(&[RecordId::new("payment", "8")])
    );
}

#[test]
fn a_slash_or_a_paste_on_the_overview_searches() {
    Console::showing(healthy())
        .keys("/R1017")
        .shows("[7 Ticket]")
        .shows("R1017");
    let mut console = Console::showing(healthy());
    console.send(Msg::Paste("R1017".into()));
    console.shows("[7 Ticket]").shows("R1017");
}

#[test]
fn the_mouse_selects_tiles_tabs_and_rows_and_scrolls() {
    let mut window = Window::new(Console::showing(incident()), 160, 45);
    window
        .click("─ Invariants")
        .shows("[5 Invariants")
        .click("2 Stuck")
        .shows("row 1 of 9");
    window.send(Msg::Scroll(Motion::Down));
    window.shows("row 2 of 9");
    let record = stuck_records().remove(3);
    window.click(&record.money.unwrap().to_string());
    assert_eq!(
        window.fleet.consoles[0].selected_record_id(),
        Some(record.id)
    );
}

fn press(window: &mut Window, key: Pressed) {
    window.now = Now(Seconds(1).after(window.now.0));
    window.send(Msg::Key(key.into()));
}

#[test]
fn keys_open_the_payments_of_the_overview_even_where_their_panel_had_no_room() {
    let mut window = Window::new(Console::showing(incident()), 80, 20);
    assert!(!window.text().contains("ord_88219"));
    press(&mut window, Pressed::Tab);
    press(&mut window, Pressed::Down);
    window.shows("▌   ord_88219");
    press(&mut window, Pressed::Enter);
    let second = stuck_records().remove(1).id;
    assert_eq!(
        window.fleet.consoles[0].place,
        ConsolePage::Purchase(second, ScreenId::OVERVIEW)
    );

    let mut window = Window::new(Console::showing(healthy()), 80, 23);
    press(&mut window, Pressed::Down);
    answer_traffic(&mut window);
    window.shows("▌   R101620");
    press(&mut window, Pressed::Enter);
    let opened = window.fleet.consoles[0].place.id_of_open_record();
    assert_eq!(opened, Some(&RecordId::new("payment", "7")));
}

#[test]
fn left_and_right_walk_the_tabs() {
    let mut window = Window::new(Console::showing(incident()), 80, 23);
    for (key, tab) in [
        (Pressed::Left, "[1 Overview"),
        (Pressed::Right, "[2 Stuck"),
        (Pressed::Right, "[3 Unknown"),
        (Pressed::Left, "[2 Stuck"),
    ] {
        press(&mut window, key);
        window.shows(tab);
    }
}

#[test]
fn a_low_window_gives_its_rows_to_the_payments() {
    let mut window = Window::new(Console::showing(incident()), 80, 20);
    press(&mut window, Pressed::Char('2'));
    for record in stuck_records() {
        window.shows(record.id.key.as_str());
    }
}

#[test]
fn the_mouse_does_not_advance_or_leave_a_dialog() {
    for place in ["2a", "2ar", "2ar<Enter>", "F"] {
        let mut console = Console::at(place);
        let before = (
            console.model.active_key_scopes(console.now),
            console.effects.clone(),
        );
        for target in [
            Target::Tab('1'),
            Target::Row(1),
            Target::Payment(stuck_records().remove(1).id),
        ] {
            console.send(Msg::Click(target));
            console.send(Msg::Scroll(Motion::Down));
        }
        assert!(console.model.dialog.is_some(), "{place}");
        assert_eq!(
            (
                console.model.active_key_scopes(console.now),
                console.effects
            ),
            before,
            "{place}"
        );
    }
}

#[test]
fn a_past_minute_is_counted_again_until_its_payments_have_ended() {
    let minute = start_of_minute(ago(1_200));
    let reading = |period, paid: &[u64]| TrafficReading {
        period,
        minutes: paid
            .iter()
            .map(|paid| MinuteCount {
                minute,
                payments: 5,
                paid: *paid,
                failed: 1,
            })
            .collect(),
        latest: None,
    };
    let mut traffic = Traffic::default();
    traffic.add(reading(traffic.newest_period(ago(600)), &[1]));
    assert_eq!(traffic.outdated_period(minute), None);

    traffic.add(reading(traffic.newest_period(ago(300)), &[]));
    traffic.add(reading(traffic.outdated_period(minute).unwrap(), &[4]));
    traffic.add(reading(traffic.newest_period(noon()), &[]));
    assert_eq!(traffic.in_minute(minute).unwrap().paid, 4);
    assert_eq!(traffic.outdated_period(minute), None);
}
