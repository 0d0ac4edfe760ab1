//! The data that screens draw: the latest poll, records read in full, marks and the startup
//! settings.
//!
//! Screens read a [`World`], and only `update` writes it. It does not depend on screens or dialogs.

use std::collections::BTreeMap;

use crate::keys::keymap::Command;
use crate::msg::{GroupMsg, GuardMsg};
use crate::place::TimeFormat;
use crate::texts::READ_ONLY;
use crate::ui::Look;
use guard::action::Request;
use guard::plan::step_for;
use guard::record_facts::RecordFacts;
use guard::saved_plan::PlanId;
use guard::server::ServerFacts;
use monitor::alarm::{Assessment, Normals};
use monitor::cause::Group;
use monitor::snapshot::{Attention, Signal, Snapshot};
use monitor::trend::History;
use payments::evidence::Evidence;
use payments::ids::{ApprovalId, RecordId};
use payments::policy::Context;
use payments::record::Record;
use payments::recovery::Step;
use payments::time::{Instant, Now, Seconds};

pub mod latest_poll;
pub mod lesson;
pub mod look_up;
pub mod marks;
pub mod open_payments;
pub mod retry_requests;
pub mod team;

use latest_poll::{Freshness, LatestPoll};
use lesson::Practice;
use look_up::RunningLookUp;
use marks::Marks;
use retry_requests::RetryRequests;
use team::Team;

/// The maximum number of records kept in full. The oldest reads are dropped first.
pub const MOST_OPENED_RECORDS: usize = 500;

/// The time for which a record that is no longer listed is kept, unless a record or dialog is open.
const ENDED_KEPT: Seconds = Seconds(60);

/// The limits for look-ups kept in memory: the number of records, and the look-ups for each. The
/// second equals the limit for stored look-ups.
pub const MOST_LOOKED_UP_RECORDS: usize = 1_000;
pub const MOST_LOOK_UPS: usize = 50;

/// Whether the console may make changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acting {
    /// With `--act`.
    On,
    Off,
}

/// Whether an approver's console can be opened beside this one. Only a demo offers one, for
/// practising alone.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum SecondOperator {
    /// Not offered. The approver starts their own console.
    #[default]
    None,
    /// This command opens the approver's console in another terminal.
    Free(String),
    Here,
}

/// The startup settings of the console.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The operator, environment and policy. The role is filled in on connecting.
    pub context: Context,
    /// Whether changes may be planned.
    pub acting: Acting,
    pub look: Look,
    /// The polling interval.
    pub poll_every: Seconds,
    pub normals: Normals,
    /// The approver's console of a demo.
    pub second: SecondOperator,
    /// The available drills, and the one that is running.
    pub practice: Practice,
    pub team: Team,
}

#[derive(Debug)]
pub struct World {
    pub setup: Setup,
    /// The facts about the server, read on connecting.
    pub facts: Option<ServerFacts>,
    /// The snapshot and its age.
    pub latest_poll: LatestPoll,
    pub attention: Attention,
    /// Samples of the signals since the start.
    pub histories: BTreeMap<Signal, History>,
    /// Records marked for an action on several.
    pub marks: Marks,
    /// The format in which times are shown.
    pub zone: TimeFormat,
    /// The newest full read of each record.
    pub records: BTreeMap<RecordId, RecordFacts>,
    /// The last record that could not be read in full, and the error.
    pub trouble: Option<(RecordId, String)>,
    /// The retry requests for the service's recoverer, and their states.
    pub retry_requests: RetryRequests,
    /// Look-ups that are not stored: kept for this session.
    pub session_evidence: BTreeMap<RecordId, Vec<Evidence>>,
    pub look_up: Option<RunningLookUp>,
    /// Columns and rows of the terminal.
    pub size: (u16, u16),
}

impl World {
    /// Creates a world that has no data yet.
    pub fn new(setup: Setup) -> Self {
        Self {
            setup,
            facts: None,
            latest_poll: LatestPoll::default(),
            attention: Attention::Close,
            histories: BTreeMap::new(),
            marks: Marks::default(),
            zone: TimeFormat::Ages,
            records: BTreeMap::new(),
            trouble: None,
            retry_requests: RetryRequests::default(),
            session_evidence: BTreeMap::new(),
            look_up: None,
            size: (80, 24),
        }
    }

    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.latest_poll.snapshot()
    }

    /// Returns how current the data is.
    pub fn freshness(&self, now: Now) -> Freshness {
        self.latest_poll
            .freshness(self.attention.poll_every(self.setup.poll_every), now)
    }

    /// Returns the database time from which ages are computed. For a stale snapshot it is the time
    /// of the snapshot, so that its ages stop growing.
    pub fn db_now(&self, now: Now) -> Instant {
        match self.latest_poll.snapshot() {
            Some(snapshot) if self.freshness(now).is_old() => snapshot.db_now,
            Some(_) | None => self.latest_poll.db_now(now),
        }
    }

    /// Returns the newest known version of a record.
    pub fn record(&self, id: &RecordId) -> Option<&Record> {
        let read = self.records.get(id).map(|d| &d.detail.record);
        match (self.latest_poll.record(id), read) {
            (Some(polled), Some(read)) if read.changed_at > polled.changed_at => Some(read),
            (Some(polled), _) => Some(polled),
            (None, read) => read,
        }
    }

    /// Returns the error from the last attempt to read this record in full.
    pub fn trouble_of(&self, id: &RecordId) -> Option<&str> {
        self.trouble
            .as_ref()
            .filter(|(of, _)| of == id)
            .map(|(_, why)| why.as_str())
    }

    /// Returns the next step for a record that was read in full.
    pub fn step(&self, id: &RecordId, now: Now) -> Option<Step> {
        let facts = self.records.get(id)?;
        let context = &self.setup.context;
        let at = self.db_now(now).max(facts.at);
        Some(step_for(facts, context, &context.holder(), at).step)
    }

    /// Returns the snapshot and its alarms.
    pub fn assessed(&self) -> Option<(&Snapshot, &Assessment)> {
        let situation = &self.latest_poll.shown()?.situation;
        Some((
            situation.snapshot(),
            situation.assessment(&self.setup.normals),
        ))
    }

    /// Groups the waiting payments by cause, the largest group first.
    pub fn causes(&self) -> &[Group] {
        let Some(seen) = self.latest_poll.shown() else {
            return &[];
        };
        seen.situation.causes(self.setup.context.policy.stuck_after)
    }

    /// Returns the listed records that the Overview's headline counts.
    pub fn waiting(&self) -> Vec<&Record> {
        let Some(seen) = self.latest_poll.shown() else {
            return Vec::new();
        };
        seen.situation
            .unresolved(self.setup.context.policy.stuck_after)
    }

    /// Returns the plan of an approval request that is one step of several.
    pub fn group_of(&self, number: ApprovalId) -> Option<PlanId> {
        let requests = self.snapshot()?.approvals.value()?;
        monitor::approvals::group_of(requests.iter().find(|request| request.number == number)?)
    }

    /// Orders records for a look-up: the least recently looked up first, then the oldest.
    pub fn to_look_up<'r>(&self, records: impl Iterator<Item = &'r Record>) -> Vec<RecordId> {
        let asked = |id: &RecordId| Some(self.records.get(id)?.evidence.first()?.started_at);
        let mut all: Vec<&Record> = records.collect();
        all.sort_by_key(|record| (asked(&record.id), record.created_at));
        all.into_iter().map(|record| record.id.clone()).collect()
    }

    /// Returns the reason why a request cannot be started at all, with advice. The guard makes the
    /// checks that depend on the record.
    pub fn why_not(&self, request: Request, now: Now) -> Option<String> {
        if let Some(why) = self.latest_poll.why_no_action(self.setup.poll_every, now) {
            return Some(why);
        }
        if request == Request::LookUp {
            return None;
        }
        let seat = self.setup.team.seat;
        if !seat.allows(Command::Ask(request))
            || (seat == team::Seat::Support && self.setup.acting == Acting::Off)
        {
            return Some(
                "Only payments on-call can do that. Press Y on the verdict page to copy the \
                 facts for them."
                    .into(),
            );
        }
        if self.setup.acting == Acting::Off {
            return Some(READ_ONLY.into());
        }
        match &self.facts {
            None => Some(
                "Your privileges in this database are not known yet. Wait for the connection."
                    .into(),
            ),
            Some(facts) => facts.read_only.clone(),
        }
    }

    /// Like [`Self::why_not`], for the operator's own plan. Someone who may only approve can read
    /// plans but not make them.
    pub fn why_no_plan(&self, request: Request, now: Now) -> Option<String> {
        self.why_not(request, now)
            .or_else(|| self.facts.as_ref()?.closed.get(&request).cloned())
    }

    /// The rows of a list that fit one page.
    pub fn page_rows(&self) -> usize {
        usize::from(self.size.1.saturating_sub(12)).max(1)
    }

    /// Stores the record from a response for the plan dialog.
    pub fn keep_from(&mut self, answer: &mut GuardMsg) {
        match answer {
            GuardMsg::Prepared(read) | GuardMsg::Checked(read) => {
                read.iter_mut().flatten().for_each(|facts| self.keep(facts));
            }
            GuardMsg::Acted(acted) => acted
                .after
                .iter_mut()
                .flatten()
                .for_each(|facts| self.keep(facts)),
            GuardMsg::Group(GroupMsg::LookedUp(_, reports)) => {
                for (facts, evidence) in reports.iter_mut().flat_map(|report| &mut report.result) {
                    if evidence.id.is_none() {
                        self.keep_for_session(facts.detail.record.id.clone(), evidence.clone());
                    }
                    self.keep(facts);
                }
            }
            GuardMsg::ReadBack(_) | GuardMsg::Group(_) => {}
        }
    }

    /// Adds this session's look-ups to a record that was read in full, and stores it.
    pub fn keep(&mut self, facts: &mut RecordFacts) {
        let id = facts.detail.record.id.clone();
        if let Some(own) = self.session_evidence.get(&id) {
            let stored: Vec<_> = facts.evidence.iter().map(|e| e.started_at).collect();
            facts.evidence.extend(
                own.iter()
                    .filter(|e| !stored.contains(&e.started_at))
                    .cloned(),
            );
            facts
                .evidence
                .sort_by_key(|e| std::cmp::Reverse((e.started_at, e.id)));
        }
        self.retry_requests
            .read_whole(facts, &self.setup.context.operator);
        let newer_is_kept = self.records.get(&id).is_some_and(|kept| kept.at > facts.at);
        if !newer_is_kept {
            self.records.insert(id, facts.clone());
        }
        drop_oldest(&mut self.records, MOST_OPENED_RECORDS, |facts| facts.at);
    }

    /// Keeps a look-up that the database did not store.
    pub fn keep_for_session(&mut self, id: RecordId, evidence: Evidence) {
        let own = self.session_evidence.entry(id).or_default();
        own.push(evidence);
        own.drain(..own.len().saturating_sub(MOST_LOOK_UPS));
        drop_oldest(&mut self.session_evidence, MOST_LOOKED_UP_RECORDS, |own| {
            own.last().map(|last| last.started_at)
        });
    }

    /// Drops old reads of records that are no longer listed. Opening one reads it again.
    pub fn forget_ended(&mut self, now: Now) {
        let (oldest, latest_poll) = (ENDED_KEPT.before(self.db_now(now)), &self.latest_poll);
        self.records
            .retain(|id, facts| facts.at > oldest || latest_poll.record(id).is_some());
    }
}

/// Removes the oldest entry if there are more than `most`.
fn drop_oldest<T, At: Ord>(all: &mut BTreeMap<RecordId, T>, most: usize, at: impl Fn(&T) -> At) {
    if all.len() > most
        && let Some(oldest) = all
            .iter()
            .min_by_key(|(_, one)| at(one))
            .map(|(id, _)| id.clone())
    {
        all.remove(&oldest);
    }
}
