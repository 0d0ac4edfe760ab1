//! Finds the operation that a person means by a payment's id. Tenants that number their own payments share such ids.

use std::collections::BTreeSet;

use crate::cli::out::Failure;
use engine::act::session::OperatorSession;
use payments::ids::{PaymentId, RecordId, Scope};
use triage::search_term::SearchTerm;

#[derive(Debug, thiserror::Error)]
pub enum UnclearPayment {
    #[error("the database has no payment {0} in the scope {1}")]
    NotInScope(PaymentId, Scope),
    #[error("{0} may mean {choices}. Name one of them by its scope and its key", choices = .1.join(" or "))]
    Several(PaymentId, Vec<String>),
}

/// Returns the payment's idempotency record, or else the id of a payment without a record.
pub async fn resolve(
    session: &OperatorSession,
    payment: &PaymentId,
    scope: Option<&Scope>,
) -> Result<Result<RecordId, UnclearPayment>, Failure> {
    let store = &session.store;
    let keyless = RecordId::new(RecordId::PAYMENT_SCOPE, payment.as_str());
    let term = SearchTerm::Id(payment.to_string());
    let matches = store.search_payments(&term).await?.into_iter();
    let own = matches.filter(|found| found.payment.as_ref() == Some(payment));
    let mut ids: BTreeSet<RecordId> = own.map(|found| found.id).collect();
    if let Some(scope) = scope {
        for id in ids.clone() {
            let record = store.load_record_with_history(&id).await?;
            let tenant = record.and_then(|record| record.detail.rows.tenant);
            if id.scope != *scope && tenant.is_none_or(|tenant| tenant.as_str() != scope.as_str()) {
                ids.remove(&id);
            }
        }
    }
    if ids.len() > 1 {
        let choices = ids.iter().map(|id| format!("{} {}", id.scope, id.key));
        return Ok(Err(UnclearPayment::Several(
            payment.clone(),
            choices.collect(),
        )));
    }
    Ok(match (ids.pop_first(), scope) {
        (Some(id), _) => Ok(id),
        (None, None) => Ok(keyless),
        (None, Some(scope)) => Err(UnclearPayment::NotInScope(payment.clone(), scope.clone())),
    })
}
