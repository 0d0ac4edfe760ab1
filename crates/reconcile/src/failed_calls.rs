//! Tells failed calls from abandoned checkouts, among the open rows for which the provider shows nothing.
//!
//! Both leave an open row without a charge. After a failed call nobody has given up, and the client still gets "pending". Such a
//! row carries the service's error, or it is part of a burst in a shop that had been finishing its payments.
//!
//! Placeholders such as `0` and `none` are no error. Where more declines stand on open rows than the evidence remembers,
//! the search goes back only to the oldest remembered one. Stripe's list has only charges, so there an unpaid checkout is
//! seen only if its row stores the id. A ticket makes no comparison of its own: it uses the failed calls of the last one,
//! and also trusts a burst that the rows alone suggest.

use std::collections::BTreeSet;

use payments::ids::{OrderId, PaymentId};
use payments::record::ServiceError;
use payments::time::Instant;

/// The maximum number of rows without a charge that are read, and of the finished payments around them.
pub const MAX_CHARGELESS_ROWS: usize = 20_000;

/// A burst begins after this many finished payments in a row, and ends before as many.
const STREAK: u32 = 20;
const MIN_BURST: usize = 3;
/// A shop's usual checkouts sometimes form a burst too. One that is likelier than this raises no alarm.
const MAX_CHANCE: f64 = 0.01;
/// A long stretch that is only a little denser than the rest is unlikely too, but it is no outage.
const MIN_RISE: f64 = 3.0;

/// What the comparison with the provider has concluded about a row without a provider id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum ChargelessStanding {
    /// The row is open and overdue, and the provider has no money for it.
    Unpaid,
    /// The same before it is overdue.
    Young,
    /// The row raises an alarm anyway, or belongs to another provider.
    AtRisk,
    /// The row is older than the compared charges, or a job or an operator has marked it as failed after it was overdue. It raises
    /// no alarm, but shows how often payments are left open.
    Past,
}

/// A payment row that stores no provider id, and whose status does not say that it is a hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChargelessRow {
    pub payment: PaymentId,
    pub order: Option<OrderId>,
    pub created_at: Instant,
    pub standing: ChargelessStanding,
    pub error: Option<ServiceError>,
    /// How many of the finished payments that were read are older. It is `None` if the row is older than what was read.
    pub finished_before: Option<u32>,
    /// How many finished payments were read.
    pub finished: u32,
}

/// The unpaid checkouts and declines that a provider shows.
#[derive(Debug, Default)]
pub struct ShownAttempts {
    pub(crate) payments: BTreeSet<PaymentId>,
    /// The purchases of those attempts that name no payment.
    pub(crate) purchases: BTreeSet<String>,
    /// Attempts up to this time may have been forgotten.
    pub(crate) forgotten_until: Option<Instant>,
}

impl ShownAttempts {
    fn include(&self, row: &ChargelessRow) -> bool {
        let order = row.order.as_ref();
        self.payments.contains(&row.payment)
            || self.purchases.contains(row.payment.as_str())
            || order.is_some_and(|order| self.purchases.contains(order.as_str()))
    }
}

/// Returns the payments whose call has failed. `rows` are sorted oldest first.
///
/// Those that are `known` from earlier rounds stay while they are open. Otherwise the last two of a burst would pass for
/// abandoned once the others are finished, and so would a burst that newer payments have pushed out of `rows`.
pub fn find_failed_calls(
    rows: &[ChargelessRow],
    shown: &ShownAttempts,
    known: &BTreeSet<PaymentId>,
) -> BTreeSet<PaymentId> {
    let mut failed = BTreeSet::new();
    if rows.len() >= MAX_CHARGELESS_ROWS {
        failed.clone_from(known);
    }
    for row in rows {
        if shown.include(row) {
            failed.remove(&row.payment);
            continue;
        }
        if known.contains(&row.payment) || (row.error.is_some() && can_be_judged(row, shown)) {
            failed.insert(row.payment.clone());
        }
    }
    for burst in unusual_bursts(&left_open(rows, shown), known) {
        let open = burst.iter().filter(|row| can_be_judged(row, shown));
        failed.extend(open.map(|row| row.payment.clone()));
    }
    failed
}

fn left_open<'r>(rows: &'r [ChargelessRow], shown: &ShownAttempts) -> Vec<&'r ChargelessRow> {
    let is_left = |row: &&ChargelessRow| {
        matches!(
            row.standing,
            ChargelessStanding::Unpaid | ChargelessStanding::Past
        ) && row.finished_before.is_some()
            && !shown.include(row)
    };
    rows.iter().filter(is_left).collect()
}

/// Whether far more payments have been left open since one of `rows` than before it. Unlike a burst, that also shows in a
/// shop whose customers often leave.
pub fn has_unusual_rise(rows: &[ChargelessRow], shown: &ShownAttempts) -> bool {
    let rows = left_open(rows, shown);
    rows.iter().enumerate().any(|(earlier, row)| {
        let before = Mix::new(earlier, position(row));
        let since = Mix::new(
            rows.len() - earlier - 1,
            row.finished.saturating_sub(position(row)),
        );
        let all = Mix::new(rows.len() - 1, row.finished);
        let fit = |mix: Mix| mix.log_likelihood(mix.open_share());
        let chance = all.open * (fit(all) - fit(before) - fit(since)).exp();
        since.open * before.finished > MIN_RISE * before.open * since.finished
            && chance < MAX_CHANCE
    })
}

fn can_be_judged(row: &ChargelessRow, shown: &ShownAttempts) -> bool {
    let is_unpaid = matches!(
        row.standing,
        ChargelessStanding::Unpaid | ChargelessStanding::Young
    );
    is_unpaid && Some(row.created_at) > shown.forgotten_until
}

fn position(row: &ChargelessRow) -> u32 {
    row.finished_before.unwrap_or(0)
}

fn unusual_bursts<'r>(
    rows: &'r [&'r ChargelessRow],
    known: &BTreeSet<PaymentId>,
) -> Vec<&'r [&'r ChargelessRow]> {
    // An earlier outage says nothing about how often customers leave.
    let count_usual = |rows: &[&ChargelessRow]| {
        let usual = rows.iter().filter(|row| !known.contains(&row.payment));
        usual.count()
    };
    let usual = count_usual(rows);
    let mut bursts = Vec::new();
    for burst in rows.chunk_by(|row, next| position(next).saturating_sub(position(row)) < STREAK) {
        let [first, .., last] = burst else { continue };
        if burst.len() < MIN_BURST || position(first) < STREAK {
            continue;
        }
        let finished_within = position(last).saturating_sub(position(first));
        let inside = Mix::new(burst.len() - 1, finished_within);
        let outside = Mix::new(
            usual - count_usual(burst),
            first.finished.saturating_sub(finished_within),
        );
        if chance_of_burst(inside, outside) < MAX_CHANCE {
            bursts.push(burst);
        }
    }
    bursts
}

/// A number of payments that were left open, among a number of finished ones.
#[derive(Debug, Clone, Copy)]
struct Mix {
    open: f64,
    finished: f64,
}

impl Mix {
    fn new(open: usize, finished: u32) -> Self {
        Self {
            open: f64::from(u32::try_from(open).unwrap_or(u32::MAX)),
            finished: f64::from(finished),
        }
    }

    fn open_share(self) -> f64 {
        self.open / (self.open + self.finished)
    }

    /// Returns the logarithm of the probability of one such sequence, if this share of all payments is left open.
    fn log_likelihood(self, share: f64) -> f64 {
        let term = |count: f64, share: f64| if count > 0.0 { count * share.ln() } else { 0.0 };
        term(self.open, share) + term(self.finished, 1.0 - share)
    }
}

/// Estimates how many such bursts the shop's usual checkouts would form by chance. Each of them may follow a streak, and be
/// followed by as dense a stretch as `inside`, whose probability is taken from the Chernoff bound.
fn chance_of_burst(inside: Mix, outside: Mix) -> f64 {
    if outside.open < 1.0 {
        return 0.0;
    }
    let (usual, seen) = (outside.open_share(), inside.open_share());
    if seen <= usual * MIN_RISE {
        return 1.0;
    }
    let streak = (1.0 - usual).powf(f64::from(STREAK));
    let stretch = (inside.log_likelihood(usual) - inside.log_likelihood(seen)).exp();
    outside.open * streak * stretch
}

#[cfg(test)]
mod tests;
