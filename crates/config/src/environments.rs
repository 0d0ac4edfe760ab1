//! Reads `[environments.NAME]`: each database, its kind, its mapping and its providers.

use std::path::Path;

use super::{EnvironmentConfig, Pooling, policy, responses, secrets};
use declared::TomlSection;
use mapping::built_in;
use payments::environment::{Environment, EnvironmentKind};
use pgconnect::SecretCommand;

/// Reads every `[environments.NAME]` section. `providers` and `schemas` are the names that an environment may refer to.
pub fn read_environments(
    file: &Path,
    section: TomlSection<'_>,
    providers: &[&str],
    schemas: &[&str],
) -> Vec<EnvironmentConfig> {
    section
        .into_named_subtables()
        .into_iter()
        .filter_map(|(name, section)| {
            if !is_valid_environment_name(name.get_ref()) {
                section.report_error(
                    &name.span(),
                    "an environment's name must have 1 to 32 lower-case letters, digits or \
                     dashes, because operators type it to confirm an action",
                );
            }
            read_environment(file, name.into_inner(), section, providers, schemas)
        })
        .collect()
}

/// Whether `name` is a valid name for an environment. Operators type it in the confirmation phrase.
pub fn is_valid_environment_name(name: &str) -> bool {
    !name.is_empty()
        && name.len() <= 32
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

fn read_environment(
    file: &Path,
    name: String,
    mut section: TomlSection<'_>,
    providers: &[&str],
    schemas: &[&str],
) -> Option<EnvironmentConfig> {
    section.require_key("kind");
    let kind = section.parse_string("kind", |word| match word {
        "production" => Ok(EnvironmentKind::Production),
        "staging" => Ok(EnvironmentKind::Staging),
        "development" => Ok(EnvironmentKind::Development),
        "demo" => Ok(EnvironmentKind::Demo),
        _ => Err("must be one of: production, staging, development, demo".to_owned()),
    });
    let database_url_variable =
        section.parse_string("database_url_env", secrets::parse_env_var_name);
    section.reject_key(
        "database_url",
        "the database address may contain a password, so it must not be in this file. \
             Put it into an environment variable, and name that variable in \
             `database_url_env`",
    );
    let password_command = section.parse_string("password_command", SecretCommand::new);
    let known = |name: &str| {
        let known = [
            built_in::REFERENCE_MAPPING_NAME,
            built_in::IDEMPOTENCY_ONLY_MAPPING_NAME,
        ]
        .contains(&name)
            || schemas.contains(&name);
        if known {
            Ok(name.to_owned())
        } else {
            Err(format!(
                "there is no section [schemas.{name}]. Correct the name, or run unstuck init \
                 to create the section"
            ))
        }
    };
    section.reject_key("profile", "`profile` is now called `schema`. Rename it");
    let schema = section.parse_string("schema", known);
    let pooling = section.parse_string("pooling", |word| match word {
        "session" => Ok(Pooling::Session),
        "transaction" => Ok(Pooling::Transaction),
        _ => Err("must be one of: session, transaction".to_owned()),
    });
    let mode = section.parse_string("mode", policy::parse_live_or_test_mode);
    let listed = section.read_string_list("providers");
    if let Some(listed) = &listed {
        for name in listed.get_ref() {
            if !providers.contains(&name.as_str()) {
                section.report_error(
                    &listed.span(),
                    format!(
                        "there is no section [providers.{name}]. Add the section, or correct the \
                     name in `providers`"
                    ),
                );
            }
        }
    }
    let responses = responses::read_responses_config(file, &mut section);
    section.report_unknown_keys();
    Some(EnvironmentConfig {
        environment: Environment {
            name,
            kind: kind?.into_inner(),
        },
        database_url_variable: database_url_variable.map(toml::Spanned::into_inner),
        password_command: password_command.map(toml::Spanned::into_inner),
        schema: schema.map(toml::Spanned::into_inner),
        pooling: pooling.map_or_else(Pooling::default, toml::Spanned::into_inner),
        mode: mode.map(toml::Spanned::into_inner),
        providers: listed.map(toml::Spanned::into_inner),
        responses,
    })
}
