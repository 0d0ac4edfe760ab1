//! The table of the open payments by their state. Each line opens its payments.

use super::super::Item;
use super::super::next_step::provider_name;
use super::Story;
use crate::ui::{Line, Role};
use crate::world::World;
use crate::world::open_payments::Selection;
use guard::payment_state::PaymentState;
use monitor::snapshot::Snapshot;
use monitor::survey::{Share, Split};

impl Story {
    pub(super) fn states(&mut self, world: &World, snapshot: &Snapshot, split: &Split) {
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
        let title = format!("AT {}", provider_name(world).to_uppercase());
        self.heading(&title, &note);
        let unasked = (split.unasked.count > 0).then_some((Selection::Unasked, &split.unasked));
        let known = split.shares.iter();
        let lines: Vec<(Selection, &Share)> = known
            .map(|(state, share)| (Selection::State(*state), share))
            .chain(unasked)
            .collect();
        let widths = lines.iter().map(|(_, share)| share.count.to_string().len());
        let digits = widths.fold(2, usize::max);
        for (selection, share) in lines {
            let label = match selection {
                Selection::Unasked if is_asking => "still asking",
                _ => selection.label(),
            };
            let line = Line::new(Role::Heading, format!("{:>digits$} ", share.count))
                .and(role(&selection), format!("{label:<24}"))
                .then(format!("   {}", share.money).replace(" + ", " · "));
            self.wrapped(&line, digits + 1, Some(&Item::Payments(selection)));
        }
    }

    /// Adds the open payments that put no money at risk, unless the table shows them.
    pub(super) fn set_aside(&mut self, snapshot: &Snapshot, split: &Split) {
        let Some(set_aside) = &snapshot.set_aside else {
            return;
        };
        let counted: u64 = set_aside.counts().map(|(count, _)| count).sum();
        let shown = u64::try_from(split.without_risk).unwrap_or(u64::MAX);
        let sentence = match counted.saturating_sub(shown) {
            0 => None,
            _ if shown == 0 => set_aside.sentence(),
            rest => Some(format!("Open and not at risk: {rest} others")),
        };
        if let Some(sentence) = sentence {
            let line = Line::new(Role::Info, format!(" i {sentence}"));
            self.wrapped(&line, 3, Some(&Item::Payments(Selection::SetAside)));
        }
    }
}

fn role(selection: &Selection) -> Role {
    match selection {
        Selection::State(state) if state.is_charged() => Role::Critical,
        Selection::State(PaymentState::NotKnown) | Selection::Unasked => Role::Unknown,
        Selection::State(_) | Selection::Cause(_) | Selection::SetAside => Role::Normal,
    }
}
