//! Finds the duplicate charges that should be refunded. Every purchase is looked up at the provider
//! again, and uncertain cases are left out.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::inquiry::{Inquiry, look_up};
use crate::account::Account;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::policy::Context;
use payments::time::Instant;
use store::postgres::PgStore;
use triage::others::Other;
use triage::refunds::{LeftOut, Refunds};
use triage::verdict::Cause;

/// The number of purchases that are looked up together, so that they can share one list of charges.
const AT_ONCE: usize = 50;

/// The result of searching for other customers who were affected by the same cause and may also
/// need a refund.
pub enum OtherCustomers {
    Searched(Vec<Other>),
    /// The search was not possible, for the given reason. Only the requested order is then checked
    /// for refunds.
    NotSearched(String),
}

impl OtherCustomers {
    /// Searches for other customers who were affected by the same cause, if the cause is known and
    /// the necessary tables are mapped.
    pub async fn search(
        store: &PgStore,
        cause: Option<Cause>,
        since: Instant,
    ) -> Result<Self, StoreError> {
        let Some(cause) = cause.filter(|cause| *cause != Cause::Unknown) else {
            return Ok(Self::NotSearched("the cause is not known".to_owned()));
        };
        match store.others(cause, since).await {
            Ok(others) => Ok(Self::Searched(others)),
            Err(StoreError::CannotAnswer { why }) => Ok(Self::NotSearched(why)),
            Err(error) => Err(error),
        }
    }

    pub fn others(&self) -> &[Other] {
        match self {
            Self::Searched(others) => others,
            Self::NotSearched(_) => &[],
        }
    }
}

/// Checks the purchase `asked` and each purchase in `others` for double charges, and collects the
/// refunds that are due.
pub async fn find(
    store: &PgStore,
    providers: &[Arc<Account>],
    context: &Context,
    others: &[Other],
    asked: &RecordId,
) -> Result<Refunds, StoreError> {
    let mut found = Refunds::default();
    for other in others.iter().filter(|other| other.id.is_none()) {
        found.leave_out(
            LeftOut::InDoubt,
            other
                .provider_ref
                .as_ref()
                .map_or("-", |charge| charge.as_str()),
        );
    }
    let ids: BTreeSet<RecordId> = others
        .iter()
        .filter_map(|other| other.id.clone())
        .chain([asked.clone()])
        .collect();
    for some in Vec::from_iter(ids).chunks(AT_ONCE) {
        let mut inquiries = Vec::new();
        for id in some {
            match Inquiry::read(store, std::slice::from_ref(id)).await? {
                Some(inquiry) => inquiries.push(inquiry),
                None => found.leave_out(LeftOut::InDoubt, id.key.as_str()),
            }
        }
        look_up(
            store,
            providers,
            &context.operator,
            &mut inquiries,
            &mut Vec::new(),
        )
        .await;
        for inquiry in &inquiries {
            let (case, mut triage) = inquiry.answer(context);
            // An older, stored look-up would miss a refund that was made since.
            for order in triage.orders.extract_if(.., |_| !inquiry.was_answered()) {
                let name = order.order.as_ref().map_or("", |order| order.as_str());
                found.leave_out(LeftOut::InDoubt, name);
            }
            found.add(&case, &triage);
        }
    }
    Ok(found)
}
