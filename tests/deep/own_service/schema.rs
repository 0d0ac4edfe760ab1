//! The service's tables in five variants, and the configuration that describes each.

const RECOVERY_POINT: &str = include_str!("../../../examples/recovery-point/unstuck.toml");
const WITH_ATTEMPT: &str = include_str!("../../../examples/with-attempt/unstuck.toml");
const PAYMENT_LAST: &str = include_str!("../../../examples/started-resolved/unstuck.toml");

const OWN_SQL: &str = "
[schemas.service.finish.adopt]
sql = '''
UPDATE payments SET status = 'succeeded', provider_ref = {ref} WHERE id = {payment};
UPDATE idempotency_keys SET status = 'done', recovery_point = 'done', provider_ref = {ref}, response_code = 201,
  response_body = jsonb_build_object('id', {ref}, 'amount', {amount}) WHERE scope = {scope} AND key = {key};
'''

[schemas.service.finish.fail]
sql = '''
UPDATE payments SET status = 'failed', provider_ref = {ref} WHERE id = {payment};
UPDATE idempotency_keys SET status = 'done', recovery_point = 'done', provider_ref = {ref}, response_code = 402,
  response_body = jsonb_build_object('error', {reason}) WHERE scope = {scope} AND key = {key};
'''
";

const PAYMENT_LAST_TABLES: &str = "
    CREATE TABLE idempotency_records (
      user_id uuid NOT NULL,
      key varchar(255) NOT NULL,
      request_hash char(64) NOT NULL,
      status varchar(32) NOT NULL DEFAULT 'STARTED',
      locked_at timestamptz NOT NULL DEFAULT now(),
      response_code int,
      response_body jsonb,
      created_at timestamptz NOT NULL DEFAULT now(),
      PRIMARY KEY (user_id, key)
    );
    CREATE TABLE payments (
      id bigserial PRIMARY KEY,
      user_id uuid NOT NULL,
      order_id text NOT NULL,
      amount bigint NOT NULL,
      currency text NOT NULL,
      status text NOT NULL,
      charge_id text,
      created_at timestamptz NOT NULL DEFAULT now()
    )";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Schema {
    /// The lease is `locked_until`, and a worker's writes check the status.
    WithoutAttempt,
    /// The same tables, whose payments the team finishes with its own SQL.
    OwnSql,
    /// A worker's writes check the attempt too.
    WithAttempt,
    /// The lease is `locked_at` plus five minutes. A worker sets it to NULL when it gives up.
    NullableLock,
    /// The payment is inserted in the last transaction, which checks nothing.
    PaymentLast,
}

impl Schema {
    pub fn tables(self) -> String {
        let lease = match self {
            Self::WithoutAttempt | Self::OwnSql => "locked_until timestamptz NOT NULL",
            Self::WithAttempt => {
                "locked_until timestamptz NOT NULL, attempt int NOT NULL DEFAULT 1"
            }
            Self::NullableLock => "locked_at timestamptz",
            Self::PaymentLast => return PAYMENT_LAST_TABLES.to_owned(),
        };
        format!(
            "CREATE TABLE idempotency_keys (
               scope text NOT NULL,
               key text NOT NULL,
               fingerprint text NOT NULL,
               status text NOT NULL,
               recovery_point text NOT NULL DEFAULT 'created',
               {lease},
               response_code int,
               response_body jsonb,
               provider_ref text,
               created_at timestamptz NOT NULL DEFAULT now(),
               PRIMARY KEY (scope, key)
             );
             CREATE TABLE payments (
               id bigserial PRIMARY KEY,
               scope text NOT NULL,
               idempotency_key text NOT NULL,
               order_id text NOT NULL,
               amount bigint NOT NULL,
               currency text NOT NULL,
               status text NOT NULL,
               provider_ref text,
               created_at timestamptz NOT NULL DEFAULT now(),
               UNIQUE (scope, idempotency_key)
             );
             CREATE UNIQUE INDEX ON payments (order_id) WHERE status = 'succeeded'"
        )
    }

    /// Returns `unstuck.toml`, with the placeholders of the examples still in it.
    pub fn configuration(self) -> String {
        match self {
            Self::WithoutAttempt => RECOVERY_POINT.to_owned(),
            Self::OwnSql => {
                let (mapping, _) = RECOVERY_POINT
                    .split_once("[schemas.service.finish.adopt]")
                    .unwrap();
                format!("{mapping}{OWN_SQL}")
            }
            Self::WithAttempt => WITH_ATTEMPT.to_owned(),
            Self::NullableLock => RECOVERY_POINT.replace(
                "lease_until = \"locked_until\"",
                "locked_at = \"locked_at\"\nlease = \"5m\"",
            ),
            Self::PaymentLast => PAYMENT_LAST.to_owned(),
        }
    }

    pub fn record_table(self) -> &'static str {
        match self {
            Self::WithoutAttempt | Self::OwnSql | Self::WithAttempt | Self::NullableLock => {
                "idempotency_keys"
            }
            Self::PaymentLast => "idempotency_records",
        }
    }

    pub fn lease_column(self) -> &'static str {
        match self {
            Self::WithoutAttempt | Self::OwnSql | Self::WithAttempt => "locked_until",
            Self::NullableLock | Self::PaymentLast => "locked_at",
        }
    }

    /// The scope of the service's only client.
    pub fn scope(self) -> &'static str {
        match self {
            Self::WithoutAttempt | Self::OwnSql | Self::WithAttempt | Self::NullableLock => "acme",
            Self::PaymentLast => "3d0f5b1e-8a42-4c6b-9e17-52c8d9a4f0b3",
        }
    }

    pub fn provider_key(self, key: &str) -> String {
        let prefix = if self == Self::PaymentLast {
            ""
        } else {
            "pay:"
        };
        format!("{prefix}{}:{key}", self.scope())
    }
}
