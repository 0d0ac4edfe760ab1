//! The time zone in which a shop and its customers count their days.
//!
//! It is the mapping's `time_zone`, or else the zone that is set for the database, for the role that writes its tables,
//! or for the server.

use chrono::{DateTime, FixedOffset};
use serde::{Deserialize, Serialize};

use payments::time::Instant;

/// The shop's time zone, if it is not UTC, with its UTC offset at the time of one purchase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShopTimeZone {
    /// The name of the time zone, such as `Europe/Berlin`.
    pub name: String,
    /// The offset of the shop's time zone from UTC, in seconds.
    pub offset_s: i32,
}

impl ShopTimeZone {
    /// Creates a shop's time zone, or returns `None` for UTC under any of its names. A zone that is not named after a
    /// place is named by its offset.
    pub fn new(name: String, offset_s: i32) -> Option<Self> {
        let is_place = name.contains('/') && !name.starts_with("Etc/");
        let name = if is_place {
            name
        } else {
            format!("UTC{}", FixedOffset::east_opt(offset_s)?)
        };
        (is_place || offset_s != 0).then_some(Self { name, offset_s })
    }
}

/// Returns a time in the shop's zone, or else in UTC, with the name of that zone.
pub fn shop_local_time(zone: Option<&ShopTimeZone>, at: Instant) -> (DateTime<FixedOffset>, &str) {
    let shifted = zone.and_then(|zone| {
        let offset = FixedOffset::east_opt(zone.offset_s)?;
        // The ends of the calendar have no local time.
        at.naive_utc().checked_add_offset(offset)?;
        Some((at.with_timezone(&offset), zone.name.as_str()))
    });
    shifted.unwrap_or((at.fixed_offset(), "UTC"))
}
