//! A team's logs and events beside its payments, described as the example configuration does it.

use guard::server::QueryDisabledReason;
use monitor::snapshot::Signal;
use payments::evidence::reported::{ChargeChangeKind, ReportedChargeChange};
use payments::ids::RecordId;
use payments::time::Seconds;
use triage::search_term::SearchTerm;

use super::{TRANSFERS, TRANSFERS_DESCRIBED, audited, opened};

const BESIDE: &str = "
    CREATE TABLE access_log AS SELECT g AS id, localtimestamp - interval '40 s' AS answered_at, g = 1 AS from_cache, '/pay' AS path,
      CASE WHEN g <= 5 THEN 409 ELSE 201 END::smallint AS code FROM generate_series(1, 20) g;
    CREATE TABLE bank_calls AS SELECT now() AS sent_at, now() AS ended_at, unnest(ARRAY['TIMEOUT', 'TIMEOUT', 'OK']) AS result;
    CREATE TABLE inbox AS SELECT gen_random_uuid() AS id, v.*, now() - interval '1 hour' AS received_at, 0 AS cents, 'EUR' AS ccy
    FROM (VALUES (1, 'charge.succeeded', 'b7', true, now() - interval '1 hour'), (1, 'charge.succeeded', 'b7', true, now() - interval '1 hour'),
      (2, 'charge.refunded', 'b2', true, NULL), (3, 'charge.succeeded', 'b2', false, now())) v (event, topic, object_id, signed, processed_at)";

#[tokio::test]
async fn rates_calls_and_events_are_read_from_a_teams_own_tables() {
    let example = include_str!("../../../unstuck.example.toml")
        .split("\n\n")
        .filter(|section| {
            ["api_requests]", "provider_calls]", "webhook_events]"]
                .iter()
                .any(|name| section.contains(name))
        });
    let more = example
        .collect::<Vec<_>>()
        .join("\n")
        .replace(".shop.", ".bank.")
        .replace("public.", "shop.");
    let (_ground, store) = opened(
        &format!("{TRANSFERS}; {BESIDE}"),
        &format!("{TRANSFERS_DESCRIBED}{more}"),
    )
    .await;
    let off = store.connect().await.unwrap().off;
    assert!(
        off.iter()
            .all(|panel| panel.lack == QueryDisabledReason::Off),
        "{off:#?}"
    );
    let snapshot = audited(&store).await;

    let answers = snapshot
        .rates
        .value()
        .unwrap()
        .sum_within_window(Seconds(300), snapshot.db_now);
    assert_eq!(
        (answers.requests, answers.conflict),
        (20, 4),
        "a replayed 409 is no conflict"
    );
    let (offender, provider) = (
        &snapshot.offenders.value().unwrap()[0],
        &snapshot.providers.value().unwrap()[0],
    );
    assert_eq!(
        (
            offender.route.as_str(),
            offender.conflicts,
            provider.calls,
            provider.timeouts
        ),
        ("/pay", 4, 3, 2)
    );
    assert_eq!(
        snapshot
            .signal_count(Signal::Webhooks)
            .unwrap()
            .count
            .lower_bound(),
        1
    );
    let twice = snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == "I11")
        .unwrap();
    assert_eq!(twice.total_violation_amount().to_string(), "EUR 10.50");

    // The refund counts; the forged event does not, though the service applied it.
    let id = RecordId::new("payment", "00000000-0000-0000-0000-000000000002");
    let reported = ReportedChargeChange::from_payment_timeline(
        store
            .load_record_with_history(&id)
            .await
            .unwrap()
            .unwrap()
            .timeline
            .value()
            .unwrap(),
    );
    assert_eq!(
        reported.iter().map(|one| one.says).collect::<Vec<_>>(),
        [ChargeChangeKind::Refunded]
    );
    assert_eq!(
        store
            .load_support_case(&id)
            .await
            .unwrap()
            .unwrap()
            .webhooks
            .unwrap()
            .len(),
        1
    );
}

#[tokio::test]
async fn a_select_sees_the_real_tables_and_ids_need_not_be_unique() {
    let tables = "
        CREATE TABLE pays AS SELECT v.*, 'ok' AS word, now() - interval '1 hour' + cents * interval '1 s' AS made
        FROM (VALUES (1, 'a', 100, 7), (2, 'a', 200, 8), (2, 'b', 900, 9), (NULL, 'c', 400, 9)) v (id, cart, cents, charge);
        CREATE TABLE inbox AS SELECT 7 AS charge, topic, now() - interval '1 hour' AS came, now() - done * interval '1 hour' AS done
        FROM (VALUES ('CAPTURE', 1), ('CAPTURE', 1), ('REFUND', NULL)) v (topic, done)";
    let described = r#"
        [schemas.shop.tables]
        payments = { from = "shop.pays", id = "id", order_id = "cart", amount = "cents", currency = { value = "EUR" },
            status = "word", open = ["new"], succeeded = ["ok"], provider_ref = "charge", created_at = "made" }
        webhook_events = { from = "SELECT * FROM shop.inbox WHERE EXISTS (SELECT failure_reason FROM payments)",
            id = "charge", event_id = "charge", provider_ref = "charge", type = "topic", verified = { where = "true" },
            received_at = "came", applied_at = "done" }
    "#;
    let (_ground, store) = opened(tables, described).await;
    let snapshot = audited(&store).await;
    let broken = snapshot
        .rules
        .iter()
        .filter(|report| !report.violations().is_empty());
    let broken: Vec<String> = broken
        .map(|report| format!("{} {}", report.rule.id, report.total_violation_amount()))
        .collect();
    assert_eq!(broken, ["I1 EUR 2.00", "I4 EUR 9.00", "I11 EUR 1.00"]);
    assert_eq!(
        snapshot
            .signal_count(Signal::Webhooks)
            .unwrap()
            .count
            .lower_bound(),
        1,
        "the refund waits"
    );
    let history = store
        .load_record_with_history(&RecordId::new("payment", "1"))
        .await;
    let reported = history.unwrap().unwrap().reported_charge_changes();
    assert!(
        reported
            .iter()
            .any(|change| change.says == ChargeChangeKind::Taken),
        "a plan reads CAPTURE as a ticket does: {reported:?}"
    );
    assert_eq!(
        store
            .load_support_case(&RecordId::new("payment", "1"))
            .await
            .unwrap()
            .unwrap()
            .webhooks
            .unwrap()
            .len(),
        2
    );
}

#[tokio::test]
async fn a_key_leads_to_the_payment_it_names_unless_order_or_day_disagree() {
    const PAYMENT: &str = "00000000-0000-0000-0000-000000000007";
    let tables = format!(
        "{TRANSFERS}; CREATE TABLE keys (idem text, transfer text, invoice int, at timestamptz);
        INSERT INTO keys VALUES ('its', '{PAYMENT}', 7, now()), ('other order', '{PAYMENT}', 8, now()),
          ('other day', '{PAYMENT}', NULL, now() - interval '3 days'), ('no id', 'x', 7, now())"
    );
    let keys =
        "from = 'shop.keys'\ncreated_at = 'at'\npayment_id = 'transfer'\norder_id = 'invoice'";
    let (_ground, store) = opened(
        &tables,
        &TRANSFERS_DESCRIBED.replace(r#"from = "@payments""#, keys),
    )
    .await;
    for key in ["its", "other order", "other day", "no id"] {
        let found = store
            .search_payments(&SearchTerm::Id(key.to_owned()))
            .await
            .unwrap();
        let expected = if key == "its" {
            RecordId::new("payment", PAYMENT)
        } else {
            RecordId::new("key", key)
        };
        assert_eq!(
            found.into_iter().map(|one| one.id).collect::<Vec<_>>(),
            [expected]
        );
    }
}

#[tokio::test]
async fn a_column_of_the_wrong_type_is_named_with_its_line() {
    let log = "[schemas.bank.tables.api_requests]\nfrom = 'shop.transfers'\nid = 'id'\nat = 'made'\nstatus = 'invoice'";
    for (described, expected) in [
        (
            TRANSFERS_DESCRIBED.replace("made", "invoice"),
            ":13: created_at must be a time, but invoice of shop.transfers has type int8",
        ),
        (
            format!("{log}{TRANSFERS_DESCRIBED}"),
            ":3: id must be a number, but id of shop.transfers has type uuid",
        ),
    ] {
        let (_ground, store) = opened(TRANSFERS, &described).await;
        let output = store.connect().await.unwrap_err().to_string();
        assert!(output.contains(expected), "{output}");
    }
}
