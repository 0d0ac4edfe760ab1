//! Evidence: the charges that a provider reported in a look-up, and how complete that report is.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::calibration::Calibration;
use super::ids::{
    EvidenceId, Operator, OrderId, PaymentId, ProviderKey, ProviderName, ProviderRef,
};
use super::money::Money;
use super::time::{self, Instant};

mod adding;
mod attribution;
mod details;
mod other_records;
mod owner;
mod proof;
pub mod reported;
mod unknown_id;

pub use attribution::LinkedRowIds;
pub use details::{
    ChargeDetails, ChargeMatchBasis, DisputeState, Refund, RefundState, RefundVisibility,
    RowStoringChargeId,
};
pub use owner::ChargeOwner;
pub(crate) use proof::AbsenceProofSource;
pub use proof::{AbsenceProof, OrderChargeSearchCoverage, OrderTimeSpan};
pub use unknown_id::UnknownIdReason;

/// The provider-neutral state of a charge, as the recovery table uses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::VariantArray)]
#[serde(rename_all = "snake_case")]
pub enum Class {
    /// The customer was charged. This state is final.
    Succeeded,
    /// An authorisation hold that was not captured.
    Authorised,
    /// The provider is still working on it.
    Pending,
    /// Waiting for the customer.
    Open,
    Failed,
    /// Charged and then refunded, or cancelled after capture.
    Reversed,
    /// Charged, with a refund in progress. Another refund would pay the customer twice.
    Refunding,
    /// Charged, and disputed by the customer. The outcome of the dispute is not known yet.
    Disputed,
    /// Charged, and then charged back by the bank.
    ChargedBack,
    /// A status that the adapter does not list. It is never treated as final.
    Unrecognised,
}

impl Class {
    /// Whether a charge in this state has moved money at some time.
    pub fn has_ever_moved_money(self) -> bool {
        match self {
            Self::Succeeded
            | Self::Reversed
            | Self::Refunding
            | Self::Disputed
            | Self::ChargedBack => true,
            Self::Authorised | Self::Pending | Self::Open | Self::Failed | Self::Unrecognised => {
                false
            }
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Succeeded => "CAPTURED",
            Self::Authorised => "AUTHORISED ONLY",
            Self::Pending => "PENDING",
            Self::Open => "OPEN",
            Self::Failed => "DECLINED",
            Self::Reversed => "REVERSED",
            Self::Refunding => "REFUND ON ITS WAY",
            Self::Disputed => "DISPUTED",
            Self::ChargedBack => "CHARGED BACK",
            Self::Unrecognised => "NOT RECOGNISED",
        }
    }
}

/// The provider's test or live mode. A charge in the wrong mode proves nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::Display)]
#[serde(from = "bool", into = "bool")]
#[strum(serialize_all = "lowercase")]
pub enum Mode {
    Live,
    /// The provider's test mode.
    Test,
}

impl From<bool> for Mode {
    /// Converts a provider's `livemode` flag: `true` is live mode, and `false` is test mode.
    fn from(live: bool) -> Self {
        if live { Self::Live } else { Self::Test }
    }
}

impl From<Mode> for bool {
    fn from(mode: Mode) -> Self {
        mode == Mode::Live
    }
}

/// One charge as a provider reports it. Fields that the provider omits are `None`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The provider's id for the charge.
    #[serde(rename = "ref")]
    pub provider_ref: ProviderRef,
    /// Other ids of the same charge: reports and events may use one of them (Stripe: `pi_…` and `ch_…`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<ProviderRef>,
    /// Our reference, as the provider stored it.
    pub reference: Option<PaymentId>,
    /// The order, as the provider stored it.
    pub order: Option<OrderId>,
    /// The idempotency key the charge was made with.
    pub provider_key: Option<ProviderKey>,
    pub class: Class,
    /// The provider's own status word or, for a declined charge that has one, its decline code.
    pub raw: String,
    #[serde(flatten)]
    pub money: ChargeAmounts,
    pub created_at: Option<Instant>,
    #[serde(rename = "live")]
    pub mode: Option<Mode>,
    #[serde(flatten)]
    pub details: ChargeDetails,
}

/// The amounts of a charge, in minor units of one currency.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargeAmounts {
    pub amount: i64,
    /// The captured amount, if the provider reports it.
    pub captured: Option<i64>,
    /// The refunded amount, if the provider reports it.
    pub refunded: Option<i64>,
    pub currency: String,
}

impl Observed {
    pub fn money(&self) -> Money {
        Money::new(self.money.amount, &self.money.currency)
    }

    /// Returns true if the given id is the charge's main id or one of its aliases.
    pub fn is_known_by_id(&self, name: &ProviderRef) -> bool {
        self.provider_ref == *name || self.aliases.contains(name)
    }

    /// Whether both values describe the same charge, possibly as it was read at different times.
    pub fn is_same_charge(&self, other: &Self) -> bool {
        let names_one_charge = |alias: &&ProviderRef| {
            **alias == self.provider_ref || !other.details.checkouts.contains(alias)
        };
        let mut aliases = other.aliases.iter().filter(names_one_charge);
        self.is_known_by_id(&other.provider_ref) || aliases.any(|alias| self.is_known_by_id(alias))
    }
}

/// The result of one look-up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "outcome")]
pub enum LookupOutcome {
    Found {
        observed: Vec<Observed>,
        /// The requests that failed, and why. If this is set, there may be other charges.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        unanswered: Option<String>,
        /// Whether this look-up could have missed another charge.
        #[serde(default)]
        others: Absence,
    },
    /// The provider reports no charge. This counts towards proof only if `absence` is consistent.
    NotFound {
        /// Whether this look-up could have missed a charge.
        absence: Absence,
        /// The requests that found nothing.
        why: String,
    },
    /// There was no usable response: a timeout, 401, 403, 429, 5xx, HTML, or incomplete paging.
    Unreachable {
        why: String,
        /// Seconds the provider asked us to wait.
        retry_after_s: Option<u64>,
    },
}

impl LookupOutcome {
    /// Returns the label that is shown on screen and stored in the audit log.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Found { .. } => match self.charges_relevant_to_recovery().as_slice() {
                [one] => one.class.as_str(),
                [] => "NOT FOUND",
                [..] => "SEVERAL CHARGES",
            },
            Self::NotFound { .. } => "NOT FOUND",
            Self::Unreachable { .. } => "PROVIDER DID NOT ANSWER",
        }
    }
}

/// Whether a look-up could have missed a charge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Absence {
    /// The look-up was strongly consistent: a list read to its end, or the adapter's declared "no
    /// such object" response.
    Consistent,
    /// A search index, a cut-off list, or a 404 the adapter does not know.
    #[default]
    MayHaveMissed,
}

/// The prefix of a step in a provider look-up that read a settlement report instead of asking the provider. The next
/// constant is the prefix for webhook events. The installed SQL functions also compare against both.
pub const SETTLEMENT_LOOKUP_STEP_PREFIX: &str = "settlement report";
pub const WEBHOOK_LOOKUP_STEP_PREFIX: &str = "verified event";

/// One look-up: who made it, at which provider, when, and with what result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The id of its row. `None` if the look-up is not stored.
    pub id: Option<EvidenceId>,
    pub operator: Operator,
    pub provider: ProviderName,
    /// The start of the look-up, from which its age is counted.
    pub started_at: Instant,
    pub outcome: LookupOutcome,
    /// The requests made, each with its status and the SHA-256 of the body.
    pub steps: Vec<LookupStep>,
    /// The operator who disputed the look-up, and the reason. A disputed look-up is kept but is no
    /// longer proof.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disputed: Option<String>,
}

impl Evidence {
    /// Returns a sentence that says which operator disputed the result of the provider look-up, and why.
    pub fn describe_operator_objection(&self) -> Option<String> {
        let why = self.disputed.as_ref()?.trim_end_matches('.');
        Some(format!(
            "The look-up at {} is disputed by {why}.",
            time::format_time_of_day(self.started_at)
        ))
    }

    /// Whether settlement reports or webhook events took the place of a provider look-up, so that the provider itself
    /// was not asked.
    pub fn is_from_settlement_or_webhooks(&self) -> bool {
        self.steps.iter().any(|step| {
            step.asked.starts_with(SETTLEMENT_LOOKUP_STEP_PREFIX)
                || step.asked.starts_with(WEBHOOK_LOOKUP_STEP_PREFIX)
        })
    }

    pub fn charges(&self) -> &[Observed] {
        match &self.outcome {
            LookupOutcome::Found { observed, .. } => observed,
            LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => &[],
        }
    }
}

/// One request of a look-up. Never holds a secret or a body.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookupStep {
    /// The method and path of the request, without secrets.
    pub asked: String,
    /// The response status, or the reason why there was no response.
    pub answered: String,
    /// SHA-256 of the body, in hex, when there was one.
    pub body_sha256: Option<String>,
    /// Seconds the provider asked us to wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_s: Option<u64>,
    /// The id under which the provider's support finds this request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// Set only on the step that records the calibration, which is not a request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calibration: Option<Calibration>,
    /// Set only on the step that records how far the order's charges were searched for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_search: Option<OrderChargeSearchCoverage>,
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
