//! What the database and a lookup show of a shop.

use super::shop::{ASKED, Access, Charge, Row, Shop, VISIT};
use payments::calibration::find_charge_field_matching_column;
use payments::evidence::{
    AbsenceCertainty, ChargeAmounts, ChargeDetails, ChargeMatchBasis, ChargeStatusClass, Evidence,
    LookUpCalibrationResult, LookupOutcome, ObservedCharge, RowStoringChargeId,
};
use payments::ids::{Key, OrderId, PaymentId, ProviderRef, RecordId, Scope};
use payments::links::ChargeMetadataFields;
use payments::money::Money;
use payments::next_step::Underway;
use payments::payment::PaymentStatus;
use payments::record::{Lease, Record, RecordDetail, RecordStatus, SiblingPayment, StoredRow};
use payments::samples::{self, seconds_before_sample_now};
use payments::terms::PaymentsAllowedPerOrder;
use triage::case::{NearbyCustomerOrder, NearbyPayment, Payment, SupportCase};
use triage::inquiry::{IdempotencyKeyEvidence, answer_support_question};
use triage::verdict::SupportCaseVerdict;

pub(super) fn order_id(order: usize) -> OrderId {
    OrderId::new(format!("SO-{}", 1_000 + order))
}

fn payment_id(index: usize) -> PaymentId {
    PaymentId::new((index + 1).to_string())
}

/// What was read and asked for one payment.
pub(super) struct Operation {
    pub detail: RecordDetail,
    pub evidence: Vec<Evidence>,
}

/// Judges `read` with these operations.
pub(super) fn judge(
    read: &SupportCase,
    operations: &[Operation],
) -> (SupportCase, SupportCaseVerdict) {
    let keys = operations.iter().map(|operation| IdempotencyKeyEvidence {
        id: &operation.detail.record.id,
        detail: Some(&operation.detail),
        evidence: &operation.evidence,
        underway: Underway::Nothing,
    });
    answer_support_question(
        read,
        &keys.collect::<Vec<_>>(),
        &samples::sample_operator_context(),
        samples::sample_now(),
    )
}

impl Shop {
    pub(super) fn answer(&self) -> (SupportCase, SupportCaseVerdict) {
        judge(&self.read(ASKED), &self.operations(ASKED))
    }

    pub(super) fn read(&self, order: usize) -> SupportCase {
        let rows = self.rows_of(order).map(|(index, row)| Payment {
            status: Some(row.status.clone()),
            timed_out: Some(false),
            ..Payment::from_stored(self.stored_row(index, row))
        });
        let mut case = SupportCase {
            order_paid: Some(PaymentsAllowedPerOrder::Once),
            payments: Some(rows.collect()),
            ..SupportCase::default()
        };
        case.not_asked = case.idempotency_keys().into_iter().collect();
        case.found = case.not_asked.iter().take(1).cloned().collect();
        case
    }

    /// Names the first payment of another order, as the case's query does.
    pub(super) fn nearby(&self, order: usize) -> NearbyCustomerOrder {
        let payment = self.read(order).payments.unwrap().remove(0);
        NearbyCustomerOrder {
            payment: NearbyPayment {
                id: payment.stored.payment,
                order: payment.stored.order,
                scope: payment.scope,
                key: payment.key,
                provider: payment.provider,
                created_at: payment.stored.created_at,
                ..NearbyPayment::default()
            },
            ..NearbyCustomerOrder::default()
        }
    }

    fn stored_row(&self, index: usize, row: &Row) -> StoredRow {
        let operation = RecordId::new("payment", payment_id(index).as_str());
        StoredRow {
            payment: Some(payment_id(index)),
            order: Some(order_id(row.order)),
            method: "acme".to_owned(),
            provider_ref: self.stored(row),
            money: Some(Money::new(row.amount, "EUR")),
            created_at: Some(seconds_before_sample_now(row.ago)),
            changed_at: Some(seconds_before_sample_now(row.ago)),
            ..StoredRow::of_record(operation, (&row.status).into())
        }
    }

    pub(super) fn operations(&self, order: usize) -> Vec<Operation> {
        let operation = |(index, row)| Operation {
            detail: self.detail(index, row),
            evidence: vec![self.look_up(row)],
        };
        self.rows_of(order).map(operation).collect()
    }

    fn rows_of(&self, order: usize) -> impl Iterator<Item = (usize, &Row)> {
        self.rows
            .iter()
            .enumerate()
            .filter(move |(_, row)| row.order == order)
    }

    fn stored(&self, row: &Row) -> Option<ProviderRef> {
        Some(self.stored_form(&self.charges[row.charge?].id))
    }

    fn detail(&self, index: usize, row: &Row) -> RecordDetail {
        let siblings = self.rows_of(row.order).filter(|(other, _)| *other != index);
        let siblings = siblings.map(|(other, row)| SiblingPayment {
            payment: payment_id(other),
            status: row.status.clone(),
            money: Some(Money::new(row.amount, "EUR")),
            provider_ref: self.stored(row),
            scope: Scope::new("payment"),
            key: Key::new(payment_id(other).as_str()),
        });
        let mut sample = samples::stuck_record_detail();
        sample.rows.purchases.rows = (self.rows_of(row.order))
            .map(|(index, row)| self.stored_row(index, row))
            .collect();
        RecordDetail {
            record: Record {
                id: RecordId::new("payment", payment_id(index).as_str()),
                order: Some(order_id(row.order)),
                payment: Some(payment_id(index)),
                status: if row.status == PaymentStatus::Pending {
                    RecordStatus::Processing
                } else {
                    RecordStatus::Done
                },
                payment_status: Some(row.status.clone()),
                recovery_point: None,
                lease: Lease {
                    until: None,
                    holder: None,
                },
                attempt: None,
                provider_ref: self.stored(row),
                money: Some(Money::new(row.amount, "EUR")),
                first_key_use: Some(seconds_before_sample_now(row.ago)),
                service_error: None,
                created_at: seconds_before_sample_now(row.ago),
                changed_at: seconds_before_sample_now(row.ago),
                ..sample.record.clone()
            },
            provider_key: None,
            last_attempt_at: None,
            siblings: siblings.collect(),
            ..sample
        }
    }

    fn paid_rows(&self) -> impl Iterator<Item = &Row> {
        self.rows
            .iter()
            .filter(|row| row.status == PaymentStatus::Succeeded)
    }

    pub(super) fn calibration(&self) -> LookUpCalibrationResult {
        let failed = |why: &str| LookUpCalibrationResult::Failed {
            why: why.to_owned(),
        };
        match (self.access, self.paid_rows().next()) {
            (Access::TestKey, _) => failed("The key is a test key. Set a live one"),
            (_, None) => LookUpCalibrationResult::NoPaidRows,
            (Access::OtherAccount, Some(_)) => failed("The account has none of our paid payments"),
            (Access::Right, Some(_)) => LookUpCalibrationResult::Confirmed,
        }
    }

    /// Whether the order on a charge can be read: under the adapter's own key, or under one learned from paid rows.
    fn has_link(&self) -> bool {
        let Some(key) = self.metadata_key else {
            return false;
        };
        let orders: Vec<String> = self
            .paid_rows()
            .map(|row| order_id(row.order).to_string())
            .collect();
        let metadata = |order: &String| {
            ChargeMetadataFields::from([
                (format!("metadata.{key}"), order.clone()),
                ("metadata.event".to_owned(), "1".to_owned()),
            ])
        };
        let fields: Vec<ChargeMetadataFields> = orders.iter().map(metadata).collect();
        let samples: Vec<_> = fields
            .iter()
            .zip(orders.iter().map(String::as_str))
            .collect();
        key == "order_id"
            || find_charge_field_matching_column(&samples) == Some(format!("metadata.{key}"))
    }

    /// The order that an id ties a charge to.
    fn known_order(&self, index: usize) -> Option<usize> {
        let is_stored = self.rows.iter().any(|row| row.charge == Some(index));
        self.charges[index]
            .order
            .filter(|_| is_stored || self.has_link())
    }

    /// Whether a charge that moved money may be the customer's, and nothing can tell.
    pub(super) fn has_undecidable_charge(&self) -> bool {
        let has_own = (0..self.charges.len()).any(|index| self.known_order(index) == Some(ASKED));
        self.charges.iter().enumerate().any(|(index, charge)| {
            let is_ruled_out =
                self.has_provider_customers && has_own && charge.order != Some(ASKED);
            self.known_order(index).is_none()
                && charge.class.has_ever_moved_money()
                && charge.amount == self.rows[0].amount
                && charge.ago.abs_diff(VISIT) < 3_600
                && !is_ruled_out
        })
    }

    fn look_up(&self, row: &Row) -> Evidence {
        let is_returned = |(index, charge): &(usize, &Charge)| match self.known_order(*index) {
            _ if self.access != Access::Right => false,
            Some(order) => order == row.order,
            None => charge.amount == row.amount && charge.ago.abs_diff(row.ago) < 3_600,
        };
        let returned = self.charges.iter().enumerate().filter(is_returned);
        let observed: Vec<ObservedCharge> =
            returned.map(|(index, _)| self.observed(index)).collect();
        let outcome = if observed.is_empty() {
            LookupOutcome::NotFound {
                absence: if row.charge.is_some() {
                    AbsenceCertainty::MayHaveMissed
                } else {
                    AbsenceCertainty::Consistent
                },
                why: "by time: none".to_owned(),
            }
        } else {
            LookupOutcome::Found {
                observed,
                unanswered: None,
                others: AbsenceCertainty::Consistent,
            }
        };
        samples::sample_lookup_with_outcome(1, outcome).with_calibration_result(self.calibration())
    }

    fn observed(&self, index: usize) -> ObservedCharge {
        let charge = &self.charges[index];
        let captured = if charge.class.has_ever_moved_money() {
            charge.amount
        } else {
            0
        };
        let storing = self
            .rows
            .iter()
            .enumerate()
            .filter(|(_, row)| row.charge == Some(index));
        let stored_by = storing.map(|(payment, row)| RowStoringChargeId {
            payment: payment_id(payment),
            order: Some(order_id(row.order)),
        });
        let alias = self.stored_form(&charge.id);
        ObservedCharge {
            aliases: Vec::from_iter((alias.as_str() != charge.id).then_some(alias)),
            reference: None,
            order: charge.order.filter(|_| self.has_link()).map(order_id),
            provider_key: None,
            money: ChargeAmounts {
                amount: charge.amount,
                captured: Some(captured),
                refunded: Some(if charge.class == ChargeStatusClass::Reversed {
                    captured
                } else {
                    0
                }),
                currency: "EUR".to_owned(),
            },
            created_at: Some(seconds_before_sample_now(charge.ago)),
            details: ChargeDetails {
                customer: self
                    .has_provider_customers
                    .then(|| format!("cus_{:?}", charge.order)),
                declined_because: charge.is_declined.then(|| "card_declined".to_owned()),
                refunds: charge.refunds.clone(),
                stored_by: stored_by.collect(),
                found_by: self
                    .known_order(index)
                    .map_or(ChargeMatchBasis::AmountAndTime, |_| ChargeMatchBasis::Id),
                ..ChargeDetails::default()
            },
            ..samples::charge_of_sample_payment(&charge.id, charge.class)
        }
    }
}
