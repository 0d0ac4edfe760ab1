//! Reads `[providers.NAME]`: the adapter of each provider, and the settings that override it.

use std::path::Path;

use super::{ConfigError, ConfigMistakeInFile, aliases, secrets};
use declared::{TomlSection, WithSourceSpan};
use payments::ids::ProviderName;
use provider::{Adapter, LookUpFilterConsistency, OptionalChargeSearchFilter};

/// Well-known providers for which there can be no adapter.
const PROVIDERS_WITHOUT_STATUS_API: &[&str] = &["adyen", "braintree"];

/// A parsed `[providers.NAME]` section. It has no adapter if the section has mistakes.
pub struct ProviderSection {
    /// The provider's name as the payment service stores it.
    pub name: String,
    pub adapter: Option<Adapter>,
}

/// Reads every `[providers.NAME]` section. Errors in adapter files are added to `others`, each with the adapter file's
/// name and line.
pub fn read_providers(
    config: &Path,
    section: TomlSection<'_>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    others: &mut Vec<ConfigMistakeInFile>,
) -> Vec<ProviderSection> {
    section
        .into_named_subtables()
        .into_iter()
        .map(|(name, section)| ProviderSection {
            adapter: read_provider(config, &name, section, read_file, others),
            name: name.into_inner(),
        })
        .collect()
}

fn read_provider(
    config: &Path,
    name: &WithSourceSpan<String>,
    mut section: TomlSection<'_>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    others: &mut Vec<ConfigMistakeInFile>,
) -> Option<Adapter> {
    let overrides = section.canonical_text();
    let built_in = section.read_string("adapter");
    let file = section.read_string("file");
    let base_url = section.parse_string("base_url", |text| {
        provider::check_address(text).map(|_| text.to_owned())
    });
    let variable = section.parse_string("secret_env", secrets::parse_env_var_name);
    let secret_source = secrets::read_secret_source(config, &mut section);
    let user_variable = section.parse_string("user_env", secrets::parse_env_var_name);
    let key_retention = section.read_duration("key_retention");
    let settle_key = section.resolve_key_alias(aliases::VISIBILITY_DELAY_KEY_ALIAS);
    let settle = section.read_duration(settle_key);
    let mut adapter = match (built_in, file) {
        (Some(_), Some(file)) => {
            section.report_error(&file.span(), "give either `adapter` or `file`, not both");
            None
        }
        (None, Some(file)) => read_adapter_file(config, &file, &section, read_file, others),
        (Some(word), None) => find_built_in_adapter(&word, &section),
        (None, None) => find_built_in_adapter(name, &section),
    };
    apply_lookup_consistency_settings(&mut section, adapter.as_mut());
    if let (Some(variable), Some(adapter)) = (user_variable, adapter.as_mut())
        && let Err(error) = adapter.set_second_credential_variable(variable.get_ref())
    {
        section.report_error(&variable.span(), format!("`user_env`: {error}"));
    }
    // Without an adapter, the generic one is used so that mistakes in these keys are still found.
    if let Some(adapter) = adapter
        .as_mut()
        .or(provider::built_in_adapter("generic").as_mut())
    {
        adapter.apply_provider_settings(&mut section);
    }
    section.report_unknown_keys();
    let mut adapter = adapter?.with_provider_name(ProviderName::new(name.get_ref()));
    adapter.definition.push(overrides);
    if let Some(base_url) = base_url {
        adapter = adapter.with_base_address(base_url.into_inner());
    }
    if let Some(variable) = variable {
        adapter = adapter.with_secret_variable(variable.into_inner());
    }
    if let Some(source) = secret_source {
        adapter = adapter.with_secret_source(source);
    }
    if let Some(retention) = key_retention {
        adapter.terms.key_retention = Some(retention.into_inner());
    }
    if let Some(settle) = settle {
        adapter.terms.settle = settle.into_inner();
    }
    Some(adapter)
}

/// Reads `lookup_by_key` and `lookup_by_order`, and applies them to the adapter if there is one.
fn apply_lookup_consistency_settings(
    section: &mut TomlSection<'_>,
    mut adapter: Option<&mut Adapter>,
) {
    for (key, filter) in [
        ("lookup_by_key", OptionalChargeSearchFilter::Key),
        ("lookup_by_order", OptionalChargeSearchFilter::Order),
    ] {
        let guarantee = section.parse_string(key, |word| {
            word.parse::<LookUpFilterConsistency>()
                .map_err(|_| "must be one of: strong, search, off".to_owned())
        });
        if let (Some(guarantee), Some(adapter)) = (guarantee, adapter.as_deref_mut())
            && let Err(error) = adapter.configure_optional_look_ups(filter, *guarantee.get_ref())
        {
            section.report_error(&guarantee.span(), format!("`{key}`: {error}"));
        }
    }
}

fn find_built_in_adapter(
    word: &WithSourceSpan<String>,
    section: &TomlSection<'_>,
) -> Option<Adapter> {
    let adapter = provider::built_in_adapter(word.get_ref());
    if PROVIDERS_WITHOUT_STATUS_API.contains(&word.get_ref().to_lowercase().as_str()) {
        section.report_error(
            &word.span(),
            "there is no built-in adapter for this provider, because it has no usable status call. \
             Remove the section: docs/providers/providers.md explains how its events and settlement reports \
             are used instead",
        );
    } else if adapter.is_none() {
        let known: Vec<&str> = provider::BUILT_IN_ADAPTERS
            .iter()
            .map(|(name, _)| *name)
            .collect();
        section.report_error(
            &word.span(),
            format!(
                "there is no built-in adapter with this name. To use your own adapter, name \
                 its file in `file`. Otherwise set `adapter` to one of: {}",
                known.join(", ")
            ),
        );
    }
    adapter
}

/// Reads an adapter file. A relative path starts in the configuration's folder.
fn read_adapter_file(
    config: &Path,
    file: &WithSourceSpan<String>,
    section: &TomlSection<'_>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    others: &mut Vec<ConfigMistakeInFile>,
) -> Option<Adapter> {
    let path = config
        .parent()
        .unwrap_or_else(|| Path::new("."))
        .join(file.get_ref());
    let text = match read_file(&path) {
        Ok(text) => text,
        Err(error) => {
            section.report_error(&file.span(), error.to_string());
            return None;
        }
    };
    match provider::read_adapter(&text) {
        Ok(adapter) => Some(adapter),
        Err(mistakes) => {
            others.extend(mistakes.into_iter().map(|mistake| ConfigMistakeInFile {
                file: path.clone(),
                mistake,
            }));
            None
        }
    }
}
