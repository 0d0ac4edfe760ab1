//! Signals and rates.

use super::Reader;
use super::column::Field;
use monitor::snapshot::{Signal, SignalCount};
use monitor::store_error::StoreError;
use payments::live::SetAside;
use payments::money::{AtRisk, Count, Money, Totals};
use payments::rates::Minute;
use payments::time::Instant;

/// What a row of `get_pulse` is about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    Signal(Signal),
    /// Stuck records without an unknown payment.
    StuckOnly,
    Abandoned,
    Processing,
    Offline,
}

/// What one row of `get_pulse` counts.
pub(crate) struct Line {
    subject: Subject,
    oldest: Option<Instant>,
    count: u64,
    /// The counting stopped there.
    more: bool,
    money: Option<Money>,
}

impl Field for Line {
    fn field(reader: &Reader<'_>, _: &str) -> Result<Self, StoreError> {
        let word: String = reader.get("signal")?;
        let subject = match word.as_str() {
            "stuck_only" => Subject::StuckOnly,
            "abandoned" => Subject::Abandoned,
            "processing" => Subject::Processing,
            "offline" => Subject::Offline,
            signal => {
                let wrong = |_| reader.wrong("signal", "a signal", signal);
                Subject::Signal(signal.parse().map_err(wrong)?)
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
            money: reader.sum()?,
        })
    }
}

impl Line {
    /// Adds it to a count and its money. A line that counts nothing adds no zero of its currency.
    fn add_to(&self, count: &mut Count, money: &mut Totals) {
        let all = count.least().saturating_add(self.count);
        let more = self.more || matches!(count, Count::MoreThan(_));
        *count = if more {
            Count::MoreThan(all.saturating_sub(1))
        } else {
            Count::Exactly(all)
        };
        self.money
            .iter()
            .filter(|_| self.count > 0)
            .for_each(|sum| money.add(sum));
        if self.more {
            money.cut();
        }
    }
}

/// Folds the rows of `get_pulse`, one per signal and currency, into one value per signal and the money at risk.
/// A signal without a row is not known, and stays out; so does one of which none was met before the counting stopped.
pub(crate) fn pulses(lines: &[Line]) -> (Vec<SignalCount>, Option<AtRisk>) {
    let mut pulses: Vec<SignalCount> = Vec::new();
    // Everything that is unknown, or stuck without that: each payment once.
    let mut at_risk = AtRisk::default();
    for line in lines {
        if matches!(
            line.subject,
            Subject::StuckOnly | Subject::Signal(Signal::Unknown)
        ) {
            line.add_to(
                at_risk.count.get_or_insert(Count::Exactly(0)),
                &mut at_risk.money,
            );
            let unpriced = if line.money.is_none() && !line.more {
                line.count
            } else {
                0
            };
            at_risk.unpriced = at_risk.unpriced.saturating_add(unpriced);
        }
        let Subject::Signal(signal) = line.subject else {
            continue;
        };
        let known = pulses
            .iter()
            .position(|pulse| pulse.signal == signal)
            .map(|place| pulses.swap_remove(place));
        let mut pulse = known.unwrap_or(SignalCount {
            signal,
            count: Count::Exactly(0),
            money: Totals::default(),
            oldest: None,
        });
        let is_met = pulse.count.least().saturating_add(line.count) > 0;
        line.add_to(&mut pulse.count, &mut pulse.money);
        pulse.oldest = [pulse.oldest, line.oldest].into_iter().flatten().min();
        if is_met || !line.more {
            pulses.push(pulse);
        }
    }
    (
        pulses,
        lines
            .iter()
            .any(|line| line.subject == Subject::StuckOnly)
            .then_some(at_risk),
    )
}

/// Sums up the rows of `get_pulse` about open payments that are no money at risk.
pub(crate) fn set_aside(lines: &[Line]) -> SetAside {
    let of = |subject| lines.iter().filter(move |line| line.subject == subject);
    let count = |subject| of(subject).map(|line| line.count).sum();
    SetAside {
        abandoned: count(Subject::Abandoned),
        abandoned_money: of(Subject::Abandoned)
            .filter_map(|line| line.money.clone())
            .collect(),
        processing: count(Subject::Processing),
        offline: count(Subject::Offline),
    }
}

/// One minute of `get_rates`.
pub(crate) struct RatesLine {
    pub(crate) minute: Instant,
    pub(crate) counts: Minute,
    /// The watermark to pass next time.
    pub(crate) next_id: i64,
}
