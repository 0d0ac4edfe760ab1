//! Rows 2 and 3: the record is done, so only a contradiction needs attention.

use super::facts::Facts;
use super::not_found::NoChargeVerdict;
use super::own_purchase::OwnPurchase;
use super::{Decision, RecoveryStep, TableRow, compare_by_hand};
use crate::balance::{Discrepancy, OpenEnd, Owner};
use crate::evidence::{Evidence, LookupOutcome};
use crate::finding::FindingKind;
use crate::payment::PaymentStatus;
use crate::record::RecordStatus;
use crate::refusal::StepRefusal;
use crate::terms::BookedIn;

pub(super) struct DoneRecord<'a> {
    facts: &'a Facts<'a>,
    /// It is `None` if the provider has never answered about the record.
    seen: Option<Seen<'a>>,
}

struct Seen<'a> {
    /// The newest lookup that was answered, with every charge that only earlier ones have found. Its age does not matter,
    /// because it leads to no change.
    lookup: Evidence,
    purchase: OwnPurchase<'a>,
}

impl<'a> Seen<'a> {
    fn new(facts: &Facts<'a>) -> Option<Self> {
        let answered = facts.lookups.iter().filter(|lookup| {
            lookup.disputed.is_none()
                && !matches!(lookup.outcome, LookupOutcome::Unreachable { .. })
        });
        let mut lookup = Evidence::newest(answered)?.clone();
        for earlier in facts.sightings() {
            let is_known = lookup
                .charges()
                .iter()
                .any(|charge| charge.is_same_charge(earlier.charge));
            if !is_known && earlier.lookup.disputed.is_none() {
                lookup.add_charge(earlier.charge.clone());
            }
        }
        let purchase = OwnPurchase::new(facts.detail, &lookup, facts.now);
        Some(Self { lookup, purchase })
    }
}

impl<'a> DoneRecord<'a> {
    pub fn new(facts: &'a Facts<'a>) -> Option<Self> {
        if facts.detail.record.status != RecordStatus::Done {
            return None;
        }
        let seen = Seen::new(facts);
        Some(Self { facts, seen })
    }

    fn most_urgent(&self) -> Option<&Discrepancy> {
        let seen = self.seen.as_ref()?;
        // A charge that had no money when it was seen may since have ended as our database says.
        let is_outdated = seen.lookup.started_at <= self.facts.detail.record.changed_at;
        seen.purchase.discrepancies().find(|discrepancy| {
            !is_outdated
                || !matches!(
                    discrepancy.kind,
                    FindingKind::NotCharged | FindingKind::UnknownId
                )
        })
    }

    /// Whether the payment has failed although it was charged, or is paid although its order is not.
    pub fn may_be_corrected(&self) -> bool {
        let Some(discrepancy) = self.most_urgent() else {
            return false;
        };
        matches!(
            (discrepancy.kind, &self.facts.detail.record.payment_status),
            (FindingKind::NotRecorded, Some(PaymentStatus::Failed))
                | (FindingKind::NoOrder, Some(PaymentStatus::Succeeded))
        )
    }

    /// Keeps what the rows for open payments have decided only if it leads to a correction, or says why there is none.
    pub fn allow_only_correction(&self, decision: Decision) -> Decision {
        if decision.row.needs_no_lookup() {
            return decision;
        }
        if matches!(
            decision.step,
            RecoveryStep::Correct { .. } | RecoveryStep::Refuse(_)
        ) {
            return TableRow::DoneButNotClear.take(decision.step);
        }
        let lacks_evidence = matches!(
            decision.step,
            RecoveryStep::LookUpFirst { .. } | RecoveryStep::Wait { .. }
        );
        if lacks_evidence && self.facts.detail.allows_corrections() {
            return decision;
        }
        match self.discrepancy() {
            Some(refusal) => TableRow::DoneButNotClear.refuse(refusal),
            None => TableRow::Done.take(RecoveryStep::NothingToDo),
        }
    }

    pub fn discrepancy(&self) -> Option<StepRefusal> {
        let (discrepancy, purchase) = (self.most_urgent()?, &self.seen.as_ref()?.purchase);
        if discrepancy.kind == FindingKind::ChargedTwice {
            return Some(purchase.refuse_double_charge());
        }
        let entry = discrepancy
            .entry
            .and_then(|index| purchase.balance.entries.get(index));
        let charge = entry
            .map(|entry| format!(" ({}, {})", entry.charge.provider_ref, entry.charge.money()));
        Some(compare_by_hand(format!(
            "The record is done, but {}{}.",
            discrepancy.detail,
            charge.unwrap_or_default()
        )))
    }

    pub fn contested_or_refunding_charge(&self) -> Option<RecoveryStep> {
        let seen = self.seen.as_ref()?;
        let balance = &seen.purchase.balance;
        for own in balance.entries.iter().filter(|entry| entry.row == Some(0)) {
            let name = &own.charge.provider_ref;
            if let Owner::Contested { theirs, .. } = &own.owner
                && own.booked_by.is_some()
            {
                let why =
                    format!("The record is done with charge {name}, which belongs to {theirs}.");
                return Some(RecoveryStep::Refuse(compare_by_hand(why)));
            }
            if balance.open_ends.contains(&OpenEnd::Refund(own.index)) {
                return Some(RecoveryStep::Wait {
                    why: format!(
                        "The record is done, and {name} is being refunded. Do not refund it again."
                    ),
                    look_again: self
                        .facts
                        .policy
                        .not_found_gap_max
                        .after(seen.lookup.started_at),
                });
            }
        }
        None
    }

    /// Refuses a record whose payment and charge could both not be found. A further lookup would not change that.
    pub fn unknown_payment(&self) -> Option<StepRefusal> {
        let has_charge = !self.seen.as_ref()?.lookup.charges().is_empty();
        if has_charge || self.facts.detail.mapping.booked_in != BookedIn::UnlinkedRow {
            return None;
        }
        Some(StepRefusal::new(
            "The record is done, but it is not known which payment it made.",
            "Search by the order, or map `record` on the payments.",
        ))
    }

    /// Refuses a record that is done although a payment with its key is still open. No step can finish such a row.
    pub fn open_payment(&self) -> Option<StepRefusal> {
        let detail = self.facts.detail;
        let own = detail
            .record
            .payment
            .as_ref()
            .zip(detail.record.payment_status.as_ref());
        let others = detail
            .rows
            .key_payments
            .iter()
            .map(|other| (&other.payment, &other.status));
        let (payment, status) = own.into_iter().chain(others).find(|(_, status)| {
            matches!(
                status,
                PaymentStatus::Created | PaymentStatus::Pending | PaymentStatus::Unknown
            )
        })?;
        Some(StepRefusal::new(
            format!("The record is done, but its payment {payment} is still {status}."),
            "Escalate the record: someone has to close that payment in your application.",
        ))
    }

    /// Refuses a paid payment for which two lookups prove that there is no charge.
    pub fn paid_without_charge(&self) -> Option<StepRefusal> {
        let record = &self.facts.detail.record;
        if record.payment_status != Some(PaymentStatus::Succeeded) {
            return None;
        }
        let last_attempt = self.facts.last_possible_attempt()?.max(record.changed_at);
        let NoChargeVerdict::Proven { latest, .. } = self.facts.no_charge_since(last_attempt)
        else {
            return None;
        };
        let at = self.facts.format_time(latest.started_at);
        Some(compare_by_hand(format!(
            "Our database says SUCCEEDED, but two lookups, the last at {at}, found no charge."
        )))
    }
}
