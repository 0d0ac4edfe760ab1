//! Reads `[providers.NAME]`: the adapter of each provider, and the settings that override it.

use std::path::Path;

use super::{ConfigError, Located, aliases, secrets};
use declared::{Placed, Section};
use payments::ids::ProviderName;
use provider::{Adapter, Filter, Guarantee};

/// Well-known providers for which there can be no adapter.
const CANNOT_BE_ASKED: &[&str] = &["adyen", "braintree"];

/// A provider's section. It has no adapter if it has mistakes.
pub struct Named {
    /// The provider's name as the payment service stores it.
    pub name: String,
    pub adapter: Option<Adapter>,
}

/// Reads every provider. Mistakes in adapter files are added to `others`, with their own file and
/// line.
pub fn read(
    config: &Path,
    section: Section<'_>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    others: &mut Vec<Located>,
) -> Vec<Named> {
    section
        .named_sections()
        .into_iter()
        .map(|(name, section)| Named {
            adapter: one(config, &name, section, read_file, others),
            name: name.into_inner(),
        })
        .collect()
}

fn one(
    config: &Path,
    name: &Placed<String>,
    mut section: Section<'_>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    others: &mut Vec<Located>,
) -> Option<Adapter> {
    let overrides = section.identity();
    let built_in = section.text("adapter");
    let file = section.text("file");
    let base_url = section.parsed("base_url", |text| {
        provider::check_address(text).map(|_| text.to_owned())
    });
    let variable = section.parsed("secret_env", secrets::variable);
    let user_variable = section.parsed("user_env", secrets::variable);
    let key_retention = section.duration("key_retention");
    let settle_key = section.name_in_use(aliases::SETTLE);
    let settle = section.duration(settle_key);
    let mut adapter = match (built_in, file) {
        (Some(_), Some(file)) => {
            section.wrong(&file.span(), "give either `adapter` or `file`, not both");
            None
        }
        (None, Some(file)) => from_file(config, &file, &section, read_file, others),
        (Some(word), None) => named(&word, &section),
        (None, None) => named(name, &section),
    };
    declare_look_ups(&mut section, adapter.as_mut());
    if let (Some(variable), Some(adapter)) = (user_variable, adapter.as_mut())
        && let Err(error) = adapter.user_from(variable.get_ref())
    {
        section.wrong(&variable.span(), format!("`user_env`: {error}"));
    }
    // Without an adapter, the generic one is used so that mistakes in these keys are still found.
    if let Some(adapter) = adapter.as_mut().or(provider::built_in("generic").as_mut()) {
        adapter.configure(&mut section);
    }
    section.close();
    let mut adapter = adapter?.named(ProviderName::new(name.get_ref()));
    adapter.definition.push(overrides);
    if let Some(base_url) = base_url {
        adapter = adapter.at(base_url.into_inner());
    }
    if let Some(variable) = variable {
        adapter = adapter.secret_from(variable.into_inner());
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
fn declare_look_ups(section: &mut Section<'_>, mut adapter: Option<&mut Adapter>) {
    for (key, filter) in [
        ("lookup_by_key", Filter::Key),
        ("lookup_by_order", Filter::Order),
    ] {
        let guarantee = section.parsed(key, |word| {
            word.parse::<Guarantee>()
                .map_err(|_| "must be one of: strong, search, off".to_owned())
        });
        if let (Some(guarantee), Some(adapter)) = (guarantee, adapter.as_deref_mut())
            && let Err(error) = adapter.declare(filter, *guarantee.get_ref())
        {
            section.wrong(&guarantee.span(), format!("`{key}`: {error}"));
        }
    }
}

fn named(word: &Placed<String>, section: &Section<'_>) -> Option<Adapter> {
    let adapter = provider::built_in(word.get_ref());
    if CANNOT_BE_ASKED.contains(&word.get_ref().to_lowercase().as_str()) {
        section.wrong(
            &word.span(),
            "there is no built-in adapter for this provider, because it has no usable status call. \
             Remove the section: docs/providers.md explains how its events and settlement reports \
             are used instead",
        );
    } else if adapter.is_none() {
        let known: Vec<&str> = provider::BUILT_IN.iter().map(|(name, _)| *name).collect();
        section.wrong(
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
fn from_file(
    config: &Path,
    file: &Placed<String>,
    section: &Section<'_>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    others: &mut Vec<Located>,
) -> Option<Adapter> {
    let path = config
        .parent()
        .unwrap_or_else(|| Path::new("."))
        .join(file.get_ref());
    let text = match read_file(&path) {
        Ok(text) => text,
        Err(error) => {
            section.wrong(&file.span(), error.to_string());
            return None;
        }
    };
    match provider::read_adapter(&text) {
        Ok(adapter) => Some(adapter),
        Err(mistakes) => {
            others.extend(mistakes.into_iter().map(|mistake| Located {
                file: path.clone(),
                mistake,
            }));
            None
        }
    }
}
