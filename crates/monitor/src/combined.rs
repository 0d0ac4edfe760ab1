//! Summarises several databases in one sentence. A database whose state is not known never counts
//! as OK.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::alarm::{Alarm, Assessment, Level};
use super::cause::Group;
use payments::money::{Count, Sum, Totals};

/// The current alarms and causes of one database.
#[derive(Debug)]
pub struct Part<'a> {
    pub name: &'a str,
    /// This is `None` if the database is unreachable or its snapshot is stale.
    pub assessment: Option<&'a Assessment>,
    pub causes: &'a [Group],
}

impl Part<'_> {
    pub fn level(&self) -> Level {
        self.assessment
            .map_or(Level::NotKnown, |assessment| assessment.level)
    }

    /// Returns true if the counts may be incomplete, even where a critical alarm is already known.
    fn is_in_doubt(&self) -> bool {
        self.level() == Level::NotKnown
            || self
                .assessment
                .is_some_and(|all| all.alarms.iter().any(Alarm::is_doubt))
    }
}

/// Returns the worst level of all databases, and a sentence that summarises them.
pub fn sentence(parts: &[Part<'_>]) -> (Level, String) {
    let names = |has: &dyn Fn(&Part<'_>) -> bool| {
        let names: Vec<&str> = parts
            .iter()
            .filter(|part| has(part))
            .map(|part| part.name)
            .collect();
        match names.len() {
            0 => None,
            all @ 5.. if all == parts.len() => Some(format!("all {all} databases")),
            _ => Some(names.join(", ")),
        }
    };
    let waits = |part: &Part<'_>| {
        part.assessment
            .is_some_and(|assessment| assessment.waiting.is_some())
    };
    let unknown = names(&|part| part.is_in_doubt());
    let waiting = names(&waits).map(|names| {
        let risks = || {
            parts
                .iter()
                .filter(|part| waits(part))
                .filter_map(|part| Some(&part.assessment?.at_risk))
        };
        let count = risks()
            .map(|risk| risk.count.map_or(1, Count::least))
            .fold(0, u64::saturating_add);
        let is_exact =
            unknown.is_none() && risks().all(|risk| matches!(risk.count, Some(Count::Exactly(_))));
        let mut money: Totals = risks().flat_map(|risk| risk.money.iter()).collect();
        if !is_exact || risks().any(|risk| risk.unpriced > 0 || risk.money.over() != Sum::default())
        {
            money.cut();
        }
        let money = if money.is_empty() {
            "amounts NOT KNOWN".to_owned()
        } else {
            money.to_string()
        };
        let (least, s) = (
            if is_exact { "" } else { "At least " },
            if count == 1 { "" } else { "s" },
        );
        format!("{least}{count} payment{s} stuck or with unknown outcome in {names}: {money}.")
    });
    let others = names(&|part| {
        let mut beside = part
            .assessment
            .into_iter()
            .flat_map(Assessment::told)
            .skip(usize::from(waits(part)));
        beside.any(|alarm| matches!(alarm.level, Level::Critical | Level::Caution))
    });
    let alarms = if waiting.is_some() {
        "Other alarms"
    } else {
        "Alarms"
    };
    let said = [
        waiting,
        others.map(|names| format!("{alarms} in {names}.")),
        unknown.map(|names| format!("Not known: {names}.")),
    ];
    let said = said
        .into_iter()
        .flatten()
        .reduce(|all, more| format!("{all} {more}"));
    let level = parts
        .iter()
        .map(Part::level)
        .max()
        .unwrap_or(Level::NotKnown);
    (
        level,
        said.unwrap_or_else(|| format!("No alarm in any of {} databases.", parts.len())),
    )
}

/// Lists each cause once, the largest first, with the number of listed records in each database. An
/// example is `labpay responded late or not at all: eu 41, us 3`.
pub fn causes(parts: &[Part<'_>]) -> Vec<String> {
    let mut by_cause: BTreeMap<&str, (usize, Vec<String>)> = BTreeMap::new();
    for (part, group) in parts
        .iter()
        .flat_map(|part| part.causes.iter().map(move |group| (part, group)))
    {
        let (all, places) = by_cause.entry(&group.why).or_default();
        *all += group.records.len();
        places.push(format!("{} {}", part.name, group.count()));
    }
    let mut causes: Vec<_> = by_cause.into_iter().collect();
    causes.sort_by_key(|(_, (all, _))| Reverse(*all));
    causes
        .into_iter()
        .map(|(why, (_, places))| format!("{why}: {}", places.join(", ")))
        .collect()
}
