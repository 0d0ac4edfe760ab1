//! A console in a window, as the shell runs it: frames are drawn, ask for what their panels need, and can be clicked.

use console::effect::PanelRequest;
use console::multi_database::MultiDatabaseConsole;
use console::{Effect, Msg};
use payments::time::Now;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::layout::Position;

use crate::support::console::Console;
use crate::support::rendered::words;

pub struct Window {
    pub fleet: MultiDatabaseConsole,
    pub now: Now,
    terminal: Terminal<TestBackend>,
}

impl Window {
    pub fn new(console: Console, columns: u16, rows: u16) -> Self {
        let mut window = Self {
            fleet: MultiDatabaseConsole::new(vec![console.model]),
            now: console.now,
            terminal: Terminal::new(TestBackend::new(columns, rows)).unwrap(),
        };
        window.send(Msg::Resized(columns, rows));
        window
    }

    pub fn send(&mut self, msg: Msg) -> Vec<Effect> {
        self.fleet.update(0, msg, self.now)
    }

    pub fn text(&mut self) -> String {
        words(
            self.terminal
                .draw(|frame| self.fleet.draw(frame, self.now))
                .unwrap()
                .buffer,
        )
    }

    /// Draws a frame, and returns the read that it asks for.
    pub fn read(&mut self) -> Option<PanelRequest> {
        self.text();
        let Some(Effect::Panel(request)) = self.send(Msg::Drawn).pop() else {
            return None;
        };
        Some(request)
    }

    #[track_caller]
    pub fn shows(&mut self, wanted: &str) -> &mut Self {
        let text = self.text();
        assert!(text.contains(wanted), "not on screen: {wanted}\n{text}");
        self
    }

    /// Clicks on the first place that shows this text.
    #[track_caller]
    pub fn click(&mut self, wanted: &str) -> &mut Self {
        let text = self.text();
        let (y, before) = (0..)
            .zip(text.lines())
            .find_map(|(y, row)| Some((y, row.split_once(wanted)?.0)))
            .expect(&text);
        let position = Position::new(before.chars().count().try_into().unwrap(), y);
        let target = self.fleet.target_at(position).expect(&text);
        self.send(Msg::Click(target));
        self
    }
}
