//! The five lines with which an incident report opens. They are for a manager, who may read nothing else.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use guard::action::LoggedAction;
use guard::saved_plan::PlanId;
use payments::balance::State;
use payments::money::{Money, Totals};
use payments::time::{age, format_duration_for_prose, format_timestamp};

use super::fates::Attention;
use super::{
    AffectedPaymentOutcome, AffectedPurchase, IncidentReport, is_resume_attempt,
    widen_period_by_margin,
};
use crate::cause::{Cause, is_worker_exit};

/// The most causes that the summary names.
const MAX_CAUSES: usize = 2;

/// Each field is one line of whole sentences. They quote operators, rows and change events, so they may contain personal data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncidentSummary {
    pub what: String,
    pub when: String,
    pub affected: String,
    pub cause: String,
    pub open: String,
}

impl IncidentSummary {
    pub fn labelled_lines(self) -> [(&'static str, String); 5] {
        [
            ("What happened", self.what),
            ("When", self.when),
            ("Customers and money", self.affected),
            ("Cause", self.cause),
            ("Status", self.open),
        ]
    }
}

impl IncidentReport {
    pub fn summary(&self) -> IncidentSummary {
        IncidentSummary {
            what: what_happened(self),
            when: when(self),
            affected: customers_and_money(self),
            cause: cause(self),
            open: still_open(self),
        }
    }

    /// Says whether the incident is closed, and if not, what keeps it open.
    pub fn status_sentence(&self) -> String {
        let outside = match self.outside.len() {
            0 => String::new(),
            items => format!(
                " The period that you gave leaves out {}.",
                count(items, "open item")
            ),
        };
        if self.is_closed() && self.outside.is_empty() {
            return "Closed.".to_owned();
        }
        if self.is_closed() {
            return format!("Closed for this period only.{outside}");
        }
        let mut purchases = self.purchases();
        purchases.retain(|purchase| purchase.owes_refund || purchase.payment.keeps_incident_open());
        purchases.retain(|purchase| purchase.attention != Attention::PossibleRepeat);
        let refunds = self.refunds.iter().map(|owed| Some(&owed.money));
        let problems = self.problems.iter().map(|_| None);
        let open = [
            tally(amounts(&purchases), "purchase", "open or not confirmed"),
            tally(refunds, "refund", "owed"),
            tally(problems, "other problem", ""),
        ];
        format!("NOT CLOSED: {}.{outside}", join_present(open))
    }

    /// Names one of the other problems, in a sentence that can be appended to another.
    fn first_problem(&self) -> Option<String> {
        match self.problems.as_slice() {
            [] => None,
            [only] => Some(format!(" The problem: {only}")),
            [first, ..] => Some(format!(" The first problem: {first}")),
        }
    }
}

fn amounts<'r>(purchases: &[AffectedPurchase<'r>]) -> impl Iterator<Item = Option<&'r Money>> {
    let payments = purchases.iter().map(|purchase| purchase.payment);
    payments.map(|payment| payment.record.money.as_ref())
}

fn purchases_with(report: &IncidentReport, attention: Attention) -> Vec<AffectedPurchase<'_>> {
    let mut purchases = report.purchases();
    purchases.retain(|purchase| purchase.attention == attention);
    purchases
}

fn needing_attention(report: &IncidentReport) -> Vec<AffectedPurchase<'_>> {
    purchases_with(report, Attention::Needed)
}

fn what_happened(report: &IncidentReport) -> String {
    let purchases = needing_attention(report);
    let alarms = report
        .alarms
        .iter()
        .map(|alarm| match report.recovering_rate(alarm) {
            Some(rate) => rate.sentence.clone(),
            None => format!("This alarm is still on: {}.", alarm.what),
        });
    let mut sentences = Vec::new();
    if !purchases.is_empty() {
        sentences.push(describe_fates(&purchases));
    }
    if let repeats @ 1.. = purchases_with(report, Attention::PossibleRepeat).len() {
        sentences.push(format!(
            "That leaves out {}, which a charge without a row may have paid.",
            count(repeats, "open payment")
        ));
    }
    sentences.extend(alarms);
    if purchases.is_empty() {
        let others = other_trouble(report);
        if !others.is_empty() {
            sentences.push(format!("The report lists {others}."));
        }
        let ended = report.ended_alarms.iter();
        sentences.extend(ended.map(|alarm| format!("This alarm has ended: {}.", alarm.what)));
    }
    let refunded = purchases_with(report, Attention::OverWhenFound).len();
    if refunded > 0 {
        let other = if purchases.is_empty() { "" } else { "other " };
        sentences.push(format!(
            "{} had been charged twice, and the extra charge was already refunded.",
            count(refunded, &format!("{other}purchase"))
        ));
    }
    let marked_failed = purchases_with(report, Attention::DeclinedAndMarkedFailed).len();
    if marked_failed > 0 {
        sentences.push(format!(
            "{} had been declined, and {} since marked as failed.",
            count(
                marked_failed,
                if purchases.is_empty() {
                    "checkout"
                } else {
                    "other checkout"
                }
            ),
            if marked_failed == 1 { "was" } else { "were" }
        ));
    }
    if sentences.is_empty() {
        return "No affected payment was found.".to_owned();
    }
    sentences.join(" ")
}

fn describe_fates(purchases: &[AffectedPurchase<'_>]) -> String {
    let mut fates: BTreeMap<&str, usize> = BTreeMap::new();
    for purchase in purchases {
        *fates.entry(purchase.fate()).or_default() += 1;
    }
    let mut fates = Vec::from_iter(fates);
    fates.sort_by_key(|(_, count)| Reverse(*count));
    let fates: Vec<String> = fates
        .iter()
        .map(|(fate, count)| format!("{count} {fate}"))
        .collect();
    format!(
        "{} needed attention: {}.",
        count(purchases.len(), "purchase"),
        fates.join("; ")
    )
}

/// Counts what was open or acknowledged, apart from the report's purchases.
fn other_trouble(report: &IncidentReport) -> String {
    let refunds = report.refunds.iter().map(|owed| Some(&owed.money));
    let findings = (report.acknowledged.iter()).map(|finding| finding.money.as_ref());
    // Only the audit log has the violations and settlement breaks that were acknowledged.
    let logged: usize = (report.work.iter())
        .filter(|work| LoggedAction::parse(&work.first.action) == LoggedAction::Acknowledge)
        .filter(|work| work.first.result.as_deref() == Some("done"))
        .map(|work| work.count)
        .sum();
    let others = logged.saturating_sub(report.acknowledged.len());
    join_present([
        tally(refunds, "refund", "owed"),
        tally(report.problems.iter().map(|_| None), "open problem", ""),
        tally(findings, "acknowledged finding", ""),
        tally(
            std::iter::repeat_n(None, others),
            "acknowledged problem",
            "",
        ),
    ])
}

fn when(report: &IncidentReport) -> String {
    let Some(period) = report.incident_period() else {
        let first = report.all_alarms().filter_map(|alarm| alarm.since).min();
        return first.map_or_else(
            || "No payment shows when it began.".to_owned(),
            |at| {
                format!(
                    "The oldest case of the alarm is from {}.",
                    format_timestamp(at)
                )
            },
        );
    };
    let (from, to) = (format_timestamp(period.from), format_timestamp(period.to));
    let length = format_duration_for_prose(age(period.from, period.to));
    let mut sentences = vec![if from == to {
        format!("At {from}.")
    } else {
        format!("The payments began within {length}, from {from} (first) to {to} (last).")
    }];
    let mut strays = needing_attention(report);
    strays.retain(|purchase| {
        !(period.from..=period.to).contains(&purchase.payment.record.created_at)
    });
    if !strays.is_empty() {
        sentences.push(format!(
            "The report also counts {} from before or after that.",
            count(strays.len(), "purchase")
        ));
    }
    sentences.extend(report.closed_at().map(|at| {
        let after = format_duration_for_prose(age(period.from, at));
        format!(
            "The last change to these payments was at {}, {after} after the start.",
            format_timestamp(at)
        )
    }));
    sentences.join(" ")
}

/// Several alarms may count the same money, so their sums are not added.
fn describe_reach_of_alarms(report: &IncidentReport) -> String {
    let mut sums = report
        .all_alarms()
        .map(|alarm| &alarm.money)
        .filter(|sum| !sum.is_empty());
    let money = match (sums.next(), sums.next()) {
        (Some(only), None) => format!(" Its cases were for {only}."),
        _ => String::new(),
    };
    format!("NOT KNOWN. An alarm does not say which customers it has affected.{money}")
}

fn customers_and_money(report: &IncidentReport) -> String {
    let mut purchases = needing_attention(report);
    if purchases.is_empty() {
        if !other_trouble(report).is_empty() {
            return "NOT KNOWN.".to_owned();
        }
        purchases = purchases_with(report, Attention::OverWhenFound);
        purchases.extend(purchases_with(report, Attention::DeclinedAndMarkedFailed));
        if purchases.is_empty() && report.all_alarms().next().is_some() {
            return describe_reach_of_alarms(report);
        }
        if purchases.is_empty() {
            return "None found.".to_owned();
        }
    }
    let names = || {
        let payments = purchases.iter();
        let payments = payments.flat_map(AffectedPurchase::payment_of_each_customer);
        payments.map(|payment| payment.names.customer_email_or_id())
    };
    let customers: BTreeSet<String> = names().flatten().map(str::to_lowercase).collect();
    let who = match (customers.len(), names().filter(Option::is_none).count()) {
        (0, purchases) => format!(
            "{} (the number of customers is NOT KNOWN)",
            count(purchases, "purchase")
        ),
        (customers, 0) => count(customers, "customer"),
        (customers, purchases) => format!(
            "{}, and {} whose customer is NOT KNOWN",
            count(customers, "customer"),
            count(purchases, "purchase")
        ),
    };
    let money = sum(amounts(&purchases)).map_or_else(
        || "The amounts are NOT KNOWN.".to_owned(),
        |sum| format!("The purchases, paid or not, are for {sum}."),
    );
    let rest = if report.problems.is_empty() {
        ""
    } else {
        " This leaves out \"Other problems\" below."
    };
    format!("{who}. {money}{rest}")
}

/// Names the causes that have evidence. Without one, the known facts are given as what they are, because neither an
/// operator's reason nor the last change proves a cause.
fn cause(report: &IncidentReport) -> String {
    let mut explanations = report.causes.clone();
    explanations.retain(|group| group.cause.is_explanation());
    let stopped = report
        .causes
        .iter()
        .find(|group| group.cause == Cause::Stopped);
    let facts = stopped.map(|group| {
        format!(
            "{} {}.",
            count(group.records.len(), "payment"),
            group.description
        )
    });
    let named = || explanations.iter().take(MAX_CAUSES);
    let mut sentences: Vec<String> = named()
        .map(|group| {
            format!(
                "For {}: {}.",
                count(group.records.len(), "payment"),
                group.description
            )
        })
        .collect();
    if !sentences.is_empty() {
        let explained: usize = named().map(|group| group.records.len()).sum();
        let known: usize = explanations.iter().map(|group| group.records.len()).sum();
        if known > explained {
            sentences.push(format!("Other causes explain {} more.", known - explained));
        }
        if let rest @ 1.. = needing_attention(report).len().saturating_sub(known) {
            sentences.push(format!("Nothing shows a cause for the other {rest}."));
        }
        sentences.extend(facts);
        return sentences.join(" ");
    }
    sentences.extend(facts);
    let resumes = report
        .work
        .iter()
        .filter(|work| is_resume_attempt(&work.first));
    let reason = resumes
        .max_by_key(|work| work.count)
        .and_then(|work| work.first.reason.as_deref())
        .map(|reason| {
            PlanId::parse_from_reason(reason).map_or(reason, |id| id.strip_from_reason(reason))
        });
    sentences.extend(
        reason.map(|reason| format!("An operator gave this reason for a resume: \"{reason}\".")),
    );
    let period = report.incident_period().map(widen_period_by_margin);
    let exits = report.changes.iter().filter(|change| {
        is_worker_exit(change)
            && period.is_some_and(|period| (period.from..=period.to).contains(&change.at))
    });
    for exit in exits.take(MAX_CAUSES) {
        sentences.push(format!("At {}, {}.", format_timestamp(exit.at), exit.what));
    }
    let start = report.began_at();
    let before = report
        .changes
        .iter()
        .filter(|change| Some(change.at) <= start);
    sentences.extend(before.max_by_key(|change| change.at).map(|change| {
        format!(
            "The last change before it, which may be unrelated, was \"{}\" ({}) at {}.",
            change.what,
            change.kind,
            format_timestamp(change.at)
        )
    }));
    if sentences.is_empty() {
        return "Nothing in the database shows a cause.".to_owned();
    }
    sentences.join(" ")
}

fn still_open(report: &IncidentReport) -> String {
    let over = || {
        report
            .payments
            .iter()
            .filter(|payment| !payment.keeps_incident_open() && !payment.is_acknowledged)
    };
    let uncharged = over().filter(|payment| payment.outcome.is_open_and_uncharged());
    let not_final = over().filter(|payment| {
        payment.state == State::NotFinal && !payment.outcome.is_open_and_uncharged()
    });
    let unconfirmed = over().filter(|payment| {
        payment.state == State::NotKnown && payment.outcome == AffectedPaymentOutcome::Unconfirmed
    });
    let acknowledged = report
        .acknowledged
        .iter()
        .map(|finding| finding.money.as_ref());
    let apart = join_present([
        tally(acknowledged, "acknowledged finding", ""),
        tally(
            not_final.map(|payment| payment.record.money.as_ref()),
            "payment",
            "not final at the provider",
        ),
        tally(
            uncharged.map(|_| None),
            "unfinished payment",
            "without a charge",
        ),
        tally(
            unconfirmed.map(|payment| payment.record.money.as_ref()),
            "finished payment",
            "that no lookup could confirm",
        ),
    ]);
    let status = report.status_sentence() + &report.first_problem().unwrap_or_default();
    if apart.is_empty() {
        return status;
    }
    format!("{status} Not counted as open: {apart}.")
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Returns one sum for each currency, or `None` if no amount is known.
fn sum<'a>(amounts: impl Iterator<Item = Option<&'a Money>>) -> Option<String> {
    let totals: Totals = amounts.collect();
    let sums: Vec<String> = totals.iter().map(|sum| sum.to_string()).collect();
    let bound = totals.sum_completeness().as_str();
    (!sums.is_empty()).then(|| format!("{bound}{}", sums.join(" and ")))
}

/// Counts some things and sums their money, as in `3 refunds owed (EUR 90.00)`. Returns `None` if there are none.
fn tally<'a>(
    amounts: impl Iterator<Item = Option<&'a Money>>,
    noun: &str,
    state: &str,
) -> Option<String> {
    let amounts = amounts.collect::<Vec<_>>();
    let things = format!("{} {state}", count(amounts.len(), noun));
    let money = sum(amounts.iter().copied()).map(|sum| format!(" ({sum})"));
    (!amounts.is_empty()).then(|| format!("{}{}", things.trim_end(), money.unwrap_or_default()))
}

fn join_present(parts: impl IntoIterator<Item = Option<String>>) -> String {
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use guard::log::LogEntry;
    use payments::answer::DatabaseQueryOutcome;
    use payments::balance::Basis;
    use payments::balance::PaymentState;
    use payments::ids::{LogId, OrderId, ProviderRef, RecordId};
    use payments::money::ExactOrCappedCount;
    use payments::names::PaymentDisplayInfo;
    use payments::query::TimeWindow;
    use payments::record::{Record, RecordStatus};
    use payments::resume::ResumeKind;
    use payments::samples::{sample_now, seconds_before_sample_now, stuck_record_detail};

    use super::*;
    use crate::incident::Risk;
    use crate::report::{
        AffectedPayment, ListedAs, RefundOwed, RefundedCharge, SeenCauses, group_operator_actions,
    };
    use crate::snapshot::{ChangeEvent, Signal, SignalCount, Snapshot};

    /// Returns a payment that is charged but not recorded.
    fn stuck(name: &str, seconds_ago: u64, money: Money) -> AffectedPayment {
        AffectedPayment {
            record: Record {
                id: RecordId::new("shop", name),
                order: Some(OrderId::new(name)),
                money: Some(money),
                created_at: seconds_before_sample_now(seconds_ago),
                ..stuck_record_detail().record
            },
            standing: None,
            names: PaymentDisplayInfo::default(),
            outcome: AffectedPaymentOutcome::Open(PaymentState::Charged),
            state: State::NotRecorded,
            next: None,
            resumed_with: None,
            kept: Totals::default(),
            risk: Risk::AtRisk,
            is_to_be_ended: false,
            is_acknowledged: false,
            listed_as: ListedAs::Affected,
        }
    }

    fn incident() -> IncidentReport {
        let range = TimeWindow {
            from: seconds_before_sample_now(86_400),
            to: sample_now(),
        };
        IncidentReport {
            payments: vec![
                stuck("a", 3_000, Money::new(1_000, "EUR")),
                stuck("b", 2_000, Money::new(2_500, "EUR")),
                stuck("c", 1_800, Money::new(900, "JPY")),
            ],
            ..IncidentReport::new("production".to_owned(), range, sample_now())
        }
    }

    fn resumed() -> IncidentReport {
        let mut report = incident();
        for one in &mut report.payments {
            one.record.status = RecordStatus::Done;
            one.record.changed_at = seconds_before_sample_now(600);
            one.outcome = AffectedPaymentOutcome::Paid;
            one.state = State::Clear(Basis::Bundle);
            one.resumed_with = Some(ResumeKind::Adopt);
        }
        report
    }

    fn change(kind: &str, what: &str, seconds_ago: u64) -> ChangeEvent {
        ChangeEvent {
            at: seconds_before_sample_now(seconds_ago),
            kind: kind.to_owned(),
            what: what.to_owned(),
            who: None,
        }
    }

    #[test]
    fn an_open_incident_is_summed_up_by_currency() {
        let mut report = incident();
        report.payments[1].outcome = AffectedPaymentOutcome::Open(PaymentState::ChargedTwice);
        report.refunds.push(RefundOwed {
            id: RecordId::new("shop", "b"),
            charge: ProviderRef::new("ch_2"),
            money: Money::new(2_500, "EUR"),
            why: String::new(),
        });
        let summary = report.summary();
        assert_eq!(
            summary.what,
            "3 purchases needed attention: 2 charged but not recorded; 1 charged twice."
        );
        assert!(
            summary
                .when
                .starts_with("The payments began within 20 min, from ")
                && summary.when.ends_with("(last)."),
            "{summary:?}"
        );
        assert_eq!(
            summary.affected,
            "3 purchases (the number of customers is NOT KNOWN). The purchases, paid or not, are for EUR 35.00 and JPY 900."
        );
        assert_eq!(summary.cause, "Nothing in the database shows a cause.");
        assert_eq!(
            summary.open,
            "NOT CLOSED: 3 purchases open or not confirmed (EUR 35.00 and JPY 900); 1 refund owed (EUR 25.00)."
        );
    }

    #[test]
    fn a_closed_incident_says_what_had_happened_and_what_is_left_aside() {
        let mut report = resumed();
        let summary = report.summary();
        assert!(
            summary
                .what
                .ends_with("3 charged but not recorded, and since marked as paid.")
        );
        assert!(
            summary.when.ends_with("40 min after the start."),
            "{summary:?}"
        );
        assert_eq!(summary.open, "Closed.");

        report.payments.push(AffectedPayment {
            outcome: AffectedPaymentOutcome::Open(PaymentState::Declined),
            risk: Risk::SetAside,
            ..stuck("d", 1_900, Money::new(1, "EUR"))
        });
        assert_eq!(
            report.summary().open,
            "Closed. Not counted as open: 1 unfinished payment without a charge."
        );
        report.payments[3].is_to_be_ended = true;
        assert_eq!(
            report.summary().open,
            "NOT CLOSED: 1 purchase open or not confirmed (EUR 0.01)."
        );
    }

    #[test]
    fn customers_are_counted_once_and_what_is_not_known_is_said() {
        let mut report = incident();
        report.payments[0].names.email = Some("ida@example.org".to_owned());
        report.payments[1].names.email = Some("Ida@example.org".to_owned());
        report.payments[2].record.money = None;
        report
            .problems
            .push("A charge has no payment row.".to_owned());
        assert_eq!(
            report.summary().affected,
            "1 customer, and 1 purchase whose customer is NOT KNOWN. The purchases, paid or not, are for at least \
             EUR 35.00. This leaves out \"Other problems\" below."
        );
        report.payments.clear();
        let summary = report.summary();
        assert_eq!(summary.affected, "NOT KNOWN.");
        assert_eq!(summary.what, "The report lists 1 open problem.");
        assert_eq!(
            summary.open,
            "NOT CLOSED: 1 other problem. The problem: A charge has no payment row."
        );
    }

    #[test]
    fn a_purchase_whose_second_charge_was_refunded_is_paid_and_counts_once() {
        let mut report = resumed();
        report.payments.truncate(2);
        for payment in &mut report.payments {
            payment.record.order = Some(OrderId::new("a"));
            payment.outcome = AffectedPaymentOutcome::NotPaid;
            payment.kept = [Money::new(1_000, "EUR")].into_iter().collect();
            payment.resumed_with = None;
        }
        report.refunded.push(RefundedCharge {
            id: RecordId::new("shop", "b"),
            charge: ProviderRef::new("ch_2"),
            money: Some(Money::new(1_000, "EUR")),
        });
        let [purchase] = &report.purchases()[..] else {
            panic!("{report:?}");
        };
        assert_eq!(purchase.outcome, AffectedPaymentOutcome::Paid);
        assert_eq!(purchase.refunded.to_string(), "EUR 10.00");
        assert_eq!(
            report.summary().what,
            "1 purchase needed attention: 1 charged twice, and since refunded."
        );
    }

    #[test]
    fn a_cause_is_named_only_for_the_payments_that_show_it() {
        let mut report = incident();
        let snapshot = Snapshot {
            db_now: sample_now(),
            changes: DatabaseQueryOutcome::Known {
                value: vec![change("pod", "pod-a was killed", 1_900)],
                at: sample_now(),
            },
            ..Snapshot::default()
        };
        report.find_causes(&snapshot);
        let cause = report.summary().cause;
        assert!(
            cause.starts_with(
                "For 2 payments: pod-a was killed, after calling acme. Nothing shows a cause for the other 1. \
                 1 payment stopped at "
            ),
            "{cause}"
        );

        let mut seen = SeenCauses::default();
        seen.add(&report.causes, sample_now());
        seen.add(&[], sample_now());
        let mut after_resume = resumed();
        after_resume.add_seen_causes(&seen);
        assert_eq!(after_resume.summary().cause, cause);
    }

    #[test]
    fn a_report_without_payments_names_the_change_before_its_alarm() {
        let mut report = incident();
        report.payments.clear();
        report.changes = vec![change("deploy", "shop 2.1", 700)];
        let stuck_outbox = SignalCount {
            signal: Signal::Outbox,
            count: ExactOrCappedCount::Exactly(3),
            money: Totals::default(),
            oldest: Some(seconds_before_sample_now(600)),
        };
        let snapshot = Snapshot {
            db_now: sample_now(),
            signals: DatabaseQueryOutcome::known(vec![stuck_outbox], sample_now()),
            ..Snapshot::default()
        };
        report.add_open_items(&snapshot, &BTreeMap::new(), &[]);
        let summary = report.summary();
        assert!(
            summary.cause.contains("\"shop 2.1\" (deploy)"),
            "{summary:?}"
        );
        let is_about_outbox = |problem: &String| problem.starts_with("3 events not published");
        assert!(report.problems.iter().any(is_about_outbox), "{summary:?}");
    }

    #[test]
    fn neither_a_deploy_nor_an_operators_reason_is_called_the_cause() {
        let mut report = resumed();
        report.changes = vec![
            change("deploy", "shop 2.1", 3_300),
            change("deploy", "shop 2.2", 900),
        ];
        report.work = group_operator_actions(vec![LogEntry {
            id: LogId(1),
            at: sample_now(),
            entry: "outcome".to_owned(),
            action: "adopt".to_owned(),
            target: None,
            operator: None,
            session_user: "dana".to_owned(),
            environment: "production".to_owned(),
            plan_hash: None,
            reason: Some("Webhooks were lost [plan 0123456789abcdef]".to_owned()),
            ticket: None,
            result: Some("done".to_owned()),
            detail: None,
            intent: None,
        }]);
        let cause = report.summary().cause;
        assert!(
            cause.starts_with("An operator gave this reason for a resume: \"Webhooks were lost\".")
        );
        assert!(
            cause.contains("may be unrelated, was \"shop 2.1\" (deploy)"),
            "{cause}"
        );
    }
}
