//! The limits that a payments team configures, such as the maximum age of a lookup and the
//! duration of a hold.

mod filter;

use std::collections::BTreeMap;

use regex_lite::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use crate::environment::{Environment, LiveOrTestMode};
use crate::ids::{Holder, Operator, ProviderName};
use crate::money::{Currency, Money};
use crate::setting::{self, Duration, OneOrMore};
use crate::time::Seconds;

pub use filter::ChargeFilter;

/// The time limits and other settings that the payments team configures. Every field can be set in `[policy]`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Policy {
    /// A record counts as stuck this long after its lease expired.
    #[serde(with = "Duration")]
    pub stuck_after: Seconds,
    /// A plan older than this is refused and has to be made again. Its second name is `plan_expires_after`.
    #[serde(with = "Duration", alias = "plan_expires_after")]
    pub plan_life: Seconds,
    /// A lookup that started longer ago than this is not used for a decision. Its second name is `lookup_max_age`.
    #[serde(with = "Duration", alias = "lookup_max_age")]
    pub evidence_freshness: Seconds,
    /// The shortest time between the two lookups that prove that a charge does not exist.
    #[serde(with = "Duration")]
    pub not_found_gap: Seconds,
    /// The longest time between the two lookups that prove that a charge does not exist.
    #[serde(with = "Duration")]
    pub not_found_gap_max: Seconds,
    /// The service may retry only if the provider will remember the idempotency key for longer than this. If it
    /// would leave no time at a provider that remembers keys for an hour or less, a quarter of that time applies.
    #[serde(with = "Duration")]
    pub key_margin: Seconds,
    /// How far two clocks may differ. Its second name is `clock_skew`.
    #[serde(with = "Duration", alias = "clock_skew")]
    pub skew: Seconds,
    /// For tables without a lease or attempts, how long after its creation a payment may still be sent. With such
    /// tables, the provider's "not found" proves nothing unless this is set.
    #[serde(with = "Duration")]
    pub last_send_after: Option<Seconds>,
    /// The longest hold that an operator may put on a record, from `1s` to `15m`.
    #[serde(with = "Duration")]
    pub hold_max: Seconds,
    /// How far back live reconciliation compares charges with payments, from `10m` to `90d`. If `[finish]` has
    /// `resend`, a value of three days, which is the default, is raised to seven days.
    #[serde(
        deserialize_with = "setting::long_duration",
        serialize_with = "Duration::serialize"
    )]
    #[schemars(with = "Duration")]
    pub compare_back: Seconds,
    /// How often live reconciliation lists the provider's charges. It must not be longer than `compare_back`.
    #[serde(with = "Duration")]
    pub compare_every: Seconds,
    /// Live reconciliation compares only charges with these field values, such as `{ "metadata.app" = "shop" }`. A
    /// value may end in `*`, and a list gives alternatives. Default: every charge.
    #[schemars(extend("propertyNames" = { "title": "FIELD" }))]
    pub compare_only: BTreeMap<String, OneOrMore<String>>,
    /// Live reconciliation leaves out charges with these field values, written as in `compare_only`.
    #[schemars(extend("propertyNames" = { "title": "FIELD" }))]
    pub compare_except: BTreeMap<String, OneOrMore<String>>,
    /// The mode that charges must have, unless the environment sets its own. Default: both are accepted.
    #[serde(deserialize_with = "setting::mode")]
    #[schemars(with = "setting::Mode")]
    pub mode: Option<LiveOrTestMode>,
    /// Whether order ids are unique across the environments that share a provider. Unless it is true, a charge that is
    /// linked only by its order makes a ticket's verdict NOT KNOWN in those environments.
    pub unique_orders: Option<bool>,
    /// A regular expression that the whole ticket id of an action must match.
    pub ticket_pattern: TicketPattern,
    /// The minimum length of the reason for an action, in letters. It can be at most 500. Its second name is
    /// `reason_min_length`.
    #[serde(alias = "reason_min_length")]
    pub reason_min: usize,
    /// The amount in minor units from which marking a payment as paid or failed needs an approver in production, such
    /// as `EUR = 10000`. A currency that is not listed always needs one. Default: always an approver.
    #[serde(rename = "approval", deserialize_with = "approval_limits")]
    #[schemars(with = "BTreeMap<String, u64>", extend("propertyNames" = { "title": "CURRENCY" }))]
    pub approval_limits: ApprovalLimits,
    /// Facts about your service that the rules depend on. A built-in rule whose value is not set is off.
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
            compare_only: BTreeMap::new(),
            compare_except: BTreeMap::new(),
            rules: RuleParameters::default(),
        }
    }
}

impl Policy {
    /// Returns the `key_margin` that applies at a provider. The SQL function `key_margin` has the same rule.
    pub fn key_margin_at(&self, provider: &ProviderGuarantees) -> Seconds {
        const SHORT_RETENTION: Seconds = Seconds(3_600);
        match provider.key_retention {
            Some(kept) if kept <= SHORT_RETENTION.min(self.key_margin) => Seconds(kept.0 / 4),
            Some(_) | None => self.key_margin,
        }
    }

    pub fn compare_filter(&self) -> ChargeFilter {
        let patterns = |fields: &BTreeMap<String, OneOrMore<String>>| {
            fields
                .iter()
                .map(|(field, values)| (field.clone(), values.0.clone()))
                .collect()
        };
        ChargeFilter {
            only: patterns(&self.compare_only),
            except: patterns(&self.compare_except),
        }
    }
}

fn approval_limits<'de, D: Deserializer<'de>>(from: D) -> Result<ApprovalLimits, D::Error> {
    let limit = |(code, minor): (String, i64)| {
        if code.len() != 3 || !code.bytes().all(|letter| letter.is_ascii_uppercase()) || minor < 0 {
            let why = format!(
                "`{code}` must be three capital letters, such as EUR, and have an amount of 0 or more"
            );
            return Err(serde::de::Error::custom(why));
        }
        Ok(Money::new(minor, code.as_str()))
    };
    BTreeMap::deserialize(from)?
        .into_iter()
        .map(limit)
        .collect()
}

fn seconds<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    Duration::deserialize(from).map(|Seconds(seconds)| Some(seconds))
}

/// The time limits, in seconds, that the consistency rules depend on. They are serialised and passed to every rule's
/// SQL as its `$policy` parameter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RuleParameters {
    /// How long the service keeps an idempotency record. Default: `kept_for` of the mapping.
    #[serde(rename(deserialize = "retention"), deserialize_with = "seconds")]
    #[schemars(rename = "retention", with = "Duration")]
    pub retention_s: Option<u64>,
    /// Several keys for one order within this time mean that a client retries with new keys.
    #[serde(rename(deserialize = "retry_window"), deserialize_with = "seconds")]
    #[schemars(rename = "retry_window", with = "Duration")]
    pub retry_window_s: Option<u64>,
    /// The timeout of the service's calls to the provider. A lease must be longer.
    #[serde(rename(deserialize = "provider_timeout"), deserialize_with = "seconds")]
    #[schemars(rename = "provider_timeout", with = "Duration")]
    pub provider_timeout_s: Option<u64>,
    /// An outbox event that stays unpublished for longer is a violation.
    #[serde(rename(deserialize = "outbox_limit"), deserialize_with = "seconds")]
    #[schemars(rename = "outbox_limit", with = "Duration")]
    pub outbox_limit_s: Option<u64>,
    /// The checkout of a paid order that makes no progress for longer is a violation.
    #[serde(rename(deserialize = "saga_limit"), deserialize_with = "seconds")]
    #[schemars(rename = "saga_limit", with = "Duration")]
    pub saga_limit_s: Option<u64>,
    /// Rows younger than this are not checked yet. Default: no delay.
    #[serde(rename(deserialize = "grace"), deserialize_with = "seconds")]
    #[schemars(rename = "grace", with = "Duration")]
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
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
pub struct TicketPattern {
    regex: Regex,
    written: String,
}

impl TicketPattern {
    /// Parses a regular expression that must match the whole ticket id.
    pub fn parse(pattern: &str) -> Result<Self, String> {
        let regex = Regex::new(&format!("^(?:{pattern})$"))
            .map_err(|error| format!("is not a valid regular expression: {error}"))?;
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
