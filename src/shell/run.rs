//! The event loop. It turns each event into a message, updates the model, starts the effects and
//! draws.

use std::io;
use std::time::Duration;

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

use super::act::{EffectRunner, LookupStorage};
use super::input::{self, TerminalInput};
use super::recording::RecordingWriter;
use super::signals::{self, TerminationSignals};
use super::terminal::{ClipboardCopyResult, Screen};
use console::effect::Simulation;
use console::model::QuitState;
use console::multi_database::MultiDatabaseConsole;
use console::{Effect, Model, Msg, WriteMode};
use controls::team::ConsoleUserRole;
use engine::clock;
use payments::time::Now;

/// The shortest time between two frames.
const MIN_FRAME_INTERVAL: Duration = Duration::from_millis(16);

pub struct ConsoleEventLoop {
    pub fleet: MultiDatabaseConsole,
    pub screen: Screen,
    /// The effect runner of each console, in the order of the consoles.
    pub runners: Vec<EffectRunner>,
    pub recording: Option<RecordingWriter>,
    /// Where a demo takes the requests to play somebody else's part.
    pub simulations: Option<mpsc::UnboundedSender<Simulation>>,
}

impl ConsoleEventLoop {
    /// Runs until the operator quits. `received` delivers results and polls, each with the index of
    /// its console.
    ///
    /// A failing terminal counts as a request to quit, so a running action still gets its outcome.
    pub async fn run(
        mut self,
        mut received: impl Stream<Item = (usize, Msg)> + Unpin,
    ) -> io::Result<Vec<Model>> {
        let (mut ending, mut input, mut failure) = (
            TerminationSignals::listen()?,
            input::spawn_input_reader(),
            None,
        );
        let (columns, rows) = self.screen.size()?;
        let (mut place, mut msg) = (0, Msg::Resized(columns, rows));
        let (mut next_frame, mut is_drawn) = (Instant::now(), false);
        loop {
            is_drawn =
                matches!(msg, Msg::Drawn) || (is_drawn && self.fleet.can_defer_redraw(place, &msg));
            if self.handle_message(place, msg) == QuitState::Now {
                break;
            }
            let is_due = !is_drawn && failure.is_none();
            if is_due && Instant::now() >= next_frame {
                (place, msg, next_frame) = (
                    self.fleet.at,
                    terminate_on_error(self.draw(), &mut failure),
                    Instant::now() + MIN_FRAME_INTERVAL,
                );
                continue;
            }
            let (at, Now(now)) = (self.fleet.at, clock::now());
            let wake = self.fleet.next_redraw_time(Now(now));
            // Results come before input, so that a key never acts on a state that is known to be
            // old.
            (place, msg) = tokio::select! {
                biased;
                () = ending.recv() => (at, Msg::Terminate),
                Some(answer) = received.next() => answer,
                event = input.recv(), if failure.is_none() => (at, terminate_on_error(self.on_input(event), &mut failure)),
                () = sleep_until(next_frame), if is_due => (at, Msg::Wake),
                () = sleep((wake - now).to_std().unwrap_or_default()) => (at, Msg::Wake),
            };
        }
        for runner in std::mem::take(&mut self.runners) {
            runner.wait_for_pending_writes().await;
        }
        while let Some(Some((place, msg))) = received.next().now_or_never() {
            self.handle_message(place, msg);
        }
        self.recording.into_iter().for_each(RecordingWriter::finish);
        failure.map_or(Ok(self.fleet.consoles), Err)
    }

    fn on_input(&mut self, event: Option<TerminalInput>) -> io::Result<Msg> {
        // Behind the forced command of an SSH key there is no shell to come back from.
        let has_shell = self
            .fleet
            .visible_console()
            .is_none_or(|console| console.data.setup.team.seat == ConsoleUserRole::OnCall);
        match event {
            Some(TerminalInput::Msg(msg)) => Ok(*msg),
            Some(TerminalInput::Click(position)) => {
                Ok(self.fleet.target_at(position).map_or(Msg::Wake, Msg::Click))
            }
            Some(TerminalInput::Suspend) if has_shell => self
                .screen
                .release_terminal_during(signals::suspend_process)
                .map(|()| Msg::Resumed),
            Some(TerminalInput::Suspend | TerminalInput::Nothing) => Ok(Msg::Wake),
            None => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    fn draw(&mut self) -> io::Result<Msg> {
        let now = clock::now();
        let drawn = self.screen.draw(|frame| self.fleet.draw(frame, now));
        self.recording
            .iter_mut()
            .for_each(|recording| recording.record_frame(now));
        drawn.map(|()| Msg::Drawn)
    }

    /// Passes a message to the session recording and then to the console with the index `place`, and starts the side
    /// effects that this console requests.
    fn handle_message(&mut self, place: usize, msg: Msg) -> QuitState {
        let (now, mut leave) = (clock::now(), QuitState::No);
        if let (Some(recording), Some(model), 0) =
            (&mut self.recording, self.fleet.consoles.first(), place)
        {
            recording.mirror_console_message(model, &msg, now);
        }
        for effect in self.fleet.update(place, msg, now) {
            match (
                effect,
                self.runners
                    .get_mut(place)
                    .zip(self.fleet.consoles.get(place)),
            ) {
                (Effect::Quit, _) | (_, None) => leave = QuitState::Now,
                (Effect::Redraw, _) => {
                    #[cfg(debug_assertions)]
                    self.runners
                        .iter_mut()
                        .for_each(EffectRunner::panic_if_requested);
                    // If the terminal has closed, the next frame reports it.
                    let _ = self.screen.clear();
                }
                (Effect::Copy(text), _) => {
                    let note = match self.screen.copy_to_clipboard(&text) {
                        Ok(ClipboardCopyResult::Asked) => {
                            format!("Copied, if your terminal allows it: {text}")
                        }
                        Ok(ClipboardCopyResult::TooLong) => {
                            "Nothing was copied, because the text is longer than terminals \
                             accept."
                                .into()
                        }
                        Err(why) => format!("Nothing was copied: {why}."),
                    };
                    self.handle_message(place, Msg::Notice(note));
                }
                (Effect::Simulate(part), _) if let Some(demo) = &self.simulations => {
                    // This fails only when the demo has ended.
                    let _ = demo.send(part);
                }
                (effect, Some((runner, model))) => {
                    runner.start_effect(effect, choose_lookup_result_storage(model));
                }
            }
        }
        if let Some((runner, model)) = self.runners.get(place).zip(self.fleet.consoles.get(place)) {
            runner.set_operator_attention(model.data.attention);
        }
        leave
    }
}

fn terminate_on_error(msg: io::Result<Msg>, failure: &mut Option<io::Error>) -> Msg {
    msg.map_err(|why| failure.insert(why))
        .unwrap_or(Msg::Terminate)
}

/// Returns where a console keeps the results of provider lookups. They are stored in the database only with `--act`,
/// and only if that database allows changes.
fn choose_lookup_result_storage(Model { data, .. }: &Model) -> LookupStorage {
    let is_writable = data
        .server
        .as_ref()
        .is_some_and(|server| server.read_only.is_none());
    if is_writable && data.setup.acting == WriteMode::On {
        LookupStorage::Database
    } else {
        LookupStorage::Memory
    }
}
