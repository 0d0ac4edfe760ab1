//! Evidence: the charges that a provider reported in a lookup, and how complete that report is.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::environment::LiveOrTestMode;
use super::ids::{
    EvidenceId, Operator, OrderId, PaymentId, ProviderKey, ProviderName, ProviderRef,
};
use super::money::Money;
use super::time::{self, Instant};

mod abridged;
mod adding;
mod amounts;
mod attribution;
mod calibration;
mod details;
mod events;
mod limits;
mod other_provider;
mod proof;
pub mod reported;
mod serial_ids;
mod statement;
mod subject;
mod unknown_id;

pub use abridged::UnownedReading;
pub use attribution::LinkedRowIds;
pub use calibration::LookUpCalibrationResult;
pub use details::{
    ChargeDetails, ChargeExtras, ChargeMatchBasis, ChargeOrigin, DisputeState, Refund, RefundState,
    RefundVisibility, RepeatedPurchase, RowStoringChargeId,
};
pub use events::{
    ChargeEvents, Delivery, DeliveryDoubt, EndpointState, EventSearch, ResendRoute,
    STRIPE_KEEPS_EVENTS_FOR, STRIPE_RETRIES_FOR, WebhookEndpoint, WebhookEvent, format_retry_end,
};
pub use proof::AbsenceProofSource;
pub use proof::{AbsenceProof, OrderChargeSearchCoverage, OrderTimeSpan};
pub use serial_ids::{FirstRow, REUSED_ID, SerialIds};
pub use serial_ids::{NamedRow, SAME_MOMENT};
pub use statement::{AppliedStatement, CheckedStatement, Statement, StatementDoubt};
pub use subject::LookupSubject;
pub use unknown_id::UnknownIdReason;

/// The state of a charge in terms that are the same for all providers. Recovery decisions are based on this state.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    strum::VariantArray,
    PartialOrd,
    Ord,
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum ChargeStatusClass {
    /// The customer was charged. This state is final.
    Succeeded,
    /// An authorisation hold that was not captured.
    Authorised,
    /// The provider is still processing the charge.
    Pending,
    /// The provider is waiting for the customer to complete the payment.
    Open,
    /// The charge was declined or cancelled for good.
    Failed,
    /// Charged and then refunded, or cancelled after capture.
    Reversed,
    /// The customer was charged, and a refund is in progress. A second refund would pay the customer twice.
    Refunding,
    /// Charged, and disputed by the customer. The outcome of the dispute is not known yet.
    Disputed,
    /// The customer was charged, and the customer's bank then took the money back in a chargeback.
    ChargedBack,
    /// A checkout or an invoice that has ended as paid without a charge: by a trial, a whole discount, a credit balance or
    /// a payment outside the provider. This state is final.
    Settled,
    /// The meaning of the status is not known, as for any that the adapter does not list. It is never final.
    Unrecognised,
}

impl ChargeStatusClass {
    /// Whether a charge in this state has ever taken the customer's money, even if the money was later returned.
    pub fn has_ever_moved_money(self) -> bool {
        match self {
            Self::Succeeded
            | Self::Reversed
            | Self::Refunding
            | Self::Disputed
            | Self::ChargedBack => true,
            Self::Authorised
            | Self::Pending
            | Self::Open
            | Self::Failed
            | Self::Settled
            | Self::Unrecognised => false,
        }
    }

    pub fn display_label(self) -> &'static str {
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
            Self::Settled => "SETTLED WITHOUT A CHARGE",
            Self::Unrecognised => "NOT RECOGNISED",
        }
    }
}

/// One charge as a provider reports it. Fields that the provider omits are `None`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedCharge {
    /// The provider's id for the charge.
    #[serde(rename = "ref")]
    pub provider_ref: ProviderRef,
    /// Other ids of the same charge: reports and events may use one of them (Stripe: `pi_…` and `ch_…`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<ProviderRef>,
    /// The reference that our service sent to identify the payment, as the provider stored it on the charge.
    pub reference: Option<PaymentId>,
    /// The order id, as the provider stored it on the charge.
    pub order: Option<OrderId>,
    /// The idempotency key the charge was made with.
    pub provider_key: Option<ProviderKey>,
    pub class: ChargeStatusClass,
    /// The provider's own status word or, for a declined charge that has one, its decline code.
    pub raw: String,
    #[serde(flatten)]
    pub money: ChargeAmounts,
    pub created_at: Option<Instant>,
    #[serde(rename = "live")]
    pub mode: Option<LiveOrTestMode>,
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

impl ObservedCharge {
    pub fn money(&self) -> Money {
        Money::new(self.money.amount, &self.money.currency)
    }

    /// Compares without building a [`Money`], because a batch does this for every pair of a payment and a charge.
    pub fn has_amount(&self, price: &Money) -> bool {
        let currency = self.money.currency.trim();
        self.money.amount == price.minor && currency.eq_ignore_ascii_case(price.currency.code())
    }

    /// Whether the customer has paid, or may yet pay, money that has not gone back.
    pub fn may_hold_money(&self) -> bool {
        use ChargeStatusClass::{ChargedBack, Failed, Open, Reversed, Settled};
        !matches!(self.class, Failed | Open | Reversed | ChargedBack | Settled)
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

/// The result of looking up one payment at its provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "outcome")]
pub enum LookupOutcome {
    Found {
        observed: Vec<ObservedCharge>,
        /// A description of the provider requests that failed, and why. If it is set, the payment may have more charges
        /// than were found.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        unanswered: Option<String>,
        /// Whether this lookup could have missed another charge.
        #[serde(default)]
        others: AbsenceCertainty,
    },
    /// The provider reports no charge. The lookup counts towards proving that no charge exists only if `absence` says
    /// that it could not have missed one.
    NotFound {
        /// Whether this lookup could have missed a charge.
        absence: AbsenceCertainty,
        /// A description of the provider requests that found no charge.
        why: String,
    },
    /// There was no usable response: a timeout, 401, 403, 429, 5xx, HTML, or incomplete paging.
    Unreachable {
        why: String,
        /// The number of seconds that the provider asked us to wait before retrying.
        retry_after_s: Option<u64>,
    },
}

impl LookupOutcome {
    /// Returns the label that is shown on screen and stored in the audit log.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Found { .. } => match self.charges_relevant_to_recovery().as_slice() {
                [one] => one.class.display_label(),
                [] => "NOT FOUND",
                [..] => "SEVERAL CHARGES",
            },
            Self::NotFound { .. } => "NOT FOUND",
            Self::Unreachable { .. } => "PROVIDER DID NOT ANSWER",
        }
    }
}

/// Says whether a provider lookup is certain to have found every charge, or may have missed one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AbsenceCertainty {
    /// The lookup was strongly consistent: a list read to its end, or the adapter's declared "no
    /// such object" response.
    Consistent,
    /// The lookup may have missed a charge, because it relied on a search index, on a truncated list, or on a 404
    /// response that the adapter does not recognise.
    #[default]
    MayHaveMissed,
}

/// The record of one provider lookup, which says who made it, at which provider, when, and with what result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The id of its row. `None` if the lookup is not stored.
    pub id: Option<EvidenceId>,
    pub operator: Operator,
    pub provider: ProviderName,
    /// The start of the lookup, from which its age is counted.
    pub started_at: Instant,
    pub outcome: LookupOutcome,
    /// The requests made, each with its status and the SHA-256 of the body.
    pub steps: Vec<LookupTraceEntry>,
    /// The operator who disputed the lookup, and the reason. A disputed lookup is kept but is no
    /// longer proof.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disputed: Option<String>,
}

impl Evidence {
    /// Returns the lookup that began last. Of two that began together, it is the one that was stored last.
    pub fn newest<'e>(lookups: impl IntoIterator<Item = &'e Self>) -> Option<&'e Self> {
        lookups
            .into_iter()
            .max_by_key(|lookup| (lookup.started_at, lookup.id))
    }

    /// Returns a sentence that says which operator disputed the result of the provider lookup, and why.
    pub(crate) fn describe_operator_objection(&self) -> Option<String> {
        let why = self.disputed.as_ref()?.trim_end_matches('.');
        Some(format!(
            "The lookup at {} is disputed by {why}.",
            time::format_time_of_day(self.started_at)
        ))
    }

    /// Whether settlement reports or webhook events took the place of a provider lookup, so that the provider itself
    /// was not asked.
    pub fn is_from_settlement_or_webhooks(&self) -> bool {
        self.steps.iter().any(|step| {
            matches!(
                step.asked,
                LookupSubject::SettlementReport(_) | LookupSubject::VerifiedEvent(_)
            )
        })
    }

    pub fn provider_of<'e>(&'e self, charge: &'e ObservedCharge) -> &'e ProviderName {
        let other = charge.details.other_provider.as_ref();
        other.unwrap_or(&self.provider)
    }

    pub fn charges(&self) -> &[ObservedCharge] {
        match &self.outcome {
            LookupOutcome::Found { observed, .. } => observed,
            LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => &[],
        }
    }
}

/// The log of one HTTP request of a provider lookup. It never contains a secret or a request or response body.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookupTraceEntry {
    pub asked: LookupSubject,
    /// The response status, or the reason why there was no response.
    pub answered: String,
    /// What became of the response, if there was one. It is not stored.
    #[serde(skip)]
    pub response: Option<ResponseUse>,
    /// SHA-256 of the body, in hex, when there was one.
    pub body_sha256: Option<String>,
    /// The number of seconds that the provider asked us to wait before retrying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_s: Option<u64>,
    /// The id under which the provider's support finds this request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// The result of the calibration (a test lookup of payments that are known to be paid). It is set only on the
    /// lookup step that records this result, which is not a request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calibration: Option<LookUpCalibrationResult>,
    /// How completely the order's charges were searched for. It is set only on the one entry that exists to record
    /// this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_search: Option<OrderChargeSearchCoverage>,
    /// A person's statement about the payment. It is set only on the one entry that exists to record this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub statement: Option<Box<CheckedStatement>>,
    /// The reading that holds the charges which the lookup has left out. It is not stored.
    #[serde(skip)]
    pub unowned: Option<Arc<UnownedReading>>,
}

/// What a lookup made of an HTTP response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResponseUse {
    Read,
    /// An earlier response was used, because the provider refuses a repeated request.
    Reused,
    NoSuchObject,
    Unusable {
        status: u16,
    },
}

impl fmt::Display for ChargeStatusClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.display_label())
    }
}
