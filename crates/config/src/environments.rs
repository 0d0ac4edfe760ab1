//! `[environments.NAME]`: each database, its kind, its mapping and its providers.

use std::collections::BTreeMap;
use std::path::Path;

use mapping::built_in::{IDEMPOTENCY_ONLY_MAPPING_NAME, REFERENCE_MAPPING_NAME};
use payments::environment::{Environment, EnvironmentKind, LiveOrTestMode};
use payments::setting;
use pgconnect::SecretCommand;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::Place;

use super::responses::ResponsesSection;
use super::{EnvironmentConfig, Pooling, secrets};

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EnvironmentSection {
    /// The kind of environment. Production has the strictest safeguards.
    kind: EnvironmentKind,
    /// The environment variable that holds the database address, in any form that psql accepts.
    #[schemars(extend("default" = "UNSTUCK_DATABASE_URL"))]
    database_url_env: Option<String>,
    /// A command line that prints the database password. It runs before every connection.
    password_command: Option<String>,
    /// The `[schemas.NAME]` that describes this database, or `reference` for the demo's tables. Default: the only
    /// mapping.
    schema: Option<String>,
    /// Set `transaction` if the database is behind a transaction pooler that is not detected automatically.
    #[serde(default)]
    pooling: Pooling,
    /// The mode that charges must have in this environment. Default: `mode` of `[policy]`.
    #[serde(default, deserialize_with = "setting::mode")]
    #[schemars(with = "setting::Mode")]
    mode: Option<LiveOrTestMode>,
    /// The `[providers.NAME]` sections that this environment uses. Default: all providers.
    providers: Option<Vec<String>>,
    /// A source of the rates of 409 and 422 that replaces the top-level `[responses]` in this environment.
    responses: Option<ResponsesSection>,
}

pub fn environments(
    file: &Path,
    sections: BTreeMap<String, EnvironmentSection>,
    top: &Place<'_>,
) -> Vec<EnvironmentConfig> {
    let environment = |(name, section)| environment(file, name, section, top);
    sections.into_iter().map(environment).collect()
}

/// Whether `name` is a valid name for an environment. Operators type it in the confirmation phrase.
pub fn is_valid_environment_name(name: &str) -> bool {
    !name.is_empty()
        && name.len() <= 32
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

fn environment(
    file: &Path,
    name: String,
    section: EnvironmentSection,
    top: &Place<'_>,
) -> EnvironmentConfig {
    let at = top.key("environments").key(&name);
    if !is_valid_environment_name(&name) {
        at.report(
            "an environment's name must have 1 to 32 lower-case letters, digits or dashes, because operators type it \
             to confirm an action",
        );
    }
    secrets::check_variable(
        section.database_url_env.as_deref(),
        &at.key("database_url_env"),
    );
    if let Some(name) = &section.schema
        && ![REFERENCE_MAPPING_NAME, IDEMPOTENCY_ONLY_MAPPING_NAME].contains(&name.as_str())
        && !top.key("schemas").has(name)
    {
        at.key("schema").report(format!(
            "there is no section [schemas.{name}]. Correct the name, or run unstuck init to create the section"
        ));
    }
    for name in section.providers.iter().flatten() {
        if !top.key("providers").has(name) {
            at.key("providers").report(format!(
                "there is no section [providers.{name}]. Add the section, or correct the name"
            ));
        }
    }
    let command = |line: String| at.key("password_command").check(SecretCommand::new(&line));
    EnvironmentConfig {
        environment: Environment {
            name,
            kind: section.kind,
        },
        database_url_variable: section.database_url_env,
        password_command: section.password_command.and_then(command),
        schema: section.schema,
        pooling: section.pooling,
        mode: section.mode,
        providers: section.providers,
        responses: section
            .responses
            .and_then(|responses| responses.into_config(file, &at.key("responses"))),
    }
}
