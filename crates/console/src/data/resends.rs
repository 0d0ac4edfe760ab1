//! What has become of the webhooks that were resent.

use std::collections::BTreeSet;

use super::ConsoleData;
use guard::approval::{ResumeRequest, ResumeRequestState};
use payments::resume::ResumeKind;
use payments::time::Seconds;

impl ConsoleData {
    /// Counts the payments whose webhook was resent some time ago, and that the handler has not recorded.
    pub(crate) fn fruitless_resends(&self) -> usize {
        const HANDLER_TIME: Seconds = Seconds(30);
        if self
            .server
            .as_ref()
            .is_none_or(|server| server.resend_endpoint.is_none())
        {
            return 0;
        }
        let Some(snapshot) = self.snapshot() else {
            return 0;
        };
        let is_fruitless = |decision: &&ResumeRequest| {
            let has_lapsed = decision.state == ResumeRequestState::Expired
                && self.row_of(&decision.id).is_some();
            decision.action == ResumeKind::Adopt
                && (decision.state.is_open() || has_lapsed)
                && HANDLER_TIME.after(decision.at) <= snapshot.db_now
        };
        let decisions = snapshot.resumes.value().into_iter().flatten();
        let ids = decisions.filter(is_fruitless).map(|decision| &decision.id);
        ids.collect::<BTreeSet<_>>().len()
    }
}
