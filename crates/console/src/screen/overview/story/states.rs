//! The table of the open payments by their state. Each line opens its payments.

use super::super::OverviewLinkTarget;
use super::super::next_step::provider_name_of_open_payments;
use super::OverviewSummaryBuilder;
use crate::ui::{Line, StyleRole};
use crate::world::ConsoleData;
use crate::world::open_payments::OverviewPaymentGroup;
use guard::payment_state::PaymentState;
use monitor::snapshot::Snapshot;
use monitor::survey::{PaymentStateBreakdown, PaymentTally};

impl OverviewSummaryBuilder {
    pub(super) fn add_payment_state_table(
        &mut self,
        world: &ConsoleData,
        snapshot: &Snapshot,
        split: &PaymentStateBreakdown,
    ) {
        let is_asking = snapshot.survey.is_some() && split.unasked.count > 0;
        if split.shares.is_empty() && !is_asking {
            return;
        }
        let stuck = split
            .shares
            .values()
            .map(|share| share.count)
            .sum::<usize>()
            + split.unasked.count
            - split.without_risk;
        let note = match split.without_risk {
            more if more > 0 && stuck > 0 => format!("and {more} more with no money at risk"),
            _ => String::new(),
        };
        let title = format!(
            "AT {}",
            provider_name_of_open_payments(world).to_uppercase()
        );
        self.add_heading(&title, &note);
        let unasked =
            (split.unasked.count > 0).then_some((OverviewPaymentGroup::Unasked, &split.unasked));
        let known = split.shares.iter();
        let lines: Vec<(OverviewPaymentGroup, &PaymentTally)> = known
            .map(|(state, share)| (OverviewPaymentGroup::State(*state), share))
            .chain(unasked)
            .collect();
        let widths = lines.iter().map(|(_, share)| share.count.to_string().len());
        let digits = widths.fold(2, usize::max);
        for (selection, share) in lines {
            let label = match selection {
                OverviewPaymentGroup::Unasked if is_asking => "still asking",
                _ => selection.label(),
            };
            let line = Line::new(StyleRole::Heading, format!("{:>digits$} ", share.count))
                .append_styled(
                    style_for_payment_selection(&selection),
                    format!("{label:<24}"),
                )
                .append_plain(format!("   {}", share.money).replace(" + ", " · "));
            self.add_wrapped_line(
                &line,
                digits + 1,
                Some(&OverviewLinkTarget::Payments(selection)),
            );
        }
    }

    /// Adds the open payments that put no money at risk, unless the table of payment states shows them.
    pub(super) fn add_payments_not_at_risk(
        &mut self,
        snapshot: &Snapshot,
        split: &PaymentStateBreakdown,
    ) {
        let Some(set_aside) = &snapshot.set_aside else {
            return;
        };
        let counted: u64 = set_aside
            .nonzero_counts_with_labels()
            .map(|(count, _)| count)
            .sum();
        let shown = u64::try_from(split.without_risk).unwrap_or(u64::MAX);
        let sentence = match counted.saturating_sub(shown) {
            0 => None,
            _ if shown == 0 => set_aside.describe_nonzero_counts(),
            rest => Some(format!("Open and not at risk: {rest} others")),
        };
        if let Some(sentence) = sentence {
            let line = Line::new(StyleRole::Info, format!(" i {sentence}"));
            self.add_wrapped_line(
                &line,
                3,
                Some(&OverviewLinkTarget::Payments(
                    OverviewPaymentGroup::SetAside,
                )),
            );
        }
    }
}

fn style_for_payment_selection(selection: &OverviewPaymentGroup) -> StyleRole {
    match selection {
        OverviewPaymentGroup::State(state) if state.is_charged() => StyleRole::Critical,
        OverviewPaymentGroup::State(PaymentState::NotKnown) | OverviewPaymentGroup::Unasked => {
            StyleRole::Unknown
        }
        OverviewPaymentGroup::State(_)
        | OverviewPaymentGroup::Cause(_)
        | OverviewPaymentGroup::SetAside => StyleRole::Normal,
    }
}
