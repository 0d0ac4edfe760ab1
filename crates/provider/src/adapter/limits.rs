//! A provider's limits: how fast it may be asked, and what it does not show.

use payments::evidence::RefundVisibility;

/// The request rate limits that an adapter declares, and its syntax for searching for several ids in one request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProviderRequestCapacity {
    pub requests_per_second: Option<usize>,
    /// A lower rate for the requests to one endpoint.
    pub requests_per_endpoint: Option<usize>,
    /// A lower rate for lookups with `consistency = "search"`.
    pub searches_per_second: Option<usize>,
    pub any_of: Option<MultiIdSearchSyntax>,
}

/// The way to search for several ids in one request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MultiIdSearchSyntax {
    /// The query parameter in which the search values of several ids are joined.
    pub parameter: String,
    pub separator: String,
    /// The maximum number of ids that one search request may contain.
    pub most: usize,
}

/// The `[limits]` section of an adapter: what the provider does not show, and the warnings about that.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProviderLimitationWarnings {
    /// The warning that is shown with every successful charge of this provider.
    pub paid: Option<String>,
    /// The warning that is shown with a refund or chargeback whose amount was not read from the provider's response.
    pub returned: Option<String>,
    /// The warning that is shown when a lookup at this provider finds no charge.
    pub not_found: Option<String>,
    /// A sentence that says which unpaid checkouts the provider does not show.
    pub unknown_id: Option<String>,
    pub refunds: RefundVisibility,
}
