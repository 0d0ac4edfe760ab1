//! Navigation: screens, record pages and their history.

use crate::world::open_payments::Selection;
use payments::ids::RecordId;

/// A screen, by the digit that opens it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ScreenId(pub char);

/// The screens that other screens link to.
impl ScreenId {
    pub const OVERVIEW: Self = Self('1');
    pub const STUCK: Self = Self('2');
    pub const UNKNOWN: Self = Self('3');
    pub const CONFLICTS: Self = Self('4');
    pub const RULES: Self = Self('5');
    pub const SETTLEMENT: Self = Self('6');
    pub const TICKET: Self = Self('7');
    pub const LOG: Self = Self('8');
}

/// The part of a screen that is to be shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Focus {
    Whole,
    Payments(Selection),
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
    /// The answer to a customer's question about a record, opened from a screen.
    Ticket(RecordId, ScreenId),
}

impl Place {
    /// The record that is open.
    pub fn record(&self) -> Option<&RecordId> {
        match self {
            Self::Record(id, _) | Self::Ticket(id, _) => Some(id),
            Self::Screen(_) => None,
        }
    }

    /// Whether typed or pasted text goes to the find box here.
    pub fn takes_search_text(&self) -> bool {
        matches!(self, Self::Screen(ScreenId::TICKET) | Self::Ticket(..))
    }

    /// The screen that is shown, or that the shown record was opened from.
    pub fn screen(&self) -> ScreenId {
        match self {
            Self::Screen(id) | Self::Record(_, id) | Self::Ticket(_, id) => *id,
        }
    }
}

/// Places before and after the current one.
#[derive(Debug, Default)]
pub struct Past {
    /// Earlier places, the latest last.
    pub back: Vec<Place>,
    /// The places that `]` goes to, the next one last.
    pub forward: Vec<Place>,
}

/// The format in which times are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeFormat {
    Ages,
    /// As UTC.
    Utc,
}

impl TimeFormat {
    /// Returns the other one.
    #[must_use]
    pub fn other(self) -> Self {
        match self {
            Self::Ages => Self::Utc,
            Self::Utc => Self::Ages,
        }
    }
}
