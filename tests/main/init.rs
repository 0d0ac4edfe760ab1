//! `unstuck init` on databases that nobody described: what it finds, what it is sure of, and what it writes.

mod acquirer;
mod again;
mod by_values;
mod comparison;
mod contradicted;
pub(crate) mod conversation;
mod dashboard;
mod from_charges;
mod installing;
mod keys;
mod meaningless_names;
mod missing_roles;
mod open_tables;
pub(crate) mod own_way;
pub(crate) mod recovery;
mod resuming;
mod shapes;
mod shops;
mod stored_ids;
mod totals;
mod unlisted_ids;

use discover::{
    Basis, DatabaseInspector, DiscoveredDatabase, ProposedDatabaseMapping, ProposedTableMapping,
};
use engine::service_store::ServiceStore;
use mapping::ColumnRoleSource;
use sqlx::ConnectOptions as _;
use store::options::StoreOptions;

use crate::support::command::Place;
use crate::support::shop_builder::unmapped_database;

async fn found(tables: &str) -> DiscoveredDatabase {
    let (_database, reader) = unmapped_database(tables).await;
    let store = ServiceStore::new(StoreOptions::new(reader));
    let mut inspector = DatabaseInspector::open(&store).await.unwrap();
    inspector.discover().await
}

/// `payments.amount` of a proposal as text; with a question mark when it is not sure.
fn output(proposal: &ProposedDatabaseMapping, what: &str) -> String {
    let (relation, role) = what.split_once('.').unwrap();
    let relation: Option<&ProposedTableMapping> = match relation {
        "payments" => proposal.payments.as_ref(),
        "keys" => proposal.records.as_ref(),
        _ => proposal.outbox.as_ref(),
    };
    let Some(relation) = relation else {
        return "none".to_owned();
    };
    let (text, basis) = match (role, relation.field_mapping_for_role(role)) {
        ("from", _) => (relation.from.clone(), relation.basis),
        (_, None) => return "none".to_owned(),
        (_, Some(entry)) => {
            let text = match &entry.source {
                ColumnRoleSource::One(text)
                | ColumnRoleSource::Value(text)
                | ColumnRoleSource::Where(text)
                | ColumnRoleSource::Sql(text)
                | ColumnRoleSource::Template(text) => text.clone(),
                ColumnRoleSource::Parts(parts) => {
                    let parts = parts
                        .iter()
                        .map(|(name, words)| format!("{name}:{}", words.join(",")));
                    parts.collect::<Vec<_>>().join(" ")
                }
                ColumnRoleSource::Many(texts) => texts.join(" "),
            };
            (text, entry.basis)
        }
    };
    if basis == Basis::Guess {
        format!("{text}?")
    } else {
        text
    }
}

/// Checks lines of `role = what is said`.
async fn finds(tables: &str, expected: &str) {
    let found = found(tables).await;
    for line in expected
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
    {
        let (what, wanted) = line.split_once(" = ").unwrap();
        assert_eq!(
            output(&found.proposal, what),
            wanted,
            "{what} of {:#?}",
            found.proposal
        );
    }
}

#[tokio::test]
async fn states_that_are_times() {
    let tables = "
        CREATE TABLE payments (id uuid PRIMARY KEY, session_id uuid NOT NULL, amount integer NOT NULL, currency char(3),
          psp text NOT NULL, psp_ref text, requested_at timestamptz NOT NULL DEFAULT now(), captured_at timestamptz, voided_at timestamptz)";
    let expected = "
        payments.from = public.payments?
        payments.amount_unit = minor?
        payments.status = none
        payments.open = (captured_at IS NOT NULL) IS NOT TRUE AND (voided_at IS NOT NULL) IS NOT TRUE?
        payments.succeeded = captured_at IS NOT NULL?
        payments.created_at = none
        keys.from = none";
    finds(tables, expected).await;
}

#[tokio::test]
async fn states_that_are_flags() {
    let tables = "
        CREATE TABLE payments (id serial PRIMARY KEY, amount_cents int NOT NULL, currency text, refundable boolean, success boolean NOT NULL,
          refunded boolean NOT NULL, expires_at timestamptz, created_at timestamptz NOT NULL)";
    let expected = "
        payments.open = (success) IS NOT TRUE AND (refunded) IS NOT TRUE?
        payments.succeeded = success?
        payments.refunded = refunded?
        payments.failed = none";
    finds(tables, expected).await;
}

#[tokio::test]
async fn the_payment_row_may_carry_the_key_of_its_tenant() {
    let tables = r#"
        CREATE TYPE "PayoutStatus" AS ENUM ('QUEUED', 'PAID', 'RETURNED');
        CREATE TABLE "Payment" (id text PRIMARY KEY, "teamId" text NOT NULL, "amountInCents" integer NOT NULL, currency text DEFAULT 'USD',
          status "PayoutStatus" NOT NULL, "wiseTransferId" text, "idempotencyKey" text NOT NULL, "createdAt" timestamp(3) DEFAULT now(),
          UNIQUE ("teamId", "idempotencyKey"))"#;
    let expected = r#"
        payments.from = public."Payment"?
        payments.amount = amountInCents?
        payments.amount_unit = minor?
        payments.provider_ref = none
        keys.from = public."Payment"
        keys.scope = teamId
        keys.key = idempotencyKey"#;
    finds(tables, expected).await;
}

#[tokio::test]
async fn rows_tell_the_words_that_no_constraint_names() {
    let tables = "
        CREATE TABLE payment (id serial PRIMARY KEY, amount bigint, currency text, status varchar(20), gateway text, gateway_transaction_id text, created timestamptz);
        INSERT INTO payment (amount, currency, status, created)
        SELECT 500, 'EUR', (ARRAY['paid', 'paid', 'pending', 'declined', 'Q7'])[1 + g % 5], now() FROM generate_series(1, 100) g";
    let expected = "
        payments.amount_unit = minor?
        payments.open = pending?
        payments.succeeded = paid?
        payments.failed = declined?
        payments.provider_ref = gateway_transaction_id?";
    finds(tables, expected).await;
    assert_eq!(
        found(tables).await.proposal.payments.unwrap().unnamed,
        ["Q7"]
    );
}

#[tokio::test]
async fn partitions_count_once_and_logs_and_refunds_are_no_payments() {
    let tables = "
        CREATE SCHEMA billing;
        CREATE TABLE billing.charges (id uuid, invoice_id uuid NOT NULL, amount numeric(10, 2), currency char(3), state text, made_at timestamptz,
          created_at timestamptz NOT NULL, PRIMARY KEY (id, created_at)) PARTITION BY RANGE (created_at);
        CREATE TABLE billing.charges_2026 PARTITION OF billing.charges FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');
        CREATE TABLE billing.charge_history (id uuid PRIMARY KEY, amount numeric(10, 2), currency char(3), state text, created_at timestamptz);
        CREATE TABLE billing.refunds (id uuid PRIMARY KEY, amount numeric(10, 2), currency char(3), state text, created_at timestamptz);
        CREATE TABLE billing.outbox (id bigint PRIMARY KEY, charge_id uuid, payload jsonb, created_at timestamptz, sent_at timestamptz)";
    let expected = "
        payments.from = billing.charges?
        payments.created_at = created_at?
        outbox.from = billing.outbox?
        outbox.unsent = sent_at IS NULL?";
    finds(tables, expected).await;
}

#[tokio::test]
async fn a_blog_has_no_payments() {
    let tables = "
        CREATE TABLE articles (id serial PRIMARY KEY, title text, status text CHECK (status IN ('draft', 'published')), created_at timestamptz);
        CREATE TABLE comments (id serial PRIMARY KEY, article_id int REFERENCES articles, score int, status text, created_at timestamptz)";
    finds(
        tables,
        "payments.from = none\nkeys.from = none\noutbox.from = none",
    )
    .await;
}

const TRANSFERS: &str = "
    CREATE TABLE payments (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), order_id uuid NOT NULL, idempotency_key uuid NOT NULL UNIQUE, rail text NOT NULL,
      status text NOT NULL CHECK (status IN ('PROCESSING', 'SUCCESS', 'FAILED')), amount numeric(20, 2) NOT NULL, provider_reference text UNIQUE, created_at timestamptz NOT NULL);
    INSERT INTO payments (order_id, idempotency_key, rail, status, amount, created_at)
    SELECT gen_random_uuid(), gen_random_uuid(), 'BIFAST', CASE WHEN g <= 3 THEN 'PROCESSING' ELSE 'SUCCESS' END, 1000, now() - interval '1 day' * g
    FROM generate_series(1, 20) g";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_written_can_be_used_at_once_and_stays_as_a_person_changes_it() {
    let (_database, reader) = unmapped_database(TRANSFERS).await;
    let place = Place::new().with("UNSTUCK_DATABASE_URL", reader.to_url_lossy().as_str());
    let first = place.run(&["init", "--yes"]);
    assert_eq!(first.code, 0, "{first:?}");
    assert!(
        first.output.contains("3 payments stuck") && first.output.contains("Wrote unstuck.toml"),
        "{first:?}"
    );
    let file = place.path().join("unstuck.toml");
    let changed = std::fs::read_to_string(&file)
        .unwrap()
        .replace("provider_ref = \"provider_reference\"\n", "");
    std::fs::write(&file, &changed).unwrap();
    let again = place.run(&["init", "--yes"]);
    assert!(again.output.contains("Nothing was changed"), "{again:?}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), changed);
    let check = place.run(&["check"]);
    assert!(check.output.contains('3'), "{check:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn timestamps_without_a_zone_get_that_of_the_server() {
    let found = found(
        "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET timezone = %L', current_database(), 'America/Los_Angeles'); END $$;
         CREATE TABLE payments (id serial PRIMARY KEY, amount_cents int, currency text, status text, created_at timestamp);
         INSERT INTO payments VALUES (1, 100, 'USD', 'succeeded', now() AT TIME ZONE 'America/Los_Angeles')",
    )
    .await;
    assert_eq!(
        output(&found.proposal, "payments.time_zone"),
        "America/Los_Angeles"
    );
}
