//! A line of a settlement report, in the same form for every provider.

use payments::money::Money;
use payments::time::Instant;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum LineKind {
    /// The line is money that a customer paid. Lines of this kind are compared with our payments.
    Charge,
    Refund,
    /// Money that the customer's bank took back.
    Chargeback,
    /// Money that the provider keeps.
    Fee,
    /// The line is a payout, a reserve or a currency conversion, and so concerns no customer.
    Other,
}

impl LineKind {
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The kind of a settlement line that covers only part of a charge: a capture, or a reversal of money that was never
/// received.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum PartialChargeKind {
    /// The line is one capture of an authorisation. A capture may be for less than the authorised amount, and there may
    /// be several.
    Capture,
    /// The settlement line reverses money that was never received, such as the uncaptured remainder of a hold or a
    /// debit that the bank returned.
    Undone,
}

impl PartialChargeKind {
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// A line's contribution to the batch in which it was paid out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PayoutContribution {
    /// The name of the batch or payout, as error messages show it.
    pub batch: String,
    /// The line's amount after fees. It is negative if the money leaves the payout batch.
    pub money: Money,
    pub side: LineRoleInPayoutBatch,
}

/// The role of a settlement line in its payout batch, which shows whether the report contains the whole batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineRoleInPayoutBatch {
    /// The line shows that the report contains its whole payout batch, including the payout itself.
    Whole,
    Payout,
    /// The line is one of the transactions that were paid out in the batch.
    Line,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    pub kind: LineKind,
    /// The provider's id of the charge.
    pub reference: Option<String>,
    /// Other ids that identify the same charge, assigned either by the provider or by us.
    pub aliases: Vec<String>,
    /// The order or invoice, as the provider stored it.
    pub order: Option<String>,
    /// The id of this line's own transaction, which identifies it in two overlapping reports.
    pub movement: Option<String>,
    /// Set if the settlement line is only a part of its charge, such as one of several captures.
    pub part: Option<PartialChargeKind>,
    /// The amount. It is negative if the money leaves the merchant.
    pub money: Money,
    /// The time, if the report gives one.
    pub at: Option<Instant>,
    /// The line's contribution to its payout, if the report names one.
    pub share: Option<PayoutContribution>,
}

impl Line {
    /// Creates a line with only a kind and an amount. A negative charge is money sent, and becomes
    /// `Other`.
    pub fn new(kind: LineKind, money: Money) -> Self {
        let kind = if kind == LineKind::Charge && money.minor < 0 {
            LineKind::Other
        } else {
            kind
        };
        Self {
            kind,
            reference: None,
            aliases: Vec::new(),
            order: None,
            movement: None,
            part: None,
            money,
            at: None,
            share: None,
        }
    }
}

/// The meaning of one row of a settlement report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ParsedReportRecord {
    Line(Line),
    /// A total that the report states for its lines.
    Total(Money),
    /// The number of lines that the report's footer states.
    Count(u64),
    /// The footer of a file.
    End,
    /// The row is a header, a footer or another row without a transaction.
    Nothing,
}
