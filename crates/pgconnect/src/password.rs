//! Finds the password: from a command, the address, `PGPASSWORD`, or the password file.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use secrecy::SecretString;

use super::command::PasswordCommand;
use super::parameters::{Parameters, Source};
use super::place::Place;
use super::{Variable, home};

/// What was said about the password when the address was read.
#[derive(Debug, Clone)]
pub(super) enum Passwords {
    Given(SecretString, Source),
    File(Option<PathBuf>),
    /// Run before every connection, because what it prints expires.
    Command(PasswordCommand),
}

/// The password for one server, and where it is corrected.
#[derive(Debug, Clone)]
pub(super) struct Password {
    pub(super) text: Option<SecretString>,
    pub(super) source: String,
}

impl Passwords {
    pub(super) fn new(parameters: &Parameters, variable: Variable<'_>) -> Self {
        if let (Some(text), Some(source)) =
            (parameters.text("password"), parameters.source("password"))
        {
            return Self::Given(SecretString::from(text), source);
        }
        let own = || home(variable).map(|home| home.join(".pgpass"));
        Self::File(parameters.text("passfile").map(PathBuf::from).or_else(own))
    }
}

/// Reads the password file anew: whoever rotates passwords writes it while we run.
pub(super) fn from_file(
    file: Option<&Path>,
    place: &Place,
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
    match find(&text, [place.in_password_file(), &port, database, user]) {
        Some(password) => Password {
            text: Some(password),
            source: name.to_string(),
        },
        None => nothing(format!(
            "PGPASSWORD or {name}, which has no line for this server, database and role"
        )),
    }
}

/// The password of the first line `host:port:database:role:password` that fits; `*` fits everything.
fn find(text: &str, wanted: [&str; 4]) -> Option<SecretString> {
    text.lines()
        .filter(|line| !line.starts_with('#'))
        .find_map(|line| {
            let fields = fields(line);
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

/// At most five fields; `\` takes the next character as it is.
fn fields(line: &str) -> Vec<String> {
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
    fn the_first_line_that_fits_counts() {
        let file = "# host:port:db:user:password\n\
            db\\:1:5432:payments:ops:a:b\\\\c\n\
            *:*:*:reader:every\\:where\n\
            localhost:5432:*:*:here\n\
            short:5432:x\n";
        let of = |wanted| find(file, wanted).map(|text| text.expose_secret().to_owned());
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
        let place = Place {
            host: "db".to_owned(),
            way: super::super::place::Way::Tcp("db".to_owned()),
            port: 5432,
        };
        let read = |mode| {
            std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).unwrap();
            from_file(Some(&file), &place, "ops", "payments")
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
