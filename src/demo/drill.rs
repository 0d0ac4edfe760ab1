//! `unstuck demo --drill INCIDENT`: turns an incident into a lesson, and prints the debrief
//! afterwards.

use std::path::{Path, PathBuf};

use super::current_program_command;
use crate::cli::out::{ExitCode, Failure, Out};
use console::data::lesson::{DrillListEntry, PracticeDrillCatalogue, PracticeDrillGuide};
use console::drill::debrief;
use console::model::Model;
use demo::incident::{self, Incident, IncidentAffectedPayment};
use demo::provider::Charge;
use demo::world::DemoEnvironment;
use engine::clock;
use payments::money::Money;

mod lessons;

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
pub fn build_debrief(model: &Model, world: &DemoEnvironment) -> Option<String> {
    let mut page = debrief::debrief_page(
        model.drill.as_ref()?,
        &model.data,
        model.delete_presses,
        clock::now(),
    )?;
    if let Some(story) = world.incident_records_if_ready() {
        let provider = world.provider_control();
        let truth = |record: &IncidentAffectedPayment| {
            describe_actual_outcome(record, &provider.list_order_charges(&record.order))
        };
        page.add_list(
            "What really happened at the provider",
            &story.records.iter().map(truth).collect::<Vec<_>>(),
        );
    }
    Some(page.to_markdown())
}

fn describe_actual_outcome(record: &IncidentAffectedPayment, charges: &[Charge]) -> String {
    let (refunded, kept): (Vec<&Charge>, Vec<_>) = (charges.iter())
        .filter(|charge| charge.status.has_moved_or_may_move_money())
        .partition(|charge| charge.refunded > 0);
    let kept = match kept.len() {
        0 => "no successful charge".to_owned(),
        1 => "1 charge that succeeded or may still succeed".to_owned(),
        many => {
            format!("{many} charges that succeeded or may still succeed, which is a double charge")
        }
    };
    let refunded = match refunded.len() {
        0 => String::new(),
        count => format!(", apart from {count} refunded"),
    };
    let money = Money::new(record.amount, record.currency);
    format!("{}/{} {money}: {kept}{refunded}", record.scope, record.key)
}

/// Prints the debrief, and writes it to the file if one was given.
pub fn print_debrief(text: &str, file: Option<&PathBuf>, out: &mut Out<'_>) -> ExitCode {
    out.print_lines(text);
    let Some(file) = file else {
        out.print_line("To save the debrief next time, add --debrief FILE.");
        return ExitCode::Ok;
    };
    match crate::shell::export::write_new_private_file(file, text) {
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
    use demo::provider::ChargeStatus;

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
        let record = IncidentAffectedPayment {
            scope: "shop".into(),
            key: "k1".into(),
            order: "ord_1".into(),
            amount: 1_250,
            currency: "EUR",
            truth: demo::incident::ActualChargeOutcome::Charged,
        };
        let charge = |refunded| Charge {
            id: "ch_1".into(),
            reference: None,
            idempotency_key: None,
            order_id: record.order.clone(),
            status: ChargeStatus::Succeeded,
            amount: 1_250,
            captured: 1_250,
            refunded,
            currency: "EUR".into(),
            created: 0,
            livemode: false,
            failure_code: None,
        };
        assert_eq!(
            describe_actual_outcome(&record, &[charge(0), charge(1_250)]),
            "shop/k1 EUR 12.50: 1 charge that succeeded or may still succeed, apart from 1 refunded"
        );
        let twice = describe_actual_outcome(&record, &[charge(0), charge(0)]);
        assert!(twice.ends_with("which is a double charge"), "{twice}");
    }

    #[test]
    fn debrief_never_overwrites_an_existing_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("debrief.md");
        let (mut message, mut complained) = (Vec::new(), Vec::new());
        let mut out = Out::new(&mut message, &mut complained);
        assert!(check_debrief_file_is_new(Some(&file)).is_ok());
        assert_eq!(
            print_debrief("# Debrief\n", Some(&file), &mut out),
            ExitCode::Ok
        );
        assert_eq!(
            check_debrief_file_is_new(Some(&file)).unwrap_err().code,
            ExitCode::Finding
        );
        assert_eq!(
            print_debrief("# Another\n", Some(&file), &mut out),
            ExitCode::NotKnown
        );
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "# Debrief\n");
    }
}
