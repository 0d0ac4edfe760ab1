//! What an address may ask for, and that no error repeats a piece of a password.

use crate::{ConnectionStringError, PgConnectionSettings};
use secrecy::SecretString;

/// Parses a connection string with only the given environment variables set.
fn parse_address_with_env(
    text: &str,
    variables: &[(&str, &str)],
) -> Result<PgConnectionSettings, ConnectionStringError> {
    let text = (!text.is_empty()).then(|| SecretString::from(text));
    let variable = |name: &str| {
        variables
            .iter()
            .find(|(known, _)| *known == name)
            .map(|(_, value)| (*value).to_owned())
    };
    PgConnectionSettings::parse_with_environment(text.as_ref(), &variable)
}

#[test]
fn unsupported_settings_are_rejected() {
    for (text, says) in [
        ("channel_binding=require sslmode=disable", "verify-full"),
        ("channel_binding=yes", "disable, prefer, require"),
        ("sslcrl=revoked.pem", "does not support"),
        ("sslmode=verify", "verify-ca, verify-full"),
        ("sslmode=require sslrootcert=system", "verify-full"),
        ("target_session_attrs=master", "read-write"),
        ("postgres://h/db?schema=shop", "search_path"),
        ("options=-d5", "name=value"),
        ("connect_timeout=soon", "seconds"),
    ] {
        let why = parse_address_with_env(text, &[]).unwrap_err().to_string();
        assert!(why.contains(says), "{text}: {why}");
    }
    assert!(
        parse_address_with_env("", &[("PGREQUIREAUTH", "scram-sha-256")])
            .unwrap_err()
            .to_string()
            .contains("PGREQUIREAUTH")
    );
    assert!(
        parse_address_with_env(
            "channel_binding=prefer keepalives=1 application_name=x",
            &[]
        )
        .is_ok()
    );
}

#[test]
fn errors_never_contain_the_password() {
    for text in [
        "postgres://me:pa/hunter2@host/db",
        "postgres://me:100%hunter2@host/db",
        "postgres://me:a?hunter2@host/db",
        "postgres://me:hunter2@[::1/db",
        "password=two hunter2",
        "password='hunter2",
        "postgres://me:hunter2@host:99999999/db",
        "postgres://me:x?hunter2=1@host/db",
        "user=me password=a hunter2=b",
        "mysql://me:hunter2@host/db",
    ] {
        let why = parse_address_with_env(text, &[]).unwrap_err();
        assert!(
            !format!("{why} {why:?}").contains("hunter2") && why.to_string().len() > 20,
            "{text}: {why}"
        );
    }
}
