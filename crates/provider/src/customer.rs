//! Lists the charges of one customer, for a ticket.

use payments::evidence::ObservedCharge;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;

use super::ask::LookUpCompleteness;
use super::http::HttpProvider;

/// The most pages that are read for one customer and period.
const MAX_PAGES: usize = 3;

impl HttpProvider {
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
        let mut asking = self.new_look_up_runner(&[], &adapter);
        asking.account = account.cloned();
        let mut rest = LookUpCompleteness::Unpaged;
        for period in periods {
            let listed = Box::pin(asking.list_of_time(&list, *period, None, MAX_PAGES)).await;
            rest = listed.rest;
            if rest == LookUpCompleteness::Complete {
                // A provider that ignores the parameter lists other customers too.
                let is_own = |charge: &Result<ObservedCharge, String>| {
                    (charge.as_ref().ok())
                        .is_none_or(|one| one.details.customer.as_deref() == Some(customer))
                };
                let charges = listed.charges.into_iter().map(|one| one.whole);
                return Some(charges.filter(is_own).collect());
            }
            if !matches!(rest, LookUpCompleteness::TooLong(_)) {
                break;
            }
        }
        Some(Err(rest.into_reason()))
    }
}
