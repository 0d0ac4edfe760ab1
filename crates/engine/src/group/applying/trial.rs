//! Stops a run whose resends or retries have no effect. Only the service can finish those payments.

/// The run stops when this many steps in a row have had no effect.
pub const MAX_WITHOUT_EFFECT: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trial {
    /// No step of this run has ended yet.
    Untried,
    Working {
        without_effect: usize,
    },
}

impl Trial {
    pub fn note_effect(&mut self) {
        *self = Self::Working { without_effect: 0 };
    }

    /// Counts a step without effect, and returns how many in a row have had none.
    pub fn count_miss(&mut self) -> usize {
        let without_effect = match *self {
            Self::Untried => 1,
            Self::Working { without_effect } => without_effect + 1,
        };
        *self = Self::Working { without_effect };
        without_effect
    }
}
