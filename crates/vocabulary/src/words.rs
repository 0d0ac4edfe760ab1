//! What the words inside a name are about. No line of a mapping is drafted from them.
//!
//! They rule things out, such as a field with personal data, and they leave a table undecided. They also choose between
//! the values of a `[finish]`, which the rehearsal then tests.

use crate::{MappedPaymentState, conventional_state};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Topic {
    Amount,
    Card,
    Code,
    Currency,
    /// Whom something belongs to, or what is sold.
    Owner,
    /// A name, an address or a free text.
    Personal,
    Event,
    Expiry,
    Finished,
    Id,
    Key,
    Lock,
    Log,
    Order,
    Payment,
    Provider,
    Reason,
    Refund,
    Response,
    Status,
    Type,
    Updated,
    Webhook,
}

impl Topic {
    fn words(self) -> &'static str {
        match self {
            Self::Amount => "amount total cent minor price",
            Self::Card => "card pan bin last4",
            Self::Code => "code http",
            Self::Currency => "currency",
            Self::Owner => {
                "customer user client buyer payer donor member guest student subscriber recipient holder profile \
                 account wallet iban tenant merchant organization org company shop store seller team workspace scope \
                 plan product subscription"
            }
            Self::Personal => {
                "name title description email address street city phone note memo comment"
            }
            Self::Event => "event message notification request received",
            Self::Expiry => "until expire expiry expiration ttl deadline valid",
            Self::Finished => "processed completed finished done handled",
            Self::Id => "id uuid ref reference",
            Self::Key => "key token idempotency secret",
            Self::Lock => "lock locked lease",
            Self::Log => "log event webhook notification outbox inbox history audit",
            Self::Order => "order booking reservation invoice cart basket checkout",
            Self::Payment => "payment pay charge intent transaction attempt",
            Self::Provider => {
                "provider gateway psp processor acquirer stripe external ref reference"
            }
            Self::Reason => "reason error failure",
            Self::Refund => "refund dispute chargeback",
            Self::Response => "response reply",
            Self::Status => "status state",
            Self::Type => "type kind topic",
            Self::Updated => "updated modified changed",
            Self::Webhook => "webhook notification",
        }
    }
}

/// Whether any word of a name, in the singular or the plural, is about one of the topics.
pub fn mentions(name: &str, topics: &[Topic]) -> bool {
    let known = || {
        topics
            .iter()
            .flat_map(|topic| topic.words().split_whitespace())
    };
    split_name_into_words(name)
        .iter()
        .any(|word| known().any(|known| word == known || word.strip_suffix('s') == Some(known)))
}

/// Returns the state that a name such as `captured_at` or `payment.failed` speaks of. A failure outweighs other words.
pub fn state_implied_by_name(name: &str) -> Option<MappedPaymentState> {
    let words = split_name_into_words(name);
    words
        .iter()
        .filter_map(|word| conventional_state(word))
        .max()
}

/// Whether a status names a stage that comes after paying, such as `shipped`.
pub fn names_fulfilment(status: &str) -> bool {
    let status = status.to_lowercase();
    let is_still_due = ["un", "not", "to", "await"]
        .iter()
        .any(|start| status.starts_with(start));
    let stages = [
        "shipped",
        "dispatched",
        "delivered",
        "fulfilled",
        "packed",
        "transit",
    ];
    !is_still_due && stages.iter().any(|stage| status.contains(stage))
}

/// Splits a name, in camel case or with any separator, into words in lower case.
pub fn split_name_into_words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut before = ' ';
    let mut chars = name.chars().peekable();
    while let Some(c) = chars.next() {
        let hump = c.is_uppercase()
            && (before.is_lowercase() || chars.peek().is_some_and(|next| next.is_lowercase()));
        if !c.is_alphanumeric() || hump && before.is_alphanumeric() {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut().filter(|_| c.is_alphanumeric()) {
            word.extend(c.to_lowercase());
        }
        before = c;
    }
    words.retain(|word| !word.is_empty() && !word.chars().all(|c| c.is_ascii_digit()));
    words
}
