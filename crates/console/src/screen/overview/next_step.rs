//! The one next step of the Overview. The coach of a drill repeats it.

use super::Item;
use super::story::item_of;
use crate::ui::{Line, Role};
use crate::world::open_payments::Selection;
use crate::world::{Acting, World};
use guard::action::step_label;
use guard::approval::ApprovalRequest;
use guard::payment_state::PaymentState;
use monitor::approvals;
use monitor::survey::Split;
use payments::money::Count;
use payments::record::Record;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NextStep {
    /// The key that takes the step, if it is taken in this console.
    pub key: Option<&'static str>,
    pub what: String,
    pub note: &'static str,
    /// What Enter opens for it.
    pub item: Option<Item>,
}

impl NextStep {
    fn press(key: &'static str, what: String, note: &'static str) -> Self {
        Self {
            key: Some(key),
            what,
            note,
            item: None,
        }
    }

    fn open(item: Item, what: String) -> Self {
        Self {
            item: Some(item),
            ..Self::press("Enter", what, "")
        }
    }

    fn without_key(what: String) -> Self {
        Self {
            key: None,
            ..Self::press("", what, "")
        }
    }

    pub fn line(&self) -> Line {
        let key = self.key.map(|key| format!("{key}  ")).unwrap_or_default();
        Line::new(Role::Key, key)
            .then(self.what.clone())
            .and(Role::Dim, self.note)
    }
}

/// Returns the next step, or `None` if there is nothing to do.
pub fn next_step(world: &World, split: &Split) -> Option<NextStep> {
    let (snapshot, assessment) = world.assessed()?;
    let requests = approvals::waiting(snapshot).unwrap_or_default();
    let is_own = |request: &&&ApprovalRequest| request.is_of(&world.setup.context);
    if let Some(request) = requests.iter().find(|request| !is_own(request)) {
        return Some(review(world, request));
    }
    let Some(first) = assessment.shown().first().copied() else {
        return resume(world, split);
    };
    let can_ask = !world.waiting().is_empty() && !world.setup.context.terms.is_empty();
    if assessment.waiting.is_none() || !can_ask {
        return Some(NextStep {
            item: item_of(first).filter(|_| assessment.waiting.is_none()),
            ..NextStep::without_key(first.next.clone())
        });
    }
    if requests
        .iter()
        .any(|one| approvals::group_of(one).is_some())
    {
        let what = "wait for the approver of your plan, and then press F to run it";
        return Some(NextStep::without_key(what.to_owned()));
    }
    let step = resume(world, split)
        .or_else(|| open_for_person(world))
        .or_else(|| ask(world, split));
    Some(step.unwrap_or_else(|| {
        let what = "write the incident report; what is left is escalated or waiting";
        NextStep::press("e", what.to_owned(), "")
    }))
}

fn review(world: &World, request: &ApprovalRequest) -> NextStep {
    let what = format!(
        "review the plan of {}: {}",
        request.operator,
        approvals::describe(request)
    );
    NextStep {
        note: match world.setup.acting {
            Acting::On => "",
            Acting::Off => " (approving needs --act)",
        },
        ..NextStep::open(Item::Approval(request.id.clone(), request.number), what)
    }
}

fn resume(world: &World, split: &Split) -> Option<NextStep> {
    let count: usize = split.finishable.values().sum();
    let steps: Vec<String> = split
        .finishable
        .iter()
        .map(|(step, some)| {
            let label = step_label(step);
            match label.strip_prefix("mark ") {
                Some(result) if *some < count => format!("{some} {result}"),
                Some(result) => result.to_owned(),
                None => label.to_owned(),
            }
        })
        .collect();
    let note = match world.setup.acting {
        Acting::On => " (shows the plan first)",
        Acting::Off => " (restart with --act first)",
    };
    let what = format!("resume {count}: mark {}", steps.join(", "));
    (count > 0).then(|| NextStep::press("F", what, note))
}

fn open_for_person(world: &World) -> Option<NextStep> {
    let mut left: Vec<&Record> = world.waiting();
    left.retain(|record| world.needs_person(record));
    let first = left.iter().min_by_key(|record| world.state_of(record))?;
    let state = world.state_of(first).map_or("", PaymentState::label);
    let more = match left.len() - 1 {
        0 => String::new(),
        more => format!(" ({more} more after it)"),
    };
    let what = format!("decide on {}: {state}{more}", world.name_of(&first.id));
    Some(NextStep::open(Item::Payment(first.id.clone()), what))
}

fn ask(world: &World, split: &Split) -> Option<NextStep> {
    let provider = provider_name(world);
    let snapshot = world.snapshot()?;
    if split.unasked.count > 0 && snapshot.survey.is_some() {
        let what = format!("list the payments while unstuck asks {provider}");
        return Some(NextStep::open(Item::Payments(Selection::Unasked), what));
    }
    let waiting = world.waiting();
    let counted = snapshot.at_risk.as_ref().and_then(|all| all.count);
    let counted = usize::try_from(counted.map_or(0, Count::least)).unwrap_or(usize::MAX);
    let about = match waiting.len() {
        _ if waiting.iter().all(|record| world.is_taken_up(&record.id)) => return None,
        _ if split.unasked.count == 0 => "the payments that are not final, in a while".to_owned(),
        listed if counted > listed => format!("the {listed} oldest payments"),
        1 => "this payment".to_owned(),
        all => format!("all {all}"),
    };
    let what = format!("ask {provider} about {about}");
    Some(NextStep::press("L", what, " (read-only)"))
}

/// Names the provider of the open payments, if they all have the same.
pub(super) fn provider_name(world: &World) -> &str {
    let open = world.waiting().into_iter().chain(world.set_aside());
    let mut names = open.filter_map(|record| Some(record.provider.as_ref()?.as_str()));
    match names.next() {
        Some(first) if names.all(|other| other == first) => first,
        Some(_) | None => "the providers",
    }
}
