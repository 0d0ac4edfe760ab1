//! Reads `[environments.NAME]`: each database, its kind, its mapping and its providers.

use std::path::Path;

use super::{EnvironmentConfig, Pooling, policy, responses, secrets};
use declared::Section;
use mapping::built_in;
use payments::environment::{Environment, EnvironmentKind};
use pgconnect::PasswordCommand;

/// Reads every environment. `providers` and `schemas` are the names that it may refer to.
pub fn read(
    file: &Path,
    section: Section<'_>,
    providers: &[&str],
    schemas: &[&str],
) -> Vec<EnvironmentConfig> {
    section
        .named_sections()
        .into_iter()
        .filter_map(|(name, section)| {
            if !is_a_name(name.get_ref()) {
                section.wrong(
                    &name.span(),
                    "an environment's name must have 1 to 32 lower-case letters, digits or \
                     dashes, because operators type it to confirm an action",
                );
            }
            one(file, name.into_inner(), section, providers, schemas)
        })
        .collect()
}

/// Whether `name` is a valid name for an environment. Operators type it in the confirmation phrase.
pub fn is_a_name(name: &str) -> bool {
    !name.is_empty()
        && name.len() <= 32
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

fn one(
    file: &Path,
    name: String,
    mut section: Section<'_>,
    providers: &[&str],
    schemas: &[&str],
) -> Option<EnvironmentConfig> {
    section.require("kind");
    let kind = section.parsed("kind", |word| match word {
        "production" => Ok(EnvironmentKind::Production),
        "staging" => Ok(EnvironmentKind::Staging),
        "development" => Ok(EnvironmentKind::Development),
        "demo" => Ok(EnvironmentKind::Demo),
        _ => Err("must be one of: production, staging, development, demo".to_owned()),
    });
    let database_url_variable = section.parsed("database_url_env", secrets::variable);
    section.refuse(
        "database_url",
        "the database address may contain a password, so it must not be in this file. \
             Put it into an environment variable, and name that variable in \
             `database_url_env`",
    );
    let password_command = section.parsed("password_command", PasswordCommand::new);
    let known = |name: &str| {
        let known = [built_in::NAME, built_in::RECORDS].contains(&name) || schemas.contains(&name);
        if known {
            Ok(name.to_owned())
        } else {
            Err(format!(
                "there is no section [schemas.{name}]. Correct the name, or run unstuck init \
                 to create the section"
            ))
        }
    };
    // `profile` is the former name of `schema`.
    let schema = section
        .parsed("schema", known)
        .or(section.parsed("profile", known));
    let pooling = section.parsed("pooling", |word| match word {
        "session" => Ok(Pooling::Session),
        "transaction" => Ok(Pooling::Transaction),
        _ => Err("must be one of: session, transaction".to_owned()),
    });
    let mode = section.parsed("mode", policy::mode);
    let listed = section.texts("providers");
    if let Some(listed) = &listed {
        for name in listed.get_ref() {
            if !providers.contains(&name.as_str()) {
                section.wrong(
                    &listed.span(),
                    format!(
                        "there is no section [providers.{name}]. Add the section, or correct the \
                     name in `providers`"
                    ),
                );
            }
        }
    }
    let responses = responses::read(file, &mut section);
    section.close();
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
