//! Rows 7 to 13: the provider reports charges.

use super::hits::{Hit, OperationBalance};
use super::{
    Decision, ESCALATION_ADVICE, MANUAL_RECONCILIATION_ADVICE, PROVIDER_RETRY_DELAY_SECONDS,
    RecoveryInputs, RecoveryStep, TableRow, is_dead_beside_paid_order,
    refuse_if_calibration_failed,
};
use crate::balance::{HOLD_EXPIRY_WARNING, Role};
use crate::command_line::CommandLine;
use crate::evidence::{AbsenceCertainty, ChargeStatusClass, Evidence, ObservedCharge};
use crate::finding::FindingKind;
use crate::payment::PaymentStatus;
use crate::record::MAX_SIBLING_PAYMENTS;
use crate::refusal::StepRefusal;
use crate::terms::{
    OrderPaymentModel, PaymentRowInsertTiming, PaymentRowWriteOnResume, ResumeExecutor,
    RowWritesOnResume,
};
use crate::time::{self, Instant, Seconds};

/// A provider lookup that found charges.
pub(super) struct LookupWithCharges<'a> {
    pub case: &'a RecoveryInputs<'a>,
    pub purchase: &'a OperationBalance<'a>,
    pub hits: &'a [Hit<'a>],
    /// A description of the lookup's provider requests that failed, if any did.
    pub unanswered: Option<&'a str>,
    /// Whether the provider lookup could have missed another charge.
    pub others: AbsenceCertainty,
    pub latest: &'a Evidence,
}

impl<'a> LookupWithCharges<'a> {
    pub(super) fn decide_recovery_step(&self) -> Decision {
        if let Some(decision) = self.decide_beside_paid_payment() {
            return decision;
        }
        let mut hits = self.hits.iter();
        if let Some(refusal) = hits.find_map(|hit| self.case.refuse_if_foreign(hit)) {
            return Decision::new(TableRow::ChargeDiffers, RecoveryStep::Refuse(refusal));
        }
        match self.purchase.discrepancies().next().map(|found| found.kind) {
            Some(FindingKind::ChargedTwice) => Decision::new(
                TableRow::OtherCharge,
                RecoveryStep::Refuse(self.purchase.refuse_double_charge()),
            ),
            Some(FindingKind::RefundedStillOpen)
                if let Some(refunded) = self.only_refunded_charges() =>
            {
                self.correct_refunded_row(refunded)
            }
            // Marking the row as failed would end the alarm, and leave the order placed without its money.
            Some(FindingKind::HoldLapsed) => Decision::refuse(
                TableRow::ChargeDiffers,
                "The order was placed on a hold that has ended without a capture.",
                "Escalate the record: someone has to collect the money or cancel the order.",
            ),
            Some(_) | None => self.decide_by_status(),
        }
    }

    /// Returns the hits that count from row 7 on. Beside a charge that this payment could be marked as paid with, a
    /// refunded one and another payment's declined attempt are no second charge.
    fn counted_hits(&self) -> Vec<&'a Hit<'a>> {
        let detail = self.case.detail;
        let has_money = self.hits.iter().any(|hit| {
            hit.entry.role == Role::Pays && (hit.is_own() || hit.names_only_order(detail))
        });
        let is_over = |hit: &Hit<'_>| {
            (hit.is_refunded() && !hit.has_pending_refund())
                || (hit.is_of_order() && hit.charge.is_declined())
        };
        let hits = self
            .hits
            .iter()
            .filter(|hit| hit.is_own() || hit.is_of_order());
        hits.filter(|hit| !(has_money && is_over(hit))).collect()
    }

    /// Decides rows 7 to 13 for a purchase that was not charged twice.
    fn decide_by_status(&self) -> Decision {
        let (mut own, mut of_order): (Vec<&Hit<'_>>, Vec<_>) = self
            .counted_hits()
            .into_iter()
            .partition(|hit| hit.is_own());
        of_order.retain(|hit| !hit.is(ChargeStatusClass::Failed));
        if let Some(refusal) = own
            .iter()
            .find_map(|hit| self.case.refuse_if_money_mismatch(hit.charge))
        {
            return Decision::new(TableRow::ChargeDiffers, RecoveryStep::Refuse(refusal));
        }
        let extra = of_order.iter().filter(|hit| hit.entry.role == Role::Extra);
        if let Some(hit) = own
            .iter()
            .chain(extra)
            .find(|hit| hit.is(ChargeStatusClass::Refunding))
        {
            let why = format!(
                "A refund of {} ({}) is in progress. Do not refund it again.",
                hit.charge.provider_ref,
                hit.charge.money()
            );
            return Decision::wait(TableRow::ChargeDiffers, why, self.next_refund_lookup_time());
        }
        if self.may_stand_in(&of_order, &own) {
            if let Some(refusal) = of_order.iter().find_map(|hit| self.refuse_as_stand_in(hit)) {
                return Decision::new(TableRow::ChargeDiffers, RecoveryStep::Refuse(refusal));
            }
            // From here on the stand-ins count as the payment's own charges, and none of them is a rival.
            own.append(&mut of_order);
        }
        let mut paid = own
            .iter()
            .filter(|hit| hit.is(ChargeStatusClass::Succeeded));
        let first_paid = paid.next();
        let mut rivals = of_order
            .iter()
            .filter(|hit| !self.pays_another_purchase(hit) && !self.pays_another_part(hit));
        if let Some(other) = rivals.next().or(paid.next()) {
            if is_dead_beside_paid_order(
                self.case.detail,
                self.latest,
                self.case.policy,
                self.case.guarantees,
            ) {
                let why = format!(
                    "Another payment has paid the order with {}, and this record shows no charge.",
                    other.charge.provider_ref
                );
                return Decision::refuse(
                    TableRow::OtherCharge,
                    why,
                    "End it with unstuck resume --all --step not_charged --act.",
                );
            }
            return refuse_other_charge(other);
        }
        match first_paid {
            Some(paid) => self.decide_with_paid_charge(paid.charge, &own),
            None => self.decide_without_paid_charge(&own),
        }
    }

    fn refuse_as_stand_in(&self, hit: &Hit<'_>) -> Option<StepRefusal> {
        let wrong_mode = self.case.refuse_if_wrong_live_or_test_mode(hit.charge);
        if wrong_mode.is_some() || hit.is(ChargeStatusClass::Open) {
            return wrong_mode;
        }
        self.case.refuse_if_money_mismatch(hit.charge)
    }

    /// Decides rows 9 and 10. `paid` is the only successful charge among the payment's `own`.
    fn decide_with_paid_charge(&self, paid: &ObservedCharge, own: &[&Hit<'_>]) -> Decision {
        if let Some(other) = first_unfinished(own) {
            let why = format!(
                "{} succeeded, but {} is still {}.",
                paid.provider_ref, other.charge.provider_ref, other.charge.raw
            );
            return Decision::wait(TableRow::PaidWithDoubt, why, self.next_lookup_time());
        }
        self.wait_or_refuse_if_inconclusive(paid)
            .or_else(|| self.refuse_if_not_due(paid))
            .unwrap_or_else(|| self.mark_paid_unless_stored_elsewhere(paid))
    }

    /// Decides rows 11 to 13.
    fn decide_without_paid_charge(&self, own: &[&Hit<'_>]) -> Decision {
        let hold = own.iter().find(|hit| hit.is(ChargeStatusClass::Authorised));
        if let Some(unfinished) = first_unfinished(own) {
            if unfinished.is_abandoned && hold.is_none() && self.has_last_attempt_settled() {
                return refuse_abandoned_checkout(unfinished.charge);
            }
            return self.wait_until_final(unfinished.charge);
        }
        if let Some(hold) = hold {
            return self
                .decide_for_expiring_authorisation(hold.charge)
                .unwrap_or_else(|| self.wait_until_final(hold.charge));
        }
        self.decide_when_all_declined(own.first().map(|hit| hit.charge))
    }

    fn wait_until_final(&self, charge: &ObservedCharge) -> Decision {
        let why = format!(
            "{} is {} ({}), which is not final.",
            charge.provider_ref, charge.class, charge.raw
        );
        Decision::wait(TableRow::NotFinal, why, self.next_lookup_time())
    }

    /// Whether the order's charges may be treated as this payment's own.
    ///
    /// That holds for the order's only charge, where no other payment can claim it, and for charges that the customer never finished.
    fn may_stand_in(&self, of_order: &[&Hit<'_>], own: &[&Hit<'_>]) -> bool {
        let detail = self.case.detail;
        let is_only_claim = detail.terms.orders == OrderPaymentModel::PaidOnce
            && self.case.policy.unique_orders != Some(false)
            && detail.record.provider_ref.is_none()
            && detail.siblings.len() < MAX_SIBLING_PAYMENTS
            && detail
                .siblings
                .iter()
                .all(|sibling| sibling.status == PaymentStatus::Failed)
            && own.iter().all(|hit| hit.is(ChargeStatusClass::Failed))
            && matches!(of_order, [only] if !only.is(ChargeStatusClass::Refunding));
        of_order.iter().all(|hit| hit.names_only_order(detail))
            && (is_only_claim || of_order.iter().chain(own).all(|hit| hit.charge.is_unpaid()))
    }

    /// Whether a paid row stores the charge as its part of the total, which this payment completes.
    fn pays_another_part(&self, hit: &Hit<'_>) -> bool {
        hit.entry.is_stored()
            && hit.entry.booked_by.is_some()
            && hit.is(ChargeStatusClass::Succeeded)
            && self.completes_total()
    }

    /// Whether another payment stores the charge, of an order whose payments are purchases of their own.
    pub(super) fn pays_another_purchase(&self, hit: &Hit<'_>) -> bool {
        self.case.detail.terms.orders == OrderPaymentModel::PaidSeveralTimes
            && hit.is_of_order()
            && hit.entry.is_stored()
    }

    /// Decides the recovery step for an uncaptured authorisation hold with a known expiry (row 11 of the recovery
    /// table). It refuses if the hold is about to expire, and otherwise waits and names the expiry time.
    fn decide_for_expiring_authorisation(&self, hold: &ObservedCharge) -> Option<Decision> {
        let expires_at = hold.details.hold_expires_at?;
        let why = format!(
            "{} is an authorisation hold of {} that is not captured. The hold expires on {}.",
            hold.provider_ref,
            hold.money(),
            expires_at.format("%Y-%m-%d at %H:%M UTC")
        );
        Some(if expires_at <= HOLD_EXPIRY_WARNING.after(self.case.now) {
            Decision::refuse(
                TableRow::NeedsAction,
                why,
                "Escalate the record, so that the hold is captured or cancelled before then.",
            )
        } else {
            Decision::wait(TableRow::NotFinal, why, self.next_lookup_time())
        })
    }

    /// Whether the lookup would show the last possible charge attempt, as far as its time is known.
    fn has_last_attempt_settled(&self) -> bool {
        let sent = self
            .case
            .detail
            .latest_request_after_decline(self.case.policy);
        let settled = sent.and_then(|_| self.last_attempt_visible_at());
        settled.is_none_or(|settled| self.latest.started_at > settled)
    }

    pub(super) fn next_refund_lookup_time(&self) -> Instant {
        let pause = self.case.policy.not_found_gap_max;
        pause.after(self.latest.started_at)
    }

    fn next_lookup_time(&self) -> Instant {
        self.case
            .policy
            .not_found_gap
            .min(Seconds(60))
            .after(self.latest.started_at)
    }

    /// Returns the time from which a provider lookup shows the result of the last possible charge attempt, if that is
    /// known.
    fn last_attempt_visible_at(&self) -> Option<Instant> {
        let (detail, record) = (self.case.detail, &self.case.detail.record);
        let mut last_attempt = detail
            .latest_request_after_decline(self.case.policy)
            .or_else(|| self.latest_request_for_ended_charge())?;
        if detail.is_lease_held_by_operator() {
            // An operator sends no charges, and the previous lease had expired when the hold began.
            last_attempt = last_attempt.min(
                detail
                    .latest_time_worker_may_overwrite()
                    .unwrap_or(record.changed_at),
            );
        }
        Some(
            self.case
                .policy
                .skew
                .after(self.case.guarantees.settle.after(last_attempt)),
        )
    }

    /// Returns the end of `last_send_after` if the charge that the row stores has failed for good. A late call about
    /// that charge takes no money, so no provider key is needed to make it harmless.
    fn latest_request_for_ended_charge(&self) -> Option<Instant> {
        let detail = self.case.detail;
        let stored = detail.record.provider_ref.as_ref()?;
        let has_ended = self.hits.iter().any(|hit| {
            hit.charge.class == ChargeStatusClass::Failed && hit.charge.is_known_by_id(stored)
        });
        let sent_by = self
            .case
            .policy
            .last_send_after?
            .after(detail.record.created_at);
        has_ended.then(|| sent_by.max(detail.last_attempt_at.unwrap_or(sent_by)))
    }

    /// Returns a decision to wait or to refuse if no conclusion is safe, because a provider request failed or a charge
    /// that was found earlier is missing.
    pub(super) fn wait_or_refuse_if_inconclusive(&self, hit: &ObservedCharge) -> Option<Decision> {
        let (name, class) = (&hit.provider_ref, hit.class);
        if let Some(why) = self.unanswered {
            let why = format!(
                "{name} is {class}, but there may be other charges, because part of the \
                 lookup failed ({why})."
            );
            return Some(Decision::wait(
                TableRow::ProviderUnreachable,
                why,
                Seconds(PROVIDER_RETRY_DELAY_SECONDS).after(self.latest.started_at),
            ));
        }
        let shown: Vec<&ObservedCharge> = self.hits.iter().map(|hit| hit.charge).collect();
        let adopts = hit.class == ChargeStatusClass::Succeeded;
        if let Some(gone) = self.case.describe_charge_no_longer_found(&shown, adopts) {
            return Some(Decision::refuse(
                TableRow::OtherCharge,
                gone,
                MANUAL_RECONCILIATION_ADVICE,
            ));
        }
        let stored = self.case.detail.record.provider_ref.as_ref()?;
        if shown.iter().any(|charge| charge.is_known_by_id(stored)) {
            return None;
        }
        Some(Decision::refuse(
            TableRow::KnownChargeMissing,
            format!("Our database stores charge {stored}, but the provider shows only {name}."),
            ESCALATION_ADVICE,
        ))
    }

    /// Returns the decision to mark the payment as paid with its only successful charge (row 10 of the recovery
    /// decision table), unless another payment row already stores that charge.
    fn mark_paid_unless_stored_elsewhere(&self, paid: &ObservedCharge) -> Decision {
        let holds = |stored: &Option<_>| {
            stored
                .as_ref()
                .is_some_and(|stored| paid.is_known_by_id(stored))
        };
        match self
            .case
            .detail
            .siblings
            .iter()
            .find(|sibling| holds(&sibling.provider_ref))
        {
            Some(other) => refuse_charge_stored_elsewhere(
                paid,
                other.payment.as_str(),
                TableRow::ChargeDiffers,
            ),
            None => self
                .refuse_if_no_payment_row(
                    paid,
                    OrderPaymentModel::NotMapped != self.case.detail.terms.orders,
                )
                .unwrap_or_else(|| match self.correction_to_mark_paid() {
                    Some(correction) => self.correct(TableRow::Paid, correction, paid),
                    None => Decision::new(
                        TableRow::Paid,
                        RecoveryStep::Adopt {
                            charge: paid.clone(),
                        },
                    ),
                }),
        }
    }

    /// Refuses to resume an idempotency record that has no payment row, if the service writes that row before it calls
    /// the provider, or if the order is needed but not known. This is row 9 of the recovery decision table.
    pub(super) fn refuse_if_no_payment_row(
        &self,
        hit: &ObservedCharge,
        needs_order: bool,
    ) -> Option<Decision> {
        let detail = self.case.detail;
        let name = &hit.provider_ref;
        if detail.record.payment.is_some() || detail.terms.rows.is_rowless_charge {
            return None;
        }
        if detail.terms.payment_row == PaymentRowInsertTiming::First {
            let why = format!(
                "{name} is this record's charge, but no payment row is linked to the record."
            );
            return Some(Decision::refuse(
                TableRow::PaidWithDoubt,
                why,
                "If your service writes a payment row, map `record` on the payments. \
                 Otherwise escalate the record.",
            ));
        }
        (needs_order && detail.record.order.is_none()).then(|| {
            let resume = CommandLine::resume(&detail.record.id).option("--order", "ORDER");
            Decision::refuse(
                TableRow::PaidWithDoubt,
                format!("{name} is this record's charge, but neither the record nor the charge names the order."),
                format!("Specify the order with {resume}, or let the client retry."),
            )
        })
    }

    /// Decides the recovery step when every charge of this payment was declined (row 13 of the recovery table).
    fn decide_when_all_declined(&self, first: Option<&ObservedCharge>) -> Decision {
        let Some(declined) = first else {
            let names: Vec<&str> = self
                .hits
                .iter()
                .map(|hit| hit.charge.provider_ref.as_str())
                .collect();
            let why = format!(
                "The provider shows only charges of other payments ({}), and none for this \
                 one.",
                names.join(", ")
            );
            return Decision::refuse(TableRow::OtherCharge, why, ESCALATION_ADVICE);
        };
        if let Some(decision) = self.wait_or_refuse_if_inconclusive(declined) {
            return decision;
        }
        let name = &declined.provider_ref;
        let Some(settled) = self.last_attempt_visible_at() else {
            let why = format!(
                "{name} was declined or has expired, but our database does not show the latest \
                 time at which the payment may have been sent again."
            );
            let way_out = "Escalate the record, or set last_send_after in [policy] and look up again. If the row does not \
                 store that charge's id, map `provider_key` too.";
            return Decision::refuse(TableRow::Declined, why, way_out);
        };
        if self.latest.started_at <= settled {
            let why = format!(
                "{name} was declined. If a later attempt succeeded, the provider may not show \
                 that charge until {}.",
                time::format_time_dated_unless_today(settled, self.case.now)
            );
            return Decision::wait(
                TableRow::Declined,
                why,
                settled.max(self.next_lookup_time()),
            );
        }
        if let Some(refusal) = refuse_if_calibration_failed(
            TableRow::Declined,
            self.latest,
            &format!("{name} was declined"),
        ) {
            return refusal;
        }
        if self.others == AbsenceCertainty::MayHaveMissed {
            let why =
                format!("{name} was declined, but this lookup may have missed another charge.");
            return Decision::wait(
                TableRow::Declined,
                why,
                self.case.policy.not_found_gap.after(self.latest.started_at),
            );
        }
        let needs_order = matches!(
            self.case.detail.terms.fail,
            ResumeExecutor::Function(RowWritesOnResume {
                payment: PaymentRowWriteOnResume::InsertWithOrder,
                ..
            })
        );
        if !self.case.detail.terms.fails_without_payment_row()
            && let Some(refusal) = self.refuse_if_no_payment_row(declined, needs_order)
        {
            return refusal;
        }
        let reason = declined.raw.clone();
        Decision::new(
            TableRow::Declined,
            RecoveryStep::FinishAsFailed {
                charge: declined.clone(),
                reason,
            },
        )
    }
}

/// Refuses to recover the payment, because another payment already stores the charge's id.
pub(super) fn refuse_charge_stored_elsewhere(
    hit: &ObservedCharge,
    payment: &str,
    row: TableRow,
) -> Decision {
    Decision::refuse(
        row,
        format!(
            "Charge {} is already stored on payment {payment}.",
            hit.provider_ref
        ),
        MANUAL_RECONCILIATION_ADVICE,
    )
}

/// Returns a charge that the provider is still processing, or else one that waits for the customer.
fn first_unfinished<'h>(hits: &[&'h Hit<'h>]) -> Option<&'h Hit<'h>> {
    let processing = hits
        .iter()
        .find(|hit| hit.is(ChargeStatusClass::Pending) || hit.is(ChargeStatusClass::Unrecognised));
    let open = hits.iter().find(|hit| hit.is(ChargeStatusClass::Open));
    processing.or(open).copied()
}

fn refuse_abandoned_checkout(charge: &ObservedCharge) -> Decision {
    let name = &charge.provider_ref;
    Decision::refuse(
        TableRow::NeedsAction,
        format!(
            "{name} ({}) is waiting for the customer, who may still pay it.",
            charge.raw
        ),
        format!("Have the payment service cancel {name} at the provider, then look up again."),
    )
}

/// Refuses to recover the payment beside a charge that is not known to be over, although it is no double charge.
fn refuse_other_charge(hit: &Hit<'_>) -> Decision {
    let charge = hit.charge;
    let relation = if hit.is_own() {
        "is another charge of this payment"
    } else {
        "is for the same order, but was not made with this record's key"
    };
    let why = format!(
        "{} ({}, {}) {relation}.",
        charge.provider_ref,
        charge.class,
        charge.money()
    );
    Decision::refuse(TableRow::OtherCharge, why, MANUAL_RECONCILIATION_ADVICE)
}
