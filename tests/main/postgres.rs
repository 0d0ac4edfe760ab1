//! The store against a real PostgreSQL that is locked, cut off, frozen and fought over.

mod acting;
mod approving;
mod certificates;
mod command_cost;
mod connecting;
mod dashboard;
mod disputed_lookups;
mod forged_calls;
mod hostile_logins;
pub mod installed;
mod polling;
mod reading_together;
mod report_evidence;
mod search;
mod statements;
mod upgrading;

// Fragments of the refusals that several of these tests expect.
const UNDECIDED: &str = "not been decided";
const SAME_USER: &str = "same database user";
const RESULTS_DIFFER: &str = "have different results";
const USED_WITHOUT_APPROVAL: &str = "carried out without approval";
