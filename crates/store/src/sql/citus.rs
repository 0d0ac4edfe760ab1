//! Interprets the errors of Citus. Queries that it refuses to plan are turned off.

use mapping::named_query::NamedQuery;
use mapping::profile::QueryProfile;
use monitor::store_error::StoreError;

pub(crate) const UNSUPPORTED_QUERY_MESSAGE: &str = "Citus cannot run this query";

pub(crate) const WORKER_LOGIN_REFUSED_MESSAGE: &str = "a Citus worker refused this role's login. Ask an administrator to allow it in the worker's \
 pg_hba.conf, or to give the role a password and add that to pg_dist_authinfo (see \
 docs/guides/databases.md)";

/// The prefixes of the error messages with which Citus refuses to plan a query, which it reports as an internal error.
/// None of these messages contains a value from the data.
const CITUS_PLANNER_ERROR_PREFIXES: &[&str] = &[
    "Distributed queries with outer joins",
    "could not create distributed plan",
    "cannot push down",
    "cannot pushdown",
    "recursive complex joins",
    "unsupported clause type",
];

/// Phrases in the coordinator's error message which show that a Citus worker refused a login.
const LOGIN_FAILURE_PHRASES: &[&str] = &[
    "no password supplied",
    "authentication failed",
    "pg_hba.conf",
    "is not permitted to log in",
];

/// Whether an error with SQLSTATE XX000 says that Citus has no plan for a query.
pub(crate) fn is_citus_planner_error(message: &str) -> bool {
    CITUS_PLANNER_ERROR_PREFIXES
        .iter()
        .any(|start| message.starts_with(start))
}

/// Whether a connection to a Citus worker failed because the login was refused.
pub(crate) fn is_login_refused(message: &str) -> bool {
    message.starts_with("connection to the remote node")
        && LOGIN_FAILURE_PHRASES
            .iter()
            .any(|words| message.contains(words))
}

/// Turns off the rules and queries that Citus refuses to plan, and keeps the reason that Citus gave. The query for the
/// health signals and those that read schema `unstuck` stay NOT KNOWN instead, because nothing can be reported as OK
/// without them.
pub(crate) fn disable_unsupported_queries(profile: &mut QueryProfile) {
    let may_be_off = |query: NamedQuery| query != NamedQuery::Pulse && !query.needs_installation();
    for (_, statement) in profile
        .queries
        .iter_mut()
        .filter(|(query, _)| may_be_off(**query))
    {
        if let Some(why) = statement.as_ref().err().and_then(unsupported_query_reason) {
            *statement = Err(StoreError::CannotAnswer { why });
        }
    }
    profile.rules.retain(|file| {
        let why = file.unfit.as_ref().and_then(unsupported_query_reason);
        why.map(|why| profile.rules_off.push((file.rule.clone(), why)))
            .is_none()
    });
}

fn unsupported_query_reason(error: &StoreError) -> Option<String> {
    let StoreError::Database { sqlstate, meaning } = error else {
        return None;
    };
    (sqlstate == "0A000" || meaning.contains(UNSUPPORTED_QUERY_MESSAGE)).then(|| meaning.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreachable_citus_worker_is_not_reported_as_refused_login() {
        let failed = |how: &str| {
            is_login_refused(&format!(
                "connection to the remote node w1:5432 failed with the following error: {how}"
            ))
        };
        assert!(failed("fe_sendauth: no password supplied"));
        assert!(failed("FATAL:  role \"x\" is not permitted to log in"));
        assert!(!failed("Connection refused"));
    }

    #[test]
    fn internal_error_is_not_a_citus_planner_error() {
        assert!(is_citus_planner_error("could not create distributed plan"));
        assert!(!is_citus_planner_error("cache lookup failed for type 0"));
    }
}
