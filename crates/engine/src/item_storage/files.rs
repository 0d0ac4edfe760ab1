//! Reads and writes the files of the state directory.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufWriter, ErrorKind, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use store::comparing::stored_items::StoredItems;

/// The number of folders above a file of items that are ours: `unstuck/live/items`.
const OWN_FOLDERS: usize = 3;

#[derive(Serialize, Deserialize)]
pub(super) struct ItemFile {
    /// A file without a version has version 1.
    pub version: Option<u32>,
    pub subject: String,
    pub environments: Vec<String>,
    pub items: StoredItems,
}

impl ItemFile {
    pub const FORMAT_VERSION: u32 = 1;

    /// Returns `None` if nothing was ever stored at this path, and an error if something may have been.
    pub fn read(path: &Path) -> io::Result<Option<Self>> {
        let bytes = match fs::read(path) {
            Ok(bytes) => bytes,
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
            {
                return Ok(None);
            }
            Err(error) if path.ancestors().take(OWN_FOLDERS + 1).any(Path::exists) => {
                return Err(error);
            }
            // The user of a monitoring system often has a home directory that it may not enter.
            Err(_) => return Ok(None),
        };
        let file: Self = serde_json::from_slice(&bytes)?;
        if file.version > Some(Self::FORMAT_VERSION) {
            return Err(io::Error::other("a later release of unstuck wrote it"));
        }
        Ok(Some(file))
    }
}

pub(crate) fn json_files(folder: Option<&Path>) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = folder.and_then(|folder| fs::read_dir(folder).ok());
    let paths = entries
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    paths.filter(|path| path.extension().is_some_and(|ending| ending == "json"))
}

/// Reads a file that may be thrown away, such as the progress.
pub(crate) fn read_json<T: DeserializeOwned>(file: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

pub(super) fn create_parent(file: &Path) -> io::Result<&Path> {
    let directory = file.parent().ok_or(ErrorKind::NotFound)?;
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    Ok(directory)
}

/// Replaces a file so that neither another run nor a power cut finds a part of it. Only its owner can read it.
pub(super) fn write_json(file: &Path, value: &impl Serialize) -> io::Result<()> {
    let directory = create_parent(file)?;
    let mut new = tempfile::NamedTempFile::new_in(directory)?;
    let mut writer = BufWriter::new(&mut new);
    serde_json::to_writer(&mut writer, value)?;
    writer.flush()?;
    drop(writer);
    new.as_file().sync_all()?;
    new.persist(file)?;
    match File::open(directory)?.sync_all() {
        // Some network file systems cannot sync a directory.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::InvalidInput | ErrorKind::Unsupported
            ) =>
        {
            Ok(())
        }
        result => result,
    }
}
