//! Row 2: the record is done, but the provider contradicts it.

use super::super::evidence::{ChargeOwner, Class, LookupOutcome, Observed};
use super::super::payment::PaymentStatus;
use super::super::time::{self, Instant};
use super::Case;
use super::not_found::{NotFound, not_found};

impl Case<'_> {
    /// Describes how the provider contradicts our database, using the newest state of each charge.
    pub(super) fn contradicts_our_database(&self) -> Option<String> {
        let mut reported: Vec<&Observed> = Vec::new();
        for (hit, at) in self.seen(false) {
            if reported.iter().any(|newer| newer.is_same_charge(hit)) {
                continue;
            }
            reported.push(hit);
            if let Some(why) = self.denied(hit, at) {
                return Some(why);
            }
        }
        self.paid_but_absent()
    }

    fn denied(&self, hit: &Observed, at: Instant) -> Option<String> {
        let record = &self.detail.record;
        let paid = record.payment_status == Some(PaymentStatus::Succeeded);
        let recorded = paid
            && record
                .provider_ref
                .as_ref()
                .is_some_and(|stored| hit.is(stored));
        let (name, money) = (&hit.provider_ref, hit.money());
        match hit.owner(self.detail) {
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
            Class::Succeeded if recorded && refunded => "refunded in part",
            Class::Succeeded if recorded => return None,
            Class::Succeeded => {
                return Some(format!(
                    "The record is done, but the provider charged {money} ({name}) and our \
                     database does not record that charge."
                ));
            }
            Class::Reversed if recorded => "refunded",
            Class::Refunding => "being refunded",
            Class::Disputed => "disputed by the customer",
            Class::ChargedBack => "charged back by the bank",
            // A charge that was not final when it was seen may since have ended as our database
            // says.
            Class::Failed | Class::Authorised if recorded && at > record.changed_at => {
                "not captured"
            }
            Class::Reversed
            | Class::Failed
            | Class::Authorised
            | Class::Pending
            | Class::Open
            | Class::Unrecognised => return None,
        };
        let status = record
            .payment_status
            .as_ref()
            .map_or_else(|| "not known".to_owned(), ToString::to_string);
        let at = time::dated(at, self.now);
        Some(format!(
            "Our database says {status}, but at {at} the provider reported that {name} \
             ({money}) is {message}."
        ))
    }

    /// Describes a payment that our database shows as succeeded and for which the provider has no
    /// charge.
    fn paid_but_absent(&self) -> Option<String> {
        let record = &self.detail.record;
        if record.payment_status != Some(PaymentStatus::Succeeded) {
            return None;
        }
        let latest = self
            .evidence
            .iter()
            .max_by_key(|one| (one.started_at, one.id))?;
        if let (Some(stored), LookupOutcome::NotFound { .. }, Some(_)) =
            (&record.provider_ref, &latest.outcome, latest.calibration())
        {
            return Some(format!(
                "Our database says SUCCEEDED with charge {stored}, but the provider does not know that id."
            ));
        }
        let last_attempt = self
            .detail
            .last_possible_attempt(self.policy)?
            .max(record.changed_at);
        match not_found(
            self.evidence,
            last_attempt,
            self.policy,
            self.terms,
            self.now,
        ) {
            NotFound::Proven { latest, .. } => {
                let at = time::dated(latest.started_at, self.now);
                Some(format!(
                    "Our database says SUCCEEDED, but two look-ups, the last at {at}, found \
                     no charge."
                ))
            }
            NotFound::NotYet { .. } => None,
        }
    }
}
