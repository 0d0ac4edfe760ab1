//! Plays a recording. It passes through an in-memory terminal, so only text and colours from the
//! file reach the real one.

use std::io;
use std::num::NonZeroU16;
use std::time::Duration;

use ratatui::Frame;
use ratatui::layout::Rect;
use tokio::time::Instant;

use super::input::{self, Input};
use super::recording::{ConsoleRecording, Piece};
use super::signals::{self, Ending};
use super::terminal::Screen;
use console::keys::key::Chord;
use console::keys::keymap::{self, AppCommand, Command, ReplayCommand, Scope};
use console::msg::Msg;
use console::ui::widgets::footer;
use console::ui::{Canvas, Line, Look, Role};

/// The playback speeds.
const SPEEDS: [u32; 5] = [1, 2, 5, 10, 30];
/// The interval between two frames during playback.
const TICK: Duration = Duration::from_millis(50);
/// The largest terminal size that a recording may have, in columns and rows.
const LARGEST: (u16, u16) = (500, 200);

/// Plays a recording until the user quits. It fails only if the terminal does.
pub async fn play(recording: ConsoleRecording, look: &Look) -> io::Result<()> {
    let mut player = Player::new(recording);
    let mut screen = Screen::enter()?;
    let mut ending = Ending::listen()?;
    let mut input = input::listen();
    let mut seen = Instant::now();
    loop {
        screen.draw(|frame| player.view(frame, look))?;
        tokio::select! {
            biased;
            () = ending.recv() => return Ok(()),
            event = input.recv() => match event {
                Some(Input::Msg(msg)) => {
                    if let Msg::Key(chord) = *msg
                        && player.key(chord) == Playing::Left
                    {
                        return Ok(());
                    }
                }
                Some(Input::Suspend) => {
                    screen.pause(signals::stop_here)?;
                    // Time spent paused does not advance the recording.
                    seen = Instant::now();
                }
                Some(Input::Nothing) => {}
                // The terminal is gone.
                None => return Ok(()),
            },
            () = tokio::time::sleep(TICK), if player.playing == Playing::On => {}
        }
        let now = Instant::now();
        player.advance(now.saturating_duration_since(seen));
        seen = now;
    }
}

/// The state of playback.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Playing {
    On,
    Paused,
    Ended,
    Left,
}

/// A recording and the current position in it.
struct Player {
    recording: ConsoleRecording,
    screen: vt100::Parser,
    next: usize,
    at: Duration,
    speed: usize,
    playing: Playing,
}

impl Player {
    fn new(recording: ConsoleRecording) -> Self {
        let screen = terminal(recording.size);
        Self {
            recording,
            screen,
            next: 0,
            at: Duration::ZERO,
            speed: 0,
            playing: Playing::On,
        }
    }

    fn advance(&mut self, passed: Duration) {
        if self.playing != Playing::On {
            return;
        }
        let times = SPEEDS.get(self.speed).copied().unwrap_or(1);
        self.at = self.at.saturating_add(passed.saturating_mul(times));
        while self
            .recording
            .pieces
            .get(self.next)
            .is_some_and(|(at, _)| *at <= self.at)
        {
            self.show_next();
        }
        if self.next >= self.recording.pieces.len() {
            self.playing = Playing::Ended;
        }
    }

    /// Applies the next event. Returns false at the end of the recording.
    fn show_next(&mut self) -> bool {
        let Some((at, piece)) = self.recording.pieces.get(self.next) else {
            return false;
        };
        match piece {
            Piece::Output(text) => self.screen.process(text.as_bytes()),
            Piece::Resized(columns, rows) => self.screen = terminal((*columns, *rows)),
        }
        self.at = self.at.max(*at);
        self.next = self.next.saturating_add(1);
        true
    }

    /// Returns the words on the screen without numbers, because ages and clocks change all the
    /// time.
    fn words(&self) -> String {
        self.screen
            .screen()
            .contents()
            .chars()
            .filter(|c| !c.is_ascii_digit())
            .collect()
    }

    fn key(&mut self, chord: Chord) -> Playing {
        match keymap::lookup(&[Scope::Replay], chord) {
            Some(Command::App(AppCommand::Quit)) => self.playing = Playing::Left,
            Some(Command::App(AppCommand::Pause)) => match self.playing {
                Playing::On => self.playing = Playing::Paused,
                Playing::Paused => self.playing = Playing::On,
                Playing::Ended => self.restart(),
                Playing::Left => {}
            },
            Some(Command::Replay(ReplayCommand::Step)) => {
                self.show_next();
                self.playing = Playing::Paused;
            }
            Some(Command::Replay(ReplayCommand::NextChange)) => {
                let before = self.words();
                while self.show_next() && self.words() == before {}
            }
            Some(Command::Replay(ReplayCommand::Faster)) => {
                self.speed = self
                    .speed
                    .saturating_add(1)
                    .min(SPEEDS.len().saturating_sub(1));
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
                | Command::Ask(_),
            )
            | None => {}
        }
        self.playing
    }

    fn restart(&mut self) {
        self.screen = terminal(self.recording.size);
        (self.next, self.at, self.playing) = (0, Duration::ZERO, Playing::On);
    }

    /// Draws the recorded screen, with the playback status below it or on its last row.
    fn view(&self, frame: &mut Frame<'_>, look: &Look) {
        let area = frame.area();
        let mut canvas = Canvas::new(frame.buffer_mut(), look);
        canvas.clear(area, Role::Normal);
        let screen = self.screen.screen();
        let (rows, columns) = (screen.size().0.get(), screen.size().1.get());
        let bottom = area.height.saturating_sub(1);
        for y in 0..rows.min(bottom) {
            for x in 0..columns.min(area.width) {
                if let Some(cell) = screen
                    .cell(y, x)
                    .filter(|cell| !cell.is_wide_continuation())
                {
                    canvas.recorded((x, y), cell);
                }
            }
        }
        let last = Rect {
            y: rows.min(bottom),
            height: 1,
            ..area
        };
        canvas.clear(last, Role::Normal);
        let how = self.how((columns, rows), area);
        let width = u16::try_from(how.width(canvas.charset())).unwrap_or(u16::MAX);
        canvas.line(last, &how);
        let rest = Rect {
            x: width.min(area.width),
            width: area.width.saturating_sub(width),
            ..last
        };
        footer::draw(
            &mut canvas,
            rest,
            &keymap::footer(&[Scope::Replay], |_| true),
        );
    }

    fn how(&self, recording: (u16, u16), window: Rect) -> Line {
        let length = self
            .recording
            .pieces
            .last()
            .map_or(Duration::ZERO, |(at, _)| *at);
        let clock = |at: Duration| format!("{}:{:02}", at.as_secs() / 60, at.as_secs() % 60);
        let speed = SPEEDS.get(self.speed).copied().unwrap_or(1);
        let state = match self.playing {
            Playing::On | Playing::Left => format!("x{speed}"),
            Playing::Paused => "PAUSED".to_owned(),
            Playing::Ended => "END".to_owned(),
        };
        let line = Line::new(
            Role::BandReplay,
            format!(" REPLAY {} / {} {state} ", clock(self.at), clock(length)),
        );
        if recording.0 > window.width || recording.1 > window.height {
            return line.and(
                Role::Caution,
                format!(
                    " recorded at {}x{}: make the window larger ",
                    recording.0, recording.1
                ),
            );
        }
        line
    }
}

fn terminal((columns, rows): (u16, u16)) -> vt100::Parser {
    let cells =
        |cells: u16, most: u16| NonZeroU16::new(cells.clamp(1, most)).unwrap_or(NonZeroU16::MIN);
    vt100::Parser::new(cells(rows, LARGEST.1), cells(columns, LARGEST.0), 0)
}

#[cfg(test)]
mod tests;
