//! Stops a run whose resends or retries have no effect. Only the service can finish those payments.

/// The run stops when this many steps in a row have had no effect.
pub const MAX_WITHOUT_EFFECT: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trial {
    /// No step of this run has had an effect.
    Untried,
    Working {
        without_effect: usize,
    },
}

/// What a run says when it stops.
pub(super) struct StopMessages {
    pub after_first: &'static str,
    pub after_several: &'static str,
}

impl Trial {
    pub fn note_effect(&mut self) {
        *self = Self::Working { without_effect: 0 };
    }

    /// Counts a step without effect, and returns why the run has to stop, if it does.
    pub fn note_no_effect(&mut self, messages: &StopMessages) -> Option<&'static str> {
        let Self::Working { without_effect } = self else {
            return Some(messages.after_first);
        };
        *without_effect += 1;
        (*without_effect >= MAX_WITHOUT_EFFECT).then_some(messages.after_several)
    }
}
