//! The file through which a second console on this machine joins a demo as the approver.
//!
//! It contains a password, so only its owner may read it. It is kept in the temporary server's
//! directory and is removed with it. With an external server it gets its own directory.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::LabError;
use crate::provider::Keys;

const FILE: &str = "second-seat.json";

/// An invitation for the approver's console. Dropping it deletes the file.
#[derive(Debug)]
pub struct SecondOperator {
    file: PathBuf,
    _own: Option<TempDir>,
}

/// The details that a second console needs to join a demo.
#[derive(Debug)]
pub struct JoinInfo {
    /// The address of the database, with the approver's database user.
    pub database: SecretString,
    /// The provider's base URL.
    pub provider: String,
    /// Whether the provider honours idempotency keys. Both consoles must assume the same.
    pub keys: Keys,
    /// The name of the first operator. The approver must have another name.
    pub first: String,
}

/// The reason why a console cannot join a demo.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// There is no file.
    #[error(
        "no demo is running in {0}. A demo ends when its first console is closed. Start one \
         with: unstuck demo"
    )]
    Gone(String),
    /// Others may read or write the file, or it is not ours.
    #[error(
        "{0} is not trusted, because it belongs to another user or other users can access \
         it. Start your own demo with: unstuck demo"
    )]
    NotYours(String),
    /// The file is not a join file, or was written by another version.
    #[error(
        "{0} was not written by this version of unstuck. Start both consoles with the same \
         binary"
    )]
    NotThisVersion(String),
}

/// The format of the join file. It omits the policy, because both consoles are the same version and
/// have it built in.
#[derive(Serialize, Deserialize)]
struct Written {
    unstuck: String,
    database: String,
    provider: String,
    keys: Keys,
    first: String,
}

impl SecondOperator {
    pub(super) fn open(server: Option<&Path>, seat: &JoinInfo) -> Result<Self, LabError> {
        let own = match server {
            Some(_) => None,
            None => Some(tempfile::Builder::new().prefix("unstuck-seat-").tempdir()?),
        };
        let directory = server.or(own.as_ref().map(TempDir::path));
        let file = directory
            .map(|directory| directory.join(FILE))
            .ok_or_else(|| std::io::Error::other("no directory"))?;
        let written = Written {
            unstuck: env!("CARGO_PKG_VERSION").to_owned(),
            database: seat.database.expose_secret().to_owned(),
            provider: seat.provider.clone(),
            keys: seat.keys,
            first: seat.first.clone(),
        };
        let text = serde_json::to_vec(&written).map_err(std::io::Error::other)?;
        // `create_new` refuses a file or link that somebody else has put at this path.
        OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&file)?
            .write_all(&text)?;
        Ok(Self { file, _own: own })
    }

    /// The directory to pass to `unstuck demo --join`.
    pub fn directory(&self) -> &Path {
        self.file.parent().unwrap_or(&self.file)
    }
}

impl Drop for SecondOperator {
    fn drop(&mut self) {
        // The file is already gone if the server's directory was removed first.
        let _ = fs::remove_file(&self.file);
    }
}

impl JoinInfo {
    /// Reads the join file in a directory.
    ///
    /// # Errors
    /// [`JoinError`], whose message is meant for the user.
    pub fn find(directory: &Path) -> Result<Self, JoinError> {
        let file = directory.join(FILE);
        let name = || file.display().to_string();
        let Ok(about) = fs::symlink_metadata(&file) else {
            return Err(JoinError::Gone(directory.display().to_string()));
        };
        if !about.is_file()
            || about.uid() != nix::unistd::geteuid().as_raw()
            || about.mode() & 0o077 != 0
        {
            return Err(JoinError::NotYours(name()));
        }
        let text = fs::read_to_string(&file)
            .map_err(|_| JoinError::Gone(directory.display().to_string()))?;
        let written: Written =
            serde_json::from_str(&text).map_err(|_| JoinError::NotThisVersion(name()))?;
        if written.unstuck != env!("CARGO_PKG_VERSION") {
            return Err(JoinError::NotThisVersion(name()));
        }
        let Written {
            database,
            provider,
            keys,
            first,
            ..
        } = written;
        Ok(Self {
            database: SecretString::from(database),
            provider,
            keys,
            first,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn seat() -> JoinInfo {
        let database = SecretString::from("postgres://lee:hunter2@127.0.0.1:1/d".to_owned());
        JoinInfo {
            database,
            provider: "http://127.0.0.1:2".to_owned(),
            keys: Keys::Honoured,
            first: "dana".to_owned(),
        }
    }

    #[test]
    fn a_seat_is_found_by_its_owner_and_gone_with_its_world() {
        let server = tempfile::tempdir().unwrap();
        for place in [Some(server.path()), None] {
            let open = SecondOperator::open(place, &seat()).unwrap();
            let directory = open.directory().to_owned();
            let mode = fs::metadata(directory.join(FILE))
                .unwrap()
                .permissions()
                .mode();
            assert_eq!(mode & 0o777, 0o600);
            let found = JoinInfo::find(&directory).unwrap();
            assert_eq!(
                (found.first.as_str(), found.database.expose_secret()),
                ("dana", seat().database.expose_secret())
            );
            assert!(!format!("{found:?}{open:?}").contains("hunter2"));
            drop(open);
            assert!(matches!(
                JoinInfo::find(&directory),
                Err(JoinError::Gone(_))
            ));
        }
    }

    #[test]
    fn a_file_that_others_may_touch_or_another_version_wrote_is_not_trusted() {
        let server = tempfile::tempdir().unwrap();
        let open = SecondOperator::open(Some(server.path()), &seat()).unwrap();
        assert!(
            SecondOperator::open(Some(server.path()), &seat()).is_err(),
            "never over a file that is there"
        );
        let file = server.path().join(FILE);
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        assert!(matches!(
            JoinInfo::find(server.path()),
            Err(JoinError::NotYours(_))
        ));
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        for text in [
            "",
            "{}",
            r#"{"unstuck":"0.0.0","database":"x","provider":"x","first":"x"}"#,
        ] {
            fs::write(&file, text).unwrap();
            assert!(
                matches!(
                    JoinInfo::find(server.path()),
                    Err(JoinError::NotThisVersion(_))
                ),
                "{text}"
            );
        }
        let real = server.path().join("real");
        fs::rename(&file, &real).unwrap();
        std::os::unix::fs::symlink(&real, &file).unwrap();
        assert!(
            matches!(JoinInfo::find(server.path()), Err(JoinError::NotYours(_))),
            "a link"
        );
        drop(open);
    }
}
