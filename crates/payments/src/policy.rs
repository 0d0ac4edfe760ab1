//! The limits that a payments team configures, such as the maximum age of a lookup and the
//! duration of a hold.

mod filter;

use std::collections::BTreeMap;

use regex_lite::Regex;
use serde::{Deserialize, Serialize};

use crate::environment::{Environment, LiveOrTestMode};
use crate::ids::{Holder, Operator, ProviderName};
use crate::money::{Currency, Money};
use crate::time::Seconds;

pub use filter::ChargeFilter;

/// The time limits and other settings that the payments team configures. Every field can be set in `[policy]`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Policy {
    /// A record counts as stuck this long after its lease ended.
    pub stuck_after: Seconds,
    /// The maximum age of a plan. An older plan is refused.
    pub plan_life: Seconds,
    /// The maximum age of a lookup that a decision may use, counted from its start.
    pub evidence_freshness: Seconds,
    /// The minimum time between two provider lookups that found no charge, for the two together to prove that there is
    /// none.
    pub not_found_gap: Seconds,
    /// The maximum time between two provider lookups that found no charge, for the two together to prove that there is
    /// none.
    pub not_found_gap_max: Seconds,
    /// The safety margin before the provider forgets an idempotency key. During this last part of its retention, the
    /// key is no longer relied on.
    pub key_margin: Seconds,
    /// The maximum difference between two clocks.
    pub skew: Seconds,
    /// The longest time after a payment's creation during which the service, its queue or a client's retry may still
    /// send the payment to the provider. It is used only if the tables have no lease or attempt column, and is then
    /// required to prove that there is no charge.
    pub last_send_after: Option<Seconds>,
    /// The longest time for which an operator may put a record on hold.
    pub hold_max: Seconds,
    /// The mode, test or live, that a provider's charge must be in. `None` accepts both, as the demo does.
    pub mode: Option<LiveOrTestMode>,
    /// Whether order ids are unique across the databases that share a provider, so that no other database has an order
    /// with the id of one of ours.
    pub unique_orders: Option<bool>,
    /// The pattern that a ticket or incident id must match.
    pub ticket_pattern: TicketPattern,
    /// The shortest reason that is accepted, in letters.
    pub reason_min: usize,
    /// The amounts from which a change in production needs approval. A currency without a limit
    /// always needs it.
    pub approval_limits: ApprovalLimits,
    /// How far back in time live reconciliation compares charges with payments.
    pub compare_back: Seconds,
    /// The time between two listings of the provider's charges.
    pub compare_every: Seconds,
    /// The filter that selects our charges in the provider's account.
    pub compare_filter: ChargeFilter,
    /// The time limits that the consistency rules depend on. A rule whose limit is missing is reported as NOT KNOWN.
    pub rules: RuleParameters,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            stuck_after: Seconds(300),
            plan_life: Seconds(120),
            evidence_freshness: Seconds(300),
            not_found_gap: Seconds(300),
            not_found_gap_max: Seconds(1_800),
            key_margin: Seconds(3_600),
            skew: Seconds(120),
            last_send_after: None,
            hold_max: Seconds(900),
            mode: None,
            unique_orders: None,
            ticket_pattern: TicketPattern::default(),
            reason_min: 15,
            approval_limits: ApprovalLimits::default(),
            compare_back: Seconds(72 * 3_600),
            compare_every: Seconds(300),
            compare_filter: ChargeFilter::default(),
            rules: RuleParameters::default(),
        }
    }
}

/// The time limits, in seconds, that the consistency rules depend on. They are serialised and passed to every rule's
/// SQL as its `$policy` parameter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleParameters {
    /// The time for which the payment service keeps an idempotency key.
    pub retention_s: Option<u64>,
    /// Several idempotency keys for one order within this time count as one client that retries with new keys.
    pub retry_window_s: Option<u64>,
    /// The timeout of provider calls. A lease must be longer.
    pub provider_timeout_s: Option<u64>,
    /// An event that stays unpublished for longer is a violation.
    pub outbox_limit_s: Option<u64>,
    /// The longest time that a saga may make no progress after its pivot step (its point of no return) before it
    /// violates a rule.
    pub saga_limit_s: Option<u64>,
    /// The grace period for new rows: the rules do not check rows that are younger than this.
    pub grace_s: Option<u64>,
}

/// A provider's guarantees about its idempotency keys and lookups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ProviderGuarantees {
    /// The time for which the provider remembers a key. `None` if it has no keys or publishes no
    /// retention.
    pub key_retention: Option<Seconds>,
    /// The longest delay between a call and its charge appearing in lookups.
    pub settle: Seconds,
    /// How long after the last possible charge attempt a payment is escalated if its charge is still not final. If this
    /// is set, payments that waiting cannot resolve are escalated too; `None` means waiting indefinitely.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalate_after: Option<Seconds>,
}

/// The amounts from which approval is needed, by currency. A currency that is not listed always
/// needs it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalLimits(BTreeMap<Currency, i64>);

impl ApprovalLimits {
    /// Sets the amount from which approval is needed in that amount's currency.
    pub fn set_limit_for_currency(&mut self, limit: Money) {
        self.0.insert(limit.currency, limit.minor);
    }

    pub fn limit_for_currency(&self, currency: &Currency) -> Option<Money> {
        self.0.get(currency).map(|minor| Money {
            minor: *minor,
            currency: currency.clone(),
        })
    }

    /// Returns the approval limit of each currency, in alphabetical order of the currency code.
    pub fn iter(&self) -> impl Iterator<Item = Money> + '_ {
        self.0.iter().map(|(currency, minor)| Money {
            minor: *minor,
            currency: currency.clone(),
        })
    }
}

impl FromIterator<Money> for ApprovalLimits {
    fn from_iter<I: IntoIterator<Item = Money>>(amounts: I) -> Self {
        let mut limits = Self::default();
        for money in amounts {
            limits.set_limit_for_currency(money);
        }
        limits
    }
}

/// The operator, environment and policy under which a plan is made.
#[derive(Debug, Clone)]
pub struct OperatorContext {
    /// The environment, as the configuration names it.
    pub environment: Environment,
    pub operator: Operator,
    pub role: String,
    pub policy: Policy,
    /// The guarantees that each provider gives about its idempotency keys and lookups. A provider that is not listed
    /// has none.
    pub terms: BTreeMap<ProviderName, ProviderGuarantees>,
}

impl OperatorContext {
    /// Returns the current operator as the holder of an idempotency record's lease.
    pub fn operator_as_lease_holder(&self) -> Holder {
        Holder::for_operator(&self.operator)
    }
}

/// The pattern that a ticket id must match.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct TicketPattern {
    regex: Regex,
    written: String,
}

impl TicketPattern {
    /// Parses a regular expression that must match the whole ticket id.
    pub fn parse(pattern: &str) -> Result<Self, String> {
        let regex = Regex::new(&format!("^(?:{pattern})$")).map_err(|error| error.to_string())?;
        Ok(Self {
            regex,
            written: pattern.to_owned(),
        })
    }

    /// Whether `text` is a valid ticket id.
    pub fn accepts(&self, text: &str) -> bool {
        self.regex.is_match(text)
    }
}

impl TryFrom<String> for TicketPattern {
    type Error = String;

    fn try_from(pattern: String) -> Result<Self, String> {
        Self::parse(&pattern)
    }
}

impl From<TicketPattern> for String {
    fn from(pattern: TicketPattern) -> Self {
        pattern.written
    }
}

impl Default for TicketPattern {
    /// Returns the default pattern: letters, a dash and digits, as in `INC-2291` or `ZD-48812`.
    fn default() -> Self {
        match Self::parse("[A-Z][A-Z0-9]*-[0-9]+") {
            Ok(pattern) => pattern,
            Err(_) => unreachable!("the default pattern is a constant, and a test parses it"),
        }
    }
}
