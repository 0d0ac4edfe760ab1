//! Finds the customers and the checkouts that have an e-mail address, and lists the charges of one customer.

use payments::evidence::ObservedCharge;
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;

use crate::adapter::template::{AllowedIdCharacters, percent_encoded};
use crate::events::ListNotRead;
use crate::http::HttpProvider;
use crate::json::{Json, JsonPointer};
use crate::lookup::ask::Completeness;

/// The most pages that are read for one customer and period.
const MAX_PAGES: usize = 3;

/// Stripe's search ignores letter case. It is not offered in every country.
pub(crate) const STRIPE_CUSTOMER_SEARCH_PATH: &str =
    "/v1/customers/search?query=email%3A%22{email}%22&limit=100";

/// Stripe's list finds an address only in the letter case in which it is stored.
pub(crate) const STRIPE_CUSTOMER_LIST_PATH: &str = "/v1/customers?email={email}&limit=100";

/// A guest who pays through Checkout or a Payment Link becomes no customer, and only the session has the address.
pub(crate) const STRIPE_SESSION_LIST_PATH: &str =
    "/v1/checkout/sessions?customer_details[email]={email}&limit=100";

impl HttpProvider {
    /// Returns the ids of the customers who have this e-mail address. Only Stripe is asked.
    pub async fn find_customers(&self, address: &str) -> Result<Vec<String>, ListNotRead> {
        if !self.is_stripe() {
            return Ok(Vec::new());
        }
        // A quotation mark would change the search's query.
        if AllowedIdCharacters::Plain.accepts_value(address) {
            let search = self.read_ids(STRIPE_CUSTOMER_SEARCH_PATH, "email", address);
            match search.await {
                Err(ListNotRead::Failed) => {}
                found @ (Ok(_) | Err(ListNotRead::Forbidden)) => return found,
            }
        }
        self.list_ids(STRIPE_CUSTOMER_LIST_PATH, "email", address)
            .await
    }

    /// Returns the ids of the Checkout Sessions in which this address was given, the newest first. Only Stripe is asked.
    pub async fn find_checkouts(&self, address: &str) -> Result<Vec<ProviderRef>, ListNotRead> {
        if !self.is_stripe() {
            return Ok(Vec::new());
        }
        let ids = self.list_ids(STRIPE_SESSION_LIST_PATH, "customer_details.email", address);
        Ok(ids.await?.into_iter().map(ProviderRef::new).collect())
    }

    /// Whether Stripe refuses to list customers with this key.
    pub async fn are_customers_forbidden(&self) -> bool {
        if !self.is_stripe() {
            return false;
        }
        let nobody = self.read_ids(STRIPE_CUSTOMER_LIST_PATH, "email", "nobody@example.invalid");
        nobody.await == Err(ListNotRead::Forbidden)
    }

    /// Whether the provider's list by time shows the payers' addresses.
    pub fn lists_addresses(&self) -> bool {
        let mut objects = self.declared.objects.iter();
        self.can_list_charges_by_time() && objects.any(|object| !object.fields.email.is_empty())
    }

    /// Whether any of the provider's charges show the last digits of a card.
    pub fn shows_card_digits(&self) -> bool {
        let mut objects = self.declared.objects.iter();
        objects.any(|object| !object.fields.last4.is_empty())
    }

    /// Asks a list that tells capitals from small letters: for the address as it was typed, and in small letters.
    async fn list_ids(
        &self,
        path: &str,
        field: &str,
        address: &str,
    ) -> Result<Vec<String>, ListNotRead> {
        let mut ids = self.read_ids(path, field, address).await?;
        let lower = address.to_lowercase();
        if lower != address {
            for id in self.read_ids(path, field, &lower).await? {
                if !ids.contains(&id) {
                    ids.push(id);
                }
            }
        }
        Ok(ids)
    }

    async fn read_ids(
        &self,
        path: &str,
        field: &str,
        address: &str,
    ) -> Result<Vec<String>, ListNotRead> {
        let target = path.replace("{email}", &percent_encoded(address).to_string());
        let page = self.read_list_page(&target, None).await?;
        let Some(Json::List(objects)) = page.value_at(&JsonPointer::from_dotted("data")) else {
            return Err(ListNotRead::Failed);
        };
        // The search also returns addresses that merely contain this one.
        let field = JsonPointer::from_dotted(field);
        let own = objects.iter().filter(|object| {
            matches!(object.value_at(&field), Some(Json::Text(own)) if own.to_lowercase() == address.to_lowercase())
        });
        Ok(own
            .filter_map(|object| Some(object.member_text("id")?.to_owned()))
            .collect())
    }

    pub fn can_list_charges_of_customer(&self) -> bool {
        (self.declared.look_ups.iter()).any(|list| list.customer_parameter.is_some())
    }

    /// Returns a customer's charges of the first of `periods` that is short enough to be read whole. It is `None` if
    /// the adapter has no list by customer.
    pub async fn list_charges_of_customer(
        &self,
        customer: &str,
        periods: &[TimeWindow],
        account: Option<&ProviderAccount>,
    ) -> Option<Result<Vec<ObservedCharge>, String>> {
        let adapter = self.adapter_with_detected_id_fields();
        let mut lists = adapter.look_ups.iter();
        let mut list = lists.find(|one| one.customer_parameter.is_some())?.clone();
        let parameter = list.customer_parameter.take()?;
        list.path.add_parameter(&parameter, customer);
        let mut runner = self.runner(&[], &adapter);
        runner.account = account.cloned();
        let mut completeness = Completeness::Unpaged;
        for period in periods {
            let listed = Box::pin(runner.list_of_time(&list, *period, None, MAX_PAGES)).await;
            completeness = listed.completeness;
            if completeness == Completeness::Complete {
                // A provider that ignores the parameter lists other customers too.
                let is_own = |charge: &Result<ObservedCharge, String>| {
                    (charge.as_ref().ok())
                        .is_none_or(|one| one.details.customer.as_deref() == Some(customer))
                };
                let charges = listed.charges.into_iter().map(|one| one.whole);
                return Some(charges.filter(is_own).collect());
            }
            if !matches!(completeness, Completeness::TooLong(_)) {
                break;
            }
        }
        Some(Err(completeness.into_reason()))
    }
}
