//! Compares what a recording of a console would show with what the console showed.

use console::recording::MaskedConsole;
use console::{Model, Msg};
use payments::time::Now;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::buffer::Buffer;

use super::rendered::{draw, words};

/// The size pictures are compared at.
const SIZE: (u16, u16) = (100, 32);

/// A console that is filmed.
pub struct RecordedConsole {
    masked: Box<MaskedConsole>,
    /// At every moment: the real picture, and the one of the film.
    pub screenshots: Vec<(Buffer, Buffer)>,
}

impl RecordedConsole {
    pub fn new(model: &Model) -> Self {
        Self {
            masked: Box::new(MaskedConsole::new(model.data.setup.clone())),
            screenshots: Vec::new(),
        }
    }

    pub fn observe(&mut self, model: &Model, msg: &Msg, now: Now) {
        self.masked.apply_masked_copy_of_message(model, msg, now);
    }

    pub fn frame(&mut self, model: &Model, now: Now) {
        let mut terminal = Terminal::new(TestBackend::new(SIZE.0, SIZE.1)).expect("a terminal");
        terminal
            .draw(|frame| self.masked.draw(frame, now))
            .expect("a frame");
        let recording = terminal.backend().buffer().clone();
        self.screenshots
            .push((draw(model, SIZE.0, SIZE.1, now), recording));
    }

    /// Everything the film shows.
    pub fn text(&self) -> String {
        self.screenshots
            .iter()
            .map(|(_, recording)| words(recording))
            .collect()
    }
}
