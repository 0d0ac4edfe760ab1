//! One round: an action, a moment of it, a fault at that moment; then the restart, and the same again.

use std::collections::{BTreeMap, BTreeSet};

use sqlx::Executor;
use tokio::task::JoinHandle;

use super::actions::{Action, Truth};
use super::fixture::Fixture;
use super::pipe::Way;
use super::plan::{self, Depth, Part};
use super::play::{self, Next, Player, Point};
use super::worker::{Deed, Ended, Order};
use crate::support::shop::Stuck;

/// What is done to the console at a moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// SIGKILL.
    Kill,
    /// Its connections to the database end; new ones are made.
    Cut,
    /// The database is away until the action has ended.
    Away,
    /// The provider is away until the action has ended.
    Provider,
    /// The call was sent and done, its answer is lost, and the connection with it.
    AnswerLost,
    /// The call was sent, SIGKILL, and the call is done only after it was read back.
    Late,
}

/// How often a round is played whose moment did not come.
pub const TRIES: usize = 3;

/// Everything rounds are played with.
pub struct Rounds {
    pub fixture: Fixture,
    player: Option<(&'static str, Player)>,
    spare: Option<(&'static str, JoinHandle<Player>)>,
    /// Rounds that met their moment, and moments that did not come again.
    pub played: usize,
    pub missed: Vec<String>,
    counts: BTreeMap<Fault, usize>,
}

impl Rounds {
    pub fn new(fixture: Fixture) -> Self {
        Self {
            fixture,
            player: None,
            spare: None,
            played: 0,
            missed: Vec::new(),
            counts: BTreeMap::new(),
        }
    }

    /// A console of this person, connected.
    pub async fn player(&mut self, who: &'static str) -> Player {
        if let Some((sits, player)) = self.player.take()
            && sits == who
        {
            return player;
        }
        match self.spare.take() {
            Some((sits, starting)) if sits == who => starting.await.expect("a console"),
            _ => play::start(who, &self.fixture).await.await,
        }
    }

    /// Keeps a console for the next round.
    pub fn keep(&mut self, who: &'static str, player: Player) {
        self.player = Some((who, player));
    }

    /// The next console starts while this one is looked at.
    async fn start_spare(&mut self, who: &'static str) {
        if self.spare.is_none() {
            self.spare = Some((who, tokio::spawn(play::start(who, &self.fixture).await)));
        }
    }

    /// The moments of an action, as a run without faults shows them.
    pub async fn discover(&mut self, action: Action) -> Vec<Point> {
        let stuck = self.fixture.record(action).await;
        let mut player = self.player(action.who()).await;
        // The first time statements are prepared; from the second on it is as it always is.
        let (ended, points) = player
            .watched(&Order::One(action.deed(), stuck.id.clone()))
            .await;
        assert_eq!(ended, Ended::Done, "{action:?} without a fault");
        self.player = Some((action.who(), player));
        self.judge(action, &stuck, "no fault").await;
        points
    }

    /// The moments of several runs together: an answer that is there at once has no moment under way.
    async fn discover_all(&mut self, action: Action) -> Vec<Point> {
        if action == Action::Fail {
            // The first lookup of a decline calibrates the search. Those requests never come again.
            self.discover(action).await;
        }
        let mut points = self.discover(action).await;
        for _ in 1..TRIES {
            if missing(action, &points).is_none() {
                break;
            }
            let known: BTreeSet<Point> = points.iter().cloned().collect();
            points.extend(
                self.discover(action)
                    .await
                    .into_iter()
                    .filter(|point| !known.contains(point)),
            );
        }
        points
    }

    /// Plays everything that is planned for some actions, tells what was played, and looks at all that is left.
    pub async fn all(mut self, actions: &[Action], part: Part) {
        let depth = Depth::asked();
        for action in actions {
            let points = self.discover_all(*action).await;
            assert_wrapped(*action, &points);
            let rounds = plan::rounds(*action, &points, part, depth);
            let moments = points
                .iter()
                .filter(|point| Part::from_point(point) == part)
                .count();
            println!(
                "{action:?}: {} moments, {moments} of {part:?}; {} rounds",
                points.len(),
                rounds.len()
            );
            for (point, fault) in &rounds {
                self.insist(*action, point, *fault).await;
            }
            if *action == Action::LetRetry {
                self.fixture.take_up().await;
            }
        }
        Box::pin(self.finish()).await;
    }

    /// Checks that enough rounds met their moment and that the audit log is intact.
    pub async fn finish(mut self) {
        let depth = Depth::asked();
        println!(
            "{} rounds, {depth:?}: {:?}; moments that did not come again: {:?}",
            self.played, self.counts, self.missed
        );
        assert!(
            self.missed.len() * 20 <= self.played,
            "too many moments did not come again: {:?}",
            self.missed
        );
        self.verify().await;
        drop((self.player.take(), self.spare.take()));
        self.fixture.close().await;
    }

    /// A moment is not seen when the answer is there at once: then the round is played again, on another record.
    async fn insist(&mut self, action: Action, point: &Point, fault: Fault) {
        let missed = self.missed.len();
        for _ in 0..TRIES {
            let before = self.missed.len();
            self.play(action, point, fault).await;
            if self.missed.len() == before {
                self.missed.truncate(missed);
                return;
            }
        }
        self.missed.truncate(missed + 1);
    }

    /// The log's chain is whole and nothing in it is open, as `unstuck audit verify` says.
    async fn verify(&self) {
        let settings = self
            .fixture
            .settings("kim", self.fixture.server, 0, String::new());
        let folder = tempfile::tempdir().expect("a folder");
        if let Some(mapping) = &self.fixture.mapping {
            let config = format!("[environments.demo]\nkind = 'demo'\nschema = 'shop'\n{mapping}");
            std::fs::write(folder.path().join("unstuck.toml"), config).expect("a configuration");
        }
        let ran = tokio::process::Command::new(crate::support::launch::binary())
            .args(["audit", "verify"])
            .current_dir(folder.path())
            .env("UNSTUCK_DATABASE_URL", settings.database)
            .output()
            .await
            .expect("the binary");
        let output = String::from_utf8_lossy(&ran.stdout);
        assert!(
            ran.status.success(),
            "{output} {}",
            String::from_utf8_lossy(&ran.stderr)
        );
        assert!(output.contains("intact: every row from au_1"), "{output}");
        assert!(!output.contains("open:"), "{output}");
    }

    /// Counts a round that met its moment.
    pub fn count(&mut self, fault: Fault) {
        self.played += 1;
        *self.counts.entry(fault).or_default() += 1;
    }

    /// Plays one round.
    pub async fn play(&mut self, action: Action, point: &Point, fault: Fault) {
        let stuck = self.fixture.record(action).await;
        let reported = format!("{action:?}, {fault:?} at {point}, {}", stuck.id.key);
        let order = Order::One(action.deed(), stuck.id.clone());
        let met = match self.disturb(&order, action, &stuck, point, fault).await {
            Disturbed::Missed => false,
            Disturbed::Ended(ended) => {
                self.honest(action, &stuck, &ended, &reported).await;
                if fault == Fault::AnswerLost {
                    // Of the change nobody knows; without the intent's number it was never sent.
                    let of_the_change = point.name.contains(action.function());
                    let output = if of_the_change {
                        matches!(ended, Ended::Unknown(Some(_)))
                    } else {
                        matches!(ended, Ended::Refused(_))
                    };
                    assert!(output, "{reported}: it said {ended:?}");
                }
                true
            }
            Disturbed::Killed => true,
        };
        if met {
            self.count(fault);
        } else {
            self.missed.push(reported.clone());
        }
        self.again(action, &stuck, &reported).await;
        self.judge(action, &stuck, &reported).await;
    }

    /// Starts an order, and injects a fault at `point`. A lost or late call is that of `stuck`.
    pub async fn disturb(
        &mut self,
        order: &Order,
        action: Action,
        stuck: &Stuck,
        point: &Point,
        fault: Fault,
    ) -> Disturbed {
        let mut player = self.player(action.who()).await;
        if fault == Fault::Late {
            // The call waits 3 s for the lock: too short to start the console that reads it back.
            self.player = Some((action.who(), self.player(action.who()).await));
        }
        player.record(order).await;
        let mut met = false;
        let mut locker = None;
        let mut rows = 0;
        let ended = loop {
            let at = match player.next().await {
                Next::At(at) => at,
                Next::Ended(ended) => break ended,
            };
            // What has to be ready before the call is sent.
            if at.moment == "before"
                && (&at.name, at.nth) == (&point.name, point.nth)
                && point.moment == "under-way"
            {
                match fault {
                    Fault::AnswerLost => {
                        rows = self.fixture.number(ROWS, stuck.id.key.as_str()).await;
                        player.database.set(Way::AnswersKept);
                    }
                    Fault::Late => locker = Some(self.lock(stuck).await),
                    Fault::Kill | Fault::Cut | Fault::Away | Fault::Provider => {}
                }
            }
            if at != *point {
                player.go().await;
                continue;
            }
            met = true;
            match fault {
                Fault::Kill => {
                    self.start_spare(action.who()).await;
                    player.kill().await.until_drained().await;
                    return Disturbed::Killed;
                }
                Fault::Late => {
                    let mut locker = locker.expect("a lock");
                    self.until(WAITING, stuck, |waiting| waiting > 0).await;
                    let way = player.kill().await;
                    self.read_back(action, stuck, "not done").await;
                    locker
                        .execute("ROLLBACK")
                        .await
                        .expect("the lock is let go");
                    way.until_drained().await;
                    let facts = self.fixture.facts(action, stuck).await;
                    assert_eq!(
                        (facts.effect, facts.logged_done),
                        (0, 0),
                        "a call that came late did something: {facts:?}"
                    );
                    return Disturbed::Killed;
                }
                Fault::Cut => player.database.cut(),
                Fault::Away => {
                    player.database.set(Way::Closed);
                    player.database.cut();
                }
                Fault::Provider => {
                    player.provider.set(Way::Closed);
                    player.provider.cut();
                }
                Fault::AnswerLost => {
                    self.until(ROWS, stuck, |now| now > rows).await;
                    player.database.cut();
                    player.database.set(Way::Open);
                }
            }
            player.run().await;
        };
        player.database.set(Way::Open);
        player.provider.set(Way::Open);
        // Cut off is not stopped: the server may still be at work on what it was sent.
        player.database.until_drained().await;
        self.player = Some((action.who(), player));
        if met {
            Disturbed::Ended(ended)
        } else {
            Disturbed::Missed
        }
    }

    /// What the console said is so, or it said that it does not know.
    async fn honest(&mut self, action: Action, stuck: &Stuck, ended: &Ended, reported: &str) {
        let facts = self.fixture.facts(action, stuck).await;
        let so = match ended {
            // A lookup that got no answer is done, and says so.
            Ended::Done => facts.effect == 1 || action == Action::LookUp,
            Ended::Refused(_) | Ended::Conflict(_) | Ended::NoPlan(_) => facts.effect == 0,
            Ended::Unknown(intent) => intent.is_some(),
            Ended::Outcome(_) | Ended::Applied(_) => false,
        };
        assert!(so, "{reported}: it said {ended:?}, and {facts:?}");
    }

    /// The restart: what has no outcome is read back; what was not done is done.
    async fn again(&mut self, action: Action, stuck: &Stuck, reported: &str) {
        let mut player = self.player(action.who()).await;
        let facts = self.fixture.facts(action, stuck).await;
        for intent in &facts.open {
            let ended = player.undisturbed(Deed::ReadBack(*intent), stuck).await;
            assert!(
                matches!(&ended, Ended::Outcome(Some(_))),
                "{reported}: intent {intent} reads back as {ended:?}"
            );
        }
        let facts = self.fixture.facts(action, stuck).await;
        assert_eq!(
            facts.open,
            Vec::<i64>::new(),
            "{reported}: closed by reading back"
        );
        if facts.effect == 0 {
            let ended = player.undisturbed(action.deed(), stuck).await;
            assert_eq!(ended, Ended::Done, "{reported}: the same again");
        }
        if matches!(action, Action::LookUp | Action::Hold | Action::Release) {
            // On to the end: whatever happened on the way, the record is finished.
            for deed in [Deed::LookUp, Deed::Resume] {
                let ended = player.undisturbed(deed, stuck).await;
                assert_eq!(ended, Ended::Done, "{reported}: {deed:?} at the end");
            }
        }
        self.player = Some((action.who(), player));
    }

    async fn read_back(&mut self, action: Action, stuck: &Stuck, word: &str) {
        let mut player = self.player(action.who()).await;
        let facts = self.fixture.facts(action, stuck).await;
        assert_eq!(facts.open.len(), 1, "{facts:?}");
        let ended = player
            .undisturbed(Deed::ReadBack(facts.open[0]), stuck)
            .await;
        assert_eq!(ended, Ended::Outcome(Some(word.to_owned())));
        self.player = Some((action.who(), player));
    }

    /// Done once, said once, nothing lost, nothing charged.
    pub async fn judge(&mut self, action: Action, stuck: &Stuck, reported: &str) {
        let facts = self.fixture.facts(action, stuck).await;
        assert!(facts.open.is_empty(), "{reported}: {facts:?}");
        if action == Action::LookUp {
            assert!(
                facts.effect > 0 && facts.effect == facts.logged_done,
                "{reported}: {facts:?}"
            );
        } else {
            assert_eq!(
                (facts.effect, facts.logged_done),
                (1, 1),
                "{reported}: {facts:?}"
            );
        }
        let charges = self
            .fixture
            .provider_control()
            .list_order_charges(&stuck.order);
        let charge = charges
            .first()
            .map_or_else(|| "-".to_owned(), |charge| charge.id.clone());
        let made = match action.truth() {
            Truth::Charged | Truth::Refunded | Truth::Declined => 1,
            Truth::Absent => 0,
        };
        assert_eq!(charges.len(), made, "{reported}: {charges:?}");
        let (record, payment) = match action {
            Action::LookUp | Action::Hold | Action::Release if reported == "no fault" => return,
            Action::LookUp | Action::Adopt | Action::Hold | Action::Release => {
                ("done", format!("succeeded {charge}"))
            }
            Action::Fail | Action::Reverse => ("done", format!("failed {charge}")),
            Action::NotCharged => ("done", "failed -".to_owned()),
            Action::Note
            | Action::Escalate
            | Action::LetRetry
            | Action::Ask
            | Action::Approve
            | Action::Refuse
            | Action::Withdraw
            | Action::TakeBack => ("processing", "unknown -".to_owned()),
        };
        assert_eq!(
            (facts.record.as_str(), &facts.payment),
            (record, &payment),
            "{reported}"
        );
    }

    async fn lock(&self, stuck: &Stuck) -> sqlx::PgConnection {
        let mut locker = self.fixture.shop.admin().await;
        locker.execute("BEGIN").await.expect("a transaction");
        let lock = sqlx::query("SELECT 1 FROM idempotency_keys WHERE key = $1 FOR UPDATE")
            .bind(stuck.id.key.as_str());
        lock.execute(&mut locker).await.expect("the record's lock");
        locker
    }

    async fn until(&mut self, query: &'static str, stuck: &Stuck, wanted: impl Fn(i64) -> bool) {
        let look = async {
            while !wanted(self.fixture.number(query, stuck.id.key.as_str()).await) {
                tokio::time::sleep(std::time::Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(crate::support::PATIENCE, look)
            .await
            .unwrap_or_else(|_| panic!("never so: {query}"));
    }
}

/// A moment without which an await was not wrapped, if one is missing.
fn missing(action: Action, points: &[Point]) -> Option<String> {
    let function = action.function();
    let sent = ["do_intent", function, "get_environment.sql"]
        .into_iter()
        .chain((action == Action::LookUp).then_some("GET head"));
    sent.flat_map(|name| ["before", "under-way", "after"].map(|moment| (moment, name)))
        .find(|(moment, name)| {
            !points
                .iter()
                .any(|point| point.moment == *moment && point.name.ends_with(name))
        })
        .map(|(moment, name)| format!("{moment} {name}"))
}

fn assert_wrapped(action: Action, points: &[Point]) {
    if let Some(moment) = missing(action, points) {
        panic!("{action:?} has no moment {moment}: {points:?}");
    }
}

pub enum Disturbed {
    Killed,
    Ended(Ended),
    /// The moment did not come.
    Missed,
}

/// Rows of the log about a record: every guarded call that was done left one.
const ROWS: &str = "SELECT count(*) FROM unstuck.action_log WHERE key = $1";

/// Guarded calls of consoles that wait for a lock.
const WAITING: &str = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'unstuck' \
    AND wait_event_type = 'Lock' AND $1 <> ''";
