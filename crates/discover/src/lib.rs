//! Finds a team's payments, orders and idempotency records, and proposes their mapping. It only reads.
//!
//! Names differ in every project, but most store their provider's ids. So the rows that hold real charges decide the
//! mapping. Where values cannot decide, a conventional name is drafted as a guess, and all else is left to a person.
//!
//! | stage | job |
//! |---|---|
//! | `sample` | reads the catalogue, bounded parts of the tables, and some charges |
//! | `infer` | pure rules from that sample to claims, each with its [`Basis`] |
//! | `ask` | offers candidates, and holds what a person or the file has answered |
//! | [`mod@write`] | adds the result to the configuration file |
//!
//! [`DatabaseInspector`] runs the rules in their order.

mod ask;
mod infer;
mod inspector;
mod sample;
pub mod write;

pub use ask::candidates::OrderCandidate;
pub use ask::correction::{Change, Correction, STATUS_LISTS};

pub use infer::basis::{Basis, Candidate};
pub use infer::finish::proposal::ProposedResumeWrites;
pub use infer::hidden_rows::HiddenRows;
pub use infer::orders::{DiscoveredOrderTable, PaidOrderCounts};

pub use infer::payments::marks::PaidMark;
pub use infer::payments::offers::{Offer, OfferedRole};
pub use infer::payments::provider::STRIPE;
pub use infer::proposal::{
    ASSUMED_LEASE_DURATION, IDEMPOTENCY_KEY_SQL_FIELD, OpenTable, ProposedDatabaseMapping,
    ProposedFieldMapping, ProposedTableMapping,
};
pub use infer::{ChargeComparison, DiscoveredDatabase, DiscoveredPaymentRelations};
pub use inspector::DatabaseInspector;
pub use sample::catalogue::{CatalogueColumn, Table};
pub use sample::queries::NEWEST_ROWS;
pub use sample::read_catalogue::MAX_DETAILED_TABLES;
pub use sample::reader::QUERY_TIMEOUT;
pub use write::{environment, presets, provider_section};
