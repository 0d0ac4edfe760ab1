//! Joins the ids of one charge, such as Stripe's payment intent and charge, or Adyen's authorisation and capture.

use std::collections::{BTreeMap, BTreeSet};

use crate::case::SupportCase;
use payments::ids::ProviderRef;

#[derive(Debug, Default)]
pub(super) struct ChargeIds<'a> {
    /// Leads from each id to the one under which its charge was first listed.
    pub joined: BTreeMap<&'a ProviderRef, &'a ProviderRef>,
}

impl<'a> ChargeIds<'a> {
    /// Charges may share an alias, such as a checkout's. It then names the first of them that took money.
    pub(super) fn of(case: &'a SupportCase) -> Self {
        let charges = case.charges.iter().flatten().filter_map(|row| {
            let charge = &row.observed;
            let rank = (!charge.class.has_ever_moved_money(), charge.created_at);
            Some((0, rank, row.id()?, &charge.aliases))
        });
        let lines = case.settlements.iter().flatten();
        let lines = lines.filter(|line| !line.aliases.is_empty());
        let lines = lines.filter_map(|line| {
            let rank = (line.kind.as_deref() != Some("charge"), line.at);
            Some((1, rank, line.provider_ref.as_ref()?, &line.aliases))
        });
        let mut joined = BTreeMap::new();
        let mut unclaimed = BTreeSet::new();
        for (_, _, own, aliases) in charges.chain(lines).collect::<BTreeSet<_>>() {
            let known = joined.get(own).copied();
            let known = known.or_else(|| aliases.iter().find_map(|alias| unclaimed.take(alias)));
            if known.is_none() {
                unclaimed.insert(own);
            }
            for id in aliases
                .iter()
                .filter(|id| !id.as_str().is_empty())
                .chain([own])
            {
                joined.entry(id).or_insert(known.unwrap_or(own));
            }
        }
        Self { joined }
    }

    pub(super) fn main(&self, id: &'a ProviderRef) -> &'a ProviderRef {
        self.joined.get(id).copied().unwrap_or(id)
    }

    pub(super) fn join(&mut self, second: &'a ProviderRef, main: &'a ProviderRef) {
        let with_second = self.joined.values_mut().filter(|known| **known == second);
        with_second.for_each(|known| *known = main);
        self.joined.insert(second, main);
    }
}

/// Whether two ids are of one kind, as `ch_1` and `ch_2` are, and so name two charges. Returns `None` if one of them does
/// not say its kind.
pub(super) fn are_of_one_kind(ids: [&ProviderRef; 2]) -> Option<bool> {
    let [first, second] = ids.map(|id| {
        let (kind, _) = id.as_str().split_once('_')?;
        let is_word = kind.bytes().all(|byte| byte.is_ascii_alphabetic());
        (is_word && (1..=8).contains(&kind.len())).then_some(kind)
    });
    Some(first?.eq_ignore_ascii_case(second?))
}
