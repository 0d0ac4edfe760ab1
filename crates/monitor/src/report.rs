//! The facts of an incident report: which payments were affected, how each ended, and who did what.

mod incident;

use std::collections::BTreeMap;

use guard::log::LogEntry;
use guard::plan::step_of;
use guard::record_facts::RecordFacts;
use payments::evidence::{Absence, ChargeOwner, Class, LookupOutcome, Observed, OrderSearch};
use payments::ids::{ProviderRef, RecordId};
use payments::money::Money;
use payments::names::PaymentNames;
use payments::payment::PaymentStatus;
use payments::policy::Context;
use payments::query::Window;
use payments::record::{Record, RecordStatus};
use payments::recovery::Step;
use payments::time::Instant;

use crate::snapshot::ChangeEvent;
use crate::survey::Share;
use guard::payment_state::PaymentState;

pub use incident::widened;

/// The state of an affected payment, after it was read again and looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// It is recorded as paid, and the provider has its charge.
    Paid,
    /// It is finished without payment, and the provider holds no money for it.
    NotPaid,
    /// It is not finished in our database.
    Open(PaymentState),
    /// It is finished, and the provider says otherwise.
    Disagrees,
    /// It is finished, and the provider's response neither confirms nor contradicts that.
    Unconfirmed,
}

impl Outcome {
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

    pub fn is_settled(self) -> bool {
        matches!(self, Self::Paid | Self::NotPaid)
    }

    /// Whether it is unfinished and took no money, as happens on any day.
    pub fn is_without_money(self) -> bool {
        matches!(
            self,
            Self::Open(PaymentState::Declined | PaymentState::Abandoned | PaymentState::NoCharge)
        )
    }

    /// Compares a record with its newest look-up.
    pub fn of(facts: &RecordFacts, context: &Context) -> Self {
        let detail = &facts.detail;
        if detail.record.status != RecordStatus::Done {
            return Self::Open(PaymentState::of(facts).unwrap_or(PaymentState::NotKnown));
        }
        let Some(evidence) = facts.newest_evidence() else {
            return Self::Unconfirmed;
        };
        if step_of(facts, context).step != Step::NothingToDo {
            return Self::Disagrees;
        }
        let charges = evidence.deciding_charges();
        let is_own = |charge: &Observed| charge.owner(detail) == ChargeOwner::ThisPayment;
        let is_charged = charges
            .iter()
            .any(|charge| charge.class == Class::Succeeded && is_own(charge));
        let holds_nothing = |charge: &&Observed| {
            matches!(charge.class, Class::Failed | Class::Reversed)
                || (!is_own(charge) && !charge.details.stored_by.is_empty())
        };
        let is_complete = matches!(
            evidence.outcome,
            LookupOutcome::NotFound {
                absence: Absence::Consistent,
                ..
            } | LookupOutcome::Found {
                unanswered: None,
                others: Absence::Consistent,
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
            evidence.order_search(),
            Some(OrderSearch::Incomplete { .. })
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
pub struct Affected {
    pub record: Record,
    pub names: PaymentNames,
    pub outcome: Outcome,
    /// Whether live reconciliation has found no money for it, so that it raises no alarm.
    pub is_set_aside: bool,
}

impl Affected {
    /// Whether it keeps the incident open. A checkout that was given up needs no action.
    pub fn is_open(&self) -> bool {
        !(self.outcome.is_settled() || (self.is_set_aside && self.outcome.is_without_money()))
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

/// The actions of one kind that one person made for one reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Work {
    /// The first of these actions.
    pub first: LogEntry,
    pub last_at: Instant,
    pub count: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub environment: String,
    pub ticket: Option<String>,
    /// The time range of the payments that the report covers.
    pub range: Window,
    pub made_at: Instant,
    /// The affected payments, oldest first.
    pub payments: Vec<Affected>,
    /// The changes from shortly before the incident until the end of the report.
    pub changes: Vec<ChangeEvent>,
    pub work: Vec<Work>,
    pub refunds: Vec<RefundOwed>,
    /// Problems other than those of `payments` and `refunds`. Any of them keeps the incident open.
    pub problems: Vec<String>,
    /// Findings of live reconciliation from before the incident. They do not keep it open.
    pub earlier: Vec<String>,
    /// What the report could not cover.
    pub limits: Vec<String>,
}

impl Report {
    /// Whether every affected payment was read back and agrees with the provider, and nothing is owed.
    pub fn is_closed(&self) -> bool {
        self.open().next().is_none() && self.refunds.is_empty() && self.problems.is_empty()
    }

    pub fn open(&self) -> impl Iterator<Item = &Affected> {
        self.payments.iter().filter(|one| one.is_open())
    }

    /// Returns the times at which the first and the last payment of the incident were created. A stray
    /// payment from hours before or after it is covered, and does not move them.
    pub fn incident(&self) -> Option<Window> {
        let times = |is_wanted: fn(&Affected) -> bool| -> Vec<Instant> {
            let wanted = self.payments.iter().filter(|one| is_wanted(one));
            wanted.map(|one| one.record.created_at).collect()
        };
        incident::period(
            times(|one| !one.outcome.is_without_money()),
            &times(|_| true),
        )
    }

    /// Returns the time at which the last affected payment was finished, once the incident is closed.
    pub fn closed_at(&self) -> Option<Instant> {
        let changed = self.payments.iter().map(|one| one.record.changed_at);
        let finished = self.work.iter().filter(|work| is_resume(&work.first));
        changed
            .chain(finished.map(|work| work.last_at))
            .max()
            .filter(|_| self.is_closed())
    }

    pub fn by_outcome(&self) -> BTreeMap<Outcome, Share> {
        let mut shares: BTreeMap<Outcome, Share> = BTreeMap::new();
        for one in &self.payments {
            shares.entry(one.outcome).or_default().add(&one.record);
        }
        shares
    }
}

/// Whether an entry of the audit log is an attempt to finish a payment or to let the service retry it.
pub fn is_resume(entry: &LogEntry) -> bool {
    ["adopt", "fail", "reverse", "not_charged", "hand_back"].contains(&entry.action.as_str())
}

/// Groups actions by person, kind, result, ticket and reason, in the order of their first occurrence.
pub fn work_of(actions: Vec<LogEntry>) -> Vec<Work> {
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
        let work = groups.entry(kind).or_insert(Work {
            first: entry,
            last_at: at,
            count: 0,
        });
        work.last_at = work.last_at.max(at);
        work.count += 1;
    }
    let mut work: Vec<Work> = groups.into_values().collect();
    work.sort_by_key(|one| one.first.id);
    work
}
