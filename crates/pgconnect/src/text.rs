//! Parses both forms of an address, `postgres://…` and `key=value …`, by libpq's rules.
//!
//! Errors never quote the text, because an unquoted password can end up in any part of it.

use percent_encoding::percent_decode_str;

use super::ConnectionStringError;

/// Connection parameters as keys and values, in the order in which they were written.
pub(super) type ConnectionParameterPairs = Vec<(String, String)>;

/// Parses a connection string in either form, URL or `key=value`. A plain word is the name of a database, as in
/// `psql payments`.
pub(super) fn parse_connection_string(
    text: &str,
) -> Result<ConnectionParameterPairs, ConnectionStringError> {
    let text = text.trim();
    if let Some(rest) = ["postgres://", "postgresql://"]
        .iter()
        .find_map(|scheme| text.strip_prefix(scheme))
    {
        return parse_connection_url(rest);
    }
    match (text.contains("://"), text.contains('=')) {
        (true, _) => Err(ConnectionStringError::new(
            "the address does not begin with postgres:// or postgresql://",
        )),
        (false, true) => parse_key_value_form(text),
        (false, false) if text.is_empty() => Ok(Vec::new()),
        (false, false) => Ok(vec![("dbname".to_owned(), text.to_owned())]),
    }
}

/// Parses the part of a URL after its scheme: `user:password@host:port,host:port/database?key=value&key=value`.
fn parse_connection_url(text: &str) -> Result<ConnectionParameterPairs, ConnectionStringError> {
    let (before, query) = text.split_once('?').unwrap_or((text, ""));
    let (authority, database) = before.split_once('/').unwrap_or((before, ""));
    let mut pairs = Vec::new();
    let mut add = |key: &str, value: &str| {
        if !value.is_empty() {
            pairs.push((key.to_owned(), decode_percent_escapes(value)?));
        }
        Ok::<_, ConnectionStringError>(())
    };
    let (login, places) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    add("user", user)?;
    add("password", password)?;
    let places: Vec<(&str, &str)> = places
        .split(',')
        .map(split_host_and_port)
        .collect::<Result<_, _>>()?;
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
            ConnectionStringError::new(
                "a parameter after the ? in the address has no =. If the password contains \
                 ?, write it as %3F",
            )
        })?;
        pairs.push(match (key, value) {
            // As JDBC writes it.
            ("ssl", "true") => ("sslmode".to_owned(), "require".to_owned()),
            _ => (decode_percent_escapes(key)?, decode_percent_escapes(value)?),
        });
    }
    Ok(pairs)
}

/// Splits `host:port` or `[::1]:port` into the host and the port. Either may be missing.
fn split_host_and_port(text: &str) -> Result<(&str, &str), ConnectionStringError> {
    let Some(bracketed) = text.strip_prefix('[') else {
        return Ok(text.split_once(':').unwrap_or((text, "")));
    };
    let (host, rest) = bracketed
        .split_once(']')
        .ok_or_else(|| ConnectionStringError::new("an IPv6 address has a [ without a closing ]"))?;
    match rest.strip_prefix(':') {
        Some(port) => Ok((host, port)),
        None if rest.is_empty() => Ok((host, "")),
        None => Err(ConnectionStringError::new(
            "only a port may follow the ] of an IPv6 address",
        )),
    }
}

fn decode_percent_escapes(text: &str) -> Result<String, ConnectionStringError> {
    let wrong = || {
        ConnectionStringError::new(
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

/// Parses a connection string such as `host = db.example password='it\'s'`. Spaces around `=` are allowed, and a
/// backslash escapes the next character.
fn parse_key_value_form(text: &str) -> Result<ConnectionParameterPairs, ConnectionStringError> {
    let mut pairs = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (key, after) = rest.split_once('=').ok_or_else(missing_equals_error)?;
        let key = key.trim_end();
        if key.is_empty() || key.contains(char::is_whitespace) {
            return Err(missing_equals_error());
        }
        let (value, after) = parse_first_value(after.trim_start())?;
        pairs.push((key.to_owned(), value));
        rest = after.trim_start();
    }
    Ok(pairs)
}

fn missing_equals_error() -> ConnectionStringError {
    ConnectionStringError::new(
        "part of the address is not of the form key=value. Put a value with spaces in \
         quotes: password='two words'",
    )
}

/// Splits a text into words at whitespace. A backslash escapes the next character.
pub(super) fn split_escaped_words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (word, after) = parse_unquoted_value(rest);
        words.push(word);
        rest = after.trim_start();
    }
    words
}

/// Parses the first value of the text, quoted or not, and returns it with the rest of the text.
fn parse_first_value(text: &str) -> Result<(String, &str), ConnectionStringError> {
    let Some(inside) = text.strip_prefix('\'') else {
        return Ok(parse_unquoted_value(text));
    };
    let (value, rest) = unescape_until_delimiter(inside, |c| c == '\'');
    let rest = rest.strip_prefix('\'').ok_or_else(|| {
        ConnectionStringError::new("the address has a ' quote that is not closed")
    })?;
    Ok((value, rest))
}

fn parse_unquoted_value(text: &str) -> (String, &str) {
    unescape_until_delimiter(text, char::is_whitespace)
}

/// Returns the unescaped text before the first character for which `ends` is true, and the rest of the text from that
/// character on.
fn unescape_until_delimiter(text: &str, ends: impl Fn(char) -> bool) -> (String, &str) {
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
    fn assert_connection_string_parses_to(text: &str, expected: &[(&str, &str)]) {
        let pairs = parse_connection_string(text).unwrap_or_else(|why| panic!("{text}: {why}"));
        let pairs: Vec<(&str, &str)> = pairs
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
            .collect();
        assert_eq!(pairs, expected, "{text}");
    }

    /// The test cases are the examples from the section "Connection Strings" of libpq's manual.
    #[test]
    fn urls_are_read_as_libpq_reads_them() {
        assert_connection_string_parses_to("postgresql://", &[]);
        assert_connection_string_parses_to("postgresql://localhost", &[("host", "localhost")]);
        assert_connection_string_parses_to(
            "postgresql://localhost:5433",
            &[("host", "localhost"), ("port", "5433")],
        );
        assert_connection_string_parses_to(
            "postgresql://localhost/mydb",
            &[("host", "localhost"), ("dbname", "mydb")],
        );
        assert_connection_string_parses_to(
            "postgresql://user@localhost",
            &[("user", "user"), ("host", "localhost")],
        );
        assert_connection_string_parses_to(
            "postgresql://user:secret@localhost",
            &[
                ("user", "user"),
                ("password", "secret"),
                ("host", "localhost"),
            ],
        );
        assert_connection_string_parses_to(
            "postgresql://other@localhost/otherdb?connect_timeout=10&application_name=myapp",
            &[
                ("user", "other"),
                ("host", "localhost"),
                ("dbname", "otherdb"),
                ("connect_timeout", "10"),
                ("application_name", "myapp"),
            ],
        );
        assert_connection_string_parses_to(
            "postgresql://host1:123,host2:456/somedb?target_session_attrs=any",
            &[
                ("host", "host1,host2"),
                ("port", "123,456"),
                ("dbname", "somedb"),
                ("target_session_attrs", "any"),
            ],
        );
        assert_connection_string_parses_to(
            "postgresql:///mydb?host=localhost&port=5433",
            &[("dbname", "mydb"), ("host", "localhost"), ("port", "5433")],
        );
        assert_connection_string_parses_to(
            "postgresql://[2001:db8::1234]/database",
            &[("host", "2001:db8::1234"), ("dbname", "database")],
        );
        assert_connection_string_parses_to(
            "postgresql:///dbname?host=/var/lib/postgresql",
            &[("dbname", "dbname"), ("host", "/var/lib/postgresql")],
        );
        assert_connection_string_parses_to(
            "postgresql://%2Fvar%2Flib%2Fpostgresql/dbname",
            &[("host", "/var/lib/postgresql"), ("dbname", "dbname")],
        );
        assert_connection_string_parses_to(
            "postgresql://user@localhost:5433/mydb?options=-c%20synchronous_commit%3Doff",
            &[
                ("user", "user"),
                ("host", "localhost"),
                ("port", "5433"),
                ("dbname", "mydb"),
                ("options", "-c synchronous_commit=off"),
            ],
        );
        assert_connection_string_parses_to(
            "postgres://h/db?ssl=true",
            &[("host", "h"), ("dbname", "db"), ("sslmode", "require")],
        );
    }

    #[test]
    fn connection_string_accepts_spaces_quotes_and_escapes() {
        assert_connection_string_parses_to(
            "host=localhost port=5432 dbname=mydb connect_timeout=10",
            &[
                ("host", "localhost"),
                ("port", "5432"),
                ("dbname", "mydb"),
                ("connect_timeout", "10"),
            ],
        );
        assert_connection_string_parses_to(
            r"user = ops password = 'it\'s a \\ secret'  ",
            &[("user", "ops"), ("password", r"it's a \ secret")],
        );
        assert_connection_string_parses_to(
            r"password=two\ words host=",
            &[("password", "two words"), ("host", "")],
        );
        assert_connection_string_parses_to("payments", &[("dbname", "payments")]);
    }
}
