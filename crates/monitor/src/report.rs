//! The facts of an incident report: which payments were affected, how each ended, and who did what.

mod incident;

use std::collections::BTreeMap;

use guard::log::LogEntry;
use guard::plan::current_recovery_decision;
use guard::record_facts::RecordWithHistory;
use payments::evidence::{
    AbsenceCertainty, ChargeOwner, ChargeStatusClass, LookupOutcome, ObservedCharge,
    OrderChargeSearchCoverage,
};
use payments::ids::{ProviderRef, RecordId};
use payments::money::Money;
use payments::names::PaymentDisplayInfo;
use payments::payment::PaymentStatus;
use payments::policy::OperatorContext;
use payments::query::TimeWindow;
use payments::record::{Record, RecordStatus};
use payments::recovery::RecoveryStep;
use payments::time::Instant;

use crate::snapshot::ChangeEvent;
use crate::survey::PaymentTally;
use guard::payment_state::PaymentState;

pub use incident::widen_period_by_margin;

/// The state of a payment affected by an incident, after it was read again and looked up at the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AffectedPaymentOutcome {
    /// The payment is recorded as paid, and the provider has its charge.
    Paid,
    /// The payment is finished as unpaid, and the provider holds no money for it.
    NotPaid,
    /// The payment is not finished in our database.
    Open(PaymentState),
    /// The payment is finished in our database, but the provider reports a different result.
    Disagrees,
    /// The payment is finished in our database, and the provider's response neither confirms nor contradicts its
    /// result.
    Unconfirmed,
}

impl AffectedPaymentOutcome {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Paid => "paid",
            Self::NotPaid => "not_paid",
            Self::Open(PaymentState::Charged) => "open_charged",
            Self::Open(PaymentState::ChargedTwice) => "open_charged_again",
            Self::Open(PaymentState::Refunded) => "open_refunded",
            Self::Open(PaymentState::Declined) => "open_declined",
            Self::Open(PaymentState::Abandoned) => "open_abandoned",
            Self::Open(PaymentState::NoCharge) => "open_no_charge",
            Self::Open(PaymentState::Held) => "open_held",
            Self::Open(PaymentState::NotKnown) => "open_not_known",
            Self::Disagrees => "disagrees",
            Self::Unconfirmed => "unconfirmed",
        }
    }

    pub fn label(self) -> String {
        match self {
            Self::Paid => "paid, confirmed by the provider".to_owned(),
            Self::NotPaid => "not paid, confirmed by the provider".to_owned(),
            Self::Open(state) => format!("still open: {}", state.label()),
            Self::Disagrees => "finished, but the provider disagrees".to_owned(),
            Self::Unconfirmed => "finished, but not confirmed by the provider".to_owned(),
        }
    }

    pub fn is_confirmed_by_provider(self) -> bool {
        matches!(self, Self::Paid | Self::NotPaid)
    }

    /// Returns true if the payment is unfinished and took no money, which also happens on days without an incident.
    pub fn is_open_and_uncharged(self) -> bool {
        matches!(
            self,
            Self::Open(PaymentState::Declined | PaymentState::Abandoned | PaymentState::NoCharge)
        )
    }

    /// Determines the payment's outcome by comparing its idempotency record with the newest provider look-up.
    pub fn from_record_and_lookup(facts: &RecordWithHistory, context: &OperatorContext) -> Self {
        let detail = &facts.detail;
        if detail.record.status != RecordStatus::Done {
            return Self::Open(
                PaymentState::from_newest_look_up(facts).unwrap_or(PaymentState::NotKnown),
            );
        }
        let Some(evidence) = facts.newest_provider_look_up() else {
            return Self::Unconfirmed;
        };
        if current_recovery_decision(facts, context).step != RecoveryStep::NothingToDo {
            return Self::Disagrees;
        }
        let charges = evidence.charges_for_recovery_decision();
        let is_own = |charge: &ObservedCharge| {
            charge.determine_charge_owner(detail) == ChargeOwner::ThisPayment
        };
        let is_charged = charges
            .iter()
            .any(|charge| charge.class == ChargeStatusClass::Succeeded && is_own(charge));
        let holds_nothing = |charge: &&ObservedCharge| {
            matches!(
                charge.class,
                ChargeStatusClass::Failed | ChargeStatusClass::Reversed
            ) || (!is_own(charge) && !charge.details.stored_by.is_empty())
        };
        let is_complete = matches!(
            evidence.outcome,
            LookupOutcome::NotFound {
                absence: AbsenceCertainty::Consistent,
                ..
            } | LookupOutcome::Found {
                unanswered: None,
                others: AbsenceCertainty::Consistent,
                ..
            }
        );
        let is_recorded_as_paid = match &detail.record.payment_status {
            Some(status) => *status == PaymentStatus::Succeeded,
            None => detail
                .response_code
                .is_none_or(|code| (200..300).contains(&code)),
        };
        // A second charge would be owed to the customer, so an unfinished search confirms nothing.
        let is_cut_short = matches!(
            evidence.order_charge_search_coverage(),
            Some(OrderChargeSearchCoverage::Incomplete { .. })
        );
        match (is_recorded_as_paid, is_charged) {
            (true, true) if !is_cut_short => Self::Paid,
            (false, true) => Self::Disagrees,
            (false, false) if is_complete && charges.iter().all(holds_nothing) => Self::NotPaid,
            (true, true) | (_, false) => Self::Unconfirmed,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AffectedPayment {
    pub record: Record,
    pub names: PaymentDisplayInfo,
    pub outcome: AffectedPaymentOutcome,
    /// Whether live reconciliation has found no money for the payment, so that it raises no alarm.
    pub is_set_aside: bool,
}

impl AffectedPayment {
    /// Returns true if the incident cannot count as resolved because of this payment. An abandoned checkout needs no
    /// action, so it does not count.
    pub fn keeps_incident_open(&self) -> bool {
        !(self.outcome.is_confirmed_by_provider()
            || (self.is_set_aside && self.outcome.is_open_and_uncharged()))
    }
}

/// A duplicate charge that has not been refunded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundOwed {
    pub id: RecordId,
    pub charge: ProviderRef,
    pub money: Money,
    pub why: String,
}

/// The audit log actions of one kind that one operator took for one reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorActionGroup {
    /// The audit log entry of the first action in the group.
    pub first: LogEntry,
    pub last_at: Instant,
    pub count: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncidentReport {
    pub environment: String,
    pub ticket: Option<String>,
    /// The time range of the payments that the report covers.
    pub range: TimeWindow,
    pub made_at: Instant,
    /// The affected payments, oldest first.
    pub payments: Vec<AffectedPayment>,
    /// The deploys and other change events from shortly before the incident until the end of the report.
    pub changes: Vec<ChangeEvent>,
    pub work: Vec<OperatorActionGroup>,
    pub refunds: Vec<RefundOwed>,
    /// The problems that are not already listed in the fields `payments` and `refunds`. Any such problem keeps the
    /// incident open.
    pub problems: Vec<String>,
    /// The mismatches that live reconciliation found and that date from before the incident. They do not keep the
    /// incident open.
    pub earlier: Vec<String>,
    /// Descriptions of what the incident report could not cover.
    pub limits: Vec<String>,
}

impl IncidentReport {
    /// Whether the incident is fully resolved: every affected payment was read again and agrees with the provider, and
    /// no refund is owed.
    pub fn is_closed(&self) -> bool {
        self.open_payments().next().is_none() && self.refunds.is_empty() && self.problems.is_empty()
    }

    pub fn open_payments(&self) -> impl Iterator<Item = &AffectedPayment> {
        self.payments.iter().filter(|one| one.keeps_incident_open())
    }

    /// Returns the times at which the first and the last payment of the incident were created. A stray payment from
    /// hours before or after the incident is included in the report, but does not affect these times.
    pub fn incident_period(&self) -> Option<TimeWindow> {
        let times = |is_wanted: fn(&AffectedPayment) -> bool| -> Vec<Instant> {
            let wanted = self.payments.iter().filter(|one| is_wanted(one));
            wanted.map(|one| one.record.created_at).collect()
        };
        incident::find_incident_period(
            times(|one| !one.outcome.is_open_and_uncharged()),
            &times(|_| true),
        )
    }

    /// Returns the time at which the last affected payment was finished, once the incident is closed.
    pub fn closed_at(&self) -> Option<Instant> {
        let changed = self.payments.iter().map(|one| one.record.changed_at);
        let finished = self
            .work
            .iter()
            .filter(|work| is_resume_attempt(&work.first));
        changed
            .chain(finished.map(|work| work.last_at))
            .max()
            .filter(|_| self.is_closed())
    }

    pub fn totals_by_outcome(&self) -> BTreeMap<AffectedPaymentOutcome, PaymentTally> {
        let mut shares: BTreeMap<AffectedPaymentOutcome, PaymentTally> = BTreeMap::new();
        for one in &self.payments {
            shares.entry(one.outcome).or_default().add(&one.record);
        }
        shares
    }
}

/// Whether an entry of the audit log is an attempt to finish a payment or to let the service retry it.
pub fn is_resume_attempt(entry: &LogEntry) -> bool {
    ["adopt", "fail", "reverse", "not_charged", "hand_back"].contains(&entry.action.as_str())
}

/// Groups actions by person, kind, result, ticket and reason, in the order of their first occurrence.
pub fn group_operator_actions(actions: Vec<LogEntry>) -> Vec<OperatorActionGroup> {
    let mut groups = BTreeMap::new();
    for entry in actions {
        let at = entry.at;
        let kind = (
            entry.operator.clone(),
            entry.action.clone(),
            entry.result.clone(),
            entry.ticket.clone(),
            entry.reason.clone(),
        );
        let work = groups.entry(kind).or_insert(OperatorActionGroup {
            first: entry,
            last_at: at,
            count: 0,
        });
        work.last_at = work.last_at.max(at);
        work.count += 1;
    }
    let mut work: Vec<OperatorActionGroup> = groups.into_values().collect();
    work.sort_by_key(|one| one.first.id);
    work
}
