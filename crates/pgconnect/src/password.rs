//! Finds the password: from a command, the address, `PGPASSWORD`, or the password file.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use secrecy::SecretString;

use super::command::SecretCommand;
use super::parameters::{ConnectionParameterSource, ConnectionParameters};
use super::place::ServerEndpoint;
use super::{EnvVarReader, home_directory};

/// The source of the database password, as determined when the connection string was parsed.
#[derive(Debug, Clone)]
pub(super) enum PasswordSource {
    Given(SecretString, ConnectionParameterSource),
    File(Option<PathBuf>),
    /// A command that is run before every connection, because the password that it prints expires.
    Command(SecretCommand),
}

/// The password for one server, and the place where a wrong password has to be corrected.
#[derive(Debug, Clone)]
pub(super) struct Password {
    pub(super) text: Option<SecretString>,
    pub(super) source: String,
}

impl PasswordSource {
    pub(super) fn new(parameters: &ConnectionParameters, variable: EnvVarReader<'_>) -> Self {
        if let (Some(text), Some(source)) = (
            parameters.value_of("password"),
            parameters.source_of("password"),
        ) {
            return Self::Given(SecretString::from(text), source);
        }
        let own = || home_directory(variable).map(|home| home.join(".pgpass"));
        Self::File(
            parameters
                .value_of("passfile")
                .map(PathBuf::from)
                .or_else(own),
        )
    }
}

/// Looks up the password in the password file. The file is read again each time, because passwords may be rotated while
/// the program runs.
pub(super) fn read_password_from_file(
    file: Option<&Path>,
    place: &ServerEndpoint,
    user: &str,
    database: &str,
) -> Password {
    let Some(file) = file else {
        return Password {
            text: None,
            source: "PGPASSWORD".to_owned(),
        };
    };
    let name = file.display();
    let nothing = |source: String| Password { text: None, source };
    let Some(metadata) = std::fs::metadata(file)
        .ok()
        .filter(std::fs::Metadata::is_file)
    else {
        return nothing(format!("PGPASSWORD or {name}"));
    };
    if metadata.permissions().mode() & 0o077 != 0 {
        return nothing(format!(
            "{name}. That file is ignored because other users can read it. Run: chmod 600 \
             {name}"
        ));
    }
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let port = place.port.to_string();
    match find_pgpass_password(
        &text,
        [place.host_in_password_file(), &port, database, user],
    ) {
        Some(password) => Password {
            text: Some(password),
            source: name.to_string(),
        },
        None => nothing(format!(
            "PGPASSWORD or {name}, which has no line for this server, database and role"
        )),
    }
}

/// Returns the password of the first `host:port:database:role:password` line that matches. A `*` matches any value.
fn find_pgpass_password(text: &str, wanted: [&str; 4]) -> Option<SecretString> {
    text.lines()
        .filter(|line| !line.starts_with('#'))
        .find_map(|line| {
            let fields = split_pgpass_line(line);
            let (password, keys) = fields
                .split_last()
                .filter(|(_, keys)| keys.len() == wanted.len())?;
            let fits = keys
                .iter()
                .zip(wanted)
                .all(|(key, wanted)| key == "*" || key == wanted);
            (fits && !password.is_empty()).then(|| SecretString::from(password.as_str()))
        })
}

/// Splits a line of the password file into at most five fields. A backslash escapes the next character.
fn split_pgpass_line(line: &str) -> Vec<String> {
    let mut fields = vec![String::new()];
    let mut characters = line.chars();
    while let Some(c) = characters.next() {
        let next = if c == '\\' {
            characters.next()
        } else {
            Some(c)
        };
        if c == ':' && fields.len() < 5 {
            fields.push(String::new());
        } else if let Some(field) = fields.last_mut() {
            field.extend(next);
        }
    }
    fields
}

#[cfg(test)]
mod tests {
    use secrecy::ExposeSecret as _;

    use super::*;

    #[test]
    fn first_matching_pgpass_line_gives_the_password() {
        let file = "# host:port:db:user:password\n\
            db\\:1:5432:payments:ops:a:b\\\\c\n\
            *:*:*:reader:every\\:where\n\
            localhost:5432:*:*:here\n\
            short:5432:x\n";
        let of =
            |wanted| find_pgpass_password(file, wanted).map(|text| text.expose_secret().to_owned());
        assert_eq!(
            of(["db:1", "5432", "payments", "ops"]).as_deref(),
            Some("a:b\\c")
        );
        assert_eq!(
            of(["anywhere", "1", "x", "reader"]).as_deref(),
            Some("every:where")
        );
        assert_eq!(
            of(["localhost", "5432", "x", "ops"]).as_deref(),
            Some("here")
        );
        assert_eq!(of(["elsewhere", "5432", "x", "ops"]), None);
    }

    #[test]
    fn a_file_that_others_can_read_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("pgpass");
        std::fs::write(&file, "*:*:*:*:hunter2\n").unwrap();
        let place = ServerEndpoint {
            host: "db".to_owned(),
            way: super::super::place::ServerTransport::Tcp("db".to_owned()),
            port: 5432,
        };
        let read = |mode| {
            std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).unwrap();
            read_password_from_file(Some(&file), &place, "ops", "payments")
        };
        assert!(read(0o600).text.is_some());
        let open = read(0o640);
        assert!(
            open.text.is_none() && open.source.contains("chmod 600"),
            "{open:?}"
        );
        assert!(!format!("{:?}", read(0o600)).contains("hunter2"));
    }
}
