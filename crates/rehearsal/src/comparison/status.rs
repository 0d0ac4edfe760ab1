//! Counts the sampled rows of each status, and what their charges show.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{JudgedSample, SampledCharge, SampledRow};
use payments::evidence::ChargeStatusClass;
use payments::ids::PaymentId;
use payments::record::PaymentRowState;
use payments::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StatusLine {
    /// It is `None` where conditions give the states, or the row's status is NULL.
    pub status: Option<String>,
    pub counts_as: PaymentRowState,
    pub rows: usize,
    pub paid: usize,
    pub refunded: usize,
    /// The rows whose charge is a hold or is still pending.
    pub pending: usize,
    pub declined: usize,
    pub no_charge: usize,
    pub oldest: Instant,
    pub newest: Instant,
}

/// What the charges of one row show. A row with several charges counts by the last of these that it has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Shown {
    NoCharge,
    Declined,
    Pending,
    Refunded,
    Paid,
}

impl Shown {
    fn of(sampled: &SampledCharge) -> Self {
        let charge = &sampled.charge;
        if charge.class == ChargeStatusClass::Reversed {
            return Self::Refunded;
        }
        if sampled.took_money() {
            return Self::Paid;
        }
        if charge.class == ChargeStatusClass::Failed || charge.details.declined_because.is_some() {
            return Self::Declined;
        }
        // Nobody has tried to pay an open checkout.
        if charge.class == ChargeStatusClass::Open {
            return Self::NoCharge;
        }
        Self::Pending
    }
}

/// Returns a line for each status, the most frequent first.
pub(super) fn count(sample: &JudgedSample) -> Vec<StatusLine> {
    let mut shown: BTreeMap<&PaymentId, Shown> = BTreeMap::new();
    for sampled in &sample.charges {
        for payment in sampled.payments() {
            let best = shown.entry(payment).or_insert(Shown::NoCharge);
            *best = Shown::of(sampled).max(*best);
        }
    }
    let mut lines: Vec<StatusLine> = Vec::new();
    for (payment, row) in &sample.rows {
        if !lines.iter().any(|line| line.has(row)) {
            lines.push(StatusLine::empty(row));
        }
        if let Some(line) = lines.iter_mut().find(|line| line.has(row)) {
            line.add(row, shown.get(payment).copied().unwrap_or(Shown::NoCharge));
        }
    }
    lines.sort_by_key(|line| (std::cmp::Reverse(line.rows), line.status.clone()));
    lines
}

impl StatusLine {
    fn empty(row: &SampledRow) -> Self {
        Self {
            status: row.status.clone(),
            counts_as: row.state,
            rows: 0,
            paid: 0,
            refunded: 0,
            pending: 0,
            declined: 0,
            no_charge: 0,
            oldest: row.created_at,
            newest: row.created_at,
        }
    }

    fn has(&self, row: &SampledRow) -> bool {
        self.status == row.status && self.counts_as == row.state
    }

    fn add(&mut self, row: &SampledRow, shown: Shown) {
        self.rows += 1;
        self.oldest = self.oldest.min(row.created_at);
        self.newest = self.newest.max(row.created_at);
        match shown {
            Shown::Paid => self.paid += 1,
            Shown::Refunded => self.refunded += 1,
            Shown::Pending => self.pending += 1,
            Shown::Declined => self.declined += 1,
            Shown::NoCharge => self.no_charge += 1,
        }
    }
}
