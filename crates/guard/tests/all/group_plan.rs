//! Which payments a group plan covers, what confirms it, and what it may arm.

use guard::plan::{OperatorInput, Refused};
use guard::record_facts::RecordFacts;
use guard::samples::record_facts;
use guard::saved_plan::{Confirmed, Next, Origin, Proposal, SavedPlan, Start, restrict_to_batch};
use payments::evidence::{Class, LookupOutcome, Observed};
use payments::ids::{Operator, OrderId, PaymentId, ProviderKey, ProviderRef, RecordId, Version};
use payments::money::Money;
use payments::policy::Context;
use payments::record::RecordStatus;
use payments::samples::{context, found, hit, nothing, now, stuck};
use payments::time::{Now, Seconds};
use proptest::prelude::*;

/// The `nth` stuck record over `money`, with a look-up that found its own charge captured.
fn facts(nth: usize, money: &Money) -> RecordFacts {
    let mut detail = stuck();
    let id = RecordId::new("shop-eu", format!("key-{nth:03}"));
    detail.record.payment = Some(PaymentId::new(format!("pay_{nth}")));
    detail.record.order = Some(OrderId::new(format!("ord_{nth}")));
    detail.record.version = Version::new(format!("{nth:064x}"));
    detail.record.money = Some(money.clone());
    detail.provider_key = Some(ProviderKey::new(format!("pay:{id}")));
    let mut charge = hit(&format!("ch_{nth}"), Class::Succeeded);
    charge.reference.clone_from(&detail.record.payment);
    charge.order.clone_from(&detail.record.order);
    charge.provider_key.clone_from(&detail.provider_key);
    charge.money.amount = money.minor;
    charge.money.captured = Some(money.minor);
    money.currency.code().clone_into(&mut charge.money.currency);
    detail.record.id = id;
    record_facts(detail, vec![found(9, vec![charge])])
}

fn euros(count: usize) -> Vec<RecordFacts> {
    (0..count)
        .map(|nth| facts(nth, &Money::new(100 + i64::try_from(nth).unwrap(), "EUR")))
        .collect()
}

fn charge(facts: &mut RecordFacts) -> &mut Observed {
    let LookupOutcome::Found { observed, .. } = &mut facts.evidence[0].outcome else {
        panic!("the look-up found no charge")
    };
    &mut observed[0]
}

fn plan(all: &[RecordFacts]) -> SavedPlan {
    let context = context();
    let propose = |facts: &RecordFacts| match facts.evidence.first() {
        Some(look_up) => Proposal::new(facts.clone(), look_up.clone(), &context, Now(now())),
        None => Proposal::without_look_up(facts.clone(), "No adapter.", &context),
    };
    let mut proposals: Vec<Proposal> = all.iter().map(propose).collect();
    restrict_to_batch(&mut proposals);
    SavedPlan::new(
        Origin::new("shop", &context),
        &proposals,
        &context,
        Now(now()),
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
        reason: "look-ups show them captured".to_owned(),
        ticket: "INC-2291".to_owned(),
        phrase: plan.phrase(&context()).shown().to_owned(),
        ..OperatorInput::default()
    }
}

fn confirmed(plan: SavedPlan) -> Confirmed {
    let operator_input = operator_input(&plan);
    plan.confirm_by_phrase(operator_input, &context(), Now(now()))
        .unwrap()
}

fn next(plan: &Confirmed, nth: usize, facts: &RecordFacts) -> Result<Next, Refused> {
    plan.next(
        &plan.steps()[nth],
        facts,
        Start::First,
        &context(),
        Now(now()),
    )
}

#[test]
fn the_phrase_sums_each_currency_separately() {
    let mut all = euros(2);
    all.push(facts(7, &Money::new(1_200, "JPY")));
    assert_eq!(
        plan(&all).phrase(&context()).shown(),
        "prod 3 EUR 2.01 JPY 1200"
    );
}

#[test]
fn a_step_that_may_charge_or_has_no_fresh_look_up_is_an_exception() {
    let mut all = euros(6);
    all[1].evidence.clear();
    all[2].evidence = vec![found(400, vec![])];
    charge(&mut all[3]).class = Class::Failed;
    charge(&mut all[3]).money.captured = Some(0);
    all[4].evidence = vec![nothing(5), nothing(400)];
    all[5].evidence[0].operator = Operator::new("lee");
    let plan = plan(&all);
    assert_eq!(steps(&plan), [("key-000", "adopt"), ("key-003", "fail")]);
    assert_eq!(exceptions(&plan), 4);
    assert!(
        plan.summary()
            .exceptions
            .iter()
            .any(|one| one.step == "hand_back")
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
    type Spoil = fn(&mut OperatorInput, &mut Context, &mut Now);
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
        let (mut operator_input, mut context, mut at) =
            (operator_input(&plan), context(), Now(now()));
        spoil(&mut operator_input, &mut context, &mut at);
        let next = plan
            .confirm_by_phrase(operator_input, &context, at)
            .and_then(|plan| plan.next(&plan.steps()[0], &all[0], Start::First, &context, at));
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
    assert!(matches!(
        next(&plan, 0, &all[0]),
        Ok(Next::RequestApproval(_))
    ));
    assert!(matches!(next(&plan, 1, &all[1]), Ok(Next::Act(_))));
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
                1 => facts.detail.record.lease.until = Some(Seconds(60).after(now())),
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
                let is_armed = matches!(next(&plan, nth, &facts), Ok(Next::Act(_)));
                prop_assert_eq!(is_armed, facts.detail.record.id == step.id);
                facts.detail.record.version = Version::new("newer");
                prop_assert!(next(&plan, nth, &facts).is_err());
            }
        }
    }
}
