//! `unstuck show SCOPE KEY`: prints everything about one record, for a ticket or a script. It calls
//! no provider and changes nothing.

mod text;

use serde_json::{Value, json};

use super::args::ShowArgs;
use super::out::{CommandResult, Failure, Out};
use crate::cli::connect;
use crate::cli::several::{self, Found, Place};
use ::guard::record_facts::RecordFacts;
use ::guard::{action, plan};
use config::settings::Settings;
use engine::inquiry::Inquiry;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::recovery::Decision;
use triage::verdict::Triage;

/// Reads the record and prints it.
pub async fn run(args: &ShowArgs, all: &[Settings], out: &mut Out<'_>) -> CommandResult {
    let id = RecordId::new(args.scope.as_str(), args.key.as_str());
    let ask = async |settings: &Settings| match read(&id, settings).await {
        Ok(read) => read.map_or(Found::Nothing, Found::Here),
        Err(failure) => Found::NotKnown(failure.why),
    };
    let Place {
        found: Read {
            record_facts,
            triage,
            warning,
        },
        settings,
        at_best,
        ..
    } = match several::find(all, out, ask).await {
        Found::Here(place) => place,
        Found::NotKnown(why) => return Err(Failure::no_answer(why)),
        Found::Nothing => {
            let why = format!(
                "There is no record {id}. Check both the scope and the key: unstuck show \
                 SCOPE KEY"
            );
            return Err(Failure::finding(why));
        }
    };
    let decision = plan::step_of(&record_facts, &settings.context());
    if args.json {
        out.json(&as_json(&record_facts, &decision, triage.as_ref()));
    } else {
        out.block(&text::page(&record_facts, &decision, triage.as_ref()).plain());
    }
    warning.map_or(Ok(at_best), |warning| Err(warning.into()))
}

struct Read {
    record_facts: RecordFacts,
    triage: Option<Triage>,
    /// A data warning: the reason why the record that was read may be out of date.
    warning: Option<StoreError>,
}

/// Reads the record and the triage case of its order. If the mapping cannot provide a case, there
/// is no verdict.
async fn read(id: &RecordId, settings: &Settings) -> Result<Option<Read>, Failure> {
    let store = &connect::patient_store(settings)?;
    let (record_facts, warning) = (
        store.record_facts(id).await?,
        store.sees_all_rows().await.err(),
    );
    let Some(record_facts) = record_facts else {
        let not_known = |warning| {
            Failure::no_answer(format!(
                "it is not certain whether record {id} exists. {warning}"
            ))
        };
        return warning.map_or(Ok(None), |warning| Err(not_known(warning)));
    };
    let inquiry = match Inquiry::read(store, std::slice::from_ref(id)).await {
        Err(StoreError::CannotAnswer { .. }) => None,
        other => other?,
    };
    Ok(Some(Read {
        record_facts,
        triage: inquiry.map(|inquiry| inquiry.answer(&settings.context()).1),
        warning,
    }))
}

/// Returns the record as one JSON object. Unknown values are null.
fn as_json(record_facts: &RecordFacts, decision: &Decision, triage: Option<&Triage>) -> Value {
    json!({
        "verdict": triage.map(|is| is.verdict),
        "next": triage.map(|is| is.next),
        "confidence": triage.map(|is| is.confidence),
        "because": triage.map(|is| &is.because),
        "order_code": triage.and_then(|is| is.orders.first()?.order_code.as_ref()),
        "as_of": record_facts.at,
        "environment": record_facts.environment,
        "record": record_facts.detail.record,
        "provider_key": record_facts.detail.provider_key,
        "fingerprint": record_facts.detail.fingerprint,
        "response_code": record_facts.detail.response_code,
        "last_attempt_at": record_facts.detail.last_attempt_at,
        "ref_owner": record_facts.detail.ref_owner,
        "siblings": record_facts.detail.siblings,
        "evidence": record_facts.evidence,
        "timeline": record_facts.timeline.value(),
        "timeline_not_known": record_facts.timeline.why_not(),
        "waiting_for_service": record_facts.waiting_decision().map(|waiting| json!({
            "decision": waiting.number,
            "action": waiting.action,
            "provider_ref": waiting.provider_ref,
            "not_after": waiting.not_after,
        })),
        "next_step": {
            "row": decision.row,
            "word": action::next_step_label(&decision.step),
            "title": action::resume_title(&decision.step),
            "says": text::step(&decision.step),
            "step": decision.step,
        },
    })
}

#[cfg(test)]
mod tests;
