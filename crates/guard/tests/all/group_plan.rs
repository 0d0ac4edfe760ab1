//! Which payments a group plan covers, what confirms it, and what it may arm.

use guard::action::RequestedAction;
use guard::approval::ApprovalState;
use guard::plan::{OperatorInput, StepRefusal, plan_requested_action};
use guard::record_history::RecordWithHistory;
use guard::samples::sample_record_with_look_ups;
use guard::saved_plan::{
    ConfirmedPlan, FirstOrContinuedRun, PlanOrigin, PlanStepNextAction, PlanSummary,
    ProposedRecoveryStep, SavedPlan, exclude_unbatchable_steps,
};
use payments::evidence::{ChargeStatusClass, LookupOutcome, ObservedCharge};
use payments::ids::{Operator, OrderId, PaymentId, ProviderKey, ProviderRef, RecordId, Version};
use payments::money::Money;
use payments::policy::OperatorContext;
use payments::record::RecordStatus;
use payments::samples::{
    charge_of_sample_payment, empty_lookup, sample_lookup_with_charges, sample_now,
    sample_operator_context, stuck_record_detail,
};
use payments::time::{Now, Seconds};
use proptest::prelude::*;

use crate::samples::approval_of;

/// The `nth` stuck record over `money`, with a lookup that found its own charge captured.
fn facts(nth: usize, money: &Money) -> RecordWithHistory {
    let mut detail = stuck_record_detail();
    let id = RecordId::new("shop-eu", format!("key-{nth:03}"));
    detail.record.payment = Some(PaymentId::new(format!("pay_{nth}")));
    detail.record.order = Some(OrderId::new(format!("ord_{nth}")));
    detail.record.version = Version::new(format!("{nth:064x}"));
    detail.record.money = Some(money.clone());
    detail.provider_key = Some(ProviderKey::new(format!("pay:{id}")));
    let mut charge = charge_of_sample_payment(&format!("ch_{nth}"), ChargeStatusClass::Succeeded);
    charge.reference.clone_from(&detail.record.payment);
    charge.order.clone_from(&detail.record.order);
    charge.provider_key.clone_from(&detail.provider_key);
    charge.money.amount = money.minor;
    charge.money.captured = Some(money.minor);
    money.currency.code().clone_into(&mut charge.money.currency);
    detail.record.id = id;
    sample_record_with_look_ups(detail, vec![sample_lookup_with_charges(9, vec![charge])])
}

fn euros(count: usize) -> Vec<RecordWithHistory> {
    (0..count)
        .map(|nth| facts(nth, &Money::new(100 + i64::try_from(nth).unwrap(), "EUR")))
        .collect()
}

fn charge(facts: &mut RecordWithHistory) -> &mut ObservedCharge {
    let LookupOutcome::Found { observed, .. } = &mut facts.evidence[0].outcome else {
        panic!("the lookup found no charge")
    };
    &mut observed[0]
}

fn plan(all: &[RecordWithHistory]) -> SavedPlan {
    let context = sample_operator_context();
    let propose = |facts: &RecordWithHistory| match facts.evidence.first() {
        Some(look_up) => ProposedRecoveryStep::new(
            facts.clone(),
            look_up.clone(),
            None,
            &context,
            Now(sample_now()),
        ),
        None => {
            ProposedRecoveryStep::without_provider_look_up(facts.clone(), "No adapter.", &context)
        }
    };
    let mut proposals: Vec<ProposedRecoveryStep> = all.iter().map(propose).collect();
    exclude_unbatchable_steps(&mut proposals, None);
    SavedPlan::new(
        PlanOrigin::new("shop", &context),
        &proposals,
        &context,
        Now(sample_now()),
    )
}

fn steps(plan: &SavedPlan) -> Vec<(&str, &str)> {
    plan.steps()
        .iter()
        .map(|step| (step.id.key.as_str(), step.step.as_str()))
        .collect()
}

fn exceptions(plan: &SavedPlan) -> usize {
    plan.summary().exceptions.iter().map(|one| one.count).sum()
}

fn operator_input(plan: &SavedPlan) -> OperatorInput {
    OperatorInput {
        reason: "lookups show them captured".to_owned(),
        ticket: "INC-2291".to_owned(),
        phrase: plan
            .confirmation_phrase(&sample_operator_context())
            .display_text()
            .to_owned(),
        ..OperatorInput::default()
    }
}

fn confirmed(plan: SavedPlan) -> ConfirmedPlan {
    let operator_input = operator_input(&plan);
    plan.confirm_by_phrase(
        operator_input,
        &sample_operator_context(),
        Now(sample_now()),
    )
    .unwrap()
}

fn next(
    plan: &ConfirmedPlan,
    nth: usize,
    facts: &RecordWithHistory,
) -> Result<PlanStepNextAction, StepRefusal> {
    plan.next(
        &plan.steps()[nth],
        facts,
        FirstOrContinuedRun::First,
        &sample_operator_context(),
        Now(sample_now()),
    )
}

#[test]
fn the_phrase_sums_each_currency_separately() {
    let mut all = euros(2);
    all.push(facts(7, &Money::new(1_200, "JPY")));
    assert_eq!(
        plan(&all)
            .confirmation_phrase(&sample_operator_context())
            .display_text(),
        "prod 3 EUR 2.01 JPY 1200"
    );
}

#[test]
fn the_phrase_of_one_step_names_its_payment() {
    let (all, context) = (euros(1), sample_operator_context());
    let own = plan_requested_action(
        RequestedAction::Resume,
        &all[0],
        &context,
        Now(sample_now()),
    )
    .unwrap();
    assert_eq!(
        plan(&all).confirmation_phrase(&context),
        *own.confirmation_phrase()
    );
}

/// A payment that needs approval, with this operator's request of eleven minutes ago.
fn requested(nth: usize, state: ApprovalState) -> RecordWithHistory {
    let mut record = facts(nth, &Money::new(90_000_000, "EUR"));
    let own = plan_requested_action(
        RequestedAction::Resume,
        &record,
        &sample_operator_context(),
        Now(sample_now()),
    );
    let mut request = approval_of(&own.unwrap(), state, 660);
    "lookups show them captured [plan 0123456789abcdef]".clone_into(&mut request.reason);
    request.break_glass_from = Some(Seconds(60).before(sample_now()));
    record.approvals = vec![request];
    record
}

#[test]
fn break_glass_arms_only_a_single_step_whose_request_has_waited() {
    let confirm = |all: &[RecordWithHistory], incident: &str| {
        let plan = plan(all);
        let input = OperatorInput {
            incident: incident.to_owned(),
            ..operator_input(&plan)
        };
        plan.confirm_by_phrase(input, &sample_operator_context(), Now(sample_now()))
    };
    let mut all = [0, 1].map(|nth| requested(nth, ApprovalState::Waiting));
    assert!(confirm(&all, "INC-7").is_err());
    assert!(confirm(&all[..1], "soon").is_err());
    let ordinary = next(&confirm(&all[..1], "").unwrap(), 0, &all[0]);
    std::assert_matches!(ordinary, Ok(PlanStepNextAction::AwaitApproval(_)));
    let glass = confirm(&all[..1], "INC-7").unwrap();
    let Ok(PlanStepNextAction::Act(armed)) = next(&glass, 0, &all[0]) else {
        panic!("the step is not armed")
    };
    assert_eq!(armed.database_command().incident.as_deref(), Some("INC-7"));
    all[0].approvals[0].break_glass_from = Some(Seconds(1).after(sample_now()));
    assert!(next(&glass, 0, &all[0]).is_err());
    assert!(next(&glass, 0, &requested(0, ApprovalState::Refused)).is_err());
}

#[test]
fn a_plan_that_is_drawn_again_is_logged_under_the_id_that_was_approved() {
    let all = [0, 1].map(|nth| requested(nth, ApprovalState::Approved));
    let Ok(PlanStepNextAction::Act(armed)) = next(&confirmed(plan(&all)), 0, &all[0]) else {
        panic!("the step is not armed")
    };
    assert!(
        armed
            .database_command()
            .reason
            .ends_with(" [plan 0123456789abcdef]")
    );
}

#[test]
fn a_step_that_may_charge_or_has_no_fresh_look_up_is_an_exception() {
    let mut all = euros(6);
    all[1].evidence.clear();
    all[2].evidence = vec![sample_lookup_with_charges(400, vec![])];
    charge(&mut all[3]).class = ChargeStatusClass::Failed;
    charge(&mut all[3]).money.captured = Some(0);
    all[4].evidence = vec![empty_lookup(5), empty_lookup(400)];
    all[5].evidence[0].operator = Operator::new("lee");
    let plan = plan(&all);
    assert_eq!(steps(&plan), [("key-000", "adopt"), ("key-003", "fail")]);
    assert_eq!(exceptions(&plan), 4);
    assert!(
        plan.summary()
            .exceptions
            .iter()
            .any(|subtotal| subtotal.step.as_str() == "hand_back")
    );
}

#[test]
fn two_records_of_one_order_or_one_charge_are_both_left_to_a_person() {
    let mut all = euros(5);
    let order = all[0].detail.record.order.clone();
    all[2].detail.record.order.clone_from(&order);
    charge(&mut all[2]).order = order;
    charge(&mut all[3]).provider_ref = ProviderRef::new("ch_4");
    let plan = plan(&all);
    assert_eq!(steps(&plan), [("key-001", "adopt")]);
    assert_eq!(exceptions(&plan), 4);
}

#[test]
fn a_record_that_is_named_twice_is_not_planned() {
    assert_eq!(steps(&plan(&[euros(1), euros(1)].concat())), []);
}

#[test]
fn only_the_whole_phrase_in_time_by_the_same_person_arms_a_step() {
    type Spoil = fn(&mut OperatorInput, &mut OperatorContext, &mut Now);
    let cases: [(&str, Spoil); 8] = [
        ("nothing", |_, _, _| {}),
        ("count", |operator_input, _, _| {
            operator_input.phrase = operator_input.phrase.replace(" 2 ", " 3 ");
        }),
        ("sum", |operator_input, _, _| {
            operator_input.phrase.push('0');
        }),
        ("ticket", |operator_input, _, _| {
            operator_input.ticket.clear();
        }),
        ("reason", |operator_input, _, _| {
            operator_input.reason = "ok".to_owned();
        }),
        ("time", |_, _, now| now.0 = Seconds(121).after(now.0)),
        ("operator", |_, context, _| {
            context.operator = Operator::new("lee");
        }),
        ("role", |_, context, _| context.role = "postgres".to_owned()),
    ];
    let all = euros(2);
    for (spoiled, spoil) in cases {
        let plan = plan(&all);
        let (mut operator_input, mut context, mut at) = (
            operator_input(&plan),
            sample_operator_context(),
            Now(sample_now()),
        );
        spoil(&mut operator_input, &mut context, &mut at);
        let next = plan
            .confirm_by_phrase(operator_input, &context, at)
            .and_then(|plan| {
                plan.next(
                    &plan.steps()[0],
                    &all[0],
                    FirstOrContinuedRun::First,
                    &context,
                    at,
                )
            });
        assert_eq!(next.is_ok(), spoiled == "nothing", "{spoiled}");
    }
}

#[test]
fn a_step_over_the_limit_is_sent_for_approval_and_the_others_are_armed() {
    let all = [
        facts(0, &Money::new(2_000_000, "EUR")),
        facts(1, &Money::new(100, "EUR")),
    ];
    let plan = confirmed(plan(&all));
    std::assert_matches!(
        next(&plan, 0, &all[0]),
        Ok(PlanStepNextAction::RequestApproval(_))
    );
    std::assert_matches!(next(&plan, 1, &all[1]), Ok(PlanStepNextAction::Act(_)));
}

proptest! {
    #[test]
    fn a_step_is_armed_only_for_its_own_record_at_the_planned_version(
        records in proptest::collection::vec((1..900_000_i64, 0..6_u8), 0..8),
    ) {
        let mut all = Vec::new();
        let mut sum = 0;
        for (nth, (minor, spoil)) in records.iter().enumerate() {
            let mut facts = facts(nth, &Money::new(*minor, "EUR"));
            match spoil {
                0 => facts.evidence.clear(),
                1 => facts.detail.record.lease.until = Some(Seconds(60).after(sample_now())),
                2 => facts.detail.record.status = RecordStatus::Done,
                _ => sum += minor,
            }
            all.push(facts);
        }
        let plan = plan(&all);
        prop_assert_eq!(plan.steps().len() + exceptions(&plan), all.len());
        let totals = plan.summary().planned.iter().flat_map(|one| one.money.iter());
        prop_assert_eq!(totals.map(|money| money.minor).sum::<i64>(), sum);
        let plan = confirmed(plan);
        for (nth, step) in plan.steps().iter().enumerate() {
            for mut facts in all.iter().cloned() {
                facts.detail.record.version = step.version.clone();
                let is_armed = matches!(next(&plan, nth, &facts), Ok(PlanStepNextAction::Act(_)));
                prop_assert_eq!(is_armed, facts.detail.record.id == step.id);
                facts.detail.record.version = Version::new("newer");
                prop_assert!(next(&plan, nth, &facts).is_err());
            }
        }
    }
}

#[test]
fn a_lookup_that_was_made_for_the_plan_is_shown_without_a_number() {
    let mut record = facts(0, &Money::new(100, "EUR"));
    let mut look_up = record.evidence.remove(0);
    look_up.id = None;
    let context = sample_operator_context();
    let proposal = ProposedRecoveryStep::new(record, look_up, None, &context, Now(sample_now()));
    let relies_on = proposal.assumptions.unwrap().relies_on;
    assert!(
        relies_on[1].starts_with("this plan's lookup ("),
        "{relies_on:?}"
    );
}

#[test]
fn a_summary_has_each_kind_of_warning_with_its_own_count() {
    let warnings = [
        "Event evt_1 may arrive.",
        "The order is shipped.",
        "Event evt_2 may arrive.",
    ];
    let mut proposals = Vec::new();
    for (record, warning) in euros(3).into_iter().zip(warnings) {
        let lookup = record.evidence[0].clone();
        let mut proposal = ProposedRecoveryStep::new(
            record,
            lookup,
            None,
            &sample_operator_context(),
            Now(sample_now()),
        );
        proposal.assumptions.as_mut().unwrap().warning = Some(warning.to_owned());
        proposals.push(proposal);
    }
    assert_eq!(
        PlanSummary::from_proposals(&proposals)
            .effects
            .warning
            .unwrap(),
        "This applies to 2 of the payments. Event evt_1 may arrive. \
         This applies to 1 of the payments. The order is shipped."
    );
}
