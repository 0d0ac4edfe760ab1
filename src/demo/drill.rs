//! `unstuck demo --drill INCIDENT`: turns an incident into a lesson, and prints the debrief
//! afterwards.

use std::path::{Path, PathBuf};

use super::program;
use crate::cli::out::{ExitCode, Failure, Out};
use console::drill::debrief;
use console::model::Model;
use console::world::lesson::{Lesson, Offer, Practice};
use demo::incident::{self, Incident, StuckRecord};
use demo::world::World;
use engine::clock;
use payments::ids::RecordId;
use payments::money::Money;

mod lessons;

/// Returns the list of drills, and the lesson for `drilled` if the console is started as a drill.
pub fn practice(drilled: Option<&Incident>) -> Practice {
    let offer = |incident: &&Incident| Offer {
        name: incident.name.into(),
        sentence: incident.sentence.into(),
    };
    Practice {
        drills: incident::ALL.iter().map(offer).collect(),
        program: program(),
        lesson: drilled.map(lesson),
    }
}

/// Returns the list of drills for a console that is not running one.
pub fn offered() -> Practice {
    practice(None)
}

fn lesson(incident: &Incident) -> Lesson {
    let words = |all: &[&str]| all.iter().map(|one| (*one).to_owned()).collect();
    let lessons::Plan { job, caught_by } = lessons::find(incident.name);
    Lesson {
        name: incident.name.to_owned(),
        sentence: incident.sentence.to_owned(),
        job,
        must_see: words(incident.must_see),
        should_do: words(incident.should_do),
        must_not: words(incident.must_not),
        caught_by,
    }
}

/// Checks that the debrief's file does not exist, before the demo starts. Nothing is ever
/// overwritten.
pub fn can_debrief(file: Option<&Path>) -> Result<(), Failure> {
    let Some(file) = file else { return Ok(()) };
    if file.symlink_metadata().is_ok() {
        let name = file.display();
        let why = format!(
            "--debrief: {name} already exists and will not be overwritten. Choose another \
             name."
        );
        return Err(Failure::finding(why));
    }
    Ok(())
}

/// Returns the debrief of a finished drill, including the provider's actual charges. `None` if it
/// was not a drill.
pub fn after(model: &Model, world: &World) -> Option<String> {
    let mut page = debrief::page(
        model.drill.as_ref()?,
        &model.world,
        model.delete_presses,
        clock::now(),
    )?;
    if let Some(story) = world.reported() {
        let truth = |record| {
            truth(
                record,
                stands(model, record),
                world.provider().charges_for_order(&record.order),
            )
        };
        page.list(
            "What really happened at the provider",
            &story.records.iter().map(truth).collect::<Vec<_>>(),
        );
    }
    Some(page.markdown())
}

/// The state of one of the incident's records when the drill ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stands {
    Stuck,
    NotAnyMore,
    NeverWas,
    NotKnown,
}

fn stands(model: &Model, record: &StuckRecord) -> Stands {
    let Some(left) = console::drill::stuck(&model.world) else {
        return Stands::NotKnown;
    };
    let id = RecordId::new(&record.scope, &record.key);
    if left.iter().any(|seen| seen.id == id) {
        Stands::Stuck
    } else if model
        .drill
        .as_ref()
        .is_some_and(|drill| drill.met.contains(&id))
    {
        Stands::NotAnyMore
    } else {
        Stands::NeverWas
    }
}

fn truth(record: &StuckRecord, stands: Stands, charges: usize) -> String {
    let StuckRecord {
        scope,
        key,
        amount,
        currency,
        ..
    } = record;
    let now = match stands {
        Stands::Stuck => "still stuck",
        Stands::NotAnyMore => "no longer stuck",
        Stands::NeverWas => "never stuck",
        Stands::NotKnown => "NOT KNOWN whether the record is still stuck",
    };
    let count = match charges {
        0 => "no successful charge".to_owned(),
        1 => "1 charge that succeeded or may still succeed".to_owned(),
        many => {
            format!("{many} charges that succeeded or may still succeed, which is a double charge")
        }
    };
    format!(
        "{scope}/{key} {}: {count}; {now}",
        Money::new(*amount, currency)
    )
}

/// Prints the debrief, and writes it to the file if one was given.
pub fn print(text: &str, file: Option<&PathBuf>, out: &mut Out<'_>) -> ExitCode {
    out.block(text);
    let Some(file) = file else {
        out.line("To save the debrief next time, add --debrief FILE.");
        return ExitCode::Ok;
    };
    match crate::shell::export::write_new(file, text) {
        Ok(()) => {
            out.line(&format!("The debrief was written to {}.", file.display()));
            ExitCode::Ok
        }
        Err(error) => {
            out.error(&format!(
                "--debrief: {} cannot be written: {error}",
                file.display()
            ));
            ExitCode::NotKnown
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use console::world::lesson::Job;

    #[test]
    fn every_incident_is_a_lesson_and_on_the_list() {
        let practice = practice(incident::ALL.first().copied());
        assert_eq!(practice.drills.len(), incident::ALL.len());
        assert_eq!(practice.lesson.unwrap().name, incident::ALL[0].name);
        for incident in incident::ALL {
            let lesson = lesson(incident);
            assert!(
                lesson.job == Job::Understand || !lesson.should_do.is_empty(),
                "{}",
                incident.name
            );
        }
    }

    #[test]
    fn charges_are_counted_and_what_is_not_known_is_never_called_done() {
        let record = StuckRecord {
            scope: "shop".into(),
            key: "k1".into(),
            order: "ord_1".into(),
            amount: 1_250,
            currency: "EUR",
            truth: demo::incident::Truth::Charged,
        };
        let message = truth(&record, Stands::Stuck, 1);
        assert_eq!(
            message,
            "shop/k1 EUR 12.50: 1 charge that succeeded or may still succeed; still stuck"
        );
        let message = truth(&record, Stands::NotKnown, 2);
        assert!(
            message.contains("2 charges")
                && message.contains("NOT KNOWN whether the record is still stuck"),
            "{message}"
        );
    }

    #[test]
    fn a_debrief_overwrites_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("debrief.md");
        let (mut message, mut complained) = (Vec::new(), Vec::new());
        let mut out = Out::new(&mut message, &mut complained);
        assert!(can_debrief(Some(&file)).is_ok());
        assert_eq!(print("# Debrief\n", Some(&file), &mut out), ExitCode::Ok);
        assert_eq!(
            can_debrief(Some(&file)).unwrap_err().code,
            ExitCode::Finding
        );
        assert_eq!(
            print("# Another\n", Some(&file), &mut out),
            ExitCode::NotKnown
        );
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "# Debrief\n");
    }
}
