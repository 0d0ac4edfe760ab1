//! `pg_service.conf`: connections by name.

use std::path::{Path, PathBuf};

use super::text::ConnectionParameterPairs;
use super::{ConnectionStringError, EnvVarReader, home_directory};

/// The directories in which libpq's packages look for the system's `pg_service.conf` when PGSYSCONFDIR is not set.
const SYSTEM_PG_SERVICE_CONF_DIRS: [&str; 3] =
    ["/etc/postgresql-common", "/etc", "/usr/local/pgsql/etc"];

/// Returns the parameters of a named service from the user's own service file, or else from the system's.
pub(super) fn read_pg_service_parameters(
    name: &str,
    variable: EnvVarReader<'_>,
) -> Result<ConnectionParameterPairs, ConnectionStringError> {
    let own = match variable("PGSERVICEFILE") {
        Some(file) => Some(PathBuf::from(file)),
        None => home_directory(variable).map(|home| home.join(".pg_service.conf")),
    };
    let system = match variable("PGSYSCONFDIR") {
        Some(folder) => vec![PathBuf::from(folder)],
        None => SYSTEM_PG_SERVICE_CONF_DIRS.map(PathBuf::from).to_vec(),
    };
    let files: Vec<PathBuf> = own
        .into_iter()
        .chain(
            system
                .into_iter()
                .map(|folder| folder.join("pg_service.conf")),
        )
        .collect();
    for file in &files {
        let Ok(text) = std::fs::read_to_string(file) else {
            continue;
        };
        if let Some(pairs) = parse_pg_service_section(&text, name)
            .map_err(|line| malformed_line_error(file, line))?
        {
            return Ok(pairs);
        }
    }
    let looked: Vec<String> = files
        .iter()
        .map(|file| file.display().to_string())
        .collect();
    Err(ConnectionStringError(format!(
        "there is no service {name} in {}",
        looked.join(", ")
    )))
}

fn malformed_line_error(file: &Path, line: usize) -> ConnectionStringError {
    ConnectionStringError(format!(
        "{}:{line}: expected key=value, without spaces around the =",
        file.display()
    ))
}

/// Returns the keys and values of the section `[name]`, or the number of a line that cannot be parsed.
fn parse_pg_service_section(
    text: &str,
    name: &str,
) -> Result<Option<ConnectionParameterPairs>, usize> {
    let mut found: Option<ConnectionParameterPairs> = None;
    for (number, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if let Some(heading) = line
            .strip_prefix('[')
            .and_then(|line| line.strip_suffix(']'))
        {
            match found {
                Some(_) => return Ok(found),
                None => found = (heading == name).then(Vec::new),
            }
        } else if let Some(pairs) = &mut found {
            let (key, value) = line.split_once('=').ok_or(number.saturating_add(1))?;
            pairs.push((key.to_owned(), value.to_owned()));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_file_section_ends_at_next_heading() {
        let text = "# comment\n[other]\nhost=no\nodd\n\n[mydb]\nhost=somehost\nport=5433\nuser=admin\n[last]\nhost=no\n";
        let pairs = parse_pg_service_section(text, "mydb").unwrap().unwrap();
        let pairs: Vec<String> = pairs
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        assert_eq!(pairs, ["host=somehost", "port=5433", "user=admin"]);
        assert_eq!(parse_pg_service_section(text, "gone"), Ok(None));
        assert_eq!(parse_pg_service_section(text, "other"), Err(4));
    }
}
