//! The fixed set of queries that the console sends to a database.

use strum::IntoEnumIterator as _;

use payments::cause::DoubleChargeCause;

/// One of the console's fixed SQL queries. Its SQL is in a `.sql` file that is named after the query.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::EnumIter, strum::IntoStaticStr,
)]
#[strum(serialize_all = "snake_case", prefix = "get_")]
pub enum NamedQuery {
    /// The query that counts the health signals, such as stuck payments. It returns one row for each signal and
    /// currency.
    Pulse,
    /// Computes a checksum of the rows that the health signals count, such as stuck records.
    Checksum,
    Stuck,
    /// Lists the oldest payments whose outcome is unknown.
    Unknown,
    /// The query that lists the newest open payments that put no money at risk, such as abandoned checkouts.
    SetAside,
    /// Counts the HTTP requests per minute, starting after the last row that was already read.
    Rates,
    RatesStart,
    /// Counts the payments that were created since a given time.
    Made,
    /// Counts the payments that were created in each minute of a period.
    Traffic,
    LatestPayments,
    /// Reads how the newest finished payments have ended.
    RecentOutcomes,
    /// Finds the open payments whose record is gone, although it cannot have expired.
    DeletedRecords,
    /// Finds the sessions that hold the rows of the given operations.
    RowLocks,
    Providers,
    Recoverer,
    Offenders,
    Record,
    /// Reads what a plan says about each of several operations besides its step.
    PlanFacts,
    /// Finds out whether the payers of the given operations have another purchase that may have been charged.
    OtherPurchases,
    /// Finds the payment operations that send the given idempotency keys to the provider.
    KeyOwners,
    /// Counts the rows that send each of the given idempotency keys to the provider, and dates their attempts.
    KeySenders,
    /// Reads the newest paid payments, which are used to test (calibrate) the provider lookups.
    Paid,
    /// Finds the database rows that the given provider charges belong to.
    Owners,
    /// The query that returns, for the given payments, the ids that the service sent to the provider.
    SentNames,
    Evidence,
    /// Reads everything that is known about one idempotency record, in time order.
    Timeline,
    /// Searches for payments by any id that a person may have.
    Find,
    /// Reads the order numbers and customers of the given payments.
    Names,
    /// Finds the operations of the payments that have the given ids.
    PaymentOperations,
    /// Searches for payments by their amount within a time range.
    FindPaid,
    /// Searches for orders by their number or e-mail address, whether or not they have a payment.
    FindOrder,
    /// Finds the payments that the given provider charges belong to.
    Booked,
    /// Lists the payments whose refund was booked in a time range.
    BookedRefunds,
    /// Lists the paid payments in a time range.
    PaidRows,
    /// Lists the payments that are set beside sampled charges, to show whether the mapping is right.
    SampledRows,
    /// Computes a checksum of the paid payments in each of several periods.
    PaidChecksums,
    /// Reads the newest unfinished payments that store a provider's id.
    OpenRows,
    /// Lists the payments that were left open without a provider id, among which are the failed calls.
    ChargelessRows,
    /// Selects the payments to look up one by one at a provider that cannot list its charges by time.
    RowsToAsk,
    /// The query that returns the payment methods and provider accounts that the payment rows use.
    RowGroups,
    /// Which findings an operator has acknowledged.
    Acknowledged,
    /// Reads the state that live reconciliation saved after it last compared our payments with the provider's charges.
    LiveState,
    /// Reads the states of earlier releases, which hold their findings.
    EarlierStates,
    AcceptedRights,
    /// Reads the open items that all who watch the database share.
    OpenItems,
    /// Reads the database rows that concern one order, for a support case.
    Case,
    /// Finds the order statuses that come after payment, but that the table mapping does not list as paid.
    LaterStatuses,
    /// Finds the other customers who are affected by the same cause of double charges. There is no such query for
    /// [`DoubleChargeCause::Unknown`].
    #[strum(disabled)]
    Others(DoubleChargeCause),
    Changes,
    /// The newest rows of the action log.
    Log,
    /// The rows of the audit log in a range of ids.
    LogPage,
    /// Lists the logged refund sheets and incident reports.
    Documents,
    /// Selects complete audit log rows, with all the data that the log's hash chain covers.
    Chain,
    Outcome,
    /// The query that reads from the audit log which steps of a saved plan earlier runs have carried out.
    Applied,
    /// Lists the statements on which payments were finished.
    Statements,
    /// Lists the charges that no row records.
    Pool,
    /// Selects the logged changes whose result contradicted their plan.
    Contradictions,
    /// Lists the operator actions of a period or a ticket, for an incident report.
    Actions,
    /// The environment that is recorded in the database.
    Environment,
    /// Lists the database privileges that go beyond what the console needs.
    Rights,
    HandedOver,
    Reports,
    /// Finds the charges of the pool that name the given payments.
    ReportedCharges,
    /// Reads the given charges from the loaded reports.
    ExportedCharges,
    /// Lists the discrepancies (breaks) between settlement reports and our database.
    Breaks,
    /// Pending and recent approval requests.
    Approvals,
    /// The approval requests of one operation.
    RecordApprovals,
    /// Lists the resume decisions that were left for the service to carry out, with their current states.
    Requests,
}

impl NamedQuery {
    /// Every query of the console.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::iter().chain(DoubleChargeCause::detectable_causes().map(Self::Others))
    }

    /// Returns the name of the query's file, without `.sql`.
    pub fn as_str(self) -> &'static str {
        if let Self::Others(cause) = self {
            similar_cases_query_name(cause)
        } else {
            self.into()
        }
    }

    /// Whether the query needs the longer timeout that audits use: it may return very many rows, or a whole batch of
    /// lookups depends on its search by a column that often has no index.
    pub fn needs_long_timeout(self) -> bool {
        matches!(
            self,
            Self::Chain
                | Self::Applied
                | Self::Contradictions
                | Self::Actions
                | Self::Approvals
                | Self::Paid
                | Self::Owners
                | Self::KeySenders
                | Self::OtherPurchases
                | Self::Pool
        )
    }

    /// Whether the query can run only where schema `unstuck` is installed.
    pub fn needs_installation(self) -> bool {
        matches!(
            self,
            Self::Requests
                | Self::Acknowledged
                | Self::LiveState
                | Self::EarlierStates
                | Self::AcceptedRights
                | Self::OpenItems
                | Self::Statements
                | Self::Pool
                | Self::Contradictions
                | Self::Reports
                | Self::ReportedCharges
                | Self::ExportedCharges
                | Self::Breaks
                | Self::Evidence
                | Self::HandedOver
                | Self::Approvals
                | Self::RecordApprovals
                | Self::Log
                | Self::LogPage
                | Self::Documents
                | Self::Chain
                | Self::Outcome
                | Self::Applied
                | Self::Actions
                | Self::Environment
        )
    }
}

/// Returns the query in `queries/questions` that finds other cases with this cause.
fn similar_cases_query_name(cause: DoubleChargeCause) -> &'static str {
    match cause {
        DoubleChargeCause::KeyExpired => "get_others_key_expired",
        DoubleChargeCause::RecordDeleted => "get_others_record_deleted",
        DoubleChargeCause::TimeoutMarkedFailed => "get_others_timeout_marked_failed",
        DoubleChargeCause::LeaseTooShort => "get_others_lease_too_short",
        DoubleChargeCause::UnstableProviderKey => "get_others_unstable_provider_key",
        DoubleChargeCause::NoProviderKey => "get_others_no_provider_key",
        DoubleChargeCause::NewKeyPerAttempt => "get_others_new_key_per_attempt",
        DoubleChargeCause::ChargeWithoutPayment => "get_others_charge_without_payment",
        DoubleChargeCause::GlobalKey => "get_others_global_key",
        // An unknown cause cannot be searched for.
        DoubleChargeCause::Unknown => "get_others",
    }
}
