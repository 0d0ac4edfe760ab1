//! The fixed set of queries that the console sends to a database.

use strum::IntoEnumIterator as _;

use super::profile::SchemaInstallLevel;
use triage::verdict::Cause;

/// A query of the console. Its SQL is in `<word>.sql`.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::EnumIter, strum::IntoStaticStr,
)]
#[strum(serialize_all = "snake_case", prefix = "get_")]
pub enum NamedQuery {
    /// One line per signal and currency.
    Pulse,
    /// A checksum of the rows that the signals count.
    Checksum,
    Stuck,
    /// The oldest unresolved payments.
    Unknown,
    /// The newest open payments that put no money at risk.
    SetAside,
    /// Requests per minute since a watermark.
    Rates,
    RatesStart,
    /// How many payments were made since a time.
    Made,
    Providers,
    Recoverer,
    Offenders,
    Record,
    /// The operations that send some provider keys.
    KeyOwners,
    /// The newest paid payments, for calibration.
    Paid,
    /// The rows that a provider's charges belong to.
    Owners,
    /// The values under which a provider knows some payments.
    SentNames,
    Evidence,
    /// Everything known about one record in time order.
    Timeline,
    /// Any id a person may have.
    Find,
    /// The order numbers and customers of some payments.
    Names,
    /// Payments of an amount within a time.
    FindPaid,
    /// The payments that a provider's charges belong to.
    Booked,
    /// The paid payments of a time.
    PaidRows,
    /// The newest unfinished payments that store a provider's id.
    OpenRows,
    /// The payments to ask a provider about that has no list by time.
    RowsToAsk,
    /// The payment methods and provider accounts in use.
    RowGroups,
    /// Which findings an operator has acknowledged.
    Acknowledged,
    /// What live reconciliation stored after its last round.
    LiveState,
    /// The rows about an order, for a support case.
    Case,
    /// The order statuses that follow payment and are not mapped as paid.
    LaterStatuses,
    /// The other customers whom one cause of double charges affects. There is none for [`Cause::Unknown`].
    #[strum(disabled)]
    Others(Cause),
    Changes,
    /// The newest rows of the action log.
    Log,
    /// Complete rows of the action log, as its hash chain covers them.
    Chain,
    Outcome,
    /// What earlier runs of a plan have done.
    Applied,
    /// The results that contradicted their plans.
    Contradictions,
    /// The actions of a time or a ticket, for an incident report.
    Actions,
    /// The environment that is recorded in the database.
    Environment,
    /// Rights beyond what the console needs.
    Rights,
    HandedOver,
    Reports,
    /// The breaks between settlement reports and our database.
    Breaks,
    /// Pending and recent approval requests.
    Approvals,
    /// Decisions that were left to the service, and what became of them.
    Requests,
}

impl NamedQuery {
    /// Every query of the console.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::iter().chain(Cause::detectable_causes().map(Self::Others))
    }

    /// Returns the name of the query's file, without `.sql`.
    pub fn as_str(self) -> &'static str {
        if let Self::Others(cause) = self {
            cause.similar_cases_query_name()
        } else {
            self.into()
        }
    }

    /// Whether the query may return so many rows that it gets the longer timeout of an audit.
    pub fn needs_long_timeout(self) -> bool {
        matches!(
            self,
            Self::Chain | Self::Applied | Self::Contradictions | Self::Actions | Self::Approvals
        )
    }

    /// Returns how much of schema `unstuck` must be installed for this query.
    pub fn required_install_level(self) -> SchemaInstallLevel {
        if matches!(
            self,
            Self::Requests | Self::Acknowledged | Self::LiveState | Self::Contradictions
        ) {
            SchemaInstallLevel::Current
        } else if matches!(self, Self::Reports | Self::Breaks) {
            SchemaInstallLevel::Reports
        } else if matches!(self, Self::Evidence | Self::HandedOver | Self::Approvals) {
            SchemaInstallLevel::Log
        } else if matches!(
            self,
            Self::Log
                | Self::Chain
                | Self::Outcome
                | Self::Applied
                | Self::Actions
                | Self::Environment
        ) {
            SchemaInstallLevel::LogOnly
        } else {
            SchemaInstallLevel::No
        }
    }
}
