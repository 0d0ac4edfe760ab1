//! Lets a person say how a step is written where its rows cannot be learned: in SQL, or with a command.

use discover::Candidate;
use discover::write::finish::Trial;
use rehearsal::history::RehearsedRecoveryStep::{self, Adopt, Fail};

use super::{Chooser, Off};
use crate::cli::init::ask::typed::parse_command;
use crate::cli::init::review::editor;
use crate::cli::init::show::print_wrapped;

const WAYS: [(&str, &str); 2] = [
    (
        "sql",
        "write the statements in your editor, starting from a draft",
    ),
    ("command", "run a program of yours that does it"),
];

impl Chooser<'_, '_, '_, '_> {
    /// `why` is what keeps the rows from being used. Without a person, or without an answer, that stays the result.
    pub(super) async fn ask_for_own_way(
        &mut self,
        step: RehearsedRecoveryStep,
        why: Off,
    ) -> Result<(), Off> {
        let Some(answers) = &mut self.answers else {
            return Err(why);
        };
        let outcome = match step {
            Adopt => "paid",
            Fail => "failed",
        };
        let question = format!(
            "A resume cannot mark a payment as {outcome} yet, because {}. How should it write one?",
            why.reason()
        );
        let ways = WAYS.map(|(way, meaning)| Candidate::new(way, meaning));
        match answers
            .pick(&question, &ways, |_| false, self.out)
            .as_deref()
        {
            Some("sql") => Box::pin(self.edit_sql(step)).await,
            Some(_) => Box::pin(self.ask_for_command(step, outcome)).await,
            None => Err(why),
        }
    }

    async fn edit_sql(&mut self, step: RehearsedRecoveryStep) -> Result<(), Off> {
        let footprint = self.rehearsal.footprint.clone().unwrap_or_default();
        let (schema, variable) = (self.draft.schema.clone(), self.draft.setup.variable);
        let mut text = (self.whole).section_to_edit(step, &schema, &self.draft.found, &footprint);
        loop {
            let saved =
                editor::edit(&text, variable).map_err(|failure| Off::NotLearned(failure.why));
            let tried = match saved {
                Ok(saved) => {
                    text = saved;
                    Box::pin(self.rehearse(&Trial::section(&schema, step, &text), step)).await
                }
                Err(off) => Err(off),
            };
            let (Err(off), Some(answers)) = (&tried, &mut self.answers) else {
                return tried;
            };
            print_wrapped(
                "",
                &format!(
                    "That was not turned on, because {}.",
                    off.reason().trim_end_matches('.')
                ),
                self.out,
            );
            if answers.confirm("Edit it again?", "yes", self.out) != Some(true) {
                self.out
                    .print_lines(&format!("\nThis section is not saved:\n\n{text}"));
                return tried;
            }
        }
    }

    async fn ask_for_command(
        &mut self,
        step: RehearsedRecoveryStep,
        outcome: &str,
    ) -> Result<(), Off> {
        let config = self.config()?;
        let question = format!(
            "Which command marks a payment as {outcome}? Name the payment with placeholders, as in bin/finish {{payment}}{}.",
            if step == Adopt { " {ref}" } else { "" }
        );
        let draft = &*self.draft;
        let parse = |reply: &str| {
            if !reply.contains('{') {
                return Err("The command has to name its payment, as with {payment}.".to_owned());
            }
            let trial = Trial::command(&draft.schema, step, parse_command(reply)?);
            match draft.setup.describe_mistakes(&trial.rehearsal(&config)?) {
                Some(mistakes) => Err(format!("{mistakes}.")),
                None => Ok(trial),
            }
        };
        let answers = self.answers.as_mut();
        let trial = answers.and_then(|answers| answers.ask_optional(&question, self.out, parse));
        Box::pin(self.rehearse(&trial.ok_or(Off::NotChosen)?, step)).await
    }
}
