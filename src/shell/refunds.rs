//! The sheet of charges to give back. The provider is asked about every purchase again; what is in doubt is left out.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::inquiry::{Inquiry, look_up};
use console::effect::ExportFile;
use console::sheet::{Sheet, cell};
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::policy::Context;
use payments::time::{Instant, Now};
use provider::HttpProvider;
use store::postgres::PgStore;
use triage::others::{MOST_OTHERS, Other};
use triage::refunds::{LeftOut, Refund, Refunds};
use triage::verdict::Cause;

/// So many purchases are read and asked about at once: one list of the provider answers many.
const AT_ONCE: usize = 50;

/// The other customers that a sheet covers.
pub enum Reach {
    Searched(Vec<Other>),
    /// No query finds them on these tables; the text says why. The sheet then has only the order that was asked for.
    NotSearched(String),
}

impl Reach {
    /// Searches for others with the cause, where there is one and the mapping has the tables for it.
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

/// Judges the purchases of `others`, and that of the customer who asked.
pub async fn find(
    store: &PgStore,
    providers: &[Arc<HttpProvider>],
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
            // A look-up that was stored earlier does not know of a refund since.
            for order in triage.orders.extract_if(.., |_| !inquiry.was_answered()) {
                found.leave_out(LeftOut::InDoubt, &cell(order.order));
            }
            found.add(&case, &triage);
        }
    }
    Ok(found)
}

pub fn sheet(found: &Refunds) -> Sheet {
    let row = |row: &Refund| {
        let Refund {
            provider,
            order,
            back,
        } = row.clone();
        let (amount, currency) = (back.money.amount(), back.money.currency.to_string());
        vec![
            provider.to_string(),
            back.charge.to_string(),
            amount,
            currency,
            row.idempotency_key(),
            cell(order),
            back.why,
        ]
    };
    Sheet::new(
        "refunds",
        "provider,charge,amount,currency,idempotency_key,order,why",
        found.rows().map(row),
    )
}

/// The sheet, and beside it the orders that a person has to look at.
pub fn files(found: &Refunds, now: Now) -> Vec<ExportFile> {
    let doubts = Sheet::new(
        "in-doubt",
        "order",
        found
            .left_out(LeftOut::InDoubt)
            .iter()
            .map(|order| vec![order.clone()]),
    );
    let doubts = doubts.files(now).into_iter().take(doubts.rows.len().min(1));
    sheet(found)
        .files(now)
        .into_iter()
        .take(1)
        .chain(doubts)
        .collect()
}

pub fn sentence(found: &Refunds, reach: &Reach) -> String {
    let more = match reach {
        Reach::Searched(others) if others.len() >= MOST_OTHERS => {
            " The list was cut: there may be more.".to_owned()
        }
        Reach::Searched(_) => String::new(),
        Reach::NotSearched(why) => format!(
            " Only this order was checked. Whether others are affected is NOT KNOWN: {}.",
            why.trim_end_matches('.')
        ),
    };
    let (count, doubts) = (found.rows().len(), found.left_out(LeftOut::InDoubt).len());
    let sum = if count == 0 {
        String::new()
    } else {
        format!(", {}", found.sum())
    };
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} charge{plural} to give back{sum}; {doubts} in doubt are left out.{more}")
}
