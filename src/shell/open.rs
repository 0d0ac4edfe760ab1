//! Opens the consoles of one or more databases on this terminal, each with a poller and an effect runner of its own.

use std::io;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use tokio::sync::mpsc;

use super::act::EffectRunner;
use super::film::FilmFile;
use super::poll;
use super::run::Session;
use super::terminal::Screen;
use console::fleet::Fleet;
use console::{Model, Msg, Setup};
use engine::sources::Outside;
use provider::HttpProvider;
use store::postgres::PgStore;

/// How many answers of one database may wait for the loop. A task that finds no room waits; the loop never does.
const ANSWERS: usize = 256;

/// What the console of one database is opened with.
pub struct Console {
    pub setup: Setup,
    pub store: Arc<PgStore>,
    pub providers: Vec<Arc<HttpProvider>>,
    pub outside: Outside,
}

/// Runs until the person leaves, and returns the models as they were then. Fails only when there is no terminal: a
/// database that is away is a screen.
///
/// The first console says `greeting` on its first frame, and is recorded to `film`.
pub async fn open(
    consoles: Vec<Console>,
    mut greeting: Option<String>,
    mut file: Option<FilmFile>,
) -> io::Result<Vec<Model>> {
    let screen = Screen::enter()?;
    let fleet = Fleet::new(
        consoles
            .iter()
            .map(|console| Model::new(console.setup.clone()))
            .collect(),
    );
    let (mut runners, mut heard, mut film) = (Vec::new(), Vec::new(), None);
    for (
        place,
        Console {
            setup,
            store,
            providers,
            outside,
        },
    ) in consoles.into_iter().enumerate()
    {
        let (msgs, mut answers) = mpsc::channel(ANSWERS);
        film = film.or_else(|| Some(file.take()?.begin(&setup, msgs.clone())));
        store.set_attention(
            fleet
                .consoles
                .get(place)
                .map(|model| model.world.attention)
                .unwrap_or_default(),
        );
        let polling = poll::start(store, setup.poll_every, outside, msgs.clone());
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
        let answers = stream::iter(greeting.take().map(Msg::Said))
            .chain(stream::poll_fn(move |task| answers.poll_recv(task)));
        heard.push(
            stream::select(answers, polls)
                .map(move |msg| (place, msg))
                .boxed(),
        );
    }
    Session {
        fleet,
        screen,
        runners,
        film,
    }
    .run(stream::select_all(heard))
    .await
}
