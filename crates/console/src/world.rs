//! What is known: the latest poll, records read whole, marks, and how the console was started.
//!
//! Screens read a [`World`]; only `update` writes it. Must not know screens, dialogs or keys.

use std::collections::BTreeMap;

use crate::keys::keymap::Command;
use crate::msg::GuardMsg;
use crate::place::TimeFormat;
use crate::signals::alarm::{self, Assessment, Normals};
use crate::signals::cause::{self, Group};
use crate::signals::trend::History;
use crate::ui::Look;
use guard::action::Request;
use guard::plan::step_for;
use guard::record_facts::RecordFacts;
use guard::snapshot::{Attention, ServerFacts, Signal, Snapshot};
use payments::evidence::Evidence;
use payments::ids::{RecordId, Target};
use payments::policy::Context;
use payments::record::Record;
use payments::recovery::Step;
use payments::time::{Instant, Now, Seconds};

pub mod hand_backs;
pub mod lesson;
pub mod marks;
pub mod picture;
pub mod team;

use hand_backs::HandBacks;
use lesson::Practice;
use marks::Marks;
use picture::{Freshness, LatestPoll};
use team::Team;

/// Records that are kept after they were read whole; the oldest readings go.
const KEPT: usize = 500;

/// The reading of a record that waits no more is kept for this long, unless somebody looks at one.
const ENDED_KEPT: Seconds = Seconds(60);

/// Look-ups that are not stored are kept for so many records, and so many of each: as many as are read of stored ones.
const LOOKED_UP: usize = 1_000;
const LOOK_UPS: usize = 50;

/// Whether the console was started to act.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acting {
    /// With `--act`.
    On,
    Off,
}

/// Whether a second person can sit down beside this console: only a demo, where somebody practises alone, has a seat.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum SecondOperator {
    /// There is none: the second person has a console of their own.
    #[default]
    None,
    /// This command, in another terminal, opens it.
    Free(String),
    Here,
}

/// What the console is started with.
#[derive(Debug, Clone)]
pub struct Setup {
    /// Who, where, under which policy. The role is filled in on connecting.
    pub context: Context,
    /// Whether changes may be planned.
    pub acting: Acting,
    pub look: Look,
    /// How often the poller polls.
    pub poll_every: Seconds,
    pub normals: Normals,
    /// Where a second person can sit down.
    pub second: SecondOperator,
    /// What there is to practise, and the drill this console was started for.
    pub practice: Practice,
    pub team: Team,
}

#[derive(Debug)]
pub struct World {
    pub setup: Setup,
    /// What was learned on connecting.
    pub facts: Option<ServerFacts>,
    /// The snapshot and its age.
    pub picture: LatestPoll,
    pub attention: Attention,
    /// Samples of the signals since the start.
    pub histories: BTreeMap<Signal, History>,
    /// Records marked for an action on several.
    pub marks: Marks,
    /// How times are shown.
    pub zone: TimeFormat,
    /// Records read whole, the newest reading of each.
    pub records: BTreeMap<RecordId, RecordFacts>,
    /// The record that could not be read whole, the last time that was tried, and why.
    pub trouble: Option<(RecordId, String)>,
    /// What was handed back to the service's recoverer, and what became of it.
    pub hand_backs: HandBacks,
    /// Look-ups that are not stored: kept for this session.
    pub session_evidence: BTreeMap<RecordId, Vec<Evidence>>,
    /// Columns and rows of the terminal.
    pub size: (u16, u16),
}

impl World {
    /// A world of which nothing is known yet.
    pub fn new(setup: Setup) -> Self {
        Self {
            setup,
            facts: None,
            picture: LatestPoll::default(),
            attention: Attention::Close,
            histories: BTreeMap::new(),
            marks: Marks::default(),
            zone: TimeFormat::Ages,
            records: BTreeMap::new(),
            trouble: None,
            hand_backs: HandBacks::default(),
            session_evidence: BTreeMap::new(),
            size: (80, 24),
        }
    }

    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.picture.snapshot()
    }

    /// How far the numbers can be trusted to be now.
    pub fn freshness(&self, now: Now) -> Freshness {
        self.picture
            .freshness(self.attention.poll_every(self.setup.poll_every), now)
    }

    /// The moment ages are counted to, by the database's clock: now, or, when the picture is old, the
    /// moment it was taken. An old picture does not go on ageing by itself: it is "as of".
    pub fn db_now(&self, now: Now) -> Instant {
        match self.picture.snapshot() {
            Some(snapshot) if self.freshness(now).is_old() => snapshot.db_now,
            Some(_) | None => self.picture.db_now(now),
        }
    }

    /// A record by id, from the newest reading there is.
    pub fn record(&self, id: &RecordId) -> Option<&Record> {
        let read = self.records.get(id).map(|d| &d.detail.record);
        match (self.picture.record(id), read) {
            (Some(polled), Some(read)) if read.changed_at > polled.changed_at => Some(read),
            (Some(polled), _) => Some(polled),
            (None, read) => read,
        }
    }

    /// Why a record could not be read whole, the last time that was tried.
    pub fn trouble_of(&self, id: &RecordId) -> Option<&str> {
        self.trouble
            .as_ref()
            .filter(|(of, _)| of == id)
            .map(|(_, why)| why.as_str())
    }

    /// What may be done next with a record, when it was read whole.
    pub fn step(&self, id: &RecordId, now: Now) -> Option<Step> {
        let facts = self.records.get(id)?;
        let context = &self.setup.context;
        let at = self.db_now(now).max(facts.at);
        Some(step_for(facts, context, &context.holder(), at).step)
    }

    /// The picture, and how bad it is.
    pub fn assessed(&self) -> Option<(&Snapshot, &Assessment)> {
        let seen = self.picture.shown()?;
        Some((
            &seen.snapshot,
            seen.assessment
                .get_or_init(|| alarm::assess(&seen.snapshot, &self.setup.normals)),
        ))
    }

    /// Why payments wait: groups with one cause each, the largest first.
    pub fn causes(&self) -> &[Group] {
        let Some(seen) = self.picture.shown() else {
            return &[];
        };
        seen.causes
            .get_or_init(|| cause::groups(&seen.snapshot, &self.waiting()).into())
    }

    /// The listed records that the first sentence counts.
    pub fn waiting(&self) -> Vec<&Record> {
        let Some(seen) = self.picture.shown() else {
            return Vec::new();
        };
        let find = || cause::waiting_places(&seen.snapshot, self.setup.context.policy.stuck_after);
        cause::records_at(&seen.snapshot, seen.waiting.get_or_init(find))
    }

    /// The records that wait for one reason.
    pub fn records_of(&self, why: &str) -> Vec<RecordId> {
        self.causes()
            .iter()
            .find(|group| group.why == why)
            .map_or_else(Vec::new, |group| group.records.clone())
    }

    /// Whom the provider is asked about in one go: those it was not asked about lately first, then the oldest.
    pub fn to_look_up<'r>(&self, records: impl Iterator<Item = &'r Record>) -> Vec<Target> {
        let asked = |id: &RecordId| Some(self.records.get(id)?.evidence.first()?.started_at);
        let mut all: Vec<&Record> = records.collect();
        all.sort_by_key(|record| (asked(&record.id), record.created_at));
        all.into_iter().map(Record::target).collect()
    }

    /// Why a request cannot be started at all, with a way out. What depends on the record is
    /// the guard's to say.
    pub fn why_not(&self, request: Request, now: Now) -> Option<String> {
        if let Some(why) = self.picture.why_no_action(self.setup.poll_every, now) {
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
                "That is for payments on-call. Y on the answer copies the facts to send them."
                    .into(),
            );
        }
        if self.setup.acting == Acting::Off {
            return Some("This console was started to read. Start with --act to plan it.".into());
        }
        match &self.facts {
            None => {
                Some("What this database allows is not known yet. Wait for the connection.".into())
            }
            Some(facts) => facts.read_only.clone(),
        }
    }

    /// The same for a plan of one's own. Somebody who only approves may read plans, and make none.
    pub fn why_no_plan(&self, request: Request, now: Now) -> Option<String> {
        self.why_not(request, now)
            .or_else(|| self.facts.as_ref()?.closed.get(&request).cloned())
    }

    /// The rows of a list that fit one page.
    pub fn page_rows(&self) -> usize {
        usize::from(self.size.1.saturating_sub(12)).max(1)
    }

    /// Keeps the record that an answer to the plan dialog carries.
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
            GuardMsg::ReadBack(_) => {}
        }
    }

    /// Adds the session's own look-ups to a record that was read whole, and keeps it.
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
        self.hand_backs
            .read_whole(facts, &self.setup.context.operator);
        let newer_is_kept = self.records.get(&id).is_some_and(|kept| kept.at > facts.at);
        if !newer_is_kept {
            self.records.insert(id, facts.clone());
        }
        drop_oldest(&mut self.records, KEPT, |facts| facts.at);
    }

    /// Keeps a look-up that the database did not store.
    pub fn keep_for_session(&mut self, id: RecordId, evidence: Evidence) {
        let own = self.session_evidence.entry(id).or_default();
        own.push(evidence);
        own.drain(..own.len().saturating_sub(LOOK_UPS));
        drop_oldest(&mut self.session_evidence, LOOKED_UP, |own| {
            own.last().map(|last| last.started_at)
        });
    }

    /// Forgets old readings of records that are on no list. Whoever opens one reads it anew.
    pub fn forget_ended(&mut self, now: Now) {
        let (oldest, picture) = (ENDED_KEPT.before(self.db_now(now)), &self.picture);
        self.records
            .retain(|id, facts| facts.at > oldest || picture.record(id).is_some());
    }
}

/// Takes the oldest out when there is one too many.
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
