//! `unstuck`: the operator console for stuck payments.
//!
//! This package holds the command line, the configuration, the terminal and the event loop. The
//! rules about payments are in `crates/payments`, and `ARCHITECTURE.md` describes the other crates.

pub mod cli;
#[cfg(feature = "demo")]
pub mod demo;
#[cfg(not(feature = "demo"))]
mod no_demo;
pub mod shell;
#[cfg(not(feature = "demo"))]
use no_demo as demo;
