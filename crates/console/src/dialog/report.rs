//! The summary of the incident report, which the operator reads before one key writes the files.

use std::collections::BTreeSet;

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::effect::Effect;
use crate::list::position_after_motion;
use crate::msg::{ReportDraft, ReportStatus};
use crate::requests::{DialogToOpen, UiRequests};
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::{Command, RowCommand, SupportCaseCommand};
use guard::saved_plan::BulkTaskProgress;
use monitor::snapshot::Snapshot;
use payments::time::Instant;
use reconcile::{LiveReconciliationStatus, LiveReconciliationSummary};

/// The width of the longest label, with its gap.
const LABEL_WIDTH: usize = 21;

/// No summary has more rows than this in the narrowest window.
const MAX_SCROLL: usize = 30;

#[derive(Debug)]
pub struct ReportDialog {
    /// The time of the snapshot, which tells this dialog's draft from that of an earlier one.
    as_of: Instant,
    /// The keys of the alarms that this snapshot raised.
    alarms: BTreeSet<String>,
    /// The alarms that have ended since the dialog was opened.
    ended: BTreeSet<String>,
    stage: Stage,
    from: usize,
}

#[derive(Debug)]
enum Stage {
    Reading(Option<BulkTaskProgress>),
    Read(Box<ReportDraft>),
    Failed(String),
}

impl ReportDialog {
    /// Returns the dialog, and the effect that gathers its report.
    pub fn open(data: &ConsoleData, snapshot: &Snapshot) -> (Self, Effect) {
        let dialog = Self {
            as_of: snapshot.db_now,
            alarms: alarm_keys(data),
            ended: BTreeSet::new(),
            stage: Stage::Reading(None),
            from: 0,
        };
        let effect = Effect::Report(
            data.setup.normals.clone(),
            Box::new(snapshot.clone()),
            Box::new(data.seen_causes.clone()),
        );
        (dialog, effect)
    }

    /// Gathers the report again if an alarm has begun or ended, as one does just after a resume. An alarm that
    /// has come back stays in the report, or a long report would never finish beside one that comes and goes.
    pub(crate) fn on_poll(&mut self, data: &ConsoleData) -> Option<Effect> {
        let raised = alarm_keys(data);
        let ended = &self.ended | &(&self.alarms - &raised);
        if raised.is_subset(&self.alarms) && ended == self.ended {
            return None;
        }
        let (dialog, gather) = Self::open(data, data.snapshot()?);
        *self = Self { ended, ..dialog };
        Some(gather)
    }

    pub(crate) fn on_progress(&mut self, as_of: Instant, progress: BulkTaskProgress) {
        if as_of == self.as_of && matches!(self.stage, Stage::Reading(_)) {
            self.stage = Stage::Reading(Some(progress));
        }
    }

    pub(crate) fn on_draft(&mut self, as_of: Instant, draft: Result<Box<ReportDraft>, String>) {
        if as_of == self.as_of {
            self.stage = draft.map_or_else(Stage::Failed, Stage::Read);
        }
    }

    pub(crate) fn on_command(&mut self, command: Command) -> UiRequests {
        match (command, &self.stage) {
            (Command::Row(RowCommand::Back), Stage::Reading(_)) => {
                UiRequests::from(Effect::StopReport).with_close_dialog_request()
            }
            (Command::Row(RowCommand::Back), _) => DialogToOpen::Nothing.into(),
            (Command::Row(RowCommand::Move(motion)), _) => {
                self.from = position_after_motion(self.from, motion, 5, MAX_SCROLL);
                UiRequests::none()
            }
            (Command::Ticket(SupportCaseCommand::Export), Stage::Read(draft)) => {
                UiRequests::from(Effect::WriteReport(draft.clone())).with_close_dialog_request()
            }
            _ => UiRequests::none(),
        }
    }

    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect) {
        let lines = match &self.stage {
            Stage::Reading(progress) => {
                let asking = "Asking the provider about the affected payments. Esc stops that.";
                let bar = progress.map(|progress| Line::plain(progress.to_string()));
                [Line::plain(asking)].into_iter().chain(bar).collect()
            }
            Stage::Read(draft) => summary_lines(draft),
            Stage::Failed(why) => vec![Line::new(
                StyleRole::Unknown,
                format!(" ? The report could not be made: {why}."),
            )],
        };
        let place = data.setup.context.environment.banner_text();
        let title = Line::new(StyleRole::Heading, format!("Incident report on {place}"));
        draw_dialog_box(canvas, area, &title, StyleRole::Dialog, &lines, self.from);
    }
}

/// A comparison that is still running counts as an alarm, because it keeps the report open too.
fn alarm_keys(data: &ConsoleData) -> BTreeSet<String> {
    let Some((snapshot, assessment)) = data.snapshot_with_alarms() else {
        return BTreeSet::new();
    };
    let alarms = assessment.alarms.iter().map(|alarm| alarm.key.clone());
    let is_comparing = |live: &&LiveReconciliationSummary| {
        matches!(
            live.status,
            LiveReconciliationStatus::NotStarted | LiveReconciliationStatus::CatchingUp
        )
    };
    let comparisons = snapshot.live.iter().filter(is_comparing);
    alarms
        .chain(comparisons.map(|live| format!("comparing {}", live.provider)))
        .collect()
}

fn summary_lines(draft: &ReportDraft) -> Vec<Line> {
    let label = |text: &str| Line::new(StyleRole::Heading, format!("{text:<LABEL_WIDTH$}"));
    let what = match draft.status {
        ReportStatus::Closed => " to write the report.",
        ReportStatus::Open => " to write the report, which is NOT CLOSED.",
    };
    let next = label("Next")
        .append_plain("Press ")
        .append_styled(StyleRole::Key, "e")
        .append_plain(what);
    let mut lines = vec![next, Line::empty()];
    let summary = draft.summary.iter();
    lines.extend(summary.map(|(name, text)| label(name).append_plain(text)));
    lines
}
