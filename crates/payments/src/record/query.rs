//! The query by which a record's charges are looked up.

use super::{Record, RecordDetail};
use crate::ids::Operator;
use crate::money::Money;
use crate::payment::PaymentStatus;
use crate::policy::{Policy, ProviderGuarantees};
use crate::query::{DEFAULT_CHARGE_REQUEST_WINDOW, ProviderLookUpQuery, TimeWindow};
use crate::time::Instant;

impl ProviderLookUpQuery {
    pub fn for_idempotency_record(detail: &RecordDetail, operator: Operator) -> Self {
        let record = &detail.record;
        let mut siblings = detail.siblings.iter();
        let reported = detail.last_attempt_at.max(record.lease.until);
        let last =
            reported.unwrap_or_else(|| DEFAULT_CHARGE_REQUEST_WINDOW.after(record.changed_at));
        Self {
            id: record.id.clone(),
            provider_ref: record.provider_ref.clone(),
            provider_key: detail.provider_key.clone(),
            payment: record.payment.clone(),
            order: record.order.clone(),
            tenant: detail.rows.tenant.clone(),
            money: detail.price(),
            window: Some(TimeWindow {
                from: record.first_key_use.unwrap_or(record.created_at),
                to: last,
            }),
            account: None,
            siblings: detail.siblings.len(),
            has_paid_sibling: siblings.any(|payment| payment.status == PaymentStatus::Succeeded),
            needs_request_key: detail.rows.is_record_open
                && detail.provider_key.is_some()
                && (detail.rows.is_payment_only_tied
                    || (record.payment.is_none()
                        && (record.order.is_none() || record.money.is_none()))),
            operator,
        }
    }

    /// Extends the lookup's time range to the last possible charge attempt. For a payment operation without a lease to
    /// end its attempts, that is `[policy] last_send_after` after its creation.
    #[must_use]
    pub fn extend_window_to_last_attempt(mut self, detail: &RecordDetail, policy: &Policy) -> Self {
        let record = &detail.record;
        let declared = match (record.lease.until, policy.last_send_after) {
            (None, Some(period)) => Some(period.after(record.created_at)),
            _ => None,
        };
        let last = declared.max(detail.latest_possible_charge_request_time(policy));
        if let (Some(window), Some(last)) = (&mut self.window, last) {
            window.to = window.to.max(last);
        }
        self
    }
}

impl Record {
    /// Returns what a person calls the payment: its order's number, or else its own id.
    pub fn label(&self, order_code: Option<&str>) -> String {
        match (order_code, &self.order, &self.payment) {
            (Some(code), _, _) => code.to_owned(),
            (None, Some(order), _) => order.to_string(),
            (None, None, Some(payment)) => payment.to_string(),
            (None, None, None) => self.id.key.to_string(),
        }
    }

    /// Returns the period in which the provider may have dated a charge of this payment, as far as a list's row shows.
    pub fn charge_period(&self, policy: &Policy, guarantees: &ProviderGuarantees) -> TimeWindow {
        self.charge_period_until(self.lease.until, policy, guarantees)
    }

    fn charge_period_until(
        &self,
        last_attempt: Option<Instant>,
        policy: &Policy,
        guarantees: &ProviderGuarantees,
    ) -> TimeWindow {
        let mut last =
            last_attempt.unwrap_or_else(|| DEFAULT_CHARGE_REQUEST_WINDOW.after(self.changed_at));
        if let (None, Some(period)) = (self.lease.until, policy.last_send_after) {
            last = last.max(period.after(self.created_at));
        }
        let from = self.first_key_use.unwrap_or(self.created_at);
        TimeWindow { from, to: last }.with_provider_margins(guarantees.settle)
    }
}

impl RecordDetail {
    /// Returns the period in which the provider may have dated a charge of this payment.
    pub fn charge_period(&self, policy: &Policy, guarantees: &ProviderGuarantees) -> TimeWindow {
        let known = self.last_attempt_at.max(self.record.lease.until);
        let last_attempt = known.map(|known| {
            let possible = self.latest_possible_charge_request_time(policy);
            possible.map_or(known, |possible| possible.max(known))
        });
        self.record
            .charge_period_until(last_attempt, policy, guarantees)
    }

    /// Whether the last write was our own, and rested on a stated `none`. That can be corrected at once.
    pub fn is_failed_on_statement(&self) -> bool {
        let facts = self.rows.final_payment.as_ref();
        facts.is_some_and(|facts| facts.is_failed_on_statement)
    }

    pub fn allows_corrections(&self) -> bool {
        !self.mapping.corrections.is_off() || self.is_failed_on_statement()
    }

    /// Returns what the shop asked for. A charge without a row has that only from its order.
    fn price(&self) -> Option<Money> {
        let mut money = self.record.money.clone()?;
        if self.rows.is_rowless_charge
            && let Some(total) = self.rows.order_total
        {
            money.minor = total;
        }
        Some(money)
    }
}
