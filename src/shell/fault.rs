//! Deliberate panics for the tests that check what a crash leaves behind. Debug builds only.

/// Set to `ui` or `task`, this variable makes the next ctrl-l panic there.
const ASKED: &str = "UNSTUCK_PANIC";

/// Where a panic is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// In the thread that draws.
    Ui,
    /// In a background task.
    Task,
}

impl Fault {
    /// What the environment asks for.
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
