//! The whole console but its terminal: the real poller, store, provider and hands around the real model.

use std::sync::Arc;
use std::time::Duration;

use ::demo::service::DEMO_PROVIDER_NAME;
use console::dialog::plan::PlanDialog;
use console::dialog::steps::DialogPhase;
use console::{ConsoleSettings, Model, Msg, WriteMode, update};
use controls::key::{Chord, Key};
use engine::clock;
use engine::service_store::ServiceStore;
use guard::saved_plan::PlanStepStatus;
use payments::ids::{Operator, ProviderName};
use payments::policy::OperatorContext;
use payments::time::Seconds;
use sqlx::postgres::PgConnectOptions;
use tokio::sync::mpsc;
use unstuck::demo::demo_policy;
use unstuck::shell::act::{EffectRunner, LookupStorage};
use unstuck::shell::poll;

use crate::support::PATIENCE;
use crate::support::model::rendered::{draw, words};
use crate::support::model::samples::look;
use crate::support::shop::Shop;
use crate::support::store::demo;

/// A person at a console.
pub struct HeadlessConsole {
    pub model: Model,
    polling: poll::PollerHandle,
    answers: mpsc::Receiver<Msg>,
    hands: EffectRunner,
}

impl HeadlessConsole {
    /// Over a way of its own to the server.
    pub fn at(shop: &Shop, operator: &str, server: PgConnectOptions) -> Self {
        let store = Arc::new(ServiceStore::new(Shop::store_options(server)));
        let (output, answers) = mpsc::channel(256);
        let adapter = shop.adapter();
        let context = OperatorContext {
            environment: demo(),
            operator: Operator::new(operator),
            role: String::new(),
            policy: demo_policy(),
            terms: [(
                ProviderName::new(DEMO_PROVIDER_NAME),
                adapter.key_retention_and_delays(),
            )]
            .into_iter()
            .collect(),
        };
        let in_memory = engine::account::ProviderAccountSetup::in_memory(
            Arc::new(adapter),
            "demo",
            store.clone(),
        );
        let provider = engine::account::ProviderAccountContext::new(in_memory);
        let polling = poll::start_polling(
            engine::watch::observer::Observer::new(
                store,
                engine::watch::sources::ExternalDataSources::default(),
            ),
            Seconds(1),
            output.clone(),
        );
        let (store, nudge) = (polling.store.clone(), Arc::clone(&polling.nudge));
        let hands = EffectRunner::new(
            store,
            vec![provider],
            context.clone(),
            nudge,
            Arc::clone(&polling.observer),
            output,
        );
        let setup = ConsoleSettings {
            context,
            acting: WriteMode::On,
            look: look("dark"),
            poll_every: Seconds(1),
            normals: std::collections::BTreeMap::new(),
            second: console::data::ApproverConsoleAvailability::None,
            practice: console::data::lesson::PracticeDrillCatalogue::default(),
            team: controls::team::TeamSettings::default(),
        };
        Self {
            model: Model::new(setup),
            polling,
            answers,
            hands,
        }
    }

    pub fn rendered(&self) -> String {
        words(&draw(&self.model, 120, 60, clock::now()))
    }

    fn take(&mut self, msg: Msg) {
        let now = clock::now();
        for effect in update(&mut self.model, msg, now) {
            self.hands.start_effect(effect, LookupStorage::Database);
        }
        update(&mut self.model, Msg::Drawn, now);
    }

    /// Takes the next thing that comes, as the loop of the console does, or gives up waiting for it.
    async fn step(&mut self, patience: Duration) {
        let now = clock::now();
        let wake = self
            .model
            .next_redraw_time(now)
            .signed_duration_since(now.0);
        let wake = wake
            .to_std()
            .unwrap_or_default()
            .max(Duration::from_millis(1));
        let msg = tokio::select! {
            Ok(()) = self.polling.latest.changed() => {
                let newest = self.polling.latest.borrow_and_update().clone();
                newest.map(Msg::Polled)
            }
            Some(msg) = self.answers.recv() => Some(msg),
            () = tokio::time::sleep(wake) => Some(Msg::Wake),
            () = tokio::time::sleep(patience) => None,
        };
        if let Some(msg) = msg {
            self.take(msg);
        }
    }

    /// Until the model is as wanted.
    pub async fn until(&mut self, what: &str, wanted: impl Fn(&Model) -> bool) {
        let watching = async {
            while !wanted(&self.model) {
                self.step(PATIENCE).await;
            }
        };
        let came = tokio::time::timeout(PATIENCE, watching).await.is_ok();
        assert!(came, "never {what}:\n{}", self.rendered());
    }

    /// Until so much time has passed for the model, which goes on meanwhile.
    async fn moment(&mut self, pause: chrono::TimeDelta) {
        let from = clock::now().0;
        while clock::now().0.signed_duration_since(from) <= pause {
            self.step(Duration::from_millis(10)).await;
        }
    }

    async fn until_phase(&mut self, phase: DialogPhase) {
        self.until(&format!("{phase:?}"), |model| {
            model
                .plan_dialog_if_open()
                .is_some_and(|plan| plan.steps.phase == phase)
        })
        .await;
    }

    /// One key after another, each a moment after the last: no burst, and no step is answered before it was seen.
    pub async fn press(&mut self, keys: &[Key]) {
        for key in keys {
            self.moment(console::keys::input::MIN_DISPLAY_BEFORE_CONFIRM)
                .await;
            self.take(Msg::Key(Chord::without_modifier(*key)));
        }
    }

    pub async fn write(&mut self, text: &str) {
        for c in text.chars() {
            self.moment(chrono::TimeDelta::milliseconds(30)).await;
            self.take(Msg::Key(Chord::from_char(c)));
        }
    }

    /// The list of `count` stuck records, all marked.
    pub async fn mark_all(&mut self, count: usize) {
        self.until("the stuck records", |model| {
            model
                .data
                .latest_poll
                .snapshot()
                .is_some_and(|s| s.stuck.value().is_some_and(|r| r.len() == count))
        })
        .await;
        self.write("2").await;
        for _ in 0..count {
            self.write(" j").await;
        }
        assert_eq!(self.model.data.marks.len(), count, "{}", self.rendered());
    }

    /// Looks up all that is marked.
    pub async fn look_up(&mut self) {
        self.write("al").await;
        self.until("the responses", |model| model.data.look_up.is_none())
            .await;
    }

    /// Makes a plan for the marked payments and types its phrase, but does not start it.
    pub async fn plan(&mut self) {
        self.until("the privileges", |model| model.data.server.is_some())
            .await;
        self.write("ar").await;
        self.until_phase(DialogPhase::Plan).await;
        self.press(&[Key::Enter]).await;
        self.write("the workers died after the charge").await;
        self.press(&[Key::Tab]).await;
        self.write("INC-2291").await;
        self.press(&[Key::Enter]).await;
        let phrase = self
            .model
            .plan_dialog_if_open()
            .and_then(PlanDialog::confirmation_phrase)
            .expect("a phrase")
            .display_text()
            .to_owned();
        self.write(&phrase).await;
    }

    /// Starts the plan, and returns the number of steps with each result.
    pub async fn apply(&mut self) -> Vec<(PlanStepStatus, usize)> {
        self.press(&[Key::Enter]).await;
        self.until_phase(DialogPhase::Result).await;
        let group = self
            .model
            .plan_dialog_if_open()
            .and_then(PlanDialog::batches);
        group.expect("a group plan").counts().into_iter().collect()
    }

    /// Nothing is on its way any more.
    pub async fn leave(self) {
        self.hands.wait_for_pending_writes().await;
    }
}
