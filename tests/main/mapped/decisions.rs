//! On a schema of a team's own, people decide and the service's own code writes: from the stuck payment to the finished one,
//! and every way in which somebody else is first.

use std::sync::Arc;

use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use guard::approval::ApprovalRequirement;
use guard::log::Outcome;
use guard::plan::plan_requested_action;
use guard::plan_line::PlanEffectVerification;
use guard::record_history::RecordWithHistory;
use mapping::Mapping;
use payments::ids::{EvidenceId, Operator, ProviderName, RecordId};
use payments::query::ProviderLookUpQuery;
use payments::time::Now;
use serde_json::{Value, json};
use sqlx::{Connection, Executor, PgConnection};
use store::options::StoreOptions;
use store::schema::install;

use super::{TRANSFERS, TRANSFERS_DESCRIBED, described, opened};
use crate::support::acting::{arm, context, found_paid};
use crate::support::people::{Person, with};
use crate::support::store::{Ground, demo};

const PAYMENT: &str = "00000000-0000-0000-0000-000000000002";
const STATE: &str = "SELECT state || ' ' || bank_ref FROM shop.transfers WHERE invoice = 2";

/// The bank's tables with schema `unstuck` beside them, and a console that acts.
async fn installed() -> (Ground, StoreOptions, Mapping) {
    installed_on(TRANSFERS, TRANSFERS_DESCRIBED).await
}

async fn installed_on(tables: &str, text: &str) -> (Ground, StoreOptions, Mapping) {
    let text = text.replace(
        "order_id =",
        "provider_key = 'idem'\nprovider = { value = 'lab' }\norder_id =",
    );
    let (mut ground, store) = Box::pin(opened(tables, &text)).await;
    let role = Box::pin(store.connect()).await.unwrap().role;
    let mapping = described(&text);
    let owner = StoreOptions::new(ground.database.admin_options());
    for _ in 0..2 {
        let script = Box::pin(install::generate_install_script(Some(&mapping), &owner))
            .await
            .unwrap();
        Box::pin(install::execute_install_script(&owner, &script, &demo()))
            .await
            .unwrap();
    }
    ground
        .run(&format!(
            "GRANT unstuck_operator TO {}",
            demo::sql::quote_identifier(&role)
        ))
        .await;
    let mut options = ground.options();
    options.mapping = Some(Arc::new(mapping.clone()));
    (ground, options, mapping)
}

async fn facts(store: &ServiceStore) -> RecordWithHistory {
    store
        .load_record_with_history(&RecordId::new("payment", PAYMENT))
        .await
        .unwrap()
        .expect("the payment")
}

async fn looked_up(store: &ServiceStore) -> RecordWithHistory {
    found_paid(store, &RecordId::new("payment", PAYMENT)).await
}

/// The service's own worker, with rights on its own table.
async fn worker(ground: &mut Ground, name: &str) -> PgConnection {
    let login = ground
        .database
        .create_login(name, &["unstuck_recoverer"])
        .await
        .unwrap();
    let role = demo::sql::quote_identifier(&login.name);
    ground
        .run(&format!(
            "GRANT USAGE ON SCHEMA shop TO {role}; GRANT SELECT, UPDATE ON shop.transfers TO {role}"
        ))
        .await;
    PgConnection::connect_with(&ground.database.login_options(&login))
        .await
        .unwrap()
}

/// What docs/guides/recoverer.md asks of the service: its row locked, the decision taken, its row written, in one transaction.
async fn carry_out(service: &mut PgConnection, id: i64) -> (String, String) {
    let mut tx = service.begin().await.unwrap();
    tx.execute("SELECT 1 FROM shop.transfers WHERE invoice = 2 FOR UPDATE")
        .await
        .unwrap();
    let take = sqlx::query_as(
        "SELECT outcome, coalesce(why, '') FROM unstuck.recoverer_take($1, 'pod-1')",
    )
    .bind(id);
    let output: (String, String) = take.fetch_one(&mut *tx).await.unwrap();
    if output.0 == "taken" {
        let paid =
            "UPDATE shop.transfers SET state = 'SETTLED' WHERE invoice = 2 AND state IN ('SENT')";
        assert_eq!(tx.execute(paid).await.unwrap().rows_affected(), 1);
    }
    tx.commit().await.unwrap();
    output
}

async fn close(service: &mut PgConnection, id: i64, how: &str) -> (String, String) {
    let close = "SELECT outcome, coalesce(why, '') FROM unstuck.recoverer_close($1, 'pod-1', $2, 'see the payment')";
    sqlx::query_as(close)
        .bind(id)
        .bind(how)
        .fetch_one(service)
        .await
        .unwrap()
}

#[tokio::test]
async fn the_list_is_what_an_installation_for_a_mapping_makes() {
    let (mut ground, options, _) = installed().await;
    let store = ServiceStore::new(options);
    crate::main::postgres::installed::is_listed(&store, "installed.txt").await;
    assert_eq!(
        store.installed_schema_differences().await.unwrap(),
        Vec::<String>::new()
    );
    // Whoever makes the look for another payment of the order blind, and leaves the mapping's mark in it.
    let made = ground
        .text("SELECT pg_get_functiondef('unstuck.service_paid_by'::regproc)")
        .await;
    ground.run(&made.replace("LIMIT 1", "LIMIT 0")).await;
    ground
        .run("GRANT EXECUTE ON FUNCTION unstuck.service_version(text, text) TO PUBLIC")
        .await;
    let changed = [
        "function service_paid_by(target): changed",
        "function service_version(text, text): changed",
    ];
    assert_eq!(store.installed_schema_differences().await.unwrap(), changed);
}

#[tokio::test]
async fn a_payment_is_decided_here_and_finished_by_the_services_own_code() {
    let (mut ground, options, _) = installed().await;
    let store = ServiceStore::new(options);
    assert_eq!(store.connect().await.unwrap().read_only, None);
    let (armed, lines) = arm(RequestedAction::Resume, &looked_up(&store).await);
    let outcome = store.execute_guarded_change(armed).await;
    std::assert_matches!(
        &outcome, Outcome::Done { detail: Some(why), .. } if why.contains("decision 1")
    );
    assert_eq!(
        ground.text(STATE).await,
        "SENT b2",
        "the console writes nothing of the service's"
    );
    let decided = lines.last().unwrap();
    let stored = decided.verify_effect(&facts(&store).await);
    std::assert_matches!(
        &stored, PlanEffectVerification::Yes(output) if output.contains("waiting for your service")
    );

    let mut service = worker(&mut ground, "payments").await;
    let waits = "SELECT id, action, provider_ref, amount FROM unstuck.recoverer_decisions()";
    let (id, action, charge, amount): (i64, String, String, i64) =
        sqlx::query_as(waits).fetch_one(&mut service).await.unwrap();
    assert_eq!(
        (action.as_str(), charge.as_str(), amount),
        ("adopt", "b2", 1050)
    );
    assert_eq!(
        close(&mut service, id, "finished").await.0,
        "refused",
        "nobody took it"
    );
    assert_eq!(carry_out(&mut service, id).await.0, "taken");
    assert_eq!(close(&mut service, id, "finished").await.0, "done");
    assert_eq!(ground.text(STATE).await, "SETTLED b2");
    std::assert_matches!(
        decided.verify_effect(&facts(&store).await),
        PlanEffectVerification::Yes(_)
    );
    let whole = "SELECT bool_and(intact AND follows)::text FROM unstuck.log_check";
    assert_eq!(ground.text(whole).await, "true");
}

#[tokio::test]
async fn whoever_comes_second_changes_nothing() {
    let (mut ground, options, _) = installed().await;
    let store = ServiceStore::new(options);
    let seen = looked_up(&store).await;
    let (first, second) = (
        arm(RequestedAction::Resume, &seen).0,
        arm(RequestedAction::Resume, &seen).0,
    );
    let (first, second) = tokio::join!(
        store.execute_guarded_change(first),
        store.execute_guarded_change(second)
    );
    let done = [&first, &second]
        .iter()
        .filter(|outcome| matches!(outcome, Outcome::Done { .. }))
        .count();
    assert_eq!(done, 1, "one decision a payment: {first:?} {second:?}");

    // Two workers: the second waits for the row, and finds the decision taken.
    let (mut one, mut two) = (
        worker(&mut ground, "pod").await,
        worker(&mut ground, "pod").await,
    );
    let (a, b) = tokio::join!(carry_out(&mut one, 1), carry_out(&mut two, 1));
    let taken = [&a, &b].iter().filter(|output| output.0 == "taken").count();
    assert_eq!(taken, 1, "{a:?} {b:?}");
}

#[tokio::test]
async fn a_late_worker_and_another_status_in_between_are_refused() {
    let (mut ground, options, _) = installed().await;
    let store = ServiceStore::new(options);
    std::assert_matches!(
        store
            .execute_guarded_change(arm(RequestedAction::Resume, &looked_up(&store).await).0)
            .await,
        Outcome::Done { .. }
    );
    let mut service = worker(&mut ground, "payments").await;
    ground
        .run("UPDATE shop.transfers SET state = 'BOUNCED' WHERE invoice = 2")
        .await;
    let output = carry_out(&mut service, 1).await;
    assert!(
        output.0 == "refused" && output.1.contains("row changed"),
        "{output:?}"
    );
    assert_eq!(ground.text(STATE).await, "BOUNCED b2");
    ground
        .run("UPDATE shop.transfers SET state = 'SENT' WHERE invoice = 2")
        .await;
    ground
        .run("UPDATE unstuck.decision SET not_after = now() - interval '1 second'")
        .await;
    let output = carry_out(&mut service, 1).await;
    assert!(
        output.0 == "refused" && output.1.contains("claimed until"),
        "{output:?}"
    );
    // What nobody took in time stands in nobody's way.
    let again = store
        .execute_guarded_change(arm(RequestedAction::Resume, &looked_up(&store).await).0)
        .await;
    std::assert_matches!(again, Outcome::Done { .. });
}

/// What a console sends to give the payment back to the service, by `person`.
async fn retry_request(ground: &mut Ground, person: &str, evidence: i64, proof: i64) -> Value {
    let version = sqlx::query_scalar("SELECT unstuck.service_version('payment', $1)").bind(PAYMENT);
    let version: String = version.fetch_one(&mut ground.admin).await.unwrap();
    let hashed = json!([
        "payment",
        PAYMENT,
        version,
        "?",
        "hand_back",
        "demo",
        person,
        "the change"
    ]);
    let hash = sqlx::query_scalar("SELECT unstuck.plan_hash($1)").bind(&hashed);
    let hash: String = hash.fetch_one(&mut ground.admin).await.unwrap();
    let expect =
        json!({"payment_id": PAYMENT, "provider_ref": null, "amount": 1050, "currency": "EUR"});
    json!({
        "environment": "demo", "scope": "payment", "key": PAYMENT, "version": version, "attempt": null, "plan_hash": hash,
        "reason": "nothing was charged", "ticket": "INC-1", "evidence_id": evidence, "proof_id": proof, "expect": expect,
        "for_action": "hand_back", "key_retention_s": 86_400, "plan": {"hash": hash, "hashed": hashed, "expect": expect},
    })
}

async fn nothing_found(person: &mut Person) -> i64 {
    let order = json!({"environment": "demo", "scope": "payment", "key": PAYMENT, "reason": "look", "evidence": {
        "provider": "lab", "started_at": "now", "outcome": "not_found", "definitive": true, "observed": [], "steps": []}});
    person.go("lookup", "do_evidence", &order).await.done()["evidence_id"]
        .as_i64()
        .unwrap()
}

#[tokio::test]
async fn two_people_let_the_service_charge_once() {
    let (mut ground, _, _) = installed().await;
    // Never sent, as far as anybody knows: no charge is stored.
    ground
        .run("UPDATE shop.transfers SET bank_ref = NULL WHERE invoice = 2")
        .await;
    let mut kim = Person::new(&mut ground, "kim", &["unstuck_operator"]).await;
    let mut lee = Person::new(&mut ground, "lee", &["unstuck_approver"]).await;
    let earlier = "INSERT INTO unstuck.evidence (at, scope, key, operator, session_role, provider, started_at, outcome, definitive, observed, steps) \
        SELECT t, 'payment', $1, 'nobody', 'nobody', 'lab', t, 'not_found', true, '[]', '[]' FROM (SELECT now() - interval '400 seconds' AS t) x RETURNING id";
    let proof: i64 = sqlx::query_scalar(earlier)
        .bind(PAYMENT)
        .fetch_one(&mut ground.admin)
        .await
        .unwrap();
    let seen = nothing_found(&mut kim).await;
    let order = retry_request(&mut ground, "kim", seen, proof).await;
    let request = kim.go("ask", "do_ask", &order).await.done()["request_id"]
        .as_i64()
        .unwrap();
    let own = nothing_found(&mut lee).await;
    let yes = with(
        &with(&with(&order, "request", request), "verdict", "approved"),
        "evidence_id",
        own,
    );
    lee.go("approve", "do_decide", &yes).await.done();
    let latest = nothing_found(&mut kim).await;
    let order = with(&with(&order, "approval", request), "evidence_id", latest);
    kim.go("hand_back", "do_hand_back", &order)
        .await
        .is("refused", "Set last_send_after");
    ground.limit("last_send_after_s", 600).await;
    let given = kim.go("hand_back", "do_hand_back", &order).await.done();
    assert_eq!(given["resume_id"], 1);
    kim.go("hand_back", "do_hand_back", &order)
        .await
        .is("refused", "already waiting for the service");

    let mut service = worker(&mut ground, "payments").await;
    assert_eq!(carry_out(&mut service, 1).await.0, "taken");
    assert_eq!(close(&mut service, 1, "finished").await.0, "done");
    assert_eq!(close(&mut service, 1, "refused").await.0, "conflict");
}

#[tokio::test]
async fn notes_are_kept_and_another_description_only_reads() {
    let (mut ground, mut options, mapping) = installed().await;
    let store = ServiceStore::new(options.clone());
    for request in [RequestedAction::Note, RequestedAction::Escalate] {
        let outcome = store
            .execute_guarded_change(arm(request, &facts(&store).await).0)
            .await;
        std::assert_matches!(outcome, Outcome::Done { .. });
    }
    let snapshot = store.poll().await.unwrap();
    assert_eq!(snapshot.escalated.value().unwrap().len(), 1);
    assert!(
        super::alarms(&snapshot).contains("1 record escalated"),
        "{}",
        super::alarms(&snapshot)
    );
    ground
        .run("UPDATE shop.transfers SET state = 'SETTLED' WHERE invoice = 2")
        .await;
    let later = ServiceStore::new(options.clone()).poll().await.unwrap();
    assert_eq!(
        later.escalated.value().unwrap().len(),
        0,
        "its end takes it off the list"
    );
    let mut other = mapping;
    other
        .tables
        .values_mut()
        .for_each(|table| drop(table.roles.remove("provider_key")));
    options.mapping = Some(Arc::new(other));
    let why = ServiceStore::new(options)
        .connect()
        .await
        .unwrap()
        .read_only
        .expect("read only");
    assert!(why.contains("different mapping"), "{why}");
}

#[tokio::test]
async fn a_capture_event_in_a_teams_own_table_needs_signature_amount_and_a_second_person() {
    let inbox = "CREATE TABLE inbox AS SELECT 1 AS id, 'CAPTURE' AS topic, 'b2' AS charge, true AS signed, now() AS at,
        NULL::timestamptz AS applied, 1050 AS cents, 'EUR' AS ccy";
    let events = "[schemas.bank.tables.webhook_events]
        from = 'shop.inbox'
        id = 'id'
        event_id = 'id'
        type = 'topic'
        provider_ref = 'charge'
        verified = { where = 'signed' }
        received_at = 'at'
        applied_at = 'applied'
        captured_minor = 'cents'
        currency = 'ccy'";
    let (mut ground, options, _) = installed_on(
        &format!("{TRANSFERS}; {inbox}"),
        &format!("{events}{TRANSFERS_DESCRIBED}"),
    )
    .await;
    let store = ServiceStore::new(options);
    for (change, is_planned) in [
        ("UPDATE shop.inbox SET cents = 105", false),
        ("UPDATE shop.inbox SET cents = 1050, ccy = 'USD'", false),
        ("UPDATE shop.inbox SET ccy = 'EUR', signed = NULL", false),
        ("UPDATE shop.inbox SET signed = true, charge = 'b3'", false),
        ("UPDATE shop.inbox SET charge = 'b2'", true),
        (
            "INSERT INTO shop.inbox VALUES (2, 'REFUND', 'b2', true, now())",
            false,
        ),
    ] {
        ground.run(change).await;
        let mut facts = facts(&store).await;
        let query =
            ProviderLookUpQuery::for_idempotency_record(&facts.detail, Operator::new("kim"));
        if let Some(mut evidence) = store
            .look_up_in_settlement_reports(&query, &ProviderName::new("lab"))
            .await
            .unwrap()
        {
            evidence.id = Some(EvidenceId(1));
            facts.evidence.push(evidence);
        }
        let plan =
            plan_requested_action(RequestedAction::Resume, &facts, &context(), Now(facts.at));
        assert_eq!(plan.is_ok(), is_planned, "{change}: {plan:?}");
        assert!(
            plan.iter()
                .all(|plan| matches!(plan.approval_requirement(), ApprovalRequirement::Yes(_))),
            "{plan:?}"
        );
    }
}
