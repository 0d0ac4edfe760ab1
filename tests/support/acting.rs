//! A person who walks the guard and types everything right, on any schema.

use std::collections::BTreeMap;
use std::path::Path;

use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::log::Outcome;
use guard::plan::{Armed, OperatorInput, plan_requested_action};
use guard::plan_line::PlanLine;
use guard::record_history::RecordWithHistory;
use mapping::Mapping;
use payments::environment::LiveOrTestMode;
use payments::evidence::{
    AbsenceCertainty, ChargeAmounts, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::{Operator, ProviderName, ProviderRef, RecordId};
use payments::policy::OperatorContext;
use payments::time::Now;

use super::store::{demo, policy};

/// The first schema of a configuration.
pub fn described(text: &str) -> Mapping {
    let read = |file: &Path| Ok(std::fs::read_to_string(file).unwrap());
    let config = config::parse_config(Path::new("unstuck.toml"), text, &read).unwrap();
    config.schemas.into_iter().next().expect("a schema")
}

pub fn context() -> OperatorContext {
    let (environment, policy) = (demo(), policy());
    OperatorContext {
        environment,
        operator: Operator::new("kim"),
        role: "console".to_owned(),
        policy,
        terms: BTreeMap::new(),
    }
}

pub fn arm(request: RequestedAction, facts: &RecordWithHistory) -> (Armed, Vec<PlanLine>) {
    let (now, context) = (Now(facts.at), context());
    let plan = plan_requested_action(request, facts, &context, now)
        .unwrap_or_else(|refused| panic!("{refused}"));
    let lines = plan.planned_effects().to_vec();
    let input = OperatorInput {
        reason: "the bank says it is paid".to_owned(),
        ticket: "INC-2291".to_owned(),
        phrase: plan.confirmation_phrase().display_text().to_owned(),
        ..OperatorInput::default()
    };
    (
        plan.authorise(facts, &input, &context, now)
            .unwrap_or_else(|refused| panic!("{refused}")),
        lines,
    )
}

/// Asks the provider, which has one charge, and stores what it said.
pub async fn found_paid(store: &ServiceStore, id: &RecordId) -> RecordWithHistory {
    let before = store
        .load_record_with_history(id)
        .await
        .unwrap()
        .expect("the payment");
    let (armed, _) = arm(RequestedAction::LookUp, &before);
    let record = &before.detail.record;
    let amount = record.money.as_ref().expect("an amount").minor;
    let money = ChargeAmounts {
        amount,
        captured: Some(amount),
        refunded: Some(0),
        currency: "EUR".to_owned(),
    };
    let charge = ObservedCharge {
        provider_ref: record
            .provider_ref
            .clone()
            .unwrap_or_else(|| ProviderRef::new("ch_found")),
        aliases: Vec::new(),
        reference: record.payment.clone(),
        order: None,
        provider_key: None,
        class: ChargeStatusClass::Succeeded,
        raw: "paid".to_owned(),
        money,
        created_at: None,
        mode: Some(LiveOrTestMode::Test),
        details: payments::evidence::ChargeDetails::default(),
    };
    let outcome = LookupOutcome::Found {
        unanswered: None,
        others: AbsenceCertainty::Consistent,
        observed: vec![charge],
    };
    let evidence = Evidence {
        id: None,
        operator: Operator::new("kim"),
        provider: ProviderName::new("lab"),
        started_at: before.at,
        outcome,
        disputed: None,
        steps: Vec::new(),
    };
    let intent = store.log_provider_lookup_intent(&armed).await.unwrap();
    let kept = store.store_lookup_result(armed, intent, &evidence).await;
    std::assert_matches!(kept, Outcome::Done { .. });
    store
        .load_record_with_history(id)
        .await
        .unwrap()
        .expect("the payment")
}

/// Reads the record, and does what is asked.
pub async fn act(store: &ServiceStore, id: &RecordId, request: RequestedAction) -> Outcome {
    store
        .execute_guarded_change(
            arm(
                request,
                &store
                    .load_record_with_history(id)
                    .await
                    .unwrap()
                    .expect("the record"),
            )
            .0,
        )
        .await
}
