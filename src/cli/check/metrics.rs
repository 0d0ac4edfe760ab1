//! The output of `check` as Prometheus metrics and as Nagios performance data.
//!
//! A value that is not known has no sample, so a graph shows a gap and never 0.

use std::collections::BTreeMap;

use super::{DatabaseCheckResult, exit_code_for_level, live, responses};
use monitor::alarm::Level;
use monitor::snapshot::{Signal, Snapshot};
use payments::money::{Money, Totals};
use payments::time;
use reconcile::rule::RuleState;

/// The names, without the `unstuck_` prefix, and help texts of the main metrics.
const METRICS: [(&str, &str); 15] = [
    (
        "level",
        "The overall status: 0 OK, 1 warning, 2 critical, 3 not known.",
    ),
    (
        "alarm_items",
        "The number of payments, rows or findings that a raised alarm concerns. An alarm that is not raised has no sample.",
    ),
    (
        "alarm_money_minor_units",
        "The money that a raised alarm concerns, in the currency's minor unit.",
    ),
    (
        "signal_not_known",
        "1 if the signal (a monitored count, such as stuck records) could not be counted. \
         Its other samples are then absent.",
    ),
    (
        "signal_rows",
        "The number of rows counted for the signal, such as stuck records. Counting stops \
         after 20000.",
    ),
    (
        "signal_oldest_age_seconds",
        "The age of the oldest row counted for the signal, such as the oldest stuck record.",
    ),
    (
        "signal_money_minor_units",
        "The total amount of the rows counted for the signal, in the currency's minor unit, \
         such as cents.",
    ),
    ("rule_not_known", "1 if the rule could not be checked."),
    ("rule_broken", "1 if the rule is violated."),
    (
        "data_timestamp_seconds",
        "The time at which the data was current, by the database's clock.",
    ),
    (
        "data_age_seconds",
        "The replication lag, if the database is a standby.",
    ),
    (
        "payments_failed_in_a_row",
        "The number of failed payments since the newest paid one. Counting stops at 200.",
    ),
    (
        "last_paid_timestamp_seconds",
        "When the newest paid payment was created, if it is among the last 200 finished ones.",
    ),
    (
        "waiting_for_approval",
        "The number of plans that wait for an approver.",
    ),
    (
        "waiting_for_service",
        "The number of operators' decisions that your service has yet to carry out. Counting \
         stops at 1000.",
    ),
];

/// Returns the name of every metric without its prefix `unstuck_`, together with its help text.
pub fn declared_metrics() -> impl Iterator<Item = (&'static str, &'static str)> {
    METRICS
        .into_iter()
        .chain(responses::METRICS)
        .chain(live::LIVE_RECONCILIATION_METRICS)
}

/// Formats the metrics. With several databases, each sample has the label `environment`.
pub(super) fn format_prometheus_metrics(all: &[DatabaseCheckResult]) -> String {
    let mut texts: Vec<_> = declared_metrics()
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
        let place = (all.len() > 1).then_some(("environment", one.status().name));
        emit_metric_samples(one, |metric, labels, value| {
            let labels: Vec<String> = place
                .iter()
                .chain(labels)
                .map(|(name, value)| format!("{name}=\"{}\"", escape_label_value(value)))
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

fn emit_metric_samples(
    verdict: &DatabaseCheckResult,
    mut put: impl FnMut(&str, &[(&str, &str)], Option<i128>),
) {
    put(
        "level",
        &[],
        Some(
            exit_code_for_level(verdict.status().level())
                .number()
                .into(),
        ),
    );
    put(
        "waiting_for_approval",
        &[],
        verdict
            .plans_awaiting_approval()
            .and_then(|count| count.try_into().ok()),
    );
    put(
        "waiting_for_service",
        &[],
        verdict
            .count_pending_resume_decisions()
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
    if let Some(outcomes) = snapshot.outcomes {
        put(
            "payments_failed_in_a_row",
            &[],
            Some(outcomes.failed_in_a_row.into()),
        );
        put(
            "last_paid_timestamp_seconds",
            &[],
            outcomes.last_paid_at.map(|at| at.timestamp().into()),
        );
    }
    emit_alarm_metrics(verdict, &mut put);
    responses::emit_http_response_metrics(snapshot, &mut put);
    live::emit_reconciliation_metrics(snapshot, &mut put);
    for (signal, count) in monitoring_signal_counts(snapshot) {
        let (label, pulse) = (("signal", signal.as_str()), snapshot.signal_count(signal));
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
            is_known.then_some((!report.violations().is_empty()).into()),
        );
    }
}

fn emit_alarm_metrics(
    verdict: &DatabaseCheckResult,
    put: &mut impl FnMut(&str, &[(&str, &str)], Option<i128>),
) {
    // Several warnings about the data have one key.
    let mut series: BTreeMap<(&str, Level), (u64, Vec<Money>)> = BTreeMap::new();
    for alarm in verdict.assessed.iter().flat_map(|(all, _)| &all.alarms) {
        let (count, money) = series.entry((&alarm.key, alarm.level)).or_default();
        *count += alarm.count;
        money.extend(alarm.money.iter());
    }
    for ((key, level), (count, money)) in series {
        let level = match level {
            Level::Critical => "critical",
            Level::NotKnown => "not_known",
            Level::Caution | Level::Ok => "warning",
        };
        let (alarm, level) = (("alarm", key), ("level", level));
        put("alarm_items", &[alarm, level], Some(count.into()));
        for sum in money.into_iter().collect::<Totals>().iter() {
            let labels = [alarm, level, ("currency", sum.currency.code())];
            put("alarm_money_minor_units", &labels, Some(sum.minor.into()));
        }
    }
}

/// Returns the count of each monitored signal that the table mapping supports. A count of 0 is reported as not known
/// while rows may be hidden or out of date.
fn monitoring_signal_counts(snapshot: &Snapshot) -> impl Iterator<Item = (Signal, Option<u64>)> {
    let count = |signal| {
        Some(snapshot.signal_count(signal)?.count.lower_bound())
            .filter(|count| *count > 0 || snapshot.warnings.is_empty())
    };
    Signal::ALL
        .into_iter()
        .filter(|signal| !snapshot.signals_off.contains_key(signal))
        .map(move |signal| (signal, count(signal)))
}

fn escape_label_value(value: &str) -> String {
    value
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('\n', "\\n")
}

/// Formats the Nagios performance data, such as ` | stuck=14 unknown=U`, where U means not known.
pub(super) fn format_nagios_performance_data(all: &[DatabaseCheckResult]) -> String {
    let mut values = Vec::new();
    for one in all {
        let place = if all.len() > 1 {
            format!("{}_", one.status().name)
        } else {
            String::new()
        };
        let signals = one
            .snapshot()
            .into_iter()
            .flat_map(monitoring_signal_counts)
            .filter(|(signal, _)| *signal != Signal::Xmin)
            .map(|(signal, count)| (signal.as_str(), count));
        let of_responses = one
            .snapshot()
            .into_iter()
            .flat_map(responses::nagios_performance_values);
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
