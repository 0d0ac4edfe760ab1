//! The part of the summary about waiting payments: what the provider says about them, and the next step.

use super::Story;
use crate::ui::{Line, Role};
use crate::world::{Acting, World};
use monitor::alarm::Alarm;
use monitor::cause;
use monitor::snapshot::Snapshot;
use monitor::survey::{Split, Standing};
use payments::money::Count;

impl Story {
    /// Adds the waiting payments and their money, by what the provider says about them.
    pub(super) fn split(&mut self, world: &World, snapshot: &Snapshot, split: &Split) {
        let is_asking = snapshot.survey.is_some() && split.unasked > 0;
        if split.shares.is_empty() && !is_asking {
            return;
        }
        let more = match split.unasked {
            0 => String::new(),
            count if is_asking => format!("still asking about {count}"),
            count => format!("{count} not asked yet"),
        };
        self.heading(
            &format!("AT {}", provider_name(world).to_uppercase()),
            &more,
        );
        let digits = split
            .shares
            .values()
            .map(|share| share.count.to_string().len())
            .fold(2, usize::max);
        for (standing, share) in &split.shares {
            let role = match standing {
                Standing::ChargedAgain | Standing::Charged => Role::Critical,
                Standing::NotKnown => Role::Unknown,
                Standing::Refunded
                | Standing::Declined
                | Standing::Abandoned
                | Standing::NoCharge => Role::Normal,
            };
            let line = Line::new(Role::Heading, format!("{:>digits$} ", share.count))
                .and(role, format!("{:<24}", standing.label()))
                .then(format!("   {}", share.money).replace(" + ", " · "));
            self.wrapped(&line, digits + 1, None);
        }
    }

    /// Adds the next step for the waiting payments, which follows from what is known about them.
    pub(super) fn next_step(
        &mut self,
        world: &World,
        snapshot: &Snapshot,
        first: &Alarm,
        split: &Split,
    ) {
        let waiting = world.waiting().len();
        if waiting == 0 || world.setup.context.terms.is_empty() {
            self.labelled("DO", Line::plain(first.next.clone()), None);
            return;
        }
        let line = if split.finishable > 0 {
            finish(world, split.finishable, waiting)
        } else if split.unasked > 0 && snapshot.survey.is_some() {
            Line::new(Role::Key, "Enter").then(format!(
                "  list the payments while unstuck asks {}",
                provider_name(world)
            ))
        } else if split.unasked > 0 {
            ask(world, snapshot, waiting)
        } else {
            Line::new(Role::Key, "Enter")
                .then("  see each payment's next step; none can be marked as paid or failed now")
        };
        self.labelled("DO", line, None);
        if let Some(off) = cause::recoverer_switched_off(snapshot) {
            let who = off.who.as_deref().unwrap_or("its owner");
            self.labelled(
                "",
                Line::plain(format!(
                    "then ask {who} whether the recoverer can run again"
                )),
                None,
            );
        }
    }
}

fn finish(world: &World, finishable: usize, waiting: usize) -> Line {
    let which = match finishable {
        1 if waiting == 1 => "this payment".to_owned(),
        all if all == waiting => format!("all {all}"),
        some => format!("{some} of the {waiting}"),
    };
    let note = match world.setup.acting {
        Acting::On => " (shows the plan first, charges nothing)",
        Acting::Off => " (restart with --act first)",
    };
    Line::new(Role::Key, "F")
        .then(format!("  finish {which}"))
        .and(Role::Dim, note)
}

fn ask(world: &World, snapshot: &Snapshot, waiting: usize) -> Line {
    let counted = snapshot
        .at_risk
        .as_ref()
        .and_then(|all| all.count)
        .map_or(0, Count::least);
    let about = match waiting {
        listed if usize::try_from(counted).is_ok_and(|all| all > listed) => {
            format!("the {listed} oldest payments")
        }
        1 => "this payment".to_owned(),
        all => format!("all {all}"),
    };
    Line::new(Role::Key, "L")
        .then(format!("  ask {} about {about}", provider_name(world)))
        .and(Role::Dim, " (read-only, charges nothing)")
}

/// Names the provider of the waiting payments, if they all have the same.
fn provider_name(world: &World) -> &str {
    let mut names = world
        .waiting()
        .into_iter()
        .filter_map(|record| Some(record.provider.as_ref()?.as_str()));
    match names.next() {
        Some(first) if names.all(|other| other == first) => first,
        Some(_) | None => "the providers",
    }
}
