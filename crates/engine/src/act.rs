//! Carries out what an operator asks for, once the guard allows it.

pub mod executor;
pub(crate) mod finish_command;
pub(crate) mod pool;
pub mod resend;
pub mod session;
mod statement;
pub mod worker;
