use crate::samples::requested_retry;
use guard::action::{GuardedChange, RequestedAction};
use guard::approval::{ApprovalProgress, ResumeRequestState};
use guard::plan::*;
use guard::plan_line::PlanLine;
use guard::record_history::RecordWithHistory;
use guard::samples::sample_record_with_look_ups;
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::{Attempt, Operator, PaymentId, ResumeId, Version};
use payments::policy::OperatorContext;
use payments::record::RecordDetail;
use payments::samples::{
    charge_of_sample_payment, sample_lookup_with_charges, sample_now, sample_operator_context,
    stuck_record_detail,
};
use payments::time::{Now, Seconds};

fn evidence() -> Vec<Evidence> {
    vec![sample_lookup_with_charges(
        9,
        vec![charge_of_sample_payment(
            "ch_77ab",
            ChargeStatusClass::Succeeded,
        )],
    )]
}

fn facts() -> RecordWithHistory {
    sample_record_with_look_ups(stuck_record_detail(), evidence())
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
        reason: "lookup shows it captured once".to_owned(),
        ticket: "INC-2291".to_owned(),
        phrase: "prod shop-eu 4K91ab EUR 128.40".to_owned(),
        owner: String::new(),
        incident: String::new(),
    }
}

#[test]
fn a_resume_by_the_book_is_armed() {
    let plan = plan();
    assert_eq!(
        plan.confirmation_phrase().display_text(),
        "prod shop-eu 4K91ab EUR 128.40"
    );
    let armed = plan
        .authorise(
            &facts(),
            &operator_input(),
            &sample_operator_context(),
            Now(sample_now()),
        )
        .unwrap();
    assert_eq!(armed.database_command().action, "adopt");
    assert_eq!(armed.database_command().expect.amount, Some(12_840));
    assert_eq!(
        armed
            .database_command()
            .expect
            .provider_ref
            .as_ref()
            .map(payments::ids::ProviderRef::as_str),
        Some("ch_77ab")
    );
}

#[test]
fn only_the_same_whole_answer_confirms_a_resume() {
    let armed = plan()
        .authorise(
            &facts(),
            &operator_input(),
            &sample_operator_context(),
            Now(sample_now()),
        )
        .unwrap();
    let confirms = |charge: &ObservedCharge, unanswered: Option<&str>, others| {
        let outcome = LookupOutcome::Found {
            observed: vec![charge.clone()],
            unanswered: unanswered.map(Into::into),
            others,
        };
        armed.matches_final_provider_look_up(&Evidence {
            outcome,
            ..sample_lookup_with_charges(0, vec![])
        })
    };
    let charge = charge_of_sample_payment("ch_77ab", ChargeStatusClass::Succeeded);
    let foreign = ObservedCharge {
        reference: Some(PaymentId::new("pay_other")),
        ..charge.clone()
    };
    assert!(confirms(&charge, None, AbsenceCertainty::Consistent));
    assert!(!confirms(
        &charge,
        Some("by order: 503"),
        AbsenceCertainty::Consistent
    ));
    assert!(!confirms(&charge, None, AbsenceCertainty::MayHaveMissed));
    assert!(!confirms(&foreign, None, AbsenceCertainty::Consistent));
    assert!(!confirms(
        &charge_of_sample_payment("ch_77ab", ChargeStatusClass::Refunding),
        None,
        AbsenceCertainty::Consistent
    ));
}

#[test]
fn whatever_changed_refuses_the_plan() {
    type Spoil = fn(&mut RecordWithHistory, &mut OperatorInput, &mut OperatorContext, &mut Now);
    let spoils: [(&str, Spoil); 11] = [
        ("another version", |facts, _, _, _| {
            facts.detail.record.version = Version::new("other");
        }),
        ("a newer attempt", |facts, _, _, _| {
            facts.detail.record.attempt = Some(Attempt(2));
        }),
        ("a live lease", |facts, _, _, _| {
            facts.detail.record.lease.until = Some(Seconds(9).after(sample_now()));
        }),
        ("evidence that grew old", |facts, _, _, _| {
            facts.at = Seconds(400).after(sample_now());
        }),
        ("newer evidence", |facts, _, _, _| {
            facts.evidence.insert(
                0,
                sample_lookup_with_charges(
                    1,
                    vec![charge_of_sample_payment(
                        "ch_9",
                        ChargeStatusClass::Succeeded,
                    )],
                ),
            );
        }),
        ("another environment", |facts, _, _, _| {
            facts.environment = Some("staging".to_owned());
        }),
        ("no schema to log in", |facts, _, _, _| {
            facts.environment = None;
        }),
        ("a plan too old", |_, _, _, now| {
            now.0 = Seconds(121).after(now.0);
        }),
        ("another phrase", |_, operator_input, _, _| {
            operator_input.phrase = "prod shop-eu 4K91ab EUR 128.4".to_owned();
        }),
        ("no ticket", |_, operator_input, _, _| {
            operator_input.ticket = "later".to_owned();
        }),
        ("another person", |_, _, context, _| {
            context.operator = Operator::new("lee");
        }),
    ];
    for (what, spoil) in spoils {
        let (mut facts, mut operator_input, mut context, mut when) = (
            facts(),
            operator_input(),
            sample_operator_context(),
            Now(sample_now()),
        );
        spoil(&mut facts, &mut operator_input, &mut context, &mut when);
        let refused = plan().authorise(&facts, &operator_input, &context, when);
        assert!(refused.is_err(), "{what} must refuse the plan");
        let refused = refused.unwrap_err();
        assert!(
            !refused.why.is_empty() && !refused.way_out.is_empty(),
            "{what}: {refused}"
        );
    }
}

#[test]
fn a_reason_is_more_than_dots() {
    let dots = OperatorInput {
        reason: "...............".to_owned(),
        ..operator_input()
    };
    assert!(
        plan()
            .authorise(
                &facts(),
                &dots,
                &sample_operator_context(),
                Now(sample_now())
            )
            .is_err()
    );
}

fn proof() -> Vec<Evidence> {
    vec![
        payments::samples::empty_lookup(5),
        payments::samples::empty_lookup(400),
    ]
}

#[test]
fn retry_request_shows_its_plan_and_is_refused_without_a_second_person() {
    let facts = sample_record_with_look_ups(stuck_record_detail(), proof());
    let plan = plan_requested_action(
        RequestedAction::Resume,
        &facts,
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap();
    std::assert_matches!(plan.planned_change(), GuardedChange::LetRetry { .. });
    std::assert_matches!(
        plan.approval_status(&facts, &sample_operator_context()),
        ApprovalProgress::ToAsk { last: None, .. }
    );
    assert!(
        plan.planned_effects()
            .iter()
            .any(|promise| promise.description().contains("CHARGE"))
    );
    let refused = plan
        .authorise(
            &facts,
            &operator_input(),
            &sample_operator_context(),
            Now(sample_now()),
        )
        .unwrap_err();
    assert!(refused.why.contains("always needs approval"), "{refused}");
}

#[test]
fn a_look_up_made_again_that_says_the_same_leads_to_the_same_plan() {
    let first = plan_requested_action(
        RequestedAction::Resume,
        &sample_record_with_look_ups(stuck_record_detail(), proof()),
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap();
    let mut evidence = proof();
    evidence.insert(0, payments::samples::empty_lookup(1));
    let again = plan_requested_action(
        RequestedAction::Resume,
        &sample_record_with_look_ups(stuck_record_detail(), evidence),
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap();
    assert_eq!(first.hash(), again.hash());
    assert_ne!(
        first.planned_change(),
        again.planned_change(),
        "it rests on other rows"
    );
    let charged = plan_requested_action(
        RequestedAction::Resume,
        &facts(),
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap();
    let mut other = facts();
    other.evidence = vec![sample_lookup_with_charges(
        1,
        vec![charge_of_sample_payment(
            "ch_other",
            ChargeStatusClass::Succeeded,
        )],
    )];
    let other = plan_requested_action(
        RequestedAction::Resume,
        &other,
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap();
    assert_ne!(charged.hash(), other.hash());
}

#[test]
fn a_look_up_of_somebody_else_is_nothing_to_act_on() {
    let mut facts = facts();
    facts.evidence[0].operator = Operator::new("lee");
    let refused = plan_requested_action(
        RequestedAction::Resume,
        &facts,
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap_err();
    assert!(
        refused.why.contains("made by lee") && refused.way_out.contains("yourself"),
        "{refused}"
    );
}

#[test]
fn a_hold_does_not_carry_a_record_over_the_end_of_its_key() {
    let drawn = |used: u64| {
        let mut facts = facts();
        facts.detail.record.first_key_use =
            Some(payments::samples::seconds_before_sample_now(used));
        plan_requested_action(
            RequestedAction::Hold,
            &facts,
            &sample_operator_context(),
            Now(sample_now()),
        )
    };
    // A day's key, an hour's margin, a quarter of an hour's hold.
    let latest = 86_400 - 3_600 - 900;
    let plan = drawn(latest).unwrap();
    assert!(
        matches!(
            plan.planned_change(),
            GuardedChange::Hold {
                length: Seconds(900)
            }
        ),
        "{:?}",
        plan.planned_change()
    );
    for used in [latest + 1, 86_400 - 3_600, 86_399] {
        let refused = drawn(used).unwrap_err();
        assert!(
            refused.why.contains("may forget the key"),
            "{used}: {refused}"
        );
    }
    assert!(
        drawn(86_400).is_ok(),
        "once the key is over there is nothing left to lose"
    );
}

#[test]
fn a_record_one_holds_is_not_released_for_retry() {
    let mut detail = stuck_record_detail();
    detail.record.lease = payments::record::Lease {
        until: Some(Seconds(60).after(sample_now())),
        holder: Some(sample_operator_context().operator_as_lease_holder()),
    };
    let refused = plan_requested_action(
        RequestedAction::Resume,
        &sample_record_with_look_ups(detail, proof()),
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap_err();
    assert!(!refused.way_out.is_empty(), "{refused}");
}

mod hurts {
    //! No facts, however odd, arm a change that can hurt.

    use proptest::prelude::*;

    use super::*;
    use crate::samples::approval_of;
    use guard::approval::{ApprovalRequest, ApprovalState};
    use guard::samples::sample_record_with_look_ups;
    use payments::evidence::{AbsenceCertainty, LookupOutcome};
    use payments::record::RecordStatus;
    use payments::samples::any::{any_record_detail, arbitrary_provider_lookups};
    use payments::samples::{sample_now, sample_operator_context};

    fn any_state() -> impl Strategy<Value = ApprovalState> {
        prop::sample::select(vec![
            ApprovalState::Waiting,
            ApprovalState::Approved,
            ApprovalState::Refused,
            ApprovalState::Withdrawn,
            ApprovalState::Expired,
            ApprovalState::Lapsed,
            ApprovalState::Used,
        ])
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 4_000, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn what_ends_or_may_charge_has_a_final_status_or_a_second_person(
            detail in any_record_detail(),
            evidence in arbitrary_provider_lookups(),
            states in prop::collection::vec((any_state(), any::<bool>(), any::<bool>(), 0_u64..1_200), 0..3),
            incident in prop::sample::select(vec!["", "INC-7"]),
            dear in any::<bool>(),
        ) {
            let mut context = sample_operator_context();
            if dear {
                context.policy.approval_limits = std::iter::once(payments::money::Money::new(1, "EUR")).collect();
            }
            let mut facts = sample_record_with_look_ups(detail, evidence);
            let Ok(plan) = plan_requested_action(RequestedAction::Resume, &facts, &context, Now(sample_now())) else { return Ok(()) };
            facts.approvals = states
                .into_iter()
                .map(|(state, mine, same, age)| {
                    let mut request: ApprovalRequest = approval_of(&plan, state, age);
                    if !mine {
                        request.operator = Operator::new("lee");
                    }
                    if !same {
                        request.plan_hash = payments::ids::PlanHash::new("0".repeat(64));
                    }
                    request
                })
                .collect();
            let hash = plan.hash().clone();
            let phrase = plan.confirmation_phrase().display_text().to_owned();
            let operator_input = OperatorInput { phrase, incident: incident.to_owned(), ..operator_input() };
            let Ok(armed) = plan.authorise(&facts, &operator_input, &context, Now(sample_now())) else { return Ok(()) };
            prop_assert_eq!(facts.detail.record.status.clone(), RecordStatus::Processing);
            let counts = |state: ApprovalState| facts.approvals.iter().any(|request| {
                Some(request.number) == armed.database_command().approval
                    && request.state == state
                    && request.plan_hash == hash
                    && request.operator == context.operator
            });
            let approved = counts(ApprovalState::Approved);
            let glass = counts(ApprovalState::Waiting) && armed.database_command().incident.as_deref() == Some("INC-7");
            let absent = facts.evidence.iter().max_by_key(|evidence| (evidence.started_at, evidence.id)).is_some_and(|latest| {
                matches!(latest.outcome, LookupOutcome::NotFound { absence: AbsenceCertainty::Consistent, .. })
            });
            match armed.authorised_change() {
                GuardedChange::Adopt { .. } => prop_assert!(!dear || approved || glass),
                GuardedChange::Fail { .. } => prop_assert!(!dear || approved, "a final no may not break the glass"),
                GuardedChange::Reverse { .. } => prop_assert!(approved),
                GuardedChange::NotCharged { proof, .. } | GuardedChange::LetRetry { proof, .. } => {
                    prop_assert!(approved && absent && proof.first != proof.latest);
                    prop_assert!(facts.detail.record.provider_ref.is_none());
                }
                GuardedChange::LookUp
                | GuardedChange::Hold { .. }
                | GuardedChange::Release
                | GuardedChange::Withdraw { .. }
                | GuardedChange::Note
                | GuardedChange::Escalate => {
                    prop_assert!(false, "a resume is none of these");
                }
            }
        }
    }
}

#[test]
fn a_hostile_scope_does_not_reach_the_phrase() {
    let mut detail: RecordDetail = stuck_record_detail();
    detail.record.id = payments::ids::RecordId::new("sh\u{202e}op\u{1b}[2J", "—");
    let facts = sample_record_with_look_ups(detail, evidence());
    let plan = plan_requested_action(
        RequestedAction::Resume,
        &facts,
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap();
    assert!(
        plan.confirmation_phrase().display_text().is_ascii(),
        "{}",
        plan.confirmation_phrase().display_text()
    );
    assert!(
        plan.confirmation_phrase()
            .display_text()
            .contains(&plan.hash().short_plan_hash()),
        "a key without letters is replaced by the plan's hash"
    );
}

#[test]
fn an_open_retry_request_keeps_everybody_else_off_until_it_is_withdrawn() {
    let drawn = |request, state| {
        let facts = RecordWithHistory {
            resumes: vec![requested_retry(state, 30)],
            ..sample_record_with_look_ups(
                stuck_record_detail(),
                vec![sample_lookup_with_charges(
                    5,
                    vec![charge_of_sample_payment(
                        "ch_1",
                        ChargeStatusClass::Succeeded,
                    )],
                )],
            )
        };
        plan_requested_action(
            request,
            &facts,
            &sample_operator_context(),
            Now(sample_now()),
        )
    };
    for state in [ResumeRequestState::Waiting, ResumeRequestState::Unanswered] {
        for request in [RequestedAction::Resume, RequestedAction::Hold] {
            let refused = drawn(request, state).unwrap_err();
            assert!(
                refused.why.contains("released for retry at")
                    && refused.way_out.contains("withdraw the retry request first"),
                "{refused}"
            );
        }
        let plan = drawn(RequestedAction::Withdraw, state).unwrap();
        assert_eq!(
            plan.planned_effects(),
            [PlanLine::Withdrawn {
                resume: ResumeId(7)
            }]
        );
        assert!(
            drawn(RequestedAction::LookUp, state).is_ok()
                && drawn(RequestedAction::Escalate, state).is_ok()
        );
    }
    // Taken, and its lease over: what the table says holds, but nothing is taken back any more.
    assert!(
        drawn(RequestedAction::Resume, ResumeRequestState::Taken).is_ok()
            && drawn(RequestedAction::Hold, ResumeRequestState::Taken).is_ok()
    );
    for ended in [
        ResumeRequestState::Taken,
        ResumeRequestState::Finished,
        ResumeRequestState::Refused,
        ResumeRequestState::Withdrawn,
    ] {
        assert!(
            drawn(RequestedAction::Withdraw, ended).is_err(),
            "{ended:?}"
        );
    }
    assert!(drawn(RequestedAction::Resume, ResumeRequestState::Expired).is_ok());
}

#[test]
fn taking_back_is_a_consent_about_this_retry_request_and_only_with_a_reason() {
    let facts = |state| RecordWithHistory {
        resumes: vec![requested_retry(state, 30)],
        ..sample_record_with_look_ups(stuck_record_detail(), vec![])
    };
    let plan = || {
        plan_requested_action(
            RequestedAction::Withdraw,
            &facts(ResumeRequestState::Unanswered),
            &sample_operator_context(),
            Now(sample_now()),
        )
        .unwrap()
    };
    let operator_input = OperatorInput {
        reason: "the recoverer is switched off".to_owned(),
        ..OperatorInput::default()
    };
    let again = facts(ResumeRequestState::Unanswered);
    let consent = plan()
        .into_retry_withdrawal(
            &again,
            &operator_input,
            &sample_operator_context(),
            Now(sample_now()),
        )
        .unwrap();
    assert_eq!(
        (
            consent.database_command().action,
            consent.database_command().resume
        ),
        ("withdraw", Some(ResumeId(7)))
    );
    assert!(
        plan()
            .into_retry_withdrawal(
                &again,
                &OperatorInput::default(),
                &sample_operator_context(),
                Now(sample_now())
            )
            .is_err(),
        "no reason"
    );
    assert!(
        plan()
            .into_retry_withdrawal(
                &facts(ResumeRequestState::Taken),
                &operator_input,
                &sample_operator_context(),
                Now(sample_now())
            )
            .is_err(),
        "taken meanwhile"
    );
    let mut moved = facts(ResumeRequestState::Waiting);
    moved.detail.record.version = Version::new("other");
    assert!(
        plan()
            .into_retry_withdrawal(
                &moved,
                &operator_input,
                &sample_operator_context(),
                Now(sample_now())
            )
            .is_err(),
        "changed meanwhile"
    );
    let looks = plan_requested_action(
        RequestedAction::LookUp,
        &again,
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap();
    assert!(
        looks
            .into_retry_withdrawal(
                &again,
                &operator_input,
                &sample_operator_context(),
                Now(sample_now())
            )
            .is_err(),
        "another plan"
    );
}
