//! The questions about idempotency records: the link, unknown outcomes, recovery points, the lease and the provider's key.

use std::collections::BTreeMap;

use discover::{ASSUMED_LEASE_DURATION, Basis, ProposedDatabaseMapping, ProposedTableMapping};
use mapping::ColumnRoleSource;
use store::schema::install::MAX_LAST_SEND_AFTER;

use super::typed::parse_provider_key;
use super::{PromptInputReader, USER_INPUT_FOR_NONE, parse_duration};
use crate::cli::init::show::{describe_record_payment_join, format_mapped_field_source};
use crate::cli::out::Out;

const CHARGE_STAGE_CHOICES: &[&str] = &["not_sent", "maybe_sent", "charged"];

pub(super) fn ask_before_resuming(
    proposal: &mut ProposedDatabaseMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    confirm_payment_record_link(proposal, answers, out);
    if proposal.idempotency_table_if_separate().is_some()
        && let Some(records) = &mut proposal.records
    {
        confirm_unknown_outcome_status(records, answers, out);
        ask_about_recovery_points(records, answers, out);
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
    let description = describe_record_payment_join(proposal);
    let Some((payments, description)) = proposal.payments.as_ref().zip(description) else {
        return;
    };
    let Some(source) = column_mapping_if_uncertain(payments, "record") else {
        return;
    };
    let question = format!("Is a payment linked to its idempotency record by {description}?");
    match answers.confirm(&question, "yes", out) {
        Some(true) => proposal.confirm_idempotency_link(source),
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
            let answer = answers.ask_until_valid(&question, &stage, out, |reply| {
                if reply == USER_INPUT_FOR_NONE || CHARGE_STAGE_CHOICES.contains(&reply) {
                    return Ok(reply.to_owned());
                }
                Err(format!("{reply} is not one of the choices."))
            });
            match answer {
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

pub fn ask_for_lease_duration(
    records: &ProposedTableMapping,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<ColumnRoleSource> {
    let question = format!(
        "How long after {} may a retry take a record over, such as 60s? Without an answer, {ASSUMED_LEASE_DURATION} is assumed.",
        records.column("locked_at").unwrap_or_default()
    );
    let lease = answers.ask_optional(&question, USER_INPUT_FOR_NONE, out, parse_duration)?;
    Some(ColumnRoleSource::One(lease))
}

/// It has no default, because too short a time would let a payment end that can still be charged.
pub fn ask_for_last_send_after(
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<String> {
    let question = "How long after its creation can a payment still be sent to the provider or be paid, such as 30m? Count \
        queues, retries and payment pages. Your tables have no lease that shows it, and a payment without a successful charge \
        can end only after that time.";
    answers.ask_optional(question, USER_INPUT_FOR_NONE, out, |reply| {
        if payments::setting::parse_duration(reply).is_ok_and(|period| period > MAX_LAST_SEND_AFTER)
        {
            return Err("It can be at most 90 days.".to_owned());
        }
        parse_duration(reply)
    })
}

/// Returns the template of the idempotency key that the service sends to the provider, if a person knows it.
pub fn ask_for_provider_key(
    placeholders: &[&str],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<String> {
    let question = format!(
        "Which idempotency key does your service send to the provider? Copy its form from your code, using any of {}.",
        placeholders.join(", ")
    );
    answers.ask_optional(&question, USER_INPUT_FOR_NONE, out, |reply| {
        parse_provider_key(reply, placeholders)
    })
}
