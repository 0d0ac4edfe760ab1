//! Configurations, good and bad.

use std::path::{Path, PathBuf};

use crate::{
    Config, ConfigError, ConfigSearchLocations, find_config_file, load_config, parse_config,
};
use payments::environment::LiveOrTestMode;
use payments::policy::Policy;
use payments::time::Seconds;

fn parse_test_config(text: &str) -> Result<Config, ConfigError> {
    parse_config(Path::new("/c/unstuck.toml"), text, &|path| {
        Err(ConfigError::Missing(path.to_owned()))
    })
}

#[track_caller]
fn config_error_message(text: &str) -> String {
    parse_test_config(text).unwrap_err().to_string()
}

#[test]
fn example_config_parses_and_shows_defaults() {
    let config = parse_test_config(include_str!("../../../unstuck.example.toml")).unwrap();
    assert_eq!(config.environments.len(), 2);
    assert_eq!(config.providers.len(), 4);
    let (ours, default) = (&config.policy, Policy::default());
    let lengths = |p: &Policy| {
        [
            p.stuck_after,
            p.plan_life,
            p.evidence_freshness,
            p.not_found_gap,
            p.not_found_gap_max,
            p.key_margin,
            p.skew,
            p.hold_max,
        ]
    };
    assert_eq!(
        lengths(ours),
        lengths(&default),
        "the example promises to show the defaults"
    );
    assert_eq!(ours.reason_min, default.reason_min);
    let limits: Vec<String> = ours
        .approval_limits
        .iter()
        .map(|limit| limit.to_string())
        .collect();
    assert_eq!(limits, ["EUR 100.00", "JPY 15,000"]);
    assert_eq!(ours.rules.retention_s, Some(86_400));
    let prod = &config.environments[0];
    assert_eq!(prod.environment.kind.banner_label(), "PROD");
    assert_eq!(prod.mode, Some(LiveOrTestMode::Live));
    let acquirer = config
        .providers
        .iter()
        .find(|p| p.name.as_str() == "acquirer")
        .unwrap();
    assert_eq!(acquirer.terms.key_retention, Some(Seconds(86_400)));
    assert_eq!(config.normals.get("pending"), Some(&5));
}

#[test]
fn every_default_is_documented() {
    let example = include_str!("../../../unstuck.example.toml");
    for key in ["schema", "pooling", "file", "settle", "handed_over"] {
        assert!(example.contains(key), "{key}");
    }
    let schema: serde_json::Value = serde_json::from_str(&crate::json_schema()).unwrap();
    for table in ["Policy", "RuleParameters"] {
        for key in schema["definitions"][table]["x-order"].as_array().unwrap() {
            let key = key.as_str().unwrap();
            assert!(
                example.contains(&format!("{key} = "))
                    || example.contains(&format!("[policy.{key}]")),
                "unstuck.example.toml has no {key}"
            );
        }
    }
}

#[test]
fn an_empty_file_is_all_defaults() {
    let config = parse_test_config("").unwrap();
    assert!(config.environments.is_empty() && config.providers.is_empty());
    assert_eq!(config.poll, None);
}

#[test]
fn the_mistakes_in_values_are_reported_together_with_file_and_line() {
    let message = config_error_message(
        r#"environment = "nowhere"
poll = "2h"
theme = "pink"
[environments.prod]
kind = "production"
providers = ["stirpe"]
[environments."Prod EU"]
kind = "production"
[policy]
hold_max = "2h"
not_found_gap = "1h"
lookup_max_age = "0s"
[providers.adyen]
[providers.stripe]
base_url = "http://example.com"
"#,
    );
    for part in [
        "/c/unstuck.toml:1: `environment`: must be the name",
        "/c/unstuck.toml:2: `poll`",
        "/c/unstuck.toml:3: `theme`",
        "/c/unstuck.toml:6: `environments.prod.providers`: there is no section [providers.stirpe]",
        "/c/unstuck.toml:7: `environments.Prod EU`: an environment's name",
        "/c/unstuck.toml:10: `policy.hold_max`",
        "/c/unstuck.toml:11: `policy.not_found_gap`: must not be longer",
        "/c/unstuck.toml:12: `policy.lookup_max_age`",
        "/c/unstuck.toml:13: `providers.adyen.adapter`: there is no built-in adapter",
        "/c/unstuck.toml:15: `providers.stripe.base_url`",
        "10 mistakes in the configuration; nothing was started.",
    ] {
        assert!(message.contains(part), "{part}\nin\n{message}");
    }
}

#[test]
fn a_mistake_of_form_names_its_line_and_its_key_but_not_its_value() {
    for (text, mistake) in [
        (
            "colour = 'hunter2'",
            ":1: unknown key `colour` at the top of the file; the valid keys are: environment, ",
        ),
        (
            "poll = '500ms'",
            ":1: `poll`: must be a duration such as \"90s\", \"5m\" or \"24h\", in whole seconds",
        ),
        ("poll = '5M'", ":1: `poll`: must not use a capital M"),
        ("poll = 'hunter2'", ":1: `poll`: must be a duration"),
        ("policy = 'hunter2'", ":1: `policy`: must be a table"),
        ("\n[environments.a]", ":2: `environments.a.kind` is missing"),
        (
            "[environments.a]\nkind = 'hunter2'",
            ":2: `environments.a.kind`: must be one of: production, staging, development, demo",
        ),
        (
            "[environments.a]\nkind = 'x`, expected `hunter2'",
            ":2: `environments.a.kind`: must be one of: production",
        ),
        (
            "[environments.a]\nkind = 2",
            ":2: `environments.a.kind`: must be a string in quotes",
        ),
        (
            "[environments.a]\nproviders = 'hunter2'",
            ":2: `environments.a.providers`: must be a list",
        ),
        (
            "[environments.a]\ndatabse_url_env = 'X'",
            ":2: unknown key `databse_url_env` in [environments.a]; did you mean `database_url_env`?",
        ),
        (
            "[policy]\nclock_skwe = '1m'",
            ":2: unknown key `clock_skwe` in [policy]; did you mean `clock_skew`?",
        ),
        (
            "[policy]\nclock_skew = 300",
            ":2: `policy.clock_skew`: must be a string in quotes",
        ),
        (
            "[policy]\nunique_orders = 'a, expected hunter2'",
            ":2: `policy.unique_orders`: must be true or false",
        ),
        (
            "[policy]\nticket_pattern = '(hunter2'",
            ":2: `policy.ticket_pattern`: is not a valid regular expression",
        ),
        (
            "[policy.approval]\neur = 1",
            ":1: `policy.approval`: `eur` must be three capital letters",
        ),
        (
            "[policy.rules]\nretention_s = 5",
            ":2: unknown key `retention_s` in [policy.rules]",
        ),
        (
            "[normal]\nstuk = 0",
            ":2: unknown key `stuk` in [normal]; did you mean `stuck`?",
        ),
        (
            "[normal]\nstuck = -1",
            ":2: `normal.stuck`: must be a whole number of 0 or more",
        ),
        (
            "[normal]\nstuck = 'hunter2'",
            ":2: `normal.stuck`: must be a whole number of 0 or more",
        ),
        (
            "[schemas.a.tables.payment]",
            ":1: unknown key `payment` in [schemas.a.tables]; did you mean `payments`?",
        ),
        (
            "[schemas.a.tables.payments]\nid = 2",
            ":2: `schemas.a.tables.payments.id`: must be a column, a list, { value",
        ),
    ] {
        let message = config_error_message(text);
        assert!(
            message.contains(mistake) && !message.contains("hunter2"),
            "{mistake}\nin\n{message}"
        );
    }
}

#[test]
fn an_alias_sets_the_same_value_as_its_key() {
    let config = parse_test_config(
        "[policy]\nplan_expires_after = '7s'\nlookup_max_age = '8s'\nclock_skew = '9s'\n\
         reason_min_length = 3\n[providers.stripe]\nvisibility_delay = '11s'\n\
         [normal]\nescalated = 4\nresponses_per_minute = 600\n[runbooks]\nescalated = 'Call us.'\n",
    )
    .unwrap();
    assert_eq!(config.policy.plan_life, Seconds(7));
    assert_eq!(config.policy.evidence_freshness, Seconds(8));
    assert_eq!(config.policy.skew, Seconds(9));
    assert_eq!(config.policy.reason_min, 3);
    assert_eq!(config.providers[0].terms.settle, Seconds(11));
    assert_eq!(config.normals.get("handed_over"), Some(&4));
    assert_eq!(config.normals.get("answers"), Some(&600));
    assert_eq!(config.team.runbooks["handed_over"], "Call us.");
}

#[test]
fn setting_both_key_and_alias_is_a_mistake() {
    for (table, key, alias, value) in [
        ("policy", "skew", "clock_skew", "'1m'"),
        ("providers.stripe", "settle", "visibility_delay", "'1m'"),
        ("normal", "handed_over", "escalated", "1"),
        ("runbooks", "handed_over", "escalated", "'x'"),
    ] {
        let message =
            config_error_message(&format!("[{table}]\n{key} = {value}\n{alias} = {value}\n"));
        let both = format!(":2: `{table}.{key}`: is also set under its second name");
        assert!(
            message.contains(&both) && message.contains("1 mistake"),
            "{message}"
        );
    }
}

#[test]
fn only_the_first_syntax_error_is_reported() {
    let message = config_error_message("poll = \n[policy]\nskew = '5s'\n[normal\n");
    assert!(
        message.contains(":1:") && !message.contains(":4:"),
        "{message}"
    );
}

#[test]
fn a_byte_order_mark_says_how_a_file_is_decoded() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("rule.sql");
    let marked = "\u{feff}-- é\n";
    for bytes in [
        marked.into(),
        marked
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect::<Vec<u8>>(),
    ] {
        std::fs::write(&file, bytes).unwrap();
        assert_eq!(crate::read_file_with_limits(&file).unwrap(), "-- é\n");
    }
}

#[test]
fn secrets_in_config_are_refused_and_not_quoted_in_the_error() {
    for secret in [
        "[environments.a]\nkind = \"demo\"\ndatabase_url = \"postgres://me:hunter2@db/x\"\n",
        "[environments.a]\nkind = \"demo\"\ndatabase_url_env = \"postgres://me:hunter2@db/x\"\n",
        "[environments.a]\nkind = \"demo\"\npassword = \"hunter2\"\n",
        "[providers.stripe]\nsecret_env = \"sk_live_hunter2\"\n",
        "[providers.stripe]\nbase_url = \"https://me:hunter2@api.example.com\"\n",
        "database_url = \"postgres://db/x?password=hunter2\"\n",
    ] {
        let message = config_error_message(secret);
        assert!(!message.contains("hunter2"), "{message}");
        assert!(message.contains("/c/unstuck.toml:"), "{message}");
    }
}

#[test]
fn adapter_file_errors_give_the_file_and_line() {
    let text = "[providers.mine]\nfile = \"mine.toml\"\n[providers.other]\nfile = \"gone.toml\"\n";
    let error = parse_config(Path::new("/c/unstuck.toml"), text, &|path| {
        if path.ends_with("mine.toml") {
            Ok("name = \"x\"\namounts = \"float\"\n".to_owned())
        } else {
            Err(ConfigError::Missing(path.to_owned()))
        }
    })
    .unwrap_err()
    .to_string();
    assert!(error.contains("/c/mine.toml:2: `amounts`"), "{error}");
    assert!(
        error.contains(
            "/c/unstuck.toml:4: `providers.other.file`: /c/gone.toml: there is no such file"
        ),
        "{error}"
    );
}

#[test]
fn unusable_files_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let none = |_: &str| None;
    let around = ConfigSearchLocations {
        variable: &none,
        here: folder.path(),
        system: folder.path(),
    };
    let write = |name: &str, bytes: &[u8]| {
        let path = folder.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        path
    };
    let of = |path: &Path| load_config(Some(path), &around).unwrap_err();
    std::assert_matches!(
        of(&folder.path().join("none.toml")),
        ConfigError::Missing(_)
    );
    std::assert_matches!(of(folder.path()), ConfigError::Unreadable(..));
    std::assert_matches!(
        of(&write("latin.toml", b"a = 1\n# caf\xe9\n")),
        ConfigError::NotText(_, 2)
    );
    std::assert_matches!(
        of(&write("huge.toml", &vec![b'#'; 300_000])),
        ConfigError::TooLarge(_)
    );
    std::assert_matches!(of(Path::new("/dev/zero")), ConfigError::TooLarge(_));
}

#[test]
fn config_locations_are_searched_in_order() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let put = |path: PathBuf| {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, "").unwrap();
        path
    };
    let home = at("home").display().to_string();
    let xdg = at("xdg").display().to_string();
    let (here, system) = (at("here"), at("etc"));
    let found = |xdg: Option<&str>, asked: Option<&Path>| {
        let variable = |name: &str| match name {
            "HOME" => Some(home.clone()),
            "XDG_CONFIG_HOME" => xdg.map(str::to_owned),
            _ => None,
        };
        find_config_file(
            asked,
            &ConfigSearchLocations {
                variable: &variable,
                here: &here,
                system: &system,
            },
        )
    };
    assert_eq!(found(None, None), None);
    let etc = put(at("etc/unstuck/unstuck.toml"));
    assert_eq!(found(None, None), Some(etc));
    let dot = put(at("home/.config/unstuck/unstuck.toml"));
    assert_eq!(found(None, None), Some(dot.clone()));
    assert_eq!(found(Some("not/absolute"), None), Some(dot.clone()));
    assert_eq!(found(Some(""), None), Some(dot));
    let own = put(at("xdg/unstuck/unstuck.toml"));
    assert_eq!(found(Some(&xdg), None), Some(own));
    let local = put(at("here/unstuck.toml"));
    assert_eq!(found(Some(&xdg), None), Some(local));
    let asked = at("asked.toml");
    assert_eq!(
        found(None, Some(&asked)),
        Some(asked.clone()),
        "also when it is not there"
    );
}
