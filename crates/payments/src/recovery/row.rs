//! The rows of the recovery table.

/// The situation that has decided a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumIter)]
pub enum TableRow {
    /// Another holder has the lease, or its worker may still write.
    Leased = 1,
    /// The record is done, and its balance is not clear.
    DoneButNotClear = 2,
    Done = 3,
    OrderPaidByAnother = 4,
    NoFreshLookup = 5,
    ProviderUnreachable = 6,
    /// The charge has another mode or amount, or was refunded or disputed.
    ChargeDiffers = 7,
    /// The order has a second charge, or one that cannot be adopted.
    OtherCharge = 8,
    /// One charge has succeeded, but another is not final or the order is not known.
    PaidWithDoubt = 9,
    Paid = 10,
    /// Only the customer can finish the attempt, or a hold is about to lapse.
    NeedsAction = 11,
    NotFinal = 12,
    Declined = 13,
    /// The provider does not show a charge that our rows or an earlier lookup know.
    KnownChargeMissing = 14,
    AbsenceUnproven = 15,
    /// There is no charge, and the provider still remembers the key.
    KeyRemembered = 16,
    /// There is no charge, and the provider does not say how long it remembers a key.
    NoKeyGuarantee = 17,
    NotCharged = 18,
}

impl TableRow {
    /// Returns the number by which the manual and the JSON of `show` name the row. Released numbers never change.
    #[expect(
        clippy::as_conversions,
        reason = "there is no other way to read a discriminant"
    )]
    pub fn number(self) -> u8 {
        self as u8
    }

    /// Returns the numbers of all rows.
    pub fn numbers() -> impl Iterator<Item = u8> {
        <Self as strum::IntoEnumIterator>::iter().map(Self::number)
    }

    /// Whether our database alone decides this row, whatever the provider would report.
    pub fn needs_no_lookup(self) -> bool {
        matches!(self, Self::Leased | Self::DoneButNotClear | Self::Done)
    }
}
