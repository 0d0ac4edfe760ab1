//! What is stored of a lookup in a shop with few prices, where every lookup shows the whole incident's charges.

use std::borrow::Cow;
use std::collections::HashMap;

use super::{Evidence, LookupOutcome, ObservedCharge};

/// So many charges that only their amount and time tie to a payment are stored for each status.
const KEPT_OF_EACH_STATUS: usize = 5;

/// `pool_obstacle` in `queries/install/pool.sql` writes no `none` on a lookup with this step.
const STEP_NAME: &str = "further charges";

impl Evidence {
    /// Returns this lookup without most of its unattributed charges. Some of each status stay, because a single one
    /// keeps a payment from being failed.
    pub fn abridged(&self) -> Cow<'_, Self> {
        let mut counts = HashMap::new();
        let is_kept = |charge: &&ObservedCharge| {
            if !self.may_leave_out(charge) {
                return true;
            }
            let kind = (charge.class, charge.details.is_foreign);
            let count = counts.entry(kind).or_insert(0);
            *count += 1;
            *count <= KEPT_OF_EACH_STATUS
        };
        let kept: Vec<&ObservedCharge> = self.charges().iter().filter(is_kept).collect();
        let left_out = self.charges().len() - kept.len();
        if left_out == 0 {
            return Cow::Borrowed(self);
        }
        let mut abridged = self.clone();
        if let LookupOutcome::Found { observed, .. } = &mut abridged.outcome {
            *observed = kept.into_iter().cloned().collect();
        }
        let remark = format!("{left_out} more fit by amount and time, and are not stored");
        abridged.note_step(STEP_NAME, remark);
        Cow::Owned(abridged)
    }

    fn may_leave_out(&self, charge: &ObservedCharge) -> bool {
        if !charge.is_matched_only_by_amount_and_time() {
            return false;
        }
        let Some(checked) = self.statement() else {
            return true;
        };
        match checked.statement.charge() {
            Some(stated) => !charge.is_known_by_id(stated),
            // The database checks a `none` against every charge. It is only written once none waits for another payment.
            None => checked.objection.is_some() || !checked.after.is_empty(),
        }
    }
}
