//! Lengths of time as people say them.

use chrono::{DateTime, Utc};
use payments::time::*;

#[test]
fn lengths_read_like_speech() {
    let reported: Vec<String> = [8, 1330, 85_080, 273_600]
        .map(|s| format_duration(Seconds(s)))
        .into();
    assert_eq!(reported, ["8s", "22m10s", "23h38m", "3d04h"]);
    assert_eq!(
        (
            format_duration(Seconds(u64::MAX)),
            format_time_of_day(Instant::MAX_UTC)
        ),
        (">9999d".to_owned(), "for ever".to_owned())
    );
}

#[test]
fn ages_are_never_negative() {
    let now = DateTime::<Utc>::UNIX_EPOCH;
    assert_eq!(age(Seconds(5).after(now), now), Seconds(0));
    assert_eq!(time_until(Seconds(5).after(now), now), Seconds(5));
    assert_eq!(Seconds(u64::MAX).after(now), DateTime::<Utc>::MAX_UTC);
}
