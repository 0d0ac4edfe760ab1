//! The facts of an incident report: which payments were affected, how each ended, and who did what.

mod closing;
mod fates;
mod incident;
mod seen_causes;
mod summary;

use std::collections::{BTreeMap, BTreeSet};

use guard::log::LogEntry;
use guard::standing::Standing;
use payments::balance::{Balance, State};
use payments::finding::FindingKind;
use payments::ids::{ProviderRef, RecordId};
use payments::money::{Money, Totals};
use payments::names::PaymentDisplayInfo;
use payments::query::TimeWindow;
use payments::record::{Record, RecordStatus};
use payments::resume::ResumeKind;
use payments::terms::OrderPaymentModel;
use payments::time::{Instant, Seconds};
use reconcile::ReconciliationFinding;
use reconcile::rule::LOOK_ALIKE_RULE_ID;

use crate::alarm::{Alarm, RecoveringRate};
use crate::cause::{Cause, RecordsWithSameCause, group_records_by_cause};
use crate::incident::{Purchases, Risk, Subject};
use crate::snapshot::{ChangeEvent, Snapshot};
use payments::balance::PaymentState;

pub use closing::GivenPeriod;
pub use fates::AffectedPurchase;
pub use incident::widen_period_by_margin;
pub use seen_causes::SeenCauses;
pub use summary::IncidentSummary;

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
            Self::Open(PaymentState::InCheckout | PaymentState::Abandoned) => "open_abandoned",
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

    /// Returns true if the payment is unfinished and took no money, which also happens on days without an incident.
    pub(crate) fn is_open_and_uncharged(self) -> bool {
        matches!(self, Self::Open(state) if state.is_unpaid())
    }

    /// Words the balance of a payment, which is `None` if the payment could not be looked up.
    pub fn from_balance(record: &Record, balance: Option<&Balance>) -> Self {
        /// The payment that was looked up is the first row of its balance.
        const OWN_ROW: Option<usize> = Some(0);

        if record.status != RecordStatus::Done {
            return Self::Open(balance.map_or(PaymentState::NotKnown, PaymentState::from_balance));
        }
        let Some(balance) = balance else {
            return Self::Unconfirmed;
        };
        let own = || balance.counted().filter(|entry| entry.row == OWN_ROW);
        let has_only_its_booked_charge = || {
            let mut holding = own().filter(|entry| entry.charge.holds_money());
            holding
                .next()
                .is_some_and(|entry| entry.booked_by == OWN_ROW)
                && holding.next().is_none()
        };
        let lacks_its_order = (balance.discrepancies.iter())
            .any(|found| found.kind == FindingKind::NoOrder && found.row == OWN_ROW);
        match balance.state {
            State::NotKnown => Self::Unconfirmed,
            State::Clear(_) | State::NotFinal | State::Stuck => {
                if own().any(|entry| entry.charge.may_still_take_money())
                    || balance.has_unconfirmed_amount()
                {
                    Self::Unconfirmed
                } else if own().any(|entry| entry.charge.holds_money()) {
                    Self::Paid
                } else {
                    Self::NotPaid
                }
            }
            // The refund that is owed keeps the incident open.
            State::ChargedTwice
                if !balance.refunds_owed().is_empty()
                    && has_only_its_booked_charge()
                    && !lacks_its_order =>
            {
                Self::Paid
            }
            State::Disputed
            | State::NotCollected
            | State::OtherAmount
            | State::ChargedTwice
            | State::RefundNotSent
            | State::NotRecorded
            | State::NoOrder
            | State::RefundedStillOpen
            | State::RefundNotBooked
            | State::HoldLeftBehind => Self::Disagrees,
        }
    }
}

/// Why the report has a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListedAs {
    /// It was open or had a finding, or an operator has worked on it.
    Affected,
    /// Its payer had paid the same amount shortly before, so that a person has to ask if both were wanted.
    LookAlike,
    /// Its order has several paid rows, and no provider can say what was charged.
    PaidTwice,
    /// Its double charge had been refunded before any check saw it.
    RefundedDouble,
    /// It was declined and raised no alarm, and a plan has marked it as failed along with the others.
    DeclinedAndMarkedFailed,
}

impl ListedAs {
    /// Returns how the payments that violate a rule are listed, if they are.
    pub fn for_rule(id: &str) -> Option<Self> {
        match id {
            LOOK_ALIKE_RULE_ID => Some(Self::LookAlike),
            "I1" => Some(Self::PaidTwice),
            _ => None,
        }
    }

    fn violates_rule(self) -> bool {
        matches!(self, Self::LookAlike | Self::PaidTwice)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AffectedPayment {
    pub record: Record,
    /// It is `None` if the payment could not be looked up.
    pub standing: Option<Standing>,
    pub names: PaymentDisplayInfo,
    pub outcome: AffectedPaymentOutcome,
    /// The state of the payment's purchase.
    pub state: State,
    /// What ends that state, in the imperative.
    pub next: Option<String>,
    /// The action of the audit log with which an operator last resumed the payment.
    pub resumed_with: Option<ResumeKind>,
    /// What the provider keeps for the payment's purchase.
    pub kept: Totals,
    pub risk: Risk,
    /// Whether it has a step that the team has set up, so that even an unpaid checkout keeps the incident open.
    pub is_to_be_ended: bool,
    /// Whether a person has acknowledged every finding about the payment's purchase.
    pub is_acknowledged: bool,
    pub listed_as: ListedAs,
}

impl AffectedPayment {
    /// A refunded payment without a record has a finding, but it blocks nobody and puts no money at risk.
    fn may_be_stuck(&self) -> bool {
        let is_refunded = self.outcome == AffectedPaymentOutcome::Open(PaymentState::Refunded);
        self.risk == Risk::AtRisk && !(is_refunded && self.record.id.is_keyless_payment())
    }

    /// Whether the incident cannot end because of this payment. An unfinished payment counts for as long as it raises
    /// an alarm in `check`, or can be ended. Otherwise only a lookup that shows wrong money counts, which may be newer
    /// than the comparison.
    pub fn keeps_incident_open(&self) -> bool {
        if self.record.status == RecordStatus::Done {
            return self.listed_as.violates_rule()
                || (self.outcome == AffectedPaymentOutcome::Disagrees && !self.is_acknowledged);
        }
        if self.risk == Risk::AtRisk {
            return true;
        }
        !self.is_acknowledged && (self.is_to_be_ended || !self.outcome.is_open_and_uncharged())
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

/// A duplicate charge whose refund has been made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundedCharge {
    pub id: RecordId,
    pub charge: ProviderRef,
    pub money: Option<Money>,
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
    pub given: GivenPeriod,
    pub made_at: Instant,
    /// The affected payments, oldest first.
    pub payments: Vec<AffectedPayment>,
    /// The causes that have evidence, the most frequent first.
    pub causes: Vec<RecordsWithSameCause>,
    /// The deploys and other change events from shortly before the incident until the end of the report.
    pub changes: Vec<ChangeEvent>,
    /// Whether a source of change events could be read. If not, `limits` says why.
    pub are_changes_known: bool,
    pub work: Vec<OperatorActionGroup>,
    pub refunds: Vec<RefundOwed>,
    pub refunded: Vec<RefundedCharge>,
    /// The problems that are not already listed in the fields `payments` and `refunds`. Any such problem keeps the
    /// incident open.
    pub problems: Vec<String>,
    /// The violations that `payments` has too. Scripts read them among the problems.
    pub listed_violations: Vec<String>,
    /// What is open outside the period that the user gave. It does not keep the report open.
    pub outside: Vec<String>,
    /// The findings of the period that a person has acknowledged. They do not keep the incident open.
    pub acknowledged: Vec<ReconciliationFinding>,
    /// Descriptions of what the incident report could not cover.
    pub limits: Vec<String>,
    /// A line for each payment that was finished on a person's statement.
    pub statements: Vec<String>,
    /// The purchases that have an open finding, whatever their time.
    pub open_purchases: BTreeMap<Subject, Purchases>,
    pub order_model: OrderPaymentModel,
    /// The alarms that are still on, and that no payment of the report stands for.
    pub alarms: Vec<Alarm>,
    /// The rates among the alarms that are only falling back after the incident. They do not keep it open.
    pub recovering: Vec<RecoveringRate>,
    /// The alarms that the console has shown, and that have ended since.
    pub ended_alarms: Vec<Alarm>,
}

impl IncidentReport {
    pub fn new(environment: String, range: TimeWindow, made_at: Instant) -> Self {
        Self {
            environment,
            ticket: None,
            range,
            given: GivenPeriod::default(),
            made_at,
            payments: Vec::new(),
            causes: Vec::new(),
            changes: Vec::new(),
            are_changes_known: true,
            work: Vec::new(),
            refunds: Vec::new(),
            refunded: Vec::new(),
            problems: Vec::new(),
            listed_violations: Vec::new(),
            outside: Vec::new(),
            acknowledged: Vec::new(),
            limits: Vec::new(),
            statements: Vec::new(),
            open_purchases: BTreeMap::new(),
            order_model: OrderPaymentModel::default(),
            alarms: Vec::new(),
            recovering: Vec::new(),
            ended_alarms: Vec::new(),
        }
    }

    /// Whether nothing is open, once [`Self::add_open_items`] has added the alarms of `check`.
    pub fn is_closed(&self) -> bool {
        self.open_payments().next().is_none() && self.refunds.is_empty() && self.problems.is_empty()
    }

    pub fn has_refunded_double(&self, payment: &AffectedPayment) -> bool {
        self.refunded
            .iter()
            .any(|refund| refund.id == payment.record.id)
    }

    pub fn open_payments(&self) -> impl Iterator<Item = &AffectedPayment> {
        self.payments
            .iter()
            .filter(|payment| payment.keeps_incident_open())
    }

    /// Returns the times at which the first and the last payment of the incident were created. A stray payment from
    /// hours before or after the incident is included in the report, but does not affect these times. They are
    /// a guess that describes the incident, and never decide whether it is closed.
    pub fn incident_period(&self) -> Option<TimeWindow> {
        let times = |is_wanted: fn(&AffectedPayment) -> bool| -> Vec<Instant> {
            let wanted = self.payments.iter().filter(|payment| is_wanted(payment));
            wanted.map(|payment| payment.record.created_at).collect()
        };
        incident::find_incident_period(
            times(|payment| !payment.outcome.is_open_and_uncharged()),
            &times(|_| true),
        )
    }

    /// Returns when the incident began: with its first payment, or without one with the oldest case of an alarm.
    pub fn began_at(&self) -> Option<Instant> {
        if let Some(period) = self.incident_period() {
            return Some(period.from);
        }
        let starts = self.all_alarms().filter_map(|alarm| {
            // The start of a high rate is known only to the minute.
            let margin = Seconds(if alarm.error_status().is_some() {
                60
            } else {
                1
            });
            Some(margin.after(alarm.since?))
        });
        starts.min()
    }

    fn all_alarms(&self) -> impl Iterator<Item = &Alarm> {
        self.alarms.iter().chain(&self.ended_alarms)
    }

    /// Returns the time at which the last affected payment was finished, once the incident is closed.
    pub fn closed_at(&self) -> Option<Instant> {
        if !self.is_closed() {
            return None;
        }
        let changed = self
            .payments
            .iter()
            .map(|payment| payment.record.changed_at);
        let finished = self
            .work
            .iter()
            .filter(|work| is_resume_attempt(&work.first));
        changed.chain(finished.map(|work| work.last_at)).max()
    }

    /// Counts the customers of the affected payments, as far as the mapping names them.
    pub fn customer_count(&self) -> usize {
        let customers = (self.payments.iter())
            .filter_map(|payment| Some(payment.names.customer_email_or_id()?.to_lowercase()));
        customers.collect::<BTreeSet<_>>().len()
    }

    /// Finds the causes of the stuck payments, as the console does. A finished one no longer shows which worker had left it.
    pub fn find_causes(&mut self, snapshot: &Snapshot) {
        let stuck = self
            .payments
            .iter()
            .filter(|payment| payment.may_be_stuck());
        let unfinished: Vec<&Record> = stuck
            .map(|payment| &payment.record)
            .filter(|record| record.status != RecordStatus::Done && record.id.as_charge().is_none())
            .collect();
        self.causes = group_records_by_cause(snapshot, &unfinished);
    }

    /// Adds the cause of those finished payments whose webhook was seen to be undelivered.
    pub fn add_missed_webhooks(&mut self, missed: &BTreeSet<&RecordId>) {
        let records = self
            .payments
            .iter()
            .map(|payment| &payment.record)
            .filter(|record| record.status == RecordStatus::Done && missed.contains(&record.id));
        let cause = Cause::UndeliveredWebhook("Stripe had not delivered the webhook".to_owned());
        self.causes.extend(RecordsWithSameCause::new(
            cause,
            &records.collect::<Vec<_>>(),
            self.made_at,
        ));
    }

    /// Returns the number of payments with each outcome, and their money.
    pub fn totals_by_outcome(&self) -> BTreeMap<AffectedPaymentOutcome, (usize, Totals)> {
        let mut shares: BTreeMap<_, (usize, Totals)> = BTreeMap::new();
        for payment in &self.payments {
            let (count, money) = shares.entry(payment.outcome).or_default();
            *count += 1;
            money.add_if_known(payment.record.money.as_ref());
        }
        shares
    }
}

/// Whether an entry of the audit log is an attempt to finish a payment or to let the service retry it.
pub fn is_resume_attempt(entry: &LogEntry) -> bool {
    entry.action.parse::<ResumeKind>().is_ok()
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
    work.sort_by_key(|work| work.first.id);
    work
}
