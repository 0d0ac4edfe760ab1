//! The result of planning. A terminal gets the plan first, and a pipe gets each payment first.

use super::plan::PlanSaveOutcome;
use super::progress::MAX_PAYMENTS_PRINTED_SINGLY;
use document::{Count, Document, Text, Tone, plan};
use guard::approval::ApprovalRequirement;
use guard::plan_line::PlanLine;
use guard::saved_plan::{LeftOut, PlanSummary, ProposedRecoveryStep, WebhookNotes};
use payments::environment::{Environment, EnvironmentKind};
use payments::time::{Instant, format_time_dated_unless_today};

/// Explains the released name `adopt`. Text output that shows the name prints this once.
pub const MARK_AS_PAID_EXPLANATION: &str =
    "adopt: mark the payment as paid, using the charge that the provider already has.";

pub struct PlanPage<'a> {
    pub proposals: &'a [ProposedRecoveryStep],
    pub left_out: &'a LeftOut,
    /// The number of open payments that were not asked about, because they are known to have no money.
    pub unpaid: usize,
    pub saved: &'a PlanSaveOutcome,
    pub environment: &'a Environment,
    pub now: Instant,
}

impl PlanPage<'_> {
    /// `add_caveats` adds what the plan does not cover, which a pipe gets first.
    pub fn build(&self, add_caveats: impl FnOnce(&mut Document)) -> Document {
        let summary = PlanSummary {
            left_out: self.left_out.clone(),
            ..PlanSummary::from_proposals(self.proposals)
        };
        let webhooks = WebhookNotes::of(self.proposals);
        let mut page = Document::default();
        plan::add_retry_preface(&mut page, &summary.effects);
        page.summary(|page| self.add_overview(page, &summary));
        add_caveats(&mut page);
        page.details(|page| self.add_payments(page, &summary));
        if self.is_large() {
            plan::add_events_to_send(&mut page, &webhooks);
        }
        plan::add_unwanted_events(&mut page, &webhooks);
        page.add_blank_line();
        if !self.is_large() && self.proposals.iter().any(|step| step.step.marks_paid()) {
            page.details(|page| page.add_paragraph(MARK_AS_PAID_EXPLANATION));
        }
        self.add_next_step(&mut page, &summary);
        page
    }

    fn is_large(&self) -> bool {
        self.proposals.len() > MAX_PAYMENTS_PRINTED_SINGLY
    }

    fn add_overview(&self, page: &mut Document, summary: &PlanSummary) {
        page.add_title(self.title());
        if let [only] = self.proposals {
            page.add_count(Count {
                count: 1,
                label: plan::step_label(&only.step.in_plan()),
                money: only.record.money.iter().map(ToString::to_string).collect(),
                hint: order_name(only)
                    .unwrap_or_else(|| only.record.id.to_string())
                    .into(),
            });
            for text in explain(only) {
                page.add_remark(text);
            }
        } else {
            let (planned, _) = summary.planned_count_and_amount();
            let approval = match summary.needing_approval {
                0 => String::new(),
                all if all == planned => "needs an approver".to_owned(),
                some => format!("{some} of {planned} need an approver"),
            };
            plan::add_steps(
                page,
                &summary.planned,
                &Text::toned(Tone::Caution, approval),
            );
            self.add_effects(page, summary);
        }
        plan::add_consequences(page, summary);
        if self.proposals.len() > 1 || !self.left_out.purchases.is_empty() {
            plan::add_left_out(page, summary);
            plan::add_reasons_left_out(page, summary);
        }
        if self.unpaid > 0 {
            let text = format!("{} unpaid checkouts are left alone.", self.unpaid);
            page.add_remark(Text::faint(text));
        }
    }

    fn title(&self) -> Text {
        let tone = match self.environment.kind {
            EnvironmentKind::Production => Tone::Critical,
            EnvironmentKind::Staging => Tone::Caution,
            EnvironmentKind::Development | EnvironmentKind::Demo => Tone::Plain,
        };
        let place = Text::from(" for ") + Text::badge(tone, self.environment.banner_text());
        let PlanSaveOutcome::Plan { id, expires_at } = self.saved else {
            return Text::strong(Tone::Plain, "No plan") + place;
        };
        let until = format_time_dated_unless_today(*expires_at, self.now);
        let expiry = Text::faint(format!("  expires at {until}"));
        Text::strong(Tone::Plain, format!("Plan {id}")) + place + expiry
    }

    fn add_effects(&self, page: &mut Document, summary: &PlanSummary) {
        plan::add_effects(page, summary);
        if let Some(risk) = self.risk() {
            let warning = Text::toned(Tone::Caution, risk.description());
            page.add_note("Warning", [warning]);
        }
    }

    /// Returns the first effect with which the team's own code may move money.
    fn risk(&self) -> Option<&PlanLine> {
        let steps = self.proposals.iter().flat_map(|proposal| &proposal.planned);
        steps.flat_map(|step| &step.promises).find(|line| {
            matches!(
                line,
                PlanLine::RetryRequested { .. }
                    | PlanLine::RetryByCommand { .. }
                    | PlanLine::ApplicationMayRefund
            )
        })
    }

    fn add_payments(&self, page: &mut Document, summary: &PlanSummary) {
        let mut unexplained = summary.clone();
        if self.is_large() {
            page.add_paragraph(format!(
                "{} payments were looked up. Add --json to list each one.",
                self.proposals.len()
            ));
        } else {
            unexplained.exceptions.clear();
            for proposal in self.proposals {
                let (step, record) = (proposal.step.in_plan(), &proposal.record);
                let mut head = vec![format!("{:<9}", step.as_str()), record.id.to_string()];
                head.extend(record.money.as_ref().map(ToString::to_string));
                head.extend(order_name(proposal));
                page.add_paragraph(Text::strong(Tone::Plain, head.join("  ")));
                for text in explain(proposal) {
                    page.add_item("    ", text);
                }
            }
        }
        plan::add_left_out(page, &unexplained);
        plan::add_reasons_left_out(page, &unexplained);
    }

    fn add_next_step(&self, page: &mut Document, summary: &PlanSummary) {
        let (id, expires_at) = match self.saved {
            PlanSaveOutcome::Plan { id, expires_at } => (id, *expires_at),
            PlanSaveOutcome::Nothing => {
                return page.add_paragraph("No plan: none of these steps can be carried out now.");
            }
            PlanSaveOutcome::Impossible(why) => {
                page.add_paragraph(format!("No plan. {why}"));
                if self.proposals.iter().any(|step| step.instruction.is_some()) {
                    page.add_paragraph("You can carry out the step in your application without a plan, but it will not be in the audit log.");
                    page.add_paragraph("With --watch 5m, this command waits until your database shows the payment and its order as paid.");
                }
                return;
            }
        };
        page.details(|page| {
            page.add_title(format!("Plan {id} for {}:", self.environment));
            plan::add_steps(page, &summary.planned, &Text::default());
            plan::add_consequences(page, summary);
            if self.is_large() {
                self.add_effects(page, summary);
            }
            if self.is_large() && summary.needing_approval > 0 {
                page.add_remark(format!(
                    "{} of them need approval, which is given once for all.",
                    summary.needing_approval
                ));
            }
            let until = format_time_dated_unless_today(expires_at, self.now);
            page.add_paragraph(format!(
                "No payment was changed. To apply the plan, run this before {until}:"
            ));
        });
        let assurance = if self.risk().is_none() && summary.command.is_none() {
            "No payment was changed. The plan charges nobody. To apply it:"
        } else {
            "No payment was changed. To apply the plan:"
        };
        page.summary(|page| page.add_paragraph(assurance));
        let apply = format!("unstuck resume --apply {id} --act --reason TEXT --ticket TICKET");
        page.add_item("  ", Text::command(apply));
    }
}

fn order_name(proposal: &ProposedRecoveryStep) -> Option<String> {
    let id = proposal.record.order.as_ref().map(ToString::to_string);
    Some(format!("order {}", proposal.order_code.clone().or(id)?))
}

/// Returns the sentences that say what a payment's step does, or why it has none.
fn explain(proposal: &ProposedRecoveryStep) -> Vec<String> {
    let mut sentences = vec![proposal.why.clone()];
    sentences.extend(proposal.assumptions.iter().flat_map(plan::effect_sentences));
    if let Some(step) = &proposal.instruction
        && !step.sentences.is_empty()
    {
        sentences.push(format!("{}: {}", step.heading(), step.sentences.join(" ")));
    }
    if let (ApprovalRequirement::Yes(why), Some(_)) = (&proposal.approval, &proposal.planned) {
        sentences.push(format!("Needs approval. {why}"));
    }
    sentences
}
