//! Following real files through appends and rotations.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;

use payments::time::{Instant, Seconds};
use responses::HttpResponseCounts;
use responses::follow::{LogFollowError, LogFollower, LogReadProgress};
use responses::tally::LogOptions;
use tempfile::TempDir;

use crate::support::{line, now, recent};

struct Log {
    folder: TempDir,
    follower: LogFollower,
}

impl Log {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let follower = LogFollower::new(&folder.path().join("access.log"), LogOptions::default());
        Self { folder, follower }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Appends to a file, and dates it `ago` seconds back.
    fn append_at(&self, name: &str, text: &str, ago: u64) {
        let mut options = File::options();
        let mut file = options
            .create(true)
            .append(true)
            .open(self.path(name))
            .unwrap();
        file.write_all(text.as_bytes()).unwrap();
        file.set_modified(Seconds(ago).before(now()).into())
            .unwrap();
    }

    fn append(&self, name: &str, text: &str) {
        self.append_at(name, text, 0);
    }

    fn read_at(&mut self, at: Instant) -> Result<HttpResponseCounts, LogFollowError> {
        while self.follower.read_next_chunk(at)? == LogReadProgress::Behind {}
        self.follower.response_counts("the log", at)
    }

    /// The counts of the last five minutes, in a log all of whose lines must parse.
    #[track_caller]
    fn recent(&mut self) -> (u64, u64, u64) {
        let counts = self.read_at(now()).unwrap();
        assert_eq!(counts.commonest_fault, None);
        recent(&counts)
    }
}

#[test]
fn a_half_written_line_is_counted_once_it_is_complete() {
    let mut log = Log::new();
    let second = line(5, 409);
    let (head, tail) = second.split_at(50);
    log.append("access.log", &(line(9, 201) + head));
    assert_eq!(log.recent(), (1, 0, 0));
    log.append("access.log", tail);
    assert_eq!(log.recent(), (2, 1, 0));
    assert_eq!(log.recent(), (2, 1, 0));
}

#[test]
fn after_a_rename_both_the_old_and_the_new_file_are_read() {
    let mut log = Log::new();
    log.append("access.log", &line(9, 201));
    assert_eq!(log.recent(), (1, 0, 0));
    fs::rename(log.path("access.log"), log.path("access.log.1")).unwrap();
    log.append("access.log.1", &line(8, 409));
    assert_eq!(log.recent(), (2, 1, 0));
    log.append("access.log", &line(7, 422));
    assert_eq!(log.recent(), (3, 1, 1));
    // A worker that has not reopened the log yet still writes to the old file.
    log.append("access.log.1", &line(6, 409));
    assert_eq!(log.recent(), (4, 2, 1));
}

#[test]
fn copytruncate_loses_no_line_even_when_the_file_has_grown_again() {
    let mut log = Log::new();
    log.append("access.log", &line(9, 201));
    assert_eq!(log.recent(), (1, 0, 0));
    log.append("access.log", &line(8, 409));
    fs::copy(log.path("access.log"), log.path("access.log.1")).unwrap();
    log.append("access.log.1", "");
    File::create(log.path("access.log")).unwrap();
    log.append("access.log", &line(7, 422).repeat(5));
    assert_eq!(log.recent(), (7, 1, 5));
    assert_eq!(log.recent(), (7, 1, 5));
}

#[test]
fn a_writer_that_keeps_its_offset_after_a_truncation_is_followed() {
    let mut log = Log::new();
    let mut writer = File::create(log.path("access.log")).unwrap();
    writer
        .write_all(line(9, 201).repeat(1_000).as_bytes())
        .unwrap();
    assert_eq!(log.recent(), (1_000, 0, 0));
    writer.set_len(0).unwrap();
    writer.write_all(line(8, 409).as_bytes()).unwrap();
    assert_eq!(log.recent(), (1_001, 1, 0));
}

#[test]
fn a_start_just_after_a_rotation_reads_the_rotated_files() {
    let mut log = Log::new();
    log.append_at("access.log.2", &line(200, 409), 200);
    log.append_at("access.log.1", &line(100, 422), 100);
    log.append("access.log", "");
    log.append("access.log.bak", &line(50, 409));
    log.append("access-2.log", &line(50, 409));
    assert_eq!(log.recent(), (2, 1, 1));
}

#[test]
fn a_copy_whose_original_is_not_yet_truncated_is_not_counted_twice() {
    let mut log = Log::new();
    log.append("access.log.1", &line(9, 409));
    log.append("access.log", &(line(9, 409) + &line(8, 201)));
    assert_eq!(log.recent(), (2, 1, 0));
}

#[test]
fn lines_in_a_compressed_file_make_the_window_not_known_until_they_leave_it() {
    let mut log = Log::new();
    log.append_at("access.log-20260302.gz", "compressed", 60);
    log.append("access.log", &line(9, 201));
    let error = log.read_at(now()).unwrap_err();
    assert!(matches!(error, LogFollowError::RotatedAway(_)), "{error}");
    assert!(log.read_at(Seconds(250).after(now())).is_ok());
}

#[test]
fn of_a_log_of_two_days_little_more_than_an_hour_is_read() {
    let mut log = Log::new();
    let text: String = (0..172_800).rev().map(|ago| line(ago, 409)).collect();
    log.append("access.log", &text);
    assert_eq!(log.recent(), (301, 301, 0));
    let counts = log.read_at(now()).unwrap();
    let chart = counts
        .rates
        .per_minute_series(60, now(), |minute| minute.conflict);
    assert_eq!(chart[..59], [Some(60); 59]);
    let size = u64::try_from(text.len()).unwrap();
    assert!(log.follower.bytes_read() < size / 30);
}

#[test]
fn files_are_read_in_whatever_order_they_were_joined() {
    let file = |number: u64| {
        let ages = (number * 300..(number + 1) * 300).rev();
        ages.map(|ago| line(ago, 409)).collect::<String>()
    };
    let newest_first: Vec<u64> = (0..60).collect();
    let newest_in_the_middle = (0..30).rev().chain((30..60).rev()).collect();
    for order in [newest_first, newest_in_the_middle] {
        let mut log = Log::new();
        log.append(
            "access.log",
            &order.into_iter().map(file).collect::<String>(),
        );
        assert_eq!(log.recent(), (301, 301, 0));
    }
}

#[test]
fn a_missing_file_is_not_known_until_it_appears() {
    let mut log = Log::new();
    std::assert_matches!(log.read_at(now()), Err(LogFollowError::Missing));
    log.append("access.log", &line(9, 409));
    assert_eq!(log.recent(), (1, 1, 0));
    fs::remove_file(log.path("access.log")).unwrap();
    assert_eq!(log.recent(), (1, 1, 0), "a rotation may be under way");
    let later = Seconds(10).after(now());
    std::assert_matches!(log.read_at(later), Err(LogFollowError::Missing));
    fs::create_dir(log.path("access.log")).unwrap();
    std::assert_matches!(log.read_at(later), Err(LogFollowError::NotRegular));
}
