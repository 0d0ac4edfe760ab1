use crate::samples::approval_of;
use guard::action::{GuardedChange, RequestedAction};
use guard::approval::*;
use guard::plan::{OperatorInput, Plan, plan_requested_action};
use guard::plan_line::PlanLine;
use guard::record_history::RecordWithHistory;
use guard::samples::sample_record_with_look_ups;
use payments::environment::{Environment, EnvironmentKind};
use payments::evidence::{ChargeStatusClass, Evidence, LookupSubject, LookupTraceEntry};
use payments::ids::{Operator, RecordId, Version};
use payments::money::Money;
use payments::policy::{OperatorContext, Policy};
use payments::samples::{
    charge_of_sample_payment, empty_lookup, sample_lookup_with_charges, sample_now,
    sample_operator_context, stuck_record_detail,
};
use payments::time::{Now, Seconds};

fn absent() -> Vec<Evidence> {
    vec![empty_lookup(5), empty_lookup(400)]
}

fn facts() -> RecordWithHistory {
    sample_record_with_look_ups(stuck_record_detail(), absent())
}

fn plan() -> Plan {
    plan_requested_action(
        RequestedAction::Resume,
        &facts(),
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap()
}

fn operator_input() -> OperatorInput {
    OperatorInput {
        reason: "two lookups found nothing".to_owned(),
        ticket: "INC-2291".to_owned(),
        phrase: plan().confirmation_phrase().display_text().to_owned(),
        ..OperatorInput::default()
    }
}

/// lee at another console, with another login.
fn lee() -> OperatorContext {
    OperatorContext {
        operator: Operator::new("lee"),
        role: "ops_lee".to_owned(),
        ..sample_operator_context()
    }
}

/// What lee's console reads after lee's own lookup.
fn lees(mut evidence: Vec<Evidence>) -> RecordWithHistory {
    for one in evidence.iter_mut().take(1) {
        one.operator = Operator::new("lee");
    }
    sample_record_with_look_ups(stuck_record_detail(), evidence)
}

/// What lee types to approve.
fn approval_input(request: &ApprovalRequest) -> OperatorInput {
    let phrase = approval_phrase(request, &lees(absent()), &lee());
    let phrase = phrase.map_or_else(|_| String::new(), |phrase| phrase.display_text().to_owned());
    OperatorInput {
        reason: "agreed".to_owned(),
        phrase,
        ..OperatorInput::default()
    }
}

#[test]
fn a_second_person_is_needed_for_what_may_charge_and_for_large_amounts_in_production() {
    let mut facts = sample_record_with_look_ups(
        stuck_record_detail(),
        vec![sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded,
            )],
        )],
    );
    let adopt = plan_requested_action(
        RequestedAction::Resume,
        &facts,
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap();
    let production = sample_operator_context().environment;
    let staging = Environment {
        name: "staging".to_owned(),
        kind: EnvironmentKind::Staging,
    };
    let limits = |limits: Vec<Money>| Policy {
        approval_limits: limits.into_iter().collect(),
        ..Policy::default()
    };
    let need = |environment: &Environment, policy: &Policy| {
        approval_needed(adopt.planned_change(), &facts, environment, policy)
    };
    assert_eq!(
        need(&production, &limits(vec![Money::new(12_841, "EUR")])),
        ApprovalRequirement::No
    );
    std::assert_matches!(
        need(&production, &limits(vec![Money::new(12_840, "EUR")])),
        ApprovalRequirement::Yes(_)
    );
    assert!(
        matches!(
            need(&production, &limits(vec![Money::new(99_999, "USD")])),
            ApprovalRequirement::Yes(_)
        ),
        "no limit for EUR"
    );
    assert_eq!(need(&staging, &limits(vec![])), ApprovalRequirement::No);
    std::assert_matches!(
        approval_needed(plan().planned_change(), &facts, &staging, &limits(vec![])),
        ApprovalRequirement::Yes(_)
    );
    facts.detail.record.money = None;
    let unknown = approval_needed(
        adopt.planned_change(),
        &facts,
        &production,
        &limits(vec![Money::new(12_841, "EUR")]),
    );
    assert!(
        matches!(unknown, ApprovalRequirement::Yes(_)),
        "an unknown amount is not a small one"
    );
}

fn from_report() -> LookupTraceEntry {
    LookupTraceEntry {
        asked: LookupSubject::SettlementReport(" of ch_1".into()),
        answered: String::new(),
        ..LookupTraceEntry::default()
    }
}

#[test]
fn a_second_person_is_needed_where_a_look_up_is_disputed_or_reports_took_its_place() {
    let staging = Environment {
        name: "staging".to_owned(),
        kind: EnvironmentKind::Staging,
    };
    let need = |change: fn(&mut Evidence)| {
        let mut evidence = sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded,
            )],
        );
        let before = sample_record_with_look_ups(stuck_record_detail(), vec![evidence.clone()]);
        let adopt = plan_requested_action(
            RequestedAction::Resume,
            &before,
            &sample_operator_context(),
            Now(sample_now()),
        )
        .unwrap();
        change(&mut evidence);
        approval_needed(
            adopt.planned_change(),
            &sample_record_with_look_ups(stuck_record_detail(), vec![evidence]),
            &staging,
            &Policy::default(),
        )
    };
    assert_eq!(need(|_| ()), ApprovalRequirement::No);
    std::assert_matches!(
        need(|evidence| evidence.disputed = Some("kim".to_owned())),
        ApprovalRequirement::Yes(why) if why.contains("disputed")
    );
    std::assert_matches!(
        need(|evidence| evidence.steps = vec![from_report()]),
        ApprovalRequirement::Yes(why) if why.contains("reports or events")
    );
}

#[test]
fn a_plan_is_asked_for_whole_and_approved_on_a_look_up_of_ones_own() {
    let asked = plan()
        .request_approval(
            &facts(),
            &operator_input(),
            &sample_operator_context(),
            Now(sample_now()),
        )
        .unwrap();
    let order = asked.database_command();
    assert_eq!((order.action, order.for_action), ("ask", Some("hand_back")));
    assert_eq!(order.plan.as_deref(), Some(&plan().to_stored_plan()));
    let kept: StoredPlan =
        serde_json::from_value(serde_json::to_value(plan().to_stored_plan()).unwrap()).unwrap();
    assert_eq!(kept, plan().to_stored_plan());
    let request = approval_of(&plan(), ApprovalState::Waiting, 60);
    let yes =
        approve_request(&request, &lees(absent()), &approval_input(&request), &lee()).unwrap();
    assert_eq!(
        (
            yes.database_command().verdict,
            yes.database_command().request
        ),
        (Some("approved"), Some(request.number))
    );
    assert_eq!(yes.database_command().evidence_id, absent()[0].id);
    let mut facts = facts();
    facts.approvals = vec![approval_of(&plan(), ApprovalState::Approved, 60)];
    let armed = plan()
        .authorise(
            &facts,
            &operator_input(),
            &sample_operator_context(),
            Now(sample_now()),
        )
        .unwrap();
    assert_eq!(armed.database_command().approval, Some(request.number));
    assert_eq!(armed.database_command().key_retention_s, Some(86_400));
    assert!(
        armed.database_command().proof_id.is_some() && armed.database_command().incident.is_none()
    );
    assert!(
        plan()
            .request_approval(
                &facts,
                &operator_input(),
                &sample_operator_context(),
                Now(sample_now())
            )
            .is_err(),
        "it is approved already"
    );
}

#[test]
fn what_is_not_a_second_persons_yes_to_this_plan_is_refused() {
    type Spoil = fn(&mut ApprovalRequest, &mut RecordWithHistory, &mut OperatorContext);
    let spoils: [(&str, Spoil); 16] = [
        ("the asker", |_, _, context| {
            context.operator = Operator::new("Dana ");
        }),
        ("the asker's login", |_, _, context| {
            context.role = "ops_dana".to_owned();
        }),
        ("too late", |request, _, _| {
            request.expires_at = Seconds(1).before(sample_now());
        }),
        ("answered already", |request, _, _| {
            request.state = ApprovalState::Refused;
        }),
        ("a plan that cannot be read", |request, _, _| {
            request.plan = None;
        }),
        ("a plan changed under its hash", |request, _, _| {
            if let Some(plan) = &mut request.plan {
                plan.change = GuardedChange::Hold { length: Seconds(1) };
            }
        }),
        ("parts changed under the hash", |request, _, _| {
            if let Some(plan) = &mut request.plan {
                plan.hashed.push("more".to_owned());
            }
        }),
        ("words that are not the change's", |request, _, _| {
            if let Some(plan) = &mut request.plan {
                plan.wording.cannot_undo = "everything can be undone".to_owned();
            }
        }),
        ("promises that are not the change's", |request, _, _| {
            if let Some(plan) = &mut request.plan {
                plan.promises = vec![PlanLine::LeaseFree];
            }
        }),
        ("another amount on the page", |request, _, _| {
            if let Some(plan) = &mut request.plan {
                plan.record.money = Some(Money::new(1, "EUR"));
            }
        }),
        ("another record on the page", |request, _, _| {
            if let Some(plan) = &mut request.plan {
                plan.record.id = RecordId::new("shop-eu", "another");
            }
        }),
        ("another action's word", |request, _, _| {
            if let Some(plan) = &mut request.plan {
                plan.action = "hold".to_owned();
            }
        }),
        ("another version", |_, facts, _| {
            facts.detail.record.version = Version::new("other");
        }),
        ("another environment", |_, facts, _| {
            facts.environment = Some("staging".to_owned());
        }),
        ("the asker's lookup", |_, facts, _| {
            facts.evidence = absent();
        }),
        ("a lookup that says otherwise", |_, facts, _| {
            facts.evidence = lees(vec![sample_lookup_with_charges(
                5,
                vec![charge_of_sample_payment(
                    "ch_1",
                    ChargeStatusClass::Succeeded,
                )],
            )])
            .evidence;
        }),
    ];
    for (what, spoil) in spoils {
        let (mut request, mut facts, mut context) = (
            approval_of(&plan(), ApprovalState::Waiting, 60),
            lees(absent()),
            lee(),
        );
        spoil(&mut request, &mut facts, &mut context);
        let typed = approval_input(&request);
        let refused = approve_request(&request, &facts, &typed, &context);
        assert!(refused.is_err(), "{what} must refuse the approval");
        let refused = refused.unwrap_err();
        assert!(
            !refused.why.is_empty() && !refused.way_out.is_empty(),
            "{what}: {refused}"
        );
    }
}

#[test]
fn a_no_needs_neither_reason_nor_look_up_and_taking_back_is_the_askers() {
    let request = approval_of(&plan(), ApprovalState::Waiting, 60);
    assert_eq!(
        refuse_approval_request(&request, "", &lee(), sample_now())
            .unwrap()
            .database_command()
            .verdict,
        Some("refused")
    );
    assert!(
        refuse_approval_request(&request, "", &sample_operator_context(), sample_now()).is_err()
    );
    assert_eq!(
        withdraw_approval_request(&request, "", &sample_operator_context())
            .unwrap()
            .database_command()
            .action,
        "withdraw"
    );
    assert!(withdraw_approval_request(&request, "", &lee()).is_err());
    assert!(
        withdraw_approval_request(
            &approval_of(&plan(), ApprovalState::Approved, 60),
            "",
            &sample_operator_context()
        )
        .is_err()
    );
}

#[test]
fn the_glass_is_broken_only_to_adopt_after_the_wait_and_for_an_incident() {
    let dear = OperatorContext {
        policy: Policy::default(),
        ..sample_operator_context()
    };
    let found = sample_record_with_look_ups(
        stuck_record_detail(),
        vec![sample_lookup_with_charges(
            5,
            vec![charge_of_sample_payment(
                "ch_1",
                ChargeStatusClass::Succeeded,
            )],
        )],
    );
    let adopt = || {
        plan_requested_action(RequestedAction::Resume, &found, &dear, Now(sample_now())).unwrap()
    };
    let arm = |age: u64, incident: &str| {
        let mut facts = found.clone();
        facts.approvals = vec![approval_of(&adopt(), ApprovalState::Waiting, age)];
        let operator_input = OperatorInput {
            phrase: adopt().confirmation_phrase().display_text().to_owned(),
            incident: incident.to_owned(),
            ..operator_input()
        };
        adopt().authorise(&facts, &operator_input, &dear, Now(sample_now()))
    };
    assert!(arm(599, "INC-1").is_err());
    assert!(arm(601, " ").is_err());
    assert_eq!(
        arm(601, "INC-1")
            .unwrap()
            .database_command()
            .incident
            .as_deref(),
        Some("INC-1")
    );
    let mut facts = facts();
    facts.approvals = vec![approval_of(&plan(), ApprovalState::Waiting, 700)];
    let operator_input = OperatorInput {
        incident: "INC-1".to_owned(),
        ..operator_input()
    };
    assert!(
        plan()
            .authorise(
                &facts,
                &operator_input,
                &sample_operator_context(),
                Now(sample_now())
            )
            .is_err(),
        "never for what may charge"
    );
}

#[test]
fn a_yes_is_typed_and_is_not_the_phrase_of_the_act() {
    let request = approval_of(&plan(), ApprovalState::Waiting, 60);
    let act = operator_input();
    assert!(approve_request(&request, &lees(absent()), &act, &lee()).is_err());
    let typed = approval_input(&request);
    assert_eq!(typed.phrase, format!("approve {}", act.phrase));
}

#[test]
fn where_the_second_person_stands_follows_the_newest_request_that_counts() {
    let standing = |requests: Vec<ApprovalRequest>| {
        let mut facts = facts();
        facts.approvals = requests;
        plan().approval_status(&facts, &sample_operator_context())
    };
    let one = |state| approval_of(&plan(), state, 60);
    std::assert_matches!(standing(vec![]), ApprovalProgress::ToAsk { last: None, .. });
    std::assert_matches!(
        standing(vec![one(ApprovalState::Waiting)]),
        ApprovalProgress::Waits(_)
    );
    std::assert_matches!(
        standing(vec![one(ApprovalState::Approved)]),
        ApprovalProgress::Approved(_)
    );
    for over in [
        ApprovalState::Refused,
        ApprovalState::Withdrawn,
        ApprovalState::Expired,
        ApprovalState::Lapsed,
        ApprovalState::Used,
    ] {
        let request = one(over);
        assert!(!request.outcome_text().is_empty() && !request.advice_for_requester().is_empty());
        assert!(
            matches!(
                standing(vec![request]),
                ApprovalProgress::ToAsk { last: Some(_), .. }
            ),
            "{over:?}"
        );
    }
    let mut theirs = one(ApprovalState::Approved);
    theirs.operator = Operator::new("pat");
    assert!(
        matches!(
            standing(vec![theirs]),
            ApprovalProgress::ToAsk { last: None, .. }
        ),
        "somebody else's approval"
    );
}
