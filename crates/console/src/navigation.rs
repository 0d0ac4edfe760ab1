//! Navigation: screens, the pages of purchases and their history.

use crate::data::incident::OverviewPaymentGroup;
use payments::ids::RecordId;

/// Identifies a screen by the digit key that opens it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ScreenId(pub char);

/// The ids of the screens that other screens link to.
impl ScreenId {
    pub const OVERVIEW: Self = Self('1');
    pub const STUCK_PAYMENTS: Self = Self('2');
    pub const UNKNOWN_OUTCOME: Self = Self('3');
    pub const KEY_CONFLICTS: Self = Self('4');
    pub const RULES: Self = Self('5');
    pub const SETTLEMENT: Self = Self('6');
    pub const SUPPORT_TICKET: Self = Self('7');
    pub const AUDIT_LOG: Self = Self('8');
}

/// The part of a screen that is to be shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScreenFocusTarget {
    Whole,
    Payments(OverviewPaymentGroup),
    Rule(String),
    Record(RecordId),
    /// The screen is to show the rows that match this filter text.
    Filter(String),
}

/// The page that the console currently shows. An open dialog is drawn on top of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsolePage {
    Screen(ScreenId),
    /// The page of this payment's purchase, with the screen from which it was opened.
    Purchase(RecordId, ScreenId),
}

impl ConsolePage {
    /// The record that is open.
    pub fn id_of_open_record(&self) -> Option<&RecordId> {
        match self {
            Self::Purchase(id, _) => Some(id),
            Self::Screen(_) => None,
        }
    }

    /// Whether typed or pasted text goes to the support search box on this page.
    pub fn has_support_search_box(&self) -> bool {
        matches!(
            self,
            Self::Screen(ScreenId::SUPPORT_TICKET | ScreenId::OVERVIEW) | Self::Purchase(..)
        )
    }

    /// Returns the screen that is shown, or the screen from which the shown record was opened.
    pub fn underlying_screen_id(&self) -> ScreenId {
        match self {
            Self::Screen(id) | Self::Purchase(_, id) => *id,
        }
    }
}

/// The pages that were visited before and after the current one, for going back and forward.
#[derive(Debug, Default)]
pub struct NavigationHistory {
    /// The pages that were visited earlier, the latest last.
    pub back: Vec<ConsolePage>,
    /// The pages that the forward key `]` goes to, the next one last.
    pub forward: Vec<ConsolePage>,
}

/// The format in which times are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeDisplayMode {
    Ages,
    /// Times are shown in UTC.
    Utc,
}

impl TimeDisplayMode {
    /// Returns the other time format.
    #[must_use]
    pub(crate) fn toggled(self) -> Self {
        match self {
            Self::Ages => Self::Utc,
            Self::Utc => Self::Ages,
        }
    }
}
