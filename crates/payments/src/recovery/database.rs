//! Row 2: the record is done, but the provider contradicts it.

use super::super::evidence::{ChargeOwner, ChargeStatusClass, LookupOutcome, ObservedCharge};
use super::super::payment::PaymentStatus;
use super::super::time::{self, Instant};
use super::RecoveryInputs;
use super::not_found::{NoChargeVerdict, evaluate_no_charge_proof};

impl RecoveryInputs<'_> {
    /// Describes how the provider contradicts our database, using the newest state of each charge.
    pub(super) fn describe_provider_contradiction(&self) -> Option<String> {
        let mut reported: Vec<&ObservedCharge> = Vec::new();
        for (hit, at) in self.observed_charges_newest_first(false) {
            if reported.iter().any(|newer| newer.is_same_charge(hit)) {
                continue;
            }
            reported.push(hit);
            if let Some(why) = self.describe_charge_contradicting_record(hit, at) {
                return Some(why);
            }
        }
        self.describe_paid_row_without_charge()
    }

    fn describe_charge_contradicting_record(
        &self,
        hit: &ObservedCharge,
        at: Instant,
    ) -> Option<String> {
        let record = &self.detail.record;
        let paid = record.payment_status == Some(PaymentStatus::Succeeded);
        let recorded = paid
            && record
                .provider_ref
                .as_ref()
                .is_some_and(|stored| hit.is_known_by_id(stored));
        let (name, money) = (&hit.provider_ref, hit.money());
        match hit.determine_charge_owner(self.detail) {
            ChargeOwner::ThisPayment => {}
            ChargeOwner::Contested { theirs, .. } if recorded => {
                return Some(format!(
                    "The record is done with charge {name}, which belongs to {theirs}."
                ));
            }
            ChargeOwner::Contested { .. }
            | ChargeOwner::ThisOrder
            | ChargeOwner::Another { .. }
            | ChargeOwner::Unnamed => return None,
        }
        let refunded = hit.money.refunded.is_some_and(|back| back != 0);
        let message = match hit.class {
            ChargeStatusClass::Succeeded if recorded && refunded => "refunded in part",
            ChargeStatusClass::Succeeded if recorded => return None,
            ChargeStatusClass::Succeeded => {
                return Some(format!(
                    "The record is done, but the provider charged {money} ({name}) and our \
                     database does not record that charge."
                ));
            }
            ChargeStatusClass::Reversed if recorded => "refunded",
            ChargeStatusClass::Refunding => "being refunded",
            ChargeStatusClass::Disputed => "disputed by the customer",
            ChargeStatusClass::ChargedBack => "charged back by the bank",
            // A charge that was not final when it was seen may since have ended as our database
            // says.
            ChargeStatusClass::Failed | ChargeStatusClass::Authorised
                if recorded && at > record.changed_at =>
            {
                "not captured"
            }
            ChargeStatusClass::Reversed
            | ChargeStatusClass::Failed
            | ChargeStatusClass::Authorised
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Open
            | ChargeStatusClass::Unrecognised => return None,
        };
        let status = record
            .payment_status
            .as_ref()
            .map_or_else(|| "not known".to_owned(), ToString::to_string);
        let at = time::format_time_dated_unless_today(at, self.now);
        Some(format!(
            "Our database says {status}, but at {at} the provider reported that {name} \
             ({money}) is {message}."
        ))
    }

    /// Describes a payment that our database shows as succeeded and for which the provider has no
    /// charge.
    fn describe_paid_row_without_charge(&self) -> Option<String> {
        let record = &self.detail.record;
        if record.payment_status != Some(PaymentStatus::Succeeded) {
            return None;
        }
        let latest = self
            .evidence
            .iter()
            .max_by_key(|one| (one.started_at, one.id))?;
        if let (Some(stored), LookupOutcome::NotFound { .. }, Some(_)) = (
            &record.provider_ref,
            &latest.outcome,
            latest.provider_calibration_result(),
        ) {
            return Some(format!(
                "Our database says SUCCEEDED with charge {stored}, but the provider does not know that id."
            ));
        }
        let last_attempt = self
            .detail
            .latest_possible_charge_request_time(self.policy)?
            .max(record.changed_at);
        match evaluate_no_charge_proof(
            self.evidence,
            last_attempt,
            self.policy,
            self.terms,
            self.now,
        ) {
            NoChargeVerdict::Proven { latest, .. } => {
                let at = time::format_time_dated_unless_today(latest.started_at, self.now);
                Some(format!(
                    "Our database says SUCCEEDED, but two look-ups, the last at {at}, found \
                     no charge."
                ))
            }
            NoChargeVerdict::NotYet { .. } => None,
        }
    }
}
