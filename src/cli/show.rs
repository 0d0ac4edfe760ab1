//! `unstuck show ORDER | SCOPE KEY`: prints the page of a payment's purchase and everything about its record, for a ticket or a script. It changes
//! no payment, and asks the provider only for a person at a terminal.

mod page;

use std::sync::Arc;

use document::next::{Next, Reader};
use guard::advice::DecisionRequest;
use payments::next_step::{NextStep, Underway};
use payments::timeline::TimelineEntry;
use serde_json::{Value, json};

use super::args::ShowArgs;
use super::order_number::{self, IfSeveral};
use super::out::{CommandResult, Failure, Out};
use super::triage::judge_after_lookups;
use crate::cli::connect;
use crate::cli::several::{self, DatabaseSearchResult, MatchInOneDatabase};
use ::guard::record_history::RecordWithHistory;
use config::settings::Settings;
use engine::service_store::ServiceStore;
use engine::support::inquiry::{SupportCaseData, look_up_support_case_payments};
use guard::action;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::recovery::Decision;
use pgconnect::EnvVarReader;
use triage::case::SupportCase;
use triage::next::SupportNextStep;
use triage::verdict::SupportCaseVerdict;

/// Reads one payment or idempotency record and prints it.
pub async fn run(
    args: &ShowArgs,
    all: &[Settings],
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let is_person = out.is_terminal() && !args.json;
    out.show_activity("Reading the payment and its charges");
    let ask = async |settings: &Settings| {
        let asks = (is_person && !settings.providers.is_empty()).then_some(variable);
        match Box::pin(read_record_and_verdict(args, settings, asks)).await {
            Ok(read) => read.map_or(DatabaseSearchResult::Nothing, DatabaseSearchResult::Here),
            Err(failure) => DatabaseSearchResult::NotKnown(failure.why),
        }
    };
    let MatchInOneDatabase {
        found:
            RecordWithVerdict {
                record_facts,
                answer,
                unanswered,
                warning,
            },
        settings,
        at_best,
        ..
    } = match several::search_all_databases(all, out, ask).await {
        DatabaseSearchResult::Here(place) => place,
        DatabaseSearchResult::NotKnown(why) => return Err(Failure::for_undetermined_result(why)),
        DatabaseSearchResult::Nothing => {
            let Some(key) = &args.key else {
                return Err(order_number::not_found(&args.scope));
            };
            let id = RecordId::new(&args.scope, key);
            let why = format!(
                "There is no record {id}. Check both the scope and the key: unstuck show \
                 SCOPE KEY"
            );
            return Err(Failure::problem_or_refusal(why));
        }
    };
    for message in &unanswered {
        out.print_error(message);
    }
    let context = settings.safety_check_context();
    let decision = record_facts.decide(&DecisionRequest::new(&context, record_facts.at));
    if args.json {
        out.print_json(&record_json(
            &record_facts,
            &decision,
            answer.as_ref().map(|(_, verdict)| verdict),
        ));
    } else {
        let language = settings.team.languages.language_at_wrapped_index(0);
        out.print(&page::build(
            &record_facts,
            decision,
            answer.as_ref(),
            &context,
            language,
        ));
    }
    warning.map_or(Ok(at_best), |warning| Err(warning.into()))
}

struct RecordWithVerdict {
    record_facts: RecordWithHistory,
    answer: Option<(SupportCase, SupportCaseVerdict)>,
    /// A message for each lookup that failed or proved nothing.
    unanswered: Vec<String>,
    /// A data warning: the reason why the record that was read may be out of date.
    warning: Option<StoreError>,
}

/// Reads the idempotency record and the triage case of its order. If the table mapping cannot provide a triage case,
/// there is no verdict. With `variable`, which reads their keys, the providers are asked.
async fn read_record_and_verdict(
    args: &ShowArgs,
    settings: &Settings,
    variable: Option<EnvVarReader<'_>>,
) -> Result<Option<RecordWithVerdict>, Failure> {
    let store = &Arc::new(connect::build_store_for_reader(settings)?);
    let named = match &args.key {
        Some(key) => Some(RecordId::new(&args.scope, key)),
        None => order_number::find_payment(store, &args.scope, IfSeveral::ShowNewest).await?,
    };
    let Some(id) = &named else { return Ok(None) };
    let (record_facts, warning) = (
        store.load_record_with_history(id).await?,
        store.ensure_all_rows_visible().await.err(),
    );
    let Some(record_facts) = record_facts else {
        let not_known = |warning| {
            Failure::for_undetermined_result(format!(
                "it is not certain whether record {id} exists. {warning}"
            ))
        };
        return warning.map_or(Ok(None), |warning| Err(not_known(warning)));
    };
    let inquiry = match SupportCaseData::read_for_idempotency_records(
        store,
        std::slice::from_ref(id),
    )
    .await
    {
        Err(StoreError::CannotAnswer { .. }) => None,
        other => other?,
    };
    let mut read = RecordWithVerdict {
        record_facts,
        answer: None,
        unanswered: Vec::new(),
        warning,
    };
    match (inquiry, variable) {
        (Some(inquiry), Some(variable)) => {
            Box::pin(read.ask_providers(store, settings, inquiry, variable)).await;
        }
        (Some(inquiry), None) => {
            read.answer = Some(inquiry.triage_verdict(&settings.safety_check_context()));
        }
        (None, _) => {}
    }
    Ok(Some(read))
}

impl RecordWithVerdict {
    /// Judges the purchase as `triage` does, and lets the record's own next step rest on the same lookup.
    async fn ask_providers(
        &mut self,
        store: &Arc<ServiceStore>,
        settings: &Settings,
        mut inquiry: SupportCaseData,
        variable: EnvVarReader<'_>,
    ) {
        let (providers, unusable) = connect::open_provider_accounts(settings, store, variable);
        self.unanswered = unusable;
        let (operator, unanswered) = (&settings.operator, &mut self.unanswered);
        let inquiries = std::slice::from_mut(&mut inquiry);
        look_up_support_case_payments(store, &providers, operator, inquiries, unanswered).await;
        let context = settings.safety_check_context();
        let judged = judge_after_lookups(store, Some(&providers), &mut inquiry, &context);
        self.answer = Some(judged.await);
        let id = &self.record_facts.detail.record.id;
        let Some(own) = inquiry.keys.into_iter().find(|key| key.id == *id) else {
            return;
        };
        // The lookup has added to this copy whose charges it found.
        if let Some(record) = own.record {
            self.record_facts.detail = record.detail;
        }
        for lookup in own.asked {
            self.record_facts.at = self.record_facts.at.max(lookup.started_at);
            self.record_facts.add_unstored_lookup(lookup);
        }
    }
}

/// Returns the idempotency record, with its provider lookups and verdict, as one JSON object. Unknown values are null.
fn record_json(
    record_facts: &RecordWithHistory,
    decision: &Decision,
    triage: Option<&SupportCaseVerdict>,
) -> Value {
    // `next_step` was released as the recovery table's result alone. `next` adds the balance and what is underway.
    let step_of_table = NextStep::choose(&record_facts.detail, decision, Underway::Nothing, None);
    let mut record = json!(record_facts.detail.record);
    if let Some(error) = &record_facts.detail.record.service_error
        && let Some(field) = record.get_mut("service_error")
    {
        *field = error.text_for_operator().into();
    }
    json!({
        "verdict": triage.map(|is| is.verdict),
        "next": triage.map(|is| SupportNextStep::from(is.next)),
        "confidence": triage.map(|is| is.confidence),
        "because": triage.map(|is| &is.because),
        "order_code": triage.and_then(|is| is.orders.first()?.order_code.as_ref()),
        "as_of": record_facts.at,
        "environment": record_facts.environment,
        "record": record,
        "provider_key": record_facts.detail.provider_key,
        "fingerprint": record_facts.detail.fingerprint,
        "response_code": record_facts.detail.response_code,
        "last_attempt_at": record_facts.detail.last_attempt_at,
        "ref_owner": record_facts.detail.ref_owner,
        "siblings": record_facts.detail.siblings,
        "evidence": record_facts.evidence,
        "timeline": record_facts.timeline.value().map(|entries| timeline_json(entries)),
        "timeline_not_known": record_facts.timeline.missing_value_reason(),
        "waiting_for_service": record_facts.resume_request_awaiting_service().map(|waiting| json!({
            "decision": waiting.number,
            "action": waiting.action,
            "provider_ref": waiting.provider_ref,
            "not_after": waiting.not_after,
        })),
        "next_step": {
            "row": decision.row.number(),
            "word": step_of_table.list_name(),
            "title": action::recovery_step_title(&decision.step),
            "says": Next::of_table(&decision.step, step_of_table, record_facts.at, Reader::Shell).sentences(),
            "step": decision.step,
        },
    })
}

fn timeline_json(entries: &[TimelineEntry]) -> Value {
    let released_fields = |entry: &TimelineEntry| {
        json!({
            "at": entry.at,
            "lane": entry.lane,
            "what": entry.what,
            "detail": entry.detail,
            "reference": entry.reference,
            "money": entry.money,
        })
    };
    entries.iter().map(released_fields).collect()
}

#[cfg(test)]
mod tests;
