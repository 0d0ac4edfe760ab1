//! Draws the pages of a plan for many payments.

use super::{Group, Job};
use crate::dialog::setup_notes;
use crate::dialog::steps::{Phase, Steps, Wish, row};
use crate::texts::WILL_NOT_HAPPEN;
use crate::ui::{Line, Role};
use crate::world::{SecondOperator, World};
use guard::saved_plan::{PlanId, Review, SavedPlan, Status, Subtotal, Summary, Verdict};
use payments::time::{Now, clock, format_duration, until};

/// The number of problems that are named. The others are only counted.
const NAMED: usize = 50;

impl Group {
    /// Returns the title, the role of the frame, and the names of the steps.
    pub(in crate::dialog) fn outline(&self) -> (String, Role, &'static [&'static str]) {
        let (title, names): (String, &[&str]) = match &self.job {
            Job::Finish { .. } if self.needs_approval() => (
                "Resume payments".to_owned(),
                &["Plan", "Reason", "Type to confirm", "Approval", "Result"],
            ),
            Job::Finish { .. } => (
                "Resume payments".to_owned(),
                &["Plan", "Reason", "Type to confirm", "Result"],
            ),
            Job::Decide {
                id,
                verdict: Verdict::Approve,
                ..
            } => (
                format!("Approve plan {id}"),
                &["Request", "Type to confirm", "Result"],
            ),
            Job::Decide {
                id,
                verdict: Verdict::Refuse,
                ..
            } => (
                format!("Refuse plan {id}"),
                &["Request", "Reason", "Result"],
            ),
            Job::Decide {
                id,
                verdict: Verdict::Withdraw,
                ..
            } => (
                format!("Withdraw plan {id}"),
                &["Request", "Reason", "Result"],
            ),
        };
        (format!("{title} ·"), Role::Dialog, names)
    }

    pub(in crate::dialog) fn page(&self, steps: &Steps, world: &World, now: Now) -> Vec<Line> {
        match (&steps.phase, &self.job, &self.phrase) {
            (Phase::Preparing, Job::Finish { .. }, _) => vec![
                Line::plain("Asking the provider about each payment."),
                Line::new(Role::Info, self.progress.to_string()),
                Line::new(Role::Dim, "No payment is changed. Esc cancels."),
            ],
            (Phase::Preparing, Job::Decide { .. }, _) => {
                vec![Line::plain("Reading the approval requests.")]
            }
            (
                Phase::Plan,
                Job::Finish {
                    plan: Some(plan),
                    gaps,
                    ..
                },
                _,
            ) => [plan_page(plan, gaps, now), setup_notes::lines(world)].concat(),
            (
                Phase::Plan,
                Job::Decide {
                    id,
                    review: Some(review),
                    ..
                },
                _,
            ) => [review_page(id, review), setup_notes::lines(world)].concat(),
            (Phase::Reason, ..) => [self.totals(), steps.form.lines(&world.setup.context)].concat(),
            (Phase::Phrase, _, Some(phrase)) => {
                let does = if self.is_review() {
                    "approves"
                } else if self.needs_approval() {
                    "asks an approver for"
                } else {
                    "starts"
                };
                let shown = Line::new(Role::Phrase, format!("   {}", phrase.shown()));
                let asks =
                    "To confirm, type the environment, the number of payments and the totals:";
                [
                    self.totals(),
                    steps.phrase_lines(asks, (phrase, shown), does, now).into(),
                ]
                .concat()
            }
            (Phase::Acting, ..) => self.running(steps.wish),
            (Phase::Awaiting, ..) => self.awaiting_page(world),
            (Phase::Result, ..) => self.result(world),
            _ => Vec::new(),
        }
    }

    /// Returns the totals that stand above a form.
    fn totals(&self) -> Vec<Line> {
        let subtotals = match &self.job {
            Job::Finish { plan, .. } => plan.as_ref().map(|plan| plan.summary().planned.clone()),
            Job::Decide { review, .. } => review.as_ref().map(Review::subtotals),
        };
        let mut lines = rows(&subtotals.unwrap_or_default());
        lines.push(Line::empty());
        lines
    }

    /// Returns the line that the operator sends to an approver.
    pub(super) fn message_for_approver(&self, world: &World) -> Option<String> {
        let (awaiting, plan) = (self.awaiting.as_ref()?, self.plan()?);
        let (count, money) = plan.summary().total();
        let payments = if count == 1 { "payment" } else { "payments" };
        Some(format!(
            "Please approve my plan to resume {count} {payments} ({money}) on {}, {}. Open \
             `unstuck --act` and press Enter, or run `unstuck resume --approve {} --act`.",
            world.setup.context.environment.name,
            awaiting.input.ticket.trim(),
            awaiting.id
        ))
    }

    fn awaiting_page(&self, world: &World) -> Vec<Line> {
        let Some((awaiting, message)) =
            self.awaiting.as_ref().zip(self.message_for_approver(world))
        else {
            return Vec::new();
        };
        let approver = awaiting.approved().find_map(|one| one.decided_by.as_ref());
        let until = awaiting.requests().map(|one| one.expires_at).min();
        let status = match (approver, until) {
            (Some(approver), _) => format!(
                "{approver} has approved {} of {}.",
                awaiting.approved().count(),
                awaiting.requests().count()
            ),
            (None, Some(until)) => format!("The request is open until {}.", clock(until)),
            (None, None) => String::new(),
        };
        let mut lines = vec![
            Line::new(Role::Write, " WAITING FOR AN APPROVER ").then(format!("  {status}")),
            Line::empty(),
            Line::plain("Send this to an approver (")
                .and(Role::Key, "y")
                .then(" copies it):"),
            Line::empty(),
            Line::new(Role::Heading, format!("   {message}")),
            Line::empty(),
            Line::plain("Leave this console open. The run starts when the approval arrives."),
        ];
        if matches!(world.setup.second, SecondOperator::Free(_)) {
            let practice =
                " i Practising alone? Press q, and type :second to open the approver's console.";
            lines.push(Line::new(Role::Info, practice));
        }
        lines
    }

    fn activity(&self) -> &'static str {
        match &self.job {
            Job::Finish { .. } if self.is_requesting() => " SENDING THE REQUEST ",
            Job::Decide {
                verdict: Verdict::Approve,
                ..
            } => " APPROVING ",
            Job::Finish { .. } | Job::Decide { .. } => " RUNNING ",
        }
    }

    fn running(&self, wish: Wish) -> Vec<Line> {
        let note = match wish {
            Wish::GoOn => Line::new(
                Role::Dim,
                "Esc stops after the current batch. Nothing that was sent is undone.",
            ),
            Wish::Stop => Line::new(
                Role::Caution,
                " ! The run stops after this batch. Press Esc again to quit.",
            ),
            Wish::Leave => Line::new(
                Role::Caution,
                " ! Quit the console? This batch ends first, and the other payments stay as they are. Press Esc to stay or Q to quit.",
            ),
        };
        let bar = Line::new(Role::Write, self.activity()).then(format!("  {}", self.progress));
        let has_problems = self.counts().keys().any(|status| status.needs_attention());
        let tally = self.tally().into_iter().filter(|_| has_problems);
        [bar, note].into_iter().chain(tally).collect()
    }

    fn tally(&self) -> Vec<Line> {
        let counts = self.counts().into_iter();
        counts
            .map(|(status, count)| {
                Line::new(Role::Heading, format!("{count:>6}  ")).and(role(status), status.label())
            })
            .collect()
    }

    fn result(&self, world: &World) -> Vec<Line> {
        let counts = self.counts();
        let is_complete = self.results.len() == self.progress.all;
        let mut lines = vec![match &self.failure {
            Some(why) => Line::new(
                Role::Unknown,
                format!(" ? The run ended early: {why} The audit log (tab 8) shows what was done."),
            ),
            None if is_complete && counts.keys().eq([&Status::Done]) => {
                Line::new(Role::Good, "ok DONE. ")
                    .then("Every payment was changed and then verified.")
            }
            None if is_complete && counts.keys().eq([&Status::Approved]) => {
                Line::new(Role::Good, "ok APPROVED. ").then("You have nothing more to do.")
            }
            None if counts.contains_key(&Status::Withdrawn) => {
                Line::new(Role::Heading, "The request is withdrawn.")
            }
            None if is_complete && !counts.contains_key(&Status::NotAttempted) => {
                Line::new(Role::Heading, "The run has ended.")
            }
            None => Line::new(
                Role::Caution,
                " ! The run stopped. Press n to continue with the rest.",
            ),
        }];
        lines.extend(self.tally());
        let next = if counts.contains_key(&Status::Approved) && self.is_review() {
            Some("The run starts by itself in the console of the plan's author.")
        } else if counts.contains_key(&Status::Done) {
            Some("Press e to write the incident report, or Enter to see what is left.")
        } else {
            None
        };
        lines.extend(next.map(|next| Line::new(Role::Info, format!(" i {next}"))));
        let not_attempted = self
            .results
            .iter()
            .find(|report| report.result.status == Status::NotAttempted);
        lines.extend(
            not_attempted.map(|report| Line::plain(format!("   {}", report.result.detail))),
        );
        let mut problems: Vec<_> = self
            .results
            .iter()
            .filter(|report| report.result.status.needs_attention())
            .collect();
        problems.sort_by_key(|report| !report.result.status.stops_the_run());
        let problems = problems.iter().map(|report| {
            format!(
                "{}  {}: {}",
                world.name_of(&report.id),
                report.result.status.label(),
                report.result.detail
            )
        });
        lines.extend(named(&problems.collect::<Vec<_>>(), Role::Normal));
        lines
    }
}

fn role(status: Status) -> Role {
    match status {
        Status::Done | Status::Approved => Role::Good,
        Status::WaitingForService
        | Status::AwaitingApproval
        | Status::Refused
        | Status::Withdrawn => Role::Info,
        Status::Skipped | Status::NotAttempted => Role::Caution,
        Status::CommandFailed | Status::Contradicted => Role::Critical,
        Status::NotKnown => Role::Unknown,
    }
}

fn rows(subtotals: &[Subtotal]) -> Vec<Line> {
    subtotals
        .iter()
        .map(|subtotal| Line::new(Role::Heading, subtotal.row()))
        .collect()
}

/// Lists the first of these sentences, and counts the others.
fn named(sentences: &[String], role: Role) -> Vec<Line> {
    let mut lines: Vec<Line> = sentences
        .iter()
        .take(NAMED)
        .map(|sentence| Line::new(role, format!("   {sentence}")))
        .collect();
    if sentences.len() > NAMED {
        lines.push(Line::new(
            Role::Dim,
            format!("   and {} more", sentences.len() - NAMED),
        ));
    }
    lines
}

fn exceptions(summary: &Summary) -> Vec<Line> {
    let heading = summary
        .exceptions
        .first()
        .map(|_| Line::new(Role::Caution, "NOT PART OF THE PLAN"));
    let rows = summary
        .exceptions
        .iter()
        .map(|subtotal| Line::plain(subtotal.row()));
    heading.into_iter().chain(rows).collect()
}

fn examples(summary: &Summary) -> Vec<Line> {
    let examples: Vec<String> = summary
        .exceptions
        .iter()
        .flat_map(|subtotal| subtotal.examples.clone())
        .collect();
    if examples.is_empty() {
        return Vec::new();
    }
    [
        vec![
            Line::empty(),
            Line::new(Role::Heading, "WHY SOME ARE LEFT OUT"),
        ],
        named(&examples, Role::Dim),
    ]
    .concat()
}

fn approval_rows(reasons: &[String]) -> impl Iterator<Item = Line> {
    reasons.iter().map(|why| row("NEEDS APPROVAL", why))
}

fn plan_page(plan: &SavedPlan, gaps: &[String], now: Now) -> Vec<Line> {
    let summary = plan.summary();
    let mut lines = vec![if plan.steps().is_empty() {
        Line::new(
            Role::Caution,
            " ! None of these payments can be marked as paid or as failed now.",
        )
    } else {
        Line::new(Role::Heading, "WHAT WILL HAPPEN").and(
            Role::Dim,
            format!(
                "   start within {}",
                format_duration(until(plan.expires_at(), now.0))
            ),
        )
    }];
    lines.extend(rows(&summary.planned));
    lines.extend(exceptions(summary));
    if !gaps.is_empty() {
        lines.push(Line::new(
            Role::Unknown,
            format!(
                " ? {} could not be read or looked up. See below.",
                gaps.len()
            ),
        ));
    }
    if !plan.steps().is_empty() {
        lines.push(Line::empty());
        lines.extend(approval_rows(&summary.reasons_for_approval));
        lines.extend(summary.command.iter().map(|command| {
            row(
                "YOUR COMMAND",
                format!("runs for each, starting with: {command}"),
            )
        }));
        lines.extend([
            row(
                "EACH PAYMENT",
                "is looked up again, locked, logged and verified",
            ),
            row("THE FIRST", "runs alone and is checked against the rules"),
            row(
                "THE RUN STOPS ON",
                "a change that cannot be verified, or Esc",
            ),
            row(WILL_NOT_HAPPEN, "no charge, no refund, nothing deleted"),
            row(
                "CANNOT BE UNDONE",
                "a resumed payment stays as it is marked",
            ),
        ]);
    }
    lines.extend(examples(summary));
    lines.extend(named(gaps, Role::Unknown));
    lines
}

fn review_page(id: &PlanId, review: &Review) -> Vec<Line> {
    let Some(first) = review.requests.first() else {
        return vec![Line::plain(
            "This plan has no approval requests from the last day.",
        )];
    };
    let mut lines = vec![
        row(
            "REQUESTED BY",
            format!(
                "{} (database role {}), ticket {}",
                first.operator,
                first.session_user,
                first.ticket.as_deref().unwrap_or("none")
            ),
        ),
        row("REASON", id.untagged(&first.reason)),
    ];
    lines.extend(approval_rows(&review.reasons_for_approval()));
    lines.push(Line::empty());
    if let Some(missing) = review.missing() {
        let text = format!(" ! {missing} payments of this plan have no request yet.");
        lines.push(Line::new(Role::Caution, text));
    }
    if review.waiting().next().is_some() {
        lines.push(Line::new(Role::Heading, "WHAT WILL HAPPEN").and(
            Role::Dim,
            "   approving reads each charge at the provider again",
        ));
        lines.extend(rows(&review.subtotals()));
    } else {
        lines.push(row(
            "STATE",
            format!("nothing is waiting; {}", first.outcome_text()),
        ));
    }
    lines.extend(review.command().map(|command| {
        row(
            "A COMMAND",
            format!("runs for each, starting with: {command}"),
        )
    }));
    if let Some(stated) = review.stated() {
        if stated.planned != review.subtotals() {
            lines.push(
                Line::new(Role::Heading, "THE WHOLE PLAN")
                    .and(Role::Dim, "   as its author saw it"),
            );
            let planned = stated.planned.iter();
            lines.extend(planned.map(|subtotal| Line::plain(subtotal.row())));
        }
        lines.extend(exceptions(stated));
        lines.extend(examples(stated));
    }
    lines
}
