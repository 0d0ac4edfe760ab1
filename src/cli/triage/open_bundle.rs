//! Reads an evidence bundle from a file or standard input, up to the size limit of a case.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use triage::bundle::ParsedSupportCaseFile;
use triage::bundle::{
    EvidenceBundleReadError, MAX_EVIDENCE_BUNDLE_BYTES, parse_evidence_bundle_bytes,
};

/// Reads a file of saved triage evidence, or standard input if the file name is `-`.
pub fn read_evidence_bundle(file: &Path) -> Result<ParsedSupportCaseFile, EvidenceBundleReadError> {
    let name = || file.display().to_string();
    let unreadable = |why| EvidenceBundleReadError::Unreadable { file: name(), why };
    let bytes = if file == Path::new("-") {
        read_up_to_size_limit(std::io::stdin().lock()).map_err(unreadable)?
    } else {
        let about = fs::metadata(file).map_err(unreadable)?;
        // Opening a pipe that nobody writes to would wait for ever.
        if !about.is_file() {
            return Err(EvidenceBundleReadError::NoFile(name()));
        }
        if about.len() > MAX_EVIDENCE_BUNDLE_BYTES {
            return Err(EvidenceBundleReadError::TooLarge);
        }
        read_up_to_size_limit(File::open(file).map_err(unreadable)?).map_err(unreadable)?
    };
    parse_evidence_bundle_bytes(&bytes)
}

fn read_up_to_size_limit(from: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(MAX_EVIDENCE_BUNDLE_BYTES.saturating_add(1))
        .read_to_end(&mut bytes)?;
    Ok(bytes)
}
