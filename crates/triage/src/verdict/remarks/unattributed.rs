//! Lists the charges whose ids match no payment.

use super::remark::Remark;
use crate::case::Charge;
use crate::verdict::cause::format_optional_time;
use crate::verdict::conclude::Ticket;
use payments::balance::Role;

/// The maximum number of unattributed charges that are listed. The rest are only counted.
const MAX_LISTED_CHARGES: usize = 5;

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let possible: Vec<_> = ticket.balance.with_role(Role::Possible).collect();
    let is_possible = |row: &Charge| {
        possible
            .iter()
            .any(|entry| entry.charge.provider_ref == row.observed.provider_ref)
    };
    let case = ticket.evidence.case;
    let mut charges: Vec<&Charge> = case.unattributed_to_show().collect();
    charges.sort_by_cached_key(|row| {
        let charge = &row.observed;
        (
            !is_possible(row),
            charge.is_unpaid(),
            charge.created_at,
            row.id(),
        )
    });
    let named = charges.iter().take(MAX_LISTED_CHARGES).map(|row| {
        let conclusion = if is_possible(row) {
            "The charge may belong to this customer or to anyone else."
        } else if row.observed.is_unpaid() {
            "No money was charged."
        } else {
            "The charge's amount differs from this order's."
        };
        format!("{} {conclusion}", describe(row))
    });
    let more = charges.len().saturating_sub(MAX_LISTED_CHARGES);
    let more = (more > 0).then(|| format!("There are {more} more unattributed charges."));
    let others = match case.unattributed.len() - charges.len() {
        0 => None,
        1 => Some("Another person's charge of that time is not shown.".to_owned()),
        count => Some(format!(
            "{count} charges that other people made at that time are not shown."
        )),
    };
    named
        .chain(more)
        .chain(others)
        .map(Remark::detail)
        .collect()
}

/// Describes a provider charge that matches no payment: its id, amount, time and state.
pub(crate) fn describe(charge: &Charge) -> String {
    let amount = charge
        .money_of(charge.amount())
        .map_or_else(|| "an unknown amount".to_owned(), |money| money.to_string());
    let order = charge.observed.order.as_ref().map_or_else(
        || "no order".to_owned(),
        |order| format!("order {order}, which no payment has"),
    );
    format!(
        "Charge {} of {amount} at {} ({}) is unattributed: no payment stores its id, and the \
         charge names {order}.",
        charge.id().map_or("without an id", |id| id.as_str()),
        format_optional_time(charge.observed.created_at),
        charge.observed.class,
    )
}
