//! The command line over the configuration over the defaults.

use std::path::Path;

use crate::settings::{DATABASE_URL, Overrides, Settings, SettingsError, look};
use crate::{Config, read};
use console::world::Acting;
use payments::evidence::Mode;
use payments::text::glyphs::Charset;

fn config(text: &str) -> Config {
    read(Path::new("unstuck.toml"), text, &|_| unreachable!()).unwrap()
}

const TWO: &str = r#"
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

fn in_prod(name: &str) -> Option<String> {
    match name {
        "PROD_URL" => Some("postgres://ops:hunter2@prod".to_owned()),
        DATABASE_URL => Some("postgres://fallback".to_owned()),
        "USER" => Some("ada".to_owned()),
        "LANG" => Some("C.UTF-8".to_owned()),
        _ => None,
    }
}

fn resolve(asked: Option<&str>, text: &str) -> Result<Settings, SettingsError> {
    let overrides = Overrides {
        environment: asked.map(str::to_owned),
        ..Overrides::default()
    };
    Settings::resolve(&overrides, config(text), &in_prod)
}

#[test]
fn an_environment_brings_its_own() {
    let prod = resolve(Some("prod"), TWO).unwrap();
    assert!(
        format!("{:?}", prod.database).contains("\"prod\""),
        "{:?}",
        prod.database
    );
    assert_eq!(
        (prod.policy.mode, prod.providers.len()),
        (Some(Mode::Live), 1)
    );
    assert_eq!(prod.operator.as_str(), "ada");
    assert_eq!(prod.acting, Acting::Off);
    let dev = resolve(Some("dev"), TWO).unwrap();
    assert!(
        format!("{:?}", dev.database).contains("\"fallback\""),
        "{:?}",
        dev.database
    );
    assert_eq!((dev.policy.mode, dev.providers.len()), (None, 2));
}

#[test]
fn the_environment_is_never_guessed() {
    assert!(matches!(
        resolve(None, TWO),
        Err(SettingsError::WhichEnvironment { .. })
    ));
    assert!(matches!(
        resolve(Some("qa"), TWO),
        Err(SettingsError::NoSuchEnvironment { .. })
    ));
    assert!(matches!(
        resolve(Some("qa"), ""),
        Err(SettingsError::NoSuchEnvironment { .. })
    ));
    assert_eq!(resolve(None, "").unwrap().environment, None);
    let only = "[environments.dev]\nkind = \"development\"\n";
    assert_eq!(
        resolve(None, only).unwrap().environment.unwrap().name,
        "dev"
    );
}

#[test]
fn a_named_variable_has_no_stand_in() {
    let overrides = Overrides {
        environment: Some("prod".to_owned()),
        ..Overrides::default()
    };
    let settled = Settings::resolve(&overrides, config(TWO), &|name| {
        [DATABASE_URL, "PGHOST"]
            .contains(&name)
            .then(|| "somewhere-else".to_owned())
    });
    let error = settled.unwrap().database.unwrap_err();
    assert_eq!(error, SettingsError::NoDatabase("PROD_URL".to_owned()));
}

#[test]
fn the_variables_of_psql_count_where_no_address_is_set() {
    let with = |known: &str| {
        let variable = |name: &str| (name == known).then(|| "shop".to_owned());
        Settings::resolve(&Overrides::default(), config(""), &variable).unwrap()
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
        SettingsError::NoDatabase(DATABASE_URL.to_owned())
    );
    let gone = with("PGSERVICE").database.unwrap_err().to_string();
    assert!(gone.contains("there is no service shop"), "{gone}");
}

#[test]
fn the_look_follows_what_was_asked_last() {
    let of = |overrides: &Overrides, vars: &[(&str, &str)]| {
        let look = look(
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
    let plain = Overrides::default();
    assert_eq!(
        of(&plain, &[]).unwrap(),
        ("light".to_owned(), Charset::Unicode)
    );
    assert_eq!(
        of(&plain, &[("NO_COLOR", "1"), ("LANG", "C")]).unwrap(),
        ("mono".to_owned(), Charset::Ascii)
    );
    let asked = Overrides {
        theme: Some("dark".to_owned()),
        ascii: true,
        ..Overrides::default()
    };
    assert_eq!(
        of(&asked, &[("NO_COLOR", "1")]).unwrap(),
        ("dark".to_owned(), Charset::Ascii)
    );
    let odd = Overrides {
        theme: Some("pink".to_owned()),
        ..Overrides::default()
    };
    assert!(of(&odd, &[]).is_err());
}

#[test]
fn secrets_are_not_shown() {
    let shown = format!("{:?}", resolve(Some("prod"), TWO).unwrap());
    assert!(!shown.contains("hunter2"), "{shown}");
}
