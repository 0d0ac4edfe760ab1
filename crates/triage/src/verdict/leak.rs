//! Detects keys that are not scoped, where one tenant receives another tenant's response. This is a
//! data leak whether or not anyone was charged.

use std::collections::{BTreeSet, HashMap};

use super::case_facts::CaseFacts;
use super::cause::at;
use crate::case::Request;
use payments::ids::{Key, PaymentId, Scope};

/// The scopes that used each key or own each payment.
struct Users<'a> {
    payments: HashMap<&'a PaymentId, &'a Scope>,
    /// The scopes in which a key has a record, a payment, or a response that was not a replay.
    stored: HashMap<&'a Key, BTreeSet<&'a Scope>>,
}

/// The first leak across scopes, in one sentence.
pub(super) fn find(case_facts: &CaseFacts<'_>) -> Option<String> {
    let mut requests: Vec<&Request> = case_facts.case.requests.iter().flatten().collect();
    requests.sort_by_key(|request| (request.at, &request.scope, &request.key));
    let users = Users::find(case_facts);
    let sources = case_facts.case.records.is_some() || case_facts.case.payments.is_some();
    requests.into_iter().find_map(|request| {
        let scope = request.scope.as_ref()?;
        let from = users
            .logged(request)
            .or_else(|| users.unlogged(request).filter(|_| sources))?;
        (from != scope).then(|| {
            format!(
                "The request from {scope} at {}{} got a response that belongs to {from}, \
                 because keys were looked up without their scope.",
                at(request.at),
                request
                    .key
                    .as_ref()
                    .map(|key| format!(" with key {key}"))
                    .unwrap_or_default(),
            )
        })
    })
}

impl<'a> Users<'a> {
    fn find(case_facts: &CaseFacts<'a>) -> Self {
        let case = case_facts.case;
        let mut users = Self {
            payments: HashMap::new(),
            stored: HashMap::new(),
        };
        for row in case.payments.iter().flatten() {
            if let (Some(id), Some(scope)) = (&row.id, &row.scope) {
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
        let made = |row: &&Request| {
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

    /// Returns the scope that the response belonged to, if the service logs it.
    fn logged(&self, request: &'a Request) -> Option<&'a Scope> {
        let of_payment = || {
            request
                .answered_payment
                .as_ref()
                .and_then(|of| self.payments.get(of).copied())
        };
        request.answered_scope.as_ref().or_else(of_payment)
    }

    /// Infers the owner of a replayed response when nothing is stored under the request's own
    /// scope.
    fn unlogged(&self, request: &'a Request) -> Option<&'a Scope> {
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
