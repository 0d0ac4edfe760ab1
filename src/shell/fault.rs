//! Deliberate panics for the tests that check what a crash leaves behind. Debug builds only.

/// The environment variable that makes the next Ctrl-l panic: in the thread that draws if it is set to `ui`, or in a
/// background task if it is set to `task`.
const PANIC_REQUEST_VARIABLE: &str = "UNSTUCK_PANIC";

/// The part of the program in which a test has requested a deliberate panic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InjectedPanic {
    /// The panic happens in the thread that draws the screen.
    Ui,
    /// The panic happens in a background task.
    Task,
}

impl InjectedPanic {
    /// Reads the requested panic from the environment.
    pub fn from_environment() -> Option<Self> {
        match std::env::var(PANIC_REQUEST_VARIABLE).ok()?.as_str() {
            "ui" => Some(Self::Ui),
            "task" => Some(Self::Task),
            _ => None,
        }
    }

    #[expect(clippy::panic, reason = "this is what it is for")]
    pub fn trigger_panic(self) -> String {
        panic!("{PANIC_REQUEST_VARIABLE} asked for a panic ({self:?})")
    }
}
