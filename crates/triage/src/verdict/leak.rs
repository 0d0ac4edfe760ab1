//! Detects keys that are not scoped, where one tenant receives another tenant's response. This is a
//! data leak whether or not anyone was charged.

use std::collections::{BTreeSet, HashMap};

use super::cause::format_optional_time;
use crate::case::{LoggedApiRequest, SupportCase};
use payments::ids::{Key, PaymentId, Scope};

/// Records which scopes (tenants) used each idempotency key, and which scope owns each payment.
struct KeyAndPaymentScopes<'a> {
    payments: HashMap<&'a PaymentId, &'a Scope>,
    /// For each idempotency key, the scopes in which it has an idempotency record, a payment, or a response that was
    /// not a replay.
    stored: HashMap<&'a Key, BTreeSet<&'a Scope>>,
}

/// Describes, in one sentence, the first request that got the response of another scope (tenant).
pub(super) fn describe_cross_tenant_response_leak(case: &SupportCase) -> Option<String> {
    let mut requests: Vec<&LoggedApiRequest> = case.requests.iter().flatten().collect();
    requests.sort_by_key(|request| (request.at, &request.scope, &request.key));
    let users = KeyAndPaymentScopes::from_support_case_evidence(case);
    let sources = case.records.is_some() || case.payments.is_some();
    requests.into_iter().find_map(|request| {
        let scope = request.scope.as_ref()?;
        let from = users.scope_that_owns_response(request).or_else(|| {
            users
                .infer_scope_of_replayed_response(request)
                .filter(|_| sources)
        })?;
        (from != scope).then(|| {
            format!(
                "The request from {scope} at {}{} got a response that belongs to {from}, \
                 because keys were looked up without their scope.",
                format_optional_time(request.at),
                request
                    .key
                    .as_ref()
                    .map_or_default(|key| format!(" with key {key}")),
            )
        })
    })
}

impl<'a> KeyAndPaymentScopes<'a> {
    fn from_support_case_evidence(case: &'a SupportCase) -> Self {
        let mut users = Self {
            payments: HashMap::new(),
            stored: HashMap::new(),
        };
        for row in case.payments.iter().flatten() {
            if let (Some(id), Some(scope)) = (row.id(), &row.scope) {
                users.payments.entry(id).or_insert(scope);
            }
        }
        let records = case
            .records
            .iter()
            .flatten()
            .map(|row| (row.key.as_ref(), row.scope.as_ref()));
        let payments = case
            .payments
            .iter()
            .flatten()
            .map(|row| (row.key.as_ref(), row.scope.as_ref()));
        // The record may have expired since, but an original response shows that it existed.
        let made = |row: &&LoggedApiRequest| {
            row.replayed != Some(true) && row.status.is_some_and(|code| (200..300).contains(&code))
        };
        let requests = case
            .requests
            .iter()
            .flatten()
            .filter(made)
            .map(|row| (row.key.as_ref(), row.scope.as_ref()));
        for (key, scope) in records.chain(payments).chain(requests) {
            if let (Some(key), Some(scope)) = (key, scope) {
                users.stored.entry(key).or_default().insert(scope);
            }
        }
        users
    }

    /// Returns the idempotency scope (the tenant) that owns the response which this request received, if the service
    /// logs it.
    fn scope_that_owns_response(&self, request: &'a LoggedApiRequest) -> Option<&'a Scope> {
        let of_payment = || {
            request
                .answered_payment
                .as_ref()
                .and_then(|of| self.payments.get(of).copied())
        };
        request.answered_scope.as_ref().or_else(of_payment)
    }

    /// Infers the idempotency scope that a replayed response came from, if nothing is stored for the key under the
    /// request's own scope.
    fn infer_scope_of_replayed_response(&self, request: &'a LoggedApiRequest) -> Option<&'a Scope> {
        let stored = self.stored.get(request.key.as_ref()?)?;
        let mine = request
            .scope
            .as_ref()
            .is_some_and(|scope| stored.contains(scope));
        (request.replayed == Some(true) && !mine)
            .then(|| stored.first().copied())
            .flatten()
    }
}
