//! Finds the role's privileges beyond SELECT and EXECUTE, and refuses changes in production if
//! there are any.

use super::QueryTransaction;
use guard::server::revoke_from_public_sql;
use mapping::named_query::NamedQuery;
use payments::answer::Answer;
use payments::environment::{Environment, EnvironmentKind};

/// The number of privileges that a message lists.
const MAX_PRIVILEGES_IN_MESSAGE: usize = 3;

/// Returns the role's privileges beyond SELECT and EXECUTE, or NOT KNOWN if the catalogue query fails.
pub(super) async fn read_extra_privileges(
    asking: &mut QueryTransaction<'_>,
) -> Answer<Vec<String>> {
    let rights = asking
        .run_query::<(String, String)>(NamedQuery::Rights, &[])
        .await;
    asking.query_result_to_panel_value(rights.map(|rights| {
        rights
            .iter()
            .map(|(right, on)| format!("{right} on {on}"))
            .collect()
    }))
}

/// Returns the reason why changes are refused with these privileges, or `None` if they are allowed.
/// With extra privileges only the console's own code limits what it can do, which is not enough in
/// production.
pub(super) fn extra_privileges_refusal(
    place: &Environment,
    excess: &Answer<Vec<String>>,
    operator_role: &str,
) -> Option<String> {
    match place.kind {
        EnvironmentKind::Production => {}
        EnvironmentKind::Staging | EnvironmentKind::Development | EnvironmentKind::Demo => {
            return None;
        }
    }
    match excess {
        Answer::Known { value, .. } if value.is_empty() => None,
        Answer::Known { value, .. } => {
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
                format!("Have an administrator run: {}", revokes.join("; "))
            } else {
                format!("Connect as a user that is only a member of {operator_role}.")
            };
            Some(format!(
                "This role has more privileges than SELECT and EXECUTE: {named}{more}. It \
                 cannot make changes in production. {fix}"
            ))
        }
        Answer::NotKnown { why } | Answer::Off { why } => Some(format!(
            "This role's privileges are not known ({}). Changes in production are refused \
             until they can be checked.",
            why.trim_end_matches('.')
        )),
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;

    fn place(kind: EnvironmentKind) -> Environment {
        Environment {
            name: "eu-1".to_owned(),
            kind,
        }
    }

    fn known(rights: &[&str]) -> Answer<Vec<String>> {
        Answer::known(
            rights.iter().map(|right| (*right).to_owned()).collect(),
            DateTime::UNIX_EPOCH,
        )
    }

    #[test]
    fn production_wants_to_know_and_to_find_none() {
        let of = |excess: &Answer<Vec<String>>| {
            extra_privileges_refusal(
                &place(EnvironmentKind::Production),
                excess,
                "unstuck_operator",
            )
        };
        assert_eq!(of(&known(&[])), None);
        let many = of(&known(&[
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
            of(&Answer::not_known("no answer"))
                .unwrap()
                .contains("not known (no answer)")
        );
    }

    #[test]
    fn elsewhere_the_doctor_says_so_and_work_goes_on() {
        for kind in [
            EnvironmentKind::Staging,
            EnvironmentKind::Development,
            EnvironmentKind::Demo,
        ] {
            assert_eq!(
                extra_privileges_refusal(&place(kind), &known(&["SUPERUSER on role root"]), ""),
                None
            );
            assert_eq!(
                extra_privileges_refusal(&place(kind), &Answer::not_known("x"), ""),
                None
            );
        }
    }
}
