//! Live reconciliation compares a provider's charges with our payment rows, in both directions.
//!
//! [`ReconciliationState`] holds the progress and the [`OpenItems`]. A [`ReconciliationRound`] keeps the books of one series
//! of requests to the provider, and a [`ChargeCollector`] those of a lookup's lists. Both add to the
//! [`ProviderChargeCache`] in that state. Nothing here does IO or reads a clock.
//!
//! The result also describes which open payments are abandoned. Each poll applies that description in SQL
//! (`queries/questions/parts/set_aside.sql`), so no list of them is kept. Only the failed calls among them are listed.
//! A provider without a list by time is asked about each row instead.

mod accounts;
mod asked_rows;
mod capabilities;
mod charge_evidence;
mod collector;
mod comparison;
mod connected;
mod coverage;
mod ended;
mod exported;
mod failed_calls;
mod finding;
mod foreign;
mod grace;
mod list_check;
mod list_failure;
mod listed;
mod listed_periods;
mod open_items;
mod open_payments;
mod open_violations;
mod periods;
mod prices;
mod purchases;
mod round;
mod rows;
pub mod rule;
mod rule_candidates;
pub mod settlement;
pub mod shared;
mod state;
mod summary;
mod tracked;
mod undelivered;
mod webhooks;

pub use accounts::{ListPosition, ListPositions};
pub use asked_rows::{
    PAID_ROW_AGE_BANDS, PaymentRowSelection, PaymentRowStateFilter, PaymentRowToLookUp,
    RowLookupResponse,
};
pub use capabilities::{
    ChargeListDetailLevel, ChargeListProperties, ChargeListTimeField, ListingCapabilities,
    ReconciliationBlindSpot,
};
pub use charge_evidence::{
    AbsenceProofRequest, AbsenceUnprovenReason, CandidateCharge, CandidateMatchStrength,
    ChargeQueryMethod, LookedUpPayment, OrderSearchResult, ProviderChargeCache,
    SEARCH_INDEX_BACKLOG,
};
pub use collector::ChargeCollector;
pub use connected::{AccountListFailure, AccountPage, AccountSource};
pub use coverage::merge_touching_windows;
pub use ended::EndedFinding;
pub use exported::{ExportLine, ExportedCharge};
pub use failed_calls::{
    ChargelessRow, ChargelessStanding, MAX_CHARGELESS_ROWS, ShownAttempts, find_failed_calls,
};
pub use finding::{PurchaseName, ReconciliationFinding};
pub use foreign::ForeignChargeId;
pub use grace::{LONGEST_GRACE, SHORTEST_GRACE};
pub use list_failure::{ListFailure, ListFailureKind, ListRefusal};
pub use listed::ListedCharge;
pub use listed_periods::ChargeListingOrigin;
pub use open_items::{OpenItem, OpenItems};
pub use open_payments::{
    AbandonedPeriod, HarmlessOpenPaymentCriteria, OpenPaymentCountsWithoutRisk,
};
pub use open_violations::{
    FoundViolation, OpenViolations, RememberedViolation, RuleCheck, VIOLATION_OPENING_PERIOD,
};
pub use periods::PaidRowChecksum;
pub use round::{
    AccountTurn, ChangeListPage, ChangeListRequest, ChargeListingPurpose, ChargePeriodToList,
    ListedPeriod, ListingReach, ReconciliationRound, TURNS_PER_STEP, TurnOutcome,
};
pub use rows::{
    BookedRefund, BookedRefundSelection, ChargeRowMatch, ChargeTie, DatabaseRowMatches,
    NamedPurchase, OpenDay, OrderWithoutPayment, PaymentMethodGroup, PaymentRow, RowMatchStrength,
};
pub use rule_candidates::{CandidateProgress, RuleCandidate, report_decided_by_balance};
pub use state::{
    ChargeItems, LiveReconciliationPhase, LiveReconciliationSettings, MAX_PENDING_CHARGES,
    MAX_TRACKED_CHARGES, ReconciliationFailure, ReconciliationState, RemainingReconciliationWork,
};
pub use summary::{
    LiveReconciliationStatus, LiveReconciliationSummary, PartialReconciliationPolicy,
    is_live_reconciliation_rule, reconciliation_rule_reports,
};
pub use tracked::{ChargeId, TrackedCharge};
pub use undelivered::{PurchaseOfEvent, UndeliveredEvent};
pub use webhooks::{
    AccountCharge, EndpointReading, MAX_CHARGES_EXPLAINED, UndeliveredWebhooks, WebhookCause,
};
