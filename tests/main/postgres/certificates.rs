//! Server certificates that libpq takes, among them those that `openssl x509 -req` writes, and those it refuses.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use demo::cluster::{Cluster, PostgresServerSource};
use sqlx::ConnectOptions as _;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::connecting::{address, reached};
use crate::support::cluster;
use crate::support::command::Place;
use crate::support::store::{Ground, Tables};

/// An authority and the certificates it signs, made as PostgreSQL's manual shows it.
struct Office(PathBuf);

impl Office {
    fn run(&self, words: &str) {
        let mut command = Command::new("openssl");
        let ran = command
            .args(words.split_whitespace())
            .current_dir(&self.0)
            .stdin(Stdio::null())
            .output();
        let ran = ran.expect("openssl is installed");
        assert!(
            ran.status.success(),
            "openssl {words}: {}",
            String::from_utf8_lossy(&ran.stderr)
        );
    }

    fn authority(&self, file: &str, name: &str, rest: &str) {
        self.run(&format!(
            "req -new -x509 -nodes -days 9 -subj /CN={name} -newkey rsa:2048 -keyout {file}.key -out {file}.crt {rest}"
        ));
    }

    /// Without an extension file: the old form, with a common name and nothing else.
    fn server(&self, file: &str, authority: &str, rest: &str) {
        self.run(&format!("req -new -nodes -subj /CN=localhost -newkey rsa:2048 -keyout {file}.key -out {file}.csr"));
        self.run(&format!(
            "x509 -req -days 9 -in {file}.csr -CA {authority}.crt -CAkey {authority}.key -CAcreateserial -out {file}.crt {rest}"
        ));
    }

    fn file(&self, name: &str) -> String {
        self.0.join(format!("{name}.crt")).display().to_string()
    }
}

/// Gives the server a certificate while it runs.
async fn serve(cluster: &Cluster, office: &Office, name: &str) {
    let data = cluster.directory().unwrap().join("s");
    let owner = std::fs::metadata(&data).unwrap();
    let mut admin = cluster.admin_options().connect().await.unwrap();
    let mut shown = String::new();
    for (setting, ending) in [("ssl_key_file", "key"), ("ssl_cert_file", "crt")] {
        let file = data.join(format!("{name}.{ending}"));
        std::fs::copy(office.0.join(format!("{name}.{ending}")), &file).unwrap();
        std::os::unix::fs::chown(&file, Some(owner.uid()), Some(owner.gid())).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).unwrap();
        shown = file.display().to_string();
        demo::sql::execute_script(
            &mut admin,
            &format!("ALTER SYSTEM SET {setting} = '{shown}'"),
        )
        .await
        .unwrap();
    }
    demo::sql::execute_script(&mut admin, "ALTER SYSTEM SET ssl = on")
        .await
        .unwrap();
    demo::sql::execute_script(&mut admin, "SELECT pg_reload_conf()")
        .await
        .unwrap();
    for _ in 0..200 {
        let mut fresh = cluster.admin_options().connect().await.unwrap();
        let file: String = sqlx::query_scalar("SHOW ssl_cert_file")
            .fetch_one(&mut fresh)
            .await
            .unwrap();
        if file == shown {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    panic!("the server never took its certificate");
}

/// What the real `psql` says to the same address.
fn psql(programs: &Path, text: &str, home: &str) -> Result<(), String> {
    let mut command = Command::new(programs.join("psql"));
    let command = command
        .args(["-X", "-c", "SELECT 1", "-d", text])
        .env_clear()
        .env("HOME", home);
    let ran = command
        .stdin(Stdio::null())
        .output()
        .expect("psql is installed");
    if ran.status.success() {
        Ok(())
    } else {
        Err(String::from_utf8_lossy(&ran.stderr).into_owned())
    }
}

#[tokio::test]
async fn a_server_without_tls_is_refused_where_tls_is_required() {
    let cluster = cluster::shared().await;
    let port = cluster.tcp_port_and_password().unwrap().0;
    let text = format!("host=127.0.0.1 port={port} user=nobody dbname=postgres sslmode=require");
    let refusal = reached(address(&text, &[])).await.unwrap_err();
    assert!(refusal.contains("sslmode"), "{refusal}");

    let text = format!("host=db.example hostaddr=127.0.0.1 port={port} user=nobody");
    let refusal = reached(address(&text, &[])).await.unwrap_err();
    assert!(refusal.contains("add sslmode=disable"), "{refusal}");
}

#[test]
fn only_a_remote_server_that_is_not_verified_gets_a_warning() {
    for (text, weakness) in [
        ("host=db.example", None),
        ("host=10.0.0.7 sslmode=verify-full", None),
        ("host=localhost,127.0.0.2,::1,/run/pg sslmode=disable", None),
        ("host=10.0.0.7 sslmode=disable", Some("is unencrypted")),
        (
            "host=localhost,db.example sslmode=prefer",
            Some("may be unencrypted"),
        ),
        (
            "host=localhost hostaddr=10.0.0.7 sslmode=require",
            Some("but unverified"),
        ),
        ("host=db.example sslmode=verify-ca", Some("server's name")),
    ] {
        let warning = address(text, &[]).transport_warning();
        assert_eq!(warning.is_some(), weakness.is_some(), "{text}: {warning:?}");
        assert!(
            warning
                .unwrap_or_default()
                .ends_with(weakness.unwrap_or_default()),
            "{text}"
        );
    }
}

#[test]
fn the_owners_address_keeps_the_ssl_settings_but_no_password() {
    let text = "postgres://ops:hunter2@db.example/shop?sslrootcert=/etc/ca.pem";
    assert_eq!(
        address(text, &[("PGSSLMODE", "verify-ca")]).connection_string_for_user("owner"),
        "host=db.example port=5432 dbname=shop user=owner sslmode=verify-ca sslrootcert=/etc/ca.pem"
    );
    let text = "host=db.example hostaddr=192.0.2.7 user=ops channel_binding=require sslmode=require sslcert=ops.crt";
    assert_eq!(
        address(text, &[]).connection_string_for_user("owner"),
        "host=db.example port=5432 dbname=ops user=owner hostaddr=192.0.2.7 sslmode=require sslcert=ops.crt \
         channel_binding=require"
    );
}

#[test]
fn a_list_of_revoked_certificates_is_not_ignored() {
    let place = Place::new().with(
        "UNSTUCK_DATABASE_URL",
        "host=127.0.0.1 port=1 sslmode=verify-ca",
    );
    std::fs::create_dir(place.path().join(".postgresql")).unwrap();
    let place = place
        .file(".postgresql/root.crt", "")
        .file(".postgresql/root.crl", "");
    let said = printed(&place, &["check"]);
    assert!(said.contains("root.crl"), "{said}");
}

/// Runs a command, and returns all that it printed as one line.
fn printed(place: &Place, words: &[&str]) -> String {
    let ran = place.run(words);
    let text = format!("{} {}", ran.output, ran.complained);
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an installed PostgreSQL"]
async fn a_remote_server_is_verified_unless_sslmode_is_written() {
    let cluster = cluster::own().await;
    let ground = Ground::on_cluster(&cluster, Tables::Installed).await;
    let folder = tempfile::tempdir().unwrap();
    let office = Office(folder.path().to_owned());
    office.authority("ours", "ours", "");
    std::fs::write(folder.path().join("san"), "subjectAltName=DNS:db.example").unwrap();
    office.server("server", "ours", "-extfile san");
    serve(&cluster, &office, "server").await;
    let (name, login) = (ground.database.name(), &ground.login);
    let port = cluster.tcp_port_and_password().unwrap().0;
    let at = |host: &str| {
        format!(
            "host={host} hostaddr=127.0.0.1 port={port} user={} password={} dbname={name}",
            login.name, login.password
        )
    };
    let root = office.file("ours");
    let services = folder.path().join("services").display().to_string();
    std::fs::write(&services, "[shop]\nsslmode=require\n").unwrap();
    let variables = [("PGSERVICEFILE", services.as_str())];

    // The host, the rest of the address, and a part of the reason.
    let trusted = format!("sslrootcert={root}");
    for (host, rest, reason) in [
        ("db.example", "", Some("no authority in the system's")),
        ("db.example", trusted.as_str(), None),
        (
            "other.example",
            trusted.as_str(),
            Some("is for db.example, not for other.example"),
        ),
        ("other.example", "sslmode=require", None),
        ("other.example", "service=shop", None),
        ("localhost", "", None),
    ] {
        let ours = reached(address(&format!("{} {rest}", at(host)), &variables)).await;
        assert_eq!(ours.is_ok(), reason.is_none(), "{host} {rest}: {ours:?}");
        let why = ours.err().unwrap_or_default();
        assert!(why.contains(reason.unwrap_or_default()), "{why}");
    }

    let place = |host: &str| Place::new().with("UNSTUCK_DATABASE_URL", &at(host));
    for words in [&["init", "--yes"][..], &["doctor"], &["check"]] {
        let text = printed(&place("db.example"), words);
        for remedy in ["export PGSSLROOTCERT=FILE", "export PGSSLMODE=require"] {
            assert!(text.contains(remedy), "{words:?}: {text}");
        }
        assert!(!text.contains("does not respond"), "{words:?}: {text}");
    }
    let owner = Place::new().with("UNSTUCK_INSTALL_DATABASE_URL", &at("db.example"));
    let text = printed(&owner, &["install", "--apply"]);
    assert!(text.contains("export PGSSLROOTCERT=FILE"), "{text}");

    let doctor = |host: &str, variable: &str, value: &str| {
        printed(&place(host).with(variable, value), &["doctor", "--verbose"])
    };
    let connected = format!("database: {name} on");
    // `SSL_CERT_FILE` stands for the system's authorities.
    for variable in ["PGSSLROOTCERT", "SSL_CERT_FILE"] {
        let text = doctor("db.example", variable, &root);
        assert!(text.contains(&connected), "{text}");
        assert!(!text.contains("the connection to"), "{text}");
        let text = doctor("other.example", variable, &root);
        assert!(text.contains("not for other.example"), "{text}");
    }
    let text = doctor("other.example", "PGSSLMODE", "require");
    assert!(text.contains(&connected), "{text}");
    assert!(text.contains("is encrypted, but unverified"), "{text}");
}

#[tokio::test]
#[ignore = "needs an installed PostgreSQL"]
async fn a_certificate_is_taken_where_psql_takes_it_and_refused_with_a_reason_where_not() {
    let cluster = cluster::own().await;
    let PostgresServerSource::System { path, .. } = cluster.server_source() else {
        panic!("this test needs an installed PostgreSQL, because the bundled one has no TLS");
    };
    let programs = std::fs::canonicalize(path.join("initdb"))
        .unwrap()
        .parent()
        .unwrap()
        .to_owned();
    let mut ground = Ground::on_cluster(&cluster, Tables::Installed).await;
    let psql_reads_ip_names = ground.major_version().await >= 15;
    let folder = tempfile::tempdir().unwrap();
    let office = Office(folder.path().to_owned());
    for (file, name, rest) in [
        ("ours", "ours", ""),
        ("theirs", "theirs", ""),
        ("impostor", "ours", ""),
        ("itself", "localhost", ""),
        (
            "nobody",
            "nobody",
            "-addext basicConstraints=critical,CA:FALSE",
        ),
    ] {
        office.authority(file, name, rest);
    }
    office.server("old", "ours", "");
    office.server("unfounded", "nobody", "");
    office.server("late", "ours", "-days -1");
    std::fs::write(
        folder.path().join("san"),
        "subjectAltName=DNS:*.example.com,IP:127.0.0.1",
    )
    .unwrap();
    office.server("new", "ours", "-extfile san");
    let (name, user, password) = (
        ground.database.name(),
        &ground.login.name,
        &ground.login.password,
    );
    let port = cluster.tcp_port_and_password().unwrap().0;
    let home = folder.path().display().to_string();

    // The server's certificate, the host, what is asked, whose authority, and a part of the reason.
    let cases = [
        ("old", "127.0.0.1", "prefer", None, None),
        ("old", "127.0.0.1", "require", None, None),
        ("old", "127.0.0.1", "verify-ca", Some("ours"), None),
        ("old", "localhost", "verify-full", Some("ours"), None),
        (
            "old",
            "127.0.0.1",
            "verify-full",
            Some("ours"),
            Some("is for localhost, not for 127.0.0.1"),
        ),
        (
            "old",
            "localhost",
            "verify-ca",
            Some("theirs"),
            Some("whose issuer is CN=ours"),
        ),
        (
            "old",
            "localhost",
            "verify-ca",
            Some("impostor"),
            Some("signed the server's certificate"),
        ),
        (
            "old",
            "localhost",
            "require",
            Some("theirs"),
            Some("signed the server's certificate"),
        ),
        (
            "old",
            "localhost",
            "verify-full",
            None,
            Some(".postgresql/root.crt does not exist"),
        ),
        (
            "unfounded",
            "localhost",
            "verify-ca",
            Some("nobody"),
            Some("signed the server's certificate"),
        ),
        (
            "late",
            "localhost",
            "verify-ca",
            Some("ours"),
            Some("renew it on the server"),
        ),
        ("late", "localhost", "require", None, None),
        ("new", "127.0.0.1", "verify-full", Some("ours"), None),
        ("new", "db.example.com", "verify-full", Some("ours"), None),
        (
            "new",
            "localhost",
            "verify-full",
            Some("ours"),
            Some("is for *.example.com, 127.0.0.1, not for localhost"),
        ),
        (
            "new",
            "127.0.0.1",
            "verify-ca",
            Some("impostor"),
            Some("signed the server's certificate"),
        ),
        ("itself", "localhost", "verify-full", Some("itself"), None),
        (
            "itself",
            "localhost",
            "verify-ca",
            Some("ours"),
            Some("signed the server's certificate"),
        ),
    ];
    let mut served = "";
    for (certificate, host, mode, authority, reason) in cases {
        if served != certificate {
            serve(&cluster, &office, certificate).await;
            served = certificate;
        }
        let authority =
            authority.map_or_default(|name| format!("sslrootcert={}", office.file(name)));
        let text = format!(
            "host={host} hostaddr=127.0.0.1 port={port} user={user} password={password} dbname={name} sslmode={mode} {authority}"
        );
        let ours = reached(address(&text, &[("HOME", &home)])).await;
        let theirs = psql(&programs, &text, &home);
        let case = format!("{certificate} {host} {mode} {authority}: {ours:?}, psql {theirs:?}");
        let needs_ip_name = (certificate, host, mode) == ("new", "127.0.0.1", "verify-full");
        if psql_reads_ip_names || !needs_ip_name {
            assert_eq!(ours.is_ok(), theirs.is_ok(), "{case}");
        }
        assert_eq!(ours.is_ok(), reason.is_none(), "{case}");
        assert!(
            reason.is_none_or(|reason| ours.is_err_and(|why| why.contains(reason))),
            "{case}"
        );
    }

    // The driver cannot bind a login to the channel, so the server must be verified instead.
    serve(&cluster, &office, "old").await;
    for (authority, is_trusted) in [
        (Some("ours"), true),
        (Some("impostor"), false),
        (None, false),
    ] {
        let authority = authority.map(|name| format!("sslrootcert={}", office.file(name)));
        let text = format!(
            "host=localhost hostaddr=127.0.0.1 port={port} user={user} password={password} dbname={name} \
             sslmode=require channel_binding=require {}",
            authority.unwrap_or_default()
        );
        let ours = reached(address(&text, &[("HOME", &home)])).await;
        assert_eq!(ours.is_ok(), is_trusted, "{ours:?}");
        assert!(ours.err().is_none_or(|why| why.contains("verify-full")));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_providers_rejected_certificate_is_named() {
    let folder = tempfile::tempdir().unwrap();
    Office(folder.path().to_owned()).authority("own", "localhost", "");
    let mut server = tokio::process::Command::new("openssl")
        .args("s_server -accept 127.0.0.1:0 -www -key own.key -cert own.crt".split(' '))
        .current_dir(folder.path())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut said = BufReader::new(server.stdout.take().unwrap()).lines();
    let address = loop {
        let line = said.next_line().await.unwrap().unwrap();
        if let Some(address) = line.strip_prefix("ACCEPT ") {
            break address.to_owned();
        }
    };
    let ground = Ground::new(Tables::Installed).await;
    let place = Place::new()
        .file(
            "unstuck.toml",
            &format!("[providers.stripe]\nbase_url = 'https://{address}'\nsecret_env = 'KEY'\n"),
        )
        .with("KEY", "rk_test_1")
        .with("UNSTUCK_DATABASE_URL", &ground.url());
    let text = printed(&place, &["doctor"]);
    assert!(text.contains("certificate was rejected"), "{text}");
}
