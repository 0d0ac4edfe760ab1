//! Draws the checklist: one line for each state, with its count, its money and the key of its next step.

use super::super::OverviewLinkTarget;
use super::super::next_step::is_plan_under_way;
use super::SummaryBuilder;
use crate::data::ConsoleData;
use crate::data::incident::OverviewPaymentGroup;
use crate::ui::{Line, StyleRole};
use monitor::incident::{Incident, LineKey, Purchases, Queue, Subject, Weight};
use monitor::snapshot::Snapshot;
use payments::balance::PaymentState;
use payments::next_step::NextStep;

/// The columns that a line needs besides its count, its state and its money.
const OTHER_COLUMNS_WIDTH: usize = 35;

impl SummaryBuilder {
    pub(super) fn add_checklist(&mut self, data: &ConsoleData, list: &Incident) {
        if list.lines.is_empty() {
            return;
        }

        let widest = |width_of: &dyn Fn(&LineKey, &Purchases) -> usize| {
            let widths = list.lines.iter().map(|(key, all)| width_of(key, all));
            widths.max().unwrap_or(0)
        };
        let digits = widest(&|_, all| all.count.to_string().len()).max(3);
        let labels = widest(&|key, _| key.subject.label().len());
        let room = self
            .width
            .saturating_sub(digits + labels + OTHER_COLUMNS_WIDTH);
        let sums = widest(&|_, all| {
            let rows = money_rows(all, room).into_iter();
            rows.map(|row| row.chars().count()).max().unwrap_or(0)
        });
        for (key, all) in &list.lines {
            let mut money = money_rows(all, room).into_iter();
            let (press, does) = step_words(data, list, *key, all);
            let line = Line::new(StyleRole::Heading, format!("{:>digits$} ", all.count))
                .append_styled(
                    style(key.subject),
                    format!("{:<labels$}", key.subject.label()),
                )
                .append_plain(format!("  {:>sums$}   ", money.next().unwrap_or_default()))
                .append_styled(StyleRole::Key, format!("{press:<6}"))
                .append_styled(StyleRole::Dim, does);
            let item = Some(OverviewLinkTarget::Line(*key));
            self.add_row_with_link_target(line, item.clone());
            for row in money {
                let end = digits + 1 + labels + 2 + sums;
                self.add_row_with_link_target(Line::plain(format!("{row:>end$}")), item.clone());
            }
        }
        self.add_row_with_link_target(beyond_headline(list).unwrap_or_default(), None);
    }

    /// Adds the open payments that put no money at risk, apart from those that the checklist counts.
    pub(super) fn add_payments_not_at_risk(&mut self, snapshot: &Snapshot, list: &Incident) {
        let Some(set_aside) = &snapshot.set_aside else {
            return;
        };
        let counts = set_aside.nonzero_counts_with_labels();
        let counted: u64 = counts.map(|(count, _)| count).sum();
        let listed = snapshot.details.set_aside.iter();
        let shown = listed
            .filter(|record| list.covers(Some(&record.id), None))
            .count();
        let shown = u64::try_from(shown).unwrap_or(u64::MAX);
        let sentence = match counted.saturating_sub(shown) {
            0 => None,
            rest if counted == set_aside.abandoned => {
                let other = if list.has_state(|state| state == PaymentState::Declined) {
                    " other"
                } else {
                    ""
                };
                let plural = if rest == 1 { "" } else { "s" };
                Some(format!("{rest}{other} unpaid checkout{plural}"))
            }
            _ if shown == 0 => set_aside.describe_nonzero_counts(),
            rest => Some(format!("{rest} more open, with no money at risk")),
        };
        if let Some(sentence) = sentence {
            let line = Line::new(StyleRole::Info, format!(" i {sentence}"));
            let item = OverviewLinkTarget::Payments(OverviewPaymentGroup::SetAside);
            self.add_wrapped_line(&line, 3, Some(&item));
        }
    }
}

/// Says why the lines add up to more than the headline.
fn beyond_headline(list: &Incident) -> Option<Line> {
    let [unpaid, further, repeats] = [
        Weight::NotAtRisk,
        Weight::FurtherPayment,
        Weight::PossibleRepeat,
    ]
    .map(|weight| list.count_weighed_as(weight));
    let which = match (unpaid, further) {
        _ if list.needing_attention() == 0 => return None,
        _ if repeats > 0 => {
            let count = unpaid + further + repeats;
            format!("{count} of these may be unpaid or listed twice")
        }
        (0, 0) => return None,
        (1, 0) => "1 of these is an unpaid checkout".to_owned(),
        (unpaid, 0) => format!("{unpaid} of these are unpaid checkouts"),
        (0, 1) => "1 of these is an order's second attempt".to_owned(),
        (0, further) => format!("{further} of these are orders' further attempts"),
        (unpaid, further) => format!(
            "{} are unpaid checkouts or further attempts",
            unpaid + further
        ),
    };
    Some(Line::new(
        StyleRole::Dim,
        format!("    ({which}, and so not in the headline)"),
    ))
}

/// Returns the sums of a line in one row, or one currency in each row if they do not fit.
fn money_rows(all: &Purchases, room: usize) -> Vec<String> {
    let sums: Vec<String> = all.money.iter().map(|sum| sum.to_string()).collect();
    let row = sums.join(" · ");
    if row.chars().count() <= room {
        vec![row]
    } else {
        sums
    }
}

/// Returns the key of a line's next step, if it has one, and what it does.
fn step_words(
    data: &ConsoleData,
    list: &Incident,
    key: LineKey,
    all: &Purchases,
) -> (&'static str, &'static str) {
    let has_ordinary_steps =
        list.count(|step| matches!(step, NextStep::Resume(kind) if kind.records_a_charge())) > 0;
    match key.step {
        _ if key.queue == Queue::Escalated => ("", "escalated"),
        _ if key.queue == Queue::Later => ("", "after the others"),
        // The form of a statement stays useful while only one of its two ends is set up.
        step if step.is_resume() && data.missing_setup(step).is_some() => {
            ("", "set up its write first")
        }
        NextStep::Correct(_) if has_ordinary_steps && is_plan_under_way(data) => {
            ("", "in a second plan")
        }
        NextStep::Correct(_) if has_ordinary_steps => ("F", "in a second plan"),
        NextStep::Resume(_) | NextStep::Correct(_) if is_plan_under_way(data) => {
            // Two lines of one state differ only by their steps.
            let is_alone = list
                .lines
                .keys()
                .all(|other| *other == key || other.subject != key.subject);
            (
                "",
                if is_alone {
                    "a plan is under way"
                } else {
                    key.step.label()
                },
            )
        }
        NextStep::Resume(kind) if !kind.records_a_charge() && data.proof.is_some() => {
            ("", key.step.label())
        }
        NextStep::Resume(kind) if !kind.records_a_charge() => ("Enter", key.step.label()),
        NextStep::Resume(_) | NextStep::Correct(_) => ("F", key.step.label()),
        NextStep::Refund if data.is_on_written_sheet(&all.ids) => ("Enter", "on the refund sheet"),
        NextStep::Refund => ("Enter", "refund list"),
        NextStep::State if is_plan_under_way(data) => ("", "a plan is under way"),
        NextStep::State => ("Enter", "state the charges"),
        NextStep::Escalate => ("Enter", "open and decide"),
        NextStep::LookUp if data.asks_in_background() => ("", "asking"),
        NextStep::LookUp if data.setup.context.terms.is_empty() => ("", "no provider is set up"),
        NextStep::LookUp => ("L", "ask the provider"),
        NextStep::Wait | NextStep::Nothing => ("", key.step.label()),
    }
}

fn style(subject: Subject) -> StyleRole {
    match subject {
        Subject::Payment(state) if state.is_charged() => StyleRole::Critical,
        Subject::Payment(PaymentState::NotKnown) | Subject::Unasked | Subject::Unlisted => {
            StyleRole::Unknown
        }
        Subject::Finding(_) => StyleRole::Caution,
        Subject::Payment(_) | Subject::Finished => StyleRole::Normal,
    }
}
