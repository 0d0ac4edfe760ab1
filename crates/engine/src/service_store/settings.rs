//! What the configuration says about a database.

use super::ServiceStore;
use mapping::Relation;
use payments::environment::Environment;
use payments::policy::Policy;
use payments::terms::FinishViaApplicationConfig;

impl ServiceStore {
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    pub fn configured_environment(&self) -> Option<&Environment> {
        self.environment.as_ref()
    }

    /// Returns the endpoint of `[finish] resend`.
    pub fn resend_endpoint(&self) -> Option<&str> {
        self.mapping.as_ref()?.resend_endpoint()
    }

    /// Deliveries that overlap can make a handler lose an update, so only the team can allow that.
    pub fn resend_at_once(&self) -> usize {
        let configured = self
            .application()
            .and_then(|application| application.resend_at_once);
        configured.unwrap_or(1)
    }

    /// Returns `event` of `[finish]`.
    pub fn configured_event_type(&self) -> Option<&str> {
        self.application()?.event.as_deref()
    }

    /// Whether the rows name the customer of a payment, as those of the built-in mappings do.
    pub fn knows_payers(&self) -> bool {
        self.mapping.is_none()
            || [Relation::Payments, Relation::Orders]
                .into_iter()
                .any(|table| self.maps(table, "customer_id") || self.maps(table, "email"))
    }

    /// Whether an e-mail address can be searched in the rows.
    pub(crate) fn knows_addresses(&self) -> bool {
        self.mapping.is_none()
            || self.maps(Relation::Payments, "email")
            || self.maps(Relation::Orders, "email")
    }

    pub fn knows_provider_accounts(&self) -> bool {
        self.maps(Relation::Payments, "provider_account")
    }

    /// Whether the rows give the idempotency key that the service sends to its provider.
    pub(crate) fn knows_provider_keys(&self) -> bool {
        self.mapping.is_none()
            || self.maps(Relation::Payments, "provider_key")
            || self.maps(Relation::IdempotencyKeys, "provider_key")
    }

    fn maps(&self, table: Relation, role: &str) -> bool {
        let table = self
            .mapping
            .as_ref()
            .and_then(|mapping| mapping.tables.get(&table));
        table.is_some_and(|table| table.has_column_role(role))
    }

    fn application(&self) -> Option<&FinishViaApplicationConfig> {
        self.mapping.as_ref()?.finish.as_ref()?.application.as_ref()
    }
}
