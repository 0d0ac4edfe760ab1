//! Reads the new lines of an access log file once a second.

use std::path::Path;
use std::time::Duration;

use responses::follow::{Follower, Progress};
use responses::tally::LogOptions;

use super::Publisher;
use crate::clock;

const READ_EVERY: Duration = Duration::from_secs(1);

/// Follows the access log file until nobody needs its counts any more. Counts are published only
/// after the end of the file is reached.
pub(super) fn follow(path: &Path, options: LogOptions, publisher: &Publisher) {
    let mut follower = Follower::new(path, options);
    while !publisher.sender.is_closed() {
        let now = clock::now().0;
        match follower.read(now) {
            Ok(Progress::Behind) => continue,
            Ok(Progress::CaughtUp) => publisher.publish(follower.counts(&publisher.name, now)),
            Err(error) => publisher.publish(Err(error)),
        }
        std::thread::sleep(READ_EVERY);
    }
}
