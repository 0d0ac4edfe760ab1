mod address;

use std::collections::BTreeMap;

use super::encryption::SslMode;
use super::*;

/// Parses a connection string with only the given environment variables set.
fn parse_address_with_env(
    text: &str,
    variables: &[(&str, &str)],
) -> Result<PgConnectionSettings, ConnectionStringError> {
    let variables: BTreeMap<&str, &str> = variables.iter().copied().collect();
    let text = (!text.is_empty()).then(|| SecretString::from(text));
    PgConnectionSettings::parse_with_environment(text.as_ref(), &|name| {
        variables.get(name).map(|value| (*value).to_owned())
    })
}

fn server_labels(address: &PgConnectionSettings) -> Vec<String> {
    address.places.iter().map(ToString::to_string).collect()
}

#[test]
fn hosts_take_one_port_each_or_one_shared_port() {
    let of = |text: &str| server_labels(&parse_address_with_env(text, &[]).unwrap());
    assert_eq!(of("postgres://a:1,b:2/x"), ["a port 1", "b port 2"]);
    assert_eq!(of("host=a,b port=7"), ["a port 7", "b port 7"]);
    assert_eq!(of("host=a,b port=,7"), ["a port 5432", "b port 7"]);
    assert_eq!(
        of("host=db.example hostaddr=10.0.0.7"),
        ["db.example (10.0.0.7) port 5432"]
    );
    assert_eq!(of("hostaddr=::1"), ["::1 port 5432"]);
    assert_eq!(of("postgres://%2Frun%2Fpg:6/x"), ["/run/pg/.s.PGSQL.6"]);
    assert_eq!(of("host=@hidden"), ["@hidden/.s.PGSQL.5432"]);
    assert!(parse_address_with_env("host=a,b,c port=1,2", &[]).is_err());
    assert!(parse_address_with_env("host=a hostaddr=1.1.1.1,2.2.2.2", &[]).is_err());
    for folder in of("port=1") {
        assert!(
            folder.ends_with("/.s.PGSQL.1"),
            "without a host it is a socket: {folder}"
        );
    }
}

#[test]
fn url_overrides_service_file_which_overrides_env() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("services");
    std::fs::write(&file, "[shop]\nhost=db.shop\nuser=reader\ndbname=books\n").unwrap();
    let variables = [
        ("PGSERVICEFILE", file.to_str().unwrap()),
        ("PGSERVICE", "shop"),
        ("PGHOST", "elsewhere"),
        ("PGUSER", "nobody"),
        ("PGPORT", "6000"),
        ("PGPASSWORD", "hunter2"),
    ];
    let address = parse_address_with_env("postgres:///?user=ops", &variables).unwrap();
    assert_eq!(server_labels(&address), ["db.shop port 6000"]);
    assert_eq!(
        (address.user.as_deref(), address.database.as_deref()),
        (Some("ops"), Some("books"))
    );
    assert!(!format!("{address:?}").contains("hunter2"));
    let named = parse_address_with_env("service=gone", &variables[..1])
        .unwrap_err()
        .to_string();
    assert!(
        named.contains("no service gone in") && named.contains("services"),
        "{named}"
    );
}

#[test]
fn connection_settings_are_parsed() {
    let address = parse_address_with_env(
        "host=a target_session_attrs=prefer-standby connect_timeout=3 sslmode=verify-ca \
         options='-c search_path=shop,public --work-mem=64MB -cgeqo=off'",
        &[("PGSSLMODE", "disable")],
    );
    let address = address.unwrap();
    assert_eq!(address.wanted, TargetSessionAttrs::PreferStandby);
    assert_eq!(address.connect_timeout, Some(Duration::from_secs(3)));
    assert_eq!(address.encryption.mode, SslMode::VerifyCa);
    let settings: Vec<String> = address
        .settings
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    assert_eq!(
        settings,
        ["search_path=shop,public", "work_mem=64MB", "geqo=off"]
    );
    assert_eq!(
        parse_address_with_env("sslrootcert=system", &[])
            .unwrap()
            .encryption
            .mode,
        SslMode::VerifyFull
    );
    assert_eq!(
        parse_address_with_env("connect_timeout=0", &[])
            .unwrap()
            .connect_timeout,
        None
    );
}
