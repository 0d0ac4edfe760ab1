//! Finds the other charges of a ticket's payer. Nothing about the payer is saved.

use std::sync::Arc;

use super::inquiry::SupportCaseData;
use crate::account::ProviderAccountContext;
use crate::clock;
use crate::service_store::ServiceStore;
use monitor::store_error::StoreError;
use payments::balance::{LOOK_ALIKE_WITHIN, PAYER_HISTORY};
use payments::evidence::{Evidence, ObservedCharge};
use payments::ids::{PaymentId, RecordId};
use payments::payment::PaymentStatus;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::gap;
use provider::HttpProvider;
use store::RecordUse;
use triage::candidates::MatchedField;
use triage::case::{Charge, PayerCharges};
use triage::search_term::SearchTerm;

/// Finds out what else the payer of a case has paid, at the provider and in our rows.
pub async fn list_charges_of_payer(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    inquiry: &SupportCaseData,
) -> PayerCharges {
    let mut payer = Box::pin(list_at_provider(store, providers, inquiry)).await;
    match Box::pin(find_recorded_alike(store, inquiry)).await {
        Ok(payments) => payer.recorded_alike = payments,
        Err(error) => payer.unanswered = Some(error.to_string()),
    }
    payer
}

/// The statement that reads a case finds a row's look-alikes. A charge without a row has only its payer's address.
async fn find_recorded_alike(
    store: &ServiceStore,
    inquiry: &SupportCaseData,
) -> Result<Vec<PaymentId>, StoreError> {
    let untied = inquiry.keys.iter().find_map(|key| {
        let id = key.id.as_charge()?;
        let mut charges = key.asked.iter().flat_map(Evidence::charges);
        let charge = charges.find(|charge| charge.is_known_by_id(&id) && charge.order.is_none())?;
        Some((
            charge.details.email.clone()?,
            charge.kept()?,
            charge.made_at()?,
        ))
    });
    let Some((address, money, at)) = untied.filter(|_| store.knows_addresses()) else {
        return Ok(Vec::new());
    };
    let mut rows = store.search_payments(&SearchTerm::Hint(address)).await?;
    rows.retain(|row| {
        row.money.as_ref() == Some(&money)
            && (row.at).is_some_and(|then| gap(at, then) <= LOOK_ALIKE_WITHIN)
    });
    let ids: Vec<RecordId> = rows.into_iter().map(|row| row.id).collect();
    let rows = store.load_records(&ids, RecordUse::OwnRows).await?;
    let records = rows.into_iter().flatten().map(|row| row.detail.record);
    let paid = records.filter(|record| record.payment_status == Some(PaymentStatus::Succeeded));
    Ok(paid.filter_map(|record| record.payment).collect())
}

/// Lists the charges of the customer who paid the newest charge that the case's lookups have just found.
async fn list_at_provider(
    store: &ServiceStore,
    providers: &[Arc<ProviderAccountContext>],
    inquiry: &SupportCaseData,
) -> PayerCharges {
    let own =
        (inquiry.keys.iter()).filter(|key| !inquiry.case.is_key_of_customers_other_order(&key.id));
    let found = own.flat_map(|key| {
        key.asked.iter().flat_map(move |evidence| {
            let charges = evidence.charges().iter();
            charges.map(move |charge| (key, evidence, charge))
        })
    });
    let paid = found.filter(|(.., charge)| {
        charge.holds_money()
            && charge.details.found_by.is_matched_by_id()
            && charge.details.customer.is_some()
    });
    let Some((key, evidence, charge)) = paid.max_by_key(|(.., charge)| charge.made_at()) else {
        return PayerCharges::default();
    };
    let account = providers
        .iter()
        .find(|one| *one.name() == evidence.provider);
    let (Some(account), Some(customer), Some(at)) =
        (account, &charge.details.customer, charge.made_at())
    else {
        return PayerCharges::default();
    };
    let now = clock::now().0;
    let periods = [
        TimeWindow {
            from: PAYER_HISTORY.before(at),
            to: now.max(at),
        },
        TimeWindow {
            from: LOOK_ALIKE_WITHIN.before(at),
            to: LOOK_ALIKE_WITHIN.after(at),
        },
    ];
    let provider = account.provider();
    let links = provider.charge_fields_holding_our_ids();
    let query = (key.record.as_ref()).map(|record| {
        ProviderLookUpQuery::for_idempotency_record(&record.detail, evidence.operator.clone())
    });
    let sent = store
        .translate_to_provider_ids(query.as_slice(), &links)
        .await;
    let within = sent.unwrap_or_default().pop().and_then(|sent| sent.account);
    let listed = async |mut charges: Vec<ObservedCharge>| {
        charges.retain(|one| one.class.has_ever_moved_money());
        let tied = store.attribute_charges_to_rows(&mut charges, &links).await;
        tied.map(|_| charges).map_err(|error| error.to_string())
    };
    let charges = match provider
        .list_charges_of_customer(customer, &periods, within.as_ref())
        .await
    {
        None => return PayerCharges::default(),
        Some(Ok(charges)) => listed(charges).await,
        Some(Err(why)) => Err(why),
    };
    let charges = match charges {
        Ok(charges) => charges,
        Err(why) => {
            return PayerCharges {
                unanswered: Some(why),
                ..PayerCharges::default()
            };
        }
    };
    // That no row stores a charge means something only in a shop whose rows store these ids.
    let stores_ids = charges.iter().any(|one| !one.details.stored_by.is_empty());
    let has_no_row = |one: &&ObservedCharge| {
        stores_ids
            && one.details.stored_by.is_empty()
            && one.order.is_none()
            && one.reference.is_none()
            && one.made_at() > Some(at)
    };
    PayerCharges {
        without_row: (charges.iter().filter(has_no_row))
            .map(|one| one.provider_ref.clone())
            .collect(),
        charges: (charges.into_iter())
            .map(|charge| Charge::looked_up(charge, now))
            .collect(),
        ..PayerCharges::default()
    }
}

/// Returns a payment of the customer of a charge that has no row: one that stores the customer's id, or else one that
/// stores another of the customer's charges.
pub(crate) async fn find_payment_of_customer(
    store: &ServiceStore,
    provider: &HttpProvider,
    charge: &ObservedCharge,
) -> Result<Option<PaymentId>, StoreError> {
    let (Some(customer), Some(at)) = (&charge.details.customer, charge.made_at()) else {
        return Ok(None);
    };
    let rows = store
        .search_payments(&SearchTerm::Id(customer.clone()))
        .await?;
    if let Some(row) = rows
        .into_iter()
        .find(|row| row.field == MatchedField::Customer)
    {
        return Ok(row.payment);
    }
    let history = [TimeWindow {
        from: PAYER_HISTORY.before(at),
        to: at,
    }];
    let listed = provider
        .list_charges_of_customer(customer, &history, None)
        .await;
    // Without the list the charge stays unattributed, which claims nothing.
    let mut earlier = listed.and_then(Result::ok).unwrap_or_default();
    let links = provider.charge_fields_holding_our_ids();
    store
        .attribute_charges_to_rows(&mut earlier, &links)
        .await?;
    let mut rows = earlier.into_iter().flat_map(|one| one.details.stored_by);
    Ok(rows.next().map(|row| row.payment))
}
