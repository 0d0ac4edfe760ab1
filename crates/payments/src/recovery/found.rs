//! Rows 4 and 7 to 13: the provider reports charges.

use super::super::evidence::{
    AbsenceCertainty, ChargeOwner, ChargeStatusClass, Evidence, ObservedCharge,
};
use super::super::payment::PaymentStatus;
use super::super::record::MAX_SIBLING_PAYMENTS;
use super::super::terms::{
    OrderPaymentModel, PaymentRowInsertTiming, PaymentRowWriteOnResume, ResumeExecutor,
    RowWritesOnResume,
};
use super::super::time::{self, Instant, Seconds};
use super::charge_match::is_fully_refunded;
use super::{
    Decision, ESCALATION_ADVICE, MANUAL_RECONCILIATION_ADVICE, PROVIDER_RETRY_DELAY_SECONDS,
    RecoveryInputs, RecoveryStep, StepRefusal, refuse_if_calibration_failed,
};

/// An authorisation hold that expires within this time is escalated at once.
const HOLD_EXPIRY_ESCALATION_PERIOD: Seconds = Seconds(86_400);

/// A provider look-up that found charges.
pub(super) struct LookupWithCharges<'a> {
    pub case: &'a RecoveryInputs<'a>,
    pub hits: &'a [ObservedCharge],
    /// A description of the look-up's provider requests that failed, if any did.
    pub unanswered: Option<&'a str>,
    /// Whether the provider look-up could have missed another charge.
    pub others: AbsenceCertainty,
    pub latest: &'a Evidence,
}

impl LookupWithCharges<'_> {
    pub(super) fn decide_recovery_step(&self) -> Decision {
        if let Some(decision) = self.decide_if_order_paid_by_other_payment() {
            return decision;
        }
        if let Some(refusal) = self
            .hits
            .iter()
            .find_map(|hit| self.case.refuse_unusable_charge(hit))
        {
            return Decision::new(7, RecoveryStep::Refuse(refusal));
        }
        if let Some(hit) = self
            .filter_charges_by_owner(|owner| *owner == ChargeOwner::ThisPayment)
            .iter()
            .find(|hit| hit.class == ChargeStatusClass::Refunding)
        {
            let why = format!(
                "A refund of {} ({}) is in progress. Do not refund it again.",
                hit.provider_ref,
                hit.money()
            );
            return Decision::wait(
                7,
                why,
                self.case
                    .policy
                    .not_found_gap_max
                    .after(self.latest.started_at),
            );
        }
        let mut own = self.filter_charges_by_owner(|owner| *owner == ChargeOwner::ThisPayment);
        let of_order = self.charges_matched_only_by_order(&own);
        let unfit = |hit: &&ObservedCharge| {
            let is_open = hit.class == ChargeStatusClass::Open;
            let wrong_money = || self.case.refuse_if_money_mismatch(hit).filter(|_| !is_open);
            self.case
                .refuse_if_wrong_live_or_test_mode(hit)
                .or_else(wrong_money)
        };
        if let Some(refusal) = of_order.iter().find_map(unfit) {
            return Decision::new(7, RecoveryStep::Refuse(refusal));
        }
        if of_order.is_empty()
            && let Some(refusal) = self.refuse_if_charged_twice(&own)
        {
            return Decision::new(8, RecoveryStep::Refuse(refusal));
        }
        own.extend(of_order);
        let find = |wanted: &[ChargeStatusClass]| {
            own.iter().find(|hit| wanted.contains(&hit.class)).copied()
        };
        let yes = find(&[ChargeStatusClass::Succeeded]);
        let moving = find(&[ChargeStatusClass::Pending, ChargeStatusClass::Unrecognised]);
        let open = find(&[ChargeStatusClass::Open]);
        let hold = find(&[ChargeStatusClass::Authorised]);
        let not_final = |row, hit: &ObservedCharge| {
            let why = format!(
                "{} is {} ({}), which is not final.",
                hit.provider_ref, hit.class, hit.raw
            );
            Decision::wait(row, why, self.next_lookup_time())
        };
        match (yes, moving.or(open), hold) {
            (Some(yes), Some(other), _) => {
                let why = format!(
                    "{} succeeded, but {} is still {}.",
                    yes.provider_ref, other.provider_ref, other.raw
                );
                Decision::wait(9, why, self.next_lookup_time())
            }
            (Some(yes), None, _) => self
                .wait_or_refuse_if_inconclusive(yes)
                .unwrap_or_else(|| self.mark_paid_unless_stored_elsewhere(yes)),
            (None, Some(open), None) if moving.is_none() && self.is_checkout_abandoned() => {
                let name = &open.provider_ref;
                Decision::refuse(
                    11,
                    format!(
                        "{name} ({}) is waiting for the customer, who may still pay it.",
                        open.raw
                    ),
                    format!(
                        "Have the payment service cancel {name} at the provider, then look \
                         up again."
                    ),
                )
            }
            (None, Some(other), _) => not_final(12, other),
            (None, None, Some(hold)) => self
                .decide_for_expiring_authorisation(hold)
                .unwrap_or_else(|| not_final(12, hold)),
            (None, None, None) => self.decide_when_all_declined(&own),
        }
    }

    /// The charges that are tied only to the order and stand in for this payment's own.
    ///
    /// That is either the order's only charge, where no other payment can claim it, or charges that the customer never finished.
    fn charges_matched_only_by_order(&self, own: &[&ObservedCharge]) -> Vec<&ObservedCharge> {
        let detail = self.case.detail;
        let mut hits = self.filter_charges_by_owner(|owner| *owner == ChargeOwner::ThisOrder);
        hits.retain(|hit| hit.class != ChargeStatusClass::Failed);
        let is_unpaid = |hit: &&ObservedCharge| {
            matches!(
                hit.class,
                ChargeStatusClass::Open | ChargeStatusClass::Failed
            )
        };
        let is_only_claim = detail.terms.orders == OrderPaymentModel::PaidOnce
            && self.case.policy.unique_orders != Some(false)
            && detail.record.provider_ref.is_none()
            && detail.siblings.len() < MAX_SIBLING_PAYMENTS
            && detail
                .siblings
                .iter()
                .all(|one| one.status == PaymentStatus::Failed)
            && own.iter().all(|hit| hit.class == ChargeStatusClass::Failed)
            && matches!(hits.as_slice(), [only] if only.class != ChargeStatusClass::Refunding);
        let stands_in = hits
            .iter()
            .all(|hit| hit.is_linked_only_by_order_id(detail))
            && (is_only_claim || hits.iter().chain(own).all(is_unpaid));
        if stands_in { hits } else { Vec::new() }
    }

    /// Decides the recovery step for an uncaptured authorisation hold with a known expiry (row 11a of the recovery
    /// table). It refuses if the hold is about to expire, and otherwise waits and names the expiry time.
    fn decide_for_expiring_authorisation(&self, hold: &ObservedCharge) -> Option<Decision> {
        let expires_at = hold.details.hold_expires_at?;
        let why = format!(
            "{} is an authorisation hold of {} that is not captured. The hold expires on {}.",
            hold.provider_ref,
            hold.money(),
            expires_at.format("%Y-%m-%d at %H:%M UTC")
        );
        Some(
            if expires_at <= HOLD_EXPIRY_ESCALATION_PERIOD.after(self.case.now) {
                Decision::refuse(
                    11,
                    why,
                    "Escalate the record, so that the hold is captured or cancelled before then.",
                )
            } else {
                Decision::wait(12, why, self.next_lookup_time())
            },
        )
    }

    /// Whether the customer has had time to complete the checkout. If the last possible charge attempt is not known,
    /// the last change of the payment's row counts.
    fn is_checkout_abandoned(&self) -> bool {
        let idle = self
            .case
            .policy
            .stuck_after
            .after(self.case.detail.record.changed_at);
        let since = self
            .last_attempt_visible_at()
            .unwrap_or_else(|| self.case.terms.settle.after(idle));
        self.latest.started_at > since
    }

    fn filter_charges_by_owner(
        &self,
        wanted: impl Fn(&ChargeOwner) -> bool,
    ) -> Vec<&ObservedCharge> {
        self.hits
            .iter()
            .filter(|hit| wanted(&hit.determine_charge_owner(self.case.detail)))
            .collect()
    }

    fn next_lookup_time(&self) -> Instant {
        self.case
            .policy
            .not_found_gap
            .min(Seconds(60))
            .after(self.latest.started_at)
    }

    /// Returns the time from which a provider look-up shows the result of the last possible charge attempt, if that is
    /// known.
    fn last_attempt_visible_at(&self) -> Option<Instant> {
        let (detail, record) = (self.case.detail, &self.case.detail.record);
        let mut last_attempt = detail.latest_possible_charge_request_time(self.case.policy)?;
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
                .after(self.case.terms.settle.after(last_attempt)),
        )
    }

    /// Decides the recovery step if another payment paid the order and this payment was charged as well (row 4 of the
    /// recovery table). Charges in the wrong mode, and charges that are not final, are left to later rows.
    fn decide_if_order_paid_by_other_payment(&self) -> Option<Decision> {
        let case = self.case;
        if case.detail.terms.orders == OrderPaymentModel::PaidSeveralTimes {
            return None;
        }
        let siblings = &case.detail.siblings;
        let paid = siblings
            .iter()
            .find(|sibling| sibling.status == PaymentStatus::Succeeded)?;
        let ours = self.filter_charges_by_owner(|owner| {
            !matches!(owner, ChargeOwner::ThisOrder | ChargeOwner::Another { .. })
        });
        let held = ours
            .iter()
            .any(|hit| hit.class == ChargeStatusClass::Authorised);
        let settled = |hit: &&ObservedCharge| {
            matches!(
                hit.class,
                ChargeStatusClass::Failed | ChargeStatusClass::Authorised
            ) || (hit.class.has_ever_moved_money()
                && hit.determine_charge_owner(case.detail) == ChargeOwner::ThisPayment
                && case.refuse_if_wrong_live_or_test_mode(hit).is_none())
        };
        if !ours.iter().all(settled) {
            return None;
        }
        let moved: Vec<&ObservedCharge> = ours
            .into_iter()
            .filter(|hit| hit.class.has_ever_moved_money())
            .collect();
        let first = moved.first()?;
        if paid
            .provider_ref
            .as_ref()
            .is_some_and(|stored| first.is_known_by_id(stored))
        {
            return Some(refuse_charge_stored_elsewhere(
                first,
                paid.payment.as_str(),
                4,
            ));
        }
        let is_back = |hit: &&ObservedCharge| {
            hit.class == ChargeStatusClass::Refunding || is_fully_refunded(hit)
        };
        if held && moved.iter().all(is_back) {
            return None;
        }
        if let Some(on_its_way) = moved
            .iter()
            .find(|hit| hit.class == ChargeStatusClass::Refunding)
            && moved.iter().all(is_back)
        {
            let (payment, name) = (&paid.payment, &on_its_way.provider_ref);
            let why = format!(
                "Payment {payment} paid this order, and the refund of {name} is in progress."
            );
            return Some(Decision::wait(
                4,
                why,
                case.policy.not_found_gap_max.after(self.latest.started_at),
            ));
        }
        if let [only] = moved.as_slice()
            && is_fully_refunded(only)
        {
            let finish = || {
                Decision::new(
                    4,
                    RecoveryStep::FinishAsReversed {
                        charge: (*only).clone(),
                    },
                )
            };
            return Some(
                self.wait_or_refuse_if_inconclusive(only)
                    .unwrap_or_else(finish),
            );
        }
        let theirs = paid
            .provider_ref
            .as_ref()
            .map_or("no provider id", |stored| stored.as_str());
        let why = format!(
            "Payment {} ({theirs}) already paid this order, and {} charged {} as well. This \
             is probably a double charge.",
            paid.payment,
            first.provider_ref,
            first.money()
        );
        Some(Decision::refuse(4, why, MANUAL_RECONCILIATION_ADVICE))
    }

    /// Refuses to recover the payment if it and its order have several charges that moved money or still may, or if the
    /// only charge is linked to the order but not to the payment (row 8 of the recovery decision table).
    fn refuse_if_charged_twice(&self, own: &[&ObservedCharge]) -> Option<StepRefusal> {
        let mut orders = self.filter_charges_by_owner(|owner| *owner == ChargeOwner::ThisOrder);
        orders.retain(|hit| hit.class != ChargeStatusClass::Failed);
        if self.case.detail.terms.orders == OrderPaymentModel::PaidSeveralTimes {
            // A charge that another payment of the order stores is that payment's.
            let stored = self
                .case
                .detail
                .siblings
                .iter()
                .filter_map(|sibling| sibling.provider_ref.as_ref());
            orders.retain(|hit| !stored.clone().any(|stored| hit.is_known_by_id(stored)));
        }
        let moved: Vec<&ObservedCharge> = own
            .iter()
            .copied()
            .filter(|hit| hit.class.has_ever_moved_money())
            .chain(orders.iter().copied())
            .collect();
        let describe =
            |hit: &ObservedCharge| format!("{} ({}, {})", hit.provider_ref, hit.class, hit.money());
        match (moved.as_slice(), orders.first()) {
            ([first, second, ..], _) => Some(StepRefusal::new(
                format!(
                    "This order has two charges: {} and {}. This is probably a double charge.",
                    describe(first),
                    describe(second)
                ),
                MANUAL_RECONCILIATION_ADVICE,
            )),
            ([_], Some(other)) => Some(StepRefusal::new(
                format!(
                    "{} is for the same order, but was not made with this record's key.",
                    describe(other)
                ),
                MANUAL_RECONCILIATION_ADVICE,
            )),
            ([_], None) | ([], _) => None,
        }
    }

    /// Returns a decision to wait or to refuse if no conclusion is safe, because a provider request failed or a charge
    /// that was found earlier is missing.
    fn wait_or_refuse_if_inconclusive(&self, hit: &ObservedCharge) -> Option<Decision> {
        let (name, class) = (&hit.provider_ref, hit.class);
        if let Some(why) = self.unanswered {
            let why = format!(
                "{name} is {class}, but there may be other charges, because part of the \
                 look-up failed ({why})."
            );
            return Some(Decision::wait(
                6,
                why,
                Seconds(PROVIDER_RETRY_DELAY_SECONDS).after(self.latest.started_at),
            ));
        }
        if let Some(gone) = self
            .case
            .describe_charge_no_longer_found(self.hits, hit.class == ChargeStatusClass::Succeeded)
        {
            return Some(Decision::refuse(8, gone, MANUAL_RECONCILIATION_ADVICE));
        }
        let stored = self.case.detail.record.provider_ref.as_ref()?;
        if self.hits.iter().any(|hit| hit.is_known_by_id(stored)) {
            return None;
        }
        Some(Decision::refuse(
            14,
            format!("Our database stores charge {stored}, but the provider shows only {name}."),
            ESCALATION_ADVICE,
        ))
    }

    /// Returns the decision to mark the payment as paid with its only successful charge (row 10 of the recovery
    /// decision table), unless another payment row already stores that charge.
    fn mark_paid_unless_stored_elsewhere(&self, yes: &ObservedCharge) -> Decision {
        let holds = |stored: &Option<_>| {
            stored
                .as_ref()
                .is_some_and(|stored| yes.is_known_by_id(stored))
        };
        match self
            .case
            .detail
            .siblings
            .iter()
            .find(|sibling| holds(&sibling.provider_ref))
        {
            Some(other) => refuse_charge_stored_elsewhere(yes, other.payment.as_str(), 7),
            None => self
                .refuse_if_no_payment_row(
                    yes,
                    OrderPaymentModel::NotMapped != self.case.detail.terms.orders,
                )
                .unwrap_or_else(|| {
                    Decision::new(
                        10,
                        RecoveryStep::Adopt {
                            charge: yes.clone(),
                        },
                    )
                }),
        }
    }

    /// Refuses to resume an idempotency record that has no payment row, if the service writes that row before it calls
    /// the provider, or if the order is needed but not known. This is row 9a of the recovery decision table.
    fn refuse_if_no_payment_row(
        &self,
        hit: &ObservedCharge,
        needs_order: bool,
    ) -> Option<Decision> {
        let detail = self.case.detail;
        let name = &hit.provider_ref;
        if detail.record.payment.is_some() {
            return None;
        }
        if detail.terms.payment_row == PaymentRowInsertTiming::First {
            let why = format!(
                "{name} is this record's charge, but no payment row is linked to the record."
            );
            return Some(Decision::refuse(
                9,
                why,
                "If your service writes a payment row, map `record` on the payments. \
                 Otherwise escalate the record.",
            ));
        }
        (needs_order && detail.record.order.is_none()).then(|| {
            let id = &detail.record.id;
            Decision::refuse(
                9,
                format!("{name} is this record's charge, but neither the record nor the charge names the order."),
                format!("Specify the order with unstuck resume {} {} --order ORDER, or let the \
                 client retry.", id.scope, id.key),
            )
        })
    }

    /// Decides the recovery step when every charge of this payment was declined (row 13 of the recovery table).
    fn decide_when_all_declined(&self, own: &[&ObservedCharge]) -> Decision {
        let Some(declined) = own.first() else {
            let names: Vec<&str> = self
                .hits
                .iter()
                .map(|hit| hit.provider_ref.as_str())
                .collect();
            let why = format!(
                "The provider shows only charges of other payments ({}), and none for this \
                 one.",
                names.join(", ")
            );
            return Decision::refuse(8, why, ESCALATION_ADVICE);
        };
        if let Some(decision) = self.wait_or_refuse_if_inconclusive(declined) {
            return decision;
        }
        let name = &declined.provider_ref;
        let Some(settled) = self.last_attempt_visible_at() else {
            let why = format!(
                "{name} was declined, but our database does not show the latest time at \
                 which the payment may have been sent again."
            );
            let way_out = "Escalate the record, or map `provider_key`, set last_send_after in [policy] \
                 and look up again.";
            return Decision::refuse(13, why, way_out);
        };
        if self.latest.started_at <= settled {
            let why = format!(
                "{name} was declined. If a later attempt succeeded, the provider may not show \
                 that charge until {}.",
                time::format_time_dated_unless_today(settled, self.case.now)
            );
            return Decision::wait(13, why, settled.max(self.next_lookup_time()));
        }
        if let Some(refusal) =
            refuse_if_calibration_failed(13, self.latest, &format!("{name} was declined"))
        {
            return refusal;
        }
        if self.others == AbsenceCertainty::MayHaveMissed {
            let why =
                format!("{name} was declined, but this look-up may have missed another charge.");
            return Decision::wait(
                13,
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
            13,
            RecoveryStep::FinishAsFailed {
                charge: (*declined).clone(),
                reason,
            },
        )
    }
}

/// Refuses to recover the payment, because another payment already stores the charge's id.
fn refuse_charge_stored_elsewhere(hit: &ObservedCharge, payment: &str, row: u8) -> Decision {
    Decision::refuse(
        row,
        format!(
            "Charge {} is already stored on payment {payment}.",
            hit.provider_ref
        ),
        MANUAL_RECONCILIATION_ADVICE,
    )
}
