//! Asks a payment provider what happened to a payment, over HTTP. It can only send GET requests.
//!
//! A provider is described by an adapter, which is one TOML file. It holds the address, the
//! authentication, the fields of a charge, the meaning of each status, the look-ups, and whether an
//! empty result proves anything. To add a provider, add a file and a line in [`BUILT_IN`], or name
//! a file of your own in the configuration.
//!
//! ```no_run
//! use provider::{HttpProvider, Limits, built_in};
//! let lab = built_in("lab").unwrap().at("http://127.0.0.1:4010");
//! let provider = HttpProvider::open(lab, &|name| std::env::var(name).ok(), Limits::default());
//! ```

mod adapter;
mod address;
mod amount;
mod answer;
mod ask;
mod calibrate;
mod clock;
mod conclude;
pub use ::declared;
mod events;
mod file;
mod get_only;
mod http;
mod inspect;
mod json;
mod linking;
mod object;
mod optional;
mod pace;
mod read;
pub mod settlement;
mod template;
mod window;

pub use adapter::Adapter;
pub use address::check as check_address;
pub use ask::{Changes, ChargeList, Pages};
pub use calibrate::ExpectedMode;
pub use file::read as read_adapter;
pub use get_only::Limits;
pub use http::{HttpProvider, OpenError};
pub use inspect::Right;
pub use optional::{Filter, Guarantee, NotOptional};
pub use payments::calibration::probe::Inspected;

/// The adapters that come with the console, by the name in `adapter = "…"`.
pub const BUILT_IN: &[(&str, &str)] = &[
    ("stripe", include_str!("stripe.toml")),
    ("generic", include_str!("generic.toml")),
    ("lab", include_str!("lab.toml")),
];

/// Returns the built-in adapter of that name, if there is one.
pub fn built_in(name: &str) -> Option<Adapter> {
    let (_, text) = BUILT_IN.iter().find(|(known, _)| *known == name)?;
    // A test checks that every built-in adapter parses.
    read_adapter(text).ok()
}
