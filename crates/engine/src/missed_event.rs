//! Finds the provider's webhook event that the payment service has missed, so that it can be
//! resent.

use payments::application::FinishViaApplicationConfig;
use payments::evidence::{ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge};
use payments::query::ProviderLookUpQuery;
use payments::record::{RecordDetail, RecordStatus};
use payments::terms::ResumeExecutor;
use provider::HttpProvider;
use store::postgres::PgStore;

/// Adds the id of the missed webhook event to a look-up result. This applies only to an unfinished
/// payment with exactly one successful charge, which the payment service has to record itself.
///
/// The event is only advice. Failing to find it never changes what the look-up says about money.
pub async fn add_missed_webhook_event(
    store: &PgStore,
    provider: &HttpProvider,
    detail: &RecordDetail,
    evidence: &mut Evidence,
) {
    let application = detail.terms.application.as_deref();
    let is_wanted = detail.record.status == RecordStatus::Processing
        && detail.terms.adopt == ResumeExecutor::Service
        && application.is_none_or(FinishViaApplicationConfig::needs_webhook_event);
    let query = ProviderLookUpQuery::for_idempotency_record(detail, evidence.operator.clone());
    let Some(charge) = sole_paid_charge(evidence).filter(|_| is_wanted) else {
        return;
    };
    let Ok(sent) = store
        .translate_to_provider_ids(&[query], &provider.charge_fields_holding_our_ids())
        .await
    else {
        return;
    };
    let account = sent.first().and_then(|query| query.account.as_ref());
    let kind = application.and_then(|application| application.event.as_deref());
    charge.details.event = Box::pin(provider.find_event_to_resend(charge, kind, account)).await;
}

fn sole_paid_charge(evidence: &mut Evidence) -> Option<&mut ObservedCharge> {
    let LookupOutcome::Found { observed, .. } = &mut evidence.outcome else {
        return None;
    };
    let is_paid = |hit: &&mut ObservedCharge| {
        hit.class == ChargeStatusClass::Succeeded && !hit.is_matched_only_by_amount_and_time()
    };
    let mut paid = observed.iter_mut().filter(is_paid);
    paid.next().filter(|_| paid.next().is_none())
}
