//! Compares each row with its charges, and the order with both.

use std::collections::HashSet;

use super::count::Count;
use super::{
    Charged, Discrepancy, Doubt, DoubtKind, Entry, FindingKind, Ledger, ORDER_UPDATE_GRACE,
    OrderState, PaymentRowState, Role, Row, RowReading, ShortPayment,
};
use crate::evidence::ChargeStatusClass;
use crate::money::Money;
use crate::time::Instant;

impl Discrepancy {
    pub(super) fn about(
        (index, entry): (usize, &Entry),
        kind: FindingKind,
        money: Option<Money>,
        detail: String,
    ) -> Self {
        Self {
            kind,
            entry: Some(index),
            row: entry.row,
            money,
            detail,
        }
    }
}

impl Row {
    /// Begins a clause about a row that the provider contradicts.
    pub(super) fn says(&self) -> String {
        let state = match self.state {
            PaymentRowState::Paid => "paid",
            PaymentRowState::Refunded => "refunded",
            PaymentRowState::Unfinished | PaymentRowState::Unrecognised => "open",
            PaymentRowState::Failed => "failed",
        };
        format!("{} is {state}", self.name())
    }
}

impl Ledger<'_> {
    pub(super) fn discrepancies(&self, count: &Count, doubts: &[Doubt]) -> Vec<Discrepancy> {
        let parts: HashSet<usize> = count.parts.iter().flatten().copied().collect();
        let single = self.counted().filter(|(index, _)| !parts.contains(index));
        let mut all: Vec<Discrepancy> = (self.counted())
            .filter_map(|one| self.dispute(one))
            .collect();
        all.extend(self.double_charges());
        all.extend(single.filter_map(|one| self.compare_with_row(one)));
        all.extend(
            count
                .parts
                .iter()
                .flat_map(|parts| self.compare_parts(parts)),
        );
        all.extend(self.unexplained_charges(count));
        all.extend(self.charge_above_total(count));
        all.extend(self.unrecognised_second_charge(count));
        all.extend(self.paid_rows_without_money(doubts));
        all.extend(self.refund_discrepancies(count));
        all.extend(self.hold_discrepancies());
        all.extend(self.unserved_order());
        all.sort_by_key(|one| one.kind.state().urgency());
        self.merge_wrong_stored_charge(all)
    }

    fn dispute(&self, one @ (_, entry): (usize, &Entry)) -> Option<Discrepancy> {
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
        Some(Discrepancy::about(
            one,
            kind,
            money,
            format!("{subject}, but {what}"),
        ))
    }

    fn double_charges(&self) -> impl Iterator<Item = Discrepancy> {
        let paying = self.counted().find(|(_, one)| one.role == Role::Pays);
        let is_owed = |(_, one): &(usize, &Entry)| {
            one.role == Role::Extra && !one.charge.is_being_refunded_in_full()
        };
        self.counted().filter(is_owed).filter_map(move |one| {
            let keep = &paying?.1.charge.provider_ref;
            let detail = if one.1.charge.details.is_payout {
                format!("{keep} has already paid this out, and a payout cannot be refunded")
            } else {
                format!("the order is already paid by {keep}")
            };
            let money = one.1.charge.kept();
            Some(Discrepancy::about(
                one,
                FindingKind::ChargedTwice,
                money,
                detail,
            ))
        })
    }

    /// Compares a charge that holds money with the row that records it, if one does.
    fn compare_with_row(&self, one @ (_, entry): (usize, &Entry)) -> Option<Discrepancy> {
        let charge = &entry.charge;
        if !matches!(entry.role, Role::Pays | Role::Verification) {
            return None;
        }
        let Some(row) = self.row(entry.booked_by) else {
            return self.not_recorded(one);
        };
        let (ours, captured) = (row.money.as_ref()?, charge.captured()?);
        // Some applications reduce the row's amount when they refund a part.
        let is_equal = *ours == captured
            || charge.due_for_price(ours) == captured
            || charge.kept().as_ref() == Some(ours);
        let is_accepted = self.purchase.terms.short_payment == ShortPayment::Accepted
            && charge.requested().as_ref() == Some(ours)
            && captured.minor < ours.minor;
        let is_compared = row.state == PaymentRowState::Paid && !charge.is_being_refunded_in_full();
        (is_compared && !is_equal && !is_accepted).then(|| {
            let detail = format!(
                "{}, but for {ours}, while the provider charged {captured}",
                row.says()
            );
            Discrepancy::about(one, FindingKind::OtherAmount, Some(captured), detail)
        })
    }

    fn not_recorded(&self, one @ (_, entry): (usize, &Entry)) -> Option<Discrepancy> {
        if !self.purchase.terms.has_payment_rows || entry.charge.is_being_refunded_in_full() {
            return None;
        }
        let mut rows = self.purchase.rows.iter();
        let nearest = || rows.find(|row| row.is_open()).or(self.purchase.rows.last());
        let detail = match self.row(entry.row).or_else(nearest) {
            Some(row) if row.was_paid() => {
                format!("{} is paid, but not by this charge", row.name())
            }
            Some(row) => format!("{} is not paid in our database", row.name()),
            None => "our database has no payment for this charge".to_owned(),
        };
        let money = entry.charge.captured();
        Some(Discrepancy::about(
            one,
            FindingKind::NotRecorded,
            money,
            detail,
        ))
    }

    /// Compares the parts of one payment, as a whole, with the paid row among theirs.
    fn compare_parts(&self, parts: &[usize]) -> Vec<Discrepancy> {
        let parts: Vec<(usize, &Entry)> = (parts.iter())
            .filter_map(|index| Some((*index, self.entries.get(*index)?)))
            .collect();
        let booked = (parts.iter()).find_map(|one| Some((*one, self.row(one.1.booked_by)?)));
        let Some((first, row)) = booked else {
            return (parts.iter())
                .filter_map(|one| self.not_recorded(*one))
                .collect();
        };
        let sum = |amount: fn(&Entry) -> Option<Money>| {
            let amounts = parts.iter().filter_map(|(_, one)| amount(one));
            amounts.fold(0_i64, |sum, part| sum.saturating_add(part.minor))
        };
        let captured = sum(|one| one.charge.captured());
        let kept = sum(|one| one.charge.kept());
        let is_accepted = self.purchase.terms.short_payment == ShortPayment::Accepted;
        let ours = (row.money.iter())
            .filter(|ours| ours.minor != captured && ours.minor != kept && !is_accepted);
        let differs = |ours: &Money| {
            let captured = Money::new(captured, ours.currency.code());
            let detail = format!(
                "{}, but for {ours}, while the provider charged {captured} in {} parts",
                row.says(),
                parts.len()
            );
            Discrepancy::about(first, FindingKind::OtherAmount, Some(captured), detail)
        };
        ours.map(differs).collect()
    }

    fn unexplained_charges(&self, count: &Count) -> Option<Discrepancy> {
        let Charged::Unclear(what) = count.charged else {
            return None;
        };
        let charges = (count.unclear.iter()).filter_map(|at| Some((*at, self.entries.get(*at)?)));
        let newest =
            charges.max_by_key(|(_, one)| (one.charge.made_at(), &one.charge.provider_ref))?;
        let detail = format!("the order has several payments. Check {what}");
        let money = newest.1.charge.kept();
        Some(Discrepancy::about(
            newest,
            FindingKind::SeveralCharges,
            money,
            detail,
        ))
    }

    fn charge_above_total(&self, count: &Count) -> Option<Discrepancy> {
        if !count.misses_total || count.charged != Charged::Once {
            return None;
        }
        let (index, entry) = self
            .counted()
            .find(|(_, entry)| entry.role == Role::Pays && entry.booked_by.is_some())?;
        let (total, kept) = (self.purchase.total.as_ref()?, entry.charge.kept()?);
        let detail = format!("the order's total is {total}, but the provider charged {kept}");
        Some(Discrepancy::about(
            (index, entry),
            FindingKind::OtherAmount,
            Some(kept),
            detail,
        ))
    }

    /// Finds a charge beside a paid row whose status the adapter does not list. Waiting would never tell if it took money.
    fn unrecognised_second_charge(&self, count: &Count) -> Option<Discrepancy> {
        let is_paid = self
            .purchase
            .rows
            .iter()
            .any(|row| row.state == PaymentRowState::Paid);
        if !is_paid || count.charged.is_twice() {
            return None;
        }
        let (index, entry) = self.counted().find(|(_, entry)| {
            entry.booked_by.is_none() && entry.charge.status() == ChargeStatusClass::Unrecognised
        })?;
        let detail = format!(
            "the order is paid, and the status of this charge is not known ({}). Check it at the provider",
            entry.charge.raw
        );
        Some(Discrepancy::about(
            (index, entry),
            FindingKind::SeveralCharges,
            entry.charge.requested(),
            detail,
        ))
    }

    /// Finds the paid rows that were read, and whose charge is unknown to the provider or took no money.
    fn paid_rows_without_money(&self, doubts: &[Doubt]) -> Vec<Discrepancy> {
        let is_absence_proven = self.purchase.coverage.basis.is_some()
            && doubts
                .iter()
                .all(|doubt| doubt.kind > DoubtKind::Unsearched);
        let rows = &self.purchase.rows;
        let mut own: Vec<Option<(usize, &Entry)>> = vec![None; rows.len()];
        let rank = |entry: &Entry| (entry.booked_by.is_some(), !entry.charge.is_unpaid());
        let mut known = HashSet::new();
        for one @ (_, entry) in self.counted() {
            known.extend(
                entry
                    .charge
                    .aliases
                    .iter()
                    .chain([&entry.charge.provider_ref]),
            );
            if let Some(slot) = entry.row.and_then(|index| own.get_mut(index))
                && slot.is_none_or(|(_, other)| rank(other) < rank(entry))
            {
                *slot = Some(one);
            }
        }
        let judge = |index: usize, row: &Row, own: Option<(usize, &Entry)>| {
            let is_free = row.money.as_ref().is_some_and(|money| money.minor == 0);
            if !row.was_paid() || row.reading != RowReading::Read || is_free {
                return None;
            }
            if let Some(id) = row.provider_ref.as_ref().filter(|id| !known.contains(id)) {
                return Some(Discrepancy {
                    kind: FindingKind::UnknownId,
                    entry: None,
                    row: Some(index),
                    money: row.money.clone(),
                    detail: format!("{}, but the provider does not know {id}", row.says()),
                });
            }
            if own.is_none() && row.state == PaymentRowState::Paid && is_absence_proven {
                return Some(Discrepancy {
                    kind: FindingKind::NotCharged,
                    entry: None,
                    row: Some(index),
                    money: row.money.clone(),
                    detail: format!("{}, but the provider has no charge for it", row.says()),
                });
            }
            let one @ (_, entry) = own.filter(|(_, entry)| entry.charge.is_unpaid())?;
            let money = entry.charge.captured_or_requested();
            let is_booked = row.state == PaymentRowState::Refunded
                || money
                    .as_ref()
                    .is_some_and(|all| row.books.refunded >= all.minor);
            let reason = &entry.charge.raw;
            let detail = format!("{}, but its charge did not succeed ({reason})", row.says());
            (!is_booked).then(|| Discrepancy::about(one, FindingKind::NotCharged, money, detail))
        };
        let rows = rows.iter().zip(own).enumerate();
        rows.filter_map(|(index, (row, own))| judge(index, row, own))
            .collect()
    }

    /// Returns the charge that is booked as paid although its order is not served, and until when the application
    /// may still be updating that order.
    pub(super) fn paid_without_order(&self) -> Option<((usize, &Entry), Option<Instant>)> {
        let state = self.purchase.order_state;
        let is_kept = |(_, entry): &(usize, &Entry)| {
            let charge = &entry.charge;
            // A shop may keep a fee when it cancels an order.
            let is_fee = state == OrderState::Cancelled && charge.refunded_minor() > 0;
            let row = self.row(entry.booked_by);
            entry.role == Role::Pays
                && charge.status() == ChargeStatusClass::Succeeded
                && row.is_some_and(|row| row.state == PaymentRowState::Paid)
                && !is_fee
        };
        let one = self.counted().find(is_kept)?;
        let row = self.row(one.1.booked_by)?;
        let ends = (row.changed_at.or(row.created_at)).map(|at| ORDER_UPDATE_GRACE.after(at));
        let ahead = ends.filter(|ends| self.now.is_some_and(|now| now < *ends));
        (state != OrderState::Served).then_some((one, ahead))
    }

    fn unserved_order(&self) -> Option<Discrepancy> {
        let (one, None) = self.paid_without_order()? else {
            return None;
        };
        let order = match self.purchase.order_state {
            OrderState::Served => return None,
            OrderState::Waiting => "is not paid",
            OrderState::Cancelled => "is cancelled",
            OrderState::Missing => "does not exist",
        };
        let detail = format!(
            "{}, but its order {order}",
            self.row(one.1.booked_by)?.says()
        );
        Some(Discrepancy::about(
            one,
            FindingKind::NoOrder,
            one.1.charge.kept(),
            detail,
        ))
    }

    /// Reports one discrepancy in place of two if a row stores a charge without money, and the only other charge has
    /// paid the row's amount.
    fn merge_wrong_stored_charge(&self, all: Vec<Discrepancy>) -> Vec<Discrepancy> {
        let merged = || {
            let [one, other] = all.as_slice() else {
                return None;
            };
            let (unrecorded, stored) = if one.kind == FindingKind::NotRecorded {
                (one, other)
            } else {
                (other, one)
            };
            let paying = self.entries.get(unrecorded.entry?)?;
            let row = self.row(stored.row)?;
            let is_empty = matches!(stored.kind, FindingKind::NotCharged | FindingKind::Refunded)
                && !self.entries.get(stored.entry?)?.charge.holds_money();
            let is_paid = unrecorded.kind == FindingKind::NotRecorded
                && paying.role == Role::Pays
                && (row.money.is_none() || row.money == paying.charge.kept());
            let id = row.provider_ref.as_ref().filter(|_| is_empty && is_paid)?;
            Some(Discrepancy {
                kind: FindingKind::OtherCharge,
                detail: format!(
                    "this charge paid the order, but {} stores {id}, which charged nothing",
                    row.name()
                ),
                ..unrecorded.clone()
            })
        };
        let merged = merged();
        merged.map_or(all, |one| vec![one])
    }
}
