//! A provider's limits: how fast it may be asked, and what it does not show.

use payments::evidence::RefundVisibility;

/// The request rate limits that an adapter declares, and its syntax for searching for several ids in one request.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProviderRequestCapacity {
    /// The most requests in one second. With an API key for test mode, half of this rate is used. Leave room for your
    /// service, which shares the provider's limit.
    #[schemars(extend("default" = 10))]
    pub requests_per_second: Option<usize>,
    /// A lower rate for each endpoint. It does not apply if the configuration sets `requests_per_second`.
    pub requests_per_endpoint: Option<usize>,
    /// A lower rate for lookups with `consistency = "search"`.
    pub searches_per_second: Option<usize>,
    /// Lets one search cover several payments. A payment for which it finds nothing is searched for again alone, unless
    /// the search found payments both before and after it in the filter.
    pub any_of: Option<MultiIdSearchSyntax>,
}

/// The way to search for several ids in one request.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MultiIdSearchSyntax {
    /// The query parameter of a search whose values are joined.
    pub parameter: String,
    /// The text between two values, such as ` OR `.
    pub separator: String,
    /// The number of values that one search may have.
    pub most: usize,
}

/// The `[limits]` section of an adapter: what the provider does not show, and the warnings about that.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ProviderLimitationWarnings {
    /// A sentence that is added to every answer of `unstuck` that reports a successful charge.
    pub paid: Option<String>,
    /// A sentence that is added to an answer that reports a chargeback, or a refund without an amount. Set it if these
    /// may have returned only a part of the payment. The answer then has at most MEDIUM confidence.
    pub returned: Option<String>,
    /// A sentence that is added when nothing is found.
    pub not_found: Option<String>,
    /// A sentence that is added when the provider does not know a stored id. Set it if the provider does not show a
    /// checkout that nobody has paid.
    pub unknown_id: Option<String>,
    /// With `hidden`, a refunded charge looks paid. An unrecorded or double charge then has at most MEDIUM confidence,
    /// and no refund is recommended.
    pub refunds: RefundVisibility,
}
