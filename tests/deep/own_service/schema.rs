//! The service's tables in four variants, and the configuration that describes each.

const RECOVERY_POINT: &str = include_str!("../../../examples/recovery-point/unstuck.toml");
const WITH_ATTEMPT: &str = include_str!("../../../examples/with-attempt/unstuck.toml");
const PAYMENT_LAST: &str = include_str!("../../../examples/started-resolved/unstuck.toml");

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
            Self::WithoutAttempt => "locked_until timestamptz NOT NULL",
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
            Self::WithoutAttempt | Self::WithAttempt | Self::NullableLock => "idempotency_keys",
            Self::PaymentLast => "idempotency_records",
        }
    }

    pub fn lease_column(self) -> &'static str {
        match self {
            Self::WithoutAttempt | Self::WithAttempt => "locked_until",
            Self::NullableLock | Self::PaymentLast => "locked_at",
        }
    }

    /// The scope of the service's only client.
    pub fn scope(self) -> &'static str {
        match self {
            Self::WithoutAttempt | Self::WithAttempt | Self::NullableLock => "acme",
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
