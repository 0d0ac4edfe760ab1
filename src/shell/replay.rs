//! Plays a recording. It passes through an in-memory terminal, so only text and colours from the
//! file reach the real one.

use std::io;
use std::num::NonZeroU16;
use std::time::Duration;

use ratatui::Frame;
use ratatui::layout::Rect;
use tokio::time::Instant;

use super::input::{self, TerminalInput};
use super::recording::{ConsoleRecording, RecordingEvent};
use super::signals::{self, TerminationSignals};
use super::terminal::Screen;
use console::msg::Msg;
use console::ui::Mouse;
use console::ui::widgets::footer;
use console::ui::{Appearance, Canvas, Line, StyleRole};
use controls::key::Chord;
use controls::keymap::{self, AppCommand, Command, KeyBindingScope, ReplayCommand};

/// The playback speeds.
const PLAYBACK_SPEEDS: [u32; 5] = [1, 2, 5, 10, 30];
/// The interval between two frames during playback.
const PLAYBACK_FRAME_INTERVAL: Duration = Duration::from_millis(50);
/// The largest terminal size that a recording may have, in columns and rows.
const MAX_TERMINAL_SIZE: (u16, u16) = (500, 200);

/// Plays a recording until the user quits. It fails only if the terminal does.
pub async fn play(recording: ConsoleRecording, look: &Appearance) -> io::Result<()> {
    let mut player = RecordingPlayer::new(recording);
    let mut screen = Screen::take_over_terminal(Mouse::Terminal)?;
    let mut ending = TerminationSignals::listen()?;
    let mut input = input::spawn_input_reader();
    let mut seen = Instant::now();
    loop {
        screen.draw(|frame| player.view(frame, look))?;
        tokio::select! {
            biased;
            () = ending.recv() => return Ok(()),
            event = input.recv() => match event {
                Some(TerminalInput::Msg(msg)) => {
                    if let Msg::Key(chord) = *msg
                        && player.handle_key(chord) == PlaybackState::Left
                    {
                        return Ok(());
                    }
                }
                Some(TerminalInput::Suspend) => {
                    screen.release_terminal_during(signals::suspend_process)?;
                    // Time spent paused does not advance the recording.
                    seen = Instant::now();
                }
                Some(TerminalInput::Click(_) | TerminalInput::Nothing) => {}
                // The terminal is gone.
                None => return Ok(()),
            },
            () = tokio::time::sleep(PLAYBACK_FRAME_INTERVAL), if player.playing == PlaybackState::On => {}
        }
        let now = Instant::now();
        player.advance(now.saturating_duration_since(seen));
        seen = now;
    }
}

/// The state of playback.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PlaybackState {
    On,
    Paused,
    Ended,
    Left,
}

/// A recording and the current position in it.
struct RecordingPlayer {
    recording: ConsoleRecording,
    screen: vt100::Parser,
    next: usize,
    at: Duration,
    speed: usize,
    playing: PlaybackState,
}

impl RecordingPlayer {
    fn new(recording: ConsoleRecording) -> Self {
        let screen = new_virtual_terminal(recording.size);
        Self {
            recording,
            screen,
            next: 0,
            at: Duration::ZERO,
            speed: 0,
            playing: PlaybackState::On,
        }
    }

    fn advance(&mut self, passed: Duration) {
        if self.playing != PlaybackState::On {
            return;
        }
        let times = PLAYBACK_SPEEDS.get(self.speed).copied().unwrap_or(1);
        self.at = self.at.saturating_add(passed.saturating_mul(times));
        while self
            .recording
            .pieces
            .get(self.next)
            .is_some_and(|(at, _)| *at <= self.at)
        {
            self.apply_next_event();
        }
        if self.next >= self.recording.pieces.len() {
            self.playing = PlaybackState::Ended;
        }
    }

    /// Applies the next event. Returns false at the end of the recording.
    fn apply_next_event(&mut self) -> bool {
        let Some((at, piece)) = self.recording.pieces.get(self.next) else {
            return false;
        };
        match piece {
            RecordingEvent::Output(text) => self.screen.process(text.as_bytes()),
            RecordingEvent::Resized(columns, rows) => {
                self.screen = new_virtual_terminal((*columns, *rows));
            }
        }
        self.at = self.at.max(*at);
        self.next = self.next.saturating_add(1);
        true
    }

    /// Returns the text on the screen without its digits, because ages and clocks change all the time.
    fn screen_text_without_digits(&self) -> String {
        self.screen
            .screen()
            .contents()
            .chars()
            .filter(|c| !c.is_ascii_digit())
            .collect()
    }

    fn handle_key(&mut self, chord: Chord) -> PlaybackState {
        match keymap::command_for_key(&[KeyBindingScope::Replay], chord) {
            Some(Command::App(AppCommand::Quit)) => self.playing = PlaybackState::Left,
            Some(Command::App(AppCommand::Pause)) => match self.playing {
                PlaybackState::On => self.playing = PlaybackState::Paused,
                PlaybackState::Paused => self.playing = PlaybackState::On,
                PlaybackState::Ended => self.restart(),
                PlaybackState::Left => {}
            },
            Some(Command::Replay(ReplayCommand::Step)) => {
                self.apply_next_event();
                self.playing = PlaybackState::Paused;
            }
            Some(Command::Replay(ReplayCommand::NextChange)) => {
                let before = self.screen_text_without_digits();
                while self.apply_next_event() && self.screen_text_without_digits() == before {}
            }
            Some(Command::Replay(ReplayCommand::Faster)) => {
                self.speed = self
                    .speed
                    .saturating_add(1)
                    .min(PLAYBACK_SPEEDS.len().saturating_sub(1));
            }
            Some(Command::Replay(ReplayCommand::Slower)) => {
                self.speed = self.speed.saturating_sub(1);
            }
            Some(Command::Replay(ReplayCommand::Restart)) => self.restart(),
            Some(
                Command::App(_)
                | Command::Go
                | Command::Row(_)
                | Command::Ticket(_)
                | Command::Guard(_)
                | Command::Ask(_)
                | Command::StateCharge
                | Command::StateNoCharge,
            )
            | None => {}
        }
        self.playing
    }

    fn restart(&mut self) {
        self.screen = new_virtual_terminal(self.recording.size);
        (self.next, self.at, self.playing) = (0, Duration::ZERO, PlaybackState::On);
    }

    /// Draws the recorded screen, with the playback status below it or on its last row.
    fn view(&self, frame: &mut Frame<'_>, look: &Appearance) {
        let area = frame.area();
        let mut canvas = Canvas::new(frame.buffer_mut(), look);
        canvas.clear(area, StyleRole::Normal);
        let screen = self.screen.screen();
        let (rows, columns) = (screen.size().0.get(), screen.size().1.get());
        let bottom = area.height.saturating_sub(1);
        for y in 0..rows.min(bottom) {
            for x in 0..columns.min(area.width) {
                if let Some(cell) = screen
                    .cell(y, x)
                    .filter(|cell| !cell.is_wide_continuation())
                {
                    canvas.draw_terminal_recording_cell((x, y), cell);
                }
            }
        }
        let last = Rect {
            y: rows.min(bottom),
            height: 1,
            ..area
        };
        canvas.clear(last, StyleRole::Normal);
        let how = self.playback_status_line((columns, rows), area);
        let width = u16::try_from(how.width(canvas.charset())).unwrap_or(u16::MAX);
        canvas.draw_line(last, &how);
        let rest = Rect {
            x: width.min(area.width),
            width: area.width.saturating_sub(width),
            ..last
        };
        footer::draw_key_hints(
            &mut canvas,
            rest,
            &keymap::footer_hints(&[KeyBindingScope::Replay], |_| true),
        );
    }

    fn playback_status_line(&self, recording: (u16, u16), window: Rect) -> Line {
        let length = self
            .recording
            .pieces
            .last()
            .map_or(Duration::ZERO, |(at, _)| *at);
        let clock = |at: Duration| format!("{}:{:02}", at.as_secs() / 60, at.as_secs() % 60);
        let speed = PLAYBACK_SPEEDS.get(self.speed).copied().unwrap_or(1);
        let state = match self.playing {
            PlaybackState::On | PlaybackState::Left => format!("x{speed}"),
            PlaybackState::Paused => "PAUSED".to_owned(),
            PlaybackState::Ended => "END".to_owned(),
        };
        let line = Line::new(
            StyleRole::BandReplay,
            format!(" REPLAY {} / {} {state} ", clock(self.at), clock(length)),
        );
        if recording.0 > window.width || recording.1 > window.height {
            return line.append_styled(
                StyleRole::Caution,
                format!(
                    " recorded at {}x{}: make the window larger ",
                    recording.0, recording.1
                ),
            );
        }
        line
    }
}

fn new_virtual_terminal((columns, rows): (u16, u16)) -> vt100::Parser {
    let cells =
        |cells: u16, most: u16| NonZeroU16::new(cells.clamp(1, most)).unwrap_or(NonZeroU16::MIN);
    vt100::Parser::new(
        cells(rows, MAX_TERMINAL_SIZE.1),
        cells(columns, MAX_TERMINAL_SIZE.0),
        0,
    )
}

#[cfg(test)]
mod tests;
