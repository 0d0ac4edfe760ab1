//! Writing what is exported: new files in the current folder, for their owner alone. Nothing is ever overwritten.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use console::effect::ExportFile;

/// Numbers tried after a name that is taken.
const TRIES: u32 = 100;

/// Writes all files; says where they are, or what went wrong.
pub async fn write(files: Vec<ExportFile>) -> String {
    let folder = match std::env::current_dir() {
        Ok(folder) => folder,
        Err(why) => {
            return format!("Nothing was written: the current folder is not there ({why}).");
        }
    };
    // A slow disk must not hold up the console's other answers.
    match tokio::task::spawn_blocking(move || write_into(&folder, &files)).await {
        Ok(said) => said,
        Err(_) => {
            "Nothing is known about the export: its task died; the log has the details.".to_owned()
        }
    }
}

/// Writes all files into a folder; the first that cannot be written ends it.
pub fn write_into(folder: &Path, files: &[ExportFile]) -> String {
    let mut written = Vec::new();
    for file in files {
        match write_one(folder, file) {
            Ok(path) => written.push(path),
            Err(why) => {
                let before = if written.is_empty() {
                    "Nothing was written".to_owned()
                } else {
                    said(folder, &written)
                };
                return format!("{before}; {} cannot be written: {why}.", file.name);
            }
        }
    }
    format!(
        "{}. Only you can read it; customers are masked.",
        said(folder, &written)
    )
}

fn said(folder: &Path, written: &[PathBuf]) -> String {
    let names: Vec<String> = written
        .iter()
        .filter_map(|path| Some(path.file_name()?.to_string_lossy().into_owned()))
        .collect();
    format!("Written to {}: {}", folder.display(), names.join(", "))
}

/// Writes a file that only its owner reads, whole or not at all. A file that is there stays as it is.
pub fn write_new(path: &Path, text: &str) -> io::Result<()> {
    let mut new = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
    new.as_file_mut().write_all(text.as_bytes())?;
    new.as_file().sync_all()?;
    new.persist_noclobber(path)?;
    Ok(())
}

fn write_one(folder: &Path, file: &ExportFile) -> io::Result<PathBuf> {
    let name = Path::new(&file.name);
    if name.file_name() != Some(name.as_os_str()) {
        return Err(io::Error::other("its name names a folder"));
    }
    let (stem, ending) = file.name.rsplit_once('.').unwrap_or((&file.name, "txt"));
    for nth in 1..=TRIES {
        let name = if nth == 1 {
            file.name.clone()
        } else {
            format!("{stem}-{nth}.{ending}")
        };
        let path = folder.join(name);
        match write_new(&path, &file.text) {
            Ok(()) => return Ok(path),
            Err(why) if why.kind() == io::ErrorKind::AlreadyExists => {}
            Err(why) => return Err(why),
        }
    }
    Err(io::Error::other(format!(
        "{TRIES} files of that name are there"
    )))
}
