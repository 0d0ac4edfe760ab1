//! Draws the steps of a plan for several records.

use super::{Many, progress};
use crate::dialog::steps::{self, Phase, Steps};
use crate::texts::{NOTHING_SENT, WILL_NOT_HAPPEN};
use crate::ui::{Line, Role};
use crate::world::World;
use guard::plan::{Baseline, BulkPlan, BulkRequest, LeftOut, Plan};
use guard::plan_line::PlanLine;
use payments::time::{Now, Seconds, until, words};

impl Many {
    /// The title, the role of the frame, and the names of the steps.
    pub fn outline(&self) -> (String, Role, &'static [&'static str]) {
        let (title, names): (String, &[&str]) = match self.request {
            BulkRequest::LookUp => (
                format!("Look up {} at the provider", self.targets.len()),
                &["Plan", "Result"],
            ),
            BulkRequest::Adopt => (
                self.request.title().to_owned(),
                &["Plan", "Reason", "Type to confirm", "Result"],
            ),
        };
        (format!("{title} ·"), Role::Dialog, names)
    }

    pub fn page(&self, steps: &Steps, world: &World, width: usize, now: Now) -> Vec<Line> {
        match (&steps.phase, &self.plan) {
            (Phase::Preparing, _) => vec![
                Line::plain(format!(
                    "Reading the records: {} of {}.",
                    self.read.len(),
                    self.targets.len()
                )),
                Line::new(Role::Dim, format!("{NOTHING_SENT}. Esc cancels.")),
            ],
            (Phase::Plan, Some(plan)) => plan_lines(world, self, plan, width, now),
            (Phase::Reason, Some(plan)) => {
                [short(plan, now), steps.form.lines(&world.setup.context)].concat()
            }
            (Phase::Phrase, Some(plan)) => {
                let asks = "To start, type the environment, the number of records and the total in each \
                 currency:";
                let shown = Line::new(Role::Phrase, format!("   {}", plan.phrase().shown()));
                [
                    short(plan, now),
                    steps
                        .phrase_lines(asks, (plan.phrase(), shown), "starts", now)
                        .into(),
                ]
                .concat()
            }
            (Phase::Pausing | Phase::Checking | Phase::Acting, _) => {
                progress::running(world, self, steps, now)
            }
            (Phase::Result, _) => progress::result(world, self),
            _ => Vec::new(),
        }
    }
}

/// Describes the number of records and their total amount.
fn sums(plan: &BulkPlan) -> String {
    let count = plan.plans().len();
    let mut parts = vec![if count == 1 {
        "1 record".to_owned()
    } else {
        format!("{count} records")
    }];
    if !plan.totals().is_empty() {
        parts.push(plan.totals().to_string());
    }
    if plan.unpriced() > 0 {
        parts.push(format!("and {} whose amount is NOT KNOWN", plan.unpriced()));
    }
    parts.join(", ")
}

fn plan_lines(world: &World, bulk: &Many, plan: &BulkPlan, width: usize, now: Now) -> Vec<Line> {
    let mut lines = Vec::new();
    if plan.plans().is_empty() {
        let none = " ! This action is not possible for any of these records. ";
        lines.push(Line::new(Role::Caution, none).then("Nothing was sent."));
    } else {
        let hash = format!("   plan {}", plan.hash().short());
        lines.push(
            Line::new(Role::Dim, "TOTAL  ")
                .and(Role::Heading, sums(plan))
                .and(Role::Dim, hash),
        );
        if !bulk.left_out.is_empty() {
            let said = format!(
                " ! {} of the records are LEFT OUT. They are shown below the list.",
                bulk.left_out.len()
            );
            lines.push(Line::new(Role::Caution, said));
        }
        if bulk.request == BulkRequest::LookUp {
            let each = bulk.request.pace().num_milliseconds().unsigned_abs();
            let takes = Seconds(
                plan.plans()
                    .iter()
                    .map(|_| each)
                    .sum::<u64>()
                    .div_ceil(1_000),
            );
            lines.push(Line::new(Role::Key, "Enter").then(format!(
                " looks up all these records, in about {}. This is read-only.",
                words(takes)
            )));
        }
        lines.push(expiry(plan, now));
        lines.push(Line::new(Role::Heading, "WHAT WILL HAPPEN, ONE BY ONE"));
    }
    for (place, (one, entry)) in plan.plans().iter().zip(&bulk.entries).enumerate() {
        lines.extend(row(
            place.saturating_add(1),
            bulk.request,
            one,
            &entry.asked,
            width,
        ));
    }
    if !bulk.left_out.is_empty() {
        lines.push(Line::new(
            Role::Caution,
            format!(" ! LEFT OUT, {} of the records:", bulk.left_out.len()),
        ));
        for LeftOut { id, why } in &bulk.left_out {
            lines.push(
                Line::plain(format!("   {id}  "))
                    .and(Role::Caution, why.why.clone())
                    .then(format!(" {}", why.way_out)),
            );
        }
    }
    lines.push(Line::empty());
    if plan.plans().is_empty() {
        lines.push(Line::new(Role::Dim, "Enter or Esc closes this page."));
        return lines;
    }
    lines.extend(terms(world, bulk.request, plan));
    lines
}

/// Returns the lines of one record: its id, amount, version and planned change.
fn row(place: usize, request: BulkRequest, plan: &Plan, asked: &str, width: usize) -> Vec<Line> {
    let record = plan.record();
    let canary = if request == BulkRequest::Adopt && place == 1 {
        "canary: "
    } else {
        ""
    };
    let money = record
        .money
        .as_ref()
        .map_or_else(|| "amount NOT KNOWN".to_owned(), ToString::to_string);
    let attempt = record
        .attempt
        .map_or_else(String::new, |attempt| format!(" · attempt {}", attempt.0));
    let head = Line::plain(format!("{place:>2} "))
        .and(Role::Read, canary)
        .then(format!("{}  ", record.id))
        .and(Role::Heading, money);
    let facts = format!(
        "version {}{attempt} · {asked} · plan {}",
        record.version.short(),
        plan.hash().short()
    );
    if head.words().chars().count() + facts.chars().count() + 2 <= width {
        return vec![head.and(Role::Dim, format!("  {facts}"))];
    }
    vec![head, Line::new(Role::Dim, format!("   {facts}"))]
}

/// Describes what happens to every record, and what stops the run.
fn terms(world: &World, request: BulkRequest, plan: &BulkPlan) -> Vec<Line> {
    let wording = plan.plans().first().map(Plan::wording);
    let (each, stops) = match request {
        BulkRequest::LookUp => (
            "read-only queries, at most 2 per second; stores the result".to_owned(),
            "3 look-ups without a response, a database refusal or outage, or Esc".to_owned(),
        ),
        BulkRequest::Adopt => {
            let known = world
                .snapshot()
                .map_or(0, |s| Baseline::from_rules(&s.rules).len());
            let all = world.snapshot().map_or(0, |s| s.rules.len());
            (
                format!("{}; at most 1 record per second", effects(plan)),
                format!(
                    "a change that cannot be verified, a new rule violation ({known} of \
                     {all} rules can be checked), or Esc"
                ),
            )
        }
    };
    let mut lines = Vec::new();
    let mut line = |name: &str, text: &str| lines.push(steps::row(name, text));
    line("EACH, AFTER A REREAD", &each);
    if request == BulkRequest::Adopt {
        line(
            "THE CANARY (FIRST)",
            "runs alone and is verified; the rest start after the rules are checked again",
        );
    }
    line("THE RUN STOPS ON", &stops);
    if let Some(wording) = wording {
        line(WILL_NOT_HAPPEN, &wording.will_not);
        line("CANNOT BE UNDONE", &wording.cannot_undo);
    }
    lines
}

/// Lists the planned changes, without the values that differ between records.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "a plan that marks a payment as paid has no other lines"
)]
fn effects(plan: &BulkPlan) -> String {
    let mut effects: Vec<String> = Vec::new();
    let mut has_command = false;
    for promise in plan.plans().iter().flat_map(Plan::promises) {
        let effect = match promise {
            PlanLine::LeaseTaken { .. } => "lease acquired".to_owned(),
            PlanLine::NoCharge { .. } => "NO new charge".to_owned(),
            PlanLine::PaymentEnds { status, .. } => format!("payment {status}"),
            PlanLine::PaymentInserted { status, .. } => format!("payment inserted as {status}"),
            PlanLine::RecordDone { code: Some(code) } => format!("record done ({code})"),
            PlanLine::RecordDone { code: None } => "record done".to_owned(),
            PlanLine::Decided { .. } => {
                "decision stored for your service, no row changed".to_owned()
            }
            PlanLine::RunCommand { .. } if has_command => continue,
            PlanLine::RunCommand { command, .. } => {
                has_command = true;
                format!("your command runs once per record, starting with: {command}")
            }
            other => other.asked(),
        };
        if !effects.contains(&effect) {
            effects.push(effect);
        }
    }
    effects.join(", ")
}

fn expiry(plan: &BulkPlan, now: Now) -> Line {
    let left = until(plan.expires_at(), now.0);
    Line::plain(format!("Start within {}. ", words(left))).and(
        Role::Dim,
        "A record that changes in the meantime is refused.",
    )
}

/// Summarises the plan in two lines, above a form.
fn short(plan: &BulkPlan, now: Now) -> Vec<Line> {
    vec![
        Line::new(Role::Dim, format!("plan {}: ", plan.hash().short()))
            .and(Role::Heading, sums(plan))
            .then(format!("; {} left out.", plan.left_out().len())),
        expiry(plan, now),
        Line::empty(),
    ]
}
