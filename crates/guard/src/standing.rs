//! What the balance and the recovery table say about one payment. The list of an incident's purchases is made of these.

use serde::{Deserialize, Serialize};

use crate::record_history::RecordWithHistory;
use payments::balance::{PaymentState, ReadRow};
use payments::ids::{OrderId, RecordId, Tenant, Version};
use payments::money::Money;
use payments::next_step::NextStep;
use payments::policy::OperatorContext;
use payments::record::{OrderStatusCategory, RecordDetail};
use payments::resume::UnchargedStep;
use payments::terms::OrderPaymentModel;
use payments::time::Instant;

/// It applies to the version of the record that was looked up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    pub id: RecordId,
    pub version: Version,
    /// When the lookup began.
    pub at: Instant,
    pub state: PaymentState,
    pub next: NextStep,
    /// It is `None` until the payment's rows have been read in full.
    pub purchase: Option<PurchaseId>,
    /// The step by which a group can end this record, if it has no charge. Its plan makes the lookups of the proof.
    pub in_group: Option<UnchargedStep>,
    /// Why no group retries this record, if its customer may have bought the same again.
    pub repeat: Option<String>,
    /// What the extra charge holds, if the purchase was charged twice. It may differ from the payment's amount.
    pub too_much: Option<Money>,
    pub is_acknowledged: bool,
    /// Who paid, if the charge has no row that says so.
    #[serde(skip)]
    pub payer: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PurchaseId {
    Order {
        id: OrderId,
        tenant: Option<Tenant>,
        /// Tells apart the customers who share an order id.
        buyer: Option<u32>,
    },
    /// The payment has no order, or is one of several that its order may have, such as a renewal.
    Payment(RecordId),
}

impl PurchaseId {
    fn of(detail: &RecordDetail) -> Self {
        let record = &detail.record;
        let Some(order) = record.order.clone() else {
            return Self::Payment(record.id.clone());
        };
        // An order that the database lacks may be shared by strangers.
        let is_unknown = detail.rows.is_rowless_charge
            && detail.siblings.is_empty()
            && (detail.rows.order.as_ref())
                .is_none_or(|order| order.standing == OrderStatusCategory::Missing);
        if is_unknown || detail.mapping.orders == OrderPaymentModel::PaidSeveralTimes {
            return Self::Payment(record.id.clone());
        }
        let own = ReadRow::of_operation(detail).stored;
        Self::Order {
            id: order,
            tenant: own
                .tenant
                .or_else(|| detail.rows.order.as_ref()?.tenant.clone()),
            buyer: own.books.buyer,
        }
    }
}

impl Standing {
    /// Returns a state and a step with none of the details that a lookup adds.
    pub fn new(
        id: RecordId,
        version: Version,
        at: Instant,
        state: PaymentState,
        next: NextStep,
    ) -> Self {
        Self {
            id,
            version,
            at,
            state,
            next,
            purchase: None,
            in_group: None,
            repeat: None,
            too_much: None,
            is_acknowledged: false,
            payer: None,
        }
    }

    /// Whether it stays in place of a later lookup that the provider did not answer.
    pub fn outlasts(&self, failed: &Self) -> bool {
        self.version == failed.version
            && self.state != PaymentState::NotKnown
            && failed.state == PaymentState::NotKnown
    }
}

impl RecordWithHistory {
    /// Judges the payment by its newest lookup, or returns `None` if it has none.
    ///
    /// The step is that of the time when the payment was read, because a plan repeats an old lookup by itself. Only a
    /// lease that has expired between then and `now` changes it.
    pub fn standing(&self, context: &OperatorContext, now: Instant) -> Option<Standing> {
        let record = &self.detail.record;
        let expired_at = record.lease.until.filter(|until| *until <= now);
        let at = expired_at.map_or(self.at, |until| until.max(self.at));
        let balance = self.balance()?;
        let mut standing = Standing {
            purchase: Some(PurchaseId::of(&self.detail)),
            too_much: balance.too_much(),
            is_acknowledged: self.is_acknowledged(),
            payer: self.payer_without_row().map(str::to_owned),
            ..Standing::new(
                record.id.clone(),
                record.version.clone(),
                self.newest_provider_look_up()?.started_at,
                PaymentState::from_balance(&balance),
                self.next_step(context, at),
            )
        };
        if !standing.state.is_charged()
            && let Some(step) = self.step_in_group(context, at)
        {
            standing.in_group = Some(step);
            standing.state = PaymentState::NoCharge;
            standing.next = NextStep::Resume(step.kind());
            return Some(standing);
        }
        if self.is_left_to_statement(standing.next, context, at) {
            standing.next = NextStep::State;
        }
        standing.repeat = self.explain_other_purchase(context, at);
        Some(standing)
    }

    fn payer_without_row(&self) -> Option<&str> {
        let id = self.detail.record.id.as_charge()?;
        let mut charges = self.newest_provider_look_up()?.charges().iter();
        charges.find(|charge| charge.is_known_by_id(&id))?.payer()
    }
}

#[cfg(test)]
mod tests {
    use payments::evidence::ChargeStatusClass::{Authorised, Reversed, Succeeded};
    use payments::evidence::ObservedCharge;
    use payments::resume::ResumeKind;
    use payments::samples::{
        charge_of_sample_payment, paid_sibling_payment, sample_lookup_with_charges,
        sample_operator_context, stuck_record_detail,
    };
    use payments::time::Seconds;

    use super::*;
    use crate::samples::sample_record_with_look_ups;

    fn refunded(minor: Option<i64>) -> ObservedCharge {
        let mut charge = charge_of_sample_payment("ch_1", Reversed);
        charge.money.captured = Some(charge.money.amount);
        charge.money.refunded = minor;
        if minor.is_none() {
            charge
                .details
                .caveats
                .push("The amount is not shown.".to_owned());
        }
        charge
    }

    #[test]
    fn the_state_follows_from_the_charges_and_from_what_a_sibling_stores() {
        use PaymentState::{Charged, ChargedTwice, Held, NotKnown, Refunded};
        let paid = |id| charge_of_sample_payment(id, Succeeded);
        let price = paid("ch_1").money.amount;
        for (charges, stored_by_sibling, state) in [
            (vec![paid("ch_1")], None, Charged),
            (vec![paid("ch_1")], Some("ch_1"), NotKnown),
            (vec![paid("ch_1")], Some("ch_2"), NotKnown),
            (vec![paid("ch_1"), paid("ch_2")], Some("ch_2"), ChargedTwice),
            (
                vec![charge_of_sample_payment("ch_1", Authorised)],
                None,
                Held,
            ),
            (vec![refunded(Some(price))], None, Refunded),
            (vec![refunded(Some(1))], None, Charged),
            (vec![refunded(None)], None, NotKnown),
        ] {
            let mut detail = stuck_record_detail();
            let sibling = stored_by_sibling.map(|id| paid_sibling_payment("pay_other", id));
            detail.siblings.extend(sibling);
            let lookup = sample_lookup_with_charges(5, charges.clone());
            let record = sample_record_with_look_ups(detail, vec![lookup]);
            let standing = record.standing(&sample_operator_context(), record.at);
            assert_eq!(standing.unwrap().state, state, "{charges:?}");
        }
    }

    #[test]
    fn a_charged_payment_waits_for_its_lease_and_can_then_be_resumed() {
        let charge = charge_of_sample_payment("ch_1", Succeeded);
        let look_up = sample_lookup_with_charges(1, vec![charge]);
        let mut record = sample_record_with_look_ups(stuck_record_detail(), vec![look_up]);
        record.detail.record.lease.until = Some(Seconds(5).after(record.at));
        let step_after = |seconds| {
            let now = Seconds(seconds).after(record.at);
            record
                .standing(&sample_operator_context(), now)
                .unwrap()
                .next
        };

        assert_eq!(step_after(4), NextStep::Wait);
        assert_eq!(step_after(5), NextStep::Resume(ResumeKind::Adopt));
        assert_eq!(step_after(3_600), NextStep::Resume(ResumeKind::Adopt));
    }
}
