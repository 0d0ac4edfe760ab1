//! Looks a payment up, and says how far the result can be trusted.

pub(crate) mod ask;
pub(crate) mod caveats;
pub(crate) mod conclude;
pub(crate) mod reply;
pub(crate) mod stored_id;
pub(crate) mod window;
