//! Everything that psql takes leads in, and each way to fail says what happened and what to do.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use engine::service_store::ServiceStore;
use pgconnect::{PgConnectionSettings, SecretCommand};
use secrecy::SecretString;
use store::options::StoreOptions;

use crate::support::closed_port::with_closed_port;
use crate::support::cluster::{own, shared};
use crate::support::command::Place;
use crate::support::store::{Ground, Tables};

/// An address in an environment of its own.
pub fn address(text: &str, variables: &[(&str, &str)]) -> PgConnectionSettings {
    let variables: BTreeMap<&str, &str> = variables.iter().copied().collect();
    let text = SecretString::from(text);
    let address = PgConnectionSettings::parse_with_environment(Some(&text), &|name| {
        variables.get(name).map(|value| (*value).to_owned())
    });
    address.unwrap_or_else(|why| panic!("{why}"))
}

/// The name of the database that an address leads to, or why it leads nowhere.
pub async fn reached(address: PgConnectionSettings) -> Result<String, String> {
    let facts = ServiceStore::new(StoreOptions::from_address(address))
        .connect()
        .await;
    facts
        .map(|facts| facts.database)
        .map_err(|why| why.to_string())
}

/// A file that only its owner can read.
fn private(file: &Path, text: &str) -> String {
    std::fs::write(file, text).unwrap();
    std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o600)).unwrap();
    file.display().to_string()
}

/// Environment variables with their values.
type Variables<'a> = &'a [(&'a str, &'a str)];

#[tokio::test]
async fn whatever_psql_takes_leads_in() {
    let ground = Ground::new(Tables::Installed).await;
    let (port, _) = shared().await.tcp_port_and_password().unwrap();
    let folder = shared().await.directory().unwrap();
    let (port, sockets) = (port.to_string(), folder.join("s").display().to_string());
    let (name, user, password) = (
        ground.database.name(),
        &ground.login.name,
        &ground.login.password,
    );
    let files = tempfile::tempdir().unwrap();
    let passwords = private(
        &files.path().join("pgpass"),
        &format!("127.0.0.1:{port}:*:{user}:{password}\n"),
    );
    let services = format!("[shop]\nhost=127.0.0.1\nport={port}\ndbname={name}\nuser={user}\n");
    let services = private(&files.path().join("services"), &services);
    let ways: [(&str, String, Variables<'_>); 7] = [
        (
            "an address",
            format!("postgres://{user}:{password}@127.0.0.1:{port}/{name}"),
            &[],
        ),
        (
            "a socket",
            format!("host={sockets} port={port} user={user} dbname={name}"),
            &[],
        ),
        (
            "the variables",
            String::new(),
            &[
                ("PGHOST", "127.0.0.1"),
                ("PGPORT", &port),
                ("PGDATABASE", name),
                ("PGUSER", user),
                ("PGPASSWORD", password),
            ],
        ),
        (
            "a password file",
            format!("postgresql://{user}@127.0.0.1:{port}/{name}"),
            &[("PGPASSFILE", &passwords)],
        ),
        (
            "a service",
            "service=shop".to_owned(),
            &[("PGSERVICEFILE", &services), ("PGPASSFILE", &passwords)],
        ),
        (
            "a closed port first",
            format!(
                "postgres://{user}:{password}@{},127.0.0.1:{port}/{name}",
                with_closed_port("127.0.0.1:PORT")
            ),
            &[],
        ),
        (
            "allow",
            format!("postgres://{user}:{password}@localhost:{port}/{name}?sslmode=allow"),
            &[],
        ),
    ];
    for (way, text, variables) in ways {
        assert_eq!(
            reached(address(&text, variables)).await.as_deref(),
            Ok(name),
            "{way}"
        );
    }
    let command = SecretCommand::new(&format!("echo {password}")).unwrap();
    let expired = address(
        &format!("postgres://{user}:expired@127.0.0.1:{port}/{name}"),
        &[],
    );
    assert_eq!(
        reached(expired.with_password_command(command))
            .await
            .as_deref(),
        Ok(name)
    );
}

#[tokio::test]
async fn of_several_servers_the_wanted_one_is_taken() {
    let ground = Ground::new(Tables::Installed).await;
    let (port, _) = shared().await.tcp_port_and_password().unwrap();
    let (name, user, password) = (
        ground.database.name(),
        &ground.login.name,
        &ground.login.password,
    );
    let reader = own().await;
    let (reads_only, _) = reader.tcp_port_and_password().unwrap();
    let mut admin = sqlx::ConnectOptions::connect(&reader.admin_options())
        .await
        .unwrap();
    for statement in [
        format!("CREATE ROLE {user} LOGIN PASSWORD '{password}'"),
        format!("CREATE DATABASE {name}"),
        format!("ALTER ROLE {user} SET default_transaction_read_only = on"),
    ] {
        demo::sql::execute_script(&mut admin, &statement)
            .await
            .unwrap();
    }
    let wanting = |wanted: &str, ports: String| {
        let hosts = ports
            .split(',')
            .map(|_| "127.0.0.1")
            .collect::<Vec<_>>()
            .join(",");
        let text =
            format!("host={hosts} port={ports} user={user} password={password} dbname={name}");
        reached(address(
            &format!("{text} target_session_attrs={wanted}"),
            &[],
        ))
    };
    assert_eq!(
        wanting("read-write", format!("{reads_only},{port}"))
            .await
            .as_deref(),
        Ok(name)
    );
    let other = wanting("read-only", format!("{port},{reads_only}"))
        .await
        .unwrap_err();
    assert!(
        !other.contains("target_session_attrs"),
        "it was taken, and has no tables: {other}"
    );
    let none = wanting("standby", format!("{port},{reads_only}"))
        .await
        .unwrap_err();
    assert!(none.matches("is the primary").count() == 2, "{none}");
}

#[tokio::test]
async fn each_way_to_fail_has_its_own_sentence() {
    let mut ground = Ground::new(Tables::Installed).await;
    let (port, _) = shared().await.tcp_port_and_password().unwrap();
    let folder = shared().await.directory().unwrap();
    let sockets = folder.join("s").display().to_string();
    let (name, user) = (ground.database.name().to_owned(), ground.login.name.clone());
    let password = ground.login.password.clone();
    let unanswered = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let unanswered = unanswered.local_addr().unwrap().port();
    let server = format!("port={port} user={user} dbname={name}");
    let ways: [(String, &[&str]); 9] = [
        (
            "host=no-such-host.invalid".to_owned(),
            &["cannot resolve", "no-such-host.invalid", "DNS"],
        ),
        (
            with_closed_port("host=127.0.0.1 port=PORT"),
            &[
                &with_closed_port("nothing is listening at 127.0.0.1 port PORT"),
                "onnection refused",
            ],
        ),
        (
            "host=/nowhere".to_owned(),
            &["/nowhere/.s.PGSQL.5432 does not exist", "PGHOST"],
        ),
        (
            format!("host=127.0.0.1 port={unanswered} connect_timeout=1"),
            &["did not respond within 1 s"],
        ),
        (
            format!("host=127.0.0.1 {server} password=hunter2"),
            &[
                &format!("password authentication failed for user \"{user}\""),
                "comes from the address",
            ],
        ),
        (
            format!("host=127.0.0.1 {server}"),
            &["No password was given", "PGPASSWORD"],
        ),
        (
            format!("host=127.0.0.1 {server} password={password} sslmode=require"),
            &["does not support SSL", "sslmode=disable"],
        ),
        (
            format!("host={sockets} port={port} user={user} dbname=gone"),
            &["database \"gone\" does not exist", "PGDATABASE"],
        ),
        (
            format!("host={sockets} port={port} user=gone dbname={name}"),
            &["role \"gone\" does not exist", "PGUSER"],
        ),
    ];
    for (text, says) in ways {
        let why = reached(address(&text, &[])).await.unwrap_err();
        assert!(says.iter().all(|part| why.contains(part)), "{text}: {why}");
        assert!(!why.contains("hunter2"), "{why}");
    }
    ground
        .run(&format!("ALTER ROLE {user} CONNECTION LIMIT 0"))
        .await;
    let full = reached(address(&format!("host={sockets} {server}"), &[]))
        .await
        .unwrap_err();
    assert!(
        full.contains("too many connections for role") && full.contains("No connection is free"),
        "{full}"
    );
}

#[tokio::test]
async fn an_address_wins_over_pghostaddr() {
    let ground = Ground::new(Tables::Installed).await;
    let (port, _) = shared().await.tcp_port_and_password().unwrap();
    let (user, password) = (&ground.login.name, &ground.login.password);
    let name = ground.database.name();
    let text = format!(
        "hostaddr=127.0.0.1 port={port} user={user} password={password} dbname={name} sslmode=disable"
    );
    let ran = Place::new()
        .with("UNSTUCK_DATABASE_URL", &text)
        .with("PGHOSTADDR", "127.0.0.2")
        .run(&["doctor", "--verbose"]);
    let connected = format!("database: {name} on");
    assert!(ran.output.contains(&connected), "{ran:?}");
}
