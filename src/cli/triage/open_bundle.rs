//! Reads an evidence bundle from a file or standard input, up to the size limit of a case.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use triage::bundle::{LARGEST, NoBundle, from_bytes};
use triage::case::file::FromFile;

/// Reads a bundle from a file, or from standard input when it is called `-`.
pub fn read(file: &Path) -> Result<FromFile, NoBundle> {
    let name = || file.display().to_string();
    let unreadable = |why| NoBundle::Unreadable { file: name(), why };
    let bytes = if file == Path::new("-") {
        limited(std::io::stdin().lock()).map_err(unreadable)?
    } else {
        let about = fs::metadata(file).map_err(unreadable)?;
        // Opening a pipe that nobody writes to would wait for ever.
        if !about.is_file() {
            return Err(NoBundle::NoFile(name()));
        }
        if about.len() > LARGEST {
            return Err(NoBundle::TooLarge);
        }
        limited(File::open(file).map_err(unreadable)?).map_err(unreadable)?
    };
    from_bytes(bytes)
}

fn limited(from: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(LARGEST.saturating_add(1))
        .read_to_end(&mut bytes)?;
    Ok(bytes)
}
