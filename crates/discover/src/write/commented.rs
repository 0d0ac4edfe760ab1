//! The settings that `init` writes commented out until a person has turned them on.
//!
//! A commented-out setting has one `#` in front and an explanation has two, so removing one from every line
//! leaves valid TOML.

use crate::ProposedDatabaseMapping;

const PROVIDER_IDEMPOTENCY_KEY_HELP: &str = "\
## The idempotency key that your service sends to the provider. This line is only an example: copy the form from your
## code, because a wrong one makes every charge look absent. Leave it out if your service sends no key.
";

/// Returns the commented-out `provider_key` example for the end of a table's section, or nothing if the section needs
/// none.
pub(crate) fn commented_provider_key_lines(
    name: &str,
    proposal: &ProposedDatabaseMapping,
) -> String {
    let (section, template) = match proposal.idempotency_table_if_separate() {
        Some(records) if records.field_mapping_for_role("scope").is_some() => {
            ("idempotency_keys", "{scope}:{key}")
        }
        Some(_) => ("idempotency_keys", "{key}"),
        None => ("payments", "{payment}"),
    };
    let mut lines = String::new();
    if name == section && !proposal.maps_provider_idempotency_key() {
        lines.push_str(PROVIDER_IDEMPOTENCY_KEY_HELP);
        lines.extend(["# provider_key = { template = \"", template, "\" }\n"]);
    }
    lines
}

/// Returns a commented-out line for each required role that was not found.
pub(crate) fn missing_role_lines(name: &str, relation: &crate::ProposedTableMapping) -> String {
    let roles = name
        .parse()
        .map_or(&[][..], mapping::Relation::column_roles);
    let missing = roles.iter().filter(|(role, _, is_required, _)| {
        *is_required && relation.field_mapping_for_role(role).is_none()
    });
    missing
        .flat_map(|(role, ..)| {
            [
                "## No column was found for this required role.\n# ",
                role,
                " = \"\"\n",
            ]
        })
        .collect()
}
