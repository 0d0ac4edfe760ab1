//! `[providers.NAME]`: which provider the payments go to, the offer to add one, and its links.

use payments::links::Links;
use provider::Adapter;
use store::discover::{Discovery, STRIPE};
use toml_edit::{DocumentMut, InlineTable, Item, Value};

use super::ask::Answers;
use crate::cli::out::Out;

pub const STRIPE_SECTION: &str = "\
## Without a provider, nothing can be looked up. Create a restricted Stripe key that may only read, put it into the
## environment variable below, remove one # from the next two lines, and run `unstuck init` again.
# [providers.stripe]
# secret_env = \"UNSTUCK_STRIPE_KEY\"
## Stripe is a guess from your data. For another provider, see docs/your-provider.md.
";

const OTHER_SECTION: &str = "\
## Without a provider, nothing can be looked up. docs/your-provider.md lists the adapters. Fill in this section,
## remove one # from its lines, and run `unstuck init` again.
# [providers.acquirer]
# adapter = \"generic\"
# base_url = \"https://provider.example/api\"
";

/// Whether the ids, the methods or the name of the id's column show that Stripe is used.
pub fn uses_stripe(found: &Discovery) -> bool {
    let related = &found.related;
    let payments = found.proposal.payments.as_ref();
    let column = payments.and_then(|payments| payments.column("provider_ref"));
    related.has_stripe_ids
        || related
            .methods
            .as_ref()
            .is_some_and(|methods| methods.mentions(STRIPE))
        || column.is_some_and(|name| name.to_lowercase().contains(STRIPE))
}

/// The configured provider that the payments go to, if that is clear.
pub fn choose<'a>(providers: &'a [Adapter], found: &Discovery) -> Option<&'a Adapter> {
    if let [only] = providers {
        return Some(only);
    }
    let mut named = providers
        .iter()
        .filter(|adapter| adapter.name.as_str().to_lowercase().contains(STRIPE));
    let first = named.next().filter(|_| uses_stripe(found))?;
    named.next().is_none().then_some(first)
}

/// Offers to add Stripe, and returns its section. An empty answer declines, because accepting sends requests.
pub fn offer(answers: &mut Answers<'_>, out: &mut Out<'_>) -> Option<String> {
    let question = "These payments seem to go to Stripe. Add it as a provider and look up five paid payments now? \
     This needs a restricted, read-only API key in UNSTUCK_STRIPE_KEY.";
    let answer = answers.choose(question, "no", &["yes", "y", "no", "n"], out)?;
    if !answer.starts_with('y') {
        return None;
    }
    let mut section = "[providers.stripe]\nsecret_env = \"UNSTUCK_STRIPE_KEY\"\n".to_owned();
    let usual = provider::built_in(STRIPE)?.address?;
    loop {
        let address = answers.ask("What is the base URL of the Stripe API?", &usual, out)?;
        match provider::check_address(&address) {
            Ok(_) if address == usual => return Some(section),
            Ok(_) => {
                section.extend(["base_url = ", &Value::from(address).to_string(), "\n"]);
                return Some(section);
            }
            Err(why) => out.line(&format!("  The address {why}.")),
        }
    }
}

/// The commented-out section for a configuration without a provider.
pub fn commented(found: &Discovery) -> &'static str {
    if uses_stripe(found) {
        STRIPE_SECTION
    } else {
        OTHER_SECTION
    }
}

/// Adds `links` to a provider's section that has none.
pub fn add_links(document: &mut DocumentMut, provider: &str, links: &Links) {
    let section = document
        .get_mut("providers")
        .and_then(Item::as_table_like_mut)
        .and_then(|providers| providers.get_mut(provider))
        .and_then(Item::as_table_like_mut);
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
}
