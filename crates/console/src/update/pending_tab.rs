//! Decides what a digit means on the ticket screen.
//!
//! Many order numbers begin with a digit, and digits also switch tabs. The digit therefore goes into
//! the search box, and opens its tab only if no other key follows.

use crate::keys::key::Chord;
use crate::model::Model;
use crate::out::{Go, Out};
use crate::place::{Focus, ScreenId};
use crate::world::team::Seat;
use payments::time::{Instant, Now, Seconds};

/// The time in which a second key makes the digit the start of a search.
const PAUSE: Seconds = Seconds(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PendingTab {
    id: ScreenId,
    pub opens_at: Instant,
}

impl PendingTab {
    /// Returns the other tab that the first key of a search may stand for.
    pub(crate) fn of(model: &Model, chord: Chord, now: Now) -> Option<Self> {
        let id = ScreenId(chord.typed()?);
        let is_reachable = model.world.setup.team.seat == Seat::OnCall
            && id != ScreenId::TICKET
            && model.screens.get(id).is_some();
        is_reachable.then(|| Self {
            id,
            opens_at: PAUSE.after(now.0),
        })
    }

    pub(super) fn is_due(self, now: Now) -> bool {
        self.opens_at <= now.0
    }
}

/// Closes the search box and opens the pending tab, if there is one.
pub(crate) fn open(model: &mut Model) -> Out {
    let Some(PendingTab { id, .. }) = model.pending_tab.take() else {
        return Out::none();
    };
    model.set_line(None);
    Go::Into(id, Focus::Whole).into()
}
