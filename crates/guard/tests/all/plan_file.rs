//! Plan files keep their id and their content from one release to the next.

use serde_json::{Value, json};

use guard::plan::{OperatorInput, hash_plan_parts};
use guard::plan_line::PlanLine;
use guard::saved_plan::{PlanFileError, PlanId, PlanOrigin, SavedPlan};
use payments::samples::{sample_now, sample_operator_context};
use payments::time::Now;

/// A file that release 0.2.0 wrote, and its id.
const RELEASED: &str = include_str!("../fixtures/plan-format-1.json");
const RELEASED_ID: &str = "835c527f8b60f38f";

fn id_of(text: &str) -> PlanId {
    let id: String = hash_plan_parts(&[text]).as_str().chars().take(16).collect();
    id.parse().unwrap()
}

fn is_confirmed(text: &str, typed: PlanId) -> bool {
    let file: Value = serde_json::from_str(text).unwrap();
    let origin: PlanOrigin = serde_json::from_value(file["origin"].clone()).unwrap();
    let input = OperatorInput {
        reason: "the provider has charged all of them".to_owned(),
        ticket: "INC-7".to_owned(),
        ..OperatorInput::default()
    };
    let plan = SavedPlan::decode(&id_of(text), text).unwrap();
    plan.confirm_by_id(
        typed,
        input,
        &origin,
        &sample_operator_context(),
        Now(sample_now()),
    )
    .is_ok()
}

#[test]
fn a_released_file_is_read_whole_and_confirmed_by_its_id() {
    let id: PlanId = RELEASED_ID.parse().unwrap();
    let (_, written) = SavedPlan::decode(&id, RELEASED).unwrap().encode().unwrap();
    let parse = |text| serde_json::from_str::<Value>(text).unwrap();
    assert_eq!(parse(&written), parse(RELEASED));
    assert!(is_confirmed(RELEASED, id));
}

#[test]
fn a_file_with_fewer_or_more_fields_is_confirmed_by_its_own_id_only() {
    let mut file: Value = serde_json::from_str(RELEASED).unwrap();
    file.as_object_mut().unwrap().remove("summary");
    file["added_later"] = json!(true);
    let text = file.to_string();
    assert!(is_confirmed(&text, id_of(&text)));
    assert!(!is_confirmed(&text, RELEASED_ID.parse().unwrap()));
}

#[test]
fn a_changed_file_and_a_later_format_are_refused() {
    let changed = RELEASED.replace("k-3", "k-9");
    let read = SavedPlan::decode(&RELEASED_ID.parse().unwrap(), &changed);
    std::assert_matches!(read, Err(PlanFileError::Altered));
    let later = r#"{"version": 2}"#;
    let read = SavedPlan::decode(&id_of(later), later);
    std::assert_matches!(read, Err(PlanFileError::Format(2)));
}

/// Plan files and approval requests store these lines. The sample file has the other kinds.
#[test]
fn the_lines_of_a_resume_keep_their_stored_names() {
    let command = json!({"program": "confirm", "arguments": ["A1"], "timeout": 20});
    let stored = json!([
        {"PaymentInserted": {"status": "succeeded", "provider_ref": "ch_1", "order": "A1"}},
        {"Decided": {"status": "failed", "newest": 3}},
        {"RunCommand": {"command": command, "newest": 3}},
        "EndsUncharged",
        {"HandedBack": {"newest": 3}},
    ]);
    let lines: Vec<PlanLine> = serde_json::from_value(stored.clone()).unwrap();
    assert_eq!(serde_json::to_value(lines).unwrap(), stored);
}

#[test]
fn each_kind_of_plan_in_a_stored_request_is_read_whole() {
    let stored: serde_json::Value =
        serde_json::from_str(include_str!("../fixtures/stored-plans.json")).unwrap();
    for (kind, plan) in stored.as_object().unwrap() {
        let read: guard::approval::StoredPlan = serde_json::from_value(plan.clone()).unwrap();
        assert_eq!(serde_json::to_value(read).unwrap(), *plan, "{kind}");
    }
}
