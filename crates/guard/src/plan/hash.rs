//! What goes into a plan's hash. If a release changes a text here, the open plans of earlier releases are refused.

use super::binding::{mapping_version_for_change, plan_hash_inputs_for_mapping_and_order};
use super::draw::Draft;
use super::plan_hash_part_for_external_command;
use crate::plan_line::retries_by_command;
use crate::record_history::RecordWithHistory;
use crate::uncharged::refuse_without_search;
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome, ObservedCharge};
use payments::policy::OperatorContext;
use payments::record::{OtherPurchases, Record};
use payments::refusal::StepRefusal;

/// The release that introduced this format. It does not follow the program's version.
const FORMAT_VERSION: &str = "0.2.0";

/// The database checks the first seven parts against the command, and the change's own parts come last.
pub(super) fn hash_inputs(
    Draft { change, lines }: &Draft,
    history: &RecordWithHistory,
    context: &OperatorContext,
) -> Result<Vec<String>, StepRefusal> {
    let record = &history.detail.record;
    let mut parts = vec![
        record.id.scope.to_string(),
        record.id.key.to_string(),
        record.version.to_string(),
        number_if_known(record.attempt.map(|attempt| attempt.0)),
        change.as_str().to_owned(),
        context.environment.name.clone(),
        context.operator.to_string(),
        context.role.clone(),
        FORMAT_VERSION.to_owned(),
        // The lookup's id is left out, so that a repeated lookup with the same result gives the same plan.
        history
            .newest_provider_look_up()
            .map_or_else(|| "no lookup".to_owned(), lookup_hash_input),
    ];
    parts.extend(order_id_hash_input(record));
    let mapping = mapping_version_for_change(change, &history.detail.mapping);
    parts.extend(plan_hash_inputs_for_mapping_and_order(mapping, lines));
    parts.extend(plan_hash_part_for_external_command(lines));
    if retries_by_command(lines) {
        parts.extend(other_purchase_hash_input(history)?);
    }
    parts.extend(change.plan_hash_inputs());
    Ok(parts)
}

/// Returns the order id as input to a plan's hash, if the idempotency record has no payment row. That id may have come
/// from a person or from the provider, so the record's version hash does not cover it.
pub(crate) fn order_id_hash_input(record: &Record) -> Option<String> {
    if record.payment.is_some() {
        return None;
    }
    let order = record.order.as_ref()?;
    Some(format!("order {order}"))
}

/// A customer who buys the same again while the plan waits must not be charged by it, so that changes its hash.
fn other_purchase_hash_input(record: &RecordWithHistory) -> Result<Option<String>, StepRefusal> {
    match &record.detail.rows.other_purchases {
        OtherPurchases::NotSearched => Err(refuse_without_search("no search was made")),
        OtherPurchases::SearchFailed(why) => Err(refuse_without_search(why)),
        OtherPurchases::PayerNotKnown | OtherPurchases::None => Ok(None),
        OtherPurchases::Found(name) => Ok(Some(format!("repeated by {name}"))),
    }
}

/// Leaves out the details that vary between equal results.
pub(super) fn lookup_hash_input(lookup: &Evidence) -> String {
    let Some(checked) = lookup.statement() else {
        return outcome_hash_input(lookup);
    };
    // The other charges change as the plan's own pairs are recorded. One that matters leads to an objection.
    let mut parts = vec![format!("stated that {}", checked.statement)];
    parts.extend(checked.charge.as_ref().map(charge_hash_input));
    parts.extend(checked.failure.iter().chain(&checked.objection).cloned());
    if !lookup.had_nothing_to_ask() && lookup.failure().is_some() {
        parts.push("incomplete".to_owned());
    }
    parts.join("; ")
}

fn outcome_hash_input(lookup: &Evidence) -> String {
    match &lookup.outcome {
        LookupOutcome::Found { .. } => {
            let mut charges: Vec<String> = lookup
                .charges_for_recovery_decision()
                .into_iter()
                .map(charge_hash_input)
                .collect();
            charges.sort();
            format!("found: {}", charges.join("; "))
        }
        LookupOutcome::NotFound { absence, .. } => match absence {
            AbsenceCertainty::Consistent => "not found, consistently".to_owned(),
            AbsenceCertainty::MayHaveMissed => "not found, perhaps missed".to_owned(),
        },
        LookupOutcome::Unreachable { .. } => "no answer".to_owned(),
    }
}

fn charge_hash_input(charge: &ObservedCharge) -> String {
    let money = &charge.money;
    format!(
        "{} {} {} {} {} {}",
        charge.provider_ref,
        charge.class.display_label(),
        money.amount,
        number_if_known(money.captured),
        number_if_known(money.refunded),
        money.currency
    )
}

fn number_if_known(number: Option<impl ToString>) -> String {
    number.map_or_else(|| "?".to_owned(), |number| number.to_string())
}
