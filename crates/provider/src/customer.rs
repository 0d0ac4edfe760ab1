//! Finds the customers who have an e-mail address, and lists the charges of one customer.

use payments::evidence::ObservedCharge;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;

use crate::adapter::template::{AllowedIdCharacters, percent_encoded};
use crate::events::ListNotRead;
use crate::http::HttpProvider;
use crate::lookup::ask::Completeness;
use crate::response::json::{Json, JsonPointer};

/// The most pages that are read for one customer and period.
const MAX_PAGES: usize = 3;

/// Stripe's search ignores letter case. It is not offered in every country.
pub(crate) const STRIPE_CUSTOMER_SEARCH_PATH: &str =
    "/v1/customers/search?query=email%3A%22{email}%22&limit=100";

/// Stripe's list finds an address only in the letter case in which it is stored.
pub(crate) const STRIPE_CUSTOMER_LIST_PATH: &str = "/v1/customers?email={email}&limit=100";

impl HttpProvider {
    /// Returns the ids of the customers who have this e-mail address. Only Stripe is asked.
    pub async fn find_customers(&self, address: &str) -> Result<Vec<String>, ListNotRead> {
        if !self.is_stripe() {
            return Ok(Vec::new());
        }
        // A quotation mark would change the search's query.
        if AllowedIdCharacters::Plain.accepts_value(address) {
            match self
                .read_customers(STRIPE_CUSTOMER_SEARCH_PATH, address)
                .await
            {
                Err(ListNotRead::Failed) => {}
                found @ (Ok(_) | Err(ListNotRead::Forbidden)) => return found,
            }
        }
        self.read_customers(STRIPE_CUSTOMER_LIST_PATH, address)
            .await
    }

    async fn read_customers(&self, path: &str, address: &str) -> Result<Vec<String>, ListNotRead> {
        let target = path.replace("{email}", &percent_encoded(address).to_string());
        let page = self.read_list_page(&target, None).await?;
        let Some(Json::List(customers)) = page.value_at(&JsonPointer::from_dotted("data")) else {
            return Err(ListNotRead::Failed);
        };
        // The search also returns addresses that merely contain this one.
        let has_address = |customer: &&Json| {
            (customer.member_text("email"))
                .is_some_and(|own| own.to_lowercase() == address.to_lowercase())
        };
        let own = customers.iter().filter(has_address);
        Ok(own
            .filter_map(|customer| Some(customer.member_text("id")?.to_owned()))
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
