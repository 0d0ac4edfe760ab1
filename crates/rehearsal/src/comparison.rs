//! Sets a mapping beside a sample of the provider's charges, so that a person can see whether it is right.
//!
//! Live reconciliation has judged the sample, as it does for `check`. This module counts what it read, groups its
//! findings by what they have in common, and says which of them lie in the history.

mod disagreement;
mod status;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::report::Score;
pub use disagreement::{Cause, Disagreement, Standing};
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::finding::FindingKind;
use payments::ids::{OrderId, PaymentId, ProviderName, ProviderRef};
use payments::money::Money;
use payments::record::PaymentRowState;
use payments::time::{Instant, Seconds};
pub use status::StatusLine;

/// A row is usually made within this time of its charge.
pub const NEAR_THE_CHARGE: Seconds = Seconds(3_600);

/// What was read and found.
#[derive(Debug, Clone, Default)]
pub struct JudgedSample {
    /// The providers that have listed charges. Without one, only rows were read.
    pub providers: Vec<ProviderName>,
    pub rows: BTreeMap<PaymentId, SampledRow>,
    pub charges: Vec<SampledCharge>,
    pub findings: Vec<SampledFinding>,
    /// The sampled charges whose ids each table outside the mapping holds.
    pub other_tables: BTreeMap<String, BTreeSet<ProviderRef>>,
    /// The paid charges that [`Self::leave_out_archived`] has taken out.
    pub charges_before_first_row: usize,
    /// Why `check` could not rely on the comparison.
    pub obstacle: Option<String>,
}

#[derive(Debug, Clone)]
pub struct SampledRow {
    /// The value of the role `status`, if that is mapped.
    pub status: Option<String>,
    pub state: PaymentRowState,
    pub money: Option<Money>,
    pub created_at: Instant,
    pub order: Option<OrderId>,
    pub has_address: bool,
}

#[derive(Debug, Clone)]
pub struct SampledCharge {
    pub charge: ObservedCharge,
    pub tie: Tie,
    /// The rows besides that of `tie` which store its id, such as the lines of a cart, or a refund.
    pub also_stored_by: Vec<PaymentId>,
}

/// How a charge leads to its row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tie {
    /// The row stores one of its ids.
    Stored(PaymentId),
    /// The charge names the row or its order.
    Named(PaymentId),
    None,
}

#[derive(Debug, Clone)]
pub struct SampledFinding {
    pub kind: FindingKind,
    pub charge: ProviderRef,
    pub payment: Option<PaymentId>,
    pub at: Instant,
}

/// The result. Its counts of charges are of those that took money.
#[derive(Debug, Clone, Default, Serialize)]
pub struct MappingComparison {
    pub providers: Vec<ProviderName>,
    pub charges: usize,
    /// The times of the oldest and the newest of those charges, or of the rows if there are none.
    pub from: Option<Instant>,
    pub to: Option<Instant>,
    /// A right mapping explains every payment before this time.
    #[serde(skip)]
    pub history_ends: Instant,
    pub rows: usize,
    pub charges_with_row: usize,
    /// These are older than every sampled row, and are in no other count.
    pub charges_before_first_row: usize,
    pub charges_stored: usize,
    pub charges_in_several_rows: usize,
    /// The charges that carry an id of their row or order, and can so be found if theirs is lost.
    pub charges_linked: usize,
    pub charges_with_address: usize,
    pub rows_with_order: usize,
    /// The orders that have several paid rows. Many of them show that these are subscriptions or products.
    pub orders_paid_again: usize,
    pub rows_with_address: usize,
    pub statuses: Vec<StatusLine>,
    pub amounts: Score,
    pub times: Score,
    /// The largest group comes first.
    pub disagreements: Vec<Disagreement>,
    pub obstacle: Option<String>,
}

impl SampledCharge {
    pub fn took_money(&self) -> bool {
        let class = self.charge.class;
        class.has_ever_moved_money() || class == ChargeStatusClass::Settled
    }

    pub fn payment(&self) -> Option<&PaymentId> {
        match &self.tie {
            Tie::Stored(payment) | Tie::Named(payment) => Some(payment),
            Tie::None => None,
        }
    }

    pub fn payments(&self) -> impl Iterator<Item = &PaymentId> {
        self.payment().into_iter().chain(&self.also_stored_by)
    }

    fn has_amount_of(&self, money: &Money) -> bool {
        // Some applications reduce the row's amount when they refund a part.
        self.charge.is_for_price(money) || self.charge.kept().as_ref() == Some(money)
    }
}

impl JudgedSample {
    /// Leaves out the charges that are older than every row. Their rows may have been archived, and `check` does not
    /// look that far back.
    pub fn leave_out_archived(&mut self) {
        let Some(oldest) = self.rows.values().map(|row| row.created_at).min() else {
            return;
        };
        let since = NEAR_THE_CHARGE.before(oldest);
        let paid = self.paid_charges().count();
        let elsewhere: BTreeSet<&ProviderRef> = self.other_tables.values().flatten().collect();
        self.charges.retain(|sampled| {
            sampled.tie != Tie::None
                || sampled.charge.made_at() >= Some(since)
                || elsewhere.contains(&sampled.charge.provider_ref)
        });
        self.findings.retain(|finding| {
            finding.payment.is_some() || finding.at >= since || elsewhere.contains(&finding.charge)
        });
        self.charges_before_first_row = paid - self.paid_charges().count();
    }

    pub fn paid_charges(&self) -> impl Iterator<Item = &SampledCharge> + Clone {
        self.charges.iter().filter(|sampled| sampled.took_money())
    }

    fn row_of(&self, sampled: &SampledCharge) -> Option<&SampledRow> {
        self.rows.get(sampled.payment()?)
    }

    pub fn summarise(&self, now: Instant) -> MappingComparison {
        let count = |test: fn(&SampledCharge) -> bool| {
            self.paid_charges().filter(|sampled| test(sampled)).count()
        };
        let mut times: Vec<Instant> = self
            .paid_charges()
            .filter_map(|sampled| sampled.charge.made_at())
            .collect();
        if times.is_empty() {
            times.extend(self.rows.values().map(|row| row.created_at));
        }
        times.sort_unstable();
        let history_ends = disagreement::end_of_history(&times, now);
        MappingComparison {
            providers: self.providers.clone(),
            charges: self.paid_charges().count(),
            from: times.first().copied(),
            to: times.last().copied(),
            history_ends,
            rows: self.rows.len(),
            charges_with_row: count(|sampled| sampled.tie != Tie::None),
            charges_before_first_row: self.charges_before_first_row,
            charges_stored: count(|sampled| matches!(sampled.tie, Tie::Stored(_))),
            charges_in_several_rows: count(|sampled| !sampled.also_stored_by.is_empty()),
            charges_linked: count(|sampled| {
                sampled.charge.order.is_some() || sampled.charge.reference.is_some()
            }),
            charges_with_address: count(|sampled| sampled.charge.details.email.is_some()),
            rows_with_order: self.rows.values().filter(|row| row.order.is_some()).count(),
            orders_paid_again: self.orders_paid_again(),
            rows_with_address: self.rows.values().filter(|row| row.has_address).count(),
            amounts: self.score(|sampled, row| Some(sampled.has_amount_of(row.money.as_ref()?))),
            times: self.score(|sampled, row| {
                let apart = (sampled.charge.made_at()? - row.created_at).abs();
                Some(apart <= NEAR_THE_CHARGE.to_time_delta())
            }),
            disagreements: disagreement::group(self, history_ends),
            statuses: status::count(self),
            obstacle: self.obstacle.clone(),
        }
    }

    fn orders_paid_again(&self) -> usize {
        let mut paid: BTreeMap<&OrderId, usize> = BTreeMap::new();
        for row in self.rows.values() {
            if let (PaymentRowState::Paid, Some(order)) = (row.state, &row.order) {
                *paid.entry(order).or_default() += 1;
            }
        }
        paid.values().filter(|rows| **rows > 1).count()
    }

    /// Counts the paid charges that agree with their rows. `agrees` returns `None` where there is nothing to compare.
    fn score(&self, agrees: impl Fn(&SampledCharge, &SampledRow) -> Option<bool>) -> Score {
        let mut score = Score::default();
        for sampled in self.paid_charges() {
            let Some(agrees) = self.row_of(sampled).and_then(|row| agrees(sampled, row)) else {
                continue;
            };
            score.tried += 1;
            score.agreed += usize::from(agrees);
        }
        score
    }
}
