//! Navigation: screens, record pages and their history.

use crate::world::open_payments::OverviewPaymentGroup;
use payments::ids::RecordId;

/// A screen, by the digit that opens it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ScreenId(pub char);

/// The screens that other screens link to.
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
    /// The rows that match this filter.
    Filter(String),
}

/// The page that is shown below any dialog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    Screen(ScreenId),
    /// One record, opened from a screen.
    Record(RecordId, ScreenId),
    /// The page that answers whether a record's customer was charged twice, and the screen from which it was opened.
    Ticket(RecordId, ScreenId),
}

impl Place {
    /// The record that is open.
    pub fn open_record_id(&self) -> Option<&RecordId> {
        match self {
            Self::Record(id, _) | Self::Ticket(id, _) => Some(id),
            Self::Screen(_) => None,
        }
    }

    /// Whether typed or pasted text goes to the support search box on this page.
    pub fn takes_search_text(&self) -> bool {
        matches!(
            self,
            Self::Screen(ScreenId::SUPPORT_TICKET) | Self::Ticket(..)
        )
    }

    /// The screen that is shown, or that the shown record was opened from.
    pub fn screen(&self) -> ScreenId {
        match self {
            Self::Screen(id) | Self::Record(_, id) | Self::Ticket(_, id) => *id,
        }
    }
}

/// The pages that were visited before and after the current one, for going back and forward.
#[derive(Debug, Default)]
pub struct NavigationHistory {
    /// The pages that were visited earlier, the latest last.
    pub back: Vec<Place>,
    /// The pages that the forward key `]` goes to, the next one last.
    pub forward: Vec<Place>,
}

/// The format in which times are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeFormat {
    Ages,
    /// Times are shown in UTC.
    Utc,
}

impl TimeFormat {
    /// Returns the other time format.
    #[must_use]
    pub fn toggled(self) -> Self {
        match self {
            Self::Ages => Self::Utc,
            Self::Utc => Self::Ages,
        }
    }
}
