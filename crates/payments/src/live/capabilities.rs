//! What a provider can show to live reconciliation, and what a comparison therefore leaves out.

use serde::{Deserialize, Serialize};

use crate::time::{Instant, Seconds, spoken, stamp};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capabilities {
    /// The list of charges by time, if the provider has one.
    pub list: Option<ListTerms>,
    /// Whether refunds and disputes are listed by their own time.
    pub lists_changes: bool,
    /// How long a charge may take to appear in a look-up.
    pub settle: Seconds,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListTerms {
    /// How far the list is always behind. Its newer part is not asked for.
    pub lag: Seconds,
    /// How long a charge may take to appear in a list that is not strongly consistent.
    pub index_delay: Seconds,
    /// How far back the list may be read, if that is limited.
    pub history: Option<Seconds>,
    pub items: ListItems,
    pub selected_by: SelectedBy,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListItems {
    Whole,
    /// The items lack ids, refunds or disputes, so a charge is read by its id before it becomes a finding.
    Abridged,
}

/// The time of a charge that decides in which period it is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SelectedBy {
    Creation,
    LastUpdate,
}

impl ListTerms {
    /// Returns the age from which every charge is in the list.
    pub fn longest_delay(self) -> Seconds {
        self.lag.max(self.index_delay)
    }
}

impl Capabilities {
    pub(super) fn lag(self) -> Seconds {
        self.list.map_or(Seconds(0), |list| list.lag)
    }

    pub(super) fn is_abridged(self) -> bool {
        self.list
            .is_some_and(|list| list.items == ListItems::Abridged)
    }

    pub(super) fn selects_by_update(self) -> bool {
        self.list
            .is_some_and(|list| list.selected_by == SelectedBy::LastUpdate)
    }
}

/// Something that a complete comparison does not cover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Gap {
    NewestCharges { since: Instant, lag: Seconds },
    LateChanges,
    NoList,
    UnknownRows { count: usize },
    RefusedList { name: String },
}

impl Gap {
    pub fn describe(&self) -> String {
        match self {
            Self::NewestCharges { since, lag } => format!(
                "charges since {} (the list is {} behind)",
                stamp(*since),
                spoken(*lag)
            ),
            Self::NoList => "charges that no payment names, and the newest changes of paid \
                             payments (there is no list by time)"
                .to_owned(),
            Self::UnknownRows { count } => {
                format!("unpaid payments that the provider cannot tell about ({count})")
            }
            Self::LateChanges => "refunds and disputes of older payments".to_owned(),
            Self::RefusedList { name } => {
                format!("late {name} (their list cannot be read; check the key's permissions)")
            }
        }
    }
}
