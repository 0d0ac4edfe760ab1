//! `[providers.NAME]` of a configuration, which fits an adapter to one shop.

use std::collections::BTreeMap;

use payments::links::{ChargeLinkColumn, FurtherLinks};
use payments::setting::{self, Duration};
use payments::time::Seconds;
use reconcile::AccountSource;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::Place;
use tomlfile::schema::keyed_by;

use super::headers::Headers;
use super::{check_count, check_timeout};
use crate::adapter::address::validate_base_url;
use crate::adapter::optional::{LookUpFilterConsistency, OptionalChargeSearchFilter};
use crate::adapter::template::LookupIdKind;
use crate::adapter::{Adapter, LookupResponseShape, WhoRetriesDeclinedIntent};

const FIELD_HELP: &str = "a field is written like \"metadata.order_id\"";

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ProviderSection {
    /// The built-in adapter to use. It cannot be combined with `file`. Default: the section's name.
    #[schemars(extend("enum" = crate::built_in_adapter_names()))]
    pub adapter: Option<String>,
    /// The path of your own adapter file, relative to the configuration.
    pub file: Option<String>,
    /// The address of the provider's API. It must be HTTPS, except on loopback. Default: the adapter's.
    base_url: Option<String>,
    /// The environment variable that holds a read-only API key. Default: the adapter's.
    pub secret_env: Option<String>,
    /// A file that holds the key, relative to the configuration. It is read if the environment variable is not set.
    pub secret_file: Option<String>,
    /// A command line that prints the key. It runs at the start if the environment variable is not set.
    pub secret_command: Option<String>,
    /// The environment variable that holds the second credential, such as a client id or a merchant code. Default: the
    /// adapter's.
    pub user_env: Option<String>,
    /// Which of your ids your service sends as the provider's reference. Each value names the same id as the key of
    /// that name in `links`.
    #[schemars(transform = payment_by_default)]
    reference: Option<ChargeLinkColumn>,
    /// The timeout of one request to the provider. Default: the adapter's.
    #[serde(with = "Duration")]
    timeout: Option<Seconds>,
    /// The most requests to the provider in one second. A key in test mode gets half of it. Default: the adapter's.
    requests_per_second: Option<usize>,
    /// How long after the last possible attempt a charge that is not final is escalated. If it is set, a payment is
    /// also escalated when its charge has an unknown status, or when the provider's "not found" can never become proof.
    /// Default: the adapter's.
    #[serde(deserialize_with = "setting::long_duration")]
    #[schemars(with = "Duration")]
    escalate_after: Option<Seconds>,
    /// Extra query parameters for the provider's lists, such as a location or a profile.
    list_parameters: BTreeMap<String, String>,
    /// How long the provider remembers an idempotency key. Without it, unstuck never lets the service retry a payment.
    /// Default: the adapter's.
    #[serde(deserialize_with = "setting::long_duration")]
    #[schemars(with = "Duration")]
    key_retention: Option<Seconds>,
    /// How long after a call a charge may take to appear in lookups. Default: the adapter's. Its second name is
    /// `visibility_delay`.
    #[serde(with = "Duration", alias = "visibility_delay")]
    settle: Option<Seconds>,
    /// The reliability of an adapter's optional lookup by idempotency key: `strong` never misses a charge, `search` may
    /// lag, and `off` is never sent. Default: tried, and ignored if the provider has no such filter.
    lookup_by_key: Option<LookUpFilterConsistency>,
    /// The reliability of an adapter's optional lookup by order, with the same values as `lookup_by_key`. Default:
    /// tried, and ignored if the provider has no such filter.
    lookup_by_order: Option<LookUpFilterConsistency>,
    /// For Stripe: `server` declares that nobody confirms a declined payment intent again, so that its payment can be
    /// marked as failed. Default: `customer`.
    confirms: WhoRetriesDeclinedIntent,
    /// For Stripe: `none` declares that you have no connected accounts, so that the key need not list them. Default:
    /// `listed`.
    connected_accounts: Option<ConnectedAccounts>,
    /// The fields of a charge that hold your ids, written like `metadata.order_id`. Default: learned from recent paid
    /// payments.
    #[schemars(schema_with = "keyed_by::<ChargeLinkColumn, String>")]
    links: BTreeMap<ChargeLinkColumn, String>,
    /// Other fields that repeat an id. If a charge lacks the fields of `links`, they are used to find the order that it
    /// belongs to.
    #[schemars(extend("propertyNames" = { "title": "FIELD" }))]
    further_links: FurtherLinks,
    /// Extra HTTP headers for every request. They cannot carry the secret or change the method.
    headers: Headers,
}

fn payment_by_default(schema: &mut schemars::Schema) {
    schema.insert("default".to_owned(), "payment".into());
}

#[derive(PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum ConnectedAccounts {
    Listed,
    None,
}

impl ProviderSection {
    /// Applies every key but those that name the adapter itself, or a file or a command with the secret.
    pub fn apply(&self, adapter: &mut Adapter, at: &Place<'_>) {
        adapter.definition.push(at.canonical_text());
        if let Some(address) = &self.base_url {
            at.key("base_url").check(validate_base_url(address));
            adapter.address = Some(address.clone());
        }
        if let (Some(auth), Some(variable)) = (&mut adapter.auth, &self.secret_env) {
            auth.variable.clone_from(variable);
        }
        match (&mut adapter.auth, &self.user_env) {
            (_, None) => {}
            (Some(auth), variable) if auth.accepts_second_credential() => {
                auth.user_variable.clone_from(variable);
            }
            _ => at
                .key("user_env")
                .report("this adapter takes no second credential. Remove the line"),
        }
        for (key, filter, guarantee) in [
            (
                "lookup_by_key",
                OptionalChargeSearchFilter::Key,
                self.lookup_by_key,
            ),
            (
                "lookup_by_order",
                OptionalChargeSearchFilter::Order,
                self.lookup_by_order,
            ),
        ] {
            if let Some(guarantee) = guarantee {
                at.key(key)
                    .check(adapter.configure_optional_look_ups(filter, guarantee));
            }
        }
        self.apply_links(adapter, at);
        self.apply_list_parameters(adapter, &at.key("list_parameters"));
        if self.confirms == WhoRetriesDeclinedIntent::Server && !adapter.is_stripe() {
            at.key("confirms")
                .report("can be \"server\" only with the adapter `stripe`");
        }
        adapter.confirms = self.confirms;
        if self.connected_accounts == Some(ConnectedAccounts::None) {
            adapter.account_source = AccountSource::Rows;
        }
        check_timeout(self.timeout, at);
        adapter.timeout = self.timeout.or(adapter.timeout);
        check_count(self.requests_per_second, &at.key("requests_per_second"));
        if self.requests_per_second.is_some() {
            adapter.capacity.requests_per_second = self.requests_per_second;
            adapter.capacity.requests_per_endpoint = None;
        }
        let terms = &mut adapter.terms;
        terms.escalate_after = self.escalate_after.or(terms.escalate_after);
        terms.key_retention = self.key_retention.or(terms.key_retention);
        terms.settle = self.settle.unwrap_or(terms.settle);
        adapter.headers.extend(
            self.headers
                .parse(adapter.auth.as_ref(), &at.key("headers")),
        );
    }

    fn apply_links(&self, adapter: &mut Adapter, at: &Place<'_>) {
        for (column, field) in &self.links {
            let at = at.key("links").key(&column.to_string());
            if !is_dotted_field(field) {
                at.report(FIELD_HELP);
            } else if let Some((other, _)) = adapter.links.link_for_id_kind(column.linked_id_kind())
            {
                at.report(format!("give either `{other}` or `{column}`, not both"));
            }
            adapter.links.set(*column, field);
        }
        for (field, column) in &self.further_links {
            let at = at.key("further_links").key(field);
            if !is_dotted_field(field) {
                at.report(FIELD_HELP);
            } else if *column == ChargeLinkColumn::Key {
                at.report("must be one of: order, order_code, payment, reference");
            }
        }
        adapter.further_links.clone_from(&self.further_links);
        if let Some(column) = self.reference {
            let at = at.key("reference");
            match &adapter.reference_field {
                None => {
                    at.report("this adapter has no field for your reference; use `links` instead");
                }
                Some(field) => {
                    let field = field.dotted_path();
                    let linked = adapter.links.link_for_id_kind(column.linked_id_kind());
                    if linked.is_some_and(|(_, other)| other != field) {
                        at.report("`links` has another field for this id; remove one of the two");
                    }
                    adapter.links.set(column, field);
                }
            }
        }
        adapter.apply_id_field_mappings(&adapter.links.clone());
    }

    fn apply_list_parameters(&self, adapter: &mut Adapter, at: &Place<'_>) {
        for (name, value) in &self.list_parameters {
            // Some servers take the HTTP method from a parameter such as `_method`.
            if name.to_lowercase().contains("method") {
                at.key(name)
                    .report("this parameter cannot be set, because it may change the method");
                continue;
            }
            let mut lists = adapter.look_ups.iter().chain(&adapter.reconciliation_list);
            if lists.any(|list| list.location_parameter.as_ref() == Some(name)) {
                adapter.locations.insert(value.clone());
                continue;
            }
            let lookups = adapter
                .look_ups
                .iter_mut()
                .chain(&mut adapter.reconciliation_list);
            for lookup in lookups.chain(&mut adapter.changes) {
                if lookup.shape != LookupResponseShape::One
                    && lookup.matched != Some(LookupIdKind::ProviderRef)
                {
                    lookup.path.add_parameter(name, value);
                }
            }
        }
    }
}

fn is_dotted_field(field: &str) -> bool {
    !field.split('.').any(str::is_empty) && !field.starts_with('/')
}
