//! Shows finished operations as a crash would have left them, so that a rehearsal can run the real lookup.

use std::collections::BTreeSet;

use guard::record_history::RecordWithHistory;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{OrderId, PaymentId, RecordId};
use rehearsal::crash::{CrashModel, KeptOrLostInCrash};
use rehearsal::history::SampledPaymentOperation;

#[derive(Debug)]
pub(crate) struct SimulatedCrash {
    model: CrashModel,
    records: BTreeSet<RecordId>,
    /// The payments of those records, and the names that stand in for the ones that have none.
    payments: BTreeSet<PaymentId>,
    /// Whether the service inserts its payment row last and does not link it to the record. The crash has then lost
    /// the row that stores the charge, whichever that is.
    has_unlinked_payments: bool,
}

impl SimulatedCrash {
    pub(crate) fn new(operations: &[SampledPaymentOperation], model: CrashModel) -> Self {
        let mut crash = Self {
            model,
            records: BTreeSet::new(),
            payments: BTreeSet::new(),
            has_unlinked_payments: model.payment_row == KeptOrLostInCrash::Lost,
        };
        for record in operations.iter().map(|operation| &operation.detail.record) {
            crash.records.insert(record.id.clone());
            crash.payments.extend(record.payment.clone());
            crash
                .payments
                .insert(PaymentId::new(format!("of key {}", record.id.key)));
            crash.has_unlinked_payments &= record.payment.is_none();
        }
        crash
    }

    /// Hides the outcome of a record, if it is one of those that crashed. `learned_order` is what a lookup has revealed.
    pub(crate) fn rewind(&self, record: &mut RecordWithHistory, learned_order: Option<OrderId>) {
        let detail = &mut record.detail;
        if !self.records.contains(&detail.record.id) {
            return;
        }
        self.model
            .simulate_crash_of_completed_payment(detail, record.at);
        detail.record.order = detail.record.order.take().or(learned_order);
        // The events of a finished payment were delivered, which forbids a resend. The rehearsal checks them apart.
        if let Some(application) = &mut detail.mapping.application {
            application.resend = None;
        }
        record.evidence.clear();
        record.timeline = DatabaseQueryOutcome::known(Vec::new(), record.at);
    }

    pub(crate) fn has_lost_charge_id(&self, payment: &PaymentId) -> bool {
        self.has_unlinked_payments
            || (self.model.provider_id == KeptOrLostInCrash::Lost
                && self.payments.contains(payment))
    }
}
