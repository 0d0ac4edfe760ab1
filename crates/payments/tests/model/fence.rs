//! What keeps a worker that outlives its lease from damaging a resume. The mapping of a schema says which it is.

use std::sync::OnceLock;

use super::decide::Table;
use super::state::ModelState;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fence {
    /// Every write of a worker checks the status and its attempt.
    Attempt,
    /// `late_worker = "guarded"`: there is no attempt, and a worker's writes check the status.
    Status,
    /// `worker_life`: a worker's writes check nothing, but it is gone one settle time after its lease.
    WorkerLife,
}

impl Fence {
    /// Returns the product's `next_step` for every situation on such a schema.
    pub fn table(self) -> &'static Table {
        static ATTEMPT: OnceLock<Table> = OnceLock::new();
        static STATUS: OnceLock<Table> = OnceLock::new();
        static WORKER_LIFE: OnceLock<Table> = OnceLock::new();
        let table = match self {
            Self::Attempt => &ATTEMPT,
            Self::Status => &STATUS,
            Self::WorkerLife => &WORKER_LIFE,
        };
        table.get_or_init(|| Table::ask(self))
    }

    /// For how many settle times after its lease a worker may still call the provider.
    pub const fn life(self) -> u8 {
        match self {
            Self::Attempt | Self::Status => 0,
            Self::WorkerLife => 1,
        }
    }

    /// The number of settle times after which waiting changes nothing more: two lookups fit after the last call.
    pub const fn longest_quiet(self) -> u8 {
        self.life() + 2
    }

    /// Whether a call may still be in flight, and a lookup may miss its charge.
    pub fn is_settling(self, state: &ModelState) -> bool {
        state.quiet <= self.life()
    }
}
