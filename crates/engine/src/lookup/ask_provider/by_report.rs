//! Reads the charges of the pool that name a payment, where the lookup itself has found none.
//!
//! The status and the amounts are the provider's. If only a report's order column supplies the tie, the step needs an approver.

use payments::evidence::{
    AbsenceCertainty, ChargeMatchBasis, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry,
    ObservedCharge,
};
use payments::ids::PaymentId;
use payments::query::ProviderLookUpQuery;
use payments::time::Seconds;
use store::operations::reported_charges::ReportedCharge;

use super::{BatchLookup, OwnCharges};
use crate::lookup::LookupPurpose;

impl BatchLookup<'_> {
    pub(super) async fn with_reported_charges<'q>(
        &self,
        mut all: Vec<OwnCharges<'q>>,
    ) -> Vec<OwnCharges<'q>> {
        let provider = self.account.provider();
        // A rehearsal asks whether the provider alone leads to the charge.
        if self.purpose == LookupPurpose::Rehearsal || !provider.can_fetch_charge_by_id() {
            return all;
        }
        let unpaid = |found: &OwnCharges<'q>| {
            let payment = found.subject.own.payment.as_ref();
            payment.filter(|_| !found.is_paid())
        };
        let named: Vec<Option<&PaymentId>> = all.iter().map(unpaid).collect();
        let payments: Vec<&PaymentId> = named.iter().copied().flatten().collect();
        // Without the reports, the lookup is what it would be in a database that has none.
        let reported = self.store.reported_charges(&payments, provider.name());
        let reported = reported.await.unwrap_or_default();
        let (mut wanted, mut queries) = (Vec::new(), Vec::new());
        for (position, (found, payment)) in all.iter().zip(named).enumerate() {
            for line in reported
                .iter()
                .filter(|line| Some(&line.payment) == payment && !self.is_ambiguous(line, found))
            {
                wanted.push((position, line));
                queries.push(ProviderLookUpQuery {
                    provider_ref: Some(line.charge.clone()),
                    provider_key: None,
                    payment: None,
                    order: None,
                    ..found.subject.sent.clone()
                });
            }
        }
        if queries.is_empty() {
            return all;
        }
        let readings = Box::pin(provider.fetch_current_charge_states(&queries)).await;
        for ((position, line), reading) in wanted.into_iter().zip(readings) {
            if let Some(found) = all.get_mut(position) {
                found.add_reported_charge(line, reading, self.store.policy().skew);
            }
        }
        all
    }

    /// Whether a report may mean something else by the id. A row number is as likely that of an order, or of a payment
    /// in another database.
    fn is_ambiguous(&self, line: &ReportedCharge, found: &OwnCharges<'_>) -> bool {
        let is_number = (line.payment.as_str().bytes()).all(|byte| byte.is_ascii_digit());
        line.is_only_reported
            && is_number
            && (found.subject.own.order.is_some() || !self.account.has_one_database())
    }
}

impl OwnCharges<'_> {
    fn add_reported_charge(&mut self, line: &ReportedCharge, reading: Evidence, skew: Seconds) {
        let id = &line.charge;
        let read = (reading.charges().iter()).find(|charge| charge.is_known_by_id(id));
        let Some(mut charge) = read.cloned() else {
            let why = reading.failure();
            let why = why
                .as_deref()
                .unwrap_or("the provider does not know that id");
            self.evidence.mark_incomplete(&format!(
                "a report or an earlier lookup gives {id} to this payment, and it could not be read: {why}"
            ));
            return;
        };
        if self.contradicts_report(&charge, skew) {
            return;
        }
        let is_request =
            |step: &LookupTraceEntry| matches!(step.asked, LookupSubject::Described(_));
        if !self.evidence.steps.iter().any(is_request) && self.evidence.charges().is_empty() {
            // No request had been possible, which is no failure now that there is an id to ask about.
            self.evidence.outcome = LookupOutcome::Found {
                observed: Vec::new(),
                unanswered: None,
                others: AbsenceCertainty::MayHaveMissed,
            };
        }
        self.evidence.steps.extend(reading.steps);
        if line.is_only_reported {
            self.evidence.steps.push(LookupTraceEntry {
                asked: LookupSubject::SettlementReport(format!(" of {id}")),
                answered: "its order column has this payment's id".to_owned(),
                ..LookupTraceEntry::default()
            });
        }
        charge.reference.clone_from(&self.subject.sent.payment);
        charge.details.found_by = ChargeMatchBasis::Id;
        self.evidence.add_charge(charge);
    }

    /// Whether the charge names another payment, or is older than this one, as it is where ids are given out again.
    fn contradicts_report(&self, charge: &ObservedCharge, skew: Seconds) -> bool {
        let sent = &self.subject.sent;
        let began_at = sent.window.map(|window| skew.before(window.from));
        let is_older = (charge.made_at().zip(began_at)).is_some_and(|(made, began)| made < began);
        is_older || (charge.reference.is_some() && charge.reference != sent.payment)
    }
}
