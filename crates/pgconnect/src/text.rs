//! Parses both forms of an address, `postgres://…` and `key=value …`, by libpq's rules.
//!
//! Errors never quote the text, because an unquoted password can end up in any part of it.

use percent_encoding::percent_decode_str;

use super::AddressError;

/// Keys and values in the order they stand in.
pub(super) type Pairs = Vec<(String, String)>;

/// Reads either way; a plain word is the name of a database, as `psql payments` reads it.
pub(super) fn read(text: &str) -> Result<Pairs, AddressError> {
    let text = text.trim();
    if let Some(rest) = ["postgres://", "postgresql://"]
        .iter()
        .find_map(|scheme| text.strip_prefix(scheme))
    {
        return url(rest);
    }
    match (text.contains("://"), text.contains('=')) {
        (true, _) => Err(AddressError::new(
            "the address does not begin with postgres:// or postgresql://",
        )),
        (false, true) => key_value(text),
        (false, false) if text.is_empty() => Ok(Vec::new()),
        (false, false) => Ok(vec![("dbname".to_owned(), text.to_owned())]),
    }
}

/// `user:password@host:port,host:port/database?key=value&key=value`.
fn url(text: &str) -> Result<Pairs, AddressError> {
    let (before, query) = text.split_once('?').unwrap_or((text, ""));
    let (authority, database) = before.split_once('/').unwrap_or((before, ""));
    let mut pairs = Vec::new();
    let mut add = |key: &str, value: &str| {
        if !value.is_empty() {
            pairs.push((key.to_owned(), decoded(value)?));
        }
        Ok::<_, AddressError>(())
    };
    let (login, places) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    add("user", user)?;
    add("password", password)?;
    let places: Vec<(&str, &str)> = places.split(',').map(place).collect::<Result<_, _>>()?;
    let joined =
        |part: fn(&(&str, &str)) -> String| places.iter().map(part).collect::<Vec<_>>().join(",");
    if places.iter().any(|(host, _)| !host.is_empty()) {
        add("host", &joined(|(host, _)| (*host).to_owned()))?;
    }
    if places.iter().any(|(_, port)| !port.is_empty()) {
        add("port", &joined(|(_, port)| (*port).to_owned()))?;
    }
    add("dbname", database)?;
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        let (key, value) = parameter.split_once('=').ok_or_else(|| {
            AddressError::new(
                "a parameter after the ? in the address has no =. If the password contains \
                 ?, write it as %3F",
            )
        })?;
        pairs.push(match (key, value) {
            // As JDBC writes it.
            ("ssl", "true") => ("sslmode".to_owned(), "require".to_owned()),
            _ => (decoded(key)?, decoded(value)?),
        });
    }
    Ok(pairs)
}

/// `host:port`, `[::1]:port`, or less.
fn place(text: &str) -> Result<(&str, &str), AddressError> {
    let Some(bracketed) = text.strip_prefix('[') else {
        return Ok(text.split_once(':').unwrap_or((text, "")));
    };
    let (host, rest) = bracketed
        .split_once(']')
        .ok_or_else(|| AddressError::new("an IPv6 address has a [ without a closing ]"))?;
    match rest.strip_prefix(':') {
        Some(port) => Ok((host, port)),
        None if rest.is_empty() => Ok((host, "")),
        None => Err(AddressError::new(
            "only a port may follow the ] of an IPv6 address",
        )),
    }
}

fn decoded(text: &str) -> Result<String, AddressError> {
    let wrong = || {
        AddressError::new(
            "the address has an invalid % escape. If the password contains %, write it as %25",
        )
    };
    let mut codes = text.split('%').skip(1);
    if codes.any(|code| {
        code.get(..2)
            .is_none_or(|code| !code.chars().all(|c| c.is_ascii_hexdigit()) || code == "00")
    }) {
        return Err(wrong());
    }
    percent_decode_str(text)
        .decode_utf8()
        .map(String::from)
        .map_err(|_| wrong())
}

/// `host = db.example password='it\'s'`: spaces around `=` are allowed, `\` takes the next character as it is.
fn key_value(text: &str) -> Result<Pairs, AddressError> {
    let mut pairs = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (key, after) = rest.split_once('=').ok_or_else(no_equals)?;
        let key = key.trim_end();
        if key.is_empty() || key.contains(char::is_whitespace) {
            return Err(no_equals());
        }
        let (value, after) = value(after.trim_start())?;
        pairs.push((key.to_owned(), value));
        rest = after.trim_start();
    }
    Ok(pairs)
}

fn no_equals() -> AddressError {
    AddressError::new(
        "part of the address is not of the form key=value. Put a value with spaces in \
         quotes: password='two words'",
    )
}

/// The words of a text; `\` takes the next character as it is.
pub(super) fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (word, after) = unquoted(rest);
        words.push(word);
        rest = after.trim_start();
    }
    words
}

/// The first value of the text and what follows it.
fn value(text: &str) -> Result<(String, &str), AddressError> {
    let Some(inside) = text.strip_prefix('\'') else {
        return Ok(unquoted(text));
    };
    let (value, rest) = until(inside, |c| c == '\'');
    let rest = rest
        .strip_prefix('\'')
        .ok_or_else(|| AddressError::new("the address has a ' quote that is not closed"))?;
    Ok((value, rest))
}

fn unquoted(text: &str) -> (String, &str) {
    until(text, char::is_whitespace)
}

/// The text before the first character that ends it, and the rest from there.
fn until(text: &str, ends: impl Fn(char) -> bool) -> (String, &str) {
    let mut value = String::new();
    let mut characters = text.chars();
    loop {
        let rest = characters.as_str();
        match characters.next() {
            Some('\\') => value.extend(characters.next()),
            Some(c) if !ends(c) => value.push(c),
            Some(_) | None => return (value, rest),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn reads(text: &str, expected: &[(&str, &str)]) {
        let pairs = read(text).unwrap_or_else(|why| panic!("{text}: {why}"));
        let pairs: Vec<(&str, &str)> = pairs
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
            .collect();
        assert_eq!(pairs, expected, "{text}");
    }

    /// The examples of libpq's manual, "Connection Strings".
    #[test]
    fn urls_are_read_as_libpq_reads_them() {
        reads("postgresql://", &[]);
        reads("postgresql://localhost", &[("host", "localhost")]);
        reads(
            "postgresql://localhost:5433",
            &[("host", "localhost"), ("port", "5433")],
        );
        reads(
            "postgresql://localhost/mydb",
            &[("host", "localhost"), ("dbname", "mydb")],
        );
        reads(
            "postgresql://user@localhost",
            &[("user", "user"), ("host", "localhost")],
        );
        reads(
            "postgresql://user:secret@localhost",
            &[
                ("user", "user"),
                ("password", "secret"),
                ("host", "localhost"),
            ],
        );
        reads(
            "postgresql://other@localhost/otherdb?connect_timeout=10&application_name=myapp",
            &[
                ("user", "other"),
                ("host", "localhost"),
                ("dbname", "otherdb"),
                ("connect_timeout", "10"),
                ("application_name", "myapp"),
            ],
        );
        reads(
            "postgresql://host1:123,host2:456/somedb?target_session_attrs=any",
            &[
                ("host", "host1,host2"),
                ("port", "123,456"),
                ("dbname", "somedb"),
                ("target_session_attrs", "any"),
            ],
        );
        reads(
            "postgresql:///mydb?host=localhost&port=5433",
            &[("dbname", "mydb"), ("host", "localhost"), ("port", "5433")],
        );
        reads(
            "postgresql://[2001:db8::1234]/database",
            &[("host", "2001:db8::1234"), ("dbname", "database")],
        );
        reads(
            "postgresql:///dbname?host=/var/lib/postgresql",
            &[("dbname", "dbname"), ("host", "/var/lib/postgresql")],
        );
        reads(
            "postgresql://%2Fvar%2Flib%2Fpostgresql/dbname",
            &[("host", "/var/lib/postgresql"), ("dbname", "dbname")],
        );
        reads(
            "postgresql://user@localhost:5433/mydb?options=-c%20synchronous_commit%3Doff",
            &[
                ("user", "user"),
                ("host", "localhost"),
                ("port", "5433"),
                ("dbname", "mydb"),
                ("options", "-c synchronous_commit=off"),
            ],
        );
        reads(
            "postgres://h/db?ssl=true",
            &[("host", "h"), ("dbname", "db"), ("sslmode", "require")],
        );
    }

    #[test]
    fn keys_and_values_may_be_spaced_quoted_and_escaped() {
        reads(
            "host=localhost port=5432 dbname=mydb connect_timeout=10",
            &[
                ("host", "localhost"),
                ("port", "5432"),
                ("dbname", "mydb"),
                ("connect_timeout", "10"),
            ],
        );
        reads(
            r"user = ops password = 'it\'s a \\ secret'  ",
            &[("user", "ops"), ("password", r"it's a \ secret")],
        );
        reads(
            r"password=two\ words host=",
            &[("password", "two words"), ("host", "")],
        );
        reads("payments", &[("dbname", "payments")]);
    }
}
