//! Finds the operation that a person means by a payment's id, as our screens or a spreadsheet have written it. Tenants
//! that number their own payments share such ids.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::out::Failure;
use engine::act::session::OperatorSession;
use payments::ids::{PaymentId, RecordId, Scope};
use settlement::ids::undo_formatting;
use store::operations::names::PaymentOperation;

#[derive(Debug, Clone, Copy)]
pub struct TypedPayment<'a> {
    pub id: &'a str,
    pub scope: Option<&'a Scope>,
}

#[derive(Debug, thiserror::Error)]
pub enum UnclearPayment {
    #[error("the database has no payment {0}")]
    Unknown(String),
    #[error("the database has no payment {0} in the scope {1}")]
    NotInScope(String, Scope),
    #[error("{0} may mean {choices}. Name one of them by its scope and its key", choices = .1.join(" or "))]
    Several(String, Vec<String>),
}

/// One way to read a typed id. A number with a separator may stand for several ids.
struct Reading<'a> {
    ids: Vec<String>,
    scope: Option<&'a str>,
}

/// The payments that some typed ids may mean, by their ids.
pub struct PaymentIndex(BTreeMap<PaymentId, Vec<PaymentOperation>>);

impl<'a> TypedPayment<'a> {
    /// Returns the readings, the most literal one first. Screens write `payment/ID` and `payment/TENANT/ID`.
    fn readings(self) -> Vec<Reading<'a>> {
        let scope = self.scope.map(Scope::as_str);
        let bare = self.id.strip_prefix(RecordId::PAYMENT_SCOPE);
        let bare = bare.and_then(|rest| rest.strip_prefix(['/', ' ']));
        let bare = bare.unwrap_or(self.id);
        let mut names = vec![(scope, self.id), (scope, bare)];
        if let Some((tenant, id)) = bare.rsplit_once('/')
            && scope.is_none_or(|named| named == tenant)
        {
            names.push((Some(tenant), id));
        }
        let mut readings = Vec::new();
        for (scope, id) in names {
            for ids in [vec![id.to_owned()], undo_formatting(id)] {
                readings.push(Reading { ids, scope });
            }
        }
        readings
    }
}

impl PaymentIndex {
    pub async fn read(
        session: &OperatorSession,
        typed: &[TypedPayment<'_>],
    ) -> Result<Self, Failure> {
        let readings = typed.iter().flat_map(|payment| payment.readings());
        let ids: BTreeSet<String> = readings.flat_map(|reading| reading.ids).collect();
        let mut by_id: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for found in session.store.operations_of_payments(ids).await? {
            by_id.entry(found.payment.clone()).or_default().push(found);
        }
        Ok(Self(by_id))
    }

    /// Returns the payment's idempotency record, or else the id of a payment without a record.
    pub fn resolve(&self, typed: TypedPayment<'_>) -> Result<RecordId, UnclearPayment> {
        let id = typed.id.to_owned();
        let mut is_in_other_scope = false;
        for reading in typed.readings() {
            let ids = reading.ids.iter().map(PaymentId::new);
            let all: Vec<_> = ids.filter_map(|id| self.0.get(&id)).flatten().collect();
            let own = all.iter().filter(|found| reading.is_in_scope(found));
            let own: BTreeSet<&RecordId> = own.map(|found| &found.id).collect();
            if own.len() > 1 {
                let choices = own.iter().map(|id| format!("{} {}", id.scope, id.key));
                return Err(UnclearPayment::Several(id, choices.collect()));
            }
            if let Some(only) = own.first() {
                return Ok((*only).clone());
            }
            is_in_other_scope |= !all.is_empty();
        }
        Err(match typed.scope {
            Some(scope) if is_in_other_scope => UnclearPayment::NotInScope(id, scope.clone()),
            Some(_) | None => UnclearPayment::Unknown(id),
        })
    }
}

impl Reading<'_> {
    fn is_in_scope(&self, found: &PaymentOperation) -> bool {
        let Some(scope) = self.scope else {
            return true;
        };
        let mut spellings = undo_formatting(scope);
        spellings.push(scope.to_owned());
        spellings.iter().any(|scope| {
            found.id.scope.as_str() == scope
                || found
                    .tenant
                    .as_ref()
                    .is_some_and(|own| own.as_str() == scope)
        })
    }
}
