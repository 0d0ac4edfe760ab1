//! The requests that a screen or dialog returns. They are plain data, which `update/apply.rs`
//! applies.

use crate::effect::Effect;
use crate::notice::Notice;
use crate::place::{Focus, Place, ScreenId};
use guard::action::Request;
use guard::saved_plan::PlanId;
use payments::ids::{ApprovalId, RecordId};
use payments::time::Now;

#[derive(Debug, Default)]
#[must_use]
pub struct Out {
    pub effects: Vec<Effect>,
    pub go: Option<Go>,
    pub open: Option<Open>,
    pub say: Option<Notice>,
    pub mark: Option<MarkChange>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MarkChange {
    /// Marks or unmarks a record.
    Toggle(RecordId),
    Remove(Vec<RecordId>),
    Clear,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Go {
    To(Place),
    /// Go to a part of a screen.
    Into(ScreenId, Focus),
    /// Move by this many records in the list from which the record was opened.
    Neighbour(isize),
}

/// The dialog to open next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Open {
    Nothing,
    /// The approval request from which this record's menu was opened, if there is one.
    Before(RecordId),
    Menu(RecordId),
    Plan(Request, RecordId),
    /// Closes the dialog, and asks the provider about these records in this order.
    LookUp(Vec<RecordId>),
    /// One plan that resumes all of these records that can be resumed.
    Group(Vec<RecordId>),
    /// The approval requests of a plan for many payments.
    GroupApproval(PlanId),
    /// An approval request.
    Approval(RecordId, ApprovalId),
    /// Closes the dialog, and writes the incident report.
    Report,
    NoDelete,
    FindBox,
}

impl Out {
    pub fn none() -> Self {
        Self::default()
    }

    pub fn to(place: Place) -> Self {
        Go::To(place).into()
    }

    pub fn info(text: impl Into<String>, now: Now) -> Self {
        Self {
            say: Some(Notice::info(text, now)),
            ..Self::none()
        }
    }

    pub fn caution(text: impl Into<String>, now: Now) -> Self {
        Self {
            say: Some(Notice::caution(text, now)),
            ..Self::none()
        }
    }

    /// Opens a record, or says why the row has none.
    pub fn record_or(id: Option<RecordId>, from: ScreenId, why_not: &str, now: Now) -> Self {
        id.map_or_else(
            || Self::info(why_not, now),
            |id| Self::to(Place::Record(id, from)),
        )
    }

    pub fn and(mut self, effects: impl IntoIterator<Item = Effect>) -> Self {
        self.effects.extend(effects);
        self
    }

    pub fn closing(self) -> Self {
        Self {
            open: Some(Open::Nothing),
            ..self
        }
    }
}

impl From<Effect> for Out {
    fn from(effect: Effect) -> Self {
        Self::none().and([effect])
    }
}

impl From<Go> for Out {
    fn from(go: Go) -> Self {
        Self {
            go: Some(go),
            ..Self::none()
        }
    }
}

impl From<Open> for Out {
    fn from(open: Open) -> Self {
        Self {
            open: Some(open),
            ..Self::none()
        }
    }
}
