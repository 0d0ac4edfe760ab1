//! Summarises several databases in one sentence. A database whose state is not known never counts
//! as OK.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::alarm::{Alarm, AlarmAssessment, Level};
use super::cause::{Cause, RecordsWithSameCause};
use payments::money::{ExactOrCappedCount, ExactOrLowerBound, MoneyAtRisk, Totals};

/// The current alarms and causes of one database.
#[derive(Debug)]
pub struct DatabaseStatus<'a> {
    pub name: &'a str,
    /// The database's alarms, or `None` if it is unreachable or its snapshot is stale.
    pub assessment: Option<&'a AlarmAssessment>,
    pub causes: &'a [RecordsWithSameCause],
}

impl DatabaseStatus<'_> {
    pub fn level(&self) -> Level {
        self.assessment
            .map_or(Level::NotKnown, |assessment| assessment.level)
    }

    /// Returns true if this database's counts may be incomplete, even if it already has a critical
    /// alarm.
    fn may_have_incomplete_counts(&self) -> bool {
        self.level() == Level::NotKnown
            || self
                .assessment
                .is_some_and(|all| all.alarms.iter().any(Alarm::is_data_warning))
    }
}

/// Returns the worst level of all databases, and a sentence that summarises them.
pub fn summarise_databases(databases: &[DatabaseStatus<'_>]) -> (Level, String) {
    let names = |has: &dyn Fn(&DatabaseStatus<'_>) -> bool| {
        let names: Vec<&str> = databases
            .iter()
            .filter(|database| has(database))
            .map(|database| database.name)
            .collect();
        match names.len() {
            0 => None,
            all @ 5.. if all == databases.len() => Some(format!("all {all} databases")),
            _ => Some(names.join(", ")),
        }
    };
    let has_unresolved = |database: &DatabaseStatus<'_>| {
        database
            .assessment
            .is_some_and(|assessment| assessment.waiting.is_some())
    };
    let unknown = names(&|database| database.may_have_incomplete_counts());
    let waiting = names(&has_unresolved).map(|names| {
        let risks: Vec<&MoneyAtRisk> = databases
            .iter()
            .filter(|database| has_unresolved(database))
            .filter_map(|database| Some(&database.assessment?.at_risk))
            .collect();
        describe_unresolved(&risks, &names, unknown.is_none())
    });
    let others = names(&|database| {
        // `alarms_to_show` puts the alarm about unresolved payments first, and `waiting` already tells that one.
        let mut others = database
            .assessment
            .into_iter()
            .flat_map(AlarmAssessment::alarms_to_show)
            .skip(usize::from(has_unresolved(database)));
        others.any(|alarm| matches!(alarm.level, Level::Critical | Level::Caution))
    });
    let alarms = if waiting.is_some() {
        "Other alarms"
    } else {
        "Alarms"
    };
    let sentences = [
        waiting,
        others.map(|names| format!("{alarms} in {names}.")),
        unknown.map(|names| format!("Not known: {names}.")),
    ];
    let sentences = sentences
        .into_iter()
        .flatten()
        .reduce(|all, more| format!("{all} {more}"));
    let level = databases
        .iter()
        .map(DatabaseStatus::level)
        .max()
        .unwrap_or(Level::NotKnown);
    (
        level,
        sentences.unwrap_or_else(|| format!("No alarm in any of {} databases.", databases.len())),
    )
}

fn describe_unresolved(risks: &[&MoneyAtRisk], names: &str, are_all_known: bool) -> String {
    let count = risks
        .iter()
        .map(|risk| risk.count.map_or(1, ExactOrCappedCount::lower_bound))
        .fold(0, u64::saturating_add);
    let is_exact = are_all_known
        && risks
            .iter()
            .all(|risk| matches!(risk.count, Some(ExactOrCappedCount::Exactly(_))));
    let lacks_amounts = risks.iter().any(|risk| {
        risk.unpriced > 0 || risk.money.sum_completeness() == ExactOrLowerBound::AtLeast
    });
    let mut money: Totals = risks.iter().flat_map(|risk| risk.money.iter()).collect();
    if !is_exact || lacks_amounts {
        money.mark_as_lower_bound();
    }
    let money = if money.is_empty() {
        "amounts NOT KNOWN".to_owned()
    } else {
        money.to_string()
    };
    let least = if is_exact { "" } else { "At least " };
    let s = if count == 1 { "" } else { "s" };
    format!("{least}{count} payment{s} stuck or with unknown outcome in {names}: {money}.")
}

/// Lists each cause of unresolved payments once, the most frequent first, with its count in each
/// database. An example is `labpay responded late or not at all: eu 41, us 3`.
pub fn summarise_causes_across_databases(databases: &[DatabaseStatus<'_>]) -> Vec<String> {
    let mut by_cause: BTreeMap<&Cause, (usize, Vec<String>)> = BTreeMap::new();
    for (database, group) in databases
        .iter()
        .flat_map(|database| database.causes.iter().map(move |group| (database, group)))
    {
        let (all, counts) = by_cause.entry(&group.cause).or_default();
        *all += group.records.len();
        counts.push(format!("{} {}", database.name, group.count_label()));
    }
    let mut causes: Vec<_> = by_cause.into_iter().collect();
    causes.sort_by_key(|(_, (all, _))| Reverse(*all));
    causes
        .into_iter()
        .map(|(cause, (_, counts))| format!("{cause}: {}", counts.join(", ")))
        .collect()
}
