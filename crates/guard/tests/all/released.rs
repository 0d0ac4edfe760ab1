//! Saved plans and stored requests for approval outlive an upgrade, so their hashes and names must not change.

use guard::action::RequestedAction;
use guard::plan::plan_requested_action;
use guard::samples::sample_record_with_look_ups;
use payments::evidence::{ChargeStatusClass, Evidence};
use payments::next_step::NextStep;
use payments::record::{RecordDetail, RowFacts};
use payments::resume::{Correction, ResumeKind};
use payments::samples::{
    charge_of_sample_payment, empty_lookup, paid_sibling_payment, sample_lookup_with_charges,
    sample_now, sample_operator_context, seconds_before_sample_now, stuck_record_detail,
};
use payments::time::Now;
use serde_json::{Value, json};

fn found(class: ChargeStatusClass) -> Vec<Evidence> {
    let charge = charge_of_sample_payment("ch_1", class);
    vec![sample_lookup_with_charges(9, vec![charge])]
}

fn stored_plan(action: RequestedAction, detail: RecordDetail, lookups: Vec<Evidence>) -> Value {
    let record = sample_record_with_look_ups(detail, lookups);
    let context = sample_operator_context();
    let plan = plan_requested_action(action, &record, &context, Now(sample_now())).unwrap();
    serde_json::to_value(plan.to_stored_plan()).unwrap()
}

#[test]
fn each_kind_of_plan_keeps_its_hash_and_its_stored_form() {
    let resume = |detail, lookups| stored_plan(RequestedAction::Resume, detail, lookups);
    let proof = || vec![empty_lookup(1), empty_lookup(400)];
    let mut paid_by_another = stuck_record_detail();
    paid_by_another.siblings = vec![paid_sibling_payment("pay_2", "ch_2")];
    let mut key_forgotten = stuck_record_detail();
    key_forgotten.record.first_key_use = Some(seconds_before_sample_now(100_000));

    let plans = json!({
        "adopt": resume(stuck_record_detail(), found(ChargeStatusClass::Succeeded)),
        "fail": resume(stuck_record_detail(), found(ChargeStatusClass::Failed)),
        "reverse": resume(paid_by_another, found(ChargeStatusClass::Reversed)),
        "hand_back": resume(stuck_record_detail(), proof()),
        "not_charged": resume(key_forgotten, proof()),
        "hold": stored_plan(RequestedAction::Hold, stuck_record_detail(), Vec::new()),
    });

    let released = include_str!("../fixtures/stored-plans.json");
    assert_eq!(plans, serde_json::from_str::<Value>(released).unwrap());
}

#[test]
fn a_next_step_keeps_its_stored_name() {
    for (step, name) in [
        (NextStep::Resume(ResumeKind::Adopt), "adopt"),
        (NextStep::Resume(ResumeKind::Reverse), "reversed"),
        (NextStep::Resume(ResumeKind::NotCharged), "not charged"),
        (NextStep::Resume(ResumeKind::LetRetry), "retry"),
        (NextStep::Correct(Correction::FailedRow), "failed_row"),
        (NextStep::Refund, "refund"),
        (NextStep::Escalate, "escalate"),
        (NextStep::LookUp, "lookup"),
        (NextStep::Nothing, "-"),
    ] {
        assert_eq!(serde_json::to_value(step).unwrap(), name);
    }
}

/// A team may have replaced `get_record.sql` with a copy from an earlier release.
#[test]
fn every_released_field_of_row_facts_is_read() {
    let released = json!({
        "order": {
            "standing": "unpaid", "status": "new", "tenant": "eu", "version": "v1",
            "must_be_paid": true, "has_other_payment": true, "may_be_held": true
        },
        "tenant": "eu",
        "is_record_done": true,
        "is_record_open": true,
        "lacks_order": true,
        "possible_record": "k1",
        "expires_at": "2027-01-01T00:00:00Z",
        "is_charge_only_decided": true,
        "approval_limit": { "minor": 100 },
        "fruitless_decision": 3,
        "sent_by_decision": 4,
        "is_rowless_charge": true,
        "key_payments": [{ "payment": "p1", "status": "failed", "provider_ref": "ch_1", "provider_key": "k1" }],
        "purchases": { "rows": [], "decisions": { "acknowledged": ["I1:p1"], "keep": ["ch_1"] } },
        "order_total": 500,
        "purchase_version": "v2",
        "final_payment": { "failure_reason": "xxxxxxx", "obstacle": "It was cancelled.", "has_record": true }
    });
    let read: RowFacts = serde_json::from_value(released.clone()).unwrap();
    let written = serde_json::to_value(read).unwrap();
    for (name, value) in released.as_object().unwrap() {
        assert_eq!(&written[name], value, "{name}");
    }
}
