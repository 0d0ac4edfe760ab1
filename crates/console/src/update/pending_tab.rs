//! Decides what a digit means on the ticket screen.
//!
//! Many order numbers begin with a digit, and digits also switch tabs. The digit therefore goes into
//! the search box, and opens its tab only if no other key follows.

use crate::model::Model;
use crate::navigation::{ScreenFocusTarget, ScreenId};
use crate::requests::{NavigationRequest, UiRequests};
use controls::key::Chord;
use controls::team::ConsoleUserRole;
use payments::time::{Instant, Now, Seconds};

/// How long a typed digit waits before it switches tabs. A second key within this time makes the digit the start of a
/// search.
const TAB_SWITCH_DELAY: Seconds = Seconds(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PendingTabSwitch {
    id: ScreenId,
    pub opens_at: Instant,
}

impl PendingTabSwitch {
    /// Returns a pending switch to another tab, if the first character typed into the ticket search is the digit that
    /// selects that tab.
    pub(crate) fn from_digit_key(model: &Model, chord: Chord, now: Now) -> Option<Self> {
        let id = ScreenId(chord.typed_char()?);
        let is_reachable = model.data.setup.team.seat == ConsoleUserRole::OnCall
            && id != ScreenId::SUPPORT_TICKET
            && model.screens.get(id).is_some();
        is_reachable.then(|| Self {
            id,
            opens_at: TAB_SWITCH_DELAY.after(now.0),
        })
    }

    pub(super) fn is_due(self, now: Now) -> bool {
        self.opens_at <= now.0
    }
}

/// Closes the search box and switches to the tab whose digit was typed, if such a switch is pending.
pub(crate) fn apply_pending_tab_switch(model: &mut Model) -> UiRequests {
    let Some(PendingTabSwitch { id, .. }) = model.pending_tab.take() else {
        return UiRequests::none();
    };
    model.set_input_line(None);
    NavigationRequest::Into(id, ScreenFocusTarget::Whole).into()
}
