//! What people expect of a console: completion, history, filters, exports, their own keys, links and runbooks.

use config::{Config, ConfigSearchLocations};
use console::keys::key::{Chord, all_key_chords};
use console::place::{ConsolePage, ScreenId};
use console::tab::{Screen, ScreenInfo};
use console::ui::{Canvas, Line};
use console::world::team::{ConsoleUserRole, TeamSettings};
use console::{ConsoleData, ConsoleSettings, Model, Msg, WriteMode};
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::{Evidence, LiveOrTestMode, LookupOutcome};
use payments::ids::RecordId;
use payments::record::RecoveryPoint;
use payments::time::{Now, Seconds};
use ratatui::layout::Rect;

use crate::support::console::Console;
use crate::support::desk::Desk;
use crate::support::scenario::{calm, facts, incident, look, noon, record, record_facts, setup};

/// Reads a configuration with these files beside it.
fn configured(text: &str, beside: &[(&str, &str)]) -> Result<Config, String> {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [&[("unstuck.toml", text)], beside].concat() {
        std::fs::create_dir_all(folder.path().join(name).parent().unwrap()).unwrap();
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    config::load_config(
        Some(&folder.path().join("unstuck.toml")),
        &ConfigSearchLocations::with_default_folders(&|_| None),
    )
    .map_err(|why| why.to_string())
}

pub fn of_team(team: TeamSettings, theme: &str) -> Console {
    let mut console = Console::blank(theme, WriteMode::On);
    (console.model, console.desk) = (
        Model::new(ConsoleSettings {
            team,
            ..setup(look(theme), WriteMode::On)
        }),
        Desk::telling("twice"),
    );
    console.send(Msg::Connected(Box::new(facts())));
    console.poll(incident());
    console
}

fn with(text: &str) -> Console {
    of_team(configured(text, &[]).unwrap().team, "dark")
}

#[track_caller]
fn is_refused(text: &str, beside: &[(&str, &str)], says: &str) {
    let why = configured(text, beside).unwrap_err();
    assert!(why.contains(says), "{why}");
}

#[test]
fn the_command_line_completes_and_remembers() {
    let mut console = with("");
    console
        .keys(":o")
        .shows("Tab: overview open")
        .keys("<BS>st<Tab><Enter>")
        .shows("[2 Stuck");
    console
        .keys(":rules<Enter>:<Up>")
        .shows(":rules_")
        .keys("<Up><Up>")
        .shows(":stuck_");
    console
        .keys("<Down><Down>")
        .shows(":_")
        .keys("<Up><Up><Enter>")
        .shows("[2 Stuck");
}

#[test]
fn filters_compare_numbers_and_hide_nothing_that_is_not_known() {
    let mut all = [("a", 10_000, 60), ("b", 10_001, 3_601), ("c", 0, 7_200)]
        .map(|(key, minor, old)| record("s", key, "o", minor, old, RecoveryPoint::Created));
    all[2].money = None;
    let console = with("[filters]\nbig = \"amount>100 age<2h\"");
    let left = |filter: &str| -> String {
        let stays = all.iter().filter(|record| {
            console::screen::records::record_matches_filter(&console.model.world, record, filter)
        });
        stays.map(|record| record.id.key.as_str()).collect()
    };
    let filters = [
        "amount>100",
        "amount>=100",
        "!amount>100",
        "amount=100.01",
        "age>1h",
        "@big",
        "!@big",
        "@none",
        "age>",
    ];
    assert_eq!(
        filters.map(left),
        ["bc", "abc", "ac", "bc", "bc", "b", "ac", "", "abc"]
    );
    with("[filters]\nbig = \"amount>100\"")
        .keys("2/@<Tab><Enter>")
        .shows("Filter: @big");
}

#[test]
fn every_list_is_exported_as_it_is_shown() {
    for (keys, name, has) in [
        ("2", "stuck", "7Q4K91"),
        ("3", "unknown", "128.40"),
        ("4", "conflicts", "kiosk"),
        ("5", "breaches", "I3"),
        ("5G", "rules", "VIOLATED"),
        ("6", "breaks", "orphan"),
        ("8", "log", "dana"),
    ] {
        let mut console = with("");
        let files = &console.keys(keys).keys("e").desk.exported;
        assert_eq!(
            files
                .iter()
                .map(|file| file.name.rsplit('.').next().unwrap())
                .collect::<Vec<_>>(),
            ["csv", "md"]
        );
        assert!(
            files
                .iter()
                .all(|file| file.name.starts_with(name) && file.text.contains(has)),
            "{files:?}"
        );
    }
    assert_eq!(
        with("").keys("2/7Q4K<Enter>e").desk.exported[0]
            .text
            .lines()
            .count(),
        2,
        "the head and the one row"
    );
}

#[test]
fn the_help_is_searched() {
    let mut console = with("");
    console
        .keys("?/break-glass")
        .shows("Action: plan")
        .shows("Break-glass: start to mark as paid")
        .shows_not("Everywhere");
    console
        .keys("<Enter><Esc>")
        .shows("The keys that matter")
        .keys("/zzz")
        .shows("No line matches");
}

#[test]
fn own_keys_move_and_never_reach_a_dialog() {
    let mut console = with("[keys]\ndown = \"n\"\nstuck = \"S\"\nopen = \"i\"");
    assert_eq!(
        console.keys("Snn").model.selected_record_id(),
        with("").keys("2jj").model.selected_record_id()
    );
    console.keys("aoi").shows("[1 Plan]");
    console.keys("<Esc>?").shows("Your own keys");
}

#[test]
fn mistakes_in_a_teams_sections_are_named_with_their_line() {
    is_refused(
        "[keys]\ndown = \"a\"",
        &[],
        ":2: `keys.down`: a cannot be used for \"down\" because it is already bound to \"Open the action menu",
    );
    is_refused(
        "[keys]\ndown = \"n\"\nup = \"n\"",
        &[],
        "n cannot be used for \"up\" because it is already bound to \"down\"",
    );
    is_refused(
        "[keys]\nresume = \"n\"",
        &[],
        "keys that act on payments are fixed",
    );
    is_refused(
        "[links]\nlogs = \"https://l/{ordr}\"",
        &[],
        "placeholders {scope}, {key}, {order}",
    );
    is_refused(
        "[runbooks]\nstuk = \"RB-1\"",
        &[],
        "such as I1, or one of: unknown, stuck",
    );
    is_refused(
        "[filters]\na = \"@a\"",
        &[],
        "cannot refer to another filter",
    );
    is_refused("[changes]", &[], "`changes.command` is missing");
}

#[test]
fn a_record_shows_its_tries_and_links_and_y_copies_them() {
    let mut console = with(
        "[links]\nlogs = \"https://l/?q={order}&from={from}\"\ndashboard = \"https://d/{provider_ref}\"",
    );
    console
        .keys("2<Enter>")
        .shows("attempt 3")
        .shows("last error")
        .shows("next automatic try");
    console
        .shows("logs https://l/?q=ord_88213&from=20")
        .shows_not("https://d/")
        .keys("y");
    assert!(
        console.copied[0].starts_with("shop-eu/ord-88213-7Q4K91\nlogs https://l/?q=ord_88213&"),
        "{:?}",
        console.copied
    );
    console
        .keys("l<Esc><Esc>2<Enter>G")
        .shows("the provider's request id req_8Kq2");
    let link = console::world::team::LinkTemplate::parse("https://l/{key}?o={order}").unwrap();
    let hostile = record("s", "../{order}&\u{1b}", "o", 1, 60, RecoveryPoint::Created);
    assert_eq!(
        link.url_for_record(&hostile).unwrap(),
        "https://l/%2E%2E%2F%7Border%7D%26%1B?o=o"
    );
}

#[test]
fn a_runbook_stands_beside_its_alarm() {
    let mut console = with("[runbooks]\nstuck = \"RB-12\"\nI3 = \"RB-3\"\nI1 = \"RB-99\"");
    console
        .shows("runbook RB-12")
        .shows_not("RB-99")
        .keys("5")
        .shows("runbook RB-3");
}

#[test]
fn texts_and_themes_are_files_beside_the_configuration() {
    let english = include_str!("../crates/triage/replies/en.toml");
    let ours = english.replace("You are right:", "Dear customer,");
    let mut console = of_team(
        configured("", &[("replies/en.toml", &ours)]).unwrap().team,
        "dark",
    );
    console.keys("7/ord_88213<Enter>y");
    assert!(
        console.copied[0]
            .starts_with("Dear customer, we see more than one charge for this purchase, the first on 2 March 2026"),
        "{:?}",
        console.copied
    );
    is_refused(
        "",
        &[(
            "replies/de.toml",
            &english.replace("[, {amount} each]", "{amount}"),
        )],
        "`texts.twice` must have text",
    );
    is_refused(
        "",
        &[("replies/de.toml", &english.replace("\nchecking", "\n#"))],
        "`texts.checking` must have text",
    );
    is_refused(
        "",
        &[("replies/de.toml", &english.replace("%B", "%!"))],
        "`date` is not a valid",
    );
    let theme = "inherits = \"dark\"\n[roles]\nkey = { fg = \"159\" }";
    assert!(configured("theme = \"ours\"", &[("themes/ours.toml", theme)]).is_ok());
    is_refused(
        "theme = \"ours\"",
        &[("themes/ours.toml", &theme.replace("159", "17"))],
        "has a contrast of",
    );
}

#[test]
fn down_and_enter_work_in_the_menu_and_a_refused_field_has_the_cursor() {
    let mut console = with("");
    console
        .keys("2la<Down><Enter>")
        .shows("WHAT WILL HAPPEN")
        .keys("<Enter>fix<Tab>12<Enter>")
        .shows("> fix_");
    console
        .keys(" it, it was captured once<Enter>")
        .shows("> 12_")
        .shows("such as INC-2291");
    assert_eq!(console.acts, 0);
}

#[test]
fn the_main_job_takes_ten_keys_besides_reason_ticket_and_phrase() {
    let mut console = Console::showing(incident());
    console
        .keys("<Enter><Enter>lar<Enter>")
        .write("the look-up shows one charge")
        .keys("<Tab>")
        .write("INC-1");
    console
        .keys("<Enter>")
        .write("prod shop-eu 7Q4K91 EUR 128.40")
        .keys("<Enter>")
        .shows("ok DONE");
    assert_eq!((console.lookups, console.acts), (1, 1));
}

#[test]
fn a_charge_of_the_other_mode_is_refused_at_the_plan() {
    let mut console = with("");
    console.model.world.setup.context.policy.mode = None;
    let LookupOutcome::Found { observed, .. } = &mut console.provider else {
        panic!("a charge")
    };
    observed[0].mode = Some(LiveOrTestMode::Test);
    console
        .keys("2lar")
        .shows("REFUSED. The provider responded in the wrong mode");
}

#[test]
fn a_look_up_that_fails_stops_no_other() {
    let all: Vec<_> = (0..30)
        .map(|nth| {
            record(
                "s",
                &format!("key-{nth}"),
                "o",
                100,
                900 - nth,
                RecoveryPoint::Created,
            )
        })
        .collect();
    let mut console = Console::showing(Snapshot {
        stuck: DatabaseQueryOutcome::known(all.clone(), noon()).into(),
        ..incident()
    });
    console.records.extend(
        all.iter()
            .map(|one| (one.id.clone(), record_facts(one, noon()))),
    );
    console.records.remove(&all[3].id);
    assert_eq!(console.keys("2L").shows("29 of 30").lookups, 1);
}

#[test]
fn no_key_takes_support_from_the_ticket_writes_a_file_or_plans_a_change() {
    for before in [
        "",
        "/ord_88213<Enter>",
        "/ord_88213<Enter>w",
        "/ord_88213<Enter>la",
        "/ord_88213<Enter>aj",
        "/ord_88213<Enter><Del>",
    ] {
        for key in all_key_chords() {
            let mut console = of_team(
                TeamSettings {
                    seat: ConsoleUserRole::Support,
                    ..TeamSettings::default()
                },
                "dark",
            );
            console.keys("<Esc>").keys(before).key(key);
            console.settle();
            assert!(
                console.model.place.has_support_search_box(),
                "{before} {key}"
            );
            assert!(
                console
                    .effects
                    .iter()
                    .all(|effect| !effect.contains("Export") && !effect.contains("Refunds")),
                "{before} {key}"
            );
            let planned = console
                .model
                .plan_dialog_if_open()
                .map(|plan| plan.steps.request.title());
            assert!(
                matches!(
                    planned,
                    None | Some("Provider look-up" | "Add a note" | "Escalate to a person")
                ),
                "{before} {key}"
            );
            assert!(key != Chord::from_char(':') || console.model.line.is_none());
        }
    }
}

#[test]
fn a_new_screen_needs_a_name_a_view_and_one_line() {
    #[derive(Debug)]
    struct Payouts;

    impl Screen for Payouts {
        fn name(&self) -> ScreenInfo {
            ScreenInfo {
                id: ScreenId('9'),
                titles: ["Payouts", "Pay"],
                word: "payouts",
                says: "What was paid out",
                queries: &[],
            }
        }

        fn view(&self, _: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, _: Now) {
            canvas.draw_line(area, &Line::plain("Nothing was paid out."));
        }
    }

    let mut console = with("");
    assert_eq!(
        console.keys("9").model.place,
        ConsolePage::Screen(ScreenId::OVERVIEW)
    );
    console.model.screens.tabs.push(Box::new(Payouts));
    console
        .shows("9 Payouts")
        .keys("9")
        .shows("Nothing was paid out.")
        .keys("1:pay<Tab><Enter>")
        .shows("[9 Payouts]");
    console.keys("?/paid out").shows("9 :payouts");
}

#[tokio::test]
async fn a_deploy_tools_log_tells_what_changed_and_its_failure_is_reported() {
    let seen = async |command: &str| {
        let feed = engine::changes::DeployChangeFeed::new(command.to_owned());
        let mut snapshot = Snapshot {
            changes: DatabaseQueryOutcome::disabled_for_schema("no table"),
            ..incident()
        };
        feed.wait_for_first_command_run().await;
        feed.add_changes_to_snapshot(&mut snapshot);
        snapshot
    };
    let before =
        crate::support::scenario::stuck_records()[0].created_at - chrono::TimeDelta::seconds(21);
    let reported = seen(&format!(
        "printf '\\n{}\\tdeploy  checkout 7.1\\n'",
        before.to_rfc3339()
    ))
    .await;
    Console::showing(reported).shows("21 s earlier   deploy checkout 7.1");
    for (command, why) in [
        ("exit 4", "exit status: 4"),
        ("echo yesterday a b", "an invalid line (line 1)"),
        ("yes", "more than 1 MiB"),
    ] {
        assert!(
            seen(command).await.remarks.concat().contains(why),
            "{command}"
        );
    }
}

#[test]
fn a_limit_that_is_none_is_reported() {
    for term in ["amount>1,000", "age>5", "@nobody"] {
        with("")
            .keys("2/")
            .write(term)
            .keys("<Enter>")
            .shows(&format!("Invalid filter term {term}"));
    }
}

#[test]
fn a_console_that_stays_open_forgets_what_ended_and_keeps_what_waits() {
    let mut console = Console::at("2<Enter><Esc>j<Enter>");
    console.settle_reads();
    let on_view = console.model.place.id_of_open_record().unwrap().clone();
    assert_eq!(console.model.world.records.len(), 2);
    let later = |console: &mut Console, snapshot: Snapshot| {
        console.wait(120);
        console.poll(Snapshot {
            db_now: console.now.0,
            ..snapshot
        });
        console.model.world.records.len()
    };
    assert_eq!(later(&mut console, calm()), 2, "{on_view} is on view");
    console.keys("<Esc>");
    assert_eq!(later(&mut console, incident()), 2, "they wait");
    assert_eq!(later(&mut console, calm()), 0);
}

#[test]
fn look_ups_that_are_not_stored_are_kept_up_to_a_limit() {
    let mut console = Console::with(incident(), "dark", WriteMode::Off);
    console.keys("2<enter>l").settle();
    let world = &mut console.model.world;
    let (id, first) = world
        .session_evidence
        .pop_first()
        .map(|(id, mut own)| (id, own.remove(0)))
        .unwrap();
    let at = |second| Evidence {
        started_at: Seconds(second).after(noon()),
        ..first.clone()
    };
    (0..60).for_each(|second| world.keep_look_up_in_memory(id.clone(), at(second)));
    assert_eq!(
        world.session_evidence[&id],
        (10..60).map(at).collect::<Vec<_>>()
    );
    (100..1_100).for_each(|second| {
        world.keep_look_up_in_memory(RecordId::new("shop", second.to_string()), at(second));
    });
    assert!(world.session_evidence.len() == 1_000 && !world.session_evidence.contains_key(&id));
}

#[test]
fn a_charge_whose_refunds_cannot_be_seen_always_needs_approval() {
    let mut console = with("");
    let LookupOutcome::Found { observed, .. } = &mut console.provider else {
        panic!("a charge")
    };
    observed[0].details.refund_visibility = payments::evidence::RefundVisibility::Hidden;
    console.keys("2lar").shows("cannot show whether");
}
