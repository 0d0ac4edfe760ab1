//! Opens the consoles of one or more databases on this terminal, each with a poller and an effect runner of its own.

use std::io;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::{self, BoxStream};
use tokio::sync::mpsc;

use super::act::EffectRunner;
use super::poll;
use super::recording::RecordingFile;
use super::run::ConsoleEventLoop;
use super::terminal::{self, Screen};
use console::effect::Simulation;
use console::multi_database::MultiDatabaseConsole;
use console::ui::{Mouse, Theme};
use console::{ConsoleSettings, Model, Msg};
use controls::team::ConsoleUserRole;
use controls::theme::ThemeOrigin;
use engine::account::ProviderAccountContext;
use engine::watch::observer::Observer;

/// The number of messages of one database that may be queued. A full queue blocks the sending task,
/// never the event loop.
const MESSAGE_QUEUE_CAPACITY: usize = 256;

/// The settings and connections of one database's console.
pub struct ConsoleSetupAndConnections {
    pub setup: ConsoleSettings,
    pub observer: Observer,
    pub providers: Vec<Arc<ProviderAccountContext>>,
}

/// The connection between a demo and the console that it has opened.
pub struct DemoLink<'d> {
    pub events: BoxStream<'d, Msg>,
    /// Takes the requests to play somebody else's part.
    pub simulations: mpsc::UnboundedSender<Simulation>,
}

/// Runs the consoles until the operator quits, and returns their final models. It fails only if the
/// terminal cannot be used; an unreachable database is shown on the screen.
///
/// The first console shows `greeting` on its first frame, is linked to `demo`, and is recorded to `file`.
pub(crate) async fn run_consoles(
    mut consoles: Vec<ConsoleSetupAndConnections>,
    mut greeting: Option<String>,
    demo: Option<DemoLink<'_>>,
    mut file: Option<RecordingFile>,
) -> io::Result<Vec<Model>> {
    match_theme_to_terminal(&mut consoles);
    let mouse = consoles
        .first()
        .map_or(Mouse::Terminal, |console| console.setup.look.mouse);
    let screen = Screen::take_over_terminal(mouse)?;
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
        // Only the first console is recorded, because it takes the file.
        if let Some(file) = file.take() {
            recording = Some(file.start_recording(&setup, msgs.clone()));
        }
        observer.store().set_user_attention_level(
            fleet
                .consoles
                .get(place)
                .map_or_default(|model| model.data.attention),
        );
        let observer = observer.with_console_display_details();
        // Support asks about one customer, so only the on-call console looks up the open payments in the background.
        let observer = if setup.team.seat == ConsoleUserRole::OnCall {
            observer.with_background_lookups(providers.clone(), setup.context.clone())
        } else {
            observer
        };
        let polling = poll::start_polling(observer, setup.poll_every, msgs.clone());
        runners.push(EffectRunner::new(
            polling.store,
            providers,
            setup.context.clone(),
            polling.nudge,
            polling.observer,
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
    let (demo_events, simulations) = demo.map(|demo| (demo.events, demo.simulations)).unzip();
    received.extend(demo_events.map(|events| events.map(|msg| (0, msg)).boxed()));
    ConsoleEventLoop {
        fleet,
        screen,
        runners,
        recording,
        simulations,
    }
    .run(stream::select_all(received))
    .await
}

/// Replaces the default theme with the one for the terminal's background.
fn match_theme_to_terminal(consoles: &mut [ConsoleSetupAndConnections]) {
    let mut looks = consoles.iter().map(|console| &console.setup.look);
    if looks.any(|look| look.theme_origin == ThemeOrigin::Chosen) {
        return;
    }
    let theme = Theme::for_background(terminal::ask_for_background());
    for console in consoles {
        console.setup.look.theme = theme.clone();
    }
}
