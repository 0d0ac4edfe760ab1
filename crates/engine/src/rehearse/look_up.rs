//! Makes the lookups that a resume would make after a crash.

use monitor::store_error::StoreError;
use payments::evidence::LookUpCalibrationResult;
use payments::ids::RecordId;
use rehearsal::crash::{CrashModel, KeptOrLostInCrash};
use rehearsal::history::SampledPaymentOperation;
use rehearsal::look_up::{RehearsedLookUpResult, judge_rehearsed_look_up};

use super::SimulatedCrash;
use crate::act::session::OperatorSession;
use crate::lookup::LookupPurpose;
use crate::lookup::{RecordWithLookup, look_up_idempotency_records};

pub(super) struct JudgedLookup {
    pub result: RehearsedLookUpResult,
    /// Why an empty response would prove nothing. It is set only if the provider has answered.
    pub failed_calibration: Option<String>,
}

impl From<RehearsedLookUpResult> for JudgedLookup {
    fn from(result: RehearsedLookUpResult) -> Self {
        Self {
            result,
            failed_calibration: None,
        }
    }
}

/// Returns one lookup for each operation. Those that fail after losing their charge's id are made again with it,
/// because the writes have to be rehearsed with the charge however it is found.
pub(super) async fn look_up_after_crash(
    session: &OperatorSession,
    operations: &[SampledPaymentOperation],
    crash: CrashModel,
) -> Result<Vec<JudgedLookup>, StoreError> {
    let mut lookups = Box::pin(look_up_once(session, operations, crash)).await?;
    if crash.provider_id == KeptOrLostInCrash::Kept {
        return Ok(lookups);
    }
    let (again, failed): (Vec<SampledPaymentOperation>, Vec<&mut JudgedLookup>) = operations
        .iter()
        .zip(&mut lookups)
        .filter(|(operation, lookup)| {
            operation.detail.record.provider_ref.is_some() && lookup.result.may_lack_id()
        })
        .map(|(operation, lookup)| (operation.clone(), lookup))
        .unzip();
    let crash = crash.with_charge_id_stored_before_crash();
    let by_id = Box::pin(look_up_once(session, &again, crash)).await?;
    for (lookup, by_id) in failed.into_iter().zip(by_id) {
        lookup.result.add_look_up_by_id(by_id.result);
        lookup.failed_calibration = lookup
            .failed_calibration
            .take()
            .or(by_id.failed_calibration);
    }
    Ok(lookups)
}

async fn look_up_once(
    session: &OperatorSession,
    operations: &[SampledPaymentOperation],
    crash: CrashModel,
) -> Result<Vec<JudgedLookup>, StoreError> {
    let store = &session.store.after(SimulatedCrash::new(operations, crash));
    let ids: Vec<RecordId> = operations
        .iter()
        .map(|operation| operation.detail.record.id.clone())
        .collect();
    let crashed = store.load_records_with_history(&ids).await?;
    let found = Box::pin(look_up_idempotency_records(
        store,
        &session.providers,
        &session.context.operator,
        crashed.into_iter().flatten().collect(),
        LookupPurpose::Rehearsal,
    ))
    .await;
    Ok(operations
        .iter()
        .map(|operation| judge(session, operation, &found))
        .collect())
}

fn judge(
    session: &OperatorSession,
    operation: &SampledPaymentOperation,
    found: &[RecordWithLookup],
) -> JudgedLookup {
    let id = &operation.detail.record.id;
    let Some(own) = found
        .iter()
        .find(|lookup| lookup.record.detail.record.id == *id)
    else {
        return RehearsedLookUpResult::look_up_failed("its rows no longer exist".to_owned()).into();
    };
    let evidence = match &own.evidence {
        Ok(evidence) => evidence,
        Err(why) => return RehearsedLookUpResult::look_up_failed(why.to_string()).into(),
    };
    let crashed = &own.record.detail;
    if evidence.had_nothing_to_ask() {
        return RehearsedLookUpResult::cannot_be_asked().into();
    }
    let result = judge_rehearsed_look_up(operation, crashed, evidence, &session.context);
    match evidence.provider_calibration_result() {
        Some(LookUpCalibrationResult::Failed { why }) if !result.has_no_provider_response() => {
            JudgedLookup {
                result,
                failed_calibration: Some(why),
            }
        }
        Some(_) | None => result.into(),
    }
}
