//! A provider that cannot be asked: what its loaded reports say takes the place of a lookup, with a second person.

use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::advice::DecisionRequest;
use guard::approval::ApprovalRequirement;
use guard::plan::plan_requested_action;
use payments::ids::{EvidenceId, Operator, ProviderName, RecordId};
use payments::policy::OperatorContext;
use payments::query::ProviderLookUpQuery;
use payments::recovery::RecoveryStep;
use payments::time::Now;
use serde_json::json;
use store::comparing::settlement::{ReportLoadSession, ReportLoadStartOutcome};

use super::approving::{again, approve, with_two_people};
use crate::support::people::{KEY, SCOPE, charge, with};
use crate::support::store::{demo, policy};

fn context() -> OperatorContext {
    OperatorContext {
        environment: demo(),
        operator: Operator::new("kim"),
        role: "kim".to_owned(),
        policy: policy(),
        terms: std::collections::BTreeMap::new(),
    }
}

async fn load(store: &ServiceStore, name: char, rows: Vec<serde_json::Value>) {
    let mut settling = ReportLoadSession::open(store, Operator::new("dana"))
        .await
        .unwrap();
    let ReportLoadStartOutcome::Loading(load) = settling
        .begin_load(
            &ProviderName::new("lab"),
            "report.csv",
            &name.to_string().repeat(64),
        )
        .await
        .unwrap()
    else {
        panic!("loaded before")
    };
    let lines = u64::try_from(rows.len()).unwrap();
    settling.stage_report_lines(load, rows).await.unwrap();
    settling.finish_load(load, lines, None, true).await.unwrap();
    settling.close().await;
}

#[tokio::test]
async fn what_a_report_says_is_adopted_with_a_second_person_and_a_later_refund_stops_it() {
    let (mut ground, mut asker, mut approver) = with_two_people().await;
    let store = ground.store();
    let record = RecordId::new(SCOPE, KEY);
    let mut facts = store
        .load_record_with_history(&record)
        .await
        .unwrap()
        .unwrap();
    let (query, lab) = (
        ProviderLookUpQuery::for_idempotency_record(&facts.detail, Operator::new("kim")),
        ProviderName::new("lab"),
    );
    assert_eq!(
        store
            .look_up_in_settlement_reports(&query, &lab)
            .await
            .unwrap(),
        None,
        "no report names it yet"
    );

    let line = |kind: &str, amount: i64| {
        json!({"line": 1, "kind": kind, "ref": "ch_102", "order": "P-102", "movement": kind, "amount": amount,
            "currency": "EUR", "at": "2026-12-01T10:00:00Z", "aliases": []})
    };
    load(&store, 'a', vec![line("charge", 4200)]).await;
    let mut evidence = store
        .look_up_in_settlement_reports(&query, &lab)
        .await
        .unwrap()
        .unwrap();
    evidence.id = Some(EvidenceId(1));
    let steps = json!(evidence.steps);
    let other = store
        .look_up_in_settlement_reports(&query, &ProviderName::new("other"))
        .await
        .unwrap()
        .unwrap();
    facts.evidence = vec![evidence];
    let context = context();
    std::assert_matches!(
        facts.decide(&DecisionRequest::new(&context, facts.at)).step, RecoveryStep::Adopt { charge } if charge.provider_ref.as_str() == "ch_102"
    );
    let plan =
        plan_requested_action(RequestedAction::Resume, &facts, &context, Now(facts.at)).unwrap();
    assert!(
        matches!(plan.approval_requirement(), ApprovalRequirement::Yes(why) if why.contains("reports")),
        "{:?}",
        plan.approval_requirement()
    );
    facts.evidence = vec![other];
    assert!(
        matches!(
            facts.decide(&DecisionRequest::new(&context, facts.at)).step,
            RecoveryStep::Refuse(_)
        ),
        "another provider's charge is not ours"
    );

    // The database asks for the second person as well, whatever the client thinks.
    let own = asker.look_up_by("found", charge("succeeded"), &steps).await;
    let order = ground.plan("kim", "adopt", own).await;
    asker
        .go("adopt", "do_adopt", &order)
        .await
        .is("refused", "needs approval");
    let request = asker.go("ask", "do_ask", &order).await.done()["request_id"]
        .as_i64()
        .unwrap();
    approve(&mut approver, &order, request, "found", charge("succeeded")).await;
    let order = again(
        &mut asker,
        &with(&order, "approval", request),
        "found",
        charge("succeeded"),
    )
    .await;
    asker.go("adopt", "do_adopt", &order).await.done();

    load(&store, 'b', vec![line("refund", -4200)]).await;
    facts.evidence = vec![
        store
            .look_up_in_settlement_reports(&query, &lab)
            .await
            .unwrap()
            .unwrap(),
    ];
    assert!(
        matches!(
            facts.decide(&DecisionRequest::new(&context, facts.at)).step,
            RecoveryStep::Refuse(_)
        ),
        "it was given back since"
    );
}

#[tokio::test]
async fn a_signed_capture_event_with_its_amount_takes_the_place_of_a_report() {
    let (mut ground, mut asker, _) = with_two_people().await;
    ground
        .run("UPDATE payments SET provider_ref = 'ch_102' WHERE id = 'P-102'")
        .await;
    ground
        .run("UPDATE webhook_events SET provider_ref = NULL")
        .await;
    let event = |kind: &str| {
        format!(
            "INSERT INTO webhook_events (event_id, provider, type, provider_ref, signature_ok)
             VALUES ('{kind}', 'lab', '{kind}', 'ch_102', true)"
        )
    };
    let mut steps = json!(null);
    for (change, is_adopted) in [
        (event("CAPTURE").as_str(), false),
        (
            "ALTER TABLE webhook_events ADD captured_minor bigint DEFAULT 4100, ADD currency text DEFAULT 'EUR'",
            false,
        ),
        (
            "UPDATE webhook_events SET captured_minor = 4200, signature_ok = false",
            false,
        ),
        ("UPDATE webhook_events SET signature_ok = true", true),
        (&event("AUTHORISATION"), true),
        (&event("CAPTURE_FAILED"), false),
        (
            "UPDATE webhook_events SET event_id = 'CAPTURE' WHERE type = 'CAPTURE_FAILED'",
            false,
        ),
        (
            "UPDATE webhook_events SET type = 'cancellation.pending' WHERE type = 'CAPTURE_FAILED'",
            false,
        ),
    ] {
        ground.run(change).await;
        // A console finds optional columns when it connects.
        let store = ground.store();
        let mut facts = store
            .load_record_with_history(&RecordId::new(SCOPE, KEY))
            .await
            .unwrap()
            .unwrap();
        let query =
            ProviderLookUpQuery::for_idempotency_record(&facts.detail, Operator::new("kim"));
        facts.evidence = Vec::from_iter(
            store
                .look_up_in_settlement_reports(&query, &ProviderName::new("lab"))
                .await
                .unwrap(),
        );
        let step = facts
            .decide(&DecisionRequest::new(&context(), facts.at))
            .step;
        assert_eq!(
            matches!(step, RecoveryStep::Adopt { .. }),
            is_adopted,
            "{change}: {step:?}"
        );
        if is_adopted {
            assert!(facts.evidence[0].is_from_settlement_or_webhooks());
            steps = json!(facts.evidence[0].steps);
        }
    }
    let own = asker.look_up_by("found", charge("succeeded"), &steps).await;
    asker
        .go("adopt", "do_adopt", &ground.plan("kim", "adopt", own).await)
        .await
        .is("refused", "needs approval");
}
