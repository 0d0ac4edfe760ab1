//! The sweep: a provider's newest charges beside our books, without a settlement report.
//!
//! What is found reads like any other rule: rows that should not be.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use super::evidence::{Class, Observed};
use super::ids::{Key, OrderId, PaymentId, ProviderName, ProviderRef, RecordId, Scope};
use super::rule::{Breach, Reach, Rule, RuleReport, RuleState, Severity};
use super::time::{Instant, Seconds, stamp};

/// A charge this young may not be written down yet.
const GRACE: Seconds = Seconds(30);

/// So many charges of each kind of finding, the newest, are followed beyond their hour.
const FOLLOWED: usize = 500;

/// A payment of ours that carries an id of a charge, or is of its order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Booked {
    /// The place of the charge in what was asked.
    pub charge: usize,
    pub id: RecordId,
    pub payment: PaymentId,
    pub order: Option<OrderId>,
    pub provider_ref: Option<ProviderRef>,
    /// Whether our books say that the money was taken.
    pub is_paid: bool,
    /// Whether more than one payment of its order is paid.
    pub has_twin: bool,
}

impl Booked {
    /// An order id alone, or a payment id, may be in use in another database too.
    fn is_surely_of(&self, charge: &Observed) -> bool {
        let is_named = charge.reference.as_ref() == Some(&self.payment)
            && self.order.is_some()
            && charge.order == self.order;
        is_named
            || self
                .provider_ref
                .as_ref()
                .is_some_and(|stored| charge.is(stored))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sweep {
    pub provider: ProviderName,
    /// When its charges were compared last.
    pub at: Instant,
    /// Where the list begins, while older charges are not read yet.
    pub since: Option<Instant>,
    pub requests: usize,
    pub found: Found,
}

/// Charges that took money and do not fit our books.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Found {
    /// Charges that no payment of ours shows as paid.
    pub unbooked: Vec<Breach>,
    /// Charges too many of an order that is paid.
    pub twice: Vec<Breach>,
    /// When the newest of these were made, and the first charges of their orders.
    pub made: BTreeSet<Instant>,
    /// Why there may be more.
    pub cut: Option<String>,
    /// By charge: which of the databases has the payment of a finding.
    pub homes: BTreeMap<String, usize>,
    /// Charges that may be of a database that does not answer.
    pub skipped: BTreeSet<String>,
}

impl Found {
    pub fn rows(&self) -> impl Iterator<Item = &Breach> {
        self.unbooked.iter().chain(&self.twice)
    }

    /// Keeps the findings that `stays` picks by their charge's home, and says how many went.
    pub fn keep(&mut self, stays: impl Fn(Option<usize>) -> bool) -> usize {
        let before = self.unbooked.len() + self.twice.len();
        for rows in [&mut self.unbooked, &mut self.twice] {
            rows.retain(|row| {
                stays(
                    row.reference
                        .as_ref()
                        .and_then(|id| self.homes.get(id))
                        .copied(),
                )
            });
        }
        before - self.unbooked.len() - self.twice.len()
    }
}

/// What one database has for the charges.
#[derive(Debug, Default)]
pub struct Books {
    pub rows: Vec<Booked>,
    /// Whether a second charge of an order is one too many.
    pub paid_once: bool,
    /// `None`: it does not answer.
    pub at: Option<Instant>,
}

/// When each purchase was charged last: its hash and the second, sorted. One block, because the nodes of a tree that
/// grows all hour keep the allocator from using the space between them again.
#[derive(Debug, Default)]
struct LastCharged(Vec<([u8; 8], u32)>);

impl LastCharged {
    /// Notes a charge, and returns the second of an earlier one of the same purchase.
    fn note(&mut self, purchase: impl Hash, made: Instant) -> Option<Instant> {
        let hash = BuildHasherDefault::<DefaultHasher>::new()
            .hash_one(purchase)
            .to_le_bytes();
        let made = u32::try_from(made.timestamp()).ok()?;
        let place = self.0.partition_point(|(other, _)| *other < hash);
        let Some((_, last)) = self.0.get_mut(place).filter(|(other, _)| *other == hash) else {
            self.0.insert(place, (hash, made));
            return None;
        };
        let earlier = (*last < made).then(|| std::mem::replace(last, made))?;
        Instant::from_timestamp(earlier.into(), 0)
    }

    fn forget_before(&mut self, oldest: Instant) {
        self.0
            .retain(|(_, made)| i64::from(*made) >= oldest.timestamp());
    }
}

/// What is remembered of the charges that were listed. Most are stored on a paid payment, and take a few bytes here.
#[derive(Debug, Default)]
pub struct Listed {
    /// Those that took money, and that our books do not plainly show.
    pub open: BTreeMap<ProviderRef, Observed>,
    charged: LastCharged,
    /// When charges were made that have to be listed again.
    pub doubted: BTreeSet<Instant>,
    /// What the last comparison found.
    found: Found,
    /// The newest finding that was forgotten without being mended.
    forgotten: Option<Instant>,
}

impl Listed {
    /// Takes a page of charges. While a database does not answer, a new charge that no other knows is dropped, so that
    /// memory does not fill with that database's charges. Returns those that it has to be asked about yet.
    pub fn add(&mut self, charges: Vec<Observed>, all: &[Books]) -> Vec<Observed> {
        let (mut plain, mut known) = (BTreeSet::new(), BTreeSet::new());
        let all_answer = all.iter().all(|books| books.at.is_some());
        for (books, row) in all
            .iter()
            .flat_map(|books| books.rows.iter().map(move |row| (books, row)))
        {
            known.insert(row.charge);
            let is_stored = |charge: &&Observed| {
                row.is_paid && row.provider_ref.as_ref().is_some_and(|id| charge.is(id))
            };
            let Some(made) = charges
                .get(row.charge)
                .filter(is_stored)
                .and_then(|one| one.created_at)
            else {
                continue;
            };
            plain.extend((!(row.has_twin && books.paid_once)).then_some(row.charge));
            let purchase = row
                .order
                .as_ref()
                .filter(|_| books.paid_once)
                .ok_or(&row.payment);
            // Paid again: the earlier charge has a twin now, or its id was overwritten.
            self.doubted.extend(self.charged.note(purchase, made));
        }
        let mut unsettled = Vec::new();
        for (place, charge) in charges.into_iter().enumerate() {
            let is_kept = self.open.remove(&charge.provider_ref).is_some()
                || all_answer
                || known.contains(&place);
            if !plain.contains(&place) {
                unsettled.extend((!all_answer).then(|| charge.clone()));
                if is_kept && charge.class == Class::Succeeded {
                    self.open.insert(charge.provider_ref.clone(), charge);
                }
            }
        }
        unsettled
    }

    /// Forgets older charges. Those of a finding stay: it ends when it is mended, not when it is old.
    pub fn forget_before(&mut self, oldest: Instant) {
        let stays = |at: &Instant| *at >= oldest || self.doubted.contains(at);
        self.open
            .retain(|_, charge| charge.created_at.as_ref().is_some_and(stays));
        self.charged.forget_before(oldest);
        let findings = self.found.rows().filter_map(|row| row.at);
        self.forgotten = self.forgotten.max(findings.filter(|at| !stays(at)).max());
    }

    /// Takes a new comparison. Its charges are listed again: somebody may be giving them back right now. So are those
    /// of the one before: a finding may only seem mended, while another charge of its order is too young to count.
    pub fn follow(&mut self, found: Found) {
        let found = self.with_last(found);
        self.doubted = &found.made | &self.found.made;
        self.found = found;
    }

    /// Returns what a comparison shows while a slow database is still to answer. Its new findings are kept, whatever
    /// becomes of the rest; it takes none away.
    pub fn meanwhile(&mut self, found: Found) -> Found {
        let found = self.with_last(found);
        let named: BTreeSet<_> = found.rows().map(|row| &row.reference).collect();
        for (kept, new) in [
            (&mut self.found.unbooked, &found.unbooked),
            (&mut self.found.twice, &found.twice),
        ] {
            kept.retain(|row| !named.contains(&row.reference));
            kept.extend(new.iter().cloned());
        }
        self.found.homes.extend(found.homes.clone());
        self.found.made.extend(&found.made);
        self.doubted.extend(&found.made);
        self.with_forgotten(found)
    }

    /// Returns the last comparison, also when the next one `failed`: what was wrong is wrong until it is seen mended.
    pub fn found(&self, failed: Option<String>) -> Found {
        self.with_forgotten(Found {
            cut: failed.or_else(|| self.found.cut.clone()),
            ..self.found.clone()
        })
    }

    /// Adds the last findings that this comparison could not see mended.
    fn with_last(&self, mut found: Found) -> Found {
        let skipped = std::mem::take(&mut found.skipped);
        for (rows, last) in [
            (&mut found.unbooked, &self.found.unbooked),
            (&mut found.twice, &self.found.twice),
        ] {
            for (row, id) in last
                .iter()
                .filter_map(|row| Some((row, skipped.get(row.reference.as_ref()?)?)))
            {
                rows.push(row.clone());
                found
                    .homes
                    .extend(self.found.homes.get(id).map(|home| (id.clone(), *home)));
            }
        }
        if !skipped.is_empty() {
            found.made.extend(&self.found.made);
        }
        let still: BTreeSet<_> = found.rows().map(|row| &row.reference).collect();
        let gone = self
            .found
            .unbooked
            .iter()
            .filter(|row| !still.contains(&row.reference));
        // Its order is paid now, and the books do not plainly say by which charge.
        let unsure = gone
            .filter_map(|row| row.reference.as_ref())
            .find(|id| self.open.contains_key(&ProviderRef::new(*id)));
        found.cut =
            found.cut.or(unsure
                .map(|id| format!("a second charge may have paid the order of {id} just now")));
        found
    }

    fn with_forgotten(&self, found: Found) -> Found {
        let forgotten = self.forgotten.map(|at| {
            let what = format!(
                "over {FOLLOWED} did not fit our books, and those up to {} are forgotten",
                stamp(at)
            );
            format!("{what}. Check them by a settlement report, then start the console again")
        });
        Found {
            cut: found.cut.or(forgotten),
            ..found
        }
    }
}

/// Compares a provider's charges with the payments that carry one of their ids or orders. A charge is held against the
/// books that it fits best: the same order id in another database is another order. While a database does not answer,
/// only those are compared that are surely another's.
pub fn compare(provider: &ProviderName, charges: &[Observed], all: &[Books]) -> Found {
    let (mut found, mut firsts) = (Found::default(), Vec::new());
    let mut hits: BTreeMap<usize, Vec<(usize, &Booked)>> = BTreeMap::new();
    for (home, row) in all
        .iter()
        .enumerate()
        .flat_map(|(nth, books)| books.rows.iter().map(move |row| (nth, row)))
    {
        hits.entry(row.charge).or_default().push((home, row));
    }
    // The first charge that pays an order; those after it are too many.
    let mut paid: BTreeMap<(usize, &OrderId), &Observed> = BTreeMap::new();
    // The orders whose first charge may be one that was skipped.
    let mut unsure = BTreeSet::new();
    let mut charges: Vec<(usize, &Observed)> = charges.iter().enumerate().collect();
    charges.sort_by_key(|(_, charge)| charge.created_at);
    for (place, charge) in charges {
        let mut read = all.iter().filter_map(|books| books.at);
        let young = charge
            .created_at
            .is_none_or(|made| read.any(|at| GRACE.after(made) > at));
        if charge.class != Class::Succeeded || young {
            continue;
        }
        let fit = |(home, row): &&(usize, &Booked)| {
            let is_stored = row.provider_ref.as_ref().map(|stored| charge.is(stored));
            let is_free = is_stored.is_none()
                && row
                    .order
                    .iter()
                    .all(|order| !paid.contains_key(&(*home, order)));
            (
                is_stored == Some(true),
                charge.reference.as_ref() == Some(&row.payment),
                is_free,
            )
        };
        let hits = hits.remove(&place).unwrap_or_default();
        let orders = hits
            .iter()
            .filter_map(|(home, row)| Some((*home, row.order.as_ref()?)));
        if all.iter().any(|books| books.at.is_none())
            && (!hits.iter().any(|(_, row)| row.is_surely_of(charge))
                || orders.clone().any(|one| unsure.contains(&one)))
        {
            found.skipped.insert(charge.provider_ref.to_string());
            unsure.extend(orders);
            continue;
        }
        let home = hits.iter().max_by_key(fit).map_or(0, |(home, _)| *home);
        let paid_once = all.get(home).is_some_and(|books| books.paid_once);
        let ours: Vec<&Booked> = hits
            .iter()
            .filter(|(nth, _)| *nth == home)
            .map(|(_, row)| *row)
            .collect();
        let carries = |row: &&&Booked| {
            row.provider_ref
                .as_ref()
                .is_none_or(|stored| charge.is(stored))
        };
        let pays = ours.iter().filter(|row| row.is_paid).find(carries);
        let order = ours
            .iter()
            .find_map(|row| row.order.as_ref())
            .or(charge.order.as_ref())
            .map(|order| (home, order));
        let of_order = ours.iter().find(|row| row.is_paid);
        let first = order
            .and_then(|order| paid.get(&order).copied())
            .filter(|_| paid_once);
        let (rows, row, detail) = if let (Some(row), Some(first)) = (pays, first) {
            (
                &mut found.twice,
                Some(row),
                format!("{} pays the order already", first.provider_ref),
            )
        } else if pays.is_some() {
            paid.extend(order.map(|order| (order, charge)));
            continue;
        } else if let Some(row) = of_order.filter(|_| paid_once) {
            (
                &mut found.twice,
                Some(row),
                format!("payment {} pays the order already", row.payment),
            )
        } else {
            let detail = match ours.first() {
                Some(row) => format!("payment {} is not paid in our books", row.payment),
                None => "no payment of ours has this charge, its reference or its order".to_owned(),
            };
            (&mut found.unbooked, ours.first(), detail)
        };
        rows.push(breach(provider, charge, row, &detail));
        found
            .homes
            .extend(row.map(|_| (charge.provider_ref.to_string(), home)));
        firsts.extend(first.and_then(|first| first.created_at));
    }
    let times = |rows: &[Breach]| rows.iter().filter_map(|row| row.at).collect::<Vec<_>>();
    let kinds = [times(&found.unbooked), times(&found.twice), firsts];
    found.made = kinds
        .into_iter()
        .flat_map(|made| made.into_iter().rev().take(FOLLOWED))
        .collect();
    found
}

/// A charge that our books do not know is named by its provider and its own id.
fn breach(
    provider: &ProviderName,
    charge: &Observed,
    row: Option<&&Booked>,
    detail: &str,
) -> Breach {
    let unknown = || RecordId {
        scope: Scope::new(provider.as_str()),
        key: Key::new(charge.provider_ref.as_str()),
    };
    let id = row.map_or_else(unknown, |row| row.id.clone());
    Breach {
        scope: Some(id.scope),
        key: Some(id.key),
        order: row
            .and_then(|row| row.order.clone())
            .or_else(|| charge.order.clone()),
        payment: row.map(|row| row.payment.clone()),
        reference: Some(charge.provider_ref.to_string()),
        money: Some(charge.money()),
        at: charge.created_at,
        detail: format!("{provider}: {detail}"),
    }
}

/// Returns what all sweeps found as two rules. Without a sweep there is nothing to report.
pub fn reports(sweeps: &[Sweep]) -> Vec<RuleReport> {
    let requests: usize = sweeps.iter().map(|sweep| sweep.requests).sum();
    let rule = |id: &str, sentence: &str, next: &str| Rule {
        id: id.to_owned(),
        sentence: sentence.to_owned(),
        severity: Severity::Critical,
        cadence: Seconds(60),
        next: next.to_owned(),
        file: format!("the provider, up to an hour back (requests last time: {requests})"),
    };
    let unbooked = rule(
        "P1",
        "Every charge at the provider is a paid payment of ours.",
        "Money was taken, and our books do not say so. Open triage for the order before anybody pays again.",
    );
    let twice = rule(
        "P2",
        "No order has two charges at the provider.",
        "Open triage for the order: whether a charge is still to be given back, and what the customer was told.",
    );
    vec![
        RuleReport {
            state: state(sweeps, |found| &found.unbooked),
            rule: unbooked,
        },
        RuleReport {
            state: state(sweeps, |found| &found.twice),
            rule: twice,
        },
    ]
}

fn state(sweeps: &[Sweep], rows: impl Fn(&Found) -> &Vec<Breach>) -> RuleState {
    let breaches: Vec<Breach> = sweeps
        .iter()
        .flat_map(|sweep| rows(&sweep.found))
        .cloned()
        .collect();
    let Some(checked_at) = sweeps.iter().map(|sweep| sweep.at).min() else {
        return RuleState::Off {
            why: "no provider was asked".to_owned(),
        };
    };
    if let Some(since) = breaches.iter().filter_map(|breach| breach.at).min() {
        return RuleState::Violated {
            checked_at,
            breaches,
            since,
        };
    }
    let cut = sweeps
        .iter()
        .find_map(|sweep| Some((&sweep.provider, sweep.found.cut.as_ref()?)));
    let reach = sweeps
        .iter()
        .filter_map(|sweep| sweep.since)
        .max()
        .map_or(Reach::All(checked_at), Reach::Since);
    match cut {
        Some((provider, why)) => RuleState::NotKnown {
            why: format!("not all charges of {provider} are compared: {why}"),
        },
        None => RuleState::Holds { checked_at, reach },
    }
}
