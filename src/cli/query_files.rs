//! `--queries DIR`: reads the folder, and warns about the files that cannot be used.

use std::io;
use std::path::Path;

use super::out::{Failure, Out};
use crate::cli::connect;
use config::settings::Settings;
use config::text_of;
use mapping::own_rules::{QueryFile, Replacement};

/// The most files that the folder may have.
pub const MOST_FILES: usize = 500;

/// The deepest file is `MAPPING/rules/NAME.sql`.
const DEEPEST: usize = 3;

/// Reads every file below a folder, except hidden ones.
pub fn read(folder: &Path) -> Result<Vec<QueryFile>, Failure> {
    let mut files = Vec::new();
    collect(folder, &[], &mut files).map_err(|why| {
        Failure::not_known(format!(
            "--queries: {} cannot be read ({why}). Name the folder that has your SQL files.",
            folder.display()
        ))
    })?;
    files.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(files)
}

fn collect(folder: &Path, above: &[String], files: &mut Vec<QueryFile>) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        let (file, path) = (entry.path(), [above, &[name]].concat());
        if file.is_dir() && path.len() < DEEPEST {
            collect(&file, &path, files)?;
        } else if files.len() == MOST_FILES {
            return Err(io::Error::other(format!(
                "it has more than {MOST_FILES} files"
            )));
        } else {
            files.push(QueryFile {
                shown: file.display().to_string(),
                path,
                text: text_of(&file).map_err(|why| why.to_string()),
            });
        }
    }
    Ok(())
}

/// Names each file that a database cannot use. A failed connection is left to the command itself.
pub async fn warn(all: &[Settings], out: &mut Out<'_>) {
    for store in all.iter().flat_map(connect::patient_store) {
        let replacements = store.replacements().await.unwrap_or_default();
        for warning in replacements.iter().filter_map(Replacement::warning) {
            out.error(&warning);
        }
    }
}
