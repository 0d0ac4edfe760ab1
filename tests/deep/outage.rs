//! The database goes away, is cut off, or is locked: the console keeps drawing, says what it knows, and comes back.

use std::sync::Arc;

use console::data::latest_poll::DataFreshness;
use console::texts::NOTHING_SENT_NOTICE;
use console::{Model, Msg, WriteMode, update};
use engine::clock;
use engine::service_store::ServiceStore;
use guard::action::RequestedAction;
use monitor::snapshot::Signal;
use payments::time::Seconds;
use sqlx::{Connection, Executor};
use tokio::sync::mpsc;
use unstuck::shell::poll;

use crate::support::PATIENCE;
use crate::support::cluster::own;
use crate::support::keys::Key;
use crate::support::model::{rendered, samples};
use crate::support::pty::{Ended, Pty};
use crate::support::shop::{Shop, by_hand};
use crate::support::store::require_server_timeouts;
use crate::support::terminal::Terminal;

const LOCK_HELD: &str = "session holds a lock";

/// The console without its terminal: the real poller and store, the real model and view.
struct Screen {
    model: Model,
    polling: poll::PollerHandle,
    answers: mpsc::Receiver<Msg>,
}

impl Screen {
    async fn open(shop: &mut Shop) -> Self {
        let login = shop.login("kim").await;
        let store = Arc::new(ServiceStore::new(Shop::store_options(shop.options(&login))));
        let (output, answers) = mpsc::channel(64);
        let polling = poll::start_polling(
            engine::watch::observer::Observer::new(
                store,
                engine::watch::sources::ExternalDataSources::default(),
            ),
            Seconds(1),
            output,
        );
        let mut setup = samples::setup(samples::look("dark"), WriteMode::On);
        setup.poll_every = Seconds(1);
        Self {
            model: Model::new(setup),
            polling,
            answers,
        }
    }

    /// What a person sees at this moment.
    fn rendered(&self) -> String {
        rendered::words(&rendered::draw(&self.model, 80, 24, clock::now()))
    }

    fn freshness(&self) -> DataFreshness {
        self.model.data.data_freshness(clock::now())
    }

    /// Takes what comes until the model is as wanted, drawing a frame after everything.
    async fn until(&mut self, what: &str, wanted: impl Fn(&Model) -> bool) {
        let watching = async {
            while !wanted(&self.model) {
                tokio::select! {
                    Ok(()) = self.polling.latest.changed() => {
                        let newest = self.polling.latest.borrow_and_update().clone();
                        if let Some(polled) = newest {
                            update(&mut self.model, Msg::Polled(polled), clock::now());
                        }
                    }
                    Some(msg) = self.answers.recv() => {
                        update(&mut self.model, msg, clock::now());
                    }
                    () = tokio::time::sleep(std::time::Duration::from_millis(200)) => {
                        update(&mut self.model, Msg::Wake, clock::now());
                    }
                }
                assert!(
                    self.rendered().lines().count() == 24,
                    "a whole frame, whatever happens"
                );
            }
        };
        let came = tokio::time::timeout(PATIENCE, watching).await.is_ok();
        assert!(
            came,
            "never {what}; errors {:?}; the screen:\n{}",
            self.model.data.latest_poll.errors,
            self.rendered()
        );
    }

    async fn until_fresh(&mut self) {
        self.until("fresh", |model| {
            matches!(
                model.data.data_freshness(clock::now()),
                DataFreshness::Fresh(_)
            ) && model.data.latest_poll.consecutive_failures() == 0
        })
        .await;
    }

    /// What the database allows is looked at after the first numbers.
    async fn until_ready_to_act(&mut self) {
        self.until("ready to act", |model| {
            model
                .data
                .action_blocked_reason(RequestedAction::Resume, clock::now())
                .is_none()
        })
        .await;
    }

    /// The banner stands two failed polls after the first, over the picture of before.
    async fn until_lost(&mut self) {
        let before = self.model.data.latest_poll.as_of_time_label();
        let mut failures = 0;
        while !matches!(self.freshness(), DataFreshness::Lost(_)) {
            assert!(
                failures < 2,
                "two polls failed and no banner:\n{}",
                self.rendered()
            );
            let seen = self.model.data.latest_poll.consecutive_failures();
            self.until("another poll", |model| {
                model.data.latest_poll.consecutive_failures() != seen
                    || model.data.latest_poll.as_of_time_label() != before
            })
            .await;
            failures = self.model.data.latest_poll.consecutive_failures();
            if failures == 0 {
                // A poll that was under way still came through.
                return Box::pin(self.until_lost()).await;
            }
        }
        assert_eq!(
            self.model.data.latest_poll.as_of_time_label(),
            before,
            "the last picture is kept"
        );
        let rendered = self.rendered();
        assert!(
            rendered.contains(&format!("as of {before}")) || rendered.contains(&before),
            "as of {before}:\n{rendered}"
        );
        assert!(
            rendered.to_lowercase().contains("database"),
            "the banner:\n{rendered}"
        );
        let why = self
            .model
            .data
            .action_blocked_reason(RequestedAction::Resume, clock::now())
            .expect("actions are off");
        assert!(
            why.contains("Actions are off: the database does not respond"),
            "{why}"
        );
        assert_eq!(
            self.model
                .data
                .action_blocked_reason(RequestedAction::LookUp, clock::now()),
            Some(why)
        );
    }
}

fn stuck(model: &Model) -> Option<u64> {
    model
        .data
        .latest_poll
        .snapshot()?
        .signal_count(Signal::Stuck)
        .map(|pulse| pulse.count.lower_bound())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_database_that_is_killed_is_said_to_be_and_comes_back_by_itself() {
    let cluster = own().await;
    let mut shop = Shop::on_cluster(&cluster, "killed", by_hand()).await;
    shop.stuck(2).await;
    // Past the policy's grace they count as stuck.
    shop.run("UPDATE idempotency_keys SET locked_until = now() - interval '1 hour'")
        .await;
    let mut screen = Screen::open(&mut shop).await;
    screen
        .until("two stuck", |model| stuck(model) == Some(2))
        .await;
    screen.until_ready_to_act().await;
    cluster.kill_with_sigkill().unwrap();
    screen.until_lost().await;
    assert_eq!(
        stuck(&screen.model),
        Some(2),
        "what was known is still shown"
    );
    // Still gone two polls later: still there, nothing queued, nothing given up.
    let failures = screen.model.data.latest_poll.consecutive_failures();
    screen
        .until("two more failures", |model| {
            model.data.latest_poll.consecutive_failures() >= failures + 2
        })
        .await;
    assert!(screen.model.data.latest_poll.next_try.is_some());
    cluster.restart().await.unwrap();
    screen.until_fresh().await;
    assert!(
        screen
            .model
            .notice
            .as_ref()
            .is_some_and(|n| format!("{n:?}").contains("reachable again"))
    );
    assert_eq!(
        (
            stuck(&screen.model),
            screen
                .model
                .data
                .action_blocked_reason(RequestedAction::Resume, clock::now())
        ),
        (Some(2), None)
    );
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connections_that_are_cut_are_made_again() {
    let mut shop = Shop::open("cut", by_hand()).await;
    let mut screen = Screen::open(&mut shop).await;
    screen.until_fresh().await;
    let cut = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'unstuck'";
    for _ in 0..3 {
        let before = screen.model.data.latest_poll.as_of_time_label();
        shop.until_cut(cut).await;
        screen
            .until("a failed poll or a new one", |model| {
                model.data.latest_poll.consecutive_failures() > 0
                    || model.data.latest_poll.as_of_time_label() != before
            })
            .await;
        screen.until_fresh().await;
        screen.until_ready_to_act().await;
    }
    // As long as every new connection is cut, too, the database counts as lost.
    let name = shop.database.name().to_owned();
    shop.run(&format!("ALTER DATABASE {name} CONNECTION LIMIT 0"))
        .await;
    shop.until_cut(cut).await;
    screen
        .until("lost", |model| {
            matches!(
                model.data.data_freshness(clock::now()),
                DataFreshness::Lost(_)
            )
        })
        .await;
    screen.until_lost().await;
    shop.run(&format!("ALTER DATABASE {name} CONNECTION LIMIT -1"))
        .await;
    screen.until_fresh().await;
    shop.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_locked_table_makes_its_panels_not_known_and_the_rest_goes_on() {
    require_server_timeouts().await;
    let mut shop = Shop::open("locked", by_hand()).await;
    shop.stuck(1).await;
    shop.run("UPDATE idempotency_keys SET locked_until = now() - interval '1 hour'")
        .await;
    let mut screen = Screen::open(&mut shop).await;
    screen
        .until("one stuck", |model| stuck(model) == Some(1))
        .await;
    let mut locker = shop.admin().await;
    let mut locked = locker.begin().await.unwrap();
    locked
        .execute("LOCK TABLE payments IN ACCESS EXCLUSIVE MODE")
        .await
        .unwrap();
    screen
        .until("not known", |model| {
            model
                .data
                .latest_poll
                .snapshot()
                .is_some_and(|s| s.signals.missing_value_reason().is_some())
        })
        .await;
    // A few polls more, all of which come back.
    let before = screen.model.data.latest_poll.as_of_time_label();
    screen
        .until("the next picture", |model| {
            model.data.latest_poll.as_of_time_label() != before
        })
        .await;
    let snapshot = screen.model.data.latest_poll.snapshot().unwrap();
    let why = snapshot
        .stuck
        .missing_value_reason()
        .expect("the list of the locked table")
        .to_owned();
    assert!(why.contains(LOCK_HELD), "{why}");
    assert_eq!(
        (
            snapshot.rates.missing_value_reason(),
            screen.model.data.latest_poll.consecutive_failures()
        ),
        (None, 0),
        "the rest is known"
    );
    let rendered = screen.rendered();
    assert!(rendered.contains("NOT KNOWN"), "{rendered}");
    std::assert_matches!(
        screen.freshness(),
        DataFreshness::Fresh(_) | DataFreshness::Ageing(_)
    );
    locked.rollback().await.unwrap();
    screen
        .until("known again", |model| stuck(model) == Some(1))
        .await;
    let locked = |screen: &str| screen.contains(LOCK_HELD);
    let drawn = |model: &Model| rendered::words(&rendered::draw(model, 80, 24, clock::now()));
    // Invariants are read again in their turn.
    screen
        .until("without a word of the lock", |model| !locked(&drawn(model)))
        .await;
    shop.close().await;
}

/// What is on the screen while the database is away, and that the keyboard still is in charge.
#[track_caller]
fn away(pty: &mut Pty) {
    pty.wait_for("(?i)database does not respond|lost");
    pty.wait_for(r"as of \d\d:\d\d:\d\dZ");
    pty.press(Key::Char('2'));
    pty.wait_for(r"\[2 Stuck");
    pty.press(Key::Char('a'));
    pty.wait_for("(?i)actions are off");
    pty.press(Key::Escape);
    pty.press(Key::Char('1'));
    pty.wait_for(r"\[1 Overview\]");
    assert_eq!(pty.ended(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_real_binary_outlives_its_database_its_connections_and_a_lock() {
    let cluster = own().await;
    let mut shop = Shop::on_cluster(&cluster, "the binary", by_hand()).await;
    shop.stuck(2).await;
    let login = shop.login("kim").await;
    let terminal = Terminal::at(&cluster, &shop, &login).expect("a port of our own");
    let on = tokio::task::spawn_blocking(move || {
        let mut pty = terminal.sit();
        pty.wait_for("!! 2 record");
        (pty, terminal)
    });
    let (mut pty, terminal) = on.await.unwrap();
    // Its connections are cut: it makes new ones.
    let cut = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'unstuck'";
    shop.until_cut(cut).await;
    tokio::task::block_in_place(|| pty.wait_for(r"data \d s old"));
    // A table is locked: its panels are not known, the rest goes on.
    if cluster.server_source().supports_server_timeouts() {
        let mut locker = shop.admin().await;
        let mut locked = locker.begin().await.unwrap();
        locked
            .execute("LOCK TABLE payments IN ACCESS EXCLUSIVE MODE")
            .await
            .unwrap();
        tokio::task::block_in_place(|| pty.wait_for("NOT KNOWN"));
        assert_eq!(pty.ended(), None);
        locked.rollback().await.unwrap();
        tokio::task::block_in_place(|| pty.wait_for("!! 2 record"));
    }
    // The server is killed in the middle of it, stays away for a while, and is there again.
    cluster.kill_with_sigkill().unwrap();
    tokio::task::block_in_place(|| away(&mut pty));
    cluster.restart().await.unwrap();
    tokio::task::block_in_place(|| {
        pty.wait_for("!! 2 record");
        pty.wait_for(r"data \d s old");
        pty.press(Key::Char('2'));
        pty.wait_for("2 records stuck");
        pty.press(Key::Char('a'));
        pty.wait_for(NOTHING_SENT_NOTICE);
        assert!(
            !pty.screen().to_lowercase().contains("actions are off"),
            "{}",
            pty.screen()
        );
        pty.press(Key::Escape);
        pty.press(Key::Char('1'));
        pty.press(Key::Char('q'));
        assert_eq!(pty.wait_exit(), Ended::Code(0), "{}", pty.screen());
        assert!(pty.view().modes.restored(), "{}", pty.screen());
    });
    drop(terminal);
    shop.close().await;
}
