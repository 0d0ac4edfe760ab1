//! A person's statement about a payment, for what no lookup can prove.
//!
//! A statement is kept beside the provider's answer and never inside it. Only the recovery table puts the two together, so
//! a wrong statement cannot pass for a finding in a ticket, a report or a later lookup. The charge that was read for it is a
//! fact all the same, and speaks against any later `none` that it fits.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{
    AbsenceCertainty, ChargeMatchBasis, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry,
    ObservedCharge,
};
use crate::ids::{Operator, ProviderName, ProviderRef, RecordId};
use crate::query::TimeWindow;
use crate::time::{Instant, format_timestamp};

const STEP_NAME: &str = "statement";

/// What a person has read in the provider's portal, or was told by its support.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Statement {
    /// This charge belongs to the payment.
    Charge(ProviderRef),
    /// The provider has confirmed that it made no charge.
    NoCharge,
}

impl Statement {
    /// The word that a person writes for [`Self::NoCharge`].
    pub const NO_CHARGE: &str = "none";

    /// Reads what a person has typed. An empty text is no statement.
    pub fn parse(text: &str) -> Option<Self> {
        match text.trim() {
            "" => None,
            word if word.eq_ignore_ascii_case(Self::NO_CHARGE) => Some(Self::NoCharge),
            id => Some(Self::Charge(ProviderRef::new(id))),
        }
    }

    pub fn charge(&self) -> Option<&ProviderRef> {
        match self {
            Self::Charge(id) => Some(id),
            Self::NoCharge => None,
        }
    }
}

/// The words follow "stated that". Plans hash them, so they must not change.
impl fmt::Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Charge(id) => write!(f, "charge {id} belongs to this payment"),
            Self::NoCharge => f.write_str("the provider made no charge"),
        }
    }
}

/// A statement with everything that was read in order to check it. `queries/install/statements.sql` reads these names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedStatement {
    pub statement: Statement,
    /// The stated charge, as the provider or a loaded report shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub charge: Option<ObservedCharge>,
    /// What could not be read. Another lookup may succeed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// A sentence that says what speaks against the statement, beyond the rows of its own purchase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objection: Option<String>,
    /// The other open payments whose amount and time the stated charge would fit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_fits: Vec<String>,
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
            also_fits: Vec::new(),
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
    /// Whether a loaded settlement report covers the time in which the payment may have been charged.
    pub is_covered_by_report: bool,
}

impl AppliedStatement {
    /// Whether only a person's word says that there is no charge. A provider that lists its charges would show one too.
    pub fn is_unconfirmed(&self) -> bool {
        self.statement == Statement::NoCharge && !self.is_covered_by_report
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
