//! What a provider can show to live reconciliation, and what a comparison therefore leaves out.

use serde::{Deserialize, Serialize};

use payments::time::{Instant, Seconds, format_duration_for_prose, format_timestamp};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListingCapabilities {
    /// The properties of the provider's list of charges by time, if it has such a list.
    pub list: Option<ChargeListProperties>,
    /// Whether the provider can list refunds and disputes by the time at which they happened.
    pub lists_changes: bool,
    /// How long a new charge may take to appear in a provider lookup.
    pub settle: Seconds,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChargeListProperties {
    /// The delay with which every charge appears in the provider's list. Charges that are younger than this delay are
    /// not requested.
    pub lag: Seconds,
    /// How long a charge may take to appear in a list that is not strongly consistent.
    pub index_delay: Seconds,
    /// How far back the provider's list of charges may be read, if that is limited.
    pub history: Option<Seconds>,
    pub items: ChargeListDetailLevel,
    pub selected_by: ChargeListTimeField,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChargeListDetailLevel {
    Whole,
    /// The charges in the provider's list lack ids, refunds or disputes, so each charge is fetched by its id before it
    /// is reported as a mismatch.
    Abridged,
}

/// The timestamp of a charge that decides in which period the provider lists it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChargeListTimeField {
    Creation,
    LastUpdate,
}

impl ChargeListProperties {
    /// Returns the longest time that a charge can take to appear in the list.
    pub fn longest_listing_delay(self) -> Seconds {
        self.lag.max(self.index_delay)
    }
}

impl ListingCapabilities {
    pub fn charge_list_visibility_delay(self) -> Seconds {
        self.list.map_or(Seconds(0), |list| list.lag)
    }

    pub(super) fn lists_partial_charge_data(self) -> bool {
        self.list
            .is_some_and(|list| list.items == ChargeListDetailLevel::Abridged)
    }

    pub(super) fn lists_by_update_time(self) -> bool {
        self.list
            .is_some_and(|list| list.selected_by == ChargeListTimeField::LastUpdate)
    }
}

/// A limitation of live reconciliation: something that stays unchecked even after the comparison with the provider is
/// complete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ReconciliationBlindSpot {
    NewestCharges { since: Instant, lag: Seconds },
    LateChanges,
    NoList,
    UnknownRows { count: usize },
    RefusedList { name: String },
    JustPaid { count: usize },
    QuietAccounts { count: usize, since: Instant },
}

impl ReconciliationBlindSpot {
    pub fn describe(&self) -> String {
        match self {
            Self::NewestCharges { since, lag } => format!(
                "charges since {} (the list is {} behind)",
                format_timestamp(*since),
                format_duration_for_prose(*lag)
            ),
            Self::NoList => "charges that no payment names, and the newest changes of paid \
                             payments (there is no list by time)"
                .to_owned(),
            Self::UnknownRows { count } => {
                format!("unpaid payments that the provider cannot tell about ({count})")
            }
            Self::JustPaid { count } => {
                format!("pending charges that are now paid and may still be recorded ({count})")
            }
            Self::QuietAccounts { count, since } => format!(
                "charges since {} on accounts that wait for their turn ({count})",
                format_timestamp(*since)
            ),
            Self::LateChanges => "refunds and disputes of older payments".to_owned(),
            Self::RefusedList { name } => {
                format!("late {name} (the provider does not list them by time)")
            }
        }
    }
}
