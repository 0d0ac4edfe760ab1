//! Opens the consoles of one or more databases on this terminal, each with a poller and an effect runner of its own.

use std::io;
use std::sync::Arc;

use futures_util::{Stream, StreamExt as _, stream};
use tokio::sync::mpsc;

use super::act::EffectRunner;
use super::poll;
use super::recording::RecordingFile;
use super::run::ConsoleEventLoop;
use super::terminal::Screen;
use console::fleet::MultiDatabaseConsole;
use console::world::team::ConsoleUserRole;
use console::{ConsoleSettings, Model, Msg};
use engine::account::ProviderAccountContext;
use engine::observer::Observer;

/// The number of messages of one database that may be queued. A full queue blocks the sending task,
/// never the event loop.
const MESSAGE_QUEUE_CAPACITY: usize = 256;

/// The settings and connections of one database's console.
pub struct ConsoleSetupAndConnections {
    pub setup: ConsoleSettings,
    pub observer: Observer,
    pub providers: Vec<Arc<ProviderAccountContext>>,
}

/// Runs the consoles until the operator quits, and returns their final models. It fails only if the
/// terminal cannot be used; an unreachable database is shown on the screen.
///
/// The first console shows `greeting` on its first frame, also receives `demo_events`, and is recorded to `file`.
pub async fn run_consoles(
    consoles: Vec<ConsoleSetupAndConnections>,
    mut greeting: Option<String>,
    demo_events: impl Stream<Item = Msg> + Send,
    mut file: Option<RecordingFile>,
) -> io::Result<Vec<Model>> {
    let screen = Screen::take_over_terminal()?;
    let fleet = MultiDatabaseConsole::new(
        consoles
            .iter()
            .map(|console| Model::new(console.setup.clone()))
            .collect(),
    );
    let (mut runners, mut received, mut recording) = (Vec::new(), Vec::new(), None);
    for (
        place,
        ConsoleSetupAndConnections {
            setup,
            observer,
            providers,
        },
    ) in consoles.into_iter().enumerate()
    {
        let (msgs, mut answers) = mpsc::channel(MESSAGE_QUEUE_CAPACITY);
        recording = recording.or_else(|| Some(file.take()?.start_recording(&setup, msgs.clone())));
        observer.store().set_user_attention_level(
            fleet
                .consoles
                .get(place)
                .map(|model| model.world.attention)
                .unwrap_or_default(),
        );
        let observer = observer.with_console_display_details();
        // Support asks about one customer, and in a drill the learner makes the look-ups.
        let observer =
            if setup.team.seat == ConsoleUserRole::OnCall && setup.practice.lesson.is_none() {
                observer.with_background_look_ups(providers.clone(), setup.context.clone())
            } else {
                observer
            };
        let polling = poll::start_polling(observer, setup.poll_every, msgs.clone());
        runners.push(EffectRunner::new(
            polling.store,
            providers,
            setup.context.clone(),
            polling.nudge,
            msgs,
        ));
        let polls = stream::unfold(polling.latest, async |mut latest| {
            latest.changed().await.ok()?;
            let polled = latest.borrow_and_update().clone()?;
            Some((Msg::Polled(polled), latest))
        });
        let answers = stream::iter(greeting.take().map(Msg::Notice))
            .chain(stream::poll_fn(move |task| answers.poll_recv(task)));
        received.push(
            stream::select(answers, polls)
                .map(move |msg| (place, msg))
                .boxed(),
        );
    }
    received.push(demo_events.map(|msg| (0, msg)).boxed());
    ConsoleEventLoop {
        fleet,
        screen,
        runners,
        recording,
    }
    .run(stream::select_all(received))
    .await
}
