//! Signals and rates.

use super::ResultRowReader;
use super::column::Field;
use monitor::rates::ResponseCounts;
use monitor::route::Route;
use monitor::snapshot::{Signal, SignalCount};
use monitor::store_error::StoreError;
use payments::money::{ExactOrCappedCount, Money, MoneyAtRisk, Totals};
use payments::time::Instant;
use reconcile::OpenPaymentCountsWithoutRisk;

/// What a row of the query `get_pulse` counts: either a monitored health signal, or a group of open payments.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HealthSignalRowKind {
    Signal(Signal),
    /// The row counts stuck idempotency records, leaving out those whose payment has an unknown outcome.
    StuckOnly,
    Abandoned,
    Unproven,
    UnusuallyUnproven,
    Processing,
    Offline,
    Acknowledged,
    NotCompared,
    FailedCall,
}

/// One result row of the query `get_pulse`: the count and the total amount of one health signal, such as stuck
/// payments, in one currency.
pub(crate) struct HealthSignalCountRow {
    subject: HealthSignalRowKind,
    oldest: Option<Instant>,
    count: u64,
    /// Whether counting stopped at `count`, so that there may be more.
    more: bool,
    money: Option<Money>,
}

impl Field for HealthSignalCountRow {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        let word: String = reader.get("signal")?;
        let subject = match word.as_str() {
            "not_compared" => HealthSignalRowKind::NotCompared,
            "failed_call" => HealthSignalRowKind::FailedCall,
            "stuck_only" => HealthSignalRowKind::StuckOnly,
            "abandoned" => HealthSignalRowKind::Abandoned,
            "unproven" => HealthSignalRowKind::Unproven,
            "unusually_unproven" => HealthSignalRowKind::UnusuallyUnproven,
            "processing" => HealthSignalRowKind::Processing,
            "offline" => HealthSignalRowKind::Offline,
            "acknowledged" => HealthSignalRowKind::Acknowledged,
            signal => {
                let wrong = |_| reader.column_mismatch_error("signal", "a signal", signal);
                HealthSignalRowKind::Signal(signal.parse().map_err(wrong)?)
            }
        };
        let (count, more, oldest) = (
            reader.get("count")?,
            reader.get("more")?,
            reader.get("oldest")?,
        );
        Ok(Self {
            subject,
            oldest,
            count,
            more,
            money: reader.read_amount_sum()?,
        })
    }
}

impl HealthSignalCountRow {
    /// Adds this row to a running count and to its money totals. A row that counts nothing does not add a zero total
    /// for its currency.
    fn add_to_totals(&self, count: &mut ExactOrCappedCount, money: &mut Totals) {
        let all = count.lower_bound().saturating_add(self.count);
        let more = self.more || matches!(count, ExactOrCappedCount::MoreThan(_));
        *count = if more {
            ExactOrCappedCount::MoreThan(all.saturating_sub(1))
        } else {
            ExactOrCappedCount::Exactly(all)
        };
        self.money
            .iter()
            .filter(|_| self.count > 0)
            .for_each(|sum| money.add(sum));
        if self.more {
            money.mark_as_lower_bound();
        }
    }
}

/// Combines the rows of `get_pulse`, one per signal and currency, into one count per signal and the money at risk. A
/// signal without a row is not known and is left out, as is a signal for which nothing was found before counting
/// stopped.
pub(crate) fn aggregate_health_signal_counts(
    lines: &[HealthSignalCountRow],
) -> (Vec<SignalCount>, Option<MoneyAtRisk>) {
    let mut pulses: Vec<SignalCount> = Vec::new();
    // Everything that is unknown, or stuck without that: each payment once.
    let mut at_risk = MoneyAtRisk::default();
    for line in lines {
        if matches!(
            line.subject,
            HealthSignalRowKind::StuckOnly | HealthSignalRowKind::Signal(Signal::Unknown)
        ) {
            line.add_to_totals(
                at_risk.count.get_or_insert(ExactOrCappedCount::Exactly(0)),
                &mut at_risk.money,
            );
            let unpriced = if line.money.is_none() && !line.more {
                line.count
            } else {
                0
            };
            at_risk.unpriced = at_risk.unpriced.saturating_add(unpriced);
        }
        let HealthSignalRowKind::Signal(signal) = line.subject else {
            continue;
        };
        let known = pulses
            .iter()
            .position(|pulse| pulse.signal == signal)
            .map(|place| pulses.swap_remove(place));
        let mut pulse = known.unwrap_or(SignalCount {
            signal,
            count: ExactOrCappedCount::Exactly(0),
            money: Totals::default(),
            oldest: None,
        });
        let is_met = pulse.count.lower_bound().saturating_add(line.count) > 0;
        line.add_to_totals(&mut pulse.count, &mut pulse.money);
        pulse.oldest = [pulse.oldest, line.oldest].into_iter().flatten().min();
        if is_met || !line.more {
            pulses.push(pulse);
        }
    }
    (
        pulses,
        lines
            .iter()
            .any(|line| line.subject == HealthSignalRowKind::StuckOnly)
            .then_some(at_risk),
    )
}

/// Counts the open payments that put no money at risk, by adding up the result rows of the query `get_pulse` that
/// describe them.
pub(crate) fn count_payments_not_at_risk(
    lines: &[HealthSignalCountRow],
) -> OpenPaymentCountsWithoutRisk {
    let of = |subject| lines.iter().filter(move |line| line.subject == subject);
    let count = |subject| of(subject).map(|line| line.count).sum();
    OpenPaymentCountsWithoutRisk {
        abandoned: count(HealthSignalRowKind::Abandoned),
        abandoned_money: of(HealthSignalRowKind::Abandoned)
            .filter_map(|line| line.money.clone())
            .collect(),
        unproven: count(HealthSignalRowKind::Unproven),
        unusually_unproven: count(HealthSignalRowKind::UnusuallyUnproven),
        processing: count(HealthSignalRowKind::Processing),
        offline: count(HealthSignalRowKind::Offline),
        acknowledged: count(HealthSignalRowKind::Acknowledged),
        not_compared: count(HealthSignalRowKind::NotCompared),
        failed_calls: count(HealthSignalRowKind::FailedCall),
    }
}

/// The counts of HTTP responses in one minute, as `get_rates` returns them.
pub(crate) struct RequestsPerMinuteRow {
    pub(crate) minute: Instant,
    pub(crate) counts: ResponseCounts,
    /// The request id to pass to the next `get_rates` query as its starting point.
    pub(crate) next_id: i64,
    pub(crate) route: Route,
}

impl Field for RequestsPerMinuteRow {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        let method: Option<String> = reader.get("method")?;
        let path: Option<String> = reader.get("route")?;
        Ok(Self {
            minute: reader.get("minute")?,
            counts: reader.get("counts")?,
            next_id: reader.get("next_id")?,
            route: Route::new(method.as_deref(), path.as_deref()),
        })
    }
}
