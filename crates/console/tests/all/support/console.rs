//! Drives a model whose effects get simulated responses. It takes keys and returns screen
//! snapshots.

#[path = "console/engine.rs"]
mod engine;

use std::collections::BTreeMap;
use std::sync::OnceLock;

use chrono::TimeDelta;
use console::effect::{BulkPaymentTask, DialogRunNumber, Effect};
use console::msg::{
    BulkTaskResponse, OperatorActionResult, PaymentLookUpResult, PlanDialogResponse, ReportDraft,
    ReportStatus, SnapshotPollResult,
};
use console::navigation::ScreenId;
use console::tab::Screen;
use console::{ConsoleSettings, Model, Msg, WriteMode, update};
use controls::key::{Chord, Key};
use controls::team::TeamSettings;
use guard::approval::ApprovalRequest;
use guard::log::Outcome;
use guard::record_history::RecordWithHistory;
use guard::saved_plan::BulkTaskProgress;
use monitor::snapshot::{Signal, Snapshot};
use monitor::store_error::StoreError;
use monitor::trend::SignalCountHistory;
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry,
};
use payments::ids::{
    Attempt, EvidenceId, Holder, LogId, ProviderName, ProviderRef, RecordId, Version,
};
use payments::payment::PaymentStatus;
use payments::record::{Lease, Record, RecordStatus, RecoveryPoint};
use payments::time::{Now, Seconds};

use super::approval::{aged, consented, requested_retry};
use super::mock_store::MockStore;
use super::recorded::RecordedConsole;
use super::samples::{
    ago, charge, facts, hostile, incident, log, look, noon, record_facts, setup, stuck_records,
};

fn report_draft() -> ReportDraft {
    let open =
        "NOT CLOSED: 12 purchases open or not confirmed (EUR 1,934.20); 1 refund owed (EUR 35.50).";
    let summary = [
        (
            "What happened",
            "12 purchases needed attention: 11 charged but not recorded; 1 charged twice.",
        ),
        (
            "When",
            "For 20 min, from 2026-03-05 13:41:15Z (first affected payment) to 2026-03-05 14:01:15Z (last).",
        ),
        (
            "Customers and money",
            "12 customers. The purchases, paid or not, are for EUR 1,934.20.",
        ),
        (
            "Cause",
            "For 11 payments: pod-a was killed, after calling acme-psp. Nothing shows a cause for the other 1.",
        ),
        ("Status", open),
    ];
    ReportDraft {
        status: ReportStatus::Open,
        summary: summary.map(|(label, text)| (label, text.to_owned())).into(),
        verdict: open.to_owned(),
        files: Vec::new(),
    }
}

/// A model with a simulated database behind it that answers its effects.
pub struct Console {
    /// The model.
    pub model: Model,
    /// The time, moved by [`Console::wait`] and by typing.
    pub now: Now,
    /// What the provider will say.
    pub provider: LookupOutcome,
    /// What the provider will say about each record, when that differs from record to record.
    pub each: Option<fn(&Record) -> LookupOutcome>,
    /// What the database will say to an action.
    pub verdict: Option<Outcome>,
    /// Whether a confirmed plan gets no response, so that a test can report its results.
    pub holds_runs: bool,
    /// Records as the database has them.
    pub records: BTreeMap<RecordId, RecordWithHistory>,
    /// Every effect so far, in words.
    pub effects: Vec<String>,
    /// What is known to the ticket screen, and what it exported.
    pub store: MockStore,
    /// Texts that were copied.
    pub copied: Vec<String>,
    /// How many effects could change something, lookups aside.
    pub acts: usize,
    /// How many lookups were started. That of a group counts once.
    pub lookups: usize,
    /// What a film of it shows, when it is filmed.
    pub recorded: Option<RecordedConsole>,
    generation: u64,
    wished: Vec<Effect>,
    database: Option<Snapshot>,
    polled: Now,
}

impl Console {
    /// A console in production with `--act`, connected, looking at a snapshot.
    pub fn showing(snapshot: Snapshot) -> Self {
        Self::with(snapshot, "dark", WriteMode::On)
    }

    /// The same, in a look.
    pub fn with(snapshot: Snapshot, look_name: &str, acting: WriteMode) -> Self {
        static HISTORIES: OnceLock<BTreeMap<Signal, SignalCountHistory>> = OnceLock::new();
        let mut console = Self::blank(look_name, acting);
        let is_incident = snapshot == incident();
        console.model.data.histories = if is_incident {
            HISTORIES.get_or_init(|| histories(&snapshot)).clone()
        } else {
            histories(&snapshot)
        };
        console.send(Msg::Connected(Box::new(facts())));
        console.poll(snapshot);
        console
    }

    /// A console in an incident, where these keys lead to, drawn a second later.
    pub fn at(place: &str) -> Self {
        let mut console = Self::showing(incident());
        console.store = MockStore::telling("twice");
        console.keys(place);
        console.now = Now(console.now.0 + TimeDelta::seconds(1));
        console.send(Msg::Drawn);
        console
    }

    /// The same after one more key, with what it asked to read answered.
    pub fn after(place: &str, key: Chord) -> Self {
        let mut console = Self::at(place);
        console.key(key);
        console.settle_reads();
        console
    }

    /// A console in an incident, with a team's settings.
    pub fn for_team(team: TeamSettings, look_name: &str) -> Self {
        let mut console = Self::blank(look_name, WriteMode::On);
        console.model = Model::new(ConsoleSettings {
            team,
            ..setup(look(look_name), WriteMode::On)
        });
        console.store = MockStore::telling("twice");
        console.send(Msg::Connected(Box::new(facts())));
        console.poll(incident());
        console
    }

    /// The same for a team that has configured nothing.
    pub fn unconfigured() -> Self {
        Self::for_team(TeamSettings::default(), "dark")
    }

    /// A console that knows nothing yet.
    pub fn blank(look_name: &str, acting: WriteMode) -> Self {
        static RECORDS: OnceLock<BTreeMap<RecordId, RecordWithHistory>> = OnceLock::new();
        let records = RECORDS.get_or_init(|| {
            let all = hostile();
            all.stuck
                .value()
                .expect("records")
                .iter()
                .map(|r| (r.id.clone(), record_facts(r, noon())))
                .collect()
        });
        let records = records.clone();
        let first = stuck_records().remove(0);
        Self {
            model: Model::new(setup(look(look_name), acting)),
            now: Now(noon()),
            provider: LookupOutcome::Found {
                observed: vec![charge(&first, ChargeStatusClass::Succeeded)],
                unanswered: None,
                others: AbsenceCertainty::Consistent,
            },
            each: None,
            verdict: None,
            holds_runs: false,
            records,
            effects: vec![],
            store: MockStore::default(),
            copied: vec![],
            acts: 0,
            lookups: 0,
            recorded: None,
            generation: 0,
            wished: vec![],
            database: None,
            polled: Now(noon()),
        }
    }

    /// Sends a message; effects wait for [`Console::settle`].
    pub fn send(&mut self, msg: Msg) {
        let effects = self.take(msg);
        for effect in &effects {
            self.effects.push(name(effect));
            if is_look_up(effect) {
                self.lookups += 1;
            } else {
                self.acts += usize::from(effect.changes_external_state());
            }
        }
        self.wished.extend(effects);
        self.take(Msg::Drawn);
        if let Some(recorded) = &mut self.recorded {
            recorded.frame(&self.model, self.now);
        }
    }

    /// As the shell does: a film gets a message before the model takes it.
    fn take(&mut self, msg: Msg) -> Vec<Effect> {
        if let Some(recorded) = &mut self.recorded {
            recorded.observe(&self.model, &msg, self.now);
        }
        update(&mut self.model, msg, self.now)
    }

    /// A good poll.
    pub fn poll(&mut self, snapshot: Snapshot) {
        self.generation += 1;
        self.polled = self.now;
        self.database = Some(snapshot.clone());
        self.send(Msg::Polled(SnapshotPollResult {
            generation: self.generation,
            result: Ok(snapshot.into()),
            next_try: None,
        }));
    }

    /// A failed poll.
    pub fn fail(&mut self) {
        self.generation += 1;
        self.database = None;
        let why = StoreError::Unreachable {
            why: "connection refused".into(),
        };
        let next_try = Some(Seconds(4).after(self.now.0));
        self.send(Msg::Polled(SnapshotPollResult {
            generation: self.generation,
            result: Err(why),
            next_try,
        }));
    }

    /// Time passes.
    pub fn wait(&mut self, seconds: u64) {
        self.now = Now(Seconds(seconds).after(self.now.0));
        self.send(Msg::Wake);
    }

    /// A poll of the database as it is now, if there is one.
    pub fn poll_now(&mut self) {
        if let Some(database) = self.database.clone() {
            let records = &self.records;
            let open = |answer: &DatabaseQueryOutcome<Vec<Record>>| match answer {
                DatabaseQueryOutcome::Known { value, .. } => DatabaseQueryOutcome::known(
                    value
                        .iter()
                        .map(|r| {
                            records
                                .get(&r.id)
                                .map_or_else(|| r.clone(), |d| d.detail.record.clone())
                        })
                        .filter(|r| r.status == RecordStatus::Processing)
                        .collect(),
                    self.now.0,
                ),
                DatabaseQueryOutcome::NotKnown { .. } | DatabaseQueryOutcome::Off { .. } => {
                    answer.clone()
                }
            };
            let approvals = DatabaseQueryOutcome::known(self.approvals(), self.now.0);
            self.poll(Snapshot {
                db_now: self.now.0,
                approvals,
                stuck: open(&database.stuck).into(),
                unknown: open(&database.unknown).into(),
                ..database
            });
        }
    }

    /// One key, half a second after the last.
    pub fn key(&mut self, chord: Chord) {
        self.now = Now(self.now.0 + TimeDelta::milliseconds(500));
        if self.now.0 - self.polled.0 >= TimeDelta::seconds(2) {
            self.poll_now();
        }
        self.send(Msg::Key(chord));
    }

    /// Requests for approval of all records, newest first.
    pub fn approvals(&self) -> Vec<ApprovalRequest> {
        let asked = self
            .records
            .iter()
            .filter(|(_, record_facts)| !record_facts.approvals.is_empty());
        let mut all: Vec<ApprovalRequest> = asked
            .filter_map(|(id, _)| self.read(id))
            .flat_map(|record_facts| record_facts.approvals)
            .collect();
        all.sort_by_key(|request| std::cmp::Reverse(request.number));
        all
    }

    /// Keys in words: letters, and `<Enter>`, `<Esc>`, `<Del>`, `<Tab>`, `<C-k>`. Effects are answered.
    pub fn keys(&mut self, keys: &str) -> &mut Self {
        let mut rest = keys;
        while let Some(c) = rest.chars().next() {
            let named = rest.strip_prefix('<').and_then(|r| r.split_once('>'));
            let (chord, after) = match named {
                Some((name, after)) if named_key(name).is_some() => {
                    (named_key(name).expect("a key"), after)
                }
                _ => (
                    Chord::from_char(c),
                    rest.strip_prefix(c).expect("its first character"),
                ),
            };
            self.key(chord);
            self.settle();
            rest = after;
        }
        self
    }

    /// Answers every effect until none is left.
    pub fn settle(&mut self) {
        self.start_look_up();
        while !self.wished.is_empty() {
            for effect in std::mem::take(&mut self.wished) {
                self.answer(effect);
            }
            self.start_look_up();
        }
    }

    /// Answers effects that did not come from a message.
    pub fn answer_all(&mut self, effects: Vec<Effect>) {
        self.wished.extend(effects);
        self.settle();
    }

    /// Lets the moment pass for which a lookup waits after its key.
    pub fn start_look_up(&mut self) {
        let look_up = self.model.data.look_up.as_ref();
        if let Some(look_up) = look_up.filter(|one| one.unsent.is_some()) {
            self.now = Now(self.now.0.max(look_up.starts_at));
            self.send(Msg::Wake);
        }
    }

    fn read(&self, id: &RecordId) -> Option<RecordWithHistory> {
        let mut record_facts = self.records.get(id).cloned()?;
        record_facts.at = self.now.0;
        aged(&mut record_facts, self.now.0);
        // A film masks the details of a timeline, and is compared with the real picture.
        if let (Some(_), DatabaseQueryOutcome::Known { value, .. }) =
            (&self.recorded, &mut record_facts.timeline)
        {
            for line in value {
                line.detail = None;
            }
        }
        Some(record_facts)
    }

    /// Answers what was asked to be read, and leaves the rest unanswered.
    pub fn settle_reads(&mut self) {
        self.start_look_up();
        while !self.wished.is_empty() {
            for effect in std::mem::take(&mut self.wished) {
                match effect {
                    Effect::Act(..)
                    | Effect::ApprovalAction(..)
                    | Effect::Acknowledge(_)
                    | Effect::Simulate(_)
                    | Effect::Panel(_)
                    | Effect::Group(..)
                    | Effect::Report(..)
                    | Effect::StopReport
                    | Effect::WriteReport(_) => {}
                    Effect::Quit
                    | Effect::Redraw
                    | Effect::PollNow
                    | Effect::ScanNow
                    | Effect::Open(_)
                    | Effect::Find(_)
                    | Effect::Prepare(..)
                    | Effect::Check(..)
                    | Effect::ReadBack(..)
                    | Effect::Copy(_)
                    | Effect::Ticket(_)
                    | Effect::Export(_)
                    | Effect::Refused(_) => self.answer(effect),
                }
            }
        }
    }

    fn answer(&mut self, effect: Effect) {
        match effect {
            Effect::Report(_, snapshot, _) => {
                self.send(Msg::ReportDrafted(
                    snapshot.db_now,
                    Ok(Box::new(report_draft())),
                ));
            }
            Effect::Open(id) => {
                let read = self.read(&id).map(Box::new);
                self.send(Msg::RecordFacts(id, Ok(read)));
            }
            Effect::Prepare(run, id) => {
                let read = self.read(&id).map(Box::new);
                self.send(Msg::Guard(run, PlanDialogResponse::Prepared(Ok(read))));
            }
            Effect::Check(run, id) => {
                let read = self.read(&id).map(Box::new);
                self.send(Msg::Guard(run, PlanDialogResponse::Checked(Ok(read))));
            }
            Effect::Act(run, armed) => {
                let id = armed.record_id();
                let action = armed.database_command().action;
                if self.verdict.is_none() {
                    self.change(
                        &id,
                        action,
                        armed.database_command().expect.provider_ref.clone(),
                    );
                }
                let done = Outcome::Done {
                    log: Some(LogId(9921)),
                    detail: None,
                };
                let outcome = self.verdict.clone().unwrap_or(done);
                let after = Ok(self.read(&id));
                self.send(Msg::Guard(
                    run,
                    PlanDialogResponse::Acted(Box::new(OperatorActionResult {
                        outcome,
                        evidence: None,
                        after,
                    })),
                ));
            }
            Effect::ApprovalAction(run, consent) => {
                let (id, login) = (
                    consent.record_id(),
                    self.model.data.setup.context.role.clone(),
                );
                if self.verdict.is_none() {
                    let record_facts = self.records.get_mut(&id).expect("a record");
                    consented(record_facts, consent.database_command(), &login, self.now.0);
                }
                let outcome = self.verdict.clone().unwrap_or(Outcome::Done {
                    log: Some(LogId(9921)),
                    detail: None,
                });
                let after = Ok(self.read(&id));
                self.send(Msg::Guard(
                    run,
                    PlanDialogResponse::Acted(Box::new(OperatorActionResult {
                        outcome,
                        evidence: None,
                        after,
                    })),
                ));
            }
            Effect::ReadBack(run, intent) => {
                let mut entry = log().remove(0);
                entry.intent = Some(intent);
                entry.result = Some("not done".into());
                entry.detail = Some("Closed: the change never reached the database.".into());
                self.send(Msg::Guard(
                    run,
                    PlanDialogResponse::ReadBack(Ok(Some(Box::new(entry)))),
                ));
            }
            Effect::Group(run, BulkPaymentTask::LookUp(ids)) => self.look_up_group(run, ids),
            Effect::Group(run, task) => self.run_task(run, task),
            Effect::Copy(text) => {
                self.copied.push(text);
                self.send(Msg::Notice("Copied.".into()));
            }
            Effect::Find(text) => self.send(Msg::Found(text, Ok(vec![]))),
            Effect::Ticket(wish) => {
                let received = self.store.answer(wish);
                self.send(Msg::Ticket(received));
            }
            Effect::Export(files) => {
                self.store.exported.extend(files);
                self.send(Msg::Notice("Written.".into()));
            }
            Effect::Quit
            | Effect::Redraw
            | Effect::PollNow
            | Effect::ScanNow
            | Effect::Refused(_)
            | Effect::StopReport
            | Effect::WriteReport(_)
            | Effect::Simulate(_)
            | Effect::Panel(_)
            | Effect::Acknowledge(_) => {}
        }
    }

    /// Returns the provider's response, and stores it unless the console is read-only.
    fn look_up(&mut self, id: &RecordId) -> Evidence {
        let stored = self.model.data.setup.acting == WriteMode::On;
        let newest = self.records[id]
            .evidence
            .iter()
            .filter_map(|e| Some(e.id?.0))
            .max()
            .unwrap_or(0);
        let found = Evidence {
            id: stored.then_some(EvidenceId(newest.max(30) + 1)),
            operator: self.model.data.setup.context.operator.clone(),
            provider: ProviderName::new("acme-psp"),
            started_at: self.now.0,
            outcome: match self.each {
                Some(each) => each(&self.records.get(id).expect("a record").detail.record),
                None => self.provider.clone(),
            },
            disputed: None,
            steps: vec![LookupTraceEntry {
                asked: LookupSubject::described("GET /charges?key=…"),
                answered: "200".into(),
                request_id: Some("req_8Kq2".into()),
                ..LookupTraceEntry::default()
            }],
        };
        if stored {
            self.records
                .get_mut(id)
                .expect("a record")
                .evidence
                .insert(0, found.clone());
        }
        found
    }

    fn look_up_group(&mut self, run: DialogRunNumber, ids: Vec<RecordId>) {
        let progress = BulkTaskProgress {
            requests: 0,
            done: ids.len(),
            ..BulkTaskProgress::with_total(ids.len())
        };
        let mut reports = Vec::new();
        for id in ids {
            let evidence = self.records.contains_key(&id).then(|| self.look_up(&id));
            let result = self
                .read(&id)
                .zip(evidence)
                .ok_or_else(|| "There is no such record.".to_owned());
            reports.push(PaymentLookUpResult { id, result });
        }
        for msg in [
            BulkTaskResponse::LookedUp(progress, reports),
            BulkTaskResponse::Ended,
        ] {
            self.send(Msg::Guard(run, PlanDialogResponse::Group(msg)));
        }
    }

    /// Returns the calls that the database got to change a record, in words.
    pub fn changes(&self) -> Vec<&str> {
        let calls = self
            .effects
            .iter()
            .filter_map(|one| one.strip_prefix("Act("));
        calls
            .filter_map(|call| call.split_once(", ")?.1.strip_suffix(')'))
            .collect()
    }

    fn change(&mut self, id: &RecordId, action: &str, charge: Option<ProviderRef>) {
        let record_facts = self.records.get_mut(id).expect("a record");
        if action == "hand_back" {
            // It takes no lease and changes nothing of the record.
            record_facts
                .resumes
                .insert(0, requested_retry(record_facts, self.now.0));
            return;
        }
        let record = &mut record_facts.detail.record;
        record.version = Version::new("f".repeat(64));
        record.changed_at = self.now.0;
        record.attempt = Some(Attempt(4));
        match action {
            "adopt" => {
                record.status = RecordStatus::Done;
                record.payment_status = Some(PaymentStatus::Succeeded);
                record.recovery_point = Some(RecoveryPoint::Done);
                record.provider_ref = charge;
                record_facts.detail.response_code = Some(201);
            }
            "hold" => {
                record.lease = Lease {
                    until: Some(Seconds(900).after(self.now.0)),
                    holder: Some(Holder::new("operator:dana")),
                }
            }
            _ => {}
        }
    }

    /// The state of a screen.
    pub fn screen<S: Screen>(&self, id: ScreenId) -> &S {
        self.model
            .screens
            .downcast_screen(id)
            .expect("such a screen")
    }

    /// The words on a wide terminal.
    pub fn words(&self) -> String {
        super::rendered::words(&super::rendered::draw(&self.model, 130, 36, self.now))
    }

    #[track_caller]
    pub fn shows(&mut self, text: &str) -> &mut Self {
        assert!(
            super::rendered::has_text(&self.words(), text),
            "not on screen: {text}\n{}",
            self.words()
        );
        self
    }

    #[track_caller]
    pub fn shows_not(&mut self, text: &str) -> &mut Self {
        assert!(
            !super::rendered::has_text(&self.words(), text),
            "on screen: {text}\n{}",
            self.words()
        );
        self
    }

    /// Types a text into a field.
    pub fn write(&mut self, text: &str) -> &mut Self {
        for c in text.chars() {
            self.key(Chord::from_char(c));
        }
        self.settle();
        self
    }
}

/// An hour of samples that end at what the snapshot says.
fn histories(snapshot: &Snapshot) -> BTreeMap<Signal, SignalCountHistory> {
    let mut all: BTreeMap<Signal, SignalCountHistory> = BTreeMap::new();
    for signal in Signal::ALL {
        let count = snapshot
            .signal_count(signal)
            .map_or(0, |p| p.count.lower_bound());
        for minute in (1..60_u64).rev() {
            let value = if minute > 22 {
                0
            } else {
                count * (22 - minute) / 22
            };
            all.entry(signal).or_default().push(ago(minute * 60), value);
        }
    }
    all
}

/// A lookup asks the provider and changes nothing.
fn is_look_up(effect: &Effect) -> bool {
    matches!(effect, Effect::Group(_, BulkPaymentTask::LookUp(_)))
}

fn named_key(name: &str) -> Option<Chord> {
    Some(match name {
        "Enter" => Key::Enter.into(),
        "Esc" => Key::Esc.into(),
        "Del" => Key::Delete.into(),
        "Tab" => Key::Tab.into(),
        "S-Tab" => Key::BackTab.into(),
        "BS" => Key::Backspace.into(),
        "Down" => Key::Down.into(),
        "Up" => Key::Up.into(),
        _ => Chord::ctrl(name.strip_prefix("C-")?.chars().next()?),
    })
}

fn name(effect: &Effect) -> String {
    match effect {
        Effect::Act(run, armed) => {
            format!(
                "Act({}, {} {})",
                run.0,
                armed.database_command().action,
                armed.record_id()
            )
        }
        Effect::ApprovalAction(run, consent) => {
            format!(
                "Consent({}, {} {})",
                run.0,
                consent.database_command().action,
                consent.record_id()
            )
        }
        Effect::Prepare(run, id) => format!("Prepare({}, {id})", run.0),
        Effect::Check(run, id) => format!("Check({}, {id})", run.0),
        Effect::Acknowledge(sent) => {
            let keys: Vec<_> = sent
                .iter()
                .map(|checked| checked.database_command().key.to_string())
                .collect();
            format!("Acknowledge({})", keys.join(", "))
        }
        Effect::Refused(event) => format!("Refused({})", event.what),
        Effect::Open(id) => format!("Open({id})"),
        Effect::Group(run, BulkPaymentTask::Apply(_)) => format!("Apply({})", run.0),
        Effect::Group(run, BulkPaymentTask::Decide(_)) => format!("Decide({})", run.0),
        Effect::Group(run, task) => format!("Group({}, {task:?})", run.0),
        Effect::Report(..) => "Report".to_owned(),
        Effect::StopReport => "StopReport".to_owned(),
        Effect::WriteReport(_) => "WriteReport".to_owned(),
        Effect::Export(files) => format!("Export({})", files.len()),
        Effect::Quit
        | Effect::Redraw
        | Effect::PollNow
        | Effect::ScanNow
        | Effect::Find(_)
        | Effect::ReadBack(..)
        | Effect::Ticket(_)
        | Effect::Simulate(_)
        | Effect::Panel(_)
        | Effect::Copy(_) => {
            format!("{effect:?}")
        }
    }
}
