//! Adds to a case the results of lookups, and the operations for which they were made.

use super::{Charge, IdempotencyKeyRecord, Payment, SupportCase};
use payments::balance::ReadRow;
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::{OrderId, RecordId};
use payments::payment::PaymentStatus;
use payments::record::{
    PaymentRowState, ProviderIdempotencyKeyOwner, RecordDetail, RecordStatus, StoredPurchases,
    StoredRow,
};

impl SupportCase {
    /// Adds the charges of a lookup. If it cannot have missed one, its key counts as asked.
    pub fn add_provider_lookup_for_key(&mut self, id: &RecordId, evidence: &Evidence) {
        self.add_charges_from_lookup(evidence);
        let is_whole = matches!(&evidence.outcome, LookupOutcome::Found { unanswered, .. } if unanswered.is_none());
        if is_whole || shows_no_charge(evidence) {
            self.not_asked.retain(|key| key != id);
        }
    }

    /// Keeps the newest state of each charge. A lookup that may have missed one leaves the charges unknown, and not empty.
    pub fn add_charges_from_lookup(&mut self, evidence: &Evidence) {
        if !matches!(evidence.outcome, LookupOutcome::Found { .. }) && !shows_no_charge(evidence) {
            return;
        }
        let charges = self.charges.get_or_insert_default();
        for seen in evidence.charges() {
            let mut charge = Charge::looked_up(seen.clone(), evidence.started_at);
            charge.provider = Some(evidence.provider_of(seen).clone());
            let is_same = |known: &&mut Charge| {
                known.id() == charge.id() || became(known, &charge) || became(&charge, known)
            };
            match charges.iter_mut().find(is_same) {
                Some(known) if known.asked_at > charge.asked_at => {}
                Some(known) => *known = charge,
                None => charges.push(charge),
            }
        }
    }

    /// Adds the decisions about the case's purchases, and their rows in other scopes.
    pub fn add_stored_purchases(&mut self, purchases: StoredPurchases) {
        self.decisions = purchases.decisions;
        self.other_scope_payments.get_or_insert_default();
        self.add_other_scope_rows(&purchases.rows);
    }

    /// Adds the operation that a charge without a row stands for, so that it is looked up and judged like any other.
    pub fn add_charge_without_row(&mut self, charge: &ObservedCharge) {
        let id = RecordId::of_charge(&charge.provider_ref);
        let record = IdempotencyKeyRecord {
            scope: Some(id.scope),
            key: Some(id.key),
            order: charge.order.clone(),
            status: Some(RecordStatus::Processing.to_string()),
            provider_ref: Some(charge.provider_ref.clone()),
            created_at: charge.made_at(),
            ..IdempotencyKeyRecord::default()
        };
        self.records.get_or_insert_default().push(record);
    }

    /// Adds what a plan reads about one operation.
    pub(crate) fn add_operation(&mut self, detail: &RecordDetail) {
        let (own, rows) = (ReadRow::of_operation(detail), &detail.rows);
        let (id, order) = (&detail.record.id, &detail.record.order);
        if rows.is_rowless_charge {
            self.decisions.merge(rows.purchases.decisions.clone());
        }
        self.add_other_scope_rows(&rows.purchases.rows);
        let mut records = self.records.iter_mut().flatten();
        if let Some(record) = records.find(|record| record.belongs_to_record(id)) {
            record.order = record.order.take().or(order.clone());
            if own.stored.payment.is_none() && record.status.is_some() {
                record.row = Some(own.stored.clone());
            }
            if rows.is_rowless_charge {
                record.order_code = rows.step_facts.order_code.as_deref().map(OrderId::new);
            }
        }
        self.key_owners.extend_from_slice(&rows.key_owners);
        if let Some(provider_key) = own.provider_key.clone() {
            self.key_owners.push(ProviderIdempotencyKeyOwner {
                provider_key,
                id: id.clone(),
                order: order.clone(),
            });
        }
        self.operations.push(own);
    }

    /// A row that the case already has is kept as it was read.
    fn add_other_scope_rows(&mut self, rows: &[StoredRow]) {
        for row in rows {
            if self.all_payments().any(|known| known.has_row(row)) {
                continue;
            }
            let mut payment = Payment::from_stored(row.clone());
            if row.state == PaymentRowState::Unfinished {
                payment.status = Some(PaymentStatus::from(PaymentStatus::NOT_FINAL));
            }
            let others = self.other_scope_payments.get_or_insert_default();
            others.push(payment);
        }
    }
}

fn shows_no_charge(lookup: &Evidence) -> bool {
    matches!(&lookup.outcome, LookupOutcome::NotFound { absence, .. } if *absence == AbsenceCertainty::Consistent)
}

/// Until it is paid, some providers name a payment only by our reference, which then stays as an alias.
fn became(earlier: &Charge, later: &Charge) -> bool {
    use ChargeStatusClass::{Open, Pending};
    earlier.asked_at < later.asked_at
        && earlier.observed.aliases.is_empty()
        && matches!(earlier.observed.class, Open | Pending)
        && earlier.id().is_some_and(|id| later.has_id(id))
}
