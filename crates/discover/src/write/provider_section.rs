//! `[providers.NAME]`: which provider the payments go to, the text of its section, and its links.

use crate::{DiscoveredDatabase, STRIPE};
use payments::links::{ChargeFieldLinks, ChargeLinkColumn, FurtherLinks};
use provider::Adapter;
use toml_edit::{DocumentMut, InlineTable, Item, TableLike};

pub const STRIPE_SECTION_TEMPLATE: &str = "\
## Without a provider, nothing can be looked up. Create a restricted Stripe key that may only read, put it into the
## environment variable below, remove one # from the next two lines, and run `unstuck init` again.
# [providers.stripe]
# secret_env = \"UNSTUCK_STRIPE_KEY\"
## Stripe is a guess from your data. For another provider, see docs/providers/providers.md.
";

const GENERIC_PROVIDER_TEMPLATE: &str = "\
## Without a provider, nothing can be looked up. docs/providers/providers.md lists the adapters. Fill in this section,
## remove one # from its lines, and run `unstuck init` again.
# [providers.acquirer]
# adapter = \"generic\"
# base_url = \"https://provider.example/api\"
";

/// Whether the provider ids, the payment method names or the name of the provider id column show that Stripe is used.
pub fn uses_stripe(found: &DiscoveredDatabase) -> bool {
    let related = &found.related;
    let payments = found.proposal.payments.as_ref();
    let column = payments.and_then(|payments| payments.column("provider_ref"));
    related.has_stripe_ids
        || related
            .provider
            .as_ref()
            .is_some_and(|column| column.mentions(STRIPE))
        || column.is_some_and(|name| name.to_lowercase().contains(STRIPE))
}

/// The configured provider that the payments go to, if that is clear.
pub fn choose_configured_provider<'a>(
    providers: &'a [Adapter],
    found: &DiscoveredDatabase,
) -> Option<&'a Adapter> {
    if let [only] = providers {
        return Some(only);
    }
    let column = found.related.provider.as_ref();
    let mut named = providers.iter().filter(|adapter| {
        if uses_stripe(found) {
            adapter.name.as_str().to_lowercase().contains(STRIPE)
        } else {
            column.is_some_and(|column| column.mentions(adapter.name.as_str()))
        }
    });
    let first = named.next()?;
    named.next().is_none().then_some(first)
}

/// The commented-out section for a configuration without a provider.
pub fn commented_provider_sections(found: &DiscoveredDatabase) -> String {
    let template = if uses_stripe(found) {
        STRIPE_SECTION_TEMPLATE
    } else {
        GENERIC_PROVIDER_TEMPLATE
    };
    template.to_owned()
}

/// Adds `links` and `further_links`, which tie charge fields to our columns, to a provider's section that has no `links`.
pub fn add_charge_links_setting(
    document: &mut DocumentMut,
    provider: &str,
    links: &ChargeFieldLinks,
    further: &FurtherLinks,
) {
    let section = provider_section_mut(document, provider);
    let Some(section) =
        section.filter(|section| !section.contains_key("links") && !links.is_empty())
    else {
        return;
    };
    let table: InlineTable = links
        .iter()
        .map(|(column, field)| (column.to_string(), field))
        .collect();
    section.insert("links", Item::Value(table.into()));
    if !further.is_empty() && !section.contains_key("further_links") {
        let table: InlineTable = further
            .iter()
            .map(|(field, column)| (field, column.to_string()))
            .collect();
        section.insert("further_links", Item::Value(table.into()));
    }
}

/// Adds the `reference` setting, which says which of our ids the provider knows a payment by, unless the provider's
/// section has it.
pub(crate) fn add_reference_setting(
    document: &mut DocumentMut,
    provider: &str,
    column: ChargeLinkColumn,
) {
    if let Some(section) =
        provider_section_mut(document, provider).filter(|one| !one.contains_key("reference"))
    {
        section.insert("reference", toml_edit::value(column.to_string()));
    }
}

fn provider_section_mut<'d>(
    document: &'d mut DocumentMut,
    provider: &str,
) -> Option<&'d mut dyn TableLike> {
    let providers = document.get_mut("providers")?.as_table_like_mut()?;
    providers.get_mut(provider)?.as_table_like_mut()
}
