//! Finds the discrepancies of a purchase, by comparing each row with its charges, and the order with both.

use std::collections::{HashMap, HashSet};

use super::count::Count;
use super::{
    Charged, Discrepancy, Doubt, DoubtKind, Entry, Ledger, ORDER_UPDATE_GRACE, Role, Row,
    RowReading, ShortPayment,
};
use crate::evidence::ChargeStatusClass;
use crate::finding::FindingKind;
use crate::money::Money;
use crate::record::{OrderState, PaymentRowState};
use crate::time::{Instant, Seconds};

/// A charge that is recorded as paid, although its order is not served.
pub(super) struct PaidWithoutOrder<'a> {
    entry: &'a Entry,
    row: &'a Row,
    /// The end of the time that the application has to update the order, if that is still ahead.
    pub update_due_at: Option<Instant>,
}

impl<'a> Ledger<'a> {
    pub(super) fn discrepancies(&self, count: &Count, doubts: &[Doubt]) -> Vec<Discrepancy> {
        let mut all = Vec::new();
        all.extend(self.counted().filter_map(|entry| self.dispute(entry)));
        all.extend(self.double_charges());
        for entry in self.whole_payments(count) {
            all.extend(self.compare_with_row(entry));
        }
        for parts in &count.parts {
            all.extend(self.compare_parts(parts));
        }
        all.extend(self.unexplained_charges(count));
        all.extend(self.charge_above_total(count));
        all.extend(self.unrecognised_second_charge(count));
        all.extend(self.paid_rows_without_money(doubts));
        all.extend(self.refund_discrepancies(count));
        all.extend(self.hold_discrepancies());
        all.extend(self.unserved_order());
        all.sort_by_key(|found| found.kind.state().urgency());
        match self.merge_wrong_stored_charge(&all) {
            Some(merged) => vec![merged],
            None => all,
        }
    }

    /// Returns the counted charges that are not parts of one payment.
    pub(super) fn whole_payments(&self, count: &Count) -> Vec<&'a Entry> {
        let parts: HashSet<usize> = count.parts.iter().flatten().copied().collect();
        self.counted()
            .filter(|entry| !parts.contains(&entry.index))
            .collect()
    }

    fn entries_at(&self, indexes: &[usize]) -> Vec<&'a Entry> {
        let entries = indexes.iter().filter_map(|index| self.entries.get(*index));
        entries.collect()
    }

    /// Returns the end of a grace period, unless it is over.
    pub(super) fn end_if_ahead(&self, began: Option<Instant>, grace: Seconds) -> Option<Instant> {
        let end = grace.after(began?);
        (self.now? < end).then_some(end)
    }

    fn dispute(&self, entry: &Entry) -> Option<Discrepancy> {
        let row = self.row(entry.row);
        let is_booked = row.is_some_and(|row| row.state == PaymentRowState::Refunded);
        let status = entry.charge.status();
        let (kind, what) = if status == ChargeStatusClass::Disputed {
            (
                FindingKind::Disputed,
                "the customer has disputed its charge",
            )
        } else if status == ChargeStatusClass::ChargedBack && !is_booked {
            let what = "its charge was charged back to the customer";
            (FindingKind::ChargedBack, what)
        } else {
            return None;
        };
        let subject = row.map_or_else(|| "the order was charged".to_owned(), Row::says);
        let money = entry.charge.captured_or_requested();
        Some(entry.report(kind, money, format!("{subject}, but {what}")))
    }

    fn double_charges(&self) -> Vec<Discrepancy> {
        let Some(paying) = self.paying().next() else {
            return Vec::new();
        };
        let keep = &paying.charge.provider_ref;
        let mut found = Vec::new();
        for entry in self.counted() {
            // A charge whose refund is on its way must not be refunded again.
            if entry.role != Role::Extra || entry.charge.is_being_refunded_in_full() {
                continue;
            }
            let detail = if entry.charge.details.is_payout {
                format!("{keep} has already paid this out, and a payout cannot be refunded")
            } else {
                format!("the order is already paid by {keep}")
            };
            let money = entry.charge.kept();
            found.push(entry.report(FindingKind::ChargedTwice, money, detail));
        }
        found
    }

    /// Compares a charge that holds money with the row that records it, if one does.
    fn compare_with_row(&self, entry: &Entry) -> Option<Discrepancy> {
        let charge = &entry.charge;
        if !matches!(entry.role, Role::Pays | Role::Verification) {
            return None;
        }
        let Some(row) = self.row(entry.booked_by) else {
            return self.not_recorded(entry);
        };
        if row.state != PaymentRowState::Paid || charge.is_being_refunded_in_full() {
            return None;
        }
        let (ours, captured) = (row.money.as_ref()?, charge.captured()?);
        // The provider may have added tax or taken off a discount.
        if *ours == captured || charge.due_for_price(ours) == captured {
            return None;
        }
        // Some applications reduce the row's amount when they refund a part.
        if charge.kept().as_ref() == Some(ours) {
            return None;
        }
        // The rest may have been paid in another way.
        let is_short = charge.requested().as_ref() == Some(ours) && captured.minor < ours.minor;
        if is_short && self.purchase.terms.short_payment == ShortPayment::Accepted {
            return None;
        }
        let detail = format!(
            "{}, but for {ours}, while the provider charged {captured}",
            row.says()
        );
        Some(entry.report(FindingKind::OtherAmount, Some(captured), detail))
    }

    fn not_recorded(&self, entry: &Entry) -> Option<Discrepancy> {
        if !self.purchase.terms.has_payment_rows || entry.charge.is_being_refunded_in_full() {
            return None;
        }
        let detail = match self.nearest_row(entry) {
            Some(row) if row.was_paid() => {
                format!("{} is paid, but not by this charge", row.name())
            }
            Some(row) if row.is_only_a_charge() => {
                "no payment in our database has this charge's id, reference or order".to_owned()
            }
            Some(row) => format!("{} is not paid in our database", row.name()),
            None => "our database has no payment for this charge".to_owned(),
        };
        let money = entry.charge.captured();
        Some(entry.report(FindingKind::NotRecorded, money, detail))
    }

    /// Returns the row that a message about an unrecorded charge names.
    pub(super) fn nearest_row(&self, entry: &Entry) -> Option<&'a Row> {
        if let Some(own) = self.row(entry.row) {
            return Some(own);
        }
        let rows = &self.purchase.rows;
        rows.iter().find(|row| row.is_open()).or(rows.last())
    }

    /// Compares the parts of one payment, as a whole, with the paid row among theirs.
    fn compare_parts(&self, parts: &[usize]) -> Vec<Discrepancy> {
        let parts = self.entries_at(parts);
        for part in &parts {
            if let Some(row) = self.row(part.booked_by) {
                return Vec::from_iter(self.compare_sum(&parts, part, row));
            }
        }
        let unrecorded = parts.iter().filter_map(|part| self.not_recorded(part));
        unrecorded.collect()
    }

    fn compare_sum(&self, parts: &[&Entry], recorded: &Entry, row: &Row) -> Option<Discrepancy> {
        let ours = row.money.as_ref()?;
        let captured = sum_minor(parts.iter().filter_map(|part| part.charge.captured()));
        let kept = sum_minor(parts.iter().filter_map(|part| part.charge.kept()));
        let is_accepted = self.purchase.terms.short_payment == ShortPayment::Accepted;
        if ours.minor == captured || ours.minor == kept || is_accepted {
            return None;
        }
        let captured = Money::new(captured, ours.currency.code());
        let detail = format!(
            "{}, but for {ours}, while the provider charged {captured} in {} parts",
            row.says(),
            parts.len()
        );
        Some(recorded.report(FindingKind::OtherAmount, Some(captured), detail))
    }

    fn unexplained_charges(&self, count: &Count) -> Option<Discrepancy> {
        let Charged::Unclear(what) = count.charged else {
            return None;
        };
        let newest = self
            .entries_at(&count.unclear)
            .into_iter()
            .max_by_key(|entry| (entry.charge.made_at(), &entry.charge.provider_ref))?;
        let detail = format!("the order has several payments. Check {what}");
        let money = newest.charge.kept();
        Some(newest.report(FindingKind::SeveralCharges, money, detail))
    }

    fn charge_above_total(&self, count: &Count) -> Option<Discrepancy> {
        if !count.misses_total || count.charged != Charged::Once {
            return None;
        }
        let entry = self.paying().find(|entry| entry.booked_by.is_some())?;
        let (total, kept) = (self.purchase.total.as_ref()?, entry.charge.kept()?);
        let detail = format!("the order's total is {total}, but the provider charged {kept}");
        Some(entry.report(FindingKind::OtherAmount, Some(kept), detail))
    }

    /// Finds a charge beside a paid row whose status the adapter does not list. Waiting would never tell if it took money.
    fn unrecognised_second_charge(&self, count: &Count) -> Option<Discrepancy> {
        if !self.purchase.has_row_in(PaymentRowState::Paid) || count.charged.is_twice() {
            return None;
        }
        let entry = self.counted().find(|entry| {
            entry.booked_by.is_none() && entry.charge.status() == ChargeStatusClass::Unrecognised
        })?;
        let detail = format!(
            "the order is paid, and the status of this charge is not known ({}). Check it at the provider",
            entry.charge.raw
        );
        Some(entry.report(
            FindingKind::SeveralCharges,
            entry.charge.requested(),
            detail,
        ))
    }

    /// Finds the paid rows that were read, and whose charge is unknown to the provider or took no money.
    fn paid_rows_without_money(&self, doubts: &[Doubt]) -> Vec<Discrepancy> {
        // That no charge was seen means nothing while one may have been missed.
        let may_lack_charge = doubts
            .iter()
            .any(|doubt| doubt.kind <= DoubtKind::Unsearched);
        let is_absence_proven = self.purchase.coverage.basis.is_some() && !may_lack_charge;
        let mut known_ids = HashSet::new();
        let mut best_of_row: HashMap<usize, &Entry> = HashMap::new();
        for entry in self.counted() {
            known_ids.insert(&entry.charge.provider_ref);
            known_ids.extend(&entry.charge.aliases);
            let Some(row) = entry.row else { continue };
            let best = best_of_row.entry(row).or_insert(entry);
            if rank_as_payment(best) < rank_as_payment(entry) {
                *best = entry;
            }
        }

        let mut found = Vec::new();
        for (index, row) in self.purchase.rows.iter().enumerate() {
            let is_free = row.money.as_ref().is_some_and(|money| money.minor == 0);
            if !row.was_paid() || row.reading != RowReading::Read || is_free {
                continue;
            }
            if let Some(id) = &row.provider_ref
                && !known_ids.contains(id)
            {
                let but = format!("the provider does not know {id}");
                found.push(row.report(index, FindingKind::UnknownId, &but));
            } else if let Some(entry) = best_of_row.get(&index) {
                found.extend(unsuccessful_charge(row, entry));
            } else if row.state == PaymentRowState::Paid && is_absence_proven {
                let but = "the provider has no charge for it";
                found.push(row.report(index, FindingKind::NotCharged, but));
            }
        }
        found
    }

    pub(super) fn paid_without_order(&self) -> Option<PaidWithoutOrder<'a>> {
        let state = self.purchase.order_state;
        if state == OrderState::Served {
            return None;
        }
        for entry in self.counted() {
            let Some(row) = self.row(entry.booked_by) else {
                continue;
            };
            let charge = &entry.charge;
            // A shop may keep a fee when it cancels an order.
            let is_fee = state == OrderState::Cancelled && charge.refunded_minor() > 0;
            if entry.role == Role::Pays
                && charge.status() == ChargeStatusClass::Succeeded
                && row.state == PaymentRowState::Paid
                && !is_fee
            {
                let mut paid_at = row.changed_at.or(row.created_at);
                if row.books.changes_by_day {
                    // A date does not say when in its day the row was paid, and the charge does.
                    paid_at = charge.made_at().or(paid_at);
                }
                return Some(PaidWithoutOrder {
                    entry,
                    row,
                    update_due_at: self.end_if_ahead(paid_at, ORDER_UPDATE_GRACE),
                });
            }
        }
        None
    }

    fn unserved_order(&self) -> Option<Discrepancy> {
        let paid = self.paid_without_order()?;
        if paid.update_due_at.is_some() {
            return None;
        }
        let order = match self.purchase.order_state {
            OrderState::Served => return None,
            OrderState::Waiting => "is not paid",
            OrderState::Cancelled => "is cancelled",
            OrderState::Missing => "does not exist",
        };
        let detail = format!("{}, but its order {order}", paid.row.says());
        let money = paid.entry.charge.kept();
        Some(paid.entry.report(FindingKind::NoOrder, money, detail))
    }

    /// Reports one discrepancy in place of two if a row stores a charge without money, and the only other charge has
    /// paid the row's amount.
    fn merge_wrong_stored_charge(&self, all: &[Discrepancy]) -> Option<Discrepancy> {
        let (unrecorded, stored) = match all {
            [first, second] if first.kind == FindingKind::NotRecorded => (first, second),
            [first, second] if second.kind == FindingKind::NotRecorded => (second, first),
            _ => return None,
        };
        let paying = self.entries.get(unrecorded.entry?)?;
        let row = self.row(stored.row)?;
        let is_empty = matches!(stored.kind, FindingKind::NotCharged | FindingKind::Refunded)
            && !self.entries.get(stored.entry?)?.charge.holds_money();
        let is_paid =
            paying.role == Role::Pays && (row.money.is_none() || row.money == paying.charge.kept());
        if !is_empty || !is_paid {
            return None;
        }
        Some(Discrepancy {
            kind: FindingKind::OtherCharge,
            detail: format!(
                "this charge paid the order, but {} stores {}, which charged nothing",
                row.name(),
                row.provider_ref.as_ref()?
            ),
            ..unrecorded.clone()
        })
    }
}

/// Of a row's charges, the one that it records comes first, and then any that may have taken money.
fn rank_as_payment(entry: &Entry) -> impl Ord + use<> {
    (entry.booked_by.is_some(), !entry.charge.is_unpaid())
}

/// Reports a paid row whose charge took no money, unless the row shows a refund of all of it.
fn unsuccessful_charge(row: &Row, entry: &Entry) -> Option<Discrepancy> {
    let money = entry.charge.captured_or_requested();
    let is_refund_booked = money
        .as_ref()
        .is_some_and(|whole| row.books.refunded >= whole.minor);
    if !entry.charge.is_unpaid() || row.state == PaymentRowState::Refunded || is_refund_booked {
        return None;
    }
    let reason = &entry.charge.raw;
    let detail = format!("{}, but its charge did not succeed ({reason})", row.says());
    Some(entry.report(FindingKind::NotCharged, money, detail))
}

fn sum_minor(amounts: impl Iterator<Item = Money>) -> i64 {
    amounts
        .map(|money| money.minor)
        .fold(0, i64::saturating_add)
}
