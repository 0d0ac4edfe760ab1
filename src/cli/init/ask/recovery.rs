//! The questions about recovery: the link, unknown outcomes, recovery points, the lease and the provider key.

use std::collections::BTreeMap;

use discover::{ASSUMED_LEASE, Certainty, Proposal, Relation};
use mapping::Source;

use super::{Answers, NONE};
use crate::cli::init::show::text;
use crate::cli::out::Out;

const STAGES: &[&str] = &["not_sent", "maybe_sent", "charged"];

pub fn all(proposal: &mut Proposal, answers: &mut Answers<'_>, out: &mut Out<'_>) {
    link(proposal, answers, out);
    let needs_lease = proposal.needs_lease_duration();
    let is_separate = proposal.separate_records().is_some();
    let Some(records) = proposal.records.as_mut().filter(|_| is_separate) else {
        return;
    };
    unknown(records, answers, out);
    points(records, answers, out);
    if needs_lease {
        lease(records, answers, out);
    }
}

fn unsure_source(relation: &Relation, role: &str) -> Option<Source> {
    let entry = relation.get(role)?;
    (entry.certainty == Certainty::Unsure).then(|| entry.source.clone())
}

fn link(proposal: &mut Proposal, answers: &mut Answers<'_>, out: &mut Out<'_>) {
    let description = crate::cli::init::show::link(proposal);
    let Some((payments, description)) = proposal.payments.as_mut().zip(description) else {
        return;
    };
    let Some(source) = unsure_source(payments, "record") else {
        return;
    };
    let question = format!("Is a payment linked to its idempotency record by {description}?");
    match answers.confirm(&question, out) {
        Some(true) => payments.set("record", source, Certainty::Sure),
        Some(false) => proposal.remove_link(),
        None => {}
    }
}

/// Failed records without a stored response were proposed as `unknown`.
fn unknown(records: &mut Relation, answers: &mut Answers<'_>, out: &mut Out<'_>) {
    let Some(source @ Source::Many(_)) = unsure_source(records, "unknown") else {
        return;
    };
    let question = format!(
        "Records with status {} have no stored response. Can a provider timeout leave a \
         record in that status?",
        text(&source)
    );
    match answers.confirm(&question, out) {
        Some(true) => records.set("unknown", source, Certainty::Sure),
        Some(false) => {
            let failed = [records.words("failed"), source.words()].concat();
            records.set_words("failed", failed, Certainty::Sure);
            records.remove("unknown");
        }
        None => {}
    }
}

fn points(records: &mut Relation, answers: &mut Answers<'_>, out: &mut Out<'_>) {
    let Some(Source::Parts(proposed)) = unsure_source(records, "points") else {
        return;
    };
    let mut points: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (stage, names) in proposed {
        for point in names {
            let question = format!(
                "If a worker dies at recovery point {point}, what is the state of the \
                 charge: {}?",
                STAGES.join(", ")
            );
            match answers.choose(&question, &stage, STAGES, out) {
                Some(none) if none == NONE => {}
                Some(stage) => points.entry(stage).or_default().push(point),
                None => return,
            }
        }
    }
    if points.is_empty() {
        records.remove("points");
    } else {
        records.set("points", Source::Parts(points), Certainty::Sure);
    }
}

fn lease(records: &mut Relation, answers: &mut Answers<'_>, out: &mut Out<'_>) {
    let question = format!(
        "How long after {} may a retry take over the record (for example, 60s)?",
        records.column("locked_at").unwrap_or_default()
    );
    while let Some(answer) = answers
        .ask(&question, ASSUMED_LEASE, out)
        .filter(|reply| reply != NONE)
    {
        if declared::parse_duration(&answer).is_ok_and(|duration| duration.0 > 0) {
            return records.set("lease", Source::One(answer), Certainty::Sure);
        }
        out.line(
            "  Write a duration with its unit, such as 60s or 5m, or - if you do not know it.",
        );
    }
}

/// Asks for the provider key of a service with records, if it is not known. Returns whether it was given.
pub fn provider_key(proposal: &mut Proposal, answers: &mut Answers<'_>, out: &mut Out<'_>) -> bool {
    if proposal.has_provider_key() || proposal.separate_records().is_none() {
        return false;
    }
    let placeholders = proposal.key_placeholders();
    let question = format!(
        "Which idempotency key does your service send to the provider? Write it as a \
         template, using any of {}.",
        placeholders.join(", ")
    );
    while let Some(answer) = answers
        .ask(&question, NONE, out)
        .filter(|reply| reply != NONE)
    {
        let without_scope = answer.replace("{scope}", "");
        let fixed_text = placeholders
            .iter()
            .fold(answer.clone(), |text, placeholder| {
                text.replace(placeholder, "")
            });
        if without_scope.contains('{') && !fixed_text.contains(['{', '}']) {
            proposal.set_key_template(answer);
            return true;
        }
        out.line("  Write a template such as pay:{key}, or - if you do not know it.");
    }
    false
}
