//! Merges the different ids of one charge, such as Stripe's payment intent and charge, or Adyen's
//! authorisation and capture.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::case::{SettlementLine, SupportCase};
use payments::balance::MAX_PROVIDER_CLOCK_SKEW;
use payments::ids::ProviderRef;
use payments::time::{Instant, Seconds, age};

/// The longest time between a charge and its line in a settlement report.
const MAX_SETTLEMENT_DELAY: Seconds = Seconds(14 * 24 * 3_600);

/// Groups the different provider ids that refer to the same charge.
#[derive(Debug, Default)]
pub(crate) struct ChargeAliases<'a> {
    /// Maps each charge id to the id that it was merged with. The last id of a chain represents them all.
    joined: HashMap<&'a str, &'a str>,
}

/// Whether two ids can name the same charge, judging by their prefixes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdPrefixMatch {
    /// The two ids have the same prefix, as `ch_1` and `ch_2` do, so they must name different charges.
    Same,
    /// The ids have different prefixes, as `pi_1` and `ch_1` do, so they may be two ids of the same charge.
    Different,
    NotKnown,
}

/// A known charge to be matched with a settlement report line, which may list the charge under a different id.
#[derive(Debug, Clone)]
pub(crate) struct SettlementMatchCandidate<'a> {
    pub name: &'a str,
    pub amount: Option<i64>,
    pub currency: Option<String>,
    pub at: Option<Instant>,
    /// Whether `amount` is only what our payment row requested, so that less may have been captured.
    pub is_upper_limit: bool,
}

impl SettlementMatchCandidate<'_> {
    /// Whether a settlement report line may describe this charge under another id, judging by amount, currency, time
    /// and id prefix.
    fn may_match_settlement_line(&self, name: &str, line: &SettlementLine) -> bool {
        let soon = self.at.zip(line.at).is_none_or(|(made, at)| {
            MAX_PROVIDER_CLOCK_SKEW.before(made) <= at && at <= MAX_SETTLEMENT_DELAY.after(made)
        });
        let amounts = self.amount.zip(line.amount.map(i64::saturating_abs));
        amounts
            .is_some_and(|(ours, theirs)| ours == theirs || (self.is_upper_limit && theirs < ours))
            && self
                .currency
                .as_deref()
                .zip(line.currency.as_deref())
                .is_some_and(|(a, b)| a.eq_ignore_ascii_case(b))
            && compare_id_prefixes(self.name, name) != IdPrefixMatch::Same
            && soon
    }
}

/// The ids that are preferred when a charge's main id is chosen: those under which the provider lists charges, and
/// those that payment rows store.
struct PreferredChargeIds<'a> {
    listed: BTreeSet<&'a str>,
    stored: BTreeSet<&'a str>,
}

/// The ids of a provider charge or a settlement line that has aliases. The field order is the sort order that decides
/// which of them gets a shared alias.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ChargeRowWithAliases<'a> {
    took_no_money: bool,
    at: Option<Instant>,
    own: Option<&'a str>,
    aliases: &'a [ProviderRef],
}

/// Assigns each alias to one charge, so that charges that share an invoice, a payment id or a
/// placeholder are not merged.
fn assign_aliases_to_charges<'a>(
    rows: impl Iterator<Item = ChargeRowWithAliases<'a>>,
) -> BTreeMap<&'a str, &'a str> {
    let mut rows: Vec<ChargeRowWithAliases<'a>> =
        rows.filter(|row| !row.aliases.is_empty()).collect();
    rows.sort();
    let mut owners = BTreeMap::new();
    for row in rows {
        let Some(own) = row.own else { continue };
        for alias in row
            .aliases
            .iter()
            .filter_map(|alias| non_empty_provider_ref(Some(alias)))
        {
            owners.entry(alias).or_insert(own);
        }
    }
    owners
}

impl<'a> ChargeAliases<'a> {
    /// Groups the ids that the support case's charges and settlement lines list as aliases of the same charge.
    pub(crate) fn new(case: &'a SupportCase) -> Self {
        let charges = case.charges.iter().flatten();
        let lines = case.settlements.iter().flatten();
        let preferred = PreferredChargeIds {
            listed: charges
                .clone()
                .filter_map(|row| row.id().map(ProviderRef::as_str))
                .collect(),
            stored: (case.payments.iter().flatten())
                .filter_map(|row| non_empty_provider_ref(row.provider_ref()))
                .collect(),
        };
        let of_charges = charges.map(|row| ChargeRowWithAliases {
            took_no_money: !row.observed.class.has_ever_moved_money(),
            at: row.observed.created_at,
            own: row.id().map(ProviderRef::as_str),
            aliases: &row.observed.aliases,
        });
        let of_lines = lines.map(|row| ChargeRowWithAliases {
            took_no_money: row.kind.as_deref() != Some("charge"),
            at: row.at,
            own: non_empty_provider_ref(row.provider_ref.as_ref()),
            aliases: &row.aliases,
        });
        let mut names = Self::default();
        for (alias, own) in assign_aliases_to_charges(of_charges)
            .into_iter()
            .chain(assign_aliases_to_charges(of_lines))
        {
            names.merge_ids(own, alias, &preferred);
        }
        names
    }

    /// Returns the main id of the charge that `name` belongs to.
    pub(crate) fn main<'b>(&self, mut name: &'b str) -> &'b str
    where
        'a: 'b,
    {
        while let Some(next) = self.joined.get(name) {
            name = next;
        }
        name
    }

    /// Returns the main id of the charge that a row names. An empty id names none.
    pub(crate) fn main_of(&self, id: Option<&'a ProviderRef>) -> Option<&'a str> {
        non_empty_provider_ref(id).map(|id| self.main(id))
    }

    /// Merges two ids of one charge. The main id is the one that the provider lists, else the one that we store, else
    /// the first in alphabetical order.
    fn merge_ids(&mut self, one: &'a str, other: &'a str, preferred: &PreferredChargeIds<'_>) {
        let (one, other) = (self.main(one), self.main(other));
        let rank = |name: &str| {
            (
                !preferred.listed.contains(name),
                !preferred.stored.contains(name),
            )
        };
        if one != other {
            let (first, second) = if (rank(one), one) <= (rank(other), other) {
                (one, other)
            } else {
                (other, one)
            };
            self.joined.insert(second, first);
        }
    }

    /// Matches settlement report lines to known charges whose id has another prefix, by amount, currency and time.
    /// Returns the charges whose match is uncertain.
    pub(crate) fn match_settlement_lines(
        &mut self,
        known: &[SettlementMatchCandidate<'a>],
        lines: &BTreeMap<&'a str, &'a SettlementLine>,
        reduced: impl Fn(&str) -> bool,
    ) -> BTreeSet<&'a str> {
        let mut free: Vec<&SettlementMatchCandidate<'a>> = known
            .iter()
            .filter(|charge| !lines.contains_key(charge.name))
            .collect();
        free.sort_by_key(|charge| (charge.at, charge.name));
        let mut strange: Vec<(&'a str, &SettlementLine)> = lines
            .iter()
            .filter(|(name, _)| known.iter().all(|charge| charge.name != **name))
            .map(|(name, line)| (*name, *line))
            .collect();
        strange.sort_by_key(|(name, line)| (line.at, *name));
        let mut unsure = BTreeSet::new();
        for (name, line) in &strange {
            // If several charges match, choose the nearest in time.
            let fitting: Vec<usize> = (0..free.len())
                .filter(|nth| {
                    free.get(*nth)
                        .is_some_and(|charge| charge.may_match_settlement_line(name, line))
                })
                .collect();
            let apart = |nth: &usize| {
                let at = free.get(*nth).and_then(|charge| charge.at);
                at.zip(line.at)
                    .map_or(u64::MAX, |(made, at)| age(made, at).0.max(age(at, made).0))
            };
            let Some(nearest) = fitting.iter().copied().min_by_key(apart) else {
                continue;
            };
            // With several candidates, it is not certain which charge a refund belongs to.
            let rivals = || {
                strange.iter().filter(|(other, line)| {
                    free.get(nearest)
                        .is_some_and(|charge| charge.may_match_settlement_line(other, line))
                })
            };
            if (fitting.len() > 1 && reduced(name))
                || (rivals().count() > 1 && rivals().any(|(other, _)| reduced(other)))
            {
                unsure.extend(
                    fitting
                        .iter()
                        .filter_map(|nth| free.get(*nth))
                        .map(|charge| charge.name),
                );
            }
            let charge = free.remove(nearest);
            if compare_id_prefixes(charge.name, name) == IdPrefixMatch::NotKnown {
                unsure.insert(charge.name);
            }
            self.joined.insert(name, charge.name);
        }
        unsure
    }
}

/// Returns the id as text, unless it is missing or empty.
pub(crate) fn non_empty_provider_ref(of: Option<&ProviderRef>) -> Option<&str> {
    of.map(ProviderRef::as_str).filter(|name| !name.is_empty())
}

/// Compares the prefixes of two ids. Providers put the object type before the first underscore.
pub(crate) fn compare_id_prefixes(one: &str, other: &str) -> IdPrefixMatch {
    let kind = |name: &str| {
        let (kind, _) = name.split_once('_')?;
        let plain = !kind.is_empty()
            && kind.len() <= 8
            && kind.bytes().all(|byte| byte.is_ascii_alphabetic());
        plain.then(|| kind.to_ascii_lowercase())
    };
    match (kind(one), kind(other)) {
        (Some(one), Some(other)) if one == other => IdPrefixMatch::Same,
        (Some(_), Some(_)) => IdPrefixMatch::Different,
        (None, _) | (_, None) => IdPrefixMatch::NotKnown,
    }
}
