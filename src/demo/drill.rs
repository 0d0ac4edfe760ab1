//! `unstuck demo --drill INCIDENT`: turns an incident into a lesson, and prints the debrief
//! afterwards.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::current_program_command;
use crate::cli::out::{ExitCode, Failure, Out};
use console::data::lesson::{DrillListEntry, PracticeDrillCatalogue, PracticeDrillGuide};
use console::drill::debrief;
use console::model::Model;
use demo::incident::{self, Incident};
use demo::provider::{Charge, ChargeStatus};
use demo::world::DemoEnvironment;
use document::Document;
use engine::clock;

mod lessons;

/// A debrief only counts the orders of a larger group.
const MAX_ORDERS_NAMED: usize = 5;

/// Returns the list of practice drills. If the console is started as a drill, the result includes the lesson for the
/// incident `drilled`.
pub fn build_drill_catalogue(drilled: Option<&Incident>) -> PracticeDrillCatalogue {
    let offer = |incident: &&Incident| DrillListEntry {
        name: incident.name.into(),
        sentence: incident.sentence.into(),
    };
    PracticeDrillCatalogue {
        drills: incident::ALL_INCIDENTS.iter().map(offer).collect(),
        program: current_program_command(),
        lesson: drilled.map(drill_guide_for_incident),
    }
}

/// Returns the list of drills for a console that is not running one.
pub(crate) fn available_drills() -> PracticeDrillCatalogue {
    build_drill_catalogue(None)
}

fn drill_guide_for_incident(incident: &Incident) -> PracticeDrillGuide {
    let words = |all: &[&str]| all.iter().map(|one| (*one).to_owned()).collect();
    PracticeDrillGuide {
        name: incident.name.to_owned(),
        sentence: incident.sentence.to_owned(),
        must_see: words(incident.must_see),
        should_do: words(incident.should_do),
        must_not: words(incident.must_not),
        caught_by: lessons::detecting_rules(incident.name),
        escalation: lessons::escalation(incident.name),
    }
}

/// Checks that the debrief's file does not exist, before the demo starts. Nothing is ever
/// overwritten.
pub fn check_debrief_file_is_new(file: Option<&Path>) -> Result<(), Failure> {
    let Some(file) = file else { return Ok(()) };
    if file.symlink_metadata().is_ok() {
        let name = file.display();
        let why = format!(
            "--debrief: {name} already exists and will not be overwritten. Choose another \
             name."
        );
        return Err(Failure::problem_or_refusal(why));
    }
    Ok(())
}

/// Returns the debrief of a finished drill, including the provider's actual charges. `None` if it
/// was not a drill.
pub fn build_debrief(model: &Model, world: &DemoEnvironment) -> Option<Document> {
    let provider = world.provider_control();
    let story = world.incident_records_if_ready();
    let records = story.iter().flat_map(|story| &story.records);
    let orders = records.map(|record| (&*record.order, provider.list_order_charges(&record.order)));
    debrief::debrief_page(
        model.drill.as_ref()?,
        &model.data,
        model.delete_presses,
        &describe_actual_outcomes(&orders.collect()),
        clock::now(),
    )
}

/// Returns one line for each way in which orders have ended at the provider.
fn describe_actual_outcomes(orders: &BTreeMap<&str, Vec<Charge>>) -> Vec<String> {
    let mut by_outcome: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (order, charges) in orders {
        let same = by_outcome.entry(describe_charges(charges)).or_default();
        same.push(order);
    }
    let line = |(outcome, orders): (String, Vec<&str>)| match orders.as_slice() {
        [order] => format!("1 order {outcome}: {order}"),
        few if few.len() <= MAX_ORDERS_NAMED => {
            format!("{} orders {outcome}: {}", few.len(), few.join(", "))
        }
        many => format!("{} orders {outcome}", many.len()),
    };
    by_outcome.into_iter().map(line).collect()
}

fn describe_charges(charges: &[Charge]) -> String {
    let (refunded, kept): (Vec<&Charge>, Vec<_>) = (charges.iter())
        .filter(|charge| charge.status.has_moved_or_may_move_money())
        .partition(|charge| charge.refunded > 0);
    let is_final = (kept.iter()).all(|charge| charge.status == ChargeStatus::Succeeded);
    let state = match kept.len() {
        0 if charges.is_empty() => "never charged".to_owned(),
        0 if refunded.is_empty() => "declined".to_owned(),
        0 => return "charged and refunded".to_owned(),
        1 if is_final => "charged once".to_owned(),
        1 => "with a charge that is not final".to_owned(),
        many => format!("with {many} charges, which is a double charge"),
    };
    if refunded.is_empty() {
        return state;
    }
    format!("{state}, apart from what was refunded")
}

/// Prints the debrief, and writes it as Markdown to the file if one was given.
pub fn print_debrief(page: &Document, file: Option<&PathBuf>, out: &mut Out<'_>) -> ExitCode {
    out.print_line("");
    out.print(page);
    let Some(file) = file else {
        out.print_line("To save the debrief next time, add --debrief FILE.");
        return ExitCode::Ok;
    };
    match crate::shell::export::write_new_private_file(file, &page.to_markdown()) {
        Ok(()) => {
            out.print_line(&format!("The debrief was written to {}.", file.display()));
            ExitCode::Ok
        }
        Err(error) => {
            out.print_error(&format!(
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

    #[test]
    fn every_incident_has_a_guide_in_the_drill_catalogue() {
        let practice = build_drill_catalogue(incident::ALL_INCIDENTS.first().copied());
        assert_eq!(practice.drills.len(), incident::ALL_INCIDENTS.len());
        assert_eq!(
            practice.lesson.unwrap().name,
            incident::ALL_INCIDENTS[0].name
        );
    }

    #[test]
    fn a_refunded_charge_is_no_double_charge_in_the_debrief() {
        let charge = |refunded| Charge {
            id: "ch_1".into(),
            reference: None,
            idempotency_key: None,
            order_id: "ord_1".into(),
            status: ChargeStatus::Succeeded,
            amount: 1_250,
            captured: 1_250,
            refunded,
            currency: "EUR".into(),
            created: 0,
            livemode: false,
            failure_code: None,
        };
        let orders = BTreeMap::from([
            ("ord_1", vec![charge(0), charge(1_250)]),
            ("ord_2", vec![charge(0), charge(0)]),
            ("ord_3", vec![charge(0), charge(0)]),
        ]);
        assert_eq!(
            describe_actual_outcomes(&orders),
            [
                "1 order charged once, apart from what was refunded: ord_1",
                "2 orders with 2 charges, which is a double charge: ord_2, ord_3"
            ]
        );
    }

    #[test]
    fn debrief_never_overwrites_an_existing_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("debrief.md");
        let (mut message, mut complained) = (Vec::new(), Vec::new());
        let mut out = Out::new(&mut message, &mut complained);
        assert!(check_debrief_file_is_new(Some(&file)).is_ok());
        assert_eq!(
            print_debrief(&Document::new("Debrief"), Some(&file), &mut out),
            ExitCode::Ok
        );
        assert_eq!(
            check_debrief_file_is_new(Some(&file)).unwrap_err().code,
            ExitCode::Finding
        );
        assert_eq!(
            print_debrief(&Document::new("Another"), Some(&file), &mut out),
            ExitCode::NotKnown
        );
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "# Debrief\n");
    }
}
