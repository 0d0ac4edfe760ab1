//! What `unstuck resume` puts around a plan: its id, each payment, and the command that applies it.

use super::plan::PlanSaveOutcome;
use document::plan::{self, MAX_PAYMENTS_DESCRIBED};
use document::{Document, Text, Tone};
use guard::saved_plan::{DraftPlan, ProposedRecoveryStep};
use payments::environment::{Environment, EnvironmentKind};
use payments::time::{Instant, format_time_dated_unless_today};

pub struct PlanPage<'a> {
    pub proposals: &'a [ProposedRecoveryStep],
    pub draft: &'a DraftPlan,
    pub saved: &'a PlanSaveOutcome,
    pub environment: &'a Environment,
    pub now: Instant,
}

impl PlanPage<'_> {
    /// `add_caveats` adds what the plan does not cover.
    pub fn build(&self, add_caveats: impl FnOnce(&mut Document)) -> Document {
        let mut page = Document::default();
        let left_out = &self.draft.plan.summary().left_out;
        match self.proposals {
            [only] if only.planned.is_none() && left_out.purchases.is_empty() => {
                page.add_title(self.title());
                plan::add_payment(&mut page, only);
            }
            _ => plan::add_plan(&mut page, self.title(), self.draft),
        }
        add_caveats(&mut page);
        if self.proposals.len() > MAX_PAYMENTS_DESCRIBED {
            page.details(|page| page.add_paragraph("Add --json to list each payment."));
        } else if self.proposals.len() > 1 {
            for proposal in self.proposals {
                page.details(|page| plan::add_payment(page, proposal));
            }
        }
        page.add_blank_line();
        self.add_next_step(&mut page);
        page
    }

    fn title(&self) -> Text {
        let tone = match self.environment.kind {
            EnvironmentKind::Production => Tone::Critical,
            EnvironmentKind::Staging => Tone::Caution,
            EnvironmentKind::Development | EnvironmentKind::Demo => Tone::Plain,
        };
        let mut place = Text::from(" for ") + Text::badge(tone, self.environment.banner_text());
        let mut planned = self.proposals.iter().filter(|step| step.planned.is_some());
        if let (Some(only), None) = (planned.next(), planned.next()) {
            place = place + format!("  {}", plan::name_of(only));
        }
        let PlanSaveOutcome::Plan { id, expires_at } = self.saved else {
            return Text::strong(Tone::Plain, "No plan") + place;
        };
        let until = format_time_dated_unless_today(*expires_at, self.now);
        let expiry = Text::faint(format!("  expires at {until}"));
        Text::strong(Tone::Plain, format!("Plan {id}")) + place + expiry
    }

    fn add_next_step(&self, page: &mut Document) {
        match self.saved {
            PlanSaveOutcome::Plan { id, .. } => {
                page.add_paragraph("No payment was changed. To apply the plan:");
                let apply =
                    format!("unstuck resume --apply {id} --act --reason TEXT --ticket TICKET");
                page.add_item("  ", Text::command(apply));
            }
            PlanSaveOutcome::Nothing => {}
            PlanSaveOutcome::Impossible(why) => {
                page.add_paragraph(format!("No plan. {why}"));
                if self.proposals.iter().any(|step| step.instruction.is_some()) {
                    page.add_paragraph("You can carry out the step in your application without a plan, but it will not be in the audit log.");
                    page.add_paragraph("With --watch 5m, this command waits until your database shows the payment and its order as paid.");
                }
            }
        }
    }
}
