//! The refund sheet for one cause. It lists each charge once, and only if the verdict is certain.

use std::collections::BTreeMap;

use payments::ids::{OrderId, ProviderName, ProviderRef};
use payments::money::Totals;

use crate::case::Case;
use crate::verdict::{ChargeToRefund, Confidence, Next, OrderAnswer, Triage, Verdict};

/// The reason why an order has no charge on the sheet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeftOut {
    /// Not, or no longer, charged more than once.
    NotTwice,
    /// Someone has to check it: a refund or dispute is in progress, a source is missing, or the
    /// sources contradict each other.
    InDoubt,
}

/// One charge to refund, and its order, which another charge pays.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refund {
    pub provider: ProviderName,
    pub order: Option<OrderId>,
    pub back: ChargeToRefund,
}

impl Refund {
    /// Returns a key that depends only on the charge, so that a script that runs twice refunds
    /// once.
    pub fn idempotency_key(&self) -> String {
        format!("refund-of-{}", self.back.charge)
    }
}

/// A refund sheet that is built up one verdict at a time.
#[derive(Debug, Default)]
pub struct Refunds {
    rows: BTreeMap<ProviderRef, Refund>,
    left_out: BTreeMap<LeftOut, Vec<String>>,
}

impl Refunds {
    /// Adds the verdicts on some purchases. Call it right after their look-ups.
    pub fn add(&mut self, case: &Case, triage: &Triage) {
        for answer in &triage.orders {
            match rows(case, answer) {
                Ok(rows) => self
                    .rows
                    .extend(rows.into_iter().map(|row| (row.back.charge.clone(), row))),
                Err(why) => {
                    let name = answer
                        .order
                        .as_ref()
                        .map_or("without an order", |order| order.as_str());
                    self.leave_out(why, name);
                }
            }
        }
    }

    /// Records an order that is left off the sheet.
    pub fn leave_out(&mut self, why: LeftOut, name: &str) {
        self.left_out.entry(why).or_default().push(name.to_owned());
    }

    pub fn rows(&self) -> impl ExactSizeIterator<Item = &Refund> {
        self.rows.values()
    }

    pub fn sum(&self) -> Totals {
        self.rows()
            .map(|row| row.back.money.clone())
            .collect::<Totals>()
    }

    /// The orders that were left out for this reason.
    pub fn left_out(&self, why: LeftOut) -> &[String] {
        self.left_out.get(&why).map_or(&[], Vec::as_slice)
    }
}

fn rows(case: &Case, answer: &OrderAnswer) -> Result<Vec<Refund>, LeftOut> {
    let sure = answer.confidence == Confidence::High;
    match answer.verdict {
        Verdict::ChargedTwice
            if sure && answer.next == Next::RefundOne && !answer.to_refund.is_empty() =>
        {
            let refund = |back: &ChargeToRefund| {
                let provider = provider(case, &back.charge).ok_or(LeftOut::InDoubt)?;
                Ok(Refund {
                    provider,
                    order: answer.order.clone(),
                    back: back.clone(),
                })
            };
            answer.to_refund.iter().map(refund).collect()
        }
        Verdict::ChargedOnce | Verdict::NotCharged | Verdict::TwoOrders if sure => {
            Err(LeftOut::NotTwice)
        }
        Verdict::ChargedOnce
        | Verdict::NotCharged
        | Verdict::TwoOrders
        | Verdict::ChargedTwice
        | Verdict::InDoubt
        | Verdict::LatentDouble
        | Verdict::PaidNotRecorded
        | Verdict::NotKnown => Err(LeftOut::InDoubt),
    }
}

/// Returns the provider of a charge: that of its payment, or the one that all payments of the case
/// share.
fn provider(case: &Case, charge: &ProviderRef) -> Option<ProviderName> {
    let payments = || case.payments.iter().flatten();
    let known = case.charges.iter().flatten().find(|one| one.is(charge));
    let is_its_id = |id: &ProviderRef| id == charge || known.is_some_and(|one| one.is(id));
    let own = payments()
        .find(|row| row.provider_ref.as_ref().is_some_and(is_its_id))
        .and_then(|row| row.provider.clone());
    own.or_else(|| {
        let mut all = payments().filter_map(|row| row.provider.as_ref());
        let first = all.next()?;
        all.all(|other| other == first).then(|| first.clone())
    })
}
