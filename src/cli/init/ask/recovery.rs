//! The questions about recovery: the link, unknown outcomes, recovery points, the lease and the provider key.

use std::collections::BTreeMap;

use discover::{ASSUMED_LEASE_DURATION, Basis, ProposedDatabaseMapping, ProposedTableMapping};
use mapping::ColumnRoleSource;

use super::{PromptInputReader, USER_INPUT_FOR_NONE};
use crate::cli::init::show::format_mapped_field_source;
use crate::cli::out::Out;

const CHARGE_STAGE_CHOICES: &[&str] = &["not_sent", "maybe_sent", "charged"];

pub fn ask_recovery_questions(
    proposal: &mut ProposedDatabaseMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    confirm_payment_record_link(proposal, answers, out);
    let needs_lease = proposal.needs_lease_duration();
    let is_separate = proposal.idempotency_table_if_separate().is_some();
    let Some(records) = proposal.records.as_mut().filter(|_| is_separate) else {
        return;
    };
    confirm_unknown_outcome_status(records, answers, out);
    ask_about_recovery_points(records, answers, out);
    if needs_lease {
        ask_for_lease_duration(records, answers, out);
    }
}

fn column_mapping_if_uncertain(
    relation: &ProposedTableMapping,
    role: &str,
) -> Option<ColumnRoleSource> {
    let entry = relation.field_mapping_for_role(role)?;
    (entry.basis == Basis::Guess).then(|| entry.source.clone())
}

fn confirm_payment_record_link(
    proposal: &mut ProposedDatabaseMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let description = crate::cli::init::show::describe_record_payment_join(proposal);
    let Some((payments, description)) = proposal.payments.as_mut().zip(description) else {
        return;
    };
    let Some(source) = column_mapping_if_uncertain(payments, "record") else {
        return;
    };
    let question = format!("Is a payment linked to its idempotency record by {description}?");
    match answers.confirm(&question, "yes", out) {
        Some(true) => payments.set_field_mapping("record", source, Basis::Answered),
        Some(false) => proposal.remove_idempotency_link(),
        None => {}
    }
}

/// Asks the user to confirm that failed idempotency records without a stored response are mapped as `unknown`.
fn confirm_unknown_outcome_status(
    records: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let Some(source @ ColumnRoleSource::Many(_)) = column_mapping_if_uncertain(records, "unknown")
    else {
        return;
    };
    let question = format!(
        "Records with status {} have no stored response. Can a provider timeout leave a \
         record in that status?",
        format_mapped_field_source(&source)
    );
    match answers.confirm(&question, "yes", out) {
        Some(true) => records.set_field_mapping("unknown", source, Basis::Answered),
        Some(false) => {
            let failed = [
                records.mapped_values("failed"),
                source.column_names_or_status_values(),
            ]
            .concat();
            records.set_status_values("failed", failed, Basis::Answered);
            records.remove_field_mapping("unknown");
        }
        None => {}
    }
}

fn ask_about_recovery_points(
    records: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let Some(ColumnRoleSource::Parts(proposed)) = column_mapping_if_uncertain(records, "points")
    else {
        return;
    };
    let mut points: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (stage, names) in proposed {
        for point in names {
            let question = format!(
                "If a worker dies at recovery point {point}, what is the state of the \
                 charge: {}?",
                CHARGE_STAGE_CHOICES.join(", ")
            );
            match answers.ask_choice(&question, &stage, CHARGE_STAGE_CHOICES, out) {
                Some(none) if none == USER_INPUT_FOR_NONE => {}
                Some(stage) => points.entry(stage).or_default().push(point),
                None => return,
            }
        }
    }
    if points.is_empty() {
        records.remove_field_mapping("points");
    } else {
        records.set_field_mapping("points", ColumnRoleSource::Parts(points), Basis::Answered);
    }
}

fn ask_for_lease_duration(
    records: &mut ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    let question = format!(
        "How long after {} may a retry take over the record (for example, 60s)?",
        records.column("locked_at").unwrap_or_default()
    );
    while let Some(answer) = answers
        .prompt_user(&question, ASSUMED_LEASE_DURATION, out)
        .filter(|reply| reply != USER_INPUT_FOR_NONE)
    {
        if declared::parse_duration(&answer).is_ok_and(|duration| duration.0 > 0) {
            return records.set_field_mapping(
                "lease",
                ColumnRoleSource::One(answer),
                Basis::Answered,
            );
        }
        out.print_line(
            "  Write a duration with its unit, such as 60s or 5m, or - if you do not know it.",
        );
    }
}

/// Asks which idempotency key the service sends to the provider, if the service has separate idempotency records and
/// that key is not known. Returns whether the user gave it.
pub fn ask_for_provider_key(
    proposal: &mut ProposedDatabaseMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> bool {
    if proposal.maps_provider_idempotency_key()
        || proposal.idempotency_table_if_separate().is_none()
    {
        return false;
    }
    let placeholders = proposal.provider_key_placeholders();
    let question = format!(
        "Which idempotency key does your service send to the provider? Write it as a \
         template, using any of {}.",
        placeholders.join(", ")
    );
    while let Some(answer) = answers
        .prompt_user(&question, USER_INPUT_FOR_NONE, out)
        .filter(|reply| reply != USER_INPUT_FOR_NONE)
    {
        let without_scope = answer.replace("{scope}", "");
        let fixed_text = placeholders
            .iter()
            .fold(answer.clone(), |text, placeholder| {
                text.replace(placeholder, "")
            });
        if without_scope.contains('{') && !fixed_text.contains(['{', '}']) {
            proposal.set_provider_key_template(answer, Basis::Answered);
            return true;
        }
        out.print_line("  Write a template such as pay:{key}, or - if you do not know it.");
    }
    false
}
