//! Drives the console's model without a terminal or a database.
//!
//! The tests of `config` and of the root package include this file, so each module names its path.

#[path = "support/alarms.rs"]
pub mod alarms;
#[path = "support/approval.rs"]
pub mod approval;
#[path = "support/assertions.rs"]
pub mod assertions;
#[path = "support/console.rs"]
pub mod console;
#[path = "support/mock_store.rs"]
pub mod mock_store;
#[path = "support/recorded.rs"]
pub mod recorded;
#[path = "support/rendered.rs"]
pub mod rendered;
#[path = "support/samples.rs"]
pub mod samples;
#[path = "support/settlement.rs"]
pub mod settlement;
