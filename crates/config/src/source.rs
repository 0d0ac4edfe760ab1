//! Finds the configuration file and reads its text.

use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{Config, ConfigError, parse_config};
use pgconnect::EnvVarReader;

pub const MAX_FILE_BYTES: u64 = 256 * 1024;

/// The timeout for reading a file, which matters when it is a pipe.
const FILE_READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The variables and folders in which the configuration is searched for. Tests supply their own.
pub struct ConfigSearchLocations<'a> {
    /// Reads an environment variable.
    pub variable: EnvVarReader<'a>,
    /// The folder that is searched for `./unstuck.toml`.
    pub here: &'a Path,
    /// The system-wide folder that contains `unstuck/unstuck.toml`, normally `/etc`.
    pub system: &'a Path,
}

impl<'a> ConfigSearchLocations<'a> {
    /// Returns the real search locations for the configuration file, with the current directory and `/etc`. Tests use
    /// other folders.
    pub fn with_default_folders(variable: EnvVarReader<'a>) -> Self {
        Self {
            variable,
            here: Path::new("."),
            system: Path::new("/etc"),
        }
    }
}

/// Returns the file that was asked for, or else the first default location that exists.
pub fn find_config_file(
    asked: Option<&Path>,
    around: &ConfigSearchLocations<'_>,
) -> Option<PathBuf> {
    if let Some(asked) = asked {
        return Some(asked.to_owned());
    }
    let variable = |name: &str| (around.variable)(name).filter(|value| !value.is_empty());
    let personal = variable("XDG_CONFIG_HOME")
        .map(PathBuf::from)
        .filter(|folder| folder.is_absolute())
        .or_else(|| variable("HOME").map(|home| Path::new(&home).join(".config")));
    let candidates = [
        Some(around.here.join("unstuck.toml")),
        personal.map(|folder| folder.join("unstuck/unstuck.toml")),
        Some(around.system.join("unstuck/unstuck.toml")),
    ];
    // A file that exists but cannot be read causes an error later. It is never skipped silently.
    candidates
        .into_iter()
        .flatten()
        .find(|path| path.try_exists().unwrap_or(true))
}

/// Finds and reads the configuration. Without a file, every setting has its default.
pub fn load_config(
    asked: Option<&Path>,
    around: &ConfigSearchLocations<'_>,
) -> Result<Config, ConfigError> {
    match find_config_file(asked, around) {
        None => Ok(Config::default()),
        Some(file) => parse_config(
            &file,
            &read_file_with_limits(&file)?,
            &read_file_with_limits,
        ),
    }
}

/// Reads a file or a pipe, within limits on size and time.
pub(super) fn read_bounded(path: &Path, limit: u64, time: Duration) -> io::Result<Vec<u8>> {
    // Opening a pipe waits for a writer, and nothing can interrupt that.
    let (sender, receiver) = std::sync::mpsc::channel();
    let path = path.to_owned();
    std::thread::spawn(move || sender.send(read_up_to(&path, limit)).ok());
    receiver.recv_timeout(time).unwrap_or_else(|_| {
        Err(io::Error::other(format!(
            "reading timed out after {} s; if it is a pipe, check that a process writes to it",
            time.as_secs()
        )))
    })
}

fn read_up_to(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?.take(limit.saturating_add(1));
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    if file.limit() == 0 {
        let why = format!("it is larger than {} KiB", limit / 1024);
        return Err(io::Error::new(ErrorKind::FileTooLarge, why));
    }
    Ok(bytes)
}

/// Reads a configuration, adapter, rule or theme file.
pub fn read_file_with_limits(path: &Path) -> Result<String, ConfigError> {
    let failed = |error: io::Error| {
        let kind = error.kind();
        let why = if kind == ErrorKind::NotFound {
            return ConfigError::Missing(path.to_owned());
        } else if kind == ErrorKind::FileTooLarge {
            return ConfigError::TooLarge(path.to_owned());
        } else if kind == ErrorKind::IsADirectory {
            "it is a folder; give the path of the file itself".to_owned()
        } else if kind == ErrorKind::PermissionDenied {
            "permission denied; check the file's owner and mode".to_owned()
        } else {
            error.to_string()
        };
        ConfigError::Unreadable(path.to_owned(), why)
    };
    let bytes = read_bounded(path, MAX_FILE_BYTES, FILE_READ_TIMEOUT).map_err(failed)?;
    let (text, _, has_invalid_bytes) = encoding_rs::UTF_8.decode(&bytes);
    if has_invalid_bytes {
        let valid = text
            .lines()
            .take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER));
        return Err(ConfigError::NotText(path.to_owned(), valid.count() + 1));
    }
    Ok(safetext::convert_cr_line_endings(&text).into_owned())
}
