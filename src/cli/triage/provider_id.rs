//! `unstuck triage ID --lookup` for a provider id that no row stores.

use std::sync::Arc;

use super::find::TriageSearchError;
use engine::account::ProviderAccountContext;
use engine::find_charge::{FoundCharge, find_charge};
use payments::evidence::ChargeStatusClass;
use store::postgres::PgStore;
use triage::case::{Charge, ProviderLookupResult, ProviderLookupSummary, SupportCase};
use triage::search_term::extract_provider_ids;

/// Returns the first charge in the text that a provider knows.
pub(super) async fn find_charge_named_in_text(
    store: &PgStore,
    providers: &[Arc<ProviderAccountContext>],
    what: &str,
) -> Result<Option<FoundCharge>, TriageSearchError> {
    for id in extract_provider_ids(what) {
        let found = Box::pin(find_charge(store, providers, &id)).await;
        if let Some(found) =
            found.map_err(|error| TriageSearchError::NotKnown(error.to_string()))?
        {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// Converts a charge that was found at the provider into a charge of a support case.
pub(super) fn provider_charge_to_case_charge(found: &FoundCharge) -> Charge {
    Charge {
        asked_at: Some(found.asked_at),
        ..Charge::from(&found.charge)
    }
}

/// Builds the support case for a provider charge that matches no row in our database.
pub(super) fn case_for_unmatched_charge(found: &FoundCharge, what: &str) -> SupportCase {
    let mut case = SupportCase {
        asked: Some(what.to_owned()),
        now: Some(found.asked_at),
        payments: Some(Vec::new()),
        charges: Some(Vec::new()),
        calibration: Some(found.calibration.clone()),
        lookup: Some(ProviderLookupSummary {
            outcome: ProviderLookupResult::Found,
            counts_as_proof: false,
        }),
        ..SupportCase::default()
    };
    let charge = &found.charge;
    let is_kept = charge.class == ChargeStatusClass::Succeeded
        && charge.money.refunded.is_none_or(|back| back == 0);
    let warning = match &found.payment_of_customer {
        Some(payment) => Some(format!(
            "no payment row stores this charge, but payment {payment} is of the same customer"
        )),
        None => charge.order.as_ref().map(|_| {
            "no payment row has this order, so the charge may belong to another application"
                .to_owned()
        }),
    };
    if is_kept && warning.is_some() {
        case.charges = Some(vec![Charge {
            warning,
            ..provider_charge_to_case_charge(found)
        }]);
    } else {
        case.unattributed
            .push(provider_charge_to_case_charge(found));
    }
    case
}
