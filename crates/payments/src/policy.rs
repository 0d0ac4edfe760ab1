//! The limits that a payments team configures, such as the maximum age of a look-up and the
//! duration of a hold.

use std::collections::BTreeMap;

use regex_lite::Regex;
use serde::{Deserialize, Serialize};

use super::environment::Environment;
use super::evidence::Mode;
use super::ids::{Holder, Operator, ProviderName};
use super::live::ChargeFilter;
use super::money::{Currency, Money};
use super::record::Record;
use super::time::Seconds;

/// The team's settings. Every field can be set in `[policy]`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Policy {
    /// A record counts as stuck this long after its lease ended.
    pub stuck_after: Seconds,
    /// A plan older than this is refused.
    pub plan_life: Seconds,
    /// The maximum age of a look-up that a decision may use, counted from its start.
    pub evidence_freshness: Seconds,
    /// The minimum time between two empty look-ups that together prove that there is no charge.
    pub not_found_gap: Seconds,
    /// The maximum time between those two look-ups.
    pub not_found_gap_max: Seconds,
    /// A provider key is not relied on closer than this to the end of its retention.
    pub key_margin: Seconds,
    /// The maximum difference between two clocks.
    pub skew: Seconds,
    /// The longest time after a payment's creation in which the service, its queue or a client's
    /// retry may still send it to the provider. It is used only if the schema has neither lease nor
    /// attempt, and such a schema needs it to prove that there is no charge.
    pub last_send_after: Option<Seconds>,
    /// The longest hold a person may put on a record.
    pub hold_max: Seconds,
    /// The mode that a charge must be in. `None` accepts both, as the demo does.
    pub mode: Option<Mode>,
    /// Whether no other database that shares a provider has an order with the id of one of ours.
    pub unique_orders: Option<bool>,
    /// The pattern that a ticket or incident id must match.
    pub ticket_pattern: TicketPattern,
    /// The shortest reason that is accepted, in letters.
    pub reason_min: usize,
    /// The amounts from which a change in production needs approval. A currency without a limit
    /// always needs it.
    pub approval_limits: ApprovalLimits,
    /// The period over which live reconciliation compares charges and payments.
    pub compare_back: Seconds,
    /// The time between two listings of the provider's charges.
    pub compare_every: Seconds,
    /// The filter that selects our charges in the provider's account.
    pub compare_filter: ChargeFilter,
    /// The parameters of the rules. A rule whose parameter is missing is NOT KNOWN.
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

/// The parameters of the rules, in seconds. They are serialised as the `$policy` parameter of every
/// rule.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleParameters {
    /// The time for which the service keeps a key.
    pub retention_s: Option<u64>,
    /// Within this time, several keys for one order count as one client retrying.
    pub retry_window_s: Option<u64>,
    /// The timeout of provider calls. A lease must be longer.
    pub provider_timeout_s: Option<u64>,
    /// An event that stays unpublished for longer is a violation.
    pub outbox_limit_s: Option<u64>,
    /// A saga past its pivot that makes no progress for longer is a violation.
    pub saga_limit_s: Option<u64>,
    /// Rows younger than this are not checked yet.
    pub grace_s: Option<u64>,
}

/// A provider's guarantees about its idempotency keys and look-ups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ProviderGuarantees {
    /// The time for which the provider remembers a key. `None` if it has no keys or publishes no
    /// retention.
    pub key_retention: Option<Seconds>,
    /// The longest delay between a call and its charge appearing in look-ups.
    pub settle: Seconds,
    /// The time after the last possible attempt at which a charge that is not final is escalated.
    /// If it is set, cases that waiting cannot resolve are escalated too. `None` means waiting
    /// indefinitely.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escalate_after: Option<Seconds>,
}

/// The amounts from which approval is needed, by currency. A currency that is not listed always
/// needs it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalLimits(BTreeMap<Currency, i64>);

impl ApprovalLimits {
    /// Sets the amount from which approval is needed in that amount's currency.
    pub fn set(&mut self, limit: Money) {
        self.0.insert(limit.currency, limit.minor);
    }

    pub fn get(&self, currency: &Currency) -> Option<Money> {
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
            limits.set(money);
        }
        limits
    }
}

/// The operator, environment and policy under which a plan is made.
#[derive(Debug, Clone)]
pub struct Context {
    /// The environment, as the configuration names it.
    pub environment: Environment,
    pub operator: Operator,
    pub role: String,
    pub policy: Policy,
    /// The guarantees that each provider gives about its idempotency keys and look-ups. A provider that is not listed
    /// has none.
    pub terms: BTreeMap<ProviderName, ProviderGuarantees>,
}

impl Context {
    /// Returns the current operator as the holder of an idempotency record's lease.
    pub fn operator_as_lease_holder(&self) -> Holder {
        Holder::for_operator(&self.operator)
    }

    pub fn provider_guarantees_for_record(&self, record: &Record) -> ProviderGuarantees {
        record
            .provider
            .as_ref()
            .and_then(|name| self.terms.get(name))
            .copied()
            .unwrap_or_default()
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
