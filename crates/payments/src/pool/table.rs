//! The table in which statements are made and approved, and what it proposes.
//!
//! A proposal is no statement until a person accepts it. Amount and time prove nothing, so they only yield the nearest
//! charge, and keep a `none` from being proposed.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use super::fit::Fit;
use super::{OpenPayment, Pairing, Pool, PoolCharge};
use crate::evidence::{ObservedCharge, Statement, StatementDoubt};
use crate::ids::{ProviderRef, RecordId};
use crate::money::Money;
use crate::time::Instant;

/// Whether the providers themselves have shown all charges of a payment, and of the days around it. An export may be
/// filtered, and shows no absence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChargesSeen {
    NotAll,
    All,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Suggestion {
    Proposed { statement: Statement, why: String },
    Nearest(Statement),
}

impl Suggestion {
    pub fn statement(&self) -> &Statement {
        match self {
            Self::Proposed { statement, .. } | Self::Nearest(statement) => statement,
        }
    }

    pub fn proposal(&self) -> Option<&Statement> {
        match self {
            Self::Proposed { statement, .. } => Some(statement),
            Self::Nearest(_) => None,
        }
    }

    fn proposed(statement: Statement, why: &str) -> Self {
        let why = why.to_owned();
        Self::Proposed { statement, why }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableLine {
    pub payment: OpenPayment,
    pub suggestion: Option<Suggestion>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementTable {
    pub pool: Pool,
    /// The payments to be stated, in the order of time.
    pub lines: Vec<TableLine>,
    /// The number of charges that fit at least one open payment.
    pub fitting_charges: usize,
}

/// A line of the table with its statement, as a plan and a request keep it. It has nothing about the customer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementRow {
    pub began: Instant,
    pub label: String,
    pub money: Option<Money>,
    pub statement: Statement,
    /// The seconds from the payment's beginning to its charge, which are negative if the charge is older.
    pub delay: Option<i64>,
    pub doubt: Option<StatementDoubt>,
    pub late_until: Option<Instant>,
}

impl StatementRow {
    /// Returns the value of [`Self::delay`], unless the charge has no exact time.
    pub fn delay_of(charge: &ObservedCharge, began: Instant) -> Option<i64> {
        let made_at = charge.created_at.or(charge.details.paid_at)?;
        (!charge.details.has_rough_time).then(|| (made_at - began).num_seconds())
    }
}

/// The open payments that one charge fits.
struct Candidates<'a> {
    count: usize,
    with_its_payer: usize,
    closest: Option<&'a RecordId>,
}

impl StatementTable {
    pub fn new(pool: Pool, mut payments: Vec<(OpenPayment, ChargesSeen)>) -> Self {
        payments.sort_by_key(|(payment, _)| payment.record.created_at);
        let no_statements = BTreeMap::new();
        let pairing = Pairing::new(&pool, &no_statements);
        let candidates: HashMap<&ProviderRef, Candidates<'_>> = (pool.charges.iter())
            .map(|pooled| (&pooled.charge.provider_ref, pool.candidates(pooled)))
            .collect();
        let line = |(payment, seen)| TableLine {
            suggestion: pairing.suggest(&payment, seen, &candidates),
            payment,
        };
        let lines = payments.into_iter().map(line).collect();
        let fitting_charges = candidates.values().filter(|all| all.count > 0).count();
        Self {
            pool,
            lines,
            fitting_charges,
        }
    }
}

impl Pool {
    fn candidates(&self, pooled: &PoolCharge) -> Candidates<'_> {
        let all = self.payments.iter();
        let fitting: Vec<_> = all.filter(|open| self.fits(pooled, open)).collect();
        let payers = fitting.iter();
        let distances = (fitting.iter())
            .filter_map(|open| Some((self.nearness(pooled, open)?, &open.record.id)));
        let closest = match fitting.as_slice() {
            [only] => Some(&only.record.id),
            _ => distances.min().map(|(_, id)| id),
        };
        Candidates {
            count: fitting.len(),
            with_its_payer: payers
                .filter(|open| open.has_payer_of(&pooled.charge))
                .count(),
            closest,
        }
    }

    /// Orders pairs by their distance, and those within the usual delay by the plain time between them.
    fn nearness(&self, pooled: &PoolCharge, payment: &OpenPayment) -> Option<(u64, u64)> {
        let delay = StatementRow::delay_of(&pooled.charge, payment.record.created_at)?;
        Some((self.distance(pooled, payment)?.0, delay.unsigned_abs()))
    }
}

impl Pairing<'_> {
    fn suggest(
        &self,
        payment: &OpenPayment,
        seen: ChargesSeen,
        candidates: &HashMap<&ProviderRef, Candidates<'_>>,
    ) -> Option<Suggestion> {
        let pool = self.pool;
        let fitting: Vec<(&PoolCharge, &Candidates<'_>)> = (pool.charges.iter())
            .filter(|pooled| pool.fits(pooled, payment))
            .filter_map(|pooled| Some((pooled, candidates.get(&pooled.charge.provider_ref)?)))
            .collect();
        let pair = |pooled: &PoolCharge| Statement::Charge(pooled.charge.provider_ref.clone());
        if let Some((pooled, why)) = self.certain_pair(payment, &fitting) {
            return Some(Suggestion::proposed(pair(pooled), why));
        }
        if seen == ChargesSeen::All
            && !(pool.charges.iter()).any(|pooled| pool.raises_doubt(pooled, payment))
            && self.payable_checkout(payment).is_none()
        {
            return Some(Suggestion::proposed(Statement::NoCharge, "no charge fits"));
        }
        let own = (fitting.iter()).filter(|(_, all)| all.closest == Some(&payment.record.id));
        if let Some((pooled, _)) = own.min_by_key(|(pooled, _)| pool.nearness(pooled, payment)) {
            return Some(Suggestion::Nearest(pair(pooled)));
        }
        let are_all_closer_to_others = fitting.iter().all(|(_, all)| all.closest.is_some());
        (are_all_closer_to_others && seen == ChargesSeen::All)
            .then_some(Suggestion::Nearest(Statement::NoCharge))
    }

    /// Returns the one charge that an id or its payer ties to the payment, and what does.
    fn certain_pair<'p>(
        &self,
        payment: &OpenPayment,
        fitting: &[(&'p PoolCharge, &Candidates<'_>)],
    ) -> Option<(&'p PoolCharge, &'static str)> {
        let only = |is_tied: &dyn Fn(&PoolCharge, &Candidates<'_>) -> bool| {
            let mut tied = fitting.iter().filter(|(pooled, all)| is_tied(pooled, all));
            let (pooled, _) = tied.next()?;
            let is_sound = tied.next().is_none() && self.check_pair(payment, pooled).is_ok();
            is_sound.then_some(*pooled)
        };
        if let Some(pooled) = only(&|pooled, _| self.pool.fit(pooled, payment) == Fit::Named) {
            return Some((pooled, "it names the payment"));
        }
        let pooled =
            only(&|pooled, all| all.with_its_payer == 1 && payment.has_payer_of(&pooled.charge))?;
        Some((pooled, "same payer"))
    }
}
