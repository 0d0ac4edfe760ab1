//! Writes exports as new files in the current directory. Only their owner can read them, and
//! nothing is overwritten.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use console::effect::{ExportFile, STATED_SHEET};

/// The file name suffix of the mailing list, which is the only export in which customers are not masked.
pub const MAILING_LIST_SUFFIX: &str = "-customers.csv";

/// The number of suffixes to try when a file name is taken.
const MAX_FILE_NAME_ATTEMPTS: u32 = 100;

/// Writes the export files to the current directory, and returns a message that says where they are or what failed.
pub(crate) async fn write_export_files(files: Vec<ExportFile>) -> Result<String, String> {
    let folder = std::env::current_dir().map_err(|why| {
        format!("Nothing was written, because the current directory does not exist ({why}).")
    })?;
    // A slow disk must not delay the console's other tasks.
    let written = tokio::task::spawn_blocking(move || write_files_to_folder(&folder, &files)).await;
    written.map_err(|_| "The export crashed, so its result is NOT KNOWN. For details, see the log file (--log FILE).")?
}

/// Writes the files into a directory, and stops at the first that fails.
pub fn write_files_to_folder(folder: &Path, files: &[ExportFile]) -> Result<String, String> {
    let mut written = Vec::new();
    for file in files {
        match write_under_unused_name(folder, file) {
            Ok(path) => written.push(path),
            Err(why) => {
                let before = if written.is_empty() {
                    "Nothing was written".to_owned()
                } else {
                    written_files_message(folder, &written)
                };
                return Err(format!("{before}; {} cannot be written: {why}.", file.name));
            }
        }
    }
    if files.iter().all(|file| file.name.starts_with(STATED_SHEET)) {
        return Ok(format!(
            "{}. Only you can read it, and its keys are not masked.",
            written_files_message(folder, &written)
        ));
    }
    let has_addresses = files
        .iter()
        .any(|file| file.name.ends_with(MAILING_LIST_SUFFIX));
    let except = if has_addresses {
        " except in the CSV"
    } else {
        ""
    };
    Ok(format!(
        "{}. Only you can read it, and customers' details are masked{except}.",
        written_files_message(folder, &written)
    ))
}

fn written_files_message(folder: &Path, written: &[PathBuf]) -> String {
    let names: Vec<String> = written
        .iter()
        .filter_map(|path| Some(path.file_name()?.to_string_lossy().into_owned()))
        .collect();
    format!("Written to {}: {}", folder.display(), names.join(", "))
}

/// Creates a file atomically, readable only by its owner. It fails if the file exists.
pub(crate) fn write_new_private_file(path: &Path, text: &str) -> io::Result<()> {
    let mut new = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
    new.as_file_mut().write_all(text.as_bytes())?;
    new.as_file().sync_all()?;
    new.persist_noclobber(path)?;
    Ok(())
}

fn write_under_unused_name(folder: &Path, file: &ExportFile) -> io::Result<PathBuf> {
    let name = Path::new(&file.name);
    if name.file_name() != Some(name.as_os_str()) {
        return Err(io::Error::other("its name contains a directory"));
    }
    let (stem, ending) = file.name.rsplit_once('.').unwrap_or((&file.name, "txt"));
    for nth in 1..=MAX_FILE_NAME_ATTEMPTS {
        let name = if nth == 1 {
            file.name.clone()
        } else {
            format!("{stem}-{nth}.{ending}")
        };
        let path = folder.join(name);
        match write_new_private_file(&path, &file.text) {
            Ok(()) => return Ok(path),
            Err(why) if why.kind() == io::ErrorKind::AlreadyExists => {}
            Err(why) => return Err(why),
        }
    }
    Err(io::Error::other(format!(
        "{MAX_FILE_NAME_ATTEMPTS} files of that name already exist"
    )))
}
