//! `check` for monitoring systems: the text format of Prometheus, and the values that Nagios reads behind the bar.
//!
//! What is not known has no sample: a graph shows a gap, never 0.

use super::{Verdict, code_of, live, responses};
use monitor::snapshot::{Signal, Snapshot};
use payments::rule::RuleState;
use payments::time;

/// Every metric, without `unstuck_` before its name.
const METRICS: [(&str, &str); 11] = [
    (
        "level",
        "How bad it is: 0 ok, 1 warning, 2 critical, 3 not known.",
    ),
    (
        "signal_not_known",
        "1 where a signal was asked for and not answered; its other samples are then absent.",
    ),
    (
        "signal_rows",
        "How many there are; from 20000 on there may be more.",
    ),
    (
        "signal_oldest_age_seconds",
        "For how long the oldest one is so.",
    ),
    (
        "signal_money_minor_units",
        "The money it is about, in cents or whatever the currency's smallest unit is.",
    ),
    ("rule_not_known", "1 where a rule could not be checked."),
    ("rule_broken", "1 where the money is not as the rule says."),
    (
        "data_timestamp_seconds",
        "When the data was true, by the clock of the database.",
    ),
    (
        "data_age_seconds",
        "How far a standby was behind when it was asked.",
    ),
    (
        "waiting_for_approval",
        "Plans that wait for a second person.",
    ),
    (
        "waiting_for_service",
        "Stored decisions that your service has yet to carry out; from 1000 on there may be more.",
    ),
];

/// Of several databases, each sample names its environment.
pub(super) fn prometheus(all: &[Verdict]) -> String {
    let metrics = METRICS
        .into_iter()
        .chain(responses::METRICS)
        .chain(live::METRICS);
    let mut texts: Vec<_> = metrics
        .map(|(name, help)| {
            (
                name,
                vec![format!(
                    "# HELP unstuck_{name} {help}\n# TYPE unstuck_{name} gauge"
                )],
            )
        })
        .collect();
    for one in all {
        let place = (all.len() > 1).then_some(("environment", one.part().name));
        samples(one, |metric, labels, value| {
            let labels: Vec<String> = place
                .iter()
                .chain(labels)
                .map(|(name, value)| format!("{name}=\"{}\"", escaped(value)))
                .collect();
            let labels = if labels.is_empty() {
                String::new()
            } else {
                format!("{{{}}}", labels.join(","))
            };
            for (_, lines) in texts.iter_mut().filter(|(name, _)| *name == metric) {
                lines.extend(value.map(|value| format!("unstuck_{metric}{labels} {value}")));
            }
        });
    }
    texts
        .into_iter()
        .filter(|(_, lines)| lines.len() > 1)
        .flat_map(|(_, lines)| lines)
        .collect::<Vec<_>>()
        .join("\n")
}

fn samples(verdict: &Verdict, mut put: impl FnMut(&str, &[(&str, &str)], Option<i128>)) {
    put(
        "level",
        &[],
        Some(code_of(verdict.part().level()).number().into()),
    );
    put(
        "waiting_for_approval",
        &[],
        verdict.waiting().and_then(|count| count.try_into().ok()),
    );
    put(
        "waiting_for_service",
        &[],
        verdict
            .waiting_for_service()
            .and_then(|count| count.try_into().ok()),
    );
    let Some(snapshot) = verdict.snapshot() else {
        return;
    };
    put(
        "data_timestamp_seconds",
        &[],
        Some(snapshot.behind.before(snapshot.db_now).timestamp().into()),
    );
    put("data_age_seconds", &[], Some(snapshot.behind.0.into()));
    responses::samples(snapshot, &mut put);
    live::samples(snapshot, &mut put);
    for (signal, count) in counts(snapshot) {
        let (label, pulse) = (("signal", signal.word()), snapshot.pulse_of(signal));
        put("signal_not_known", &[label], Some(count.is_none().into()));
        put("signal_rows", &[label], count.map(i128::from));
        put(
            "signal_oldest_age_seconds",
            &[label],
            pulse.and_then(|pulse| Some(time::age(pulse.oldest?, snapshot.db_now).0.into())),
        );
        for money in pulse.iter().flat_map(|pulse| pulse.money.iter()) {
            put(
                "signal_money_minor_units",
                &[label, ("currency", money.currency.code())],
                Some(money.minor.into()),
            );
        }
    }
    for report in snapshot
        .rules
        .iter()
        .filter(|report| !matches!(report.state, RuleState::Off { .. }))
    {
        let (label, is_known) = (
            [("rule", report.rule.id.as_str())],
            !matches!(report.state, RuleState::NotKnown { .. }),
        );
        put("rule_not_known", &label, Some((!is_known).into()));
        put(
            "rule_broken",
            &label,
            is_known.then_some((!report.breaches().is_empty()).into()),
        );
    }
}

/// The signals that the schema has. None that we see is not 0 while rows may be hidden or old.
fn counts(snapshot: &Snapshot) -> impl Iterator<Item = (Signal, Option<u64>)> {
    let count = |signal| {
        Some(snapshot.pulse_of(signal)?.count.least())
            .filter(|count| *count > 0 || snapshot.doubts.is_empty())
    };
    Signal::ALL
        .into_iter()
        .filter(|signal| !snapshot.signals_off.contains_key(signal))
        .map(move |signal| (signal, count(signal)))
}

fn escaped(value: &str) -> String {
    value
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('\n', "\\n")
}

/// The values of Nagios with their bar: ` | stuck=14 unknown=U`. U is its word for not known.
pub(super) fn performance(all: &[Verdict]) -> String {
    let mut values = Vec::new();
    for one in all {
        let place = if all.len() > 1 {
            format!("{}_", one.part().name)
        } else {
            String::new()
        };
        let signals = one
            .snapshot()
            .into_iter()
            .flat_map(counts)
            .filter(|(signal, _)| *signal != Signal::Xmin)
            .map(|(signal, count)| (signal.word(), count));
        let of_responses = one.snapshot().into_iter().flat_map(responses::performance);
        let set_aside = one
            .snapshot()
            .and_then(|snapshot| snapshot.set_aside.as_ref());
        let abandoned = set_aside.map(|open| ("abandoned", Some(open.abandoned)));
        for (name, count) in signals.chain(of_responses).chain(abandoned) {
            values.push(format!(
                "{place}{name}={}",
                count.map_or_else(|| "U".into(), |count| count.to_string())
            ));
        }
    }
    if values.is_empty() {
        String::new()
    } else {
        format!(" | {}", values.join(" "))
    }
}
