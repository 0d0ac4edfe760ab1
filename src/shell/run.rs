//! The event loop. It turns each event into a message, updates the model, starts the effects and
//! draws.

use std::io;
use std::time::Duration;

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use tokio::time::{Instant, sleep, sleep_until};

use super::act::{EffectRunner, EvidenceStorage};
use super::input::{self, Input};
use super::recording::RecordingWriter;
use super::signals::{self, Ending};
use super::terminal::{Copied, Screen};
use console::fleet::Fleet;
use console::model::Leave;
use console::world::team::Seat;
use console::{Acting, Effect, Model, Msg};
use engine::clock;
use payments::time::Now;

/// The shortest time between two frames.
const FRAME: Duration = Duration::from_millis(16);

pub struct Session {
    pub fleet: Fleet,
    pub screen: Screen,
    /// One for each console, in their order.
    pub runners: Vec<EffectRunner>,
    pub recording: Option<RecordingWriter>,
}

impl Session {
    /// Runs until the operator quits. `received` delivers results and polls, each with the index of
    /// its console.
    ///
    /// A failing terminal counts as a request to quit, so a running action still gets its outcome.
    pub async fn run(
        mut self,
        mut received: impl Stream<Item = (usize, Msg)> + Unpin,
    ) -> io::Result<Vec<Model>> {
        let (mut ending, mut input, mut failure) = (Ending::listen()?, input::listen(), None);
        let (columns, rows) = self.screen.size()?;
        let (mut place, mut msg) = (0, Msg::Resized(columns, rows));
        let (mut next_frame, mut is_drawn) = (Instant::now(), false);
        loop {
            is_drawn = matches!(msg, Msg::Drawn) || (is_drawn && self.fleet.can_wait(place, &msg));
            if self.take(place, msg) == Leave::Now {
                break;
            }
            let is_due = !is_drawn && failure.is_none();
            if is_due && Instant::now() >= next_frame {
                (place, msg, next_frame) = (
                    self.fleet.at,
                    or_end(self.draw(), &mut failure),
                    Instant::now() + FRAME,
                );
                continue;
            }
            let (at, Now(now)) = (self.fleet.at, clock::now());
            let wake = self.fleet.next_wake(Now(now));
            // Results come before input, so that a key never acts on a state that is known to be
            // old.
            (place, msg) = tokio::select! {
                biased;
                () = ending.recv() => (at, Msg::Terminate),
                Some(answer) = received.next() => answer,
                event = input.recv(), if failure.is_none() => (at, or_end(self.on_input(event), &mut failure)),
                () = sleep_until(next_frame), if is_due => (at, Msg::Wake),
                () = sleep((wake - now).to_std().unwrap_or_default()) => (at, Msg::Wake),
            };
        }
        for runner in std::mem::take(&mut self.runners) {
            runner.finish().await;
        }
        while let Some(Some((place, msg))) = received.next().now_or_never() {
            self.take(place, msg);
        }
        self.recording.into_iter().for_each(RecordingWriter::finish);
        failure.map_or(Ok(self.fleet.consoles), Err)
    }

    fn on_input(&mut self, event: Option<Input>) -> io::Result<Msg> {
        // Behind the forced command of an SSH key there is no shell to come back from.
        let has_shell = self
            .fleet
            .on_view()
            .is_none_or(|console| console.world.setup.team.seat == Seat::OnCall);
        match event {
            Some(Input::Msg(msg)) => Ok(*msg),
            Some(Input::Suspend) if has_shell => {
                self.screen.pause(signals::stop_here).map(|()| Msg::Resumed)
            }
            Some(Input::Suspend | Input::Nothing) => Ok(Msg::Wake),
            None => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    fn draw(&mut self) -> io::Result<Msg> {
        let now = clock::now();
        let drawn = self.screen.draw(|frame| self.fleet.view(frame, now));
        self.recording
            .iter_mut()
            .for_each(|recording| recording.frame(now));
        drawn.map(|()| Msg::Drawn)
    }

    /// Passes a message to the recording and then to its console, and starts the effects.
    fn take(&mut self, place: usize, msg: Msg) -> Leave {
        let (now, mut leave) = (clock::now(), Leave::No);
        if let (Some(recording), Some(model), 0) =
            (&mut self.recording, self.fleet.consoles.first(), place)
        {
            recording.observe(model, &msg, now);
        }
        for effect in self.fleet.update(place, msg, now) {
            match (
                effect,
                self.runners
                    .get_mut(place)
                    .zip(self.fleet.consoles.get(place)),
            ) {
                (Effect::Quit, _) | (_, None) => leave = Leave::Now,
                (Effect::Redraw, _) => {
                    #[cfg(debug_assertions)]
                    self.runners.iter_mut().for_each(EffectRunner::fault);
                    // If the terminal has closed, the next frame reports it.
                    let _ = self.screen.clear();
                }
                (Effect::Copy(text), _) => {
                    let note = match self.screen.copy(&text) {
                        Ok(Copied::Asked) => {
                            format!("Copied, if your terminal allows it: {text}")
                        }
                        Ok(Copied::TooLong) => {
                            "Nothing was copied, because the text is longer than terminals \
                             accept."
                                .into()
                        }
                        Err(why) => format!("Nothing was copied: {why}."),
                    };
                    self.take(place, Msg::Notice(note));
                }
                (effect, Some((runner, model))) => runner.start(effect, keeping(model)),
            }
        }
        if let Some((runner, model)) = self.runners.get(place).zip(self.fleet.consoles.get(place)) {
            runner.watch(model.world.attention);
        }
        leave
    }
}

fn or_end(msg: io::Result<Msg>, failure: &mut Option<io::Error>) -> Msg {
    msg.map_err(|why| failure.insert(why))
        .unwrap_or(Msg::Terminate)
}

/// Evidence is stored only with `--act`, and only in a database that allows changes.
fn keeping(Model { world, .. }: &Model) -> EvidenceStorage {
    let is_writable = world
        .facts
        .as_ref()
        .is_some_and(|facts| facts.read_only.is_none());
    if is_writable && world.setup.acting == Acting::On {
        EvidenceStorage::Database
    } else {
        EvidenceStorage::Memory
    }
}
