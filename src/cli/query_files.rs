//! `--queries DIR`: reads the folder, and warns about the files that cannot be used.

use std::io;
use std::path::Path;

use super::out::{Failure, Out};
use crate::cli::connect;
use config::read_file_with_limits;
use config::settings::Settings;
use mapping::own_rules::{QueryFileOutcome, ReplacementQueryFile};

/// The maximum number of files in the folder that `--queries` names.
pub const MAX_QUERY_FILES: usize = 500;

/// The maximum depth of a file below the folder of `--queries`. The deepest file is `MAPPING/rules/NAME.sql`.
const MAX_QUERY_FILE_DEPTH: usize = 3;

/// Reads every file below a folder, except hidden ones.
pub(crate) fn read_query_files(folder: &Path) -> Result<Vec<ReplacementQueryFile>, Failure> {
    let mut files = Vec::new();
    collect_query_files(folder, &[], &mut files).map_err(|why| {
        Failure::with_not_known_exit_code(format!(
            "--queries: {} cannot be read ({why}). Name the folder that has your SQL files.",
            folder.display()
        ))
    })?;
    files.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(files)
}

fn collect_query_files(
    folder: &Path,
    above: &[String],
    files: &mut Vec<ReplacementQueryFile>,
) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        let (file, path) = (entry.path(), [above, &[name]].concat());
        if file.is_dir() && path.len() < MAX_QUERY_FILE_DEPTH {
            collect_query_files(&file, &path, files)?;
        } else if files.len() == MAX_QUERY_FILES {
            return Err(io::Error::other(format!(
                "it has more than {MAX_QUERY_FILES} files"
            )));
        } else {
            files.push(ReplacementQueryFile {
                shown: file.display().to_string(),
                path,
                text: read_file_with_limits(&file).map_err(|why| why.to_string()),
            });
        }
    }
    Ok(())
}

/// Warns about each SQL file of `--queries` that a database cannot use. A failed connection is left for the command
/// itself to report.
pub(crate) async fn warn_about_unusable_query_files(all: &[Settings], out: &mut Out<'_>) {
    for store in all.iter().flat_map(connect::build_store_for_reader) {
        let replacements = store
            .replacement_query_file_statuses()
            .await
            .unwrap_or_default();
        for warning in replacements
            .iter()
            .filter_map(QueryFileOutcome::unused_file_warning)
        {
            out.print_error(&warning);
        }
    }
}
