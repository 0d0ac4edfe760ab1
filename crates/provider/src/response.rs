//! Reads charges from a provider's responses.

pub(crate) mod answer;
pub(crate) mod checkout;
pub(crate) mod page;
pub(crate) mod read;
