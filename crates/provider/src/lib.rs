//! Asks a payment provider what happened to a payment, over HTTP.
//! It sends GET requests, and the five fixed logins and status queries of `fixed.rs`.
//!
//! A provider is described by an adapter, which is one TOML file. It holds the address, the
//! authentication, the fields of a charge, the meaning of each status, the lookups, and whether an
//! empty result proves anything. To add a provider, add a file and a line in [`BUILT_IN_ADAPTERS`], or name
//! a file of your own in the configuration.
//!
//! Each module uses only those that are listed above it, which a test checks.
//!
//! ```no_run
//! use provider::{HttpProvider, ProviderRequestLimits, built_in_adapter};
//! let lab = built_in_adapter("lab").unwrap().with_base_address("http://127.0.0.1:4010");
//! let variable = |name: &str| std::env::var(name).ok();
//! let provider = HttpProvider::open(lab, &variable, ProviderRequestLimits::default());
//! ```

// Values
mod clock;
mod json;
mod time;

// What a provider is like
mod adapter;

// Sending a request
mod transport;

// Reading its response
mod response;

// Which requests a payment needs, and what their answers prove
mod lookup;
mod request_key_cache;

// An opened provider
mod http;

// What else it can be asked
mod accounts;
mod capabilities;
mod events;
mod inspect;
mod sample;

mod calibrate;
mod customer;

// Every request that those can send
mod requests;

pub use adapter::Adapter;
pub use adapter::address::validate_base_url as check_address;
pub use adapter::file::{ProviderSection, adapter_json_schema, read_adapter};
pub use adapter::optional::{
    LookUpFilterConsistency, MissingOptionalLookUpError, OptionalChargeSearchFilter,
};
pub use adapter::secret_source::SecretSource;
pub use calibrate::ExpectedLiveOrTestMode;
pub use events::{EventQuery, EventsWanted, ListNotRead, MAX_EVENT_PAGES};
pub use http::HttpProvider;
pub use lookup::ask::{
    ChargeListCursor, ChargePageBatch, MAX_REFUND_OR_DISPUTE_LIST_PAGES, RefundAndDisputeListResult,
};
pub use lookup::reply::{AnonymousCharges, AttemptPeriodListing, KeyReadPermission, LookUpReply};
pub use payments::calibration::probe::InspectedCharge;
pub use request_key_cache::CreatingRequest;
pub use sample::{ChargeSample, SAMPLE_REACH};
pub use transport::breaker::Outage;
pub use transport::get_only::ProviderRequestLimits;
pub use transport::setup_error::ProviderSetupError;

/// The adapters that come with the console, by the name in `adapter = "…"`.
pub const BUILT_IN_ADAPTERS: &[(&str, &str)] = &[
    ("stripe", include_str!("adapters/stripe.toml")),
    ("paypal", include_str!("adapters/paypal.toml")),
    ("square", include_str!("adapters/square.toml")),
    ("mollie", include_str!("adapters/mollie.toml")),
    ("razorpay", include_str!("adapters/razorpay.toml")),
    ("checkout", include_str!("adapters/checkout.toml")),
    ("mercadopago", include_str!("adapters/mercadopago.toml")),
    ("paystack", include_str!("adapters/paystack.toml")),
    ("midtrans", include_str!("adapters/midtrans.toml")),
    ("xendit", include_str!("adapters/xendit.toml")),
    ("gocardless", include_str!("adapters/gocardless.toml")),
    ("airwallex", include_str!("adapters/airwallex.toml")),
    ("payos", include_str!("adapters/payos.toml")),
    ("vnpay", include_str!("adapters/vnpay.toml")),
    ("momo", include_str!("adapters/momo.toml")),
    ("zalopay", include_str!("adapters/zalopay.toml")),
    ("generic", include_str!("adapters/generic.toml")),
    ("lab", include_str!("adapters/lab.toml")),
];

pub fn built_in_adapter_names() -> Vec<&'static str> {
    BUILT_IN_ADAPTERS.iter().map(|(name, _)| *name).collect()
}

/// Returns the built-in adapter of that name, if there is one.
pub fn built_in_adapter(name: &str) -> Option<Adapter> {
    let (_, text) = BUILT_IN_ADAPTERS.iter().find(|(known, _)| *known == name)?;
    // A test checks that every built-in adapter parses.
    read_adapter(text).ok()
}
