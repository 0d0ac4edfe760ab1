//! Finds the adapter of each `[providers.NAME]`, and the place of its secret.

use std::collections::BTreeMap;
use std::path::Path;

use payments::ids::ProviderName;
use provider::{Adapter, ProviderSection};
use tomlfile::Place;

use super::{FilesBeside, secrets};

/// Well-known providers for which there can be no adapter.
const PROVIDERS_WITHOUT_STATUS_API: &[&str] = &["adyen", "braintree"];

pub fn adapters(
    sections: &BTreeMap<String, ProviderSection>,
    beside: &mut FilesBeside<'_>,
    at: &Place<'_>,
) -> Vec<Adapter> {
    let adapter = |(name, section): (&String, _)| adapter(name, section, beside, &at.key(name));
    sections.iter().filter_map(adapter).collect()
}

fn adapter(
    name: &str,
    section: &ProviderSection,
    beside: &mut FilesBeside<'_>,
    at: &Place<'_>,
) -> Option<Adapter> {
    secrets::check_variable(section.secret_env.as_deref(), &at.key("secret_env"));
    secrets::check_variable(section.user_env.as_deref(), &at.key("user_env"));
    let source = secrets::secret_source(beside.config, section, at);
    let mut adapter = match (&section.adapter, &section.file) {
        (Some(_), Some(_)) => at
            .key("file")
            .check(Err("give either `adapter` or `file`, not both")),
        (None, Some(file)) => beside.read(Path::new(file), &at.key("file"), provider::read_adapter),
        (built_in, None) => at
            .key("adapter")
            .check(built_in_adapter(built_in.as_deref().unwrap_or(name))),
    }?;
    section.apply(&mut adapter, at);
    if let Some(source) = source {
        adapter = adapter.with_secret_source(source);
    }
    Some(adapter.with_provider_name(ProviderName::new(name)))
}

fn built_in_adapter(name: &str) -> Result<Adapter, String> {
    if PROVIDERS_WITHOUT_STATUS_API.contains(&name.to_lowercase().as_str()) {
        let why = "there is no built-in adapter for this provider, because it has no usable status call. \
             Remove the section: docs/providers/providers.md explains how its events and settlement reports \
             are used instead";
        return Err(why.to_owned());
    }
    provider::built_in_adapter(name).ok_or_else(|| {
        format!(
            "there is no built-in adapter with this name. To use your own adapter, name its file in `file`. \
             Otherwise set `adapter` to one of: {}",
            provider::built_in_adapter_names().join(", ")
        )
    })
}
