//! Live reconciliation compares a provider's charges with our payment rows, in both directions.
//!
//! [`ReconciliationState`] is the state machine, and holds everything that is saved between runs. A [`Round`] is
//! one series of requests to the provider. It returns its next [`Step`], and the caller performs
//! the IO and passes in the results. Every listing adds to the [`ChargeEvidence`] in that state, which
//! look-ups share. Nothing here does IO or reads a clock.

mod asked_rows;
mod capabilities;
mod charge_evidence;
mod coverage;
mod filter;
mod finding;
mod judge;
mod key;
mod list_check;
mod listed_periods;
mod open_payments;
mod round;
mod rows;
mod state;
mod summary;
mod tracked;

pub use asked_rows::{RowResponse, RowSelection, RowToAsk, SelectedState};
pub use capabilities::{Capabilities, Gap, ListItems, ListTerms, SelectedBy};
pub use charge_evidence::{
    Candidate, ChargeEvidence, Claim, Inquiry, MissingProof, ProofRequest, Question, SearchResult,
};
pub use coverage::union;
pub use filter::ChargeFilter;
pub use finding::{Finding, FindingKey, FindingKind};
pub use key::{KeyFormat, key_text};
pub use listed_periods::Origin;
pub use open_payments::{OpenPayments, SetAside};
pub use round::{ListedCharge, Purpose, Round, Step, Stretch};
pub use rows::{Matches, PaymentRow, Placement, RowGroup, RowMatch, RowState, Tie, is_offline};
pub use state::{Backlog, MOST_TRACKED, Phase, Problem, ReconciliationState, Scope};
pub use summary::{Status, Summary, UnfinishedWindow, is_live_rule, rule_reports};
pub use tracked::{ChargeId, GRACE};
