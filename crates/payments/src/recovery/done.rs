//! Rows 2 and 3: the record is done.

use super::hits::OperationBalance;
use super::not_found::{NoChargeVerdict, evaluate_no_charge_proof};
use super::{Decision, MANUAL_RECONCILIATION_ADVICE, RecoveryInputs, RecoveryStep, TableRow};
use crate::balance::{Discrepancy, OpenEnd, Owner};
use crate::evidence::{Evidence, LookupOutcome, ObservedCharge};
use crate::finding::FindingKind;
use crate::payment::PaymentStatus;
use crate::terms::BookedIn;
use crate::time;

impl RecoveryInputs<'_> {
    pub(super) fn decide_when_done(&self) -> Decision {
        let known = self.all_that_was_seen();
        let by_balance = known.and_then(|known| {
            self.decide_by_balance(&known)
                .or_else(|| self.refuse_record_without_link(&known))
        });
        by_balance
            .or_else(|| self.refuse_open_payment())
            .or_else(|| self.refuse_paid_row_without_charge())
            .unwrap_or(Decision::new(TableRow::Done, RecoveryStep::NothingToDo))
    }

    /// Returns the newest lookup that was answered, with every charge that only earlier ones have found.
    fn all_that_was_seen(&self) -> Option<Evidence> {
        let is_usable = |one: &&Evidence| {
            one.disputed.is_none() && !matches!(one.outcome, LookupOutcome::Unreachable { .. })
        };
        let usable = self.evidence.iter().filter(is_usable);
        let mut newest = usable
            .max_by_key(|lookup| (lookup.started_at, lookup.id))?
            .clone();
        for (charge, _) in self.observed_charges_newest_first(false) {
            let is_same = |known: &ObservedCharge| known.is_same_charge(charge);
            if !newest.charges().iter().any(is_same) {
                newest.add_charge(charge.clone());
            }
        }
        Some(newest)
    }

    fn decide_by_balance(&self, known: &Evidence) -> Option<Decision> {
        let purchase = OperationBalance::new(self.detail, known, self.now);
        let record = &self.detail.record;
        // A charge that had no money when it was seen may since have ended as our database says.
        let is_current = |one: &&Discrepancy| {
            !matches!(one.kind, FindingKind::NotCharged | FindingKind::UnknownId)
                || known.started_at > record.changed_at
        };
        let Some(first) = purchase.discrepancies().find(is_current) else {
            return self.decide_without_discrepancy(&purchase, known);
        };
        Some(match (first.kind, &record.payment_status) {
            (FindingKind::ChargedTwice, _) => Decision::new(
                TableRow::DoneButNotClear,
                RecoveryStep::Refuse(purchase.refuse_double_charge()),
            ),
            (FindingKind::NotRecorded, Some(PaymentStatus::Failed))
            | (FindingKind::NoOrder, Some(PaymentStatus::Succeeded)) => {
                self.correct_or_refuse(&purchase, first)
            }
            _ => refuse(&purchase, first),
        })
    }

    /// Plans the correction of a final payment, which needs all that marking an open one as paid needs.
    fn correct_or_refuse(
        &self,
        purchase: &OperationBalance<'_>,
        discrepancy: &Discrepancy,
    ) -> Decision {
        let decision = self.decide_by_latest_lookup();
        let is_on = !self.detail.terms.corrections.is_off();
        match decision.step {
            RecoveryStep::Correct { .. } | RecoveryStep::Refuse(_) => Decision {
                row: TableRow::DoneButNotClear,
                ..decision
            },
            RecoveryStep::LookUpFirst { .. } | RecoveryStep::Wait { .. } if is_on => decision,
            RecoveryStep::LookUpFirst { .. }
            | RecoveryStep::Wait { .. }
            | RecoveryStep::NothingToDo
            | RecoveryStep::Adopt { .. }
            | RecoveryStep::FinishAsFailed { .. }
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::LetRetry
            | RecoveryStep::FinishAsNotCharged => refuse(purchase, discrepancy),
        }
    }

    fn decide_without_discrepancy(
        &self,
        purchase: &OperationBalance<'_>,
        known: &Evidence,
    ) -> Option<Decision> {
        let balance = &purchase.balance;
        let mut own = balance
            .entries
            .iter()
            .enumerate()
            .filter(|(_, entry)| entry.row == Some(0));
        own.find_map(|(index, entry)| {
            let name = &entry.charge.provider_ref;
            if let (Owner::Contested { theirs, .. }, Some(_)) = (&entry.owner, entry.booked_by) {
                let why =
                    format!("The record is done with charge {name}, which belongs to {theirs}.");
                return Some(Decision::refuse(
                    TableRow::DoneButNotClear,
                    why,
                    MANUAL_RECONCILIATION_ADVICE,
                ));
            }
            balance
                .open_ends
                .contains(&OpenEnd::Refund(index))
                .then(|| {
                    let why = format!(
                        "The record is done, and {name} is being refunded. Do not refund it again."
                    );
                    Decision::wait(
                        TableRow::DoneButNotClear,
                        why,
                        self.policy.not_found_gap_max.after(known.started_at),
                    )
                })
        })
    }

    /// Refuses a record whose payment and charge could both not be found. A further lookup would not change that.
    fn refuse_record_without_link(&self, known: &Evidence) -> Option<Decision> {
        if self.detail.terms.booked_in != BookedIn::UnlinkedRow || !known.charges().is_empty() {
            return None;
        }
        Some(Decision::refuse(
            TableRow::DoneButNotClear,
            "The record is done, but it is not known which payment it made.",
            "Search by the order, or map `record` on the payments.",
        ))
    }

    /// Refuses a record that is done although a payment with its key is still open. No step can finish such a row.
    fn refuse_open_payment(&self) -> Option<Decision> {
        let record = &self.detail.record;
        let others = self.detail.terms.rows.key_payments.iter();
        let own = record.payment.as_ref().zip(record.payment_status.as_ref());
        let mut payments = own
            .into_iter()
            .chain(others.map(|other| (&other.payment, &other.status)));
        let (payment, status) = payments.find(|(_, status)| {
            matches!(
                status,
                PaymentStatus::Created | PaymentStatus::Pending | PaymentStatus::Unknown
            )
        })?;
        Some(Decision::refuse(
            TableRow::DoneButNotClear,
            format!("The record is done, but its payment {payment} is still {status}."),
            "Escalate the record: someone has to close that payment in your application.",
        ))
    }

    /// Refuses a paid payment for which two lookups prove that there is no charge.
    fn refuse_paid_row_without_charge(&self) -> Option<Decision> {
        let record = &self.detail.record;
        if record.payment_status != Some(PaymentStatus::Succeeded) {
            return None;
        }
        let last_attempt = self
            .detail
            .latest_possible_charge_request_time(self.policy)?
            .max(record.changed_at);
        let NoChargeVerdict::Proven { latest, .. } = evaluate_no_charge_proof(
            self.evidence,
            last_attempt,
            self.policy,
            self.guarantees,
            self.now,
        ) else {
            return None;
        };
        let at = time::format_time_dated_unless_today(latest.started_at, self.now);
        let why = format!(
            "Our database says SUCCEEDED, but two lookups, the last at {at}, found no charge."
        );
        Some(Decision::refuse(
            TableRow::DoneButNotClear,
            why,
            MANUAL_RECONCILIATION_ADVICE,
        ))
    }
}

fn refuse(purchase: &OperationBalance<'_>, discrepancy: &Discrepancy) -> Decision {
    let entry = discrepancy
        .entry
        .and_then(|index| purchase.balance.entries.get(index));
    let charge =
        entry.map(|entry| format!(" ({}, {})", entry.charge.provider_ref, entry.charge.money()));
    let why = format!(
        "The record is done, but {}{}.",
        discrepancy.detail,
        charge.unwrap_or_default()
    );
    Decision::refuse(TableRow::DoneButNotClear, why, MANUAL_RECONCILIATION_ADVICE)
}
