//! Live reconciliation: a provider's charges and our payment rows, compared in both directions.
//!
//! [`State`] is the state machine, and everything that is kept between runs. A [`Round`] is one visit to the provider. It names its
//! next [`Step`]; the caller does the reading and hands the results back. Nothing here does IO or reads a clock.

mod coverage;
mod filter;
mod finding;
mod judge;
mod key;
mod open_payments;
mod round;
mod rows;
mod state;
mod summary;
mod tracked;

pub use filter::ChargeFilter;
pub use finding::{Finding, FindingKey, FindingKind};
pub use key::{KeyFormat, key_text};
pub use open_payments::{OpenPayments, SetAside};
pub use round::{ListedCharge, Purpose, Round, Step, Stretch};
pub use rows::{Matches, PaymentRow, RowGroup, RowMatch, RowState, Tie, is_offline};
pub use state::{Backlog, Phase, Problem, Scope, State};
pub use summary::{Status, Summary, UnfinishedWindow, is_live_rule, rule_reports};
pub use tracked::ChargeId;
