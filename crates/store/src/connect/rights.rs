//! Finds the role's privileges beyond SELECT and EXECUTE, and refuses changes in production if
//! there are any.

use super::QueryTransaction;
use guard::server::revoke_from_public_sql;
use mapping::named_query::NamedQuery;
use payments::answer::DatabaseQueryOutcome;
use payments::environment::{Environment, EnvironmentKind};

/// The number of privileges that a message lists.
const MAX_PRIVILEGES_IN_MESSAGE: usize = 3;

/// The number of rows after which the query stops. Accepted privileges could then hide others.
const MAX_PRIVILEGES_READ: usize = 200;

/// Returns the role's privileges beyond SELECT and EXECUTE that the owner has not accepted, or NOT KNOWN if the catalogue
/// query fails.
pub(super) async fn read_extra_privileges(
    asking: &mut QueryTransaction<'_>,
) -> DatabaseQueryOutcome<Vec<String>> {
    let rights = asking
        .run_query::<(String, String)>(NamedQuery::Rights, &[])
        .await;
    let mut rights: Result<Vec<String>, _> = rights.map(|all| {
        all.iter()
            .map(|(right, on)| format!("{right} on {on}"))
            .collect()
    });
    if let Ok(rights) = &mut rights
        && (1..MAX_PRIVILEGES_READ).contains(&rights.len())
        && let Ok(accepted) = asking
            .run_query::<String>(NamedQuery::AcceptedRights, &[])
            .await
    {
        rights.retain(|right| !accepted.contains(right));
    }
    asking.query_result_to_panel_value(rights)
}

/// Returns the reason why changes are refused with these privileges, or `None` if they are allowed.
/// With extra privileges only the console's own code limits what it can do, which is not enough in
/// production.
pub(super) fn extra_privileges_refusal(
    place: &Environment,
    excess: &DatabaseQueryOutcome<Vec<String>>,
    operator_role: &str,
) -> Option<String> {
    match place.kind {
        EnvironmentKind::Production => {}
        EnvironmentKind::Staging | EnvironmentKind::Development | EnvironmentKind::Demo => {
            return None;
        }
    }
    match excess {
        DatabaseQueryOutcome::Known { value, .. } if value.is_empty() => None,
        DatabaseQueryOutcome::Known { value, .. } => {
            let named = value
                .iter()
                .take(MAX_PRIVILEGES_IN_MESSAGE)
                .map(String::as_str)
                .collect::<Vec<_>>()
                .join(", ");
            let more = match value.len().saturating_sub(MAX_PRIVILEGES_IN_MESSAGE) {
                0 => String::new(),
                more => format!(" and {more} more"),
            };
            let revokes: Vec<String> = value
                .iter()
                .filter_map(|right| revoke_from_public_sql(right))
                .collect();
            let fix = if revokes.len() == value.len() {
                format!("Have an administrator run: {}.", revokes.join("; "))
            } else {
                format!("Connect as a user that is only a member of {operator_role}.")
            };
            Some(format!(
                "This role has more privileges than SELECT and EXECUTE: {named}{more}. It \
                 cannot make changes in production. {fix} unstuck doctor says how to accept a privilege that cannot be revoked."
            ))
        }
        DatabaseQueryOutcome::NotKnown { why } | DatabaseQueryOutcome::Off { why } => {
            Some(format!(
                "This role's privileges are not known ({}). Changes in production are refused \
             until they can be checked.",
                why.trim_end_matches('.')
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;

    fn environment_of_kind(kind: EnvironmentKind) -> Environment {
        Environment {
            name: "eu-1".to_owned(),
            kind,
        }
    }

    fn known_privileges(rights: &[&str]) -> DatabaseQueryOutcome<Vec<String>> {
        DatabaseQueryOutcome::known(
            rights.iter().map(|right| (*right).to_owned()).collect(),
            DateTime::UNIX_EPOCH,
        )
    }

    #[test]
    fn production_refuses_extra_or_unknown_privileges() {
        let of = |excess: &DatabaseQueryOutcome<Vec<String>>| {
            extra_privileges_refusal(
                &environment_of_kind(EnvironmentKind::Production),
                excess,
                "unstuck_operator",
            )
        };
        assert_eq!(of(&known_privileges(&[])), None);
        let many = of(&known_privileges(&[
            "DELETE on a",
            "UPDATE on b",
            "UPDATE on c",
            "OWNER on d",
        ]))
        .unwrap();
        assert!(
            many.contains("DELETE on a, UPDATE on b, UPDATE on c and 1 more"),
            "{many}"
        );
        assert!(
            of(&DatabaseQueryOutcome::not_known("no answer"))
                .unwrap()
                .contains("not known (no answer)")
        );
    }

    #[test]
    fn extra_privileges_are_allowed_outside_production() {
        for kind in [
            EnvironmentKind::Staging,
            EnvironmentKind::Development,
            EnvironmentKind::Demo,
        ] {
            assert_eq!(
                extra_privileges_refusal(
                    &environment_of_kind(kind),
                    &known_privileges(&["SUPERUSER on role root"]),
                    ""
                ),
                None
            );
            assert_eq!(
                extra_privileges_refusal(
                    &environment_of_kind(kind),
                    &DatabaseQueryOutcome::not_known("x"),
                    ""
                ),
                None
            );
        }
    }
}
