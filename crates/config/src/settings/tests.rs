//! The command line over the configuration over the defaults.

use std::path::Path;

use crate::settings::{
    CommandLineOverrides, DATABASE_URL_VARIABLE, Settings, SettingsError, resolve_theme_and_charset,
};
use crate::{Config, parse_config};
use controls::team::WriteMode;
use controls::theme::ThemeOrigin;
use payments::environment::LiveOrTestMode;
use safetext::glyphs::Charset;

fn parse_test_config(text: &str) -> Config {
    parse_config(Path::new("unstuck.toml"), text, &|_| unreachable!()).unwrap()
}

const TWO_ENVIRONMENTS_TOML: &str = r#"
    [environments.prod]
    kind = "production"
    database_url_env = "PROD_URL"
    mode = "live"
    providers = ["stripe"]
    [environments.dev]
    kind = "development"
    [providers.stripe]
    [providers.lab]
"#;

fn fake_production_env_var(name: &str) -> Option<String> {
    match name {
        "PROD_URL" => Some("postgres://ops:hunter2@prod".to_owned()),
        DATABASE_URL_VARIABLE => Some("postgres://fallback".to_owned()),
        "USER" => Some("ada".to_owned()),
        "LANG" => Some("C.UTF-8".to_owned()),
        _ => None,
    }
}

fn resolve_test_settings(asked: Option<&str>, text: &str) -> Result<Settings, SettingsError> {
    let overrides = CommandLineOverrides {
        environment: asked.map(str::to_owned),
        ..CommandLineOverrides::default()
    };
    Settings::resolve(
        &overrides,
        parse_test_config(text),
        &fake_production_env_var,
    )
}

#[test]
fn each_environment_has_own_settings() {
    let prod = resolve_test_settings(Some("prod"), TWO_ENVIRONMENTS_TOML).unwrap();
    assert!(
        format!("{:?}", prod.database).contains("\"prod\""),
        "{:?}",
        prod.database
    );
    assert_eq!(
        (prod.policy.mode, prod.providers.len()),
        (Some(LiveOrTestMode::Live), 1)
    );
    assert_eq!(prod.operator.as_str(), "ada");
    assert_eq!(prod.acting, WriteMode::Off);
    let dev = resolve_test_settings(Some("dev"), TWO_ENVIRONMENTS_TOML).unwrap();
    assert!(
        format!("{:?}", dev.database).contains("\"fallback\""),
        "{:?}",
        dev.database
    );
    assert_eq!((dev.policy.mode, dev.providers.len()), (None, 2));
}

#[test]
fn the_environment_is_never_guessed() {
    std::assert_matches!(
        resolve_test_settings(None, TWO_ENVIRONMENTS_TOML),
        Err(SettingsError::WhichEnvironment { .. })
    );
    std::assert_matches!(
        resolve_test_settings(Some("qa"), TWO_ENVIRONMENTS_TOML),
        Err(SettingsError::NoSuchEnvironment { .. })
    );
    std::assert_matches!(
        resolve_test_settings(Some("qa"), ""),
        Err(SettingsError::NoSuchEnvironment { .. })
    );
    assert_eq!(resolve_test_settings(None, "").unwrap().environment, None);
    let only = "[environments.dev]\nkind = \"development\"\n";
    assert_eq!(
        resolve_test_settings(None, only)
            .unwrap()
            .environment
            .unwrap()
            .name,
        "dev"
    );
}

#[test]
fn named_database_variable_has_no_fallback() {
    let overrides = CommandLineOverrides {
        environment: Some("prod".to_owned()),
        ..CommandLineOverrides::default()
    };
    let settled = Settings::resolve(
        &overrides,
        parse_test_config(TWO_ENVIRONMENTS_TOML),
        &|name| {
            [DATABASE_URL_VARIABLE, "PGHOST"]
                .contains(&name)
                .then(|| "somewhere-else".to_owned())
        },
    );
    let error = settled.unwrap().database.unwrap_err();
    assert_eq!(error, SettingsError::NoDatabase("PROD_URL".to_owned()));
}

#[test]
fn pg_variables_apply_without_database_url() {
    let with = |known: &str| {
        let variable = |name: &str| (name == known).then(|| "shop".to_owned());
        Settings::resolve(
            &CommandLineOverrides::default(),
            parse_test_config(""),
            &variable,
        )
        .unwrap()
    };
    for known in ["PGHOST", "PGDATABASE"] {
        let settings = with(known);
        assert!(
            settings.database.is_ok() && settings.database_variable == known,
            "{settings:?}"
        );
    }
    assert_eq!(
        with("PGPASSWORD").database.unwrap_err(),
        SettingsError::NoDatabase(DATABASE_URL_VARIABLE.to_owned())
    );
    let gone = with("PGSERVICE").database.unwrap_err().to_string();
    assert!(gone.contains("there is no service shop"), "{gone}");
}

#[test]
fn theme_and_charset_follow_overrides() {
    let of = |overrides: &CommandLineOverrides, vars: &[(&str, &str)]| {
        let look = resolve_theme_and_charset(
            overrides,
            Some(&Config {
                theme: Some("light".into()),
                ..Default::default()
            }),
            &|name| {
                vars.iter()
                    .find(|(known, _)| *known == name)
                    .map(|(_, value)| (*value).to_owned())
            },
        );
        look.map(|look| (look.theme.name().to_owned(), look.charset()))
    };
    let plain = CommandLineOverrides::default();
    assert_eq!(
        of(&plain, &[]).unwrap(),
        ("light".to_owned(), Charset::Unicode)
    );
    assert_eq!(
        of(&plain, &[("NO_COLOR", "1"), ("LANG", "C")]).unwrap(),
        ("mono".to_owned(), Charset::Ascii)
    );
    let asked = CommandLineOverrides {
        theme: Some("dark".to_owned()),
        ascii: true,
        ..CommandLineOverrides::default()
    };
    assert_eq!(
        of(&asked, &[("NO_COLOR", "1")]).unwrap(),
        ("dark".to_owned(), Charset::Ascii)
    );
    let odd = CommandLineOverrides {
        theme: Some("pink".to_owned()),
        ..CommandLineOverrides::default()
    };
    assert!(of(&odd, &[]).is_err());
}

#[test]
fn secrets_are_not_shown() {
    let shown = format!(
        "{:?}",
        resolve_test_settings(Some("prod"), TWO_ENVIRONMENTS_TOML).unwrap()
    );
    assert!(!shown.contains("hunter2"), "{shown}");
}

#[test]
fn only_a_theme_that_nobody_chose_or_wrote_gives_way_to_the_background() {
    let origin = |config: Config| {
        let overrides = CommandLineOverrides::default();
        let look = resolve_theme_and_charset(&overrides, Some(&config), &|_| None).unwrap();
        assert_eq!(look.theme.name(), "dark");
        look.theme_origin
    };
    assert_eq!(origin(Config::default()), ThemeOrigin::Default);
    let chosen = Config {
        theme: Some("dark".into()),
        ..Config::default()
    };
    assert_eq!(origin(chosen), ThemeOrigin::Chosen);
    let written = Config {
        themes: vec![("dark".into(), "inherits = \"mono\"".into())],
        ..Config::default()
    };
    assert_eq!(origin(written), ThemeOrigin::Chosen);
}
