//! Draws the steps of a plan for one record.

use super::{One, approval_view as second, result};
use crate::decision;
use crate::dialog::second::{PlanGoal, Second};
use crate::dialog::setup_notes;
use crate::dialog::steps::{Finished, Phase, Steps, Wish, row};
use crate::retry_text;
use crate::texts::{NOTHING_SENT, WILL_NOT_HAPPEN};
use crate::ui::{Line, Role};
use crate::world::{SecondOperator, World};
use guard::action::Request;
use guard::approval::{ApprovalProgress, ApprovalRequest, newest_of};
use guard::log::Outcome;
use guard::plan::{Plan, Wording};
use guard::plan_line::PlanLine;
use payments::ids::PlanHash;
use payments::policy::Context;
use payments::time::{Now, format_duration, until};

impl One {
    /// The title, the role of the frame, and the names of the steps.
    pub fn outline(
        &self,
        world: &World,
        request: Request,
    ) -> (String, Role, &'static [&'static str]) {
        let asks = matches!(
            self.second,
            Second::Own(ApprovalProgress::ToAsk { .. } | ApprovalProgress::Waits(_))
        );
        let names: &[&str] = match (self.way, request) {
            (PlanGoal::Approve, _) => &["Request", "Type to confirm", "Result"],
            (PlanGoal::Refuse, _) => &["Request", "Refuse", "Result"],
            (PlanGoal::TakeBack, _) => &["Request", "Withdraw", "Result"],
            (PlanGoal::BreakGlass, _) => &["Plan", "Break glass", "Type to confirm", "Result"],
            _ if self.answers.is_some() => &["Request", "Decide", "Result"],
            (_, Request::Note | Request::Escalate | Request::Withdraw) => {
                &["Plan", "Reason", "Result"]
            }
            _ if asks => &["Plan", "Reason", "Ask for approval", "Result"],
            _ => &["Plan", "Reason", "Type to confirm", "Result"],
        };
        let (what, frame) = match (self.way, self.answers) {
            (PlanGoal::Ask, _) => ("Request approval".to_owned(), Role::Dialog),
            (PlanGoal::BreakGlass, _) => ("BREAK GLASS: resume".to_owned(), Role::Critical),
            (_, Some(number)) => (format!("Request {number}"), Role::Dialog),
            (_, None) => (
                decision::title(world, &self.id, request).to_owned(),
                Role::Dialog,
            ),
        };
        (
            format!("{what} · {}", world.name_of(&self.id)),
            frame,
            names,
        )
    }

    pub fn page(&self, steps: &Steps, world: &World, width: usize, now: Now) -> Vec<Line> {
        let context = &world.setup.context;
        match (&steps.phase, &self.second, &self.plan) {
            (Phase::Preparing, ..) => {
                vec![Line::plain(format!("Reading the record. {NOTHING_SENT}."))]
            }
            (Phase::Plan, Second::Reading(answering), _) => {
                second::request_lines(answering, context)
            }
            (Phase::Plan, Second::Own(progress), Some(plan)) => {
                let mut own_step = if decision::is_promised(plan.promises()) {
                    decision::instruction_lines(world, &self.id, now)
                } else {
                    Vec::new()
                };
                if plan.request() == Request::Resume {
                    own_step.extend(setup_notes::lines(world));
                }
                let mut lines = plan_lines(plan, progress, own_step, now);
                if decision::is_promised(plan.promises()) {
                    lines.extend(decision::advice_line(world, &self.id));
                }
                lines
            }
            (Phase::Send, _, Some(plan)) => {
                second::send_lines(&steps.form.operator_input(), plan, context, now)
            }
            (Phase::Reason | Phase::Phrase, ..) => self.form_lines(steps, context, now),
            (Phase::Checking, ..) => vec![
                Line::plain(
                    "Rereading the record to check that nothing the plan relies on has \
                     changed.",
                ),
                Line::new(Role::Dim, format!("{NOTHING_SENT} yet. Esc cancels.")),
            ],
            (Phase::Acting, ..) if steps.wish == Wish::Leave => vec![
                Line::new(Role::Write, " SENT ").and(Role::Caution, "  no response yet."),
                Line::plain(
                    "If you quit now, you will not see the result, but the audit log (tab 8) \
                     will have it.",
                ),
                Line::plain("Press Esc to stay, or Q to quit anyway."),
            ],
            (Phase::Acting, ..) => vec![
                Line::new(Role::Write, " SENT "),
                Line::plain("Waiting for the response and verification. It is too late to cancel."),
            ],
            (Phase::Refused(_), ..) => second::last_lines(&self.second),
            _ => self
                .finished
                .iter()
                .flat_map(|end| self.result(steps.request, end, world, width, now))
                .collect(),
        }
    }

    fn form_lines(&self, steps: &Steps, context: &Context, now: Now) -> Vec<Line> {
        let mut lines = second::glass_lines(self);
        lines.extend(match (&self.plan, self.second.request()) {
            (Some(plan), _) if self.way == PlanGoal::BreakGlass => {
                vec![expiry(plan, now), Line::empty()]
            }
            (Some(plan), _) => short_plan(plan, now),
            (None, request) => request.map(short_request).unwrap_or_default(),
        });
        if let Some(phrase) = self.phrase().filter(|_| steps.phase == Phase::Phrase) {
            let (verb, does) = if self.way == PlanGoal::Approve {
                ("approve", "approves")
            } else {
                ("run", "runs")
            };
            let asks = format!(
                "To {verb} the plan, type the environment, scope, key's end and any amount:"
            );
            lines.extend(steps.phrase_lines(
                &asks,
                (phrase, marked(phrase.shown(), self)),
                does,
                now,
            ));
            return lines;
        }
        lines.extend(steps.form.lines(context));
        let does = if self.way == PlanGoal::Refuse {
            " refuses the request."
        } else {
            " withdraws the request."
        };
        lines.extend(self.answers.map(|_| {
            Line::new(Role::Key, "Enter")
                .then(does)
                .then(" There is no further confirmation.")
        }));
        lines
    }

    /// Returns the result and the next steps. The state of a retry request comes right below the
    /// headline.
    fn result(
        &self,
        request: Request,
        finished: &Finished,
        world: &World,
        width: usize,
        now: Now,
    ) -> Vec<Line> {
        let context = &world.setup.context;
        let is_stored = decision::is_promised(&self.promises);
        let title = if is_stored {
            "The decision is stored"
        } else {
            decision::title(world, &self.id, request)
        };
        let mut lines = result::lines(
            (self.way, request),
            title,
            finished,
            &self.promises,
            &context.environment,
            width,
        );
        if let Some(made) = self.requested_retry(&finished.outcome) {
            lines.splice(
                1..1,
                retry_text::made_lines(world, &self.id, made.after, width, now),
            );
        }
        if matches!(finished.outcome, Outcome::Done { .. }) {
            let asked = world
                .records
                .get(&self.id)
                .and_then(|facts| newest_of(facts, context));
            lines.extend(second::next_lines(self.way, asked));
            if self.way == PlanGoal::Ask && matches!(world.setup.second, SecondOperator::Free(_)) {
                lines.push(
                    Line::new(Role::Info, " i ")
                        .then("Practising alone? Type :second to open the approver's console."),
                );
            }
        }
        lines
    }
}

fn plan_lines(
    plan: &Plan,
    standing: &ApprovalProgress,
    own_step: Vec<Line>,
    now: Now,
) -> Vec<Line> {
    let mut lines = second::standing_lines(standing);
    lines.extend(describe_plan(plan.hash(), plan.promises(), plan.wording()));
    lines.extend(own_step);
    lines.push(Line::empty());
    lines.extend(second::onward_lines(plan, standing, now));
    lines
}

/// Describes a plan: what will happen, what will not, and what it relies on.
pub fn describe_plan(hash: &PlanHash, promises: &[PlanLine], wording: &Wording) -> Vec<Line> {
    let mut lines = vec![
        Line::new(Role::Heading, "WHAT WILL HAPPEN, IN ORDER")
            .and(Role::Dim, format!("    plan {}", hash.short())),
    ];
    for (place, promise) in promises.iter().enumerate() {
        lines.push(Line::plain(format!(
            " {}  {}",
            place.saturating_add(1),
            promise.asked()
        )));
    }
    lines.push(Line::empty());
    lines.push(row(WILL_NOT_HAPPEN, &wording.will_not));
    lines.push(row("RELIES ON", wording.relies_on.join(" · ")));
    lines.push(row("CANNOT BE UNDONE", &wording.cannot_undo));
    lines.push(row("IF A STEP FAILS", &wording.if_it_fails));
    lines
}

/// Summarises the request above the approver's form.
fn short_request(request: &ApprovalRequest) -> Vec<Line> {
    let money = request
        .money
        .as_ref()
        .map_or_else(|| "an unknown amount".to_owned(), ToString::to_string);
    let asked: Vec<String> = request
        .plan
        .iter()
        .flat_map(|plan| plan.promises.iter().map(PlanLine::asked))
        .collect();
    vec![
        Line::new(Role::Dim, format!("{} ", request.number)).then(format!(
            "{} requests: {} {money}, record {}.",
            request.operator, request.action, request.id
        )),
        Line::new(Role::Dim, format!("plan {}: ", request.plan_hash.short()))
            .then(asked.join("; ")),
        Line::empty(),
    ]
}

pub fn expiry(plan: &Plan, now: Now) -> Line {
    let left = until(plan.expires_at(), now.0);
    let line = Line::plain(format!("Plan expires in {}. ", format_duration(left)));
    line.and(Role::Dim, "If the record changes, the plan is refused.")
}

/// Summarises the plan above a form.
fn short_plan(plan: &Plan, now: Now) -> Vec<Line> {
    let asked: Vec<String> = plan
        .promises()
        .iter()
        .map(guard::plan_line::PlanLine::asked)
        .collect();
    vec![
        Line::new(Role::Dim, format!("plan {}: ", plan.hash().short())).then(asked.join("; ")),
        expiry(plan, now),
        Line::empty(),
    ]
}

/// Returns the phrase with the end of the key highlighted, because that part needs the most care.
fn marked(wanted: &str, one: &One) -> Line {
    let hash = one
        .plan
        .as_ref()
        .map(Plan::hash)
        .or_else(|| one.second.request().map(|request| &request.plan_hash));
    let tail = one
        .id
        .key
        .tail()
        .or_else(|| hash.map(PlanHash::short))
        .unwrap_or_default();
    let needle = format!(" {tail}");
    match wanted.rsplit_once(&needle) {
        Some((before, after)) => Line::new(Role::Phrase, format!("   {before} "))
            .and(Role::Read, tail)
            .and(Role::Phrase, after.to_owned()),
        None => Line::new(Role::Phrase, format!("   {wanted}")),
    }
}
