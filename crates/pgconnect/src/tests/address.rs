//! What an address may ask for, and that no error repeats a piece of a password.

use crate::{Address, AddressError};
use secrecy::SecretString;

/// Reads an address in an environment of its own.
fn read_in(text: &str, variables: &[(&str, &str)]) -> Result<Address, AddressError> {
    let text = (!text.is_empty()).then(|| SecretString::from(text));
    let variable = |name: &str| {
        variables
            .iter()
            .find(|(known, _)| *known == name)
            .map(|(_, value)| (*value).to_owned())
    };
    Address::read(text.as_ref(), &variable)
}

#[test]
fn what_cannot_be_done_is_refused_and_never_left_out_in_silence() {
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
        let why = read_in(text, &[]).unwrap_err().to_string();
        assert!(why.contains(says), "{text}: {why}");
    }
    assert!(
        read_in("", &[("PGREQUIREAUTH", "scram-sha-256")])
            .unwrap_err()
            .to_string()
            .contains("PGREQUIREAUTH")
    );
    assert!(
        read_in(
            "channel_binding=prefer keepalives=1 application_name=x",
            &[]
        )
        .is_ok()
    );
}

#[test]
fn a_password_never_comes_back_in_an_error() {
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
        let why = read_in(text, &[]).unwrap_err();
        assert!(
            !format!("{why} {why:?}").contains("hunter2") && why.to_string().len() > 20,
            "{text}: {why}"
        );
    }
}
