//! Makes the entries of an incident from its payments and findings.

use std::collections::HashSet;

use super::joining::{Identity, Purchases, mark_possible_repeats};
use super::{Entry, FindingsByPurchase, PurchaseFindings, Queue, Subject, Weight};
use guard::standing::Standing;
use payments::balance::PaymentState;
use payments::finding::FindingKind;
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::record::Record;
use payments::terms::OrderPaymentModel;

/// Whether the comparison with the provider has cleared an open payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Risk {
    AtRisk,
    SetAside,
}

/// A payment that a view has read, with its lookup if it has one.
#[derive(Debug, Clone)]
pub struct Payment<'a> {
    pub record: &'a Record,
    pub risk: Risk,
    pub standing: Option<Standing>,
}

impl<'a> Payment<'a> {
    pub fn unasked(record: &'a Record) -> Self {
        Self {
            record,
            risk: Risk::AtRisk,
            standing: None,
        }
    }

    /// Whether a plan for all payments, or a statement, would finish it.
    fn can_be_ended(&self) -> bool {
        let step = self.standing.as_ref().map(|standing| standing.next);
        step.is_some_and(|step| step.fits_bulk_plan() || step == NextStep::State)
    }
}

/// What is known about an incident.
#[derive(Debug, Clone, Copy)]
pub struct Sources<'a> {
    pub payments: &'a [Payment<'a>],
    pub findings: &'a FindingsByPurchase,
    pub order_model: OrderPaymentModel,
}

impl Sources<'_> {
    /// Returns one entry for each payment, in their order, and then one for each further purchase with a finding.
    pub fn entries(self) -> Vec<Entry> {
        let mut purchases = Purchases::default();
        let mut entries = Vec::new();
        let ends_checkouts = self.usually_ends_checkouts();
        for payment in self.payments {
            let mut entry = self.entry_of_payment(payment);
            if payment.risk == Risk::SetAside {
                (entry.weight, entry.queue) = weigh_set_aside(payment, &entry, ends_checkouts);
            }
            purchases.place(&mut entry, Identity::of_payment(payment, self.order_model));
            entries.push(entry);
        }
        let listed: HashSet<&RecordId> = self.payments.iter().map(|one| &one.record.id).collect();
        for findings in self.findings.purchases() {
            if findings.all().any(|one| listed.contains(&one.operation())) {
                continue;
            }
            let mut entry = entry_of_findings(findings);
            purchases.place(
                &mut entry,
                Identity::of_finding(&findings.most_urgent, self.order_model),
            );
            entries.push(entry);
        }
        mark_possible_repeats(&mut entries, self.payments);
        entries
    }

    /// Only the unpaid rows of the incident are looked up. So if the oldest has no step, the shop left rows open before
    /// the incident too, and nobody has to state anything about them.
    fn usually_ends_checkouts(self) -> bool {
        let unpaid = self
            .payments
            .iter()
            .filter(|one| one.risk == Risk::SetAside);
        let oldest = unpaid.min_by_key(|one| one.record.created_at);
        oldest.is_some_and(Payment::can_be_ended)
    }

    /// A lookup knows more than a finding, and a finding more than the row.
    fn entry_of_payment(self, payment: &Payment<'_>) -> Entry {
        let record = payment.record;
        let findings = self.findings.of_operation(&record.id);
        let by_row_or_finding = Entry {
            id: record.id.clone(),
            order: record.order.clone(),
            amount: (record.money.clone()).or_else(|| findings?.unrecorded_money_of(&record.id)),
            ..findings.map_or_else(|| unasked_entry(record), entry_of_findings)
        };
        match (payment.standing.clone()).or_else(|| self.findings.standing_of(record)) {
            None => by_row_or_finding,
            // The states of a lookup are those of an open payment.
            Some(standing) if record.is_finished() => Entry {
                step: standing.next,
                ..by_row_or_finding
            },
            Some(standing) => {
                let too_much = standing
                    .too_much
                    .filter(|_| standing.state == PaymentState::ChargedTwice);
                Entry {
                    subject: Subject::Payment(standing.state),
                    step: standing.next,
                    money: [too_much.or(by_row_or_finding.amount.clone()).as_ref()]
                        .into_iter()
                        .collect(),
                    ..by_row_or_finding
                }
            }
        }
    }
}

/// Weighs a payment that the comparison has set aside. A finding or a newer lookup may show money after all.
fn weigh_set_aside(payment: &Payment<'_>, entry: &Entry, ends_checkouts: bool) -> (Weight, Queue) {
    if payment
        .standing
        .as_ref()
        .is_some_and(|standing| standing.is_acknowledged)
    {
        return (Weight::NotAtRisk, Queue::Idle);
    }
    if entry.has_finding || entry.subject.is_charged() {
        return (Weight::Purchase, Queue::Open);
    }
    if entry.step.fits_bulk_plan() || (ends_checkouts && payment.can_be_ended()) {
        return (Weight::NotAtRisk, Queue::Open);
    }
    (Weight::NotAtRisk, Queue::Idle)
}

fn unasked_entry(record: &Record) -> Entry {
    Entry {
        id: record.id.clone(),
        order: record.order.clone(),
        purchase: 0,
        weight: Weight::Purchase,
        subject: if record.is_finished() {
            Subject::Finished
        } else {
            Subject::Unasked
        },
        step: NextStep::LookUp,
        queue: Queue::Open,
        amount: record.money.clone(),
        money: [record.money.as_ref()].into_iter().collect(),
        has_finding: false,
    }
}

fn entry_of_findings(findings: &PurchaseFindings) -> Entry {
    let is_twice = findings.most_urgent.kind == FindingKind::ChargedTwice;
    Entry {
        subject: findings.subject(),
        step: if is_twice {
            NextStep::Refund
        } else {
            NextStep::LookUp
        },
        money: findings.money().collect(),
        has_finding: true,
        ..unasked_entry(&findings.most_urgent.to_listed_record())
    }
}
