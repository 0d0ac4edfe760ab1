//! The requests that a screen or dialog returns. They are plain data, which `update/apply.rs`
//! applies.

use std::collections::BTreeMap;

use crate::data::proof::ProofCountdown;
use crate::effect::{Effect, ProofAttempt, RefundScope, ReviewSubject};
use crate::navigation::{ConsolePage, ScreenFocusTarget, ScreenId};
use crate::notice::{Notice, NoticeTopic};
use crate::texts::EXPORT_IN_PROGRESS_NOTICE;
use guard::action::RequestedAction;
use payments::evidence::Statement;
use payments::ids::{ApprovalId, RecordId};
use payments::time::Now;

#[derive(Debug, Default)]
#[must_use]
pub struct UiRequests {
    pub effects: Vec<Effect>,
    pub go: Option<NavigationRequest>,
    pub open: Option<DialogToOpen>,
    pub say: Option<Notice>,
    pub mark: Option<RecordSelectionChange>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordSelectionChange {
    /// Marks or unmarks a record.
    Toggle(RecordId),
    Remove(Vec<RecordId>),
    Clear,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NavigationRequest {
    To(ConsolePage),
    /// Opens a screen and moves the focus to the given part of it.
    Into(ScreenId, ScreenFocusTarget),
    /// Opens a neighbouring record, this many positions away in the list from which the current record was opened.
    Neighbour(isize),
}

/// The dialog to open next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DialogToOpen {
    Nothing,
    Menu(RecordId),
    Plan(RequestedAction, RecordId),
    /// Closes the dialog, and asks the provider about these records in this order.
    LookUp(Vec<RecordId>),
    /// Open the bulk plan dialog, which makes one plan for all of these records that can be resumed.
    Group(Vec<RecordId>),
    /// The same dialog for all payments.
    All,
    /// The same dialog for a step that ends all records without a charge.
    Uncharged(ProofAttempt),
    /// The form in which the operator states the charges of these payments.
    Statement(Vec<RecordId>),
    /// The plan for these statements.
    Stated(BTreeMap<RecordId, Statement>),
    /// Closes the dialog, and counts down on the Overview.
    Countdown(ProofCountdown),
    /// The form that escalates these records.
    Escalate(Vec<RecordId>),
    Review(ReviewSubject),
    /// The review of an approval request, or of the whole plan that it belongs to.
    Approval(RecordId, ApprovalId),
    /// Closes the current dialog without opening another, and writes the incident report.
    Report,
    Refunds(RefundScope),
    NoDelete,
    FindBox,
}

impl UiRequests {
    pub fn none() -> Self {
        Self::default()
    }

    pub fn navigate_to(place: ConsolePage) -> Self {
        NavigationRequest::To(place).into()
    }

    pub(crate) fn info_notice(text: impl Into<String>, now: Now) -> Self {
        Self {
            say: Some(Notice::info(text, now)),
            ..Self::none()
        }
    }

    pub(crate) fn show_caution_notice(text: impl Into<String>, now: Now) -> Self {
        Self {
            say: Some(Notice::caution(text, now)),
            ..Self::none()
        }
    }

    /// Gives the requested notice a topic, by which it can be recognised while it is shown.
    pub(crate) fn with_notice_topic(mut self, topic: NoticeTopic) -> Self {
        if let Some(notice) = &mut self.say {
            notice.topic = Some(topic);
        }
        self
    }

    /// Warns that a file is still being prepared. Quitting again while the warning is shown abandons the file.
    pub(crate) fn warn_of_export_in_progress(now: Now) -> Self {
        Self::show_caution_notice(EXPORT_IN_PROGRESS_NOTICE, now)
            .with_notice_topic(NoticeTopic::ExportInProgress)
    }

    /// Opens a record, or says why the row has none.
    pub(crate) fn open_record_or_explain(
        id: Option<RecordId>,
        from: ScreenId,
        why_not: &str,
        now: Now,
    ) -> Self {
        id.map_or_else(
            || Self::info_notice(why_not, now),
            |id| Self::navigate_to(ConsolePage::Purchase(id, from)),
        )
    }

    pub(crate) fn with_effects(mut self, effects: impl IntoIterator<Item = Effect>) -> Self {
        self.effects.extend(effects);
        self
    }

    pub(crate) fn with_close_dialog_request(self) -> Self {
        Self {
            open: Some(DialogToOpen::Nothing),
            ..self
        }
    }
}

impl From<Effect> for UiRequests {
    fn from(effect: Effect) -> Self {
        Self::none().with_effects([effect])
    }
}

impl From<NavigationRequest> for UiRequests {
    fn from(go: NavigationRequest) -> Self {
        Self {
            go: Some(go),
            ..Self::none()
        }
    }
}

impl From<DialogToOpen> for UiRequests {
    fn from(open: DialogToOpen) -> Self {
        Self {
            open: Some(open),
            ..Self::none()
        }
    }
}
