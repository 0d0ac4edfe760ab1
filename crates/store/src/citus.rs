//! Interprets the errors of Citus. Queries that it refuses to plan are turned off.

use mapping::named_query::NamedQuery;
use mapping::profile::{Installed, Profile};
use monitor::store_error::StoreError;

pub(super) const CANNOT_RUN: &str = "Citus cannot run this query";

pub(super) const LOGIN_REFUSED: &str = "a Citus worker refused this role's login. Ask an administrator to allow it in the worker's \
 pg_hba.conf, or to give the role a password and add that to pg_dist_authinfo (see \
 docs/databases.md)";

/// How the refusals begin that Citus reports as internal errors. None of them repeats a value.
const REFUSALS: &[&str] = &[
    "Distributed queries with outer joins",
    "could not create distributed plan",
    "cannot push down",
    "cannot pushdown",
    "recursive complex joins",
    "unsupported clause type",
];

/// What a worker says, in the coordinator's message, when it turns a login away.
const LOGIN_FAILURES: &[&str] = &[
    "no password supplied",
    "authentication failed",
    "pg_hba.conf",
    "is not permitted to log in",
];

/// Whether an error with SQLSTATE XX000 says that Citus has no plan for a query.
pub(super) fn is_refusal(message: &str) -> bool {
    REFUSALS.iter().any(|start| message.starts_with(start))
}

/// Whether a failed connection to a worker was a refused login.
pub(super) fn is_login_refused(message: &str) -> bool {
    message.starts_with("connection to the remote node")
        && LOGIN_FAILURES.iter().any(|words| message.contains(words))
}

/// Turns off the rules and queries that Citus refuses to plan, with its reason.
/// The signals and what people wrote stay NOT KNOWN: without them nothing is OK.
pub(super) fn turn_off_refused(profile: &mut Profile) {
    let may_be_off =
        |query: NamedQuery| query != NamedQuery::Pulse && query.needs() == Installed::No;
    for (_, statement) in profile
        .queries
        .iter_mut()
        .filter(|(query, _)| may_be_off(**query))
    {
        if let Some(why) = statement.as_ref().err().and_then(refusal) {
            *statement = Err(StoreError::CannotAnswer { why });
        }
    }
    profile.rules.retain(|file| {
        let why = file.unfit.as_ref().and_then(refusal);
        why.map(|why| profile.rules_off.push((file.rule.clone(), why)))
            .is_none()
    });
}

fn refusal(error: &StoreError) -> Option<String> {
    let StoreError::Database { sqlstate, meaning } = error else {
        return None;
    };
    (sqlstate == "0A000" || meaning.contains(CANNOT_RUN)).then(|| meaning.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_that_is_down_is_not_taken_for_a_refused_login() {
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
    fn an_internal_error_is_no_refusal() {
        assert!(is_refusal("could not create distributed plan"));
        assert!(!is_refusal("cache lookup failed for type 0"));
    }
}
