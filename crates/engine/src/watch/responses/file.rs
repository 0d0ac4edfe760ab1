//! Reads the new lines of an access log file once a second.

use std::path::Path;
use std::time::Duration;

use responses::follow::{LogFollower, LogReadProgress};
use responses::tally::LogOptions;

use super::ResponseCountPublisher;
use crate::clock;

const READ_INTERVAL: Duration = Duration::from_secs(1);

/// Follows the access log file until nobody needs its counts any more. Counts are published only
/// after the end of the file is reached.
pub(super) fn follow_log_file(
    path: &Path,
    options: LogOptions,
    publisher: &ResponseCountPublisher,
) {
    let mut follower = LogFollower::new(path, options);
    while !publisher.sender.is_closed() {
        let now = clock::now().0;
        match follower.read_next_chunk(now) {
            Ok(LogReadProgress::Behind) => continue,
            Ok(LogReadProgress::CaughtUp) => {
                publisher.publish(follower.response_counts(&publisher.name, now));
            }
            Err(error) => publisher.publish(Err(error)),
        }
        std::thread::sleep(READ_INTERVAL);
    }
}
