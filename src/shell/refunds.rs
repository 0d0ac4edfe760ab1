//! The sheet of charges to give back. The provider is asked about every purchase again; what is in doubt is left out.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::inquiry::{Inquiry, look_up};
use console::effect::ExportFile;
use console::sheet::{Sheet, cell};
use guard::store_error::StoreError;
use payments::ids::RecordId;
use payments::policy::Context;
use payments::time::Now;
use provider::HttpProvider;
use store::postgres::PgStore;
use triage::others::{MOST_OTHERS, Other};
use triage::refunds::{LeftOut, Refund, Refunds};

/// So many purchases are read and asked about at once: one list of the provider answers many.
const AT_ONCE: usize = 50;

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

pub fn sentence(found: &Refunds, others: &[Other]) -> String {
    let more = if others.len() >= MOST_OTHERS {
        " The list was cut: there may be more."
    } else {
        ""
    };
    let (count, doubts) = (found.rows().len(), found.left_out(LeftOut::InDoubt).len());
    let sum = if count == 0 {
        String::new()
    } else {
        format!(", {}", found.sum())
    };
    format!("{count} charges to give back{sum}; {doubts} in doubt are left out.{more}")
}
