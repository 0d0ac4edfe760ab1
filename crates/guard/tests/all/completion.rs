//! How the read-back of a step that only stores a decision is summed up.

use crate::samples::requested_retry;
use guard::approval::{ResumeRequest, ResumeRequestState, verify_resume_decision_applied};
use guard::plan_line::{PlanEffectVerification, PlanLine};
use guard::record_history::RecordWithHistory;
use guard::samples::sample_record_with_look_ups;
use guard::saved_plan::VerifiedPlanStepOutcome;
use payments::ids::{ProviderRef, ResumeId};
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::resume::ResumeKind;
use payments::samples::stuck_record_detail;

fn promises(newest: Option<ResumeId>) -> [PlanLine; 2] {
    [
        PlanLine::NoCharge {
            provider_ref: ProviderRef::new("ch_1"),
            reported: "found".to_owned(),
        },
        PlanLine::Decided {
            status: PaymentStatus::Succeeded,
            newest,
        },
    ]
}

/// The stuck record with decision 7, which adopts `ch_1`.
fn decided(state: ResumeRequestState) -> RecordWithHistory {
    let mut facts = sample_record_with_look_ups(stuck_record_detail(), Vec::new());
    facts.resumes.push(ResumeRequest {
        action: ResumeKind::Adopt,
        provider_ref: Some(ProviderRef::new("ch_1")),
        ..requested_retry(state, 0)
    });
    facts
}

fn waiting_text(after: &RecordWithHistory) -> String {
    let completion = VerifiedPlanStepOutcome::from_planned_effects(&promises(None), after);
    let VerifiedPlanStepOutcome::WaitingForService(text) = completion else {
        panic!("{completion:?}");
    };
    text
}

#[test]
fn an_open_decision_waits_for_the_service() {
    for state in [ResumeRequestState::Waiting, ResumeRequestState::Taken] {
        let text = waiting_text(&decided(state));
        assert!(text.contains("record ch_1 as paid"), "{text}");
        assert!(!text.contains("finish]"), "{text}");
    }
}

#[test]
fn an_older_decision_does_not_confirm_the_step() {
    let after = decided(ResumeRequestState::Waiting);
    let completion =
        VerifiedPlanStepOutcome::from_planned_effects(&promises(Some(ResumeId(7))), &after);
    std::assert_matches!(completion, VerifiedPlanStepOutcome::NotKnown(_));
}

#[test]
fn a_decision_that_the_service_has_carried_out_is_done_even_if_no_row_stores_the_charge() {
    let mut after = decided(ResumeRequestState::Finished);
    after.detail.record.status = RecordStatus::Done;
    after.detail.record.provider_ref = None;
    let completion = VerifiedPlanStepOutcome::from_planned_effects(&promises(None), &after);
    std::assert_matches!(completion, VerifiedPlanStepOutcome::Done(_));
}

#[test]
fn a_decision_that_ended_and_left_the_record_open_is_not_done() {
    for state in [
        ResumeRequestState::Finished,
        ResumeRequestState::Refused,
        ResumeRequestState::Withdrawn,
        ResumeRequestState::Expired,
    ] {
        let completion =
            VerifiedPlanStepOutcome::from_planned_effects(&promises(None), &decided(state));
        std::assert_matches!(completion, VerifiedPlanStepOutcome::Contradicted(_));
    }
}

#[test]
fn a_worker_that_reports_success_is_checked_against_the_rows() {
    let mut after = decided(ResumeRequestState::Finished);
    let confirmed = |after: &RecordWithHistory| -> Vec<bool> {
        verify_resume_decision_applied(&after.resumes[0], after)
            .iter()
            .map(|line| matches!(line.reported, PlanEffectVerification::Yes(_)))
            .collect()
    };
    assert_eq!(confirmed(&after), [false, false]);
    after.detail.record.status = RecordStatus::Done;
    after.detail.record.payment_status = Some(PaymentStatus::Succeeded);
    after.detail.record.provider_ref = Some(ProviderRef::new("ch_2"));
    assert_eq!(confirmed(&after), [false, true]);
    after.detail.record.provider_ref = Some(ProviderRef::new("ch_1"));
    assert_eq!(confirmed(&after), [true, true]);
}
