//! Deliberate panics for the tests that check what a crash leaves behind. Debug builds only.

/// Set to `ui` or `task`, this variable makes the next ctrl-l panic there.
const ASKED: &str = "UNSTUCK_PANIC";

/// The place in which a test wants a panic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// In the thread that draws.
    Ui,
    /// In a background task.
    Task,
}

impl Fault {
    /// Reads the requested panic from the environment.
    pub fn asked() -> Option<Self> {
        match std::env::var(ASKED).ok()?.as_str() {
            "ui" => Some(Self::Ui),
            "task" => Some(Self::Task),
            _ => None,
        }
    }

    #[expect(clippy::panic, reason = "this is what it is for")]
    pub fn strike(self) -> String {
        panic!("{ASKED} asked for a panic ({self:?})")
    }
}
