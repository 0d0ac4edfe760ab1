//! `unstuck triage ID --lookup` for a provider id that no row stores.

use std::sync::Arc;

use super::find::Refused;
use engine::account::Account;
use engine::find_charge::{FoundCharge, find_charge};
use payments::evidence::Class;
use store::postgres::PgStore;
use triage::case::{Case, Charge, LookupResult, LookupSummary};
use triage::search_term::provider_ids_in;

/// Returns the first charge in the text that a provider knows.
pub(super) async fn find(
    store: &PgStore,
    providers: &[Arc<Account>],
    what: &str,
) -> Result<Option<FoundCharge>, Refused> {
    for id in provider_ids_in(what) {
        let found = Box::pin(find_charge(store, providers, &id)).await;
        if let Some(found) = found.map_err(|error| Refused::NotKnown(error.to_string()))? {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// The charge as a row of a case.
pub(super) fn charge_row(found: &FoundCharge) -> Charge {
    Charge {
        asked_at: Some(found.asked_at),
        ..Charge::from(&found.charge)
    }
}

/// The case of a charge that no row belongs to.
pub(super) fn case_without_rows(found: &FoundCharge, what: &str) -> Case {
    let mut case = Case {
        asked: Some(what.to_owned()),
        now: Some(found.asked_at),
        payments: Some(Vec::new()),
        charges: Some(Vec::new()),
        calibration: Some(found.calibration.clone()),
        lookup: Some(LookupSummary {
            outcome: LookupResult::Found,
            counts_as_proof: false,
        }),
        ..Case::default()
    };
    let charge = &found.charge;
    let is_kept =
        charge.class == Class::Succeeded && charge.money.refunded.is_none_or(|back| back == 0);
    if is_kept && charge.order.is_some() {
        let warning =
            "no payment row has this order, so the charge may belong to another application";
        case.charges = Some(vec![Charge {
            warning: Some(warning.to_owned()),
            ..charge_row(found)
        }]);
    } else {
        case.unattributed.push(charge_row(found));
    }
    case
}
