//! The charges that no row records, beside the open payments that they may belong to.
//!
//! A charge gets into the pool from the provider's list, from a loaded report, or because somebody has typed its id. All
//! three are judged alike. `fit.rs` says which payments a charge fits, `pairing.rs` checks statements against that, and
//! `table.rs` proposes them.

mod fit;
mod pairing;
mod table;

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use crate::evidence::ObservedCharge;
use crate::ids::{OrderId, PaymentId, ProviderName, ProviderRef, RecordId};
use crate::names::PaymentDisplayInfo;
use crate::query::TimeWindow;
use crate::record::Record;
use crate::time::Seconds;

pub use pairing::{Pairing, Refusal};
pub use table::{ChargesSeen, StatementRow, StatementTable, Suggestion, TableLine};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    pub charges: Vec<PoolCharge>,
    /// The charges with which a resume has paid a payment. The service's rows need not store their ids.
    pub recorded: BTreeMap<ProviderRef, RecordId>,
    pub payments: Vec<OpenPayment>,
    /// The time after its row within which the shop's payments are usually charged.
    pub usual_delay: Seconds,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolCharge {
    pub provider: ProviderName,
    pub charge: ObservedCharge,
    /// The payment of ours that the charge names. An id that no row has names nothing.
    pub payment: Option<PaymentId>,
    pub order: Option<OrderId>,
    /// The payments for which it is stated in a request that is waiting or approved.
    pub requested_for: Vec<RecordId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenPayment {
    pub record: Record,
    pub names: PaymentDisplayInfo,
    /// The period in which the provider may have dated its charge.
    pub period: TimeWindow,
}

impl OpenPayment {
    pub fn label(&self) -> String {
        let code = self.names.order_code.as_ref();
        self.record.label(code.map(OrderId::as_str))
    }
}

impl PoolCharge {
    /// Takes the charges of a lookup or of its reading, from which the ids that name no row are removed.
    pub fn of_listed<'c>(
        provider: &'c ProviderName,
        charges: &'c [ObservedCharge],
    ) -> impl Iterator<Item = Self> + 'c {
        let own = charges.iter().filter(|charge| !charge.details.is_foreign);
        own.map(move |charge| Self {
            provider: (charge.details.other_provider.as_ref().unwrap_or(provider)).clone(),
            payment: charge.reference.clone(),
            order: charge.order.clone(),
            charge: charge.clone(),
            requested_for: Vec::new(),
        })
    }

    /// Takes a line of a report. Its order column may hold anything, so it names a payment only if that is open and has
    /// the line's amount.
    pub fn of_report(
        provider: ProviderName,
        mut charge: ObservedCharge,
        payments: &[OpenPayment],
    ) -> Self {
        let (mut payment, mut order) = (None, None);
        let column = charge.order.clone();
        let same_price = payments.iter().filter(|open| open.has_price_of(&charge));
        for OpenPayment { record, names, .. } in same_price.filter(|_| column.is_some()) {
            if record.payment.as_ref().map(PaymentId::as_str)
                == column.as_ref().map(OrderId::as_str)
            {
                payment.clone_from(&record.payment);
            } else if record.order == column || names.order_code == column {
                order.clone_from(&record.order);
            }
        }
        // A number that is one payment's id and another's order names neither.
        if payment.is_some() && order.is_some() {
            (payment, order) = (None, None);
        } else if payment.is_some() || order.is_some() {
            (charge.reference, charge.order) = (payment.clone(), order.clone());
        }
        Self {
            provider,
            charge,
            payment,
            order,
            requested_for: Vec::new(),
        }
    }

    fn ids(&self) -> impl Iterator<Item = &ProviderRef> {
        let charge = &self.charge;
        std::iter::once(&charge.provider_ref).chain(&charge.aliases)
    }

    /// Keeps the first reading of each charge, so the newest has to come first.
    pub fn without_repeats(readings: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut kept: Vec<Self> = Vec::new();
        let mut places: HashMap<ProviderRef, usize> = HashMap::new();
        for reading in readings {
            let mut earlier = reading.ids().filter_map(|id| places.get(id).copied());
            let is_same = |place: &usize| {
                let known = kept.get(*place);
                known.is_some_and(|known| known.charge.is_same_charge_as(&reading.charge))
            };
            let place = earlier.find(is_same);
            drop(earlier);
            if let Some(known) = place.and_then(|place| kept.get_mut(place)) {
                known.requested_for.extend(reading.requested_for);
                continue;
            }
            places.extend(reading.ids().map(|id| (id.clone(), kept.len())));
            kept.push(reading);
        }
        kept
    }
}
