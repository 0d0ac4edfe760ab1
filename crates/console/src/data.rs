//! The data that screens draw: the latest poll, records read in full, marks and the startup
//! settings.
//!
//! Screens read a [`ConsoleData`], and only `update` writes it. It does not depend on screens or dialogs.

use std::collections::{BTreeMap, BTreeSet};

use crate::msg::{BulkTaskResponse, PlanDialogResponse, ReportStatus};
use crate::navigation::TimeDisplayMode;
use crate::texts::READ_ONLY_NOTICE;
use crate::ui::Appearance;
use controls::keymap::Command;
use guard::action::RequestedAction;
use guard::record_history::RecordWithHistory;
use guard::saved_plan::PlanId;
use guard::server::DatabaseServerInfo;
use monitor::alarm::{AlarmAssessment, AlarmThresholds};
use monitor::cause::RecordsWithSameCause;
use monitor::document::Document;
use monitor::report::SeenCauses;
use monitor::snapshot::{OperatorAttentionLevel, Signal, Snapshot};
use monitor::traffic::Traffic;
use monitor::trend::SignalCountHistory;
use payments::evidence::Evidence;
use payments::ids::{ApprovalId, RecordId};
use payments::policy::OperatorContext;
use payments::record::Record;
use payments::time::{Instant, Now, Seconds};
use reconcile::LiveReconciliationStatus;

mod abilities;
mod advice;
pub mod incident;
mod labels;
pub mod latest_poll;
pub mod lesson;
pub mod lookup;
pub mod marks;
pub mod proof;
mod resends;
pub mod retry_requests;
pub mod signals;

pub use controls::team::WriteMode;
use controls::team::{self, TeamSettings};
use latest_poll::{DataFreshness, LatestPoll};
use lesson::PracticeDrillCatalogue;
use lookup::RunningProviderLookUp;
use marks::MarkedRecords;
use retry_requests::RetryRequests;

/// The maximum number of fully loaded payment records that are cached. Those read longest ago are dropped first.
pub const MAX_CACHED_RECORDS: usize = 500;

/// How long a payment record stays cached after it has left the lists, unless a record or dialog is open.
const CACHE_TTL_AFTER_RECORD_LEAVES_LISTS: Seconds = Seconds(60);

/// The maximum number of payment records whose provider lookups are kept in memory. The limit on lookups for each
/// record, `MAX_LOOK_UPS_PER_RECORD`, equals the limit for lookups that the database stores.
pub const MAX_RECORDS_IN_LOOK_UP_CACHE: usize = 1_000;
pub const MAX_LOOK_UPS_PER_RECORD: usize = 50;

/// Whether an approver's console can be opened beside this one. Only a demo offers one, for
/// practising alone.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum ApproverConsoleAvailability {
    /// No approver's console is offered, so the approver starts their own.
    #[default]
    None,
    /// An approver's console can be opened. This holds the shell command that opens it in another terminal.
    Free(String),
    Here,
}

/// The startup settings of the console.
#[derive(Debug, Clone)]
pub struct ConsoleSettings {
    /// The operator's name, the environment and the policy settings. The database role is filled in when the console
    /// connects.
    pub context: OperatorContext,
    /// Whether the operator may plan actions that change payments.
    pub acting: WriteMode,
    pub look: Appearance,
    /// The polling interval.
    pub poll_every: Seconds,
    pub normals: AlarmThresholds,
    /// Whether and how an approver's console can be opened beside this one in a demo.
    pub second: ApproverConsoleAvailability,
    /// The available practice drills, and the one that is running.
    pub practice: PracticeDrillCatalogue,
    pub team: TeamSettings,
}

#[derive(Debug)]
pub struct ConsoleData {
    pub setup: ConsoleSettings,
    /// The details of the database server, such as its version and the login role, which are read on connecting.
    pub server: Option<DatabaseServerInfo>,
    /// The latest snapshot of the database, and its age.
    pub latest_poll: LatestPoll,
    pub attention: OperatorAttentionLevel,
    /// The history of each monitored count, such as stuck records, since the console started.
    pub histories: BTreeMap<Signal, SignalCountHistory>,
    /// The records that the operator has marked for a bulk action.
    pub marks: MarkedRecords,
    /// The format in which times are shown.
    pub zone: TimeDisplayMode,
    /// The most recently loaded full details of each payment record.
    pub records: BTreeMap<RecordId, RecordWithHistory>,
    /// The last payment record whose details could not be loaded, and the error.
    pub trouble: Option<(RecordId, String)>,
    /// The operators' requests that the payment service retry a payment, and their states.
    pub retry_requests: RetryRequests,
    /// The results of provider lookups that the database did not store. They are kept in memory for this session.
    pub session_evidence: BTreeMap<RecordId, Vec<Evidence>>,
    pub look_up: Option<RunningProviderLookUp>,
    pub proof: Option<proof::ProofCountdown>,
    /// The payments of the refund sheets that this console has written.
    pub on_sheets: BTreeSet<RecordId>,
    /// The double charges for which this console has written a sheet, whether or not they are on it.
    pub weighed_for_sheets: BTreeSet<RecordId>,
    /// What this console's last incident report said, and the database's time when it was written.
    pub report: Option<(ReportStatus, Instant)>,
    /// The causes of the payments that this console has seen stuck, for its report.
    pub seen_causes: SeenCauses,
    /// The payments per minute and the latest ones, as far as the Overview has shown them.
    pub traffic: Traffic,
    /// Why the last read of the traffic failed.
    pub traffic_error: Option<String>,
    /// The size of the terminal, in columns and rows.
    pub size: (u16, u16),
}

impl ConsoleData {
    /// Creates the console's initial state, which has no data yet.
    pub fn new(setup: ConsoleSettings) -> Self {
        Self {
            setup,
            server: None,
            latest_poll: LatestPoll::default(),
            attention: OperatorAttentionLevel::Close,
            histories: BTreeMap::new(),
            marks: MarkedRecords::default(),
            zone: TimeDisplayMode::Ages,
            records: BTreeMap::new(),
            trouble: None,
            retry_requests: RetryRequests::default(),
            session_evidence: BTreeMap::new(),
            look_up: None,
            proof: None,
            on_sheets: BTreeSet::new(),
            weighed_for_sheets: BTreeSet::new(),
            report: None,
            seen_causes: SeenCauses::default(),
            traffic: Traffic::default(),
            traffic_error: None,
            size: (80, 24),
        }
    }

    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.latest_poll.snapshot()
    }

    /// Returns the age of the data from the latest database poll, and whether that data is still usable.
    pub fn data_freshness(&self, now: Now) -> DataFreshness {
        self.latest_poll
            .freshness(self.attention.poll_interval(self.setup.poll_every), now)
    }

    /// Returns the database time from which ages are computed. For a stale snapshot it is the time
    /// of the snapshot, so that its ages stop growing.
    pub(crate) fn database_time_for_ages(&self, now: Now) -> Instant {
        match self.latest_poll.snapshot() {
            Some(snapshot) if self.data_freshness(now).is_outdated() => snapshot.db_now,
            Some(_) | None => self.latest_poll.estimated_database_time(now),
        }
    }

    /// Returns the newest known version of a payment record.
    pub(crate) fn newest_known_record(&self, id: &RecordId) -> Option<&Record> {
        let read = self.records.get(id).map(|d| &d.detail.record);
        match (self.latest_poll.find_listed_record(id), read) {
            (Some(polled), Some(read)) if read.changed_at > polled.changed_at => Some(read),
            (Some(polled), _) => Some(polled),
            (None, read) => read,
        }
    }

    /// Returns the error from the last attempt to load the full details of this payment record.
    pub(crate) fn record_read_error(&self, id: &RecordId) -> Option<&str> {
        self.trouble
            .as_ref()
            .filter(|(of, _)| of == id)
            .map(|(_, why)| why.as_str())
    }

    /// Returns the displayed database snapshot and the alarms that it raises.
    pub(crate) fn snapshot_with_alarms(&self) -> Option<(&Snapshot, &AlarmAssessment)> {
        let situation = &self.latest_poll.displayed_snapshot()?.situation;
        Some((
            situation.snapshot(),
            situation.console_assessment(&self.setup.normals),
        ))
    }

    /// Groups the stuck payments by cause, the largest group first.
    pub fn payments_grouped_by_cause(&self) -> &[RecordsWithSameCause] {
        let Some(seen) = self.latest_poll.displayed_snapshot() else {
            return &[];
        };
        seen.situation
            .records_by_cause(self.setup.context.policy.stuck_after)
    }

    pub(crate) fn remember_causes(&mut self) {
        let poll = &self.latest_poll;
        let (Some(seen), Some(snapshot)) = (poll.displayed_snapshot(), poll.snapshot()) else {
            return;
        };
        // Until the first comparison, the shop's unpaid checkouts still count as stuck.
        let mut comparisons = seen.situation.snapshot().live.iter();
        if comparisons.all(|live| live.status != LiveReconciliationStatus::NotStarted) {
            let stuck_after = self.setup.context.policy.stuck_after;
            let groups = seen.situation.records_by_cause(stuck_after);
            self.seen_causes.add(groups, snapshot.db_now);
        }
        let assessment = seen.situation.alarm_assessment(&self.setup.normals);
        self.seen_causes
            .add_alarms(&assessment.alarms, snapshot.db_now);
    }

    /// Returns the unresolved payment records in the lists, which the headline of the Overview screen counts.
    pub fn unresolved_records(&self) -> Vec<&Record> {
        let Some(seen) = self.latest_poll.displayed_snapshot() else {
            return Vec::new();
        };
        seen.situation
            .unresolved_records(self.setup.context.policy.stuck_after)
    }

    /// Returns the id of the bulk plan that an approval request belongs to, if there is one.
    pub(crate) fn bulk_plan_id_of_approval(&self, number: ApprovalId) -> Option<PlanId> {
        let requests = self.snapshot()?.approvals.value()?;
        monitor::approvals::group_plan_id(requests.iter().find(|request| request.number == number)?)
    }

    /// Orders payment records for a provider lookup: the least recently looked up first, then the oldest.
    pub(crate) fn ids_by_least_recent_look_up<'r>(
        &self,
        records: impl Iterator<Item = &'r Record>,
    ) -> Vec<RecordId> {
        let asked = |id: &RecordId| Some(self.records.get(id)?.evidence.first()?.started_at);
        let mut all: Vec<&Record> = records.collect();
        all.sort_by_key(|record| (asked(&record.id), record.created_at));
        all.into_iter().map(|record| record.id.clone()).collect()
    }

    /// Returns the reason why an operator's action cannot be started at all, with advice. The checks that depend on the
    /// payment record are left to the guard.
    pub fn action_blocked_reason(&self, request: RequestedAction, now: Now) -> Option<String> {
        if let Some(why) = self
            .latest_poll
            .actions_disabled_reason(self.setup.poll_every, now)
        {
            return Some(why);
        }
        if request == RequestedAction::LookUp {
            return None;
        }
        let seat = self.setup.team.seat;
        if !seat.allows_command(Command::Ask(request))
            || (seat == team::ConsoleUserRole::Support && self.setup.acting == WriteMode::Off)
        {
            return Some(
                "Only payments on-call can do that. Press Y on the page of the purchase to copy the \
                 facts for them."
                    .into(),
            );
        }
        if self.setup.acting == WriteMode::Off {
            return Some(READ_ONLY_NOTICE.into());
        }
        match &self.server {
            None => Some(
                "Your privileges in this database are not known yet. Wait for the connection."
                    .into(),
            ),
            Some(record) => record.read_only.clone(),
        }
    }

    /// Like [`Self::action_blocked_reason`], but for an action that the operator plans themselves. Someone who may
    /// only approve can read plans but not make them.
    pub(crate) fn action_planning_blocked_reason(
        &self,
        request: RequestedAction,
        now: Now,
    ) -> Option<String> {
        self.action_blocked_reason(request, now)
            .or_else(|| self.server.as_ref()?.closed.get(&request).cloned())
    }

    /// Returns what the team's newest incident report said, and when. A read-only console cannot log its own.
    pub(crate) fn newest_report(&self) -> Option<(ReportStatus, Instant)> {
        let snapshot = self.snapshot()?;
        let logged = snapshot
            .details
            .work
            .documents(snapshot.db_now)
            .filter_map(|logged| match logged.document {
                Document::ClosedReport => Some((ReportStatus::Closed, logged.at)),
                Document::OpenReport => Some((ReportStatus::Open, logged.at)),
                Document::RefundSheet { .. } => None,
            });
        logged.chain(self.report).max_by_key(|(_, at)| *at)
    }

    /// Returns how many rows of a list fit on the screen at once.
    pub(crate) fn rows_per_page(&self) -> usize {
        usize::from(self.size.1.saturating_sub(12)).max(1)
    }

    /// Caches the payment records that are contained in a response for the plan dialog.
    pub(crate) fn cache_records_from_dialog_response(&mut self, answer: &mut PlanDialogResponse) {
        match answer {
            PlanDialogResponse::Prepared(read) | PlanDialogResponse::Checked(read) => {
                read.iter_mut()
                    .flatten()
                    .for_each(|record| self.cache_record(record));
            }
            PlanDialogResponse::Acted(acted) => acted
                .after
                .iter_mut()
                .flatten()
                .for_each(|record| self.cache_record(record)),
            PlanDialogResponse::Group(BulkTaskResponse::LookedUp(_, reports)) => {
                for (record, evidence) in reports.iter_mut().flat_map(|report| &mut report.result) {
                    if evidence.id.is_none() {
                        self.keep_look_up_in_memory(
                            record.detail.record.id.clone(),
                            evidence.clone(),
                        );
                    }
                    self.cache_record(record);
                }
            }
            PlanDialogResponse::ReadBack(_) | PlanDialogResponse::Group(_) => {}
        }
    }

    /// Adds this session's provider lookups to a fully loaded payment record, and caches the record.
    pub(crate) fn cache_record(&mut self, record: &mut RecordWithHistory) {
        let id = record.detail.record.id.clone();
        if let Some(own) = self.session_evidence.get(&id) {
            let stored: Vec<_> = record.evidence.iter().map(|e| e.started_at).collect();
            record.evidence.extend(
                own.iter()
                    .filter(|e| !stored.contains(&e.started_at))
                    .cloned(),
            );
            record
                .evidence
                .sort_by_key(|e| std::cmp::Reverse((e.started_at, e.id)));
        }
        self.retry_requests
            .update_from_record(record, &self.setup.context.operator);
        let newer_is_kept = self
            .records
            .get(&id)
            .is_some_and(|kept| kept.at > record.at);
        if !newer_is_kept {
            self.records.insert(id, record.clone());
        }
        evict_oldest_if_over_limit(&mut self.records, MAX_CACHED_RECORDS, |record| record.at);
    }

    /// Keeps in memory the result of a provider lookup that the database did not store.
    pub fn keep_look_up_in_memory(&mut self, id: RecordId, evidence: Evidence) {
        let own = self.session_evidence.entry(id).or_default();
        own.push(evidence);
        own.drain(..own.len().saturating_sub(MAX_LOOK_UPS_PER_RECORD));
        evict_oldest_if_over_limit(
            &mut self.session_evidence,
            MAX_RECORDS_IN_LOOK_UP_CACHE,
            |own| own.last().map(|last| last.started_at),
        );
    }

    /// Keeps the lookups of a purchase's page that found charges, so that the lists and the next step agree with the page.
    /// Those that found nothing are dropped, because only stored ones count towards the proof that there is no charge.
    pub(crate) fn keep_found_charges(&mut self, id: &RecordId, look_ups: &[Evidence]) {
        for evidence in look_ups.iter().filter(|one| !one.charges().is_empty()) {
            self.keep_look_up_in_memory(id.clone(), evidence.clone());
        }
        if let Some(mut record) = self.records.get(id).cloned() {
            self.cache_record(&mut record);
        }
    }

    /// Evicts old cached payment records that are no longer in any list. Opening such a record loads it again.
    pub(crate) fn evict_unlisted_records(&mut self, now: Now) {
        let (oldest, latest_poll) = (
            CACHE_TTL_AFTER_RECORD_LEAVES_LISTS.before(self.database_time_for_ages(now)),
            &self.latest_poll,
        );
        self.records.retain(|id, record| {
            record.at > oldest || latest_poll.find_listed_record(id).is_some()
        });
    }
}

/// Removes the oldest entry of a cache if it has more than `most` entries.
fn evict_oldest_if_over_limit<T, At: Ord>(
    all: &mut BTreeMap<RecordId, T>,
    most: usize,
    at: impl Fn(&T) -> At,
) {
    if all.len() > most
        && let Some(oldest) = all
            .iter()
            .min_by_key(|(_, one)| at(one))
            .map(|(id, _)| id.clone())
    {
        all.remove(&oldest);
    }
}
