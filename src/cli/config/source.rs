//! Where the configuration is looked for, and how a file becomes text.

use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{Config, ConfigError, read};
use store::address::Variable;

const LONGEST: u64 = 256 * 1024;

/// How long a pipe may take.
const PATIENCE: Duration = Duration::from_secs(10);

/// What the configuration is looked for with: given, so that a test can give its own.
pub struct ConfigInputs<'a> {
    /// Reads an environment variable.
    pub variable: Variable<'a>,
    /// The folder of `./unstuck.toml`.
    pub here: &'a Path,
    /// The folder of `unstuck/unstuck.toml` for everybody: `/etc`.
    pub system: &'a Path,
}

impl<'a> ConfigInputs<'a> {
    /// The folders of a real start.
    pub fn usual(variable: Variable<'a>) -> Self {
        Self {
            variable,
            here: Path::new("."),
            system: Path::new("/etc"),
        }
    }
}

/// The file that counts: the one asked for, else the first that exists. `None`: there is none.
pub fn find(asked: Option<&Path>, around: &ConfigInputs<'_>) -> Option<PathBuf> {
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
    // A file that exists and cannot be read is an error later, never silently another file.
    candidates
        .into_iter()
        .flatten()
        .find(|path| path.try_exists().unwrap_or(true))
}

/// Finds and reads the configuration. No file at all is a configuration of defaults.
pub fn load(asked: Option<&Path>, around: &ConfigInputs<'_>) -> Result<Config, ConfigError> {
    match find(asked, around) {
        None => Ok(Config::default()),
        Some(file) => read(&file, &text_of(&file)?, &text_of),
    }
}

/// The text of a file. Pipes work too; nothing is read without end.
pub fn text_of(path: &Path) -> Result<String, ConfigError> {
    let failed = |error: std::io::Error| {
        let kind = error.kind();
        let why = if kind == ErrorKind::NotFound {
            return ConfigError::Missing(path.to_owned());
        } else if kind == ErrorKind::IsADirectory {
            "it is a folder; name the file in it".to_owned()
        } else if kind == ErrorKind::PermissionDenied {
            "permission denied; who may read it?".to_owned()
        } else {
            error.to_string()
        };
        ConfigError::Unreadable(path.to_owned(), why)
    };
    // Opening a pipe waits for a writer, and nothing can interrupt that.
    let ((done, read), file) = (std::sync::mpsc::channel(), path.to_owned());
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        let whole = File::open(file)
            .and_then(|file| file.take(LONGEST.saturating_add(1)).read_to_end(&mut bytes));
        done.send(whole.map(|_| bytes)).ok();
    });
    let late = format!(
        "it did not end within {} s; is it a pipe that nobody writes to?",
        PATIENCE.as_secs()
    );
    let bytes = read
        .recv_timeout(PATIENCE)
        .unwrap_or(Err(std::io::Error::other(late)))
        .map_err(failed)?;
    if u64::try_from(bytes.len()).is_ok_and(|length| length > LONGEST) {
        return Err(ConfigError::TooLarge(path.to_owned()));
    }
    String::from_utf8(bytes).map_err(|error| {
        let before = error.utf8_error().valid_up_to();
        let lines = error
            .as_bytes()
            .iter()
            .take(before)
            .filter(|byte| **byte == b'\n')
            .count();
        ConfigError::NotText(path.to_owned(), lines.saturating_add(1))
    })
}
