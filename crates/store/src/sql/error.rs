//! Turns database errors into messages for the user.
//!
//! The server's own message is shown only if it names objects. Other messages may contain customer
//! data, and go to the log file. Connection failures are handled in the `pgconnect` crate.

use sqlx::error::DatabaseError;
use sqlx::postgres::{PgDatabaseError, PgSeverity};

use super::citus;
use monitor::store_error::StoreError;

/// Converts an sqlx error. `what` names the operation, such as `get_stuck` or `connecting`.
pub(crate) fn convert_sqlx_error(error: &sqlx::Error, what: &str) -> StoreError {
    tracing::warn!(what, error = %error, "the database returned an error");
    if let Some(reported) = error.as_database_error() {
        if is_shard_connection_error(error) {
            let meaning = if citus::is_login_refused(reported.message()) {
                format!(
                    "{what}: {}: {}",
                    citus::WORKER_LOGIN_REFUSED_MESSAGE,
                    reported.message()
                )
            } else {
                format!(
                    "{what}: a server that holds part of the tables is unreachable: {}",
                    reported.message()
                )
            };
            return StoreError::Database {
                sqlstate: sqlstate(error).unwrap_or_default(),
                meaning,
            };
        }
        return convert_server_error(reported, what);
    }
    let how = if let sqlx::Error::Io(why) = error {
        format!(" ({})", why.kind())
    } else {
        String::new()
    };
    StoreError::Unreachable {
        why: format!("the connection was lost{how}"),
    }
}

/// Converts an error that the server reported.
fn convert_server_error(reported: &dyn DatabaseError, what: &str) -> StoreError {
    let code = reported.code().unwrap_or_default();
    let timed_out = |why: &str| StoreError::TimedOut {
        what: format!("{what}: {why}"),
    };
    let unreachable = |why: &str| StoreError::Unreachable {
        why: why.to_owned(),
    };
    match code.as_ref() {
        "57014" => timed_out("the server cancelled the query at the timeout"),
        "55P03" => timed_out("another session holds a lock on the table"),
        "25P03" => timed_out("the transaction was idle for too long"),
        "42501" => StoreError::Denied {
            what: format!("{what}: {}", reported.message()),
        },
        "53300" => unreachable("the server has no free connection slot"),
        "57P01" => unreachable("the server closed the connection"),
        "57P02" => unreachable("the server crashed or was stopped"),
        "57P03" => unreachable("the server is starting up"),
        other if other.starts_with("08") => unreachable("the connection was lost"),
        "XX000"
            if reported
                .message()
                .contains("citus.max_intermediate_result_size") =>
        {
            StoreError::Database {
                sqlstate: code.to_string(),
                meaning: format!(
                    "{what}: Citus would have to copy more than 16 MB to one server for this \
                     query. See docs/guides/databases.md"
                ),
            }
        }
        "XX000" if citus::is_citus_planner_error(reported.message()) => StoreError::Database {
            sqlstate: code.to_string(),
            meaning: format!(
                "{what}: {}: {}",
                citus::UNSUPPORTED_QUERY_MESSAGE,
                reported.message()
            ),
        },
        other => {
            // Messages of these classes name objects and settings. Others may quote a customer's
            // data.
            let words = ["0A", "25", "42", "53", "54"]
                .iter()
                .any(|class| other.starts_with(class))
                .then(|| reported.message());
            let words = words.map_or_default(|words| format!(": {words}"));
            StoreError::Database {
                sqlstate: other.to_owned(),
                meaning: format!("{what}: {}{words}", describe_sqlstate_class(other)),
            }
        }
    }
}

/// Appends the statement that grants `role` the missing privilege.
pub(crate) fn add_grant_advice(error: StoreError, role: &str, operator_role: &str) -> StoreError {
    let StoreError::Denied { what } = error else {
        return error;
    };
    let object = what
        .split_once("permission denied for ")
        .and_then(|(_, object)| object.rsplit_once(' '));
    let right = match object {
        None => return StoreError::Denied { what },
        // No query needs a right on a system catalogue, and some of them hold password hashes.
        Some((_, name)) if name.starts_with("pg_") => return StoreError::Denied { what },
        Some(("function", _) | ("schema", "unstuck")) => operator_role.to_owned(),
        Some(("schema", name)) => format!("USAGE ON SCHEMA {}", quote_identifier(name)),
        Some((_, name)) => ["SELECT ON ", &quote_identifier(name)].concat(),
    };
    StoreError::Denied {
        what: format!(
            "{what}. Ask an administrator to run: GRANT {right} TO {}",
            quote_identifier(role)
        ),
    }
}

/// Quotes a name for a statement that a person will run, unless it is a plain lower-case word.
pub fn quote_identifier(name: &str) -> String {
    let plain = name.starts_with(|c: char| c.is_ascii_lowercase())
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
    if plain {
        name.to_owned()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

fn describe_sqlstate_class(code: &str) -> &'static str {
    match code.get(..2).unwrap_or("") {
        "0A" => "this server does not support the statement",
        "22" => "a value could not be converted",
        "23" => "a constraint was violated",
        "25" => "the statement is not allowed in this transaction",
        "40" => "the transaction conflicted with another one",
        "42" => "the statement is not valid for this database",
        "53" if code == "53100" => "the server's disk is full",
        "53" => "the server is out of resources",
        "54" => "a server limit was exceeded",
        "58" | "XX" => "the server had an internal error",
        _ => "the server reported an error",
    }
}

/// Whether the connection is unusable after this error.
pub(crate) fn is_connection_lost(error: &sqlx::Error) -> bool {
    sqlstate(error)
        .is_none_or(|code| code.starts_with("57P") || code.starts_with("08") || code == "25P03")
}

/// Whether the server lost its own connection to a shard. An error that ends our connection is
/// FATAL, or a pooler's 08P01.
pub(crate) fn is_shard_connection_error(error: &sqlx::Error) -> bool {
    let reported = error
        .as_database_error()
        .and_then(|reported| reported.try_downcast_ref::<PgDatabaseError>());
    is_connection_lost(error)
        && reported.is_some_and(|reported| {
            reported.severity() == PgSeverity::Error && reported.code() != "08P01"
        })
}

/// Whether tables, columns or types changed after the statement was prepared. A missing privilege
/// does not count, nor does a statement name that another client already uses.
pub(crate) fn is_schema_mismatch(error: &sqlx::Error) -> bool {
    match sqlstate(error).as_deref() {
        Some("42501" | "42P05") | None => false,
        // A plan kept on the connection whose columns changed.
        Some("0A000") => true,
        Some(code) => code.starts_with("42"),
    }
}

/// The SQLSTATE, when the server gave one.
pub(crate) fn sqlstate(error: &sqlx::Error) -> Option<String> {
    Some(error.as_database_error()?.code()?.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn io_error_counts_as_lost_connection_and_unreachable_database() {
        let error = sqlx::Error::Io(std::io::Error::other("secret host name"));
        assert!(is_connection_lost(&error));
        let why = "the connection was lost (other error)".to_owned();
        assert_eq!(
            convert_sqlx_error(&error, "get_stuck"),
            StoreError::Unreachable { why }
        );
    }

    #[test]
    fn permission_error_suggests_the_missing_grant() {
        let received = |what: &str| {
            add_grant_advice(
                StoreError::Denied {
                    what: what.to_owned(),
                },
                "on-call",
                "unstuck_operator_eu",
            )
            .to_string()
        };
        let table = received("get_stuck: permission denied for table Payments");
        assert!(
            table.ends_with("GRANT SELECT ON \"Payments\" TO \"on-call\""),
            "{table}"
        );
        assert!(
            received("x: permission denied for schema shop")
                .contains("GRANT USAGE ON SCHEMA shop TO")
        );
        assert!(
            received("x: permission denied for function do_note")
                .contains("GRANT unstuck_operator_eu TO")
        );
        assert!(!received("x: must be owner").contains("GRANT"));
        for catalogue in ["table pg_authid", "view pg_shadow", "schema pg_toast"] {
            let reported = received(&format!("x: permission denied for {catalogue}"));
            assert!(
                reported.contains(catalogue) && !reported.contains("GRANT"),
                "{reported}"
            );
        }
    }
}
