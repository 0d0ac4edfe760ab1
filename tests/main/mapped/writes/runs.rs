//! A run makes progress, or says what will.

use super::{ANNOUNCES, apply, apply_arguments, mapping, payments, plan_all, shop};

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_row_spares_its_batch_on_a_serializable_database() {
    let check = "ALTER TABLE baskets ADD CONSTRAINT in_stock CHECK (state <> 'paid' OR id <> 'b-3');
        DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET default_transaction_isolation = serializable', current_database()); END $$";
    let mut service = Box::pin(shop(check, &mapping(), 4)).await;
    let printed = apply(
        &service,
        &plan_all(&service),
        &["done", "done", "skipped", "done"],
    );
    assert!(printed.contains("in_stock"), "{printed}");
    assert_eq!(payments(&mut service).await, "paid paid new paid");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contradicted_canary_stops_this_plan_and_the_next() {
    let outbox = r#"[schemas.till.tables.outbox]
        from = "shop.events"
        id = "id"
        payment_id = "charge"
        succeeded = { where = "topic = 'paid'" }
        unsent = { where = "false" }
        created_at = "made"
    "#;
    let text = format!("{}{outbox}", mapping().replace(ANNOUNCES, ""));
    let mut service = Box::pin(shop("", &text, 3)).await;
    let file = service.place.path().join("unstuck.toml");
    let configuration = std::fs::read_to_string(&file).unwrap();
    std::fs::write(
        &file,
        format!("{configuration}\n[policy.rules]\noutbox_limit = '5m'"),
    )
    .unwrap();
    // This event is newer than the payments, as it is after the outbox was pruned.
    service
        .ground
        .run("INSERT INTO shop.events (charge, topic) VALUES (1, 'paid')")
        .await;

    let plan = plan_all(&service);
    for _ in 0..2 {
        let printed = apply(
            &service,
            &plan,
            &["contradicted", "not_attempted", "not_attempted"],
        );
        assert!(printed.contains("make a new plan"), "{printed}");
    }
    let printed = apply(
        &service,
        &plan_all(&service),
        &["not_attempted", "not_attempted"],
    );
    assert!(printed.contains("violate rule I10"), "{printed}");
    assert_eq!(payments(&mut service).await, "paid new new");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_does_not_run_under_another_finish() {
    let mut service = Box::pin(shop("", &mapping(), 1)).await;
    let plan = plan_all(&service);
    let file = service.place.path().join("unstuck.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text.replace("code = 201", "code = 200")).unwrap();
    let owner = sqlx::ConnectOptions::to_url_lossy(&service.ground.database.admin_options());
    let mut install = service.place.command(&[
        "install",
        "--apply",
        "--kind",
        "demo",
        "--environment",
        "demo",
    ]);
    assert!(
        install
            .env("UNSTUCK_INSTALL_DATABASE_URL", owner.as_str())
            .output()
            .unwrap()
            .status
            .success()
    );

    let printed = apply(&service, &plan, &["skipped"]);
    assert!(
        printed.contains("[finish] changed after the plan"),
        "{printed}"
    );
    assert_eq!(payments(&mut service).await, "new");
}

#[tokio::test(flavor = "multi_thread")]
async fn row_security_blocks_a_run_until_both_roles_have_a_policy() {
    let mut service = Box::pin(shop("", &mapping(), 1)).await;
    let plan = plan_all(&service);
    let tenants = "ALTER TABLE shop.charges ENABLE ROW LEVEL SECURITY; CREATE POLICY tenant ON shop.charges USING (token <> 'k-0')";
    service.ground.run(tenants).await;
    assert_eq!(service.place.run(&apply_arguments(&plan)).code, 3);

    service
        .ground
        .run("CREATE POLICY unstuck ON shop.charges TO unstuck_reader USING (true)")
        .await;
    let printed = apply(&service, &plan, &["skipped"]);
    assert!(printed.contains("unstuck_books"), "{printed}");

    service
        .ground
        .run("ALTER POLICY unstuck ON shop.charges TO unstuck_reader, unstuck_books")
        .await;
    apply(&service, &plan, &["done"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_trigger_works_after_the_statements_that_its_refusal_names() {
    let trigger = "CREATE TABLE audit (charge int);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO shop.audit VALUES (NEW.id); RETURN NEW; END $$;
        CREATE TRIGGER note AFTER UPDATE ON charges FOR EACH ROW EXECUTE FUNCTION note()";
    let mut service = Box::pin(shop(trigger, &mapping(), 1)).await;
    let plan = plan_all(&service);
    let printed = apply(&service, &plan, &["skipped"]);
    let (_, advice) = printed
        .split_once("Have its owner run: ")
        .unwrap_or_else(|| panic!("{printed}"));
    let (statements, _) = advice.split_once(". Nothing was changed").unwrap();
    service.ground.run(statements).await;

    apply(&service, &plan, &["done"]);
    let doctor = service.place.run(&["doctor", "--verbose"]);
    assert!(
        doctor.output.contains("has only SELECT and EXECUTE"),
        "{doctor:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_continues_after_an_earlier_step_was_refunded() {
    let mut service = Box::pin(shop(
        "ALTER TABLE baskets ADD CONSTRAINT in_stock CHECK (state <> 'paid' OR id <> 'b-2')",
        &mapping(),
        2,
    ))
    .await;
    let plan = plan_all(&service);
    apply(&service, &plan, &["done", "skipped"]);
    let later = "ALTER TABLE shop.baskets DROP CONSTRAINT in_stock; UPDATE shop.charges SET state = 'declined' WHERE token = 'k-1'";
    service.ground.run(later).await;
    apply(&service, &plan, &["skipped", "done"]);
}
