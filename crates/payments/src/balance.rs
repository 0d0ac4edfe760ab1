//! The balance of a purchase: the one place where its money is judged.
//!
//! [`Purchase::judge`] settles whose each charge is, and then compares what is due, booked and kept. Findings,
//! tickets, the Overview, plans and reports get their input from [`Purchase::new`], and only format the result.
//! Nothing changes a [`Balance`] afterwards, so doubts about the evidence are part of the input.

mod charge_owner;
mod count;
mod discrepancy;
mod doubts;
mod holds;
mod keep;
mod limits;
mod look_alike;
mod method;
mod open_ends;
mod open_payment;
mod operation;
mod other_records;
mod owner;
mod pairing;
mod purchase;
mod refund_obstacle;
mod refunded_doubles;
mod refunds;
mod relation;
mod repeat;
mod rows;
mod state;
mod stored;
mod sums;
mod total;
mod undecided;

pub use charge_owner::ChargeOwner;
pub use count::Charged;
pub use discrepancy::Discrepancy;
pub use limits::{
    CHECKOUT_ABANDONED_AFTER, HOLD_EXPIRY_WARNING, MAX_PROVIDER_CLOCK_SKEW, ORDER_UPDATE_GRACE,
    REFUND_SENDING_GRACE,
};
pub use look_alike::{LOOK_ALIKE_WITHIN, PAYER_HISTORY, look_alikes};
pub use method::is_offline_payment_method;
pub use open_ends::OpenEnd;
pub use open_payment::PaymentState;
pub use owner::{Owner, Tie};
pub use purchase::{
    Basis, Coverage, Doubt, DoubtKind, PaymentsPerOrder, Purchase, RecordState, Row, RowReading,
    RowSource, ShortPayment, Terms, UnpaidAttemptState,
};
pub use refund_obstacle::RefundObstacle;
pub use state::State;
pub use stored::{ReadCharges, ReadRow};
pub use total::TotalFit;

use crate::evidence::ObservedCharge;
use crate::finding::FindingKind;
use crate::money::{Money, Totals};
use crate::record::Choice;
use crate::time::Instant;

/// A charge, and its place in the purchase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Its position among the entries, which is that of the charge in the input.
    pub index: usize,
    pub charge: ObservedCharge,
    pub owner: Owner,
    /// The index of the row that the charge was made for: its owner, or else the only row that it can belong to.
    pub row: Option<usize>,
    /// The index of the paid or refunded row that accounts for the charge.
    pub booked_by: Option<usize>,
    pub role: Role,
}

/// What a charge is to its purchase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The charge holds no money, or is not this purchase's.
    None,
    /// The charge pays the purchase, alone or as one of its parts.
    Pays,
    /// The purchase is paid without this charge.
    Extra,
    /// A small charge that tested the card.
    Verification,
    /// No id ties the charge to anybody, and nothing rules out that it paid this purchase.
    Possible,
}

/// The result of judging a purchase. Indexes refer to `rows` and `entries`, which keep the order of the purchase.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Balance {
    pub state: State,
    pub charged: Charged,
    pub rows: Vec<Row>,
    pub entries: Vec<Entry>,
    pub total: Option<Money>,
    /// The order's total or else the paying rows' amounts, less booked refunds, and nothing for a cancelled order.
    pub due: Totals,
    /// The paid rows less booked refunds. A refund that the shop cannot book counts as booked.
    pub booked: Totals,
    /// What the provider captured, less refunds and lost disputes.
    pub kept: Totals,
    /// Where the rows and the charges differ, the most urgent first.
    pub discrepancies: Vec<Discrepancy>,
    /// What may still change without anybody's help.
    pub open_ends: Vec<OpenEnd>,
    /// What rules out a further charge, unless a doubt says otherwise.
    pub basis: Option<Basis>,
    /// The doubts that were passed in, and those that the rows and charges raise.
    pub doubts: Vec<Doubt>,
    /// The reason why a person has to decide which charge to refund.
    pub refund_obstacle: Option<RefundObstacle>,
    /// Whether a person has acknowledged money that the purchase still holds.
    pub is_acknowledged: bool,
    /// Whether our database shows a refund that the provider lacks.
    pub has_unsent_refund: bool,
    /// Whether our database has neither a row nor an order for the charges.
    pub is_unknown_to_database: bool,
}

/// An extra charge, and the money that it still holds.
#[derive(Debug)]
pub struct OwedRefund<'a> {
    pub charge: &'a ObservedCharge,
    pub money: Money,
}

impl<'a> OwedRefund<'a> {
    fn for_entry(entry: &'a Entry) -> Option<Self> {
        Some(Self {
            charge: &entry.charge,
            money: entry.charge.kept()?,
        })
    }
}

impl Purchase {
    /// Judges the purchase at the time `now`. Without a time, no grace period applies and no checkout is abandoned.
    pub fn judge(self, now: Option<Instant>) -> Balance {
        let mut entries = pairing::pair_charges_with_rows(&self);
        let count = count::count_charges(&self, &entries);
        let possible = pairing::possible_charges(&self, &entries);
        for entry in &mut entries {
            if possible.contains(&entry.index) {
                entry.role = Role::Possible;
            } else if let Some(role) = count.roles.get(&entry.index) {
                entry.role = *role;
            }
        }
        let ledger = Ledger {
            purchase: &self,
            entries: &entries,
            now,
        };
        let mut doubts = ledger.doubts();
        let mut discrepancies = ledger.discrepancies(&count, &doubts);
        doubts.extend(ledger.withhold_undecided(&mut discrepancies));
        let open_ends = ledger.open_ends();
        let refund_obstacle = ledger.refund_obstacle(&count, &doubts);
        let state = ledger.state(&discrepancies, &open_ends, &doubts);
        let (due, booked, kept) = (ledger.due(), ledger.booked(), ledger.kept());
        Balance {
            state,
            is_acknowledged: ledger.is_acknowledged(),
            has_unsent_refund: ledger.has_unsent_refund(),
            is_unknown_to_database: self.is_unknown_to_database(),
            total: self.total,
            charged: count.charged,
            rows: self.rows,
            entries,
            due,
            booked,
            kept,
            discrepancies,
            open_ends,
            basis: self.coverage.basis,
            doubts,
            refund_obstacle,
        }
    }
}

impl Entry {
    pub fn is_counted(&self) -> bool {
        self.owner.is_counted()
    }
}

impl Balance {
    pub fn counted(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|entry| entry.is_counted())
    }

    /// Whether the provider shows that one of the charges took money, but not how much.
    pub fn has_unconfirmed_amount(&self) -> bool {
        self.counted()
            .any(|entry| entry.charge.details.lacks_amount && entry.charge.holds_money())
    }

    pub fn with_role(&self, role: Role) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.role == role)
    }

    /// Returns the charge that pays a purchase which was charged twice. If the purchase is paid in parts, it prefers
    /// the part that the extra charge repeats, which is that of the same operation.
    pub fn charge_to_keep(&self) -> Option<&Entry> {
        let row = self.with_role(Role::Extra).next()?.row;
        let operation = |row: Option<usize>| self.rows.get(row?)?.operation.as_ref();
        let paying = self.with_role(Role::Pays);
        paying.min_by_key(|entry| operation(entry.row) != operation(row))
    }

    /// Returns the charges to refund. There are none if a person has to decide.
    pub fn refunds_owed(&self) -> Vec<OwedRefund<'_>> {
        if self.refund_obstacle.is_some() {
            return Vec::new();
        }
        let extra = self.with_role(Role::Extra);
        extra.filter_map(OwedRefund::for_entry).collect()
    }

    /// Returns the charges to keep, if a refund is owed. Whoever passes that refund on has to store them.
    pub fn choices(&self, purchase: &str) -> Vec<Choice> {
        if self.refunds_owed().is_empty() {
            return Vec::new();
        }
        self.with_role(Role::Pays)
            .map(|entry| Choice {
                purchase: purchase.to_owned(),
                keep: entry.charge.provider_ref.clone(),
            })
            .collect()
    }

    /// Returns the money that the extra charges still hold.
    pub fn overcharged(&self) -> Totals {
        let extra = self.with_role(Role::Extra);
        extra.filter_map(|entry| entry.charge.kept()).collect()
    }

    /// Returns the money of the finding "charged twice", which is the amount that lists show for such a purchase.
    pub fn too_much(&self) -> Option<Money> {
        self.discrepancies
            .iter()
            .filter(|found| found.kind == FindingKind::ChargedTwice)
            .filter_map(|found| found.money.clone())
            .reduce(|sum, more| sum.checked_add(&more).unwrap_or(sum))
    }

    /// Whether the first row stands for a charge without a row, which has been refunded and so needs nothing.
    pub fn is_refunded_charge_alone(&self) -> bool {
        self.rows
            .first()
            .is_some_and(|row| row.is_only_a_charge() && !row.is_open())
    }

    pub fn has(&self, kind: FindingKind) -> bool {
        self.discrepancies.iter().any(|found| found.kind == kind)
    }

    pub fn has_doubt(&self, kind: DoubtKind) -> bool {
        self.doubts.iter().any(|doubt| doubt.kind == kind)
    }
}

/// A purchase whose charges have their places. Each part of the judgement is one of its methods.
struct Ledger<'a> {
    purchase: &'a Purchase,
    entries: &'a [Entry],
    now: Option<Instant>,
}

impl<'a> Ledger<'a> {
    fn counted(&self) -> impl Iterator<Item = &'a Entry> + use<'a> {
        self.entries.iter().filter(|entry| entry.is_counted())
    }

    fn row(&self, index: Option<usize>) -> Option<&'a Row> {
        self.purchase.row(index)
    }

    fn has_paid_row(&self) -> bool {
        self.purchase.rows.iter().any(Row::was_paid)
    }

    fn paying(&self) -> impl Iterator<Item = &'a Entry> + use<'a> {
        self.counted().filter(|entry| entry.role == Role::Pays)
    }

    fn has_paying_charge(&self) -> bool {
        self.paying().next().is_some()
    }
}
