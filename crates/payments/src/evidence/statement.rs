//! What a person adds where no id shows it: that a charge is a payment's, or that the payment has none.
//!
//! A lookup keeps the statement beside the provider's answer, so a wrong one never passes for a finding. The charge that
//! was read for it is a fact all the same, and stays in the [pool](crate::pool).

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{
    AbsenceCertainty, ChargeMatchBasis, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry,
    ObservedCharge,
};
use crate::ids::{Operator, PaymentId, ProviderName, ProviderRef, RecordId};
use crate::money::Money;
use crate::query::TimeWindow;
use crate::time::{Instant, format_timestamp};

const STEP_NAME: &str = "statement";
const IGNORING: &str = "ignoring";

/// What a person has read in the provider's portal, or was told by its support.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Statement {
    /// This charge belongs to the payment.
    Charge(ProviderRef),
    /// The provider has confirmed that it made no charge.
    NoCharge,
    /// The provider made no charge, and these ones, which fit the payment, are strangers'.
    NoChargeIgnoring(Vec<ProviderRef>),
}

impl Statement {
    /// The word that a person writes for [`Self::NoCharge`].
    pub const NO_CHARGE: &str = "none";

    /// Reads what a person has typed. An empty text is no statement.
    pub fn parse(text: &str) -> Option<Self> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let is_none = |word: &str| word.eq_ignore_ascii_case(Self::NO_CHARGE);
        Some(match words.as_slice() {
            [] => return None,
            [word] if is_none(word) => Self::NoCharge,
            [first, second, ids @ ..]
                if is_none(first) && second.eq_ignore_ascii_case(IGNORING) && !ids.is_empty() =>
            {
                Self::NoChargeIgnoring(ids.iter().map(|id| ProviderRef::new(*id)).collect())
            }
            _ => Self::Charge(ProviderRef::new(text.trim())),
        })
    }

    /// Returns what a person types for this statement.
    pub fn as_typed(&self) -> String {
        match self {
            Self::Charge(id) => id.to_string(),
            Self::NoCharge => Self::NO_CHARGE.to_owned(),
            Self::NoChargeIgnoring(ids) => {
                format!("{} {IGNORING} {}", Self::NO_CHARGE, join_ids(ids))
            }
        }
    }

    pub fn charge(&self) -> Option<&ProviderRef> {
        match self {
            Self::Charge(id) => Some(id),
            Self::NoCharge | Self::NoChargeIgnoring(_) => None,
        }
    }

    pub fn denies_charge(&self) -> bool {
        self.charge().is_none()
    }

    pub fn ignored(&self) -> &[ProviderRef] {
        match self {
            Self::NoChargeIgnoring(ids) => ids,
            Self::Charge(_) | Self::NoCharge => &[],
        }
    }
}

fn join_ids(ids: &[ProviderRef]) -> String {
    let ids: Vec<&str> = ids.iter().map(ProviderRef::as_str).collect();
    ids.join(" ")
}

/// The words follow "stated that". Plans hash them, so they must not change.
impl fmt::Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Charge(id) => write!(f, "charge {id} belongs to this payment"),
            Self::NoCharge => f.write_str("the provider made no charge"),
            Self::NoChargeIgnoring(ids) => write!(
                f,
                "the provider made no charge, and {} is somebody else's",
                join_ids(ids)
            ),
        }
    }
}

/// What an approver should look at before she believes a statement. The text is a clause without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StatementDoubt {
    /// The statement is left out of a group, and can be planned alone.
    Unusual(String),
    Remark(String),
}

impl fmt::Display for StatementDoubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unusual(why) => write!(f, "unusual: {why}"),
            Self::Remark(remark) => f.write_str(remark),
        }
    }
}

/// A statement with what the pool says about it. `queries/install/statements.sql` reads these names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedStatement {
    pub statement: Statement,
    /// The stated charge, as the provider or a loaded report shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub charge: Option<ObservedCharge>,
    /// What could not be read. Another lookup may succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Sentences that say which charge speaks against the statement, and what ends that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objection: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<StatementDoubt>,
    /// The charges that fit a `none`, and that have to be recorded for other payments before it is written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<ProviderRef>,
    /// The time until which a late request could still charge the payment of a `none`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_until: Option<Instant>,
    /// The period in which the provider may have dated a charge of this payment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period: Option<TimeWindow>,
}

impl CheckedStatement {
    pub fn new(statement: Statement) -> Self {
        Self {
            statement,
            charge: None,
            failure: None,
            objection: None,
            doubt: None,
            after: Vec::new(),
            late_until: None,
            period: None,
        }
    }
}

/// A statement on which a payment was finished.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedStatement {
    pub id: RecordId,
    pub provider: Option<ProviderName>,
    pub statement: Statement,
    pub at: Instant,
    pub by: Operator,
    pub reason: String,
    /// Whether a loaded settlement report covers the payment's time, and has no unrecorded charge of its amount.
    pub is_covered_by_report: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payment: Option<PaymentId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub money: Option<Money>,
    /// The period in which the payment of a `none` may have been charged after all, also by a late request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watched: Option<TimeWindow>,
    /// Whether the newest stored lookup shows a checkout that can still be paid.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_checkout: bool,
    /// An unrecorded charge of a loaded report that a `none` may have denied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub denied_charge: Option<ProviderRef>,
}

impl AppliedStatement {
    /// Whether only a person's word says that there is no charge. `proven_to` is the time up to which the provider
    /// itself shows none.
    pub fn is_unconfirmed(&self, proven_to: Option<Instant>) -> bool {
        let is_proven = proven_to.is_some_and(|to| self.watched.is_none_or(|late| to > late.to));
        self.statement.denies_charge()
            && (self.has_checkout || !(self.is_covered_by_report || is_proven))
    }

    /// Whether a charge that no row records may be the one that this statement has denied.
    pub fn may_have_denied(&self, money: &Money, made_at: Instant) -> bool {
        self.statement.denies_charge()
            && self.money.as_ref().is_none_or(|own| own == money)
            && self.watched.is_some_and(|period| period.includes(made_at))
    }

    /// Says who stated what, and why.
    pub fn sentence(&self) -> String {
        format!(
            "{} stated on {} that {} (reason: {}).",
            self.by,
            format_timestamp(self.at),
            self.statement,
            self.reason.trim_end_matches('.')
        )
    }
}

impl Evidence {
    pub fn statement(&self) -> Option<&CheckedStatement> {
        self.steps.iter().find_map(|step| step.statement.as_deref())
    }

    pub fn add_statement(&mut self, checked: CheckedStatement) {
        self.steps.push(LookupTraceEntry {
            asked: LookupSubject::described(STEP_NAME),
            answered: format!("{} (stated, not proven)", checked.statement),
            statement: Some(Box::new(checked)),
            ..LookupTraceEntry::default()
        });
    }

    /// Adds the stated charge to those that the provider has shown, as this payment's own.
    pub(crate) fn tie_stated_charge(&mut self) {
        let Some(stated) = self.statement().and_then(|checked| checked.charge.clone()) else {
            return;
        };
        if self.had_nothing_to_ask() {
            self.outcome = LookupOutcome::NotFound {
                absence: AbsenceCertainty::MayHaveMissed,
                why: String::new(),
            };
        }
        self.add_charge(stated.clone());
        let LookupOutcome::Found { observed, .. } = &mut self.outcome else {
            return;
        };
        for charge in observed {
            if charge.is_same_charge_as(&stated) {
                charge.details.found_by = ChargeMatchBasis::Statement;
            }
        }
    }
}
