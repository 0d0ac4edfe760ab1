//! Looks a payment up, and says how far the result can be trusted.
//!
//! At Stripe, a lookup lists all payment intents and charges from five minutes before the row was created to an hour
//! after its last change, or to the end of its lease. It searches the metadata for the order's charges of other times.
//! Only the lists can prove that a charge was never made, because a search lags behind.

pub(crate) mod ask;
pub(crate) mod caveats;
pub(crate) mod conclude;
pub(crate) mod reply;
pub(crate) mod stored_id;
pub(crate) mod window;
