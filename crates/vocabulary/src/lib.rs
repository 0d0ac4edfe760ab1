//! The conventional names of tables, columns and statuses. `init` guesses from no other name.
//!
//! A name counts only as a whole, whatever its case and separators, so `createdAt` is `created_at` and `address_state` is
//! not `state`. Values come first, and a line that rests on one of these names is written as a guess. Add a name only if
//! three unrelated schemas use it for this purpose and none for another.

mod words;

pub use words::{Topic, mentions, names_fulfilment, split_name_into_words, state_implied_by_name};

/// Whole names, separated by spaces. Where a table has several of them, the earliest counts.
#[derive(Debug, Clone, Copy)]
pub struct Names(&'static str);

impl Names {
    pub fn position(self, name: &str) -> Option<usize> {
        let mut names = self.0.split_whitespace();
        names.position(|known| letters(known).eq(letters(name)))
    }

    pub fn has(self, name: &str) -> bool {
        self.position(name).is_some()
    }

    /// The position of a table's name, which may be in the plural.
    pub fn position_of_table(self, name: &str) -> Option<usize> {
        self.position(name.strip_suffix(['s', 'S']).unwrap_or(name))
    }

    pub fn has_table(self, name: &str) -> bool {
        self.position_of_table(name).is_some()
    }
}

fn letters(name: &str) -> impl Iterator<Item = char> {
    let letters = name.chars().filter(|c| c.is_alphanumeric());
    letters.map(|c| c.to_ascii_lowercase())
}

// Tables, in the singular.
pub const PAYMENTS: Names =
    Names("payment_attempt payment payment_transaction charge payment_intent transaction");
pub const ORDERS: Names = Names("order invoice booking reservation");
pub const RECORDS: Names =
    Names("idempotency_key idempotency_record idempotent_request idempotency");
pub const OUTBOX: Names = Names("outbox outbox_event outbox_message");

// Columns of any table.
pub const ID: Names = Names("id");
pub const STATUS: Names = Names("payment_status status state order_status");
pub const CREATED_AT: Names =
    Names("created_at created created_on inserted_at created_date date_created creation_date");
pub const UPDATED_AT: Names =
    Names("updated_at updated updated_on modified_at modified updated_date date_updated");
pub const CURRENCY: Names = Names("currency currency_code");
pub const CUSTOMER_ID: Names = Names("customer_id buyer_id payer_id user_id");
pub const EMAIL: Names = Names("customer_email buyer_email payer_email email");
pub const ORDER_ID: Names = Names(
    "order_id order_number order_reference order_ref order invoice_id booking_id reservation_id",
);
pub const PAYMENT_ID: Names =
    Names("payment_id payment transaction_id attempt_id payment_attempt_id");
pub const PAID_MARK: Names =
    Names("paid is_paid success paid_at paid_on captured_at succeeded_at completed_at");
pub const ERROR: Names = Names(
    "failure_reason failure_code decline_code last_error error_code failure_message error_message",
);

// Columns of payments.
pub const AMOUNT: Names =
    Names("amount_cents amount_in_cents amount_minor amount total_cents total_amount total");
pub const PROVIDER: Names =
    Names("provider payment_provider gateway payment_gateway psp processor connector");
pub const METHOD: Names = Names("payment_method method payment_method_id");
pub const METHOD_NAME: Names = Names("code name type");
pub const PROVIDER_REF: Names = Names(
    "provider_ref provider_reference provider_payment_id provider_transaction_id psp_reference gateway_ref \
     gateway_reference gateway_transaction_id stripe_payment_intent_id payment_intent_id charge_id transaction_id",
);
pub const PROVIDER_KEY: Names = Names("provider_idempotency_key");
pub const CARD_LAST4: Names = Names("card_last4 card_last_four last4");
pub const REFUNDED_MARK: Names = Names("refunded refunded_at");
pub const FAILED_MARK: Names = Names("failed_at voided_at canceled_at cancelled_at");

// Columns of orders.
pub const ORDER_CODE: Names = Names(
    "order_number order_code order_reference invoice_number booking_number number code reference",
);
pub const TOTAL: Names =
    Names("grand_total total total_cents total_amount total_price amount amount_cents");

// Columns of idempotency records.
pub const IDEMPOTENCY_KEY: Names = Names("idempotency_key idem_key");
pub const KEY: Names = Names("idempotency_key idem_key key request_key operation_key");
pub const FINGERPRINT: Names = Names("request_fingerprint request_hash fingerprint payload_hash");
pub const RESPONSE_CODE: Names =
    Names("response_code response_status response_status_code http_status status_code");
pub const RESPONSE_BODY: Names =
    Names("response_body response response_payload response_json result");
pub const LEASE_UNTIL: Names =
    Names("locked_until lease_until lease_expires_at lease_expires_on lock_expires_at");
pub const LOCKED_AT: Names = Names("locked_at claimed_at");
pub const LEASE_HOLDER: Names = Names("locked_by lease_owner lease_owner_id worker_id");
pub const ATTEMPT: Names = Names("attempt attempts attempt_count");
pub const EXPIRES_AT: Names = Names("expires_at");
pub const RECOVERY_POINT: Names = Names("recovery_point");

// Columns of other tables.
pub const SENT_MARK: Names = Names("published_at sent_at processed_at published sent processed");
pub const HTTP_STATUS: Names =
    Names("status status_code response_code response_status http_status");

// Recovery points.
pub const POINTS_NOT_SENT: Names = Names("started created");
pub const POINTS_MAYBE_SENT: Names = Names("provider_called calling_provider charging");
pub const POINTS_CHARGED: Names = Names("charged");
pub const POINTS_FINISHED: Names = Names("finished done completed");

// Statuses.
/// Money is held. Some services call a captured payment so too.
pub const HELD: Names = Names("authorized authorised");
pub const UNCAPTURED: Names = Names("authorized authorised requires_capture capturing");
pub const UNPAID_ORDER: Names = Names(
    "pending unpaid cart draft awaiting_payment pending_payment payment_pending arranging_payment",
);
const PLAINLY_PAID: Names = Names("paid succeeded success successful");

#[rustfmt::skip] // a table reads best in rows
const STATUSES: &[(MappedPaymentState, Names)] = &[
    (MappedPaymentState::Created, Names("created new draft initialized")),
    (MappedPaymentState::Open, Names(
        "pending processing in_progress started running initiated queued open unpaid awaiting_payment pending_payment \
         capturing requires_payment_method requires_confirmation requires_action requires_capture",
    )),
    (MappedPaymentState::Open, HELD),
    (MappedPaymentState::Unknown, Names("unknown timeout timed_out")),
    (MappedPaymentState::Succeeded, PLAINLY_PAID),
    (MappedPaymentState::Succeeded, Names("captured charged settled completed complete confirmed done finished")),
    (MappedPaymentState::Refunded, Names("refunded partially_refunded")),
    (MappedPaymentState::Failed, Names(
        "failed failure error errored declined rejected canceled cancelled expired abandoned void voided payment_failed",
    )),
];

/// The payment states to which a service's status values are mapped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum MappedPaymentState {
    Created,
    Open,
    Unknown,
    Succeeded,
    Refunded,
    Failed,
}

pub fn conventional_state(status: &str) -> Option<MappedPaymentState> {
    let mut statuses = STATUSES.iter();
    let (state, _) = statuses.find(|(_, names)| names.has(status))?;
    Some(*state)
}

/// Whether a status says nothing but that the payment was paid.
pub fn is_plainly_paid(status: &str) -> bool {
    PLAINLY_PAID.has(status)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_counts_only_as_a_whole() {
        assert!(CREATED_AT.has("createdAt") && PAYMENTS.has_table("PaymentTransactions"));
        assert!(!STATUS.has("address_state") && !PAYMENTS.has_table("payment_methods"));
        assert_eq!(
            conventional_state("PAID"),
            Some(MappedPaymentState::Succeeded)
        );
        for status in ["not_paid", "delivered", "refund_failed", "OK"] {
            assert_eq!(conventional_state(status), None, "{status}");
        }
    }
}
