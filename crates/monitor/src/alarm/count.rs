//! The number with which the summary of an alarm begins.

use std::fmt;

use payments::money::ExactOrCappedCount;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ShownCount {
    Counted(ExactOrCappedCount),
    /// The count is not known, but this many rows were seen.
    AtLeast(u64),
}

impl ShownCount {
    pub(super) fn lower_bound(self) -> u64 {
        match self {
            Self::Counted(count) => count.lower_bound(),
            Self::AtLeast(count) => count,
        }
    }

    pub(super) fn plural_ending(self) -> &'static str {
        if self == Self::Counted(ExactOrCappedCount::Exactly(1)) {
            ""
        } else {
            "s"
        }
    }
}

impl fmt::Display for ShownCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Counted(count) => count.fmt(f),
            Self::AtLeast(count) => write!(f, "{count}+"),
        }
    }
}
