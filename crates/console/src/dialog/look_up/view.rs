//! Draws the pages of a look-up of several payments.

use std::collections::BTreeMap;

use super::{GroupLookUp, LookUpRow, MOST_LOOK_UPS, money_of};
use crate::dialog::steps::{Phase, Steps, Wish};
use crate::ui::{Line, Role};
use crate::world::World;
use payments::ids::RecordId;
use payments::money::{Money, Totals};

impl GroupLookUp {
    /// Returns the title, the role of the frame, and the names of the steps.
    pub(in crate::dialog) fn outline(&self) -> (String, Role, &'static [&'static str]) {
        let title = format!("Look up {} at the provider ·", self.ids.len());
        (title, Role::Dialog, &["Plan", "Result"])
    }

    pub(in crate::dialog) fn page(&self, steps: &Steps, world: &World) -> Vec<Line> {
        match steps.phase {
            Phase::Plan => self.plan(world),
            Phase::Acting => self.running(steps.wish),
            Phase::Result => self.result(),
            _ => Vec::new(),
        }
    }

    fn plan(&self, world: &World) -> Vec<Line> {
        let amounts: Vec<_> = self.ids.iter().map(|id| money_of(world, id)).collect();
        let noun = if amounts.len() == 1 {
            "record"
        } else {
            "records"
        };
        let summary = format!("{} {noun}, {}", amounts.len(), total(&amounts));
        let mut lines = vec![
            Line::new(Role::Dim, "TOTAL  ").and(Role::Heading, summary),
            Line::new(Role::Key, "Enter").then(" looks up all these records. This is read-only."),
        ];
        lines.extend(self.left_out_line());
        lines.push(Line::empty());
        for (id, money) in self.ids.iter().zip(&amounts) {
            lines.push(Line::plain("   ").then(payment(id, money.as_ref())));
        }
        lines
    }

    fn left_out_line(&self) -> Option<Line> {
        let count = self.left_out;
        let text =
            format!(" ! {count} are LEFT OUT, because one run looks up at most {MOST_LOOK_UPS}.");
        (count > 0).then(|| Line::new(Role::Caution, text))
    }

    fn running(&self, wish: Wish) -> Vec<Line> {
        let (role, note) = match wish {
            Wish::GoOn => (
                Role::Dim,
                "No payment is changed. Esc stops after the current batch.",
            ),
            Wish::Stop => (
                Role::Caution,
                " ! The run stops after this batch. Press Esc again to quit.",
            ),
            Wish::Leave => (
                Role::Caution,
                " ! Quit the console? Press Esc to stay or Q to quit.",
            ),
        };
        let mut lines = vec![
            Line::plain("Asking the provider about each payment."),
            Line::new(Role::Info, self.progress.to_string()),
            Line::new(role, note),
            Line::empty(),
        ];
        lines.extend(self.tally());
        lines
    }

    fn result(&self) -> Vec<Line> {
        let (answered, failed): (Vec<_>, Vec<_>) =
            self.rows.iter().partition(|row| row.response.is_ok());
        let count = format!("{} of {}", answered.len(), self.ids.len());
        let headline = if answered.len() == self.ids.len() {
            Line::new(Role::Good, format!("ok DONE  {count}."))
        } else if self.rows.len() == self.ids.len() {
            Line::new(Role::Caution, format!(" ! {count} got a response."))
        } else {
            Line::new(Role::Caution, format!(" ! STOPPED. {count} done."))
        };
        let mut lines = vec![headline.then(" Nothing was charged and no state was changed.")];
        lines.extend(
            self.failure
                .iter()
                .map(|why| Line::new(Role::Unknown, format!(" ? {why}"))),
        );
        lines.extend(self.left_out_line());
        lines.extend(self.tally());
        lines.push(Line::empty());
        lines.extend(failed.into_iter().chain(answered).map(result_line));
        let next = "Press Enter to close. Tabs 2, 3 and 7 show each record's next step under NEXT.";
        lines.extend([Line::empty(), Line::new(Role::Dim, next)]);
        lines
    }

    /// Returns one line for each kind of response, with the count and the total amount.
    fn tally(&self) -> impl Iterator<Item = Line> {
        let mut amounts: BTreeMap<&str, Vec<Option<Money>>> = BTreeMap::new();
        for row in &self.rows {
            if let Ok(evidence) = &row.response {
                amounts
                    .entry(evidence.outcome.as_str())
                    .or_default()
                    .push(row.money.clone());
            }
        }
        amounts.into_iter().map(|(response, amounts)| {
            Line::new(
                Role::Heading,
                format!("{:>5} {response:<16} ", amounts.len()),
            )
            .then(total(&amounts))
        })
    }
}

fn result_line(row: &LookUpRow) -> Line {
    let (sign, role, response) = match &row.response {
        Ok(evidence) => {
            let storage = evidence.id.map_or(" (NOT STORED)", |_| "");
            (
                "ok ",
                Role::Good,
                format!("{}{storage}", evidence.outcome.as_str()),
            )
        }
        Err(why) => (" ? ", Role::Unknown, why.clone()),
    };
    Line::new(role, sign)
        .then(payment(&row.id, row.money.as_ref()))
        .and(role, format!("  {response}"))
}

fn payment(id: &RecordId, money: Option<&Money>) -> String {
    money.map_or_else(|| id.to_string(), |money| format!("{id}  {money}"))
}

/// Formats the sum in each currency, and says how many amounts it leaves out.
fn total(amounts: &[Option<Money>]) -> String {
    let sum: Totals = amounts.iter().flatten().cloned().collect();
    match amounts.iter().filter(|money| money.is_none()).count() {
        0 => sum.to_string(),
        _ if sum.is_empty() => "amounts are not stored".to_owned(),
        count => format!("{sum} and {count} whose amount is NOT KNOWN"),
    }
}
