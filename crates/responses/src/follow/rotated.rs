//! Finds the files that a log was rotated into, by their names.

use std::path::{Path, PathBuf};

use payments::time::Instant;

const COMPRESSED_ENDINGS: [&str; 5] = [".gz", ".zst", ".xz", ".bz2", ".zip"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Compression {
    None,
    Compressed,
}

#[derive(Debug)]
pub(super) struct RotatedFile {
    pub path: PathBuf,
    pub modified: Instant,
    pub compression: Compression,
}

/// Lists the rotated files beside a log that were written after `since`, the oldest first.
pub(super) fn find_rotated_files(log: &Path, since: Instant) -> Vec<RotatedFile> {
    // A link such as Kubernetes's /var/log/containers/NAME.log has its rotations beside its target.
    let log = log.canonicalize().unwrap_or_else(|_| log.to_owned());
    let (Some(folder), Some(name)) = (log.parent(), log.file_name()) else {
        return Vec::new();
    };
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut found: Vec<RotatedFile> = entries
        .filter_map(|entry| {
            let compression =
                rotated_file_compression(name.to_str()?, entry.file_name().to_str()?)?;
            Some(RotatedFile {
                path: entry.path(),
                modified: entry.metadata().ok()?.modified().ok()?.into(),
                compression,
            })
        })
        .filter(|file| file.modified >= since)
        .collect();
    // Of two files with the same time, `.2` is older than `.1`.
    found.sort_by(|a, b| a.modified.cmp(&b.modified).then(b.path.cmp(&a.path)));
    found
}

/// Returns the compression of `candidate` if it is a rotated file of `log`. It recognises `access.log.1`,
/// `access.log-20260302` and `access-2026-03-02T09-00-00.000.log`.
fn rotated_file_compression(log: &str, candidate: &str) -> Option<Compression> {
    let uncompressed = COMPRESSED_ENDINGS
        .iter()
        .find_map(|ending| candidate.strip_suffix(ending));
    let name = uncompressed.unwrap_or(candidate);
    let has_suffix = name.strip_prefix(log).is_some_and(is_number_or_date);
    // A short number before the ending names another log, as in `worker-2.log`.
    let has_infix = log.rsplit_once('.').is_some_and(|(stem, ending)| {
        let infix = name
            .strip_prefix(stem)
            .and_then(|rest| rest.strip_suffix(ending));
        infix.is_some_and(|infix| infix.len() >= ".20260302.".len() && is_number_or_date(infix))
    });
    (has_suffix || has_infix).then_some(match uncompressed {
        Some(_) => Compression::Compressed,
        None => Compression::None,
    })
}

fn is_number_or_date(text: &str) -> bool {
    text.strip_prefix(['.', '-', '_']).is_some_and(|rest| {
        rest.starts_with(|first: char| first.is_ascii_digit())
            && rest
                .chars()
                .all(|c| c.is_ascii_digit() || "-_.:TZ".contains(c))
    })
}
