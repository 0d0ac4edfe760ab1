//! Shows finished operations as a crash would have left them, so that a rehearsal can run the real look-up.

use std::collections::BTreeSet;

use super::locked;
use super::postgres::PgStore;
use guard::record_facts::RecordFacts;
use payments::answer::Answer;
use payments::ids::{PaymentId, RecordId};
use rehearsal::crash::{Crash, Survival};
use rehearsal::history::Operation;

/// The operations whose outcome this store hides from its reads.
#[derive(Debug, Default)]
pub(super) struct Rewound {
    crash: Crash,
    records: BTreeSet<RecordId>,
    /// The rows that would not store their charge's id yet.
    payments: BTreeSet<PaymentId>,
    /// Whether the service inserts a payment last and does not link it to the record. The row that
    /// stores a charge is then the one that the crash would have lost.
    has_unlinked_payments: bool,
}

impl PgStore {
    /// From now on, this store reads these operations as this crash would have left them. Look-ups
    /// then run unchanged. Such a store must not be used for anything but a rehearsal.
    pub fn rewind(&self, operations: &[Operation], crash: Crash) {
        let records = operations.iter().map(|one| &one.detail.record);
        let payments = records.clone().flat_map(|record| {
            let stand_in = PaymentId::new(format!("of key {}", record.id.key));
            record.payment.clone().into_iter().chain([stand_in])
        });
        let is_unlinked = records.clone().all(|record| record.payment.is_none());
        **locked(&self.rewound) = Rewound {
            crash,
            has_unlinked_payments: is_unlinked && crash.payment_row == Survival::Lost,
            records: records.map(|record| record.id.clone()).collect(),
            payments: payments
                .filter(|_| crash.provider_id == Survival::Lost)
                .collect(),
        };
    }

    /// Hides the outcome of an operation that is being rehearsed.
    pub(super) fn hide_outcome(&self, facts: &mut RecordFacts) {
        let rewound = locked(&self.rewound);
        let id = facts.detail.record.id.clone();
        if !rewound.records.contains(&id) {
            return;
        }
        rewound.crash.rewind(&mut facts.detail, facts.at);
        let order = &mut facts.detail.record.order;
        *order = order.take().or(self.known_of(&id).order);
        facts.evidence.clear();
        facts.timeline = Answer::known(Vec::new(), facts.at);
    }

    /// Whether a rehearsal hides that this payment stores its charge's id.
    pub(super) fn hides_charge_of(&self, payment: Option<&PaymentId>) -> bool {
        let rewound = locked(&self.rewound);
        rewound.has_unlinked_payments
            || payment.is_some_and(|payment| rewound.payments.contains(payment))
    }
}
