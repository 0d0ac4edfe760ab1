//! What a caller says about a lookup: how fresh it has to be, and what it is for.

use super::ask_provider::ReadAhead;
pub use crate::account::EvidenceFreshness;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LookupPurpose {
    Ordinary,
    /// A large plan, or its run. A paid charge may come from a list or a search that the payments share.
    LargePlan,
    /// Many stored lookups that a run will repeat before it writes: an approver's, or those of a plan with `--act`. They
    /// are fresh, but a search is enough.
    BeforeRun,
    /// An incident report. A search is enough for a charge that has had no refund or dispute since the index may lag.
    Report,
    /// Payments that the service finished, perhaps weeks ago. Once a paid charge is found, the weeks since are not
    /// listed, which a resume at the time would not have had to do either.
    Rehearsal,
    /// The payments' rows name another provider, and so does any account that they store.
    OtherProvider,
}

#[derive(Debug, Clone, Copy)]
pub struct LookupMode<'a> {
    pub(crate) freshness: EvidenceFreshness,
    pub(crate) purpose: LookupPurpose,
    /// The number of batches of the same plan that follow this one, and will use what it lists.
    pub(crate) later_batches: usize,
    /// What was read for this batch at each provider while earlier batches were written.
    pub(crate) ahead: &'a [ReadAhead],
}

impl LookupMode<'static> {
    pub const SAVED: Self = Self::new(EvidenceFreshness::Saved, LookupPurpose::Ordinary);
    pub const FRESH: Self = Self::new(EvidenceFreshness::Fresh, LookupPurpose::Ordinary);

    pub const fn new(freshness: EvidenceFreshness, purpose: LookupPurpose) -> Self {
        Self {
            freshness,
            purpose,
            later_batches: 0,
            ahead: &[],
        }
    }
}

impl LookupMode<'_> {
    /// Makes this the lookup of one batch of a plan, which has `later` more payments after it.
    pub(crate) fn for_batch(mut self, size: usize, later: usize) -> Self {
        self.later_batches = later.div_ceil(size.max(1));
        self
    }

    /// Whether a change may be made or approved on this lookup.
    pub(crate) fn is_fresh(self) -> bool {
        self.freshness == EvidenceFreshness::Fresh
    }

    pub(crate) fn is_for_large_plan(self) -> bool {
        matches!(
            self.purpose,
            LookupPurpose::LargePlan | LookupPurpose::BeforeRun
        )
    }
}
