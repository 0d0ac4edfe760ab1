//! Remembers the causes and alarms that a console has shown, because a finished payment no longer shows why it was stuck.

use std::collections::{BTreeMap, BTreeSet};

use payments::ids::RecordId;
use payments::record::Record;
use payments::time::Instant;
use reconcile::is_live_reconciliation_rule;

use super::IncidentReport;
use crate::alarm::{Alarm, Level};
use crate::cause::{Cause, ONE_DAY, RecordsWithSameCause};
use crate::snapshot::Signal;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SeenCauses {
    records: BTreeMap<RecordId, Sighting>,
    /// Each cause as it was described when it had the most records.
    descriptions: BTreeMap<Cause, Description>,
    /// Each alarm as it was when it counted the most, and when it was last on, by its key.
    alarms: BTreeMap<String, (Alarm, Instant)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Sighting {
    cause: Cause,
    at: Instant,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Description {
    text: String,
    records: usize,
}

impl SeenCauses {
    pub fn add(&mut self, groups: &[RecordsWithSameCause], now: Instant) {
        for group in groups {
            let described = self.descriptions.entry(group.cause.clone()).or_default();
            if group.records.len() >= described.records {
                described.records = group.records.len();
                described.text.clone_from(&group.description);
            }
            for id in &group.records {
                self.add_sighting(id, &group.cause, now);
            }
        }
        // A report covers a day.
        self.records.retain(|_, seen| seen.at > ONE_DAY.before(now));
        let used: BTreeSet<&Cause> = self.records.values().map(|seen| &seen.cause).collect();
        self.descriptions.retain(|cause, _| used.contains(cause));
    }

    /// Remembers the alarms that leave no trace when they end. Stuck payments and findings are remembered one by one.
    pub fn add_alarms(&mut self, alarms: &[Alarm], now: Instant) {
        for alarm in alarms {
            let leaves_no_trace = match &alarm.rule {
                Some(rule) => !is_live_reconciliation_rule(rule),
                None => {
                    alarm.error_status().is_some()
                        || matches!(alarm.signal, Some(Signal::Outbox | Signal::Webhooks))
                        || alarm.is_about_settlement_breaks()
                }
            };
            let is_raised = matches!(alarm.level, Level::Caution | Level::Critical);
            // An alarm that has become NOT KNOWN has not ended.
            if let Some((worst, last_on)) = self.alarms.get_mut(&alarm.key) {
                *last_on = now;
                if is_raised && alarm.count > worst.count {
                    worst.clone_from(alarm);
                }
            } else if is_raised && leaves_no_trace {
                self.alarms.insert(alarm.key.clone(), (alarm.clone(), now));
            }
        }
        self.alarms.retain(|_, (_, at)| *at > ONE_DAY.before(now));
    }

    fn add_sighting(&mut self, id: &RecordId, cause: &Cause, at: Instant) {
        let Some(seen) = self.records.get_mut(id) else {
            let cause = cause.clone();
            self.records.insert(id.clone(), Sighting { cause, at });
            return;
        };
        seen.at = at;
        // The evidence for an explanation may leave the snapshot while the payment is still stuck.
        if cause.is_explanation() && seen.cause != *cause {
            seen.cause = cause.clone();
        }
    }

    pub fn records(&self) -> impl Iterator<Item = &RecordId> {
        self.records.keys()
    }

    /// Returns each cause that explains something, with its number of records. The most frequent one comes first.
    pub fn explanations(&self) -> Vec<(usize, &str)> {
        let mut counts: BTreeMap<&Cause, usize> = BTreeMap::new();
        for seen in self.records.values() {
            *counts.entry(&seen.cause).or_default() += 1;
        }
        let mut all: Vec<(usize, &str)> = (counts.into_iter())
            .filter(|(cause, _)| cause.is_explanation())
            .filter_map(|(cause, count)| Some((count, self.descriptions.get(cause)?.text.as_str())))
            .collect();
        all.sort_by_key(|(count, _)| std::cmp::Reverse(*count));
        all
    }
}

impl IncidentReport {
    /// Gives the payments that have no cause yet the one that the console has shown for them, and adds the alarms that
    /// have ended.
    pub fn add_seen_causes(&mut self, seen: &SeenCauses) {
        let ended = seen.alarms.values().filter(|(_, at)| *at < self.made_at);
        self.ended_alarms = ended.map(|(alarm, _)| alarm.clone()).collect();
        let known: BTreeSet<&RecordId> = self.causes.iter().flat_map(|all| &all.records).collect();
        let mut by_cause: BTreeMap<&Cause, Vec<&Record>> = BTreeMap::new();
        let stuck = self
            .payments
            .iter()
            .filter(|payment| payment.may_be_stuck());
        for record in stuck.map(|payment| &payment.record) {
            if let Some(sighting) = seen.records.get(&record.id)
                && !known.contains(&record.id)
            {
                by_cause.entry(&sighting.cause).or_default().push(record);
            }
        }
        for (cause, records) in by_cause {
            let Some(mut group) = RecordsWithSameCause::new(cause.clone(), &records, self.made_at)
            else {
                continue;
            };
            if let Some(same) = self.causes.iter().position(|known| known.cause == *cause) {
                group.records.extend(self.causes.remove(same).records);
            }
            if let Some(described) = seen.descriptions.get(cause) {
                group.description.clone_from(&described.text);
            }
            self.causes.push(group);
        }
    }
}
