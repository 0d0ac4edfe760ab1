//! What a frame shows, and where. Drawing records it, so that the mouse and the reads follow the frame on the screen.

use ratatui::layout::{Position, Rect};
use serde::{Deserialize, Serialize};

use payments::ids::RecordId;
use payments::time::Instant;

/// Something that a click selects. No dialog has one, so a click cannot confirm anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// The tab with this digit.
    Tab(char),
    /// The row at this position of the screen's list.
    Row(usize),
    /// The page of this payment's purchase.
    Payment(RecordId),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Regions {
    targets: Vec<(Rect, Target)>,
    /// The start of the chart of payments per minute, if it is shown.
    pub traffic_since: Option<Instant>,
    pub shows_latest_payments: bool,
}

impl Regions {
    pub fn add(&mut self, area: Rect, target: Target) {
        self.targets.push((area, target));
    }

    /// Gives the rows in an area other targets or none, for a table that is not the start of the screen's list.
    pub(crate) fn retarget_rows(
        &mut self,
        area: Rect,
        target_of: impl Fn(usize) -> Option<Target>,
    ) {
        for (place, target) in std::mem::take(&mut self.targets) {
            let target = match target {
                Target::Row(index) if area.intersects(place) => target_of(index),
                Target::Row(_) | Target::Tab(_) | Target::Payment(_) => Some(target),
            };
            self.targets.extend(target.map(|target| (place, target)));
        }
    }

    pub fn target_at(&self, position: Position) -> Option<&Target> {
        let (_, target) = self
            .targets
            .iter()
            .rfind(|(area, _)| area.contains(position))?;
        Some(target)
    }
}
