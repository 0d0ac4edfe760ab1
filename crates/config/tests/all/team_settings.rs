//! A team's filters, keys, links, runbooks, replies and themes, from the configuration file to the screen.

use config::{Config, ConfigSearchLocations};
use payments::record::RecoveryPoint;

use crate::support::console::Console;
use crate::support::samples::record;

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

fn with(text: &str) -> Console {
    Console::for_team(configured(text, &[]).unwrap().team, "dark")
}

#[track_caller]
fn is_refused(text: &str, beside: &[(&str, &str)], says: &str) {
    let why = configured(text, beside).unwrap_err();
    assert!(why.contains(says), "{why}");
}

#[test]
fn filters_compare_numbers_and_hide_nothing_that_is_not_known() {
    let mut all = [("a", 10_000, 60), ("b", 10_001, 3_601), ("c", 0, 7_200)]
        .map(|(key, minor, old)| record("s", key, "o", minor, old, RecoveryPoint::Created));
    all[2].money = None;
    let console = with("[filters]\nbig = \"amount>100 age<2h\"");
    let left = |filter: &str| -> String {
        let stays = all.iter().filter(|record| {
            console::screen::records::record_matches_filter(&console.model.data, record, filter)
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
fn own_keys_move_and_never_reach_a_dialog() {
    let mut console = with("[keys]\ndown = \"n\"\nstuck = \"S\"\nopen = \"i\"");
    assert_eq!(
        console.keys("Snn").model.selected_record_id(),
        Console::unconfigured()
            .keys("2jj")
            .model
            .selected_record_id()
    );
    console.keys("aoi").shows("[1 Plan]");
    console.keys("<Esc>??").shows("Your own keys");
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
        "unknown key `resume` in [keys]; the valid keys are: down, up",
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
fn a_record_shows_its_tries_and_links_and_c_copies_them() {
    let mut console = with(
        "[links]\nlogs = \"https://l/?q={order}&from={from}\"\ndashboard = \"https://d/{provider_ref}\"",
    );
    console
        .keys("2<Enter>v")
        .shows("attempt 3")
        .shows("last error")
        .shows("next try");
    console
        .shows("logs           https://l/?q=ord_88213&from=20")
        .shows_not("https://d/")
        .keys("c");
    assert!(
        console.copied[0].starts_with("logs https://l/?q=ord_88213&"),
        "{:?}",
        console.copied
    );
    console
        .keys("l<C-d>")
        .shows("the provider's request id req_8Kq2");
    let link = controls::team::LinkTemplate::parse("https://l/{key}?o={order}").unwrap();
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
    let english = include_str!("../../../triage/replies/en.toml");
    let ours = english.replace("Your order[ {order}] is paid.", "Good day.");
    let mut console = Console::for_team(
        configured("", &[("replies/en.toml", &ours)]).unwrap().team,
        "dark",
    );
    console.keys("7/ord_88213<Enter>y");
    assert!(
        console.copied[0].starts_with(
            "Good day. We see more than one charge for this purchase, the first on 2 March 2026"
        ),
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
