//! Shows finished operations as a crash would have left them, so that a rehearsal can run the real lookup.

use std::collections::BTreeSet;

use super::lock_ignoring_poison;
use super::postgres::PgStore;
use guard::record_history::RecordWithHistory;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{PaymentId, RecordId};
use rehearsal::crash::{CrashModel, KeptOrLostInCrash};
use rehearsal::history::SampledPaymentOperation;

/// The payment operations whose outcome this store hides from its reads, to simulate a crash in a rehearsal.
#[derive(Debug, Default)]
pub(super) struct SimulatedCrashState {
    crash: CrashModel,
    records: BTreeSet<RecordId>,
    /// The payments whose rows would not have stored the provider's charge id yet at the time of the simulated crash.
    payments: BTreeSet<PaymentId>,
    /// Whether the service inserts the payment row only on completion, and does not link it to the idempotency record.
    /// The simulated crash would then have lost the payment row that stores the charge.
    has_unlinked_payments: bool,
}

impl PgStore {
    /// Makes this store return these payment operations as a simulated crash would have left them, so that the normal
    /// provider lookup code can run on them. The store must afterwards be used only for the rehearsal.
    pub fn simulate_crash(&self, operations: &[SampledPaymentOperation], crash: CrashModel) {
        let records = operations.iter().map(|one| &one.detail.record);
        let payments = records.clone().flat_map(|record| {
            let stand_in = PaymentId::new(format!("of key {}", record.id.key));
            record.payment.clone().into_iter().chain([stand_in])
        });
        let is_unlinked = records.clone().all(|record| record.payment.is_none());
        **lock_ignoring_poison(&self.rewound) = SimulatedCrashState {
            crash,
            has_unlinked_payments: is_unlinked && crash.payment_row == KeptOrLostInCrash::Lost,
            records: records.map(|record| record.id.clone()).collect(),
            payments: payments
                .filter(|_| crash.provider_id == KeptOrLostInCrash::Lost)
                .collect(),
        };
    }

    /// Hides the outcome of a finished payment operation whose crash is simulated in a rehearsal.
    pub(super) fn rewind_to_simulated_crash(&self, record: &mut RecordWithHistory) {
        let rewound = lock_ignoring_poison(&self.rewound);
        let id = record.detail.record.id.clone();
        if !rewound.records.contains(&id) {
            return;
        }
        rewound
            .crash
            .simulate_crash_of_completed_payment(&mut record.detail, record.at);
        let order = &mut record.detail.record.order;
        *order = order.take().or(self.discovered_payment_ids(&id).order);
        // The events of a finished payment were delivered, which forbids a resend. The rehearsal checks them apart.
        if let Some(application) = &mut record.detail.mapping.application {
            application.resend = None;
        }
        record.evidence.clear();
        record.timeline = DatabaseQueryOutcome::known(Vec::new(), record.at);
    }

    /// Whether the simulated crash of a rehearsal hides the charge id that this payment stores.
    pub(super) fn simulated_crash_hides_charge_id(&self, payment: Option<&PaymentId>) -> bool {
        let rewound = lock_ignoring_poison(&self.rewound);
        rewound.has_unlinked_payments
            || payment.is_some_and(|payment| rewound.payments.contains(payment))
    }
}
